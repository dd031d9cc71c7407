// @ts-check
// The layers of a map: lines, stops and zones from the queries of a dashboard.
import { tablesIn } from './api.js';
import { coverageLabel, coverageLines } from './coverage.js';
import { h } from './dom.js';
import { isNumber, isPlace, number } from './format.js';
import { colorsOf, fieldsOf, fieldText, isDuration, sizesOf } from './layerstyle.js';
import { firstRows, queryRange } from './panel.js';
import { deviceID } from './silentdevices.js';
import { loadVariables, withVariables } from './variables.js';
import { unfilteredIn } from './filter.js';
/** @import { Colors, Field, Sizes } from './layerstyle.js' */
/** @import { RangeReport, Rows, Table } from './types.js' */

const MAX_ROWS = 20000; // of a layer
const REFRESH_SECONDS = 60; // unless a layer reads latest values
const COLORS = 8; // as in charts, which also assign them by name
const MAX_LABELS = 12; // of a layer, in view
const MAX_STOPS = 1500; // in view; more would hide everything else

// core/web/dashboard/queries.go has the same patterns.
export const latitudeName = /(^|_)lat(itude)?$/i;
export const longitudeName = /(^|_)(lon|lng|long|longitude)$/i;
const geometryName = /^(geometry|geom|the_geom|wkt|shape|polygon)$/i;

/** @typedef {number[]} Position In Web Mercator, with the earth from 0 to 1. */
/**
 * @typedef {object} Shape
 * @property {string} kind point, linestring or polygon.
 * @property {string} name
 * @property {Position[][]} paths
 * @property {Record<string, any>} [keys] The device keys among its columns.
 * @property {string} [device] The marker that a point stands for; see followMarkers.
 * @property {boolean} [old] That device is silent.
 * @property {any[]} [row] A line that connects rows has none.
 */
/** @typedef {{title: string, query: string, connect?: boolean, color?: string, size?: string}} LayerSpec */
/**
 * @typedef {object} Layer
 * @property {string} title
 * @property {Shape[]} shapes
 * @property {string} note What is not drawn.
 * @property {RangeReport} [range]
 * @property {(shape: Shape) => string} [describe]
 * @property {Colors & {title: string}} [colors]
 * @property {Sizes & {title: string}} [sizes]
 * @property {boolean} [hasOwnPositions] Its query may give a device another position than its marker has.
 * @property {boolean} [raised] It lies above the markers of devices, unless they are orange or red.
 */

/** @type {(lat: number, lon: number) => Position} */
export function project(lat, lon) {
  const s = Math.sin((Math.max(-85, Math.min(85, lat)) * Math.PI) / 180);
  return [lon / 360 + 0.5, 0.5 - Math.log((1 + s) / (1 - s)) / (4 * Math.PI)];
}

/** @type {(lat: any, lon: any) => ?Position} */
function position(lat, lon) {
  const [y, x] = [parseFloat(lat), parseFloat(lon)];
  return Math.abs(y) <= 90 && Math.abs(x) <= 180 ? project(y, x) : null;
}

/** @type {(name: string, text: any) => ?Shape} Each innermost pair of parentheses is a path. */
function parseWKT(name, text) {
  const kind = /^\s*(?:multi)?(point|linestring|polygon)\b/i.exec(text)?.[1].toLowerCase();
  const paths = [...String(text).matchAll(/\(([^()]+)\)/g)].map(([, list]) => list.split(',').map((pair) => {
    const [lon, lat] = pair.trim().split(/\s+/);
    return position(lat, lon);
  }));
  return kind && paths.length > 0 && paths.every((path) => !path.includes(null)) ? { kind, name, paths } : null;
}

/** @type {(shapes: Shape[], keepsRows: boolean) => Shape[]} With keepsRows, each row has the segment that leads to it. */
function connected(shapes, keepsRows) {
  return [...Map.groupBy(shapes, (s) => s.name)].flatMap(([name, some]) => {
    if (!keepsRows) return [{ kind: 'linestring', name, paths: [some.flatMap((s) => s.paths.flat())] }];
    return some.map((s, i) => ({ ...s, kind: 'linestring', paths: [[(some[i - 1] ?? s).paths[0].at(-1), ...s.paths.flat()]] }));
  });
}

/** @type {(fields: Field[], key: string, name?: string) => Field | undefined} The column that color or size names. */
function fieldFor(fields, key, name) {
  const field = fields.find((f) => name && f.name.toLowerCase() === String(name).toLowerCase());
  if (name && !field) throw new Error(`its query has no column ${name} for ${key}`);
  if (field && isDuration(field)) {
    throw new Error(`${key} cannot use the duration ${name}; select a number, such as timestampdiff(MINUTE, time, now())`);
  }
  if (field && key === 'size' && !isNumber(field.type)) throw new Error(`size needs numbers, and ${name} has none`);
  return field;
}

/** @type {(spec: LayerSpec, answer: Rows) => Layer} */
function readLayer(spec, { columns, rows, notice, range }) {
  const [lat, lon, geometry] =
    [latitudeName, longitudeName, geometryName].map((pattern) => columns.findIndex((c) => pattern.test(c.name)));
  if (geometry < 0 && (lat < 0 || lon < 0)) throw new Error('it needs the columns lat and lon, or geometry');

  const fields = fieldsOf(columns, tablesIn(spec.query));
  const [color, size] = [fieldFor(fields, 'color', spec.color), fieldFor(fields, 'size', spec.size)];
  const remaining = fields.filter((f) => ![lat, lon, geometry].includes(f.at));
  const keys = fields.filter((f) => f.device_key);
  const label = remaining.find((f) => !isNumber(f.type) || f.device_key || (f !== color && f !== size));

  const read = rows.slice(0, MAX_ROWS).map((row) => {
    const name = String(row[label?.at] ?? '');
    const at = geometry < 0 && position(row[lat], row[lon]);
    const shape = geometry >= 0 ? parseWKT(name, row[geometry]) : at && { kind: 'point', name, paths: [[at]] };
    return shape && { ...shape, row, keys: Object.fromEntries(keys.map((f) => [f.device_key, row[f.at]])) };
  });
  const valid = read.filter((shape) => shape);
  const drawn = valid.map((shape) => shape.row);
  const invalid = read.length - valid.length;

  const notes = [rows.length > MAX_ROWS && 'only the first ' + number(MAX_ROWS) + ' rows',
    invalid > 0 && number(invalid) + ' without a valid position', unfilteredIn({ notice })];
  /** @param {any[]} row */
  const cells = (row) => remaining.filter((f) => f !== label).map((f) => f.title + ' ' + fieldText(f, row[f.at]));
  return {
    title: spec.title,
    shapes: spec.connect ? connected(valid, Boolean(color || size)) : valid,
    note: notes.filter((note) => note).join(', '),
    range,
    hasOwnPositions: geometry >= 0 || !isPlace(columns[lat].name) || tablesIn(spec.query).length > 1,
    describe: ({ name, row }) => [name, ...(row ? cells(row) : [])].filter((text) => text).join(' · '),
    colors: color && { ...colorsOf(color, fields, drawn), title: color.title },
    sizes: size && { ...sizesOf(size, drawn), title: size.title },
  };
}

/** @type {WeakMap<Rows, {settings: string, layer: Layer}>} */
const parsed = new WeakMap();

/** @type {(template?: {map?: {layers?: LayerSpec[]}, variables?: any[], columns?: object}, tables?: Table[]) => Promise<Layer[]>} */
export const loadLayers = (template, tables) => Promise.all((template?.map?.layers ?? []).map(async (spec) => {
  const read = tablesIn(spec.query).map((name) => name.toLowerCase());
  const isLive = tables.some((t) => t.kind === 'streaming' && t.table_kind === 'latest' && read.includes(t.name.toLowerCase()));
  try {
    const panel = withVariables(spec, await loadVariables(template.variables ?? []));
    const answer = await queryRange(firstRows(spec.query, MAX_ROWS + 1), isLive ? 1 : REFRESH_SECONDS, panel);
    const settings = JSON.stringify([spec, template.columns]);
    if (parsed.get(answer)?.settings !== settings) parsed.set(answer, { settings, layer: readLayer(spec, answer) });
    return parsed.get(answer).layer;
  } catch (error) {
    return { title: spec.title, shapes: [], note: error.message.split('\n')[0] };
  }
}));

/** @type {(layers: Layer[]) => Position[]} */
export const positionsOf = (layers) => layers.flatMap((l) => l.shapes.flatMap((s) => s.paths.flat()));

/** @type {(layers: Layer[]) => {about: string, at: Position}[]} */
const pointsOf = (layers) => layers.flatMap((l) => l.shapes.filter((s) => s.kind === 'point')
  .flatMap((s) => s.paths.flat().map((at) => ({ about: s.name, at }))));

/** @type {(layer: Layer) => [name: string, lines: Shape[]][]} */
const linesOf = (layer) => [...Map.groupBy(layer.shapes.filter((s) => s.kind === 'linestring'), (s) => s.name)]
  .sort(([a], [b]) => (a < b ? -1 : 1));

/**
 * @typedef {object} Canvas
 * @property {(at: Position) => string} put The coordinates in a path.
 * @property {(at: Position) => boolean} shows
 */

/** @param {Layer} layer */
const isStyled = (layer) => Boolean(layer.colors || layer.sizes);

/**
 * Ties the points of a layer to the markers of the table that it reads. Such a point is drawn where its marker is, although the
 * two come from different queries. A styled layer is raised, and then stands for the markers.
 * @type {(layer: Layer, tables: Table[], markers: {device: string, table: string, at: Position, silentSince?: string}[]) => Layer}
 */
export function followMarkers(layer, tables, markers) {
  const read = (layer.range?.tables ?? []).map((t) => t.name);
  const t = tables.find((x) => read.includes(x.name.toLowerCase()));
  if (!t || !layer.shapes.every((s) => s.kind === 'point')) return layer;

  const keys = t.entity.map((name) => t.columns.find((c) => c.name === name).device_key);
  const byDevice = new Map(markers.filter((m) => m.table === t.name).map((m) => [m.device, m]));
  const shapes = layer.shapes.map((s) => {
    const marker = layer.hasOwnPositions ? undefined : byDevice.get(deviceID(keys.map((key) => s.keys[key])));
    return marker ? { ...s, paths: [[marker.at]], device: marker.device, old: Boolean(marker.silentSince) } : s;
  });
  return { ...layer, shapes, raised: isStyled(layer) };
}

/** @type {(layer: Layer, put: Canvas['put']) => Element} Shapes that look alike share a path. Small ones lie on top. */
function drawStyled({ shapes, colors, sizes }, put) {
  const kinds = ['polygon', 'linestring', 'point'];
  const styled = shapes
    .map(({ kind, paths, row, old }) => ({ kind, paths, paint: old ? { class: 'old' } : colors?.paintOf(row), size: sizes?.sizeOf(row) }))
    .sort((a, b) => kinds.indexOf(a.kind) - kinds.indexOf(b.kind) || b.size - a.size || 0);

  // Zones keep a path each, or two that overlap would cut a hole.
  const alike = Map.groupBy(styled, (s, i) => (s.kind === 'polygon' ? i : [s.kind, s.paint?.class, s.paint?.style, s.size].join()));
  return h('g', { class: 'layer styled' }, [...alike.values()].map((some) => {
    const [{ kind, paint, size }] = some;
    const paths = some.flatMap((s) => s.paths);
    const d = kind === 'point' ? paths.flat().map((at) => 'M' + put(at) + 'h0') : paths.map((path) => 'M' + path.map(put).join('L'));
    const style = [paint?.style, size && `--size: ${size}px`].filter((text) => text).join(';');
    return (kind === 'point' ? ['rim', kind] : [kind])
      .map((name) => h('path', { class: name + ' ' + (paint?.class ?? 'hue-blue'), style, d: d.join('') }));
  }));
}

/** @type {(layers: Layer[], canvas: Canvas) => {shapes: any[], labels: any[]}} Later layers lie on top. */
export function drawLayers(layers, { put, shows }) {
  /** @param {Shape[]} shapes */
  const outline = (shapes) => shapes.flatMap((s) => s.paths).map((path) => 'M' + path.map(put).join('L')).join('');
  const labels = [];
  const shapes = layers.map((layer) => {
    const zones = layer.shapes.filter((s) => s.kind === 'polygon');
    const stops = pointsOf([layer]).filter((p) => shows(p.at));
    const tops = zones.map((s) => ({ at: topOf(s.paths[0]), text: s.name, kind: 'area' })).filter((l) => shows(l.at));
    const named = stops.length <= MAX_LABELS;
    if (named) labels.push(...stops.map((p) => ({ at: p.at, text: p.about, kind: 'stop' })));
    if (tops.length <= MAX_LABELS) labels.push(...tops);
    if (isStyled(layer)) return drawStyled(layer, put);

    const dots = stops.map((p) => 'M' + put(p.at) + 'h0').join('');
    const byColor = Map.groupBy(linesOf(layer), (_, i) => i % COLORS);
    return h('g', { class: 'layer' + (named ? ' few' : stops.length > MAX_STOPS ? ' many' : '') },
      zones.length > 0 && h('path', { class: 'zone', d: outline(zones) }),
      [...byColor].map(([color, some]) =>
        h('path', { class: 'route color' + color, d: outline(some.flatMap(([, lines]) => lines)) })),
      dots && ['ring', 'stop'].map((kind) => h('path', { class: kind, d: dots })));
  });
  return { shapes, labels };
}

/** @type {(ring: Position[]) => Position} The middle of its upper edge. */
function topOf(ring) {
  const [left, right, top] =
    ring.reduce(([l, r, t], [x, y]) => [Math.min(l, x), Math.max(r, x), Math.min(t, y)], [1, 0, 1]);
  return [(left + right) / 2, top];
}

/** @type {(layer: Layer) => Element} */
function styleLegend(layer) {
  const covered = coverageLabel(layer);
  const keys = [layer.colors, layer.sizes].filter((key) => key);
  return h('div', { class: 'keys' }, h('b', null, layer.title), covered && h('small', null, covered),
    keys.map((key) => h('div', null, h('span', { class: 'soft' }, key.title), key.legend())));
}

/** @type {(layers: Layer[]) => string[]} For the details of the map. */
export const layerLines = (layers) => layers.flatMap((l) => coverageLines(l).map((line) => `Layer ${l.title} · ${line}`));

/** @type {(layers: Layer[]) => Element} What colours and sizes mean, and what is not drawn. */
export function layerLegend(layers) {
  return h('div', { class: 'layers' },
    layers.filter((l) => !isStyled(l)).map(linesOf).filter((lines) => lines.length <= COLORS).flatMap((lines) =>
      lines.map(([name], i) => name && h('span', null, h('i', { class: 'color' + i }), name))),
    layers.filter((l) => isStyled(l) && l.shapes.length > 0).map(styleLegend),
    layers.filter((l) => l.note).map((l) => h('p', { class: 'warn' }, `Layer ${l.title}: ${l.note}`)));
}

// A map of whatever has coordinates: where things are, and the way they came. It needs no other host: the ground is plain,
// unless a template has layers or names a server with tiles.
import { equals, query, quoteName, tablesIn } from './api.js';
import { details } from './coverage.js';
import { h, morph } from './dom.js';
import { allTemplates, lookOf, readBy, titleOf, tone } from './look.js';
import { ago, duration, isNumber, isPlace, label, number, plural, time as timeText } from './format.js';
import { describeAt } from './layerpointer.js';
import {
  drawLayers, followMarkers, latitudeName, layerLegend, layerLines, loadLayers, longitudeName, positionsOf, project,
} from './maplayers.js';
import { moves } from './mapmoves.js';
import { download, queryRange, rangeCSV } from './panel.js';
import { card, inAlarm, keyLink, labelColumns, remark, toneOf } from './parts.js';
import { currentRange, followsRange, holdsPresent, keepRange } from './range.js';
import { chosenFilters, notFiltered } from './filter.js';
import { deviceID, silentSinceInTable } from './silentdevices.js';

const MAX_PLACES = 25000;
const MAX_PASSED = 5000; // newest rows of the past that become lines
const TRACK_SECONDS = 30; // between refreshes of a track
const MAX_NAMED = 30; // places with their names beside them, unless the user asks for names
const MAX_NAMED_ON_REQUEST = 1000; // of which those are written that have room
const UNITS = 2 ** 28; // around the earth; the picture counts them from its first place, so that a float holds them
const EARTH = 40075017; // metres around
const TILE = 256; // pixels
const NEAR = 14; // pixels from a place that still mean it
const CLOSE_UP = UNITS / 5000; // the width of the view around a device that was searched for

const latitude = (t) => t.columns.find((c) => isNumber(c.type) && /^lat(itude)?$/i.test(c.name))?.name;
const longitude = (t) => t.columns.find((c) => isNumber(c.type) && /^(lon|lng|long|longitude)$/i.test(c.name))?.name;

// views has the View of each map by its name, with these further keys: origin, named (all markers get their names),
// selected (a marker's device), pointer (where a layer was pointed at), and sought (the device of the address).
const views = new Map();

const isLocated = (t) => latitude(t) && longitude(t);

// timeOf is a table's time in SQL. Its time column is a whole window if the table is no time series.
const timeOf = (t) => quoteName(t.time) + (t.time_series ? '' : '.start');

// drawable leaves out a table that may hold only some of the positions of a device, such as a filter or trips, if a stream,
// windows or latest values locate the device too. A line from one harsh braking to the next is no track.
function drawable(tables) {
  const located = tables.filter((t) => followsRange(t) || holdsPresent(t));
  const isPartial = (t) => t.kind === 'streaming' && followsRange(t) && !t.windowed;
  const isCovered = (t) => located.some((x) => x.kind !== 'static' && !isPartial(x) && x.entity[0] === t.entity[0]);
  return located.filter((t) => !isPartial(t) || !isCovered(t));
}

// distinct keeps one marker for a device that several tables have at the same position, and prefers the most alarming.
function distinct(places) {
  const severity = (p) => ['', 'warn', 'bad'].indexOf(p.tone);
  return [...Map.groupBy(places, (p) => [p.key, p.id, p.at].join()).values()]
    .map((same) => same.reduce((worst, p) => (severity(p) > severity(worst) ? p : worst)));
}

function mapOf(name, places, lines, layers) {
  if (!views.has(name)) views.set(name, { origin: places[0]?.at ?? lines[0]?.[0] ?? positionsOf(layers)[0] });
  const view = viewOf(views.get(name), places, lines, layers);
  seek(view, places);
  return [picture(view, places, lines, layers), markerLegend(places), layerLegend(layers)];
}

// seek moves the view to the device that the address names, as in show=bus_id:b17. The user can then move on.
function seek(view, places) {
  const sought = new URLSearchParams(location.hash.split('?')[1]).get('show');
  const p = sought !== view.sought && places.find((x) => x.key + ':' + x.id === sought);
  if (!sought || p) view.sought = sought;
  if (!p) return;

  const [x, y] = [0, 1].map((axis) => (p.at[axis] - view.origin[axis]) * UNITS);
  Object.assign(view, { x, y, width: Math.min(view.width, CLOSE_UP), chosen: true, selected: p.device, pointer: undefined });
  setTimeout(() => document.querySelector('.ground')?.scrollIntoView({ block: 'nearest' }));
}

// lookOfPlace is the class of a marker. An alert is more important than the age of a position, which the text below still gives.
const lookOfPlace = (p) => (p.fixed ? 'fixed' : p.tone || (p.silentSince ? 'old' : ''));

const markerMeanings = { '': 'Normal', old: 'Silent', warn: 'Warning', bad: 'Alert or over a limit' };

function markerLegend(places) {
  const counts = Map.groupBy(places, lookOfPlace);
  const used = Object.keys(markerMeanings).filter((kind) => counts.has(kind));
  return h('div', { class: 'markers' }, used.some((kind) => kind !== '')
    && used.map((kind) => h('small', null, h('i', { class: kind }), `${markerMeanings[kind]} ${number(counts.get(kind).length)}`)));
}

// isOnOverview says whether the overview has a marker for a device with this key column.
export const isOnOverview = (key, tables) => onOverview(tables).some((t) => holdsPresent(t) && t.entity[0] === key);

const onOverview = (tables) => drawable(tables.filter((t) => t.kind !== 'stream' && isLocated(t) && t.entity.length > 0));

/**
 * Why a table with positions gets neither markers nor tracks. It is '' for other tables.
 * @type {(t: import('./types.js').Table, tables: import('./types.js').Table[]) => string}
 */
export function whyNotDrawn(t, tables) {
  const hasPosition = [latitudeName, longitudeName].every((name) => t.columns.some((c) => name.test(c.name)));
  if (t.kind === 'stream' || !hasPosition || onOverview(tables).some((x) => x.name === t.name)) return '';

  if (!isLocated(t)) return 'it has no numeric columns named lat and lon';
  if (t.entity.length === 0) return t.kind === 'static' ? 'no layer reads this static table' : 'no column names a device';
  if (!followsRange(t) && !holdsPresent(t)) return 'it has neither latest values nor a time column';
  return 'it may have only some positions, and another table locates its devices';
}

// undrawn lists those reasons, unless a layer reads the table. They are notices where devices are missing, otherwise details.
function undrawn(tables, drawn, template) {
  const inLayers = (template.map?.layers ?? []).flatMap((l) => tablesIn(l.query)).map((name) => name.toLowerCase());
  const missing = tables.filter((t) => whyNotDrawn(t, tables) && !inLayers.includes(t.name.toLowerCase()));
  const hidesDevices = (t) => t.kind === 'streaming' && t.columns.some((c) => isPlace(c.name))
    && !drawn.some((x) => x.entity[0] === t.entity[0]);

  const text = (t) => `Not drawn, because ${whyNotDrawn(t, tables)}: ${t.name}`;
  return { notices: missing.filter(hidesDevices).map(text), minor: missing.filter((t) => !hidesDevices(t)).map(text) };
}

// mapCard shows the current positions of all devices, and their newest tracks in the time range. It is null if it has
// nothing to show or to say.
export async function mapCard(tables, alerts, template, catalog) {
  const loading = loadLayers(template, catalog);
  const located = onOverview(tables);
  const { past } = currentRange();
  const lines = (await Promise.all(located.filter(followsRange).map(linesOf))).flat();
  const showsPast = past && lines.length > 0;
  const places = showsPast ? distinct(lines.map((line) => line.end)) : await currentPlaces(located, alerts, catalog);
  const layers = (await loading).map((layer) => followMarkers(layer, located.filter(holdsPresent), places));

  const { notices, minor } = undrawn(tables, located, template);
  const absent = showsPast ? [] : await Promise.all(located.filter(holdsPresent).map(absenceNote));
  const notes = [notices.map(remark), absent.map(remark), details([...layerLines(layers), ...minor])];
  if (places.length === 0 && lines.length === 0) {
    const drawn = layers.filter((l) => l.shapes.length > 0).map((l) => l.title);
    const choices = [...new URLSearchParams(location.hash.split('?')[1])].filter(([key]) => key.startsWith('var-'));
    const name = 'layers:' + template.title + choices; // the layers of another choice may be elsewhere
    if (drawn.length > 0) return card('Map', drawn.join(', '), mapOf(name, [], [], layers), hint(name, [], layers), notes);
    return notices.length > 0 || layers.some((l) => l.note) ? card('Map', '', layerLegend(layers), notes) : null;
  }

  const silent = places.filter((p) => p.silentSince).length;
  const count = (places.length === MAX_PLACES ? 'first ' : '') + plural(places.length - silent, showsPast ? 'position' : 'current position')
    + (silent > 0 ? `, ${number(silent)} old` : '');
  const name = chosenFilters().join();
  return card('Map', count + (showsPast ? ' at the end of the range' : ''),
    mapOf(name, places, lines.map((line) => line.points), layers), hint(name, places, layers),
    located.filter((t) => t.unfiltered).map((t) => remark(notFiltered(t) + ': ' + t.name)), notes);
}

// absenceNote says which devices of a table have no marker.
async function absenceNote(t) {
  if (t.kind === 'static') return '';
  const { rows: [[unlocated]] } = await query(`SELECT count(*) FROM ${quoteName(t.name)} WHERE NOT coalesce(${known(t)}, false)`);
  return [unlocated > 0 && plural(unlocated, 'device') + ' without a position',
    t.state_ttl_seconds && `A device leaves the map after ${duration(t.state_ttl_seconds)} of silence`].filter((text) => text).join(' · ');
}

// hint describes what was last pointed at, so that the text outlasts a refresh.
const hint = (name, places, layers) => h('p', { class: 'soft', id: 'place' }, describe(views.get(name), places, layers));

// nearest is the place within reach of a pointer, which is {at, reach}.
function nearest({ at, reach }, places) {
  const far = (p) => Math.hypot(p.at[0] - at[0], p.at[1] - at[1]);
  const best = places.reduce((a, b) => (a && far(a) <= far(b) ? a : b), undefined);
  return best && far(best) < reach ? best : undefined;
}

// describe follows the selected device as it moves. Without one, it describes the shape of a layer that was pointed at.
function describe({ selected, pointer }, places, layers) {
  const p = places.find((x) => x.device === selected);
  if (!p) return (pointer && describeAt(layers, pointer.at, pointer.reach)) ?? 'Select a marker for details.';

  const own = layers.filter((l) => l.raised)
    .flatMap((l) => l.shapes.filter((s) => s.device === p.device).map((s) => l.title + ': ' + l.describe(s)));
  const age = p.silentSince ? ` · last reading ${ago(p.silentSince)} ago` : '';
  return [h('a', { href: keepRange(keyLink(p.key, p.id)) }, p.id), ': ' + (own.join(' · ') || p.about) + age];
}

/**
 * Shows where a device was during the time range, or else where it is now.
 * @type {(tables: import('./types.js').Table[], alerts: object[], device: import('./types.js').Device, catalog: any[]) => Promise<?Element>}
 */
export async function trackCard(tables, alerts, device, catalog) {
  const located = drawable(tables.filter((t) => isLocated(t) && t.entity[0] === device.name));
  const layers = located.length > 0 ? await loadLayers(allTemplates()[0], catalog) : [];
  const { start, end } = currentRange();
  const seconds = Math.ceil((end - start) / 1000 / MAX_PASSED);
  for (const t of located.filter(followsRange)) { // streams precede their tables
    const time = timeOf(t);
    const [lat, lon] = [latitude(t), longitude(t)].map(quoteName);
    const source = ' FROM ' + quoteName(t.name) + ' WHERE ' + known(t) + only(t, device);
    const parts = t.entity.map(quoteName).join(', ');
    const { rows } = await queryRange(`SELECT max(${time}), max_by(${lat}, ${time}), max_by(${lon}, ${time}), ${parts}${source}`
      + ` GROUP BY unix_seconds(${time}) div ${seconds}, ${parts} ORDER BY 1`, Math.min(TRACK_SECONDS, 5 * seconds));
    if (rows.length === 0) continue;
    const lines = [...Map.groupBy(rows, (r) => r.slice(3).join()).values()].map((some) => some.map((r) => project(r[1], r[2])));
    return card('Track', 'until ' + timeText(rows.at(-1)[0]),
      download(rangeCSV(`SELECT ${time}, ${parts}, ${lat}, ${lon}${source} ORDER BY 1`), device.id + '-track'),
      h('div', { class: 'track' },
        mapOf(device.id, lines.map((line) => lastSeen(device.name, device.id, line.at(-1))), lines, layers)));
  }
  const places = await currentPlaces(located, alerts, catalog, device);
  return places.length > 0 ? card(places[0].silentSince ? 'Last position' : 'Current position', '', mapOf(device.id, places, [], layers)) : null;
}

const lastSeen = (key, id, at) => ({ key, id, device: deviceID([id]), at, tone: '', about: 'last position in the time range' });

const known = (t) => quoteName(latitude(t)) + ' <> 0 AND ' + quoteName(longitude(t)) + ' IS NOT NULL'; // 0 is what a receiver without a fix says
const rounded = (name) => 'round(' + quoteName(name) + ', 5)';
const only = (t, device) => (device ? ' AND ' + equals(t, device) : '');

async function currentPlaces(located, alerts, catalog, device) {
  const places = await Promise.all(located.filter(holdsPresent).map((t) => placesOf(t, alerts, catalog, device)));
  return distinct(places.flat());
}

// placesOf are the places that a table gives now, coloured as their alerts or the limits of a template say.
async function placesOf(t, alerts, catalog, about) {
  const key = t.entity[0];
  const judged = t.columns.filter((c) => lookOf(c.name, t.name).bad || lookOf(c.name, t.name).warn).slice(0, 3);
  const measure = judged[0] ?? t.columns.find((c) => isNumber(c.type) && ![key, latitude(t), longitude(t)].includes(c.name));
  const labels = [...labelColumns(t, alerts), ...t.entity].filter((name) => name !== key);
  const names = [...new Set([...(measure ? [measure.name] : []), ...judged.flatMap((c) => [c.name, ...readBy(lookOf(c.name, t.name))]), ...labels])].filter((name) => t.columns.some((c) => c.name === name));
  const { rows } = await query('SELECT ' + [quoteName(key), rounded(latitude(t)), rounded(longitude(t)), ...names.map(quoteName)].join(', ')
    + ' FROM ' + quoteName(t.name) + ' WHERE ' + known(t) + only(t, about) + ' LIMIT ' + MAX_PLACES);
  const asked = [key, ...names];
  const marks = ['bad', 'warn'].map((kind) => [kind, inAlarm(t, alerts.filter((a) => toneOf(a) === kind), asked)]);
  const silentSince = await silentSinceInTable(t, catalog, asked.map((name) => ({ name })));
  return rows.map(([id, lat, lon, ...values]) => {
    const row = [id, ...values];
    const tones = [...marks.filter(([, marked]) => marked(row).length > 0).map(([kind]) => kind),
      ...judged.map((c) => tone(lookOf(c.name, t.name), values[names.indexOf(c.name)], (other) => values[names.indexOf(other)]))];
    return { id, key, table: t.name, device: deviceID(t.entity.map((name) => row[asked.indexOf(name)])), at: project(lat, lon),
      fixed: t.kind === 'static', tone: ['bad', 'warn'].find((kind) => tones.includes(kind)) ?? '', silentSince: silentSince(row),
      about: measure ? titleOf(measure.name, t.name) + ' ' + number(values[0]) + (lookOf(measure.name, t.name).unit ? ' ' + lookOf(measure.name, t.name).unit : '') : label(t.name) };
  });
}

// linesOf are the ways that things came, as far as a table remembers them.
async function linesOf(t) {
  const sql = 'SELECT ' + [quoteName(t.entity[0]), rounded(latitude(t)), rounded(longitude(t))].join(', ') + ' FROM ' + quoteName(t.name)
    + ' WHERE ' + known(t) + ' ORDER BY ' + timeOf(t) + ' DESC LIMIT ' + MAX_PASSED;
  return [...Map.groupBy((await queryRange(sql, TRACK_SECONDS)).rows, (r) => r[0])].map(([id, rows]) => {
    const points = rows.map((r) => project(r[1], r[2]));
    return { points, end: lastSeen(t.entity[0], id, points[0]) };
  });
}

// viewOf is the part of the earth that is shown: what somebody chose, or nearly all places. Some wrong ones do not count.
function viewOf(view, places, lines, layers) {
  if (view.chosen) return view;
  const all = [...places.map((p) => p.at), ...(places.length > 1 ? [] : lines.flat())];
  const network = places.length === 1 ? [] : positionsOf(layers); // it keeps the view still, also at night
  const [[left, right], [top, bottom]] = [0, 1].map((axis) => {
    const along = (list) => list.map((p) => (p[axis] - view.origin[axis]) * UNITS);
    const ends = [...spread(along(all), 50), ...spread(along(network), 1000)].filter((v) => v !== undefined);
    return [Math.min(...ends), Math.max(...ends)];
  });
  const wanted = 1.1 * Math.max(right - left, (bottom - top) * 2, UNITS / 40000);
  view.width = 1.1 ** Math.ceil(Math.log(wanted) / Math.log(1.1)); // in steps, so that the picture does not tremble
  const grid = view.width / 32;
  view.x = Math.round((left + right) / 2 / grid) * grid;
  view.y = Math.round((top + bottom) / 2 / grid) * grid;
  return view;
}

// spread is the lowest and the highest value, but for one in so many at each end.
function spread(values, oneIn) {
  const sorted = values.toSorted((a, b) => a - b);
  const cut = Math.floor(sorted.length / oneIn);
  return [sorted[cut], sorted[sorted.length - 1 - cut]];
}

const boxOf = (view) => [view.x - view.width / 2, view.y - view.width / 4, view.width, view.width / 2].map((v) => v.toFixed(2)).join(' ');

const lettersOf = (view) => (12 * view.width) / Math.min(620, innerWidth - 50); // about 12 pixels in units of the map

// write draws labels, but none that would cover an earlier one.
function write(view, labels) {
  const size = lettersOf(view);
  const taken = [];
  return labels.filter((l) => l.text).map(({ at, text, kind }) => {
    const [own, y] = [0, 1].map((axis) => (at[axis] - view.origin[axis]) * UNITS);
    const width = 0.6 * size * text.length;
    const room = Math.max(0, (view.width - width - size) / 2);
    const x = kind === 'area' ? Math.max(view.x - room, Math.min(view.x + room, own)) : own;
    const fitsRight = x + size + width < view.x + view.width / 2;
    const side = kind === 'area' ? 'middle' : fitsRight ? 'start' : 'end';
    const left = { middle: x - width / 2, start: x + size, end: x - size - width }[side];
    const base = Math.max(kind === 'area' ? y - 0.4 * size : y + 0.35 * size, view.y - view.width / 4 + 1.2 * size);
    const covers = (t) => Math.abs(t.base - base) < size && t.left < left + width && left < t.left + t.width;
    if (taken.some(covers)) return null;
    taken.push({ left, width, base });
    const dx = { middle: 0, start: '.8em', end: '-.8em' }[side];
    return h('text', { class: kind, x: x.toFixed(1), y: base.toFixed(1), dx, 'text-anchor': side, 'font-size': size,
      'stroke-width': size / 4 }, text);
  });
}

function picture(view, places, lines, layers) {
  const put = ([x, y]) => ((x - view.origin[0]) * UNITS).toFixed(1) + ' ' + ((y - view.origin[1]) * UNITS).toFixed(1);
  const dots = (kind, list) => (list.length > 0 ? h('path', { class: 'place ' + kind, d: list.map((p) => 'M' + put(p.at) + 'h0').join('') }) : null);
  const replaced = new Set(layers.filter((l) => l.raised).flatMap((l) => l.shapes.map((s) => s.device))); // by the point of a layer
  const visible = places.filter((p) => p.tone || !replaced.has(p.device));
  const markers = (kind) => dots(kind, visible.filter((p) => lookOfPlace(p) === kind));
  const shows = ([x, y]) => Math.abs((x - view.origin[0]) * UNITS - view.x) < view.width / 2
    && Math.abs((y - view.origin[1]) * UNITS - view.y) < view.width / 4;
  const shown = places.filter((p) => shows(p.at));
  const selected = shown.filter((p) => p.device === view.selected);
  const named = view.named || shown.length <= MAX_NAMED ? shown.slice(0, MAX_NAMED_ON_REQUEST) : [];
  const names = [...new Set([...selected, ...named])].map((p) => ({ at: p.at, text: String(p.id), kind: 'device' }));
  const { shapes, labels } = drawLayers(layers, { put, shows });
  const again = () => morph(document.querySelector('.ground'), picture(view, places, lines, layers)); // no request
  const change = (factor) => {
    Object.assign(view, { chosen: true, width: Math.min(UNITS, Math.max(50, view.width * factor)) });
    again();
  };
  const button = (text, title, onclick, pressed) => h('button', { type: 'button', title, 'aria-label': title, 'aria-pressed': pressed, onclick }, text);
  const texts = Object.groupBy(write(view, [...names, ...labels]).filter((el) => el),
    (el) => (el.matches('.area') ? 'below' : 'above')); // the name of a zone must not hide a marker
  const summary = 'Map of ' + (places.length === 0 ? layers.map((l) => l.title).join(', ')
    : plural(places.length, 'position') + '. The tables list the same positions.');
  const dot = places.length > 1000 ? 4 : places.length > 100 ? 7 : 10;
  const art = h('svg', { class: 'map' + (view.chosen ? ' chosen' : ''), style: `--dot: ${dot}px`,
    viewBox: boxOf(view), role: 'img', 'aria-label': summary, ...moves(view, reactions(view, places, layers, { again, change })) },
    tiles(view), shapes.filter((_, i) => !layers[i].raised), texts.below,
    lines.length > 0 ? h('path', { class: 'way', d: lines.map((l) => 'M' + l.map(put).join('L')).join('') }) : null,
    dots('selected', selected), layers.length > 0 && dots('halo', visible),
    markers('fixed'), markers('old'), markers(''),
    shapes.filter((_, i) => layers[i].raised), markers('warn'), markers('bad'),
    texts.above);
  return h('div', { class: 'ground' }, art, scale(view), h('div', { class: 'zoom' }, button('+', 'Zoom in', () => change(1 / 1.6)), button('−', 'Zoom out', () => change(1.6)),
    button('⤢', 'Fit all', () => { view.chosen = false; viewOf(view, places, lines, layers); again(); }),
    places.length > MAX_NAMED && button('Aa', 'Show names', () => { view.named = !view.named; again(); }, String(Boolean(view.named)))));
}

// reactions says what the gestures on a map do. A click opens the page of a device. A finger cannot hover, so a tap only selects.
function reactions(view, places, layers, { again, change }) {
  const point = ([x, y], units) => {
    const pointer = { at: [view.origin[0] + x / UNITS, view.origin[1] + y / UNITS], reach: (NEAR * units) / UNITS };
    const p = nearest(pointer, places);
    document.querySelector('.map').classList.toggle('over', p !== undefined);
    if (!p && !describeAt(layers, pointer.at, pointer.reach)) return undefined;

    const isNew = view.selected !== p?.device;
    Object.assign(view, { selected: p?.device, pointer: p ? undefined : pointer });
    document.getElementById('place')?.replaceChildren(...[describe(view, places, layers)].flat());
    if (isNew) again();
    return p;
  };
  return {
    point,
    zoom: change,
    slide: () => document.querySelector('.map').setAttribute('viewBox', boxOf(view)),
    click: (at, units, isMouse) => {
      const p = point(at, units);
      if (p && (isMouse || !document.getElementById('place'))) location.hash = keepRange(keyLink(p.key, p.id));
    },
  };
}

// scale is a line with its length on the ground.
function scale(view) {
  const latitudeHere = Math.atan(Math.sinh(Math.PI * (1 - 2 * (view.origin[1] + view.y / UNITS))));
  const metres = (view.width / UNITS) * EARTH * Math.cos(latitudeHere);
  const step = 10 ** Math.floor(Math.log10(metres / 4));
  const length = [5, 2, 1].map((n) => n * step).find((n) => n <= metres / 4);
  return h('span', { class: 'scale', style: 'width: ' + ((100 * length) / metres).toFixed(2) + '%' }, length >= 1000 ? length / 1000 + ' km' : length + ' m');
}

function tiles(view) {
  const map = allTemplates().map((t) => t.map).find((m) => m?.tiles);
  if (!map) return null;
  const z = Math.max(0, Math.min(19, Math.round(Math.log2((UNITS / view.width) * (900 / TILE)))));
  const size = UNITS / 2 ** z;
  const [left, top] = [view.origin[0] * UNITS + view.x - view.width / 2, view.origin[1] * UNITS + view.y - view.width / 4];
  const out = [];
  for (let i = Math.floor(left / size); i * size < left + view.width; i++) {
    for (let j = Math.max(0, Math.floor(top / size)); j < 2 ** z && j * size < top + view.width / 2; j++) {
      const address = { z, x: ((i % 2 ** z) + 2 ** z) % 2 ** z, y: j };
      out.push(h('image', { href: map.tiles.replace(/\{([zxy])\}/g, (_, name) => address[name]), x: (i * size - view.origin[0] * UNITS).toFixed(2), y: (j * size - view.origin[1] * UNITS).toFixed(2), width: size, height: size }));
    }
  }
  return [out, h('text', { class: 'credit', x: view.x + view.width / 2, y: view.y + view.width / 4, dx: '-.4em', dy: '-.5em', 'text-anchor': 'end', 'font-size': lettersOf(view) }, map.credit ?? '')];
}

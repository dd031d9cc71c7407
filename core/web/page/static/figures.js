// @ts-check
// The tiles at the top of a dashboard: numbers, gauges and sparklines.
import { ageNote, coverageLabel, coverageLines, details, nothing } from './coverage.js';
import { h } from './dom.js';
import { ago, cellText, isNumber, number, plural, value } from './format.js';
import { mapped, thresholdsOf, tone } from './look.js';
import { firstRows, panelParams, queryCurrent, sized, takesRange, throttled } from './panel.js';
import { formatted, quantity } from './quantity.js';
import { utcDaysNote } from './range.js';
import { unfilteredIn } from './filter.js';
import { latestTablesIn, silentSinceInAnswer, silentDevices } from './silentdevices.js';
/** @import { ChartData, Panel, Rows, Series, Table } from './types.js' */

const MAX_TILES = 48;
const SERIES_PER_REQUEST = 8; // as on the node
const SPARKLINE_SECONDS = 15;

/**
 * @typedef {object} Tile
 * @property {string} id
 * @property {string} caption
 * @property {any} n
 * @property {string} [type] Of n.
 * @property {string} [digits] Replaces the text of n.
 * @property {string} [link]
 * @property {string} [state] Classes.
 * @property {string} [about]
 * @property {string} [unit]
 * @property {Element} [above]
 * @property {Element | Element[]} [below]
 */

/** @param {Tile} tile */
export function figure({ id, n, caption, link, state = '', about, unit, type = 'bigint', digits, above, below }) {
  const text = digits ?? value(n, type);
  const classes = 'figure ' + state + (/^(string|interval)/.test(type) ? ' text' : '');
  const letters = text.length + (unit && !above ? 0.7 * (String(unit).length + 1) : 0); // a unit has smaller ones
  return h(link ? 'a' : 'div', { class: classes, href: link, style: '--letters: ' + letters },
    above, h('span', { class: 'number' },
      h('span', { id: 'figure:' + id }, text), unit ? h('small', null, ' ' + unit) : null),
    h('span', { class: 'caption' }, caption), about ? h('small', null, about) : null, below);
}

/** @type {(f: Panel, caption: string, n: any, other: (column: string) => any) => Element} */
function gauge(f, caption, n, other) {
  const [min, max] = [Number(f.min ?? 0), Number(f.max ?? 100)];
  /** @param {number} v */
  const clamp = (v) => Math.min(max, Math.max(min, v));
  /** @type {(kind: string, radius: number, ...ends: number[]) => Element} */
  const arc = (kind, radius, ...ends) => {
    const [from, to] = ends.map((v) => (Math.PI * (clamp(v) - min)) / (max - min))
      .map((angle) => [-radius * Math.cos(angle), -radius * Math.sin(angle)].map((c) => c.toFixed(2)).join(' '));
    return h('path', { class: kind, d: `M${from}A${radius} ${radius} 0 0 1 ${to}` });
  };
  const edges = [min, max, ...thresholdsOf(f, other).map((t) => clamp(t.at))].sort((a, b) => a - b);
  const known = n !== null && Number.isFinite(Number(n));
  const meter = { role: 'meter', 'aria-label': caption, 'aria-valuemin': min, 'aria-valuemax': max,
    'aria-valuenow': clamp(Number(n)), 'aria-valuetext': number(n) };
  const origin = min < 0 && max > 0 ? 0 : min;
  /** @type {(x: number, v: number) => Element} */
  const end = (x, v) => {
    const text = f.si_prefix ? quantity(v, { unit: f.unit, si_prefix: true }) : number(v);
    return h('text', { x, y: 11, style: '--letters: ' + text.length }, text);
  };
  return h('svg', { class: 'gauge', viewBox: '-66 -60 132 73', ...(known ? meter : { 'aria-hidden': 'true' }) },
    arc('dial', 50, min, max), known && arc('level', 50, Math.min(origin, Number(n)), Math.max(origin, Number(n))),
    edges.slice(1).map((to, i) => arc('zone ' + tone(f, (edges[i] + to) / 2, other), 58, edges[i], to)),
    end(-50, min), end(50, max));
}

/** @type {(f: Panel, data: ChartData, s?: Series) => Element} */
function sparkline(f, data, s) {
  const points = s?.segments.flat() ?? [];
  if (points.length === 0) return h('small', null, nothing('trend', data).slice(0, -1));
  const values = points.map((p) => p[1]);
  const [low, high] = [Math.min(...values), Math.max(...values)];
  const [start, end] = [points[0][0], points.at(-1)[0]];
  /** @param {number[]} point */
  const place = ([at, v]) => ((100 * (at - start)) / (end - start || 1)).toFixed(1) + ' '
    + (high > low ? (100 * (high - v)) / (high - low) : 50).toFixed(1);
  return h('svg', { class: 'sparkline', viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img',
    'aria-label': `${coverageLabel(data, f.range ?? 'page') || 'Trend'}: between ${number(low)} and ${number(high)}` },
  h('path', { d: s.segments.map((segment) => 'M' + segment.map(place).join('L') + 'h0').join('') }));
}

/** @type {(f: Panel, names: string[]) => Promise<Element[]>} One for each tile. */
async function sparklines(f, names) {
  const params = Object.entries({ format: 'chart', type: 'line', width: '200', q: f.sparkline,
    age: String(SPARKLINE_SECONDS), ...panelParams(f) });
  return Promise.all(names.map(async (name, i) => {
    const first = i - (i % SERIES_PER_REQUEST); // neighbours share a request
    const wanted = f.per_row ? names.slice(first, first + SERIES_PER_REQUEST).map((n) => ['series', n]) : [];
    try {
      /** @type {ChartData} */
      const data = await throttled([...params, ...wanted], () => SPARKLINE_SECONDS * 1000);
      return sparkline(f, data, data.series.find((s) => !f.per_row || s.name === name));
    } catch (error) {
      return h('small', { class: 'bad' }, 'Sparkline failed: ' + error.message);
    }
  }));
}

/** @type {(f: Panel, answer: Rows) => (string | false)[]} Says what a figure covers. */
function coverage(f, answer) {
  const utcDays = utcDaysNote(answer, f.range);
  if (takesRange(f)) return [coverageLabel(answer, f.range ?? 'page'), utcDays, answer.notice];

  const covered = answer.range?.covers !== 'static' && coverageLabel(answer);
  const openEnd = answer.notice?.match(/Counted only up to [^.]+/)?.[0];
  return [covered, utcDays, unfilteredIn(answer), openEnd];
}

/** @type {(answer: Rows, tables: Table[]) => Promise<string[]>} A single value may include the last ones of silent devices. */
const silentNotes = (answer, tables) => Promise.all(latestTablesIn(answer, tables).map(async (t) => {
  const silent = await silentDevices(t, tables);
  if (silent.size === 1) return `${JSON.parse([...silent.keys()][0]).join(' ')} silent for ${ago([...silent.values()][0])}`;
  return silent.size > 0 ? plural(silent.size, 'device') + ' silent' : '';
}));

/** @type {(f: Panel, tables: Table[], link?: string) => Promise<HTMLElement>} */
async function tiles(f, tables, link) {
  const answer = await queryCurrent(f.per_row ? { ...f, query: firstRows(f.query, MAX_TILES + 1) } : f);
  const { columns } = answer;
  const rows = f.per_row ? answer.rows.slice(0, MAX_TILES) : [answer.rows[0] ?? []];
  const at = f.per_row ? columns.length - 1 : 0;
  const names = rows.map((row) => (f.per_row ? String(row[0] ?? '–') : f.title));
  const trends = f.sparkline ? await sparklines(f, names) : [];
  const silentSince = f.per_row ? await silentSinceInAnswer(answer, tables) : () => undefined;
  const silent = f.per_row ? [] : await silentNotes(answer, tables);
  const about = [...coverage(f, answer), ageNote(answer), ...silent, f.per_row && answer.rows.length > MAX_TILES && 'first ' + MAX_TILES]
    .filter((text) => text).join(' · ');
  const more = takesRange(f) && details(coverageLines(answer));
  const isCurrent = !takesRange(f) && !answer.all_time;
  const all = rows.map((row, i) => {
    const n = row[at] ?? null;
    /** @param {string} name */
    const other = (name) => row[columns.findIndex((c) => c.name === name)];
    const { text, color } = mapped(f, n);
    const { type } = columns[at];
    const written = (isNumber(type) && formatted(n, f)) || { digits: cellText(n, columns[at]), unit: f.unit };
    const since = silentSince(row);
    return figure({
      id: f.per_row ? f.title + ':' + names[i] : f.title, caption: names[i], link,
      about: f.per_row ? since && ago(since) + ' ago' : about,
      ...(text === undefined ? { n, type, ...written } : { n: text, type: 'string' }),
      state: [since ? 'old' : color ?? tone(f, n, other), isCurrent ? '' : 'ranged'].join(' '),
      above: f.type === 'gauge' && gauge(f, names[i], n, other), below: [trends[i], !f.per_row && more],
    });
  });
  if (!f.per_row) return all[0];
  return h('div', { class: 'tiles' }, h('h2', null, f.title, h('small', null, about)),
    all.length > 0 ? h('div', null, all) : h('p', { class: 'empty' }, 'No rows.'), more);
}

/** @type {(f: Panel, tables: Table[]) => Promise<Element>} A figure of a dashboard. The SQL console has no range or variables. */
export function declaredFigure(f, tables) {
  const link = f.params || f.extend_last || takesRange(f) ? undefined : '#/sql?' + new URLSearchParams({ q: f.query });
  return tiles(f, tables, link).catch((error) => h(link ? 'a' : 'div', { class: 'figure', href: link },
    h('span', { class: 'caption' }, f.title), h('small', { class: 'bad' }, 'Query failed: ' + error.message)))
    .then((el) => sized(el, f));
}

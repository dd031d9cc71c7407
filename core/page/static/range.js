// @ts-check
// The time range that all views share. It is in the URL: from=24h, or from=TIME&to=TIME.
import { keepFilters } from './filter.js';
/** @import { Table } from './types.js' */

const MINUTE = 60000;
const units = { m: MINUTE, h: 60 * MINUTE, d: 1440 * MINUTE };
const formerSpans = new Map([['day', '24h'], ['week', '7d'], ['month', '30d']]); // ?span= in old bookmarks
const DEFAULT_WINDOWS = 360; // of the finest table, in the default range

export const presets = ['15m', '1h', '6h', '24h', '7d', '30d'];

/** @typedef {{from: string, to?: string}} Bounds As in the URL and the API. */

/**
 * @typedef {object} Range
 * @property {Bounds} bounds
 * @property {number} start In ms.
 * @property {number} end
 * @property {boolean} explicit It comes from the URL.
 * @property {boolean} past It has ended, so it is not polled.
 */

/** @type {(text: string) => number} Milliseconds, or NaN unless the text is like 6h. */
export const lengthOf = (text) => (/^[1-9]\d{0,3}[mhd]$/.test(text) ? parseInt(text, 10) * units[text.at(-1)] : NaN);

let fallback = '1h';
let declared = false; // the dashboard sets the fallback

/** @type {(configured: string | undefined, tables: Table[]) => void} */
export function setDefaultRange(configured, tables) {
  const windows = tables.map((t) => t.window_seconds).filter((seconds) => seconds > 0);
  const longest = windows.length > 0 ? Math.min(...windows) * 1000 * DEFAULT_WINDOWS : 0;
  declared = Boolean(configured);
  fallback = configured ?? presets.findLast((p) => lengthOf(p) <= Math.max(longest, units.h));
}

/** @param {string} address */
const optionsOf = (address) => new URLSearchParams(address.split('?')[1]);

/** @param {number} ms */
const iso = (ms) => new Date(Math.max(0, ms)).toISOString().replace('.000', '');

/** @type {(start: number, end: number) => Bounds} Widened to whole seconds. */
export const between = (start, end) => ({
  from: iso(Math.floor(start / 1000) * 1000), to: iso(Math.ceil(end / 1000) * 1000),
});

/** @returns {Range} The default, if the URL has no valid range. */
export function currentRange() {
  const options = optionsOf(location.hash);
  const from = options.get('from') ?? formerSpans.get(options.get('span')) ?? '';
  const to = options.get('to');
  const now = Date.now();
  /** @param {string} text */
  const parse = (text) => (lengthOf(text) ? now - lengthOf(text) : Date.parse(text));
  const start = parse(from);
  const end = to ? parse(to) : now;
  if (!(start < end)) {
    return { bounds: { from: fallback }, start: parse(fallback), end: now, explicit: false, past: false };
  }
  const bounds = to ? between(start, end) : { from: lengthOf(from) ? from : iso(start) };
  return { bounds, start, end, explicit: true, past: end < now };
}

/** @returns {Record<string, string>} For /v1/query. A range that nobody chose gives way to a query's time condition. */
export function rangeParams() {
  const { bounds, explicit } = currentRange();
  return explicit || declared ? { ...bounds } : { ...bounds, range: 'default' };
}

/** @type {(address: string, bounds: Bounds) => string} */
export function withRange(address, bounds) {
  const options = optionsOf(address);
  for (const name of ['span', 'to']) options.delete(name);
  for (const [name, v] of Object.entries(bounds)) options.set(name, v);
  return (address.split('?')[0] || '#/') + '?' + String(options).replaceAll('%3A', ':');
}

/** @param {Bounds} bounds */
export function setRange(bounds) {
  location.hash = withRange(location.hash, bounds);
}

/** @type {(address: string) => string} Adds the filters to an address, and the selected range if it has none. */
export function keepRange(address) {
  const range = currentRange();
  return keepFilters(range.explicit && !optionsOf(address).has('from') ? withRange(address, range.bounds) : address);
}

/** @type {(started: string, ended?: ?string) => Bounds} A range that shows an episode and what led to it. */
export function around(started, ended) {
  const start = Date.parse(started);
  const end = ended ? Date.parse(ended) : Date.now();
  const margin = Math.max(5 * MINUTE, (end - start) / 2);
  if (ended) return between(start - margin, Math.min(end + margin, Math.max(end + 1000, Date.now())));
  return { from: presets.find((p) => lengthOf(p) >= end - start + margin) ?? iso(start - margin) };
}

/** @type {(t: Table) => boolean} Whether the range selects its rows: a time series, or totals by period. */
export const followsRange = (t) => Boolean(t.time_series || t.window_seconds);

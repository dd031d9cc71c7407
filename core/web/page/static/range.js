// @ts-check
// The time range that all views share. It is in the URL: from=24h, from=today&zone=Europe/Vienna, or from=TIME&to=TIME.
import { calendarNames, calendarRange, calendarStep, wallTime } from './calendar.js';
import { keepFilters } from './filter.js';
import { dateAndTime, label, plural, zoneName } from './format.js';
/** @import { Table } from './types.js' */

const MINUTE = 60000;
const units = { m: MINUTE, h: 60 * MINUTE, d: 1440 * MINUTE };
const formerSpans = new Map([['day', '24h'], ['week', '7d'], ['month', '30d']]); // ?span= in old bookmarks
const DEFAULT_WINDOWS = 360; // of the finest table, in the default range

export const presets = ['15m', '1h', '6h', '24h', '7d', '30d'];

/** @typedef {{from: string, to?: string, zone?: string}} Bounds As in the URL and the API. */

/**
 * @typedef {object} Range
 * @property {Bounds} bounds
 * @property {Bounds} [instants] Of a calendar range, for the API.
 * @property {number} start In ms.
 * @property {number} end
 * @property {boolean} explicit It comes from the URL or from a panel.
 * @property {boolean} past It has ended.
 */

/** @type {(text: string) => number} Milliseconds, or NaN unless the text is like 6h. */
export const lengthOf = (text) => (/^[1-9]\d{0,3}[mhd]$/.test(text) ? parseInt(text, 10) * units[text.at(-1)] : NaN);

let fallback = '1h';
let declared = false; // the dashboard sets the fallback
/** @type {string | undefined} The time_zone of the dashboard. */
let dashboardZone;

/** @type {Map<string, boolean>} */
const checkedZones = new Map();

/** @param {string} timeZone */
function isZone(timeZone) {
  if (!checkedZones.has(timeZone)) {
    try {
      checkedZones.set(timeZone, Boolean(new Intl.DateTimeFormat('en', { timeZone })));
    } catch {
      checkedZones.set(timeZone, false);
    }
  }
  return checkedZones.get(timeZone);
}

/** The zone of the address or of the dashboard, if either has one. */
export function pageZone() {
  const named = optionsOf(location.hash).get('zone');
  return named && isZone(named) ? named : dashboardZone;
}

/** The zone in which the days of a calendar range begin. */
export const calendarZone = () => pageZone() ?? zoneName();

/** @type {(dashboard: {range?: string, time_zone?: string} | undefined, tables: Table[]) => void} */
export function setDefaultRange(dashboard, tables) {
  const windows = tables.map((t) => t.window_seconds).filter((seconds) => seconds > 0);
  const longest = windows.length > 0 ? Math.min(...windows) * 1000 * DEFAULT_WINDOWS : 0;
  declared = Boolean(dashboard?.range);
  dashboardZone = dashboard?.time_zone || undefined;
  fallback = dashboard?.range || presets.findLast((p) => lengthOf(p) <= Math.max(longest, units.h));
}

/** @param {string} address */
const optionsOf = (address) => new URLSearchParams(address.split('?')[1]);

/** @param {number} ms */
const iso = (ms) => new Date(Math.max(0, ms)).toISOString().replace('.000', '');

/** @type {(start: number, end: number) => Bounds} Widened to whole seconds. */
export const between = (start, end) => ({
  from: iso(Math.floor(start / 1000) * 1000), to: iso(Math.ceil(end / 1000) * 1000),
});

/** @type {(from: string, to?: ?string) => ?Omit<Range, 'explicit'>} null if it is not valid. */
function resolve(from, to) {
  const now = Date.now();
  const zone = calendarZone();
  const name = from.replace(/[ _]/, '-');
  if (name === 'all' && !to) return { bounds: { from }, start: 0, end: now, past: false };
  if (calendarNames.includes(name) && !to) {
    const [start, end] = calendarRange(name, now, zone);
    const instants = end ? between(start, end) : { from: iso(start) };
    return { bounds: { from: name, zone }, instants, start, end: end ?? now, past: Boolean(end) };
  }
  /** @param {string} text */
  const parse = (text) => {
    if (calendarNames.includes(text)) return calendarRange(text, now, zone)[0];
    return lengthOf(text) ? now - lengthOf(text) : Date.parse(text);
  };
  const start = parse(from);
  const end = to ? parse(to) : now;
  if (!(start < end)) return null;
  const bounds = to ? between(start, end) : { from: lengthOf(from) ? from : iso(start) };
  return { bounds, start, end, past: end < now };
}

/** @type {(own?: string) => Range} A panel's own range, or that of the URL, or the default. */
export function currentRange(own) {
  const options = optionsOf(location.hash);
  const from = options.get('from') ?? formerSpans.get(options.get('span')) ?? '';
  const chosen = own && own !== 'page' ? resolve(own) : resolve(from, options.get('to'));
  return { ...(chosen ?? resolve(fallback)), explicit: chosen !== null };
}

/** Throws an error if the address names a range or a zone that does not exist. Showing another one would mislead. */
export function checkRange() {
  const options = optionsOf(location.hash);
  /** @param {string} message */
  const refuse = (message) => { throw Object.assign(new Error(message), { refused: true }); };

  const [from, to, zone] = ['from', 'to', 'zone'].map((name) => options.get(name));
  if (zone && !isZone(zone)) refuse(`The address has the time zone “${zone}”, which does not exist. Write it like Europe/Vienna.`);
  if ((from || to) && !currentRange().explicit) {
    refuse(`The address has no valid time range: from=${from ?? ''}${to ? ', to=' + to : ''}. `
      + 'Write a duration such as 24h, a name such as yesterday, or times such as 2026-03-03T07:00Z, the earlier one first.');
  }
}

/**
 * For /v1/query. A range that nobody chose gives way to a query's time condition.
 * @type {(own?: string) => Record<string, string>}
 */
export function rangeParams(own) {
  const { bounds, instants = bounds, explicit } = currentRange(own);
  const zone = lengthOf(bounds.from) ? pageZone() : calendarZone(); // by which the node recognizes whole days
  return { ...instants, ...(zone && { zone }), ...(!explicit && !declared && { range: 'default' }) };
}

/** @type {(range: Range, direction: number) => ?Bounds} The period before or after a range of whole days. */
export function adjacentPeriod({ bounds, start, end }, direction) {
  const zone = calendarZone();
  const period = calendarStep({ name: bounds.from, start, end }, direction, zone);
  if (!period) return null;
  const now = Date.now();
  const name = calendarNames.find((from) => {
    const [first, next] = calendarRange(from, now, zone);
    return String(calendarStep({ name: from, start: first, end: next ?? now }, 0, zone)) === String(period);
  });
  if (name) return { from: name, zone };
  return period[0] < now ? between(period[0], period[1]) : null;
}

/** @type {(answer: {utc_days?: boolean}, own?: string) => string} Says so if a panel's days are not the page's. */
export function utcDaysNote(answer, own) {
  const { start, end } = currentRange(own);
  const differs = [start, (start + end) / 2, end].some((ms) => wallTime(ms, calendarZone()) !== ms);
  return answer.utc_days && differs ? 'Days are in UTC' : '';
}

/** @param {string} preset */
export function presetName(preset) {
  if (!lengthOf(preset)) return preset === 'all' ? 'All time' : label(preset.replace('-', ' '));
  return 'Last ' + plural(parseInt(preset, 10), { m: 'minute', h: 'hour', d: 'day' }[preset.at(-1)]).replace(/^1 /, '');
}

/** @param {Range} range Names the zone of a calendar range, if times are shown in another. */
export const zoneNote = ({ instants }) => (instants && calendarZone() !== zoneName() ? ` (${calendarZone()})` : '');

/** @type {(range: Range) => boolean} Whether it has a name, and moves with the clock. */
export const isRelative = ({ bounds, instants }) => Boolean(instants || lengthOf(bounds.from));

/** @param {Range} range Its start and its end, in the zone in which times are shown. */
export function rangeDates({ bounds, start, end, past }) {
  const [from, to] = [start, end].map((ms) => dateAndTime(ms).slice(0, end - start < 600000 ? 19 : 16));
  return from + ' – ' + (bounds.to || past ? to.replace(from.slice(0, 11), '') : 'now');
}

/** @param {Range} range */
export const rangeName = (range) => (isRelative(range) || range.bounds.from === 'all' ? presetName(range.bounds.from) : rangeDates(range));

/** @type {(address: string, bounds: Bounds) => string} */
export function withRange(address, bounds) {
  const options = optionsOf(address);
  for (const name of ['span', 'to', 'zone']) options.delete(name);
  for (const [name, v] of Object.entries(bounds)) options.set(name, v);
  return (address.split('?')[0] || '#/') + '?' + String(options).replaceAll('%3A', ':').replaceAll('%2F', '/');
}

/** @param {Bounds} bounds */
export function setRange(bounds) {
  location.hash = withRange(location.hash, bounds);
}

/** @param {string} before The zone that was shown until now. A calendar range that had its days follows the switch. */
export function moveCalendar(before) {
  const { bounds, explicit } = currentRange();
  if (explicit && bounds.zone === before && !dashboardZone) setRange({ ...bounds, zone: zoneName() });
}

/**
 * Adds the filters to an address, and the selected range if it has none. The page of a device also takes over the range
 * that the dashboard declares.
 * @type {(address: string) => string}
 */
export function keepRange(address) {
  const range = currentRange();
  const carries = range.explicit || (declared && address.startsWith('#/key/'));
  return keepFilters(carries && !optionsOf(address).has('from') ? withRange(address, range.bounds) : address);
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

/** @type {(t: Table) => boolean} Whether its rows say how things are now: latest values, or a static table. */
export const holdsPresent = (t) => t.kind === 'static' || t.table_kind === 'latest';

// Values as people read them. Only the panels of a dashboard round, and there the exact value is one hover away.
import { wallTime } from './calendar.js';

let utc = localStorage.getItem('zone') === 'utc';
export const inUTC = () => utc;
export function showUTC(yes) {
  utc = yes;
  localStorage.setItem('zone', yes ? 'utc' : 'local');
}

export const zoneName = () => (utc ? 'UTC' : Intl.DateTimeFormat().resolvedOptions().timeZone);

const two = (n) => String(n).padStart(2, '0');

function parts(date, asUTC) {
  const d = asUTC ? date : new Date(date.getTime() - date.getTimezoneOffset() * 60000); // its UTC fields are now the local ones
  return { day: d.getUTCFullYear() + '-' + two(d.getUTCMonth() + 1) + '-' + two(d.getUTCDate()),
    clock: two(d.getUTCHours()) + ':' + two(d.getUTCMinutes()) + ':' + two(d.getUTCSeconds()) };
}

// time writes a timestamp in the zone that the viewer chose; today's without the day.
export function time(stamp) {
  if (!stamp) return '–';
  const date = new Date(stamp);
  if (isNaN(date)) return String(stamp);
  const p = parts(date, utc);
  return p.day === parts(new Date(), utc).day ? p.clock : p.day + ' ' + p.clock;
}

// bothTimes names a timestamp in local time and in UTC.
export function bothTimes(stamp) {
  const date = new Date(stamp);
  if (!stamp || isNaN(date)) return '';
  const local = parts(date, false);
  return local.day + ' ' + local.clock + ' local time\n' + stamp + ' (UTC)';
}

// instant reads a time that a person typed in the zone that is shown.
export function instant(text) {
  const date = new Date(text.trim().replace(' ', 'T') + (/\d{1,2}:\d{2}/.test(text) ? '' : 'T00:00') + (utc ? 'Z' : ''));
  return isNaN(date) ? text : date.toISOString();
}

// ago is how long ago something was.
export function ago(stamp) {
  const s = Math.max(0, (Date.now() - new Date(stamp)) / 1000);
  if (s < 90) return Math.round(s) + ' s';
  if (s < 5400) return Math.round(s / 60) + ' min';
  return s < 129600 ? Math.round(s / 3600) + ' h' : Math.round(s / 86400) + ' days';
}

export const isNumber = (type) => /^(tinyint|smallint|int|bigint|float|double|decimal)/.test(type);
export const isPlace = (name) => /^(lat(itude)?|lon|lng|long|longitude)$/i.test(name); // a map shows it better
export const isTime = (type) => type === 'timestamp';

// places is how many decimals a column of numbers needs, so that they line up: none that nobody needs, and fewer when all are large.
export function places(values) {
  const fractions = values.filter((v) => typeof v === 'number' && !Number.isInteger(v));
  const smallest = Math.min(...fractions.map(Math.abs));
  const needed = Math.max(0, ...fractions.map((v) => String(v).split('.')[1]?.length ?? 0));
  return Math.min(needed, smallest >= 10000 ? 0 : smallest >= 100 ? 1 : 2);
}

// number groups the digits. What is too small or too large for the decimals of its column keeps three digits that count.
export function number(v, decimals = places([v])) {
  if (v === null || v === undefined) return '–';
  if (typeof v === 'number') {
    const size = Math.abs(v);
    v = size >= 1e15 || (size > 0 && size < 0.05) ? String(Number(v.toPrecision(3))) : v.toFixed(decimals);
  }
  const [whole, ...rest] = String(v).split('.');
  return [whole.replace(/\B(?=(\d{3})+$)/g, ','), ...rest].join('.');
}

/** @type {(text: string) => ?{sign: string, amounts: string[]}} The days, hours, minutes and seconds of a day-time interval. */
function intervalParts(text) {
  const [, sign, digits, first] = text.match(/^INTERVAL '(-?)([\d :.]+)' (DAY|HOUR|MINUTE|SECOND)/) ?? [];
  if (!first) return null;
  return { sign, amounts: [...Array(['DAY', 'HOUR', 'MINUTE', 'SECOND'].indexOf(first)).fill('0'), ...digits.split(/[ :]/)] };
}

/** @type {(text: string) => string} Makes 9 h 58 min of INTERVAL '0 09:58:13.5' DAY TO SECOND. */
function interval(text) {
  const { sign, amounts } = intervalParts(text) ?? {};
  if (!amounts) return text;
  const seconds = amounts.reduce((sum, n, i) => sum + Number(n) * [86400, 3600, 60, 1][i], 0);
  return sign + (seconds < 10 ? number(seconds) + ' s' : duration(seconds));
}

/** @type {(text: string) => string} Makes 9 h 58 min 13.5 s of it. */
function exactInterval(text) {
  const { sign, amounts } = intervalParts(text) ?? {};
  if (!amounts) return text;
  return sign + (amounts.flatMap((n, i) => (Number(n) > 0 ? Number(n) + ' ' + ['d', 'h', 'min', 's'][i] : [])).join(' ') || '0 s');
}

// value writes a cell of a query's answer.
export function value(v, type, decimals) {
  if (v === null || v === undefined) return '–';
  if (isTime(type)) return time(v);
  if (type?.startsWith('interval')) return interval(String(v));
  if (isNumber(type)) return number(v, decimals);
  if (typeof v === 'boolean') return v ? 'yes' : 'no';
  return typeof v === 'object' ? JSON.stringify(v) : String(v);
}

/** @type {(c: import('./types.js').Column) => boolean} Its values label days, weeks, months or years. */
export const hasDays = (c) => /^P\d/.test(c.period ?? '');

/** @type {(ms: number) => string} As 2026-03-03 07:00:00, in UTC. */
export function utcText(ms) {
  const { day, clock } = parts(new Date(ms), true);
  return day + ' ' + clock;
}

/** @type {(c: import('./types.js').Column) => boolean} Its timestamps read the same in every time zone. */
export const hasOwnClock = (c) => isTime(c.type) && Boolean(c.wall_time || (c.zone && hasDays(c)));

/** @type {(v: any, c: import('./types.js').Column, decimals?: number) => string} As value(), for a described column. */
export function cellText(v, c, decimals) {
  if (c.device_key && isNumber(c.type)) return String(v ?? '–');
  const ms = hasOwnClock(c) ? Date.parse(v) : NaN;
  if (Number.isNaN(ms)) return value(v, c.type, decimals);
  const text = utcText(c.wall_time ? ms : wallTime(ms, c.zone));
  return hasDays(c) ? text.replace(' 00:00:00', '') : text;
}

/** @type {(v: any, c: import('./types.js').Column) => string} As cellText(), but nothing is rounded, grouped or left out. */
export function exactText(v, c) {
  if (v === null || v === undefined) return '–';
  if (c.type.startsWith('interval')) return exactInterval(String(v));
  if (isNumber(c.type)) return String(v);
  if (!isTime(c.type) || Number.isNaN(Date.parse(v))) return value(v, c.type);

  const fraction = v.match(/\.\d*[1-9]/)?.[0] ?? '';
  return (hasOwnClock(c) ? cellText(v, c) : dateAndTime(Date.parse(v))) + fraction;
}

// label makes a name of the catalog readable: passengers_max is "Passengers max".
export function label(name) {
  const words = name.replaceAll('_', ' ').trim() || name;
  return words.charAt(0).toUpperCase() + words.slice(1);
}

// bytes writes a size: 640 kB, 13.2 GB.
export function bytes(n) {
  const units = ['bytes', 'kB', 'MB', 'GB', 'TB'];
  const i = n < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log10(n) / 3));
  const v = n / 1000 ** i;
  return (i === 0 || v >= 100 ? Math.round(v) : v.toFixed(1)) + ' ' + units[i];
}

export const plural = (n, thing) => number(n) + ' ' + thing + (n === 1 ? '' : 's');

/** @type {(shown: number, total: number) => string} */
export const shownOf = (shown, total) => (shown < total ? number(shown) + ' of ' : '') + number(total);

/** @type {(ms: number) => string} As 2026-03-03 07:00:00, in the selected time zone. */
export function dateAndTime(ms) {
  const { day, clock } = parts(new Date(ms), utc);
  return day + ' ' + clock;
}

/** @type {(seconds: number) => string} In its two largest units: 25 min, 1 h 12 min. */
export function duration(seconds) {
  const s = Math.max(0, Math.round(seconds));
  const counts = [s / 86400, (s / 3600) % 24, (s / 60) % 60, s % 60].map(Math.floor);
  const first = counts.findIndex((n) => n > 0);
  const units = ['d', 'h', 'min', 's'];
  return [first, first + 1].filter((i) => counts[i] > 0).map((i) => counts[i] + ' ' + units[i]).join(' ') || '0 s';
}

// @ts-check
// Calendar ranges in a time zone. core/web/dashboard/timerange.go does the same for the API.

const DAY = 86400000;

export const calendarNames = ['today', 'yesterday', 'this-week', 'this-month', 'this-year'];

/** @type {Map<string | undefined, Intl.DateTimeFormat>} */
const formats = new Map();

/** @type {(ms: number, timeZone?: string) => number} How far clocks are ahead of UTC, in ms. */
function offsetAt(ms, timeZone) {
  if (!formats.has(timeZone)) {
    formats.set(timeZone, new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }));
  }
  const [, sign, hours = 0, minutes = 0] = formats.get(timeZone).format(ms).match(/GMT(\D)(\d+):(\d+)/) ?? [];
  return (sign === '+' ? 1 : -1) * (Number(hours) * 60 + Number(minutes)) * 60000;
}

/** @type {(ms: number, zone?: string) => number} What clocks show at an instant, given as UTC. */
export const wallTime = (ms, zone) => ms + offsetAt(ms, zone);

/** @type {(wall: number, zone?: string) => number} When clocks first show or skip a time that is given as UTC. */
export function momentOf(wall, zone) {
  const candidates = [wall - DAY, wall + DAY].map((ms) => wall - offsetAt(ms, zone));
  return candidates.find((ms) => ms + offsetAt(ms, zone) === wall) ?? candidates[0];
}

/**
 * @param {string} name One of calendarNames.
 * @param {number} now
 * @param {string} [zone] The default is the browser's.
 * @returns {number[]} The start, and the end if the period is over.
 */
export function calendarRange(name, now, zone) {
  const date = new Date(now + offsetAt(now, zone));
  const today = date.setUTCHours(0, 0, 0, 0);
  return {
    today: [today],
    yesterday: [today - DAY, today],
    'this-week': [today - ((date.getUTCDay() + 6) % 7) * DAY],
    'this-month': [Date.UTC(date.getUTCFullYear(), date.getUTCMonth())],
    'this-year': [Date.UTC(date.getUTCFullYear(), 0)],
  }[name].map((/** @type {number} */ wall) => momentOf(wall, zone));
}

/**
 * Moves a range of whole days or months by its own length. A range that is still running counts as its whole period.
 * @param {{name: string, start: number, end: number}} range The name is that of a calendar range, if it is one.
 * @param {number} direction 1 or -1.
 * @param {string} [zone]
 * @returns {?number[]} The start and the end, or null if the range is not made of whole days.
 */
export function calendarStep({ name, start, end }, direction, zone) {
  /** @param {number} ms */
  const dateOf = (ms) => new Date(Math.floor(wallTime(ms, zone) / DAY) * DAY);
  /** @param {number} ms */
  const startsDay = (ms) => momentOf(dateOf(ms).getTime(), zone) === ms;
  const [first, next] = [start, end].map(dateOf);
  let period = { today: [0, 1], 'this-week': [0, 7], 'this-month': [1, 0], 'this-year': [12, 0] }[name];
  if (!period && !(startsDay(start) && startsDay(end))) return null;
  period ??= first.getUTCDate() === 1 && next.getUTCDate() === 1
    ? [12 * (next.getUTCFullYear() - first.getUTCFullYear()) + next.getUTCMonth() - first.getUTCMonth(), 0]
    : [0, (next.getTime() - first.getTime()) / DAY];
  const [months, days] = period;
  return [direction, direction + 1].map((n) =>
    momentOf(Date.UTC(first.getUTCFullYear(), first.getUTCMonth() + n * months, first.getUTCDate() + n * days), zone));
}

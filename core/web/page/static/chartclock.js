// @ts-check
// The clock of a chart's time axis. Wall times and local days keep their own, so they read the same in every browser.
import { momentOf, wallTime } from './calendar.js';
import { dateAndTime, hasDays, instant, utcText, zoneName } from './format.js';
import { pageZone } from './range.js';
/** @import { ChartData } from './types.js' */

/**
 * @typedef {object} Clock Converts positions on the axis, in ms.
 * @property {(ms: number) => number} place The position of an instant.
 * @property {(at: number) => number} instant The inverse of place.
 * @property {(at: number) => string} text As 2026-03-03 07:00:00.
 * @property {(wall: number) => number} showing The position whose text is that of a time in UTC.
 * @property {boolean} [days] Positions are dates.
 * @property {string} [note]
 */

/** @type {Clock} */
const shownClock = {
  place: (ms) => ms,
  instant: (at) => at,
  text: dateAndTime,
  showing: (wall) => Date.parse(instant(utcText(wall))),
};

/** @type {(data: ChartData) => ChartData} Adds the clock, and puts all times on it. */
export function withClock(data) {
  const x = data.columns?.find((c) => c.name === data.x);
  const days = Boolean(x) && hasDays(x);
  const ownZone = x?.zone ?? (days && data.utc_days && !x.wall_time ? 'UTC' : undefined);
  if (data.bars || !(x?.wall_time || (days && ownZone))) return { ...data, clock: shownClock };
  const zone = ownZone ?? pageZone() ?? zoneName();
  /** @type {Clock} */
  const clock = {
    place: (ms) => (Number.isFinite(ms) ? wallTime(ms, zone) : ms),
    instant: (at) => momentOf(at, zone),
    text: utcText,
    showing: (wall) => wall,
    days,
    note: !days && ownZone && ownZone !== zoneName() ? 'Times in ' + ownZone : '',
  };
  if (x.wall_time) return { ...data, clock };
  const copy = structuredClone(data);
  const points = copy.series.flatMap((s) => [...s.segments.flat(), ...(s.bands?.flat() ?? [])]);
  for (const p of points) p[0] = clock.place(p[0]);
  for (const e of copy.envelope?.flat() ?? []) e.at = clock.place(e.at);
  return { ...copy, clock, buckets: copy.buckets?.map((times) => times.map(clock.place)) };
}

// @ts-check
// Round positions on the axes of a chart.
/** @import { Clock } from './chartclock.js' */

/** @type {(low: number, high: number, most: number) => number[]} The first and last tick enclose the values. */
export function valueTicks(low, high, most) {
  if (high - low <= Math.abs(high) * 1e-11) {
    const margin = Math.abs(high) / 10 || 1;
    return valueTicks(low === 0 ? 0 : low - margin, high + margin, most);
  }
  const rough = high / most - low / most;
  const step = [1, 2, 5, 10].map((n) => n * 10 ** Math.floor(Math.log10(rough))).find((n) => n >= rough) ?? rough;
  const first = Math.floor(low / step);
  return Array.from({ length: Math.ceil(high / step) - first + 1 }, (_, i) =>
    Number(((first + i) * step).toPrecision(14)));
}

const DAY = 86400;
const steps = [1, 2, 5, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200]; // seconds

/** @type {(start: number, end: number, most: number, axis: Clock) => {at: number, text: string}[]} */
export function timeTicks(start, end, most, axis) {
  const rough = (end - start) / 1000 / Math.max(1, most); // most is negative if a chart is narrower than its margins
  const step = 1000 * (steps.find((s) => s >= rough) ?? Math.ceil(rough / DAY) * DAY);
  /** @param {number} ms */
  const wallClock = (ms) => Date.parse(axis.text(ms).replace(' ', 'T') + 'Z');
  const ticks = [];
  for (let wall = Math.ceil(wallClock(start) / step) * step; wall <= wallClock(end); wall += step) {
    const at = axis.showing(wall);
    const [date, clock] = axis.text(at).split(' ');
    const day = rough > 30 * DAY ? date
      : new Date(wall).toLocaleDateString('en', { month: 'short', day: 'numeric', timeZone: 'UTC' });
    if (at < start || at === ticks.at(-1)?.at) continue; // an hour that the clocks skip is the one after it
    ticks.push({ at, text: clock === '00:00:00' ? day : clock.slice(0, step < 60000 ? 8 : 5) });
  }
  return ticks;
}

// @ts-check
// The legend of a chart with the key legend: a row for each series, with values that the node has computed.
import { valueText } from './chartframe.js';
import { h } from './dom.js';
import { duration, label } from './format.js';
import { isOverdue } from './silentdevices.js';
/** @import { ChartData, Panel, Series } from './types.js' */

/** @type {(panel: Panel) => string[]} */
export const statisticsOf = (panel) => [panel.legend ?? []].flat();

/** @type {(s: Series, statistic: string) => string} */
function statisticText(s, statistic) {
  const v = s.summary?.[statistic];
  if (v === undefined) return '–';

  const isCode = statistic !== 'mean' && statistic !== 'sum';
  return valueText(isCode ? s : { ...s, look: { ...s.look, values: undefined } }, v);
}

const RECENT_POINTS = 9; // from which the interval of a series is estimated

/** @type {(s: Series, data: ChartData, end: number) => number} How long before the end it fell silent, in ms, or 0. */
function silentFor(s, data, end) {
  const times = s.segments.flat().slice(-RECENT_POINTS).map((p) => p[0]);
  if (data.bars || times.length === 0) return 0;

  const pauses = times.slice(1).map((at, i) => at - times[i]).sort((a, b) => a - b);
  const bucket = data.buckets ? data.buckets[0][2] - data.buckets[0][1] : 0;
  const age = data.clock.place(end) - times.at(-1);
  return isOverdue(age, Math.max(pauses[pauses.length >> 1] ?? 0, data.interval_ms, bucket)) ? age : 0;
}

/** @type {(series: Series[], statistics: string[], chart: {data: ChartData, end: number, button: (s: Series) => Element}) => Element} */
export function legendTable(series, statistics, { data, end, button }) {
  /** @type {(s: Series, name: string) => Element} */
  const cell = (s, name) => {
    const age = name === 'last' ? silentFor(s, data, end) : 0;
    const title = age ? `No value for the last ${duration(age / 1000)} of the range` : undefined;
    return h('td', { class: age ? 'right old' : 'right', title, 'data-age': age ? duration(age / 1000) : undefined }, statisticText(s, name));
  };

  const head = h('tr', null, h('th', { scope: 'col' }, h('span', { class: 'unseen' }, 'Series')),
    statistics.map((name) => h('th', { scope: 'col', class: 'right' }, label(name))));
  const rows = series.map((s) => h('tr', null, h('th', { scope: 'row' }, button(s)), statistics.map((name) => cell(s, name))));
  return h('div', { class: 'scroll' }, h('table', null, h('thead', null, head), h('tbody', null, rows)));
}

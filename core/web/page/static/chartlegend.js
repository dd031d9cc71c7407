// @ts-check
// The legend of a chart with the key legend: a row for each series, with values that the node has computed.
import { valueText } from './chartframe.js';
import { h } from './dom.js';
import { label } from './format.js';
/** @import { Panel, Series } from './types.js' */

/** @type {(panel: Panel) => string[]} */
export const statisticsOf = (panel) => [panel.legend ?? []].flat();

/** @type {(s: Series, statistic: string) => string} */
function statisticText(s, statistic) {
  const v = s.summary?.[statistic];
  if (v === undefined) return '–';

  const isCode = statistic !== 'mean' && statistic !== 'sum';
  return valueText(isCode ? s : { ...s, look: { ...s.look, values: undefined } }, v);
}

/** @type {(series: Series[], statistics: string[], button: (s: Series) => Element) => Element} */
export function legendTable(series, statistics, button) {
  const head = h('tr', null, h('th', { scope: 'col' }, h('span', { class: 'unseen' }, 'Series')),
    statistics.map((name) => h('th', { scope: 'col', class: 'right' }, label(name))));
  const rows = series.map((s) => h('tr', null, h('th', { scope: 'row' }, button(s)),
    statistics.map((name) => h('td', { class: 'right' }, statisticText(s, name)))));
  return h('div', { class: 'scroll' }, h('table', null, h('thead', null, head), h('tbody', null, rows)));
}

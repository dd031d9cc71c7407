// @ts-check
// A pie, as a list of its values. Each item holds its slice, which grows when the item has the pointer or the focus.
import { valueText } from './chartframe.js';
import { h } from './dom.js';
import { number } from './format.js';
/** @import { Series } from './types.js' */

const RING = 'M0 -38a38 38 0 0 1 0 76a38 38 0 0 1 0 -76';
const GAP = 0.4; // percent of the ring

/** @type {(series: Series[], title: string) => Element} */
export function pie(series, title) {
  const values = series.map((s) => s.segments[0][0][1]);
  /** @param {number} count */
  const sum = (count) => values.slice(0, count).reduce((a, b) => a + b, 0);
  const total = sum(values.length);
  /** @param {number} v */
  const percent = (v) => (100 * v) / (total || 1);
  const text = valueText(series[0], total);
  return h('div', { class: 'pie' },
    h('p', null, h('small', null, 'Total '), h('b', { style: '--letters: ' + text.length }, text)),
    h('ul', { 'aria-label': title }, series.map((s, i) => {
      const share = percent(values[i]);
      const dashes = `0 ${percent(sum(i))} ${Math.max(share / 2, share - GAP)} 100`;
      return h('li', { tabindex: 0 },
        h('svg', { viewBox: '-50 -50 100 100', 'aria-hidden': 'true' },
          h('path', { class: s.color, d: RING, pathLength: 100, 'stroke-dasharray': dashes })),
        h('i', { class: s.color }), h('span', { title: s.title }, s.title), ' ', h('b', null, valueText(s, values[i])),
        ' ', h('small', null, number(share, 1) + ' %'));
    })));
}

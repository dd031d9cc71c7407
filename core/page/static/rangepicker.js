// @ts-check
// The controls of the time range.
import { h, showDialog } from './dom.js';
import { dateAndTime, instant, plural, zoneName } from './format.js';
import { between, currentRange, lengthOf, presets, setRange, withRange } from './range.js';
/** @import { Bounds, Range } from './range.js' */

/** @param {string} preset */
const presetName = (preset) => 'Last '
  + plural(parseInt(preset, 10), { m: 'minute', h: 'hour', d: 'day' }[preset.at(-1)]).replace(/^1 /, '');

/** @param {Range} range */
function describe({ bounds, start, end }) {
  if (lengthOf(bounds.from)) return presetName(bounds.from);
  const [from, to] = [start, end].map((ms) => dateAndTime(ms).slice(0, end - start < 600000 ? 19 : 16));
  return from + ' – ' + (bounds.to ? to.replace(from.slice(0, 11), '') : 'now');
}

/** @type {(start: number, end: number) => Bounds} A range that reaches the present becomes live again. */
function moved(start, end) {
  if (end < Date.now() - (end - start) / 10) return between(start, end);
  const length = end - start - 2000; // between() rounds outwards
  return { from: presets.find((p) => lengthOf(p) >= length) ?? Math.min(9999, Math.ceil(length / 86400000)) + 'd' };
}

/** @type {(...title: any[]) => Element} A page's heading, with the range beside it. */
export function rangeHeading(...title) {
  const range = currentRange();
  const { start, end, bounds } = range;
  const length = end - start;
  /** @type {(text: string, name: string, onclick: () => void, disabled?: boolean) => Element} */
  const button = (text, name, onclick, disabled) =>
    h('button', { type: 'button', title: name, 'aria-label': name, onclick, disabled }, text);
  const links = presets.map((p) => h('a', {
    href: withRange(location.hash, { from: p }), title: presetName(p), 'aria-current': bounds.from === p && 'true',
  }, p));
  return h('div', { class: 'heading' }, title, h('div', { class: 'range', role: 'group', 'aria-label': 'Time range' },
    h('nav', { 'aria-label': 'Time range presets' }, links),
    button('‹', 'Earlier', () => setRange(between(start - length, start))),
    h('button', { type: 'button', id: 'range', 'aria-haspopup': 'dialog', onclick: openDialog }, describe(range)),
    button('›', 'Later', () => setRange(moved(end, end + length)), !range.past),
    button('−', 'Widen the time range', () => setRange(moved(start - length / 2, end + length / 2))),
    range.past && button('↻', 'Refresh', () => dispatchEvent(new Event('redraw')))));
}

function openDialog() {
  const range = currentRange();
  /** @type {(name: string, ms: number) => HTMLInputElement} */
  const field = (name, ms) =>
    h('input', { type: 'datetime-local', name, required: true, value: dateAndTime(ms).slice(0, 16).replace(' ', 'T') });
  const from = field('from', range.start);
  const to = field('to', range.end + 59999);
  const error = h('p', { class: 'bad', role: 'alert' });
  /** @param {Bounds} bounds */
  const choose = (bounds) => {
    dialog.close();
    setRange(bounds);
  };
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    const [start, end] = [from, to].map((input) => Date.parse(instant(input.value)));
    if (start < end) choose(between(start, end));
    else error.textContent = 'The start must be before the end.';
  };
  const dialog = showDialog({ 'aria-label': 'Time range' }, h('h2', null, 'Time range', h('small', null, zoneName())),
    h('div', { class: 'presets' },
      presets.map((p) => h('button', { type: 'button', onclick: () => choose({ from: p }) }, presetName(p)))),
    h('form', { class: 'dates', onsubmit }, h('label', null, 'From', from), h('label', null, 'To', to), error,
      h('div', { class: 'tools' }, h('button', { class: 'main' }, 'Apply'),
        h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'))));
}

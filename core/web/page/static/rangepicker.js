// @ts-check
// The controls of the time range.
import { calendarNames } from './calendar.js';
import { h, showDialog } from './dom.js';
import { dateAndTime, instant, zoneName } from './format.js';
import {
  adjacentPeriod, between, calendarZone, currentRange, isRelative, lengthOf, presetName, presets, rangeDates, rangeName, setRange,
  withRange, zoneNote,
} from './range.js';
/** @import { Bounds } from './range.js' */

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
  const earlier = adjacentPeriod(range, -1) ?? between(start - length, start);
  const later = adjacentPeriod(range, 1) ?? moved(end, end + length);
  /** @type {(text: string, name: string, onclick: () => void, disabled?: boolean) => Element} */
  const button = (text, name, onclick, disabled) =>
    h('button', { type: 'button', title: name, 'aria-label': name, onclick, disabled }, text);
  const links = presets.map((p) => h('a', {
    href: withRange(location.hash, { from: p }), title: presetName(p), 'aria-current': bounds.from === p && 'true',
  }, p));
  return h('div', { class: 'heading' }, title, h('div', { class: 'range', role: 'group', 'aria-label': 'Time range' },
    h('nav', { 'aria-label': 'Time range presets' }, links),
    button('‹', 'Earlier', () => setRange(earlier), start <= 0),
    h('button', { type: 'button', id: 'range', 'aria-haspopup': 'dialog', onclick: openDialog },
      rangeName(range) + zoneNote(range)),
    button('›', 'Later', () => setRange(later), !range.past),
    button('−', 'Widen the time range', () => setRange(moved(start - length / 2, end + length / 2))),
    range.past && button('↻', 'Refresh', () => dispatchEvent(new Event('redraw')))),
  h('p', { class: 'period' }, h('span', { id: 'dates' }, isRelative(range) && rangeDates(range) + ' ', zoneName()),
    h('button', { type: 'button', 'aria-haspopup': 'dialog', onclick: offerLinks }, 'Copy link')));
}

/** @type {(title: string, bounds: Bounds) => Element} */
function linkField(title, bounds) {
  const href = new URL(withRange(location.hash, bounds), location.href).href;
  const field = h('input', { readonly: true, value: href, 'aria-label': title });
  /** @param {{currentTarget: Element}} event */
  const onclick = async ({ currentTarget: button }) => {
    field.select();
    // Without TLS, a browser offers no clipboard, but it still copies a selection.
    const copied = await navigator.clipboard?.writeText(href).then(() => true, () => false) || document.execCommand('copy');
    button.textContent = copied ? 'Copied' : 'Press Ctrl + C';
  };
  return h('div', null, h('p', null, title), h('div', { class: 'tools link' }, field, h('button', { type: 'button', onclick }, 'Copy')));
}

function offerLinks() {
  const range = currentRange();
  const fixed = { ...range, bounds: between(range.start, range.end) };
  showDialog({ 'aria-label': 'Copy link' }, h('h2', null, 'Copy link'),
    linkField(`Fixed times: ${rangeDates(fixed)} ${zoneName()}`, fixed.bounds),
    !range.bounds.to && linkField(`Moves with the clock: ${rangeName(range)}${zoneNote(range)}`, range.bounds),
    h('form', { method: 'dialog' }, h('button', null, 'Close')));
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
  /** @param {string} from */
  const choosePreset = (from) => choose(lengthOf(from) ? { from } : { from, zone: calendarZone() });
  /** @param {Event} event */
  const onsubmit = (event) => {
    event.preventDefault();
    const [start, end] = [from, to].map((input) => Date.parse(instant(input.value)));
    if (start < end) choose(between(start, end));
    else error.textContent = 'The start must be before the end.';
  };
  const dialog = showDialog({ 'aria-label': 'Time range' }, h('h2', null, 'Time range', h('small', null, zoneName())),
    h('div', { class: 'presets' },
      [...presets, ...calendarNames].map((p) =>
        h('button', { type: 'button', onclick: () => choosePreset(p) }, presetName(p)))),
    h('form', { class: 'dates', onsubmit }, h('label', null, 'From', from), h('label', null, 'To', to), error,
      h('div', { class: 'tools' }, h('button', { class: 'main' }, 'Apply'),
        h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'))));
}

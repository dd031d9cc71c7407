// @ts-check
// Current alerts: search, filters, acknowledging a selection, and silences.
import { acknowledge } from './actions.js';
import { ackFilter, alertTabs, filterForm, PAGE_ROWS, searchTerms } from './alertfilters.js';
import { alertGrid, handling, subject } from './alertlist.js';
import { get } from './api.js';
import { h } from './dom.js';
import { number, plural, shownOf } from './format.js';
import { bySeverity, card, fires, rowLimit, showMore } from './parts.js';
import { grant, may } from './session.js';
import { newSilenceButton, silenceAlerts, silencesCard } from './silences.js';
/** @import { Alert } from './types.js' */

const ADDRESS = '#/alerts';

const states = new Map([['', 'Active'], ['firing', 'Firing'], ['no-data', 'No data'], ['pending', 'Pending'],
  ['silenced', 'Silenced'], ['resolved', 'Recently resolved']]);

/** @type {(a: Alert, state: string) => boolean} */
function hasState(a, state) {
  if (state === '') return fires(a) && a.state !== 'resolved';
  return state === 'silenced' ? Boolean(a.silenced) && a.state !== 'resolved' : a.state === state;
}

/** @type {(options: URLSearchParams) => (a: Alert) => boolean} */
function matcher(options) {
  const terms = searchTerms(options).map((term) => ({ ...term, regexp: new RegExp(term.pattern ?? '') }));
  return (a) => {
    if (options.get('rule') && options.get('rule') !== a.rule) return false;
    if (options.get('ack') && (options.get('ack') === 'yes') !== Boolean(a.acknowledged)) return false;

    const labels = { alertname: a.rule, ...a.by };
    const text = [...Object.values(labels), a.annotations?.summary, handling(a)].join(' ').toLowerCase();
    return terms.every(({ label, value, regexp }) => (label ? labels[label] === value : regexp.test(text)));
  };
}

/** @type {Set<string>} IDs. It never includes an alert that the filters hide. */
let selection = new Set();

/** @type {(rest: string, options: URLSearchParams) => Promise<Element>} */
export async function alertsPage(_, options) {
  const answer = await get('v1/alerts?age=1');
  /** @type {Alert[]} */
  const all = bySeverity(answer);
  const state = states.has(options.get('state')) ? options.get('state') : '';
  const inState = all.filter((a) => hasState(a, state));
  const list = inState.filter(matcher(options));
  const shown = list.slice(0, rowLimit(options, PAGE_ROWS));
  const isSelectable = (/** @type {Alert} */ a) => hasState(a, '') && may('operate');
  const selectable = list.filter(isSelectable);
  selection = new Set(selectable.map((a) => a.id).filter((id) => selection.has(id)));

  /** @type {(text: string, some: Alert[]) => string} */
  const counted = (text, some) => `${text} (${number(some.length)})`;
  const rules = [...new Set([...inState.map((a) => a.rule), options.get('rule')])].filter((rule) => rule).sort()
    .map((rule) => [rule, counted(rule, inState.filter((a) => a.rule === rule))]);
  const filters = [
    { name: 'state', title: 'State',
      values: [...states].filter(([s]) => s !== 'silenced' || !grant())
        .map(([s, text]) => [s, counted(text, all.filter((a) => hasState(a, s)))]) },
    { name: 'rule', title: 'Rule', values: [['', 'All rules'], ...rules] }, ackFilter];
  /** @param {Alert} a */
  const select = (a) => (isSelectable(a) ? checkbox([a.id], 'Select ' + a.rule + ' ' + subject(a)) : null);
  const empty = inState.length > 0 ? 'No alerts match.' : 'No alerts in this state.';
  return h('div', { class: 'page wide' }, h('div', { class: 'heading' }, alertTabs(ADDRESS), h('span', { class: 'apart' }, newSilenceButton())),
    h('div', null, answer.silences.length > 0 && silencesCard(answer.silences, all)),
    card(states.get(state), shownOf(shown.length, list.length) + (list.length < inState.length ? ' matching' : ''),
      filterForm(ADDRESS, options, filters), selectable.length > 0 && selectionBar(selectable),
      list.length > 0 ? alertGrid(shown, { checkbox: select }) : h('p', { class: 'empty' }, empty),
      list.length > shown.length && showMore(ADDRESS, options, shown.length + PAGE_ROWS)));
}

/** @type {(ids: string[], name?: string) => Element} */
function checkbox(ids, name) {
  /** @param {{currentTarget: HTMLInputElement}} event */
  const onchange = ({ currentTarget }) => {
    for (const id of ids) {
      if (currentTarget.checked) selection.add(id);
      else selection.delete(id);
    }
    dispatchEvent(new Event('redraw'));
  };
  return h('input', { type: 'checkbox', 'aria-label': name, checked: ids.every((id) => selection.has(id)), onchange });
}

/** @param {Alert[]} selectable */
function selectionBar(selectable) {
  const selected = () => selectable.filter((a) => selection.has(a.id)); // it changes before the page is drawn again
  const amount = () => (selected().length > 0 ? plural(selected().length, 'alert') : 'selected');
  /** @type {(text: string, open: () => void, kind?: string) => Element} */
  const button = (text, open, kind) =>
    h('button', { type: 'button', class: kind, disabled: selected().length === 0, onclick: () => selected().length > 0 && open() }, text);
  return h('div', { class: 'tools bulk' }, h('label', null, checkbox(selectable.map((a) => a.id)), 'Select all ' + number(selectable.length)),
    button('Acknowledge ' + amount(), () => acknowledge('Acknowledge ' + amount(), selected()), 'main'),
    button('Silence ' + amount(), () => silenceAlerts(selected())));
}

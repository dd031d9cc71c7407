// @ts-check
// Current alerts: search, filters, acknowledging a selection, and silences.
import { post, press } from './actions.js';
import { ackFilter, alertTabs, filterForm, PAGE_ROWS, searchWords } from './alertfilters.js';
import { alertGrid, handling, subject } from './alertlist.js';
import { get } from './api.js';
import { h, showDialog } from './dom.js';
import { bothTimes, number, plural, shownOf, time } from './format.js';
import { bySeverity, card, fires, grid, rowLimit, showMore } from './parts.js';
import { grant } from './session.js';
/** @import { Alert } from './types.js' */

const ADDRESS = '#/alerts';
const IDS_PER_REQUEST = 7; // a matcher may have 256 bytes

const states = new Map([['', 'Active'], ['firing', 'Firing'], ['no-data', 'No data'], ['pending', 'Pending'],
  ['silenced', 'Silenced'], ['resolved', 'Recently resolved']]);

/** @type {(a: Alert, state: string) => boolean} */
function hasState(a, state) {
  if (state === '') return fires(a) && a.state !== 'resolved';
  return state === 'silenced' ? Boolean(a.silenced) && a.state !== 'resolved' : a.state === state;
}

/** @type {(a: Alert, options: URLSearchParams) => boolean} */
function matches(a, options) {
  if (options.get('rule') && options.get('rule') !== a.rule) return false;
  if (options.get('ack') && (options.get('ack') === 'yes') !== Boolean(a.acknowledged)) return false;
  const text = [a.rule, ...Object.values(a.by), a.annotations?.summary, handling(a)].join(' ').toLowerCase();
  return searchWords(options).every((word) => text.includes(word));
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
  const list = inState.filter((a) => matches(a, options));
  const shown = list.slice(0, rowLimit(options, PAGE_ROWS));
  const isSelectable = (/** @type {Alert} */ a) => hasState(a, '') && !grant();
  const selectable = list.filter(isSelectable).map((a) => a.id);
  selection = new Set(selectable.filter((id) => selection.has(id)));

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
  return h('div', { class: 'page wide' }, h('div', { class: 'heading' }, alertTabs(ADDRESS)),
    h('div', null, answer.silences.length > 0 && silences(answer.silences)),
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

/** @param {string[]} ids */
const selectionBar = (ids) =>
  h('div', { class: 'tools bulk' }, h('label', null, checkbox(ids), 'Select all ' + number(ids.length)),
  h('button', { type: 'button', class: 'main', disabled: selection.size === 0, onclick: acknowledgeSelection },
    'Acknowledge ' + (selection.size > 0 ? plural(selection.size, 'alert') : 'selected')));

function acknowledgeSelection() {
  const title = 'Acknowledge ' + plural(selection.size, 'alert');
  const comment = h('input', { placeholder: 'Comment (visible to others)', 'aria-label': 'Comment', maxlength: 500 });
  const status = h('p', { role: 'status' });
  const onclick = async () => {
    confirm.disabled = true;
    try {
      while (selection.size > 0 && dialog.open) {
        status.textContent = number(selection.size) + ' remaining…';
        const ids = [...selection].slice(0, IDS_PER_REQUEST);
        await post('v1/alerts', { do: 'ack', why: comment.value, match: ['id=~' + ids.join('|')] });
        for (const id of ids) selection.delete(id);
      }
      dialog.close();
    } catch (error) {
      status.replaceChildren(h('span', { class: 'bad' },
        number(selection.size) + ' not acknowledged: ' + error.message));
    }
    confirm.disabled = false;
    dispatchEvent(new Event('redraw'));
  };
  const confirm = h('button', { type: 'button', class: 'main', onclick }, 'Acknowledge');
  const dialog = showDialog({ 'aria-label': title }, h('h2', null, title), comment, status,
    h('form', { method: 'dialog', class: 'tools' }, confirm, h('button', null, 'Cancel')));
}

/** @param {{id: number, match: string, since: string, until: string, scheduled?: boolean,
 *   by: string, why?: string}[]} list */
function silences(list) {
  const columns = ['matchers', 'until', 'created by', 'comment', ''].map((name) => ({ name }));
  /** @type {(result: {done: string}, ok: boolean) => unknown} */
  const report = ({ done }, ok) => ok || showDialog({ 'aria-label': 'Error' }, h('p', { class: 'bad' }, done),
    h('form', { method: 'dialog' }, h('button', null, 'Close')));
  return h('details', { class: 'card' }, h('summary', null, plural(list.length, 'silence')),
    grid('silences', 'Silences', columns,
      list.map((s) => [s.match, h('span', { title: bothTimes(s.until) },
        time(s.until), s.scheduled ? ` (starts ${time(s.since)})` : ''),
      s.by, s.why ?? '', press('Expire', 'v1/alerts', { do: 'unsilence', silence: s.id }, report)])));
}

// @ts-check
// The variables of a dashboard. Choices are in the URL, as var-route=R01, and reach queries only as parameters.
import { wallTime } from './calendar.js';
import { h, showDialog } from './dom.js';
import { cellText, dateAndTime, hasOwnClock, isTime, label, number, utcText, zoneName } from './format.js';
import { firstRows, paramsIn, queryCurrent, takesRange } from './panel.js';
import { pageZone, rangeParams } from './range.js';
/** @import { Column, Panel } from './types.js' */

const MAX_OPTIONS = 5000;
const MAX_LISTED = 200; // before a search narrows them
const MAX_REQUEST_BYTES = 65000; // of a query and its parameters; the node takes 64 KiB
const REFRESH_SECONDS = 30;

/** @typedef {{name: string, title?: string, query?: string, values?: any[], multiple?: boolean}} Declared */
/** @typedef {{value: any, text: string}} Option */
/**
 * @typedef {object} Offer
 * @property {Option[]} options
 * @property {Column} [column] Of the values, if they come from a query.
 * @property {object} [all] A parameter that makes the node compute all values itself.
 * @property {boolean} [partial] There are more values than options.
 * @property {string} [problem]
 */
/** @typedef {Declared & Offer & {chosen: Option[]}} Variable None chosen = all. */

const urlOptions = () => new URLSearchParams(location.hash.split('?')[1]);

/** @type {(v: any, c?: Column) => string} A timestamp is in the dashboard's zone, or else in the viewer's. */
function optionText(v, c) {
  const ms = isTime(c?.type) ? Date.parse(v) : NaN;
  if (Number.isNaN(ms)) return String(v);
  if (hasOwnClock(c)) return cellText(v, c);

  const zone = pageZone();
  return zone && zone !== zoneName() ? `${utcText(wallTime(ms, zone))} (${zone})` : dateAndTime(ms);
}

/** @type {(v: Variable, byQuery: boolean) => any} */
function valueOf({ multiple, chosen, options, all, partial }, byQuery) {
  if (!multiple) return chosen[0]?.value ?? null;
  if (chosen.length > 0) return chosen.map((o) => o.value);
  return all && (partial || byQuery) ? all : options.map((o) => o.value);
}

/** @type {<T extends Panel>(panel: T, variables: Variable[]) => T} Adds the values that its queries use. */
export function withVariables(panel, variables) {
  const queries = [panel.query ?? '', panel.sparkline ?? '', panel.annotate?.query ?? ''];
  const names = queries.flatMap(paramsIn);
  const used = variables.filter((v) => names.includes(v.name));
  if (used.length === 0) return panel;
  /** @param {boolean} byQuery */
  const params = (byQuery) => JSON.stringify(Object.fromEntries(used.map((v) => [v.name, valueOf(v, byQuery)])));
  const listed = params(false);
  const fits = new Blob([listed, JSON.stringify(queries)]).size <= MAX_REQUEST_BYTES;
  return { ...panel, params: fits ? listed : params(true) };
}

/** @type {(v: Declared, earlier: Variable[]) => Promise<Offer>} */
async function loadOptions(v, earlier) {
  if (!v.query) return { options: v.values.map((value) => ({ value, text: String(value) })) };
  /** @type {Panel} */
  const panel = withVariables({ query: firstRows(v.query, MAX_OPTIONS + 1) }, earlier);
  const { columns, rows } = await queryCurrent(panel, REFRESH_SECONDS);
  const texts = new Map(rows.slice(0, MAX_OPTIONS)
    .map(([value, text = null]) => [value, text === null ? optionText(value, columns[0]) : optionText(text, columns[1])]));
  texts.delete(null);
  const partial = rows.length > MAX_OPTIONS;
  return {
    options: [...texts].map(([value, text]) => ({ value, text })),
    all: { query: v.query, params: JSON.parse(panel.params ?? '{}'), ...(takesRange(panel) && rangeParams()) },
    column: columns[0],
    partial,
    problem: partial && !v.multiple ? `Only the first ${number(MAX_OPTIONS)} rows are used` : undefined,
  };
}

/** @type {(v: Declared, earlier: Variable[]) => Promise<Offer>} */
const offerOf = (v, earlier) =>
  loadOptions(v, earlier).catch((error) => ({ options: [], problem: 'Query failed: ' + error.message }));

/** @type {(v: Declared, offer: Offer, url: URLSearchParams) => Variable} */
function withChoice(v, offer, url) {
  const { options } = offer;
  const numeric = typeof options[0]?.value === 'number';
  /** @param {string} text A link of an older release names the listed value 007 as 7. */
  const padded = (text) => (v.values ? options.find((o) => o.text.replace(/^0+(?=\d)/, '') === text) : undefined);
  const named = url.getAll('var-' + v.name).map((text) =>
    options.find((o) => String(o.value) === text) ?? padded(text)
      ?? { value: numeric ? Number(text) : text, text: optionText(text, offer.column) });
  return { ...v, ...offer, chosen: v.multiple ? named : [...named, ...options].slice(0, 1) };
}

/** @type {(declared: Declared[]) => Promise<Variable[]>} A value of the URL stays chosen if it is no longer offered. */
export async function loadVariables(declared) {
  const url = urlOptions();
  /** @type {Variable[]} */
  const variables = [];
  for (const v of declared) variables.push(withChoice(v, await offerOf(v, variables), url));
  return variables;
}

/** @type {(variables: Variable[], changed: Variable, choice: Option[]) => Promise<void>} */
async function change(variables, changed, choice) {
  const address = location.hash;
  const url = urlOptions();
  url.delete('var-' + changed.name);
  for (const o of choice) url.append('var-' + changed.name, o.value);
  const settled = [...variables.slice(0, variables.indexOf(changed)), withChoice(changed, changed, url)];
  for (const v of variables.slice(settled.length)) { // they lose the choices that they no longer offer
    const offer = await offerOf(v, settled);
    for (const text of url.getAll('var-' + v.name)) {
      if (!offer.options.some((o) => String(o.value) === text)) url.delete('var-' + v.name, text);
    }
    settled.push(withChoice(v, offer, url));
  }
  if (location.hash !== address) return; // the user has gone on
  location.hash = (address.split('?')[0] || '#/') + '?' + String(url).replaceAll('%3A', ':');
}

/** @type {(v: Variable, title: string, variables: Variable[]) => void} */
function openSelector(v, title, variables) {
  const picked = new Set(v.chosen);
  const all = [...new Set([...v.options, ...v.chosen])];
  const matching = () => all.filter((o) => o.text.toLowerCase().includes(search.value.trim().toLowerCase()));
  /** @param {Iterable<Option>} options */
  const choose = (options) => {
    dialog.close();
    change(variables, v, [...options]);
  };
  /** @param {Option} o */
  const checkbox = (o) => h('label', null,
    h('input', { type: 'checkbox', checked: picked.has(o), onchange: () => picked.delete(o) || picked.add(o) }), o.text);
  /** @param {Option} o */
  const button = (o) =>
    h('button', { type: 'button', 'aria-pressed': String(picked.has(o)), onclick: () => choose([o]) }, o.text);
  const showMatches = () => {
    const found = matching();
    list.replaceChildren(...found.slice(0, MAX_LISTED).map(v.multiple ? checkbox : button));
    count.textContent = `${Math.min(found.length, MAX_LISTED)} of ${number(all.length)} shown`;
  };
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    if (event.key !== 'Enter' || matching().length === 0) return;
    event.preventDefault();
    const exact = matching().filter((o) => o.text.length === search.value.trim().length);
    const found = search.value.trim() ? [exact[0] ?? matching()[0]] : [];
    choose(v.multiple || found.length === 0 ? new Set([...picked, ...found]) : found);
  };
  const search =
    h('input', { type: 'search', placeholder: 'Search', 'aria-label': 'Search', oninput: showMatches, onkeydown });
  const list = h('div', { class: 'options', role: 'group', 'aria-label': title });
  const count = h('small', { 'aria-live': 'polite' });
  const dialog = showDialog({ class: 'selector', 'aria-label': title }, h('h2', null, title, count), search, list,
    v.partial && v.multiple && h('p', { class: 'notes' },
      `The first ${number(MAX_OPTIONS)} values are listed. All includes the others too.`),
    h('div', { class: 'tools' },
      v.multiple && [h('button', { class: 'main', onclick: () => choose(picked) }, 'Apply'),
        h('button', { onclick: () => choose([]) }, 'All')],
      h('button', { onclick: () => dialog.close() }, 'Cancel')));
  showMatches();
}

/** @param {Variable[]} variables */
export const variableBar = (variables) => h('div', { class: 'variables' }, variables.map((v) => {
  const title = v.title ?? label(v.name);
  const texts = v.chosen.length > 3 ? v.chosen.length + ' selected' : v.chosen.map((o) => o.text).join(', ');
  const onclick = () => openSelector(v, title, variables);
  return [h('button', { type: 'button', name: v.name, 'aria-haspopup': 'dialog', onclick },
    h('small', null, title), ' ', h('b', null, texts || (v.multiple ? 'All' : '–'))),
  v.problem && h('span', { class: 'bad', role: 'alert' }, v.problem)];
}));

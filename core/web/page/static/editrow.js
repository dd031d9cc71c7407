// @ts-check
// Editing the rows of an editable table: the buttons of its grid, and the dialog for one row.
import { post, queryNow, quoteName, quoteText } from './api.js';
import { h, showDialog } from './dom.js';
import { dateAndTime, instant, isNumber, isTime, label, zoneName } from './format.js';
import { lookOf, titleOf } from './look.js';
import { noteEdit } from './panel.js';
import { tableLink } from './parts.js';
import { mayEdit } from './session.js';
import { numberForInput, readNumber } from './typednumber.js';
/** @import { Column, Table } from './types.js' */

/** @typedef {Record<string, ?string>} Values By column, as CAST reads them. */

/** @type {(edit: object) => Promise<void>} Sends an edit to /v1/rows, and redraws the page even if it is refused. */
export const sendEdit = (edit) => post('v1/rows', edit).finally(noteEdit);

/** @type {(columns: {name: string}[], name: string) => number} */
export const columnAt = (columns, name) => columns.findIndex((c) => c.name.toLowerCase() === name.toLowerCase());

/** @type {(v: any) => ?string} */
export const asText = (v) => (v === null ? null : String(v));

/** @type {(t: Table, columns: Column[], row: any[]) => Values} The key of t in a row of a grid. */
export const keyIn = (t, columns, row) =>
  Object.fromEntries(t.key.map((name) => [name, asText(row[columnAt(columns, name)])]));

/** @type {(t: Table, columns: Column[], rows: any[][]) => [any[], any[][]]} */
export function withEditButtons(t, columns, rows) {
  if (!mayEdit(t)) return [columns, rows];
  /** @param {Values} key */
  const button = (key) => h('button', { type: 'button', 'aria-haspopup': 'dialog',
    'aria-label': 'Edit ' + Object.values(key).join(' '), onclick: () => openEditor(t, key) }, 'Edit');
  const marked = columns.map((c) => (t.key.includes(c.name) ? { ...c, part: 'key' } : c));
  return [[...marked, { name: '$edit', head: 'Action', part: 'edit' }],
    rows.map((row) => [...row, button(keyIn(t, columns, row))])];
}

/** @type {(t: Table) => ?Element} Leads to the list of who has changed which row, newest first. */
export const changesLink = (t) => (t.edit_role || t.source
  ? h('a', { class: 'button more', href: tableLink(t.name + '$changes') + '?by=_commit_version&desc=1' }, 'Changes')
  : null);

/** @type {(t: Table) => ?Element} */
export const addButton = (t) => (mayEdit(t)
  ? h('button', { type: 'button', class: 'more', 'aria-haspopup': 'dialog', onclick: () => openEditor(t) }, 'Add row')
  : null);

/** @type {(t: Table, values: Values) => string} The condition for rows that have these values. */
const having = (t, values) => t.columns.filter((c) => c.name in values)
  .map((c) => `${quoteName(c.name)} <=> ${values[c.name] === null ? 'NULL' : `try_cast(${quoteText(values[c.name])} AS ${c.type})`}`)
  .join(' AND ');

/** @type {(t: Table, edit: {key: Values, set?: Values, delete?: boolean}) => Promise<boolean>} Whether the table is as it would leave it. */
async function hasTakenEffect(t, edit) {
  const { rows } = await queryNow(`SELECT 1 FROM ${quoteName(t.name)} WHERE ${having(t, { ...edit.set, ...edit.key })}`);
  return rows.length === (edit.delete ? 0 : 1);
}

/** @type {(t: Table, key: Values) => Promise<Values>} As strings, because a JavaScript number would lose digits. */
async function loadRow(t, key) {
  const texts = t.columns.map((c) => `CAST(${quoteName(c.name)} AS STRING)`);
  const { rows: [row] } = await queryNow(`SELECT ${texts.join(', ')} FROM ${quoteName(t.name)} WHERE ${having(t, key)}`);
  if (!row) throw new Error('This row has been deleted.');
  return Object.fromEntries(t.columns.map((c, i) => [c.name, row[i]]));
}

/** @type {(c: Column) => boolean} */
const takesNumber = (c) => isNumber(c.type) && !c.type.startsWith('interval');

/** @type {(c: Column, text: ?string, fixed: boolean) => HTMLInputElement} */
function control(c, text, fixed) {
  if (c.type === 'boolean') {
    return h('select', { name: c.name, disabled: fixed }, [['', '–'], ['true', 'yes'], ['false', 'no']]
      .map(([value, word]) => h('option', { value, selected: value === (text ?? '') }, word)));
  }
  const common = { name: c.name, readonly: fixed, autocomplete: 'off' };
  if (takesNumber(c)) return h('input', { ...common, type: 'text', value: text && numberForInput(text) });
  if (c.type.startsWith('interval day')) return h('input', { ...common, value: text, placeholder: '5 minutes' });
  if (!isTime(c.type)) return h('input', { ...common, type: c.type === 'date' ? 'date' : 'text', value: text });
  const shown = text && dateAndTime(Date.parse(text.replace(' ', 'T') + 'Z'));
  return h('input', { ...common, type: 'datetime-local', step: 1, value: shown });
}

/**
 * @typedef {object} Field
 * @property {string} name
 * @property {Element} element
 * @property {() => [string, ?string][]} change The column with its new value, if it has one.
 * @property {() => string | undefined} draft What the user has typed, if anything.
 */

/** @type {(t: Table, c: Column, old?: Values, draft?: string) => Field} */
function field(t, c, old, draft) {
  const input = control(c, old?.[c.name] ?? null, Boolean(old) && t.key.includes(c.name));
  const initial = input.value; // an input may show less than the value has, so only what was typed is sent
  input.value = draft ?? initial;
  const typed = () => {
    const text = input.value.trim();
    if (isTime(c.type)) return instant(text);
    try {
      return text && takesNumber(c) ? readNumber(text, c.type.endsWith('int')) : text;
    } catch (error) {
      input.focus();
      throw new Error(titleOf(c.name, t.name) + ': ' + error.message, { cause: error });
    }
  };
  const unit = isTime(c.type) ? zoneName() : lookOf(c.name, t.name).unit;
  input.required = t.key.includes(c.name);
  return {
    name: c.name,
    element: h('label', null, h('span', null, titleOf(c.name, t.name), ' ', unit ? h('small', null, unit) : null), input),
    change: () => (input.value === initial ? [] : [[c.name, typed() || null]]),
    draft: () => (input.value === initial ? undefined : input.value),
  };
}

/** @type {(t: Table, key?: Values, drafts?: Values) => Promise<void>} Without a key, it adds a row. Fields begin with their drafts. */
async function openEditor(t, key, drafts = {}) {
  const note = h('p', { class: 'bad', role: 'status' });
  const form = h('form');
  const dialog = showDialog({ 'aria-labelledby': 'editor', closedby: 'closerequest' },
    h('h2', { id: 'editor' }, label(t.name), h('small', null, key ? 'edit a row' : 'add a row')), form);
  /** @type {(text: string, onclick: (event: any) => any) => Element} */
  const button = (text, onclick) => h('button', { type: 'button', onclick }, text);
  const cancel = button('Cancel', () => dialog.close());
  let old;
  try {
    old = key && await loadRow(t, key);
  } catch (error) {
    note.textContent = error.message;
    form.append(note, cancel);
    return;
  }
  const reload = button('Load the current row', () => {
    dialog.close();
    // What the other user has changed is to be seen, so only the other fields keep their drafts.
    loadRow(t, key).catch(() => old).then((now) =>
      openEditor(t, key, Object.fromEntries(fields.filter((f) => now[f.name] === old[f.name]).map((f) => [f.name, f.draft()]))));
  });

  let isInDoubt = false; // an earlier attempt got no answer
  /** @param {object} change */
  const send = async (change) => {
    const edit = { table: t.name, key, old, ...change };
    const controls = [...form.elements].filter((el) => el !== cancel && el.matches('button'));
    for (const el of controls) el.disabled = true;
    try {
      await sendEdit(edit);
      dialog.close();
    } catch (error) {
      isInDoubt ||= Boolean(error.unanswered);
      if (isInDoubt && await hasTakenEffect(t, edit).catch(() => false)) dialog.close();
      note.textContent = error.unanswered ? error.message + ', so the row may or may not be saved. Try again.' : error.message;
      if (key && error.status === 409) note.after(reload);
    }
    for (const el of controls) el.disabled = false;
  };
  const fields = t.columns.map((c) => field(t, c, old, drafts[c.name]));
  /** @type {(inKey: boolean) => Values} */
  const changes = (inKey) =>
    Object.fromEntries(fields.filter((f) => t.key.includes(f.name) === inKey).flatMap((f) => f.change()));
  const save = () => {
    if (key) return send({ set: changes(false) });
    const empty = Object.fromEntries(t.columns.filter((c) => !t.key.includes(c.name)).map((c) => [c.name, null]));
    return send({ key: changes(true), set: { ...empty, ...changes(false) } }); // an existing row's values conflict
  };
  form.onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    try {
      save();
    } catch (error) { // a number that cannot be read
      note.textContent = error.message;
    }
  };

  const confirmation = h('div', { class: 'tools' }, button('Confirm deletion', () => send({ delete: true })));
  const remove = button('Delete', () => {
    form.append(confirmation);
    confirmation.scrollIntoView({ block: 'nearest' });
  });
  remove.className = 'apart';
  form.append(h('div', { class: 'fields' }, fields.map((f) => f.element)), note,
    h('div', { class: 'tools' }, h('button', { class: 'main' }, 'Save'), cancel, key && remove));
  form.querySelector('input:not([readonly]), select:not([disabled])')?.focus();
}

// @ts-check
// Table panels with annotate: a value is chosen for a row, and stored in an editable table under the row's key.
import { h, showDialog } from './dom.js';
import { asText, columnAt, keyIn, sendEdit } from './editrow.js';
import { cellText, number } from './format.js';
import { lookOf, mapped, titleOf } from './look.js';
import { firstRows, queryRangeNow } from './panel.js';
import { mayEdit } from './session.js';
/** @import { Column, Panel, Table } from './types.js' */

const MAX_CHOICES = 1000;

/**
 * Turns the cells of the annotated column into buttons. A list in the cell itself could end up in another row, because
 * the rows move while it is open.
 * @type {(panel: Panel, tables: Table[], columns: Column[], rows: any[][]) => [any[], any[][]]}
 */
export function withAnnotations(panel, tables, columns, rows) {
  const t = panel.annotate && tables[columnAt(tables, panel.annotate.table)];
  if (!mayEdit(t)) return [columns, rows];
  const missing = [...t.key, panel.annotate.column].find((name) => columnAt(columns, name) < 0);
  if (missing) throw new Error(`annotate needs the column ${missing} in the query`);
  const at = columnAt(columns, panel.annotate.column);
  /** @param {any[]} row */
  const button = (row) => h('button', { type: 'button', class: row[at] === null && 'unset', 'aria-haspopup': 'dialog',
    onclick: () => openChoices(panel, t, columns, row) },
  row[at] === null ? 'Choose…' : textOf(columns[at], row[at]));
  const hasKey = (/** @type {any[]} */ row) => !Object.values(keyIn(t, columns, row)).includes(null);
  return [columns, rows.map((row) => row.map((v, i) => (i === at && hasKey(row) ? button(row) : v)))];
}

/** @type {(c: Column, v: any) => string} */
const textOf = (c, v) => mapped(lookOf(c.name), v).text ?? String(v);

/** @type {(panel: Panel) => Promise<string[]>} */
async function loadChoices({ annotate, params, range }) {
  if (annotate.values) return annotate.values;
  const { rows } = await queryRangeNow(firstRows(annotate.query, MAX_CHOICES + 1), { params, range });
  if (rows.length > MAX_CHOICES) throw new Error(`The query of annotate has more than ${number(MAX_CHOICES)} rows.`);
  return [...new Set(rows.map((row) => asText(row[0])).filter((text) => text !== null))];
}

/** @type {(panel: Panel, t: Table, columns: Column[], row: any[]) => Promise<void>} */
async function openChoices(panel, t, columns, row) {
  const at = columnAt(columns, panel.annotate.column);
  const { name } = columns[at];
  const current = asText(row[at]);
  const about = t.key.map((key) => columnAt(columns, key)).map((i) => cellText(row[i], columns[i])).join(' · ');
  const note = h('p', { class: 'bad', role: 'status' });
  const list = h('div', { class: 'options', role: 'group', 'aria-label': titleOf(name) });
  /** @param {?string} value */
  const choose = async (value) => {
    const leavesNothing = value === null && t.columns.length === t.key.length + 1;
    const change = leavesNothing ? { delete: true } : { set: { [name]: value } };
    list.inert = true;
    try {
      await sendEdit({ table: t.name, key: keyIn(t, columns, row), old: { [name]: current }, ...change });
      dialog.close();
    } catch (error) {
      note.textContent = error.message;
      if (error.status === 409) for (const outdated of [list, clear]) outdated.remove();
    }
    list.inert = false;
  };
  const clear = h('button', { onclick: () => choose(null) }, 'Clear');
  const dialog = showDialog({ class: 'selector', 'aria-labelledby': 'choices' },
    h('h2', { id: 'choices' }, titleOf(name), h('small', null, about)), list, note,
    h('div', { class: 'tools' }, h('button', { onclick: () => dialog.close() }, 'Cancel'), current !== null && clear));
  try {
    list.append(...(await loadChoices(panel)).map((value) => h('button',
      { type: 'button', 'aria-pressed': String(value === current), onclick: () => choose(value) },
      textOf(columns[at], value))));
  } catch (error) {
    note.textContent = error.message;
  }
}

// The SQL console: a query, its rows, and the queries that this browser asked before.
import { csvLink, get, queryNow, tablesIn } from './api.js';
import { chart } from './chart.js';
import { h } from './dom.js';
import { isNumber, isTime, number, plural } from './format.js';
import { card, grid, keyNames, rowsThatFit } from './parts.js';
import { keepRange } from './range.js';

const MAX_REMEMBERED = 20; // queries

const asked = () => JSON.parse(localStorage.getItem('queries') ?? '[]');
const link = (sql) => '#/sql?' + new URLSearchParams({ q: sql });

export async function consolePage(_, options) {
  const sql = options.get('q') ?? '';
  const [tables, functions] = await Promise.all([get('v1/tables?age=10'), functionNames()]);
  const answer = sql ? await rowsOf(sql, tables) : null;
  return h('div', { class: 'page wide' }, h('h1', null, 'SQL'), h('section', { class: 'card' }, editor(sql, tables, functions), names(tables)), answer, history(sql));
}

const words = 'SELECT FROM WHERE GROUP BY ORDER BY LIMIT JOIN LEFT JOIN USING HAVING INTERVAL TIMESTAMP count( sum( avg( min( max( max_by( date_trunc( now()'.split(/ (?!BY|JOIN)/);
const MAX_HINTS = 8;

// functionNames lists the declared functions for the completion. The page works without them.
const functionNames = () => queryNow('SHOW FUNCTIONS').then(({ rows }) => rows.map(([name]) => name + '('), () => []);

// completion offers names that begin like the word before the cursor; Tab takes the first, Escape none.
function completion(tables, functions) {
  const known = [...new Set([...tables.filter((t) => t.kind !== 'stream').flatMap((t) => [t.name, ...t.columns.map((c) => c.name)]), ...functions, ...words])];
  const list = h('p', { class: 'names', 'aria-label': 'Completions', role: 'group' });
  const begun = (field) => field.value.slice(0, field.selectionStart).match(/[\w$]+$/)?.[0] ?? '';
  const take = (field, name) => {
    field.setRangeText(name, field.selectionStart - begun(field).length, field.selectionStart, 'end');
    field.focus();
    list.replaceChildren();
  };
  return { list,
    look: (field) => {
      const start = begun(field).toLowerCase();
      const fits = start ? known.filter((name) => name.toLowerCase().startsWith(start) && name.toLowerCase() !== start).slice(0, MAX_HINTS) : [];
      list.replaceChildren(...fits.map((name) => h('button', { type: 'button', onclick: () => take(field, name) }, name)));
    },
    key: (event) => {
      if (event.key === 'Escape') list.replaceChildren();
      if (event.key !== 'Tab' || event.shiftKey || !list.firstChild) return;
      event.preventDefault();
      take(event.currentTarget, list.firstChild.textContent);
    } };
}

function editor(sql, tables, functions) {
  const hints = completion(tables, functions);
  const run = (event) => {
    event.preventDefault();
    const text = event.currentTarget.elements.q.value.trim();
    if (text) location.hash = keepRange(link(text)) + '&at=' + Date.now().toString(36); // the same query again is another address
  };
  const shortcut = (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) event.currentTarget.form.requestSubmit();
    hints.key(event);
  };
  return h('form', { class: 'console', onsubmit: run },
    h('textarea', { name: 'q', id: 'sql', rows: Math.min(14, Math.max(4, sql.split('\n').length + 1)), spellcheck: 'false', 'data-focus': true, 'aria-label': 'SQL query',
      placeholder: 'SELECT …, SHOW TABLES, DESCRIBE table', onkeydown: shortcut, oninput: (event) => hints.look(event.currentTarget) }, sql),
    h('div', { class: 'tools' }, h('button', { class: 'main' }, 'Run'), hints.list, h('small', null, 'Ctrl + Enter runs the query, Tab completes a name. Queries are read-only.'),
      sql ? h('a', { class: 'button', href: csvLink(sql), download: 'query.csv' }, 'Download CSV') : null));
}

async function rowsOf(sql, tables) {
  const begun = performance.now();
  let answer;
  try {
    answer = await queryNow(sql);
  } catch (error) {
    return h('section', { class: 'card bad', role: 'alert', id: 'sql-error' }, error.message);
  }
  const took = Math.round(performance.now() - begun);
  remember(sql);
  const keys = keyNames(tables);
  const { columns, rows } = answer;
  const most = rowsThatFit(columns);
  const hasAxis = columns.some((c) => isTime(c.type)) || (columns.length > 1 && /\bGROUP\s+BY\b/i.test(sql));
  const drawable = rows.length > 1 && hasAxis && columns.some((c) => isNumber(c.type));
  return [drawable ? card('Chart', '', chart(sql, 'Query result', { unbounded: true })) : null,
    card(plural(rows.length, 'row'), 'in ' + took + ' ms, as of log index ' + number(answer.index) + (rows.length > most ? '; the first ' + most + ' are shown' : ''),
      answer.notice ? h('p', { class: 'warn' }, 'Note: ' + answer.notice) : null,
      grid('sql-rows', 'Rows', columns.map((c) => ({ ...c, head: c.name, from: tablesIn(sql), key: keys.has(c.name) })), rows.slice(0, most)))];
}

// names puts what can be asked under the fingers: a press writes it where the cursor is.
function names(tables) {
  const insert = (text) => () => {
    const field = document.getElementById('sql');
    field.setRangeText(field.value ? text : 'SELECT * FROM ' + text + ' LIMIT 100', field.selectionStart, field.selectionEnd, 'end');
    field.focus();
  };
  return h('details', { class: 'names' }, h('summary', null, 'Tables and columns'), tables.filter((t) => t.kind !== 'stream').map((t) =>
    h('p', null, h('button', { type: 'button', onclick: insert(t.name) }, h('strong', null, t.name)),
      t.columns.map((c) => h('button', { type: 'button', title: c.type, onclick: insert(c.name) }, c.name)))));
}

function remember(sql) {
  localStorage.setItem('queries', JSON.stringify([sql, ...asked().filter((q) => q !== sql)].slice(0, MAX_REMEMBERED)));
}

function history(sql) {
  const before = asked().filter((q) => q !== sql);
  return before.length > 0 ? card('Recent queries', 'in this browser', h('ul', { class: 'asked' }, before.map((q) => h('li', null, h('a', { href: link(q) }, q))))) : null;
}

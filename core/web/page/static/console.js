// The SQL console: a query, its rows, and the queries that this browser asked before.
import { get, getText, queryNow, sheetFormat, tablesIn } from './api.js';
import { chart } from './chart.js';
import { h, showMessage } from './dom.js';
import { nothingDeclared } from './empty.js';
import { isNumber, isTime, number, plural } from './format.js';
import { card, exactly, grid, rowsThatFit } from './parts.js';
import { keepRange } from './range.js';

const MAX_REMEMBERED = 20; // queries

const asked = () => JSON.parse(localStorage.getItem('queries') ?? '[]');
const link = (sql) => '#/sql?' + new URLSearchParams({ q: sql });

// The draft is what was typed and not yet run: {text, caret, over}. over is the query of the address at that time.
const draft = () => JSON.parse(sessionStorage.getItem('draft') ?? 'null');
const keepDraft = (field, over) => sessionStorage.setItem('draft', JSON.stringify({ text: field.value, caret: field.selectionEnd, over }));

// draftOver returns the draft for the editor. If a link has opened another query, the draft moves to the recent queries.
function draftOver(sql) {
  const typed = draft();
  if (!typed || !sql || typed.over === sql) return typed;

  if (typed.text.trim()) remember(typed.text.trim());
  sessionStorage.removeItem('draft');
  return null;
}

export async function consolePage(_, options) {
  const sql = options.get('q') ?? '';
  const [tables, functions] = await Promise.all([get('v1/tables?age=1'), functionNames()]);
  const answer = sql ? await rowsOf(sql, functions) : null;
  return h('div', { class: 'page wide' }, h('h1', null, 'SQL'),
    h('section', { class: 'card' }, editor(sql, tables, functions), tables.length > 0 ? names(tables) : nothingDeclared()), answer, history(sql));
}

const words = 'SELECT FROM WHERE GROUP BY ORDER BY LIMIT JOIN LEFT JOIN USING HAVING INTERVAL TIMESTAMP count( sum( avg( min( max( max_by( date_trunc( now()'.split(/ (?!BY|JOIN)/);
const MAX_HINTS = 8;

// functionNames lists the declared functions for the completion. The page works without them.
const functionNames = () => queryNow('SHOW FUNCTIONS').then(({ rows }) => rows.map(([name]) => name + '('), () => []);

// completion offers names that begin like the word before the cursor; Tab takes the first, Escape none.
function completion(tables, functions) {
  const namesOf = (all) => [...new Set([...all.flatMap((t) => [t.name, ...t.columns.map((c) => c.name)]), ...functions, ...words])];
  let known = namesOf(tables);
  const list = h('p', { class: 'names', 'aria-label': 'Completions', role: 'group' });
  const begun = (field) => field.value.slice(0, field.selectionStart).match(/[\w$]+$/)?.[0] ?? '';
  const take = (field, name) => {
    field.setRangeText(name, field.selectionStart - begun(field).length, field.selectionStart, 'end');
    field.focus();
    field.dispatchEvent(new Event('input'));
    list.replaceChildren();
  };
  return { list,
    learn: (all) => { known = namesOf(all); },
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

// download saves the result of a query, or says why there is none.
async function download(sql) {
  try {
    const { text } = await getText('v1/query?' + sheetFormat(), { method: 'POST', body: sql });
    const href = URL.createObjectURL(new Blob(['\ufeff', text], { type: 'text/csv' })); // reading the text has removed the mark
    h('a', { href, download: 'query.csv' }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60000);
  } catch (error) {
    showMessage('Nothing was downloaded', error.message, 'failure');
  }
}

function editor(sql, tables, functions) {
  const hints = completion(tables, functions);
  const { text = sql, caret = text.length } = draftOver(sql) ?? {};
  const run = (event) => {
    event.preventDefault();
    const typed = field.value.trim();
    if (!typed) return;
    keepDraft(field, typed); // what is typed while the query runs belongs to it
    location.hash = keepRange(link(typed)) + '&at=' + Date.now().toString(36); // the same query again is another address
  };
  const onkeydown = (event) => {
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) field.form.requestSubmit();
    hints.key(event);
  };
  const oninput = () => {
    keepDraft(field, new URLSearchParams(location.hash.split('?')[1]).get('q') ?? '');
    hints.look(field);
  };
  const onfocus = () => get('v1/tables?age=1').then((all) => { // somebody may have declared a table meanwhile
    hints.learn(all);
    document.querySelector('details.names > div')?.replaceChildren(...nameButtons(all));
  }, () => {});

  const field = h('textarea', { name: 'q', id: 'sql', rows: Math.min(14, Math.max(4, text.split('\n').length + 1)), spellcheck: 'false',
    'data-focus': true, 'aria-label': 'SQL query', placeholder: 'SELECT …, SHOW TABLES, DESCRIBE table', onkeydown, oninput, onfocus }, text);
  field.setSelectionRange(caret, caret);
  return h('form', { class: 'console', onsubmit: run }, field,
    h('div', { class: 'tools' }, h('button', { class: 'main' }, 'Run'), hints.list, h('small', null, 'Ctrl + Enter runs the query, Tab completes a name. Queries are read-only.'),
      h('button', { type: 'button', class: 'button', onclick: () => field.value.trim() && download(field.value) }, 'Download CSV')));
}

// ownFunctions adds the declared functions to the error about an unknown one. The node suggests only built-in ones.
function ownFunctions(error, functions) {
  const typed = error.message.match(/there is no function (\w+)/)?.[1].toLowerCase();
  if (!typed || functions.length === 0) return null;

  const alike = (name) => [...typed].filter((letter, i) => name[i] === letter).length;
  const nearest = functions.toSorted((a, b) => alike(b) - alike(a)).slice(0, MAX_HINTS);
  return h('p', null, 'Your own functions include ', nearest.map((name) => name + ')').join(', '), '.');
}

async function rowsOf(sql, functions) {
  const begun = performance.now();
  let answer;
  try {
    answer = await queryNow(sql);
  } catch (error) {
    return h('section', { class: 'card bad', role: 'alert', id: 'sql-error' }, error.message, ownFunctions(error, functions));
  }
  const took = Math.round(performance.now() - begun);
  remember(sql);
  const { columns, rows } = answer;
  const most = rowsThatFit(columns);
  const timeAt = columns.findIndex((c) => isTime(c.type));
  const hasAxis = timeAt >= 0 ? rows.some((row) => row[timeAt] !== null) : columns.length > 1 && /\bGROUP\s+BY\b/i.test(sql);
  const drawable = rows.length > 1 && hasAxis && columns.some((c) => isNumber(c.type));
  return [drawable ? card('Chart', '', chart(sql, 'Query result', { unbounded: true })) : null,
    card(plural(rows.length, 'row'), 'in ' + took + ' ms, as of log index ' + number(answer.index) + (rows.length > most ? '; the first ' + most + ' are shown' : ''),
      answer.notice ? h('p', { class: 'warn' }, 'Note: ' + answer.notice) : null,
      grid('sql-rows', 'Rows', exactly(columns.map((c) => ({ ...c, head: c.name, from: tablesIn(sql) }))), rows.slice(0, most)))];
}

// names puts what can be asked under the fingers: a press writes it where the cursor is.
const names = (tables) => h('details', { class: 'names' }, h('summary', null, 'Tables and columns'), h('div', null, nameButtons(tables)));

function nameButtons(tables) {
  const insert = (text) => () => {
    const field = document.getElementById('sql');
    field.setRangeText(field.value ? text : 'SELECT * FROM ' + text + ' LIMIT 100', field.selectionStart, field.selectionEnd, 'end');
    field.focus();
    field.dispatchEvent(new Event('input'));
  };
  return tables.map((t) => h('p', null, h('button', { type: 'button', onclick: insert(t.name) }, h('strong', null, t.name)),
    t.columns.map((c) => h('button', { type: 'button', title: c.type, onclick: insert(c.name) }, c.name))));
}

function remember(sql) {
  localStorage.setItem('queries', JSON.stringify([sql, ...asked().filter((q) => q !== sql)].slice(0, MAX_REMEMBERED)));
}

function history(sql) {
  const before = asked().filter((q) => q !== sql);
  return before.length > 0 ? card('Recent queries', 'in this browser', h('ul', { class: 'asked' }, before.map((q) => h('li', null, h('a', { href: link(q) }, q))))) : null;
}

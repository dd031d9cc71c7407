// The list of tables, and the page of one table. What is searched, sorted and filtered is in the address, so that it can be shared.
import { csvLink, get, query, queryNow, quoteName, sheetFormat } from './api.js';
import { overTime } from './chart.js';
import { problemsOfTable, remarksOn } from './conditions.js';
import { ageNote } from './coverage.js';
import { h } from './dom.js';
import { addButton, changesLink, withEditButtons } from './editrow.js';
import { isNumber, isTime, label, number, plural, time } from './format.js';
import { titleOf } from './look.js';
import { whyNotDrawn } from './map.js';
import { card, choices, exactly, grid, inAlarm, keyNames, measuresOf, remark, rowLimit, rowsThatFit, showMore, tableGrid, tableLink,
  withOption } from './parts.js';
import { nothingDeclared, whyEmpty } from './empty.js';
import { download, failure, queryRange, rangeCSV } from './panel.js';
import { currentRange, followsRange } from './range.js';
import { rangeHeading } from './rangepicker.js';
import { filtered, unfilteredIn } from './filter.js';
import { grant, loadStatus } from './session.js';
import { silentSinceInTable } from './silentdevices.js';
import { operators, whereClause } from './tablefilter.js';

export async function tableList() {
  const [tables, status] = await Promise.all([get('v1/tables?age=1'), loadStatus()]);
  if (tables.length === 0) return h('div', { class: 'page wide' }, h('h1', null, 'Tables'), card('No tables yet', '', nothingDeclared()));

  const mark = (t) => problemsOfTable(t.name, status).map((c) => h('span', { class: 'badge warn', title: c.message }, label(c.code)));
  const hidden = tables.some((t) => t.restricted);
  const columns = [{ name: 'name' }, { name: 'kind' }, { name: 'rows in memory', type: 'bigint', hidden },
    { name: 'live readings since restart', type: 'bigint', hidden }, { name: 'watermark', hidden }, { name: 'columns' }];
  const kinds = { stream: 'stream', static: 'static table', streaming: 'streaming table' };
  return h('div', { class: 'page wide' }, h('h1', null, 'Tables'), card('Catalog', 'streams, static tables and streaming tables', grid('tables', 'Tables', columns, tables.map((t) =>
    [h('span', { class: 'badges' }, h('a', { href: tableLink(t.name) }, t.name), mark(t)), kinds[t.kind] + (t.suspended ? ', suspended' : ''), ...(t.kind === 'stream' ? [null, t.readings] : [t.rows, null]),
      time(t.watermark), h('span', { class: 'words' }, t.columns.map((c) => c.name).join(', '))]))),
  !grant() && card('System tables', '', grid('system', 'System tables', [{ name: 'name' }, { name: 'description' }], [
    ['$rejected', 'all rejected readings, with reasons'], ...tables.filter((t) => t.kind === 'stream').flatMap((t) =>
      [[t.name + '$rejected', 'rejected readings of one stream'], [t.name + '$late', 'readings that arrived after their window closed']]),
    ['$audit', 'audit log'], ['agents$status', 'agent status and counters'], ['agents$gaps', 'readings that an agent could not deliver']]
    .map(([name, what]) => [h('a', { href: tableLink(name) }, name), what]))));
}

// tablePage shows rows of a table; options are those of the address: q, by, desc, column, op, value, rows.
export async function tablePage(name, options) {
  const [tables, status, { alerts }] = await Promise.all([get('v1/tables?age=1'), loadStatus(), get('v1/alerts?age=1')]);
  const declared = tables.find((x) => x.name === name);
  const job = !declared && !grant() && (await get('v1/jobs')).jobs.find((j) => j.tables.includes(name));
  if (job) {
    return h('div', { class: 'page wide' }, h('h1', null, label(name)), card('Being backfilled', '',
      h('p', { id: 'backfill' }, `The table appears here when its backfill is done. Job ${job.id} is ${job.phase}: ${job.percent} %.`)));
  }

  const t = declared ?? await systemTable(name, tables);
  if (!t) return tableNotFound(name);

  const title = h('h1', null, label(t.name));
  const suspended = t.suspended ? h('p', { class: 'bad' }, 'This table is suspended: ', t.suspended, '.') : null;
  let where = '';
  let unreadable;
  try {
    where = whereClause(t, options);
  } catch (error) {
    unreadable = h('p', { class: 'failure', role: 'alert' }, error.message);
  }
  const sql = 'SELECT * FROM ' + quoteName(t.name) + where + order(t, options);
  let kept = true;
  const rows = unreadable ?? await rowsOf(t, { sql, where, options }, { tables, status, alerts }).catch((error) => {
    kept = !error.message.includes('STREAM_NOT_KEPT');
    return failure(error);
  });
  // An export is streamed, so it has no size limit.
  const { bounds, instants = bounds } = currentRange();
  const csv = t.kind === 'stream' && t.time_series && !where && !options.has('by')
    ? filtered(`v1/export?${sheetFormat()}&` + new URLSearchParams({ table: t.name, ...instants }))
    : (followsRange(t) ? rangeCSV : csvLink)(sql);
  return h('div', { class: 'page wide' }, followsRange(t) ? rangeHeading(title) : title, shapeNote(t), mapNote(t, tables),
    h('div', null, suspended, remarksOn(t, status)),
    kept && [plotCard(t, options, where, keyNames(tables)), h('section', { class: 'card' }, tools(t, options, !unreadable && csv), rows)],
    t.kind === 'stream' && !t.restricted && streamCard(t, status), definition(t));
}

const tableKinds = { series: 'Time series', periods: 'Periods', episodes: 'Episodes', latest: 'Latest values' };

// shapeNote says what the rows of a streaming table stand for, and how the time range selects them.
function shapeNote(t) {
  if (t.kind !== 'streaming') return null;
  const key = t.key.length > 0 ? 'key: ' + t.key.join(', ') : t.single ? 'one row' : 'no known key';
  const range = followsRange(t) ? 'time: ' + t.time + (t.end && t.end !== t.time ? ' to ' + t.end : '') : 'all time';
  return h('p', { class: 'soft', id: 'shape' }, [tableKinds[t.table_kind], key, range].join(' · '));
}

function mapNote(t, tables) {
  const why = t.kind === 'streaming' && whyNotDrawn(t, tables);
  return Boolean(why) && h('p', { class: 'soft', id: 'undrawn' }, `Not on the map, because ${why}. A map layer can draw it.`);
}

async function rowsOf(t, { sql, where, options }, { tables, status, alerts }) {
  const step = rowsThatFit(t.columns);
  const limit = rowLimit(options, step);
  const run = followsRange(t) ? queryRange : t.edit_role ? queryNow : query;
  const { rows, notice, asOf } = await run(sql + ' LIMIT ' + limit);
  const count = rows.length < limit ? rows.length
    : (await run('SELECT count(*) FROM (SELECT 1 FROM ' + quoteName(t.name) + where + ' LIMIT ' + MOST_COUNTED + ')')).rows[0][0];
  const part = count > rows.length ? number(rows.length) + ' of ' + (count === MOST_COUNTED ? 'at least ' : '') : '';
  const keys = keyNames(tables);
  const columns = exactly(t.columns.map((c) => ({ ...sortable(t, c, options), key: keys.has(c.name) })));
  const silentSince = await silentSinceInTable(t, tables, columns);
  const empty = () => (where ? ['No rows match. ', h('a', { href: tableLink(t.name) }, 'Clear the filters')] : whyEmpty(t, tables, status));
  return [h('p', { class: 'soft', id: 'count' }, part + plural(count, 'row')), remark(unfilteredIn({ notice })), remark(ageNote({ asOf })),
    rows.length === 0 ? h('p', { class: 'empty' }, empty())
      : tableGrid(t, ...withEditButtons(t, columns, rows), { marks: inAlarm(t, alerts, t.columns.map((c) => c.name)), silentSince }),
    addButton(t), changesLink(t),
    count > rows.length && showMore(tableLink(t.name), options, limit + step)];
}

// plotCard draws a number of the table over time, with a curve for each thing that rows are about.
function plotCard(t, options, where, keys) {
  const numbers = measuresOf(t, keys);
  if (!t.time_series || numbers.length === 0) return null;
  const shown = numbers.find((c) => c.name === options.get('plot')) ?? numbers[0];
  const about = t.entity.length > 0 ? t.entity : t.columns.map((c) => c.name).filter((name) => keys.has(name)).slice(0, 1);
  const link = tableLink(t.name);
  return h('section', { class: 'card' }, choices('Column to chart', numbers.map((c) => [titleOf(c.name, t.name), withOption(link, options, 'plot', c.name), c === shown])),
    overTime(t, about, shown.name, { where }));
}

const tableNotFound = (name) => h('div', { class: 'page wide' }, h('h1', null, 'Table not found'),
  h('p', null, `There is no stream or table named “${name}”. It may have been renamed or dropped.`),
  h('p', null, h('a', { href: '#/tables' }, 'All tables')));

// systemTable describes a table that is not declared, such as bus$late. It returns null if there is none.
async function systemTable(name, tables) {
  const stored = tables.find((t) => t.name + '$history' === name);
  if (stored) return { ...stored, name };

  const { rows } = await query('DESCRIBE ' + quoteName(name)).catch((error) => {
    if (!error.message.includes('TABLE_OR_VIEW_NOT_FOUND')) throw error;
    return {};
  });
  if (!rows) return null;
  return { name, kind: 'system', columns: rows.map(([column, type]) => ({ name: column, type })), key: [], entity: [], reads: [], time: rows.some(([c]) => c === 'time') ? 'time' : '' };
}

function definition(t) {
  return t.sql ? h('details', { class: 'card' }, h('summary', null, 'Definition'), h('pre', { tabindex: '0' }, t.sql)) : null;
}

const MOST_COUNTED = 100000; // rows: to count more takes longer than anybody waits

// streamCard shows what readings bring.
function streamCard(t, status) {
  const usage = status.tables.find((x) => x.name === t.name);
  const columns = [{ name: 'column' }, { name: 'type' }, { name: 'not null', type: 'double' }, { name: 'latest value' }];
  return card('Columns', plural(t.readings, 'reading') + ' since this node started', grid('columns:' + t.name, 'Columns', columns, t.columns.map((c) => {
    const used = usage?.columns?.find((x) => x.column === c.name);
    return [c.name, c.type, t.readings ? Math.round(100 * (used?.values ?? 0) / t.readings) + ' %' : '–', isTime(c.type) ? time(used?.newest) : used?.newest ?? '–'];
  })), (usage?.ignored ?? []).map((c) => h('p', { class: 'warn' }, plural(c.readings, 'reading') + ' had a column ' + c.column + ', which the stream does not declare.')),
  h('p', { class: 'empty' }, 'See also ', h('a', { href: tableLink(t.name + '$rejected') }, 'rejected readings'), ' and ', h('a', { href: tableLink(t.name + '$late') }, 'late readings'), '.'));
}

function order(t, options) {
  const by = t.columns.find((c) => c.name === options.get('by'));
  if (by) return ' ORDER BY ' + quoteName(by.name) + (options.has('desc') ? ' DESC' : '');
  const keys = t.entity.map(quoteName);
  return t.time || keys.length > 0 ? ' ORDER BY ' + [...(t.time ? [quoteName(t.time) + ' DESC'] : []), ...keys].join(', ') : '';
}

// sortable gives a column the link that sorts by it; the second time the other way round.
function sortable(t, c, options) {
  const current = options.get('by') === c.name;
  const descending = current && options.has('desc');
  const next = new URLSearchParams(options);
  next.set('by', c.name);
  const down = current ? !descending : isNumber(c.type) || isTime(c.type); // the highest are looked for first
  return { ...c, sort: withOption(tableLink(t.name), next, 'desc', down ? '1' : ''), sorted: current ? (descending ? 'descending' : 'ascending') : undefined };
}

// tools are the search, the filter and the download.
function tools(t, options, csv) {
  const go = (event) => {
    event.preventDefault();
    const next = new URLSearchParams(options);
    for (const [name, v] of new FormData(event.currentTarget)) if (v) next.set(name, v); else next.delete(name);
    if (!next.get('value')) for (const name of ['column', 'op', 'value']) next.delete(name);
    next.delete('rows');
    location.hash = tableLink(t.name).slice(1) + (next.size > 0 ? '?' + next : '');
  };
  const choice = (name, title, list) => h('select', { name, 'aria-label': title }, list.map(([v, text]) => h('option', { value: v, selected: options.get(name) === v }, text)));
  return h('form', { class: 'tools', onsubmit: go, role: 'search' },
    h('input', { type: 'search', name: 'q', placeholder: 'Search all columns', 'aria-label': 'Search all columns', value: options.get('q') ?? '' }),
    h('span', { class: 'filter' }, choice('column', 'Column to filter by', t.columns.map((c) => [c.name, titleOf(c.name, t.name)])),
      choice('op', 'Comparison', Object.entries(operators).map(([v, [sign]]) => [v, sign])),
      h('input', { name: 'value', placeholder: 'Value', 'aria-label': 'Value to compare with', value: options.get('value') ?? '' })),
    h('button', { class: 'main' }, 'Filter'),
    csv && download(csv, t.name));
}

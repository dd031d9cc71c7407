// The page of one thing, such as bus b17: its values now, its curves, its alerts and its rows in every table.
import { get, query, quoteName, quoteText } from './api.js';
import { h } from './dom.js';
import { bothTimes, isPlace, isTime, label, value } from './format.js';
import { lookOf, titleOf, tone } from './look.js';
import { mapCard } from './map.js';
import { alertGrid, bySeverity, card, isGone, isOld, isOwnTime, keyLink, keyNames, measuresOf, overTime, spanChoice, tableGrid, tableLink } from './parts.js';

const MAX_ROWS = 10; // newest rows of each table
const MAX_CURVES = 6;

export async function keyPage(rest, options) {
  const cut = rest.indexOf('/');
  const [name, id] = [rest.slice(0, cut), rest.slice(cut + 1)];
  const [tables, alerts] = await Promise.all([get('/v1/tables?age=1'), get('/v1/alerts?age=1')]);
  const about = bySeverity(alerts).filter((a) => a.by[name] === id);
  const known = await Promise.all(tables.filter((t) => t.kind !== 'stream' && t.columns.some((c) => c.name === name)).map(async (t) => {
    const where = ' WHERE CAST(' + quoteName(name) + ' AS STRING) = ' + quoteText(id);
    return { t, where, rows: (await query('SELECT * FROM ' + quoteName(t.name) + where + (t.time ? ' ORDER BY ' + quoteName(t.time) + ' DESC' : '') + ' LIMIT ' + MAX_ROWS)).rows };
  }));
  const found = known.filter((k) => k.rows.length > 0);
  const now = found.filter((k) => !k.t.time && k.rows.length === 1);
  const drawn = curves(found.filter((k) => k.t.time && k.rows.length > 1), name, keyNames(tables), options.get('span'));
  return h('div', { class: 'page' }, h('h1', { class: 'key' }, id, h('small', null, titleOf(name, found.map((k) => k.t.name)))),
    found.length === 0 ? card('No data', '', h('p', { class: 'empty' }, 'No table has rows for this key.')) : null,
    now.map((k) => card(h('a', { href: tableLink(k.t.name) }, label(k.t.name)), '', values(k, name))),
    card('Alerts', '', about.length > 0 ? alertGrid(about, { own: name }) : h('p', { class: 'empty' }, 'No active or recently resolved alerts.')),
    drawn.length > 0 ? h('section', { class: 'card' }, spanChoice(keyLink(name, id), options), drawn) : null,
    await mapCard(tables, alerts.alerts, { name, id }),
    found.filter((k) => !now.includes(k)).map((k) => card(h('a', { href: tableLink(k.t.name) + '?' + new URLSearchParams({ column: name, op: 'eq', value: id }) }, label(k.t.name)), 'newest rows', rowsOf(k, name, keyNames(tables)))));
}

// rowsOf are the newest rows without what is the same in all of them, and without the end of a window.
function rowsOf({ t, rows }, name, keys) {
  const others = t.columns.map((c, i) => [c, i]).filter(([c]) => c.name !== name && !isPlace(c.name) && !(t.windowed && c.name === 'end'));
  return tableGrid(t, others.map(([c]) => ({ ...c, key: keys.has(c.name) })), rows.map((r) => others.map(([, i]) => r[i])));
}

function values({ t, rows: [row] }, name) {
  const other = (column) => row[t.columns.findIndex((c) => c.name === column)];
  return h('dl', { id: 'values:' + t.name }, t.columns.flatMap((c, i) => (c.name === name || isPlace(c.name) || isOwnTime(t.columns, c) ? [] : [h('div', null, h('dt', null, titleOf(c.name, t.name)),
    h('dd', { class: (isOld(t.columns, c, row) ? 'old' : tone(lookOf(c.name, t.name), row[i], other)) || undefined, title: isTime(c.type) ? bothTimes(row[i]) : undefined },
      isGone(t.columns, c, row) ? '' : [value(row[i], c.type), lookOf(c.name, t.name).unit && row[i] !== null ? h('small', null, ' ' + lookOf(c.name, t.name).unit) : null]))])));
}

// curves are one picture for each number: they have scales of their own. Tables with windows are even over time, others have rows
// only when something happens. What two tables have under one name and look is drawn once. Each part has a curve: their mean was never measured.
function curves(past, name, keys, span) {
  const windows = past.filter((k) => k.t.windowed);
  const seen = new Set();
  const isNew = (id) => !seen.has(id) && seen.add(id);
  return (windows.length > 0 ? windows : past).flatMap(({ t, where }) => measuresOf(t, keys).filter((c) => isNew(JSON.stringify([c.name, lookOf(c.name, t.name)]))).map((c) =>
    h('figure', null, h('figcaption', null, titleOf(c.name, t.name), lookOf(c.name, t.name).unit ? h('small', null, ' ' + lookOf(c.name, t.name).unit) : null), overTime(t, t.entity.filter((key) => key !== name), c.name, { where, height: 170, span })))).slice(0, MAX_CURVES);
}

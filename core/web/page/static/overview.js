// The overview: key figures, alerts, what is late or missing, and the newest rows of each table, all from the catalog.
import { alertGrid } from './alertlist.js';
import { withAnnotations } from './annotate.js';
import { get, query, queryNow, quoteName, quoteText, tablesIn } from './api.js';
import { chart, overTime } from './chart.js';
import { ageNote, coverageLabel, coverageLines, details, nothing } from './coverage.js';
import { h } from './dom.js';
import { addButton, changesLink, withEditButtons } from './editrow.js';
import { nothingDeclared, whyEmpty } from './empty.js';
import { episodeGrid, loadEpisodes } from './episodes.js';
import { declaredFigure, figure } from './figures.js';
import { ago, isNumber, label, number, plural } from './format.js';
import { notices, remarksOn } from './conditions.js';
import { problemList, problems } from './health.js';
import { allTemplates, findTemplate, lookOf, readBy, scopeOf, templateLink, titleOf, tone } from './look.js';
import { mapCard } from './map.js';
import { download, firstRows, panel, queryRange, queryRangeNow, rangeCSV, sized } from './panel.js';
import {
  BETWEEN, bySeverity, card, choices, concerns, exactly, fires, grid, inAlarm, isOwnTime, keyNames, labelColumns,
  measuresOf, oldSince, rank, remark, rowsNamed, tableGrid, tableLink,
} from './parts.js';
import { formatted } from './quantity.js';
import { currentRange, followsRange, utcDaysNote } from './range.js';
import { rangeHeading } from './rangepicker.js';
import { linkReads, withLinks } from './rowlink.js';
import { chosenFilters, notFiltered } from './filter.js';
import { grant, loadStatus, mayEdit } from './session.js';
import { silentSinceInAnswer, silentSinceInTable } from './silentdevices.js';
import { loadVariables, variableBar, withVariables } from './variables.js';

const MAX_CARDS = 12; // tables with a card of their own
const MAX_COLUMNS = 7;
const MAX_ROWS = 8;
const MAX_QUERY_ROWS = 15;
const MAX_NEIGHBOURS = { phone: 1, desktop: 5 }; // figures that leave room in their row for the built-in ones

const dashboardLinks = (templates) => templates.map((t) => [t.title, templateLink(t)]);

const dashboardNotFound = (name) => h('div', { class: 'page wide' }, h('h1', null, 'Dashboard not found'),
  h('p', null, `There is no dashboard named “${name}”. It may have been renamed or dropped.`),
  choices('Dashboards', allTemplates().length > 0 ? dashboardLinks(allTemplates()) : [['Overview', '#/']]));

// overview is made from the catalog, and from the template of that name when there is one.
export async function overview(name) {
  const template = name === '' ? allTemplates()[0] ?? {} : findTemplate(name);
  if (!template) return dashboardNotFound(name);

  const [tables, alerts, status, variables] = await Promise.all([
    get('v1/tables?age=1'), get('v1/alerts?age=1'), loadStatus(), loadVariables(template.variables ?? [])]);
  const bound = (panels) => panels?.map((p) => withVariables(p, variables));
  const results = tables.filter((t) => t.kind === 'streaming');
  const own = inScope(template, results);
  const isMain = allTemplates().indexOf(template) <= 0;
  const chosen = bound(template.tables)
    ?? results.filter((t) => !t.single).slice(0, MAX_CARDS).map((t) => ({ table: t.name }));
  const isHandled = (a) => Boolean(a.acknowledged || a.silenced);
  const unhandledFirst = alerts.alerts.filter(fires).sort((a, b) => isHandled(a) - isHandled(b));
  const active = bySeverity({ alerts: unhandledFirst, resolved: [] });
  const { past } = currentRange();
  const shows = (part) => ![template.hide].flat().includes(part);
  const described = shows('built_in_figures') ? own : []; // the tables that get figures if the dashboard has none
  const [totals, alertCard, map, cards] = await Promise.all([
    Promise.all(bound(template.figures)?.map((f) => declaredFigure(f, tables))
      ?? described.filter((t) => t.single).map((t) => panel(label(t.name), totalsOf(t)))),
    past ? panel('Alert episodes', episodesCard()) : activeCard(active, alerts.alerts.length - active.length),
    panel('Map', mapCard(isMain ? tables : inScope(template, tables), alerts.alerts, template, tables)),
    Promise.all(chosen.map((c) =>
      panel(c.title ?? c.table, c.query ? queryCard(c, tables) : tableCard(c, alerts.alerts, tables, status))
        .then((el) => sized(el, c))))]);
  const charts = bound(template.charts)?.map((c) => sized(chartCard(c), c))
    ?? (shows('generated_chart') && firstChart(results, tables));
  alertCard?.classList.add('compact', alertCard.querySelector('table') ? 'urgent' : 'strip');
  const hasPanels = [template.figures, template.charts, template.tables].some((list) => list?.length > 0);
  const figures = totals.flat().length > 0 ? totals.flat() : await counts(described);
  const { tiles = [], badges = [] } = Object.groupBy(shows('built_in_figures') ? builtInFigures(active, status) : [],
    (f) => (f.n > 0 || !hasPanels || leavesRoom(figures) ? 'tiles' : 'badges'));
  return h('div', { class: 'page dashboard' }, heading(template, status, badges),
    h('div', null, status && notices(status)),
    variableBar(variables),
    h('section', { class: 'figures' + (past ? ' now' : ''), 'aria-label': 'Key figures' },
      figures, tiles.map(figure)),
    h('div', { class: 'panels' }, isMain && (alertCard ?? vacancy()), map, charts),
    h('div', { class: 'panels' }, !grant() && unknownNames(template, tables), cards),
    !isMain && alertCard,
    results.length === 0 && !hasPanels && card('No tables yet', '', nothingDeclared()),
    status && !(hasPanels && isHealthy(status))
      && h('section', { class: 'card strip' }, h('h2', null, 'Pipeline problems'), problemList(status)));
}

const isHealthy = (status) => problems(status).length === 0 && status.agents.some((a) => a.state === 'live');

// vacancy stands in for a panel that comes and goes, so that those after it keep their elements and their state.
const vacancy = () => h('section', { hidden: true });

const builtInFigures = (active, status) => [
  { id: 'alerts.firing', n: active.length, caption: 'Active alerts', link: '#/alerts',
    state: active.length > 0 ? 'bad' : '', about: notFiltered(...active).replace('Not', 'Some not') },
  status && { id: 'readings', n: status.readings.applied, caption: 'Live readings', link: '#/pipeline',
    about: chosenFilters().length > 0 ? 'Not filtered' : '' },
].filter((f) => f);

// leavesRoom says whether the built-in figures share a row with the others. If not, a zero is only a badge.
function leavesRoom(figures) {
  const inRow = figures.filter((el) => !el.matches('.tiles'));
  const most = MAX_NEIGHBOURS[matchMedia('(max-width: 40rem)').matches ? 'phone' : 'desktop'];
  return inRow.length > 0 && inRow.length <= most && !inRow.some((el) => el.matches('.sized'));
}

const badge = ({ id, n, caption, link }) =>
  h('a', { class: 'badge calm', href: link }, h('span', { id: 'figure:' + id }, n), ' ' + caption.toLowerCase());

function heading(template, status, zeros) {
  const others = dashboardLinks(allTemplates().filter((t) => t !== template));
  const tones = (status ? problems(status) : []).map(([kind]) => kind).filter((kind) => kind !== 'calm');
  return rangeHeading(h('h1', null, template.title ?? 'Overview'), others.length > 0 && choices('Other dashboards', others),
    h('span', null, tones.length > 0 && h('a', { class: 'badge ' + (tones.includes('bad') ? 'bad' : 'warn'), href: '#/pipeline' },
      plural(tones.length, 'pipeline problem'))),
    h('span', { class: 'badges' }, zeros.map(badge)));
}

function activeCard(active, pending) {
  if (active.length + pending === 0) return null;
  const note = [active.length > 0 && number(active.length) + ' active', pending > 0 && number(pending) + ' pending'];
  return card(h('a', { href: '#/alerts' }, 'Alerts'), note.filter((text) => text).join(', '),
    active.length > 0 ? [h('a', { class: 'corner', href: '#/alerts' }, 'View all'),
      alertGrid(active.slice(0, MAX_ROWS), { rounded: true })]
      : h('p', { class: 'empty' }, 'No active alerts.'));
}

async function episodesCard() {
  const { list, total, unfiltered } = await loadEpisodes([], MAX_ROWS);
  if (total === 0) return null;
  return card(h('a', { href: '#/alerts/history' }, 'Alert episodes'), number(total) + ' in this time range',
    episodeGrid(list, { compact: true }), remark(unfiltered));
}

// subtitle adds to a note the time that a panel covers.
const subtitle = ({ range }, answer, note) => [note, coverageLabel(answer, range), ageNote(answer)].filter((text) => text).join(' · ');

const chartCard = (c) => (c.query ? h('section', { class: 'card' }, chart(c.query, c.title, { panel: c, headed: true }))
  : card(c.title, '', h('p', { class: 'prose' }, c.text)));

// withDecimals applies the decimals of a table panel to a column of fractions.
const withDecimals = (c, { decimals }) =>
  (Number.isInteger(decimals) && !c.type.endsWith('int') ? { ...c, format: { decimals } } : c);

// queryCard shows the first rows of a dashboard's own query.
async function queryCard(spec, tables) {
  const { title, query: sql } = spec;
  const most = Number(spec.rows) || MAX_QUERY_ROWS;
  const first = firstRows(sql, most + 1);
  const answer = await (spec.annotate ? queryRangeNow(first, spec) : queryRange(first, 10, spec));
  const { columns, rows } = answer;
  const notice = [utcDaysNote(answer, spec.range), answer.notice].filter((text) => text).join(' · ');
  const more = details(coverageLines(answer));
  if (rows.length === 0) {
    return card(title, subtitle(spec, answer), h('p', { class: 'empty' }, nothing('rows', answer)), remark(notice), more);
  }
  const shown = columns.map((c) => ({ ...withDecimals(c, spec), from: tablesIn(sql) }));
  const silentSince = await silentSinceInAnswer(answer, tables);
  return card(title, subtitle(spec, answer, rows.length > most && 'first ' + most), download(rangeCSV(sql, spec), title),
    grid('rows:' + title, title, ...withAnnotations(spec, tables, withLinks(spec.link, shown, rows), rows.slice(0, most)),
      { silentSince }),
    remark(notice), more);
}

const same = (a, b) => a.toLowerCase() === b?.toLowerCase();

// inScope are the tables that a template describes.
const inScope = (template, tables) => tables.filter((t) => scopeOf(template).length === 0 || scopeOf(template).some((name) => same(name, t.name)));

// unknownNames has a card for each name of a template that is not declared: a limit with a misspelt column never turns red.
function unknownNames(template, tables) {
  const lacking = (names, of) => [...new Set(names)].filter((name) => !of.some((t) => t.columns.some((c) => c.name === name)));
  const words = (text) => ` ${text} `.replace(/[^\p{L}\d_]+/gu, ' ');
  const panels = allTemplates().flatMap((t) => [t.figures, t.charts, t.tables, t.map?.layers].flat());
  const panelWords = words(panels.map((p) => p?.query).join(' ')); // a query names the columns that it defines
  const looks = Object.entries(template.columns ?? {}).flatMap(([name, look]) => [name, ...readBy(look ?? {})])
    .filter((name) => !panelWords.includes(words(name)));
  const cards = (template.tables ?? []).flatMap((c) => tables.filter((t) => same(t.name, c.table)).flatMap((t) =>
    lacking([c.columns ?? []].flat(), [t]).map((name) => [name, 'for ' + t.name + ', which has no such column'])));
  return [
    ...scopeOf(template).filter((name) => !tables.some((t) => same(t.name, name))).map((name) => [name, 'in columns_of, but no such table or stream exists']),
    ...lacking(looks, inScope(template, tables)).map((name) => [name, 'in columns, but none of its tables has that column. Check the spelling']),
    ...cards,
  ].map(([name, why]) => card(name, '', h('p', { class: 'warn' }, 'This dashboard lists ' + name + ' ' + why + '.')));
}

// firstChart draws the first number of the first table with windows, so that there is a curve before anybody has written a template.
function firstChart(results, tables) {
  const keys = keyNames(tables);
  const drawable = results.filter((x) => x.windowed && x.time_series && (x.rows > 1 || x.restricted)
    && measuresOf(x, keys).length > 0);
  const t = drawable.find((x) => x.entity.length <= 1) ?? drawable[0];
  if (!t) return null;
  const [measure] = measuresOf(t, keys);
  return card(h('a', { href: tableLink(t.name) + '?' + new URLSearchParams({ plot: measure.name }) }, titleOf(measure.name, t.name)), label(t.name), overTime(t, t.entity, measure.name));
}

// totalsOf shows every number of a table that has one row only.
async function totalsOf(t) {
  const { rows: [row] } = await query('SELECT * FROM ' + quoteName(t.name));
  return t.columns.flatMap((c, i) => {
    if (!isNumber(c.type)) return [];
    const n = row?.[i];
    const since = row && oldSince(t.columns, c, row);
    const look = lookOf(c.name, t.name);
    return [figure({ id: t.name + '.' + c.name, n, caption: titleOf(c.name, t.name), link: tableLink(t.name),
      state: since ? 'old' : tone(look, n), about: sourceOf(t) + (since ? ` · ${ago(since)} ago` : ''), unit: look.unit, type: c.type,
      ...formatted(n, look) })];
  });
}

// counts stands in for totals where no table has them: how many of each thing there are.
function counts(tables) {
  const seen = new Set();
  const count = async (t) => (t.restricted ? (await query('SELECT count(*) FROM ' + quoteName(t.name))).rows[0][0] : t.rows);
  return Promise.all(tables.filter((t) => hasRowPerThing(t) && !seen.has(t.entity[0]) && seen.add(t.entity[0])).slice(0, 4)
    .map(async (t) => figure({ id: t.name, n: await count(t), caption: things(t.entity[0]), link: tableLink(t.name),
      about: sourceOf(t) })));
}

const hasRowPerThing = (t) => t.table_kind === 'latest' && t.entity.length === 1 && t.key.join() === t.entity[0];

const sourceOf = (t) => [label(t.name), notFiltered(t)].filter((text) => text).join(' · ');

// things names what a key identifies: bus_id is "Buses".
function things(name) {
  const one = label(name).replace(/ id$/, '');
  return one + (/(s|x|ch|sh)$/.test(one) ? 'es' : 's');
}

// viewCard shows a name that the list of tables lacks. That is a view, or the query fails and says so.
function viewCard(spec, tables) {
  const columns = [spec.columns ?? []].flat().map(quoteName).join(', ') || '*';
  const sql = 'SELECT ' + columns + ' FROM ' + quoteName(spec.table);
  return queryCard({ ...spec, title: spec.title ?? label(spec.table), query: sql }, tables);
}

async function tableCard(spec, alerts, tables, status) {
  const { table, title, columns: named } = spec;
  const most = Number(spec.rows) || MAX_ROWS;
  const t = tables.find((x) => same(x.name, table));
  if (!t) return viewCard(spec, tables);
  const keys = keyNames(tables);
  const chosen = named ? [named].flat().map((name) => t.columns.find((c) => c.name === name)).filter((c) => c)
    : importantColumns(t);
  const omitted = named ? [] : chosen.splice(MAX_COLUMNS);
  const columns = [...chosen, ...hiddenColumns(t, chosen, alerts, spec.link)];
  const troubled = troubledRows(t, alerts);
  const sql = 'SELECT ' + columns.map((c) => quoteName(c.name)).join(', ') + ' FROM ' + quoteName(t.name)
    + order(t, troubled) + ' LIMIT ' + most;
  const [answer, lacking, silentSince] = await Promise.all([
    t.kind === 'static' ? (t.edit_role ? queryNow : query)(sql) : queryRange(sql, 1, spec),
    t.windowed && !grant() ? incomplete(t) : new Map(), silentSinceInTable(t, tables, columns)]);
  const { rows } = answer;
  const link = h('a', { href: tableLink(t.name) }, title ?? label(t.name));
  if (rows.length === 0) {
    return card(link, subtitle(spec, answer), h('p', { class: 'empty' }, whyEmpty(t, tables, status)), addButton(t));
  }
  const measure = measuresOf({ columns: chosen }, keys)[0];
  const isRounded = (c) => t.kind !== 'static' || Number.isInteger(spec.decimals ?? lookOf(c.name, t.name).decimals)
    || lookOf(c.name, t.name).si_prefix || lookOf(c.name, t.name).values;
  const styled = columns.map((c) => (isRounded(c) ? c : exactly([c])[0])); // people have typed the values of a static table
  const shown = withLinks(spec.link, styled.map((c, i) => ({ ...withDecimals(c, spec), key: keys.has(c.name),
    most: c === measure ? highest(rows.map((r) => r[i])) : 0 })), rows);
  const start = columns.findIndex((c) => c.name === t.time);
  const whole = !rows.some((r) => lacking.has(r[start]));
  const content = whole ? withEditButtons(t, shown, rows)
    : [[...shown, { name: 'agents' }], rows.map((r) => [...r, agents(lacking.get(r[start]))])];
  const amount = t.restricted ? (rows.length === most ? 'first ' : '') + plural(rows.length, 'row')
    : (t.rows > rows.length ? rows.length + ' of ' : '') + plural(t.rows, 'row');
  return card(link, subtitle(spec, answer, followsRange(t) ? 'newest rows in the time range' : amount),
    tableGrid(t, ...content, { marks: inAlarm(t, alerts, columns.map((c) => c.name)), silentSince }),
    addButton(t), mayEdit(t) && changesLink(t), remarksOn(t, status),
    remark(notFiltered(t)), remark(utcDaysNote(answer, spec.range)),
    omitted.length > 0 && h('p', { class: 'notes' }, h('a', { href: tableLink(t.name) },
      plural(omitted.length, 'more column') + ' in the full table')),
    details(coverageLines(answer)));
}

// importantColumns are what a row is about and its first two numbers, then the others: a phone shows three or four.
function importantColumns(t) {
  const about = t.key.length > 0 || !t.windowed || !t.time ? t.key : [t.time, ...t.entity];
  const rest = t.columns.filter((c) => !about.includes(c.name) && !(t.windowed && c.name === 'end') && !isOwnTime(t.columns, c));
  const numbers = about.length > 0 ? rest.filter((c) => isNumber(c.type)).slice(0, 2) : [];
  return [...about.map((name) => t.columns.find((c) => c.name === name)), ...numbers, ...rest.filter((c) => !numbers.includes(c))];
}

// hiddenColumns are read beside the chosen ones. They say how old a value is, whether an alert is about the row,
// which row an edit is for, and where a link leads.
function hiddenColumns(t, chosen, alerts, link) {
  const times = t.columns.filter((c) => isOwnTime(chosen, c)).map((c) => c.name);
  const names = [...times, ...labelColumns(t, alerts), ...(t.edit_role ? t.key : []), ...(t.table_kind === 'latest' ? t.entity : [])];
  return t.columns.filter((c) => (names.includes(c.name) || (c.newest_time && times.length > 0) || linkReads(link, c)) && !chosen.includes(c))
    .map((c) => ({ ...c, hidden: true }));
}

// highest is the end of the bars of a column; there are none where numbers are below zero.
const highest = (values) => (values.some((v) => v < 0) ? 0 : Math.max(...values.map(Number)));

// troubledRows are conditions for the rows of a table that alerts name, those that fire and the severe first.
function troubledRows(t, alerts) {
  const named = alerts.filter((a) => concerns(t, a));
  const firing = named.filter(fires);
  const text = (name) => 'coalesce(CAST(' + quoteName(name) + " AS STRING), '')";
  return rowsNamed(t, (firing.length > 0 ? firing : named).toSorted((a, b) => rank(a) - rank(b)).slice(0, 100)).map(({ names, values }) =>
    'concat_ws(' + [quoteText(BETWEEN), ...names.map(text)].join(', ') + ') IN (' + [...values].map(quoteText).join(', ') + ')');
}

// order puts the newest rows first. Where a row is the present state of something, what has an alert comes first.
function order(t, troubled) {
  const keys = t.entity.map(quoteName);
  if (t.time && (t.table_kind !== 'latest' || keys.length === 0)) return ' ORDER BY ' + [quoteName(t.time) + ' DESC', ...keys].join(', ');
  if (keys.length === 0) return '';
  return ' ORDER BY ' + (troubled.length > 0 ? '(' + troubled.join(' OR ') + ') DESC, ' : '') + keys.join(', ');
}

// incomplete lists windows that are over and lack readings of some agent, by their start.
async function incomplete(t) {
  const { rows } = await query('SELECT start, agents_complete, agents_expected, missing FROM ' + quoteName(t.name + '$windows')
    + " WHERE state <> 'open' AND agents_complete < agents_expected ORDER BY start DESC LIMIT 100");
  return new Map(rows.map((r) => [r[0], r]));
}

const agents = (window) => (window ? h('span', { class: 'warn', title: 'Waiting for: ' + window[3] }, window[1] + ' of ' + window[2]) : 'all');

// What several pages are made of: cards, tables, links.
import { h } from './dom.js';
import { bothTimes, cellText, exactText, isNumber, isPlace, isTime, label, places } from './format.js';
import { lookOf, mapped, titleOf, tone } from './look.js';
import { formatted, quantity } from './quantity.js';
import { currentRange } from './range.js';

export const tableLink = (name) => '#/table/' + encodeURIComponent(name);
export const agentLink = (name) => '#/fleet/' + encodeURIComponent(name);
export const keyLink = (name, v) => '#/key/' + encodeURIComponent(name) + '/' + encodeURIComponent(v);

// withOption is an address with one of its options changed; without a value the option goes.
export function withOption(address, options, name, v) {
  const next = new URLSearchParams(options);
  if (v) next.set(name, v); else next.delete(name);
  return address + (next.size > 0 ? '?' + next : '');
}

// keyNames are the columns that say what rows are about: their values have a page of their own.
export const keyNames = (tables) => new Set(tables.flatMap((t) => t.entity));

let knownKeys = new Set();
let knownColumns = new Set();

// noteTables tells deviceLabels which columns exist.
export function noteTables(tables) {
  knownKeys = keyNames(tables);
  knownColumns = new Set(tables.flatMap((t) => t.columns.map((c) => c.name)));
}

// deviceLabels picks from the names of an alert's labels those that have a page: the keys of devices, or else any columns.
export function deviceLabels(names) {
  const keys = names.filter((name) => knownKeys.has(name));
  return keys.length > 0 ? keys : names.filter((name) => knownColumns.has(name));
}

// measuresOf are the columns of a table that are worth a curve: numbers that are neither names, nor places, nor counts of messages.
export function measuresOf(t, keys) {
  const numbers = t.columns.filter((c) => isNumber(c.type) && !isPlace(c.name) && !keys.has(c.name));
  const measured = numbers.filter((c) => !/^(readings|rows|count|n|messages|(last_)?seq)$/i.test(c.name));
  return measured.length > 0 ? measured : numbers;
}

export const systemIsDark = matchMedia('(prefers-color-scheme: dark)');

// isDark says which colours are shown: those that somebody chose, or those of the system.
export function isDark() {
  const chosen = document.documentElement.dataset.theme;
  return chosen === 'dark' || (chosen !== 'light' && systemIsDark.matches);
}

// choices are links of which one is chosen: list has [text, address, chosen].
export function choices(title, list) {
  return h('nav', { class: 'choices', 'aria-label': title }, list.map(([text, href, chosen]) => h('a', { href, 'aria-current': chosen ? 'true' : undefined }, text)));
}

/** @type {(options: URLSearchParams, otherwise: number) => number} How many rows the URL asks for. */
export const rowLimit = (options, otherwise) => Math.max(0, parseInt(options.get('rows'), 10)) || otherwise;

/** @type {(address: string, options: URLSearchParams, rows: number) => Element} */
export const showMore = (address, options, rows) =>
  h('a', { class: 'button more', href: withOption(address, options, 'rows', rows) }, 'Show more');

/** @type {(text?: string) => ?Element} A note below a panel. */
export const remark = (text) => (text ? h('p', { class: 'notes' }, text) : null);

export function card(title, note, ...content) {
  return h('section', { class: 'card' }, h('h2', null, title, note ? h('small', null, note) : null), content);
}

const MAX_CELLS = 2500; // of a table on the page: a browser draws that at once

// rowsThatFit is how many rows a table of so many columns shows at first.
export const rowsThatFit = (columns) => Math.max(10, Math.min(100, Math.floor(MAX_CELLS / columns.length)));

// isOwnTime says whether a column only dates another one. The node knows that from the query.
export const isOwnTime = (columns, c) => columns.some((x) => x.time_column === c.name);

const OLD = 5 * 60000; // ms that a value may be older than its row before it is grey

// oldSince is the time of a value that is older than its row, and undefined for any other.
export function oldSince(columns, c, row) {
  const own = row[columns.findIndex((x) => x.name === c.time_column)];
  const newest = row[columns.findIndex((x) => x.newest_time)];
  return Date.parse(newest) - Date.parse(own) > OLD ? own : undefined;
}

// On a phone, the key of an editable row comes first, and it stays in view together with the row's button.
const phone = matchMedia('(max-width: 40rem)');
/** @type {(c: {part?: string}) => string | undefined} */
const stays = (c) => (c.part === 'key' || c.part === 'edit' ? c.part : undefined);

// grid is a table that scrolls inside its card when it is wider. A column is {name, type, head?, key?: its values have a page,
// hidden?: it is read but not shown, most?: draw bars up to this value, sort?: link, sorted?: 'ascending', part?: its name for style.css,
// from?: its table, for lookOf, format?: overrides its look, links?: an address for each row, exact?: it shows all digits}.
// The function marks gives the names of the columns of a row that have a red mark. The function silentSince gives the time of
// a row's last reading, if its device has fallen silent.
export function grid(id, caption, columns, rows, { marks = () => [], silentSince = () => undefined } = {}) {
  const all = columns.map((c, i) => ({ ...c, look: { ...lookOf(c.name, c.from), ...(c.exact && { si_prefix: false }), ...c.format },
    side: isNumber(c.type) ? 'right' : undefined,
    decimals: isPlace(c.name) ? 5 : isNumber(c.type) ? places(rows.map((r) => r[i])) : 0 }));
  const shown = all.map((c, i) => [c, i]).filter(([c]) => !c.hidden);
  if (phone.matches) shown.sort(([a], [b]) => Number(b.part === 'key') - Number(a.part === 'key'));
  const head = (c) => {
    const unit = c.look.unit && !c.look.si_prefix ? h('small', null, ' ' + c.look.unit) : null;
    const words = [c.head ?? titleOf(c.name, c.from), unit];
    return h('th', { scope: 'col', class: c.side, 'data-part': stays(c), title: c.type ? c.name + ' ' + c.type : undefined, 'aria-sort': c.sorted }, c.sort ? h('a', { href: c.sort }, words) : words);
  };
  const cell = (c, v, row, href) => {
    if (v instanceof Node) return h('td', { class: c.side, 'data-part': c.part }, v);
    const isKey = c.key || c.device_key;
    const since = oldSince(columns, c, row) ?? (isKey ? undefined : silentSince(row));
    const { text, color } = mapped(c.look, v);
    const judged = color ?? tone(c.look, v, (name) => row[columns.findIndex((x) => x.name === name)]);
    let words = c.exact ? exactWords(v, c, text) : text ?? textOf(v, c);
    const key = c.key ? c.name : c.device_key;
    if (href || (isKey && v !== null)) {
      words = h('a', { href: href ?? keyLink(key, v), class: marks(row).includes(c.name) ? 'marked' : undefined }, words);
    }
    if (c.most > 0 && v !== null) words = h('span', { class: 'bar', style: '--share: ' + (100 * Math.min(1, Number(v) / c.most)).toFixed(1) + '%' }, words);
    const classes = [c.side, since ? 'old' : judged, c.exact && 'exact', isTime(c.type) && 'time'].filter((name) => name).join(' ');
    return h('td', { class: classes || undefined, 'data-part': c.part, title: since ? 'Measured at ' + bothTimes(since) : hint(v, c) }, words);
  };
  return h('div', { class: 'scroll', role: 'region', 'aria-label': caption, tabindex: '0' },
    h('table', null, h('thead', null, h('tr', null, shown.map(([c]) => head(c)))),
      h('tbody', { id }, rows.map((row, n) => h('tr', null, shown.map(([c, i]) => cell(c, row[i], row, c.links?.[n])))))));
}

// tableGrid is a grid with rows of the table t.
export const tableGrid = (t, columns, rows, options) => grid('rows:' + t.name, label(t.name), columns.map((c) => ({ ...c, from: t.name })), rows, options);

// exactly makes columns show every value with all its digits.
export const exactly = (columns) => columns.map((c) => ({ ...c, exact: true }));

const LONG = 60; // characters from which a cell wraps

// exactWords writes a cell with all its digits, and with the text that a dashboard gives to its code.
function exactWords(v, c, text) {
  const own = exactText(v, c);
  if (text !== undefined) return `${text} (${own})`;
  return own.length > LONG ? h('span', { class: 'long' }, own) : own;
}

// textOf writes a cell of a grid. With a prefix, each cell has its own unit.
function textOf(v, c) {
  const own = isNumber(c.type) && !c.device_key && formatted(v, c.look);
  if (!own) return cellText(v, c, c.decimals);
  return c.look.si_prefix ? quantity(v, c.look) : own.digits;
}

function hint(v, { type, wall_time: isWall, zone }) {
  if (isWall) return zone && 'In ' + zone;
  if (isTime(type)) return bothTimes(v);
  if (type?.startsWith('interval')) return v;
  if (typeof v === 'number' && !Number.isInteger(v)) return String(v);
  return typeof v === 'string' && v.length > 24 ? v : undefined;
}

const severities = [['critical', 'page', 'emergency', 'error'], ['warning', 'warn'], ['info', 'notice']];
export const rank = (a) => (severities.findIndex((names) => names.includes(String(a.by.severity).toLowerCase())) + 4) % 4; // unknown ones come last

// toneOf is the colour of a firing alert.
export const toneOf = (a) => ['bad', 'warn', 'warn', 'bad'][rank(a)];

// keysOf names what an alert is about: its labels without those that every alert of the rule has.
export const keysOf = (a) => Object.entries(a.by).filter(([name]) => name !== 'alertname' && name !== 'severity');

// fires says whether an active alert is one now: a pending one still waits for its time.
export const fires = (a) => a.state !== 'pending';

// labelsIn are the labels of an alert that are columns of a table. There are none unless one of them says what its rows are about.
function labelsIn(t, a) {
  const names = keysOf(a).map(([name]) => name).filter((name) => t.columns.some((c) => c.name === name));
  return names.some((name) => t.entity.includes(name)) ? names : [];
}

export const concerns = (t, a) => labelsIn(t, a).length > 0;

export const BETWEEN = '\n'; // the values of several labels in one text
const joined = (values) => values.map((v) => v ?? '').join(BETWEEN);

// rowsNamed says which rows of a table alerts are about: a list of {names, values}. Such a row has one of the values in those columns.
export function rowsNamed(t, alerts) {
  return [...Map.groupBy(alerts.filter((a) => concerns(t, a)), (a) => joined(labelsIn(t, a))).values()].map((some) => {
    const names = labelsIn(t, some[0]);
    return { names, values: new Set(some.map((a) => joined(names.map((name) => a.by[name])))) };
  });
}

// labelColumns are the columns that inAlarm reads.
export const labelColumns = (t, alerts) => [...new Set(alerts.filter(fires).flatMap((a) => labelsIn(t, a)))];

// inAlarm makes a function that gives the keys of a row for which an alert fires, however severe it is. All labels of the alert
// that are columns of the table must agree with the row. The row has the values of the columns in asked.
export function inAlarm(t, alerts, asked) {
  const named = t.time_series && currentRange().past ? [] : rowsNamed(t, alerts.filter(fires));
  return (row) => named.filter(({ names, values }) => values.has(joined(names.map((name) => row[asked.indexOf(name)]))))
    .flatMap(({ names }) => names.filter((name) => t.entity.includes(name)));
}

export const isBuiltIn = (a) => a.group === 'signalbox';

// bySeverity puts what is active before what is over. Of the active alerts, the user's own that fire come first, and then the
// built-in ones. Those may be why devices have no data, so they stand above such alerts. Within these groups, the severe are first.
export function bySeverity(answer) {
  const group = (a) => (!fires(a) ? 3 : a.state === 'no-data' ? 2 : isBuiltIn(a) ? 1 : 0);
  return answer.alerts.toSorted((a, b) => group(a) - group(b) || isBuiltIn(a) - isBuiltIn(b) || rank(a) - rank(b)).concat(answer.resolved);
}

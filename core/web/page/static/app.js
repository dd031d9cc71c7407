// The frame of the live page: which page an address means, when it is drawn anew, and the switches for time and colours.
import { alertHistoryPage } from './alerthistory.js';
import { alertRulesPage } from './alertrules.js';
import { alertsPage } from './alerts.js';
import { get, tablesIn } from './api.js';
import { consolePage } from './console.js';
import { h, morph } from './dom.js';
import { fleetPage } from './fleet.js';
import { inUTC, showUTC, time } from './format.js';
import { keyPage } from './key.js';
import { allTemplates, readTemplates } from './look.js';
import { overview } from './overview.js';
import { isDark, systemIsDark } from './parts.js';
import { pipelinePage } from './pipeline.js';
import { currentRange, keepRange, setDefaultRange } from './range.js';
import { tableList, tablePage } from './table.js';
import { showFilters } from './filterbar.js';
import { grant, loadRole } from './session.js';

const main = document.getElementById('main');
const connection = document.getElementById('connection');

// pages by the first word of the address: #/table/bus_now?by=passengers
const pages = { '': overview, page: overview, tables: tableList, table: tablePage, key: keyPage, alerts: alertsPage,
  'alerts/history': alertHistoryPage, 'alerts/rules': alertRulesPage, fleet: fleetPage, pipeline: pipelinePage, sql: consolePage };
const once = new Set(['sql']); // drawn when the address changes, not when the data does: a query may be dear

function decoded(part) {
  try { return decodeURIComponent(part); } catch { return part; } // typed by hand
}

function route() {
  const [path, options = ''] = location.hash.replace(/^#\/?/, '').split('?');
  const [page, ...rest] = path.split('/').map(decoded);
  return { page, rest: rest.join('/'), options: new URLSearchParams(options) };
}

const notFound = async () => h('div', { class: 'page wide' }, h('h1', null, 'Page not found'), h('p', null, h('a', { href: '#/' }, 'Back to overview')));

let drawn = ''; // the page that is shown, without its options
let answered = new Date(); // when the node gave the last page

// chooseDefaultRange suits the windows that a dashboard charts: daily totals need more than an hour.
function chooseDefaultRange(dashboard, tables) {
  const names = (dashboard?.charts ?? []).flatMap((c) => tablesIn(c.query?.toLowerCase() ?? ''))
    .map((name) => name.split('$')[0]);
  const charted = tables.filter((t) => t.window_seconds > 0 && names.includes(t.name.toLowerCase()));
  setDefaultRange(dashboard, charted.length > 0 ? charted : tables);
}

// Yesterday is still polled, because it moves at midnight.
const showsPast = (view) => currentRange().past && !currentRange().instants && view.querySelector('.range') !== null;

// followRole takes from a user with a scope the views of the whole cluster, and polls instead of listening.
function followRole() {
  if (!grant()) return listen();
  for (const name of ['fleet', 'pipeline', 'alerts/rules']) {
    delete pages[name];
    document.querySelector(`header nav a[href^="#/${name}"]`)?.remove();
  }
  return undefined;
}

async function draw(address) {
  const { page, rest, options } = route();
  const same = drawn === page + '/' + rest;
  const ended = currentRange().past;
  let next;
  try {
    await Promise.all([loadRole(), readTemplates()]);
    followRole();
    const dashboard = allTemplates().find((t) => page === 'page' && t.title === rest) ?? allTemplates()[0];
    const [tables] = await Promise.all([get('v1/tables?age=10'), showFilters(dashboard)]);
    chooseDefaultRange(dashboard, tables);
    next = await (pages[page + '/' + rest] ?? pages[page] ?? notFound)(rest, options);
    for (const a of next.querySelectorAll('a[href^="#/"]')) a.setAttribute('href', keepRange(a.getAttribute('href')));
    answered = new Date();
    if (showsPast(next)) say('Paused', 'warn', 'A past time range is not refreshed');
    else say('● ' + time(answered.toISOString()), '', 'Live: time of the last update');
  } catch (error) {
    if (!error.refused) say('no response since ' + time(answered.toISOString()), 'bad', error.message);
    if (same && !error.refused) return; // old numbers are better than none, and the line above says that they are old
    next = h('div', { class: 'page wide' }, h('h1', null, rest || 'Signalbox'), h('p', { class: 'card bad', role: 'alert' }, error.message));
  }
  if (address !== location.hash) return; // somebody has gone on
  main.removeAttribute('aria-busy');
  if (same && main.firstChild && !once.has(page)) morph(main.firstChild, next); else main.replaceChildren(next);
  if (!same) scrollTo(0, history.state?.y ?? 0);
  if (once.has(page)) main.querySelector('[data-focus]')?.focus({ preventScroll: true });
  drawn = page + '/' + rest;
  shown = address;
  frozen = once.has(page) || (ended && showsPast(main));
  document.title = (rest || page ? (rest || page) + ' · ' : '') + 'Signalbox';
}

function say(text, tone, title) {
  Object.assign(connection, { textContent: text, className: tone, title });
}

// showWhere marks the page in the list of pages.
function showWhere() {
  const { page } = route();
  for (const a of document.querySelectorAll('header nav a')) {
    const [path] = a.hash.split('?');
    a.setAttribute('href', keepRange(path));
    if (path === '#/' + ({ table: 'tables', page: '' }[page] ?? page)) a.setAttribute('aria-current', 'page'); else a.removeAttribute('aria-current');
  }
}

// Drawing follows the events of the node: at most every PACE ms, ALERT ms after an alert, and every IDLE ms when nothing happens.
const PACE = 2000;
const ALERT = 1000; // answers may be as old as that, because viewers share them
const IDLE = 10000;
const RETRY = 200; // while the page is being drawn
let last = 0; // when drawing began
let due = Infinity; // when it begins again
let busy = null; // the address that is being drawn
let shown = null; // the address that is shown
let frozen = false; // it is not polled
let timer = 0;

// soon draws after wait ms, or earlier when that was said before.
function soon(wait) {
  if (Date.now() + wait >= due) return;
  due = Date.now() + wait;
  clearTimeout(timer);
  timer = setTimeout(refresh, wait);
}

async function refresh() {
  const address = location.hash;
  due = Infinity;
  if (document.hidden || (frozen && address === shown)) return undefined;
  if (busy === address) return soon(RETRY);
  last = Date.now();
  busy = address;
  await draw(address);
  if (busy === address) busy = null;
  return soon(grant() ? PACE : IDLE);
}

let events = null;

// listen follows the node while somebody looks. A browser has six connections to a node without TLS, for all its tabs together.
function listen() {
  if (events || document.hidden) return;
  events = new EventSource('v1/events');
  events.addEventListener('change', () => soon(Math.max(0, last + PACE - Date.now())));
  events.addEventListener('alert', () => soon(ALERT));
}
document.addEventListener('visibilitychange', () => {
  events?.close();
  events = null;
  soon(0);
});
addEventListener('redraw', drawAgain); // somebody did something

// A press is answered at once, before the node has, by a line below the header. The way back leads to where one was.
addEventListener('hashchange', () => {
  main.setAttribute('aria-busy', 'true');
  showWhere();
  shown = null;
  soon(0);
});
history.scrollRestoration = 'manual';
addEventListener('scrollend', () => history.replaceState({ y: scrollY }, ''));

const zone = document.getElementById('zone');
const theme = document.getElementById('theme');

function showSwitches() {
  zone.replaceChildren(inUTC() ? 'UTC' : 'Local', inUTC() ? '' : h('span', null, '\u00a0time'));
  zone.title = inUTC() ? 'UTC: switch to local time' : 'Local time: switch to UTC';
  zone.setAttribute('aria-label', zone.title);
  document.documentElement.dataset.theme = localStorage.getItem('theme') ?? 'auto';
  theme.title = isDark() ? 'Light theme' : 'Dark theme';
  theme.setAttribute('aria-label', theme.title);
}

// drawAgain also draws what is drawn once.
function drawAgain() {
  showSwitches();
  shown = null;
  soon(0);
}

zone.onclick = () => {
  showUTC(!inUTC());
  drawAgain();
};
theme.onclick = () => {
  const next = isDark() ? 'light' : 'dark';
  localStorage.setItem('theme', next === (systemIsDark.matches ? 'dark' : 'light') ? 'auto' : next);
  drawAgain();
};

showSwitches();
showWhere();
soon(0);

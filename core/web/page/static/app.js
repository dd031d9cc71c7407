// The frame of the live page: which page an address means, when it is drawn anew, and the switches for time and colours.
import { alertHistoryPage } from './alerthistory.js';
import { alertRulesPage } from './alertrules.js';
import { alertsPage } from './alerts.js';
import { get, tablesIn } from './api.js';
import { listen, lossCount, noteDrawn, noteFailure, STALE_AFTER, stopListening } from './connection.js';
import { consolePage } from './console.js';
import { h, morph } from './dom.js';
import { fleetPage } from './fleet.js';
import { inUTC, showUTC, zoneName } from './format.js';
import { keyPage } from './key.js';
import { allTemplates, findTemplate, readTemplates } from './look.js';
import { overview } from './overview.js';
import { isDark, noteTables, systemIsDark } from './parts.js';
import { pipelinePage } from './pipeline.js';
import { checkRange, currentRange, keepRange, moveCalendar, setDefaultRange } from './range.js';
import { tableList, tablePage } from './table.js';
import { showFilters } from './filterbar.js';
import { grant, loadRole } from './session.js';

const main = document.getElementById('main');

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
let drawnFrom = 0; // when the drawing began that is shown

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
  if (!grant()) return listen(eventHandlers);
  for (const name of ['fleet', 'pipeline', 'alerts/rules']) {
    delete pages[name];
    document.querySelector(`header nav a[href^="#/${name}"]`)?.remove();
  }
  return undefined;
}

// load returns the content of the page that the address names.
async function load({ page, rest, options }) {
  await Promise.all([loadRole(), readTemplates()]);
  const dashboard = (page === 'page' && findTemplate(rest)) || allTemplates()[0];
  const [tables] = await Promise.all([get('v1/tables?age=10'), showFilters(dashboard)]);
  followRole();
  noteTables(tables);
  chooseDefaultRange(dashboard, tables);
  checkRange();

  const next = await (pages[page + '/' + rest] ?? pages[page] ?? notFound)(rest, options);
  for (const a of next.querySelectorAll('a[href^="#/"]')) a.setAttribute('href', keepRange(a.getAttribute('href')));
  return next;
}

const errorPage = (title, error) => h('div', { class: 'page wide' }, h('h1', null, title || 'Signalbox'),
  h('p', { class: 'card bad', role: 'alert' }, error.message), h('p', null, h('a', { href: '#/' }, 'Back to overview')));

// draw shows the page of an address. It reports whether the node has answered.
async function draw(address) {
  const where = route();
  const { page, rest } = where;
  const begun = Date.now();
  const losses = lossCount();
  const ended = currentRange().past;
  let failure;
  const next = await load(where).catch((error) => {
    failure = error.refused ? undefined : error;
    return errorPage(rest, error);
  });
  if (address !== location.hash || begun < drawnFrom) return true; // somebody has gone on, or a later drawing was faster

  const isAnswered = !failure && losses === lossCount();
  if (failure) noteFailure(failure);
  if (!isAnswered && address === shown) return false; // old numbers are better than none, and the banner says that they are old

  const same = drawn === page + '/' + rest;
  main.removeAttribute('aria-busy');
  main.dataset.address = isAnswered ? address : ''; // for tests, which wait until a page is complete
  if (same && main.firstChild && !once.has(page)) morph(main.firstChild, next); else main.replaceChildren(next);
  if (!same) scrollTo(0, history.state?.y ?? 0);
  if (once.has(page)) main.querySelector('[data-focus]')?.focus({ preventScroll: true });
  drawn = page + '/' + rest;
  drawnFrom = begun;
  shown = address;
  document.title = [(page === 'page' && findTemplate(rest)?.title) || rest || page, 'Signalbox'].filter((text) => text).join(' · ');

  frozen = isAnswered && (once.has(page) || (ended && showsPast(main)));
  const whyPaused = once.has(page) ? 'A query runs only when you ask' : showsPast(main) ? 'A past time range is not refreshed' : '';
  if (isAnswered) noteDrawn(begun, whyPaused);
  return isAnswered;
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
const IDLE = STALE_AFTER / 2;
const RETRY = 200; // while the page is being drawn
let last = 0; // when drawing began
let due = Infinity; // when it begins again
let busy = null; // the address that is being drawn
let shown = null; // the address that is shown
let frozen = false; // it is not polled
let forced = false; // it is drawn again even if it is frozen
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
  if (document.hidden || (frozen && address === shown && !forced)) return undefined;

  // A drawing that hangs does not hold up the next one for long. The first request of that one finds out whether the node answers.
  if (busy === address && (once.has(route().page) || Date.now() - last < STALE_AFTER)) return soon(RETRY);
  const begun = Date.now();
  last = begun;
  busy = address;
  forced = false;
  soon(STALE_AFTER);

  const isAnswered = await draw(address);
  if (last === begun) busy = null;
  return soon(Math.max(0, begun + (grant() || !isAnswered ? PACE : IDLE) - Date.now()));
}

const refreshSoon = () => soon(Math.max(0, last + PACE - Date.now()));
const eventHandlers = { change: refreshSoon, reload: refreshSoon, error: refreshSoon, alert: () => soon(ALERT) };

document.addEventListener('visibilitychange', () => {
  stopListening();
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
addEventListener('scrollend', () => history.replaceState({ ...history.state, y: scrollY }, ''));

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
  forced = true;
  soon(0);
}

zone.onclick = () => {
  const before = zoneName();
  showUTC(!inUTC());
  moveCalendar(before);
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

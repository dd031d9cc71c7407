// @ts-check
// Loading panels: queries within the time range, how often they are repeated, and how their errors are shown.
import { csvLink, get } from './api.js';
import { STALE_AFTER } from './connection.js';
import { h } from './dom.js';
import { card } from './parts.js';
import { rangeParams } from './range.js';
import { filtered } from './filter.js';
/** @import { Panel, Rows } from './types.js' */

const MAX_URL = 6000; // characters; proxies refuse more than 8 kB
const REST = 10; // a request is not repeated for this many times its duration
const MAX_TIMED = 500; // requests whose last duration is remembered
const SLOW = 2000; // ms from which the page does not wait for a query that it repeats

/**
 * @typedef {object} Entry
 * @property {Promise<any>} response
 * @property {number} expires It is Infinity while the query runs.
 * @property {AbortController} request
 * @property {Promise<any>} [standIn] The last response of a slow query. It is shown until the next one is there.
 */

/** @type {Map<string, Entry>} */
const cache = new Map();
addEventListener('redraw', () => cache.clear());

/** @type {Map<string, number>} By URL, in ms. */
const durations = new Map();

/** @type {(url: string, took: number) => number} The shorter of the last two durations: one stall is no slow query. */
function usualDuration(url, took) {
  const before = durations.get(url) ?? took;
  if (durations.size >= MAX_TIMED) durations.clear();
  durations.set(url, took);
  return Math.min(before, took);
}

const MAX_SHARED_AGE = 60000; // ms; the node shares no older answer between viewers
let edited = -Infinity;

/** Call it after the user has edited a row: shared answers may lack that edit. */
export function noteEdit() {
  edited = performance.now();
  dispatchEvent(new Event('redraw'));
}

// A chart that nobody waits for any more would occupy the node, and one of the browser's few connections.
addEventListener('hashchange', () => {
  for (const [url, entry] of cache) {
    if (entry.expires < Infinity || !url.includes('format=chart')) continue;
    entry.request.abort();
    cache.delete(url);
  }
});

/** @type {(url: string, signal: AbortSignal) => Promise<any>} Many values of a variable need a POST. */
function send(url, signal) {
  if (url.length <= MAX_URL) return get(url, { signal });
  const options = new URLSearchParams(url.split('?')[1]);
  const body = JSON.stringify({ query: options.get('q'), params: JSON.parse(options.get('params') ?? '{}') });
  for (const name of ['q', 'params', 'age']) options.delete(name);
  return get('v1/query?' + options, { signal, method: 'POST', headers: { 'Content-Type': 'application/json' }, body });
}

/**
 * Runs a query, unless it is running or ran recently. An expensive panel therefore refreshes less often. Its response has
 * the key asOf, with the time of the request and the time from which the panel must say that.
 * @param {Record<string, string> | string[][]} params
 * @param {(response: any) => number} [lifetime] How long a response is reused at least, in ms.
 */
export function throttled(params, lifetime = () => 0) {
  const options = new URLSearchParams(params);
  const begun = performance.now();
  if (begun - edited < MAX_SHARED_AGE) options.delete('age');
  const url = filtered('v1/query?' + options);
  for (const [key, entry] of cache) if (entry.expires + (entry.standIn ? STALE_AFTER : 0) <= begun) cache.delete(key);

  const last = cache.get(url);
  if (!last || last.expires <= begun) cache.set(url, run(url, lifetime, last?.standIn));
  const { standIn, response } = cache.get(url);
  return standIn ?? response;
}

/** @type {(url: string, lifetime: (response: any) => number, standIn?: Promise<any>) => Entry} */
function run(url, lifetime, standIn) {
  const begun = performance.now();
  const at = Date.now();
  const request = new AbortController();
  const entry = { response: send(url, request.signal), expires: Infinity, request, standIn };

  /** @param {number} least */
  const keep = (least) => {
    const took = usualDuration(url, performance.now() - begun);
    entry.expires = begun + Math.max(least, REST * took);
    entry.standIn = took > SLOW ? entry.response : undefined;
  };
  entry.response.then((response) => {
    response.asOf = { at, oldFrom: at + lifetime(response) + STALE_AFTER };
    keep(lifetime(response));
  }, (error) => {
    if (error.unanswered) Object.assign(entry, { expires: 0, standIn: undefined });
    else keep(0);
  });
  return entry;
}

const PARAMS_AND_QUOTED = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|--.*|\/\*[^]*?\*\/|(?<![\w:`]):(\w+)/g;

/** @type {(sql: string) => string[]} The names of its :name markers. */
export const paramsIn = (sql) => [...sql.matchAll(PARAMS_AND_QUOTED)].flatMap((m) => m[1] ?? []);

/** @type {(sql: string, rows: number) => string} */
export const firstRows = (sql, rows) => 'SELECT * FROM (' + sql.replace(/;\s*$/, '') + '\n) LIMIT ' + rows;

/** @type {(panel?: Panel) => Record<string, string>} Its time range and variables, for /v1/query. */
export const panelParams = (panel = {}) => ({ ...rangeParams(panel.range), ...ownParams(panel) });

/** @type {(panel: Panel) => Record<string, string>} */
const ownParams = ({ params, extend_last: extend }) =>
  ({ ...(params && { params }), ...(extend && { extend_last: 'true' }) });

/** @type {(sql: string, seconds?: number, panel?: Panel) => Promise<Rows>} The result may be that many seconds old. */
export const queryRange = (sql, seconds = 1, panel = {}) =>
  throttled({ q: sql, age: String(seconds), describe: 'true', ...panelParams(panel) }, () => (seconds - 1) * 1000);

/** @type {(sql: string, panel: Panel) => Promise<Rows>} Not shared with other viewers, so it has the user's edits. */
export const queryRangeNow = (sql, panel) => throttled({ q: sql, describe: 'true', ...panelParams(panel) });

/** @type {(panel: Panel) => boolean} Figures and variables ignore the time range unless they ask for it. */
export const takesRange = ({ range, query }) =>
  Boolean(range) || paramsIn(query).some((name) => ['from', 'to', 'interval'].includes(name));

/** @type {(panel: Panel, seconds?: number) => Promise<Rows>} Runs the query of a figure or a variable. */
export function queryCurrent(panel, seconds = 1) {
  if (takesRange(panel)) return queryRange(panel.query, seconds, panel);
  const params = { q: panel.query, age: String(seconds), describe: 'true', ...ownParams(panel) };
  return throttled(params, () => (seconds - 1) * 1000);
}

/** @type {(sql: string, panel?: Panel) => string} */
export const rangeCSV = (sql, panel) => csvLink(sql) + '&' + new URLSearchParams(panelParams(panel));

/** @type {(href: string, name: string) => Element} */
export const download = (href, name) => h('a', { class: 'button csv', href, download: name + '.csv' }, 'Download CSV');

/** @param {Error} error */
export const failure = (error) => h('p', { class: 'failure', role: 'alert' }, 'Query failed: ' + error.message);

/** @type {(title: string, content: Promise<any>) => Promise<any>} An error replaces only its own panel. */
export const panel = (title, content) => content.catch((error) => card(title, '', failure(error)));

/** @type {(el: HTMLElement, panel: Panel) => HTMLElement} Gives the element of a panel its width. */
export function sized(el, { width }) {
  if (!width) return el;
  el.classList.add('sized');
  el.style.setProperty('--twelfths', String(width));
  return el;
}

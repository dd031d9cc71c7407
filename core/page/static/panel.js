// @ts-check
// Loading panels: queries within the time range, how often they are repeated, and how their errors are shown.
import { csvLink, get } from './api.js';
import { h } from './dom.js';
import { card } from './parts.js';
import { rangeParams } from './range.js';
import { filtered } from './filter.js';
/** @import { Rows } from './types.js' */

const REST = 10; // a request is not repeated for this many times its duration

/** @type {Map<string, {response: Promise<any>, expires: number, request: AbortController}>} */
const cache = new Map();
addEventListener('redraw', () => cache.clear());

// A chart that nobody waits for any more would occupy the node, and one of the browser's few connections.
addEventListener('hashchange', () => {
  for (const [url, entry] of cache) {
    if (entry.expires < Infinity || !url.includes('format=chart')) continue;
    entry.request.abort();
    cache.delete(url);
  }
});

/**
 * Runs a query, unless it is running or ran recently. An expensive panel therefore refreshes less often.
 * @param {Record<string, string> | string[][]} params
 * @param {(response: any) => number} [lifetime] How long a response is reused at least, in ms.
 */
export function throttled(params, lifetime = () => 0) {
  const url = filtered('v1/query?' + new URLSearchParams(params));
  const begun = performance.now();
  for (const [key, entry] of cache) if (entry.expires <= begun) cache.delete(key);
  if (!cache.has(url)) {
    const request = new AbortController();
    const entry = { response: get(url, { signal: request.signal }), expires: Infinity, request };
    entry.response.then(lifetime, () => 0).then((least) => {
      entry.expires = begun + Math.max(least, REST * (performance.now() - begun));
    });
    cache.set(url, entry);
  }
  return cache.get(url).response;
}

/** @type {(sql: string, seconds?: number) => Promise<Rows>} The result may be that many seconds old. */
export const queryRange = (sql, seconds = 1) =>
  throttled({ q: sql, age: String(seconds), ...rangeParams() }, () => (seconds - 1) * 1000);

/** @type {(sql: string) => string} */
export const rangeCSV = (sql) => csvLink(sql) + '&' + new URLSearchParams(rangeParams());

/** @type {(href: string, name: string) => Element} */
export const download = (href, name) => h('a', { class: 'button csv', href, download: name + '.csv' }, 'Download CSV');

/** @param {Error} error */
export const failure = (error) => h('p', { class: 'failure', role: 'alert' }, 'Query failed: ' + error.message);

/** @type {(title: string, content: Promise<any>) => Promise<any>} An error replaces only its own panel. */
export const panel = (title, content) => content.catch((error) => card(title, '', failure(error)));

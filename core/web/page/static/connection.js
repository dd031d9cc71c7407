// @ts-check
// Whether what the page shows is current. This module owns the deadlines of requests, the event stream, and the age of
// the page.
//
// The page is live while it was drawn from answers of the last ten seconds. After that, it is dimmed under a banner,
// whatever the cause: the node may be down or hung, or a proxy may hold the traffic. A paused page is not refreshed,
// and says so.
import { ago, time } from './format.js';

export const STALE_AFTER = 10000; // ms
const DEADLINE = 8000; // ms, for a request that takes the node no time
const WORK_DEADLINE = 300000; // for a query or a preview, which the node ends sooner by default
const TAKES_WORK = /^v1\/(query|apply|receivers\/test)\b/;

// A browser opens six connections to a node without TLS. The event stream takes one, and one stays free for the quick requests,
// which would otherwise miss their deadline in the browser's queue. Charts leave one to the values of the page.
const MAX_WORK = 4; // requests at a time
const MAX_CHARTS = 3; // of those

const indicator = document.getElementById('connection');
const banner = document.getElementById('stale');

let pending = new AbortController(); // ends the requests under way
let losses = 0;
let current = Date.now(); // the page shows the state of this time, or a newer one
let isDrawn = false;
let paused = ''; // why the page is not refreshed
let trouble = ''; // the last error since the page was current

/** How often the connection has been lost. What was loaded while this number changed may lack parts. */
export const lossCount = () => losses;

/** @type {(reason: string) => Error} Gives up all requests, because they may wait on dead connections. */
function lose(reason) {
  losses++;
  trouble = reason;
  pending.abort();
  pending = new AbortController();
  stopListening();
  return unanswered(reason);
}

/** @type {(reason: string) => Error} Nobody knows whether the node has received such a request. */
const unanswered = (reason) => Object.assign(new Error(reason), { unanswered: true });

/** @typedef {{response: Response, text: string}} Answer */
/** @typedef {{isChart: boolean, start: () => void}} Work */

/** @type {Work[]} */ const waiting = [];
/** @type {Set<Work>} */ const running = new Set();

function startWork() {
  while (running.size < MAX_WORK) {
    const hasChartRoom = [...running].filter((work) => work.isChart).length < MAX_CHARTS;
    const next = waiting.find((work) => !work.isChart) ?? (hasChartRoom ? waiting[0] : undefined);
    if (!next) return;

    waiting.splice(waiting.indexOf(next), 1);
    running.add(next);
    next.start();
  }
}

/** @type {(path: string, options?: RequestInit) => Promise<Answer>} fetch, with a deadline. */
export async function request(path, options = {}) {
  const shared = pending.signal;
  if (!TAKES_WORK.test(path)) return send(path, options, shared, DEADLINE);

  const { promise: turn, resolve: start } = Promise.withResolvers();
  const work = { isChart: /[?&]format=chart\b/.test(path), start: () => start(null) };
  waiting.push(work);
  startWork();
  await turn;
  try {
    return await send(path, options, shared, WORK_DEADLINE);
  } finally {
    running.delete(work);
    startWork();
  }
}

/** @type {(path: string, options: RequestInit, shared: AbortSignal, patience: number) => Promise<Answer>} */
async function send(path, options, shared, patience) {
  const deadline = AbortSignal.timeout(patience);
  let response, text;
  try {
    response = await fetch(path, { ...options, signal: AbortSignal.any([shared, deadline, options.signal ?? deadline]) });
    text = await response.text();
  } catch (error) {
    if (options.signal?.aborted) throw error;
    if (shared.aborted) throw unanswered(trouble);
    throw lose(deadline.aborted ? 'The node does not answer' : 'The node is unreachable');
  }

  // A proxy may also answer 504 because one query is too slow for it. That is the failure of this query alone.
  const isCutOff = response.status === 502 || (response.status === 504 && patience === DEADLINE);
  if (isCutOff) throw lose(`The proxy cannot reach the node (HTTP status ${response.status})`);
  return { response, text };
}

/** @type {(asOf: number, whyPaused: string) => void} The page now shows answers to requests that began at asOf or later. */
export function noteDrawn(asOf, whyPaused) {
  current = asOf;
  isDrawn = true;
  paused = whyPaused;
  trouble = '';
  showAge();
}

/** @param {Error} error Why the page could not be refreshed. */
export function noteFailure(error) {
  trouble = error.message;
  paused = '';
  showAge();
}

function showAge() {
  const stamp = new Date(current).toISOString();
  const isStale = !paused && Date.now() - current > STALE_AFTER;
  document.body.classList.toggle('stale', isStale);

  const [text, tone, title] = paused ? ['Paused', 'warn', paused]
    : isStale || trouble ? ['No response since ' + time(stamp), 'bad', trouble]
      : ['● ' + time(stamp), '', 'Live: time of the last update'];
  Object.assign(indicator, { className: tone, title });
  if (indicator.textContent !== text) indicator.textContent = text;

  // The warning is written once, so that a screen reader does not repeat it. The age beside it is hidden from those.
  const values = isDrawn ? ` These values are from ${time(stamp)}` : '';
  const warning = isStale ? `Not live. ${trouble || 'Waiting for the node'}.${values}` : '';
  const [sentence, age] = banner.children;
  if (sentence.textContent !== warning) sentence.textContent = warning;
  age.textContent = isStale && isDrawn ? `(${ago(stamp)} ago)` : '';
}
setInterval(showAge, 500);

/** @type {?EventSource} */
let events = null;

/**
 * Follows the node while somebody looks. Call it with every refresh: a browser gives a stream up after an HTTP error.
 * @param {Record<string, () => void>} handlers By the name of the event.
 */
export function listen(handlers) {
  if (events?.readyState === EventSource.CLOSED) events = null;
  if (events || document.hidden) return;

  events = new EventSource('v1/events');
  for (const [name, handler] of Object.entries(handlers)) events.addEventListener(name, handler);
}

/** A browser has six connections to a node without TLS, for all its tabs together. */
export function stopListening() {
  events?.close();
  events = null;
}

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
const PROXY_FAILURES = [502, 504];

const indicator = document.getElementById('connection');
const banner = document.getElementById('stale');

let pending = new AbortController(); // ends the requests under way
let losses = 0;
let current = Date.now(); // the page shows the state of this time, or a newer one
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

/** @type {(path: string, options?: RequestInit) => Promise<{response: Response, text: string}>} fetch, with a deadline. */
export async function request(path, options = {}) {
  const shared = pending.signal;
  const deadline = AbortSignal.timeout(TAKES_WORK.test(path) ? WORK_DEADLINE : DEADLINE);
  let response, text;
  try {
    response = await fetch(path, { ...options, signal: AbortSignal.any([shared, deadline, options.signal ?? deadline]) });
    text = await response.text();
  } catch (error) {
    if (options.signal?.aborted) throw error;
    if (shared.aborted) throw unanswered(trouble);
    throw lose(deadline.aborted ? 'The node does not answer' : 'The node is unreachable');
  }

  if (PROXY_FAILURES.includes(response.status)) throw lose(`The proxy cannot reach the node (HTTP status ${response.status})`);
  return { response, text };
}

/** @type {(asOf: number, whyPaused: string) => void} The page now shows answers to requests that began at asOf or later. */
export function noteDrawn(asOf, whyPaused) {
  current = asOf;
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
  const warning = isStale ? `Not live. These values are from ${time(stamp)}. ${trouble || 'The node does not answer'}.` : '';
  const [sentence, age] = banner.children;
  if (sentence.textContent !== warning) sentence.textContent = warning;
  age.textContent = isStale ? ago(stamp) + ' ago' : '';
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

// @ts-check
// A node that has just started does not know its logins yet, and answers 503 until it does.

const RETRY_AFTER = 500; // ms
const DEADLINE = 10000; // ms for one attempt

/**
 * Like fetch, but repeats the request for as long as the node answers 503.
 * @param {string} path
 * @param {RequestInit} [options]
 * @param {() => void} [onWait] Called before each pause.
 * @returns {Promise<Response>}
 */
export async function fetchOnceStarted(path, options, onWait) {
  for (;;) {
    const response = await fetch(path, { ...options, signal: AbortSignal.timeout(DEADLINE) });
    if (response.status !== 503) return response;

    onWait?.();
    await new Promise((resolve) => setTimeout(resolve, RETRY_AFTER));
  }
}

// @ts-check
// Single sign-on. The provider sends the browser back to the login page, which hands the code to the node.

import { fetchOnceStarted } from './started.js';

const button = /** @type {HTMLButtonElement} */ (document.getElementById('sso'));
const message = /** @type {HTMLElement} */ (document.getElementById('sso-error'));

/**
 * @param {string} step
 * @param {object} [body]
 * @returns {Promise<{url?: string}>}
 */
async function post(step, body) {
  const response = await fetch('v1/login/oidc/' + step, { method: 'POST', body: JSON.stringify(body) });
  const answer = await response.json();
  if (!response.ok) throw new Error(answer.error);
  return answer;
}

/** @param {Error} error */
function show(error) {
  const unreachable = error instanceof TypeError || error instanceof SyntaxError; // no response, or not JSON
  message.textContent = unreachable ? 'The node is not responding. Try again in a moment.' : error.message;
}

async function start() {
  sessionStorage.setItem('view', location.hash.slice(1));
  location.assign((await post('start')).url);
}

/** @param {URLSearchParams} query */
async function finish(query) {
  const view = '#' + (sessionStorage.getItem('view') ?? ''); // only a fragment, so never another site
  history.replaceState(null, '', location.pathname + view);
  if (query.has('error')) {
    throw new Error('The identity provider refused the login: ' + query.get('error').replace(/\W.*/s, ''));
  }
  await post('finish', { state: query.get('state'), code: query.get('code') });
  location.replace('./' + view);
}

const query = new URLSearchParams(location.search);
if (query.has('state')) finish(query).catch(show);
button.onclick = () => start().catch(show);
fetchOnceStarted('v1/login').then((response) => response.json()).then((me) => { button.hidden = !me.sso; }, show);

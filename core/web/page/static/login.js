// The token is sent once. The browser then has a cookie that no script can read.

import { fetchOnceStarted } from './started.js';

document.documentElement.dataset.theme = localStorage.getItem('theme') ?? 'auto';
const form = document.querySelector('form');
const token = document.getElementById('token');
const said = document.getElementById('said');
const button = form.querySelector('button');

async function logIn() {
  const answer = await fetchOnceStarted('v1/login', { method: 'POST', body: JSON.stringify({ token: token.value.trim() }) },
    () => { said.textContent = 'Waiting for the node to start…'; });
  if (answer.ok) {
    location.replace('./' + location.hash); // to what was asked for
    return '';
  }
  return (await answer.json()).error;
}

form.onsubmit = async (event) => {
  event.preventDefault();
  button.disabled = true;
  said.textContent = await logIn().catch(() => 'The node is not responding. Try again in a moment.');
  button.disabled = false;
  token.select();
};
button.disabled = false; // who is quicker than this file would get no answer

// A link may bring the token, also into a tab that already shows this page. It is taken out of the address at once,
// because others may see that.
function followLink() {
  if (!location.hash.startsWith('#sbx_')) return;
  token.value = location.hash.slice(1);
  history.replaceState(null, '', location.pathname);
  form.requestSubmit();
}
addEventListener('hashchange', followLink);
followLink();

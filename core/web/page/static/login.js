// The token is sent once. The browser then has a cookie that no script can read.

document.documentElement.dataset.theme = localStorage.getItem('theme') ?? 'auto';
const form = document.querySelector('form');
const token = document.getElementById('token');
const said = document.getElementById('said');
const button = form.querySelector('button');

// A link may bring the token. It is taken out of the address, which others may see.
if (location.hash.startsWith('#sbx_')) {
  token.value = location.hash.slice(1);
  history.replaceState(null, '', location.pathname);
}

async function logIn() {
  const answer = await fetch('v1/login', { method: 'POST', body: JSON.stringify({ token: token.value.trim() }) });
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

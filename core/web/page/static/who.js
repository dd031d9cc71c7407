// Who is logged in, with the way out.

import { get } from './api.js';
import { fetchOnceStarted } from './started.js';

const RENEW_EVERY = 3600000; // ms

// If this fails, the page itself says that the node is unreachable.
const me = await fetchOnceStarted('v1/login').then((response) => response.json()).catch(() => ({}));
if (me.name && !me.open) {
  const out = document.createElement('button');
  out.type = 'button';
  out.textContent = 'Log out';
  out.title = me.name + ' has the role ' + me.role;
  out.onclick = async () => {
    await get('v1/logout', { method: 'POST' });
    location.replace('login.html');
  };
  document.querySelector('.switches').append(out);
  const renew = () => get('v1/login/renew', { method: 'POST' }).catch(() => {}); // there are two weeks to try again
  renew();
  setInterval(renew, RENEW_EVERY);
}

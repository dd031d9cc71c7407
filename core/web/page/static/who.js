// @ts-check
// Who is logged in, with the way out.
import { get } from './api.js';
import { h, showMessage } from './dom.js';

const RENEW_EVERY = 3600000; // ms

async function logOut() {
  try {
    await get('v1/logout', { method: 'POST' });
    location.replace('login.html');
  } catch (error) {
    showMessage('You are still signed in', error.message + '. Try again before you leave this device.', 'bad');
  }
}

/** @param {{name: string, role: string}} me */
export function showUser(me) {
  const title = me.name + ' has the role ' + me.role;
  document.querySelector('.switches').append(h('span', { id: 'user' }, me.name),
    h('button', { type: 'button', title, onclick: logOut }, 'Log out'));

  const renew = () => get('v1/login/renew', { method: 'POST' }).catch(() => {}); // there are two weeks to try again
  renew();
  setInterval(renew, RENEW_EVERY);
}

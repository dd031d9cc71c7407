// @ts-check
// Alert rules and the receivers of their notifications.
import { alertTabs } from './alertfilters.js';
import { get, post } from './api.js';
import { h, showMessage } from './dom.js';
import { time } from './format.js';
import { panel } from './panel.js';
import { card, grid } from './parts.js';
import { may } from './session.js';
import { rulesCard } from './try.js';

/** @type {(name: string) => Element} The outcome is a message of its own, so that the list only has the receiver's state. */
function testButton(name) {
  const onclick = () => post('v1/receivers/test', { name }).then(
    (result) => showMessage('Test notification to ' + name, 'Sent. The answer was: ' + (result.answer ?? result.done)),
    (error) => showMessage('Test notification to ' + name, error.message, 'bad'));
  return h('button', { type: 'button', 'aria-label': 'Test ' + name, onclick }, 'Test');
}

export async function alertRulesPage() {
  return h('div', { class: 'page wide' }, h('div', { class: 'heading' }, alertTabs('#/alerts/rules')),
    await Promise.all([panel('Rules', rulesCard()), panel('Receivers', receiversCard())]));
}

async function receiversCard() {
  /** @type {Record<string, any>[]} */
  const receivers = await get('v1/receivers');
  if (receivers.length === 0) {
    return card('Receivers', '',
      h('p', { class: 'empty' }, 'No receivers. To send notifications, see docs/alerts.md.'));
  }
  const columns = ['name', 'destination', 'matchers', 'sent', 'last sent', 'state', ...(may('operate') ? [''] : [])]
    .map((name) => ({ name, type: name === 'sent' ? 'bigint' : undefined }));
  return card('Receivers', '', grid('receivers', 'Receivers', columns, receivers.map((r) => {
    const queue = r.waiting ? r.waiting + ' queued' : 'up to date';
    const state = r.error || (r.quiet ? 'quiet hours' : queue);
    return [r.name, r.to, r.match || 'all', r.sent, time(r.last_sent),
      h('span', { class: r.error ? 'bad words' : 'soft' }, state), testButton(r.name)];
  })));
}

// @ts-check
// Alert rules and the receivers of their notifications.
import { press } from './actions.js';
import { alertTabs } from './alertfilters.js';
import { get } from './api.js';
import { h } from './dom.js';
import { time } from './format.js';
import { panel } from './panel.js';
import { card, grid } from './parts.js';
import { rulesCard } from './try.js';

/** @type {Map<string, string>} By receiver. */
const testResults = new Map();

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
  const columns = ['name', 'destination', 'matchers', 'sent', 'last sent', 'state', '']
    .map((name) => ({ name, type: name === 'sent' ? 'bigint' : undefined }));
  return card('Receivers', '', grid('receivers', 'Receivers', columns, receivers.map((r) => {
    const queue = r.waiting ? r.waiting + ' queued' : 'up to date';
    const state = testResults.get(r.name) ?? (r.error || (r.quiet ? 'quiet hours' : queue));
    const test = press('Test', 'v1/receivers/test', { name: r.name }, (result) => {
      testResults.set(r.name, result.answer ?? result.done);
      dispatchEvent(new Event('redraw'));
    });
    return [r.name, r.to, r.match || 'all', r.sent, time(r.last_sent),
      h('span', { class: r.error ? 'bad' : 'soft' }, state), test];
  })));
}

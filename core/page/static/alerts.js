// All alerts: what is active, what was over last, what is silenced, and who gets messages.
import { get } from './api.js';
import { press } from './actions.js';
import { h } from './dom.js';
import { bothTimes, number, time } from './format.js';
import { alertGrid, bySeverity, card, choices, fires, grid, withOption } from './parts.js';
import { rulesCard } from './try.js';

const STEP = 100; // alerts that are shown, and how many more each time
const said = new Map(); // what a receiver answered to a test, by its name

export async function alertsPage(_, options) {
  const [answer, receivers, written] = await Promise.all([get('/v1/alerts?age=1'), get('/v1/receivers').catch(() => []), rulesCard()]); // while nobody leads, nobody knows the receivers
  const all = bySeverity(answer);
  const rules = Map.groupBy(all, (a) => a.rule);
  const list = rules.get(options.get('rule')) ?? all;
  const limit = Number(options.get('rows')) || STEP;
  const firing = answer.alerts.filter(fires).length;
  return h('div', { class: 'page wide' }, h('h1', null, 'Alerts'), card('Active and recent', firing + ' now, ' + (answer.alerts.length - firing) + ' pending, ' + answer.resolved.length + ' over',
    rules.size > 1 ? choices('Rule', [['All', withOption('#/alerts', options, 'rule'), list === all],
      ...[...rules].map(([rule, some]) => [rule + ' ' + some.length, withOption('#/alerts', options, 'rule', rule), some === list])]) : null,
    list.length > 0 ? alertGrid(list.slice(0, limit), { long: true }) : h('p', { class: 'empty' }, 'No active alerts. Define rules in YAML and load them with signalbox apply.'),
    list.length > limit ? h('a', { class: 'button more', href: withOption('#/alerts', options, 'rows', limit + STEP) }, 'Show more of ' + number(list.length)) : null),
  answer.silences.length > 0 ? card('Silences', '', silences(answer.silences)) : null,
  written,
  card('Receivers', '', receivers.length > 0 ? receiverGrid(receivers) : h('p', { class: 'empty' }, 'No receivers. To send notifications, see docs/alerts.md.')));
}

function silences(list) {
  return grid('silences', 'Silences', ['alerts', 'until', 'by', 'why', ''].map((name) => ({ name })), list.map((s) =>
    [s.match, h('span', { title: bothTimes(s.until) }, time(s.until)), s.by, s.why ?? '', press('Expire', '/v1/alerts', { do: 'unsilence', silence: s.id }, () => {})]));
}

function receiverGrid(receivers) {
  const columns = [{ name: 'name' }, { name: 'by' }, { name: 'alerts' }, { name: 'messages', type: 'bigint' }, { name: 'last' }, { name: 'state' }, { name: '' }];
  return grid('receivers', 'Receivers', columns, receivers.map((r) => [r.name, r.to, r.match || 'all', number(r.sent), time(r.last_sent),
    h('span', { class: r.error ? 'bad' : 'soft' }, said.get(r.name) ?? (r.error || (r.quiet ? 'quiet hours' : r.waiting ? r.waiting + ' to send' : 'up to date'))),
    press('Test', '/v1/receivers/test', { name: r.name }, (answer) => { said.set(r.name, answer.answer ?? answer.done); dispatchEvent(new Event('redraw')); })]));
}

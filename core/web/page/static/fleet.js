// @ts-check
// The fleet: all agents, and the diagnosis of one. The node sorts and filters, so only the visible rows are loaded.
import { csvLink, fleetAge, queryAged, quoteText } from './api.js';
import { h } from './dom.js';
import { ago, bothTimes, bytes, label, number, plural, time } from './format.js';
import { agentLink, card, choices, grid, withOption } from './parts.js';

const STEP = 50; // agents that are shown, and how many more each time
const FROM = ' FROM `agents$status`';
const NEEDS_ATTENTION = "(CASE state WHEN 'retired' THEN false"
  + " WHEN 'parked' THEN waiting > 0 OR coalesce(config_error, rules_error) IS NOT NULL"
  + ' ELSE reason IS NOT NULL OR coalesce(decode_errors, 0) > 0 END)';
const OUTDATED = "(state <> 'retired' AND (config <> config_desired OR rules <> rules_desired))";

const tones = { live: 'good', backlog: 'warn', offline: 'bad', parked: 'calm', revoked: 'bad', retired: 'calm' };
const filters = new Map([['', 'true'], ['problems', NEEDS_ATTENTION], ['outdated', OUTDATED]]);
for (const state of Object.keys(tones)) filters.set(state, 'state = ' + quoteText(state));

/** @param {string} stamp */
const since = (stamp) => h('span', { title: bothTimes(stamp) }, ago(stamp) + ' ago');
/** @type {(effective: string, desired: string | null) => Node | string} */
const rollout = (effective, desired) => (desired && desired !== effective
  ? h('span', { class: 'warn' }, effective + ' → ' + desired) : effective);

/** @typedef {Record<string, any>} Agent A row of agents$status. */

/**
 * @typedef {object} Field A column of agents$status.
 * @property {string} name
 * @property {string} [head]
 * @property {boolean} [numeric]
 * @property {(value: any, agent: Agent) => Node | string} [show] Not called for NULL.
 */

/** @type {(connected: boolean, a: Agent) => Node | string} Only a connected agent can say. */
function brokerState(connected, a) {
  if (!['live', 'backlog'].includes(a.state)) return 'unknown';
  return connected ? 'up' : h('span', { class: 'bad' }, 'down');
}

/** @type {Field[]} */
const fields = [
  { name: 'agent', show: (v) => h('a', { href: agentLink(v) }, v) },
  { name: 'state', show: (v, a) => h('span', { class: 'badge ' + (v === 'live' && a.reason ? 'warn' : tones[v]) }, v) },
  { name: 'reason', show: (v) => h('span', { class: 'words', title: v }, v) },
  { name: 'last_message', show: since },
  { name: 'waiting', head: 'Backlog', numeric: true },
  { name: 'spool_percent', head: 'Spool', numeric: true, show: (v) => v + ' %' },
  { name: 'broker_connected', head: 'Broker', show: brokerState },
  { name: 'decode_errors', head: 'Bad messages and values', numeric: true },
  { name: 'clock_offset_seconds', head: 'Clock offset', numeric: true, show: (v) => number(v) + ' s' },
  { name: 'month_bytes_sent', head: 'Sent this month', numeric: true, show: bytes },
  { name: 'config', head: 'Configuration', show: (v, a) => rollout(v, a.config_desired) },
  { name: 'version', head: 'Version' },
];
/** @type {Field[]} */
const details = [
  { name: 'rules', head: 'On-board rules', show: (v, a) => rollout(v, a.rules_desired) },
  { name: 'month_bytes_received', head: 'Received this month', show: bytes },
  { name: 'seen', head: 'Last contact', show: time },
  { name: 'certificate_expires', show: time },
  { name: 'estimated_times', numeric: true },
];
const errors = { broker_error: 'Broker', config_error: 'Configuration', rules_error: 'On-board rules', decode_error: 'Decoding' };

/** @param {Field} f */
const headOf = (f) => f.head ?? label(f.name);

/** @type {(f: Field, agent: Agent) => Node | string} */
function cell(f, agent) {
  const v = agent[f.name];
  if (v === null) return '';
  return f.show?.(v, agent) ?? (f.numeric ? number(v) : v);
}

let age = 1; // see fleetAge

/** @type {(sql: string) => Promise<Agent[]>} */
async function agents(sql) {
  const { columns, rows } = await queryAged(sql, age);
  return rows.map((row) => Object.fromEntries(columns.map((c, i) => [c.name, row[i]])))
    .map((a) => (a.decode_errors > 0 && !a.reason ? { ...a, reason: 'cannot decode: ' + a.decode_error } : a));
}

/** @type {(name: string | undefined, options: URLSearchParams) => Promise<Element>} */
export const fleetPage = (name, options) => (name ? agentPage(name) : listPage(options));

const noAgents = () => ['No agent has connected yet. Start one beside your broker with ', h('code', null, 'signalbox-edge'),
  '. For a cluster with TLS, first run ', h('code', null, 'signalbox agents invite NAME'), '.'];

/** @param {URLSearchParams} options */
async function listPage(options) {
  const link = (name, v) => withOption('#/fleet', options, name, v);
  const filter = filters.has(options.get('show')) ? options.get('show') : '';
  const sort = options.get('sort') ?? '';
  const by = fields.find((f) => f.name === sort.replace(/^-/, ''));
  const descending = sort.startsWith('-');
  const limit = Math.max(STEP, parseInt(options.get('rows'), 10) || 0);
  const found = FROM + " WHERE instr(lower(concat_ws(' ', agent, reason, version, config, config_desired)), lower("
    + quoteText(options.get('q') ?? '') + ')) > 0';
  const order = by ? by.name + (descending ? ' DESC' : '') + ' NULLS LAST' : NEEDS_ATTENTION + ' DESC';
  const sql = 'SELECT *' + found + ' AND ' + filters.get(filter) + ' ORDER BY ' + order + ', agent';
  const counters = [...filters.values()].map((condition) => 'count_if(' + condition + ')');
  const [list, { rows: [counts] }] = await Promise.all([agents(sql + ' LIMIT ' + limit),
    queryAged('SELECT ' + counters.join(', ') + found, age)]);
  age = Math.max(age, fleetAge(counts[0]));

  const names = [...filters.keys()];
  const total = counts[names.indexOf(filter)];
  const columns = fields.map((f) => ({
    name: 'fleet.' + f.name, head: headOf(f), part: f.name, type: f.numeric ? 'bigint' : undefined,
    sort: link('sort', ((f === by ? !descending : f.numeric) ? '-' : '') + f.name),
    sorted: f === by ? (descending ? 'descending' : 'ascending') : undefined,
  }));
  const rows = list.map((a) => fields.map((f) => h('span', { 'data-label': headOf(f) }, cell(f, a))));
  const search = (event) => {
    event.preventDefault();
    location.hash = link('q', event.target.elements.q.value.trim());
  };
  return h('div', { class: 'page wide fleet' }, h('h1', null, 'Fleet'), card(plural(total, 'agent'), '',
    h('form', { class: 'tools', role: 'search', onsubmit: search },
      h('input', { type: 'search', name: 'q', placeholder: 'Name, reason or version', 'aria-label': 'Search agents', value: options.get('q') ?? '' }),
      h('button', null, 'Search'), h('a', { class: 'button', href: csvLink(sql), download: 'agents.csv' }, 'CSV')),
    choices('Filter', names.map((name, i) => [label(name || 'all') + ' ' + number(counts[i]), link('show', name), name === filter])
      .filter(([, , chosen], i) => chosen || counts[i] > 0)),
    list.length > 0 ? grid('fleet', 'Agents', columns, rows) : h('p', { class: 'empty' }, options.get('q') || filter ? 'No agents found.' : noAgents()),
    total > limit ? h('a', { class: 'button more', href: link('rows', limit + STEP) }, 'Show more of ' + number(total)) : null));
}

/** @param {string} name */
async function agentPage(name) {
  const [a] = await agents('SELECT *' + FROM + ' WHERE agent = ' + quoteText(name));
  const page = (...content) => h('div', { class: 'page wide fleet' },
    h('h1', { class: 'key' }, name, h('a', { class: 'other', href: '#/fleet' }, 'All agents')), content);
  if (!a) return page(card('Not found', '', h('p', { class: 'empty' }, 'No agent with this name has connected.')));
  const [, state, , ...others] = fields;
  const problems = Object.keys(errors).filter((key) => a[key]).map((key) => h('li', { class: 'warn' }, errors[key] + ': ' + a[key]));
  return page(
    card(cell(state, a), a.reason, h('dl', { id: 'agent' }, [...others, ...details].map((f) =>
      h('div', null, h('dt', null, headOf(f)), h('dd', null, cell(f, a) || '–'))))),
    problems.length > 0 ? card('Errors', '', h('ul', { class: 'problems', id: 'errors' }, problems)) : null);
}

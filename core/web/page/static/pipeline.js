// The pipeline: its graph, and the health of nodes, agents, sinks, and how far each stream is complete.
import { get, query, quoteName } from './api.js';
import { h } from './dom.js';
import { ago, bothTimes, bytes, number, plural, time } from './format.js';
import { graphCard } from './graph.js';
import { gapsCard, jobsCard } from './jobs.js';
import { card, grid, tableLink } from './parts.js';
import { notices } from './conditions.js';
import { problemList, problems } from './health.js';
import { requireStatus } from './session.js';

const count = (name) => ({ name, type: 'bigint' });
const names = (...list) => list.map((name) => ({ name }));

const MAX_EXAMPLES = 8;
const MAX_AGENTS = 20;

export async function pipelinePage(_, options) {
  const [s, tables, { jobs }] = await Promise.all([requireStatus(), get('v1/tables?age=1'), get('v1/jobs')]);
  const streams = s.tables.filter((t) => t.kind === 'stream').map((t) => t.name);
  const [rejected, late] = await Promise.all([examples(['$rejected']), examples(streams.map((name) => name + '$late'))]);
  const role = (n) => (n.reachable === false ? 'unreachable' : n.role);
  return h('div', { class: 'page wide' }, h('h1', null, 'Pipeline'), h('div', null, notices(s)),
    h('section', { class: 'card' + (problems(s).length > 0 ? '' : ' strip') }, h('h2', null, 'Problems'),
      problemList(s)),
    jobsCard(jobs), graphCard(s, tables, jobs, options), gapsCard(s.sink_gaps),
    agentCard(s.agents),
    card('Streams', 'completeness', grid('streams', 'Streams', names('stream', 'complete up to', 'agents', 'waiting for'),
      s.streams.map((x) => [x.stream, time(x.low_water), x.agents_complete + ' of ' + x.agents_expected, x.missing || '–']))),
    card('History', 'on node ' + s.node, (s.history ?? []).length === 0 ? h('p', { class: 'empty' }, 'None yet.')
      : grid('history', 'History',
        [...names('stream', 'oldest reading', 'received since'), count('readings'),
          ...names('size', 'received per day')],
        s.history.map((x) => [h('a', { href: tableLink(x.stream) }, x.stream), time(x.oldest_reading), time(x.since),
          x.readings, bytes(x.bytes), x.bytes_a_day ? bytes(x.bytes_a_day) : '–']))),
    card('Nodes', 'log index ' + number(s.index), grid('nodes', 'Nodes', [...names('node', 'role', 'address', 'free disk', 'disk full at', 'largest usage', 'certificate expires')],
      s.nodes.map((n) => [n.id, role(n), n.address, n.disk ? bytes(n.disk.free) + ' of ' + bytes(n.disk.size) : '–', n.disk?.full ? time(n.disk.full) : 'not forecast',
        (n.disk?.uses ?? []).slice(0, 2).map((u) => u.what + ' ' + bytes(u.bytes)).join(', ') || '–', time(n.certificate_ends)])),
      s.backup?.to ? h('p', { class: s.backup.error ? 'warn' : 'empty', id: 'backup' }, s.backup.error ? 'The backup to ' + s.backup.to + ' failed: ' + s.backup.error
        : s.backup.last ? 'Last backup: ' + time(s.backup.last) + ', ' + bytes(s.backup.bytes) + ', in ' + s.backup.to + '.' : 'The first backup to ' + s.backup.to + ' is pending.')
        : h('p', { class: 'empty' }, 'Backups are disabled: set backup.to in core.yaml.')),
    card('Sinks', '', grid('sinks', 'Sinks', [...names('sink', 'written by'),
      count('rows and alerts written by this node'), count('lag in log entries'), ...names('error')],
      s.sinks.map((k) => [k.name, k.scope, k.rows, k.lag, k.error || '–'])),
      h('p', { class: 'empty' }, 'Outbox size: ' + bytes(s.outbox.bytes) + '.')),
    exampleCard('rejected', 'Rejected readings', rejected, 'No rejected readings.'),
    exampleCard('late', 'Late rows', late, 'No late rows.'));
}

// agentCard lists agents, those that are not live first.
function agentCard(agents) {
  const list = agents.toSorted((a, b) => (a.state === 'live') - (b.state === 'live')).slice(0, MAX_AGENTS);
  const since = (stamp) => (stamp ? h('span', { title: bothTimes(stamp) }, ago(stamp)) : '–');
  return card('Agents', '', agents.length === 0 ? h('p', { class: 'empty' }, 'No agent has connected yet.')
    : grid('agents', 'Agents', [...names('agent', 'state', 'lag', 'last seen'), count('backlog'), count('readings'), count('rejected')],
      list.map((a) => [a.id, a.state === 'live' ? a.state : h('span', { class: 'warn' }, a.state), since(a.low_water), since(a.last_seen), a.waiting, a.applied, a.rejected])),
  agents.length > list.length ? h('a', { class: 'button more', href: tableLink('agents$status') }, 'All ' + plural(agents.length, 'agent')) : null);
}

// examples are the newest rows of tables that say what was refused and why.
async function examples(tables) {
  if (tables.length === 0) return [];
  const columns = 'received_at, stream, reason, detail, agent, `row`';
  const { rows } = await query('SELECT * FROM (' + tables.map((name) => 'SELECT ' + columns + ' FROM ' + quoteName(name)).join(' UNION ALL ') + ') ORDER BY received_at DESC LIMIT ' + MAX_EXAMPLES);
  return rows;
}

function exampleCard(id, title, rows, none) {
  const columns = [{ name: 'received', type: 'timestamp' }, ...names('stream', 'reason', 'detail', 'agent', 'reading')];
  return card(title, rows.length > 0 ? 'newest examples' : '', rows.length > 0 ? grid(id, title, columns, rows) : h('p', { class: 'empty' }, none));
}

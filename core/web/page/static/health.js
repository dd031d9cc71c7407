// What is late or missing, in sentences: from the status that every node gives.
import { h } from './dom.js';
import { bytes, number, plural, time } from './format.js';

// BEHIND is how many log entries a sink may lack before the page says so: less is what is on its way.
export const BEHIND = 1000;

// LOW is the share of the disk that should be free.
const LOW = 0.1;

const MAX_NAMED = 3; // agents in a sentence

const SOON = 14 * 86400000; // ms: what ends within it is said

// problems lists [tone, text].
export function problems(s) {
  const out = [];
  const say = (tone, ...text) => out.push([tone, text.join('')]);
  if (s.fault) say('bad', 'Node ', s.node, ' has halted: ', s.fault);
  if (s.backup?.error) say('warn', 'The last backup failed: ', s.backup.error);
  for (const q of s.suspended || []) say('bad', 'The ', q.kind, ' ', q.name, ' has been suspended since ', time(q.since), ': ', q.why, '. Change it and apply it again.');
  for (const n of s.nodes) {
    if (n.reachable === false) say('bad', 'Node ', n.id, ' is unreachable from ', s.node, '.');
    else if (!n.ready) say('warn', 'Node ', n.id, ' is not ready: ', n.problem);
    else if (n.problem) say('warn', 'Node ', n.id, ' lacks data: ', n.problem);
    if (n.disk && n.disk.free < LOW * n.disk.size) say('warn', 'The disk of node ', n.id, ' has only ', bytes(n.disk.free), ' left.');
    if (n.disk?.full && new Date(n.disk.full) - Date.now() < SOON) say('warn', 'The disk of node ', n.id, ' will be full at ', time(n.disk.full), '.');
    if (n.certificate_ends && new Date(n.certificate_ends) - Date.now() < SOON) say('warn', 'The certificate of node ', n.id, ' expires at ', time(n.certificate_ends), '.');
    if (n.clock) say('warn', 'The clock of node ', n.id, ' is ', n.clock, ' compared with the other nodes.');
  }
  const agents = (which, one, more, each) => {
    const some = s.agents.filter(which);
    if (some.length > 0) say('warn', some.length === 1 ? 'Agent ' + one : some.length + ' agents ' + more, ': ', some.slice(0, MAX_NAMED).map((a) => a.id + ' ' + each(a)).join(', '), some.length > MAX_NAMED ? ' and others.' : '.');
  };
  agents((a) => a.state === 'offline', 'is offline', 'are offline', (a) => 'since ' + time(a.last_seen));
  agents((a) => a.state === 'revoked', 'is revoked', 'are revoked', () => '(invite or retire it)');
  agents((a) => a.no_source_since, 'cannot reach its broker or another source', 'cannot reach their brokers or other sources', (a) => 'since ' + time(a.no_source_since));
  agents((a) => a.state === 'backlog', 'is catching up', 'are catching up', (a) => 'has a backlog of ' + plural(a.waiting, 'reading'));
  agents((a) => a.dropped, 'dropped readings (spool policy)', 'dropped readings (spool policy)', (a) => number(a.dropped));
  for (const x of s.streams) if (x.missing) say('warn', 'Results of stream ', x.stream, ' are incomplete: waiting for ', x.missing, '.');
  for (const k of s.sinks) {
    if (k.error) say('warn', 'Sink ', k.name, ' is failing, ', number(k.lag), ' log entries behind: ', k.error);
    else if (k.lag > BEHIND) say('warn', 'Sink ', k.name, ' is catching up, ', number(k.lag), ' log entries behind.');
  }
  const reasons = Object.entries(s.rejected).filter(([reason]) => reason !== 'cleared'); // so people delete what a broker kept
  if (reasons.length > 0) {
    const total = reasons.reduce((sum, [, n]) => sum + n, 0);
    const counts = reasons.map(([reason, n]) => `${number(n)} with reason "${reason}"`).join(', ');
    say('warn', plural(total, 'reading'), ' rejected so far: ', counts, '. For details, query the table $rejected.');
  }
  if (s.readings.late) say('calm', plural(s.readings.late, 'row'), ' arrived after the window had closed.');
  return out;
}

export function problemList(s) {
  const list = problems(s);
  if (list.length > 0) return h('ul', { class: 'problems', id: 'problems' }, list.map(([tone, text]) => h('li', { class: tone }, text)));
  const live = s.agents.filter((a) => a.state === 'live').length;
  const parked = s.agents.filter((a) => a.state === 'parked').length;
  if (parked > 0) return h('p', { class: 'empty', id: 'problems' }, 'None. Agents: ' + number(live) + ' live, ' + number(parked) + ' parked.');
  return h('p', { class: 'empty', id: 'problems' }, live === 0 ? 'No agent has connected yet.' + (s.notices?.length > 0 ? '' : ' Start one with signalbox-edge.')
    : 'None. ' + plural(live, 'agent') + (live === 1 ? ' is' : ' are') + ' live and every reading was accepted.');
}

// @ts-check
// Work in the background: jobs that recompute tables, and gaps of sinks that are being filled.
import { h } from './dom.js';
import { plural, time } from './format.js';
import { card, grid } from './parts.js';
/** @import { Gap, Job } from './types.js' */

/** @param {string[]} list */
const names = (...list) => list.map((name) => ({ name }));

/** @type {(list?: string[], tone?: string) => Element} */
const words = (list = [], tone = '') => h('span', { class: 'words ' + tone }, list.join(', ') || '–');

/** @type {(title: string, text: string) => Element} */
const none = (title, text) =>
  h('section', { class: 'card strip' }, h('h2', null, title), h('p', { class: 'empty' }, text));

/** @param {Job[]} jobs */
export function jobsCard(jobs) {
  if (jobs.length === 0) return none('Jobs', 'No backfill, import, refresh or repair is running.');
  return card('Jobs', 'a job can make several passes over history', grid('jobs', 'Jobs', names('job', 'cause', 'tables', 'phase', 'progress of this pass', 'node', 'began'),
    jobs.map((j) => [j.id, j.cause, words(j.tables), j.phase,
      j.total > 0 ? h('span', { class: 'bar', style: `--share: ${j.percent}%` },
        j.percent + ' % of ' + plural(j.total, 'reading')) : '–',
      j.node, time(j.began)])));
}

/** @param {Gap[]} gaps */
export function gapsCard(gaps = []) {
  if (gaps.length === 0) return none('Sink gaps', 'None.');
  const columns = [...names('sink', 'cause', 'from', 'to', 'to be resent'), { name: 'rows resent', type: 'bigint' },
    ...names('cannot be resent', 'error')];
  return card('Sink gaps', 'rows that a sink has missed', grid('gaps', 'Sink gaps', columns, gaps.map((g) =>
    [g.sink, g.cause, time(g.from), time(g.to), words(g.resending), g.resent_rows, words(g.lost, g.lost && 'bad'),
      g.error ?? '–'])));
}

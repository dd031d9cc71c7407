// @ts-check
// The conditions of the cluster: a red box for problems, and a small count for advice.
import { h } from './dom.js';
import { plural, time } from './format.js';

/**
 * @typedef {{code: string, class: string, subject: string, since?: string, message: string, remedy: string}} Condition
 */

/** @param {Condition} c */
function entry(c) {
  const remedy = c.class === 'advice' ? '' : c.remedy.replaceAll('`', '') + ' ';
  return h('li', null, c.message, h('div', { class: 'soft' }, c.since ? 'Since ' + time(c.since) + '. ' : '', remedy,
    h('a', { href: 'troubleshooting#' + c.code }, c.code)));
}

/** @param {{conditions?: Condition[]}} status */
export function notices({ conditions = [] }) {
  if (conditions.length === 0) return null;
  const problems = conditions.filter((c) => c.class !== 'advice');
  const advice = conditions.filter((c) => c.class === 'advice');
  return h('div', { id: 'notices' },
    problems.length === 0 ? null : h('section', { class: 'card notices', 'aria-label': 'Needs attention' },
      h('h2', null, 'Needs attention'), h('ul', null, problems.map(entry))),
    advice.length === 0 ? null : h('details', { class: 'advice', id: 'advice' },
      h('summary', null, plural(advice.length, 'suggestion')), h('ul', null, advice.map(entry))));
}

// @ts-check
// The conditions of the cluster: a red box for problems, and a small count for advice.
import { h } from './dom.js';
import { plural, time } from './format.js';

/**
 * @typedef {{code: string, class: string, subject: string, since?: string, message: string, remedy: string}} Condition
 */

// These conditions are advice because they fire no alert of their own, but readings or notifications are being lost.
const LOSSES = new Set(['receiver_failing', 'rows_rejected', 'readings_refused', 'values_refused', 'samples_failed']);

/** @param {Condition} c */
const needsAttention = (c) => c.class !== 'advice' || LOSSES.has(c.code);

/** @type {(name: string, status?: {conditions?: Condition[]}) => Condition[]} What is wrong with the rows of a table. */
export const problemsOfTable = (name, status) =>
  (status?.conditions ?? []).filter((c) => needsAttention(c) && c.subject.toLowerCase() === 'table ' + name.toLowerCase());

/** @type {(t: {name: string}, status?: {conditions?: Condition[]}) => Element[]} */
export const remarksOn = (t, status) => problemsOfTable(t.name, status).map((c) => h('p', { class: 'mark warn' }, c.message));

/** @param {Condition} c */
function entry(c) {
  const remedy = needsAttention(c) ? c.remedy.replaceAll('`', '') + ' ' : '';
  return h('li', null, c.message, h('div', { class: 'soft' }, c.since ? 'Since ' + time(c.since) + '. ' : '', remedy,
    h('a', { href: 'troubleshooting#' + c.code }, c.code)));
}

/** @param {{conditions?: Condition[]}} status */
export function notices({ conditions = [] }) {
  if (conditions.length === 0) return null;
  const problems = conditions.filter(needsAttention);
  const advice = conditions.filter((c) => !needsAttention(c));
  return h('div', { id: 'notices' },
    problems.length === 0 ? null : h('section', { class: 'card notices', 'aria-label': 'Needs attention' },
      h('h2', null, 'Needs attention'), h('ul', null, problems.map(entry))),
    advice.length === 0 ? null : h('details', { class: 'advice', id: 'advice' },
      h('summary', null, plural(advice.length, 'suggestion')), h('ul', null, advice.map(entry))));
}

// @ts-check
// The list of current alerts, as the overview, the alerts page and a device's page show it.
import { actionsFor } from './actions.js';
import { h } from './dom.js';
import { ago, bothTimes, time } from './format.js';
import { agentLink, deviceLabels, fires, grid, isBuiltIn, keyLink, keysOf, toneOf } from './parts.js';
import { around, withRange } from './range.js';
import { notFiltered } from './filter.js';
import { may } from './session.js';
/** @import { Bounds } from './range.js' */
/** @import { Alert } from './types.js' */

/** @typedef {Pick<Alert, 'group' | 'by'>} Labelled */

const TIMESTAMP = /^\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d/; // such a label names a trip or an event, not a device

/** @type {(a: Labelled, bounds: Bounds, except?: string) => Element} Links to its devices at the time of an alert. */
export function deviceLinks(a, bounds, except) {
  const labels = keysOf(a).filter(([name]) => name !== except);
  const devices = isBuiltIn(a) ? ['agent'] : deviceLabels(keysOf(a).map(([name]) => name));
  /** @param {string[]} label */
  const isDevice = ([name, v]) => devices.includes(name) && !TIMESTAMP.test(v);

  return h('span', null, [...labels.filter(isDevice), ...labels.filter((label) => !isDevice(label))].map(([name, v], i) => {
    const href = isBuiltIn(a) ? agentLink(v) : withRange(keyLink(name, v), bounds);
    return [i > 0 && ', ', isDevice([name, v]) ? h('a', { href }, v) : h('span', { class: 'soft', title: name }, v)];
  }));
}

/** @param {string} name A provider's subject can have 64 characters, which would hide the username after it. */
const shortName = (name) => name.replace(/^(oidc:\w{8})[\w-]{8,}( \(.*\))$/, '$1…$2');

/** @type {(by: ?string, comment: ?string) => string} */
export const acknowledgement = (by, comment) =>
  (by ? shortName(by) + ' acknowledged' : 'Acknowledged') + (comment ? ': ' + comment : '');

/** @param {Alert} a */
export const handling = (a) => [a.acknowledged && acknowledgement(a.acknowledged.by, a.acknowledged.why),
  a.silenced && 'silenced until ' + time(a.silenced.until)].filter((text) => text).join(' · ');

/** @param {Alert} a */
export const subject = (a) => keysOf(a).map(([, v]) => v).join(', ');

/** @param {Pick<Alert, 'state' | 'by' | 'silenced'>} a */
export function badge(a) {
  const active = a.silenced || !fires(a) ? 'calm' : toneOf(a);
  return h('span', { class: 'badge ' + (a.state === 'resolved' ? 'good' : active) }, a.state.replace('-', ' '));
}

/** @param {Alert} a */
const actions = (a) => (a.state === 'resolved' ? '' : h('button', {
  type: 'button', 'aria-label': 'Actions for ' + a.rule + ' ' + subject(a),
  title: handling(a) || 'Acknowledge, silence or close', onclick: () => actionsFor(a, subject(a), handling(a)),
}, a.acknowledged ? '✓' : '…'));

/** @type {(reason?: ?string) => string | undefined} The node's wording is replicated, so it cannot change. */
export const reasonText = (reason) =>
  reason?.replace(/it flaps: it fired (\d+) times, never (\S+) apart/, 'flapping: fired $1 times, less than $2 apart');

/** @type {(parts: any[]) => Element} */
export function message(parts) {
  const text = parts.filter((part) => part).join(' · ');
  return h('span', { class: 'words', title: text }, text);
}

/**
 * @param {Alert[]} list
 * @param {object} [options]
 * @param {string} [options.own] A label that all share, which is not shown.
 * @param {boolean} [options.rounded] It is the panel of a dashboard.
 * @param {(a: Alert) => ?Element} [options.checkbox] Makes it the full list, with selection, severity and message.
 */
export function alertGrid(list, { own, rounded, checkbox } = {}) {
  const full = Boolean(checkbox);
  /** @type {(a: Alert) => Record<string, any>} */
  const cells = (a) => {
    const ended = a.state === 'resolved' ? a.since : null;
    const begun = a.episode || a.since;
    const since = ended ?? begun;
    const summary = [notFiltered(a), handling(a), a.annotations?.summary].filter((text) => text).join(' · ');
    return {
      state: [checkbox?.(a), badge(a)],
      alert: [a.rule, !full && summary ? h('small', { class: 'summary', title: summary }, summary) : null],
      about: deviceLinks(a, around(begun, ended), own),
      value: rounded && a.value && !isNaN(Number(a.value)) ? Number(a.value) : a.value ?? '',
      since: h('span', { title: bothTimes(since) }, full ? [time(since), h('small', null, ago(since))] : ago(since)),
      severity: a.by.severity ?? '',
      message: message([summary, reasonText(a.reason)]),
      care: actions(a),
    };
  };
  const hasDevices = !own || list.some((a) => keysOf(a).length > 1);
  const parts =
    ['state', 'alert', hasDevices && 'about', 'value', 'since', full && 'severity', full && 'message',
      may('operate') && 'care'].filter((part) => part);
  const heads = { about: 'Device', care: h('span', { class: 'unseen' }, 'Actions') };
  const columns =
    parts.map((part) => ({ name: part, part, head: heads[part], ...(part === 'value' && { type: 'double', exact: !rounded }) }));
  /** @param {any} cell */
  const joined = (cell) => {
    if (!Array.isArray(cell)) return cell;
    const fragment = new DocumentFragment();
    fragment.append(...cell.filter((child) => child));
    return fragment;
  };
  return grid('alerts', 'Alerts', columns, list.map(cells).map((row) => parts.map((part) => joined(row[part]))));
}

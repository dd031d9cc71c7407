// @ts-check
// Creating, listing and ending silences. A silence names its alerts by their labels, so that people can read it, and so that
// it also covers alerts that have yet to fire.
import { post } from './api.js';
import { commentField, confirmDialog } from './confirm.js';
import { h } from './dom.js';
import { bothTimes, plural, time } from './format.js';
import { grid, keysOf } from './parts.js';
import { may } from './session.js';
/** @import { Alert, Device, Silence } from './types.js' */

const MAX_MATCHER_BYTES = 256; // as on the node
const LABEL_NAME = /^[A-Za-z_$][\w$]*$/;
const DURATIONS = ['30m', '1h', '2h', '4h', '12h', '1d', '7d'];

/** @type {(name: string, value: string) => string} */
const equal = (name, value) => name + '=' + JSON.stringify(value);

/** @type {(name: string, values: string[]) => string} */
const anyOf = (name, values) => (values.length === 1 ? equal(name, values[0])
  : name + '=~' + JSON.stringify(values.map((v) => v.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&')).join('|')));

/** @param {string} matcher */
const fits = (matcher) => new Blob([matcher]).size <= MAX_MATCHER_BYTES;

/** @type {(a: Alert) => string[][]} The labels that select exactly this alert. Two rules may differ only in their severity. */
function labelsOf(a) {
  const labels = Object.entries({ alertname: a.rule, group: a.group, ...a.by });
  return labels.every(([name, v]) => LABEL_NAME.test(name) && name !== 'id' && fits(equal(name, v))) ? labels : [['id', a.id]];
}

/** @type {(list: Alert[]) => string[][]} The matchers of as few silences as cover these alerts and no others. */
function matchersFor(list) {
  const all = list.map(labelsOf);
  /** @param {string[][]} labels */
  const distinctAt = (labels) => { // the label with the most different values goes into a regular expression
    const counts = labels.map(([name]) => new Set(all.map((other) => other.find(([n]) => n === name)?.[1])).size);
    return counts.lastIndexOf(Math.max(...counts));
  };

  const split = all.map((labels) => ({ labels, at: distinctAt(labels) }));
  const groups = Map.groupBy(split, ({ labels, at }) => JSON.stringify([labels.toSpliced(at, 1), labels[at][0]]));
  return [...groups.values()].flatMap((some) => {
    const [{ labels, at }] = some;
    const [name] = labels[at];
    const chunks = [[]];
    for (const value of some.map((x) => x.labels[x.at][1])) {
      if (!fits(anyOf(name, [...chunks.at(-1), value]))) chunks.push([]);
      chunks.at(-1).push(value);
    }
    return chunks.map((values) => labels.map(([n, v], i) => (i === at ? anyOf(n, values) : equal(n, v))));
  });
}

/** @type {(title: string, subject: Element, silences: () => string[][], why?: string) => void} */
function silenceDialog(title, subject, silences, why) {
  const length = h('input', { name: 'for', value: '1h', list: 'durations', required: true, autocomplete: 'off' });
  const comment = commentField(why);
  let done = 0; // a second attempt continues after the silences that exist
  confirmDialog(title, 'Silence', [subject,
    h('label', null, 'For ', h('small', null, 'such as 45m, 2h or 3d'), length),
    h('datalist', { id: 'durations' }, DURATIONS.map((value) => h('option', { value }))), comment],
  async (showProgress) => {
    let answer;
    for (const all = silences(); done < all.length && showProgress(''); done++) {
      answer = await post('v1/alerts', { do: 'silence', match: all[done], for: length.value.trim(), why: comment.value });
    }
    return answer;
  });
}

/** @type {(title: string, silences: string[][], why?: string) => void} */
function silenceMatching(title, silences, why) {
  const subject = h('p', { class: 'soft' }, 'Nobody is notified of alerts with ',
    silences.length === 1 ? h('code', null, silences[0].join(', ')) : 'their labels', ', also if they fire again.');
  silenceDialog(title, subject, () => silences, why);
}

/** @type {(list: Alert[], why?: string) => void} */
export const silenceAlerts = (list, why) => silenceMatching('Silence ' + plural(list.length, 'alert'), matchersFor(list), why);

/** @type {(a: Alert, why?: string) => void} */
export const silenceRule = (a, why) =>
  silenceMatching(`Silence all ${a.rule} alerts`, [[equal('alertname', a.rule), equal('group', a.by.group ?? a.group)]], why);

/** @type {(text: string, onclick: () => void, name?: string) => Element | false} */
const operatorButton = (text, onclick, name) =>
  may('operate') && h('button', { type: 'button', 'aria-haspopup': 'dialog', 'aria-label': name, onclick }, text);

/** @param {Device} device */
export const silenceDeviceButton = ({ name, id }) =>
  operatorButton('Silence…', () => silenceMatching('Silence ' + id, [[equal(name, id)]]));

export const newSilenceButton = () => operatorButton('New silence…', () => {
  const match = h('input', { name: 'match', required: true, autocomplete: 'off', spellcheck: 'false', placeholder: 'depot=north, alertname=~"Door.*"' });
  silenceDialog('New silence', h('label', null, 'Labels that an alert must have', match), () => [[match.value]]);
});

/** @type {(s: Silence, alerts: Alert[]) => string} A silence by the ID of an alert is described by that alert's labels. */
function matchText(s, alerts) {
  const a = alerts.find((x) => s.match === equal('id', x.id));
  return a ? [equal('alertname', a.rule), ...keysOf(a).map(([name, v]) => equal(name, v))].join(', ') : s.match;
}

/** @type {(s: Silence, alerts: Alert[]) => void} */
export const endSilence = (s, alerts) => confirmDialog('End this silence?', 'End silence',
  [h('p', null, h('code', null, matchText(s, alerts))), h('p', { class: 'soft' }, `By ${s.by}, until ${time(s.until)}`, s.why ? ': ' + s.why : ''),
    h('p', null, 'Receivers are then notified of its alerts that still fire, unless they are acknowledged.')],
  () => post('v1/alerts', { do: 'unsilence', silence: s.id }));

/** @type {(list: Silence[], alerts: Alert[]) => Element} */
export function silencesCard(list, alerts) {
  const columns = ['matchers', 'until', 'created by', 'comment', ...(may('operate') ? ['action'] : [])].map((name) => ({ name, part: name }));
  const rows = list.map((s) => [h('span', { class: 'words', title: matchText(s, alerts) }, matchText(s, alerts)),
    h('span', { title: bothTimes(s.until) }, time(s.until), s.scheduled ? ` (starts ${time(s.since)})` : ''),
    s.by, s.why ?? '', operatorButton('End…', () => endSilence(s, alerts), 'End silence ' + s.id)]);
  return h('details', { class: 'card' }, h('summary', null, plural(list.length, 'silence')), grid('silences', 'Silences', columns, rows));
}

// Try another limit: how often an alert would have fired with it lately. Nothing changes.
import { get, query, quoteText } from './api.js';
import { h, showDialog } from './dom.js';
import { number, plural, time } from './format.js';
import { card, grid } from './parts.js';
import { may } from './session.js';

const SYSTEM = 'signalbox'; // the set of what comes with the program
const spans = { '1 day': 'the last day', '7 days': 'the last week', '30 days': 'the last 30 days' };
const times = (n) => (n === 0 ? 'never' : n === 1 ? 'once' : number(n) + ' times');

// rulesCard lists the alert rules of people.
export async function rulesCard() {
  const { rows } = await query("SELECT name, text FROM `$declarations` WHERE kind = 'alert' AND declared_by <> " + quoteText(SYSTEM) + ' ORDER BY name');
  if (rows.length === 0) return card('Rules', '', h('p', { class: 'empty' }, 'No rules. Define them in YAML and load them with signalbox apply.'));
  return card('Rules', may('admin') && 'preview a change against history', grid('rules', 'Rules', [{ name: 'rule' }, { name: 'condition' }, { name: '', hidden: !may('admin') }], rows.map(([name, text]) =>
    [name, /^\s*expr: (.*)$/m.exec(text)?.[1] ?? /absent_for: .*/.exec(text)?.[0] ?? '', h('button', { type: 'button', onclick: () => tryRule(name, text) }, 'Preview a change')])));
}

// tryRule opens a dialog with the text of a rule.
function tryRule(name, text) {
  const rule = h('textarea', { 'aria-label': 'Rule definition', rows: 12, spellcheck: 'false' });
  rule.value = text;
  const span = h('select', { 'aria-label': 'Time range' }, Object.entries(spans).map(([value, label]) => h('option', { value, selected: value === '7 days' || undefined }, label)));
  const note = h('div', { role: 'status' });
  const look = h('button', { type: 'button', class: 'main', onclick: async () => {
    look.disabled = true;
    note.replaceChildren(h('p', { class: 'soft' }, 'Scanning history …'));
    try {
      note.replaceChildren(...said(await preview(rule.value, span.value)));
    } catch (error) {
      note.replaceChildren(h('p', { class: 'bad' }, error.message));
    }
    look.disabled = false;
  } }, 'Run preview');
  showDialog({ 'aria-labelledby': 'try', class: 'wide' }, h('h2', { id: 'try' }, name), rule, h('div', { class: 'tools' }, look, h('span', null, 'on'), span), note,
    h('form', { method: 'dialog' }, h('button', null, 'Close')));
}

async function preview(text, span) {
  const form = new FormData();
  form.append('rules.yaml', new Blob([text]), 'rules.yaml');
  form.append('preview', span);
  return (await get('v1/apply', { method: 'POST', body: form })).preview;
}

// said are the sentences of an answer.
function said(p) {
  if (p.alerts.length === 0) return [h('p', null, 'The rule is unchanged: edit it first.')];
  return p.alerts.flatMap((a) => [h('p', { id: 'tried' }, 'Since ' + time(p.from) + ' this would have fired ' + times(a.is) + '. The current rule fired ' + times(a.was) + '.'),
    h('ul', null, (a.more ?? []).map((f) => h('li', null, f.who + ', ' + time(f.at)))), h('p', { class: 'soft' }, plural(p.readings, 'reading') + ' scanned. To apply this change, edit your rule file.')]);
}

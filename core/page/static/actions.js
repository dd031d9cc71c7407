// What somebody does about an alert: take care of it, silence it for a while, or close it. The node writes down who did it.
import { get } from './api.js';
import { h } from './dom.js';

const spans = { '1h': 'an hour', '4h': '4 hours', '1d': 'a day', '7d': 'a week' };

const post = (path, body) => get(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });

// press is a button that does something at the node and then shows what happened, or why not.
export function press(text, path, body, say) {
  return h('button', { type: 'button', onclick: async (event) => {
    const button = event.currentTarget;
    button.disabled = true;
    try {
      say(await post(path, typeof body === 'function' ? body() : body), true);
      dispatchEvent(new Event('redraw'));
    } catch (error) {
      say({ done: error.message }, false);
    }
    button.disabled = false;
  } }, text);
}

// actionsFor opens a dialog about one alert.
export function actionsFor(a, about) {
  const note = h('p', { role: 'status' });
  const why = h('input', { name: 'why', placeholder: 'Reason (visible to others)', 'aria-label': 'Reason', maxlength: 500 });
  const span = h('select', { 'aria-label': 'Duration' }, Object.entries(spans).map(([value, text]) => h('option', { value }, text)));
  const wide = h('select', { 'aria-label': 'Which alerts' }, h('option', { value: 'one' }, 'this one'), h('option', { value: 'rule' }, 'every ' + a.rule));
  const one = ['id=' + a.id];
  const say = ({ done }, well) => { if (well) dialog.close(); else note.replaceChildren(h('span', { class: 'bad' }, done)); };
  const act = (text, body) => press(text, '/v1/alerts', () => ({ why: why.value, match: one, ...body() }), say);
  const dialog = h('dialog', { 'aria-labelledby': 'care', closedby: 'any' }, h('h2', { id: 'care' }, a.rule, h('small', null, about)), a.annotations?.summary ? h('p', null, a.annotations.summary) : null, why,
    h('div', { class: 'tools' }, a.acknowledged ? act('Unacknowledge', () => ({ do: 'unack' })) : Object.assign(act('Acknowledge', () => ({ do: 'ack' })), { className: 'main' }), act('Close alert', () => ({ do: 'close' }))),
    h('div', { class: 'tools' }, act('Silence', () => ({ do: 'silence', for: span.value, match: wide.value === 'one' ? one : ['alertname=' + JSON.stringify(a.rule)] })), wide, h('span', null, 'for'), span),
    note, h('form', { method: 'dialog' }, h('button', null, 'Cancel')));
  dialog.addEventListener('close', () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
}

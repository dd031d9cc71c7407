// What somebody does about an alert: take care of it, silence it for a while, or close it. The node writes down who did it.
import { get } from './api.js';
import { h, showDialog } from './dom.js';

const spans = { '1h': '1 hour', '4h': '4 hours', '1d': '1 day', '7d': '1 week' };

export const post = (path, body) => get(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });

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
export function actionsFor(a, about, handling) {
  const note = h('p', { role: 'status' });
  const why = h('input', { name: 'why', placeholder: 'Comment (visible to others)', 'aria-label': 'Comment', maxlength: 500 });
  const span = h('select', { 'aria-label': 'Duration' }, Object.entries(spans).map(([value, text]) => h('option', { value }, text)));
  const wide = h('select', { 'aria-label': 'Silence scope' }, h('option', { value: 'one' }, 'this alert'), h('option', { value: 'rule' }, 'all ' + a.rule + ' alerts'));
  const one = ['id=' + a.id];
  const say = ({ done, warning }, ok) => {
    if (ok && !warning) dialog.close();
    else note.replaceChildren(h('span', { class: ok ? 'warn' : 'bad' }, done, warning ? '. Warning: ' + warning : ''));
  };
  const act = (text, body) => press(text, 'v1/alerts', () => ({ why: why.value, match: one, ...body() }), say);
  const dialog = showDialog({ 'aria-labelledby': 'care' }, h('h2', { id: 'care' }, a.rule, h('small', null, about)), a.annotations?.summary ? h('p', null, a.annotations.summary) : null,
    handling ? h('p', { class: 'soft' }, handling) : null, why,
    h('div', { class: 'tools' }, a.acknowledged ? act('Unacknowledge', () => ({ do: 'unack' })) : Object.assign(act('Acknowledge', () => ({ do: 'ack' })), { className: 'main' }), act('Close alert', () => ({ do: 'close' }))),
    h('div', { class: 'tools' }, act('Silence', () => ({ do: 'silence', for: span.value, match: wide.value === 'one' ? one : ['alertname=' + JSON.stringify(a.rule)] })), wide, h('span', null, 'for'), span),
    note, h('form', { method: 'dialog' }, h('button', null, 'Cancel')));
}

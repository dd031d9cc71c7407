// @ts-check
// A dialog that names an action, and performs it once the user has confirmed.
import { h, showDialog } from './dom.js';

/** @type {(text?: string) => HTMLInputElement} */
export const commentField = (text) =>
  h('input', { name: 'why', value: text, placeholder: 'Comment (visible to others)', 'aria-label': 'Comment', maxlength: 500 });

/**
 * The dialog stays open, with what was typed, if the action fails or returns a warning.
 * @param {string} title
 * @param {string} verb The text of the button.
 * @param {any[]} content
 * @param {(showProgress: (text: string) => boolean) => Promise<{warning?: string} | void>} act showProgress returns false after Cancel.
 */
export function confirmDialog(title, verb, content, act) {
  const status = h('p', { role: 'status' });
  const confirm = h('button', { class: 'main' }, verb);
  const cancel = h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel');
  /** @type {(text: string, tone?: string) => boolean} */
  const say = (text, tone = '') => {
    Object.assign(status, { textContent: text, className: tone });
    return dialog.open;
  };

  /** @param {Event} event */
  const onsubmit = async (event) => {
    event.preventDefault();
    confirm.disabled = true;
    try {
      const { warning } = await act(say) || {};
      if (!warning) dialog.close();
      say('Done. Warning: ' + warning, 'warn');
      confirm.remove();
      cancel.textContent = 'Close';
    } catch (error) {
      say(error.message + (error.unanswered ? ', so this may or may not have been done. Check before you try again.' : ''), 'bad');
      confirm.disabled = false;
    }
    dispatchEvent(new Event('redraw'));
  };

  const dialog = showDialog({ 'aria-label': title, closedby: 'closerequest' }, h('h2', null, title),
    h('form', { class: 'confirm', onsubmit }, content, status, h('div', { class: 'tools' }, confirm, cancel)));
}

// Elements are made from data, never from markup: every text that arrives here is shown as it is.

// h makes an element: h('a', {href: '#/', class: 'x'}, 'text', otherElement). Functions become event handlers.
export function h(tag, attributes, ...children) {
  const el = drawn.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  for (const [name, v] of Object.entries(attributes ?? {})) {
    if (typeof v === 'function') el[name] = v;
    else if (name === 'style') el.style.cssText = v;
    else if (v !== undefined && v !== null && v !== false) el.setAttribute(name, v === true ? '' : v);
  }
  el.append(...children.flat(9).filter((c) => c !== null && c !== undefined && c !== false));
  return el;
}

const drawn = new Set(['svg', 'g', 'rect', 'path', 'image', 'text']);
const handlers = ['onclick', 'oninput', 'onchange', 'onsubmit', 'onkeydown', 'onpointerdown', 'onpointermove', 'onpointerup', 'onwheel',
  'onpointerleave', 'onpointercancel', 'onblur', 'onfocus'];

// morph makes an element equal to another one and touches only what differs: focus, selection, scroll position and
// what somebody is typing stay while the numbers change.
export function morph(old, next) {
  if (old.nodeType !== next.nodeType || old.nodeName !== next.nodeName) return old.replaceWith(next);
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return undefined;
  }
  if (old.adopt) return old.adopt(next); // it manages its own content
  const changed = (name) => old.getAttribute(name) !== next.getAttribute(name);
  // Once a user has edited a control, its attributes no longer affect what it shows.
  if (old.nodeName === 'INPUT' && changed('value')) old.value = next.value;
  if (old.nodeName === 'INPUT') old.checked = next.checked;
  if (old.nodeName === 'OPTION' && changed('selected')) old.selected = next.defaultSelected;
  for (const { name } of [...old.attributes]) {
    if (!next.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (name !== 'style' && old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old.style.cssText !== next.style.cssText) old.style.cssText = next.style.cssText;
  for (const name of handlers) old[name] = next[name];
  const children = [...next.childNodes];
  while (old.childNodes.length > children.length) old.lastChild.remove();
  children.forEach((child, i) => (i < old.childNodes.length ? morph(old.childNodes[i], child) : old.append(child)));
  return undefined;
}

/** @type {(attributes: object, ...content: any[]) => HTMLDialogElement} It is removed when it closes. */
export function showDialog(attributes, ...content) {
  const dialog = h('dialog', { closedby: 'any', ...attributes }, content);
  dialog.addEventListener('input', () => dialog.setAttribute('closedby', 'closerequest')); // a stray click loses no text
  dialog.addEventListener('close', () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

/** @type {(title: string, text: string, tone?: string) => void} */
export function showMessage(title, text, tone) {
  showDialog({ 'aria-label': title }, h('h2', null, title), h('p', { class: tone, role: 'status' }, text),
    h('form', { method: 'dialog' }, h('button', null, 'Close')));
}

// After the first click of a double click, another row or a new dialog may be under the pointer. Its button must not act.
addEventListener('click', (event) => {
  if (event.detail < 2 || !event.target.closest?.('td button, dialog button')) return;
  event.preventDefault();
  event.stopPropagation();
}, true);

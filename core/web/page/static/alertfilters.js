// @ts-check
// The tabs, search and filters of the alert views. Their state is in the URL.
import { h } from './dom.js';
import { choices, withOption } from './parts.js';
import { grant } from './session.js';

export const PAGE_ROWS = 100;

/** @param {string} address */
export const alertTabs = (address) => [h('h1', null, 'Alerts'), choices('Alert views',
  [['Current', '#/alerts'], ['History', '#/alerts/history'], ['Rules and receivers', '#/alerts/rules']]
    .slice(0, grant() ? 2 : 3).map(([text, href]) => [text, href, href === address]))];

/** @typedef {{name: string, title: string, values: string[][]}} Filter Each value comes with its text. */

/** @type {Filter} */
export const ackFilter = {
  name: 'ack', title: 'Acknowledgement',
  values: [['', 'Acknowledged: any'], ['no', 'Unacknowledged'], ['yes', 'Acknowledged']],
};

/** @type {(address: string, options: URLSearchParams, filters: Filter[], extra?: Element) => Element} */
export function filterForm(address, options, filters, extra) {
  /** @param {Event & {currentTarget: HTMLFormElement}} event */
  const apply = (event) => {
    event.preventDefault();
    const next = new URLSearchParams(options);
    new FormData(event.currentTarget).forEach((v, name) => (v ? next.set(name, String(v).trim()) : next.delete(name)));
    location.hash = withOption(address, next, 'rows');
  };
  return h('form', { class: 'tools filters', role: 'search', onsubmit: apply, onchange: apply },
    h('input', {
      type: 'search', name: 'q', placeholder: 'Search, as in F4, F4* or depot=north', 'aria-label': 'Search alerts',
      value: options.get('q') ?? '',
    }),
    filters.map(({ name, title, values }) => h('select', { name, 'aria-label': title },
      values.map(([value, text]) => h('option', { value, selected: value === (options.get(name) ?? '') }, text)))),
    extra);
}

/** @typedef {{label?: string, value: string, pattern?: string}} Term It has a label, or else a regular expression for lower case. */

/**
 * Splits a search into terms, all of which must hold. freezer=F4 selects by a label, exactly. Any other word may stand
 * anywhere, but one with a digit only as a whole, so that F4 does not find F40. F4* finds both.
 * @type {(options: URLSearchParams) => Term[]}
 */
export function searchTerms(options) {
  return ((options.get('q') ?? '').match(/(?:"[^"]*"|\S)+/g) ?? []).map((word) => {
    const [, label, value = word] = word.match(/^([A-Za-z_$][\w$]*)=(.+)$/) ?? [];
    const text = value.replace(/^"(.*)"$/, '$1');
    if (label) return { label, value: text };

    const literal = text.toLowerCase().replace(/\*$/, '').replace(/[\\.+*?()|[\]{}^$]/g, '\\$&');
    const isName = /\d/.test(text);
    return { value: text, pattern: (isName ? '(^|[^a-z0-9])' : '') + literal + (isName && !text.endsWith('*') ? '([^a-z0-9]|$)' : '') };
  });
}

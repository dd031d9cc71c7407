// @ts-check
// The selectors of the dashboard filters, below the header.
import { get } from './api.js';
import { h, morph } from './dom.js';
import { chosenFilters, filtersApply, withFilters } from './filter.js';
import { label } from './format.js';
import { grant } from './session.js';

/** @param {string} filter */
const scopeOf = (filter) => filter.split(':')[0];

/** @type {(scope: string, values: string[]) => Element} */
function selector(scope, values) {
  const chosen = chosenFilters().find((f) => scopeOf(f) === scope)?.slice(scope.length + 1) ?? '';
  /** @param {{currentTarget: HTMLSelectElement}} event */
  const onchange = ({ currentTarget: { value } }) => {
    const others = chosenFilters().filter((f) => scopeOf(f) !== scope);
    location.hash = withFilters(location.hash, value ? [...others, scope + ':' + value] : others);
  };
  const sorted = values.toSorted((a, b) => a.localeCompare(b, undefined, { numeric: true }));
  return h('label', { class: chosen ? 'chosen' : undefined }, label(scope), h('select', { name: scope, onchange },
    [...new Set(['', ...sorted, chosen])].map((value) =>
      h('option', { value, selected: value === chosen }, value || 'All'))));
}

/** @param {{filters?: string | string[]}} [dashboard] A filter of the URL is always shown, so that it can be removed. */
export async function showFilters(dashboard) {
  const wanted = [dashboard?.filters ?? []].flat().filter((scope) => scope !== grant()?.scope);
  const chosen = chosenFilters().map(scopeOf);
  const names = filtersApply() ? [...new Set([...wanted, ...chosen])] : [];
  /** @type {{scope: string, values: string[]}[]} */
  const known = names.length > 0 ? await get('v1/filters?age=10') : [];
  const selectors = names.map((name) => {
    const values = known.find((f) => f.scope === name)?.values;
    return (values || chosen.includes(name)) && selector(name, values ?? []);
  });
  morph(document.getElementById('filters'), h('aside', { id: 'filters', 'aria-label': 'Filters' },
    grant() && h('p', null, label(grant().scope) + ' ', h('strong', null, grant().value)), selectors));
}

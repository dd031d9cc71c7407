// @ts-check
// Dashboard filters. They are in the URL, as filter=depot:north, and the node applies them to each request.

const UNFILTERED_VIEWS = /^#\/(fleet|pipeline|alerts\/rules)\b/;
const FILTERED_ROUTES = /^v1\/(query|export|tables|alerts)\b/;

/** @param {string} address */
const optionsOf = (address) => new URLSearchParams(address.split('?')[1]);

export const chosenFilters = () => optionsOf(location.hash).getAll('filter');

export const filtersApply = () => !UNFILTERED_VIEWS.test(location.hash);

/** @type {(address: string, filters: string[]) => string} */
export function withFilters(address, filters) {
  const options = optionsOf(address);
  options.delete('filter');
  for (const filter of filters) options.append('filter', filter);
  return (address.split('?')[0] || '#/') + (options.size > 0 ? '?' + String(options).replaceAll('%3A', ':') : '');
}

/** @type {(address: string) => string} Adds the chosen filters to a link. */
export const keepFilters = (address) => (chosenFilters().length > 0 ? withFilters(address, chosenFilters()) : address);

/** @type {(url: string) => string} Adds the chosen filters to a request that takes them. */
export const filtered = (url) => (filtersApply() && FILTERED_ROUTES.test(url) ? keepFilters(url) : url);

/** @type {(...sources: {unfiltered?: string}[]) => string} The note for a panel of tables or alerts. */
export function notFiltered(...sources) {
  const scopes = new Set(sources.map((x) => x.unfiltered).filter((names) => names));
  return scopes.size > 0 ? 'Not filtered by ' + [...scopes].join(' and ') : '';
}

/** @type {(answer: {notice?: string}) => string} The same for the answer to a query. */
export const unfilteredIn = ({ notice }) => notice?.match(/Not filtered by [^:]+/)?.[0] ?? '';

// @ts-check
// What a panel says about its time range. It goes by the node's report, because a range does not apply to every table.
import { h } from './dom.js';
import { time } from './format.js';
import { currentRange, rangeName } from './range.js';
/** @import { RangeReport, TableReport } from './types.js' */

/** @typedef {{range?: RangeReport, asOf?: {at: number, oldFrom: number}}} Reported The answer to a panel's query. */

const labels = { all: 'All time', static: 'All time', latest: 'Latest values' };

/** @type {(answer: Reported) => boolean} */
export const isRanged = ({ range }) => range?.covers === 'range';

/** @type {(answer: Reported) => string} Dates the answer of a query that is too slow to be repeated as often as the page is drawn. */
export const ageNote = ({ asOf }) => (Date.now() > asOf?.oldFrom ? 'as of ' + time(asOf.at) : '');

/**
 * The time that an answer covers. It is empty if the query selects its own, or reads no table.
 * @param {Reported} answer
 * @param {string} [own] The panel's key range. Without it, the page's range goes without saying.
 */
export function coverageLabel(answer, own) {
  if (!isRanged(answer)) return labels[answer.range?.covers] ?? '';

  const { axis, tables = [] } = answer.range;
  const unfiltered = axis ? [] : tables.filter((t) => t.covers === 'all').map((t) => t.name);
  return [own && rangeName(currentRange(own)), unfiltered.length > 0 && 'All time for ' + unfiltered.join(', ')]
    .filter((text) => text).join(' · ');
}

/** @type {(what: string, answer: Reported) => string} As in "No rows in this time range." */
export const nothing = (what, answer) => `No ${what}${isRanged(answer) ? ' in this time range' : ''}.`;

/** @param {TableReport} t */
function selection(t) {
  if (t.end === t.column && t.end) return `rows whose ${t.column} overlaps the time range`;
  if (t.end) return `rows that overlap the time range, from ${t.column} to ${t.end}`;
  return {
    range: 'the time range filters its column ' + t.column,
    query: 'the query selects the time',
    all: 'all rows; the time range is not applied',
    latest: 'latest values, whatever the time range',
    static: 'a static table, to which no time range applies',
  }[t.covers];
}

/** @type {(answer: Reported) => string[]} Says by which columns the range was applied. */
export function coverageLines({ range = {} }) {
  const tables = (range.tables ?? []).map((t) => t.name + ': ' + selection(t));
  const axis = range.axis && `The chart draws the rows whose ${range.axis} is in the time range`;
  return [...tables, axis, range.caveat].filter((line) => line);
}

/** @type {(lines: string[]) => ?Element} What the author of a panel may want to know. It is closed at first. */
export function details(lines) {
  if (lines.length === 0) return null;
  return h('details', { class: 'about' }, h('summary', { 'aria-label': 'Details', title: 'Details' }),
    h('ul', null, lines.map((line) => h('li', null, line))));
}

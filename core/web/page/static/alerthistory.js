// @ts-check
// The alert history: episodes in the time range, searched and filtered by the node.
import { ackFilter, alertTabs, filterForm, PAGE_ROWS, searchTerms } from './alertfilters.js';
import { quoteText } from './api.js';
import { h } from './dom.js';
import { episodeGrid, loadEpisodes } from './episodes.js';
import { shownOf } from './format.js';
import { download, panel } from './panel.js';
import { card, remark, rowLimit, showMore } from './parts.js';
import { rangeHeading } from './rangepicker.js';

const ADDRESS = '#/alerts/history';
const SEARCHED =
  "lower(concat_ws(' ', rule, array_join(map_values(labels), ' '), summary, acknowledged_by, acknowledged_reason))";
const stateFilter = {
  name: 'state', title: 'State',
  values: [['', 'All states'], ['firing', 'Firing'], ['no-data', 'No data'], ['resolved', 'Resolved']],
};

/** @type {(rest: string, options: URLSearchParams) => Promise<Element>} */
export const alertHistoryPage = async (_, options) =>
  h('div', { class: 'page wide' }, rangeHeading(alertTabs(ADDRESS)), await panel('Episodes', episodesCard(options)));

/** @param {URLSearchParams} options */
async function episodesCard(options) {
  const conditions = searchTerms(options).map(({ label, value, pattern }) => (label
    ? `${label === 'alertname' ? 'rule' : `labels[${quoteText(label)}]`} = ${quoteText(value)}` : `${SEARCHED} RLIKE ${quoteText(pattern)}`));
  if (options.get('state')) conditions.push('state = ' + quoteText(options.get('state')));
  if (options.get('ack')) conditions.push('acknowledged_at IS ' + (options.get('ack') === 'yes' ? 'NOT NULL' : 'NULL'));
  const { list, total, csv, unfiltered } = await loadEpisodes(conditions, rowLimit(options, PAGE_ROWS));
  return card('Episodes', shownOf(list.length, total),
    filterForm(ADDRESS, options, [stateFilter, ackFilter], download(csv, 'alert-episodes')),
    total === 0 && conditions.length > 0 ? h('p', { class: 'empty' }, 'No episodes in this time range match.')
      : episodeGrid(list),
    remark(unfiltered),
    total > list.length && showMore(ADDRESS, options, list.length + PAGE_ROWS));
}

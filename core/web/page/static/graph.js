// @ts-check
// The graph on the Pipeline tab, and the dialog with the definition of a part.
import { query, quoteText } from './api.js';
import { h, showDialog } from './dom.js';
import { nothingDeclared } from './empty.js';
import { HEIGHT, WIDTH, layOut } from './graphlayout.js';
import { lineage, partsOf, percent } from './graphmodel.js';
import { failure } from './panel.js';
import { card, tableLink, withOption } from './parts.js';
/** @import { Part } from './graphmodel.js' */
/** @import { Job, Status, Table } from './types.js' */

const ADDRESS = '#/pipeline';
const MAX_SHORTCUTS = 3;
const MANY_PARTS = 20; // from which the costliest and those with problems are hard to spot
const kinds = { stream: 'Stream', static: 'Static table', system: 'System table', streaming: 'Streaming table',
  alert: 'Alert rule', sink: 'Sink' };

/** @param {number} pixels */
const rem = (pixels) => pixels / 16 + 'rem';

/** @type {(status: Status, tables: Table[], jobs: Job[], options: URLSearchParams) => Element} */
export function graphCard(status, tables, jobs, options) {
  const all = partsOf(status, tables, jobs);
  if (all.every((p) => p.kind === 'sink')) {
    return card('Data flow', '', nothingDeclared());
  }
  const search = options.get('q') ?? '';
  const parts = lineage(all, search);
  /** @param {SubmitEvent & {currentTarget: HTMLFormElement}} event */
  const onsubmit = (event) => {
    event.preventDefault();
    location.hash = withOption(ADDRESS, options, 'q', new FormData(event.currentTarget).get('q'));
  };
  return card('Data flow', `node ${status.node} is ${percent(status.processing?.busy ?? 0)} busy`,
    h('form', { class: 'tools filters', role: 'search', 'aria-label': 'Data flow', onsubmit },
      h('input', { type: 'search', name: 'q', value: search, placeholder: 'Filter by name',
        'aria-label': 'Filter by name' }),
      search && h('a', { class: 'button', href: withOption(ADDRESS, options, 'q', '') }, 'Show all')),
    h('div', { class: 'shortcuts' }, all.length >= MANY_PARTS && shortcuts(all)),
    parts.length > 0 ? picture(parts, all) : h('p', { class: 'empty' }, 'Nothing matches.'),
    h('p', { class: 'notes kinds' },
      Object.keys(kinds).filter((kind) => parts.some((p) => p.kind === kind))
        .map((kind) => h('span', { class: kind }, kinds[kind])),
      'Rows in → out per second · state size. The percentage is the share of processing time.'));
}

/** @param {Part[]} all */
function shortcuts(all) {
  const troubled = all.filter((p) => p.problems.length > 0);
  const costliest = all.filter((p) => p.share > 0).toSorted((a, b) => b.share - a.share);
  /** @type {(title: string, list: Part[], note: (p: Part) => string) => any} */
  const row = (title, list, note) => list.length > 0 && h('p', null, h('span', { class: 'soft' }, title),
    list.slice(0, MAX_SHORTCUTS).map((p) =>
      h('button', { type: 'button', onclick: () => showPart(p, all) }, p.name + note(p))));
  return [row(`Need attention (${troubled.length})`, troubled, () => ''),
    row('Most processing time', costliest, (p) => ', ' + percent(p.share))];
}

/** @type {(parts: Part[], all: Part[]) => Element} */
function picture(parts, all) {
  const { cells, edges, width, height } = layOut(parts);
  const inReadingOrder = [...cells].sort(([, a], [, b]) => a.row - b.row || a.column - b.column);
  return h('div', { class: 'scroll graph', role: 'region', 'aria-label': 'Data flow graph', tabindex: '0' },
    h('div', { style: `width: ${rem(width)}; height: ${rem(height)}` },
      h('svg', { viewBox: `0 0 ${width} ${height}`, 'aria-hidden': 'true' },
        Object.entries(edges).map(([kind, d]) => h('path', { class: kind, d }))),
      inReadingOrder.map(([p, { x, y }]) => {
        const [tone, problem] = p.problems[0] ?? [];
        return h('button', {
          type: 'button', class: 'part ' + p.kind, 'data-tone': tone, title: kinds[p.kind] + ' ' + p.name,
          style: `left: ${rem(x)}; top: ${rem(y)}; width: ${rem(WIDTH)}; height: ${rem(HEIGHT)};`
            + `--share: ${(100 * (p.share ?? 0)).toFixed(0)}%`,
          onclick: () => showPart(p, all),
        }, h('b', null, p.kind === 'alert' ? p.name.slice(p.name.indexOf('/') + 1) : p.name),
        h('span', null, p.share === undefined ? '' : percent(p.share)),
        h('small', { class: tone }, problem ?? p.summary));
      })));
}

/** @param {Part} p */
async function definition(p) {
  const { rows } = await query('SELECT text FROM `$declarations` WHERE name = ' + quoteText(p.name)
    + ' AND kind = ' + quoteText(p.kind));
  return rows.length > 0 ? h('pre', { tabindex: '0' }, rows[0][0]) : '';
}

/** @type {(p: Part, all: Part[]) => void} */
function showPart(p, all) {
  const text = h('div');
  const close = () => dialog.close();
  /** @type {(title: string, list: Part[]) => any} */
  const names = (title, list) => list.length > 0
    && h('p', null, h('span', { class: 'soft' }, title + ' '), list.map((x) => x.name).join(', '));
  const dialog = showDialog({ class: 'wide details', 'aria-labelledby': 'part-title' },
    h('h2', { id: 'part-title' }, p.name, h('small', null, kinds[p.kind])),
    p.problems.map(([tone, problem]) => h('p', { class: tone }, problem)),
    h('dl', null, p.figures.map(([label, value]) => h('div', null, h('dt', null, label), h('dd', null, value)))),
    names('Reads', p.inputs), names('Feeds', all.filter((x) => x.inputs.includes(p))), text,
    h('div', { class: 'tools' },
      h('button', { type: 'button', class: 'main', autofocus: true, onclick: close }, 'Close'),
      h('a', { class: 'button', href: withOption(ADDRESS, '', 'q', p.name), onclick: close }, 'Show only its flow'),
      !['alert', 'sink'].includes(p.kind)
        && h('a', { class: 'button', href: tableLink(p.name), onclick: close }, 'View rows')));
  if (p.kind !== 'sink') definition(p).catch(failure).then((content) => text.append(content));
}

// @ts-check
// The search field in the header, which finds devices and agents by name.
import { get, quoteName, quoteText } from './api.js';
import { h } from './dom.js';
import { titleOf } from './look.js';
import { isOnOverview } from './map.js';
import { failure, queryRange } from './panel.js';
import { agentLink, keyLink } from './parts.js';
import { keepRange } from './range.js';
import { grant } from './session.js';
/** @import { Table } from './types.js' */

const MAX_MATCHES = 8;
const TYPING_PAUSE = 200; // ms

const form = document.getElementById('finder');
const input = form.querySelector('input');
const results = form.querySelector('div');

/** @type {(table: string, column: string, text: string) => Promise<string[]>} */
async function namesIn(table, column, text) {
  const name = `CAST(${quoteName(column)} AS STRING)`;
  const { rows } = await queryRange(`SELECT ${name} AS found FROM ${quoteName(table)}`
    + ` WHERE contains(lower(${name}), lower(${quoteText(text)}))`
    + ` GROUP BY 1 ORDER BY length(found), found LIMIT ${MAX_MATCHES}`);
  return rows.flat();
}

/** @param {string} text Tables of latest values are small, so they are searched first. */
async function find(text) {
  /** @type {Table[]} */
  const tables = await get('v1/tables?age=10');
  const tiers = Object.groupBy(tables, (t) => (t.time_series ? t.kind : 'latest'));
  let matches = [];
  for (const tier of [tiers.latest, tiers.stream, tiers.streaming]) {
    const searches = (tier ?? []).flatMap((t) => t.entity.map(async (column) => (await namesIn(t.name, column, text))
      .map((name) => ({ name, kind: titleOf(column, t.name), href: keyLink(column, name),
        onMap: isOnOverview(column, tables) && '#/?' + new URLSearchParams({ show: column + ':' + name }) }))));
    matches = (await Promise.allSettled(searches)).flatMap((s) => (s.status === 'fulfilled' ? s.value : []));
    if (matches.length > 0) break;
  }
  for (const name of grant() ? [] : await namesIn('agents$status', 'agent', text)) {
    matches.push({ name, kind: 'Agent', href: agentLink(name) });
  }
  return [...new Map(matches.map((m) => [m.href, m])).values()].sort((a, b) => a.name.length - b.name.length)
    .slice(0, MAX_MATCHES).map((m) =>
      h('p', null, h('a', { href: keepRange(m.href) }, h('span', null, m.name), h('small', null, m.kind)),
        m.onMap && h('a', { href: keepRange(m.onMap), 'aria-label': `Show ${m.name} on the map` }, 'Map')));
}

let timer = 0;

async function search() {
  clearTimeout(timer);
  const text = input.value.trim();
  const found = text ? await find(text).catch((error) => [failure(error)]) : [];
  if (text && found.length === 0) found.push(h('p', { class: 'empty' }, 'No device found.'));
  if (text === input.value.trim()) results.replaceChildren(...found);
}

function close() {
  input.value = '';
  results.replaceChildren();
}

input.oninput = () => {
  clearTimeout(timer);
  timer = setTimeout(search, TYPING_PAUSE);
};
form.onsubmit = async (event) => {
  event.preventDefault();
  await search();
  results.querySelector('a')?.click();
};
form.onkeydown = (event) => {
  if (event.key === 'Escape') close();
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (!step) return;
  event.preventDefault();
  const stops = [input, ...results.querySelectorAll('a')];
  stops.at((stops.findIndex((stop) => stop === document.activeElement) + step) % stops.length).focus();
};
addEventListener('click', (event) => {
  if (event.target !== input) close();
});
addEventListener('hashchange', close);

// @ts-check
// The page of one device, such as bus b17: its latest values, and its charts, alerts, track and rows in the time range.
import { alertGrid } from './alertlist.js';
import { equals, get, quoteName, quoteText } from './api.js';
import { overTime } from './chart.js';
import { h } from './dom.js';
import { episodeGrid, loadEpisodes } from './episodes.js';
import { ago, bothTimes, cellText, isNumber, isPlace, isTime, label, shownOf } from './format.js';
import { lookOf, mapped, readBy, titleOf, tone } from './look.js';
import { trackCard } from './map.js';
import { download, failure, panel, queryRange, rangeCSV } from './panel.js';
import {
  bySeverity, card, choices, exactly, isOwnTime, keyLink, keyNames, measuresOf, oldSince, rowLimit, showMore, tableGrid,
  remark, tableLink, withOption,
} from './parts.js';
import { formatted } from './quantity.js';
import { followsRange, holdsPresent } from './range.js';
import { rangeHeading } from './rangepicker.js';
import { notFiltered } from './filter.js';
import { silenceDeviceButton } from './silences.js';
import { silentSinceInTable } from './silentdevices.js';
/** @import { Column, Device, Episode, Table } from './types.js' */

const MAX_ROWS = 10; // newest rows of each table
const MAX_CHARTS = 6;
const MAX_SHADED = 200; // episodes

/** @typedef {{t: Table, where: string, rows: any[][], error?: Error}} Source A table's rows for the device. */

/** @type {(rest: string, options: URLSearchParams) => Promise<Element>} */
export async function keyPage(rest, options) {
  const cut = rest.indexOf('/');
  const device = { name: rest.slice(0, cut), id: rest.slice(cut + 1) };
  const { name, id } = device;
  const [tables, alerts] = await Promise.all([get('v1/tables?age=1'), get('v1/alerts?age=1')]);
  const listed = rowLimit(options, MAX_ROWS);
  const [sources, episodes] = await Promise.all([loadSources(tables, device),
    loadEpisodes([`labels[${quoteText(name)}] = ${quoteText(id)}`], Math.max(listed, MAX_SHADED))
      .catch((error) => ({ error, list: [] }))]);
  const found = sources.filter((s) => s.rows.length > 0);
  const latest = found.filter((s) => holdsPresent(s.t) && s.rows.length === 1);
  const current = bySeverity(alerts).filter((a) => a.state !== 'resolved' && a.by[name] === id);
  const keys = keyNames(tables);
  const others = sources.filter((s) => s.error || (found.includes(s) && !latest.includes(s)));
  /** @param {boolean} raw */
  const rowCards = (raw) => others.filter((s) => (s.t.kind === 'stream') === raw).map((s) => rowsCard(s, device, keys));
  const title = h('h1', { class: 'key' }, id, h('small', null, titleOf(name, sources.map((s) => s.t.name))));
  if (others.length + latest.length + current.length + episodes.list.length === 0) {
    return h('div', { class: 'page dashboard' }, rangeHeading(title), notFoundCard(device, sources));
  }

  const silentSince = await Promise.all(latest.map((s) => silentSinceInTable(s.t, tables, s.t.columns)));
  return h('div', { class: 'page dashboard' },
    rangeHeading(title, h('span', null, silenceDeviceButton(device))),
    h('div', { class: 'panels latest' }, latest.map((s, i) => latestCard(s, name, silentSince[i](s.rows[0])))),
    h('div', null, current.length > 0 && card('Current alerts', '', alertGrid(current, { own: name }))),
    chartsCard(found, latest, episodes.list, { device, keys, options }),
    'error' in episodes ? card('Alert episodes', '', failure(episodes.error))
      : card('Alert episodes', episodes.total > 0 && shownOf(Math.min(listed, episodes.total), episodes.total),
        episodes.total > 0 && download(episodes.csv, id + '-alerts'),
        episodeGrid(episodes.list.slice(0, listed), { device }),
        episodes.total > listed && showMore(keyLink(name, id), options, listed + 5 * MAX_ROWS)),
    h('div', { class: 'panels' }, await panel('Track', trackCard(found.map((s) => s.t), alerts.alerts, device, tables)),
      rowCards(true), rowCards(false)));
}

/** @type {(device: Device, sources: Source[]) => Element} */
function notFoundCard({ name, id }, sources) {
  const text = sources.length === 0 ? `No stream or table has a column ${name}.`
    : `No table has a row whose ${name} is “${id}”. Check the name with the search above, or widen the time range.`;
  return card('Device not found', '', h('p', { class: 'empty' }, text));
}

/** @type {(tables: Table[], device: Device) => Promise<Source[]>} */
function loadSources(tables, device) {
  const hasLimits = (/** @type {Table} */ t) => Number(t.columns.some((c) => lookOf(c.name, t.name).bad));
  const streams = tables.filter((t) => t.kind === 'stream').sort((a, b) => hasLimits(b) - hasLimits(a));
  const ordered = [...streams, ...tables.filter((t) => t.kind !== 'stream')];
  return Promise.all(ordered.filter((t) => t.columns.some((c) => c.name === device.name)).map(async (t) => {
    const where = ' WHERE ' + equals(t, device);
    const order = t.time ? ' ORDER BY ' + quoteName(t.time) + ' DESC' : '';
    try {
      const { rows } = await queryRange('SELECT * FROM ' + quoteName(t.name) + where + order + ' LIMIT ' + MAX_ROWS);
      return { t, where, rows };
    } catch (error) {
      return { t, where, rows: [], error: error.message.includes('STREAM_NOT_KEPT') ? undefined : error };
    }
  }));
}

/** @type {(source: Source, device: Device, keys: Set<string>) => Element} */
function rowsCard({ t, where, rows, error }, { name, id }, keys) {
  const href = tableLink(t.name) + '?' + new URLSearchParams({ column: name, op: 'eq', value: id });
  const title = h('a', { href }, t.kind === 'stream' ? 'Raw readings: ' + t.name : label(t.name));
  if (error) return card(title, '', failure(error));
  const columns = t.columns.map((c) => ({
    ...c, key: keys.has(c.name), hidden: c.name === name || isPlace(c.name) || (t.windowed && c.name === 'end'),
  }));
  const all = 'SELECT * FROM ' + quoteName(t.name) + where + (t.time ? ' ORDER BY ' + quoteName(t.time) : '');
  const amount = rows.length === MAX_ROWS && (t.time ? 'newest ' : 'first ') + MAX_ROWS;
  const covered = !followsRange(t) && (t.table_kind === 'latest' ? 'Latest values' : 'All time');
  return card(title, [amount, covered].filter((text) => text).join(' · '),
    download(rangeCSV(all), id + '-' + t.name), tableGrid(t, exactly(columns), rows), remark(notFiltered(t)));
}

/** @type {(source: Source, column: string) => any} */
const valueIn = ({ t, rows }, column) => rows[0][t.columns.findIndex((c) => c.name === column)];

/** @type {(t: Table, c: Column) => ?Element} */
const unitOf = (t, c) => (lookOf(c.name, t.name).unit ? h('small', null, ' ' + lookOf(c.name, t.name).unit) : null);

/** @type {(t: Table, c: Column, v: any) => any[]} With its unit. */
function shownValue(t, c, v) {
  const { text } = mapped(lookOf(c.name, t.name), v);
  if (text !== undefined) return [text];

  const own = isNumber(c.type) && formatted(v, lookOf(c.name, t.name));
  return own ? [own.digits, h('small', null, ' ' + own.unit)] : [cellText(v, c), v !== null && unitOf(t, c)];
}

/** @param {any} v */
const isGeometry = (v) => /^(MULTI)?(LINESTRING|POLYGON) ?\(/.test(v);

/** @type {(source: Source, key: string, silentSince?: string) => Element} */
function latestCard(source, key, silentSince) {
  const { t, rows: [row] } = source;
  const shown = t.columns.filter((c) => c.name !== key && !isPlace(c.name) && !isOwnTime(t.columns, c)
    && !isGeometry(valueIn(source, c.name)));
  const title = h('a', { href: tableLink(t.name) }, label(t.name));
  return card(title, 'latest values' + (silentSince ? ', silent for ' + ago(silentSince) : ''), remark(notFiltered(t)),
    h('dl', { id: 'values:' + t.name }, shown.map((c) => {
    const v = valueIn(source, c.name);
    const look = lookOf(c.name, t.name);
    const own = oldSince(t.columns, c, row);
    const state = own || silentSince ? 'old' : mapped(look, v).color ?? tone(look, v, (other) => valueIn(source, other));
    return h('div', null, h('dt', null, titleOf(c.name, t.name)),
      h('dd', { class: state || undefined, 'data-age': own && ago(own), title: isTime(c.type) && !c.wall_time ? bothTimes(v) : undefined },
        shownValue(t, c, v)));
  })));
}

/**
 * One chart for each measure. Raw readings are the default, because a table of means has already lost its peaks.
 * @param {Source[]} found
 * @param {Source[]} latest
 * @param {Episode[]} episodes
 * @param {{device: Device, keys: Set<string>, options: URLSearchParams}} page
 */
function chartsCard(found, latest, episodes, { device, keys, options }) {
  const series = found.filter((s) => s.t.time_series);
  const tables = series.filter((s) => s.t.kind !== 'stream');
  const windows = tables.filter((s) => s.t.windowed);
  const raw = series.filter((s) => s.t.kind === 'stream' && (s.t.entity.includes(device.name) || tables.length === 0));
  const showsRaw = raw.length > 0 && (options.get('source') !== 'tables' || tables.length === 0);
  const chosen = showsRaw ? raw : [windows, tables].find((some) => some.length > 0);
  if (!chosen) return card('Charts', '', h('p', { class: 'empty' }, 'No data in this time range.'));
  const parts = windows.filter((s) => s.t.entity.includes(device.name)).flatMap((s) => s.t.entity);
  const settings = {
    height: 170,
    episodes: episodes.map((e) => ({ start: Date.parse(e.started), end: e.ended ? Date.parse(e.ended) : Infinity })),
    latest: (/** @type {string} */ column) => [...chosen.filter((s) => s.t.entity.includes(device.name)), ...latest]
      .map((s) => valueIn(s, column)).find((v) => typeof v === 'number'),
  };
  const figures = new Map(); // a measure that two tables have is drawn once
  for (const { t, where } of chosen) {
    const splitBy = t.columns.map((c) => c.name)
      .filter((name) => name !== device.name && (t.entity.includes(name) || parts.includes(name)));
    const limits = t.columns.flatMap((c) => readBy(lookOf(c.name, t.name)));
    for (const c of [...measuresOf(t, keys), ...t.columns.filter((x) => x.type === 'boolean')]) {
      const identity = JSON.stringify([c.name, lookOf(c.name, t.name)]);
      if (figures.has(identity) || limits.includes(c.name)) continue;
      figures.set(identity, h('figure', null, h('figcaption', null, titleOf(c.name, t.name), unitOf(t, c)),
        overTime(t, splitBy, c.name, { where, ...settings })));
    }
  }
  /** @type {(name: string, v?: string) => string} */
  const link = (name, v) => withOption(keyLink(device.name, device.id), options, name, v);
  const shown = [...figures.values()].slice(0, options.has('charts') ? undefined : MAX_CHARTS);
  return card('Charts', 'Drag to zoom.' + (episodes.length > 0 ? ' Alert episodes are shaded.' : ''),
    h('div', { class: 'corner' }, raw.length > 0 && tables.length > 0
      && choices('Chart source',
        [['Raw readings', link('source'), showsRaw], ['Tables', link('source', 'tables'), !showsRaw]])),
    h('div', { class: 'panels' }, shown),
    figures.size > shown.length
      && h('a', { class: 'button more', href: link('charts', 'all') }, `Show all ${figures.size} charts`));
}

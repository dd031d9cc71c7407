// @ts-check
// The chart element. It loads its own data, so a slow or failing query affects nothing else on the page.
import { quoteName, tablesIn } from './api.js';
import { Cursor } from './chartcursor.js';
import { Plot } from './chartplot.js';
import { h, morph } from './dom.js';
import { duration, label, number } from './format.js';
import { lookOf, thresholdsOf, titleOf } from './look.js';
import { failure, throttled } from './panel.js';
import { currentRange, rangeParams } from './range.js';
import { chosenFilters } from './filter.js';
/** @import { ChartData, Series, Table } from './types.js' */

const MAX_SERIES = 8; // as on the node
const MIN_REFRESH = 5000; // ms
const MAX_REFRESH = 300000;
const WIDTH_STEP = 100; // pixels; viewers with similar screens share a response

/**
 * @typedef {object} ChartOptions
 * @property {number} [height]
 * @property {boolean} [unbounded] The time range does not apply.
 * @property {{unit?: string, warn?: string, bad?: string}} [look] Overrides that of the charted column.
 * @property {(column: string) => any} [latest] Resolves thresholds that refer to another column.
 * @property {{start: number, end: number}[]} [episodes]
 * @property {string} [scatter] A query without series, for when each series turns out to be a single point.
 */

let charts = 0;

class Chart extends HTMLElement {
  /** @type {ChartOptions & {sql: string, title: string}} */ spec;
  /** @type {string[]} */ #selected = [];
  #cursor = new Cursor();
  #listID = 'series-' + charts++;
  #width = 0;
  #loads = 0;
  #shown = ''; // the request whose response is on the screen
  #resize = new ResizeObserver(() => this.clientWidth !== this.#width && this.#load());

  connectedCallback() {
    this.replaceChildren(h('div', null, this.#placeholder('Loading…')));
    this.#resize.observe(this);
  }

  disconnectedCallback() { this.#resize.disconnect(); }

  /** @param {Chart} next Called by morph() when the page is redrawn. */
  adopt(next) {
    if (next.spec.sql !== this.spec.sql) {
      this.#selected = [];
      this.#cursor.clear();
    }
    this.spec = next.spec;
    this.#load();
  }

  /** @param {string} text */
  #placeholder(text) { return h('p', { class: 'placeholder', style: `height: ${this.spec.height / 16}rem` }, text); }

  /** @type {(sql: string, names?: string[]) => Promise<ChartData>} */
  #fetch(sql, names = []) {
    const width = String(Math.ceil(this.#width / WIDTH_STEP) * WIDTH_STEP);
    const range = this.spec.unbounded ? {} : { age: String(MIN_REFRESH / 1000), ...rangeParams() };
    const params =
      [...Object.entries({ format: 'chart', q: sql, width, ...range }), ...names.map((n) => ['series', n])];
    const refresh = (/** @type {ChartData} */ data) =>
      Math.min(MAX_REFRESH, Math.max(MIN_REFRESH, data.interval_ms / 2));
    return throttled(params, this.spec.unbounded ? undefined : refresh);
  }

  async #load() {
    const load = ++this.#loads;
    const request = JSON.stringify([this.spec.sql, rangeParams(), chosenFilters(), this.#selected]);
    this.#width = this.clientWidth;
    this.ariaBusy = String(request !== this.#shown);
    const content = await this.#content().catch((error) => (error.name === 'AbortError' ? null : failure(error)));
    if (!content || load !== this.#loads) return;
    this.#shown = request;
    this.ariaBusy = 'false';
    morph(this.firstChild, h('div', null, content));
  }

  async #content() {
    const { sql, scatter } = this.spec;
    let data = await this.#fetch(sql);
    const singlePoints = Boolean(scatter) && data.omitted_series > 0 && data.rows <= data.omitted_series + MAX_SERIES;
    if (singlePoints) data = await this.#fetch(scatter);
    const listed = data.series.map((s, color) => ({ ...s, color }));
    const selected = this.#selected;
    const added = selected.filter((name) => !listed.some((s) => s.name === name));
    const drawn = () => listed.filter((s) => selected.length === 0 || selected.includes(s.name));
    for (const s of added.length > 0 ? (await this.#fetch(sql, added)).series : []) {
      listed.push({ ...s, color: [...Array(MAX_SERIES).keys()].find((c) => !drawn().some((x) => x.color === c)) });
    }
    const visible = { ...data, series: drawn(), envelope: selected.length === 0 ? data.envelope : undefined };
    const hasPoints = visible.series.some((s) => s.segments[0].length > 0);
    const empty = this.spec.unbounded || data.ownPeriod ? 'No data.' : 'No data in this time range.';
    return [hasPoints ? this.#plot(visible, singlePoints) : this.#placeholder(empty),
      this.#legend(data, listed), h('p', { class: 'notes' }, notes(visible, data.series.length + data.omitted_series))];
  }

  /** @type {(data: ChartData, scatter: boolean) => Element} */
  #plot(data, scatter) {
    const { sql, title, height, unbounded, look, latest, episodes = [] } = this.spec;
    const looks = data.series.map((s) => ({ ...lookOf(s.column, tablesIn(sql)), ...look }));
    const thresholds = [...new Map(looks.flatMap((l) => thresholdsOf(l, latest)).map((t) => [t.at, t])).values()];
    const unit = looks.every((l) => l.unit === looks[0].unit) ? looks[0].unit ?? '' : '';
    const range = currentRange();
    const times = range.explicit ? [range.start, range.end] : [range.end]; // a new cluster's data fills the chart
    const width = (this.#width * 16) / parseFloat(getComputedStyle(document.documentElement).fontSize);
    const axis = unbounded || data.ownPeriod ? [] : times;
    const plot = new Plot(data, { width, height, times: axis, thresholds, episodes, scatter });
    return this.#cursor.attach(plot, title, unit, !unbounded);
  }

  /** @param {string[]} names */
  #select(names) {
    this.#selected = [...new Set(names)].slice(-MAX_SERIES);
    this.#load();
  }

  /** @type {(data: ChartData, listed: Series[]) => ?Element} */
  #legend(data, listed) {
    const selected = this.#selected;
    if (listed.length <= 1 && selected.length === 0) return null;
    /** @param {string} name */
    const toggle = (name) =>
      this.#select(selected.includes(name) ? selected.filter((n) => n !== name) : [...selected, name]);
    /** @param {{currentTarget: HTMLInputElement}} event */
    const onchange = ({ currentTarget: input }) => {
      if (input.value) this.#select([...selected, input.value]);
      input.value = '';
    };
    return h('div', { class: 'legend', role: 'group', 'aria-label': 'Series of ' + this.spec.title },
      h('span', null, listed.map((s) => h('button', {
        type: 'button', title: s.name, 'aria-pressed': String(selected.includes(s.name)), onclick: () => toggle(s.name),
      }, h('i', { class: 'color' + s.color }), h('span', null, s.name)))),
      data.omitted_series > 0 && [
        h('input',
          { list: this.#listID, placeholder: 'Other series…', 'aria-label': 'Select another series', onchange }),
        h('datalist', { id: this.#listID }, data.others.map((value) => h('option', { value })))],
      selected.length > 0
        && h('button', { type: 'button', class: 'reset', onclick: () => this.#select([]) }, 'Show all'));
  }
}
customElements.define('signalbox-chart', Chart);

/** @type {(data: ChartData, total: number) => string} Says what the chart leaves out. */
function notes(data, total) {
  const count = data.series.length + ' of ' + number(total) + ' series';
  return [
    data.bars && 'X axis: ' + label(data.x),
    data.series.length < total && (data.envelope ? 'Highest ' + count + '; the grey band spans all' : count),
    data.omitted_categories > 0 && number(data.omitted_categories) + ' smaller categories omitted',
    data.interval_ms >= 1000 && data.series.some((s) => s.bands)
      && 'Line: mean per ' + duration(data.interval_ms / 1000) + '; band: min to max',
    data.ownPeriod && 'The query sets the period',
    data.notice,
  ].filter((note) => note).join(' · ');
}

/** @type {(sql: string, title: string, options?: ChartOptions) => Element} */
export const chart = (sql, title, options) =>
  Object.assign(new Chart(), { spec: { sql, title, height: 240, ...options } });

/**
 * Charts one column of a time series.
 * @param {Table} t
 * @param {string[]} keys The columns that identify a series.
 * @param {string} measure
 * @param {ChartOptions & {where?: string}} [options]
 */
export function overTime(t, keys, measure, { where = '', ...options } = {}) {
  const value = `CAST(${quoteName(measure)} AS DOUBLE) AS ${quoteName(measure)}`;
  /** @param {string[]} names */
  const select = (names) => 'SELECT '
    + [quoteName(t.time), ...names.map((name) => `CAST(${quoteName(name)} AS STRING)`), value].join(', ')
    + ' FROM ' + quoteName(t.name) + where;
  return chart(select(keys), titleOf(measure, t.name) + ' over time', { scatter: select([]), ...options });
}

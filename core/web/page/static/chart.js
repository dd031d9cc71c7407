// @ts-check
// The chart element. It loads its own data, so a slow or failing query affects nothing else on the page.
import { quoteName, tablesIn } from './api.js';
import { withClock } from './chartclock.js';
import { Cursor } from './chartcursor.js';
import { Lanes } from './chartlanes.js';
import { legendTable, statisticsOf } from './chartlegend.js';
import { pie } from './chartpie.js';
import { Plot } from './chartplot.js';
import { ageNote, coverageLabel, coverageLines, details, nothing } from './coverage.js';
import { h, morph } from './dom.js';
import { duration, label, number, plural } from './format.js';
import { lookOf, mapped, thresholdsOf, titleOf } from './look.js';
import { failure, panelParams, throttled } from './panel.js';
import { currentRange, utcDaysNote } from './range.js';
import { chosenFilters } from './filter.js';
/** @import { ChartData, Panel, Series, Table } from './types.js' */

const MAX_SERIES = 8; // as on the node
const MIN_REFRESH = 5000; // ms
const MAX_REFRESH = 300000;
const RETRY = 2000; // ms after a lost connection
const WIDTH_STEP = 100; // pixels; viewers with similar screens share a response

/**
 * @typedef {object} ChartOptions
 * @property {number} [height]
 * @property {boolean} [headed] It shows its title, and the time that it covers.
 * @property {boolean} [unbounded] The time range does not apply.
 * @property {Panel} [panel] Its look overrides that of the charted column.
 * @property {(column: string) => any} [latest] Resolves thresholds that refer to another column.
 * @property {{start: number, end: number}[]} [episodes]
 * @property {string} [scatter] A query without series, for when each series turns out to be a single point.
 */

const COLORS = Array.from({ length: MAX_SERIES }, (_, i) => 'color' + i);

/** @type {Map<string, string>} The colour of each series, so that a device looks alike in all charts. */
const usualColors = new Map();

/** @type {Set<string>} Series whose usual colour has changed. It changes only once, because there may be too few for all. */
const recolored = new Set();

/**
 * Gives each name its usual colour. If an earlier name has that, it gets a free one, and the other charts follow.
 * @type {(names: string[]) => string[]}
 */
function colorsFor(names) {
  const colors = names.map((name) => usualColors.get(name)).map((c, i, all) => (all.indexOf(c) === i ? c : undefined));
  const free = COLORS.filter((c) => !colors.includes(c));
  const before = recolored.size;
  names.forEach((name, i) => {
    if (colors[i]) return;
    colors[i] = free.shift();
    if (recolored.has(name)) return;

    if (usualColors.has(name)) recolored.add(name);
    usualColors.set(name, colors[i]);
  });

  if (recolored.size > before) queueMicrotask(Chart.reloadAll);
  return colors;
}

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

  static reloadAll() {
    for (const el of document.querySelectorAll('signalbox-chart')) if (el instanceof Chart) el.#load();
  }

  connectedCallback() {
    this.#selected = history.state?.series?.[this.spec.sql] ?? [];
    this.replaceChildren(h('div', null, this.#heading({}), this.#placeholder('Loading…')));
    this.#resize.observe(this);
  }

  disconnectedCallback() { this.#resize.disconnect(); }

  /** @param {Chart} next Called by morph() when the page is redrawn. */
  adopt(next) {
    if (next.spec.sql !== this.spec.sql || next.spec.panel.params !== this.spec.panel.params) {
      this.#selected = [];
      this.#cursor.clear();
    }
    this.spec = next.spec;
    this.#load();
  }

  /** @param {Partial<ChartData>} data */
  #heading(data) {
    const { headed, title, panel } = this.spec;
    const note = [panel.unit, coverageLabel(data, panel.range)].filter((text) => text).join(' · ');
    return headed && h('h2', null, title, note && h('small', null, note));
  }

  /** @param {string} text */
  #placeholder(text) { return h('p', { class: 'placeholder', style: `height: ${this.spec.height / 16}rem` }, text); }

  /** @type {(sql: string, names?: string[]) => Promise<ChartData>} */
  #fetch(sql, names = []) {
    const width = String(Math.ceil(this.#width / WIDTH_STEP) * WIDTH_STEP);
    const { panel } = this.spec;
    const range = this.spec.unbounded ? {} : { age: String(MIN_REFRESH / 1000), ...panelParams(panel) };
    const params = [...Object.entries({ format: 'chart', q: sql, width, ...range }), ...names.map((n) => ['series', n]),
      ...rightColumns(panel).map((name) => ['right', name])];
    if (panel.type) params.push(['type', panel.type], ['stack', String(Boolean(panel.stack))]);
    if (statisticsOf(panel).length > 0) params.push(['summary', 'true']);
    const refresh = (/** @type {ChartData} */ data) =>
      Math.min(MAX_REFRESH, Math.max(MIN_REFRESH, data.interval_ms / 2));
    return throttled(params, this.spec.unbounded ? undefined : refresh).then(withClock);
  }

  async #load() {
    const load = ++this.#loads;
    const request = JSON.stringify([this.spec.sql, panelParams(this.spec.panel), chosenFilters(), this.#selected]);
    this.#rememberSelection();
    this.#width = this.clientWidth;
    this.ariaBusy = String(request !== this.#shown);
    const content = await this.#content()
      .catch((error) => (error.name === 'AbortError' || error.unanswered ? null : [this.#heading({}), failure(error)]));
    if (load !== this.#loads) return;
    if (!content) { // a paused page would not ask again
      setTimeout(() => this.isConnected && load === this.#loads && this.#load(), RETRY);
      return;
    }

    this.#shown = request;
    this.ariaBusy = 'false';
    morph(this.firstChild, h('div', null, content));
  }

  /** The browser keeps the state of a history entry through a reload. */
  #rememberSelection() {
    const series = history.state?.series ?? {};
    if (String(series[this.spec.sql] ?? []) === String(this.#selected)) return;
    history.replaceState({ ...history.state, series: { ...series, [this.spec.sql]: this.#selected } }, '');
  }

  async #content() {
    const { sql, scatter } = this.spec;
    let data = await this.#fetch(sql);
    const singlePoints = Boolean(scatter) && data.omitted_series > 0 && data.rows <= data.omitted_series + MAX_SERIES;
    if (singlePoints) data = await this.#fetch(scatter);
    const side = (/** @type {Series} */ s) => Number(rightColumns(this.spec.panel).includes(s.column));
    const sorted = data.series.toSorted((a, b) => side(a) - side(b));
    const colors = colorsFor(sorted.map((s) => s.name));
    const listed = sorted.map((s, i) => this.#styled(s, colors[i]));
    const selected = this.#selected;
    const drawn = () => listed.filter((s) => selected.length === 0 || selected.includes(s.name));
    if (selected.some((name) => !listed.some((s) => s.name === name))) {
      const own = await this.#fetch(sql, selected); // all of them, because a response numbers its states
      for (const s of own.series) {
        const i = listed.findIndex((x) => x.name === s.name);
        const color = listed[i]?.color
          ?? [usualColors.get(s.name), ...COLORS].find((c) => c && !drawn().some((x) => x.color === c));
        listed[i < 0 ? listed.length : i] = this.#styled(s, color);
      }
      data = { ...data, states: own.states };
    }
    const visible = { ...data, series: drawn(), envelope: selected.length === 0 ? data.envelope : undefined };
    const hasPoints = visible.series.some((s) => s.segments[0].length > 0);
    const total = data.series.filter((s) => !s.remainder).length + data.omitted_series;
    return [this.#heading(data), hasPoints ? this.#plot(visible, singlePoints) : this.#placeholder(nothing('data', data)),
      data.type !== 'pie' && this.#legend(data, hasLanes(data) ? [] : listed),
      h('p', { class: 'notes' }, notes(visible, total, this.spec.panel)),
      this.spec.headed && details(coverageLines(data))];
  }

  /** @type {(s: Series, color: string) => Series} */
  #styled(s, color) {
    const { sql, panel } = this.spec;
    const right = rightColumns(panel).includes(s.column);
    const look = { ...lookOf(s.column, tablesIn(sql)), ...(right ? panel.right : panel) };
    const named = mapped(panel, s.name);
    if (!['steps', 'states'].includes(panel.type)) delete look.values; // a sum or a mean is not a code
    return { ...s, right, look, title: named.text ?? s.name, color: named.color ?? color };
  }

  /** @type {(data: ChartData, scatter: boolean) => Element[]} */
  #plot(data, scatter) {
    const { title, height, unbounded, panel, latest, episodes = [] } = this.spec;
    if (data.type === 'pie') return [pie(data.series, title)];
    const limits = data.series.flatMap(({ look, right }) => thresholdsOf(look, latest).map((t) => ({ ...t, right })));
    const thresholds = [...new Map(limits.map((t) => [t.at + ' ' + t.right, t])).values()];
    const range = currentRange(panel.range);
    // Otherwise a new cluster's data fills the chart.
    const fromStart = (range.explicit || Boolean(range.instants)) && range.start > 0;
    const times = unbounded || data.ownPeriod ? [] : [range.end, ...(fromStart ? [range.start] : [])];
    const width = (this.#width * 16) / parseFloat(getComputedStyle(document.documentElement).fontSize);
    const options = { width, height, times, thresholds, episodes, scatter, panel };
    const plot = hasLanes(data) ? new Lanes(data, options) : new Plot(data, options);
    return [this.#cursor.attach(plot, title, !unbounded && !panel.range), plot instanceof Lanes && plot.key()];
  }

  /** @param {string[]} names */
  #select(names) {
    this.#selected = [...new Set(names)].slice(-MAX_SERIES);
    this.#load();
  }

  /** @type {(data: ChartData, listed: Series[]) => ?Element} */
  #legend(data, listed) {
    const selected = this.#selected;
    const statistics = statisticsOf(this.spec.panel);
    const hasValues = statistics.length > 0 && listed.length > 0;
    if (!hasValues && listed.length <= 1 && data.omitted_series === 0 && selected.length === 0) return null;
    /** @param {string} name */
    const toggle = (name) =>
      this.#select(selected.includes(name) ? selected.filter((n) => n !== name) : [...selected, name]);
    /** @param {{currentTarget: HTMLInputElement}} event */
    const onchange = ({ currentTarget: input }) => {
      if (input.value) this.#select([...selected, input.value]);
      input.value = '';
    };
    /** @param {Series} s */
    const button = (s) => h('button', {
      type: 'button', title: s.name, 'aria-pressed': String(selected.includes(s.name)), onclick: () => toggle(s.name),
    }, h('i', { class: s.color }), h('span', null, s.title + (s.right ? ' (right)' : '')));
    return h('div', { class: 'legend', role: 'group', 'aria-label': 'Series of ' + this.spec.title },
      hasValues ? legendTable(listed, statistics, { data, end: currentRange(this.spec.panel.range).end, button })
        : h('span', null, listed.map(button)),
      data.omitted_series > 0 && [
        h('input',
          { list: this.#listID, placeholder: 'Other series…', 'aria-label': 'Select another series', onchange }),
        h('datalist', { id: this.#listID }, data.others.map((value) => h('option', { value })))],
      selected.length > 0
        && h('button', { type: 'button', class: 'reset', onclick: () => this.#select([]) }, 'Show all'));
  }
}
customElements.define('signalbox-chart', Chart);

/** @param {Panel} panel */
const rightColumns = (panel) => [panel.right?.columns ?? []].flat();

/** @param {ChartData} data */
const hasLanes = (data) => data.type === 'states' || data.type === 'heatmap';

/** @type {(data: ChartData) => string} Says how values were combined. */
function reduction({ type = 'line', series, interval_ms: ms }) {
  const interval = duration(Math.max(1, ms / 1000));
  const hasBands = series.some((s) => s.bands);
  if (type === 'steps' || type === 'states') return 'Changes within ' + interval + ' may be merged';
  if (type !== 'line') return 'Mean per ' + interval + (hasBands ? '; band: min to max' : '');
  if (ms < 1000) return '';
  return hasBands ? 'Line: mean per ' + interval + '; band: min to max' : 'Mean per ' + interval;
}

/** @type {(data: ChartData, total: number, panel: Panel) => string} Says what the chart leaves out. */
function notes(data, total, panel) {
  const count = data.series.length + ' of ' + number(total) + ' series';
  return [
    data.bars && data.x && 'X axis: ' + label(data.x),
    data.series.length < total && !data.series.at(-1)?.remainder
      && (data.envelope ? 'Highest ' + count + '; the grey band spans all' : count),
    data.omitted_categories > 0 && number(data.omitted_categories) + ' smaller categories omitted',
    data.rows_outside_range > 0 && plural(data.rows_outside_range, 'row') + ' outside the time range',
    data.partial_series > 0 && `The total is lower where ${number(data.partial_series)} of the series had no data`,
    data.interval_ms > 0 && reduction(data),
    data.clock.note,
    ageNote(data),
    utcDaysNote(data, panel.range),
    data.ownPeriod && 'The query sets the period',
    data.notice,
  ].filter((note) => note).join(' · ');
}

/** @type {(sql: string, title: string, options?: ChartOptions) => Element} */
export const chart = (sql, title, options) =>
  Object.assign(new Chart(), { spec: { sql, title, height: 240, panel: {}, ...options } });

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

// @ts-check
// Draws reduced series as SVG: axes, lines or bars, thresholds and alert episodes.
import { h } from './dom.js';
import { timeTicks, valueTicks } from './ticks.js';
/** @import { ChartData, Point } from './types.js' */

/**
 * @typedef {object} PlotOptions
 * @property {number} width
 * @property {number} height
 * @property {number[]} times That the x axis includes, besides those of the data.
 * @property {{tone: string, at: number, text: string}[]} thresholds
 * @property {{start: number, end: number}[]} episodes
 * @property {boolean} scatter Points are not connected.
 */

const LETTER = 7; // approximate width in pixels
const TOP = 10;
const MIN_PEAK = 12; // pixels
const FEW_POINTS = 40; // up to which each has a dot

/** @param {number} v */
function tickText(v) {
  const size = Math.abs(v);
  const extreme = size >= 1e12 || (size > 0 && size < 1e-5);
  return extreme ? v.toExponential(2) : (v + 0).toLocaleString('en', { maximumSignificantDigits: 14 });
}

/** @type {(values: number[], share: number) => number} */
const quantile = (values, share) => values.sort((a, b) => a - b)[Math.round(share * (values.length - 1))];

/**
 * The intervals that are far taller than most, or reach beyond nearly all others, as a thaw does among defrost cycles.
 * @param {{x: number, top: number, bottom: number}[]} all In pixels.
 */
function peaksOf(all) {
  const tall = 2 * quantile(all.map((b) => b.bottom - b.top), 0.9);
  const high = quantile(all.map((b) => b.top), 0.02) - MIN_PEAK / 2;
  const low = quantile(all.map((b) => b.bottom), 0.98) + MIN_PEAK / 2;
  return all.filter((b) => b.bottom - b.top > MIN_PEAK)
    .filter((b) => b.bottom - b.top > tall || b.top < high || b.bottom > low);
}

export class Plot {
  /**
   * @param {ChartData} data With at least one point.
   * @param {PlotOptions} options
   */
  constructor(data, options) {
    this.data = data;
    this.options = options;
    /** @type {Point[]} */
    this.points = data.series.flatMap((s) => s.segments.flat());
    for (const e of data.envelope?.flat() ?? []) this.points.push([e.at, e.min], [e.at, e.max]);
    this.points.sort((a, b) => a[0] - b[0]);
    const values = [...this.points.map((p) => p[1]), ...options.thresholds.map((t) => t.at), ...(data.bars ? [0] : [])];
    this.ticks = valueTicks(Math.min(...values), Math.max(...values), Math.max(2, Math.floor(options.height / 32)));
    this.left = 12 + LETTER * Math.max(4, ...this.ticks.map((v) => tickText(v).length));
    this.right = options.width - 8;
    this.bottom = options.height - 24;
    this.end = data.bars ? data.categories.length - 0.5 : Math.max(this.points.at(-1)[0], ...options.times);
    this.start = data.bars ? -0.5 : Math.min(this.points[0][0], this.end - 1000, ...options.times);
  }

  /** @param {number} at */
  x(at) { return this.left + ((at - this.start) / (this.end - this.start)) * (this.right - this.left); }

  /** @param {number} v */
  y(v) { return this.bottom - ((v - this.ticks[0]) / (this.ticks.at(-1) - this.ticks[0])) * (this.bottom - TOP); }

  /** @param {number} x The inverse of x(), limited to the axis. */
  at(x) {
    return this.start + Math.min(1, Math.max(0, (x - this.left) / (this.right - this.left))) * (this.end - this.start);
  }

  /** @param {number[][]} points */
  path(points) { return 'M' + points.map(([at, v]) => this.x(at).toFixed(1) + ' ' + this.y(v).toFixed(1)).join('L'); }

  /** @type {(kind: string, from: number, to: number) => ?Element} Shades a part of the x axis. */
  shade(kind, from, to) {
    if (to < this.start || from > this.end) return null;
    const x = this.x(Math.max(from, this.start));
    const width = Math.max(1, this.x(Math.min(to, this.end)) - x);
    return h('rect', { class: kind, x, width, y: TOP, height: this.bottom - TOP });
  }

  /** @param {any[]} content */
  svg(...content) {
    return h('svg', { viewBox: `0 0 ${this.options.width} ${this.options.height}`, 'aria-hidden': 'true' }, content);
  }

  draw() {
    /** @param {number} v */
    const across = (v) => this.path([[this.start, v], [this.end, v]]);
    const labels = this.data.bars ? this.#categoryTicks()
      : timeTicks(this.start, this.end, (this.right - this.left) / 70);
    const fitting = labels.filter((t) => this.x(t.at) + (t.text.length * LETTER) / 2 <= this.options.width);
    return this.svg(
      h('g', { class: 'episodes' }, this.options.episodes.map((e) => this.shade('episode', e.start, e.end))),
      h('path', { class: 'gridline', d: this.ticks.map(across).join('') }),
      this.ticks.map((v) => h('text', { x: this.left - 8, y: this.y(v) + 4, 'text-anchor': 'end' }, tickText(v))),
      fitting.map((t) => h('text', { x: this.x(t.at), y: this.bottom + 18, 'text-anchor': 'middle' }, t.text)),
      this.data.bars ? this.#bars() : [this.#envelope(), this.#bands(), this.#lines()],
      this.options.thresholds.map((t) => h('g', { class: 'threshold ' + t.tone }, h('path', { d: across(t.at) }),
        h('text', { x: this.left + (t.tone === 'bad' ? 4 : 10 * LETTER), y: this.y(t.at) - 4 }, t.text))));
  }

  #categoryTicks() {
    const room = this.x(1) - this.x(0);
    const letters = Math.max(10, Math.floor(room / LETTER) - 1);
    const names = this.data.categories.map((name) => (name.length > letters ? name.slice(0, letters - 1) + '…' : name));
    const every = Math.ceil(((Math.max(...names.map((name) => name.length)) + 1) * LETTER) / room);
    return names.map((text, at) => ({ at, text })).filter(({ at }) => at % every === 0);
  }

  #bars() {
    const { series } = this.data;
    const width = Math.min(60, ((this.x(1) - this.x(0)) * 0.8) / series.length);
    return series.map((s, i) => h('path', { class: 'bars color' + s.color, d: s.segments.flat().map(([at, v]) =>
      `M${this.x(at) + (i - series.length / 2) * width} ${this.y(0)}`
        + `V${this.y(v)}h${width * 0.9}V${this.y(0)}z`).join('') }));
  }

  #envelope() {
    const outlines = (this.data.envelope ?? []).map((segment) =>
      this.path([...segment.map((e) => [e.at, e.max]), ...segment.toReversed().map((e) => [e.at, e.min])]) + 'z');
    return h('path', { class: 'envelope', d: outlines.join('') });
  }

  /** The range of each interval. A peak is too narrow for a light band, so it also gets a stroke. */
  #bands() {
    const dense = this.options.scatter ? [] : this.data.series.filter((s) => s.bands);
    return dense.map((s) => {
      const outlines = s.bands.map((bands) => this.path([...bands.map(([at, , , max]) => [at, max]),
        ...bands.toReversed().map(([at, , min]) => [at, min])]) + 'z');
      const peaks = peaksOf(s.bands.flat().map(([at, , min, max]) =>
        ({ x: this.x(at), top: this.y(max), bottom: this.y(min) })));
      return h('g', { class: 'color' + s.color, style: `--bands: ${dense.length}` },
        h('path', { class: 'band', d: outlines.join('') }),
        h('path', { class: 'peaks', d: peaks.map((b) => `M${b.x} ${b.top}V${b.bottom}`).join('') }));
    });
  }

  #lines() {
    return this.data.series.map((s) => {
      const segments = (!this.options.scatter && s.bands) || s.segments; // a band starts with its time and mean
      const allDots = this.options.scatter || segments.flat().length <= FEW_POINTS;
      const dots = segments.filter((points) => allDots || this.x(points.at(-1)[0]) - this.x(points[0][0]) < 1).flat();
      return h('g', { class: 'color' + s.color },
        h('path',
          { class: 'line', d: this.options.scatter ? '' : segments.map((points) => this.path(points)).join('') }),
        h('path', { class: 'dots', d: dots.map((p) => this.path([p]) + 'h0').join('') }));
    });
  }
}

// @ts-check
// Draws reduced series as SVG: axes, lines, steps or bars, thresholds and alert episodes.
import { Frame, LETTER, TOP } from './chartframe.js';
import { h } from './dom.js';
import { quantity } from './quantity.js';
import { valueTicks } from './ticks.js';
/** @import { PlotOptions } from './chartframe.js' */
/** @import { ChartData, Point, Series } from './types.js' */

/** @typedef {{low: number, high: number, ticks: {at: number, text: string}[], width: number}} Scale A value axis. */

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

export class Plot extends Frame {
  /** @type {Map<number[], number>} Where each stacked point begins. */ #bases = new Map();

  /**
   * @param {ChartData} data With at least one point.
   * @param {PlotOptions} options
   */
  constructor(data, options) {
    super(data, options);
    this.hasBars = data.type ? data.type === 'bars' : data.bars;
    /** @type {Point[]} */
    this.points = data.series.flatMap((s) => s.segments.flat());
    for (const e of data.envelope?.flat() ?? []) this.points.push([e.at, e.min], [e.at, e.max]);
    this.points.sort((a, b) => a[0] - b[0]);
    if (options.panel.stack) this.#stack();
    this.scales = [this.#scale(false), this.#scale(true)];
    this.left = this.scales[0]?.width ?? 8;
    this.right = options.width - (this.scales[1]?.width ?? 8);
  }

  /** Positive values pile up above zero, and negative ones below. */
  #stack() {
    const totals = new Map();
    for (const s of this.data.series.filter((x) => !x.right)) {
      const points = s.segments.flat();
      const negative = points.every((p) => p[1] <= 0) && points.some((p) => p[1] < 0);
      for (const p of points) {
        const pile = p[0] + (negative || p[1] < 0 ? '-' : '+');
        this.#bases.set(p, totals.get(pile) ?? 0);
        totals.set(pile, this.#top(p));
      }
    }
  }

  /** @param {number[]} p */
  #top(p) { return (this.#bases.get(p) ?? 0) + p[1]; }

  /** @type {(right: boolean) => ?Scale} */
  #scale(right) {
    const { panel, thresholds, height } = this.options;
    const series = this.data.series.filter((s) => s.right === right);
    const values = series.flatMap((s) => s.segments.flat()).map((p) => this.#top(p));
    if (values.length === 0) return null;
    values.push(...series.flatMap((s) => s.bands?.flat() ?? []).flatMap((b) => b.slice(2)),
      ...(this.data.envelope?.flat() ?? []).flatMap((e) => [e.min, e.max]),
      ...thresholds.filter((t) => t.right === right).map((t) => t.at));
    if (!right && (this.hasBars || panel.stack)) values.push(0);
    const { min, max } = right ? panel.right : panel;
    const least = Number(min ?? Math.min(...values, max ?? Infinity));
    const round = valueTicks(least, Number(max ?? Math.max(...values, least)), Math.max(2, Math.floor(height / 32)));
    const [low, high] = [Number(min ?? round[0]), Number(max ?? round.at(-1))];
    const unit = series.every((s) => s.duration) ? 'h' : right && series[0].look.unit;
    const { look } = series[0];
    const takesPrefix = unit !== 'h' && series.every((s) => s.look.si_prefix && s.look.unit === look.unit)
      && high - low >= Math.max(-low, high) / 10; // otherwise three digits would not tell the ticks apart
    /** @param {number} at */
    const textOf = (at) =>
      (takesPrefix ? quantity(at, { unit: look.unit, si_prefix: true }) : tickText(at) + (unit ? ' ' + unit : ''));
    const ticks = round.filter((at) => at >= low && at <= high).map((at) => ({ at, text: textOf(at) }));
    return { low, high, ticks, width: 12 + LETTER * Math.max(4, ...ticks.map((t) => t.text.length)) };
  }

  /** @type {(v: number, right?: boolean) => number} A value beyond min or max is drawn at the edge. */
  y(v, right = false) {
    const { low, high } = this.scales[Number(right)];
    return this.bottom - Math.min(1, Math.max(0, (v - low) / (high - low || 1))) * (this.bottom - TOP);
  }

  /** @type {(points: number[][], right?: boolean) => string} Beside bars, it runs through their middles. */
  path(points, right) {
    return 'M' + points.map((p) => this.x(this.middle(p[0])).toFixed(1) + ' ' + this.y(this.#top(p), right).toFixed(1))
      .join('L');
  }

  draw() {
    /** @type {(v: number, right: boolean) => string} */
    const across = (v, right) => `M${this.left} ${this.y(v, right).toFixed(1)}H${this.right}`;
    const [left, right] = this.scales;
    const { bars = [], lines = [] } =
      Object.groupBy(this.data.series, (s) => (this.hasBars && !s.right ? 'bars' : 'lines'));
    const thresholds = this.options.thresholds.filter((t) => {
      const scale = t.right ? right : left;
      return t.at >= scale?.low && t.at <= scale?.high;
    });
    const { place } = this.data.clock;
    const episodes = this.options.episodes.map((e) => this.shade('episode', place(e.start), place(e.end)));
    return this.svg(
      h('g', { class: 'episodes' }, episodes),
      h('path', { class: 'gridline', d: (left ?? right).ticks.map((t) => across(t.at, !left)).join('') }),
      left?.ticks.map((t) => h('text', { x: this.left - 8, y: this.y(t.at) + 4, 'text-anchor': 'end' }, t.text)),
      right?.ticks.map((t) => h('text', { x: this.right + 8, y: this.y(t.at, true) + 4 }, t.text)),
      this.xLabels(), this.#bars(bars), this.#envelope(), this.#bands(), this.#areas(lines), this.#lines(lines),
      thresholds.map((t) => h('g', { class: 'threshold ' + t.tone }, h('path', { d: across(t.at, t.right) }),
        h('text', { x: this.left + (t.tone === 'bad' ? 4 : 10 * LETTER), y: this.y(t.at, t.right) - 4 }, t.text))));
  }

  /** @param {Series[]} series */
  #bars(series) {
    const abreast = this.options.panel.stack ? 1 : series.length;
    return series.map((s, i) => h('path', { class: 'bars ' + s.color, d: s.segments.flat().map((p) => {
      const [left, right] = this.extent(p[0]).map((at) => this.x(at));
      const room = right - left;
      const dense = room < 3; // gaps below a pixel would only make the bars pale
      const width = dense ? Math.max(0.5, room / abreast) : Math.min(60, (room * 0.8) / abreast);
      const x = left + room / 2 + ((i % abreast) - abreast / 2) * width;
      const base = this.y(this.#bases.get(p) ?? 0);
      return `M${x} ${base}V${this.y(this.#top(p))}h${width * (dense ? 1 : 0.9)}V${base}z`;
    }).join('') }));
  }

  /** @param {Series[]} series */
  #areas(series) {
    return series.filter((s) => this.options.panel.stack && !s.right).map((s) => h('path', {
      class: 'area ' + s.color,
      d: s.segments.filter((points) => points.length > 0).map((points) =>
        this.path([...points, ...points.toReversed().map((p) => [p[0], this.#bases.get(p)])]) + 'z').join(''),
    }));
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
        ...bands.toReversed().map(([at, , min]) => [at, min])], s.right) + 'z');
      const peaks = peaksOf(s.bands.flat().map(([at, , min, max]) =>
        ({ x: this.x(this.middle(at)), top: this.y(max, s.right), bottom: this.y(min, s.right) })));
      return h('g', { class: s.color, style: `--bands: ${dense.length}` },
        h('path', { class: 'band', d: outlines.join('') }),
        h('path', { class: 'peaks', d: peaks.map((b) => `M${b.x} ${b.top}V${b.bottom}`).join('') }));
    });
  }

  /** @param {Series[]} series */
  #lines(series) {
    /** @param {number[][]} points */
    const corners = (points) => points.flatMap((p, i) => [p, [points[i + 1]?.[0] ?? this.heldUntil, p[1]]]);
    return series.filter((s) => s.segments[0].length > 0).map((s) => {
      const segments = (!this.options.scatter && s.bands) || s.segments; // a band starts with its time and mean
      const allDots = this.options.scatter || segments.flat().length <= FEW_POINTS;
      const dots = segments.filter((points) => allDots || this.x(points.at(-1)[0]) - this.x(points[0][0]) < 1).flat();
      const line = segments.map((points) => this.path(this.holds ? corners(points) : points, s.right)).join('');
      return h('g', { class: s.color }, h('path', { class: 'line', d: this.options.scatter ? '' : line }),
        h('path', { class: 'dots', d: dots.map((p) => this.path([p], s.right) + 'h0').join('') }));
    });
  }
}

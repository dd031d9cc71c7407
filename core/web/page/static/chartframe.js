// @ts-check
// What all charts with an x axis share.
import { h } from './dom.js';
import { duration, label } from './format.js';
import { mapped } from './look.js';
import { quantity } from './quantity.js';
import { timeTicks } from './ticks.js';
/** @import { ChartData, Panel, Series } from './types.js' */

/**
 * @typedef {object} PlotOptions
 * @property {number} width
 * @property {number} height
 * @property {number[]} times Instants that the x axis includes, besides those of the data.
 * @property {{tone: string, at: number, text: string, right: boolean}[]} thresholds
 * @property {{start: number, end: number}[]} episodes
 * @property {boolean} scatter Points are not connected.
 * @property {Panel} panel
 */

export const LETTER = 7; // approximate width in pixels
export const TOP = 10;
const DAY = 86400000;
const LINE = 13; // pixels of a row of labels
const MAX_LABEL_ROWS = 6;

/** @type {(text: string, letters: number) => string} */
export const clip = (text, letters) => (text.length > letters ? text.slice(0, letters - 1) + '…' : text);

/** @type {(s: Series, v: number) => string} */
export function valueText(s, v) {
  if (s.duration) return (v < 0 ? '-' : '') + duration(Math.abs(v) * 3600);
  return mapped(s.look, v).text ?? quantity(v, s.look);
}

/** Subclasses set left, and may move right and bottom. */
export class Frame {
  /** @type {Map<number, [number, number]>} The bucket of each position, if they have a period. */ #buckets;

  /**
   * @param {ChartData} data With at least one point.
   * @param {PlotOptions} options
   */
  constructor(data, options) {
    this.data = data;
    this.options = options;
    const all = [...data.series.flatMap((s) => s.segments.flat()).map((p) => p[0]),
      ...(data.envelope?.flat() ?? []).map((e) => e.at)];
    /** The distinct places of points on the x axis, in order. */
    this.positions = [...new Set(all)].sort((a, b) => a - b);
    this.holds = data.type === 'steps' || data.type === 'states';
    this.#buckets = new Map(data.buckets?.map(([at, from, to]) => [at, [from, to]]));
    const times = options.times.map(data.clock.place);
    /** How much of the x axis the narrowest bar or cell takes; 0 if points have no extent. */
    this.span = data.bars ? 1 : ['bars', 'heatmap'].includes(data.type) ? this.#narrowest(times) : 0;
    this.left = 0;
    this.right = options.width - 8;
    /** The names of categories take turns in so many rows, if they do not fit side by side. */
    this.labelRows = data.bars ? this.#labelRows(options.width - 80) : 1;
    this.bottom = options.height - 24;
    const [first, last] = [this.positions[0], this.positions.at(-1)];
    this.end = data.bars ? data.categories.length - 0.5 : Math.max(this.extent(last)[1], ...times);
    this.start = data.bars ? -0.5 : Math.min(this.extent(first)[0], this.end - 1000, ...times);
    /** Up to when the last step or state is drawn. */
    this.heldUntil = Math.max(last, Math.min(this.end, data.clock.place(Date.now())));
  }

  /** @param {number[]} times Bars without a period are as wide as their neighbours allow. */
  #narrowest(times) {
    const { positions, data } = this;
    if (data.buckets) return Math.min(...data.buckets.map(([, from, to]) => to - from));
    const shortest = Math.min(...positions.slice(1).map((at, i) => at - positions[i]));
    if (shortest < Infinity) return Math.max(shortest, data.interval_ms);
    return Math.max(1000, (Math.max(positions[0], ...times) - Math.min(positions[0], ...times)) / 30);
  }

  /** @type {(at: number) => [number, number]} A bar or cell covers its bucket, or else is centred on its time. */
  extent(at) { return this.#buckets.get(at) ?? [at - this.span / 2, at + this.span / 2]; }

  /** @param {number} at The middle of its extent. */
  middle(at) {
    const [from, to] = this.extent(at);
    return (from + to) / 2;
  }

  /** @param {number} at Returns the position whose bar or cell is there, or else at itself. */
  positionAt(at) {
    if (this.data.bars) return Math.round(at);
    if (this.positions.includes(at)) return at; // the keyboard is there, also if that is the end of its bucket
    return this.positions.findLast((p) => this.extent(p)[0] <= at && at < this.extent(p)[1]) ?? at;
  }

  /** @param {number} at */
  nameOf(at) {
    const { bars, categories, x, clock } = this.data;
    if (bars) return label(x) + ' ' + (categories[Math.round(at)] ?? '');
    return clock.text(at).slice(0, clock.days ? 10 : undefined);
  }

  /** @param {number} at */
  x(at) { return this.left + ((at - this.start) / (this.end - this.start)) * (this.right - this.left); }

  /** @param {number} x The inverse of x(), limited to the axis. */
  at(x) {
    return this.start + Math.min(1, Math.max(0, (x - this.left) / (this.right - this.left))) * (this.end - this.start);
  }

  /** @type {(kind: string, from: number, to: number) => ?Element} Shades a part of the x axis. */
  shade(kind, from, to) {
    if (to < this.start || from > this.end) return null;
    const x = this.x(Math.max(from, this.start));
    const width = Math.max(1, this.x(Math.min(to, this.end)) - x);
    return h('rect', { class: kind, x, width, y: TOP, height: this.bottom - TOP });
  }

  /** @param {any[]} content */
  svg(...content) {
    return h('svg', { viewBox: `0 0 ${this.options.width} ${this.bottom + 24 + LINE * (this.labelRows - 1)}`, 'aria-hidden': 'true' }, content);
  }

  xLabels() {
    return (this.data.bars ? this.#categoryTicks() : this.#timeTicks())
      .filter((t) => this.data.bars || this.x(t.at) <= this.#rightmost(t.text))
      .map((t, i) => h('text', { x: Math.min(this.x(t.at), this.#rightmost(t.text)), y: this.bottom + 18 + LINE * (i % this.labelRows),
        'text-anchor': 'middle' }, t.text));
  }

  /** @param {string} text How far right its middle may be. */
  #rightmost(text) { return this.options.width - (text.length * LETTER) / 2; }

  /** @param {number} room The pixels of one category. Returns the labels, and over how many categories each reaches. */
  #categoryNames(room) {
    const names = this.data.categories.map((name) => clip(name, Math.max(10, Math.floor(room / LETTER) - 1)));
    return { names, reach: Math.ceil(((Math.max(...names.map((name) => name.length)) + 1) * LETTER) / room) };
  }

  /** @param {number} width Of the x axis, roughly. */
  #labelRows(width) {
    const { reach } = this.#categoryNames(width / this.data.categories.length);
    return reach <= MAX_LABEL_ROWS ? reach : 1;
  }

  #timeTicks() {
    const most = (this.right - this.left) / 70;
    if (this.span < 0.9 * DAY) return timeTicks(this.start, this.end, most, this.data.clock);
    const pattern = this.end - this.start > 400 * DAY ? { year: 'numeric' } : this.span < 27 * DAY && { day: 'numeric' };
    const format =
      new Intl.DateTimeFormat('en', /** @type {object} */ ({ month: 'short', timeZone: 'UTC', ...pattern }));
    const ticks = []; // days and months are named below the middle of their bars
    for (const at of this.positions) {
      const middle = this.middle(at);
      if (middle - (ticks.at(-1)?.at ?? -Infinity) < (this.end - this.start) / most) continue;
      const named = this.data.buckets ? this.extent(at)[0] + DAY / 2 : at;
      ticks.push({ at: middle, text: format.format(Date.parse(this.data.clock.text(named).slice(0, 10))) });
    }
    return ticks;
  }

  #categoryTicks() {
    const { names, reach } = this.#categoryNames(this.x(1) - this.x(0));
    const every = Math.ceil(reach / this.labelRows);
    return names.map((text, at) => ({ at, text })).filter(({ at }) => at % every === 0);
  }
}

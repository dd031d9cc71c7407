// @ts-check
// Charts with a row for each series: state timelines and heat maps.
import { clip, Frame, LETTER, TOP, valueText } from './chartframe.js';
import { h } from './dom.js';
import { duration } from './format.js';
import { mapped, tone } from './look.js';
/** @import { PlotOptions } from './chartframe.js' */
/** @import { ChartData, Point, Series } from './types.js' */

const MIN_WIDTH = 3; // pixels of the shortest state
const SHADES = 24;
const WEEKDAYS = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday', 'Sunday'];
const PALETTE = ['blue', 'orange', 'green', 'purple', 'pink', 'teal', 'yellow', 'grey'].map((name) => 'hue-' + name);

/** @typedef {{at: number, from: number, to: number, value: number}} Cell */

/** @type {(a: Series, b: Series) => number} */
function byName(a, b) {
  const [first, second] = [a, b].map((s) => WEEKDAYS.findIndex((day) => [day, day.slice(0, 3)].includes(s.name)));
  return first - second || a.name.localeCompare(b.name, 'en', { numeric: true });
}

/** @type {(...xywh: number[]) => string} */
const box = (x, y, width, height) => `M${x.toFixed(1)} ${y}H${(x + width).toFixed(1)}v${height}H${x.toFixed(1)}z`;

export class Lanes extends Frame {
  /**
   * @param {ChartData} data
   * @param {PlotOptions} options
   */
  constructor(data, options) {
    super(data, options);
    this.lanes = data.series.toSorted(byName);
    this.pitch = Math.max(16, Math.min(56, Math.floor((this.bottom - TOP) / this.lanes.length)));
    this.bottom = TOP + this.pitch * this.lanes.length;
    this.letters = Math.min(Math.floor(options.width / 4 / LETTER), Math.max(...this.lanes.map((s) => s.name.length)));
    this.left = 12 + LETTER * this.letters;
    /** @type {Cell[][]} */
    this.cells = this.lanes.map((s) => s.segments[0].map(([at, value], i, all) => {
      const [from, to] = this.holds ? [at, all[i + 1]?.[0] ?? this.heldUntil] : this.extent(at);
      return { at, from, to, value };
    }));
    const values = this.cells.flat().map((c) => c.value);
    this.low = Number(options.panel.min ?? values.reduce((a, b) => Math.min(a, b)));
    this.high = Number(options.panel.max ?? values.reduce((a, b) => Math.max(a, b)));
    const named = (data.states ?? []).map((code) => ({ code, ...mapped(this.lanes[0].look, code) }));
    const free = [...PALETTE.filter((color) => !named.some((s) => s.color === color)), ...PALETTE];
    const plain = named.filter((s) => !s.color);
    this.states = named.map((s) => ({ text: s.text ?? s.code, color: s.color ?? free[plain.indexOf(s) % free.length] }));
  }

  /** @param {number} y */
  laneAt(y) { return Math.floor((y - TOP) / this.pitch); }

  /** @type {(lane: number) => Point[]} */
  pointsOf(lane) { return this.lanes[lane].segments[0]; }

  /** @type {(cell: Cell) => boolean} */
  #isShort(cell) { return this.holds && this.x(cell.to) - this.x(cell.from) < MIN_WIDTH; }

  draw() {
    return this.svg(this.xLabels(), this.lanes.map((s, lane) => {
      const y = TOP + lane * this.pitch;
      return h('g', { class: 'lane' },
        h('text', { x: this.left - 8, y: y + this.pitch / 2 + 4, 'text-anchor': 'end' }, clip(s.name, this.letters)),
        this.holds ? this.#timeline(this.cells[lane], y + this.pitch / 8, this.pitch * 0.75) : this.#heat(lane, y));
    }));
  }

  /**
   * Short states are widened and drawn on top. Those at the same place share the height, so that none is covered.
   * @type {(cells: Cell[], y: number, height: number) => Element[]}
   */
  #timeline(cells, y, height) {
    /** @type {(c: Cell) => number} */
    const widthOf = (c) => this.x(c.to) - this.x(c.from);
    const exact = cells.map((c) => ({ value: c.value, d: box(this.x(c.from), y, widthOf(c), height) }));
    /** @type {(c: Cell) => number} */
    const columnOf = (c) => Math.floor((this.x(c.from) + widthOf(c) / 2) / MIN_WIDTH) * MIN_WIDTH;
    const columns = Map.groupBy(cells.filter((c) => widthOf(c) < 3 * MIN_WIDTH), columnOf); // these could be covered
    const widened = [...columns].filter(([, some]) => some.some((c) => this.#isShort(c))).flatMap(([x, some]) =>
      [...new Set(some.map((c) => c.value))].sort().map((value, i, { length }) =>
        ({ value, d: box(x, y + (i * height) / length, MIN_WIDTH, height / length) })));
    return [exact, widened].flatMap((boxes) => [...Map.groupBy(boxes, (b) => b.value)].map(([value, same]) =>
      h('path', { class: 'state ' + this.states[value].color, d: same.map((b) => b.d).join('') })));
  }

  /** @type {(lane: number, y: number) => Element[]} */
  #heat(lane, y) {
    const gap = this.x(this.start + this.span) - this.left > 6 ? 1 : 0;
    /** @param {Cell} cell */
    const widthOf = ({ from, to }) => Math.max(1, this.x(to) - this.x(from) - gap + 0.1);
    /** @param {Cell} cell */
    const shadeOf = ({ value }) => tone(this.lanes[lane].look, value)
      || Math.round(SHADES * Math.min(1, Math.max(0, (value - this.low) / (this.high - this.low || 1))));
    return [...Map.groupBy(this.cells[lane], shadeOf)].map(([shade, cells]) => h('path', {
      ...(typeof shade === 'string' ? { class: 'state ' + (shade === 'bad' ? 'hue-red' : 'hue-orange') }
        : { class: 'heat', style: `--share: ${(100 * shade) / SHADES}%` }),
      d: cells.map((c) => box(this.x(c.from), y, widthOf(c), this.pitch - 1)).join(''),
    }));
  }

  /** What the colours mean. */
  key() {
    const [s] = this.lanes;
    const limits = this.options.thresholds.map((t) => ({ ...t, color: t.tone === 'bad' ? 'hue-red' : 'hue-orange' }));
    return h('p', { class: 'colors' },
      !this.holds && h('span', null, valueText(s, this.low), h('i', { class: 'ramp' }), valueText(s, this.high)),
      (this.holds ? this.states : limits).map(({ color, text }) => h('span', null, h('i', { class: color }), text)));
  }

  /** @type {(lane: number, at: number) => {at: number, top: number, marks: any, title: string, lines: Element[]}} */
  reading(lane, at) {
    const [s, cells, y] = [this.lanes[lane], this.cells[lane], TOP + lane * this.pitch];
    const cell = cells.find((c) => c.at === at)
      ?? cells.find((c) => this.#isShort(c) && Math.abs(this.x(c.from) - this.x(at)) <= MIN_WIDTH)
      ?? cells.findLast((c) => c.from <= at && at <= c.to);
    const place = { at, top: (y + this.pitch) / (this.bottom + 24), title: this.nameOf(cell?.at ?? at) };
    if (!cell) return { ...place, marks: null, lines: [h('p', null, s.name + ': no data')] };
    const x = this.x(cell.from);
    const marks = h('path', { class: 'outline', d: box(x, y, this.x(cell.to) - x, this.pitch - 1) });
    const text = this.holds ? this.states[cell.value].text : valueText(s, cell.value);
    const isCut = cell === cells[0] || cell === cells.at(-1);
    const lasted = (isCut ? 'at least ' : this.data.interval_ms > 0 ? 'about ' : '')
      + duration((cell.to - cell.from) / 1000);
    return { ...place, marks, lines: [h('p', null, h('span', null, s.name), ' ', h('b', null, text)),
      this.holds && h('p', null, h('small', null, ' for ' + lasted))] };
  }
}

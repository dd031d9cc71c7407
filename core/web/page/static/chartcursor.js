// @ts-check
// Reading a chart with a mouse, a finger or the keyboard, and zooming in.
import { valueText } from './chartframe.js';
import { Lanes } from './chartlanes.js';
import { h, morph } from './dom.js';
import { number } from './format.js';
import { between, setRange } from './range.js';
/** @import { Plot } from './chartplot.js' */
/** @import { Point, Series } from './types.js' */

const SNAP = 3; // pixels within which the cursor prefers a peak, which may be too narrow to hit
const MIN_DRAG = 10; // pixels

/** @type {<T>(list: T[], cost: (item: T) => number) => T | undefined} */
const best = (list, cost) => list.reduce((a, b) => (cost(b) < cost(a) ? b : a), list[0]);

export class Cursor {
  /** @type {Plot | Lanes} */ #plot;
  /** @type {?number} */ #at = null;
  /** @type {?number} */ #anchor = null; // where a drag began
  #lane = 0;
  #zooms = false;

  /** @type {(plot: Plot | Lanes, title: string, zooms: boolean) => Element} */
  attach(plot, title, zooms) {
    this.#plot = plot;
    this.#goToLane(this.#lane);
    this.#zooms = zooms && !plot.data.bars;
    /** @type {(change: (event: any) => void) => (event: any) => void} */
    const on = (change) => (event) => {
      change(event);
      morph(event.currentTarget.lastChild, this.#overlay());
    };
    return h('div', {
      class: 'plot', tabindex: 0, role: 'application', 'aria-roledescription': 'chart',
      'aria-label': title + '. Left and right arrows read values; up and down '
        + (plot instanceof Lanes ? 'change the row.' : 'go to the maximum and minimum.')
        + (this.#zooms ? ' Enter zooms in.' : ''),
      onpointerdown: on((event) => this.#press(event)),
      onpointermove: on((event) => this.#follow(event)),
      onpointerup: on(() => this.#release()),
      onpointerleave: on((event) => event.pointerType === 'mouse' && this.clear()),
      onpointercancel: on(() => this.clear()),
      onblur: on(() => this.clear()),
      onkeydown: on((event) => this.#key(event)),
    }, plot.draw(), this.#overlay());
  }

  clear() {
    this.#at = null;
    this.#anchor = null;
  }

  /** @param {PointerEvent & {currentTarget: Element}} event */
  #follow(event) {
    const box = event.currentTarget.getBoundingClientRect();
    const scale = this.#plot.options.width / box.width;
    this.#at = this.#plot.at((event.clientX - box.left) * scale);
    if (this.#plot instanceof Lanes) this.#goToLane(this.#plot.laneAt((event.clientY - box.top) * scale));
  }

  /** @param {number} lane */
  #goToLane(lane) { this.#lane = Math.max(0, Math.min(this.#plot.data.series.length - 1, lane)); }

  /** @param {PointerEvent & {currentTarget: Element}} event */
  #press(event) {
    this.#follow(event);
    if (!this.#zooms || event.button !== 0) return;
    this.#anchor = this.#at;
    event.currentTarget.setPointerCapture(event.pointerId);
  }

  /** @returns {?[number, number]} */
  #selection() {
    if (this.#anchor === null || Math.abs(this.#plot.x(this.#at) - this.#plot.x(this.#anchor)) < MIN_DRAG) return null;
    return [Math.min(this.#anchor, this.#at), Math.max(this.#anchor, this.#at)];
  }

  #release() {
    const selection = this.#selection();
    this.#anchor = null;
    if (!selection) return;
    this.clear();
    this.#zoom(...selection);
  }

  /** @type {(from: number, to: number) => void} */
  #zoom(from, to) {
    const { instant } = this.#plot.data.clock;
    setRange(between(instant(from), instant(to)));
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const plot = this.#plot;
    const points = plot instanceof Lanes ? plot.pointsOf(this.#lane) : plot.points;
    const visitsEach = plot.holds || plot.span > 0;
    const stride = event.shiftKey ? 40 : visitsEach ? 0 : SNAP;
    const moves = {
      ArrowLeft: () => points.findLast((p) => plot.x(p[0]) < plot.x(this.#at ?? Infinity) - stride) ?? points[0],
      ArrowRight: () => points.find((p) => plot.x(p[0]) > plot.x(this.#at ?? -Infinity) + stride) ?? points.at(-1),
      ArrowUp: () => best(points, (p) => -p[1]),
      ArrowDown: () => best(points, (p) => p[1]),
      Home: () => points[0],
      End: () => points.at(-1),
    };
    if (plot instanceof Lanes && ['ArrowUp', 'ArrowDown'].includes(event.key)) {
      event.preventDefault();
      if (this.#at !== null) this.#goToLane(this.#lane + (event.key === 'ArrowUp' ? -1 : 1));
      this.#at ??= plot.positions[0];
    } else if (event.key in moves) {
      event.preventDefault();
      this.#at = moves[event.key]()?.[0] ?? this.#at;
    } else if (event.key === 'Escape') {
      this.clear();
    } else if (event.key === 'Enter' && this.#zooms && this.#at !== null) {
      const margin = (plot.end - plot.start) / 10;
      this.#zoom(this.#at - margin, this.#at + margin);
    }
  }

  /** The position at which all series are read, in a chart of bars, steps or stacked lines. */
  #position() {
    const plot = this.#plot;
    if (plot.span > 0) return plot.positionAt(this.#at);
    const all = plot.holds ? plot.positions
      : plot.data.series.filter((s) => !s.right).flatMap((s) => s.segments.flat().map((p) => p[0]));
    const nearest = best(all, (at) => Math.abs(at - this.#at));
    return plot.holds && Math.abs(plot.x(nearest) - plot.x(this.#at)) > SNAP ? this.#at : nearest;
  }

  /** @type {(segments: Point[][], right?: boolean) => Point | undefined} The point at the cursor; none in a gap. */
  #pointOf(segments, right) {
    const plot = this.#plot;
    const all = segments.flat();
    const at = this.#position();
    if (plot.holds) {
      const last = all.findLast((p) => p[0] <= at);
      return last && [at, last[1]];
    }
    if (plot.span > 0 || (plot.options.panel.stack && !right)) return all.find((p) => p[0] === at);
    /** @param {Point} p */
    const offset = (p) => plot.x(p[0]) - plot.x(this.#at);
    const mean = all.reduce((sum, p) => sum + p[1], 0) / all.length;
    /** @param {Point} p */
    const ordinariness = (p) => -Math.abs(p[1] - mean);
    const spanning = segments.filter((s) => offset(s[0]) < MIN_DRAG && offset(s.at(-1)) > -MIN_DRAG).flat();
    return best(all.filter((p) => p[0] === this.#at), ordinariness)
      ?? best(all.filter((p) => Math.abs(offset(p)) <= SNAP), ordinariness)
      ?? best(spanning, (p) => Math.abs(offset(p)));
  }

  /** @type {(s: Series, at: number) => number | undefined} Of the interval, if its values differ. */
  #meanAt(s, at) {
    const step = this.#plot.data.interval_ms;
    const [, mean, min, max] = s.bands?.flat().find((b) => Math.floor(b[0] / step) === Math.floor(at / step)) ?? [];
    return min < max ? mean : undefined;
  }

  /** The values at the cursor, highest first. They include an omitted series if it is the lowest or highest there. */
  #readings() {
    const { series, envelope = [] } = this.#plot.data;
    const found = series.map((s) => {
      const point = this.#pointOf(s.segments, s.right);
      return { ...s, point, mean: point && this.#plot.span === 0 ? this.#meanAt(s, point[0]) : undefined };
    });
    for (const side of ['min', 'max']) {
      const point = this.#pointOf(envelope.map((segment) => segment.map((e) => [e.at, e[side]])));
      const name = envelope.flat().find((e) => e.at === point?.[0])?.[side + '_of'];
      if (found.some((r) => r.name === name)) continue;
      const look = series.every((s) => s.look.unit === series[0].look.unit) ? series[0].look : {};
      found.push({ ...series[0], name, title: name, look, color: 'soft', point, mean: undefined });
    }
    return found.filter((r) => r.point).sort((a, b) => b.point[1] - a.point[1]);
  }

  #overlay() {
    const plot = this.#plot;
    /** @param {any[]} content */
    const layer = (...content) => h('div', { class: 'overlay', 'aria-live': 'polite' }, content);
    if (this.#at === null) return layer();
    const selection = this.#selection();
    if (selection) return layer(plot.svg(plot.shade('selection', ...selection)));
    const { at, top, marks, title, lines } =
      plot instanceof Lanes ? plot.reading(this.#lane, this.#at) : this.#reading(plot);
    const percent = (100 * plot.x(at)) / plot.options.width;
    const style = `top: ${100 * top}%; ` + (percent > 50 ? `right: ${102 - percent}%` : `left: ${percent + 2}%`);
    return layer(plot.svg(marks), h('div', { class: 'tooltip', style }, h('strong', null, title), lines));
  }

  /** @param {Plot} plot */
  #reading(plot) {
    const readings = this.#readings();
    const at = readings[0]?.point[0] ?? this.#at;
    const marks = plot.span > 0 ? plot.shade('selection', ...plot.extent(at)) : [plot.shade('crosshair', at, at),
      readings.map((r) => h('path', { class: 'dots ' + r.color, d: plot.path([r.point], r.right) + 'h0' }))];
    const stacked = readings.filter((r) => plot.options.panel.stack && !r.right);
    const total = stacked.reduce((sum, r) => sum + r.point[1], 0);
    const lines = readings.map((r) => h('p', null, h('i', { class: r.color }), h('span', null, r.title), ' ',
      h('b', null, valueText(r, r.point[1])), r.mean !== undefined && h('small', null, ' mean ' + number(r.mean))));
    if (stacked.length > 1) lines.push(h('p', null, 'Total ', h('b', null, valueText(stacked[0], total))));
    return { at, top: 0, marks, title: plot.nameOf(at), lines: lines.length > 0 ? lines : [h('p', null, 'No data')] };
  }
}

// @ts-check
// Reading a chart with a mouse, a finger or the keyboard, and zooming in.
import { h, morph } from './dom.js';
import { dateAndTime, label, number } from './format.js';
import { between, setRange } from './range.js';
/** @import { Plot } from './chartplot.js' */
/** @import { Point, Series } from './types.js' */

const SNAP = 3; // pixels within which the cursor prefers a peak, which may be too narrow to hit
const MIN_DRAG = 10; // pixels

/** @type {<T>(list: T[], cost: (item: T) => number) => T | undefined} */
const best = (list, cost) => list.reduce((a, b) => (cost(b) < cost(a) ? b : a), list[0]);

export class Cursor {
  /** @type {Plot} */ #plot;
  /** @type {?number} */ #at = null;
  /** @type {?number} */ #anchor = null; // where a drag began
  #unit = '';
  #zooms = false;

  /** @type {(plot: Plot, title: string, unit: string, zooms: boolean) => Element} */
  attach(plot, title, unit, zooms) {
    this.#plot = plot;
    this.#unit = unit && ' ' + unit;
    this.#zooms = zooms && !plot.data.bars;
    /** @type {(change: (event: any) => void) => (event: any) => void} */
    const on = (change) => (event) => {
      change(event);
      morph(event.currentTarget.lastChild, this.#overlay());
    };
    return h('div', {
      class: 'plot', tabindex: 0, role: 'application', 'aria-roledescription': 'chart',
      'aria-label': title + '. Left and right arrows read values; up and down go to the maximum and minimum.'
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
    this.#at = this.#plot.at(((event.clientX - box.left) * this.#plot.options.width) / box.width);
  }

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
    setRange(between(...selection));
  }

  /** @param {KeyboardEvent} event */
  #key(event) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const plot = this.#plot;
    const { points } = plot;
    const stride = event.shiftKey ? 40 : SNAP;
    const moves = {
      ArrowLeft: () => points.findLast((p) => plot.x(p[0]) < plot.x(this.#at ?? Infinity) - stride) ?? points[0],
      ArrowRight: () => points.find((p) => plot.x(p[0]) > plot.x(this.#at ?? -Infinity) + stride) ?? points.at(-1),
      ArrowUp: () => best(points, (p) => -p[1]),
      ArrowDown: () => best(points, (p) => p[1]),
      Home: () => points[0],
      End: () => points.at(-1),
    };
    if (event.key in moves) {
      event.preventDefault();
      this.#at = moves[event.key]()[0];
    } else if (event.key === 'Escape') {
      this.clear();
    } else if (event.key === 'Enter' && this.#zooms && this.#at !== null) {
      const margin = (plot.end - plot.start) / 10;
      setRange(between(this.#at - margin, this.#at + margin));
    }
  }

  /** @type {(segments: Point[][]) => Point | undefined} The point at the cursor. There is none in a gap. */
  #pointOf(segments) {
    const plot = this.#plot;
    const all = segments.flat();
    if (plot.data.bars) return all.find((p) => p[0] === Math.round(this.#at));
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
      const point = this.#pointOf(s.segments);
      return { name: s.name, color: 'color' + s.color, point, mean: point && this.#meanAt(s, point[0]) };
    });
    for (const side of ['min', 'max']) {
      const point = this.#pointOf(envelope.map((segment) => segment.map((e) => [e.at, e[side]])));
      const name = envelope.flat().find((e) => e.at === point?.[0])?.[side + '_of'];
      if (!found.some((r) => r.name === name)) found.push({ name, color: 'soft', point, mean: undefined });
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
    const readings = this.#readings();
    const at = readings[0]?.point[0] ?? this.#at;
    const { bars, categories, x } = plot.data;
    const marks = bars ? plot.shade('selection', at - 0.5, at + 0.5) : [plot.shade('crosshair', at, at),
      readings.map((r) => h('path', { class: 'dots ' + r.color, d: plot.path([r.point]) + 'h0' }))];
    const percent = (100 * plot.x(at)) / plot.options.width;
    const style = percent > 50 ? `right: ${102 - percent}%` : `left: ${percent + 2}%`;
    return layer(plot.svg(marks), h('div', { class: 'tooltip', style },
      h('strong', null, bars ? label(x) + ' ' + (categories[Math.round(at)] ?? '') : dateAndTime(at)),
      readings.map((r) => h('p', null, h('i', { class: r.color }), h('span', null, r.name), ' ',
        h('b', null, number(r.point[1]) + this.#unit),
        r.mean !== undefined && h('small', null, ' mean ' + number(r.mean)))),
      readings.length === 0 && h('p', null, 'No data')));
  }
}

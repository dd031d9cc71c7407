// @ts-check
// Dragging, pinching and pointing at a map.
/** @import { Position } from './maplayers.js' */

const DRAG = 4; // pixels from which a press is no click

/**
 * @typedef {object} View The part of the earth that a map shows, in its own units. It outlasts the map's elements.
 * @property {number} x The middle.
 * @property {number} y
 * @property {number} width
 * @property {boolean} [chosen] The user has moved it, so it no longer follows the markers.
 * @property {Map<number, Position>} [touches] The pointers that are down, and where they were last, in pixels.
 * @property {number} [travelled] By those pointers since the first went down, in pixels.
 */

/**
 * @typedef {object} Reactions Positions are in the units of the view.
 * @property {() => void} slide The view has changed while a pointer is still down.
 * @property {(factor: number) => void} zoom Multiplies the width of the view, and draws the map again.
 * @property {(at: Position, unitsPerPixel: number) => void} point
 * @property {(at: Position, unitsPerPixel: number, isMouse: boolean) => void} click
 */

/** @param {Map<number, Position>} touches */
function gestureOf(touches) {
  const [a, b = a] = touches.values();
  return { middle: [(a[0] + b[0]) / 2, (a[1] + b[1]) / 2], spread: Math.hypot(a[0] - b[0], a[1] - b[1]) };
}

/**
 * Returns the event handlers of a map. A mouse drags it. One finger scrolls the page instead, until the user has zoomed.
 * @type {(view: View, on: Reactions) => Record<string, (event: any) => void>}
 */
export function moves(view, on) {
  view.touches ??= new Map();
  const { touches } = view;

  /** @type {(map: Element, pixel: Position) => [Position, number]} The position under a pixel, and the units per pixel. */
  const locate = (map, [x, y]) => {
    const frame = map.getBoundingClientRect();
    const units = view.width / frame.width;
    return [[view.x + (x - frame.left - frame.width / 2) * units, view.y + (y - frame.top - frame.height / 2) * units], units];
  };

  /** @param {PointerEvent & {currentTarget: Element}} event Keeps the place between the pointers under them. */
  const follow = (event) => {
    const before = gestureOf(touches);
    const [held] = locate(event.currentTarget, before.middle);
    const [x, y] = touches.get(event.pointerId);
    touches.set(event.pointerId, [event.clientX, event.clientY]);
    view.travelled += Math.hypot(event.clientX - x, event.clientY - y);
    if (touches.size === 1 && event.pointerType !== 'mouse' && !view.chosen) return;

    const after = gestureOf(touches);
    if (before.spread > 0 && after.spread > 0) view.width *= before.spread / after.spread;
    const [under] = locate(event.currentTarget, after.middle);
    view.x += held[0] - under[0];
    view.y += held[1] - under[1];
    view.chosen ||= view.travelled > DRAG;
    on.slide();
  };

  return {
    onpointerdown: (event) => {
      if (event.isPrimary) {
        touches.clear();
        view.travelled = 0;
      }
      touches.set(event.pointerId, [event.clientX, event.clientY]);
      event.currentTarget.setPointerCapture(event.pointerId);
    },
    onpointermove: (event) => {
      if (touches.has(event.pointerId)) follow(event);
      else on.point(...locate(event.currentTarget, [event.clientX, event.clientY]));
    },
    onpointerup: (event) => {
      if (!touches.delete(event.pointerId) || touches.size > 0) return;
      if (view.travelled <= DRAG) on.click(...locate(event.currentTarget, [event.clientX, event.clientY]), event.pointerType === 'mouse');
      else if (view.chosen) on.zoom(1);
    },
    onpointercancel: (event) => touches.delete(event.pointerId),
    onwheel: (event) => {
      if (!event.ctrlKey && !event.metaKey) return; // the page scrolls; two fingers on a touchpad arrive with ctrl
      event.preventDefault();
      on.zoom(event.deltaY > 0 ? 1.25 : 0.8);
    },
  };
}

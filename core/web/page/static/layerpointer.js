// @ts-check
// Finds the shape of a map layer under the pointer.
/** @import { Layer, Position, Shape } from './maplayers.js' */

/** @type {(at: Position, a: Position, b: Position) => number} */
function distanceToSegment([x, y], [ax, ay], [bx, by]) {
  const [dx, dy] = [bx - ax, by - ay];
  const along = Math.max(0, Math.min(1, ((x - ax) * dx + (y - ay) * dy) / (dx * dx + dy * dy) || 0));
  return Math.hypot(x - ax - along * dx, y - ay - along * dy);
}

/** @type {(at: Position, shape: Shape) => number} To its points, or to its lines. */
function distanceTo(at, { kind, paths }) {
  let least = Infinity;
  for (const path of paths) {
    path.forEach((p, i) => {
      const previous = kind === 'point' ? p : path[i - 1] ?? p;
      least = Math.min(least, distanceToSegment(at, previous, p));
    });
  }
  return least;
}

/** @type {(at: Position, zone: Shape) => boolean} By the even-odd rule, as it is filled. */
function isInside([x, y], { paths }) {
  let inside = false;
  for (const ring of paths) {
    ring.forEach(([bx, by], i) => {
      const [ax, ay] = ring.at(i - 1);
      if ((ay > y) !== (by > y) && x < ax + ((y - ay) * (bx - ax)) / (by - ay)) inside = !inside;
    });
  }
  return inside;
}

/**
 * Describes the nearest point within reach, or else the nearest line, or else the zone. Later layers win a tie.
 * @type {(layers: Layer[], at: Position, reach: number) => string | undefined}
 */
export function describeAt(layers, at, reach) {
  for (const kind of ['point', 'linestring', 'polygon']) {
    let found;
    let least = reach;
    for (const layer of layers) {
      for (const shape of layer.shapes.filter((s) => s.kind === kind)) {
        const distance = kind !== 'polygon' ? distanceTo(at, shape) : isInside(at, shape) ? 0 : Infinity;
        if (distance > least) continue;
        least = distance;
        found = { layer, shape };
      }
    }
    if (found) return found.layer.title + ': ' + found.layer.describe(found.shape);
  }
  return undefined;
}

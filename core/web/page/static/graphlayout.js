// @ts-check
// Places the parts of the pipeline on a grid, and routes the edges between them.
//
// Each table or rule hangs below its deepest input, so the graph is mostly a tree with a row for each leaf. Other edges
// run in the gaps between rows and columns, and never behind a part. Each sink has a vertical line, which its inputs
// join at a dot. Lengths are pixels at a font size of 16.
/** @import { Part } from './graphmodel.js' */

export const WIDTH = 236; // of a part
export const HEIGHT = 48;
const COLUMN_GAP = 64;
const ROW_GAP = 14;
const LANE = 9; // between parallel edges
const SIDE_LANES = 3;

/** @typedef {{column: number, row: number, x?: number, y?: number, parent?: Part, children: Part[]}} Cell */

/** @param {Part[]} parts Without sinks. */
function assignCells(parts) {
  /** @type {Map<Part, Cell>} */
  const cells = new Map();
  /** @type {(p: Part) => Cell} */
  const cellOf = (p) => {
    if (cells.has(p)) return cells.get(p);
    const inputs = p.inputs.filter((input) => parts.includes(input));
    const column = Math.max(-1, ...inputs.map((input) => cellOf(input).column)) + 1;
    const parent = inputs.find((input) => input.kind !== 'static' && cellOf(input).column === column - 1);
    if (parent) cellOf(parent).children.push(p);
    return cells.set(p, { column, row: -1, parent, children: [] }).get(p);
  };
  parts.forEach(cellOf);
  let rows = 0;
  /** @param {Part} p */
  const place = (p) => {
    const cell = cells.get(p);
    cell.row = rows;
    if (cell.children.length === 0) rows++;
    cell.children.forEach(place);
  };
  parts.filter((p) => !cells.get(p).parent && p.kind !== 'static').forEach(place);
  for (const p of parts.filter((x) => x.kind === 'static')) { // beside its first reader, or else further down
    const taken = new Set([...cells.values()].filter((c) => c.column === 0).map((c) => c.row));
    let row = cells.get(parts.find((reader) => reader.inputs.includes(p)))?.row ?? 0;
    while (taken.has(row)) row++;
    cells.get(p).row = row;
  }
  return cells;
}

/** @type {(from: Cell, to: Cell, lane: number) => string} Lane 0 is that of the tree. */
function route(from, to, lane) {
  const offset = 12 + lane * LANE;
  const port = to.y + HEIGHT / 2 + (lane > 0 ? 12 : 0);
  const start = `M${from.x + WIDTH} ${from.y + HEIGHT / 2 + (lane > 0 ? 12 : 0)}h${offset}`;
  const detour = to.column > from.column + 1 ? `V${to.y + HEIGHT + 4}H${to.x - COLUMN_GAP + offset}` : '';
  return `${start}${detour}V${port}H${to.x}m-5 -3l5 3l-5 3`;
}

/** @param {Part[]} parts */
export function layOut(parts) {
  const sinks = parts.filter((p) => p.kind === 'sink');
  const others = parts.filter((p) => p.kind !== 'sink');
  const cells = assignCells(others);
  const columns = Math.max(-1, ...[...cells.values()].map((c) => c.column)) + 1;
  sinks.forEach((p, row) => cells.set(p, { column: columns, row, children: [] }));
  for (const [p, cell] of cells) {
    cell.x = cell.column * (WIDTH + COLUMN_GAP) + (p.kind === 'sink' ? sinks.length * LANE : 0);
    cell.y = cell.row * (HEIGHT + ROW_GAP);
  }
  const edges = { flow: '', lookup: '', output: '', joints: '' };
  /** @param {number} i */
  const trunk = (i) => columns * (WIDTH + COLUMN_GAP) - COLUMN_GAP / 2 + i * LANE;
  const sideInputs = [...new Set(others.flatMap((p) => p.inputs.filter((input) => input !== cells.get(p).parent)))];
  /** @param {Cell} cell */
  const outputY = (cell) => cell.y + (cell.children.length > 0 ? HEIGHT + ROW_GAP - 5 : HEIGHT / 2);
  for (const p of others) {
    const cell = cells.get(p);
    for (const input of p.inputs.filter((x) => cells.has(x))) {
      const lane = input === cell.parent ? 0 : 1 + (sideInputs.indexOf(input) % SIDE_LANES);
      edges[input.kind === 'static' ? 'lookup' : 'flow'] += route(cells.get(input), cell, lane);
    }
    const last = sinks.findLastIndex((k) => k.inputs.includes(p));
    const exit = cell.children.length > 0 ? `${cell.x + WIDTH - 16} ${cell.y + HEIGHT}V` : `${cell.x + WIDTH} `;
    if (last >= 0) edges.output += `M${exit}${outputY(cell)}H${trunk(last)}`;
  }
  sinks.forEach((sink, i) => {
    const joints = sink.inputs.filter((p) => cells.has(p)).map((p) => outputY(cells.get(p)));
    if (joints.length === 0) return;
    const { x, y } = cells.get(sink);
    const port = y + 12; // not in line with a row, which would seem to lead here
    edges.output += `M${trunk(i)} ${Math.min(port, ...joints)}V${Math.max(port, ...joints)}`;
    edges.output += `M${trunk(i)} ${port}H${x}m-5 -3l5 3l-5 3`;
    edges.joints += joints.map((at) => `M${trunk(i)} ${at}h0`).join('');
  });
  const all = [...cells.values()];
  return { cells, edges, width: Math.max(...all.map((c) => c.x)) + WIDTH,
    height: Math.max(...all.map((c) => c.y)) + HEIGHT + ROW_GAP };
}

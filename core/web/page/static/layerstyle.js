// @ts-check
// The keys color and size of a map layer: how the values of a column are drawn, and their legend.
import { h } from './dom.js';
import { cellText, isNumber } from './format.js';
import { lookOf, mapped, readBy, titleOf, tone } from './look.js';
import { quantity } from './quantity.js';
/** @import { Column, Look } from './types.js' */

const SHADES = 8; // steps between the lowest and the highest number
const PALETTE = ['blue', 'orange', 'green', 'purple', 'pink', 'teal', 'yellow', 'red'];
const MIN_SIZE = 5; // pixels
const MAX_SIZE = 22;

/** @typedef {Column & {at: number, title: string, look: Look}} Field A column of a layer, and its place in a row. */
/** @typedef {{class?: string, style?: string}} Paint Attributes that set --hue. */
/** @typedef {{paintOf: (row: any[]) => Paint, legend: () => any[]}} Colors */
/** @typedef {{sizeOf: (row: any[]) => number, legend: () => any[]}} Sizes */
/** @typedef {{text: string, paint: Paint}} Group The rows of one colour. */

/** @type {Group} */
const UNKNOWN = { text: 'No value', paint: { class: 'hue-grey' } };
/** @type {Group} */
const OTHER = { text: 'Other', paint: { class: 'hue-grey' } };

/** @type {(columns: Column[], tables: string[]) => Field[]} */
export const fieldsOf = (columns, tables) =>
  columns.map((c, at) => ({ ...c, at, title: titleOf(c.name, tables), look: lookOf(c.name, tables) }));

/** @type {(f: Field) => boolean} Its values are texts, although isNumber accepts its type. */
export const isDuration = (f) => f.type.startsWith('interval');

/** @type {(f: Field, v: any) => string} With its unit. */
export function fieldText(f, v) {
  const isQuantity = v !== null && isNumber(f.type) && !isDuration(f) && !f.device_key;
  return mapped(f.look, v).text ?? (isQuantity ? quantity(v, f.look) : cellText(v, f));
}

/** @type {(v: any) => boolean} */
const isFiniteValue = (v) => v !== null && Number.isFinite(Number(v));

/** @type {(f: Field, rows: any[][]) => number[]} The lowest and the highest value. low > high if there is none. */
const extentOf = (f, rows) => rows.map((row) => row[f.at]).filter(isFiniteValue).map(Number)
  .reduce(([low, high], v) => [Math.min(low, v), Math.max(high, v)], [Infinity, -Infinity]);

/** @type {(f: Field) => string[]} */
const coloredCodes = (f) => Object.keys(f.look.values ?? {}).filter((code) => mapped(f.look, code).color);

/** @type {(group: Group) => Element} */
const swatch = ({ text, paint }) => h('span', null, h('i', { ...paint, class: 'swatch ' + paint.class }), text);

/** @type {(groups: Group[], groupOf: (row: any[]) => Group, rows: any[][]) => Colors} The legend has those that occur. */
function byGroup(groups, groupOf, rows) {
  const used = new Set(rows.map(groupOf));
  return {
    paintOf: (row) => groupOf(row).paint,
    legend: () => [...groups, OTHER, UNKNOWN].filter((group) => used.has(group)).map(swatch),
  };
}

/** @type {(f: Field, fields: Field[], rows: any[][]) => Colors} A code with a colour of its own keeps it, as in tables. */
function byThreshold(f, fields, rows) {
  const missing = readBy(f.look).find((name) => !fields.some((x) => x.name === name));
  if (missing) throw new Error(`its query has no column ${missing} for the thresholds of ${f.name}`);

  /** @param {string | string[]} [limits] */
  const limitText = (limits) => [limits ?? []].flat().filter((text) => text).join(' or ').replaceAll('>=', '≥').replaceAll('<=', '≤');
  const groups = {
    '': { text: 'Normal', paint: { class: 'hue-green' } },
    warn: { text: limitText(f.look.warn), paint: { class: 'hue-orange' } },
    bad: { text: limitText(f.look.bad), paint: { class: 'hue-red' } },
  };
  const codes = new Map(coloredCodes(f)
    .map((code) => [code, { text: fieldText(f, code), paint: { class: mapped(f.look, code).color } }]));

  /** @param {any[]} row */
  const groupOf = (row) => {
    const v = row[f.at];
    if (!isFiniteValue(v)) return UNKNOWN;
    return codes.get(String(v)) ?? groups[tone(f.look, v, (name) => row[fields.findIndex((x) => x.name === name)])];
  };
  return byGroup([...Object.values(groups), ...codes.values()], groupOf, rows);
}

/** @type {(f: Field, rows: any[][]) => Colors} Values without a colour of their own get one that is free. */
function byValue(f, rows) {
  const values = [...new Set(rows.map((row) => row[f.at]))].filter((v) => v !== null)
    .sort((a, b) => Number(a > b) - Number(a < b));
  const taken = Object.keys(f.look.values ?? {}).map((code) => mapped(f.look, code).color);
  const free = PALETTE.map((name) => 'hue-' + name).filter((color) => !taken.includes(color));

  /** @type {Map<any, Group>} */
  const groups = new Map();
  for (const v of values) {
    const color = mapped(f.look, v).color ?? free.shift();
    if (color) groups.set(v, { text: fieldText(f, v), paint: { class: color } });
  }
  return byGroup([...groups.values()], (row) => (row[f.at] === null ? UNKNOWN : groups.get(row[f.at]) ?? OTHER), rows);
}

/** @type {(f: Field, rows: any[][]) => Colors} */
function byShade(f, rows) {
  const [low, high] = extentOf(f, rows);
  /** @type {Paint[]} */
  const shades = Array.from({ length: SHADES + 1 }, (_, i) => ({ class: 'shade', style: `--share: ${(100 * i) / SHADES}%` }));

  /** @param {any[]} row */
  const paintOf = (row) => {
    if (!isFiniteValue(row[f.at])) return UNKNOWN.paint;
    return shades[high > low ? Math.round((SHADES * (row[f.at] - low)) / (high - low)) : SHADES];
  };
  const hasUnknown = rows.some((row) => !isFiniteValue(row[f.at]));
  const legend = () => [
    low < high && h('span', null, fieldText(f, low), h('i', { class: 'ramp' }), fieldText(f, high)),
    low === high && swatch({ text: fieldText(f, low), paint: shades[SHADES] }),
    hasUnknown && swatch(UNKNOWN),
  ];
  return { paintOf, legend };
}

/** @type {(f: Field, fields: Field[], rows: any[][]) => Colors} The settings of the column decide. */
export function colorsOf(f, fields, rows) {
  if (!isNumber(f.type)) return byValue(f, rows);
  if ([f.look.warn, f.look.bad].flat().some((limit) => limit)) return byThreshold(f, fields, rows);
  return f.look.values || f.device_key ? byValue(f, rows) : byShade(f, rows);
}

/** @type {(f: Field, rows: any[][]) => Sizes} The area of a point follows its value, down to a size that is visible. */
export function sizesOf(f, rows) {
  const [low, high] = extentOf(f, rows);
  /** @param {any} v */
  const size = (v) => (isFiniteValue(v) && v > 0 ? Math.max(MIN_SIZE, Math.round(MAX_SIZE * Math.sqrt(v / high))) : MIN_SIZE);

  /** @param {number} v */
  const sample = (v) => h('span', null, h('i', { class: 'swatch hue-grey', style: `--size: ${size(v)}px` }), fieldText(f, v));
  return { sizeOf: (row) => size(row[f.at]), legend: () => (low <= high ? [...new Set([low, high])].map(sample) : []) };
}

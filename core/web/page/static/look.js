// How things are called and coloured here: the templates that somebody applied (page.yaml). Without one the names of the catalog are used.
import { get } from './api.js';
import { label, number } from './format.js';

const FRESH = 10000; // ms that templates are not asked for again

let templates = [];
let asked = -FRESH;

export async function readTemplates() {
  if (performance.now() - asked >= FRESH) {
    templates = (await get('v1/documents?kind=page')).map((d) => d.value);
    asked = performance.now();
  }
}

export const allTemplates = () => templates;

// scopeOf lists the streams and tables that the columns of a template are for. One name may be written without a list.
export const scopeOf = (template) => [template.columns_of ?? []].flat().map(String);

// templatesFor are the templates that name one of the tables, or else those that name none. air$late counts as air.
function templatesFor(tables) {
  const names = tables.map((name) => name.toLowerCase().split('$')[0]);
  const own = templates.filter((t) => scopeOf(t).some((name) => names.includes(name.toLowerCase())));
  return own.length > 0 ? own : templates.filter((t) => scopeOf(t).length === 0);
}

// lookOf is what the templates say about a column: {title, unit, warn, bad}. It is from a table, or from a list of joined ones.
// core/notify/look.go chooses in the same way.
/** @type {(column: string, from?: string | string[]) => import('./types.js').Look} */
export const lookOf = (column, from = []) => templatesFor([from].flat()).map((t) => t.columns?.[column]).find((x) => x) ?? {};

export const titleOf = (column, from) => lookOf(column, from).title ?? label(column);

const signs = { '<': (a, b) => a < b, '<=': (a, b) => a <= b, '>': (a, b) => a > b, '>=': (a, b) => a >= b, '=': (a, b) => a === b, '!=': (a, b) => a !== b };

// limit reads "> 5", ">= capacity" or ">= 0.9 * capacity".
function limit(text) {
  const [, sign, factor, column] = text?.match(/^([<>=!]+) *(?:(-?[\d.]+)(?: *\* *)?)?(\D.*)?$/) ?? [];
  return { sign, factor: Number(factor ?? 1), column };
}

// readBy are the other columns that the limits of a look compare with.
export const readBy = (look) => [look.warn, look.bad].flat().map((text) => limit(text).column).filter((x) => x);

// tone is bad, warn or nothing: which of its limits a value is beyond. The function other gives the other values of its row.
/** @type {(look: any, v: any, other?: (column: string) => any) => string} */
export function tone(look, v, other = () => undefined) {
  const beyond = (text) => {
    const { sign, factor, column } = limit(text);
    const at = column ? Number(other(column) ?? NaN) * factor : factor;
    return sign !== undefined && v !== null && v !== undefined && !Number.isNaN(at) && signs[sign](Number(v), at);
  };
  return ['bad', 'warn'].find((kind) => [look[kind]].flat().some(beyond)) ?? '';
}

/**
 * The limits of a look as lines on a chart. One that refers to a column needs that column's value.
 * @type {(look: any, other?: (column: string) => any) => {tone: string, at: number, text: string}[]}
 */
export function thresholdsOf(look, other) {
  return ['warn', 'bad'].flatMap((kind) => [look[kind]].flat().filter((text) => text).map((text) => {
    const { sign, factor, column } = limit(text);
    const at = column ? Number(other?.(column) ?? NaN) * factor : factor;
    return { tone: kind, at, text: ({ '>=': '≥', '<=': '≤' }[sign] ?? sign) + ' ' + number(Number(at.toPrecision(12))) };
  })).filter((line) => Number.isFinite(line.at));
}

/** @type {(look: any, code: any) => {text?: string, color?: string}} What `values` says of a code; color is a class. */
export function mapped(look, code) {
  const { text, color } = look.values?.[code] ?? {};
  return { text: text?.toString(), color: color ? 'hue-' + color : undefined };
}

/** @type {(template: {name?: string}) => string} */
const nameOf = (template) => String(template.name ?? 'main');

/** @type {(template: {name?: string}) => string} */
export const templateLink = (template) => '#/page/' + encodeURIComponent(nameOf(template));

/** @type {(name: string) => any} Finds a dashboard by its name, in any letter case. */
export const templateNamed = (name) => templates.find((t) => nameOf(t).toLowerCase() === String(name).toLowerCase());

/** @type {(text: string) => any} An address has the name of a dashboard. Bookmarks may have its title. */
export const findTemplate = (text) =>
  templates.find((t) => nameOf(t) === text) ?? templates.find((t) => String(t.title) === text) ?? templateNamed(text);

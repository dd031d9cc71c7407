// @ts-check
// Table panels with link: each row opens a dashboard, with variables and a time range from its cells.
import { momentOf, wallTime } from './calendar.js';
import { templateLink, templateNamed } from './look.js';
import { between, pageZone } from './range.js';
/** @import { Column, Link } from './types.js' */

const DAY = 86400000;

/** @type {(a: string, b: string) => boolean} */
const same = (a, b) => String(a).toLowerCase() === String(b).toLowerCase();

/** @type {(link?: Link) => string[]} The columns that a link reads. */
const namesIn = (link) => [link?.from, link?.to, ...Object.values(link?.variables ?? {})].filter((name) => name);

/** @type {(link: Link | undefined, column: Column) => boolean} */
export const linkReads = (link, column) => namesIn(link).some((name) => same(name, column.name));

/** @type {(v: string, c: Column, later?: number) => number} The instant of a cell, so many ms later on its own clock. */
function instantOf(v, c, later = 0) {
  if (!c.wall_time) return Date.parse(v) + later;

  const wall = Date.parse(c.type === 'timestamp_ntz' ? v.replace(' ', 'T') + 'Z' : v) + later;
  return momentOf(wall, c.zone ?? pageZone());
}

/** @type {(v: string, c: Column) => number} A range excludes its end, but the last reading or day belongs to the row. */
function endOf(v, c) {
  if (c.type === 'date') return instantOf(v, c, DAY);
  return instantOf(v, c, c.period_end ? 0 : 1);
}

/** @type {(v: string, c: Column) => number} The end of the period that a cell labels by its start, such as a month. */
function endOfPeriod(v, c) {
  const start = instantOf(v, c);
  const count = parseFloat(c.period.replace(/^PT?/, ''));
  if (c.period.endsWith('S')) return start + count * 1000;

  const zone = c.zone ?? (c.wall_time ? pageZone() : 'UTC');
  const wall = new Date(wallTime(start, zone));
  if (c.period.endsWith('M')) wall.setUTCMonth(wall.getUTCMonth() + count);
  else wall.setUTCDate(wall.getUTCDate() + count);
  return momentOf(wall.getTime(), zone);
}

/** @type {(link: Link, page: string, columns: Column[], row: any[]) => string | undefined} */
function addressOf(link, page, columns, row) {
  /** @type {(name?: string) => [any, Column]} */
  const cell = (name) => {
    const at = columns.findIndex((c) => name && same(c.name, name));
    return [row[at] ?? null, columns[at]];
  };

  const options = new URLSearchParams();
  const [from, to] = [cell(link.from), cell(link.to)];
  if (link.from) {
    const start = from[0] === null ? NaN : instantOf(...from);
    if (Number.isNaN(start)) return undefined;

    const isPeriod = from[1] === to[1] && from[1].period && !from[1].period_end;
    const end = to[0] === null ? start : (isPeriod ? endOfPeriod : endOf)(...to);
    if (Number.isNaN(end)) return undefined;

    const bounds = between(start, Math.max(end, start + 1));
    options.set('from', bounds.from);
    if (to[0] !== null) options.set('to', bounds.to); // otherwise it still lasts
  }

  for (const [variable, name] of Object.entries(link.variables ?? {})) {
    const [value] = cell(name);
    if (value === null) return undefined; // the dashboard would show its default, which is about another row
    options.set('var-' + variable, value);
  }
  return page + (options.size > 0 ? '?' + options : '');
}

/**
 * Makes the first column that is shown open the dashboard. Viewers who may not see that dashboard get no links.
 * @type {<C extends Column & {hidden?: boolean}>(link: Link | undefined, columns: C[], rows: any[][]) => C[]}
 */
export function withLinks(link, columns, rows) {
  const target = link && templateNamed(link.page);
  if (!target) return columns;

  const missing = namesIn(link).find((name) => !columns.some((c) => same(c.name, name)));
  if (missing) throw new Error(`link needs the column ${missing}`);

  const links = rows.map((row) => addressOf(link, templateLink(target), columns, row));
  const first = columns.find((c) => !c.hidden);
  return columns.map((c) => (c === first ? { ...c, links } : c));
}

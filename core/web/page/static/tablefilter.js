// @ts-check
// The search and the filter of a table's page, as SQL. Both go by what the grid shows: times in the page's zone, yes and
// no, and the texts that a dashboard gives to codes.
import { quoteName, quoteText } from './api.js';
import { dateAndTime, hasOwnClock, isNumber, isTime, zoneName } from './format.js';
import { lookOf, mapped, titleOf } from './look.js';
import { readNumber } from './typednumber.js';
/** @import { Column, Table } from './types.js' */

/** By the name in the address: the sign for people, and the one for SQL. */
export const operators = { eq: ['=', '='], ne: ['≠', '<>'], gt: ['>', '>'], ge: ['≥', '>='], lt: ['<', '<'], le: ['≤', '<='] };

const TYPED_TIME = /^(?:(\d{4}-\d\d-\d\d)[ T]?)?(?:(\d{1,2}):(\d\d)(?::(\d\d)(\.\d{1,6})?)?)?$/;
const BOOLEANS = { yes: 'true', true: 'true', 1: 'true', no: 'false', false: 'false', 0: 'false' };

/** @type {(c: Column) => string} The zone in which the grid shows a timestamp. */
const zoneOf = (c) => (c.wall_time ? 'UTC' : hasOwnClock(c) ? c.zone : zoneName());

/** @type {(t: Table, c: Column) => [code: string, text: string][]} */
function codesOf(t, c) {
  const look = lookOf(c.name, t.name);
  return Object.keys(look.values ?? {}).flatMap((code) => (mapped(look, code).text ? [[code, mapped(look, code).text]] : []));
}

/** @type {(t: Table, c: Column) => string[]} Expressions for the texts in a cell. */
function shownTexts(t, c) {
  const name = quoteName(c.name);
  const text = `CAST(${name} AS STRING)`;
  const named = codesOf(t, c).map(([code, word]) => `if(${text} IN (${quoteText(code)}, ${quoteText(code + '.0')}), ${quoteText(word)}, NULL)`);
  if (isTime(c.type)) return [`CAST(from_utc_timestamp(${name}, ${quoteText(zoneOf(c))}) AS STRING)`];
  return [c.type === 'boolean' ? `CASE ${name} WHEN true THEN 'yes' WHEN false THEN 'no' END` : text, ...named];
}

/** @type {(c: Column, op: string, typed: string) => string} A time stands for the whole day, minute or second that it names. */
function timeCondition(c, op, typed) {
  const isInstant = /^\d{4}-.*(Z|[+-]\d\d:\d\d)$/.test(typed) && !Number.isNaN(Date.parse(typed));
  if (isInstant) return `${quoteName(c.name)} ${operators[op][1]} TIMESTAMP ${quoteText(typed)}`;

  const [matched, day = dateAndTime(Date.now()).slice(0, 10), hour, minute = '00', second, fraction = ''] = typed.match(TYPED_TIME) ?? [];
  const wall = `${day} ${(hour ?? '0').padStart(2, '0')}:${minute}:${second ?? '00'}${fraction}`;
  if (!matched || Number.isNaN(Date.parse(wall.replace(' ', 'T') + 'Z'))) {
    throw new Error(`“${typed}” is not a time. Write it like 23:00, 2026-03-03 or 2026-03-03 23:00.`);
  }

  const length = fraction ? '1 MICROSECOND' : second ? '1 SECOND' : hour ? '1 MINUTE' : '1 DAY';
  const [start, end] = ['', ' + INTERVAL ' + length]
    .map((later) => `to_utc_timestamp(TIMESTAMP ${quoteText(wall)}${later}, ${quoteText(zoneOf(c))})`);
  const name = quoteName(c.name);
  return {
    eq: `${name} >= ${start} AND ${name} < ${end}`,
    ne: `(${name} < ${start} OR ${name} >= ${end})`,
    gt: `${name} >= ${end}`,
    ge: `${name} >= ${start}`,
    lt: `${name} < ${start}`,
    le: `${name} < ${end}`,
  }[op];
}

/** @type {(c: Column, typed: string) => string} */
function literal(c, typed) {
  if (c.type === 'boolean') {
    if (!Object.hasOwn(BOOLEANS, typed.toLowerCase())) throw new Error(`“${typed}” is neither yes nor no.`);
    return BOOLEANS[typed.toLowerCase()];
  }
  if (!isNumber(c.type) || c.type.startsWith('interval')) return quoteText(typed);

  // The grid shows a point before the decimals, whatever the browser's language is.
  const digits = /^-?\d+(\.\d+)?$/.test(typed) ? typed : readNumber(typed, c.type.endsWith('int'));
  return c.type === 'float' || !/\d/.test(digits) ? `CAST(${quoteText(digits)} AS ${c.type})` : digits;
}

/** @type {(t: Table, c: Column, op: string, typed: string) => string} */
function comparison(t, c, op, typed) {
  const [code = typed] = codesOf(t, c).find(([, word]) => word.toLowerCase() === typed.toLowerCase()) ?? [];
  try {
    return isTime(c.type) ? timeCondition(c, op, typed) : `${quoteName(c.name)} ${operators[op][1]} ${literal(c, code)}`;
  } catch (error) {
    throw new Error(titleOf(c.name, t.name) + ': ' + error.message, { cause: error });
  }
}

/** @type {(t: Table, options: URLSearchParams) => string} Returns a WHERE clause or ''. It throws if a value cannot be read. */
export function whereClause(t, options) {
  const conditions = [];
  const search = options.get('q')?.trim().toLowerCase();
  const texts = t.columns.flatMap((c) => shownTexts(t, c));
  if (search) conditions.push(`contains(lower(concat_ws(' ', ${texts.join(', ')})), ${quoteText(search)})`);

  const column = t.columns.find((c) => c.name === options.get('column'));
  const typed = options.get('value')?.trim();
  const op = Object.hasOwn(operators, options.get('op')) ? options.get('op') : 'eq';
  if (column && typed) conditions.push(comparison(t, column, op, typed));
  return conditions.length > 0 ? ' WHERE ' + conditions.join(' AND ') : '';
}

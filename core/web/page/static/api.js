// The public HTTP API, used as any other client would use it.
import { request } from './connection.js';
import { filtered } from './filter.js';
import { inUTC, zoneName } from './format.js';

// getText returns a successful response with its text, or throws the node's reason.
export async function getText(path, options) {
  const { response, text } = await request(filtered(path), options);
  if (response.ok) return { response, text };

  if (response.status === 401) location.replace('login.html' + location.hash);
  let reason = text.slice(0, 300);
  try { reason = JSON.parse(text).error; } catch { /* a proxy does not answer in JSON */ }
  throw Object.assign(new Error(reason || 'HTTP status ' + response.status),
    { refused: response.status < 500, status: response.status }); // refused: the node works, and says no
}

export async function get(path, options) {
  const { response, text } = await getText(path, options);
  const hasLongNumbers = /\d{16}|"type":"[^"]*decimal/.test(text);
  const body = hasLongNumbers ? JSON.parse(text, exact) : JSON.parse(text); // exact looks at every value
  if (response.headers.has('Signalbox-Range')) body.ownPeriod = true;
  const notice = withoutCaveat(response.headers.get('Signalbox-Notice'), body.range?.caveat);
  return notice ? { ...body, notice } : body;
}

// withoutCaveat removes from the notices, which commas separate, the one that belongs in a panel's details.
const withoutCaveat = (notices, caveat) => (caveat ? notices?.replace(', ' + caveat, '').replace(caveat, '').replace(/^, /, '') : notices);

// exact keeps the digits of integers and decimals that a JavaScript number cannot hold. Such a number becomes a string.
function exact(_, value, context) {
  const source = typeof value === 'number' && context?.source;
  if (!source || source.length < 16 || /e/i.test(source)) return value;

  const digits = source.replace(/(\.\d*[1-9])0+$|\.0+$/, '$1');
  const isHeld = Math.abs(value) <= Number.MAX_SAFE_INTEGER && (String(value) === digits || plainDigits(value) === digits);
  return isHeld ? value : source;
}

const plainDigits = (n) => n.toLocaleString('en', { useGrouping: false, maximumSignificantDigits: 21 });

// query answers {index, columns: [{name, type}], rows: [[…]]}. The answer may be a second old: all viewers share it.
export const query = (sql) => queryAged(sql, 1);

/** @type {(sql: string, seconds: number) => Promise<any>} */
export const queryAged = (sql, seconds) => get(`v1/query?age=${seconds}&q=` + encodeURIComponent(sql));

/**
 * How many seconds old an answer about all agents may be, so that its cost to the node does not grow with the fleet.
 * @type {(agents: number) => number}
 */
export const fleetAge = (agents) => Math.min(60, Math.max(1, Math.round(agents / 2000)));

// queryNow asks for an answer of its own.
export const queryNow = (sql) => get('v1/query?describe=true', { method: 'POST', body: sql });

// sheetFormat asks for CSV whose times read as they do on the page.
export const sheetFormat = () => new URLSearchParams({ format: 'sheet', ...(!inUTC() && { sheet_zone: zoneName() }) });

export const csvLink = (sql) => filtered(`v1/query?${sheetFormat()}&q=` + encodeURIComponent(sql));

export const post = (path, body) => get(path, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) });

// quoteName and quoteText write names and values into SQL: they are data, whatever they contain.
export const quoteName = (name) => '`' + name.replaceAll('`', '``') + '`';
export const quoteText = (text) => "'" + text.replaceAll('\\', '\\\\').replaceAll("'", "\\'").replaceAll('\n', '\\n') + "'";

// tablesIn are the names after FROM and JOIN, outside of texts and comments. An answer does not say where its columns come from.
export const tablesIn = (sql) => [...sql.matchAll(/'(?:\\.|[^'\\])*'|--.*|\/\*[^]*?\*\/|\b(?:FROM|JOIN)\s+(?:`([^`]+)`|([\p{L}\d_$]+))/giu)].flatMap((m) => m[1] ?? m[2] ?? []);

/**
 * The condition for a device's rows. It avoids a cast where it can, so that storage skips the other devices.
 * @type {(t: import('./types.js').Table, device: import('./types.js').Device) => string}
 */
export function equals(t, { name, id }) {
  const { type } = t.columns.find((c) => c.name === name);
  if (type.endsWith('int') && /^-?\d{1,18}$/.test(id)) return quoteName(name) + ' = ' + id;
  return (type === 'string' ? quoteName(name) : 'CAST(' + quoteName(name) + ' AS STRING)') + ' = ' + quoteText(id);
}

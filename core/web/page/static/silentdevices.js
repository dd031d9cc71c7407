// @ts-check
// Which devices in a table of latest values have fallen silent. Maps, tiles and tables show their values as old.
//
// A device is silent if its last reading is older than a few of its own reporting intervals, as for a gap in a chart. The
// interval comes from its readings in history. A wrong estimate only shows or omits an age: no value is hidden.
import { query, quoteName, quoteText } from './api.js';
import { chosenFilters } from './filter.js';
import { throttled } from './panel.js';
/** @import { Column, Table } from './types.js' */

const MINUTE = 60000;
const FRESH = MINUTE; // a younger reading is never old
const MISSED = 4; // intervals
const WITHOUT_INTERVAL = 5 * MINUTE; // the age from which a reading is old if history does not show an interval
const MIN_LOOKBACK = 10 * MINUTE; // before a device's last reading
const MAX_LOOKBACK = 26 * 60 * MINUTE; // enough for a daily reading
const MAX_DEVICES = 25000;
const DEVICES_PER_QUERY = 500;
const MIN_MINUTES = 4; // with readings, from which the short search is trusted
const REMEMBER = 60 * MINUTE; // an interval
const PAUSE = 20000; // ms between two searches of a stream's history
const RECHECK = 5000; // ms between two searches for the last readings
const PATIENCE = 1500; // ms that a page waits for a search

/** @type {(age: number, interval?: number) => boolean} Both are in ms. */
export const isOverdue = (age, interval) => age > (interval ? Math.max(FRESH, MISSED * interval) : WITHOUT_INTERVAL);

/** @type {(values: any[]) => string} Identifies a device by the values of its key columns. */
export const deviceID = (values) => JSON.stringify(values.map(String));

/** @typedef {{next: number, search?: Promise<void>, intervals: Map<string, {ms?: number, until: number}>}} Memory */

/** @type {Map<string, Memory>} By stream and key columns. */
const memories = new Map();

/** @type {(row: any[]) => string} Of a row that has the key of a device, and then one more value. */
const idOf = (row) => deviceID(row.slice(0, -1));

/** @typedef {{span: number, seconds: number, minutes: number}} Activity The ms from first to last, and how many of each have a reading. */

/**
 * Readings that are seconds apart may be parts of one report. So seconds count only if nearly every minute has a reading.
 * @type {(activity?: Activity) => number | undefined} In ms.
 */
function intervalOf(activity) {
  if (!(activity?.minutes > 1)) return undefined;

  const { span, seconds, minutes } = activity;
  const isSteady = minutes >= Math.max(MIN_MINUTES, (0.9 * span) / MINUTE);
  return isSteady ? span / (seconds - 1) : Math.max(MINUTE, span / (minutes - 1));
}

/** @type {(params: Record<string, string>) => Promise<{rows: any[][]}>} It fails only if the connection is lost. */
const searchHistory = (params) => throttled(params).catch((error) => {
  if (error.unanswered) throw error;
  return { rows: [] }; // history may be off, or too long to search
});

/** @type {(stream: Table, keys: string[], devices: any[][], since: number) => Promise<Map<string, Activity>>} By deviceID. */
async function activities(stream, keys, devices, since) {
  const time = quoteName(stream.time);
  const isText = stream.columns.find((c) => c.name === keys[0]).type === 'string'; // without a cast, storage can skip other devices
  const first = isText ? quoteName(keys[0]) : `CAST(${quoteName(keys[0])} AS STRING)`;
  const q = `SELECT ${keys.map(quoteName).join(', ')}, unix_millis(max(${time})) - unix_millis(min(${time})),`
    + ` approx_count_distinct(unix_seconds(${time})), approx_count_distinct(unix_seconds(${time}) div 60) FROM ${quoteName(stream.name)}`
    + ` WHERE ${time} >= timestamp_millis(${since}) AND ${first} IN (${devices.map((row) => quoteText(String(row[0]))).join(', ')})`
    + ' GROUP BY ALL';

  const { rows } = await searchHistory({ q });
  return new Map(rows.map((row) => {
    const [span, seconds, minutes] = row.slice(keys.length);
    return [deviceID(row.slice(0, keys.length)), { span, seconds, minutes }];
  }));
}

/** @type {(stream: Table, keys: string[], devices: any[][], memory: Memory) => Promise<void>} A row ends with its time. */
async function measure(stream, keys, devices, memory) {
  const now = Date.now();
  const oldest = Math.min(...devices.map((row) => Date.parse(row.at(-1))));
  const found = await activities(stream, keys, devices, oldest - MIN_LOOKBACK);
  const rare = devices.filter((row) => !(found.get(idOf(row))?.minutes >= MIN_MINUTES)); // only these need the long search
  const foundLater = rare.length > 0 ? await activities(stream, keys, rare, oldest - MAX_LOOKBACK) : new Map();

  for (const id of devices.map(idOf)) {
    memory.intervals.set(id, { ms: intervalOf(foundLater.get(id) ?? found.get(id)), until: now + REMEMBER });
  }
  memory.next = Date.now() + Math.max(PAUSE, 10 * (Date.now() - now));
}

/** @type {(search: Promise<void>, memory: {next: number}) => Promise<void>} A search that is lost may start again. */
const briefly = (search, memory) => Promise.race([
  search.catch(() => { memory.next = 0; }),
  new Promise((resolve) => setTimeout(resolve, PATIENCE))]);

/** @type {(keys: Column[], devices: any[][], tables: Table[]) => Promise<Memory['intervals']>} As far as they are known. */
async function intervalsOf(keys, devices, tables) {
  const names = keys.map((c) => c.device_key ?? c.name);
  const stream = tables.find((t) => t.kind === 'stream' && t.time && names.every((name) => t.columns.some((c) => c.name === name)));
  if (!stream) return new Map();

  const name = [stream.name, ...names].join();
  if (!memories.has(name)) memories.set(name, { next: 0, intervals: new Map() });
  const memory = memories.get(name);
  const unknown = devices.filter((row) => !(memory.intervals.get(idOf(row))?.until > Date.now()));
  if (unknown.length > 0 && Date.now() >= memory.next) {
    memory.next = Infinity;
    memory.search = briefly(measure(stream, names, unknown.slice(0, DEVICES_PER_QUERY), memory), memory);
  }

  await memory.search;
  return memory.intervals;
}

/** @type {(t: Table, tables: Table[]) => Table[]} The streams behind a table. A user with a scope is not told which. */
function streamsOf(t, tables) {
  const reached = new Set([t]);
  for (const x of reached) {
    for (const input of tables.filter((y) => x.reads.some((name) => name.toLowerCase() === y.name.toLowerCase()))) reached.add(input);
  }
  return reached.size > 1 ? [...reached] : tables;
}

/** @type {(t: Table, time: Column) => Promise<any[][]>} The key and the last time of each device that is not fresh. */
async function lastTimesInTable(t, time) {
  const name = quoteName(time.name);
  const { rows } = await query(`SELECT ${t.entity.map(quoteName).join(', ')}, ${name} FROM ${quoteName(t.name)}`
    + ` WHERE ${name} < now() - INTERVAL ${FRESH / 1000} SECONDS ORDER BY ${name} DESC LIMIT ${MAX_DEVICES}`);
  return rows;
}

/** @type {Map<string, {next: number, search?: Promise<void>, rows: any[][]}>} By query and dashboard filters. */
const lastTimes = new Map();

/**
 * The same for a table without max(time). It needs the history of the only stream that the table reads.
 * @type {(t: Table, keys: Column[], tables: Table[]) => Promise<any[][]>}
 */
async function lastTimesInHistory(t, keys, tables) {
  const streams = t.reads.length > 0 ? streamsOf(t, tables).filter((x) => x.kind === 'stream') : [];
  const [stream] = streams;
  if (streams.length !== 1 || !stream.time || !keys.every((c) => stream.entity.includes(c.device_key))) return [];

  const own = keys.map((c) => 't.' + quoteName(c.name));
  const q = `SELECT ${own.join(', ')}, s.newest FROM ${quoteName(t.name)} AS t`
    + ` JOIN (SELECT ${keys.map((c, i) => `${quoteName(c.device_key)} AS key${i}`).join(', ')},`
    + ` max(${quoteName(stream.time)}) AS newest FROM ${quoteName(stream.name)} GROUP BY ALL) AS s`
    + ` ON ${own.map((name, i) => `${name} = s.key${i}`).join(' AND ')}`
    + ` WHERE s.newest < now() - INTERVAL ${FRESH / 1000} SECONDS ORDER BY s.newest DESC LIMIT ${MAX_DEVICES}`;

  const id = [q, ...chosenFilters()].join();
  if (!lastTimes.has(id)) lastTimes.set(id, { next: 0, rows: [] });
  const memory = lastTimes.get(id);
  if (Date.now() >= memory.next) {
    memory.next = Infinity;
    memory.search = briefly(searchHistory({ q, age: String(RECHECK / 1000) }).then(({ rows }) => {
      Object.assign(memory, { rows, next: Date.now() + RECHECK });
    }), memory);
  }

  await memory.search;
  return memory.rows;
}

/** @type {(t: Table, tables: Table[]) => Promise<Map<string, string>>} The time of each one's last reading, by deviceID of t.entity. */
export async function silentDevices(t, tables) {
  if (t.table_kind !== 'latest' || t.entity.length === 0) return new Map();

  const times = t.columns.filter((c) => c.newest_time);
  const time = times.find((c) => c.name === t.time) ?? times[0];
  const keys = t.entity.map((name) => t.columns.find((c) => c.name === name));
  const rows = await (time ? lastTimesInTable(t, time) : lastTimesInHistory(t, keys, tables));
  const intervals = await intervalsOf(keys, rows, streamsOf(t, tables));

  /** @type {[string, string][]} */
  const candidates = rows.map((row) => [idOf(row), row.at(-1)]);
  return new Map(candidates.filter(([id, stamp]) => isOverdue(Date.now() - Date.parse(stamp), intervals.get(id)?.ms)));
}

/**
 * Returns a function that gives the time of the last reading for a row of t whose device is silent.
 * @type {(t: Table, tables: Table[], columns: {name: string}[]) => Promise<(row: any[]) => string | undefined>}
 */
export async function silentSinceInTable(t, tables, columns) {
  const silent = await silentDevices(t, tables);
  const ordinals = t.entity.map((name) => columns.findIndex((c) => c.name === name));
  return (row) => (silent.size > 0 ? silent.get(deviceID(ordinals.map((i) => row[i]))) : undefined);
}

/** @type {(answer: {range?: import('./types.js').RangeReport}, tables: Table[]) => Table[]} Those that a query has read. */
export function latestTablesIn({ range }, tables) {
  const names = (range?.tables ?? []).map((t) => t.name.toLowerCase());
  return tables.filter((t) => t.kind === 'streaming' && t.table_kind === 'latest' && names.includes(t.name.toLowerCase()));
}

/**
 * The same as silentSinceInTable for the answer to any query. It finds the device by the columns that copy its key.
 * @type {(answer: import('./types.js').Rows, tables: Table[]) => Promise<(row: any[]) => string | undefined>}
 */
export async function silentSinceInAnswer(answer, tables) {
  const lookups = await Promise.all(latestTablesIn(answer, tables).map((t) => {
    /** @param {Column} c */
    const ownName = (c) => ({ name: t.columns.find((x) => c.device_key && x.device_key === c.device_key)?.name });
    return silentSinceInTable(t, tables, answer.columns.map(ownName));
  }));
  return (row) => lookups.map((lookup) => lookup(row)).find((stamp) => stamp);
}

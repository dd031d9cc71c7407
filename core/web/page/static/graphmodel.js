// @ts-check
// The pipeline as a graph: what reads what, with the figures and problems of each part.
import { problemsOfTable } from './conditions.js';
import { bytes, number, plural } from './format.js';
import { BEHIND } from './health.js';
/** @import { Job, Status, Table } from './types.js' */

const SYSTEM_RULES = 'signalbox/'; // built in, and next to free
const RATE_WINDOW = 60000; // ms
const SINK_BURST = 15000; // ms; a sink gathers rows, so a shorter time says nothing of its rate

/**
 * @typedef {object} Part
 * @property {'stream' | 'static' | 'system' | 'streaming' | 'alert' | 'sink'} kind
 * @property {string} name
 * @property {Part[]} inputs
 * @property {string} summary Its main figures, in one line.
 * @property {[label: string, value: string][]} figures
 * @property {[tone: string, text: string][]} problems The worst first.
 * @property {number} [share] Of the processing time, from 0 to 1.
 */

/** @type {Map<string, [ms: number, count: number][]>} */
const samples = new Map();

/** @type {(id: string, count: number, status: Status, least?: number) => ?number} Per second; null for least ms. */
function rateOf(id, count, status, least = 0) {
  const key = status.node + ' ' + id; // counters are those of a node, and start again with it
  const now = Date.parse(status.time);
  const recent = (samples.get(key) ?? []).filter(([at, n]) => at < now && at > now - RATE_WINDOW && n <= count);
  samples.set(key, [...recent, [now, count]]);
  return now - recent[0]?.[0] > least ? (1000 * (count - recent[0][1])) / (now - recent[0][0]) : null;
}

/** @param {?number} n */
const rate = (n) => (n > 0 && n < 0.1 ? '<0.1' : number(n, n > 0 && n < 10 ? 1 : 0));

/** @param {number} share */
export const percent = (share) => (share > 0 && share < 0.01 ? '<1' : Math.round(100 * share)) + ' %';

/** @type {(kind: Part['kind'], name: string, summary?: string, figures?: Part['figures']) => Part} */
const part = (kind, name, summary = '', figures = []) => ({ kind, name, summary, figures, inputs: [], problems: [] });

/** @type {(t: Table, status: Status) => Part} */
function streamPart(t, status) {
  const { readings = 0, ignored = [] } = status.tables.find((x) => x.name === t.name) ?? {};
  const perSecond = rate(rateOf('stream ' + t.name, readings, status));
  const p = part('stream', t.name, perSecond + ' readings/s',
    [['Readings per second', perSecond], ['Since restart', number(readings)]]);
  const missing = status.streams.find((x) => x.stream === t.name)?.missing;
  if (missing) p.problems.push(['warn', 'Waiting for ' + missing]);
  if (ignored.length > 0) p.figures.push(['Undeclared columns', ignored.map((c) => c.column).join(', ')]);
  return p;
}

/** @type {(q: import('./types.js').QueryStatus, status: Status, jobs: Job[]) => Part} */
function queryPart(q, status, jobs) {
  const [into, out] = [rate(q.rows_in_per_second), rate(q.rows_out_per_second)];
  const output = q.kind === 'alert' ? 'Transitions' : 'Rows out';
  const p = part(q.kind, q.name, `${into} → ${out} /s · ${bytes(q.state_bytes)}`, [
    ['Rows in per second', into], [output + ' per second', out], ['Processing time', percent(q.share)],
    ['Rows in since restart', number(q.rows_in)], [output + ' since restart', number(q.rows_out)],
    ['State', bytes(q.state_bytes) + ', ' + plural(q.state_keys, 'key')]]);
  p.share = q.share;
  for (const x of status.suspended ?? []) {
    if (x.kind === q.kind && x.name === q.name) p.problems.push(['bad', 'Suspended: ' + x.why]);
  }
  for (const x of (status.missed ?? []).filter((m) => m.table === q.name)) {
    const rows = plural(x.rows, 'late row');
    p.problems.push(x.repairing ? ['calm', 'Repair pending: ' + rows] : ['warn', `Missed ${rows}. Run: ${x.command}`]);
  }
  for (const c of problemsOfTable(q.name, status).filter((x) => x.code !== 'late_rows_missed')) p.problems.push(['warn', c.message]);
  p.problems.push(...jobs.filter((j) => j.tables.includes(q.name)).map(jobProblem));
  return p;
}

/** @type {(job: Job) => [tone: string, text: string]} */
const jobProblem = (job) => ['calm', `Job ${job.id}: ${job.cause}, ${job.phase}` + (job.total > 0 ? `, ${job.percent} %` : '')];

/** @type {(jobs: Job[], tables: Table[]) => Part[]} A new table is not in the catalog until its backfill is done. */
const comingParts = (jobs, tables) => jobs.flatMap((job) => job.tables.filter((name) => !tables.some((t) => t.name === name))
  .map((name) => ({ ...part('streaming', name), problems: [jobProblem(job)] })));

/** @type {(k: import('./types.js').Sink, status: Status, queries: Part[]) => Part} */
function sinkPart(k, status, queries) {
  const perSecond = rateOf('sink ' + k.name, k.rows, status, SINK_BURST);
  const listed = status.sink_tables?.[k.name]?.map((name) => name.toLowerCase()); // undefined = all
  const unit = listed?.length === 0 ? 'alerts' : 'rows';
  const written = perSecond === null ? `${number(k.rows)} ${unit} written` : `${rate(perSecond)} ${unit}/s`;
  /** @type {[string, string][]} */
  const destinations = (status.destinations ?? []).filter((d) => d.sink === k.name && d.to !== d.table)
    .map((d) => [`${d.table} goes to`, d.to]);
  const p = part('sink', k.name, k.active ? written : 'written by the leader', [
    ['Written by this node', number(k.rows)], ['Lag in log entries', number(k.lag)],
    ['Refused rows', number(k.refused)], ['Retries', number(k.retries)], ...destinations]);
  p.inputs = queries.filter((q) => q.kind === 'alert' || !listed || listed.includes(q.name.toLowerCase()));
  if (k.error) p.problems.push(['bad', 'Failing: ' + k.error]);
  else if (k.lag > BEHIND) p.problems.push(['warn', number(k.lag) + ' log entries behind']);
  if (k.missing) p.problems.push(['warn', 'Gap: ' + k.missing]);
  if (k.refused > 0) p.problems.push(['warn', 'Refused ' + plural(k.refused, 'row')]);
  return p;
}

/** @type {(status: Status, tables: Table[], jobs: Job[]) => Part[]} Without the static tables that nothing reads. */
export function partsOf(status, tables, jobs) {
  const running = (status.processing?.queries ?? []).filter((q) => !q.name.startsWith(SYSTEM_RULES));
  const queries = running.map((q) => queryPart(q, status, jobs));
  const sources = tables.filter((t) => t.kind === 'stream').map((t) => streamPart(t, status));
  /** @param {string} name */
  const relation = (name) => {
    const known = [...sources, ...queries].find((p) => p.kind !== 'alert' && p.name === name);
    if (known) return known;
    const t = tables.find((x) => x.name === name && x.kind === 'static');
    sources.push(t ? part('static', name, plural(t.rows, 'row'), [['Rows', number(t.rows)]]) : part('system', name));
    return sources.at(-1);
  };
  running.forEach((q, i) => { queries[i].inputs = [...new Set(q.reads ?? [])].map(relation); });
  return [...sources, ...queries, ...comingParts(jobs, tables), ...status.sinks.map((k) => sinkPart(k, status, queries))];
}

/** @type {(parts: Part[], search: string) => Part[]} The matches, with everything upstream and downstream of them. */
export function lineage(parts, search) {
  const text = search.trim().toLowerCase();
  const exact = parts.filter((p) => p.name.toLowerCase() === text);
  const matches = exact.length > 0 ? exact : parts.filter((p) => p.name.toLowerCase().includes(text));
  const [upstream, downstream] = [new Set(matches), new Set(matches)];
  for (const p of upstream) for (const input of p.inputs) upstream.add(input);
  for (const p of downstream) for (const reader of parts) if (reader.inputs.includes(p)) downstream.add(reader);
  return parts.filter((p) => upstream.has(p) || downstream.has(p));
}

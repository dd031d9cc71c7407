// Why a table has no rows: an empty table is a question, and this is the answer.
import { h } from './dom.js';
import { time } from './format.js';
import { grant } from './session.js';

// nothingDeclared says how to get the first streams and tables.
export const nothingDeclared = () => h('p', { class: 'empty' }, grant() ? 'Your scope lists no table.'
  : ['Declare streams and tables in SQL files, and run ', h('code', null, 'signalbox apply FOLDER'), '. ',
    h('code', null, 'signalbox discover'), ' writes such files from the messages on your broker.']);

export function whyEmpty(t, tables, status) {
  if (t.restricted) return t.time_series ? 'No rows in this time range.' : 'No rows.';
  if (t.edit_role) return 'No rows yet.';
  if (t.source) return t.not_loaded ? 'Not loaded yet from the source ' + t.source + '.' : 'No rows in ' + t.source + '.';
  if (t.kind === 'static') return 'No rows yet: load them with signalbox apply ' + t.name + '.csv';
  if (t.kind === 'system') return 'No rows: no events recorded.';
  const hasOlder = t.rows > 0 || status.history?.some((x) => x.stream === t.name && x.readings > 0);
  if (t.time_series && hasOlder) return 'No rows in this time range.';
  const sources = sourcesOf(t, tables);
  const silent = sources.filter((s) => s.kind === 'stream' && s.readings === 0).map((s) => s.name);
  if (t.kind === 'stream' || silent.length === sources.length) {
    return 'No rows yet: no reading of ' + (silent.join(' or ') || t.name) + ' has arrived since this node started.'
      + (status.agents.length === 0 ? ' No agent has connected.' : '');
  }
  if (!t.windowed) return 'No rows yet: no reading has met the conditions of the query.';
  const missing = status.streams.filter((s) => s.missing && sources.some((x) => x.name === s.stream)).map((s) => s.missing);
  return 'No rows yet: a row appears when its window closes. The watermark is at ' + time(t.watermark) + '.'
    + (missing.length > 0 ? ' Waiting for: ' + missing.join(', ') + '.' : '');
}

// sourcesOf follows a table down to the streams that it is made from.
function sourcesOf(t, tables) {
  const out = new Set([t]);
  for (const x of out) for (const name of x.reads) for (const y of tables) if (y.name.toLowerCase() === name.toLowerCase()) out.add(y);
  return [...out].filter((x) => x.kind === 'stream');
}

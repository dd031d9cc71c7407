// @ts-check
// Alert episodes that overlap the time range.
import { acknowledgement, badge, deviceLinks, message, reasonText } from './alertlist.js';
import { h } from './dom.js';
import { bothTimes, duration, time } from './format.js';
import { queryRange, rangeCSV } from './panel.js';
import { grid, keyLink } from './parts.js';
import { around, withRange } from './range.js';
import { unfilteredIn } from './filter.js';
/** @import { Device, Episode } from './types.js' */

/** @typedef {{list: Episode[], total: number, csv: string, unfiltered: string}} Episodes */

/** @type {(conditions: string[], limit: number) => Promise<Episodes>} */
export async function loadEpisodes(conditions, limit) {
  const source = ' FROM `alerts$episodes`' + (conditions.length > 0 ? ' WHERE ' + conditions.join(' AND ') : '');
  const sql = 'SELECT *' + source + ' ORDER BY started DESC, id';
  const { columns, rows, notice } = await queryRange(sql + ' LIMIT ' + limit);
  const total = rows.length < limit ? rows.length : (await queryRange('SELECT count(*)' + source)).rows[0][0];
  const list = rows.map((row) => /** @type {Episode} */ (Object.fromEntries(columns.map((c, i) => [c.name, row[i]]))));
  return { list, total, csv: rangeCSV(sql), unfiltered: unfilteredIn({ notice }).replace('Not', 'Some are not') };
}

/** @type {(list: Episode[], options?: {device?: Device, compact?: boolean}) => Element} */
export function episodeGrid(list, { device, compact } = {}) {
  const label = device ? ` with the label ${device.name}=${device.id}` : '';
  if (list.length === 0) return h('p', { class: 'empty' }, `No alert episodes${label} in this time range.`);
  const rows = list.map((e) => {
    const alert = { state: e.state, group: e.rule_group, by: e.labels };
    const bounds = around(e.started, e.ended);
    const zoom = device && withRange(keyLink(device.name, device.id), bounds);
    return {
      state: badge(alert),
      alert: e.rule,
      device: deviceLinks(alert, bounds, device?.name),
      started: h(zoom ? 'a' : 'span', { href: zoom, title: bothTimes(e.started) }, time(e.started)),
      duration: duration(e.duration_seconds),
      min: e.min_value,
      max: e.max_value,
      message: message([e.summary, e.acknowledged_at && acknowledgement(e.acknowledged_by, e.acknowledged_reason),
        reasonText(e.reason), e.historical && 'detected late']),
    };
  });
  const hidden = compact ? ['state', 'min', 'max', 'message'] : [];
  if (rows.every((row) => row.device.textContent === '')) hidden.push('device');
  const parts = Object.keys(rows[0]).filter((part) => !hidden.includes(part));
  const columns =
    parts.map((part) => ({ name: part, part, ...(['min', 'max'].includes(part) && { type: 'double', exact: true }) }));
  return grid('episodes', 'Alert episodes', columns, rows.map((row) => parts.map((part) => row[part])));
}

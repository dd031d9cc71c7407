// @ts-check
// The shapes of API responses, for the type checker. The browser never loads this file.

/**
 * @typedef {object} Column
 * @property {string} name
 * @property {string} type
 * @property {string} [device_key] The key column that it copies.
 * @property {boolean} [wall_time] Values are what a clock shows, written as UTC.
 * @property {string} [zone] Of a wall time, or of local periods.
 * @property {boolean} [period_end] Values label the end of their bucket.
 * @property {boolean} [newest_time] It is the time of the newest reading of its row.
 * @property {string} [time_column] The column that says when this value was measured.
 * @property {string} [period] Of the bucket that a value labels, as PT900S or P1D.
 */

/**
 * @typedef {object} TableReport Which rows of a table a query saw.
 * @property {string} name
 * @property {string} covers
 * @property {string} [column]
 * @property {string} [end]
 */

/**
 * @typedef {object} RangeReport What the time range did to a query.
 * @property {string} [covers] range, query, all, latest or static.
 * @property {TableReport[]} [tables]
 * @property {string} [axis]
 * @property {string} [caveat]
 */

/**
 * @typedef {object} Rows
 * @property {RangeReport} [range]
 * @property {Column[]} columns
 * @property {any[][]} rows
 * @property {string} [notice]
 * @property {boolean} [ownPeriod]
 * @property {boolean} [all_time] No range restricts the tables that the query reads.
 * @property {boolean} [utc_days]
 */

/**
 * @typedef {object} Table An entry of /v1/tables.
 * @property {boolean} [restricted] By a scope or a filter, so it has no counts.
 * @property {string} [unfiltered] The filters that do not apply to it.
 * @property {string} name
 * @property {string} kind
 * @property {Column[]} columns
 * @property {string[]} key
 * @property {string[]} entity
 * @property {string[]} reads
 * @property {string} [edit_role] Who may edit its rows.
 * @property {string} [source] From which its rows are polled.
 * @property {number} rows
 * @property {string} [time]
 * @property {string} [end] Of episodes.
 * @property {string} [table_kind] series, periods, episodes or latest.
 * @property {boolean} [time_series]
 * @property {boolean} [windowed]
 * @property {number} [window_seconds]
 * @property {number} [state_ttl_seconds] How long the row of a silent device stays.
 */

/**
 * @typedef {object} Alert An entry of /v1/alerts.
 * @property {string} [unfiltered] The filters that do not apply to its rule.
 * @property {string} id
 * @property {string} state
 * @property {string} group
 * @property {string} rule
 * @property {Record<string, string>} by
 * @property {Record<string, string>} [annotations]
 * @property {string} since
 * @property {string} [episode]
 * @property {string} value
 * @property {string} [reason]
 * @property {{by: string, why?: string}} [acknowledged]
 * @property {Silence} [silenced]
 */

/**
 * @typedef {object} Silence
 * @property {number} id
 * @property {string} match
 * @property {string} since
 * @property {string} until
 * @property {boolean} [scheduled] It has not started yet.
 * @property {string} by
 * @property {string} [why]
 */

/**
 * @typedef {object} Episode A row of alerts$episodes.
 * @property {string} rule_group
 * @property {string} rule
 * @property {string} state
 * @property {string} started
 * @property {?string} ended
 * @property {number} duration_seconds
 * @property {?number} min_value
 * @property {?number} max_value
 * @property {?string} summary
 * @property {?string} reason
 * @property {boolean} historical
 * @property {?string} acknowledged_at
 * @property {?string} acknowledged_by
 * @property {?string} acknowledged_reason
 * @property {Record<string, string>} labels
 */

/** @typedef {[x: number, value: number]} Point */
/** @typedef {[at: number, mean: number, min: number, max: number]} Band */

/**
 * @typedef {object} Look How values are shown.
 * @property {string} [title]
 * @property {string} [unit]
 * @property {string | string[]} [warn]
 * @property {string | string[]} [bad]
 * @property {number} [decimals]
 * @property {boolean} [si_prefix]
 * @property {any} [values] By code, a text and a color.
 */

/**
 * @typedef {object} PanelKeys
 * @property {string} [query]
 * @property {string} [params] The values of its variables, as JSON.
 * @property {string} [range]
 * @property {string} [type]
 * @property {boolean} [stack]
 * @property {number} [min]
 * @property {number} [max]
 * @property {{columns: string | string[], unit?: string, min?: number, max?: number}} [right]
 * @property {string} [sparkline]
 * @property {boolean} [per_row]
 * @property {number} [width] In twelfths of a row.
 * @property {boolean} [extend_last]
 * @property {Annotation} [annotate]
 * @property {string | string[]} [legend]
 * @property {Link} [link]
 */

/**
 * @typedef {object} Link The dashboard that a row opens. The other keys name columns.
 * @property {string} page
 * @property {string} [from]
 * @property {string} [to]
 * @property {Record<string, string>} [variables]
 */

/**
 * @typedef {object} Annotation The column of an editable table that a table panel fills.
 * @property {string} table
 * @property {string} column
 * @property {string[]} [values]
 * @property {string} [query] Its first column has the values.
 */

/** @typedef {Look & PanelKeys} Panel A figure, chart or table of a dashboard. */

/**
 * @typedef {object} Series
 * @property {string} name
 * @property {string} column
 * @property {Point[][]} segments
 * @property {Band[][]} [bands]
 * @property {Record<string, number>} [summary] By the names that legend takes.
 * @property {boolean} [duration] Values are hours.
 * @property {boolean} [remainder] The sum of the omitted series.
 * @property {string} [color] A class. This and the following are added in the browser.
 * @property {string} [title]
 * @property {Look} [look]
 * @property {boolean} [right] It belongs to the right axis.
 */

/** @typedef {{at: number, min: number, max: number, min_of: string, max_of: string}} Extent */

/**
 * @typedef {object} ChartData The response to /v1/query?format=chart.
 * @property {RangeReport} [range]
 * @property {boolean} bars
 * @property {string} [type]
 * @property {string} x
 * @property {Column[]} [columns]
 * @property {number[][]} [buckets] A position, and the start and the end of its bar or cell.
 * @property {boolean} [utc_days]
 * @property {number} [rows_outside_range]
 * @property {number} [partial_series]
 * @property {import('./chartclock.js').Clock} [clock] Added in the browser.
 * @property {string[]} [states]
 * @property {string[]} [categories]
 * @property {Series[]} series
 * @property {number} rows
 * @property {number} interval_ms
 * @property {number} omitted_categories
 * @property {number} omitted_series
 * @property {string[]} [others]
 * @property {Extent[][]} [envelope]
 * @property {string} [notice]
 * @property {boolean} [ownPeriod] The default time range gave way to the condition of the query.
 */

/**
 * @typedef {object} QueryStatus The work of a streaming table or a rule.
 * @property {'streaming' | 'alert'} kind
 * @property {string} name
 * @property {?string[]} reads
 * @property {number} rows_in
 * @property {number} rows_out
 * @property {number} rows_in_per_second
 * @property {number} rows_out_per_second
 * @property {number} state_keys
 * @property {number} state_bytes
 * @property {number} share
 */

/**
 * @typedef {object} Sink
 * @property {string} name
 * @property {boolean} active This node writes it.
 * @property {number} rows
 * @property {number} lag
 * @property {number} refused
 * @property {number} retries
 * @property {string} [error]
 * @property {string} [missing]
 */

/**
 * @typedef {object} Gap Rows that a sink has missed.
 * @property {string} sink
 * @property {string} cause
 * @property {string} [from]
 * @property {string} [to]
 * @property {string[]} [resending]
 * @property {number} resent_rows
 * @property {string[]} [lost]
 * @property {string} [error]
 */

/**
 * @typedef {object} Status The parts of /v1/status that typed files use.
 * @property {string} node
 * @property {string} time
 * @property {{name: string, readings?: number, ignored?: {column: string}[]}[]} tables
 * @property {{stream: string, missing?: string}[]} streams
 * @property {Sink[]} sinks
 * @property {Record<string, string[]>} [sink_tables] Of the sinks that do not take all.
 * @property {{table: string, sink: string, to: string}[]} [destinations]
 * @property {{busy: number, queries: QueryStatus[]}} [processing]
 * @property {{kind: string, name: string, why: string}[]} [suspended]
 * @property {import('./conditions.js').Condition[]} [conditions]
 * @property {{table: string, rows: number, command: string, repairing?: boolean}[]} [missed]
 */

/**
 * @typedef {object} Job An entry of /v1/jobs.
 * @property {number} id
 * @property {string} cause
 * @property {string[]} tables
 * @property {string} phase
 * @property {string} node
 * @property {string} [began]
 * @property {number} total
 * @property {number} percent
 */

/** @typedef {{name: string, id: string}} Device A key column and its value. */

export {};

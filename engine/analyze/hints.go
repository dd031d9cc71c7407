package analyze

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// These hints are each shared by several entries of foreignFunctions, which explains their placeholders.
const (
	emaHint           = "ema($1, 0.1) $over"
	anomalyHint       = "anomaly($1) OVER (PARTITION BY $key ORDER BY $time ROWS 99 PRECEDING)"
	rangeFunctionHint = "avg(x) OVER (PARTITION BY $key ORDER BY $time RANGE BETWEEN INTERVAL 5 MINUTES PRECEDING AND CURRENT ROW), " +
		"and max, min or sum in the same way"
)

const (
	slopeHint   = "regr_slope($1, unix_timestamp($time)), the slope per second"
	changesHint = "a sub-query with NOT $1 <=> lag($1) $over AS changed, and count_if(changed): " +
		"see the recipe deploy/cookbook/sequences/state-changes"
)

const gapfillHint = "a join with the minutes: see the recipe deploy/cookbook/windows/fill-gaps"

// foreignFunctions maps functions of other systems to what to write in Signalbox instead. $1, $2 and $3 are the
// arguments of the call, $time is the event time, and $key is the column that identifies the device. $over is OVER
// (PARTITION BY $key ORDER BY $time), and $n is the number of preceding rows in a moving average.
var foreignFunctions = map[string]string{
	// Windows and time.
	"tumble":         "window($1, $2)",
	"tumble_start":   "window.start",
	"tumble_end":     "window.end",
	"tumble_rowtime": "window_time(window)",
	"hop":            "window($1, $3, $2)",
	"hop_start":      "window.start",
	"hop_end":        "window.end",
	"session":        "session_window($1, $2)",
	"session_start":  "session_window.start",
	"session_end":    "session_window.end",
	"tumblingwindow": "window($time, '1 minute')",
	"hoppingwindow":  "window($time, '10 minutes', '1 minute')",
	"slidingwindow":  "window($time, '10 minutes', '1 minute')",
	"sessionwindow":  "session_window($time, '5 minutes')",
	"time":           "window($time, '1 minute')",
	"date_bin":       "time_bucket($1, $2)",
	"proctime":       "current_timestamp()",
	"getdate":        "current_timestamp()",

	// Consecutive readings, counters and rates.
	"previous":                "lag($1) $over",
	"had_changed":             "NOT $1 <=> lag($1) $over",
	"changed_col":             "NOT $2 <=> lag($2) $over",
	"difference":              "$1 - lag($1) $over",
	"elapsed":                 "$time - lag($time) $over",
	"cumulative_sum":          "sum($1) $over",
	"moving_average":          "avg($1) OVER (PARTITION BY $key ORDER BY $time ROWS $n PRECEDING)",
	"non_negative_difference": "counter_increase($1, $time)",
	"increase":                "counter_increase($1, $time)",
	"delta":                   "max_by($1, $time) - min_by($1, $time)",
	"derivative":              slopeHint,
	"deriv":                   slopeHint,
	"idelta":                  "$1 - lag($1) $over",
	"changes":                 changesHint,
	"resets":                  changesHint,
	"average":                 "avg($1)",
	"predict_linear": "regr_intercept($1, unix_timestamp($time)) + regr_slope($1, unix_timestamp($time)) * " +
		"(unix_timestamp(max($time)) + $2)",
	"countwindow":             "a sub-query with (row_number() $over - 1) DIV $1 AS n, and GROUP BY n",
	"non_negative_derivative": "rate_per_second($1, $time)",
	"rate":                    "rate_per_second($1, $time)",
	"irate":                   "rate_per_second($1, $time)",
	"counter_rate":            "rate_per_second($1, $time)",
	"stateduration":           "state_duration($1, $time)",

	// Aggregates.
	"latest_by_offset":   "max_by($1, $time)",
	"earliest_by_offset": "min_by($1, $time)",
	"spread":             "max($1) - min($1)",
	"topk":               "max_by($1, $1, $2)",
	"argmax":             "max_by($1, $2)",
	"argmin":             "min_by($1, $2)",
	"anylast":            "last($1)",
	"uniq":               "approx_count_distinct($1)",
	"quantile":           "percentile_approx($1, 0.9)",

	// Time buckets and gap filling.
	"tostartofminute":     "date_trunc('MINUTE', $1)",
	"tostartofhour":       "date_trunc('HOUR', $1)",
	"tostartofday":        "date_trunc('DAY', $1)",
	"time_bucket_gapfill": gapfillHint,
	"locf":                gapfillHint,
	"interpolate":         gapfillHint,

	// Weighted averages, forecasts and anomalies.
	"time_weight":                  "time_weighted_avg(x, $time)",
	"time_weighted_average":        "time_weighted_avg($1, $time)",
	"timeweightedavg":              "time_weighted_avg($1, $time)",
	"twa":                          "time_weighted_avg($1, $time)",
	"exponential_moving_average":   emaHint,
	"exponentialmovingaverage":     emaHint,
	"ewma":                         emaHint,
	"holt_winters":                 "forecast($1, 1, 24) $over, with the rows of a season for 24",
	"zscore":                       anomalyHint,
	"z_score":                      anomalyHint,
	"outliers":                     anomalyHint,
	"ml_detect_anomalies":          anomalyHint,
	"anomalydetection_spikeanddip": anomalyHint,

	// Geography.
	"st_distance":        "geo_distance(lat1, lon1, lat2, lon2), in metres",
	"haversine":          "geo_distance($1, $2, …), in metres",
	"st_distancesphere":  "geo_distance(lat1, lon1, lat2, lon2), in metres",
	"st_contains":        "geo_within(lat, lon, 'POLYGON((…))')",
	"st_within":          "geo_within(lat, lon, 'POLYGON((…))')",
	"st_linelocatepoint": "geo_line_locate(lat, lon, 'LINESTRING(…)'), in metres",

	// JSON, arrays, conversions and formats.
	"json_value":             "get_json_object($1, $2)",
	"json_extract":           "get_json_object($1, $2)",
	"json_query":             "get_json_object($1, $2)",
	"json_extract_path_text": "get_json_object($1, '$.name')",
	"unnest":                 "explode($1)",
	"group_concat":           "string_agg($1, ',')",
	"convert":                "CAST($2 AS $1)",
	"convert_tz":             "from_utc_timestamp($1, $3)",
	"age":                    "now() - $1",
	"strftime":               "date_format($time, 'yyyy-MM-dd HH:mm')",
	"format":                 "date_format($1, $2)",
	"format_datetime":        "date_format($1, $2)",

	// PromQL histograms and range functions.
	"histogram_quantile": "percentile_approx($2, $1)",
	"avg_over_time":      rangeFunctionHint,
	"max_over_time":      rangeFunctionHint,
	"min_over_time":      rangeFunctionHint,
	"sum_over_time":      rangeFunctionHint,
	"count_over_time":    rangeFunctionHint,
	"stddev_over_time":   rangeFunctionHint,
	"last_over_time":     "last($1)",
	"quantile_over_time": "percentile_approx($2, $1)",
	"absent_over_time":   "absent_for in an alert rule: see docs/alerts.md",

	// Other syntax that is parsed as a call.
	"on":  "max_by(x, $time) and GROUP BY instead of DISTINCT ON",
	"iif": "if($1, $2, $3)",
}

// foreignFunctionHint returns what to write instead of a function of another system, filled in with the arguments of
// the call. It returns "" if there is no hint for the function.
func (b *binder) foreignFunctionHint(c *sql.Call) string {
	write := foreignFunctions[strings.ToLower(c.Name)]
	if write == "" {
		return ""
	}

	time, key := b.timeAndKey()
	args := argTexts(c)
	// back is the offset argument of lag, such as ", 2", or "". See previousArgs.
	back := ""

	// Reduce the arguments to their columns, as in DERIVATIVE(MEAN(x), 1s) and rate(x[5m]).
	for i, a := range c.Args {
		if inner, ok := a.(*sql.Call); ok && i < len(args) && isAggregate(inner) && len(inner.Args) == 1 {
			args[i] = argTexts(inner)[0]
		} else if i < len(args) {
			args[i], _, _ = strings.Cut(args[i], "[")
		}
	}
	if c.Name == "previous" || c.Name == "had_changed" {
		args, key, back = previousArgs(c, key)
	}

	// window takes its durations as strings.
	for i, a := range c.Args {
		iv, ok := a.(*sql.Interval)
		isDuration := ok && !iv.YearMonth
		if isDuration && i < len(args) && strings.Contains(write, "window(") {
			args[i] = "'" + plan.DurationText(iv.Micros) + "'"
		}
	}

	// A moving average over k rows has k-1 preceding ones. The default is 10 rows.
	n := "9"
	if len(args) > 1 {
		if rows, err := strconv.Atoi(args[1]); err == nil && rows > 1 {
			n = strconv.Itoa(rows - 1)
		}
	}

	get := func(i int, missing string) string {
		if i < len(args) {
			return args[i]
		}
		return missing
	}
	write = strings.ReplaceAll(write, "$over", "OVER (PARTITION BY $key ORDER BY $time)")
	write = strings.NewReplacer(
		"$1)", get(0, "x")+back+")",
		"$1", get(0, "x"),
		"$2", get(1, "'1 minute'"),
		"$3", get(2, "'10 minutes'"),
		"$time", time,
		"$key", key,
		"$n", n,
	).Replace(write)

	if b.clause == "WHERE" && strings.Contains(write, "OVER (") {
		write += ", and the whole condition in QUALIFY instead of WHERE, which removes rows first"
	}
	return write
}

// previousArgs parses previous(x, keys…), previous(x, n, keys…), previous(previous(x, keys…), keys…) and
// had_changed(true, x). It returns x, the partition keys (key by default), and the offset argument for lag, such as ",
// 2", or "" for one row.
func previousArgs(c *sql.Call, key string) (args []string, keys, back string) {
	n := 1
	for len(c.Args) > 0 {
		inner, ok := c.Args[0].(*sql.Call)
		if !ok || inner.Name != "previous" {
			break
		}
		c = inner
		n++
	}

	args = argTexts(c)
	if len(args) > 1 && (args[0] == "true" || args[0] == "false") {
		return args[1:2], key, ""
	}
	if len(args) > 1 {
		if rows, err := strconv.Atoi(args[1]); err == nil {
			n = rows
			args = slices.Delete(args, 1, 2)
		}
	}

	if len(args) > 1 {
		key = strings.Join(args[1:], ", ")
	}
	if n > 1 {
		back = ", " + strconv.Itoa(n)
	}
	return args[:min(len(args), 1)], key, back
}

// timeAndKey returns the names of the event time and of the device key, for the examples in error messages. It falls
// back to "time" and "key".
func (b *binder) timeAndKey() (time, key string) {
	time = "time"
	key = "key"

	rel := b.rel
	if b.group != nil {
		rel = b.group.input.rel
	}
	if rel == nil || rel.node == nil {
		return time, key
	}

	at := rel.eventColumn()
	if s := rel.node.Schema(); at < 0 {
		at = s.Time
	}
	if at < 0 {
		at = slices.IndexFunc(rel.attrs, func(a attr) bool { return a.typ.Kind == column.Timestamp })
	}
	if at >= 0 && at < len(rel.attrs) {
		time = rel.attrs[at].name
	}
	if at < 0 || at >= len(rel.attrs) {
		return time, key
	}

	// Use a copy of the analyzer, so that guessing a key adds no note to the query.
	probe := *b.a
	if by, _ := probe.deviceKey(rel, at, groupColumns{}, false); len(by) > 0 {
		names := make([]string, len(by))
		for i, c := range by {
			o, _ := expr.ColumnOrdinal(c)
			names[i] = rel.attrs[o].name
		}
		key = strings.Join(names, ", ")
	}
	return time, key
}

// argTexts returns the arguments of a call as they were written.
func argTexts(c *sql.Call) (out []string) {
	_, text, _ := strings.Cut(oneLine(c.Text), "(")
	depth := 0
	from := 0
	quote := rune(0)
	for i, r := range text {
		switch {
		case quote != 0:
			if r == quote {
				quote = 0
			}
		case strings.ContainsRune("'\"`", r):
			quote = r
		case depth == 0 && (r == ',' || r == ')'):
			if arg := strings.TrimSpace(text[from:i]); arg != "" {
				out = append(out, arg)
			}
			from = i + 1
			if r == ')' {
				return out
			}
		case r == '(' || r == '[':
			depth++
		case r == ')' || r == ']':
			depth--
		}
	}
	return out
}

func (b *binder) unknownFunction(e *sql.Call) error {
	if instead := b.foreignFunctionHint(e); instead != "" {
		return fail(e.Pos, "UNRESOLVED_ROUTINE", "42883", "there is no function %s; write %s", e.Name, instead)
	}

	var names []string
	for _, f := range expr.Functions() {
		if f.Name[0] >= 'a' && f.Name[0] <= 'z' {
			names = append(names, f.Name)
		}
	}
	for _, f := range agg.Functions() {
		names = append(names, f.Name)
	}

	return fail(e.Pos, "UNRESOLVED_ROUTINE", "42883",
		"there is no function %s; did you mean one of %s?", e.Name, quoted(nearest(e.Name, names, 3)))
}

// refuseQuotedColumn refuses operands that are all literals if one of them is a double-quoted string that spells a column
// name. The user then meant the column, as in "temperature" > 30.
func (b *binder) refuseQuotedColumn(parts []sql.Expr) {
	var name *sql.Literal
	for _, e := range parts {
		l, ok := e.(*sql.Literal)
		if !ok {
			return
		}
		if l.DoubleQuoted && b.rel != nil && name == nil {
			if found, _ := b.rel.lookup([]string{l.Text}); len(found) > 0 {
				name = l
			}
		}
	}

	if name != nil {
		panic(fail(name.Pos, "DOUBLE_QUOTED_COLUMN", "42601",
			"double quotes delimit a string, so this is not the column; write `%s` or %s", name.Text, name.Text))
	}
}

// foreignColumns maps the window and time columns of other systems to what to write in Signalbox instead.
var foreignColumns = map[string]string{
	"window_start": "window.start",
	"windowstart":  "window.start",
	"_wstart":      "window.start",
	"_start":       "window.start",
	"window_end":   "window.end",
	"windowend":    "window.end",
	"_wend":        "window.end",
	"_stop":        "window.end",
	"window_time":  "window_time(window)",
	"window.start": "GROUP BY window(time, '1 minute'), which makes it",
	"window.end":   "GROUP BY window(time, '1 minute'), which makes it",
	"rowtime":      "the event time, or window.start",
	"_time":        "the event time, or window.start",
}

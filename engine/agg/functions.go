package agg

import (
	"strings"
	"sync"

	"signalbox/internal/feature"
)

// entry describes one aggregate function in the function table. Its methods return modified copies, so they can be
// chained.
type entry struct {
	Info
	bind     binder
	min, max int    // the number of arguments, including WITHIN GROUP keys
	ordered  bool   // the function accepts WITHIN GROUP
	aliases  string // further names, separated by spaces

	since            feature.Feature // see Since
	orderInsensitive bool            // see OrderInsensitive
	picksRow         bool            // see PicksRow
}

// fn creates the entry of a function. It derives the name and the number of arguments from the signature, in which
// brackets mark optional arguments.
//
//go:noinline // a copy at each of the many calls would enlarge the agent
func fn(signature, doc, example string, bind binder) entry {
	name, params, _ := strings.Cut(signature, "(")
	params, _, _ = strings.Cut(params, ")")
	needed, _, _ := strings.Cut(params, "[")

	return entry{
		Name: name, Signature: signature, Doc: doc, Example: example,
		bind: bind,
		min:  1 + strings.Count(needed, ","),
		max:  1 + strings.Count(params, ",")}
}

// takes overrides the number of arguments that fn derived from the signature.
func (e entry) takes(least, most int) entry {
	e.min = least
	e.max = most
	return e
}

// also gives the function more names.
func (e entry) also(names string) entry {
	e.aliases = names
	return e
}

func (e entry) needs(f feature.Feature) entry {
	e.since = f
	return e
}

func (e entry) anyOrder() entry {
	e.orderInsensitive = true
	return e
}

func (e entry) picking() entry {
	e.picksRow = true
	return e
}

func (e entry) withinGroup() entry {
	e.ordered = true
	return e
}

// over marks a function that needs OVER (… ORDER BY …). Spark has none of these.
func (e entry) over() entry {
	e.Over = true
	return e.beyondSpark()
}

func (e entry) beyondSpark() entry {
	e.BeyondSpark = true
	return e
}

const (
	// anyNumber stands for an unlimited number of arguments.
	anyNumber = 1 << 30

	// These are descriptions that several functions share.
	approxPercentileDoc = "A value of x near the percentile (rank error about 1/accuracy, default 10000; " +
		"exact below 4 x accuracy values), from a sketch of bounded size. The percentage is a constant or an array."
	listaggDoc       = "The strings that are not NULL joined by a constant delimiter, in the order asked for, else in order of arrival."
	interpolationDoc = " Interpolates linearly between readings; 'last' holds each value until the next."
)

// functions returns the function table, indexed by name and alias.
var functions = sync.OnceValue(func() map[string]entry { // A map literal would cause an initialisation cycle.
	out := map[string]entry{}
	for _, e := range table() {
		out[e.Name] = e
		for name := range strings.FieldsSeq(e.aliases) {
			same := e
			same.orderInsensitive = false // Released feature levels plan jobs with mean, unlike avg, in row order.
			same.Name = name
			same.Doc = "The same as " + e.Name + "."
			same.Signature = strings.ReplaceAll(e.Signature, e.Name+"(", name+"(")
			same.Example = strings.ReplaceAll(e.Example, e.Name+"(", name+"(")
			out[name] = same
		}
	}
	return out
})

func table() []entry {
	return []entry{
		fn("count(*) | count(expr, …)",
			"Number of rows, or of rows where no argument is NULL.",
			"count(*)", bindCount).takes(0, anyNumber).anyOrder(),
		fn("count_if(condition)",
			"Number of rows where the condition is true.",
			"count_if(passengers > 50)", bindCountIf).anyOrder(),
		fn("sum(x)",
			"Sum of the values that are not NULL; NULL without any. BIGINT overflow is an error.",
			"sum(passengers)", bindSum).anyOrder(),
		fn("try_sum(x)", "Like sum, but NULL on overflow.", "try_sum(passengers)", bindSum),
		fn("avg(x)", "Mean of the values that are not NULL.", "avg(speed)", bindAvg).also("mean").anyOrder(),
		fn("try_avg(x)", "Like avg, but NULL on overflow.", "try_avg(speed)", bindAvg),

		fn("min(x)", "Smallest value that is not NULL; NaN is the largest.", "min(speed)", bindMinMax).anyOrder().picking(),
		fn("max(x)", "Largest value that is not NULL; NaN is the largest.", "max(speed)", bindMinMax).anyOrder().picking(),
		fn("bool_and(condition)", "True when no value is false.", "bool_and(doors_closed)", bindBool).also("every"),
		fn("bool_or(condition)", "True when any value is true.", "bool_or(alarm)", bindBool).also("some any"),
		fn("bit_and(x)", "Bitwise AND of the integers that are not NULL.", "bit_and(flags)", bindBits),
		fn("bit_or(x)", "Bitwise OR of the integers that are not NULL.", "bit_or(flags)", bindBits),
		fn("bit_xor(x)", "Bitwise XOR of the integers that are not NULL.", "bit_xor(flags)", bindBits),

		fn("first(x [, ignoreNulls])",
			"Value of the first row; on a stream the one with the smallest event time.",
			"first(route)", bindPick).also("first_value").picking(),
		fn("any_value(x [, ignoreNulls])", "Some value of the group: the first.", "any_value(route)", bindPick).picking(),
		fn("last(x [, ignoreNulls])",
			"Value of the last row; on a stream the one with the largest event time.",
			"last(route)", bindPick).also("last_value").picking(),
		fn("max_by(x, key [, n])",
			"Value of x in the row with the largest key; of equal keys the last row counts. "+
				"With n an array of the values of the n rows with the largest keys.",
			"max_by(passengers, time)", bindBy).picking(),
		fn("min_by(x, key [, n])",
			"Value of x in the row with the smallest key; of equal keys the last row counts. "+
				"With n an array of the values of the n rows with the smallest keys.",
			"min_by(passengers, time)", bindBy).picking(),

		fn("stddev(x)",
			"Sample standard deviation; NULL for fewer than two values.",
			"stddev(speed)", bindMoments).also("std stddev_samp"),
		fn("stddev_pop(x)", "Population standard deviation.", "stddev_pop(speed)", bindMoments),
		fn("variance(x)", "Sample variance; NULL for fewer than two values.", "variance(speed)", bindMoments).also("var_samp"),
		fn("var_pop(x)", "Population variance.", "var_pop(speed)", bindMoments),
		fn("skewness(x)", "Skewness; NULL when all values are equal.", "skewness(speed)", bindMoments),
		fn("kurtosis(x)", "Excess kurtosis; NULL when all values are equal.", "kurtosis(speed)", bindMoments),

		fn("covar_pop(y, x)", "Population covariance of the pairs without NULL.", "covar_pop(passengers, speed)", bindPairs),
		fn("covar_samp(y, x)", "Sample covariance of the pairs without NULL.", "covar_samp(passengers, speed)", bindPairs),
		fn("corr(y, x)", "Pearson's correlation of the pairs without NULL.", "corr(passengers, speed)", bindPairs),
		fn("regr_count(y, x)", "Number of pairs without NULL.", "regr_count(passengers, speed)", bindPairs),
		fn("regr_avgx(y, x)", "Mean of x over the pairs without NULL.", "regr_avgx(passengers, speed)", bindPairs),
		fn("regr_avgy(y, x)", "Mean of y over the pairs without NULL.", "regr_avgy(passengers, speed)", bindPairs),
		fn("regr_sxx(y, x)", "Sum of squares of x around its mean.", "regr_sxx(passengers, speed)", bindPairs),
		fn("regr_syy(y, x)", "Sum of squares of y around its mean.", "regr_syy(passengers, speed)", bindPairs),
		fn("regr_sxy(y, x)", "Sum of products of x and y around their means.", "regr_sxy(passengers, speed)", bindPairs),
		fn("regr_slope(y, x)", "Slope of the least-squares line.", "regr_slope(passengers, speed)", bindPairs),
		fn("regr_intercept(y, x)", "Where the least-squares line meets x = 0.", "regr_intercept(passengers, speed)", bindPairs),
		fn("regr_r2(y, x)", "Coefficient of determination of the least-squares line.", "regr_r2(passengers, speed)", bindPairs),

		fn("collect_list(x)",
			"Array of the values that are not NULL, in order of arrival.",
			"collect_list(route)", bindCollect).also("array_agg"),
		fn("collect_set(x)",
			"Array of the different values that are not NULL, in order of first arrival.",
			"collect_set(route)", bindCollect),
		fn("listagg([DISTINCT] x [, delimiter]) [WITHIN GROUP (ORDER BY key [DESC], …)]",
			listaggDoc,
			"listagg(route, ',') WITHIN GROUP (ORDER BY route)", bindListagg).takes(1, anyNumber).withinGroup(),
		fn("string_agg([DISTINCT] x [, delimiter]) [WITHIN GROUP (ORDER BY key [DESC], …)]",
			listaggDoc,
			"string_agg(route, ',') WITHIN GROUP (ORDER BY route)", bindListagg).takes(1, anyNumber).withinGroup(),

		fn("percentile(x, percentage [, frequency])",
			"Exact percentile with linear interpolation; the percentage is a constant from 0 to 1 or an array of them.",
			"percentile(speed, 0.9)", bindPercentile),
		fn("median(x)", "The percentile 0.5.", "median(speed)", bindMedian),
		fn("percentile_cont(percentage) WITHIN GROUP (ORDER BY x [DESC])",
			"Exact percentile with linear interpolation.",
			"percentile_cont(0.9) WITHIN GROUP (ORDER BY speed)", bindPercentileOrdered).takes(2, 2).withinGroup(),
		fn("percentile_disc(percentage) WITHIN GROUP (ORDER BY x [DESC])",
			"First value, in order, whose cumulative share reaches the percentage.",
			"percentile_disc(0.5) WITHIN GROUP (ORDER BY passengers)", bindPercentileOrdered).takes(2, 2).withinGroup(),
		fn("mode(x) | mode() WITHIN GROUP (ORDER BY x [DESC])",
			"Most frequent value; of equally frequent ones the smallest (the first in the order given).",
			"mode(route)", bindMode).takes(1, 2).withinGroup(),
		fn("percentile_approx(x, percentage [, accuracy])", approxPercentileDoc, "percentile_approx(speed, 0.99)", bindPercentileApprox),
		fn("approx_percentile(x, percentage [, accuracy])", approxPercentileDoc, "approx_percentile(speed, 0.99)", bindPercentileApprox),
		fn("approx_count_distinct(x [, relativeSD])",
			"Estimated number of different values (HyperLogLog, default standard deviation 0.05).",
			"approx_count_distinct(bus)", bindHLL),
		fn("histogram_numeric(x, bins)",
			"Histogram of at most that many bins, each with its centre x and the count y; bins follow the data.",
			"histogram_numeric(speed, 5)", bindHistogram),
		fn("bitmap_construct_agg(x)",
			"Bitmap of 4096 bytes with the bits at the positions that bitmap_bit_position gives.",
			"bitmap_construct_agg(bitmap_bit_position(passengers))", bindBitmap),
		fn("bitmap_or_agg(x)", "Bits that are set in one of the bitmaps.", "bitmap_or_agg(CAST(route AS BINARY))", bindBitmap),
		fn("bitmap_and_agg(x)", "Bits that are set in all bitmaps.", "bitmap_and_agg(CAST(route AS BINARY))", bindBitmap),

		// These aggregate over the time between consecutive readings of a device. The planner rewrites them.
		fn("counter_increase(counter, time [, modulus])",
			"Sum of each device's counter increase, prorated across window, day and tariff boundaries (in integers for an "+
				"integer counter). A decrease is a reset to 0 or, with a modulus such as 65536, a wraparound. "+
				"NULL without an earlier reading.",
			"counter_increase(door_cycles, time)", onlyGrouped).beyondSpark(),
		fn("rate_per_second(counter, time [, modulus])",
			"counter_increase divided by the elapsed seconds; NULL when no time has passed.",
			"rate_per_second(door_cycles, time)", onlyGrouped).beyondSpark(),
		fn("integral(value, time [, 'linear' | 'last'])",
			"Integral over time in seconds, summed over devices: integral(kw, time) / 3600 is kWh."+interpolationDoc,
			"integral(speed, time)", onlyGrouped).beyondSpark(),
		fn("time_weighted_avg(value, time [, 'linear' | 'last'])",
			"Mean weighted by duration, for irregular readings."+interpolationDoc,
			"time_weighted_avg(speed, time)", onlyGrouped).beyondSpark(),
		fn("state_duration(condition, time)",
			"Interval for which the condition held, from each matching reading to the device's next. "+
				"Readings without the values are skipped. Split across windows, days and tariffs, including those without "+
				"readings.",
			"state_duration(passengers >= capacity, time)", onlyGrouped).beyondSpark(),

		fn("anomaly(x [, limit]) OVER (… ORDER BY time ROWS 99 PRECEDING)",
			"Robust z-score of x against the preceding values in the frame. "+
				"Returns a struct: score, expected (their median), and lower and upper, where the score reaches limit (3.5). "+
				"Uses the median absolute deviation, or the mean absolute deviation if that is 0. "+
				"NULL with fewer than 5 preceding values.",
			"anomaly(speed) OVER (ORDER BY bus, time ROWS 99 PRECEDING)", bindAnomaly).over(),
		fn("ema(x, alpha | half_life) OVER (… ORDER BY time)",
			"Exponential moving average. It starts at the first value; each later value has the weight alpha (0 to 1). "+
				"For irregular readings pass a half-life instead, such as INTERVAL 5 MINUTES: the weight is then "+
				"1 - 0.5^(time since the previous value / half_life). NULL, NaN and infinite values are skipped.",
			"ema(passengers, 0.5) OVER (PARTITION BY bus ORDER BY time)", bindEMA).over().needs(feature.StreamAnalytics),
		fn("fold(start, state -> next) OVER (… ORDER BY time)",
			"A state that each row computes from the state of the row before it. The first row of a partition gets start, "+
				"which also sets the type. A row whose step fails leaves the state unchanged.",
			"fold(0, n -> if(speed > 0, 0, n + 1)) OVER (PARTITION BY bus ORDER BY time)", bindFold).over().needs(feature.Folds),
		fn("forecast(x, ahead [, season [, level [, trend [, seasonal]]]]) OVER (… ORDER BY time)",
			"Holt-Winters forecast of x, ahead rows later; 0 gives the prediction for this row. "+
				"season is the period in rows; 1 (the default) is none. Gaps do not shift the season. "+
				"level (0.3), trend (0: none) and seasonal (0.1) are smoothing factors from 0 to 1. "+
				"NULL until there are two seasons.",
			"forecast(passengers, 1) OVER (PARTITION BY bus ORDER BY time)", bindForecast).over(),
	}
}

// onlyGrouped is the binder of the time-weighted aggregates. It is reached only if the planner has not rewritten the
// call, and rejects it.
func onlyGrouped(c *call) (Func, error) {
	return nil, analysisError("UNSUPPORTED_FEATURE", "0A000",
		"%s is possible only in a SELECT with GROUP BY; elsewhere write lag(x) OVER (PARTITION BY key ORDER BY time)", c.name)
}

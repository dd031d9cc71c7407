package render

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

const (
	maxCompanions = 3 // how many other measurements are used to recognize a kind of device
	maxExamples   = 3 // how many values a comment shows
)

// PipelineSQL returns pipeline.sql, with the streams and two tables for each.
func (f *Input) PipelineSQL() string {
	var b strings.Builder
	fmt.Fprintf(&b, "-- The streams that edge.yaml fills, and two tables for each: the latest values and one-minute "+
		"averages.\n-- %s More ideas: docs/cookbook.md\n", f.provenance())
	for _, s := range f.Streams {
		WriteStream(s, &b)
		writeLatestTable(s, &b)
		writeMeansTable(s, &b)
	}
	return b.String()
}

// objectNames returns the names of a stream and its tables.
func objectNames(s *model.Stream) []string {
	return []string{s.Name, s.Name + model.NowTable, s.Name + model.MeanTable}
}

// WriteStream writes the CREATE STREAM statement.
func WriteStream(s *model.Stream, b *strings.Builder) {
	fmt.Fprintf(b, "\nCREATE STREAM %s (\n", sql.QuoteName(s.Name))
	writeCommented(b, "  time TIMESTAMP,", "--", "when it was measured")
	if s.SendsChanges() {
		writeCommented(b, "  "+model.Emptied.Name+" STRING,", "--", "names of the Sparkplug metrics that this "+
			"message set to null")
	}

	all := slices.Concat(s.Columns, s.LongColumns())
	for i, c := range all {
		comma := ","
		if i == len(all)-1 {
			comma = ""
		}
		writeCommented(b, fmt.Sprintf("  %s %s%s", sql.QuoteName(c.Name), c.Type, comma), "--",
			summarizeValues(c.Stats, c.Type))
	}
	b.WriteString(")" + sql.KeyOption(s.Keys()) + ";\n")
}

// keyClauses returns the keys as the first columns of a SELECT, and as its GROUP BY clause.
func keyClauses(s *model.Stream) (columns, group string) {
	if keys := prose.QuoteNames(s.Keys()); keys != "" {
		return keys + ", ", "\nGROUP BY " + keys
	}
	return "", ""
}

func writeLatestTable(s *model.Stream, b *strings.Builder) {
	keys, group := keyClauses(s)
	fmt.Fprintf(b, "\n-- The latest values%s. A device is removed after 30 days without readings.\n",
		perKeyPhrase(s.Keys()))
	if slices.ContainsFunc(s.Columns, func(c model.Column) bool { return traits.HasBound(&c) }) {
		fmt.Fprintf(b, "-- A temperature of %d or less indicates a disconnected probe, and is excluded.\n",
			payload.Coldest)
	}

	fmt.Fprintf(b, "CREATE STREAMING TABLE %s OPTIONS (mode 'update', state_ttl '30 days') AS\nSELECT %smax(time) AS time",
		sql.QuoteName(s.Name+model.NowTable), keys)
	if name, expression := DeviceColumn(s); name != "" {
		fmt.Fprintf(b, ",\n       %s AS %s", expression, name)
	}

	timed := traits.WithOwnTime(s)
	for i, c := range s.Columns {
		if c.Key {
			continue
		}
		if s.SendsChanges() {
			writeLatestMetric(s, b, &s.Columns[i])
			continue
		}

		filter := " FILTER (WHERE " + traits.PresentSQL(s, &c) + ")"
		if (!timed[c.Name] && traits.IsCleared(s, &c)) || c.Cleared {
			filter = ""
		} else if c.SentWithMain {
			filter = " FILTER (WHERE " + traits.PresentSQL(s, &c) + " OR " + sql.QuoteName(s.MainValue().Name) +
				" IS NOT NULL)"
		} else if c.EndsWithName {
			filter = " FILTER (WHERE " + whenSQL(c.When) + ")"
		}
		fmt.Fprintf(b, ",\n       max_by(%s, time)%s AS %[1]s", sql.QuoteName(c.Name), filter)

		if timed[c.Name] {
			fmt.Fprintf(b, ", %s AS %s", valueTimeSQL(s, &c), sql.QuoteName(c.Name+traits.OwnTime))
		}

		if as := c.Name + "_number"; c.HoldsNumbers() && !slices.ContainsFunc(s.Columns, func(c model.Column) bool {
			return c.Name == as
		}) {
			fmt.Fprintf(b, ",\n       max_by(%s, time) FILTER (WHERE %s IS NOT NULL) AS %s",
				traits.ValidNumberSQL(&c), sql.QuoteName(c.Name), sql.QuoteName(as))
		}
	}

	fmt.Fprintf(b, "\nFROM STREAM %s%s;\n", sql.QuoteName(s.Name), group)
}

// valueTimeSQL returns the expression for the time of a column's latest value. A bridge may repeat old values together
// with their age.
func valueTimeSQL(s *model.Stream, value *model.Column) string {
	last := func(c *model.Column) string { return "max(time) FILTER (WHERE " + traits.PresentSQL(s, c) + ")" }
	const earlierOf = "CASE WHEN %s < %s THEN %[1]s ELSE %[2]s END"

	if clock := value.Clock.Column; clock != "" {
		latestClock := fmt.Sprintf("max_by(%s, time) FILTER (WHERE %[1]s IS NOT NULL)", sql.QuoteName(clock))
		return fmt.Sprintf(earlierOf, latestClock, last(value))
	}
	if c := traits.ClockBeside(s, value); c != nil {
		return fmt.Sprintf(earlierOf, last(c), last(value))
	}

	newest := last(value)
	heard, _ := traits.HeardBeside(s, value)
	if measuredAt := cmp.Or(siblingTimeSQL(s, value), heard); measuredAt != "" {
		newest = fmt.Sprintf("max(least(time, %s)) FILTER (WHERE %s)", measuredAt, traits.PresentSQL(s, value))
	}
	if value.When != nil { // the sensor may never have worked
		return orFirstSeenSQL(s, newest, value)
	}

	main := s.MainValue()
	soleMain := main != nil && main.Name == value.Name && len(s.Drafts) == 1
	if soleMain && traits.InEachMessage(s, value.Name) && !value.Partial {
		if hasProbe := hasProbeSQL(s, value); hasProbe != "" { // a new device's probe may never have worked
			return fmt.Sprintf("coalesce(%s, min(time)%s)",
				newest, strings.TrimSuffix(" FILTER (WHERE "+hasProbe+")", " FILTER (WHERE true)"))
		}
	}
	return newest
}

// orFirstSeenSQL falls back from last to the time of the first value, for a column that has had no valid one.
func orFirstSeenSQL(s *model.Stream, last string, c *model.Column) string {
	if sent := sql.QuoteName(c.Name) + " IS NOT NULL"; traits.PresentSQL(s, c) != sent {
		return fmt.Sprintf("coalesce(%s, min(time) FILTER (WHERE %s))", last, sent)
	}
	return last
}

// hasProbeSQL returns the condition that a device should measure a value, or "". The device must send a sentinel, or
// the measurements that have always come with the value. A battery does not count, since a door sensor on the same
// topic has one too.
func hasProbeSQL(s *model.Stream, value *model.Column) string {
	// Every freezer has a probe.
	if slices.ContainsFunc(s.Keys(), vocab.IsKind) &&
		(traits.IsTemperature(s, value) || vocab.OwnProbe.MatchString(value.Name)) {
		return "true"
	}

	var conditions, companions []string
	if value.ValidWhen != "" || value.Stats.Sentinel != 0 {
		conditions = append(conditions, sql.QuoteName(value.Name)+" IS NOT NULL")
	}

	for _, c := range s.Measurements() {
		companion := c.Name != value.Name && traits.InEachMessage(s, c.Name) && vocab.NamesQuantity(c.Name)
		diagnostic := vocab.PowerSupply.MatchString(c.Name) || vocab.Diagnostic.MatchString(c.Name)
		if companion && !diagnostic && len(companions) < maxCompanions {
			companions = append(companions, sql.QuoteName(c.Name)+" IS NOT NULL")
		}
	}

	if len(companions) > 0 {
		conditions = append(conditions, strings.Join(companions, " AND "))
	}
	return strings.Join(conditions, " OR ")
}

func perKeyPhrase(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return " of each device (identified by " + prose.Names(keys) + ")"
}

// windowNames returns the column names of the window bounds.
func windowNames(s *model.Stream) (start, end string) {
	if slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == "start" || c.Name == "end" }) {
		return "window_start", "window_end"
	}
	return "start", "end"
}

func writeMeansTable(s *model.Stream, b *strings.Builder) {
	keys, _ := keyClauses(s)
	start, end := windowNames(s)
	list, _ := traits.AveragedColumns(s)
	for i, c := range s.Columns { // group by unit, since W and kW have no common mean
		isUnit := c.Type == "STRING" && !c.Key && vocab.UnitName.MatchString(vocab.Snake(c.Name))
		if isUnit && !slices.Contains(list, &s.Columns[i]) {
			keys += sql.QuoteName(c.Name) + ", "
		}
	}

	fmt.Fprintf(b, "\n-- One-minute averages%s, for charts.\n", perKeyPhrase(s.Keys()))
	if len(list) == 0 {
		b.WriteString("-- No numeric columns were found, so this table only counts readings.\n")
	} else if s.SendsChanges() {
		b.WriteString(sparkplugMeansNote)
	}

	fmt.Fprintf(b, "CREATE STREAMING TABLE %s AS\nSELECT window.start AS %s, window.end AS %s, %scount(*) AS readings",
		sql.QuoteName(s.Name+model.MeanTable), start, end, keys)
	main := s.MainValue()
	for _, c := range traits.MainFirst(s, traits.ByRelevance(list)) { // a device's page charts the first ones
		if c.Name == "readings" {
			continue
		}

		mean := "avg(" + traits.ValidNumberSQL(c) + ")"
		if max(math.Abs(c.Stats.Min), math.Abs(c.Stats.Max)) >= 1 { // rounding would hide a small value
			mean = fmt.Sprintf("round(%s, %d)", mean, traits.Decimals(c))
		}
		fmt.Fprintf(b, ",\n       %s AS %s", mean, sql.QuoteName(c.Name))

		if as := c.Name + "_sum"; c.IsDelta && !slices.ContainsFunc(s.Columns, func(x model.Column) bool {
			return x.Name == as
		}) {
			fmt.Fprintf(b, ", sum(%s) AS %s", traits.ValidNumberSQL(c), sql.QuoteName(as))
		}

		if c == main && !slices.ContainsFunc(s.Columns, func(x model.Column) bool {
			return x.Name == c.Name+"_min" || x.Name == c.Name+"_max"
		}) {
			fmt.Fprintf(b, ", min(%s) AS %s, max(%s) AS %s", traits.ValidNumberSQL(c), sql.QuoteName(c.Name+"_min"),
				traits.ValidNumberSQL(c), sql.QuoteName(c.Name+"_max"))
		}
	}

	by := strings.TrimSuffix("window(time, '1 minute'), "+keys, ", ")
	fmt.Fprintf(b, "\nFROM STREAM %s WATERMARK time DELAY OF INTERVAL 10 SECONDS\nGROUP BY %s;\n",
		sql.QuoteName(s.Name), by)
}

// siblingTimeSQL returns the expression for a timestamp in the same object as a value. It returns "" if there is none
// or it does not advance, since it may then be the time of the last change.
func siblingTimeSQL(s *model.Stream, value *model.Column) string {
	at := strings.LastIndexByte(value.From, '.') + 1
	if at < 3 || !vocab.GenericValue.MatchString(value.From[at:]) {
		return ""
	}
	for _, c := range s.Columns {
		field, sibling := strings.CutPrefix(c.From, value.From[:at])
		siblingTime := sibling && vocab.TimeNames.MatchString(vocab.Snake(field))
		if siblingTime && c.Stats.FollowReceipt() && traits.TimeSQL(&c) != "" {
			return traits.TimeSQL(&c)
		}
	}
	return ""
}

// whenSQL converts a column's "when" to a SQL condition.
func whenSQL(when map[string]string) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(when)) {
		all = append(all,
			fmt.Sprintf("coalesce(CAST(%s AS STRING), '') = %s", sql.QuoteName(name), sql.QuoteString(when[name])))
	}
	return strings.Join(all, " AND ")
}

// MetricOf captures the name of a Sparkplug metric in a path.
var MetricOf = vocab.Compile(`@(?:\.(\w+)|\['([^'\\]*)'\])`)

// writeLatestMetric writes the latest value of a Sparkplug metric, which may be NULL.
func writeLatestMetric(s *model.Stream, b *strings.Builder, c *model.Column) {
	name := sql.QuoteName(c.Name)
	value := name
	reported := name + " IS NOT NULL"

	if when := traits.PresentSQL(s, c); when != reported {
		value = fmt.Sprintf("if(%s, %s, NULL)", when, name)
	}
	if m := MetricOf.FindStringSubmatch(c.From); m != nil && c.Name != "online" {
		reported += fmt.Sprintf(" OR contains(%s, '|%s|')", model.Emptied.Name, m[1]+m[2])
	}

	fmt.Fprintf(b, ",\n       max_by(%s, time) FILTER (WHERE %s) AS %s", value, reported, name)
	if s.SaysGone(c) {
		fmt.Fprintf(b, ",\n       max_by(%s IS NULL, time) FILTER (WHERE %s) AS %s",
			value, reported, sql.QuoteName(c.Name+model.GoneColumn))
	}
}

// sparkplugMeansNote is the caveat for means of Sparkplug B metrics.
const sparkplugMeansNote = "-- Nodes send only changes, so these are averages of the changes, and a minute without a " +
	"change has no row.\n"

// summarizeValues describes the observed values for a comment.
func summarizeValues(s *payload.Stats, kind string) string {
	nonNull := s.Count - s.Nulls
	switch {
	case nonNull == 0:
		return "always null during discovery"
	case (kind == "DOUBLE" || kind == "BIGINT") && s.Min < s.Max:
		text := fmt.Sprintf("values seen: %s to %s", prose.Number(s.Min), prose.Number(s.Max))
		if s.Sentinel != 0 {
			text += fmt.Sprintf("; %s looks like a sentinel value (a code for a missing reading)",
				prose.Number(s.Sentinel))
		}
		if s.Unknown > 0 {
			text += "; strings such as n/a are stored as NULL"
		}
		return text
	}

	var list []string
	for _, v := range s.Distinct[:min(maxExamples, len(s.Distinct))] {
		list = append(list, prose.Clean(v, 24))
	}
	if len(s.Distinct) > maxExamples {
		list = append(list, "…")
	}
	return "values seen: " + strings.Join(list, ", ")
}

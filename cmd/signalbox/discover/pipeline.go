package discover

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// pipelineSQL writes the streams and two tables for each.
func (f *layout) pipelineSQL() string {
	var b strings.Builder
	fmt.Fprintf(&b, "-- The streams that edge.yaml fills, and two tables for each: the newest values, and means of each minute.\n-- %s More ideas: docs/cookbook.md\n", f.from())
	for _, s := range f.streams {
		s.declare(&b)
		s.newest(&b)
		s.means(&b)
	}
	return b.String()
}

// objects are the names of a stream and of its tables.
func (s *stream) objects() []string {
	return []string{s.name, s.name + nowTable, s.name + meanTable}
}

func (s *stream) declare(b *strings.Builder) {
	fmt.Fprintf(b, "\nCREATE STREAM %s (\n", sql.QuoteName(s.name))
	beside(b, "  time TIMESTAMP,", "--", "when it was measured")
	if s.sendsChanges() {
		beside(b, "  "+emptied.Name+" STRING,", "--", "metrics that have no value from now on. Others that a reading lacks have not changed")
	}
	all := slices.Concat(s.columns, s.longColumns())
	for i, c := range all {
		comma := ","
		if i == len(all)-1 {
			comma = ""
		}
		beside(b, fmt.Sprintf("  %s %s%s", sql.QuoteName(c.Name), c.Type, comma), "--", c.v.seen(c.Type))
	}
	b.WriteString(")" + sql.KeyOption(s.keys()) + ";\n")
}

func quoted(names []string) string { return joined(names, sql.QuoteName) }

// keyClauses are the keys as the first columns of a SELECT, and as its GROUP BY.
func (s *stream) keyClauses() (columns, group string) {
	if keys := quoted(s.keys()); keys != "" {
		return keys + ", ", "\nGROUP BY " + keys
	}
	return "", ""
}

func (s *stream) newest(b *strings.Builder) {
	keys, group := s.keyClauses()
	fmt.Fprintf(b, "\n-- The newest values%s. What is silent for 30 days leaves the table.\n", ofEach(s.keys()))
	if slices.ContainsFunc(s.columns, func(c col) bool { return c.hasBound() }) {
		fmt.Fprintf(b, "-- A temperature of %d or less is no measurement, but a cut probe.\n", coldest)
	}
	fmt.Fprintf(b, "CREATE STREAMING TABLE %s OPTIONS (mode 'update', state_ttl '30 days') AS\nSELECT %smax(time) AS time", sql.QuoteName(s.name+nowTable), keys)
	if name, expression := s.deviceColumn(); name != "" {
		fmt.Fprintf(b, ",\n       %s AS %s", expression, name)
	}
	timed := s.withOwnTime()
	for i, c := range s.columns {
		if c.key {
			continue
		}
		if s.sendsChanges() {
			s.lastChange(b, &s.columns[i])
			continue
		}
		filter := " FILTER (WHERE " + s.measured(&c) + ")"
		if !timed[c.Name] && s.isCleared(&c) || c.cleared {
			filter = ""
		} else if c.along {
			filter = " FILTER (WHERE " + s.measured(&c) + " OR " + sql.QuoteName(s.main().Name) + " IS NOT NULL)"
		} else if c.ends {
			filter = " FILTER (WHERE " + whenSQL(c.When) + ")"
		}
		fmt.Fprintf(b, ",\n       max_by(%s, time)%s AS %[1]s", sql.QuoteName(c.Name), filter)
		if timed[c.Name] {
			fmt.Fprintf(b, ", %s AS %s", s.timeOf(&c), sql.QuoteName(c.Name+ownTime))
		}
		if as := c.Name + "_number"; c.hasNumber() && !slices.ContainsFunc(s.columns, func(c col) bool { return c.Name == as }) {
			fmt.Fprintf(b, ",\n       max_by(%s, time) FILTER (WHERE %s IS NOT NULL) AS %s", c.number(), sql.QuoteName(c.Name), sql.QuoteName(as))
		}
	}
	fmt.Fprintf(b, "\nFROM STREAM %s%s;\n", sql.QuoteName(s.name), group)
}

// isCleared reports a text that each message has, and that is null while there is nothing to say: the reason of a stop ends with it. So
// does a last will among readings when the next one comes, and an alarm that they no longer have.
func (s *stream) isCleared(c *col) bool {
	if c.Type != "STRING" || c.When != nil || len(s.tables) != 1 || s.tables[0].rows != "" {
		return false
	}
	if main := s.main(); main != nil && s.inEachMessage(main.Name) && ofAlarm.MatchString(strings.TrimSuffix(c.Name, "_code")) && !(c.alarmsInWords() && mustBeEnded.MatchString(c.Name)) {
		return true
	}
	plug := strings.Count(c.From, ".") > 1 && opposites("connected", c.v.first()) // of a part, and no last will
	return c.v.nulls > 0 && c.v.n == len(s.tables[0].samples) || !plug && c.saysOnline() && len(c.v.distinct) == 1 && failedWord.MatchString(c.v.first())
}

// ownTime is behind the name of a value in the table of newest values: when it was measured. A message about a door says nothing new
// about the temperature.
const ownTime = "_time"

// timeOf is the time of the newest value of a column. A bridge may repeat old values, and say beside them how old they are.
func (s *stream) timeOf(value *col) string {
	last := func(c *col) string { return "max(time) FILTER (WHERE " + s.measured(c) + ")" }
	const older = "CASE WHEN %s < %s THEN %[1]s ELSE %[2]s END"
	if said := value.clock.column; said != "" {
		return fmt.Sprintf(older, fmt.Sprintf("max_by(%s, time) FILTER (WHERE %[1]s IS NOT NULL)", sql.QuoteName(said)), last(value))
	}
	if c := s.clockBeside(value); c != nil {
		return fmt.Sprintf(older, last(c), last(value))
	}
	newest := last(value)
	heard, _ := s.heardBeside(value)
	if own := cmp.Or(s.clockWithin(value), heard); own != "" {
		newest = fmt.Sprintf("max(least(time, %s)) FILTER (WHERE %s)", own, s.measured(value))
	}
	if value.When != nil { // which may never have worked
		return s.orFirst(newest, value)
	}
	if main := s.main(); main != nil && main.Name == value.Name && len(s.tables) == 1 && s.inEachMessage(value.Name) && !value.ofSome {
		if has := s.hasProbe(value); has != "" { // which never worked, on a new device
			return fmt.Sprintf("coalesce(%s, min(time)%s)", newest, strings.TrimSuffix(" FILTER (WHERE "+has+")", " FILTER (WHERE true)"))
		}
	}
	return newest
}

// orFirst is the time of the last value of a name; or that of the first number, if none of them counts.
func (s *stream) orFirst(last string, c *col) string {
	if sent := sql.QuoteName(c.Name) + " IS NOT NULL"; s.measured(c) != sent {
		return fmt.Sprintf("coalesce(%s, min(time) FILTER (WHERE %s))", last, sent)
	}
	return last
}

// hasProbe is the condition that a device is of the kind that measures a value: it sends a number that is none, or the other measurements
// that all had so far. A door may come on the topic of thermometers, and has a battery, too. "" = nothing shows it.
func (s *stream) hasProbe(of *col) string {
	if slices.ContainsFunc(s.keys(), isKind) && (s.isTemperature(of) || ownProbe.MatchString(of.Name)) { // each freezer has one
		return "true"
	}
	var signs, others []string
	if of.when != "" || of.v.wrong != 0 {
		signs = append(signs, sql.QuoteName(of.Name)+" IS NOT NULL")
	}
	for _, c := range s.measures() {
		if c.Name != of.Name && s.inEachMessage(c.Name) && saysWhat(c.Name) && !ofEveryDevice.MatchString(c.Name) && !noLimit.MatchString(c.Name) && len(others) < 3 {
			others = append(others, sql.QuoteName(c.Name)+" IS NOT NULL")
		}
	}
	if len(others) > 0 {
		signs = append(signs, strings.Join(others, " AND "))
	}
	return strings.Join(signs, " OR ")
}

var ofEveryDevice = lazy(`bat|volt|vdd|vcc|signal`)

// measured is the condition that a column has a value. So a probe that says -127 is gone, as one that says nothing is.
func (s *stream) measured(c *col) string {
	value := sql.QuoteName(c.Name)
	if c.Type != "STRING" && (c.scaled || slices.ContainsFunc(s.measures(), func(m *col) bool { return m.Name == c.Name })) {
		value = c.asNumber()
	}
	switch {
	case c.when == "":
		return value + " IS NOT NULL"
	case c.hasBound() && value == sql.QuoteName(c.Name):
		return c.when
	}
	return c.when + " AND " + value + " IS NOT NULL"
}

// withOwnTime are the names of the columns that get one.
func (s *stream) withOwnTime() map[string]bool {
	if s.sendsChanges() {
		return nil
	}
	out := map[string]bool{}
	for _, c := range s.positions() {
		out[c.Name] = s.inEachMessage(c.Name)
	}
	numbers, _ := s.followed()
	for _, c := range slices.Concat(numbers, s.states()) {
		out[c.Name] = true
	}
	for _, c := range s.columns {
		taken := slices.ContainsFunc(s.columns, func(o col) bool { return o.Name == c.Name+ownTime })
		out[c.Name] = (out[c.Name] || c.passes || c.stops > 0 || c.NoValue != nil || ofCompass.MatchString(c.Name) && (c.when != "" || c.v.wrong != 0) || c.clock.column != "") && !taken
	}
	return out
}

// states are the words, and yes and no, that come in each message beside a measurement. One that stays away is gone; one that has
// messages of its own may only come when it changes.
func (s *stream) states() (out []*col) {
	if len(s.tables) != 1 || s.main() == nil {
		return nil
	}
	for i := 0; i < len(s.columns) && len(out) < fewMeans; i++ {
		c := &s.columns[i]
		word := c.Type == "STRING" && !c.text && !c.apart && (c.v.areStates() || opposites(c.v.first(), c.v.first()) || stateName.MatchString(c.Name))
		if !c.key && !c.topic && (c.Type == "BOOLEAN" || word) && s.inEachMessage(c.Name) {
			out = append(out, c)
		}
	}
	return out
}

func ofEach(keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	return " of each " + clean(strings.Join(keys, " and "), 100)
}

// number is a column as a number, where it counts.
func (c *col) number() string {
	if c.when == "" {
		return c.asNumber()
	}
	return fmt.Sprintf("if(%s, %s, NULL)", c.when, c.asNumber())
}

func (c *col) asNumber() string {
	name := sql.QuoteName(c.Name)
	switch {
	case c.text:
		return "try_cast(replace(" + name + `, '"', '') AS DOUBLE)`
	case c.Type == "STRING" && slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.Count(v, ",") > 1 }): // lists
		return "try_cast(" + name + " AS DOUBLE)"
	case c.Type == "STRING":
		if c.v.inUnitOrWords() { // a unit has no quote in it
			name = "replace(" + name + ", '" + c.v.unit + "', '')"
		}
		return "try_cast(replace(" + name + ", ',', '.') AS DOUBLE)"
	case c.v.wrong != 0 && (c.v.wrong > coldest || !c.hasBound()):
		return fmt.Sprintf("nullif(%s, %s)", name, short(c.v.wrong))
	}
	return name
}

// unitName are columns that say the unit of the value beside them.
var unitName = lazy(`(^|_)(units?|uom|unit_of_meas(urement)?|einheit|unite|unidad|unidade|unita|eenheid|yksikko)$`)

// windowNames are the columns that say which minute a mean is of.
func (s *stream) windowNames() (start, end string) {
	if slices.ContainsFunc(s.columns, func(c col) bool { return c.Name == "start" || c.Name == "end" }) {
		return "window_start", "window_end"
	}
	return "start", "end"
}

// maxDecimals are as many as a device measures. More are those of a binary fraction, or of a position.
const maxDecimals = 4

// decimals is how many a mean needs: two, or as many as the device writes.
func (c *col) decimals() int {
	most := 2
	for _, text := range c.v.distinct {
		if _, fraction, _ := strings.Cut(text, "."); digits.MatchString(fraction) {
			most = max(most, len(strings.TrimRight(fraction, "0")))
		}
	}
	return min(most, maxDecimals)
}

func (s *stream) means(b *strings.Builder) {
	keys, _ := s.keyClauses()
	start, end := s.windowNames()
	list, _ := s.followed()
	for i, c := range s.columns { // W and kW have no common mean
		if c.Type == "STRING" && !c.key && unitName.MatchString(snake(c.Name)) && !slices.Contains(list, &s.columns[i]) {
			keys += sql.QuoteName(c.Name) + ", "
		}
	}
	fmt.Fprintf(b, "\n-- Means of each minute%s, for curves.\n", ofEach(s.keys()))
	if len(list) == 0 {
		b.WriteString("-- There are no numbers so far: it counts readings.\n")
	} else if s.sendsChanges() {
		b.WriteString(meansOfChanges)
	}
	fmt.Fprintf(b, "CREATE STREAMING TABLE %s AS\nSELECT window.start AS %s, window.end AS %s, %scount(*) AS readings", sql.QuoteName(s.name+meanTable), start, end, keys)
	main := s.main()
	for _, c := range s.mainFirst(byWorth(list)) { // the page of a device draws the first ones
		if c.Name == "readings" {
			continue
		}
		mean := "avg(" + c.number() + ")"
		if max(math.Abs(c.v.lo), math.Abs(c.v.hi)) >= 1 { // fewer digits would hide a small value
			mean = fmt.Sprintf("round(%s, %d)", mean, c.decimals())
		}
		fmt.Fprintf(b, ",\n       %s AS %s", mean, sql.QuoteName(c.Name))
		if as := c.Name + "_sum"; c.adds && !slices.ContainsFunc(s.columns, func(x col) bool { return x.Name == as }) {
			fmt.Fprintf(b, ", sum(%s) AS %s", c.number(), sql.QuoteName(as))
		}
		if c == main && !slices.ContainsFunc(s.columns, func(x col) bool { return x.Name == c.Name+"_min" || x.Name == c.Name+"_max" }) {
			fmt.Fprintf(b, ", min(%s) AS %s, max(%s) AS %s", c.number(), sql.QuoteName(c.Name+"_min"), c.number(), sql.QuoteName(c.Name+"_max"))
		}
	}
	by := strings.TrimSuffix("window(time, '1 minute'), "+keys, ", ")
	fmt.Fprintf(b, "\nFROM STREAM %s WATERMARK time DELAY OF INTERVAL 10 SECONDS\nGROUP BY %s;\n", sql.QuoteName(s.name), by)
}

// isKind reports a word for one kind of machine. A sensor or a room may have anything.
func isKind(word string) bool {
	return machineWord.MatchString(word) || applianceWord.MatchString(word)
}

var applianceWord = lazy(`^(freezer|fridge|cooler|tank|pump|inverter|charger)$`)

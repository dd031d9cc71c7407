package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/engine/text"
)

const (
	shownRows    = 5
	shownColumns = 8
)

// rowCount counts the newest values of a stream.
func rowCount(eng *engine.Engine, s *stream) (int, error) {
	all, err := eng.Query("SELECT count(*) FROM " + sql.QuoteName(s.name+nowTable))
	if err != nil {
		return 0, err
	}
	return int(all.Cols[0].I64[0]), nil
}

// shown are the columns that a person sees first.
func (s *stream) shown() []string {
	names := append(s.keys(), "time")
	if name, _ := s.deviceColumn(); name != "" {
		names = append(names, name)
	}
	var list []*col
	for i := range s.columns {
		if !s.columns[i].key {
			list = append(list, &s.columns[i])
		}
	}
	if room := max(0, shownColumns-len(names)); len(list) > room {
		list = s.mainFirst(byWorth(list))[:room]
	}
	for _, c := range list {
		names = append(names, c.Name)
	}
	return names
}

var plainWord = lazy(`^[\pL\d_@%+=:,./-]+$`)

// ShellWord writes a text so that a person can copy it into a command.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	if strings.Contains(s, "'") && !strings.ContainsAny(s, "\"$`\\!") {
		return `"` + s + `"`
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Card is what the user confirms about one stream.
type Card struct {
	Stream                   string
	Rows                     *column.Batch // the first latest values
	TotalRows, HiddenColumns int
	Decisions                []Decision // device, time, units and silence
	Findings                 []Finding  // the most severe first
}

// Decision is one choice, with its reason.
type Decision struct {
	Subject, Value string
	Reasons        []string
	Alternatives   []Alternative
}

// Alternative is another choice, and the overrides that make it.
type Alternative struct {
	When      string // it is right; may be empty
	Overrides []Override
}

func (a Alternative) String() string { return flagsOf(a.Overrides) }

func (d *Decision) offer(when string, list ...Override) {
	known := slices.ContainsFunc(d.Alternatives, func(a Alternative) bool { return slices.Equal(a.Overrides, list) })
	if len(list) > 0 && !known {
		d.Alternatives = append(d.Alternatives, Alternative{when, list})
	}
}

// offerFixes offers the fixes of the findings of some checks.
func (d *Decision) offerFixes(list []Finding, names ...CheckName) {
	for _, found := range list {
		if slices.Contains(names, found.Check) {
			d.offer("see "+string(found.Check), found.Fix...)
		}
	}
}

// MaxCardFindings is how many findings a card shows unless all are asked for.
const MaxCardFindings = 3

const (
	setByUser   = "set by you"
	maxExamples = 3   // devices on a card
	maxCardText = 200 // characters of a list on a card
)

// Cards returns a card for each stream.
func (f *Findings) Cards() (cards []Card, err error) {
	for _, s := range f.streams {
		c, names := Card{Stream: s.name}, s.shown()
		if c.TotalRows, err = rowCount(f.engine, s); err != nil {
			return nil, err
		}
		query := fmt.Sprintf("SELECT %s FROM %s ORDER BY 1 LIMIT %d", quoted(names), sql.QuoteName(s.name+nowTable), shownRows)
		if c.Rows, err = f.engine.Query(query); err != nil {
			return nil, err
		}
		for i := range s.columns {
			if !slices.Contains(names, s.columns[i].Name) {
				c.HiddenColumns++
			}
		}
		c.Findings = f.findingsWhere(func(found Finding) bool { return found.Stream == s.name })
		c.Decisions = []Decision{f.deviceDecision(s, &c), timeDecision(s, &c), f.unitsDecision(s, &c), silenceDecision(s)}
		cards = append(cards, c)
	}
	return cards, nil
}

// findingsWhere selects findings, and makes their messages safe to print.
func (f *Findings) findingsWhere(keep func(Finding) bool) (out []Finding) {
	for _, found := range f.findings {
		if keep(found) {
			found.Message = clean(found.Message, maxRemark)
			out = append(out, found)
		}
	}
	return out
}

func (f *Findings) deviceDecision(s *stream, c *Card) Decision {
	d := Decision{Subject: "Device", Value: "one device", Reasons: []string{"no topic level or field tells devices apart"}}
	if key := s.keys(); len(key) > 0 {
		d.Value = clean(strings.Join(key, " + ")+": "+exampleDevices(c, len(key)), maxCardText)
		d.Reasons = []string{joined(s.keyPlaces(), func(i int) string { return keyReason(s, &s.columns[i]) })}
	}
	if _, ok := f.options.Keys[s.name]; ok {
		d.Reasons = []string{setByUser}
	}
	for _, g := range f.guesses {
		if g.stream == s.name || slices.ContainsFunc(g.also, func(o guess) bool { return o.stream == s.name }) {
			d.offer(clean(fmt.Sprintf("%s: %s; if %s", g.made, clean(strings.Join(g.names, ", "), 60), g.unless), maxRemark), g.overrides()...)
		}
	}
	d.offerFixes(c.Findings, DevicesShareRow, KeyUnproven, ValueLost)
	return d
}

// exampleDevices lists the keys of the first rows, which are their first columns.
func exampleDevices(c *Card, width int) string {
	var list []string
	for row := range min(c.Rows.Len, maxExamples) {
		cells := slices.Repeat([]string{"NULL"}, width)
		for i := range cells {
			if v := c.Rows.Cols[i].Datum(row); !v.Null {
				cells[i] = text.Of(c.Rows.Schema.Fields[i].Type, v)
			}
		}
		list = append(list, strings.Join(cells, "/"))
	}
	if more := c.TotalRows - len(list); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(list, ", "), more)
	}
	return strings.Join(list, ", ")
}

func keyReason(s *stream, c *col) string {
	t, reason := s.tables[0], ""
	switch {
	case c.said:
		reason = "is " + setByUser
	case t.dialect != nil && (c.fixed || t.dialect.names(c.From)):
		reason = "comes from the " + t.dialect.Name + " profile"
	case c.topic:
		reason = "is part of the topic " + pattern(t.levels)
	case c.From == "{key}":
		reason = "is the record key"
	case c.tag:
		reason = "is a tag"
	case strings.HasPrefix(c.From, "index("):
		reason = "is the position in a list"
	case c.calledAsDevice():
		reason = "is named like a device ID"
	default:
		reason = "separates readings that would overwrite each other"
	}
	return clean(c.Name+" "+reason, maxCardText)
}

func timeDecision(s *stream, c *Card) Decision {
	at := slices.IndexFunc(s.tables, func(t *table) bool { return t.time.From != "received" && t.time.From != "$" })
	t := s.tables[max(0, at)]
	d, reason := Decision{Subject: "Time", Value: clean(t.time.From, maxCardText)}, cmp.Or(t.note, "the timestamp in the message")
	switch {
	case t.stream == "":
		d.Value, reason = "timestamp of each line", "line protocol; the time of receipt if a line has none"
	case at < 0:
		d.Value, reason = "time of receipt", cmp.Or(t.note, "no timestamp beside the values")
	case t.time.Zone != "":
		d.Value += " in " + t.time.Zone
	}
	d.Reasons = []string{clean(reason, maxCardText)}
	if t.time.Every != "" {
		d.Reasons = append(d.Reasons, "the numbers of "+clean(t.rows, 60)+" are consecutive readings, the newest last")
	}
	if t.stream != "" && t.like == nil { // otherwise the time cannot be set
		d.offerFixes(c.Findings, TimeField, TimeZone, TimeStalled)
		if at >= 0 {
			d.offer("if the device's clock is unreliable", Setting{s.name, timeColumn, "from", "received"}.override())
		}
	}
	return d
}

func (f *Findings) unitsDecision(s *stream, c *Card) Decision {
	d := Decision{Subject: "Units"}
	var list []string
	for i := range s.columns {
		if how := conversion(&s.columns[i]); how != "" {
			list = append(list, s.columns[i].Name+how)
			if reason := unitReason(s, &s.columns[i]); !slices.Contains(d.Reasons, reason) {
				d.Reasons = append(d.Reasons, reason)
			}
		}
	}
	if d.Value = clean(strings.Join(list, ", "), maxCardText); list == nil {
		d.Value, d.Reasons = "as sent", []string{"no unit or scale was recognized"}
	}
	d.offerFixes(c.Findings, ScaleUnknown, NumberFormat, NoValueMarker, NumbersInText, UndecodedBytes, StaleValue)
	d.observe(unscaledIntegers, "if it counts tenths", f.integers[s.name])
	d.observe(constantNumbers, "if that number means no value", f.constants[s.name])
	return d
}

const (
	unscaledIntegers = "unscaled integers"
	constantNumbers  = "constant or outlying"
)

// observe lists numbers that were taken as sent, and offers to change the first.
func (d *Decision) observe(label, when string, list []observation) {
	if len(list) == 0 {
		return
	}
	d.Reasons = append(d.Reasons, label+": "+clean(observed(list), maxCardText))
	if fix, ok := list[0].fix.(Setting); ok {
		d.offer(when, fix.override())
	}
}

func observed(list []observation) string {
	return joined(list, func(o observation) string { return clean(o.text, maxCardText) })
}

// conversion describes the scale and the unit of a column. It is empty if there are none.
func conversion(c *col) (how string) {
	if c.Divide != 0 {
		how += " / " + short(c.Divide)
	}
	if c.Exponent != "" {
		how += " × 10^" + c.Exponent
	}
	if c.Plus != 0 {
		how += fmt.Sprintf(" %+g", c.Plus)
	}
	if c.unit != "" {
		how += " in " + c.unit
	}
	return how
}

func unitReason(s *stream, c *col) string {
	at := slices.IndexFunc(s.tables, func(t *table) bool { return t.product != "" && t.hasColumn(c.Name) })
	switch {
	case c.guessed:
		return "guessed from the size of the numbers"
	case c.settings != nil:
		return setByUser
	case at >= 0:
		return "from the " + s.tables[at].product + " profile"
	}
	return "stated by the device"
}

func silenceDecision(s *stream) Decision {
	after, reason := s.silenceAndWhy()
	d := Decision{Subject: "Silence", Value: "alert after " + spell(after)}
	when, other := "if devices may be off for a weekend", parkedFor
	if after >= overAnHour {
		when, other = "if devices report every few minutes", 15*time.Minute
	}
	switch excuse := s.mayBeSilent(); {
	case s.saidSilence <= 0 && s.births():
		d.Value, reason = "alert when a device goes offline", "Sparkplug B sends death certificates"
	case s.saidSilence <= 0 && s.extends():
		d.Value, reason = "no alert of its own", "the existing stream watches these devices"
	case excuse != "":
		d.Value, reason, when, other = "no alert", excuse, "if devices report at least hourly", overAnHour
	case s.drives != "" && after < parkedFor:
		d.Value += ", or " + spell(parkedFor) + " when parked"
	case s.measuring != "" && after < longSilence:
		d.Value += ", or " + spell(longSilence) + " for devices that measure nothing"
	}
	d.Reasons = []string{reason}
	d.offer(when, Setting{s.name, timeColumn, silenceKey, brief(other)}.override())
	return d
}

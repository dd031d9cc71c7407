package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// Pivot describes how name/value rows became a column per name.
type Pivot struct {
	By      []string // the columns with the names
	Names   []string // the names seen
	Long    []Column // the per-measurement columns, which stay in the stream but not in its tables
	Key     []string // the key that would give each name a row
	Said    bool     // the user requested the pivot
	Rekeyed bool     // it replaced a key, which --pivot cannot express
}

// Measurement is one pivoted name, with its rows.
type Measurement struct {
	When map[string]string
	Name string
	Rows []int
}

// Stream combines the columns of all mappings that fill one stream. The pipeline is generated from it.
type Stream struct {
	Name         string
	Columns      []Column
	Drafts       []*Draft
	LongestGap   time.Duration // the longest gap between two messages of a device, or 0 if none sent two
	Uneven       bool          // some devices may pause much longer than LongestGap
	Irregular    bool          // the gaps show no fixed interval
	EventDriven  bool          // devices send on events, so gaps mean nothing
	Rests        bool          // devices may be idle for days, like a bus or a shop
	Sleeps       bool          // devices are idle each night
	MeasuringSQL string        // the condition for the periodic devices, if only some are periodic
	DrivingSQL   string        // the condition for vehicles that are not parked, if they report that

	Late        time.Duration   // how old readings may be on receipt, or 0 if they are current
	DeviceNames map[string]bool // the values of its keys
	Nickname    string          // the column that alerts show beside the key
	Occasional  bool            // its messages come now and then, beside the readings of another stream
	UserSilence time.Duration   // the silence timeout from --set, or 0 if there is none

	FewMeans bool  // pipeline.sql has no room for all averages
	Waits    bool  // its rows lack a parent's key, so its own is chosen in the next round
	Conflict error // set if lines of line protocol disagree on the type of a column
}

// holdsSiblingNames reports whether column c holds the names of sibling objects in one message. They are not a time
// series, even if their times are far apart.
func (s *Stream) holdsSiblingNames(e *Readings, c int) bool {
	col := &s.Columns[c]
	recurringNames := col.From == "key(@)" && col.Stats.Words >= col.Stats.Count && col.Stats.Repeats
	if !recurringNames || slices.ContainsFunc(col.Stats.Distinct, vocab.WhichOfSeries.MatchString) {
		return false
	}
	for row := 1; row < len(e.Instants); row++ {
		if e.Message(row) == e.Message(row-1) && e.Codes[c][row] != e.Codes[c][row-1] {
			return true
		}
	}
	return false
}

// Clone returns a copy whose columns can be changed. It shares the drafts.
func (s *Stream) Clone() *Stream {
	out := *s
	out.Columns = slices.Clone(s.Columns)
	return &out
}

// OneValueEach reports whether the stream has a column that does not say what is measured, or only one value per
// message.
func (s *Stream) OneValueEach() bool {
	return s.HasValue() || (len(s.Drafts) == 1 && s.Drafts[0].IsSingleValue())
}

// LevelOf returns the topic level that a column reads in the first mapping, or -1.
func (s *Stream) LevelOf(c *Column) int {
	return slices.IndexFunc(s.Drafts[0].Levels, func(l Level) bool {
		return l.Variable && !l.Rest && "{"+l.Name+"}" == c.From
	})
}

// CountsFor returns the age up to which a reading is current. A bridge may repeat a dead sensor's last reading forever.
func (s *Stream) CountsFor() time.Duration {
	return max(30*time.Minute, 2*s.Late).Truncate(time.Minute)
}

// Extends reports whether the stream only adds fields to another. The other has the silence alerts, because a field may
// be rare.
func (s *Stream) Extends() bool { return len(s.Drafts) > 0 && s.Drafts[0].Known }

// Duration returns the time between the receipt of the stream's first and last message.
func (s *Stream) Duration() time.Duration {
	var first, last time.Time
	for _, t := range s.Drafts {
		for _, m := range t.Samples {
			if first.IsZero() || m.At.Before(first) {
				first = m.At
			}
			if m.At.After(last) {
				last = m.At
			}
		}
	}
	return last.Sub(first)
}

// GroupByName groups the readings by some columns, omitting rows in which all of them are empty.
func (s *Stream) GroupByName(e *Readings, by []int) []Measurement {
	out := make([]Measurement, e.GroupCount(by))
	for row, n := range e.GroupBy(by) {
		m := &out[n-1]
		m.Rows = append(m.Rows, row)

		if m.When != nil {
			continue
		}
		m.When = map[string]string{}
		for _, k := range by {
			m.When[s.Columns[k].Name] = e.Text(k, row)
		}
		m.Name = nameForWhen(m.When)
	}
	return slices.DeleteFunc(out, func(m Measurement) bool { return m.Name == "" })
}

// nameForWhen returns the agent's name for the readings that match a when clause.
func nameForWhen(when map[string]string) string {
	var names []string
	for _, column := range slices.Sorted(maps.Keys(when)) {
		names = append(names, when[column])
	}
	return decode.JoinNames(names)
}

// UnitUnder returns the first unit stated in some rows.
func (s *Stream) UnitUnder(e *Readings, rows []int) string {
	for i := range s.Columns {
		if s.Columns[i].IsUnitColumn() {
			if v := e.ValuesIn(i, rows); v.Count > v.Unknown {
				return v.First()
			}
		}
	}
	return ""
}

// Pivoted returns the stream's pivot, or nil.
func (s *Stream) Pivoted() *Pivot {
	if len(s.Drafts) == 0 {
		return nil
	}
	return s.Drafts[0].Pivot
}

// LongColumns returns the unpivoted columns, which the stream has but its tables lack.
func (s *Stream) LongColumns() (out []Column) {
	for _, t := range s.Drafts {
		for i := 0; t.Pivot != nil && i < len(t.Pivot.Long); i++ {
			if c := t.Pivot.Long[i]; !slices.ContainsFunc(out, func(o Column) bool { return o.Name == c.Name }) {
				out = append(out, c)
			}
		}
	}
	return out
}

// HasValue reports whether the stream has a column whose name does not say what it measures.
func (s *Stream) HasValue() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool {
		// from_value has its suffix only because from is an SQL keyword.
		if c.When != nil || (strings.HasSuffix(c.Name, "_value") && !vocab.GenericValue.MatchString(vocab.LastPart(c.From))) {
			return false
		}
		last := vocab.LastPart(c.Name)
		generic := vocab.GenericValue.MatchString(last) || (strings.HasSuffix(c.From, ".value") && len(s.Measurements()) < 2)
		return generic && last != "state" && !c.Key
	})
}

// FixFor returns the Setting that fixes a finding, or Advice where the mapping cannot express it, as in line protocol.
func (s *Stream) FixFor(column, key, value string) fmt.Stringer {
	addsSentinel := key == "no_value" && value != NoColumns
	if s.Drafts[0].Stream == "" || (s.SendsChanges() && addsSentinel) {
		return sqlAdvice(column, key, value)
	}
	return Setting{s.Name, column, key, value}
}

// sqlAdvice explains how to get the effect of a setting in SQL.
func sqlAdvice(column, key, value string) Advice {
	const inPlace = " in place of the column in the tables of pipeline.sql"
	switch name := sql.QuoteName(column); {
	case column == TimeColumn:
		return "the device's settings: Signalbox always takes the time from this protocol's own timestamp"
	case key == "divide":
		return Advice(name + " / " + value + inPlace)
	case key == "no_value" && value == NoColumns:
		return "them in the tables by deleting the condition that excludes them from pipeline.sql"
	case key == "no_value" && !strings.Contains(value, ","):
		return Advice("nullif(" + name + ", " + value + ")" + inPlace)
	}
	return "an expression in pipeline.sql"
}

// HasBirths reports whether devices announce their presence with Sparkplug birth and death certificates.
func (s *Stream) HasBirths() bool {
	return slices.ContainsFunc(s.Drafts, func(t *Draft) bool { return t.Format.Packed == "sparkplug" }) &&
		slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Name == "online" })
}

// SendsChanges reports whether the stream comes from Sparkplug B nodes, which send only the values that change.
func (s *Stream) SendsChanges() bool { return slices.ContainsFunc(s.Drafts, (*Draft).sendsChanges) }

// GoneColumn is the suffix of the column that flags a value that has stopped arriving.
const GoneColumn = "_gone"

// SaysGone reports whether c gets a GoneColumn, which requires that it is watched and that the name is free.
func (s *Stream) SaysGone(c *Column) bool {
	return c.Watched && !slices.ContainsFunc(s.Columns, func(o Column) bool { return o.Name == c.Name+GoneColumn })
}

// Keys returns the names of the columns that tell devices apart.
func (s *Stream) Keys() (out []string) {
	for _, c := range s.Columns {
		if c.Key {
			out = append(out, c.Name)
		}
	}
	return out
}

// KeyIndexes returns the indexes of the key columns.
func (s *Stream) KeyIndexes() (out []int) {
	for i := range s.Columns {
		if s.Columns[i].Key {
			out = append(out, i)
		}
	}
	return out
}

// Measurements returns the numeric columns that can be averaged.
func (s *Stream) Measurements() (out []*Column) {
	for i := range s.Columns {
		c := &s.Columns[i]
		isValue := c.hasNumbers() && !c.Key && !c.InTopic
		if isValue && !vocab.NotAveraged.MatchString(vocab.OwnWords(c.Name)) && !c.IsTime() {
			out = append(out, c)
		}
	}
	return out
}

func (c *Column) hasNumbers() bool {
	switch {
	case c.Type == "DOUBLE" && !c.Split, c.Type == "BIGINT":
		return true
	case c.AsJSON:
		return c.Stats.Numbers > 1
	}
	return c.Type == "STRING" && c.Stats.Mixed()
}

// outranksBattery reports whether the column is a measurement that shows that the device's battery is only its power
// supply.
func (c *Column) outranksBattery() bool {
	if !c.hasDoubles() || matchesAny(c.Name, vocab.PowerSupply, vocab.Diagnostic) {
		return false
	}
	return vocab.NamesQuantity(c.Name) || vocab.SlowQuantity.MatchString(c.Name) || c.IsMeasurement()
}

func (c *Column) isSensorBattery() bool {
	const maxCellVolts = 5
	isCharge := vocab.BatteryCharge.MatchString(c.Name) && c.Name != "soc"
	isVoltage := c.Name == "battery_voltage" || (vocab.OfSupply.MatchString(c.Name) && c.Stats.Max < maxCellVolts)
	return isCharge || isVoltage
}

// MainValue returns the measurement best suited to an alert threshold, or nil.
func (s *Stream) MainValue() *Column {
	list := s.Measurements()
	if slices.ContainsFunc(list, func(c *Column) bool {
		return c.HasFractions() && !vocab.PowerSupply.MatchString(c.Name)
	}) {
		list = slices.DeleteFunc(list, (*Column).IsCode)
	}

	settings := slices.DeleteFunc(slices.Clone(list), func(c *Column) bool { return !c.IsSetting() })
	list = append(slices.DeleteFunc(list, (*Column).IsSetting), settings...)

	if slices.ContainsFunc(list, (*Column).IsMeasurement) {
		list = slices.DeleteFunc(list, func(c *Column) bool { return vocab.ElectronicsTerm.MatchString(c.Name) })
	}
	if slices.ContainsFunc(list, (*Column).outranksBattery) {
		list = slices.DeleteFunc(list, (*Column).isSensorBattery)
	}

	for _, want := range importantNames {
		for _, c := range list {
			if want.MatchString(c.Name) && c.hasDoubles() {
				return c
			}
		}
	}

	list = slices.DeleteFunc(list, func(c *Column) bool {
		return c.Type != "DOUBLE" || c.Stats.Min > c.Stats.Max || vocab.Diagnostic.MatchString(c.Name)
	})
	if len(list) == 0 {
		return nil
	}

	for _, preferred := range []func(*Column) bool{
		func(c *Column) bool { return !c.Stats.Integers || vocab.NamesQuantity(c.Name) }, // an integer may be an ID
		func(c *Column) bool { return vocab.GenericValue.MatchString(c.Name) || vocab.WayIn.MatchString(c.Name) },
		func(c *Column) bool { return len(c.Stats.Distinct) > 1 },
	} {
		if at := slices.IndexFunc(list, preferred); at >= 0 {
			return list[at]
		}
	}

	for _, c := range s.Measurements() { // prefer a total to a constant, such as a nozzle number
		varies := c.Type == "DOUBLE" && c.Stats.Min < c.Stats.Max
		if varies && strings.Contains(c.Name, "total") && !vocab.ProgramTerm.MatchString(c.Name) {
			return c
		}
	}
	return list[0]
}

// MainIndex returns the column index of MainValue, or -1.
func (s *Stream) MainIndex() int {
	main := s.MainValue()
	return slices.IndexFunc(s.Columns, func(c Column) bool { return main != nil && c.Name == main.Name })
}

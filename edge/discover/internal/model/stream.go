package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/vocab"
)

// Pivot is what the tables of such a stream have besides their columns.
type Pivot struct {
	By      []string // the columns with the names
	Names   []string // that were heard
	Long    []Column // stay in the stream, and are not in the tables: they are of one measurement, and not of the device
	Key     []string // with which each name would have a row
	Said    bool     // by the user
	Rekeyed bool     // it took the place of a key: --pivot cannot say that
}

// Measurement is one of the names, with its readings.
type Measurement struct {
	When map[string]string
	Name string
	Rows []int
}

// Stream is what the pipeline is written from: the columns that readings have, whatever mappings they come through.
type Stream struct {
	Name         string
	Columns      []Column
	Drafts       []*Draft
	LongestGap   time.Duration // the longest between two messages of a device, 0 if none sent two
	Uneven       bool          // but some may pause much longer
	Irregular    bool          // no timer shows in the pauses
	EventDriven  bool          // its devices send when something happens: their pauses say nothing
	Rests        bool          // for days, as a bus or a shop does
	Sleeps       bool          // each night
	MeasuringSQL string        // the condition for readings of those that do not, if only some do so
	DrivingSQL   string        // and for vehicles that are not parked, if they say so

	Late        time.Duration   // how old its readings may be when they come, 0 if they are of now
	DeviceNames map[string]bool // in its keys
	Nickname    string          // the column that alerts show beside them
	Occasional  bool            // its messages come now and then, beside the readings
	UserSilence time.Duration   // by the user, 0 if nothing

	FewMeans bool  // pipeline.sql has no room for more
	Waits    bool  // its rows lack a key that stands around them: its own is chosen in the next try
	Conflict error // lines that do not agree on the type of a column
}

// namesFields reports words under which one message has several objects. Their times may be far apart, and they are
// no series.
func (s *Stream) namesFields(e *Readings, c int) bool {
	if col := &s.Columns[c]; col.From != "key(@)" || col.Stats.Words < col.Stats.Count || !col.Stats.Repeats ||
		slices.ContainsFunc(col.Stats.Distinct, vocab.WhichOfSeries.MatchString) {
		return false
	}
	for row := 1; row < len(e.Instants); row++ {
		if e.Message(row) == e.Message(row-1) && e.Codes[c][row] != e.Codes[c][row-1] {
			return true
		}
	}
	return false
}

// Clone returns a copy whose columns can be changed. It shares the tables.
func (s *Stream) Clone() *Stream {
	out := *s
	out.Columns = slices.Clone(s.Columns)
	return &out
}

// OneValueEach reports a stream whose columns do not say what is measured, or that has only one.
func (s *Stream) OneValueEach() bool {
	return s.HasValue() || len(s.Drafts) == 1 && s.Drafts[0].IsSingleValue()
}

// LevelOf is the place of a column in the topic of the first mapping, -1 if it has none.
func (s *Stream) LevelOf(c *Column) int {
	return slices.IndexFunc(s.Drafts[0].Levels, func(l Level) bool {
		return l.Variable && !l.Rest && "{"+l.Name+"}" == c.From
	})
}

// CountsFor is up to which age a reading is one of now. A bridge may repeat the last one of a dead sensor for ever.
func (s *Stream) CountsFor() time.Duration {
	return max(30*time.Minute, 2*s.Late).Truncate(time.Minute)
}

// Extends reports a stream that only adds fields to another one. That has the alerts for silence: a field may come
// rarely.
func (s *Stream) Extends() bool { return len(s.Drafts) > 0 && s.Drafts[0].Known }

// Duration is the time between the receipts of the first and the last message of a stream.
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

// GroupByName groups the readings by some columns. Those without any of them are of none.
func (s *Stream) GroupByName(e *Readings, by []int) []Measurement {
	out := make([]Measurement, e.GroupCount(by))
	for row, n := range e.GroupBy(by) {
		m := &out[n-1]
		if m.Rows = append(m.Rows, row); m.When != nil {
			continue
		}
		m.When = map[string]string{}
		for _, k := range by {
			m.When[s.Columns[k].Name] = e.Text(k, row)
		}
		m.Name = nameIn(m.When)
	}
	return slices.DeleteFunc(out, func(m Measurement) bool { return m.Name == "" })
}

// nameIn is what the agent calls the readings that fit a when.
func nameIn(when map[string]string) string {
	var names []string
	for _, column := range slices.Sorted(maps.Keys(when)) {
		names = append(names, when[column])
	}
	return decode.JoinNames(names)
}

// UnitUnder is the first unit that some readings say.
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

// Pivoted is that of a stream, nil if it has none.
func (s *Stream) Pivoted() *Pivot {
	if len(s.Drafts) == 0 {
		return nil
	}
	return s.Drafts[0].Pivot
}

// LongColumns are those that only the stream has.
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

// HasValue reports a column whose name does not say what it measures.
func (s *Stream) HasValue() bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool {
		// from_value: from is a word of SQL
		if c.When != nil || strings.HasSuffix(c.Name, "_value") && !vocab.GenericValue.MatchString(vocab.LastPart(c.From)) {
			return false
		}
		return (vocab.GenericValue.MatchString(vocab.LastPart(c.Name)) ||
			strings.HasSuffix(c.From, ".value") && len(s.Measurements()) < 2) && vocab.LastPart(c.Name) != "state" && !c.Key
	})
}

// FixFor is the Setting that fixes a finding, or advice where the mapping cannot express it, as in line protocol.
func (s *Stream) FixFor(column, key, value string) fmt.Stringer {
	if s.Drafts[0].Stream == "" || s.SendsChanges() && key == "no_value" && value != NoColumns {
		return Advice("change that in pipeline.sql")
	}
	return Setting{s.Name, column, key, value}
}

// HasBirths says how devices of a stream tell that they go.
func (s *Stream) HasBirths() bool {
	return slices.ContainsFunc(s.Drafts, func(t *Draft) bool { return t.Format.Packed == "sparkplug" }) &&
		slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Name == "online" })
}

func (s *Stream) SendsChanges() bool { return slices.ContainsFunc(s.Drafts, (*Draft).sendsChanges) }

// GoneColumn is behind the name of a value that is missed: it had one, and has none now.
const GoneColumn = "_gone"

func (s *Stream) SaysGone(c *Column) bool {
	return c.Watched && !slices.ContainsFunc(s.Columns, func(o Column) bool { return o.Name == c.Name+GoneColumn })
}

// Keys are the names of the columns that tell devices apart.
func (s *Stream) Keys() (out []string) {
	for _, c := range s.Columns {
		if c.Key {
			out = append(out, c.Name)
		}
	}
	return out
}

// KeyIndexes are their places among the columns.
func (s *Stream) KeyIndexes() (out []int) {
	for i := range s.Columns {
		if s.Columns[i].Key {
			out = append(out, i)
		}
	}
	return out
}

// Measurements are the columns with numbers that have a mean.
func (s *Stream) Measurements() (out []*Column) {
	for i := range s.Columns {
		c := &s.Columns[i]
		numeric := c.Type == "DOUBLE" && !c.Split || c.Type == "BIGINT" ||
			c.Type == "STRING" && c.Stats.Mixed() && !c.AsJSON || c.AsJSON && c.Stats.Numbers > 1
		if numeric && !c.Key && !vocab.NotAveraged.MatchString(vocab.OwnWords(c.Name)) && !c.InTopic && !c.IsTime() {
			out = append(out, c)
		}
	}
	return out
}

// MainValue is the number that a limit makes sense for, nil if none.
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
	if slices.ContainsFunc(list, func(c *Column) bool {
		return c.Type == "DOUBLE" && c.Stats.Min <= c.Stats.Max &&
			(vocab.NamesQuantity(c.Name) || vocab.SlowQuantity.MatchString(c.Name) || c.IsMeasurement()) &&
			!vocab.PowerSupply.MatchString(c.Name) && !vocab.Diagnostic.MatchString(c.Name)
	}) { // a battery only feeds what measures that
		list = slices.DeleteFunc(list, func(c *Column) bool {
			return vocab.BatteryCharge.MatchString(c.Name) && c.Name != "soc" || c.Name == "battery_voltage" ||
				vocab.OfSupply.MatchString(c.Name) && c.Stats.Max < 5
		})
	}
	for _, want := range important {
		for _, c := range list {
			if want.MatchString(c.Name) && c.Type == "DOUBLE" && c.Stats.Min <= c.Stats.Max {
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
	for _, says := range []func(*Column) bool{
		func(c *Column) bool { return !c.Stats.Integers || vocab.NamesQuantity(c.Name) }, // a whole one may be that of the vehicle
		func(c *Column) bool { return vocab.GenericValue.MatchString(c.Name) || vocab.WayIn.MatchString(c.Name) },
		func(c *Column) bool { return len(c.Stats.Distinct) > 1 },
	} {
		if at := slices.IndexFunc(list, says); at >= 0 {
			return list[at]
		}
	}
	for _, c := range s.Measurements() { // before a number that stands still, as that of a nozzle does
		if c.Type == "DOUBLE" && c.Stats.Min < c.Stats.Max && strings.Contains(c.Name, "total") &&
			!vocab.ProgramTerm.MatchString(c.Name) {
			return c
		}
	}
	return list[0]
}

// MainIndex is its place among the columns, -1 if there is none.
func (s *Stream) MainIndex() int {
	main := s.MainValue()
	return slices.IndexFunc(s.Columns, func(c Column) bool { return main != nil && c.Name == main.Name })
}

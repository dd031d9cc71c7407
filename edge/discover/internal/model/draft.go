package model

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode"
	"signalbox/edge/decode/packed"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// Values of a list that nothing names are known by their place. When a device leaves one out, the others move into
// the wrong columns.

// Candidate is a place that a column or the event time may come from.
type Candidate struct {
	From  string
	Names []string // keys on the way, the last one is its own
	Stats *payload.Stats
	Owner *payload.Field // the object that it is a field of
	Text  bool           // json(): whatever stands there
	Split bool           // a string whose pieces are sources, too
	Outer bool           // it stands around the row
	Key   bool           // a device: its name or its number
	Unit  string         // as the device describes it

	Divide, Plus float64           // the same
	Codes        map[string]string // what its values are called
}

// Draft is a mapping that is being made: rows of one kind in the messages of a group.
type Draft struct {
	*Group
	Rows       string
	Suffix     []string
	Parent     *Draft
	Around     []*payload.Field // objects around a row
	Everywhere bool             // each row of the parent has such rows
	Passes     bool             // they are not the same ones in each message
	Empties    bool             // and a message may have none
	Several    bool             // a message may have more than one
	Others     []string         // fields that are read as its own is
	Sources    []Candidate
	All        []Candidate // also those that are the time

	Name       string         // of its one device, where the topic has it within a level
	Names      *payload.Stats // and those of the others
	Product    string         // that it is known to be of
	Untimed    bool           // and whose times are known to be those of something else
	Fallback   bool           // an old mapping has its topic, and another format
	Stream     string
	Every      string // path of how far its rows are apart
	Time       decode.Time
	TimeReason string // on the time
	Columns    []Column
	Pivot      *Pivot // nil if no column names what is measured
	Addition

	UserTime bool // the user has said where it is
}

// AnyLevel is the name of a variable level that is no column.
const AnyLevel = "+"

func (t *Draft) HasColumn(name string) bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Name == name })
}

// Clone returns a copy whose sources and columns can be changed. It shares the group.
func (t *Draft) Clone() *Draft {
	out := *t
	out.Sources, out.Columns = slices.Clone(t.Sources), slices.Clone(t.Columns)
	return &out
}

// MinValues is how many values the list of a column has always had; 0 if that differs, or the column has the last one.
func (t *Draft) MinValues(c *Column) (n int) {
	own := vocab.InList.FindStringSubmatch(c.From)
	if own != nil && c.Stats.Distinct == nil && c.Stats.Nulls == 0 { // a copy of an old column
		return c.MinValues
	}
	if own == nil || vocab.Position.MatchString(c.Name) || c.Key || c.When != nil ||
		len(own[1]) == 1 && t.Format.Name != "json" { // a position may lack its height; of CSV the mapping says it
		return 0
	}
	var last *Column
	for i := range t.Columns {
		o := &t.Columns[i]
		rest, same := strings.CutPrefix(o.From, own[1]+"[")
		if place, err := strconv.Atoi(strings.TrimSuffix(rest, "]")); same && err == nil && place >= n {
			n, last = place+1, o
		}
	}
	if last == nil || last.From == c.From || last.Type != "DOUBLE" || last.Stats.Count != c.Stats.Count {
		return 0
	}
	return n
}

var RawForm = payload.Format{Name: "text", Packed: "bytes"}

// frameLength is how many bytes each message has that is no text, 0 if it is not always the same. A last will among
// them must not become a number.
func (t *Draft) frameLength() (n int) {
	if t.Format != RawForm || t.Product != "" { // whose frames say their lengths
		return 0
	}
	frames := slices.DeleteFunc(slices.Clone(t.Samples), func(s payload.Sample) bool {
		return utf8.Valid(s.Payload) && !packed.Binary(s.Payload)
	})
	if len(frames) == 0 {
		frames = t.Samples
	}
	if n = len(frames[0].Payload); slices.ContainsFunc(frames, func(s payload.Sample) bool { return len(s.Payload) != n }) {
		return 0
	}
	return n
}

// nodes are those whose births a table has. The agent has to ask them, too: they send nothing while nothing changes.
func (t *Draft) nodes() (out []string) {
	for _, s := range t.Samples {
		if parts := strings.Split(s.Topic, "/"); t.Format.Packed == "sparkplug" && parts[2] == "NBIRTH" &&
			sparkplug.IsNode(parts[1]+"/"+parts[3]) {
			out = append(out, parts[1]+"/"+parts[3])
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

var Emptied = decode.Column{Name: sparkplug.Emptied, From: "@." + sparkplug.Emptied, Type: "STRING"}

// SendsChanges reports readings of Sparkplug B that get a column for that.
func (t *Draft) sendsChanges() bool {
	return t.Format.Packed == "sparkplug" && t.Rows == "$" && !slices.ContainsFunc(t.Columns, func(c Column) bool {
		return c.Name == Emptied.Name
	})
}

// PathToParent is the path of a parent's value from a row, "" if there is none.
func (t *Draft) PathToParent(s Candidate) string {
	if s.From[0] == '$' || strings.HasPrefix(s.From, "json($") || strings.HasPrefix(s.From, "key($") {
		return s.From
	}
	if s.Owner == nil || s.Text {
		return ""
	}
	for i, f := range slices.Backward(t.Around) {
		up := "@" + strings.Repeat("^", len(t.Around)-i)
		switch path, found := f.PathTo(s.Owner); {
		case !found:
		case path != "" && s.Moves(): // what an object beside the rows measures stays in its own table
			return ""
		case strings.HasPrefix(s.From, "key(@"):
			return "key(" + up + ")"
		default:
			return up + path + payload.PathStep(s.Names[len(s.Names)-1])
		}
	}
	return ""
}

// Moves reports a value that changes, and is no time or name.
func (s Candidate) Moves() bool {
	return !s.Key && len(s.Stats.Distinct) > 1 && !vocab.IDWord.MatchString(vocab.Snake(s.LeafName())) &&
		(s.Stats.Words == 0 || s.Stats.Repeats && !vocab.IsID(s.Stats.Distinct[0])) &&
		!vocab.TimeNames.MatchString(vocab.Snake(s.LeafName())) && !vocab.NotAveraged.MatchString(vocab.Snake(s.LeafName()))
}

// WritesOnlyFloats reports a sender whose point says nothing: each number has one, but for its time.
func (t *Draft) WritesOnlyFloats() bool {
	return !slices.ContainsFunc(t.Sources, func(s Candidate) bool {
		return s.Stats.Integers && !s.Stats.ZeroFraction && s.Stats.Numbers > 0 && !strings.HasPrefix(s.From, "index(")
	})
}

// TimesAt are the names of a level with the times of their messages.
func (t *Draft) TimesAt(level int) *payload.Stats {
	v := &payload.Stats{}
	for _, s := range t.Samples[:min(len(t.Samples), payload.MaxMoments)] {
		if parts := strings.Split(s.Topic, "/"); level < len(parts) {
			v.Add(decode.Value{Kind: decode.Text, Text: parts[level]}, s.At)
		}
	}
	return v
}

// LeafName is the last name on the way that says something: timestamp of timestamp.value.
func (s *Candidate) LeafName() string {
	last := len(s.Names) - 1
	if last > 0 && (vocab.GenericValue.MatchString(s.Names[last]) || s.Names[last] == "$date") {
		last--
	}
	return s.Names[last]
}

// FreeName is the first name, or the second if a column has that.
func (t *Draft) FreeName(name, second string) string {
	for ; t.HasColumn(name); second += "_2" {
		name = second
	}
	return name
}

// TopicPattern writes levels as the topic of a mapping.
func TopicPattern(levels []Level) string {
	parts := make([]string, len(levels))
	for i, l := range levels {
		switch {
		case l.Rest:
			parts[i] = "#"
		case l.Variable && (l.Name == "" || l.Name == AnyLevel):
			parts[i] = "+"
		case l.Variable:
			parts[i] = "{" + l.Name + "}"
		default:
			parts[i] = l.Text
		}
	}
	return strings.Join(parts, "/")
}

// IsSetting reports a topic such as oven/config, or oven/config/night_temp.
func (t *Draft) IsSetting() bool {
	last := len(t.Levels) - 1
	return vocab.SettingsTerm.MatchString(t.Levels[last].Text) ||
		last > 0 && !t.Levels[last].Variable && vocab.SettingsTerm.MatchString(t.Levels[last-1].Text)
}

// Mapping is the mapping of a table.
func (t *Draft) Mapping() decode.Mapping {
	m := decode.Mapping{Topic: TopicPattern(t.Levels), Encoding: t.Format.Encoding, Fallback: t.Fallback}
	for _, s := range t.Samples {
		if n := len(s.Payload); n > 60<<10 {
			m.MaxBytes = 1 << 20
		}
	}
	for _, c := range t.MappedColumns() {
		c.MinValues = t.MinValues(&c)
		m.Columns = append(m.Columns, c.Column)
	}
	if t.Format.Name == "line_protocol" {
		return m
	}
	m.Format, m.Separator, m.Stream, m.Rows, m.Time, m.Where, m.Values = cmp.Or(t.Format.Packed, t.Format.Name),
		t.Format.Separator, t.Stream, t.Rows, t.Time, t.Where, t.LineLength()+t.headingLength()+t.frameLength()
	if t.Keyless != "" && t.Rows != "" { // where would ask the rows, which may list the devices
		m.Where = ""
	}
	m.Schema, m.Message, m.Nodes = t.Format.Schema, t.Format.Message, t.nodes()
	if t.Time.From == "received" || t.Time.Will != "" ||
		slices.ContainsFunc(t.Samples, func(s payload.Sample) bool { return s.Retained }) { // what is kept later looks like any other message now
		m.Retained = "keep"
	}
	t.keep(&m)
	return m
}

// MappedColumns are the columns of the mapping.
func (t *Draft) MappedColumns() []Column {
	if t.Pivot != nil {
		return slices.Concat(t.Columns, t.Pivot.Long)
	}
	if t.sendsChanges() {
		return append(slices.Clone(t.Columns), Column{Column: Emptied, Stats: &payload.Stats{Count: 1}})
	}
	return t.Columns
}

package model

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/decode/transcode"
)

// Candidate is a possible source of a column or of the event time.
type Candidate struct {
	From  string
	Names []string // the keys of its path, ending with its own
	Stats *payload.Stats
	Owner *payload.Field // the object that it is a field of
	Text  bool           // it is read with json(), whatever its type
	Split bool           // it is a string whose pieces are sources too
	Outer bool           // it is in an object that encloses the row
	Key   bool           // it is the name or number of a device
	Unit  string         // the unit that the device announces

	Divide, Plus float64           // the scale that the device announces
	Codes        map[string]string // the labels of its values
}

// Draft is a mapping under construction. It reads one kind of row from the messages of a group.
type Draft struct {
	*Group
	Rows       string           // the path of the rows, or "" if each message is one row
	Suffix     []string         // the names that the rows add to the name of the stream
	Parent     *Draft           // the draft of the rows that enclose these, or nil
	Around     []*payload.Field // the objects that enclose a row, the outermost first
	Everywhere bool             // every row of the parent has such rows
	Passes     bool             // the set of rows changes between messages
	Empties    bool             // a message may have no rows
	Several    bool             // a message may have several rows
	Others     []string         // the other fields that are read in the same way
	Sources    []Candidate      // the candidates for columns
	All        []Candidate      // the candidates before the time fields were removed

	Name       string         // the name of its only device, if that is part of a topic level
	Names      *payload.Stats // the names of the other devices
	Product    string         // the recognized product
	Untimed    bool           // the product's timestamps are not event times
	Fallback   bool           // another mapping of its topic reads another format, and is tried first
	Stream     string
	Every      string // the path of the interval between rows
	Time       decode.Time
	TimeReason string // why Time was chosen
	Columns    []Column
	Pivot      *Pivot // nil if no column names what is measured
	Addition

	UserTime bool // the user set the time field
}

// AnyLevel is the name of a variable topic level that gets no column.
const AnyLevel = "+"

func (t *Draft) HasColumn(name string) bool {
	return slices.ContainsFunc(t.Columns, func(c Column) bool { return c.Name == name })
}

// Clone returns a copy whose sources and columns can be changed. It shares the group.
func (t *Draft) Clone() *Draft {
	out := *t
	out.Sources = slices.Clone(t.Sources)
	out.Columns = slices.Clone(t.Columns)
	return &out
}

// MinValues returns the constant length of the list that a column reads, or 0 if the length varies or the column
// reads the last element. Without this check, an omitted element would shift the others into the wrong columns.
func (t *Draft) MinValues(c *Column) (n int) {
	element := vocab.InList.FindStringSubmatch(c.From)
	if element != nil && c.Stats.Distinct == nil && c.Stats.Nulls == 0 { // the column is a copy of an existing one
		return c.MinValues
	}

	if element == nil || c.Key || c.When != nil {
		return 0
	}
	isCSVField := len(element[1]) == 1 && t.Format.Name != "json" // the mapping checks the line length
	if isCSVField || vocab.Position.MatchString(c.Name) {         // a position may lack its altitude
		return 0
	}

	var last *Column
	for i := range t.Columns {
		o := &t.Columns[i]
		rest, same := strings.CutPrefix(o.From, element[1]+"[")
		if index, err := strconv.Atoi(strings.TrimSuffix(rest, "]")); same && err == nil && index >= n {
			n = index + 1
			last = o
		}
	}

	if last == nil || last.From == c.From {
		return 0
	}
	if last.Type != "DOUBLE" || last.Stats.Count != c.Stats.Count {
		return 0
	}
	return n
}

// RawForm is the format of payloads that are read as plain bytes.
var RawForm = payload.Format{Name: "text", Packed: "bytes"}

// frameLength returns the size of the binary messages, or 0 if it varies. It keeps a last will on the same topic from
// being decoded as a number.
func (t *Draft) frameLength() (n int) {
	if t.Format != RawForm || t.Product != "" { // a known product's frames carry their length
		return 0
	}

	frames := slices.DeleteFunc(slices.Clone(t.Samples), func(s payload.Sample) bool {
		return utf8.Valid(s.Payload) && !transcode.Binary(s.Payload)
	})
	if len(frames) == 0 {
		frames = t.Samples
	}

	n = len(frames[0].Payload)
	if slices.ContainsFunc(frames, func(s payload.Sample) bool { return len(s.Payload) != n }) {
		return 0
	}
	return n
}

// sparkplugNodes lists the Sparkplug nodes that sent a birth certificate. The agent must request rebirths, because they
// only send changes.
func (t *Draft) sparkplugNodes() (out []string) {
	for _, s := range t.Samples {
		if parts := strings.Split(s.Topic, "/"); t.Format.Packed == "sparkplug" && parts[2] == "NBIRTH" &&
			sparkplug.IsNode(parts[1]+"/"+parts[3]) {
			out = append(out, parts[1]+"/"+parts[3])
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Emptied is the column that lists the Sparkplug metrics that a message sets to null.
var Emptied = decode.Column{Name: sparkplug.Emptied, From: "@." + sparkplug.Emptied, Type: "STRING"}

// sendsChanges reports whether t is a Sparkplug B draft that needs the Emptied column.
func (t *Draft) sendsChanges() bool {
	return t.Format.Packed == "sparkplug" && t.Rows == "$" && !slices.ContainsFunc(t.Columns, func(c Column) bool {
		return c.Name == Emptied.Name
	})
}

// PathToParent returns the path from a row to a value of its parent, or "" if there is none.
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
		case path != "" && s.Moves(): // the measurements of a sibling object stay in its own table
			return ""
		case strings.HasPrefix(s.From, "key(@"):
			return "key(" + up + ")"
		default:
			return up + path + payload.PathStep(s.Names[len(s.Names)-1])
		}
	}
	return ""
}

// Moves reports whether the candidate's value changes, and is neither a time nor a name.
func (s Candidate) Moves() bool {
	if s.Key || len(s.Stats.Distinct) < 2 {
		return false
	}
	if matchesAny(vocab.Snake(s.LeafName()), vocab.IDWord, vocab.TimeNames, vocab.NotAveraged) {
		return false
	}
	return s.Stats.Words == 0 || (s.Stats.Repeats && !vocab.IsID(s.Stats.Distinct[0]))
}

// WritesOnlyFloats reports whether the sender writes every number except the time with a decimal point.
func (t *Draft) WritesOnlyFloats() bool {
	return !slices.ContainsFunc(t.Sources, func(s Candidate) bool {
		plainIntegers := s.Stats.Integers && !s.Stats.ZeroFraction && s.Stats.Numbers > 0
		return plainIntegers && !strings.HasPrefix(s.From, "index(")
	})
}

// TimesAt collects the values of a topic level, with their times of receipt.
func (t *Draft) TimesAt(level int) *payload.Stats {
	v := &payload.Stats{}
	for _, s := range t.Samples[:min(len(t.Samples), payload.MaxMoments)] {
		if parts := strings.Split(s.Topic, "/"); level < len(parts) {
			v.Add(decode.Value{Kind: decode.Text, Text: parts[level]}, s.At)
		}
	}
	return v
}

// LeafName returns the last meaningful name of the path, such as timestamp for timestamp.value.
func (s *Candidate) LeafName() string {
	last := len(s.Names) - 1
	if last > 0 && (vocab.GenericValue.MatchString(s.Names[last]) || s.Names[last] == "$date") {
		last--
	}
	return s.Names[last]
}

// FreeName returns name if no column has it. Otherwise it returns fallback, with a suffix if that is taken too.
func (t *Draft) FreeName(name, fallback string) string {
	for ; t.HasColumn(name); fallback += "_2" {
		name = fallback
	}
	return name
}

// TopicPattern formats levels as the topic of a mapping.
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

// IsSetting reports whether the draft has a topic such as oven/config, or oven/config/night_temp.
func (t *Draft) IsSetting() bool {
	last := len(t.Levels) - 1
	belowSettings := last > 0 && !t.Levels[last].Variable && vocab.SettingsTerm.MatchString(t.Levels[last-1].Text)
	return belowSettings || vocab.SettingsTerm.MatchString(t.Levels[last].Text)
}

// A mapping's size limit is raised if a sample comes close to the default.
const (
	defaultMaxBytes   = 64 << 10
	largeMessageBytes = 60 << 10
	raisedMaxBytes    = 1 << 20
)

// Mapping converts the draft to a mapping.
func (t *Draft) Mapping() decode.Mapping {
	m := decode.Mapping{Topic: TopicPattern(t.Levels), Encoding: t.Format.Encoding, Fallback: t.Fallback}
	for _, s := range t.Samples {
		if len(s.Payload) > largeMessageBytes {
			m.MaxBytes = raisedMaxBytes
		}
	}

	for _, c := range t.MappedColumns() {
		c.MinValues = t.MinValues(&c)
		m.Columns = append(m.Columns, c.Column)
	}
	if t.Format.Name == "line_protocol" {
		return m
	}

	m.Format = cmp.Or(t.Format.Packed, t.Format.Name)
	m.Separator = t.Format.Separator
	m.Stream = t.Stream
	m.Rows = t.Rows
	m.Time = t.Time
	m.Values = t.LineLength() + t.headerLength() + t.frameLength()

	m.Where = t.Where
	if t.Keyless != "" && t.Rows != "" { // Where would apply to the rows, which may list the devices
		m.Where = ""
	}

	m.Schema = t.Format.Schema
	m.Message = t.Format.Message
	m.Nodes = t.sparkplugNodes()

	// A live message does not show whether the broker retains it.
	if t.Time.From == "received" || t.Time.Will != "" ||
		slices.ContainsFunc(t.Samples, func(s payload.Sample) bool { return s.Retained }) {
		m.Retained = "keep"
	}

	t.inheritSettings(&m)
	return m
}

// MappedColumns returns the columns of the mapping, including those that only the stream has.
func (t *Draft) MappedColumns() []Column {
	if t.Pivot != nil {
		return slices.Concat(t.Columns, t.Pivot.Long)
	}
	if t.sendsChanges() {
		return append(slices.Clone(t.Columns), Column{Column: Emptied, Stats: &payload.Stats{Count: 1}})
	}
	return t.Columns
}

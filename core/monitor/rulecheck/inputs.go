package rulecheck

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
	"signalbox/internal/lists"
)

// This file samples incoming readings to find the devices that have stopped sending a usable value in a column that a
// rule needs, for example because a field was renamed. Package inputwatch keeps the state of each device and column.

// The checker inspects up to rowsPerSecond rows in each second. Once that budget is used, it inspects only one batch in
// sampleOneIn, and up to rowsPerSample of its rows. It ignores devices whose name is longer than maxNameBytes.
const (
	rowsPerSecond = 256
	sampleOneIn   = 16
	rowsPerSample = 64
	maxNameBytes  = 200
)

// layout locates the columns of a watchedStream in a batch as the agent sent it.
type layout struct {
	fields []column.Field // a copy of the batch's fields, because decoders reuse their schemas

	// key and columns are the ordinals in the batch of watchedStream.key and watchedStream.columns. A column that the
	// batch lacks has -1.
	key, columns []int
	// undeclared are the ordinals of the batch's fields that the stream does not declare.
	undeclared []int
}

// layoutOf returns the layout of a batch with the schema sent. It reuses the previous layout if the field names are the
// same.
func (s *watchedStream) layoutOf(sent *column.Schema) *layout {
	if !slices.EqualFunc(s.layout.fields, sent.Fields, func(a, b column.Field) bool { return a.Name == b.Name }) {
		ordinal := func(name string) int { return ddl.Ordinal(sent, name) }
		s.layout = layout{fields: slices.Clone(sent.Fields),
			key: lists.Map(s.key, ordinal), columns: lists.Map(s.columns, ordinal)}
		for i, f := range sent.Fields {
			if i != sent.Time && ddl.Ordinal(s.Schema, f.Name) < 0 {
				s.layout.undeclared = append(s.layout.undeclared, i)
			}
		}
	}
	return &s.layout
}

// sample inspects some rows of a live batch for usable values in the columns that rules need.
func (c *Checker) sample(b *engine.StreamBatch) {
	if b.Replayed || b.Origin.Agent == "" {
		return
	}

	c.batches++
	// Hash the counter, so that agents that send in turns are all sampled. The constant is that of Fibonacci hashing,
	// which mixes the high bits best.
	random := int(c.batches * 0x9e3779b97f4a7c15 >> 40)
	if c.budget <= 0 && random%sampleOneIn != 0 {
		return
	}

	s := c.needs.stream(b.Stream)
	r := b.Range()
	if s == nil {
		return
	}

	// Take consecutive rows from a pseudo-random start, wrapping around at the end of the batch.
	rows := min(r.Len(), max(c.budget, rowsPerSample))
	c.budget -= rows
	start := 0 // relative to r.From
	if rows < r.Len() {
		start = random / sampleOneIn % r.Len() // the division drops the bits that chose this batch
	}
	for i := range rows {
		c.sampleRow(s, r.Batch, r.From+(start+i)%r.Len(), b.Origin.Agent)
	}
}

func hasValue(b *column.Batch, col, row int) bool {
	return col >= 0 && b.Cols[col] != nil && !b.Cols[col].IsNull(row)
}

// deviceAt returns the name of a row's device: the values of the key columns, joined by slashes. It returns "" if one
// of them is NULL.
func deviceAt(b *column.Batch, key []int, row int) (name string) {
	for i, col := range key {
		if !hasValue(b, col, row) {
			return ""
		}
		if i > 0 {
			name += "/"
		}
		if c := b.Cols[col]; c.Type.Kind == column.String {
			name += c.Str(row)
		} else {
			name += text.Of(c.Type, c.Datum(row))
		}
	}
	return name
}

// deviceOf is like deviceAt for a refused row, which is available only as JSON. Without a key, the agent stands for the
// device.
func deviceOf(x *engine.Refused, key []string) string {
	if len(key) == 0 {
		return x.Origin.Agent
	}
	return strings.Join(lists.Map(key, func(name string) string {
		_, rest, _ := strings.Cut(x.Row, `"`+name+`":`)
		if quoted, err := strconv.QuotedPrefix(rest); err == nil {
			value, _ := strconv.Unquote(quoted)
			return value
		}
		return rest[:max(0, strings.IndexAny(rest, ",}"))]
	}), "/")
}

// sampleRow records, for each column that rules need, whether the row's device has sent a usable value, a refused one
// or none.
func (c *Checker) sampleRow(s *watchedStream, b *column.Batch, row int, agent string) {
	l := s.layoutOf(b.Schema)
	name := agent
	if len(l.key) > 0 {
		name = deviceAt(b, l.key, row)
	}
	if name == "" || len(name) > maxNameBytes || c.refused[[2]string{s.Name, name}] == notAboutDevice {
		return
	}

	d := c.state.Inputs.Device(s.Name, name, c.now)
	if d == nil {
		return
	}
	d.Agent = agent

	why := c.refused[[2]string{s.Name, name}]
	for i, col := range l.columns {
		switch state := d.Column(s.columns[i], i); {
		case !hasValue(b, col, row):
			d.Absent(state, func() []inputwatch.Field { return l.unread(b, row, s.kindOf(state.Name)) })
		case why != "":
			d.Refused(state, condition.ReadingsRefused, why)
		default:
			d.Usable(state)
		}
	}

	if d.SampleDue() {
		d.Sample(l.unread(b, row, column.String))
	}
}

// notAboutDevice is the value in Checker.refused for a rejection that says nothing about the device, such as a reading
// from the wrong sender.
const notAboutDevice = "-"

func (s *watchedStream) kindOf(name string) column.Kind {
	return s.Schema.Fields[max(0, ddl.Ordinal(s.Schema, name))].Type.Kind
}

// unread lists the undeclared fields that have a value in a row. Any of them may have replaced a missing column of the
// kind want.
func (l *layout) unread(b *column.Batch, row int, want column.Kind) (fields []inputwatch.Field) {
	for _, col := range l.undeclared {
		if f := b.Schema.Fields[col]; hasValue(b, col, row) {
			// A field is unlike the column if only one of them is a boolean, or only one is a string.
			differs := func(kind column.Kind) bool { return (f.Type.Kind == kind) != (want == kind) }
			fields = append(fields, inputwatch.Field{Name: f.Name, Unlike: differs(column.Boolean) || differs(column.String)})
		}
	}
	return fields
}

// inputConditions merges the evidence about each column. If the input cannot be normal for the devices, it returns a
// condition for each rule that needs the column. Any other column gets a single condition, which is only advice.
func (n *needs) inputConditions(evidence []condition.Condition, removed condition.Removals,
	alerted func(agent string) bool) (list []condition.Condition) {
	for _, sum := range sumByColumn(evidence, removed) {
		sum.Message = inputwatch.Describe(*sum)
		in := sum.Input
		code := condition.RuleInputRefused
		if sum.Code == condition.FieldVanished {
			code = condition.RuleFieldVanished
		}

		unalerted := func(d condition.Device) bool { return !alerted(d.Agent) }
		before := len(list)
		for _, r := range n.rules {
			if r.reads(in.Stream, in.Column) && !in.NeverUsable {
				c := condition.New(code, r.subject(), "The rule %s cannot fire for %s: %s\n%s",
					r.id, countDevices(int(sum.Count)), sum.Message, retireHint(in))
				c.Members = lists.Map(in.Devices, func(d condition.Device) string { return d.Agent + " " + d.Name })
				c.Quiet = sum.Code == condition.ReadingsRefused && !slices.ContainsFunc(in.Devices, unalerted)
				list = append(list, c)
			}
		}

		if len(list) == before {
			list = append(list, condition.New(sum.Code, "stream "+in.Stream, "%s", sum.Message))
		}
	}
	return list
}

// retireHint spells out the retire command, because the name to pass may be a topic: an agent does not know a device's
// key.
func retireHint(in *condition.Input) string {
	return fmt.Sprintf("If a device is gone, end its condition, as in: signalbox retire %s --name %s",
		shellWord(in.Stream), shellWord(in.Devices[0].Name))
}

var plainWord = regexp.MustCompile(`^[\w/.]+$`)

// shellWord quotes s for a shell, if necessary.
func shellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

func countDevices(n int) string {
	if n == 1 {
		return "1 device"
	}
	return fmt.Sprintf("%d devices", n)
}

// sumByColumn merges the conditions that have the same code and column, and leaves out removed devices. In every
// condition, Input.Example is a value of the first device in Input.Devices.
func sumByColumn(evidence []condition.Condition, removed condition.Removals) (sums []*condition.Condition) {
	type sumKey struct {
		code    condition.Code
		subject string
	}
	index := map[sumKey]*condition.Condition{}
	for _, c := range evidence {
		in := *c.Input
		in.Devices, _ = removed.Split(c.Input)
		if len(in.Devices) == 0 {
			continue
		}
		if in.Devices[0] != c.Input.Devices[0] { // the example belongs to a removed device
			in.Example = condition.Withheld
		}

		c.Count -= min(c.Count, uint64(len(c.Input.Devices)-len(in.Devices)))
		key := sumKey{c.Code, inputwatch.Subject(&in)}
		if sum := index[key]; sum != nil {
			// The newest device goes first, and its example with it.
			if inputwatch.NewestFirst(in.Devices[0], sum.Input.Devices[0]) < 0 {
				sum.Input.Example = in.Example
				sum.Input.Devices, in.Devices = in.Devices, sum.Input.Devices
			}
			sum.Count += c.Count
			sum.Input.Devices = append(sum.Input.Devices, in.Devices...)
			continue
		}

		c.Input = &in
		index[key] = &c
		sums = append(sums, &c)
	}

	for _, sum := range sums {
		slices.SortStableFunc(sum.Input.Devices[1:], inputwatch.NewestFirst) // the first device stays with its example
	}
	return sums
}

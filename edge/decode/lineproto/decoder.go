package lineproto

import (
	"fmt"
	"math"
	"slices"

	lp "github.com/influxdata/line-protocol/v2/lineprotocol"

	"signalbox/engine/column"
)

// timeColumn is the name of the event-time column of a Decoder's batches.
const timeColumn = "time"

// maxOpen is the number of batches a Decoder keeps open between two calls of Take.
const maxOpen = 1024

// DecoderOptions configure a Decoder.
type DecoderOptions struct {
	// Reserved refuses the lines whose stream name begins with this byte. Zero reserves nothing.
	Reserved byte
	// OnError is called for each refused line. If it is nil, refused lines are only counted.
	OnError func(*LineError)
	// OnlyFirstError limits OnError to the first refused line, which saves describing the others.
	OnlyFirstError bool
	// Time converts a line's timestamp n to the event time in ns, or returns why the line is refused. some says whether
	// the line has a timestamp. If Time is nil, timestamps are in ns, and a line without one gets the time of receipt.
	Time func(stream []byte, n int64, some bool) (ns int64, why Reason, detail string)
}

// Decoder decodes messages whose streams are not declared, and infers the column types from the values. The first
// column is the time, as TIMESTAMP_NS. Tags are STRING, and fields are BIGINT, DOUBLE, BOOLEAN or STRING. Rows
// accumulate over messages until Take. A row whose types conflict with the open batches of its stream starts another
// batch.
type Decoder struct {
	opt DecoderOptions
	win *window
	lib library

	open    map[string][]*builder // the open batches, by stream name
	order   []*builder            // the open batches, in the order of their first rows
	touched []*builder            // the batches that the last Append added rows to

	entry   entry // the line that is being decoded
	rows    int   // since the last Take
	refused int64
}

// NewDecoder returns a Decoder.
func NewDecoder(opt DecoderOptions) *Decoder {
	d := &Decoder{opt: opt, win: &window{}, open: map[string][]*builder{}}
	d.lib.win = d.win
	return d
}

// builder is an open batch that can still get columns.
type builder struct {
	schema *column.Schema
	cols   []*column.Column
	byName map[string]int
	n      int    // the number of rows
	set    []bool // for each column, whether the row that is being appended has filled it
	from   int    // the first row that the last Append added
	tagged bool   // the first row had a tag, so the second column is a tag
	isTag  []bool // for each column, whether some line has had it as a tag
}

// Append decodes a message and returns the number of rows added. received is the time, in ns, for lines without a
// timestamp. Refused lines are reported with their position in this message.
func (d *Decoder) Append(msg []byte, received int64) int {
	d.win.load(msg)
	d.lib.dec = nil // The library's decoder must not continue from the end of the previous message.
	before := d.rows
	d.touched = d.touched[:0]
	for d.win.pos < d.win.end {
		if !d.win.skipBlank() {
			d.lib.each(&d.entry, func(err error) { d.take(err, received) })
		}
	}
	return d.rows - before
}

// Rows returns the number of rows since the last Take.
func (d *Decoder) Rows() int { return d.rows }

// Open returns the number of batches that Take would return.
func (d *Decoder) Open() int { return len(d.order) }

// Refused returns the number of lines refused so far.
func (d *Decoder) Refused() int64 { return d.refused }

// Take returns the open batches, in the order of their first rows. Later rows go into new batches.
func (d *Decoder) Take() []*column.Batch {
	out := make([]*column.Batch, len(d.order))
	for i, b := range d.order {
		out[i] = &column.Batch{Schema: b.schema, Cols: b.cols, Len: b.n}
	}
	d.order = nil
	d.rows = 0
	clear(d.open)
	return out
}

// take appends the decoded d.entry as a row, or reports it as refused. err is the error of decoding it, if any.
func (d *Decoder) take(err error, received int64) {
	e := &d.entry
	why := Reason("")
	detail := ""
	if err == nil {
		if why, detail = e.check(); why == "" {
			why, detail = d.put(e, received)
		}
		if why == "" {
			d.rows++
			return
		}
	}

	d.refused++
	if d.opt.OnError == nil || (d.opt.OnlyFirstError && d.refused > 1) {
		return
	}
	if err != nil {
		why, detail = reason(err)
	}
	d.opt.OnError(&LineError{Line: e.line, Offset: e.offset, Stream: string(e.name), Reason: why, Detail: detail, Text: e.text})
}

// put validates an entry and appends it to a builder that it fits. It returns the reason and detail if the entry is
// refused.
func (d *Decoder) put(e *entry, received int64) (Reason, string) {
	if d.opt.Reserved != 0 && len(e.name) > 0 && e.name[0] == d.opt.Reserved {
		return BadName, fmt.Sprintf("streams whose name begins with %c belong to the system", d.opt.Reserved)
	}
	for _, t := range e.tags {
		if string(t.key) == timeColumn {
			return BadName, "a tag must not be called " + timeColumn + ": that is the timestamp's column"
		}
	}
	for i := range e.fields {
		f := &e.fields[i]
		if string(f.key) == timeColumn {
			return BadName, "a field must not be called " + timeColumn + ": that is the timestamp's column"
		}
		if f.kind == lp.Uint && f.value.UintV() > math.MaxInt64 {
			return OutOfRange, fmt.Sprintf("field %s: %d does not fit BIGINT", f.key, f.value.UintV())
		}
	}

	ns := received
	if d.opt.Time != nil {
		why := Reason("")
		detail := ""
		ns, why, detail = d.opt.Time(e.name, e.time, e.hasTime)
		if why != "" {
			return why, detail
		}
	} else if e.hasTime {
		ns = e.time
	}

	e.dropShadowed()
	b := d.builderFor(e)
	if b == nil {
		return TooMany, fmt.Sprintf("more than %d streams at once", maxOpen)
	}

	if !slices.Contains(d.touched, b) {
		b.from = b.n
		d.touched = append(d.touched, b)
	}
	b.append(e, ns)
	return "", ""
}

// AppendedRows calls each for every batch that the last Append added rows to. tag is the batch's second column if that
// is a tag, and otherwise nil. from is the first new row.
func (d *Decoder) AppendedRows(each func(b column.Batch, tag *column.Column, from int)) {
	for _, b := range d.touched {
		var tag *column.Column
		if b.tagged {
			tag = b.cols[1]
		}
		each(column.Batch{Schema: b.schema, Cols: b.cols, Len: b.n}, tag, b.from)
	}
}

// IsTag reports whether a column of a batch that AppendedRows passes holds tags rather than fields.
func (d *Decoder) IsTag(schema *column.Schema, col int) bool {
	return slices.ContainsFunc(d.touched, func(b *builder) bool { return b.schema == schema && b.isTag[col] })
}

// builderFor returns an open batch of the entry's stream that the entry fits, and opens one if there is none. It returns
// nil if that would exceed maxOpen.
func (d *Decoder) builderFor(e *entry) *builder {
	for _, b := range d.open[string(e.name)] {
		if b.fits(e) {
			return b
		}
	}
	if len(d.order) >= maxOpen {
		return nil
	}

	name := string(e.name)
	t := column.Of(column.TimestampNS)
	b := &builder{
		schema: &column.Schema{Name: name, Fields: []column.Field{{Name: timeColumn, Type: t}}},
		cols:   []*column.Column{column.New(t, 0)},
		byName: map[string]int{},
		set:    make([]bool, 1),
		tagged: len(e.tags) > 0,
		isTag:  make([]bool, 1),
	}
	d.open[name] = append(d.open[name], b)
	d.order = append(d.order, b)
	return b
}

// fits reports whether the entry's values have the types of the builder's columns, and whether there is room for its
// new columns.
func (b *builder) fits(e *entry) bool {
	room := maxTags + maxFields - len(b.cols)
	for _, t := range e.tags {
		if !b.takes(t.key, column.String, &room) {
			return false
		}
	}
	for i := range e.fields {
		if !b.takes(e.fields[i].key, columnKind(e.fields[i].kind), &room) {
			return false
		}
	}
	return room >= 0 || b.n == 0
}

// takes reports whether the column named key is new or has the kind k. For a new column, it decrements *room.
func (b *builder) takes(key []byte, k column.Kind, room *int) bool {
	col, ok := b.byName[string(key)]
	if !ok {
		*room--
		return true
	}
	return b.cols[col].Type.Kind == k
}

// column finds or adds a column, marks it as filled in this row, and returns its index.
func (b *builder) column(key []byte, k column.Kind) int {
	col, ok := b.byName[string(key)]
	if !ok {
		name := string(key)
		col = len(b.cols)
		c := column.New(column.Of(k), 0)
		for range b.n {
			c.AppendNull()
		}
		b.byName[name] = col
		b.cols = append(b.cols, c)
		b.schema.Fields = append(b.schema.Fields, column.Field{Name: name, Type: c.Type})
		b.set = append(b.set, false)
		b.isTag = append(b.isTag, false)
	}
	b.set[col] = true
	return col
}

// append adds the entry as a row with the event time ns. Columns that the entry lacks get NULL.
func (b *builder) append(e *entry, ns int64) {
	b.cols[0].AppendI64(ns)
	b.set[0] = true
	for _, t := range e.tags {
		col := b.column(t.key, column.String)
		b.cols[col].AppendBytes(t.value)
		b.isTag[col] = true
	}

	for i := range e.fields {
		f := &e.fields[i]
		col := b.column(f.key, columnKind(f.kind))
		c := b.cols[col]
		switch f.kind {
		case lp.Int, lp.Uint:
			c.AppendI64(intOf(f))
		case lp.Float:
			c.AppendF64(f.value.FloatV())
		case lp.Bool:
			c.AppendI64(column.Bool(f.value.BoolV()).I)
		default:
			c.AppendBytes(f.str)
		}
	}

	for i, set := range b.set {
		if !set {
			b.cols[i].AppendNull()
		}
		b.set[i] = false
	}
	b.n++
}

// dropShadowed removes each tag that has the name of a field, and each field that is followed by another of the same
// name.
func (e *entry) dropShadowed() {
	later := func(key []byte, from int) bool {
		for i := from; i < len(e.fields); i++ {
			if string(e.fields[i].key) == string(key) {
				return true
			}
		}
		return false
	}

	tags := e.tags[:0]
	for _, t := range e.tags {
		if !later(t.key, 0) {
			tags = append(tags, t)
		}
	}

	fields := e.fields[:0]
	for i, f := range e.fields {
		if !later(f.key, i+1) {
			fields = append(fields, f)
		}
	}

	e.tags = tags
	e.fields = fields
}

func columnKind(k lp.ValueKind) column.Kind {
	switch k {
	case lp.Int, lp.Uint:
		return column.BigInt
	case lp.Float:
		return column.Double
	case lp.Bool:
		return column.Boolean
	}
	return column.String
}

package completion

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/lists"
)

// ErrTooLarge means that the caller must repeat the request with fewer readings.
var ErrTooLarge = errors.New("the completed readings do not fit in a log entry")

// Request says which readings get which values.
type Request struct {
	Stream engine.TableInfo
	// Frame has two rows for each reading, in the declared columns. The first row is the reading as it is stored. The
	// second has the values to add, as the archive will get them, and fills the NULLs of the first.
	Frame       []byte
	FromArchive bool // the archive has the added values already

	// Archived is the last log entry that the archive has written, and Announced the last that it has begun to write.
	Archived, Announced uint64

	Archiving bool // an archive is configured
	// KeepOriginals is set from feature.AnnouncedCompletions on. Without it, a reading that the archive is writing
	// causes ErrArchiving.
	KeepOriginals bool
}

// builder holds the state of one call of Build.
type builder struct {
	Request

	// converter only converts stored readings to the declared columns. It runs no query.
	converter *engine.Engine
	// pairs is the decoded Request.Frame.
	pairs *column.Batch
	// wanted has the readings that have not been found in history yet. It maps the encoded values of a reading to the
	// rows of pairs with the values to add. Identical readings have one such row each.
	wanted map[string][]int

	step    Step
	copies  []*column.Batch // one batch for each stored schema
	schemas map[string]int  // the index in copies, by encoded schema
}

// Build finds the readings in history and returns the step that replaces them.
func Build(ctx context.Context, view *history.View, r Request) (*Step, error) {
	b, err := newBuilder(r)
	if err != nil {
		return nil, err
	}
	if err := b.scan(ctx, view); err != nil {
		return nil, err
	}

	if len(b.wanted) > 0 {
		return nil, errcode.Errorf(errcode.Conflict, "readings of %s expired or were forgotten during the import",
			r.Stream.Name)
	}

	for _, rows := range b.copies {
		frame, err := wire.EncodeFrame(nil, rows)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrTooLarge, err)
		}
		b.step.frames = append(b.step.frames, frame)
	}
	b.step.Replaced = history.EncodeRuns(lists.Map(b.step.runs, func(r run) history.Run { return r.Run }))
	b.step.Oldest = view.FirstIndex()
	return &b.step, nil
}

func newBuilder(r Request) (b *builder, err error) {
	b = &builder{Request: r, converter: engine.New(engine.Options{}), wanted: map[string][]int{}, schemas: map[string]int{}}
	if b.pairs, err = new(wire.Readings).Frame(r.Frame, &wire.FrameBuffer{}, nil); err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "import: frame: %w", err)
	}

	if !r.Stream.Schema.SameFields(b.pairs.Schema) {
		return nil, errcode.Errorf(errcode.Conflict, "the readings do not have the columns of %s: repeat the import",
			r.Stream.Name)
	}
	if b.pairs.Len == 0 || b.pairs.Len%2 != 0 {
		return nil, errcode.Errorf(errcode.Invalid, "import: complete needs two rows for each reading")
	}

	for row := 0; row < b.pairs.Len; row += 2 {
		key := rowKey(b.pairs, row)
		b.wanted[key] = append(b.wanted[key], row+1)
	}

	times := b.pairs.Cols[r.Stream.Schema.Time].I64[:b.pairs.Len]
	b.step.Times = engine.Period{From: slices.Min(times), To: slices.Max(times) + 1}
	return b, b.converter.Execute(r.Stream.SQL)
}

// rowKey encodes the values of a row as a map key.
func rowKey(rows *column.Batch, row int) string {
	var out []byte
	for _, c := range rows.Cols {
		d := c.Datum(row)
		if math.IsNaN(d.F) {
			d.F = math.NaN() // NaNs can have different bits
		}
		out = codec.AppendValue(out, c.Type, d)
	}
	return string(out)
}

// scan copies the wanted readings from history. It stops after the block in which it finds the last one.
func (b *builder) scan(ctx context.Context, view *history.View) error {
	if err := view.Whole(); err != nil {
		return err
	}
	for _, block := range view.Blocks(history.Gap{UpTo: math.MaxUint64}) {
		if _, times := block.Times(b.Stream.Schema); !times.Overlaps(StoredTimes(b.step.Times)) {
			continue
		}

		ask := history.Ask{Streams: []string{b.Stream.Name}, After: block.After, UpTo: block.UpTo}
		err := view.Entries(ask, func(in *engine.Input) error {
			for i := range in.Batches {
				if err := b.copyWanted(in.Index, &in.Batches[i]); err != nil {
					return err
				}
			}
			return ctx.Err()
		})
		if err != nil || len(b.wanted) == 0 {
			return err
		}
	}
	return nil
}

// copyWanted copies the wanted readings of a stored batch.
func (b *builder) copyWanted(index uint64, stored *engine.StreamBatch) error {
	declared, accepted := b.converter.Accept(stored)
	for _, at := range accepted {
		row := int(at)
		if !b.step.Times.Holds(declared.Cols[declared.Schema.Time].I64[row]) {
			continue
		}
		values, found := b.take(rowKey(declared, row))
		if !found {
			continue
		}

		x := copyOf(stored.Rows, declared, row)
		if err := b.markUnarchived(x, index, stored, row, b.fill(x, values)); err != nil {
			return err
		}
		b.add(x, history.Run{Origin: stored.Origin, First: stored.First + row, Rows: 1})
	}
	return nil
}

// take removes a stored reading from wanted, and returns the row of pairs that has the values to add to it.
func (b *builder) take(key string) (values int, found bool) {
	rows, found := b.wanted[key]
	if !found {
		return 0, false
	}
	b.wanted[key] = rows[1:]
	if len(rows) == 1 {
		delete(b.wanted, key)
	}
	return rows[0], true
}

// fill sets the NULL columns of a copy from the row "values" of pairs. It returns the names of all columns in which
// that row has a value, or nil if the copy had all of them already.
func (b *builder) fill(x *reading, values int) (columns []string) {
	changed := false
	for i, c := range b.pairs.Cols {
		if c.IsNull(values) {
			continue
		}
		f := b.pairs.Schema.Fields[i]
		columns = append(columns, f.Name)
		// The row before has the reading as it is stored.
		if c.IsNull(values - 1) {
			x.set(f, c.Datum(values))
			changed = true
		}
	}

	if !changed {
		return nil
	}
	return columns
}

// add appends a finished copy to the batch of its schema, and records the position of its original.
func (b *builder) add(x *reading, position history.Run) {
	schema := string(codec.AppendSchema(nil, &x.schema))
	frame, known := b.schemas[schema]
	if !known {
		frame = len(b.copies)
		b.schemas[schema] = frame
		b.copies = append(b.copies, column.NewBatch(&x.schema, 0))
	}
	b.copies[frame].AppendRow(x.values...)

	// Extend the last run if this reading directly follows it.
	if n := len(b.step.runs); n > 0 {
		last := &b.step.runs[n-1]
		if last.frame == frame && last.Origin == position.Origin && last.First+last.Rows == position.First {
			last.Rows++
			return
		}
	}
	b.step.runs = append(b.step.runs, run{position, frame})
}

// reading is a copy under construction, in its stored fields.
type reading struct {
	schema column.Schema
	values []column.Datum
}

// copyOf copies a stored reading. The copy gets the event time that queries use for the original, which the engine may
// have corrected.
func copyOf(stored, declared *column.Batch, row int) *reading {
	s := stored.Schema
	x := &reading{schema: column.Schema{Name: s.Name, Time: s.Time, Fields: slices.Clone(s.Fields)}}
	x.values = lists.Map(stored.Cols, func(c *column.Column) column.Datum { return c.Datum(row) })

	eventTime := declared.Schema.Fields[declared.Schema.Time]
	if ddl.Ordinal(s, eventTime.Name) < 0 {
		eventTime.Name = s.Fields[s.Time].Name
	}
	x.set(eventTime, declared.Cols[declared.Schema.Time].Datum(row))
	return x
}

// set replaces the value and the type of a field, or adds the field.
func (x *reading) set(f column.Field, value column.Datum) {
	if i := ddl.Ordinal(&x.schema, f.Name); i >= 0 {
		x.schema.Fields[i].Type = f.Type
		x.values[i] = value
		return
	}
	x.schema.Fields = append(x.schema.Fields, f)
	x.values = append(x.values, value)
}

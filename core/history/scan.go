package history

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"slices"
	"strings"
	"sync"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// This file reads history for a query. It passes the readings of a block on in one of two ways. Normally they are
// merged into one batch under a common schema (see layout), which goes to Recorded.Merged in parts. If the batches as
// they arrived must be told apart, they go to useBatch one by one. A declared column is one of the stream's current
// schema, and a stored column is one of the block. The survey is in scantop.go.

const (
	// partRows is how many merged rows a query gets at once.
	partRows = 8 << 10
	// parallelRows is the number of selected rows from which the columns of a block are decoded in parallel.
	parallelRows = 64 << 10
)

// Readings implements engine.Readings. Rows come in log order however they are stored, so no answer depends on whether
// a node has compacted them.
func (v *View) Readings(r engine.Recorded, use func(*engine.StreamBatch) bool) error {
	s := &scan{view: v, Recorded: r, useBatch: use, ask: Ask{
		Streams: []string{r.Stream}, Columns: r.Columns, Also: r.Also, Origins: r.Origins,
		Time: r.Time, From: r.From, To: r.To, Backwards: r.Order.Backwards, Needed: r.Order.Needed,
	}}
	s.Stats = cmp.Or(s.Stats, &engine.ScanStats{})
	s.decode.Decoder.Also = r.Also

	s.survey()
	err := v.eachBlock(&s.ask, s.block)

	if at, truncated := v.Horizon(r.Stream, r.Time); truncated && s.ask.reaches(at) {
		s.Stats.Horizon = at
		s.Stats.Truncated = true
	}
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// scan is the state of one query as it reads the blocks of a stream.
type scan struct {
	engine.Recorded
	view *View
	ask  Ask
	// useBatch gets the batches of the blocks that cannot be passed to Merged.
	useBatch func(*engine.StreamBatch) bool

	// surveyed holds the statistics that survey has collected. It is nil if there was no survey.
	surveyed map[*blockRef]surveyed

	// forgotten holds the tombstones that apply to the current block.
	forgotten []Forgotten

	// The remaining fields are buffers that are reused from block to block.
	decode    wire.Readings
	selection selection
	readers   []columnReader
	part      part
}

// errUnmerged reports that the readings of a block must be passed to the query batch by batch.
var errUnmerged = errors.New("history: the batches cannot be merged")

// block passes the readings of one block to the query, unless the head or the survey rules the block out. Entries up to
// the index after are skipped.
func (s *scan) block(x *blockRef, after uint64) error {
	if !x.head.has(s.Stream) {
		return nil
	}
	s.Stats.Blocks++
	if !s.ask.wants(&x.head) {
		return nil
	}
	if known, found := s.surveyed[x]; found && s.excludes(known.Extremes) {
		s.Stats.Pages += known.pages
		return nil
	}
	if err := s.interrupted(); err != nil {
		return err
	}

	rows, err := s.merged(x, after)
	if errors.Is(err, errUnmerged) {
		s.Stats.BlocksRead++
		a := s.ask
		if a.Columns != nil { // the stream has to check each event time
			a.Columns = append(slices.Clip(a.Columns), s.Time)
		}
		return s.view.batches(&a, x, after, func(b *engine.StreamBatch) error {
			s.Stats.Rows += b.Rows.Len
			if !s.useBatch(b) {
				return errEnough
			}
			return nil
		})
	}
	if err != nil {
		return err
	}

	if left := survivingRows(s.forgotten, x.head.last, &engine.StreamBatch{Rows: rows}); left != nil {
		rows = rows.Pick(left)
	}
	s.Stats.Rows += rows.Len

	parts := (rows.Len + partRows - 1) / partRows
	agents := len(rows.Cols) - 1
	for i := range parts {
		if s.ask.Backwards {
			i = parts - 1 - i
		}
		p := s.part.of(rows, i*partRows, min(rows.Len, (i+1)*partRows))
		sentBy := p.Cols[agents]
		p.Cols = p.Cols[:agents]
		if !s.Merged(p, sentBy) {
			return errEnough
		}
	}
	return nil
}

func (s *scan) interrupted() error {
	if s.Interrupt == nil {
		return nil
	}
	return s.Interrupt()
}

// merged returns the readings of a block as one batch, with their agents as an additional last column. It returns
// errUnmerged if the batches must be told apart, for example because only some of them are wanted or forgotten.
func (s *scan) merged(x *blockRef, after uint64) (*column.Batch, error) {
	s.forgotten = s.view.tombstones(x)
	byBatch := slices.ContainsFunc(s.forgotten, func(f Forgotten) bool { return f.UpTo < x.head.last || f.replaces() })
	if s.Merged == nil || after >= x.head.first || byBatch {
		return nil, errUnmerged
	}
	s.ask = *s.ask.withKeys(s.forgotten)

	if x.head.contents > 0 {
		rows, err := s.columnar(x)
		if err != nil && !errors.Is(err, errUnmerged) {
			// Reading the whole block verifies it, and turns it into a hole if it is damaged.
			_, damaged := s.view.read(x)
			err = cmp.Or(damaged, err)
		}
		return rows, err
	}

	b, err := s.view.block(x, &s.ask)
	if err != nil {
		return nil, err
	}
	list, _, err := b.unite(&s.ask, &s.decode)
	if err != nil || len(list) != 1 || !s.mergeable(&list[0].layout) {
		return nil, cmp.Or(err, errUnmerged)
	}

	s.Stats.BlocksRead++
	u := list[0]
	out, columns := s.batchOf(&u.layout)
	for _, i := range columns {
		out.Cols[i] = u.agents
		if i < len(u.schema.Fields) {
			out.Cols[i] = u.column(i)
		}
	}
	return out, nil
}

// mergeable reports whether the declared stream uses the stored event times of a layout unchanged.
func (s *scan) mergeable(l *layout) bool {
	if l.irregular || s.Schema.Time < 0 {
		return false
	}
	timeField := l.schema.Fields[l.schema.Time]
	declared := ddl.Ordinal(s.Schema, timeField.Name)
	return s.storedOrdinal(l, s.Schema.Time) == l.schema.Time && (declared < 0 || declared == s.Schema.Time)
}

// storedOrdinal returns the index in l of a declared column, or -1 if l has no such column of the declared type. The
// event time may be stored under another name.
func (s *scan) storedOrdinal(l *layout, declared int) int {
	f := s.Schema.Fields[declared]
	i := ddl.Ordinal(l.schema, f.Name)
	if i < 0 && declared == s.Schema.Time {
		i = l.schema.Time
	}
	if i < 0 || !l.schema.Fields[i].Type.Equal(f.Type) {
		return -1
	}
	return i
}

// batchOf returns a batch for l whose columns are still nil, and the indexes of the columns that the query needs. The
// index after the last field stands for the agents.
func (s *scan) batchOf(l *layout) (b *column.Batch, columns []int) {
	timed := slices.ContainsFunc(s.Columns, func(name string) bool { return strings.EqualFold(name, s.Time) })
	timed = timed || slices.ContainsFunc(s.forgotten, Forgotten.ranged)
	for i, f := range l.schema.Fields {
		if s.ask.column(f) || (timed && i == l.schema.Time) {
			columns = append(columns, i)
		}
	}
	if s.Origins {
		columns = append(columns, len(l.schema.Fields))
	}
	return &column.Batch{Schema: l.schema, Cols: make([]*column.Column, len(l.schema.Fields)+1), Len: l.rows}, columns
}

// open finds the readings of the stream in a columnar block.
func (s *scan) open(x *blockRef) (t *sortedRows, data io.ReaderAt, err error) {
	body, err := s.view.body(x)
	if err != nil {
		return nil, nil, err
	}
	c, data, err := openColumnar(body, &x.head)
	if err != nil {
		return nil, nil, err
	}

	list := slices.DeleteFunc(c.sorted, func(t sortedRows) bool { return !s.ask.stream(t.schema.Name) })
	if len(list) != 1 || !s.mergeable(&list[0].layout) {
		return nil, nil, errUnmerged
	}
	return &list[0], data, nil
}

// storedRanges returns those of the query's ranges that can rule out readings of a block. Their column numbers refer to
// t.
func (s *scan) storedRanges(t *sortedRows, h *head) (ranges []batch.Range) {
	for _, r := range s.Order.Ranges {
		r.Column = s.storedOrdinal(&t.layout, r.Column)
		if r.Column >= 0 && !coversTimes(r, t, h) {
			ranges = append(ranges, r)
		}
	}
	return ranges
}

// columnar is merged for a columnar block. It reads only the pages and columns that the query needs.
func (s *scan) columnar(x *blockRef) (*column.Batch, error) {
	t, data, err := s.open(x)
	if err != nil {
		return nil, err
	}

	out, columns := s.batchOf(&t.layout)
	s.Stats.Pages += t.pages()
	if len(columns) == 0 { // the query only counts rows
		return out, nil
	}

	s.selection.top = s.storedTop(t)
	if err := s.selection.choose(data, t, s.pagesNeeded(t), s.storedRanges(t, &x.head)); err != nil {
		return nil, err
	}
	s.Stats.PagesRead += s.selection.touched
	s.Stats.BlocksRead += min(1, s.selection.touched)
	out.Len = len(s.selection.at)
	if out.Len == 0 {
		return out, nil
	}

	s.readers = slices.Grow(s.readers[:0], len(columns))[:len(columns)]
	return out, forEach(len(columns), out.Len >= parallelRows, func(i int) (err error) {
		out.Cols[columns[i]], err = s.readers[i].read(data, t, columns[i], &s.selection)
		return err
	})
}

// coversTimes reports whether a range is on the event time and rules out nothing of a block.
func coversTimes(r batch.Range, t *sortedRows, h *head) bool {
	if r.Column != t.schema.Time || len(r.Intervals) != 1 {
		return false
	}
	lo, hi := r.Hull()
	return slices.ContainsFunc(h.streams, func(s Span) bool { return s.Stream == t.schema.Name && lo <= s.Min && s.Max <= hi })
}

// pagesNeeded returns how many leading pages of t the query must read. The pages with the first and the newest reading
// of each device suffice if neither the query nor the stream's checks for rejecting a reading can tell one reading of a
// device from another.
func (s *scan) pagesNeeded(t *sortedRows) int {
	if s.Order.Ends == nil || s.forgotten != nil {
		return t.pages()
	}

	for _, declared := range s.Order.Ends.Keys {
		if i := s.storedOrdinal(&t.layout, declared); i < 0 || !slices.Contains(t.keys, t.schema.Fields[i].Name) {
			return t.pages()
		}
	}
	for _, f := range t.schema.Fields {
		if s.Also != nil && s.Also(f) && !slices.Contains(t.keys, f.Name) {
			return t.pages()
		}
	}

	return (t.ends + pageRows - 1) / pageRows
}

// forEach calls f for 0..n-1, in parallel if requested, and returns the first error. A panic in f is raised again in
// the caller's goroutine.
func forEach(n int, parallel bool, f func(i int) error) error {
	errs := make([]error, n)
	panics := make([]string, n)
	var wg sync.WaitGroup
	for i := range n {
		if !parallel {
			errs[i] = f(i)
			continue
		}
		wg.Go(func() {
			defer func() {
				if p := recover(); p != nil {
					panics[i] = fmt.Sprintf("%v\n%s", p, debug.Stack())
				}
			}()
			errs[i] = f(i)
		})
	}
	wg.Wait()

	if p := cmp.Or(panics...); p != "" {
		panic(p)
	}
	return cmp.Or(errs...)
}

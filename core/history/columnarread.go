package history

import (
	"bytes"
	"cmp"
	"io"
	"math/bits"
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
)

// This file reads columnar blocks, whose layout is in columnar.go. A page is pageRows consecutive values of one column.
// Rows are stored sorted by device, but returned in log order: an extra column holds the position of each row in that
// order. A query first chooses rows (selection.choose), and then reads each column for them (columnReader.read).

// read returns the bytes of the section, after verifying and removing its checksum.
func (s section) read(data io.ReaderAt) ([]byte, error) { return s.readInto(nil, data) }

// readInto is like read, but reuses buffer if it is large enough.
func (s section) readInto(buffer []byte, data io.ReaderAt) ([]byte, error) {
	text := slices.Grow(buffer[:0], s.size)[:s.size]
	if _, err := data.ReadAt(text, int64(s.at)); err != nil {
		return nil, err
	}
	return verifySum(text)
}

// openColumnar reads the directory of a columnar block. It also returns the reader to which the offsets of the sections
// refer.
func openColumnar(body io.ReaderAt, h *head) (c contents, data io.ReaderAt, err error) {
	text, err := section{0, min(h.contents, maxBlock)}.read(body)
	if err == nil {
		err = wire.ReadRecord(text, "history", &c)
	}
	return c, io.NewSectionReader(body, int64(h.contents), maxBlock), err
}

// columnReader reads the pages of one column. It reuses its buffers when it is opened for another column.
type columnReader struct {
	data   io.ReaderAt
	t      *sortedRows
	stored storedColumn
	codec  codec.Pages

	// offsets holds the start of each page within stored.pages, followed by the end of the last page.
	offsets []int
	// ahead is a read-ahead buffer. It holds the bytes of stored.pages from the offset aheadAt on.
	ahead   []byte
	aheadAt int

	// text is the section that was read last.
	text []byte
	// dictText is the encoded form of page.Dict. It is empty if the dictionary is not kept for the next block.
	dictText []byte
	// sizes holds the size of each page in bytes.
	sizes []int64

	// page is the page that was decoded last, picked holds the selected rows of that page, and out is the result of
	// read.
	page, picked, out column.Column
	stats             pageStats
}

// open points the reader at a column of t, and reads its dictionary and page sizes.
func (c *columnReader) open(data io.ReaderAt, t *sortedRows, col int) error {
	c.data = data
	c.t = t
	c.stored = t.columns[col]
	c.ahead = c.ahead[:0]

	r, err := c.section(c.stored.index)
	if err != nil {
		return err
	}

	if typ := t.typeOf(col); !typ.Equal(c.page.Type) {
		c.page = column.Column{Type: typ}
		c.picked = column.Column{}
		c.out = column.Column{Type: typ}
		c.dictText = c.dictText[:0]
	}
	if c.page.Type.Kind.Storage() == column.StoreDict {
		c.readDict(r)
	}

	c.offsets = append(slices.Grow(c.offsets[:0], t.pages()+1), 0)
	c.sizes = c.readPerPage(r, c.sizes)
	for i, size := range c.sizes {
		c.offsets = append(c.offsets, c.offsets[i]+int(size))
	}
	return r.End()
}

// section reads s into c.text, and returns a reader for it.
func (c *columnReader) section(s section) (r *codec.Reader, err error) {
	c.text, err = s.readInto(c.text, c.data)
	return codec.NewReader(c.text, "history"), err
}

// readPerPage reads a number for each page into a buffer.
func (c *columnReader) readPerPage(r *codec.Reader, buffer []int64) []int64 {
	values := slices.Grow(buffer[:0], c.t.pages())[:c.t.pages()]
	r.Unpack(func(b []byte) ([]byte, error) { return pack.Ints(b, values) })
	return values
}

// maxKeptDict is the size in bytes up to which a stored dictionary is compared with that of the next block.
const maxKeptDict = 1 << 20

// readDict sets c.page.Dict from the start of c.text. A fleet usually has the same strings in every block. The
// dictionary then remains the same object, so that a query need not look up its strings again.
func (c *columnReader) readDict(r *codec.Reader) {
	if len(c.dictText) > 0 && bytes.HasPrefix(c.text, c.dictText) {
		r.Take(len(c.dictText))
		return
	}

	lengths := readInts(r, readCount(r))
	all := r.String()
	values := make([]string, len(lengths))
	for i, n := range lengths {
		values[i] = all[:n]
		all = all[n:]
	}
	c.page.Dict = column.DictOf(values)

	c.dictText = c.dictText[:0]
	if size := len(c.text) - r.Left(); size <= maxKeptDict && r.Err() == nil {
		c.dictText = append(c.dictText, c.text[:size]...)
	}
}

// readAhead is how many neighbouring pages are read from the file at once.
const readAhead = 64

// decode decodes pages[0] into c.page. The other pages tell it how far to read ahead.
func (c *columnReader) decode(pages []selectedPage) error {
	p := pages[0].page
	from, to := c.offsets[p], c.offsets[p+1]
	if from < c.aheadAt || to > c.aheadAt+len(c.ahead) {
		n := 1
		for n < min(len(pages), readAhead) && pages[n].page == p+n {
			n++
		}
		size := c.offsets[p+n] - from
		c.ahead = slices.Grow(c.ahead[:0], size)[:size]
		c.aheadAt = from
		if _, err := c.data.ReadAt(c.ahead, int64(c.stored.pages.at+from)); err != nil {
			return err
		}
	}

	text, err := verifySum(c.ahead[from-c.aheadAt : to-c.aheadAt])
	if err != nil {
		return err
	}
	r := codec.NewReader(text, "history")
	c.codec.Read(r, &c.page, c.t.rowsIn(p))
	return r.End()
}

// selected decodes pages[0], and returns its selected rows.
func (c *columnReader) selected(pages []selectedPage) (*column.Column, error) {
	if err := c.decode(pages); err != nil || pages[0].rows == nil {
		return &c.page, err
	}
	c.page.Gather(&c.picked, pages[0].rows)
	return &c.picked, nil
}

// read returns the selected rows of a column in log order. The result is valid until the next call.
func (c *columnReader) read(data io.ReaderAt, t *sortedRows, col int, s *selection) (*column.Column, error) {
	if err := c.open(data, t, col); err != nil {
		return nil, err
	}

	c.out.Dict = c.page.Dict
	c.out.Resize(len(s.at))
	at := s.at
	for i := range s.pages {
		values, err := c.selected(s.pages[i:])
		if err != nil {
			return nil, err
		}
		scatter(&c.out, values, at[:values.Len()])
		at = at[values.Len():]
	}
	return &c.out, nil
}

// detach returns the result of read, which the next call then does not overwrite.
func (c *columnReader) detach() *column.Column {
	out := c.out
	c.out = column.Column{Type: out.Type}
	return &out
}

// pageStats holds the statistics of a column, with one row per page.
type pageStats struct {
	least, most column.Column
	nulls       []int64 // nonzero if the page has NULLs
}

func (s *pageStats) of(page int) batch.Extremes {
	return batch.Extremes{Min: s.least.Datum(page), Max: s.most.Datum(page), Nulls: s.nulls[page] != 0}
}

// readStats fills c.stats.
func (c *columnReader) readStats() error {
	r, err := c.section(c.stored.stats)
	if err != nil {
		return err
	}

	for _, values := range []*column.Column{&c.stats.least, &c.stats.most} {
		values.Type = c.page.Type
		values.Dict = c.page.Dict
		c.codec.Read(r, values, c.t.pages())
	}
	c.stats.nulls = c.readPerPage(r, c.stats.nulls)
	return r.End()
}

// prune removes the pages whose statistics show that none of their rows is within the bounds.
func (c *columnReader) prune(pages []selectedPage, b *batch.Bounds) ([]selectedPage, error) {
	if err := c.readStats(); err != nil {
		return nil, err
	}
	lo, hi := &c.stats.least, &c.stats.most
	return slices.DeleteFunc(pages, func(p selectedPage) bool {
		someValue := !lo.IsNull(p.page) && b.Overlaps(lo.Datum(p.page), hi.Datum(p.page))
		return !someValue && !(b.Nulls && c.stats.nulls[p.page] != 0)
	}), nil
}

// narrow decodes the pages and deselects the rows that are out of bounds. It removes the pages that have no row left.
func (c *columnReader) narrow(pages []selectedPage, b *batch.Bounds) ([]selectedPage, error) {
	left := pages[:0]
	var rows []int32
	for i, p := range pages {
		if err := c.decode(pages[i:]); err != nil {
			return nil, err
		}

		rows = append(rows[:0], p.rows...)
		if p.rows == nil {
			rows = batch.AppendOrdinals(rows, c.page.Len())
		}
		rows = b.Select(&c.page, rows)
		if len(rows) < c.page.Len() {
			p.rows = append(p.rows[:0], rows...)
		}
		if len(rows) > 0 {
			left = append(left, p)
		}
	}
	return left, nil
}

// selection is the subset of a sortedRows that a query reads. It is reused from block to block.
type selection struct {
	pages []selectedPage
	// at holds, for each selected row in stored order, its index in the result, which is in log order.
	at []int32
	// touched counts the pages that their statistics did not rule out.
	touched int

	// If top is not nil, it also rules out pages. Its column numbers refer to the stored columns.
	top *batch.Top

	filters   []columnReader // one per range
	keys      []columnReader // one per column of top, opened on demand
	positions columnReader

	// These are the buffers of rank. present is a bitmap of the selected positions, and before holds, for each word of
	// the bitmap, the number of bits that are set in earlier words.
	present []uint64
	before  []int32
}

type selectedPage struct {
	page int
	rows []int32 // nil selects all rows
}

// choose selects the rows that can be within all ranges, from the given number of leading pages. The column numbers of
// the ranges refer to t.
func (s *selection) choose(data io.ReaderAt, t *sortedRows, pages int, ranges []batch.Range) (err error) {
	s.pages = slices.Grow(s.pages[:0], pages)
	s.at = s.at[:0]
	s.touched = 0
	for p := range pages {
		s.pages = append(s.pages, selectedPage{page: p})
	}

	// Rule out whole pages by their statistics first, because that decodes no page.
	s.filters = slices.Grow(s.filters[:0], len(ranges))[:len(ranges)]
	for i, r := range ranges {
		if err := s.filters[i].open(data, t, r.Column); err != nil {
			return err
		}
		// prune and narrow return no pages on an error, so one test covers both a failure and an empty selection.
		if s.pages, err = s.filters[i].prune(s.pages, r.Bounds); len(s.pages) == 0 {
			return err
		}
	}
	if err := s.pruneByTop(data, t); err != nil || len(s.pages) == 0 {
		return err
	}

	s.touched = len(s.pages)
	for i, r := range ranges {
		if s.pages, err = s.filters[i].narrow(s.pages, r.Bounds); len(s.pages) == 0 {
			return err
		}
	}

	// Find the place of each selected row in the result.
	if err := s.positions.open(data, t, t.positions()); err != nil {
		return err
	}
	s.at = slices.Grow(s.at, s.rows())
	for i := range s.pages {
		values, err := s.positions.selected(s.pages[i:])
		if err != nil {
			return err
		}
		at := s.at
		for _, position := range values.I64 {
			at = append(at, int32(position))
		}
		s.at = at
	}
	// If all rows are selected, their positions already are the indexes in the result.
	if len(s.at) < t.rows {
		s.rank(t.rows)
	}
	return nil
}

// rows returns an upper bound of the number of selected rows. It counts the last page as full, although it may be
// shorter.
func (s *selection) rows() (n int) {
	for _, p := range s.pages {
		n += cmp.Or(len(p.rows), pageRows)
	}
	return n
}

// pruneByTop removes the pages that cannot have any of the first rows of the sort order s.top.
func (s *selection) pruneByTop(data io.ReaderAt, t *sortedRows) (err error) {
	if s.top == nil {
		return nil
	}

	// Most queries never need the statistics of their later keys.
	s.keys = slices.Grow(s.keys[:0], len(s.top.Columns))
	extremes := func(col, page int) batch.Extremes {
		key := slices.Index(s.top.Columns, col)
		for err == nil && len(s.keys) <= key {
			next := len(s.keys)
			s.keys = s.keys[:next+1]
			if err = s.keys[next].open(data, t, s.top.Columns[next]); err == nil {
				err = s.keys[next].readStats()
			}
		}
		if err != nil {
			return batch.Extremes{Min: column.NullDatum, Max: column.NullDatum}
		}
		return s.keys[key].stats.of(page)
	}

	s.pages = slices.DeleteFunc(s.pages, func(p selectedPage) bool { return s.top.Excludes(p.page, extremes) })
	return err
}

// rank replaces each position in s.at by the number of selected positions that are smaller. For example, 7, 2, 40
// becomes 1, 0, 2. All positions must be less than rows.
func (s *selection) rank(rows int) {
	s.present = append(s.present[:0], make([]uint64, rows/64+1)...)
	s.before = s.before[:0]
	for _, at := range s.at {
		s.present[at>>6] |= 1 << (at & 63)
	}

	s.before = slices.Grow(s.before, len(s.present))
	n := 0
	for _, word := range s.present {
		s.before = append(s.before, int32(n))
		n += bits.OnesCount64(word)
	}

	// The rank is the number of bits in earlier words, plus that of the lower bits in the position's own word.
	for i, at := range s.at {
		s.at[i] = s.before[at>>6] + int32(bits.OnesCount64(s.present[at>>6]&(1<<(at&63)-1)))
	}
}

// expand turns a columnar block back into batches. It reads only the streams and columns that a asks for.
func expand(body io.ReaderAt, h *head, a *Ask) (*block, error) {
	c, data, err := openColumnar(body, h)
	if err != nil {
		return nil, err
	}
	text, err := c.marks.read(data)
	if err != nil {
		return nil, err
	}
	b, err := a.decodeBlock(text)
	if err != nil {
		return nil, err
	}
	b.applyHead(h)

	// Each shape becomes a group.
	for _, s := range c.shapes {
		b.groups = append(b.groups, &group{rows: &column.Batch{Schema: s.schema, Cols: make([]*column.Column, len(s.schema.Fields))}})
	}
	for _, m := range b.batches {
		b.groups[m.group].rows.Len += int(m.size)
	}

	wanted := make([]bool, len(c.sorted))
	for g, isWanted := range b.wantedGroups(a) {
		if isWanted {
			wanted[c.shapes[g].sorted] = true
		}
	}
	for i := range c.sorted {
		if !wanted[i] {
			continue
		}
		if err := c.fillGroups(b, i, data, a); err != nil {
			return nil, err
		}
	}
	return b, nil
}

// fillGroups reads the event time and the columns that a asks for of one union, into the groups of b that belong to it.
func (c *contents) fillGroups(b *block, union int, data io.ReaderAt, a *Ask) error {
	t := &c.sorted[union]
	var all selection
	if err := all.choose(data, t, t.pages(), nil); err != nil {
		return err
	}

	// members lists the positions of each group's rows within the union, which is in log order. A group that has all
	// rows needs no list.
	members := make([][]int32, len(c.shapes))
	next := int32(0)
	for _, m := range b.batches {
		rows := b.groups[m.group].rows.Len
		if c.shapes[m.group].sorted != union || rows == t.rows {
			continue
		}
		members[m.group] = slices.Grow(members[m.group], rows-len(members[m.group]))
		for range m.size {
			members[m.group] = append(members[m.group], next)
			next++
		}
	}

	var reader columnReader
	for i, f := range t.schema.Fields {
		if i != t.schema.Time && !a.column(f) {
			continue
		}
		values, err := reader.read(data, t, i, &all)
		if err != nil {
			return err
		}

		for g, s := range c.shapes {
			at := s.schema.Ordinal(f.Name)
			if s.sorted != union || at < 0 {
				continue
			}
			rows := b.groups[g].rows
			if rows.Len == t.rows {
				rows.Cols[at] = reader.detach()
			} else {
				rows.Cols[at] = &column.Column{}
				values.Gather(rows.Cols[at], members[g])
			}
		}
	}
	return nil
}

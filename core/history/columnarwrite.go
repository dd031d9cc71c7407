package history

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine/agg"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/internal/lists"
)

// This file writes columnar blocks, whose layout is in columnar.go. The readings of a stream are first combined under
// one schema, which is called a union (see union.go). Each union is then sorted by device and time, and written column
// by column.

// columnar encodes a block in the columnar format. The block must have no frames. keys returns the columns that
// identify a device of a stream. expectedBytes is the initial capacity for the result.
func (b *block) columnar(keys func(stream string) []string, expectedBytes int) (encoded, error) {
	list, groups, err := b.unite(&Ask{Origins: true}, nil)
	if err != nil {
		return encoded{}, err
	}

	// The first section is the block without its rows. Its batches refer to shapes instead of groups.
	marks := *b
	marks.groups = nil
	shapes, shapeOf := shapesOf(groups, list)
	marks.batches = slices.Clone(b.batches)
	for i := range marks.batches {
		marks.batches[i].group = shapeOf[marks.batches[i].group]
	}
	e, err := marks.encoded()
	if err != nil {
		return e, err
	}

	w := &columnWriter{out: slices.Grow(e.body, expectedBytes)}
	c := contents{marks: w.end(0), shapes: shapes}
	for _, u := range list {
		from := len(w.out)
		t, err := w.union(u, keys(u.schema.Name))
		if err != nil {
			return e, err
		}
		c.sorted = append(c.sorted, t)
		e.head.addStreamBytes(u.schema.Name, len(w.out)-from)
	}

	directory := appendSum(wire.AppendRecord(nil, &c), 0)
	e.head.contents = len(directory)
	e.body = slices.Insert(w.out, 0, directory...)
	return e, nil
}

// shapesOf returns one shape for all groups of a union that have equal schemas, and the index of each group's shape.
func shapesOf(groups []*source, list unions) (shapes []shape, numbers []int32) {
	type key struct {
		schema string
		union  *union
	}

	known := map[key]int32{}
	for _, src := range groups {
		k := key{string(codec.AppendSchema(nil, src.rows.Schema)), src.union}
		if _, found := known[k]; !found {
			known[k] = int32(len(shapes))
			shapes = append(shapes, shape{src.rows.Schema, slices.Index(list, src.union)})
		}
		numbers = append(numbers, known[k])
	}
	return shapes, numbers
}

// columnWriter appends the sections of a columnar block to out.
type columnWriter struct {
	out   []byte
	pages codec.Pages
}

// end appends the checksum of the section that begins at the offset from, and returns the section.
func (w *columnWriter) end(from int) section {
	w.out = appendSum(w.out, from)
	return section{from, len(w.out) - from}
}

// union writes the columns of u in sorted order. It reads each column back and compares it, because the original is
// deleted afterwards.
func (w *columnWriter) union(u *union, keys []string) (sortedRows, error) {
	t := sortedRows{layout: u.layout, columns: make([]storedColumn, len(u.schema.Fields)+2)}
	order := t.sort(u, keys)

	// The positions come first, because reading any other column back into log order needs them.
	positions := column.New(t.typeOf(t.positions()), u.rows)
	for i := range u.rows {
		positions.AppendI64(int64(i))
	}
	t.columns[t.positions()] = w.column(positions, order)
	var all selection
	if err := all.choose(bytes.NewReader(w.out), &t, t.pages(), nil); err != nil {
		return t, err
	}

	var back columnReader
	for i := range t.positions() {
		c := u.agents
		if i < t.agents() {
			c = u.column(i)
		}
		t.columns[i] = w.column(c, order)
		got, err := back.read(bytes.NewReader(w.out), &t, i, &all)
		if err != nil || !identical(c, got) {
			return t, cmp.Or(err, fmt.Errorf("column %d of %s does not read back as it was written", i, u.schema.Name))
		}
	}
	return t, nil
}

// identical reports whether two columns have the same values, bit for bit.
func identical(a, b *column.Column) bool {
	if a.Dict != nil {
		return identicalStrings(a, b)
	}

	same := a.Len() == b.Len()
	floats := a.Type.Kind.Storage() == column.StoreF64
	for i := 0; same && i < a.Len(); i++ {
		switch {
		case a.IsNull(i) || b.IsNull(i):
			same = a.IsNull(i) == b.IsNull(i)
		case floats:
			same = math.Float64bits(a.F64[i]) == math.Float64bits(b.F64[i])
		default:
			same = a.Compare(i, b, i) == 0
		}
	}
	return same
}

// identicalStrings is identical for string columns. It remembers which codes match, so that it need not compare their
// strings again.
func identicalStrings(a, b *column.Column) bool {
	if a.Len() != b.Len() {
		return false
	}

	// For each code of a, matches holds 1 plus the code of b that has the same string, or 0 if none was found yet.
	matches := make([]uint32, a.Dict.Len())
	for i, code := range a.Codes {
		if a.IsNull(i) != b.IsNull(i) {
			return false
		}
		if a.IsNull(i) || matches[code] == b.Codes[i]+1 {
			continue
		}
		if a.Str(i) != b.Str(i) {
			return false
		}
		matches[code] = b.Codes[i] + 1
	}
	return true
}

// minDeviceRows is how many readings each value of a column must have on average for the column to count as a device
// key.
const minDeviceRows = 16

// guessKey picks the most selective string column, for a stream that declares no key.
func (u *union) guessKey() (key []string) {
	most := 0
	u.built = map[int]*column.Column{}
	for i, f := range u.schema.Fields {
		if f.Type.Kind != column.String {
			continue
		}
		u.built[i] = u.column(i)
		if n := u.built[i].Dict.Len(); n > most && n*minDeviceRows <= u.rows {
			key = []string{f.Name}
			most = n
		}
	}
	return key
}

// sort returns the row numbers of a union in the order in which they are stored. It also sets t.keys and t.ends.
func (t *sortedRows) sort(u *union, keys []string) []int32 {
	if u.schema.Time < 0 {
		return batch.Ordinals(u.rows)
	}

	if len(keys) == 0 {
		keys = u.guessKey()
	}
	var cols []*column.Column
	for _, name := range keys {
		if i := ddl.Ordinal(u.schema, name); i >= 0 {
			t.keys, cols = append(t.keys, u.schema.Fields[i].Name), append(cols, u.column(i))
		}
	}
	cols = append(cols, u.agents)

	// Group the rows by device, and sort the devices by their key.
	table := agg.NewGroupTable(lists.Map(cols, func(c *column.Column) column.Type { return c.Type }))
	ids := table.Groups(cols, nil, nil)
	devices := make([][]int32, table.Len())
	for row, id := range ids {
		devices[id] = append(devices[id], int32(row))
	}
	ascending := make([]plan.SortKey, len(cols))
	slices.SortFunc(devices, func(a, b []int32) int { return batch.Compare(ascending, cols, int(a[0]), int(b[0])) })

	// Sort the rows of each device by time. Its first row in log order and its newest row go to the front.
	times := u.column(u.schema.Time).I64
	order := make([]int32, 0, u.rows)
	for i, rows := range devices {
		first := rows[0]
		slices.SortFunc(rows, func(a, b int32) int { return cmp.Or(cmp.Compare(times[a], times[b]), int(a-b)) })
		newest := rows[len(rows)-1]
		order = append(order, first)
		if newest != first {
			order = append(order, newest)
		}
		devices[i] = slices.DeleteFunc(rows, func(r int32) bool { return r == first || r == newest })
	}
	t.ends = len(order)

	for _, rows := range devices {
		order = append(order, rows...)
	}
	return order
}

// column writes the three sections of a column, with its rows in the given order.
func (w *columnWriter) column(c *column.Column, order []int32) (out storedColumn) {
	// Renumber the dictionary of a string column so that its codes compress well.
	extremesOf := (*column.Column).Extremes
	switch {
	case c.Dict == nil:
	case (c.Len()-c.Dict.Len())*rowsPerRepeat >= c.Len(): // the strings repeat, see rowsPerRepeat
		c = withSortedDict(c)
		extremesOf = extremeCodes
	default:
		c = withCodesInOrder(c, order)
	}

	var page column.Column
	var sizes, nulls []int64
	var least, most []int32 // for each page, the rows of c with its extremes, or -1 if it has only NULLs
	from := len(w.out)
	for rows := range slices.Chunk(order, pageRows) {
		at := len(w.out)
		c.Gather(&page, rows)
		w.out = w.pages.Append(w.out, &page)
		lo, hi := extremesOf(&page)
		sizes, nulls = append(sizes, int64(w.end(at).size)), append(nulls, column.Bool(page.HasNulls()).I)
		least = append(least, rowAt(rows, lo))
		most = append(most, rowAt(rows, hi))
	}
	out.pages = section{from, len(w.out) - from}

	// The index section has the dictionary and the page sizes.
	from = len(w.out)
	if c.Dict != nil {
		w.out = binary.AppendUvarint(w.out, uint64(c.Dict.Len()))
		w.out = appendInts(w.out, c.Dict.Values, func(_ int, s *string) int64 { return int64(len(*s)) })
		w.out = appendJoined(w.out, c.Dict.Values)
	}
	w.out = pack.AppendInts(w.out, sizes)
	out.index = w.end(from)

	// The statistics section has the minimums, the maximums and the NULL flags.
	from = len(w.out)
	for _, rows := range [][]int32{least, most} {
		c.Gather(&page, rows)
		w.out = w.pages.Append(w.out, &page)
	}
	w.out = pack.AppendInts(w.out, nulls)
	out.stats = w.end(from)
	return out
}

// appendJoined appends the concatenation of values as codec.AppendString does.
func appendJoined(dst []byte, values []string) []byte {
	size := 0
	for _, v := range values {
		size += len(v)
	}
	dst = slices.Grow(binary.AppendUvarint(dst, uint64(size)), size)
	for _, v := range values {
		dst = append(dst, v...)
	}
	return dst
}

// A column's strings count as repeating if at least one in rowsPerRepeat rows repeats the string of another row.
const rowsPerRepeat = 4

// withSortedDict returns a copy of c whose dictionary is sorted. Similar strings, such as the stops of a route, thereby
// get neighbouring codes, which compress well.
func withSortedDict(c *column.Column) *column.Column {
	out := c.Clone()
	values := c.Dict.Values
	sorted := batch.Ordinals(len(values))
	slices.SortFunc(sorted, func(a, b int32) int { return strings.Compare(values[a], values[b]) })

	codes := make([]uint32, len(values))
	for code, old := range sorted {
		codes[old] = uint32(code)
	}
	for i, old := range c.Codes {
		out.Codes[i] = codes[old]
	}
	out.Dict = column.DictOf(lists.Map(sorted, func(old int32) string { return values[old] }))
	return out
}

// withCodesInOrder returns a copy of c whose strings are numbered as they first occur in the stored order. If the
// strings rarely repeat, this compresses better than sorting them, and costs less. Code 0 remains the code of NULLs.
func withCodesInOrder(c *column.Column, order []int32) *column.Column {
	out := c.Clone()
	codes := make([]uint32, c.Dict.Len())
	values := append(make([]string, 0, len(codes)), c.Dict.Values[0])
	for _, row := range order {
		old := c.Codes[row]
		if old != 0 && codes[old] == 0 {
			codes[old] = uint32(len(values))
			values = append(values, c.Dict.Values[old])
		}
		out.Codes[row] = codes[old]
	}
	out.Dict = column.DictOf(values)
	return out
}

// extremeCodes is Column.Extremes for a page whose dictionary is sorted. It does not look at the strings.
func extremeCodes(page *column.Column) (least, most int) {
	least = -1
	most = -1
	for i, code := range page.Codes {
		switch {
		case page.IsNull(i):
		case least < 0:
			least = i
			most = i
		case code > page.Codes[most]:
			most = i
		case code < page.Codes[least]:
			least = i
		}
	}
	return least, most
}

// rowAt translates an index within a page to a row of the column. It keeps -1, which stands for no row.
func rowAt(rows []int32, i int) int32 {
	if i < 0 {
		return -1
	}
	return rows[i]
}

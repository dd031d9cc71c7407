package history

import (
	"math/bits"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

// layout is a common schema for readings of a stream that arrived with different fields. A missing field is NULL.
type layout struct {
	schema *column.Schema
	rows   int
	// irregular is set if a reading has no event time, or one that the engine replaces. Queries then read batch by
	// batch.
	irregular bool
}

// union combines the readings of a block that fit one layout, in log order. It copies no values until column is called.
type union struct {
	layout
	// narrowest is the smallest number of fields among the sources.
	narrowest int
	sources   []*source
	// agents holds the sender of each row. It is filled only if origins were asked for.
	agents *column.Column

	// built caches the columns that guessKey has assembled, by field index.
	built map[int]*column.Column
}

// source is a group or a frame that contributes rows to a union.
type source struct {
	rows  *column.Batch
	at    []int32 // for each row, its position in the union
	union *union
}

// spareFields limits the NULLs of a union: it has at most twice the fields of its narrowest reading, plus spareFields.
const spareFields = 32

func timeName(s *column.Schema) string {
	if s.Time < 0 {
		return ""
	}
	return s.Fields[s.Time].Name
}

// admit extends the union's schema by the fields of s, and reports whether it could. It refuses another stream or time
// column, a field that the union has with another type or spelling, and a result that would be too sparse.
func (u *union) admit(s *column.Schema) bool {
	if s == u.sources[len(u.sources)-1].rows.Schema {
		return true
	}
	if s.Name != u.schema.Name || timeName(s) != timeName(u.schema) {
		return false
	}

	fields := slices.Clip(u.schema.Fields)
	for _, f := range s.Fields {
		if slices.ContainsFunc(fields, func(x column.Field) bool {
			return strings.EqualFold(x.Name, f.Name) && (x.Name != f.Name || !x.Type.Equal(f.Type))
		}) {
			return false
		}
		if u.schema.Ordinal(f.Name) < 0 {
			fields = append(fields, f)
		}
	}

	narrowest := min(u.narrowest, len(s.Fields))
	if len(fields) > 2*narrowest+spareFields {
		return false
	}

	u.schema.Fields = fields
	u.narrowest = narrowest
	return true
}

type unions []*union

// add makes rows a source of the first union that admits their schema, or of a new union. The rows get their positions
// from place.
func (list *unions) add(rows *column.Batch) *source {
	i := slices.IndexFunc(*list, func(u *union) bool { return u.admit(rows.Schema) })
	if i < 0 {
		s := *rows.Schema
		i = len(*list)
		*list = append(*list, &union{schema: &s, narrowest: len(s.Fields),
			agents: column.New(column.Of(column.String), 0)})
	}

	u := (*list)[i]
	src := &source{rows: rows, at: make([]int32, 0, rows.Len), union: u}
	u.sources = append(u.sources, src)
	u.irregular = u.irregular || rows.Schema.Time < 0 || rows.Cols[rows.Schema.Time].HasNulls()
	return src
}

// place appends the source's next n rows, which belong to the batch m, to the union.
func (src *source) place(m *batchMark, n int) {
	u := src.union
	if m.received != 0 && !u.irregular {
		newest := slices.Max(src.rows.Cols[src.rows.Schema.Time].I64[len(src.at):][:n])
		u.irregular = newest > column.FloorMicros(m.received)+engine.ClockTolerance
	}
	for i := range n {
		src.at = append(src.at, int32(u.rows+i))
	}
	u.rows += n
}

// unite decodes the streams and columns that a asks for, and combines them into unions. It also returns the source of
// each group, which is nil if the group's stream is not wanted.
func (b *block) unite(a *Ask, d *wire.Readings) (list unions, groups []*source, err error) {
	groups = make([]*source, len(b.groups))
	for i, g := range b.groups {
		if !a.stream(g.stream()) {
			continue
		}
		if err := g.load(d, a.Columns); err != nil {
			return nil, nil, err
		}
		groups[i] = list.add(g.rows)
	}

	// Place the batches in log order. Each frame becomes a source when it is reached.
	frames := b.frames
	for i := range b.batches {
		m := &b.batches[i]
		var src *source
		n := int(m.size)
		if m.group >= 0 {
			src = groups[m.group]
		} else {
			frame := frames[:n]
			frames = frames[n:]
			if info, err := wire.Info(frame); err == nil && !a.stream(info.Stream) {
				continue
			}
			rows, err := d.Frame(frame, &wire.FrameBuffer{}, a.Columns)
			if err != nil {
				return nil, nil, err
			}
			src = list.add(rows)
			n = rows.Len
		}
		if src == nil {
			continue
		}

		src.place(m, n)
		if a.Origins {
			src.union.sentBy(b.agent(m), n)
		}
	}
	return list, groups, nil
}

func (b *block) agent(m *batchMark) string {
	if m.origin < 0 {
		return ""
	}
	return b.origins[m.origin].Agent
}

// sentBy records the agent of the rows that were placed last.
func (u *union) sentBy(agent string, rows int) {
	code := u.agents.Dict.Code(agent)
	for range rows {
		u.agents.Codes = append(u.agents.Codes, code)
	}
	u.agents.SetLen(u.rows)
}

// column assembles one field from all sources. The dictionary of a string column has only the values that occur.
func (u *union) column(field int) *column.Column {
	if c := u.built[field]; c != nil {
		return c
	}

	f := u.schema.Fields[field]
	out := column.New(f.Type, u.rows)
	out.Resize(u.rows)
	if out.Dict != nil {
		out.Dict = column.NewDictSize(u.mostValues(f.Name))
		out.Dict.Code("") // reserves code 0 for NULLs
	}

	// recoded maps the codes of each source dictionary to those of out. 0 means that the code is not looked up yet.
	recoded := map[*column.Dict][]uint32{}
	for _, src := range u.sources {
		i := src.rows.Schema.Ordinal(f.Name)
		if i < 0 {
			for _, at := range src.at {
				out.SetNull(int(at))
			}
			continue
		}

		c := src.rows.Cols[i]
		scatter(out, c, src.at)
		if out.Dict == nil {
			continue
		}

		if recoded[c.Dict] == nil {
			recoded[c.Dict] = make([]uint32, c.Dict.Len())
		}
		codes := recoded[c.Dict]
		nulls := c.HasNulls()
		for row, at := range src.at {
			if nulls && c.IsNull(row) {
				out.Codes[at] = 0
				continue
			}
			if codes[c.Codes[row]] == 0 {
				codes[c.Codes[row]] = out.Dict.Borrow(c.Str(row))
			}
			out.Codes[at] = codes[c.Codes[row]]
		}
	}
	return out
}

// mostValues is an upper bound of the distinct values of a string field.
func (u *union) mostValues(name string) (n int) {
	var previous *column.Dict
	for _, src := range u.sources {
		if i := src.rows.Schema.Ordinal(name); i >= 0 && src.rows.Cols[i].Dict != previous {
			previous = src.rows.Cols[i].Dict
			n += previous.Len()
		}
	}
	return min(n, u.rows)
}

// scatter writes row i of src to row at[i] of dst. For strings it copies the dictionary codes without translating them.
func scatter(dst, src *column.Column, at []int32) {
	switch src.Type.Kind.Storage() {
	case column.StoreI64:
		scatterValues(dst.I64, src.I64, at)
	case column.StoreF64:
		scatterValues(dst.F64, src.F64, at)
	case column.StoreDict:
		scatterValues(dst.Codes, src.Codes, at)
	case column.StoreDec:
		scatterValues(dst.Dec, src.Dec, at)
	case column.StoreAny:
		scatterValues(dst.Any, src.Any, at)
	}

	scatterNulls(dst, src, at)
}

// scatterNulls marks row at[i] of dst NULL for each row i at which src is NULL. Its cost depends on their number, and not
// on that of the rows.
func scatterNulls(dst, src *column.Column, at []int32) {
	if src.Type.Kind == column.Void || !hasNulls(src, 0, len(at)) {
		return
	}
	if missing := (dst.Len()+63)/64 - len(dst.Nulls); missing > 0 {
		dst.Nulls = append(dst.Nulls, make([]uint64, missing)...)
	}

	nulls := dst.Nulls
	for w, word := range src.Nulls {
		for ; word != 0; word &= word - 1 {
			row := w*64 + bits.TrailingZeros64(word)
			if row >= len(at) {
				return
			}
			nulls[at[row]>>6] |= 1 << (at[row] & 63)
		}
	}
}

func scatterValues[T any](dst, src []T, at []int32) {
	for i, v := range src[:len(at)] {
		dst[at[i]] = v
	}
}

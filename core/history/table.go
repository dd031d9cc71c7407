package history

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/core/history/packed"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/static/keyed"
)

// tableMark is a version of a static table, which applies from the entry index on. Its rows are in one of three places:
// the field rows, the function Version.Rows, or the field pieces, which holds them compressed. versions.go explains
// replacements, changes and checkpoints.
type tableMark struct {
	index uint64
	name  string
	rows  *column.Batch

	// pieces holds the rows of a mark that was decoded, and schema is their schema.
	schema *column.Schema
	pieces [][]byte

	// Version is set for a table that changes by rows, from feature.RowChanges on. Its Rows, if set, takes the place of
	// rows.
	keyed.Version
}

// These are the stored kinds of version of a table that changes by rows. Append new kinds, and never renumber.
const (
	markWhole = iota
	markChange
	markCheckpoint
)

// isReplacement reports whether the mark replaces all rows, independently of the previous version.
func (t *tableMark) isReplacement() bool { return !t.IsChange && !t.Checkpoint }

// pieceRows is the number of rows that are compressed together. It limits the memory that writing a large table takes.
const pieceRows = 16 << 10

func (t *tableMark) encode(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, t.index)
	if t.Key != nil {
		// An empty name announces the fields of Version. No table has that name.
		dst = codec.Appended(codec.AppendString(dst, ""), t.keyedFields)
	}
	dst = codec.AppendString(dst, t.name)

	rows := t.inMemory()
	if rows == nil {
		dst = binary.AppendUvarint(codec.AppendSchema(dst, t.schema), uint64(len(t.pieces)))
		for _, p := range t.pieces {
			dst = codec.AppendBytes(dst, p)
		}
		return dst
	}

	dst = binary.AppendUvarint(codec.AppendSchema(dst, rows.Schema), uint64((rows.Len+pieceRows-1)/pieceRows))
	var e codec.RowEncoder
	var text []byte
	for from := 0; from < rows.Len; from += pieceRows {
		text = e.AppendRows(text[:0], rows.Slice(from, min(from+pieceRows, rows.Len)))
		dst = codec.AppendBytes(dst, packed.Pack(text))
	}
	return dst
}

// keyedFields encodes or decodes the fields of t.Version.
func (t *tableMark) keyedFields(f *codec.Fields) {
	kind := markWhole
	if t.IsChange {
		kind = markChange
	} else if t.Checkpoint {
		kind = markCheckpoint
	}
	f.Pass(&kind, &t.Key, &t.Previous, &t.Removed)
	if f.R != nil {
		t.IsChange = kind == markChange
		t.Checkpoint = kind == markCheckpoint
	}
}

// inMemory returns the rows, or nil if they are in pieces.
func (t *tableMark) inMemory() *column.Batch {
	if t.Rows == nil {
		return t.rows
	}
	rows, _ := t.Rows() // the engine's implementation cannot fail
	return rows
}

func readTable(r *codec.Reader) tableMark {
	t := tableMark{index: r.Uvarint(), name: r.String()}
	if t.name == "" {
		t.keyedFields(&codec.Fields{R: r})
		t.name = r.String()
	}
	t.schema = r.Schema()
	for range r.Count() {
		t.pieces = append(t.pieces, r.Bytes())
	}
	return t
}

// read returns the rows, and decompresses them if necessary.
func (t *tableMark) read() (*column.Batch, error) {
	if rows := t.inMemory(); rows != nil {
		return rows, nil
	}

	all := column.NewBatch(t.schema, 0)
	for _, p := range t.pieces {
		text, err := packed.Text(p)
		if err != nil {
			return nil, err
		}
		r := codec.NewReader(text, "history")
		rows := r.Rows(t.schema)
		if err := r.End(); err != nil {
			return nil, err
		}
		all.Extend(rows)
	}
	return all, nil
}

// packed returns a compressed copy of the mark that shares no memory with a block.
func (t *tableMark) packed() tableMark { return readTable(codec.NewReader(t.encode(nil), "history")) }

// tablesOf returns the versions of static tables in a block.
func (v *View) tablesOf(x *blockRef) ([]tableMark, error) {
	if x.head.tables == 0 {
		return nil, nil
	}
	b, err := v.block(x, &Ask{Streams: []string{}, noFrontiers: true})
	if err != nil {
		return nil, err
	}
	return b.tables, nil
}

// absentTables returns the versions of static tables that absent entries set, in log order.
func (v *View) absentTables() (out []tableMark) {
	for _, a := range v.absent {
		out = append(out, a.tables...)
	}
	return out
}

// tablesAt calls use with the last replacement of each static table up to the entry after. For a table that had none by
// then, it uses the first later one.
func (v *View) tablesAt(after uint64, use func(name string, rows *column.Batch)) error {
	if len(v.holes) > 0 && v.holes[0].After < after {
		return v.holes[0].err()
	}

	known := map[string]tableMark{}
	note := func(list []tableMark) {
		for _, t := range list {
			name := strings.ToLower(t.name)
			old, some := known[name]
			newer := old.index < t.index && t.index <= after
			earlier := t.index < old.index && after < old.index
			if t.isReplacement() && (!some || newer || earlier) {
				known[name] = t
			}
		}
	}

	note(v.absentTables())
	for x := range v.blocks() {
		if x.head.replacements() == 0 {
			continue
		}
		list, err := v.tablesOf(x)
		if err != nil {
			return err
		}
		note(list)
	}

	_, err := passTables(slices.Collect(maps.Values(known)), Gap{0, math.MaxUint64}, use) // unordered: one each
	return err
}

// passTables consumes the marks of list up to g.UpTo, and returns the rest. It calls use, unless that is nil, with the
// replacements among them that lie in g.
func passTables(list []tableMark, g Gap, use func(string, *column.Batch)) ([]tableMark, error) {
	for ; len(list) > 0 && list[0].index <= g.UpTo; list = list[1:] {
		if t := &list[0]; use != nil && t.index > g.After && t.isReplacement() {
			rows, err := t.read()
			if err != nil {
				return nil, err
			}
			use(t.name, rows)
		}
	}
	return list, nil
}

// RecoverTable offers the store the current version of a static table, which the entry index set. The store keeps the
// version if that entry is absent and no absence has this or a later version of the table.
func (s *Store) RecoverTable(index uint64, name string, rows *column.Batch) {
	v := s.View()
	known := func(t tableMark) bool { return t.index >= index && strings.EqualFold(t.name, name) }
	if !v.absent.holds(index) || slices.ContainsFunc(v.absentTables(), known) {
		return
	}

	t := tableMark{index: index, name: name, rows: rows}
	a := v.absent.touching(Gap{index - 1, index})[0]
	a.tables = []tableMark{t.packed()}
	s.locked(func() { s.recordAbsence(a) })
}

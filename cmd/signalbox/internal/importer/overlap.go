package importer

import (
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// overlap compares new readings with the stored ones of their timestamp, if they are not identical.
type overlap struct {
	schema *column.Schema
	key    []int // see contents
	keyed  bool
	seen   map[readingInSource]int // see instant

	conflicts int    // readings with other values than a stored one of the same device
	example   string // the first of them
	wider     int    // duplicates that have a column which the stored reading lacks
}

// decoded is a reading, with a byte per column in has: 1 if it is not NULL.
type decoded struct {
	readingInSource
	row      []column.Datum
	has      string
	matched  bool       // of a new reading
	partners []*decoded // of a stored one
}

// decode groups readings by the columns that they have. There are few such groups.
func (o *overlap) decode(readings []reading) (all []*decoded, groups [][]*decoded) {
	for _, x := range readings {
		d := &decoded{readingInSource: readingInSource{xxh3.Hash128(x.cells), x.source}}
		r := codec.NewReader(x.cells, "reading")
		has := make([]byte, len(o.schema.Fields))
		for i, f := range o.schema.Fields {
			d.row = append(d.row, r.Value(f.Type))
			if !d.row[i].Null {
				has[i] = 1
			}
		}
		d.has = string(has)
		all = append(all, d)
		if at := slices.IndexFunc(groups, func(g []*decoded) bool { return g[0].has == d.has }); at >= 0 {
			groups[at] = append(groups[at], d)
		} else {
			groups = append(groups, []*decoded{d})
		}
	}
	return all, groups
}

// withoutDuplicates removes the readings that equal a stored one in every column that both have.
func (o *overlap) withoutDuplicates(fresh, stored []reading) (rest []reading) {
	if len(fresh) == 0 || len(stored) == 0 {
		return fresh
	}
	all, ours := o.decode(fresh)
	_, theirs := o.decode(stored)
	o.match(ours, theirs, true, func(a, b *decoded) {
		for i := range a.has {
			if a.has[i] > b.has[i] {
				o.wider++
				return
			}
		}
	})
	for i, d := range all {
		if !d.matched {
			rest = append(rest, fresh[i])
		}
	}
	o.match(ours, theirs, false, func(a, _ *decoded) {
		o.conflicts++
		if o.example == "" {
			o.example = text.RowJSON(o.schema, a.row)
		}
	})
	return rest
}

// match pairs readings of one device.
func (o *overlap) match(ours, theirs [][]*decoded, equal bool, paired func(a, b *decoded)) {
	for _, a := range ours {
		for _, b := range theirs {
			if columns, comparable := o.columns(a[0].has, b[0].has, equal); comparable {
				o.join(a, b, columns, paired)
			}
		}
	}
}

// columns returns those to match by. Readings without a value column in common are parts of one measurement.
func (o *overlap) columns(a, b string, equal bool) (columns []int, comparable bool) {
	for i := range a {
		both, isKey := a[i]&b[i] == 1, slices.Contains(o.key, i)
		if isKey && (both || o.keyed) || both && equal {
			columns = append(columns, i)
		}
		comparable = comparable || both && !isKey && i != o.schema.Time
	}
	return columns, comparable
}

func (o *overlap) join(ours, theirs []*decoded, columns []int, paired func(a, b *decoded)) {
	values := func(d *decoded) string {
		var out []byte
		for _, i := range columns {
			out = codec.AppendValue(out, o.schema.Fields[i].Type, d.row[i])
		}
		return string(out)
	}
	index := map[string][]*decoded{}
	for _, b := range theirs {
		key := values(b)
		index[key] = append(index[key], b)
	}
	type search struct {
		key    string
		source uint64
	}
	next := map[search]int{} // position in index
	for _, a := range ours {
		for s := (search{values(a), a.source}); !a.matched && next[s] < len(index[s.key]); next[s]++ {
			if b := index[s.key][next[s]]; !o.taken(b, a) {
				a.matched = true
				b.partners = append(b.partners, a)
				paired(a, b)
			}
		}
	}
}

// taken reports whether another row in the file of a new reading already stands for a stored one. Other files, and
// rows with other columns, may repeat the same stored reading.
func (o *overlap) taken(stored, fresh *decoded) bool {
	alike := func(d *decoded) bool { return d.source == fresh.source && d.has == fresh.has }
	return o.seen[readingInSource{stored.content, fresh.source}] > 0 || slices.ContainsFunc(stored.partners, alike)
}

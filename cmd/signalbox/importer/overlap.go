package importer

import (
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/text"
)

// overlap compares new readings with stored readings of the same timestamp that are not identical to them. The two may
// have different sets of non-NULL columns.
//
// A label is a column that describes a reading rather than measures something. A source is a file, or history; see
// dedup.go. In the methods, "ours" are the new readings and "theirs" the stored ones.
//
// For example, suppose that history has {device: a, temp: 20}:
//
//   - {device: a, temp: 20, humidity: 40} is a duplicate that completes the stored reading with the humidity.
//   - {device: a, temp: 21} is a conflict. It is added, and the user is warned.
//   - {device: a, humidity: 40} shares no value column with the stored reading, and is added as a reading of its own.
type overlap struct {
	schema *column.Schema
	key    []int // the columns that identify a device; see contents
	keyed  bool  // the stream declares that key
	labels []int // columns that describe a reading rather than measure something

	// These fields are taken from Import.
	completes bool
	archived  map[uint64]bool

	// These maps are shared with the deduplicator, which fills them.
	have map[xxh3.Uint128]int
	seen map[readingInSource]int

	// pairs holds the result of completions for the current timestamp.
	pairs []reading

	// These are totals over all timestamps.
	completed int          // stored readings that receive more values
	conflicts int          // new readings whose values differ from those of a stored reading of the same device
	example   string       // the first conflict, as JSON
	trimmed   int          // readings that are added without some values, because those are stored
	omitted   map[int]bool // the columns that remainder has left out because their values are stored
}

// decodedReading is a new or stored reading with its decoded values and the results of matching it.
type decodedReading struct {
	readingInSource
	row []column.Datum

	// has holds one byte per column: 1 if the column has a value, and 0 if it is NULL.
	has string

	// stored says, for each column of a new reading, whether one of its partners has a value there. It is nil if the
	// reading duplicates no stored one.
	stored []bool

	// partners are the readings that match has paired with this one: stored ones for a new reading, and vice versa.
	partners []*decodedReading

	// added holds the values that complete has added to a stored reading, or nil. addedBy is their source.
	added   []column.Datum
	addedBy uint64
}

// decode decodes readings. It returns them in their order, and grouped by their set of non-NULL columns. There are few
// such groups.
func (o *overlap) decode(readings []reading) (all []*decodedReading, groups [][]*decodedReading) {
	for _, x := range readings {
		d := &decodedReading{readingInSource: readingInSource{xxh3.Hash128(x.cells), x.source}}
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
		groups = addToGroup(groups, d)
	}
	return all, groups
}

func addToGroup(groups [][]*decodedReading, d *decodedReading) [][]*decodedReading {
	at := slices.IndexFunc(groups, func(g []*decodedReading) bool { return g[0].has == d.has })
	if at < 0 {
		return append(groups, []*decodedReading{d})
	}
	groups[at] = append(groups[at], d)
	return groups
}

// withoutDuplicates returns what remains to be added of the fresh readings, and sets o.pairs.
//
// A new reading duplicates a stored one if they are equal in every column that both have. Any of its values that the
// stored readings lack complete one of them. Where that is not possible, those values become a reading of their own.
func (o *overlap) withoutDuplicates(fresh, stored []reading) (rest []reading) {
	o.pairs = nil
	if len(fresh) == 0 || len(stored) == 0 {
		return fresh
	}

	all, ours := o.decode(fresh)
	allStored, theirs := o.decode(stored)

	// Pair each new reading with the stored readings that it duplicates.
	o.match(ours, theirs, byAllValues, func(a, b *decodedReading) {
		a.partners = append(a.partners, b)
		if a.stored == nil {
			a.stored = make([]bool, len(a.has))
		}
		for i := range b.has {
			a.stored[i] = a.stored[i] || b.has[i] == 1
		}
	})

	// Keep what is new. added also includes the values that complete a stored reading, because they too can conflict.
	var added []*decodedReading
	for i, d := range all {
		if d.stored == nil {
			rest = append(rest, fresh[i])
			added = append(added, d)
		} else if cells, part := o.remainder(d); part != nil {
			added = append(added, part)
			if cells != nil {
				rest = append(rest, reading{d.source, cells})
			}
		}
	}

	o.pairs = o.completions(allStored)
	o.noteConflicts(added, theirs)
	return rest
}

// remainder handles a new reading that duplicates stored ones. Both results are nil if it adds nothing.
//
// cells encodes the reading without the values that are already stored, but with its time, key and labels. It is nil if
// the new values have completed a stored reading instead. part is for finding conflicts, and marks only the time, the
// key and the new values as present.
func (o *overlap) remainder(d *decodedReading) (cells []byte, part *decodedReading) {
	has := []byte(d.has)
	row := slices.Clone(d.row)
	var omitted []int
	isNew := false
	for i := range has {
		switch {
		case has[i] == 0, i == o.schema.Time, slices.Contains(o.key, i), !d.stored[i]:
			// The row keeps the column: it is NULL, identifies the reading, or has a new value.
		case slices.Contains(o.labels, i):
			// The row keeps a stored label, but the label is not a new value.
			has[i] = 0
		default:
			has[i] = 0
			row[i] = column.NullDatum
			omitted = append(omitted, i)
		}
		isNew = isNew || (has[i] == 1 && !d.stored[i])
	}

	cells = appendCells(nil, o.schema, row)
	inAnotherFile := omitted != nil && o.have[xxh3.Hash128(cells)] > 0
	if !isNew || inAnotherFile {
		return nil, nil
	}

	for _, i := range omitted {
		o.omitted[i] = true
	}

	part = &decodedReading{readingInSource: d.readingInSource, row: d.row, has: string(has)}
	switch {
	case o.completes && o.complete(d, row):
		return nil, part
	case o.completes:
		// complete has refused, because another new reading has added different values.
		o.noteConflict(d)
	case omitted != nil:
		o.trimmed++
	}
	return cells, part
}

func (o *overlap) noteConflict(d *decodedReading) {
	o.conflicts++
	if o.example == "" {
		o.example = text.RowJSON(o.schema, d.row)
	}
}

// noteConflicts counts the added readings that share a value column with a stored reading of their device.
func (o *overlap) noteConflicts(added []*decodedReading, theirs [][]*decodedReading) {
	var ours [][]*decodedReading
	for _, d := range added {
		ours = addToGroup(ours, d)
	}

	counted := map[*decodedReading]bool{}
	o.match(ours, theirs, byDeviceOnly, func(a, _ *decodedReading) {
		if !counted[a] {
			counted[a] = true
			o.noteConflict(a)
		}
	})
}

// These are the values for the parameter equal of match.
const (
	byAllValues  = true  // readings must be equal in every column that both have
	byDeviceOnly = false // readings need only belong to the same device
)

// match pairs the groups of new readings in ours with the groups of stored readings in theirs, and calls paired for
// each pair. A new reading gets at most one partner in each group of stored readings.
func (o *overlap) match(ours, theirs [][]*decodedReading, equal bool, paired func(a, b *decodedReading)) {
	for _, a := range ours {
		for _, b := range theirs {
			if columns, comparable := o.columns(a[0].has, b[0].has, equal); comparable {
				o.join(a, b, columns, paired)
			}
		}
	}
}

// columns returns the columns that must be equal for readings with the non-NULL columns a and b to match. Readings that
// share no value column are not comparable, because they are different parts of one measurement.
func (o *overlap) columns(a, b string, equal bool) (columns []int, comparable bool) {
	for i := range a {
		both := a[i]&b[i] == 1
		isKey := slices.Contains(o.key, i)
		identifiesDevice := isKey && (both || o.keyed)
		if identifiesDevice || (both && equal) {
			columns = append(columns, i)
		}
		comparable = comparable || (both && !isKey && i != o.schema.Time)
	}
	return columns, comparable
}

// values encodes some columns of a reading.
func (o *overlap) values(d *decodedReading, columns []int) string {
	var out []byte
	for _, i := range columns {
		out = codec.AppendValue(out, o.schema.Fields[i].Type, d.row[i])
	}
	return string(out)
}

// join is a hash join of a group of new readings with a group of stored ones. It pairs each new reading with the first
// stored reading that is equal in the given columns and is still available to its source.
func (o *overlap) join(ours, theirs []*decodedReading, columns []int, paired func(a, b *decodedReading)) {
	index := map[string][]*decodedReading{}
	for _, b := range theirs {
		key := o.values(b, columns)
		index[key] = append(index[key], b)
	}

	type search struct {
		key    string
		source uint64
	}
	next := map[search]int{} // position of the next candidate in index[key]

	for _, a := range ours {
		for s := (search{o.values(a, columns), a.source}); next[s] < len(index[s.key]); {
			b := index[s.key][next[s]]
			next[s]++
			if !o.alreadyMatched(b, a) {
				b.partners = append(b.partners, a)
				paired(a, b)
				break
			}
		}
	}
}

// alreadyMatched reports whether the stored reading is already matched by another row from the source of fresh: an
// identical row, or a partner with the same non-NULL columns as fresh. Other files, and rows with other columns, may
// duplicate the same stored reading.
func (o *overlap) alreadyMatched(stored, fresh *decodedReading) bool {
	alike := func(d *decodedReading) bool { return d.source == fresh.source && d.has == fresh.has }
	return o.seen[readingInSource{stored.content, fresh.source}] > 0 || slices.ContainsFunc(stored.partners, alike)
}

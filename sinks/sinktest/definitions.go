package sinktest

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/sinks"
)

// typeSequence lists the types that changeDefinition takes a column through, in order. Only for the first change, from INT
// to BIGINT, can every sink continue in the same table.
var typeSequence = []column.Kind{column.Int, column.BigInt, column.Double, column.String, column.Boolean, column.Binary}

// definitions edits a table at random, and writes rows between the edits. Columns are added, dropped and change their
// type. The sink must do what Follower.Change has predicted.
func definitions(s *session) {
	index := uint64(0)
	for seed := range uint64(4) {
		walkDefinitions(s, rand.New(rand.NewPCG(seed, 3)), loadTable(fmt.Sprintf("walk_%d", seed)), &index)
	}
}

// walkDefinitions applies 12 random edits to one table. index is the last log index, and is advanced for each write.
func walkDefinitions(s *session, rng *rand.Rand, t sinks.Table, index *uint64) {
	stored := map[[16]byte]Row{}
	columns := 0
	var before []sinks.Batch

	for step := range 12 {
		next := changeDefinition(rng, t, &columns)
		if f, ok := s.Sink.(sinks.Follower); ok {
			if _, together := f.Change(t, next); !together {
				clear(stored)
			}
		}
		t = next
		if rng.IntN(2) == 0 {
			s.prepare(t)
		}

		*index++
		b := randomRows(rng, t, *index, uint32(step+1), stored)
		// Repeat the batch that was written under the previous definition.
		s.write(*index, append(before, b)...)
		before = []sinks.Batch{b}

		if rng.IntN(4) == 0 {
			s.reopen()
		}
		s.rowsAre(t, visible(stored, t.Schema))
	}
}

// changeDefinition adds a column, drops one, or changes the type of one. It leaves the columns of loadTable alone.
// columns counts the added columns, to give each a new name.
func changeDefinition(rng *rand.Rand, t sinks.Table, columns *int) sinks.Table {
	fields := slices.Clone(t.Schema.Fields)
	own := len(loadTable("").Schema.Fields)

	switch n := len(fields) - own; {
	case n == 0 || rng.IntN(3) == 0:
		*columns++
		fields = append(fields, field(fmt.Sprintf("x%d", *columns), typeSequence[rng.IntN(2)]))
	case rng.IntN(3) == 0:
		fields = slices.Delete(fields, len(fields)-1, len(fields))
	default:
		f := &fields[own+rng.IntN(n)]
		if at := slices.Index(typeSequence, f.Type.Kind); at+1 < len(typeSequence) {
			f.Type = column.Of(typeSequence[at+1])
		}
	}

	t.Schema = &column.Schema{Name: t.Name, Time: t.Schema.Time, Fields: fields}
	return t
}

// randomRows returns a batch of new rows and new revisions, and records in stored what a reader should then find.
func randomRows(rng *rand.Rand, t sinks.Table, index uint64, revision uint32, stored map[[16]byte]Row) sinks.Batch {
	var changes []change
	for _, id := range rng.Perm(12)[:1+rng.IntN(4)] {
		changes = append(changes, change{id: byte(id), revision: revision, n: rng.Int64()})
	}
	b := batch(t, index, changes...)

	// Fill the columns that edits have added.
	for i, c := range changes {
		stored[rowID(c.id)] = expect(c)
		for at := len(loadTable("").Schema.Fields); at < len(t.Schema.Fields); at++ {
			f := t.Schema.Fields[at]
			d := column.Datum{I: rng.Int64N(2), F: 0.5 + float64(rng.IntN(100)), S: fmt.Sprint("text ", i)}
			if i == 0 {
				b.Rows.Cols[at] = column.New(f.Type, len(changes))
			}
			b.Rows.Cols[at].Append(d)
			stored[rowID(c.id)].Values[f.Name] = text.Of(f.Type, d)
		}
	}
	return b
}

// visible returns the stored rows with only the columns of a schema.
func visible(stored map[[16]byte]Row, s *column.Schema) map[[16]byte]Row {
	out := map[[16]byte]Row{}
	for id, r := range stored {
		values := map[string]string{}
		for _, f := range s.Fields {
			if v, ok := r.Values[f.Name]; ok {
				values[f.Name] = v
			}
		}
		r.Values = values
		out[id] = r
	}
	return out
}

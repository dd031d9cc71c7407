package deliver_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// latestStore keeps the first column of each row, and counts its work.
type latestStore struct {
	database
	written, largest int // rows, in all and in one write
}

func (*latestStore) StoredRows(engine.Past, uint64) error { return nil }

func (s *latestStore) Write(_ context.Context, batches []sinks.Batch, upTo uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down && len(batches) > 0 {
		return sinks.InTable("t", errors.New("locked"))
	}
	before := s.written
	for _, b := range batches {
		s.written += len(b.IDs)
		for i, id := range b.IDs {
			s.rows[id] = b.Rows.Cols[0].I64[i]
			if b.Deleted[i] {
				delete(s.rows, id)
			}
		}
	}
	s.largest = max(s.largest, s.written-before)
	s.upTo = upTo
	return nil
}

// Rows are wide, so that a few of them fill a read of the outbox.
const wideRow = 16 << 10

var wideSchema = column.Schema{Name: "t", Time: -1,
	Fields: []column.Field{schema.Fields[0], {Name: "text", Type: column.Of(column.String)}}}

// revise appends an entry that changes or deletes some devices' rows, and applies it to a model.
func (w *world) revise(model map[[16]byte]int64, r *rand.Rand, first, devices int) {
	w.index++
	c := engine.Changes{Table: "t", Rows: column.NewBatch(&wideSchema, devices)}
	for device := first; device < first+devices; device++ {
		id, deleted := engine.RowID{byte(device), byte(device >> 8)}, r.IntN(10) == 0
		model[id] = r.Int64()
		c.Rows.AppendRow(column.I64(model[id]), column.Str(fmt.Sprint(device)+strings.Repeat("x", wideRow)))
		c.IDs = append(c.IDs, id)
		c.Revisions = append(c.Revisions, 2)
		c.Deleted = append(c.Deleted, deleted)
		if deleted {
			delete(model, id)
		}
	}
	w.ob.Append(w.index, int64(w.index), []engine.Changes{c}, nil)
}

func TestTenTimesTheFleetWritesAsManyRowsPerReading(t *testing.T) {
	const seconds, entriesPerSecond = 20, 10
	cost := func(size int) (rowsPerReading float64) {
		bubble.Test(t, func(t *testing.T) {
			db := &latestStore{database: database{newSink("db", sinks.EveryNode)}}
			w, d := start(t, db)
			model, r, perEntry := map[[16]byte]int64{}, rand.New(rand.NewPCG(1, 2)), size/entriesPerSecond
			for range 2 { // the first round uses up the burst of commits
				db.set(func() { db.written = 0 })
				for i := range seconds * entriesPerSecond {
					w.revise(model, r, i%entriesPerSecond*perEntry, perEntry)
					time.Sleep(time.Second / entriesPerSecond)
					synctest.Wait()
					stored := d.Status()[0].UpTo
					if w.index-stored > 5*entriesPerSecond {
						t.Fatalf("%d entries behind", w.index-stored)
					}
					w.ob.Ack("db@n0", stored)
				}
			}
			db.set(func() { rowsPerReading = float64(db.written) / float64(size*seconds) })
			d.Flush("db", w.index)
			synctest.Wait()
			if rows := d.Status()[0].Rows; !maps.Equal(db.rows, model) || rows != uint64(2*size*seconds) {
				t.Errorf("%d devices: the store differs from the model, or has not counted all rows: %d", size, rows)
			}
		})
		return rowsPerReading
	}
	if small, large := cost(40), cost(400); small > 0.25 || large > 1.3*small {
		t.Errorf("%.2f rows per reading, and %.2f in a tenth of the fleet", large, small)
	}
}

func TestACommitOfDistinctRowsIsBounded(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := &latestStore{database: database{newSink("db", sinks.EveryNode)}}
		w, d := start(t, db)
		model, r := map[[16]byte]int64{}, rand.New(rand.NewPCG(1, 2))
		db.set(func() {
			for i := range 100 {
				w.revise(model, r, 64*i, 64)
			}
		})
		d.Flush("db", w.index)
		synctest.Wait()
		if mib := db.largest * wideRow >> 20; mib > 50 || !maps.Equal(db.rows, model) {
			t.Errorf("%d of %d rows are stored, %d MiB in one commit", len(db.rows), len(model), mib)
		}
	})
}

// editedStore has its table edited during a write, and records the definitions that it is then prepared for.
type editedStore struct {
	latestStore
	edit     func()
	prepared []time.Duration // their retentions
}

func (s *editedStore) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	s.set(s.edit)
	return s.latestStore.Write(ctx, batches, upTo)
}

func (s *editedStore) Prepare(_ context.Context, tables []sinks.Table) error {
	for _, t := range tables {
		s.prepared = append(s.prepared, t.Retention)
	}
	return nil
}

// The commit may have rows of the newer definition, which results.db would set aside for the older one.
func TestAStoreIsNotPreparedForAnObsoleteDefinition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := &editedStore{database: database{newSink("db", sinks.EveryNode)}}
		w, _ := start(t, db)
		define := func(keep time.Duration) {
			w.ob.Define([]sinks.Table{{Name: "t", Schema: &schema, Retention: keep}})
		}
		synctest.Wait()
		db.edit = func() { define(2 * time.Hour) }
		define(time.Hour)
		w.append(1)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(db.prepared) != 1 || db.prepared[0] != 2*time.Hour {
			t.Errorf("prepared for %v", db.prepared)
		}
	})
}

func TestMergedRowsOfAHeldTableCountOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		db := &latestStore{database: database{newSink("db", sinks.EveryNode)}}
		db.down = true
		w, d := start(t, db)
		model, r := map[[16]byte]int64{}, rand.New(rand.NewPCG(1, 2))
		for range 100 {
			w.revise(model, r, 0, 3)
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second)
		db.set(func() { db.down = false })
		time.Sleep(time.Minute)
		synctest.Wait()
		if rows := d.Status()[0].Rows; rows != 300 || !maps.Equal(db.rows, model) {
			t.Errorf("%d of 300 rows are counted; the store has %v, want %v", rows, db.rows, model)
		}
	})
}

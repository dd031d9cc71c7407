package stream

import (
	"fmt"
	"slices"
	"testing"

	"signalbox/engine/analyze"
	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/lineage"
	"signalbox/engine/sql"
	"signalbox/internal/feature"
)

// relations are what the queries of these tests read. All have the columns time, dev and v.
type relations map[string]analyze.Relation

func (c relations) Names() []string { return nil }

func (c relations) Relation(name string) (analyze.Relation, bool) {
	r, ok := c[name]
	r.Schema = readingSchema(name)
	return r, ok
}

var testRelations = relations{
	"m":       {Stream: true, Certified: true},
	"revised": {Stream: true, Changelog: plan.UpsertUntilFinal},             // a table of windows
	"latest":  {Stream: true, Changelog: plan.Upsert, Key: []string{"dev"}}, // a table with a row per device
	"fleet":   {},                                                           // an empty static table
}

func readingSchema(name string) *column.Schema {
	return &column.Schema{Name: name, Time: 0, Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "dev", Type: column.Of(column.String)},
		{Name: "v", Type: column.Of(column.BigInt)},
	}}
}

// compileQuery builds a pipeline at the newest feature level.
func compileQuery(t *testing.T, text string, mode plan.Mode) *Pipeline {
	t.Helper()
	parsed, err := sql.ParseSelect(text)
	if err != nil {
		t.Fatal(err)
	}
	q, err := analyze.Query(parsed, testRelations, analyze.Options{Mode: mode, Live: true})
	if err != nil {
		t.Fatal(err)
	}
	static := func(n plan.Node) (*column.Batch, error) {
		return batch.RunNode(n, func(*plan.Scan) ([]*column.Batch, error) { return nil, nil }, batch.Options{})
	}
	p, err := Compile(q, Options{
		Level: feature.NewestLevel, Strict: true, MaxKeys: 1000, MaxStateBytes: 1 << 20, MaxClosedBytes: 1 << 20,
		MaxCost: 1 << 40, Static: static, StaticVersion: func(plan.Node) uint64 { return 1 },
		Recompute: func(n plan.Node, _ *int64, _ func(*column.Batch, int, *expr.Error)) (*column.Batch, error) {
			return static(n)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

const second = 1_000_000

// entryAt has one reading of each device, at a second of a day in 2026. In the table latest, it replaces the last one.
func entryAt(p *Pipeline, at int64, devices ...string) *Entry {
	const midnight = 1_767_225_600 * second
	en := &Entry{Index: uint64(at), Time: midnight + at*second}
	for _, name := range slices.Compact(slices.Clone(p.Sources())) {
		b := Batch{Rows: column.NewBatch(readingSchema(name), 0)}
		for _, dev := range devices {
			b.Rows.AppendRow(column.I64(en.Time), column.Str(dev), column.I64(at))
			switch name {
			case "revised":
				b.IDs = append(b.IDs, hashID(fmt.Append(nil, dev, at)))
				b.Revisions = append(b.Revisions, 1)
			case "latest":
				b.IDs = append(b.IDs, hashID([]byte(dev)))
				b.Revisions = append(b.Revisions, uint32(at))
			}
		}
		b.Origin = Origin{Agent: "agent", Seq: uint64(at)}
		horizon := Horizon{Lateness: 3600 * second}
		en.Sources = append(en.Sources, Source{Name: name, Batches: []Batch{b}, Horizon: horizon})
	}
	return en
}

// emitted applies an entry, and returns its rows as sorted text.
func emitted(t *testing.T, p *Pipeline, en *Entry) (rows []string) {
	t.Helper()
	res, err := p.Apply(en)
	if err != nil {
		t.Fatal(err)
	}
	for r := range res.Rows.Len {
		rows = append(rows, fmt.Sprint(res.Rows.Row(r), res.Deleted != nil && res.Deleted[r]))
	}
	slices.Sort(rows)
	return rows
}

func savedState(t *testing.T, p *Pipeline) []byte {
	t.Helper()
	w := new(codec.Writer)
	if p.Save(w); w.Err() != nil {
		t.Fatal(w.Err())
	}
	return w.Take()
}

// deviceNamed selects the rows with a value of dev.
func deviceNamed(name string) *lineage.Device {
	return &lineage.Device{Values: []string{name}, Scan: func(*plan.Scan) lineage.Rows {
		return lineage.Rows{Copies: [][]int{{1}}}
	}}
}

// deletionOf is the entry that completes a Purge. It has no readings, but the table latest deletes the device's row.
func deletionOf(p *Pipeline, at int64, device string) *Entry {
	en := entryAt(p, at, device)
	if s := &en.Sources[0]; s.Name == "latest" {
		s.Batches[0].Deleted = []bool{true}
	} else {
		s.Batches = nil
	}
	return en
}

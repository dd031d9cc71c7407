package rowdiff

import (
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

// A changed key is always reported. Another one is reported only if keys are compared in groups.
func TestDiffAgreesWithAMap(t *testing.T) {
	schema := &column.Schema{Time: -1, Fields: []column.Field{
		{Name: "key", Type: column.Of(column.BigInt)}, {Name: "value", Type: column.Of(column.BigInt)}}}
	row := func(key, value int64) *column.Batch {
		rows := column.NewBatch(schema, 1)
		rows.AppendRow(column.I64(key), column.I64(value))
		return rows
	}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		d := Diff{Key: []sinks.KeyColumn{{Name: "key"}}, Schema: schema, Unique: seed%2 == 0, MaxKeys: 8 << (seed % 4)}
		differs := map[int64]bool{}
		for key := range int64(20) {
			was, is := random.Int64N(3), random.Int64N(3) // 0 = no row
			differs[key] = was != is
			if is != 0 {
				d.AddNew(engine.Changes{Rows: row(key, is)})
			}
			if was != 0 {
				d.AddOld(row(key, was))
			}
		}
		changed, mask := d.Changed()
		for key, want := range differs {
			got := slices.Contains(changed, Keys(row(key, 0), d.Key)[0]&mask)
			if got != want && (want || !d.grouped) {
				t.Fatalf("seed %d: key %d is reported: %v", seed, key, got)
			}
		}
	}
}

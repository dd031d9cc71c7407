package backfilltest

import (
	"encoding/base64"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/core/catalog"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

// completeSome gives a random half of the readings km = 1, and returns the request that finishes the import.
func (s *site) completeSome(rng *rand.Rand) (finish catalog.ImportRequest, completed int) {
	all, _, err := s.nodes[0].Query(s.t.Context(), "SELECT * FROM bus", engine.QueryLimits{})
	if err != nil {
		s.t.Fatal(err)
	}
	r := catalog.ImportRequest{Do: catalog.ImportComplete, Stream: "bus"}
	for rows := range slices.Chunk(rng.Perm(all.Len)[:all.Len/2], 100) {
		pairs := column.NewBatch(all.Schema, 0)
		for _, i := range rows {
			row := all.Row(i)
			pairs.AppendRow(row...)
			pairs.AppendRow(row[0], row[1], column.NullDatum, column.I64(1))
		}
		frame, err := wire.EncodeFrame(nil, pairs)
		if err != nil {
			s.t.Fatal(err)
		}
		r.Frame = base64.StdEncoding.EncodeToString(frame)
		for range 2 { // as when the answer is lost
			if _, err := s.Import(s.t.Context(), r); err != nil {
				s.t.Fatal(err)
			}
		}
		r.After++
		s.restart(s.nodes[0])
	}
	return catalog.ImportRequest{Do: catalog.ImportFinish, Stream: "bus", From: siteStart, To: siteStart, After: r.After},
		all.Len / 2
}

func TestCompletedLiveReadingsKeepAllElse(t *testing.T) {
	const stream = "CREATE STREAM bus (time TIMESTAMP, bus STRING, passengers BIGINT, km BIGINT) OPTIONS (key 'bus');"
	const tables = `CREATE STREAMING TABLE copied AS SELECT * FROM STREAM bus;
		CREATE STREAMING TABLE windows AS SELECT window.start AS t, count(*) AS n, sum(km) AS km` + watermarked +
		`GROUP BY window(time, '7 seconds')`
	for seed := range uint64(2) {
		s := newSite(t, seed, stream+tables).run(100)
		ref := newSite(t, seed, stream+tables).run(100)
		store, before := s.nodes[0].history, uint64(len(s.log))
		finish, completed := s.completeSome(rand.New(rand.NewPCG(seed, 1)))
		if _, err := s.Import(t.Context(), finish); err != nil {
			t.Fatal(err)
		}
		if store.View().Save(io.Discard, before, math.MaxInt64) == nil {
			t.Error("a backup of an earlier entry was made without the originals")
		}
		for _, x := range []*site{s, ref} {
			x.run(60).edit(strings.Replace(stream, "km BIGINT", "km BIGINT, route STRING", 1), "")
		}
		compact := func() error {
			_, err := store.Compact(t.Context(), history.Compaction{Keys: func(string) []string { return nil }})
			return err
		}
		sweep := func() error { return store.Sweep(t.Context()) }
		for _, rewrite := range [][]func() error{{sweep, compact}, {compact, sweep}}[seed] {
			for _, q := range []string{"(SELECT * EXCEPT (km) FROM bus)", "(SELECT count(*) FROM bus)",
				"(SELECT time, bus FROM copied)", "(SELECT t, n FROM windows)"} {
				sameRows(t, q, s.rows(q), ref.rows(q))
			}
			if err := rewrite(); err != nil {
				t.Fatal(err)
			}
			if n := len(s.rows("bus WHERE km = 1")); n != completed || len(s.rows("bus")) != len(ref.rows("bus")) {
				t.Errorf("%d readings have the value, want %d", n, completed)
			}
		}
		sameRows(t, "km", s.rows("(SELECT sum(km) FROM windows)"), s.rows("(SELECT sum(km) FROM bus)"))
		sameRows(t, "row ids", s.emittedIDs("copied"), ref.emittedIDs("copied"))
	}
}

func (s *site) emittedIDs(table string) (ids []string) {
	batches, _, err := s.nodes[0].Outbox().Read(0, 1<<30, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, b := range batches {
		for _, id := range b.IDs {
			if b.Table.Name == table {
				ids = append(ids, string(id[:]))
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

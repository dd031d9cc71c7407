package batch_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// fleet has n readings in r and a few rows in s, with NULLs, ties and NaN.
func fleet(seed uint64, n int) tables {
	rng := rand.New(rand.NewPCG(seed, 1))
	schema := &column.Schema{Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "k", Type: column.Of(column.String)}, {Name: "n", Type: column.Of(column.BigInt)}, {Name: "v", Type: column.Of(column.Double)}}}
	fill := func(n, keys int) *column.Batch {
		b := column.NewBatch(schema, n)
		for i := range n {
			row := []column.Datum{column.I64(int64(i/50+rng.IntN(9)) * 1e6), column.Str(fmt.Sprint("k", rng.IntN(keys))),
				column.I64(rng.Int64N(50)), column.F64(float64(rng.IntN(9999)) / 10)}
			if at := rng.IntN(60); at < len(row) {
				row[at] = column.NullDatum
			} else if at == 9 {
				row[3].F = math.NaN()
			}
			b.AppendRow(row...)
		}
		return b
	}
	return tables{"r": fill(n, 40), "s": fill(12, 60)}
}

// inParts gives r in parts without the unused columns, and without any row that a Range lets it leave out.
func (t tables) inParts(size int) func(*plan.Scan) batch.Parts {
	return func(s *plan.Scan) batch.Parts {
		if s.Table != "r" {
			return nil
		}
		return func(o batch.Order, use func(*column.Batch) bool) error {
			parts := slices.Collect(slices.Chunk(batch.Ordinals(t["r"].Len), size))
			if o.Backwards {
				slices.Reverse(parts)
			}
			for _, rows := range parts {
				for _, r := range o.Ranges {
					rows = slices.DeleteFunc(rows, func(i int32) bool {
						d := t["r"].Cols[r.Column].Datum(int(i))
						return d.Null && !r.Nulls || !d.Null && !r.Overlaps(d, d)
					})
				}
				part := t["r"].Pick(rows)
				for i := range part.Cols {
					if !slices.Contains(s.Columns, i) {
						part.Cols[i] = nil
					}
				}
				if !use(part) {
					break
				}
			}
			return nil
		}
	}
}

// streamed are queries whose memory does not grow with r, or only by a few bytes a row.
var streamed = []string{
	"SELECT count(*) FROM r WHERE time > TIMESTAMP '1970-01-01 00:00:03' AND (n < 4 OR 30 <= n)",
	"SELECT window.start, window.end, sum(n) FROM r GROUP BY window(time, '1 minute')",
	"SELECT window.start, n > 9, count(*) FROM r GROUP BY window(time, '70 seconds', '30 seconds'), n > 9",
	"SELECT k, n + 1 FROM r ORDER BY time DESC LIMIT 70 OFFSET 3",
	"SELECT k, n FROM r ORDER BY time DESC NULLS FIRST LIMIT 150",
	"SELECT time, v FROM r ORDER BY v DESC, n LIMIT 90",
	"SELECT time FROM r WHERE k IN ('k1', 'k22', NULL) ORDER BY k NULLS LAST, n % 3 LIMIT 9",
	"SELECT v FROM r ORDER BY -n LIMIT 0",
	"SELECT n % 3, percentile(v, 0.95) FROM r GROUP BY 1",
	"SELECT n % 3, percentile_disc(0.31) WITHIN GROUP (ORDER BY v DESC) FROM r GROUP BY 1",
	"SELECT s.n, count(*) FROM r JOIN s ON r.k = s.k AND r.n > s.n GROUP BY 1",
	"SELECT s.n, count(*), sum(r.n) FROM s LEFT JOIN r ON r.k = s.k AND r.n > s.n GROUP BY 1",
	"SELECT s.k, count(*), sum(r.n) FROM r FULL JOIN s ON r.k <=> s.k GROUP BY 1",
	"SELECT count(*) FROM r WHERE n NOT IN (SELECT n FROM s WHERE s.k = r.k) OR k IN (SELECT k FROM s)",
	"SELECT count(*) FROM r WHERE n > (SELECT avg(n) FROM r)",
	"SELECT k, sum(abs(d)) FROM (SELECT k, n - lag(n) OVER (PARTITION BY k ORDER BY time) d FROM r) GROUP BY k",
}

func TestPartsChangeNoAnswer(t *testing.T) {
	for seed, small := range []int{7, 900, 1 << 20} {
		batch.SetSmallRows(t, small)
		db := fleet(uint64(seed), 4000)
		for _, q := range append([]string{
			"SELECT string(percentile(v, array(0, 0.5, 0.99, 1))), median(n) FROM r",
			"SELECT a.n, b.v FROM r a JOIN r b ON a.time = b.time AND a.k = b.k WHERE a.n < 3",
			"SELECT a.n, b.v FROM (SELECT * FROM r WHERE v < 1) a FULL JOIN r b ON a.time = b.time AND a.k = b.k",
			"SELECT count(*), sum(c.n) FROM r a JOIN r b USING (time, k) RIGHT JOIN r c ON b.v = c.v",
			"SELECT k, a[0], d, sum(n) OVER (PARTITION BY k, n % 2) FROM (SELECT *, array(v) a, n * 1.5 d FROM r)",
			"SELECT window.start, count(*) FROM r WHERE n < 0 GROUP BY window(time, '1 minute')",
		}, streamed...) {
			want, err := db.run(q, batch.Options{Strict: true})
			if err != nil {
				t.Fatal(q, err)
			}

			// Memory is tight never, from the start, or midway.
			for _, tightBytes := range []float64{1 << 30, 0, 80_000} {
				batch.SetTightShare(t, tightBytes/(1<<30))
				got, err := db.run(q, batch.Options{Strict: true, Parts: db.inParts(37 + 300*seed), MaxBytes: 1 << 30})
				if ordered := strings.Contains(q, "LIMIT"); err != nil || rows(got, ordered) != rows(want, ordered) {
					t.Errorf("seed %d, tight from %.0f bytes: %s differs: %v", seed, tightBytes, q, err)
				}
			}
		}
	}
}

func TestAJoinReadsEachSideOnce(t *testing.T) {
	batch.SetSmallRows(t, 900)
	db := fleet(1, 4000)
	read, open := 0, 0
	counted := func(s *plan.Scan) batch.Parts {
		return func(o batch.Order, use func(*column.Batch) bool) error {
			open++
			defer func() { open-- }()
			return db.inParts(100)(s)(o, func(part *column.Batch) bool { read += part.Len; return use(part) })
		}
	}

	const join = "SELECT a.n FROM r a JOIN r b ON a.time = b.time AND a.k = b.k"
	for q, want := range map[string]int{join: 8000, join + " LIMIT 1": 4900} {
		read = 0
		if _, err := db.run(q, batch.Options{Strict: true, Parts: counted}); err != nil || read != want || open != 0 {
			t.Errorf("%s: read %d rows instead of %d, and left %d scans open: %v", q, read, want, open, err)
		}
	}
}

func TestPartsNeedLittleMemory(t *testing.T) {
	db := fleet(1, 100_000) // 2.8 MB
	opt := batch.Options{Strict: true, Parts: db.inParts(500), MaxRows: 10_000, MaxBytes: 700_000}
	for _, q := range streamed {
		if _, err := db.run(q, opt); err != nil {
			t.Errorf("%s: %v", q, err)
		}
	}
	for _, q := range []string{"SELECT median(v) FROM r", "SELECT max(d) FROM (SELECT lag(n) OVER (PARTITION BY n > 1 ORDER BY time) d FROM r)"} {
		if _, err := db.run(q, opt); err == nil || !strings.Contains(err.Error(), "QUERY_TOO_LARGE") {
			t.Errorf("%s has an oversized group: %v", q, err)
		}
	}
}

// A join holds its whole output for one part, so the operators below it must not enlarge the parts.
func TestAJoinWithManyMatchesGetsSmallParts(t *testing.T) {
	db := fleet(1, 60_000)
	db["s"] = fleet(2, 40)["r"]
	opt := batch.Options{Strict: true, Parts: db.inParts(500), MaxRows: 100_000, MaxBytes: 512 << 20}

	for _, query := range []string{
		"SELECT sum(s.n + r.n) FROM r CROSS JOIN s",
		"SELECT sum(s.n + r.n) FROM s CROSS JOIN r",
		"SELECT sum(o.d + s.n) FROM (SELECT lag(n) OVER (PARTITION BY k, n ORDER BY time) d FROM r) o CROSS JOIN s",
	} {
		if _, err := db.run(query, opt); err != nil {
			t.Errorf("%s: %v", query, err)
		}
	}
}

package series

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
)

const second = 1_000_000

func table(kinds ...column.Kind) *column.Batch {
	s := &column.Schema{}
	for i, k := range kinds {
		s.Fields = append(s.Fields, column.Field{Name: fmt.Sprint("c", i), Type: column.Of(k)})
	}
	return column.NewBatch(s, 0)
}

func reduce(t *testing.T, b *column.Batch, o Options) *Chart {
	t.Helper()
	c, err := Reduce(o, func(use func(*column.Batch) error) error {
		return errors.Join(use(b.Slice(0, b.Len/3)), use(b.Slice(b.Len/3, b.Len)))
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Every point is a real sample, and every sample lies between two points of its interval.
func TestKeepsExtremes(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		b := table(column.Timestamp, column.Double)
		samples := map[[2]float64]bool{}
		for _, i := range rng.Perm(2000 + rng.IntN(2000)) {
			at, v := int64(i-500)*7*second, rng.NormFloat64()
			b.AppendRow(column.I64(at), column.F64(v))
			samples[[2]float64{millis(at), v}] = true
		}
		width := 100 + rng.IntN(500)
		c := reduce(t, b, Options{Width: width})
		points := c.Series[0].Segments[0]
		if len(c.Series[0].Segments) != 1 || len(points) > width+2 || len(points) < width/3 {
			t.Fatalf("seed %d: %d segments, %d points at width %d", seed, len(c.Series[0].Segments), len(points), width)
		}
		drawn := map[float64][]float64{}
		for _, p := range points {
			if !samples[p] {
				t.Fatalf("seed %d: %v is not a sample", seed, p)
			}
			i := math.Floor(p[0] / c.Interval)
			drawn[i] = append(drawn[i], p[1])
		}
		for s := range samples {
			values := drawn[math.Floor(s[0]/c.Interval)]
			if values == nil || s[1] < slices.Min(values) || s[1] > slices.Max(values) {
				t.Fatalf("seed %d: %v is outside %v", seed, s, values)
			}
		}
	}
}

// Intervals are round, and their bands equal those computed from all samples.
func TestBands(t *testing.T) {
	round := []float64{10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200, 86400, 172800}
	for seed := range uint64(30) {
		rng := rand.New(rand.NewPCG(seed, 2))
		every, width := int64(math.Pow(1.3, float64(seed)))*second, 200+rng.IntN(200)
		b := table(column.Timestamp, column.Double)
		samples := map[float64]float64{}
		for _, i := range rng.Perm(3000) {
			at, v := int64(i-500)*every, rng.NormFloat64()
			b.AppendRow(column.I64(at), column.F64(v))
			samples[millis(at)] = v
		}
		c := reduce(t, b, Options{Width: width})
		values := map[float64][]float64{}
		for at, v := range samples {
			values[math.Floor(at/c.Interval)] = append(values[math.Floor(at/c.Interval)], v)
		}
		bands := c.Series[0].Bands[0]
		if !slices.Contains(round, c.Interval/1000) || len(bands) != len(values) || len(bands) < width/6 {
			t.Fatalf("seed %d: %d bands of %v ms at width %d, want %d", seed, len(bands), c.Interval, width, len(values))
		}
		for _, band := range bands {
			all, mean := values[math.Floor(band[0]/c.Interval)], 0.0
			for _, v := range all {
				mean += v / float64(len(all))
			}
			if math.Abs(band[1]-mean) > 1e-9 || band[2] != slices.Min(all) || band[3] != slices.Max(all) {
				t.Fatalf("seed %d: %v summarizes %v", seed, band, all)
			}
		}
	}
}

func TestBandsOfExtremeValuesAndTimes(t *testing.T) {
	b := table(column.Timestamp, column.Double)
	for i := range int64(10) {
		b.AppendRow(column.I64(math.MinInt64+i), column.F64(math.MaxFloat64))
		b.AppendRow(column.I64(math.MaxInt64-i), column.F64(-math.MaxFloat64))
	}
	bands := slices.Concat(reduce(t, b, Options{}).Series[0].Bands...)
	if len(bands) != 2 || bands[0][1] != math.MaxFloat64 || bands[1][1] != -math.MaxFloat64 {
		t.Error(bands)
	}
}

func TestGaps(t *testing.T) {
	type run struct{ from, to, every int64 }
	for _, c := range []struct {
		name string
		runs []run
		want string
	}{
		{"a lost reading", []run{{0, 100, 10}, {120, 200, 10}}, "0-200"},
		{"an outage", []run{{0, 100, 10}, {200, 300, 10}}, "0-100 200-300"},
		{"an outage in dense data", []run{{0, 9000, 1}, {9200, 20000, 1}}, "0-9000 9200-20000"},
		{"a lone reading", []run{{0, 100, 10}, {500, 500, 1}, {900, 990, 10}}, "0-100 500-500 900-990"},
		{"a new reporting interval", []run{{0, 600, 60}, {601, 900, 1}}, "0-900"},
	} {
		b := table(column.Timestamp, column.Double)
		for _, r := range c.runs {
			for at := r.from; at <= r.to; at += r.every {
				b.AppendRow(column.I64(at*second), column.F64(1))
			}
		}
		var got []string
		for _, s := range reduce(t, b, Options{Width: 800}).Series[0].Segments {
			got = append(got, fmt.Sprint(s[0][0]/1000, "-", s[len(s)-1][0]/1000))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %v, want %s", c.name, got, c.want)
		}
	}
}

func TestOmittedSeries(t *testing.T) {
	b := table(column.Timestamp, column.String, column.BigInt)
	for at := range int64(10) {
		for i := range int64(2000) {
			v := i
			if i == 700 && at == 4 {
				v = -99
			}
			b.AppendRow(column.I64(at*second), column.Str(fmt.Sprint("b", i)), column.I64(v))
		}
	}
	c := reduce(t, b, Options{Width: 800})
	if c.OmittedSeries != 1992 || c.Series[7].Name != "b1999" || len(c.Series[7].Segments[0]) != 10 {
		t.Errorf("%d omitted, drawn: %v", c.OmittedSeries, c.Series)
	}
	if c.Envelope[0][4] != (Extent{4000, -99, 1999, "b700", "b1999"}) {
		t.Errorf("the envelope lacks the dip: %v", c.Envelope)
	}
	c = reduce(t, b, Options{Width: 800, Only: []string{"b700"}})
	if len(c.Series) != 1 || c.Series[0].Segments[0][4][1] != -99 {
		t.Errorf("selected: %v", c.Series)
	}
}

func TestBars(t *testing.T) {
	b := table(column.BigInt, column.String, column.Double)
	for i, v := range []float64{5, 1, -9, 2, 7} {
		b.AppendRow(column.I64(int64(10-i)), column.Str("R1"), column.F64(v))
	}
	c := reduce(t, b, Options{Width: 3 * pixelsPerCategory})
	got := fmt.Sprint(c.Bars, c.Categories, c.OmittedCategories, c.Series)
	if got != "true [10 8 6] 2 [{R1 c2 [[[0 5] [1 -9] [2 7]]] [] <nil> false false}]" {
		t.Error(got)
	}
}

func TestMemoryLimit(t *testing.T) {
	_, err := Reduce(Options{}, func(use func(*column.Batch) error) error {
		for i := range 100 {
			b := table(column.String, column.Double)
			b.AppendRow(column.Str(strings.Repeat("x", 1<<20+i)), column.F64(1))
			if err := use(b); err != nil {
				return err
			}
		}
		return nil
	})
	if !errors.Is(err, errTooLarge) {
		t.Error(err)
	}
}

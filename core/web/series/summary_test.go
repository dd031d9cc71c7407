package series

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/engine/column"
)

func summaryText(s Series) string {
	text, _ := json.Marshal(s.Summary)
	return string(text)
}

// There are more series than the first scan keeps, and far more rows than points.
func TestSummariesCoverAllRows(t *testing.T) {
	for seed := range uint64(6) {
		rng := rand.New(rand.NewPCG(seed, 1))
		b := table(column.Timestamp, column.String, column.Double)
		const rows, names = 20000, maxDetailed + 20
		values, total := map[string][]float64{}, 0.0
		name := func(i int) string { return string(rune('A' + i%names)) }
		all := make([]float64, rows)
		for i := range all {
			all[i] = float64(rng.IntN(2000) - 500)
			values[name(i)] = append(values[name(i)], all[i])
			total += all[i]
		}
		for _, i := range rng.Perm(rows) {
			b.AppendRow(column.I64(int64(i)*second), column.Str(name(i)), column.F64(all[i]))
		}

		stack := seed%2 == 0
		for _, s := range reduce(t, b, Options{Width: 100, Type: Line, Stack: stack, Summarize: true}).Series {
			total -= *s.Summary.Sum
			if s.Remainder {
				continue
			}

			own, sum := values[s.Name], 0.0
			for _, v := range own {
				sum += v
			}
			want := Summary{&own[len(own)-1], new(sum / float64(len(own))), new(slices.Min(own)), new(slices.Max(own)), &sum}
			if got, want := summaryText(s), summaryText(Series{Summary: &want}); got != want {
				t.Errorf("seed %d, %s: %s, want %s", seed, s.Name, got, want)
			}
		}
		if stack && total != 0 {
			t.Errorf("seed %d: the sums of the stack lack %v", seed, total)
		}
	}
}

func TestSummariesOfStepsAndOfHugeValues(t *testing.T) {
	b := table(column.Timestamp, column.String, column.Double)
	for _, row := range []struct {
		at    int64
		name  string
		value float64
	}{
		{1, "held", 7}, {1, "changed", 9}, {20, "changed", 2}, {1, "replaced", 9}, {10, "replaced", 2},
		{20, "huge", math.MaxFloat64}, {30, "huge", math.MaxFloat64},
	} {
		b.AppendRow(column.I64(row.at*second), column.Str(row.name), column.F64(row.value))
	}

	want := map[string]string{
		"held":     `{"last":7,"min":7,"max":7}`,
		"changed":  `{"last":2,"mean":2,"min":2,"max":9,"sum":2}`,
		"replaced": `{"last":2,"mean":2,"min":2,"max":2,"sum":2}`,
		"huge":     `{"last":1.7976931348623157e+308,"min":1.7976931348623157e+308,"max":1.7976931348623157e+308}`,
	}
	c := reduce(t, b, Options{Width: 100, Type: Steps, Summarize: true, Start: func() int64 { return 10 * second }})
	for _, s := range c.Series {
		if got := summaryText(s); got != want[s.Name] || len(c.Series) != len(want) {
			t.Errorf("%s of %d series: %s, want %s", s.Name, len(c.Series), got, want[s.Name])
		}
	}
}

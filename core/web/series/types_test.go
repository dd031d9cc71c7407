package series

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
)

func TestAYearKeepsEveryDay(t *testing.T) {
	b := table(column.Date, column.Double)
	for day := range int64(366) {
		b.AppendRow(column.I64(20000+day), column.F64(float64(day)))
	}
	for _, kind := range []Type{"", Bars} {
		c := reduce(t, b, Options{Width: 300, Type: kind})
		if n := len(c.Series[0].Segments[0]); n != 366 || c.Bars != (kind == "") || c.OmittedCategories != 0 {
			t.Errorf("type %q has %d days, and omits %d", kind, n, c.OmittedCategories)
		}
	}
}

// Each sample's value is shown within an interval of its time, and each point is a sample, in any order of rows.
func TestNoStateIsHidden(t *testing.T) {
	const rows, width = 20000, 200
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 1))
		kind, states := States, int64(4)
		if seed%3 == 0 {
			kind, states = Steps, 2
		}
		var values []int64
		for len(values) < rows {
			values = append(values, slices.Repeat([]int64{rng.Int64N(states)}, 1+rng.IntN(2)*rng.IntN(600))...)
		}
		order := rng.Perm(rows)
		if seed%2 == 0 {
			slices.Sort(order)
		}
		b := table(column.Timestamp, column.BigInt)
		for _, i := range order {
			b.AppendRow(column.I64(int64(i)*second), column.I64(values[i]))
		}
		c := reduce(t, b, Options{Width: width, Type: kind})
		points := c.Series[0].Segments[0]
		shown := make([]bool, rows)
		for n, p := range points {
			at, until, slack := int(p[0]/1000), rows, int(c.Interval/1000)
			if n+1 < len(points) {
				until = int(points[n+1][0] / 1000)
			}
			if values[at] != int64(p[1]) || until <= at {
				t.Fatalf("seed %d: %v is no sample, or out of order", seed, p)
			}
			for i := max(0, at-slack); i < min(rows, until+slack); i++ {
				shown[i] = shown[i] || values[i] == values[at]
			}
		}
		if i := slices.Index(shown, false); i >= 0 || len(points) > 3*width {
			t.Errorf("seed %d: %d points, which hide sample %d", seed, len(points), i)
		}
	}
}

func TestTiedStepsKeepTheOrderOfTheirRows(t *testing.T) {
	for _, tied := range [][2]int64{{9, 1}, {1, 9}} {
		b := table(column.Timestamp, column.BigInt)
		var want [][2]float64
		for _, r := range [][2]int64{{0, 5}, {1, tied[0]}, {1, tied[1]}, {2, 6}, {86400, 7}} {
			b.AppendRow(column.I64(r[0]*second), column.I64(r[1]))
			want = append(want, [2]float64{float64(r[0] * 1000), float64(r[1])})
		}
		if got := reduce(t, b, Options{Width: 200, Type: Steps}).Series[0].Segments[0]; !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	}
}

func TestTotalsIncludeOmittedSeries(t *testing.T) {
	timed, named := table(column.Timestamp, column.String, column.Double), table(column.String, column.Double)
	const devices, total = 200, 200 * 199 / 2
	for at := range int64(5) {
		for i := range devices {
			timed.AppendRow(column.I64(at*hour), column.Str(fmt.Sprint(i)), column.F64(float64(i)))
			named.AppendRow(column.Str(fmt.Sprint(i)), column.F64(float64(i)/5))
		}
	}
	for kind, b := range map[Type]*column.Batch{Line: timed, Bars: timed, Pie: named} {
		c := reduce(t, b, Options{Width: 400, Type: kind, Stack: kind != Pie})
		sum := 0.0
		for _, s := range c.Series {
			sum += s.Segments[0][0][1]
		}
		if len(c.Series) != MaxSeries || math.Abs(sum-total) > 1e-6 {
			t.Errorf("%s has %d series with a total of %v", kind, len(c.Series), sum)
		}
	}
	for _, kind := range []Type{States, Heatmap} {
		timed.Cols[2] = timed.Cols[0]
		timed.Schema.Fields[2].Type = column.Of(column.BigInt)
		if c := reduce(t, timed, Options{Width: 400, Type: kind}); c.OmittedSeries != devices-MaxLanes {
			t.Errorf("%s omits %d series", kind, c.OmittedSeries)
		}
	}
}

func TestStackedLinesAreAligned(t *testing.T) {
	b := table(column.Timestamp, column.String, column.Double)
	for i := range int64(6) {
		b.AppendRow(column.I64(i*second), column.Str(fmt.Sprint(i%2)), column.F64(float64(i)))
	}
	c := reduce(t, b, Options{Width: 400, Type: Line, Stack: true})
	if got := fmt.Sprint(c.Series[0].Segments); got != "[[[0 0] [1000 1] [2000 2] [3000 3] [4000 4] [5000 4]]]" {
		t.Error(got)
	}
}

func TestTheRightAxisGetsItsShare(t *testing.T) {
	b := table(column.Timestamp, column.String, column.Double, column.Double)
	for i := range 20 {
		b.AppendRow(column.I64(0), column.Str(fmt.Sprint(i)), column.F64(1000), column.F64(1))
	}
	c := reduce(t, b, Options{Width: 400, Right: []string{"c3"}})
	if n := len(slices.DeleteFunc(c.Series, func(s Series) bool { return s.Column != "c3" })); n != MaxSeries/2 {
		t.Errorf("%d series", n)
	}
}

func TestValuesThatATypeCannotShow(t *testing.T) {
	many, negative := table(column.Timestamp, column.BigInt), table(column.String, column.Double)
	for i := range int64(MaxStates + 1) {
		many.AppendRow(column.I64(i), column.I64(i))
	}
	negative.AppendRow(column.Str("grid"), column.F64(-1))
	for kind, b := range map[Type]*column.Batch{States: many, Pie: negative} {
		_, err := Reduce(Options{Width: 400, Type: kind}, func(use func(*column.Batch) error) error { return use(b) })
		if err == nil || !strings.Contains(err.Error(), "use type: ") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

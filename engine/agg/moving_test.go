package agg

import (
	"math/rand"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// workCounter is count(*) that also counts the rows that it is given, and its merges.
type workCounter struct {
	*countAcc
	work int
}

func (w *workCounter) Name() string        { return "count" }
func (w *workCounter) Result() column.Type { return column.Of(column.BigInt) }
func (w *workCounter) New() Accumulator    { return w }

func (w *workCounter) Add(ctx *expr.Context, groups []int32, args []*column.Column, sel []int32) {
	w.work += len(groups)
	w.countAcc.Add(ctx, groups, args, sel)
}

func (w *workCounter) Merge(into int32, _ Accumulator, from int32) error {
	w.work++
	return w.countAcc.Merge(into, w.countAcc, from)
}

func TestWorkOfAMovingFrameDoesNotDependOnItsSize(t *testing.T) {
	const rows = 30_000
	rng := rand.New(rand.NewSource(1))
	steps := map[string]func() int64{
		"even":       func() int64 { return 1_000_000 },
		"descending": func() int64 { return -1 },
		"equal":      func() int64 { return 0 },
		"ties":       func() int64 { return rng.Int63n(1000) / 999 },
		"bursts":     func() int64 { return 1 << rng.Intn(40) },
	}

	for name, step := range steps {
		p := &Partition{}
		for i, at := 0, int64(-5000); i < rows; i, at = i+1, at+step() {
			p.Rows = append(p.Rows, int32(i))
			p.Times = append(p.Times, at)
		}

		for _, size := range []int{ShortFrame + 1, 500, 10_000} {
			counter := &workCounter{countAcc: &countAcc{}}
			counter.state = state{&counter.n}
			moving := NewMovingFrame(counter)
			out := column.New(counter.Result(), rows)
			for from := range rows - size {
				if err := moving.Value(p, from, from+size, out); err != nil || out.I64[from] != int64(size) {
					t.Fatalf("%s times: frame %d of %d rows has the count %d, error %v", name, from, size, out.I64[from], err)
				}
			}
			if perRow := counter.work / rows; perRow > blockRows {
				t.Errorf("%s times: frames of %d rows take %d steps each", name, size, perRow)
			}
		}
	}
}

func TestMovingFrameKeepsFewCopiesOfALongValue(t *testing.T) {
	const rows, size = 1100, 1000
	long := strings.Repeat("z", 100_000)
	values := column.New(tStr, rows)
	p := &Partition{}
	for i := range rows {
		values.Append(column.Str("a"))
		p.Rows = append(p.Rows, int32(i))
		p.Times = append(p.Times, int64(i))
	}
	values.Set(1023, column.Str(long)) // the last row before a split
	p.Args = []*column.Column{values, values}

	for _, c := range []aggCase{{name: "max", args: []any{tStr}}, {name: "max_by", args: []any{tStr, tStr}}, {name: "last", args: []any{tStr}}} {
		fn, _ := c.bind(t)
		moving := NewMovingFrame(fn)
		for from := range rows - size {
			if err := moving.Value(p, from, from+size, column.New(tStr, 1)); err != nil {
				t.Fatal(err)
			}
			if copies := moving.Bytes() / len(long); copies > 6 {
				t.Fatalf("%s: frame %d has %d copies", c.name, from, copies)
			}
		}
	}
}

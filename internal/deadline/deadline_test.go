package deadline

import (
	"math/rand"
	"slices"
	"testing"
)

// TestDeadlinesComeInOrder compares the heap with sorting.
func TestDeadlinesComeInOrder(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	for range 200 {
		var h Heap
		var all []Deadline
		for n := range int32(r.Intn(60)) {
			x := Deadline{r.Int63n(20), n}
			h.Push(x.At, x.N)
			all = append(all, x)
		}
		slices.SortFunc(all, func(a, b Deadline) int {
			if a.Before(b) {
				return -1
			}
			return 1
		})
		mark := r.Int63n(22)
		for len(all) > 0 && all[0].At <= mark {
			x, ok := h.Due(mark)
			if !ok || x != all[0] {
				t.Fatalf("got %v %v, want %v", x, ok, all[0])
			}
			all = all[1:]
		}
		if x, ok := h.Due(mark); ok {
			t.Fatalf("%v is after %d", x, mark)
		}
	}
}

func TestAppendUntilIsUntil(t *testing.T) {
	r := rand.New(rand.NewSource(2))
	var fast, slow Heap
	for mark := int64(0); mark < 20_000; mark += r.Int63n(1 << r.Intn(9)) {
		for range r.Intn(200) {
			at, n := mark-5+r.Int63n(400), r.Int31n(50)
			fast.Push(at, n)
			slow.Push(at, n)
		}
		before := []Deadline{{At: mark + 1}}
		got, want := fast.AppendUntil(before, mark), slices.AppendSeq(before, slow.Until(mark))
		if !slices.Equal(got, want) {
			t.Fatalf("at %d: got %v, want %v", mark, got, want)
		}
	}
}

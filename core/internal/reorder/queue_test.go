package reorder

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
)

func TestQueueMergesRunsAndMemory(t *testing.T) {
	rng, q := rand.New(rand.NewPCG(1, 2)), queue{dir: t.TempDir()}
	defer q.close()
	byTime := make([][]string, 50)
	for i := range 5000 {
		x := reading{time: rng.Int64N(50), arrival: uint64(i), cells: []byte(strconv.Itoa(i))}
		if byTime[x.time] = append(byTime[x.time], strconv.Itoa(i)); rng.IntN(3) == 0 {
			q.add(x)
		} else if q.spill(x); rng.IntN(300) == 0 {
			q.endRun()
		}
	}
	q.endRun()
	for time, want := range byTime {
		var got []string
		for x := range q.until(int64(time)) {
			got = append(got, string(x.cells))
		}
		if !slices.Equal(got, want) || q.err != nil {
			t.Fatalf("time %d: %v, want %v; %v", time, got, want, q.err)
		}
	}
	if left, _ := os.ReadDir(q.dir); len(left) > 0 {
		t.Errorf("files are left: %v", left)
	}
}

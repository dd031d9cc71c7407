package spool

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

func at(part string, n int) Position { return Position{Source: "s", Part: part, At: fmt.Sprint(n)} }

func putAt(t *testing.T, s *Spool, text string, ps ...Position) uint64 {
	t.Helper()
	d := reading(text)
	d.Positions = ps
	ch := make(chan uint64, 1)
	if err := s.Append(d, func(n uint64, err error) {
		if err != nil {
			t.Error(err)
		}
		ch <- n
	}); err != nil {
		t.Fatal(err)
	}
	return <-ch
}

// TestPositionsComeWithTheirReadings cuts the power at every fsync: the positions that are found are those behind the newest readings that are.
func TestPositionsComeWithTheirReadings(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	fs := newMemFS()
	s := open(t, fs, small())
	setEpoch(t, s, 1, 0, nil)
	for i := 1; i < 200; i++ {
		part := fmt.Sprint(i % 3)
		if i%5 == 0 { // the direct way: reading and batch in one record
			st := s.State()
			b := &Sealed{Epoch: st.Epoch, Seq: st.NextSeq, Body: []byte("body"), Readings: 1, Positions: Positions{at(part, i)}}
			ch := make(chan error, 1)
			if err := s.Seal(b, 1, func(err error) { ch <- err }); err != nil {
				t.Fatal(err)
			}
			if err := <-ch; err != nil {
				t.Fatal(err)
			}
			s.Acked(st.Epoch, st.NextSeq)
		} else {
			n := putAt(t, s, strings.Repeat("x", 100), at(part, i))
			if i%2 == 0 {
				b := seal(t, s, "sealed", n) // its segments go, and a checkpoint has to know
				s.Acked(b.Epoch, b.Seq)
			}
		}
		again := open(t, fs.Crash(r), small())
		if got, want := again.Positions().Of("s"), s.Positions().Of("s"); !maps.Equal(got, want) || got[part] != fmt.Sprint(i) {
			t.Fatalf("after reading %d: %v, want %v", i, got, want)
		}
		for _, b := range again.Waiting() {
			if body, err := again.Body(b); err != nil || !bytes.Equal(body, []byte("sealed")) && !bytes.Equal(body, []byte("body")) {
				t.Fatalf("batch %d: %q, %v", b.Seq, body, err)
			}
		}
		again.Close()
	}
	putAt(t, s, "end", Position{Source: "s", Part: "1"})
	if got := s.Positions().Of("s"); len(got) != 2 {
		t.Errorf("a part that is finished is still there: %v", got)
	}
}

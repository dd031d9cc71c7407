package stream

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/plan/window"
)

// The parts of an aggregate over windows, each alone.

func storeOf(l paneLayout) *paneStore {
	p := &Pipeline{opt: Options{MaxKeys: 1000}}
	key := expr.NewColumn(0, "k", column.Of(column.BigInt))
	return &paneStore{paneLayout: l, keys: newKeys(p, []expr.Expr{key}), calls: newCalls(nil), tracksChanges: true}
}

// TestPanesAgainstMaps compares the groups of random panes with a map, while panes are packed, unpacked and forgotten.
func TestPanesAgainstMaps(t *testing.T) {
	for seed := range int64(20) {
		r := rand.New(rand.NewSource(seed))
		s := storeOf(paneLayout{Size: 30, Slide: 10, assigned: true, shared: true})
		truth := map[int64]map[int32]bool{}
		for step := range 400 {
			start := int64(step/20*10) + r.Int63n(5)*10
			keys := column.New(column.Of(column.BigInt), 0)
			keys.AppendI64(r.Int63n(100))
			g := s.keys.table.Groups([]*column.Column{keys}, allRows(1), nil)[0]
			pn := s.pane(window.Span{Start: start, End: start + 10})
			s.reserve(pn)
			s.addGroups(pn, []int32{g}, false)
			if truth[start] == nil {
				truth[start] = map[int32]bool{}
			}
			truth[start][g] = true
			switch end := int64(step / 20 * 10); r.Intn(10) {
			case 0:
				s.packClosed(end)
			case 1:
				s.removeBefore(end)
				maps.DeleteFunc(truth, func(start int64, _ map[int32]bool) bool { return start+30 <= end })
			}
			checkPanes(t, s, truth)
		}
	}
}

func checkPanes(t *testing.T, s *paneStore, truth map[int64]map[int32]bool) {
	t.Helper()
	held := 0
	for _, pn := range s.panes {
		var got []int32
		eachBit(s.groupsOf(pn), func(g int32) { got = append(got, g) })
		if want := slices.Sorted(maps.Keys(truth[pn.span.Start])); !slices.Equal(got, want) || pn.n != len(want) {
			t.Fatalf("pane %v has %v, want %v", pn.span, got, want)
		}
		held += pn.n
	}
	if len(s.panes) != len(truth) || s.held != int64(held) {
		t.Fatalf("%d panes with %d groups, want %d with %d", len(s.panes), s.held, len(truth), held)
	}
}

// TestRowsAreLateWhenNoWindowTakesThem compares the limit with looking at every window of a time.
func TestRowsAreLateWhenNoWindowTakesThem(t *testing.T) {
	for _, spec := range []window.Spec{{Size: 10, Slide: 10}, {Size: 30, Slide: 10, Start: 3}, {Size: 25, Slide: 10}} {
		p := &Pipeline{mode: plan.Append}
		l := lateRows{p: p, layout: &paneLayout{Spec: spec, assigned: true}, mark: &mark{late: 100}, allowed: 7}
		if got := l.closedEnd(noMark); got != 93 {
			t.Fatalf("windows are closed up to %d, want 93", got)
		}
		if got := l.closedEnd(95); got != 95 {
			t.Fatalf("windows are closed up to %d although those up to 95 were given up", got)
		}
		for at := range int64(150) {
			taken := slices.ContainsFunc(spec.Windows(nil, at), func(w window.Span) bool { return w.End > 93 })
			if late := at < l.firstOnTime(93); late == taken {
				t.Errorf("%+v: time %d is late: %t, but a window takes it: %t", spec, at, late, taken)
			}
		}
	}
}

// TestAWindowIsProvisionalUntilAllItsRowsAreFinal follows one window through the log.
func TestAWindowIsProvisionalUntilAllItsRowsAreFinal(t *testing.T) {
	l := newEmissionLog(1)
	l.listed, l.repeatsFinal = true, true
	w, all := window.Span{Start: 0, End: 10}, []uint64{0b111}
	missing, final := Completeness{Known: true, Complete: 1, Expected: 2}, Completeness{Known: true, Complete: 2, Expected: 2}
	steps := []struct {
		do   func()
		want string
	}{
		{func() { l.noteFirst(w, all, missing) }, "1 provisional, next 10"},
		{func() { l.noteRevision(w, all, []uint64{0b001}, final) }, "1 provisional, next 10"},
		{func() { l.noteRevision(w, all, []uint64{0b110}, final) }, "0 provisional, next never"},
		{func() { l.noteRevision(w, all, []uint64{0b010}, missing) }, "1 provisional, next 10"},
		{func() { l.markLost(10) }, "1 provisional, next never"},
		{func() { l.forget(10) }, "0 provisional, next never"},
	}
	for i, s := range steps {
		s.do()
		var state bytes.Buffer
		fmt.Fprintf(&state, "%d provisional, next ", l.incomplete())
		if l.findProvisional(); l.nextProvisional == never {
			state.WriteString("never")
		} else {
			fmt.Fprint(&state, l.nextProvisional)
		}
		if state.String() != s.want {
			t.Fatalf("step %d: %s, want %s", i, &state, s.want)
		}
	}
	if l.keepClosed(WindowInfo{Start: 0}) || !l.keepClosed(WindowInfo{Start: 10}) || len(l.closed) != 1 || l.closed[0].Start != 10 {
		t.Fatalf("one closed window is kept, the newest: %+v", l.closed)
	}
}

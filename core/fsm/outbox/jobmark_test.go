package outbox_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"signalbox/core/fsm/outbox"
)

// origins names where each batch of an outbox comes from.
func origins(t *testing.T, ob *outbox.Outbox) string {
	batches, _, err := ob.Read(0, 1<<20, 0)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, b := range batches {
		switch {
		case !b.OfJob:
			names = append(names, "live")
		case b.Backfill:
			names = append(names, "backfill")
		default:
			names = append(names, "job")
		}
	}
	return strings.Join(names, " ")
}

func TestADurableJobMarkSurvivesASnapshot(t *testing.T) {
	const marked = "job live backfill live"
	for durable, want := range map[bool]string{true: marked, false: "live live live live"} {
		ob, loaded := open(t, outbox.Options{}), open(t, outbox.Options{})
		ob.Register([]string{"mqtt"})
		ob.MarkJob(outbox.JobMark{Changes: 2, Durable: durable})
		ob.Append(1, 1, slices.Concat(changes(1, 0), changes(1, 1), changes(1, 1)), nil)
		ob.MarkJob(outbox.JobMark{Changes: 1, Alone: true, Backfill: true, Durable: durable})
		ob.Append(2, 2, changes(2, 1), nil)
		ob.Append(3, 3, changes(3, 1), nil)
		var snapshot bytes.Buffer
		frozen := ob.Freeze()
		if err := errors.Join(frozen.Write(&snapshot), loaded.Load(&snapshot)); err != nil {
			t.Fatal(err)
		}
		frozen.Release()
		if before, after := origins(t, ob), origins(t, loaded); before != marked || after != want {
			t.Errorf("durable %v: %q, and %q after a snapshot; want %q and %q", durable, before, after, marked, want)
		}
	}
}

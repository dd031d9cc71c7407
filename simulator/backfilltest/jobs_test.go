package backfilltest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/errcode"
)

// during applies SQL on another node, and calls meanwhile once, before its first item of a kind.
func (s *site) during(sql string, kind fsm.ItemKind, meanwhile func(job catalog.Job)) (jobs int, err error) {
	seen := map[uint64]bool{}
	c := s.newCatalog("n1", submitFunc(func(it fsm.Item) (fsm.Result, error) {
		if it.Kind == kind && meanwhile != nil {
			meanwhile(s.Jobs()[0])
			meanwhile = nil
		}
		for _, j := range s.Jobs() {
			seen[j.ID] = true
		}
		return s.submitter(-1)(it)
	}))
	_, err = c.Apply(s.t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("q.sql", sql)}})
	if left := s.Jobs(); len(left) > 0 {
		s.t.Errorf("jobs are left: %+v", left)
	}
	return len(seen), err
}

func TestUnrelatedChangesNeitherWaitNorRestartAJob(t *testing.T) {
	other := revisable("y", "1 second", perRoute)
	for _, kind := range []fsm.ItemKind{fsm.ItemChunk, fsm.ItemChange} {
		s, ref := newSite(t, 1, "").run(80), newSite(t, 1, questions+other).run(80)
		jobs, err := s.during(questions, kind, func(catalog.Job) {
			s.edit(other, "")
			s.seats() // which one of the tables reads
			s.run(20)
		})
		if jobs != 1 || err != nil {
			t.Errorf("%d jobs, %v", jobs, err)
		}
		ref.seats()
		s.equals(ref.run(20))
	}
}

func TestCancel(t *testing.T) {
	s := newSite(t, 1, tableOf(perBus, "")).run(80)
	_, err := s.during(tableOf(perBus, newFilter), fsm.ItemChange, func(j catalog.Job) {
		if _, err := s.CancelJob(t.Context(), j.ID); err != nil || !j.Cancelable || j.Phase != "catching up" {
			t.Errorf("%+v, %v", j, err)
		}
	})
	if err == nil || !strings.Contains(err.Error(), "canceled") {
		t.Errorf("the canceled apply: %v", err)
	}
	s.equals(newSite(t, 1, tableOf(perBus, "")).run(80))
	_, _ = s.newCatalog("n0", s.submitter(1)).Forget(t.Context(), forgetting("bus", b3))
	if _, err := s.CancelJob(t.Context(), s.Jobs()[0].ID); errcode.Of(err) != errcode.Conflict {
		t.Errorf("canceling a forget: %v", err)
	}
}

func TestFromNowEndsTheBackfillOfItsTable(t *testing.T) {
	s := newSite(t, 1, "").run(80)
	_, err := s.during(tableOf(perBus, ""), fsm.ItemChange, func(catalog.Job) { s.edit(tableOf(perBus, ""), "now") })
	s.must(err)
	s.holds("(SELECT count(*) FROM x) = 0")
}

func TestATombstoneIsErasedOnce(t *testing.T) {
	s, flushes := newSite(t, 1, tableOf(perBus, "")).run(40), 0
	_, err := s.Forget(t.Context(), forgetting("bus", b3))
	s.must(err)
	restarted := s.newCatalog("n0", s.submitter(-1))
	restarted.Stored = func(context.Context, uint64) error {
		flushes++
		return nil
	}
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		restarted.Log = testlog.Messages(func(problem string) { t.Error(problem) })
		restarted.Run(ctx, func() bool { return true })
	})
	if flushes != 1 {
		t.Errorf("results.db was flushed %d times in a minute", flushes)
	}
}

func TestDeliveredFollowsTheSlowestSink(t *testing.T) {
	s := newSite(t, 1, tableOf(perBus, "")).run(60)
	index := uint64(len(s.log))
	before := s.nodes[0].Delivered(index)
	s.add(fsm.SinkAckItem(fsm.SinkAck{Cursors: []fsm.SinkCursor{{Name: "a", UpTo: index}}}))
	if after := s.nodes[0].Delivered(index); before || !after {
		t.Errorf("delivered before the sink's acknowledgement: %v, after it: %v", before, after)
	}
}

// A node that returns by a snapshot has not seen the entries that deleted readings or changed retention.
func TestASnapshotTellsHistoryWhatToDelete(t *testing.T) {
	s, away := newSite(t, 1, "").run(60), newSite(t, 1, "").run(60).nodes[0]
	_, err := s.Forget(t.Context(), forgetting("bus", b3))
	s.must(err)
	s.forgetRange(nil, 10, 20)
	s.edit(strings.Replace(base, "key 'bus'", "key 'bus', retention '1 hour'", 1), "")
	away.Machine = s.nodes[1].Machine
	s.restart(away)
	s.nodes[1] = away
	s.add(fsm.TickItem())
	for _, gap := range away.history.Gaps() {
		away.history.Settle(gap, nil, 0)
	}
	sameRows(t, "readings", rows(t, away, "bus"), s.rows("bus"))
	for range 3 {
		away.history.Sync()()
		s.clock += time.Hour.Microseconds()
		s.add(fsm.TickItem())
	}
	away.history.Sync()()
	_, err = away.history.Expire(t.Context())
	s.must(err)
	if left := rows(t, away, "bus"); len(left) > 0 {
		t.Errorf("%d readings have outlived their retention", len(left))
	}
}

// The level may rise at any step of a job of feature level 3.
func TestJobsAtLevel3(t *testing.T) {
	t.Parallel()
	ref := newSite(t, 1, sensitive)
	commands := func(s *site) {
		s.run(100).edit(sensitive, "")
		s.load(trip("b9", "r1", 30, 90))
		s.refresh("windows", 0, 50)
		_, err := s.Forget(t.Context(), forgetting("bus", b3))
		s.must(err)
	}
	commands(ref)
	for raiseAt, raised := 1, true; raised; raiseAt += 5 {
		s, items := newSiteAt(t, 3, 1, ""), 0
		s.Catalog = s.newCatalog("n0", submitFunc(func(it fsm.Item) (fsm.Result, error) {
			items++
			if items == raiseAt {
				s.level = engine.Level
				s.add(fsm.RaiseItem(s.level))
			}
			return s.add(it)[0], nil
		}))
		commands(s)
		s.hasTablesOf(ref)
		raised = items >= raiseAt
	}
}

func TestAnImportAddsNoSecondWatermark(t *testing.T) {
	s := newSite(t, 1, tableOf(perRoute, ""))
	s.load(trip("b1", "r1", -500, -499))
	for i := range int64(100) { // an agent that writes the stream in another case advances slowly
		s.clock += 1_000_000
		low := (siteStart + i*1000) * 1000
		s.add(fsm.HeartbeatItem("depot0",
			&wire.Heartbeat{Epoch: 1, Frontiers: []wire.Frontier{{Stream: "BUS", MaxTime: low, LowWater: low}}}))
	}
	var last []string
	s.must(s.History().Entries(history.Ask{After: uint64(len(s.log) - 90)}, func(in *engine.Input) error {
		for _, c := range in.Certified {
			last = append(last, c.Stream)
		}
		return nil
	}))
	if got := slices.Compact(last); !slices.Equal(got, []string{"BUS"}) {
		t.Errorf("watermarks of %v", got)
	}
}

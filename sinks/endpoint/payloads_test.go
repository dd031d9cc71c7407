package endpoint

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// command is a row of a table whose payload is its event.
func command(second uint64, row string, edit ...func(*ddl.Endpoint)) sinks.Batch {
	b := events(ddl.JSONObject, second, row)
	b.Table.Destinations.Payload = "event"
	for _, change := range edit {
		change(&b.Table.Destinations.Endpoint)
	}
	return b
}

type clockNode struct {
	topics.NoNode
	second *atomic.Int64
}

func (n clockNode) Now() time.Time { return time.Unix(n.second.Load(), 0) }

// storedBatches is a sinks.Historian for batches in the order of their time.
type storedBatches []sinks.Batch

func (s storedBatches) History(p engine.Past) error {
	for i := len(s) - 1; i >= 0 && p.Use(s[i].Rows, []engine.RowID{s[i].IDs[0]}); i-- {
	}
	return nil
}

type brokenStore struct{}

func (brokenStore) History(engine.Past) error { return errors.New("locked") }

func TestAPayloadIsSentAsItIs(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL})
	if err := write(t, s, command(1, "a:ON"), command(2, "a:"), command(3, `a:{"on": true}`)); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, c := range r.take() {
		got = append(got, c.header.Get("Content-Type")+" "+c.body)
	}
	if want := plainText + ` ON|application/json {"on": true}`; strings.Join(got, "|") != want {
		t.Errorf("got %q, want %q", got, want)
	}

	inArray := func(e *ddl.Endpoint) { e.Format = ddl.JSONArray }
	expect(t, s, r, "[1,2]", command(4, "a:1", inArray), command(5, "a:2", inArray))
}

func TestAnOlderCommandIsDroppedAndReported(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL + "/{van}"})
	expect(t, s, r, "ON", command(5, "a:ON"))
	expect(t, s, r, "other van", command(3, "a:OFF"), command(4, "b:other van"))

	reported := s.Conditions()
	if s.Dropped("events") != (commands.Dropped{Stale: 1}) || len(reported) != 1 || !strings.Contains(reported[0].Message, "endpoint_late") {
		t.Errorf("%+v, %+v", s.Dropped("events"), reported)
	}

	next := open(t, Options{URL: r.URL + "/{van}"})
	next.SetHistory(storedBatches{command(5, "a:ON")})
	expect(t, next, r, "", command(3, "a:OFF"))
	expect(t, next, r, "OFF", command(3, "a:OFF", func(e *ddl.Endpoint) { e.Late = true }))
}

func TestCommandsThatALeaderHasLeftWaitingAreNotTakenForSent(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL + "/{van}"})
	first, second, other := command(1, "a:1"), command(2, "a:2"), command(3, "b:3")
	s.SetRows(func(string) engine.Changes {
		rows := events(ddl.JSONObject, 0).Rows
		for _, b := range []sinks.Batch{first, second, other} {
			rows.AppendRow(b.Rows.Row(0)...)
		}
		return engine.Changes{Rows: rows, IDs: []engine.RowID{first.IDs[0], second.IDs[0], other.IDs[0]}}
	})

	s.Inherit([]sinks.Lane{s.LaneOf(&first, 0)})
	expect(t, s, r, "3", other)
	expect(t, s, r, "1|2", first, second)
}

// listingNode keeps the topics that are reported as unsent.
type listingNode struct {
	topics.NoNode
	unsent map[string]commands.Unsent
}

func (n listingNode) Unsent() map[string]commands.Unsent { return n.unsent }

func (n listingNode) RecordUnsent(_ context.Context, added []commands.Unsent, ended []string) error {
	for _, u := range added {
		n.unsent[u.Topic] = u
	}
	for _, topic := range ended {
		delete(n.unsent, topic)
	}
	return nil
}

func TestTheFirstCommandOfAURLIsReportedIfARepairComputesIt(t *testing.T) {
	r, node := newReceiver(t), listingNode{unsent: map[string]commands.Unsent{}}
	s := open(t, Options{URL: r.URL + "/{van}"})
	s.SetNode(node)

	backfilled, repaired := command(1, "a:ON"), command(2, "b:ON")
	backfilled.OfJob = true
	backfilled.Backfill = true
	expect(t, s, r, "", backfilled)
	if len(node.unsent) != 0 {
		t.Errorf("after a backfill: %v", node.unsent)
	}

	repaired.OfJob = true
	expect(t, s, r, "", repaired)
	if len(node.unsent) != 1 {
		t.Errorf("after a repair: %v", node.unsent)
	}

	expect(t, s, r, "ON", command(3, "b:ON"))
	if len(node.unsent) != 0 {
		t.Errorf("after a live command: %v", node.unsent)
	}
}

func TestACommandExpiresWhileItWaitsForAnother(t *testing.T) {
	r, node := newReceiver(t), clockNode{second: new(atomic.Int64)}
	r.answers(func(*call, http.Header) (int, string) {
		node.second.Store(100)
		return http.StatusOK, ""
	})
	s := open(t, Options{URL: r.URL + "/{van}"})
	s.SetNode(node)

	maxAge := func(e *ddl.Endpoint) { e.MaxAge = time.Minute }
	expect(t, s, r, "first|fresh", command(1, "a:first", maxAge), command(2, "b:old", maxAge), command(50, "c:fresh", maxAge))
	if got := s.Dropped("events"); got != (commands.Dropped{TooOld: 1}) {
		t.Errorf("dropped: %+v", got)
	}
}

func TestASyncSendsOnlyTheNewestCommand(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL + "/{van}"})
	s.SetHistory(storedBatches{})
	expect(t, s, r, "1", command(1, "a:1"))

	stored := storedBatches{command(1, "a:1"), command(2, "b:2"), command(3, "a:3"), command(4, "a:4")}
	for i := range stored {
		stored[i].Resent = true
		stored[i].Table.Destinations.Endpoint.MaxAge = time.Second
	}
	s.SetHistory(brokenStore{})
	if err := write(t, s, stored[:3]...); err == nil || r.taken() != "" {
		t.Errorf("without results.db: %v", err)
	}

	s.SetHistory(stored)
	expect(t, s, r, "2", stored[:3]...)
	expect(t, s, r, "4", stored[3])
}

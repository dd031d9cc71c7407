package health

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/raftstore"
)

// alone is a state machine that applies what is submitted at once.
type alone struct {
	*fsm.Machine
	index uint64
	clock int64
}

func (a *alone) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	a.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: a.clock}, []fsm.Item{it})
	return a.Apply(raftstore.Entry{Index: a.index, Term: 1, Data: data}).([]fsm.Result)[0], nil
}

// TestBuiltInAlerts: trouble of agents and nodes fires, and its end ends it; a dropped alert stays away.
func TestBuiltInAlerts(t *testing.T) {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	a := &alone{Machine: m, clock: 1_700_000_000e6}
	c := &catalog.Catalog{State: m, Submit: a}
	if err := Declare(t.Context(), m, c); err != nil {
		t.Fatal(err)
	}
	ok := health{agent: "shop", state: "live", free: -1, full: -1, certificates: -1, backup: -1}
	up := health{node: "core1", state: "up", behind: -1, rejected: -1, free: 50, full: -1, certificates: 300, backup: 0, spool: -1}
	report := func(list ...health) string {
		t.Helper()
		for range 11 { // minutes: longer than every for
			rows := column.NewBatch(engine.HealthSchema, 0)
			for _, h := range list {
				rows.AppendRow(h.row(a.clock)...)
			}
			if r, _ := a.Submit(t.Context(), fsm.HealthItem(rows)); r.Verdict != fsm.Applied {
				t.Fatal(r)
			}
			a.clock += 60e6
		}
		var firing []string
		active, _, _ := m.Alerts(0)
		for _, x := range active {
			firing = append(firing, x.Rule+" "+string(x.State)+" "+x.Labels[0].Value+x.Annotations[0].Value[:1])
		}
		return strings.Join(firing, ", ")
	}
	with := func(h health, change func(*health)) health { change(&h); return h }
	for _, step := range []struct {
		h    health
		want string
	}{
		{ok, ""}, {up, ""},
		{with(ok, func(h *health) { h.state = "offline" }), "SiteOffline firing shops"},
		{with(ok, func(h *health) { h.state = "retired" }), ""},
		{with(ok, func(h *health) { h.behind = 20 }), "AgentBehind firing shops"},
		{ok, ""},
		{with(ok, func(h *health) { h.spool = 70 }), "SpoolFilling firing shopT"},
		{ok, ""},
		{with(ok, func(h *health) { h.rejected = 50 }), "ReadingsRejected firing shop5"},
		{ok, "ReadingsRejected firing shop0"}, {ok, ""},
		{with(up, func(h *health) { h.state, h.free = "away", -1 }), "NodeAway firing core1T"},
		{with(up, func(h *health) { h.free = 9 }), "DiskFilling firing core1T"},
		{with(up, func(h *health) { h.full = 3 }), "DiskFilling firing core1T"},
		{with(up, func(h *health) { h.backup = 1 }), "BackupLate firing core1T"},
		{with(up, func(h *health) { h.certificates = 13 }), "CertificateEnds firing core1T"},
		{up, ""},
		{health{agent: "shop", device: "F07", ahead: 59, behind: -1, rejected: -1, free: -1, full: -1, certificates: -1, backup: -1, spool: -1}, ""},
		{health{agent: "shop", device: "F07", ahead: 3600, behind: -1, rejected: -1, free: -1, full: -1, certificates: -1, backup: -1, spool: -1}, "DeviceClock firing shopT"},
		{health{agent: "shop", device: "F07", behind: -1, rejected: -1, free: -1, full: -1, certificates: -1, backup: -1, spool: -1}, ""},
		{health{receiver: "boss", state: "failing", behind: -1, rejected: -1, free: -1, full: -1, certificates: -1}, "ReceiverFails firing bossN"},
		{health{receiver: "boss", state: "ok", behind: -1, rejected: -1, free: -1, full: -1, certificates: -1}, ""},
		{health{receiver: "sink cassandra", state: "behind", behind: -1, rejected: -1, free: -1, full: -1, certificates: -1}, "SinkBehind firing sink cassandraR"},
		{health{receiver: "sink cassandra", state: "ok", behind: -1, rejected: -1, free: -1, full: -1, certificates: -1}, ""},
	} {
		if got := report(step.h); got != step.want {
			t.Errorf("%+v: %q, want %q", step.h, got, step.want)
		}
	}
	if _, err := a.Submit(t.Context(), fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "liar", Install: [16]byte{1}})); err != nil {
		t.Fatal(err)
	}
	rows := column.NewBatch(engine.HealthSchema, 1)
	rows.AppendRow((&health{agent: "shop", state: "offline"}).row(a.clock)...)
	frame, err := wire.EncodeFrame(nil, rows)
	if err != nil {
		t.Fatal(err)
	}
	body, err := wire.AppendBatch(nil, &wire.Batch{Received: a.clock * 1000, Frames: [][]byte{frame}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Submit(t.Context(), fsm.BatchItem(wire.BatchID{Agent: "liar", Epoch: 1, Seq: 1}, wire.HashBody(body), body)); err != nil {
		t.Fatal(err)
	}
	if s := m.Status(); s.Engine.Rejected["unknown_stream"] != 1 || s.Counters.Applied != 0 {
		t.Errorf("an agent says how another one is: %+v", s.Engine.Rejected)
	}
	for range 2 {
		if _, err := c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("d.sql", "DROP ALERT signalbox/NodeAway")}}); err != nil {
			t.Fatal(err)
		}
		if err := Declare(t.Context(), m, c); err != nil {
			t.Fatal(err)
		}
	}
	if got := report(with(up, func(h *health) { h.state = "away" })); got != "" {
		t.Errorf("dropped, and there again: %s", got)
	}
}

// site is one agent, a state machine and the leader that reports on them.
type site struct {
	*testing.T
	*alone
	reporter *reporter
	beat     wire.Heartbeat
}

func newSite(t *testing.T) *site {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{T: t, alone: &alone{Machine: m, clock: 1_700_000_000e6}, beat: wire.Heartbeat{Epoch: 1}}
	c := &catalog.Catalog{State: m, Submit: s.alone}
	s.must(Declare(t.Context(), m, c))
	_, err = c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("lab.sql", "CREATE STREAM lab (time TIMESTAMP, t BIGINT)")}})
	s.must(err)
	s.submit(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: "shop", Install: [16]byte{1}}))
	s.lead()
	s.round(1)
	return s
}

func (s *site) must(err error) {
	if s.Helper(); err != nil {
		s.Fatal(err)
	}
}

func (s *site) submit(it fsm.Item) {
	if r, _ := s.Submit(s.Context(), it); r.Verdict != fsm.Applied {
		s.Fatal(r)
	}
}

// lead begins as a new leader does.
func (s *site) lead() {
	s.reporter = &reporter{Submit: s.alone, Machine: s.Machine,
		Clock:   func() time.Time { return time.UnixMicro(s.clock) },
		lastRow: map[string]health{}, writtenAt: map[string]time.Time{}, seen: map[string][2]uint64{}}
}

// round sends good readings and rows that the agent rejected, and reports. It returns whether an alert fires.
func (s *site) round(good int, reasons ...string) bool {
	s.clock += reportEvery.Microseconds()
	at, str := column.Field{Name: "time", Type: column.Of(column.Timestamp)}, column.Of(column.String)
	readings := column.NewBatch(&column.Schema{Name: "lab", Fields: []column.Field{at, {Name: "t", Type: column.Of(column.BigInt)}}}, good)
	for range good {
		readings.AppendRow(column.I64(s.clock), column.I64(4))
	}
	refused := column.NewBatch(&column.Schema{Name: engine.RejectedStream, Fields: []column.Field{at, {Name: "stream", Type: str},
		{Name: "topic", Type: str}, {Name: "reason", Type: str}, {Name: "detail", Type: str}, {Name: "payload", Type: str}}}, len(reasons))
	for _, why := range reasons {
		refused.AppendRow(column.I64(s.clock), column.Str("lab"), column.Str("lab/K3"), column.Str(why), column.Str(""), column.Str(""))
	}
	s.beat.Received += uint64(good + len(reasons))
	s.beat.Rejected += uint64(len(reasons))
	batch := wire.Batch{Received: s.clock * 1000}
	for _, rows := range []*column.Batch{readings, refused} {
		if rows.Len == 0 {
			continue
		}
		frame, err := wire.EncodeFrame(nil, rows)
		s.must(err)
		batch.Frames = append(batch.Frames, frame)
	}
	body, err := wire.AppendBatch(nil, &batch)
	s.must(err)
	s.beat.Sent++
	s.submit(fsm.BatchItem(wire.BatchID{Agent: "shop", Epoch: 1, Seq: s.beat.Sent}, wire.HashBody(body), body))
	now := s.Status()
	now.Agents[0].EdgeReceived, now.Agents[0].EdgeRejected = s.beat.Received, s.beat.Rejected // as its heartbeat says
	s.must(s.reporter.report(s.Context(), Status{Tick: now.Tick, Agents: now.Agents, Cleared: now.Cleared}, time.UnixMicro(s.clock)))
	active, _, _ := s.Alerts(0)
	return len(active) > 0
}

func TestEmptyMessagesStartNoAlert(t *testing.T) {
	s := newSite(t)
	if s.round(3, "cleared") || s.round(0, "cleared", "cleared") {
		t.Fatal("an empty message starts the alert")
	}
	if !s.round(19, append(slices.Repeat([]string{"cleared"}, 50), "malformed")...) {
		t.Error("empty messages hide a wrong one")
	}
}

func TestARejectedReadingCountsOnce(t *testing.T) {
	if newSite(t).round(24, "malformed") {
		t.Error("1 of 25 starts the alert")
	}
}

// The alert ends about 15 minutes after the first report without rejected readings, whoever leads.
func TestTheAlertOfRejectedReadingsEnds(t *testing.T) {
	s := newSite(t)
	if !s.round(1, "malformed") {
		t.Fatal("no alert")
	}
	rounds := 0
	for ; s.round(1) && rounds < 1000; rounds++ {
		if rounds == 7 || rounds == 16 {
			s.lead()
		}
	}
	if took := time.Duration(rounds) * reportEvery; took < 15*time.Minute || took > 17*time.Minute {
		t.Errorf("it ends after %v", took)
	}
}

// The alert waits for a broker that starts anew, and does not end because its agent goes, too.
func TestAnAgentWithoutItsBroker(t *testing.T) {
	s := newSite(t)
	fires := func(rounds int, backlog *wire.Queue) bool {
		for range rounds {
			s.clock += reportEvery.Microseconds()
			if backlog != nil {
				s.submit(fsm.HeartbeatItem("shop", &wire.Heartbeat{Epoch: 1, Backlog: *backlog}))
			}
			now := s.Status()
			s.must(s.reporter.report(s.Context(), Status{Tick: now.Tick, Agents: now.Agents}, time.UnixMicro(s.clock)))
		}
		active, _, _ := s.Alerts(0)
		return slices.ContainsFunc(active, func(a alert.Active) bool { return a.Rule == "BrokerAway" && a.State == alert.Firing })
	}
	away := wire.NoSource(s.clock * 1000)
	for _, step := range []struct {
		what    string
		rounds  int
		backlog *wire.Queue
		want    bool
	}{
		{"readings in the spool", 8, &wire.Queue{Readings: 5, Oldest: away.Oldest}, false},
		{"half a minute", 2, &away, false},
		{"a minute and a half", 4, &away, true},
		{"the agent is offline", 8, nil, true},
		{"both are back", 1, &wire.Queue{}, false},
	} {
		if got := fires(step.rounds, step.backlog); got != step.want {
			t.Errorf("%s: fires = %v", step.what, got)
		}
	}
}

func TestParkedForThreeDays(t *testing.T) {
	s := newSite(t)
	s.submit(fsm.RaiseItem(fsm.FleetLevel))
	c := &catalog.Catalog{State: s.Machine, Submit: s.alone}
	s.must(Declare(t.Context(), s.Machine, c))
	files := []catalog.File{catalog.Text("r.yaml", "groups: [{name: g, rules: [{alert: Unused, from: '`$health`', "+
		"expr: state = 'parked' AND config = 'local', by: [agent], for: 3d}]}]")}
	_, err := catalog.Plan(engine.New(engine.Options{}), files) // as signalbox check does
	s.must(err)
	_, err = c.Apply(t.Context(), catalog.Request{Files: files})
	s.must(err)
	s.submit(fsm.ReportItem("shop", [16]byte{}, &wire.Report{Stop: wire.Parked}))
	for _, step := range []struct {
		hours int
		want  alert.State
	}{{71, alert.Pending}, {2, alert.Firing}} {
		for range step.hours * 60 {
			s.clock += 60e6
			s.submit(fsm.TickItem())
			now := Status{Level: s.Level(), Tick: s.clock, Agents: s.Status().Agents}
			s.must(s.reporter.report(t.Context(), now, time.UnixMicro(s.clock)))
		}
		if active, _, _ := s.Alerts(0); len(active) != 1 || active[0].Rule != "Unused" || active[0].State != step.want {
			t.Errorf("want only Unused, %s: %+v", step.want, active)
		}
	}
}

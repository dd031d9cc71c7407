package clustersim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/cluster/rescue"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// An operation starts at a quiet point, acts on the cluster and on the model, and leaves every process running.
type operation struct {
	name   string
	weight int
	run    func(*sim)
}

var operations = []operation{
	{"readings", 12, (*sim).readings},
	{"edit", 7, func(s *sim) { s.edit(pick(s, s.nodes)) }},
	{"new table", 1, (*sim).newTable},
	{"forget", 4, func(s *sim) { s.forget(pick(s, s.nodes)) }},
	{"interrupted forget", 1, (*sim).interruptForget},
	{"import", 3, (*sim).importReadings},
	{"refresh", 3, (*sim).refresh},
	{"change prices", 2, (*sim).changePrices},
	{"change rows", 2, (*sim).changeRows},
	{"two commands", 2, (*sim).twoCommands},
	{"retire", 2, (*sim).retire},
	{"hours pass", 4, (*sim).passHours},
	{"retention passes", 2, (*sim).passRetention},
	{"restart agent", 1, (*sim).restartAgent},
	{"restart cluster", 1, (*sim).restartCluster},
	{"restart node", 1, func(s *sim) { s.outage(func(n *node) { s.stop(n.process) }) }},
	{"kill node", 2, func(s *sim) { s.outage(s.kill) }},
	{"wipe disk", 1, func(s *sim) { s.outage(s.wipe) }},
	{"damage history", 2, func(s *sim) { s.outage(s.damageHistory) }},
	{"damage log", 1, func(s *sim) { s.outage(s.damageLog) }},
	{"damage results", 1, func(s *sim) { s.outage(s.damageResults) }},
	{"backup and restore", 1, func(s *sim) { s.restoreAfter(func() { s.readings(); s.awaitDelivered() }) }},
	{"sink outage", 3, (*sim).sinkOutage},
	{"sink restore", 2, (*sim).sinkRestore},
	{"tunnel", 1, trip((*sim).tunnel)},
	{"slow link", 1, trip((*sim).slowLink)},
	{"second tunnel", 1, trip((*sim).secondTunnel)},
	{"failover in a tunnel", 1, trip((*sim).failoverInTunnel)},
	{"long absence", 0, trip((*sim).longAbsence)}, // see simulate
	{"night", 1, trip((*sim).night)},
	{"restore in a tunnel", 1, trip((*sim).restoreInTunnel)},
	{"frozen clock", 2, trip((*sim).frozenClock)},
	{"workshop", 2, trip((*sim).workshop)},
	{"depot start", 2, trip((*sim).depotStart)},
	{"parking", 2, trip((*sim).parking)},
	{"rollout", 2, trip((*sim).rollout)},
}

func (s *sim) nextOperation() operation {
	var weighted []operation
	for _, op := range operations {
		wanted, err := regexp.MatchString(*only, op.name)
		s.must(err)
		if *only != "" {
			op.weight = max(op.weight, 1)
		}
		if wanted {
			weighted = append(weighted, slices.Repeat([]operation{op}, op.weight)...)
		}
	}
	if weighted == nil {
		s.t.Fatalf("-only %s matches no operation", *only)
	}
	return pick(s, weighted)
}

// The first device sends with every batch, passes every filter and is never removed, so no total is ever empty.
const anchor, maxFilter = "A", 60

func (s *sim) readings() { s.send(s.model.hour, s.someDevices()) }

func (s *sim) someDevices() []string {
	return []string{anchor, pick(s, devices), pick(s, devices), pick(s, devices)}
}

// send gives the agents one reading per device. It does not wait for the cluster.
func (s *sim) send(hour time.Time, from []string) {
	var sent []string
	for _, device := range from {
		kwh := 1 + s.rand.IntN(99)
		if device == anchor {
			kwh = max(kwh, maxFilter)
		}
		s.write(s.agents[slices.Index(devices, device)%len(s.agents)], s.model.record(hour, device, kwh))
		sent = append(sent, fmt.Sprint(device, "=", kwh))
	}
	s.note("send %v for %s", sent, hour.Format("Jan 2 15h"))
}

// command repeats a request while its failure is temporary. After an attempt with an unknown outcome, "not found"
// means that the attempt succeeded.
func (s *sim) command(what string, do func(context.Context) error) {
	attempts := 0
	s.await(what, func() error {
		ctx, cancel := context.WithTimeout(s.t.Context(), *patience)
		defer cancel()
		attempts++
		err := do(ctx)
		switch code := errcode.Of(err); {
		case err == nil, code == errcode.NotFound && attempts > 1:
			return nil
		case code != errcode.Unavailable && code != errcode.Conflict:
			s.t.Fatalf("%s: %v (%s)", what, err, code)
		}
		return err
	})
}

func (s *sim) request(via *node, dryRun bool) (answer *catalog.Answer) {
	r := catalog.Request{DryRun: dryRun, Files: []catalog.File{catalog.Text("pipeline.sql", s.model.pipeline())}}
	s.command("apply", func(ctx context.Context) (err error) {
		answer, err = via.client.Apply(ctx, r)
		return err
	})
	return answer
}

func (s *sim) apply(via *node) { s.request(via, false) }

// backfill applies a new or edited table, which must have its rows when apply returns. It first waits for the watermark
// to pass the table's ended windows: readings carry the start of the hour, so the agents take them for a late feed, and
// their frontiers trail the clock.
func (s *sim) backfill(via *node, t *table) {
	if end := s.model.lastEnd(t); !end.IsZero() {
		s.awaitWatermark(via, "meter", end)
	}
	s.apply(via)
	s.verifyAnswer(via, 0, s.model.expectTable(t))
}

// edit changes the filter of a table, and sometimes its window, which backfills it.
func (s *sim) edit(via *node) {
	t := pick(s, s.model.tables)
	t.least = (t.least + 1 + s.rand.IntN(maxFilter-1)) % maxFilter
	if t.window > perReading && s.rand.IntN(3) == 0 {
		t.window = pick(s, []time.Duration{time.Hour, 2 * time.Hour})
	}
	s.note("edit %s via %s: kwh >= %d, window %v", t.name, via.name, t.least, t.window)
	plan := s.request(via, true).Steps
	loses := slices.ContainsFunc(plan, func(x ddl.Step) bool { return x.Name == t.name && x.Loses() })
	if loses != s.model.loses(t) {
		s.t.Fatalf("the plan reports a loss: %v, want %v: %+v", loses, !loses, plan)
	}
	s.model.backfill(t)
	s.backfill(via, t)
}

func (s *sim) newTable() {
	via := pick(s, s.nodes)
	t := &table{name: fmt.Sprint("added", len(s.model.tables)), window: time.Hour, perDevice: s.rand.IntN(2) == 0}
	s.note("add %s via %s", t.name, via.name)
	s.model.declare(t)
	s.backfill(via, t)
}

// removable picks a device other than the anchor from the keys of a map.
func removable[V any](s *sim, from map[string]V) (device string, ok bool) {
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(from)), func(d string) bool { return d == anchor })
	if len(others) == 0 {
		return "", false
	}
	return pick(s, others), true
}

func (s *sim) forget(via *node) {
	device, ok := removable(s, s.model.known)
	if !ok {
		return
	}
	s.note("forget %s via %s", device, via.name)
	s.model.forget(device)
	s.command("forget", func(ctx context.Context) error { return via.forget(ctx, device) })
}

func (n *node) forget(ctx context.Context, device string) error {
	_, err := n.client.Forget(ctx, api.ForgetRequest{Stream: "meter", Key: map[string]string{"device": device}})
	return err
}

// interruptForget cancels a forget and kills its node as soon as the readings are gone. The cluster must finish it.
func (s *sim) interruptForget() {
	via, device := pick(s, s.nodes), pick(s, devices[1:])
	s.send(s.model.hour, []string{device})
	s.awaitDelivered()
	s.note("forget %s via %s, which is killed", device, via.name)
	s.model.forget(device)
	ctx, cancel := context.WithCancel(s.t.Context())
	defer cancel()
	go func() {
		for ctx.Err() == nil && via.forget(ctx, device) != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	s.awaitAnswer(via, s.model.expectStream())
	cancel()
	s.kill(via)
	s.readings()
	s.awaitDelivered()
	s.startNodes(via)
}

func (s *sim) retire() {
	device, ok := removable(s, s.model.latest)
	if !ok {
		return
	}
	via := pick(s, s.nodes)
	s.note("retire %s via %s", device, via.name)
	delete(s.model.latest, device)
	for _, r := range s.model.history {
		if r.at.After(s.model.retired[device]) {
			s.model.retired[device] = r.at
		}
	}
	s.command("retire", func(ctx context.Context) error {
		_, err := via.client.RetireDevice(ctx, catalog.Device{Stream: "meter", Key: map[string]string{"device": device}})
		return err
	})
}

// stepClock moves the clock forward at a quiet point, and waits until nodes and agents follow.
func (s *sim) stepClock(by time.Duration) {
	s.awaitDelivered()
	s.model.hour = s.model.hour.Add(by)
	s.note("clock to %s", s.model.hour.Format("Jan 2 15h"))
	s.clock.set(s.model.hour)
	s.awaitHealthy()
	s.awaitDelivered()
}

// passHours closes windows. Late readings come first, because revisions are rate-limited by the clock.
func (s *sim) passHours() {
	age := s.model.hour.Sub(s.model.since)
	if age >= retention-3*time.Hour {
		s.passRetention()
		return
	}
	s.send(s.model.since.Add(time.Duration(s.rand.IntN(int(age.Hours())+1))*time.Hour), s.someDevices())
	by := time.Duration(1+s.rand.IntN(2)) * time.Hour
	if s.stepClock(by); by > retention/8 { // which ends the history file; the other nodes compact meanwhile
		s.awaitCompacted(s.nodes[0])
	}
}

// passRetention lets all history expire.
func (s *sim) passRetention() {
	s.readings()
	last, by := s.model.hour, pick(s, []time.Duration{18 * time.Hour, 3 * 24 * time.Hour})
	s.stepClock(by)
	s.model.expire()
	if by < core.DefaultLateness { // history now covers a part of this window, which must never replace the whole
		s.send(last, s.someDevices())
	}
	s.stepClock(time.Hour) // a jump of days closes windows only after the date has held for a while
	s.readings()
	for _, n := range s.nodes {
		s.awaitAnswer(n, s.model.expectStream())
		s.await("the retention of recent on "+n.name, func() error { return s.compareResults(n.resultsPath(), s.model.expectRecent()) })
	}
}

func (s *sim) restartAgent() {
	a := pick(s, s.agents)
	s.readings()
	s.note("restart %s", a.name)
	s.stop(a.process)
	s.startAgent(a)
}

func (s *sim) restartCluster() {
	s.stopCluster()
	s.readings()
	s.startNodes(s.nodes...)
}

// outage takes a node down while readings arrive, and changes things while it is away. As soon as it is back, before
// it can have repaired anything, it is asked for the readings or for a change.
func (s *sim) outage(takeDown func(*node)) {
	i := s.rand.IntN(len(s.nodes))
	n, other := s.nodes[i], s.nodes[(i+1)%len(s.nodes)]
	s.readings()
	s.note("%s goes down", n.name)
	takeDown(n)
	s.readings()
	s.awaitDelivered()
	pick(s, []func(*node){s.edit, s.forget, s.outrunLog, func(via *node) { s.forget(via); s.outrunLog(via) }})(other)
	index := s.awaitDelivered()
	s.note("%s returns", n.name)
	s.startNodes(n)
	s.verifyAnswer(n, index, expectation{"SELECT 1", []string{"1"}})
	pick(s, []func(*node){s.edit, s.forget, func(n *node) { s.verifyAnswer(n, index, s.model.expectStream()) }})(n)
}

// outrunLog writes so many entries that a node which is away will probably return by a snapshot.
func (s *sim) outrunLog(*node) {
	for range (snapshotEntries + trailingEntries) / 4 {
		s.readings()
	}
}

func (s *sim) wipe(n *node) {
	s.stop(n.process)
	s.must(os.RemoveAll(n.dir))
}

func (s *sim) damageHistory(n *node) {
	s.stop(n.process)
	s.damageFile(filepath.Join(n.dir, rescue.HistoryDir), ".history")
}

func (s *sim) damageLog(n *node) {
	s.stop(n.process)
	s.damageFile(filepath.Join(n.dir, rescue.LogDir), ".wal")
}

// damageResults destroys the header: SQLite has no checksums that would find a flipped bit in a row.
func (s *sim) damageResults(n *node) {
	s.stop(n.process)
	s.must(os.WriteFile(n.resultsPath(), bytes.Repeat([]byte("damage"), 1000), 0o600))
}

// restoreAfter takes a backup, lets something happen and loses all nodes. The agents resend what came after the backup.
func (s *sim) restoreAfter(meanwhile func()) {
	from, to := pick(s, s.nodes), pick(s, s.nodes)
	s.note("back up %s, restore to %s", from.name, to.name)
	var saved []byte
	s.command("backup", func(ctx context.Context) error {
		_, body, err := from.client.Backup(ctx)
		if err != nil {
			return err
		}
		defer body.Close()
		saved, err = io.ReadAll(body)
		return err
	})
	meanwhile()
	s.stopCluster()
	for _, n := range s.nodes {
		s.wipe(n)
	}
	_, err := core.Restore(bytes.NewReader(saved), to.dir)
	s.must(err)
	s.startNodes(s.nodes...)
}

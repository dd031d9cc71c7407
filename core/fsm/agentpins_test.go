package fsm_test

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm"
	sampling "signalbox/deploy/dev/sample"
	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

var pinAgents = flag.Bool("pin-agents", false, "write "+agentPinFile+"; only with the code of the last release")

const (
	agentPinFile  = "testdata/agent-hashes.txt"
	agentPinSeeds = 10
)

const agentPinTables = pinnedTables + `
CREATE STREAM meters (time TIMESTAMP, n BIGINT);
CREATE STREAMING TABLE once OPTIONS (allowed_lateness '0 seconds') ` + doorWindows + `;
CREATE STREAMING TABLE short OPTIONS (allowed_lateness '10 seconds') ` + doorWindows + ";"

// troubledFleet is six agents to which everything happens that can change who waits for whom.
type troubledFleet struct {
	*network // only its clock, its machine and the encoding of batches
	*rand.Rand
	agents   []*troubledAgent
	imported uint64
	backup   []byte

	results, certificates, statuses, snapshots xxh3.Hasher
}

type troubledAgent struct {
	link
	hello    wire.Hello
	sent     [][]byte // the batches of its epoch
	frozen   bool
	noSource int64 // ns
	returns  int   // seconds until its link is up
}

func newTroubledFleet(t *testing.T, level int, seed uint64) *troubledFleet {
	f := &troubledFleet{network: &network{t: t, clock: clockStart}, Rand: rand.New(rand.NewPCG(seed, uint64(level)))}
	opts := fsm.Options{Engine: engine.DefaultOptions(), LargeFleet: int(seed%2) * 3, MaxAgents: 7, Run: f.run,
		Log: testlog.Messages(func(text string) { fmt.Fprintln(&f.results, text) })}
	opts.RunsPooled = true
	opts.Engine.DefaultLateness = 24 * 3600 * second
	var err error
	f.m, err = fsm.New(opts)
	f.must(err)
	streams := networkStreams
	if level == engine.FirstLevel {
		streams = strings.ReplaceAll(streams, " OPTIONS (key 'bus')", "")
	}
	for _, r := range f.submit(fsm.RaiseItem(level), leaderOf("first"), sqlItem(streams+agentPinTables), pinnedRules(60)) {
		if r.Verdict != fsm.Applied {
			t.Fatal(r.Reason)
		}
	}
	for i := range 6 {
		a := &troubledAgent{name: fmt.Sprint("b", i), capacity: 1 + 3*i}
		f.agents = append(f.agents, a)
		f.connect(a)
	}
	feed := f.agents[0]
	feed.slow = []int64{45, 150, 200}[seed%3] * second
	feed.keepsClocks = seed%4 != 2
	return f
}

func leaderOf(cluster string) fsm.Item {
	return fsm.LeaderReadyItem(fsm.LeaderReady{Term: 1, Node: "n0", Cluster: cluster})
}

func (f *troubledFleet) run(e *engine.Engine, in *engine.Input) (*engine.Output, error) {
	for _, c := range in.Certified {
		fmt.Fprintln(&f.certificates, in.Index, c.Stream, c.LowWater, c.AgentsComplete, c.AgentsExpected, c.Behind)
	}
	fmt.Fprintln(&f.certificates, in.Frontiers)
	out, err := e.Apply(in)
	f.must(err)
	_, _ = f.results.Write(alert.AppendTransitions(nil, out.Alerts)) // it never fails
	return out, nil
}

// submit applies an entry whose items may be refused.
func (f *troubledFleet) submit(items ...fsm.Item) []fsm.Result {
	f.index++
	results := apply(f.t, f.m, f.index, fsm.EncodeEntry(nil, fsm.Header{Clock: f.clock}, items))
	_, chain := f.m.Chain()
	for _, r := range results {
		fmt.Fprintln(&f.results, chain, r.Verdict, r.Epoch, r.Seq, r.Reason, r.Code, r.Welcome)
	}
	return results
}

// connect says Hello. In a new epoch, the agent resends its last batches under their first names.
func (f *troubledFleet) connect(a *troubledAgent) {
	h := &a.hello
	h.Protocol, h.Agent = wire.Protocol, a.name
	h.Applied, h.NextSeq = uint64(len(a.sent)), uint64(len(a.sent)+1)
	h.Sealed = nil
	if h.Applied > 0 {
		h.Sealed = []wire.SeqHash{{Seq: h.Applied, Hash: wire.HashBody(a.sent[h.Applied-1])}}
	}
	welcome := f.submit(fsm.GrantItem(h))[0].Welcome
	if welcome == nil || welcome.Epoch == h.Epoch {
		return
	}
	old, epoch := a.sent, h.Epoch
	a.sent, h.Epoch = nil, welcome.Epoch
	for i := max(0, len(old)-2-f.IntN(8)); i < len(old); i++ {
		f.submit(a.next(old[i], wire.Name{Epoch: epoch, Seq: uint64(i + 1)}))
	}
}

func (a *troubledAgent) next(body []byte, first wire.Name) fsm.Item {
	a.sent = append(a.sent, body)
	id := wire.BatchID{Agent: a.name, Epoch: a.hello.Epoch, Seq: uint64(len(a.sent)), First: first}
	return fsm.BatchItem(id, wire.HashBody(body), body)
}

// traffic returns what an agent sends in one second.
func (f *troubledFleet) traffic(a *troubledAgent) (items []fsm.Item) {
	if a.frozen || a.noSource != 0 {
		a.slow += second
	}
	var live []sample
	if a.noSource == 0 && f.IntN(2) == 0 {
		live = []sample{{"door", a.name, f.clock - a.slow, 30 + f.Int64N(60)}}
	}
	if a.returns > 0 {
		a.backlog = append(a.backlog, live...)
		if a.returns--; a.returns == 0 && f.IntN(5) > 0 {
			f.connect(a)
		}
		return nil
	}
	if live != nil {
		items = append(items, a.next(f.body(&a.link, wire.Live, live), wire.Name{}))
	}
	if old := a.backlog[:min(len(a.backlog), a.capacity)]; len(old) > 0 {
		a.backlog = a.backlog[len(old):]
		items = append(items, a.next(f.body(&a.link, wire.Backlog, old), wire.Name{}))
	}
	if f.IntN(3) == 0 {
		return items
	}
	beat := &wire.Heartbeat{Epoch: a.hello.Epoch, Sent: uint64(len(a.sent) + f.IntN(5)/4), Received: f.index,
		Frontiers: f.frontiers(&a.link)[:1+f.IntN(3)], Others: f.Int64N(2) * (f.clock - a.slow) * 1000,
		Backlog: wire.Queue{Readings: uint64(len(a.backlog)), Oldest: a.noSource}, Spool: uint8(len(a.backlog)),
		Linger: a.linger * 1000, KeepsClocks: a.keepsClocks, Clocks: wire.Clocks{{Device: a.name, Ahead: -a.slow}}}
	if a.sourceBehind {
		beat.MarkSourceBehind()
	}
	return append(items, fsm.HeartbeatItem(a.name, beat))
}

// trouble lets one thing happen to an agent.
func (f *troubledFleet) trouble(a *troubledAgent) {
	leave := func(item fsm.Item) {
		f.submit(item)
		a.returns = f.IntN(70)
	}
	report := func(stop wire.Stop) fsm.Item {
		return fsm.ReportItem(a.name, a.hello.Session, &wire.Report{LastMessage: f.clock * 1000, Unsent: f.Uint64N(2),
			Stop: stop, Managed: f.IntN(2) == 0})
	}
	troubles := []func(){
		func() { leave(fsm.TickItem()) },
		func() { leave(report(wire.Running)) },
		func() { leave(report(wire.Parked)) },
		func() { leave(report(wire.Stopped)) },
		func() { leave(fsm.ParkItem(a.name)) },
		func() { leave(fsm.RetireItem(a.name)) },
		func() { leave(fsm.PassItem(fsm.Pass{Kind: fsm.PassRevoked, Name: a.name})) },
		func() {
			f.submit(fsm.FactsItem(a.name, fsm.AgentFacts{EstimatedTimes: 3, ParksOnStop: f.m.Level() > 4}))
		},
		func() { a.frozen, a.sourceBehind, a.linger = true, f.IntN(4) == 0, f.Int64N(2)*20*second },
		func() { a.noSource = f.clock * 1000 },
		func() { a.slow = -f.Int64N(400) * second },
		func() { a.frozen, a.sourceBehind, a.noSource, a.slow = false, false, 0, 0 },
		func() { // a restart, perhaps of another release
			a.frozen, a.sourceBehind, a.noSource, a.slow = false, false, 0, 0
			a.hello.Session[0]++
			a.hello.Version = fmt.Sprint(f.IntN(2))
			f.connect(a)
		},
		func() { // a reinstallation, after which the old process asks for its name back
			old := a.hello
			a.hello.Install[0]++
			a.hello.Session[0]++
			f.connect(a)
			f.submit(fsm.GrantItem(&old))
		},
		func() { // a copy under another name
			clone := troubledAgent{name: a.name + "x", hello: a.hello, sent: a.sent}
			f.connect(&clone)
		},
		func() { // an undecodable batch, its duplicate, a conflict, a gap and a wrong epoch
			bad := a.next([]byte("bad"), wire.Name{})
			epoch, seq := a.hello.Epoch, uint64(len(a.sent))
			f.submit(bad, bad, batch(f.t, a.name, epoch, seq, nil), batch(f.t, a.name, epoch, seq+2, nil),
				batch(f.t, a.name, epoch+1, 1, nil))
		},
		func() { // lost readings, and another spelling of the imported stream
			body, err := wire.AppendBatch(nil, &wire.Batch{Gaps: []wire.Gap{{Readings: 2, Reason: wire.GapRestored}},
				Frontiers: []wire.Frontier{{Stream: "Meters", MaxTime: f.clock * 1000, LowWater: f.clock * 1000}}})
			f.must(err)
			f.submit(a.next(body, wire.Name{}))
		},
	}
	troubles[f.IntN(len(troubles))]()
}

// incident lets something happen to the whole cluster at certain seconds.
func (f *troubledFleet) incident(at int) {
	door := func(options string) fsm.Item {
		return sqlItem("CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus', " + options + ")")
	}
	switch at {
	case 10, 310:
		f.importReading()
	case 60, 270:
		f.submit(door("parked_when 'n < 60'"))
	case 240:
		f.submit(door("agents 'b0, b1, b2, b3'"))
	case 180:
		f.backup = snapshot(f.t, f.m)
	case 190:
		f.must(f.m.Restore(bytes.NewReader(f.backup)))
		f.submit(leaderOf("restored"))
		for _, a := range f.agents {
			f.connect(a)
		}
	case 330:
		for _, a := range f.agents {
			a.returns = 45 + f.IntN(20)
		}
	case 300, 370, 450:
		f.clock += []int64{-100, -15, 45, 100, int64(at/450) * 30 * 3600}[f.IntN(5)] * second
		f.submit([]fsm.Item{fsm.TickItem(), leaderOf("restored")}[f.IntN(2)])
	}
}

func (f *troubledFleet) importReading() {
	if !feature.At(f.m.Level()).Has(feature.Jobs) {
		return
	}
	rows := column.NewBatch(&column.Schema{Name: "meters", Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)}, {Name: "n", Type: column.Of(column.BigInt)}}}, 1)
	rows.AppendRow(column.I64(f.clock-3600*second), column.I64(1))
	frame, err := wire.EncodeFrame(nil, rows)
	f.must(err)
	r := f.submit(fsm.ImportItem(fsm.ImportStep{Stream: "meters", After: f.imported, Frame: frame}))[0]
	if f.imported++; r.Verdict != fsm.Applied {
		f.t.Fatal(r.Reason)
	}
}

// agentHashes drives a fleet that ends at a level. With every third seed it rises from the level before.
func agentHashes(t *testing.T, level int, seed uint64) string {
	first := level
	if seed%3 == 1 {
		first = max(engine.FirstLevel, level-1)
	}
	f := newTroubledFleet(t, first, seed)
	for at := range 480 {
		if at == 100 {
			f.submit(fsm.RaiseItem(level))
		}
		f.incident(at)
		// Two entries at the same time: the second one certifies only the streams that are marked dirty.
		for _, half := range [][]*troubledAgent{f.agents[:3], f.agents[3:]} {
			var items []fsm.Item
			for _, a := range half {
				items = append(items, f.traffic(a)...)
			}
			f.submit(items...)
		}
		if f.IntN(7) == 0 {
			f.trouble(f.agents[1+f.IntN(5)])
		}
		status := f.m.Status()
		fmt.Fprintln(&f.statuses, withoutTrustedCAs.Replace(printReleased(status.Agents)),
			status.Streams, status.Counters, f.m.AgentNames())
		if at%20 == 19 {
			state := snapshot(t, f.m)
			_, _ = f.snapshots.Write(state) // it never fails
			if at%60 == 59 {
				f.must(f.m.Restore(bytes.NewReader(state)))
			}
		}
		f.clock += second
	}
	return fmt.Sprintf("results %016x certificates %016x status %016x snapshots %016x",
		f.results.Sum64(), f.certificates.Sum64(), f.statuses.Sum64(), f.snapshots.Sum64())
}

// withoutTrustedCAs removes the last field of printed AgentFacts if it is empty, as it must be at these levels.
var withoutTrustedCAs = strings.NewReplacer("false }", "false}", "true }", "true}")

// Logs of a released level must replay to the same answers, watermarks and snapshots for ever.
func TestReleasedLevelsKeepTheirWatermarks(t *testing.T) {
	t.Parallel()
	checkPins(t, agentPinFile, *pinAgents, sampling.Count[uint64](t, agentPinSeeds), agentHashes)
}

// checkPins compares the hashes of each released level and seed with a file, or writes it.
func checkPins(t *testing.T, file string, write bool, seeds uint64, hashes func(*testing.T, int, uint64) string) {
	pinned, err := os.ReadFile(file)
	if err != nil && !write {
		t.Fatal(err)
	}
	var lines strings.Builder
	for level := engine.FirstLevel; level <= lastPinnedLevel; level++ {
		for seed := range seeds {
			line := fmt.Sprintf("level %d seed %d: %s\n", level, seed, hashes(t, level, seed))
			if lines.WriteString(line); !write && !bytes.Contains(pinned, []byte(line)) {
				t.Errorf("%s lacks %s", file, line)
			}
		}
	}
	if write {
		if err := os.WriteFile(file, []byte(lines.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// printReleased prints agents without the last field of their Diagnosis, which is private and in no release.
func printReleased(agents []fsm.AgentStatus) string {
	var list []string
	for _, a := range agents {
		whole := fmt.Sprint(a.Diagnosis)
		list = append(list, strings.Replace(fmt.Sprint(a), whole, whole[:strings.LastIndex(whole, " ")]+"}", 1))
	}
	return fmt.Sprint(list)
}

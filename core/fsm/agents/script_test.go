package agents

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

var rewrite = flag.Bool("rewrite", false, "write the results into testdata/*.txt; read every changed line afterwards")

// start is second 0 of a scenario, in µs.
const start = 1_800_000_000 * second

// scenario runs the lines of a script, and is the Host of its Tracker. DESIGN.md describes the language.
type scenario struct {
	t       *testing.T
	tracker *Tracker
	clock   Clock
	cursors map[string]Cursor // as the agents know them

	forbidden      string // the agent that may write no stream
	showsFrontiers bool
	certificate    engine.Certified // the last one
	remarks        []string         // of the current line
}

// words are an event's name, its agent, and options of the form key or key=number.
type words []string

func (w words) number(key string, otherwise int64) int64 {
	for _, word := range w {
		if k, v, _ := strings.Cut(word, "="); k == key {
			n, err := strconv.ParseInt(cmp.Or(v, "1"), 10, 64)
			if err != nil {
				panic(err)
			}
			return n
		}
	}
	return otherwise
}

func (w words) count(key string, otherwise uint64) uint64 {
	return uint64(w.number(key, int64(otherwise)))
}
func (w words) has(key string) bool { return w.number(key, 0) != 0 }

func nanosAt(s int64) int64       { return (start + s*second) * 1000 }
func secondOf(micros int64) int64 { return (micros - start) / second }

func newScenario(t *testing.T, w words) *scenario {
	s := &scenario{t: t, cursors: map[string]Cursor{}, showsFrontiers: w.has("frontiers")}
	limits := Limits{IdleTimeout: 30 * second, MaxAgents: 3, LargeFleet: int(w.number("large", 64))}
	s.tracker = New(s, limits, feature.At(int(w.number("level", engine.Level))))
	return s
}

func (s *scenario) remark(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); text != "" {
		s.remarks = append(s.remarks, text)
	}
}

// answer remarks the first clause of a text for people.
func (s *scenario) answer(note string, err error) {
	if err != nil {
		note = "refused, " + err.Error()
	}
	s.remark("%s", strings.TrimSpace(note[:strings.IndexAny(note+":", ":(")]))
}

func (s *scenario) allows(agent string) bool                            { return agent != s.forbidden }
func (s *scenario) Admits(_, agent string, _ []engine.StreamBatch) bool { return s.allows(agent) }
func (s *scenario) Senders(string) func(string) bool                    { return s.allows }
func (s *scenario) ParksBy(string, uint64) bool                         { return true }
func (s *scenario) ParkAgent(string)                                    { s.remark("ParkAgent") }
func (s *scenario) UnparkAgent(string, int64, int64)                    { s.remark("UnparkAgent") }
func (s *scenario) AgentRelaunched(string, int64, int64)                { s.remark("AgentRelaunched") }
func (s *scenario) RetireAgent(string, int64)                           { s.remark("RetireAgent") }

func (s *scenario) fencedUnless(applied bool) {
	if !applied {
		s.remark("fenced")
	}
}

func (s *scenario) event(w words) {
	t, c, name := s.tracker, s.clock, append(w, "")[1]
	switch w[0] {
	case "tick":
	case "leader":
		s.clock.Resumed = true
	case "doubt":
		s.clock.Doubtful = true
	case "clock":
		t.ClockSet(c, w.number("step", 0)*second)
	case "import":
		t.Import(c, name)
	case "forbid":
		s.forbidden = name
	case "join":
		for _, name := range w[1:] {
			s.hello(name, nil)
			s.heartbeat(name, nil)
		}
		s.remarks = nil
	case "hello":
		s.hello(name, w)
	case "beat":
		s.heartbeat(name, w)
	case "batch":
		s.batch(name, w)
	case "report", "stop", "signoff":
		r := &wire.Report{Unsent: w.count("unsent", 0)}
		r.Stop = map[string]wire.Stop{"report": wire.Running, "stop": wire.Stopped, "signoff": wire.Parked}[w[0]]
		r.Managed = w.has("managed")
		s.fencedUnless(t.Report(c, name, [16]byte{byte(w.number("session", 0))}, r))
	case "handshake":
		s.fencedUnless(t.Handshake(name, Facts{ParksOnStop: w.has("parks")}))
	case "reading":
		at := c.Now - w.number("lag", 0)*second
		t.ParkingVerdicts([]engine.ParkingVerdict{{Agent: name, Stream: "bus", Time: at, Parked: w.has("parked")}})
	case "reject":
		t.Rejected(c, Rejection{Agent: name, Detail: "no such column", ByCore: true})
	case "park":
		s.answer(t.Park(c, name))
	case "revoke":
		t.Revoke(c, name)
	case "retire":
		_, note, err := t.Retire(c, name)
		s.answer(note, err)
	case "vehicle?":
		s.remark("%v", t.IsVehicle(name, func(string) *bool { return new(w.has("central")) }))
	case "counts?":
		a, _ := t.Agent(c, name)
		s.remark("%d applied, %d duplicate, %d rejected", a.Counts.Applied, a.Counts.Duplicate, a.Counts.Rejected)
	default:
		s.t.Fatalf("unknown event %q", w)
	}
}

func (s *scenario) hello(name string, w words) {
	at := s.cursors[name]
	h := &wire.Hello{Agent: name, Generation: w.count("generation", 0), Epoch: w.count("epoch", at.Epoch),
		NextSeq: w.count("next", at.Seq+1), Version: fmt.Sprint(w.number("version", 0)),
		Install: [16]byte{byte(w.number("install", 0))}, Session: [16]byte{byte(w.number("session", 0))}}
	if seq := w.count("sealed", 0); seq != 0 {
		h.Sealed = []wire.SeqHash{{Seq: seq, Hash: wire.Hash{byte(w.number("hash", 0))}}}
	}
	welcome, err := s.tracker.Hello(s.clock, h, 0)
	if s.answer("", err); err != nil {
		return
	}
	s.cursors[name] = Cursor{welcome.Epoch, welcome.Applied}
	s.remark("at %d/%d", welcome.Epoch, welcome.Applied)
	if h.Sealed != nil {
		s.remark("hashes: %d", len(welcome.Hashes))
	}
}

func (s *scenario) frontiers(w words) []wire.Frontier {
	low := w.number("low", secondOf(s.clock.Now)-w.number("lag", 0))
	return []wire.Frontier{{Stream: "bus", LowWater: nanosAt(low), MaxTime: nanosAt(w.number("newest", low))}}
}

func (s *scenario) heartbeat(name string, w words) {
	hb := &wire.Heartbeat{Epoch: w.count("epoch", s.cursors[name].Epoch), Sent: w.count("sent", 0),
		Frontiers: s.frontiers(w), Backlog: wire.Queue{Readings: w.count("backlog", 0)},
		Linger: w.number("linger", 0) * second * 1000, KeepsClocks: w.has("keep")}
	if w.has("unnamed") {
		hb.Others = hb.Frontiers[0].LowWater
		hb.Frontiers = nil
	}
	if w.has("nosource") {
		hb.Backlog.Oldest = nanosAt(w.number("nosource", 0))
	}
	if w.has("doors") {
		hb.Frontiers = append(hb.Frontiers, wire.Frontier{Stream: "door", LowWater: s.clock.Now * 1000})
	}
	if w.has("holds") {
		hb.Reduction = &wire.Reduction{Holds: []wire.Hold{{Stream: "bus" + wire.HoldOpen, Micros: second}}}
	}
	if w.has("unread") {
		hb.MarkSourceBehind()
	}
	_, current := s.tracker.Heartbeat(s.clock, name, hb)
	s.fencedUnless(current)
}

// batch sends one reading. By default it is the agent's next batch, and its hash is its sequence number.
func (s *scenario) batch(name string, w words) {
	at := s.cursors[name]
	id := wire.BatchID{Epoch: w.count("epoch", at.Epoch), Seq: w.count("seq", at.Seq+1)}
	if w.has("first") {
		id.First = wire.Name{Epoch: 1, Seq: w.count("first", 0)}
	}
	r := s.tracker.Batch([]byte(name), id, wire.Hash{byte(w.count("hash", cmp.Or(id.First.Seq, id.Seq)))})
	if r.Verdict != Accepted {
		verdicts := [...]string{Duplicate: "duplicate", Gap: "gap", Conflict: "conflict", Fenced: "fenced"}
		s.remark("%s at %d/%d", verdicts[r.Verdict], r.Epoch, r.Seq)
	}
	if r.Verdict != Accepted && r.Verdict != Duplicate {
		return
	}
	s.cursors[name] = r.Cursor
	x := Content{Readings: 1, Body: &wire.Batch{Lane: wire.Live, Frontiers: s.frontiers(w)}}
	if w.has("backlog") {
		x.Body.Lane = wire.Backlog
	}
	if w.has("corrupt") {
		x.Rejection = "corrupt"
	}
	s.tracker.Content(s.clock, &r, x)
}

func encode(v *View) []byte { return wire.AppendRecord(nil, allSections(v.Encode)) }

func allSections(pass func(*wire.Fields, Section)) wire.RecordFunc {
	return func(f *wire.Fields) {
		for section := range SectionFacts + 1 {
			pass(f, section)
		}
	}
}

func (s *scenario) entry(at int64, events string) {
	view := s.tracker.View(s.clock)
	before := encode(view)
	s.clock = Clock{Now: start + at*second}
	s.tracker.BeginEntry()
	for event := range strings.SplitSeq(events, ";") {
		s.event(strings.Fields(event))
	}
	s.tracker.EndEntry(s.clock)
	certificates, frontiers := s.tracker.Certify(s.clock)
	for _, c := range certificates {
		s.certificate = c
		s.certificate.Behind = append([]engine.Behind(nil), c.Behind...)
	}
	for _, f := range frontiers {
		if s.showsFrontiers {
			s.remark("%s", frontierText(f))
		}
	}
	if !bytes.Equal(before, encode(view)) {
		s.t.Errorf("%d %s has changed an earlier View", at, events)
	}
}

func frontierText(f engine.Frontier) string {
	text := fmt.Sprintf("%s has sent %d", f.Agent, secondOf(f.Low))
	if f.Low == 0 {
		text = f.Agent + " withdrawn"
	}
	if f.Pending {
		text += " and has more"
	}
	if f.LateFrom != 0 {
		text += fmt.Sprintf(", late from %d", secondOf(f.LateFrom))
	}
	return text
}

// line runs an entry for each second of its input, and returns the input with its results.
func (s *scenario) line(input string, afterEntry func(*Tracker)) string {
	seconds, events, _ := strings.Cut(input, " ")
	var from, to int64
	if n, err := fmt.Sscanf(seconds, "%d-%d", &from, &to); n == 0 {
		s.t.Fatalf("%s: %v", input, err)
	}
	s.remarks = nil
	for at := from; at <= max(from, to); at++ {
		s.entry(at, events)
		afterEntry(s.tracker)
	}
	var states []string
	for a := range s.tracker.View(s.clock).Agents() {
		states = append(states, a.State.String())
	}
	watermark := "-"
	if c := s.certificate; c.Stream != "" {
		watermark = fmt.Sprintf("%3d %d/%d", secondOf(c.LowWater), c.AgentsComplete, c.AgentsExpected)
	}
	return strings.TrimRight(fmt.Sprintf("%-44s | %-15s | %7s | %-13s | %s", input, strings.Join(states, " "),
		watermark, stream.MissingText(s.certificate.Behind), strings.Join(s.remarks, "; ")), " |")
}

// runScripts returns the lines whose results differ from those in the files.
func runScripts(t *testing.T, write bool, afterEntry func(*Tracker)) (differences []string) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		script, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var s *scenario
		lines := strings.Split(string(script), "\n")
		for i, want := range lines {
			switch input, _, _ := strings.Cut(want, "|"); {
			case want == "" || want[0] == '#':
			case strings.HasPrefix(want, "new"):
				s = newScenario(t, strings.Fields(want))
			default:
				lines[i] = s.line(strings.TrimSpace(input), afterEntry)
			}
			if lines[i] != want && !write {
				differences = append(differences, fmt.Sprintf("%s:%d\n got %s\nwant %s", file, i+1, lines[i], want))
			}
		}
		if write {
			if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	return differences
}

func TestScenarios(t *testing.T) {
	for _, d := range runScripts(t, *rewrite, func(*Tracker) {}) {
		t.Error(d)
	}
}

func restore(t *testing.T, tracker *Tracker) {
	stored := encode(tracker.View(Clock{}))
	*tracker = *New(tracker.host, tracker.limits, tracker.features)
	if err := wire.ReadRecord(stored, "agents", allSections(tracker.Decode)); err != nil {
		t.Fatal(err)
	}
}

func TestScenariosWithARestoreAfterEachEntry(t *testing.T) {
	for _, d := range runScripts(t, false, func(tracker *Tracker) { restore(t, tracker) }) {
		t.Error(d)
	}
}

func TestScenariosNoticePlantedBugs(t *testing.T) {
	for bug, plant := range map[string]func(*agent){
		"cursors are forgotten":            func(a *agent) { a.applied, a.hashes = 0, nil },
		"hashes are forgotten":             func(a *agent) { a.hashes = nil },
		"the last epoch's hashes are lost": func(a *agent) { a.prevHashes = nil },
		"frontiers are forgotten":          func(a *agent) { a.frontiers = nil },
		"an early heartbeat is forgotten":  func(a *agent) { a.pending = nil },
		"a cursor stays one behind": func(a *agent) {
			if a.applied > 0 {
				a.applied, a.hashes = a.applied-1, a.hashes[:len(a.hashes)-1]
			}
		},
	} {
		differences := runScripts(t, false, func(tracker *Tracker) {
			for _, a := range tracker.agents {
				plant(a)
			}
		})
		if len(differences) == 0 {
			t.Errorf("%s: no scenario noticed", bug)
		}
	}
}

func TestAnAgentCannotAddStreamsWithoutBound(t *testing.T) {
	s := newScenario(t, nil)
	s.entry(0, "join a")
	hb := &wire.Heartbeat{Epoch: 1}
	for i := range maxStreams + 5 {
		hb.Frontiers = append(hb.Frontiers, wire.Frontier{Stream: fmt.Sprint("s", i)})
	}
	s.tracker.Heartbeat(s.clock, "a", hb)
	if n := len(s.tracker.View(s.clock).Streams()); n != maxStreams || len(s.remarks) != 1 {
		t.Errorf("%d streams and %d notices", n, len(s.remarks))
	}
}

func (s *scenario) Log() *slog.Logger {
	return testlog.Messages(func(string) { s.remark("Notice") })
}

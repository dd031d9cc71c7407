// Package fsm is the replicated state machine of the core. For each log entry it decodes the items (commands),
// deduplicates the batches of agents, runs the engine, and queues the output for the sinks in the outbox.
//
// Every batch that an agent has sealed is applied once. An agent's cursor, the state of queries and alerts, and the
// outbox advance together, and the same entries give the same state on every node. The package uses no Raft library,
// sockets or clocks: time comes with the entry.
package fsm

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm/agents"
	"signalbox/core/fsm/fleet"
	"signalbox/core/fsm/job"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/logging"
	"signalbox/raftstore"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// Terms used throughout the package:
//
//   - An entry is a record of the Raft log. It holds items, each of which is one command and gets one Result.
//   - Tick time and hybrid time are the two clocks of the state, and the chain is its running hash. See meta.
//   - The feature level selects the formats and the behaviour that all nodes share. See package feature.
//   - A poison entry has crashed the process repeatedly, and is set aside instead of applied. See checkCrashes.
//   - A certificate (engine.Certified) is the watermark of a stream, as package agents computes it.
//   - A job recomputes stored results, for example for a backfill or a forget. See package job.

// Options configures a Machine. Engine.MaxKeys, IdleTimeout and MaxAgents affect results until the log has Limits, so
// they must be equal on all nodes until then. So must the bounds of the outbox.
type Options struct {
	Group       uint32
	Engine      engine.Options // New sets System and Level
	Outbox      outbox.Options
	IdleTimeout int64 // µs of tick time
	MaxAgents   int
	LargeFleet  int // see agents.Limits; 0 = 64; equal on all nodes
	Crashes     Crashes

	// Run executes an entry on the engine. Nil means Engine.Apply. It is the one place where tests inject bugs.
	Run func(*engine.Engine, *engine.Input) (*engine.Output, error)
	// RunsPooled says that Run accepts batches without Rows, see engine.StreamBatch.Pooled. A nil Run does.
	RunsPooled bool
	// Observe sees every entry's output, valid only during the call; it must be quick.
	Observe func(index uint64, time int64, out *engine.Output)

	// Log gets what an operator should find in the log of every node.
	Log *slog.Logger

	// History stores the engine's input. It may be nil.
	History *history.Store

	// Diverged is called when this node's state begins to differ from the leader's; it must be quick.
	Diverged func(problem string)
	// Raised is called when the feature level of a cluster with declarations has risen. It must be quick.
	Raised func()

	// Now returns the current time for ad hoc queries, given the tick of the last entry (µs). If it is nil, they use
	// the time of that entry.
	Now func(tick int64) int64
	// Conditions returns the rows of $conditions for queries. If it is nil, the table is empty.
	Conditions func() []condition.Condition
}

// defaultMaxAgents bounds the registry of agents.
const defaultMaxAgents = 100_000

// Machine implements raftstore.StateMachine.
type Machine struct {
	opts Options
	mu   sync.Mutex // serializes Apply, Restore and reads of the state
	st   *state
	dead error // set by a panic or an entry of a newer program; nothing is applied until Restore

	// These fields are local to this node, and are not replicated.
	recent   [recentEntries]checkpoint // this node's chains by index, to compare with a CheckItem
	mismatch Mismatch
	cleared  map[string]uint64 // by agent, see Status.Cleared

	// These fields mirror parts of the state, so that Clock, Level, Passes, HadLogin and Desired need no lock.
	clock    atomic.Int64
	level    atomic.Int64
	passes   atomic.Pointer[[]Pass]
	hadLogin atomic.Bool
	desired  atomic.Pointer[fleet.Desired]

	ordinary atomic.Uint64 // see OrdinaryEntry

	// These fields are scratch space for the current entry, and are reused for the next one.
	items    []Item
	results  []Result
	readings wire.Readings
	body     wire.Batch          // the decoded batch of the item that is being applied
	pool     []*wire.FrameBuffer // a decoding buffer for each position in input.Batches
	frames   [][]byte            // the encoded frame of each of input.Batches, or nil; see framesTo
	input    engine.Input
	out      engine.Output // the empty output of an entry for which the engine does not run
	hashBuf  []byte

	// These fields describe the job that has output in the current entry. They become its outbox.JobMark.
	replacing   bool     // it is an import or a refresh
	backfilling bool     // it is an import or a backfill
	forgetting  bool     // it is a forget
	repairing   bool     // it is a repair
	backfillID  uint64   // its ID if it is a backfill, and otherwise 0
	renumbered  []string // see job.Set.Renumbered

	announced   *engine.Plan // keeps the joins that were prepared for the next change; see PrepareItem
	announcedAt int64        // when that change was announced, µs of tick time
}

// state is everything that is replicated.
type state struct {
	meta
	tracker *agents.Tracker
	engine  *engine.Engine
	outbox  *outbox.Outbox

	host       agentHost
	desired    *fleet.Desired // derived from the engine and restore
	resumed    bool           // the current entry is the first of a leader's term
	timeBefore int64          // the hybrid time of the previous entry
}

// meta is the part of the state that this package encodes itself.
type meta struct {
	group      uint32
	cluster    string // the cluster identity in the last LeaderReady
	generation uint64 // when that cluster was created or restored, in Unix seconds

	index, term uint64
	level       int // the feature level, see engine.Level

	// tick ("tick time") is the cluster's clock. It follows the clock of the leader, so it goes back if that is set
	// back.
	// time ("hybrid time") follows tick, but rises with every entry. Both are in µs; see advance.
	time, tick int64
	// doubt is the tick time until which a large jump forward may still prove to be a wrong date. Until then the jump
	// closes no windows.
	doubt int64

	leader  string
	page    string // the external URL of the web UI, see LeaderReady
	uploads []upload
	gaps    []AgentGap
	audited []audited
	passes  []Pass // never changed in place
	counts  Counters
	// chain is a running hash over all verdicts and outputs since the feature level began. Replicas compare it to
	// detect divergence.
	chain   uint64
	restore fleet.Restore

	backfill   [][]byte // see legacy.go
	jobs       job.Set
	imported   job.Imports         // where imported readings are in history; never changed in place
	deleted    []history.Forgotten // tombstones with a time range; never changed in place
	tombstones []sinks.Tombstone   // forgotten devices; never changed in place
	imports    []Imports           // the progress of imports into each stream; never changed in place

	conditions map[string]string   // by agent, see wire.Conditions
	removals   []condition.Removal // never changed in place
	archived   []ArchiveCursor     // never changed in place
	limits     Limits              // zero until the log has an ItemLimits

	unsent map[string]commands.Unsent // by topic; never changed in place

	// labelOrigins describes the rules as they were before each change, for forget. It is never changed in place.
	labelOrigins []engine.LabelOrigin
}

// AgentGap describes readings that an agent has reported as dropped, for example by a configured policy.
type AgentGap struct {
	Agent string
	At    int64 // hybrid time of the entry that reported it, µs
	wire.Gap
}

// maxGaps bounds meta.gaps. Beyond that, the oldest gap is dropped.
const maxGaps = 10_000

// Counters are the totals of the core. They count readings unless their name or comment says otherwise. Received =
// Applied + Duplicate + Rejected.
type Counters struct {
	Entries, Batches                           uint64
	Received, Applied, Duplicate, Rejected     uint64
	BadEntries, Gaps, Conflicts, Fenced, Panic uint64 // batches and entries
	SinkRefused                                uint64 // rows
}

// New returns a machine with empty state.
func New(opts Options) (*Machine, error) {
	if opts.Run == nil {
		opts.Run = (*engine.Engine).Apply
		opts.RunsPooled = true
	}

	m := &Machine{cleared: map[string]uint64{}, opts: opts}
	m.readings.Decoder.DictValues = dictValues
	m.opts.Engine.System = m.systemTables()
	m.opts.Engine.Level = engine.FirstLevel // every log begins at the first level

	st, err := m.newState()
	if err != nil {
		return nil, err
	}
	st.attach(engine.New(m.opts.Engine))
	m.st = st
	m.captureDesired()
	m.level.Store(int64(st.level))
	return m, nil
}

// dictValues bounds the decoder's dictionary for one column. With more distinct values, the dictionary starts over.
const dictValues = 1 << 16

func (m *Machine) newState() (*state, error) {
	ob, err := outbox.New(m.opts.Outbox)
	if err != nil {
		return nil, err
	}
	s := &state{group: m.opts.Group, level: m.opts.Engine.Level, outbox: ob}
	s.conditions = map[string]string{}
	s.host.log = logging.OrDiscard(m.opts.Log)
	s.tracker = agents.New(&s.host, m.agentLimits(s), s.features())
	return s, nil
}

// Outbox returns the current outbox. Restore replaces it.
func (m *Machine) Outbox() *outbox.Outbox {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.st.outbox
}

// Apply implements raftstore.StateMachine. The result is a []Result, one per item.
func (m *Machine) Apply(e raftstore.Entry) (res any) {
	m.ordinary.Store(e.Index)
	defer m.ordinary.Store(0)
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.dead != nil {
		return m.dead
	}
	m.dead = checkVersion(e.Data)
	if m.dead != nil {
		return m.dead
	}

	poison, harmless := m.checkCrashes(e.Index)
	defer func() {
		if p := recover(); p != nil {
			res = m.panicked(e.Index, p)
		}
	}()
	res = m.apply(e, poison)
	if m.opts.Crashes != nil {
		m.opts.Crashes.End(harmless)
	}
	return res
}

// OrdinaryEntry returns the index of the entry that is being applied, or that waits for the lock. It returns 0 between
// entries, and for an entry that may rightly take long, because it loads, repairs or migrates any amount of state.
func (m *Machine) OrdinaryEntry() uint64 { return m.ordinary.Load() }

// longItems are the items whose work depends on the size of the state. An ItemChange decides for itself.
var longItems = []ItemKind{ItemRaise, ItemForget, ItemTombstone, ItemRetireDevice, ItemMark, ItemJob, ItemRefresh,
	ItemImport, ItemRows, ItemKnownKeys}

// panicked stops this machine: its state is undefined. The node rebuilds from its snapshot and tries again.
func (m *Machine) panicked(index uint64, p any) error {
	m.dead = fmt.Errorf("%w: panic in entry %d: %v\n%s", raftstore.ErrStopped, index, p, debug.Stack())
	return m.dead
}

// apply executes the items of an entry in order, and then runs the engine once for all of them.
func (m *Machine) apply(e raftstore.Entry, poison bool) any {
	s := m.st
	h, items, err := decodeEntry(e.Data, m.items[:0])
	m.items = items
	s.index = e.Index
	s.term = e.Term
	s.counts.Entries++

	// Reset the scratch space of the previous entry.
	m.results = m.results[:0]
	m.replacing = false
	m.backfilling = false
	m.forgetting = false
	m.repairing = false
	m.backfillID = 0
	m.renumbered = nil
	m.readings.NextRound()
	s.tracker.BeginEntry()
	m.input = engine.Input{Index: e.Index, Batches: m.input.Batches[:0]}
	m.frames = m.frames[:0]

	if err != nil || h.Group != s.group {
		s.counts.BadEntries++
		s.advance(Header{}, false)
		m.results = append(m.results, Result{Verdict: Refused, Index: e.Index, Reason: fmt.Sprintf("entry not understood: %v", err)})
		return m.finish(false)
	}

	s.advance(h, slices.ContainsFunc(items, func(it Item) bool { return it.Kind == ItemLeaderReady }))
	m.input.Time = s.time
	m.input.Clock = s.tick
	m.clock.Store(s.tick)

	for _, it := range items {
		if slices.Contains(longItems, it.Kind) {
			m.ordinary.Store(0)
		}
		r := m.applyItem(it, poison)
		r.Index = e.Index
		if it.Action != nil && r.Verdict == Applied {
			s.audit(it.Action)
		}
		m.results = append(m.results, r)
	}
	return m.finish(!poison)
}

// WasDown is the time (µs) without an entry after which the cluster counts as having been down, so that it could not
// hear from any device.
const WasDown = 30 * 1_000_000

// advance moves tick time and hybrid time to a new entry. jump says that the entry is the first of a leader's term.
//
// Tick time stands still if the entry's clock is slightly behind, as when the clocks of two leaders differ. It follows
// a clock that was set forward or back. That happens because the median of the nodes' clocks counts, because a computer
// without a battery gets the right time minutes after it starts, and because one that slept resumes hours later. At the
// first feature level, tick time advances by at most maxTickStep, except in the first entry of a term.
//
// After the clock was set back, hybrid time continues at half speed until the clock has caught up, so that timers that
// use hybrid time still expire.
func (s *state) advance(h Header, jump bool) {
	passed := int64(0)
	s.resumed = jump
	s.timeBefore = s.time

	step := h.Clock - s.tick
	withinTerm := !jump && s.tick != 0
	switch {
	case step < -maxClockSkew && h.Clock*1000 >= clockUnset, step > maxClockSkew && h.Clock <= s.time:
		// The clock was set back to a plausible date, or set forward again to a time that hybrid time has already
		// reached.
		s.setClock(h.Clock)
	case step > maxTickStep && withinTerm && s.features().Has(feature.ClockLeaps):
		// The clock has jumped within a term. The cluster heard no devices in the skipped time.
		s.noteLeap(step)
		s.setClock(h.Clock)
		s.engine.Listen(s.tick)
	case step > 0:
		if withinTerm {
			step = min(step, maxTickStep)
		}
		if jump && s.tick != 0 && step > WasDown {
			s.engine.Listen(s.tick + step)
		}
		s.noteLeap(step)
		s.tick = s.tick + step
		passed = step
	}

	// Hybrid time rises by at least 1 µs, and is never behind tick time.
	halfSpeed := s.time + min(passed, maxTickStep)/2
	s.time = max(s.time+1, s.tick, halfSpeed)
}

const (
	// maxTickStep is the largest normal step between two entries of a term (µs).
	maxTickStep = 60 * 1_000_000
	// maxLeap is the largest step forward that is trusted at once (µs). After a longer one, the date may be wrong.
	maxLeap = 24 * 3600 * 1_000_000
	// leapProof is how long such a date is doubted (µs). An operator or a time server would have corrected it by then.
	leapProof = 10 * 60 * 1_000_000
	// maxClockSkew is how far the clocks of leaders may differ (µs). A clock that goes back further, or returns from
	// there, was set.
	maxClockSkew = 10 * 1_000_000
)

func (s *meta) features() feature.At { return feature.At(s.level) }

// noteLeap starts a period of doubt if tick time is about to advance by more than maxLeap. A window that a wrong date
// had closed would still be closed when the right date is back.
func (s *state) noteLeap(step int64) {
	if step > maxLeap && s.tick != 0 && s.features().Has(feature.ClockLeaps) {
		s.doubt = s.tick + step + leapProof
	}
}

// setClock moves tick time to a clock that was set, and logs a warning.
func (s *state) setClock(to int64) {
	step := to - s.tick
	s.tick = to
	s.tracker.ClockSet(s.now(), step)

	way := "forward"
	d := time.Duration(step) * time.Microsecond
	if step < 0 {
		s.doubt = 0
		way = "back"
		d = -d
	}
	s.host.log.Warn(fmt.Sprintf("the cluster's clock was set %s by %s, to %s (log index %d): "+
		"readings and alerts go by the new time",
		way, d.Round(time.Second), time.UnixMicro(to).UTC().Format(time.RFC3339), s.index), "index", s.index)
}

// beginGeneration starts a generation if the cluster's identity has changed, which means that the cluster is new or was
// restored from the data of another.
func (s *state) beginGeneration(cluster string) {
	if cluster != s.cluster {
		if s.cluster != "" {
			s.noteRestore()
		}
		s.cluster = cluster
		s.generation = max(s.generation+1, uint64(s.tick/1_000_000))
	}
}

// Clock is the cluster's time in µs as of the last entry.
func (m *Machine) Clock() int64 { return m.clock.Load() }

// finish ends a log entry. If run is set, it runs the engine over the accepted readings. It queues the output for the
// sinks, and returns the results of the items.
func (m *Machine) finish(run bool) any {
	s := m.st
	s.tracker.EndEntry(s.now())

	out := &m.out
	// Certify only when the engine runs, because it must see every certificate. Otherwise they wait for the next entry.
	if run {
		m.input.Certified, m.input.Frontiers = s.tracker.Certify(s.now())
		m.input.Repaired = s.jobs.Repaired()
		var err error
		if out, err = m.opts.Run(s.engine, &m.input); err != nil {
			panic(fmt.Sprintf("engine: %v", err))
		}

		m.recordHistory()
		m.keepForJobs()
	}

	m.expireAnnounced()
	m.countRejected(out)
	s.tracker.ParkingVerdicts(out.Parking)

	// The rows of jobs precede the live changes.
	changes := s.withBackfill(out.Changes)
	if rewritten := s.jobs.Output(out.Changes); rewritten != nil {
		s.outbox.MarkJob(outbox.JobMark{Changes: len(rewritten), Alone: len(changes) == 0, BackfillID: m.backfillID,
			Backfill: m.backfilling, Forget: m.forgetting, Repair: m.repairing, Replaces: m.replacing,
			Renumbered: m.renumbered, Durable: s.features().Has(feature.JobMarks)})
		changes = append(rewritten, changes...)
	}
	s.outbox.Append(s.index, s.time, changes, out.Alerts)
	s.eraseWaitingAlerts()
	s.noteDeletions(changes)
	s.jobs.NoteGaps(s.outbox.HasUserTableGap)

	// Replicas compare this hash to detect divergence.
	m.extendChain(out)
	m.recent[s.index%recentEntries] = checkpoint{s.index, s.chain}
	if m.opts.Observe != nil {
		m.opts.Observe(s.index, s.time, out)
	}

	res := make([]Result, len(m.results))
	copy(res, m.results)
	return res
}

// recordHistory adds the engine's input of the current entry to this node's history, if it has one.
func (m *Machine) recordHistory() {
	if m.opts.History == nil {
		return
	}

	s := m.st
	if s.counts.Entries == 1 {
		m.opts.History.Begin()
	}
	if s.features().Has(feature.LaggingDeltas) {
		m.opts.History.UseDeltas()
	}
	if s.features().Has(feature.ChangeSizes) {
		m.opts.History.RecordChangeSizes()
	}

	m.deleteOriginals()
	m.opts.History.Add(&m.input, m.framesTo(len(m.input.Batches)))
}

// reasonCleared is the reason with which an agent rejects an empty message. Such a message clears a broker's retained
// message.
const reasonCleared = "cleared"

// countRejected moves the readings that ended in $rejected from the applied to the rejected counts, so that the
// identity in Counters still holds.
func (m *Machine) countRejected(out *engine.Output) {
	s := m.st
	for i := range out.Rejected {
		if r := &out.Rejected[i]; r.Query == "" && r.Origin.Agent != "" {
			s.counts.Applied--
			s.counts.Rejected++
			if r.Reason == reasonCleared {
				m.cleared[r.Origin.Agent]++
			}
			byCore := r.Reason != reasonCleared && r.Topic == ""
			s.tracker.Rejected(s.now(), agents.Rejection{Agent: r.Origin.Agent, Detail: r.Detail, ByCore: byCore})
		}
	}
}

// extendChain folds verdicts and outputs into one number that replicas must agree on.
func (m *Machine) extendChain(out *engine.Output) {
	b := binary.LittleEndian.AppendUint64(m.hashBuf[:0], m.st.chain)
	b = binary.LittleEndian.AppendUint64(b, uint64(m.st.time))
	for i := range m.results {
		b = binary.LittleEndian.AppendUint64(append(b, byte(m.results[i].Verdict)), m.results[i].Seq)
	}

	for i := range out.Changes {
		c := &out.Changes[i]
		b = append(b, c.Table...)
		for j := range c.IDs {
			b = append(b, c.IDs[j][:]...)
			b = binary.LittleEndian.AppendUint64(b, uint64(c.Revisions[j]))
		}
	}

	for i := range out.Alerts {
		b = binary.LittleEndian.AppendUint64(append(b, out.Alerts[i].ID...), out.Alerts[i].Seq)
	}
	b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(len(out.Late))), uint64(len(out.Rejected)))
	b = binary.LittleEndian.AppendUint64(b, m.st.outbox.Sum())

	m.hashBuf = b
	m.st.chain = xxh3.Hash(b)
}

// raise begins a feature level. It restarts the chain, because nodes that applied older entries with different programs
// may have computed different ones.
func (m *Machine) raise(level int) {
	s := m.st
	if level <= s.level {
		return
	}

	hadLastingPeriods := s.features().Has(feature.LastingPeriods)
	s.raiseJobs(level)
	s.level = level
	s.chain = 0
	s.tracker.Raise(feature.At(level))
	clear(m.recent[:])
	s.engine.Raise(level)

	if feature.At(level).Has(feature.DeviceColumns) {
		s.outbox.Define(sinks.Tables(s.engine.Tables())) // with their device columns
	}
	if feature.At(level).Has(feature.SinkGaps) {
		s.outbox.TrackGaps(s.time)
	}
	s.enableCorrections()
	if !hadLastingPeriods {
		s.resendLastingRows()
	}
	s.endCopiesOfDropped()
	m.level.Store(int64(level))

	if len(s.engine.Tables()) == 0 {
		return // the cluster is new, so no older release has used its data
	}
	s.host.log.Info(fmt.Sprintf("feature level %d begins (log index %d): "+
		"programs of older releases can't read this node's data any more", level, s.index), "index", s.index)
	if m.opts.Raised != nil {
		m.opts.Raised()
	}
}

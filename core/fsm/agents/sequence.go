package agents

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine/column/text"
	"signalbox/internal/feature"
)

// This file makes sure that each batch of an agent is applied once. An agent seals a batch in its spool, its queue on
// disk, which fixes the batch's content and hash. The name of a batch (wire.Name) is the epoch and sequence number with
// which it was first sent. A batch that is resent in a later epoch gets a new number, and carries its name in
// wire.BatchID.First.

// sequence records which batches of an agent are applied. An epoch is one run of sequence numbers, granted in answer to
// a Hello. Within an epoch, the applied batches are 1 to applied without a gap. The same agent, epoch and sequence
// number never identify two different contents.
type sequence struct {
	install        [16]byte // identifies the agent's spool, see wire.Hello.Install
	epoch, applied uint64
	hashes         []wire.SeqHash // the last batches up to applied, oldest first; at most wire.MaxHashes

	// These fields describe the previous epoch, until a Hello shows that the agent has adopted the current one.
	prevEpoch, prevApplied uint64
	prevHashes             []wire.SeqHash

	had wire.Had // the applied batches of earlier epochs, whether they were applied then or resent later
}

// Cursor is an agent's epoch, and its highest applied sequence number.
type Cursor struct{ Epoch, Seq uint64 }

func (s *sequence) cursor() Cursor { return Cursor{s.epoch, s.applied} }

// Hello connects an agent. generation is when the cluster began or was restored (s). A repeated Hello gets the same
// epoch.
func (t *Tracker) Hello(c Clock, h *wire.Hello, generation uint64) (*wire.Welcome, error) {
	if err := checkHello(h, generation); err != nil {
		return nil, err
	}

	a := t.edit(t.byName[h.Agent])
	sameEpoch := a != nil && a.install == h.Install && a.epoch == h.Epoch
	switch {
	case a == nil && len(t.agents) >= t.limits.MaxAgents:
		return nil, errors.New("too many agents: raise max_agents on every node")
	case a == nil:
		a = t.register(h.Agent)
		a.beginEpoch(h, generation)
		a.prevEpoch = a.epoch
	case t.nameIsTaken(c, a, h):
		a.counts.Conflicts++
		return nil, fmt.Errorf("two devices have the name %q: one that came later is connected and holds it. "+
			"Give each its own name (agent), or stop the other one: it loses the name %d s after its last word",
			h.Agent, t.limits.IdleTimeout/second)
	case a.install == h.Install && h.Epoch == 0 && a.applied == 0:
		// Its Welcome was lost, and the epoch is still unused.
	case sameEpoch && a.continuedBy(h):
		a.confirmEpoch()
	default: // a new install, a restored image or cluster, or sealed batches that contradict what was applied
		a.beginEpoch(h, generation)
		a.pending = nil
	}

	var renamed []wire.SeqHash
	if t.features.Has(feature.Fleet) && !sameEpoch {
		renamed = t.appliedUnderOtherNames(h)
	}
	w := a.welcome(generation, renamed)
	t.connect(c, a, h)
	return w, nil
}

func checkHello(h *wire.Hello, generation uint64) error {
	date := func(generation uint64) string { return time.Unix(int64(generation), 0).UTC().Format(time.RFC3339) }
	switch {
	case h.Agent == "" || len(h.Agent) > wire.MaxNameBytes:
		return errors.New("an agent needs a name of 1 to 256 bytes")
	case text.Visible(h.Agent) != h.Agent: // names appear in logs and on terminals
		return fmt.Errorf("the agent's name %s has characters that nobody can see", text.Visible(h.Agent))
	case h.Generation > generation:
		return fmt.Errorf("this cluster is of %s, and the agent %q has followed one of %s: "+
			"does an old node run on old data? If this data is meant, give `generation` a higher number on every node",
			date(generation), h.Agent, date(h.Generation))
	}
	return nil
}

func (t *Tracker) register(name string) *agent {
	a := &agent{name: strings.Clone(name), ordinal: len(t.agents), round: t.round}
	t.byName[a.name] = a
	t.agents = append(t.agents, a)
	t.index.touch(a.ordinal)
	return a
}

// nameIsTaken reports whether the sender of h has lost its epoch to another process with the same name, which is still
// connected. If each got a new epoch, the two would keep disconnecting each other.
func (t *Tracker) nameIsTaken(c Clock, a *agent, h *wire.Hello) bool {
	superseded := h.Epoch != 0 && h.Epoch < a.epoch
	return superseded && h.Session != a.session && !t.silent(c, a)
}

// continuedBy reports whether an agent's spool continues what was applied: it reuses no sequence number, has forgotten
// no batch that is needed, and agrees on the hashes.
func (s *sequence) continuedBy(h *wire.Hello) bool {
	if h.NextSeq <= s.applied || h.Applied > s.applied {
		return false
	}
	return !slices.ContainsFunc(h.Sealed, func(sealed wire.SeqHash) bool {
		known, ok := s.hashOf(sealed.Seq)
		return ok && known != sealed.Hash
	})
}

// beginEpoch chooses an epoch above all that the agent or this state knows. The generation also puts it above those
// that were granted after the backup from which the cluster was restored.
func (s *sequence) beginEpoch(h *wire.Hello, generation uint64) {
	s.had.Add(wire.Span{Epoch: s.epoch, From: 1, To: s.applied})
	s.prevEpoch = s.epoch
	s.prevApplied = s.applied
	s.prevHashes = lastHashes(s.prevHashes, s.hashes) // an epoch whose Welcome was lost must not hide the one before
	s.install = h.Install
	s.epoch = max(s.epoch, h.Epoch, generation) + 1
	s.applied = 0
	s.hashes = nil
}

// confirmEpoch forgets the previous epoch, because the agent has adopted the current one.
func (s *sequence) confirmEpoch() {
	s.prevEpoch = s.epoch
	s.prevApplied = s.applied
	s.prevHashes = nil
}

// lastHashes returns a new slice with the last wire.MaxHashes elements of older followed by newer.
func lastHashes(older, newer []wire.SeqHash) []wire.SeqHash {
	all := slices.Concat(older, newer)
	return all[max(0, len(all)-wire.MaxHashes):]
}

// appliedUnderOtherNames finds the unacknowledged batches of a gateway that were applied before it was renamed, and
// thus under the name of another agent.
func (t *Tracker) appliedUnderOtherNames(h *wire.Hello) (applied []wire.SeqHash) {
	if len(h.Sealed) == 0 { // a new agent has none, and a scan for each would be quadratic in the fleet
		return nil
	}

	for _, a := range t.agents {
		if a.name == h.Agent || a.epoch < h.Epoch {
			continue
		}
		for _, b := range h.Sealed {
			if known, _ := a.hashOf(b.Seq); known != b.Hash && !slices.Contains(a.prevHashes, b) {
				break // batches are applied in order
			}
			applied = append(applied, b)
		}
	}
	return applied
}

// welcome builds the answer to a Hello. renamed is the result of appliedUnderOtherNames.
func (a *agent) welcome(generation uint64, renamed []wire.SeqHash) *wire.Welcome {
	prev := a.prevApplied
	hashes := a.prevHashes
	if a.prevEpoch == a.epoch {
		prev = a.applied
		hashes = a.hashes
	}

	w := &wire.Welcome{
		Generation: generation, Epoch: a.epoch, Applied: a.applied, Credit: wire.MaxInFlight,
		PrevEpoch: a.prevEpoch, Prev: prev, Hashes: lastHashes(hashes, renamed), Had: a.had,
		Readings: a.counts.Applied + a.counts.Rejected, Missing: a.lost, Seen: int64(toNanos(a.seen)), Clocks: a.clocks,
	}
	w.Had.Add(wire.Span{Epoch: a.epoch, From: 1, To: a.applied}) // Add copies the spans, so a.had is unchanged
	return w
}

// Verdict says whether a batch is new.
type Verdict uint8

// The verdicts.
const (
	Accepted  Verdict = iota // it is new: apply it
	Duplicate                // it was applied, under this name or another
	Gap                      // an earlier batch is missing
	Conflict                 // its sequence number was applied, and the hash differs or is no longer known
	Fenced                   // its agent or epoch is not current
)

// Receipt answers a batch.
type Receipt struct {
	Verdict Verdict
	Cursor         // the cursor after the batch; with Gap, Seq is the expected sequence number
	Reason  string // explains Conflict and Fenced

	// These fields describe a batch that is Accepted.
	Agent string
	// Origin is the epoch and sequence number under which the batch was first sent. Row IDs derive from it, so they
	// match those that sinks may know from before a restore.
	Origin wire.Name
	Resent bool // the batch counts as backlog, whichever lane it was sealed in

	ordinal int
}

// Batch checks a batch's sequence number, and advances the cursor if the batch is the next one. After Accepted or
// Duplicate, the caller must call Content. The agent's name is passed as bytes instead of in id.Agent, which saves an
// allocation per batch.
func (t *Tracker) Batch(name []byte, id wire.BatchID, hash wire.Hash) Receipt {
	a := t.edit(t.byName[string(name)])
	if a == nil {
		return Receipt{Verdict: Fenced, Reason: "unknown agent: say Hello first"}
	}

	verdict, reason := a.receive(id, hash)
	r := Receipt{Verdict: verdict, Cursor: a.cursor(), Reason: reason,
		Agent: a.name, Origin: wire.Name{Epoch: id.Epoch, Seq: id.Seq}, ordinal: a.ordinal}
	if id.First.Epoch != 0 {
		r.Origin = id.First
		r.Resent = t.features.Has(feature.RestoreAsOutage)
	}

	switch verdict {
	case Gap:
		r.Seq++
	case Conflict:
		a.counts.Conflicts++
	case Accepted, Duplicate:
		t.senders = append(t.senders, a.ordinal)
	}
	return r
}

// receive returns the verdict on a batch, and advances the sequence if the batch is the next one.
func (s *sequence) receive(id wire.BatchID, hash wire.Hash) (_ Verdict, reason string) {
	switch {
	case id.Epoch != s.epoch:
		return Fenced, "the batch is of an epoch that is not the current one: say Hello again"
	case id.Seq > s.applied+1:
		return Gap, ""
	case id.Seq <= s.applied:
		return s.compare(id.Seq, hash)
	case s.appliedBefore(id.First, hash):
		s.advance(hash)
		return Duplicate, ""
	}

	s.advance(hash)
	if first := id.First; first.Epoch != 0 {
		s.had.Add(wire.Span{Epoch: first.Epoch, From: first.Seq, To: first.Seq})
	}
	return Accepted, ""
}

// compare checks a batch whose sequence number is already applied against the stored hash.
func (s *sequence) compare(seq uint64, hash wire.Hash) (_ Verdict, reason string) {
	switch known, ok := s.hashOf(seq); {
	case !ok:
		return Conflict, "the sequence is older than the hashes kept: it cannot be compared with another batch"
	case known != hash:
		return Conflict, "the sequence was applied with another content"
	}
	return Duplicate, ""
}

// appliedBefore reports whether a batch was applied under another number.
func (s *sequence) appliedBefore(first wire.Name, hash wire.Hash) bool {
	inThisEpoch := first.Epoch == s.epoch && first.Seq <= s.applied
	if first.Epoch != 0 && (inThisEpoch || s.had.Has(first)) {
		return true
	}
	return slices.ContainsFunc(s.prevHashes, func(x wire.SeqHash) bool { return x.Hash == hash })
}

// hasAllUpTo reports whether a batch of an earlier epoch and all batches before it in that epoch are applied.
func (s *sequence) hasAllUpTo(batch wire.Name) bool {
	return slices.ContainsFunc(s.had.Spans, func(x wire.Span) bool {
		return x.Epoch == batch.Epoch && x.From == 1 && x.To >= batch.Seq
	})
}

// hashOf returns the hash of an applied batch of the current epoch, and false if it is not applied or too old.
func (s *sequence) hashOf(seq uint64) (wire.Hash, bool) {
	if n := len(s.hashes); seq <= s.applied && s.applied-seq < uint64(n) {
		return s.hashes[n-1-int(s.applied-seq)].Hash, true
	}
	return wire.Hash{}, false
}

func (s *sequence) advance(hash wire.Hash) {
	s.applied++
	if len(s.hashes) == wire.MaxHashes {
		s.hashes = s.hashes[1:]
	}
	s.hashes = append(s.hashes, wire.SeqHash{Seq: s.applied, Hash: hash})
}

package replay

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"

	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/internal/lists"
)

// ruleSpan bounds the range of event times in one input if the branch has alert rules, because they ignore old
// readings. It is in µs.
const ruleSpan = 10 * 1_000_000

// merge interleaves the readings of the sorter, which come in event-time order, with the entries of the log.
//
// Before each entry, it applies the sorted readings up to that entry's time, in inputs of their own. Those inputs carry
// watermarks that follow the sorted readings, so that their windows close along the way, but that stop short of any
// live reading that is still to come.
//
// A certificate (engine.Certified) is a stream's watermark as a log entry carries it, together with the agents that are
// behind it. A frontier (engine.Frontier) says how far one agent has sent a stream.
type merge struct {
	*Replay
	ctx    context.Context
	sorter *sorter
	span   int64 // the longest range of event times in one sorted input, µs

	// sortsAll is set if the live readings of all times are sorted too. The replay then runs as if the network had been
	// perfect, and no agent had been behind.
	sortsAll bool

	marks     map[string]*watermark      // by stream, in lower case
	frontiers map[string]engine.Frontier // the newest by stream and agent, which ignoreOutages holds back for finish
	end       engine.Input               // the index and the times of the newest entry seen
}

// watermark tracks the certified watermark of one stream during a merge.
type watermark struct {
	// next is the limit up to which sorted readings may move the watermark, so that their windows close.
	next engine.Certified
	// given is the watermark that the branch has, or math.MinInt64 if it has none yet.
	given int64
	// last is the stream's last certificate in the replayed entries. It is set only if entries are skipped or changed.
	last engine.Certified
}

// newMerge prepares a merge. all lists the blocks up to the last entry to replay, and needed those that are read.
func (r *Replay) newMerge(ctx context.Context, view *history.View, all, needed []history.Block) (*merge, error) {
	m := &merge{Replay: r, ctx: ctx, sorter: r.newSorter(ctx, view, needed), span: math.MaxInt64,
		sortsAll: r.Sorted == engine.Period{}, marks: map[string]*watermark{}, frontiers: map[string]engine.Frontier{}}
	if len(r.Engine.Rules()) > 0 {
		m.span = ruleSpan
	}
	for _, c := range r.certified {
		m.marks[strings.ToLower(c.Stream)] = &watermark{given: math.MinInt64}
	}

	if m.sortsAll || r.Branch.To != 0 {
		if err := m.findLast(view, all); err != nil {
			return nil, err
		}
	}
	for _, c := range r.certified {
		if m.sorter.done() {
			break
		}
		if err := m.findFirst(view, needed, c.Stream); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (m *merge) mark(stream string) *watermark { return m.marks[strings.ToLower(stream)] }

// findLast sets watermark.last for each stream, by searching the blocks from the newest to the oldest.
func (m *merge) findLast(view *history.View, blocks []history.Block) error {
	missing := maps.Clone(m.marks)
	for i := len(blocks) - 1; i >= 0 && len(missing) > 0; i-- {
		ask := history.Ask{Streams: []string{}, After: blocks[i].After, UpTo: blocks[i].UpTo}
		err := scan(view, ask, func(in *engine.Input) error {
			m.noteEnd(in)
			for _, c := range in.Certified {
				if w := missing[strings.ToLower(c.Stream)]; w != nil {
					w.last = c
					w.last.Behind = slices.Clone(c.Behind)
				}
			}
			return context.Cause(m.ctx)
		})
		if err != nil {
			return err
		}
		maps.DeleteFunc(missing, func(_ string, w *watermark) bool { return w.last.Stream != "" })
	}
	return nil
}

// errFound ends a scan early.
var errFound = errors.New("found")

// findFirst sets watermark.next for the time before a stream's first certificate, so that no live reading becomes late.
// Without a certificate, the branch would derive the watermark from the sorted readings.
func (m *merge) findFirst(view *history.View, blocks []history.Block, stream string) (err error) {
	w := m.mark(stream)
	w.next = engine.Certified{Stream: stream, LowWater: math.MaxInt64}

	for i := 0; i < len(blocks) && err == nil; i++ {
		if n, _ := blocks[i].Times(m.Engine.Schema(stream)); n == 0 {
			continue
		}

		// Only readings that the sorter does not take can become late.
		ask := m.ask(blocks[i].Gap)
		ask.SkipImported = true
		if m.sortsAll {
			ask.Streams = []string{}
		}
		err = view.Entries(ask, func(in *engine.Input) error {
			w.next.LowWater = min(w.next.LowWater, m.oldestLive(in, stream))
			for _, c := range in.Certified {
				if m.mark(c.Stream) == w {
					w.next.LowWater = min(w.next.LowWater, c.LowWater)
					return errFound
				}
			}
			return context.Cause(m.ctx)
		})
	}

	if w.last.Stream != "" {
		w.next.LowWater = min(w.next.LowWater, w.last.LowWater)
	}
	if errors.Is(err, errFound) {
		return nil
	}
	return err
}

// oldestLive returns the earliest event time among the readings of a stream that are applied with their entry, and not
// by the sorter. It returns math.MaxInt64 if the input has none.
func (m *merge) oldestLive(in *engine.Input, stream string) int64 {
	oldest := int64(math.MaxInt64)
	for i := range in.Batches {
		b := &in.Batches[i]
		if b.Imported() || !strings.EqualFold(b.Stream, stream) || m.Engine.Schema(stream).Time < 0 {
			continue
		}
		rows, accepted := m.converter.Accept(b)
		for _, row := range accepted {
			if t := rows.Cols[rows.Schema.Time].I64[row]; !m.Sorted.Holds(t) {
				oldest = min(oldest, t)
			}
		}
	}
	return oldest
}

// noteEnd records an entry in m.end if it is the newest so far.
func (m *merge) noteEnd(in *engine.Input) {
	if in.Index > m.end.Index {
		m.end = engine.Input{Index: in.Index, Time: in.Time, Clock: in.Clock}
	}
}

// applyEntry applies the sorted readings up to the time of an entry, and then the entry itself.
func (m *merge) applyEntry(stored *engine.Input) error {
	in := *stored
	m.noteEnd(&in)
	if m.sortsAll {
		m.ignoreOutages(&in)
	}

	upTo := in.Time
	for _, c := range in.Certified {
		upTo = max(upTo, c.LowWater)
	}
	if err := m.applySortedUpTo(&in, upTo); err != nil {
		return err
	}

	for _, c := range in.Certified {
		if w := m.mark(c.Stream); w != nil {
			w.given = c.LowWater
			w.next.LowWater = c.LowWater
		}
	}
	return m.Apply(m.ctx, &in)
}

// ignoreOutages edits an entry so that only those agents are behind that are still behind at the end of the replay. It
// removes the entry's frontiers, and keeps them for finish.
func (m *merge) ignoreOutages(in *engine.Input) {
	for _, f := range in.Frontiers {
		m.frontiers[f.Stream+"\x00"+f.Agent] = f
	}
	in.Frontiers = nil

	in.Certified = slices.Clone(in.Certified)
	for i := range in.Certified {
		c := &in.Certified[i]
		if w := m.mark(c.Stream); w != nil {
			// Behind is sorted by Low, so the agents that this watermark has passed come first.
			passed := sort.Search(len(w.last.Behind), func(i int) bool { return w.last.Behind[i].Low >= c.LowWater })
			c.Behind = w.last.Behind[:passed]
			c.AgentsComplete = max(0, c.AgentsExpected-passed)
		}
	}
}

// applySortedUpTo applies the sorted readings up to an event time. It is called before entry itself is applied.
func (m *merge) applySortedUpTo(entry *engine.Input, upTo int64) error {
	for first := true; ; first = false {
		next, err := m.sorter.take(upTo, m.span)
		if len(next.batches) == 0 {
			return err
		}

		// The sorted readings may move the watermark as far as the entry does, but not past its live readings.
		for _, c := range entry.Certified {
			if w := m.mark(c.Stream); w != nil && first {
				w.next = c
				w.next.LowWater = min(c.LowWater, m.oldestLive(entry, c.Stream))
			}
		}
		if err := m.applySorted(entry, next); err != nil {
			return err
		}
	}
}

// applySorted applies sorted readings, each of which joins the rows that static tables had when it was first processed.
// The watermark passes the readings only in the last input, so the windows that it closes join the rows as of entry.
func (m *merge) applySorted(entry *engine.Input, s sorted) error {
	asOf := lists.Map(s.entries, func(index uint64) uint64 { return cmp.Or(index, entry.Index) })
	// Apply each run of batches that join the same rows. The last run can wait for the last input if it joins the rows
	// of entry.
	for len(asOf) > 0 {
		n := 1
		for n < len(asOf) && m.timelines.agree(asOf[0], asOf[n]) {
			n++
		}
		if n == len(asOf) && m.timelines.agree(asOf[0], entry.Index) {
			break
		}
		if err := m.applyAsOf(m.ctx, m.sortedInput(entry, s.batches[:n], s.newest, s.oldest-1), asOf[0]); err != nil {
			return err
		}

		s.batches = s.batches[n:]
		asOf = asOf[n:]
	}
	return m.Apply(m.ctx, m.sortedInput(entry, s.batches, s.newest, s.newest))
}

// sortedInput returns an input with sorted batches, whose watermarks advance to upTo at most.
func (m *merge) sortedInput(entry *engine.Input, batches []engine.StreamBatch, newest, upTo int64) *engine.Input {
	in := &engine.Input{Index: entry.Index, Time: min(newest, entry.Time), Batches: batches, Reordered: true}
	for _, stream := range m.certified {
		w := m.mark(stream.Stream)
		if low := min(upTo, w.next.LowWater); low > w.given || w.given == math.MinInt64 {
			c := w.next
			c.LowWater = low
			w.given = low
			in.Certified = append(in.Certified, c)
		}
	}
	return in
}

// finish applies the remaining readings, and the watermarks and frontiers of the last entry.
func (m *merge) finish(index uint64) error {
	in := m.end
	in.Index = index

	for _, c := range m.certified {
		if last := m.mark(c.Stream).last; last.Stream != "" {
			in.Certified = append(in.Certified, last)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.frontiers)) {
		in.Frontiers = append(in.Frontiers, m.frontiers[name])
	}

	if err := m.applySortedUpTo(&in, math.MaxInt64-1); err != nil || len(in.Certified) == 0 {
		return err
	}
	return m.Apply(m.ctx, &in)
}

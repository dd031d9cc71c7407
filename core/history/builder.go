package history

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/codec"
	"signalbox/engine/column"
	"signalbox/engine/lists"
)

// builder makes a block of the entries of others, with one group for each schema.
type builder struct {
	*block
	bySchema map[string]int32
	omit     []string // streams
}

func newBuilder(after uint64) *builder {
	b := &builder{block: newBlock(), bySchema: map[string]int32{}}
	b.after, b.complete = after, after == 0
	return b
}

// take adds the entries of a gap, without forgotten readings. If the gap ends with entries of Raft's own, the entry
// behind them is added too: it proves that they have no readings.
func (b *builder) take(e encoded, g Gap, forgotten []Forgotten) error {
	v, err := e.view(&Ask{}, forgotten)
	if err != nil {
		return err
	}
	b.expired = append(b.expired, e.head.expired...)
	b.deltas = b.deltas || v.at(0).memory.deltas
	clear(b.groupOf) // the schemas of the previous block
	src, unfiltered := v.at(0).memory, g == e.head.covers() && len(forgotten) == 0 && b.omit == nil
	if unfiltered && len(src.frames) == 0 {
		err = b.appendBlock(src, e.head.streams)
	} else {
		err = b.appendEntries(v, g)
	}
	for _, t := range src.tables {
		if err == nil && t.index > g.After && t.index <= b.last() {
			b.tables = append(b.tables, t)
		}
	}
	return err
}

// appendEntries adds the entries of a gap batch by batch.
func (b *builder) appendEntries(v *View, g Gap) error {
	return v.Entries(Ask{After: g.After}, func(in *engine.Input) error {
		b.omitFrom(in)
		for i := range in.Batches {
			b.register(in.Batches[i].Rows.Schema)
		}
		if b.add(in, make([][]byte, len(in.Batches))); in.Index >= g.UpTo {
			return errEnough
		}
		return nil
	})
}

// appendBlock is appendEntries for a whole block without frames. It copies groups instead of their batches, most of
// which have one row.
func (b *builder) appendBlock(src *block, spans []Span) error {
	groups, err := b.appendGroups(src)
	if err != nil {
		return err
	}
	origins := slices.Repeat([]int32{-1}, len(src.origins))
	b.batches = lists.Reserve(b.batches, len(src.batches))
	for _, m := range src.batches {
		m.group = groups[m.group]
		if m.origin >= 0 {
			if origins[m.origin] < 0 {
				origins[m.origin] = b.origin(src.origins[m.origin])
			}
			m.origin = origins[m.origin]
		}
		b.batches = append(b.batches, m)
	}
	streams := lists.Map(src.frontiers.streams, b.frontierStream)
	for _, m := range src.frontiers.marks {
		if origins[m.origin] < 0 {
			origins[m.origin] = b.agentOrigin(src.origins[m.origin].Agent)
		}
		b.addFrontier(frontierMark{origins[m.origin], streams[m.stream], m.age, m.pending})
	}
	for i := range src.certified {
		b.certify(&src.certified[i])
	}
	for _, s := range spans {
		b.addSpan(s)
	}
	b.entries = append(b.entries, src.entries...)
	return nil
}

// appendGroups copies the rows of a block, and returns the new number of each group. Groups with equal schemas become
// one, in the order of their batches.
func (b *builder) appendGroups(src *block) (numbers []int32, err error) {
	var decoder wire.Readings
	for _, g := range src.groups {
		if err := g.load(&decoder, nil); err != nil {
			return nil, err
		}
		numbers = append(numbers, b.register(g.rows.Schema))
	}
	var rows part
	flush := func(x run) {
		if x.to > x.from {
			b.extend(numbers[x.group], rows.of(src.groups[x.group].rows, x.from, x.to))
		}
	}
	pending, next := make([]run, len(b.groups)), make([]int, len(src.groups))
	for _, m := range src.batches {
		x := &pending[numbers[m.group]]
		if x.group != m.group {
			flush(*x)
			*x = run{group: m.group, from: next[m.group]}
		}
		next[m.group] += int(m.size)
		x.to = next[m.group]
	}
	for _, x := range pending {
		flush(x)
	}
	return numbers, nil
}

// register returns the group for a schema.
func (b *builder) register(s *column.Schema) int32 {
	if i, known := b.groupOf[s]; known {
		return i
	}
	text := string(codec.AppendSchema(nil, s))
	if i, known := b.bySchema[text]; known {
		b.groupOf[s] = i
	} else {
		b.bySchema[text] = b.group(s)
	}
	return b.groupOf[s]
}

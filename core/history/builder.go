package history

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/lists"
)

// builder builds a new block from the entries of existing blocks. The new block has only groups, and no frames.
type builder struct {
	*block

	// bySchema maps an encoded schema to its group, because equal schemas of different blocks have different pointers.
	bySchema map[string]int32
	// omit names the streams whose readings are left out.
	omit    []string
	decoder wire.Readings
}

func newBuilder(after uint64) *builder {
	b := &builder{block: newBlock(), bySchema: map[string]int32{}}
	b.after = after
	b.complete = after == 0
	return b
}

// take adds the entries of e that lie in g, without forgotten readings. Raft's own entries, such as elections, are not
// stored. If g ends with some of those, take also adds the entry after them, which proves that they have no readings.
func (b *builder) take(e encoded, g Gap, forgotten []Forgotten) error {
	v, err := e.view(&Ask{}, forgotten)
	if err != nil {
		return err
	}

	b.expired = append(b.expired, e.head.expired...)
	b.deltas = b.deltas || v.at(0).memory.deltas
	b.changeSizes = b.changeSizes || v.at(0).memory.changeSizes
	clear(b.groupOf) // its keys are the schemas of the previous block

	src := v.at(0).memory
	unfiltered := g == e.head.covers() && len(forgotten) == 0 && b.omit == nil
	if unfiltered {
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

// takePending adds all of a block that is in memory, without changing it.
func (b *builder) takePending(src *block) error {
	b.deltas = b.deltas || src.deltas
	b.changeSizes = b.changeSizes || src.changeSizes
	b.tables = append(b.tables, src.tables...)
	return b.appendBlock(src.frozen(), src.streams)
}

// appendEntries adds the entries of a gap batch by batch.
func (b *builder) appendEntries(v *View, g Gap) error {
	return v.Entries(Ask{After: g.After}, func(in *engine.Input) error {
		b.omitFrom(in)
		for i := range in.Batches {
			b.register(in.Batches[i].Rows.Schema)
		}
		b.add(in, make([][]byte, len(in.Batches)))
		if in.Index >= g.UpTo {
			return errEnough
		}
		return nil
	})
}

// appendBlock is a faster appendEntries for a whole block. Each frame and each large group becomes a group without
// being copied. Small groups are copied into one group per schema, because their columns take far more memory than
// their values.
func (b *builder) appendBlock(src *block, spans []Span) error {
	numbers := make([]int32, len(src.groups)) // for each group of src, its index in b.groups
	copied := make([]int, len(src.groups))    // for each small group of src, the rows copied so far
	for i, g := range src.groups {
		if err := g.load(&b.decoder, nil); err != nil {
			return err
		}
		if g.rows.Len < packRows {
			numbers[i] = b.register(g.rows.Schema)
		} else {
			numbers[i] = b.adopt(g.rows)
		}
	}

	// Translate the group and the origin of each batch to the indexes of the new block.
	var piece part
	frames := src.frames
	nextFrame := 0
	origins := slices.Repeat([]int32{-1}, len(src.origins)) // index in b.origins, or -1 until it is needed
	b.batches = lists.Reserve(b.batches, len(src.batches))
	for _, m := range src.batches {
		if m.group >= 0 {
			if rows, from := src.groups[m.group].rows, copied[m.group]; rows.Len < packRows {
				copied[m.group] += int(m.size)
				b.extend(numbers[m.group], piece.of(rows, from, copied[m.group]))
			}
			m.group = numbers[m.group]
		} else {
			rows := src.decoded.frame(nextFrame)
			if rows == nil {
				var err error
				if rows, err = b.decoder.Frame(frames[:m.size], &wire.FrameBuffer{}, nil); err != nil {
					return err
				}
			}
			frames = frames[m.size:]
			nextFrame++
			m.group = b.adopt(rows)
			m.size = int32(rows.Len)
		}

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

// adopt adds decoded rows as a group of their own, and returns its number.
func (b *builder) adopt(rows *column.Batch) int32 {
	b.groups = append(b.groups, &group{rows: rows})
	b.bytes += rows.Len * len(rows.Cols)
	return int32(len(b.groups) - 1)
}

// register returns the index of the group for a schema. Equal schemas share a group.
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

package history

import (
	"encoding/binary"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/engine/column/pack"
	"signalbox/internal/lists"
)

// frontiers holds the frontiers of a block's entries. A frontier (engine.Frontier) says how far one agent has sent a
// stream. They are stored in an optional last section, from feature level 3.
type frontiers struct {
	marks   []frontierMark
	streams []string
}

// frontierMark is the compact form of an engine.Frontier.
type frontierMark struct {
	origin, stream int32 // indexes in block.origins and frontiers.streams
	age            int64 // how far Low lies before the time of its entry, ms
	pending        bool
}

func (b *block) addFrontiers(in *engine.Input) {
	for _, f := range in.Frontiers {
		age := in.Time/1000 - f.Low/1000
		b.addFrontier(frontierMark{b.agentOrigin(f.Agent), b.frontierStream(f.Stream), age, f.Pending})
	}
}

func (b *block) addFrontier(m frontierMark) {
	b.frontiers.marks = append(lists.Reserve(b.frontiers.marks, 1), m)
	b.bytes += 2
}

// frontierStream returns the index of a stream in b.frontiers.streams, and adds the stream if it is new.
func (b *block) frontierStream(name string) int32 {
	i, known := b.streamOf[name]
	if !known {
		i = int32(len(b.frontiers.streams))
		b.frontiers.streams = append(b.frontiers.streams, name)
		b.streamOf[name] = i
	}
	return i
}

// agentOrigin returns the index of an agent's newest origin, and adds an origin if the agent has none.
func (b *block) agentOrigin(agent string) int32 {
	if i, known := b.agentOf[agent]; known {
		return i
	}
	return b.origin(engine.Origin{Agent: agent})
}

// appendFrontiers appends the frontiers of the entry e, which begin at b.frontiers.marks[first].
func (b *block) appendFrontiers(to []engine.Frontier, e *entryMark, first int) []engine.Frontier {
	for _, m := range b.frontiers.marks[first : first+e.frontiers] {
		to = append(to, b.frontier(e, m))
	}
	return to
}

func (b *block) frontier(e *entryMark, m frontierMark) engine.Frontier {
	return engine.Frontier{Stream: b.frontiers.streams[m.stream], Agent: b.origins[m.origin].Agent,
		Low: (e.time/1000 - m.age) * 1000, Pending: m.pending}
}

// guessOrigins calls each for every frontier, with the origin that the frontier probably has, or -1. The guess relies
// on frontiers usually arriving with the batches of their agents, in the same order. each must return the actual
// origin.
func (b *block) guessOrigins(each func(i int, guess int32) int32) {
	i := 0
	rest := b.batches
	for _, e := range b.entries {
		batches := rest[:max(0, min(e.batches, len(rest)))]
		rest = rest[len(batches):]
		for end := i + e.frontiers; i < end; i++ {
			if len(batches) == 0 {
				each(i, -1)
			} else if each(i, batches[0].origin) == batches[0].origin {
				batches = batches[1:]
			}
		}
	}
}

func (b *block) encodeFrontiers(dst []byte) []byte {
	marks := b.frontiers.marks
	dst = codec.Appended(dst, func(f *codec.Fields) { f.Pass(&b.frontiers.streams) })
	dst = binary.AppendUvarint(dst, uint64(len(marks)))
	dst = appendInts(dst, b.entries, func(_ int, e *entryMark) int64 { return int64(e.frontiers - e.batches) })

	// An origin is stored as 0 if the guess is right, and otherwise as its index plus 1.
	origins := make([]int64, len(marks))
	b.guessOrigins(func(i int, guess int32) int32 {
		if marks[i].origin != guess {
			origins[i] = int64(marks[i].origin) + 1
		}
		return marks[i].origin
	})
	dst = pack.AppendInts(dst, origins)

	// The lowest bit is the flag pending, and the other bits are the stream.
	dst = appendInts(dst, marks, func(_ int, m *frontierMark) int64 {
		if m.pending {
			return int64(m.stream)<<1 | 1
		}
		return int64(m.stream) << 1
	})
	return appendInts(dst, marks, func(_ int, m *frontierMark) int64 { return m.age })
}

func (b *block) decodeFrontiers(r *codec.Reader) {
	(&codec.Fields{R: r}).Pass(&b.frontiers.streams)
	n := readCount(r)
	counts := readInts(r, len(b.entries))
	origins := readInts(r, n)
	streams := readInts(r, n)
	ages := readInts(r, n)

	// An entry's number of frontiers is stored as the difference from its number of batches.
	for i := 0; i < len(counts) && r.Err() == nil; i++ {
		e := &b.entries[i]
		e.frontiers = e.batches + int(counts[i])
		if e.frontiers < 0 || e.frontiers > n {
			r.Fail("%d of %d frontiers", e.frontiers, n)
		}
		n -= e.frontiers
	}
	if r.Err() != nil {
		return
	}

	b.frontiers.marks = make([]frontierMark, 0, len(origins))
	b.guessOrigins(func(i int, origin int32) int32 {
		if origins[i] != 0 {
			origin = int32(origins[i] - 1)
		}
		m := frontierMark{origin, int32(streams[i] >> 1), ages[i], streams[i]&1 != 0}
		if uint(m.origin) >= uint(len(b.origins)) || uint(m.stream) >= uint(len(b.frontiers.streams)) {
			r.Fail("a frontier of origin %d and stream %d", m.origin, m.stream)
		}
		b.frontiers.marks = append(b.frontiers.marks, m)
		return origin
	})
}

package fsm

import (
	"fmt"

	"signalbox/core/fsm/agents"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

// applyBatch checks the sequence number of an agent's batch and decodes the batch. A batch that cannot be decoded is
// rejected as a whole, but the agent's cursor still advances.
func (m *Machine) applyBatch(data []byte, poison bool) Result {
	s := m.st
	name, b, err := decodeBatchItem(data)
	if err != nil {
		return Result{Verdict: Refused, Reason: err.Error()}
	}

	s.counts.Batches++
	receipt := s.tracker.Batch(name, b.id, b.hash)
	r := Result{Epoch: receipt.Epoch, Seq: receipt.Seq, Reason: receipt.Reason}
	switch receipt.Verdict {
	case agents.Gap:
		r.Verdict = Gap
		s.counts.Gaps++
	case agents.Conflict:
		r.Verdict = Conflict
		s.counts.Conflicts++
	case agents.Fenced:
		r.Verdict = Fenced
		s.counts.Fenced++
	default:
		r.Verdict, r.Reason = m.applyContent(&receipt, b.body, poison)
	}
	return r
}

// applyContent decodes and counts a batch that will be acknowledged. It returns Applied, Duplicate or Rejected.
func (m *Machine) applyContent(receipt *agents.Receipt, data []byte, poison bool) (_ Verdict, reason string) {
	s := m.st
	before := len(m.input.Batches)
	body := &m.body
	rows, err := m.readings.Decoder.BatchInto(data, body)
	n := uint64(rows) // including those that the agent itself has rejected
	s.counts.Received += n

	if receipt.Verdict == agents.Duplicate {
		s.counts.Duplicate += n
		s.tracker.Content(s.now(), receipt, agents.Content{Readings: n})
		return Duplicate, ""
	}

	if err == nil && !poison {
		err = m.appendFrames(receipt, body)
	}
	if err != nil || poison {
		rj := m.setAside(receipt, poison, err)
		s.counts.Rejected += n
		s.tracker.Content(s.now(), receipt, agents.Content{Readings: n, Rejection: rj.detail})
		return Rejected, rj.reason + ": " + rj.detail
	}

	s.counts.Applied += n
	s.tracker.Content(s.now(), receipt, agents.Content{Readings: n, Body: body, Rows: m.input.Batches[before:]})
	for _, g := range body.Gaps {
		s.addGap(receipt.Agent, g)
	}
	return Applied, ""
}

func (s *state) addGap(agent string, g wire.Gap) {
	if len(s.gaps) == maxGaps {
		s.gaps = s.gaps[1:] // reslice instead of shifting, because a view may be reading the elements
	}
	s.gaps = append(s.gaps, AgentGap{Agent: agent, At: s.time, Gap: g})
}

// setAside records that a batch is rejected as a whole, and returns the reason. An undecodable batch gets a row in
// $rejected.
func (m *Machine) setAside(r *agents.Receipt, poison bool, err error) rejection {
	batch := fmt.Sprintf("batch %d of epoch %d: ", r.Origin.Seq, r.Origin.Epoch)
	if poison { // no row is added, because a poison entry must not reach the engine at all
		m.st.counts.Panic++
		return rejection{reason: "poison", detail: batch + "Apply panicked on its entry twice"}
	}
	rj := rejection{time: m.st.time, topic: r.Agent, reason: "frame", detail: batch + err.Error()}
	m.reject([]rejection{rj})
	return rj
}

// appendFrames decodes the frames of a batch and appends them to the engine's input. On error the input is unchanged.
func (m *Machine) appendFrames(r *agents.Receipt, body *wire.Batch) error {
	s := m.st
	before := len(m.input.Batches)
	first := 0
	for i, f := range body.Frames {
		b := engine.StreamBatch{Origin: engine.Origin{Agent: r.Agent, Epoch: r.Origin.Epoch, Seq: r.Origin.Seq},
			First: first, Received: s.receiveTime(body.Received), Replayed: body.Lane == wire.Backlog || r.Resent}
		if err := m.decodeRows(f, &b); err != nil {
			m.input.Batches = m.input.Batches[:before]
			m.frames = m.frames[:min(before, len(m.frames))]
			return fmt.Errorf("frame %d: %w", i, err)
		}

		b.Stream = b.Range().Batch.Schema.Name
		m.input.Batches = append(m.input.Batches, b)
		first += b.Range().Len()
	}
	return nil
}

// decodeRows decodes a frame into b, as a range of a pooled batch if possible.
func (m *Machine) decodeRows(frame []byte, b *engine.StreamBatch) (err error) {
	pooled := false
	if m.opts.RunsPooled {
		b.Pooled, pooled = m.readings.Pooled(frame)
	}
	if !pooled {
		b.Rows, err = m.decodeFrame(frame)
	}
	return err
}

// clockUnset is the earliest plausible time. A clock that shows an earlier one has no backup battery and has not been
// set yet.
const clockUnset = 1_577_836_800 * int64(1e9) // 2020-01-01, ns

// receiveTime returns when the readings of a batch were received (ns). That is the time that the agent reports, unless
// it is implausibly early or in the future. The engine uses the result to detect readings from the future, so an agent
// whose own clock is ahead must not make the timestamps of its devices look valid.
//
// The present is taken from hybrid time, which never goes back. Otherwise a core clock that was set back by mistake
// would have every correct reading refused.
func (s *state) receiveTime(agent int64) int64 {
	if now := s.time * 1000; agent > now || agent < clockUnset {
		return now
	}
	return agent
}

// decodeFrame decodes the frame of the next batch of m.input, reusing the buffer for that position. It also records the
// encoded frame in m.frames.
func (m *Machine) decodeFrame(src []byte) (*column.Batch, error) {
	n := len(m.input.Batches)
	for len(m.pool) <= n {
		m.pool = append(m.pool, &wire.FrameBuffer{})
	}
	m.frames = append(m.framesTo(n), src)
	return m.readings.Frame(src, m.pool[n], nil)
}

// framesTo pads m.frames with nil to at least n elements and returns it.
func (m *Machine) framesTo(n int) [][]byte {
	for len(m.frames) < n {
		m.frames = append(m.frames, nil)
	}
	return m.frames
}

// rejectedStream is the reserved stream of readings that were refused before they reached the engine.
const rejectedStream = "$rejected"

// rejection is a row of the stream $rejected.
type rejection struct {
	time                                   int64
	stream, topic, reason, detail, payload string
}

// reject hands refusals to the engine, which keeps them in its $rejected table.
func (m *Machine) reject(rows []rejection) {
	str := column.Of(column.String)
	s := &column.Schema{Name: rejectedStream, Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "stream", Type: str}, {Name: "topic", Type: str}, {Name: "reason", Type: str},
		{Name: "detail", Type: str}, {Name: "payload", Type: str}}}

	b := column.NewBatch(s, len(rows))
	for _, r := range rows {
		b.AppendRow(column.I64(r.time), column.Str(r.stream), column.Str(r.topic), column.Str(r.reason),
			column.Str(clip(r.detail)), column.Str(clip(r.payload)))
	}
	m.input.Batches = append(m.input.Batches, engine.StreamBatch{Stream: rejectedStream, Rows: b})
}

const maxRejectedText = 1 << 10

// clip may split a character. Its result is replicated, so it cannot become wording.Shorten without a feature level.
func clip(s string) string { return s[:min(len(s), maxRejectedText)] }

package onboard

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/internal/feature"
)

// limits bounds each table and rule, and is sized for a small device.
var limits = engine.Options{
	Level:           feature.Fleet.Level(), // see Runner.Follow
	MaxStateBytes:   8 << 20,
	MaxKeys:         50_000,
	MaxClosedBytes:  1 << 20,
	MaxCost:         2 * expr.MaxRowCost,
	WindowRows:      1,
	DefaultLateness: (10 * time.Minute).Microseconds(),
}

const (
	stateFormat    = 2              // format 1 is written below the level of feature.AlertEpisodes
	maxUnpublished = 1000           // transitions that wait for the broker; beyond it the oldest are dropped
	longPause      = 30 * 1_000_000 // µs; a longer gap between steps means that the agent was off, or its clock was set
)

// Input is what the agent has spooled, and how far its sources have come. Times are ns.
type Input struct {
	Clock     int64
	Batch     []byte // an encoded wire.Batch, or nil if only time has passed
	Readings  int
	Frontiers []wire.Frontier
	Others    int64 // see wire.Heartbeat
}

// step is a record of the journal: an input, or else the note that all transitions so far were published.
type step struct {
	Input
	published bool
}

func (s *step) fields(f *codec.Fields) {
	f.Pass(&s.published, &s.Clock, &s.Batch, &s.Others)
	codec.List(f, &s.Frontiers, func(x *wire.Frontier) { f.Pass(&x.Stream, &x.LowWater) })
}

// state is the engine and its unpublished output. The same steps always give the same state.
type state struct {
	agent       string
	engine      *engine.Engine
	index       uint64 // the Index of the engine's last input
	time, clock int64  // its Time and Clock, µs
	unpublished []alert.Transition
	ended       []alert.Transition // see noteEnded

	// These are caches and buffers, and are not stored.
	streams []string // the sorted names of the declared streams; nil until they are looked up
	frames  wire.Readings
	buffers []*wire.FrameBuffer
}

func newState(agent string) *state { return &state{agent: agent, engine: engine.New(limits)} }

// pause returns a step in which no time passes. Applying it emits the transitions that a change of the rules has
// caused.
func (s *state) pause() *step { return &step{Clock: s.clock * 1000} }

func (s *state) install(program []byte) error {
	s.streams = nil
	return s.engine.Install(program)
}

// apply runs a step. It returns the engine's output, and the number of unpublished transitions that were dropped for
// lack of room.
func (s *state) apply(st *step) (out *engine.Output, dropped int, err error) {
	if st.published {
		s.unpublished = nil
		return &engine.Output{}, 0, nil
	}

	now := column.FloorMicros(st.Clock)
	elapsed := now - s.clock
	if elapsed > longPause {
		s.engine.Listen(now)
		s.engine.AgentRestarted(s.agent, s.clock, now)
	}

	s.index++

	// The engine's time must increase even if the clock was set back. It then advances at half speed, as in the core.
	s.time = max(now, s.time+max(1, min(elapsed, longPause)/2))
	s.clock = now

	in := engine.Input{Index: s.index, Time: s.time, Clock: now, Certified: s.certified(&st.Input)}
	if in.Batches, err = s.batches(st.Batch); err != nil {
		return nil, 0, err
	}
	if out, err = s.engine.Apply(&in); err != nil {
		return nil, 0, err
	}

	s.noteEnded(out.Alerts)
	all := append(s.unpublished, out.Alerts...)
	dropped = max(0, len(all)-maxUnpublished)
	s.unpublished = all[dropped:]
	return out, dropped, nil
}

// certified returns the watermark of each declared stream that has one. It treats the agent as a fleet of one.
func (s *state) certified(in *Input) (list []engine.Certified) {
	if s.streams == nil {
		for _, t := range s.engine.Tables() {
			if t.Kind == ddl.KindStream {
				s.streams = append(s.streams, t.Name)
			}
		}
		slices.Sort(s.streams)
	}

	for _, name := range s.streams {
		low := in.Others
		for _, f := range in.Frontiers {
			if strings.EqualFold(f.Stream, name) {
				low = f.LowWater
			}
		}

		low = column.FloorMicros(min(low, in.Clock))
		if low > 0 {
			list = append(list, engine.Certified{Stream: name, LowWater: low, AgentsComplete: 1, AgentsExpected: 1})
		}
	}
	return list
}

// batches decodes an encoded wire.Batch, and returns the batches of the streams that the rules declare. They are valid
// until the next call.
func (s *state) batches(body []byte) (list []engine.StreamBatch, err error) {
	if len(body) == 0 {
		return nil, nil
	}
	b, err := wire.DecodeBatch(body)
	if err != nil {
		return nil, err
	}

	next := engine.StreamBatch{Origin: engine.Origin{Agent: s.agent, Epoch: 1, Seq: s.index}, Received: b.Received}
	for i, frame := range b.Frames {
		if i == len(s.buffers) {
			s.buffers = append(s.buffers, &wire.FrameBuffer{})
		}
		if next.Rows, err = s.frames.Frame(frame, s.buffers[i], nil); err != nil {
			return nil, err
		}
		next.Stream = next.Rows.Schema.Name
		if s.engine.Has(next.Stream) {
			list = append(list, next)
		}
		next.First += next.Rows.Len
	}
	return list, nil
}

// fields writes or reads the header of a checkpoint.
func (s *state) fields(f *codec.Fields) {
	format := stateFormat
	if !feature.At(s.engine.Level()).Has(feature.AlertEpisodes) {
		format = 1
	}
	f.Pass(&format)
	if format < 1 || format > stateFormat {
		f.R.Fail("format %d is from a later release", format)
	}

	f.Pass(&s.index, &s.time, &s.clock)
	switch {
	case format == 1:
	case f.R != nil:
		s.ended = alert.ReadTransitions(f.R)
	default:
		f.W.Write(alert.AppendTransitions(nil, s.ended))
	}
}

// checkpoint encodes the header, the unpublished transitions and a snapshot of the engine.
func (s *state) checkpoint() ([]byte, error) {
	snapshot, err := s.engine.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snapshot.Release()

	b := bytes.NewBuffer(alert.AppendTransitions(codec.Appended(nil, s.fields), s.unpublished))
	err = snapshot.Write(b)
	return b.Bytes(), err
}

// restore reads a checkpoint and replays the steps after it.
func (s *state) restore(checkpoint []byte, steps [][]byte) (err error) {
	r := codec.NewReader(checkpoint, "checkpoint")
	s.fields(&codec.Fields{R: r})
	s.unpublished = alert.ReadTransitions(r)
	if r.Err() != nil {
		return r.Err()
	}
	if s.engine, err = engine.Restore(bytes.NewReader(r.Take(r.Left())), limits); err != nil {
		return err
	}

	for _, record := range steps {
		var st step
		r := codec.NewReader(record, "step")
		st.fields(&codec.Fields{R: r})
		if r.End() != nil {
			return r.End()
		}
		if _, _, err := s.apply(&st); err != nil {
			return err
		}
	}
	return nil
}

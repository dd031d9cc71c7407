package reduce

import (
	"slices"

	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// sampleDecoder converts entries to steps. It reuses its buffers, so a step is valid only until the next one is
// decoded.
type sampleDecoder struct {
	frames  wire.Readings
	buffers []*wire.FrameBuffer
}

// decode converts an entry to a step, and its times from ns to µs. estimated is the number of samples whose time is an
// estimate. Without a corrector, provisional times stay as they are.
func (d *sampleDecoder) decode(e *Entry, o *orders) (s *step, estimated int, err error) {
	s = &step{number: e.Number, clock: e.Clock / 1000, quiet: e.Quiet / 1000, source: e.Source}
	for _, limit := range e.Limits {
		if limit != 0 {
			limit = max(1, limit/1000) // 0 would mean that there is no limit
		}
		s.limits = append(s.limits, limit)
	}

	if e.provisional() && o.corrector != nil {
		estimated, err = d.correct(e, o, s)
		return s, estimated, err
	}

	for i, encoded := range e.Frames {
		if i == len(d.buffers) {
			d.buffers = append(d.buffers, &wire.FrameBuffer{})
		}
		b, err := d.frames.Frame(encoded, d.buffers[i], nil)
		if err != nil {
			return nil, 0, err
		}
		s.samples = append(s.samples, b)
	}
	return s, 0, nil
}

// correct fills a step with the samples of a provisional entry, and gives them their final times. The clock of the step
// may be an estimate that device timestamps contradict. It must neither replace those timestamps nor move a watermark
// past them.
func (d *sampleDecoder) correct(e *Entry, o *orders, s *step) (estimated int, err error) {
	note, err := timeline.DecodeNote(e.Note)
	if err != nil {
		return 0, err
	}
	raw := make([]*column.Batch, len(e.Frames))
	for i, encoded := range e.Frames {
		if raw[i], err = d.frames.Decoder.Decode(encoded, wire.DecodeOptions{}); err != nil {
			return 0, err
		}
	}

	shift, estimated := o.corrector.Correct(note, raw)
	s.clock = (e.Clock + shift) / 1000
	s.quiet = s.clock
	for _, b := range raw {
		b = wire.Micros(b)
		s.samples = append(s.samples, b)
		s.clock = max(s.clock, min(slices.Max(timesOf(b)), o.learnt/1000))
		s.quiet = min(s.quiet, slices.Min(timesOf(b))-maxLag)
	}
	s.corrected = true

	for i, limit := range s.limits {
		// A limit is a device's time, or the gateway's if that was earlier, so it is only ever moved forward.
		if limit > 1 {
			s.limits[i] += max(0, shift/1000)
		}
	}
	return estimated, nil
}

package reduce

import (
	"slices"

	"signalbox/edge/internal/timeline"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// sampleDecoder makes steps of entries. A step is valid until the next one.
type sampleDecoder struct {
	frames  wire.Readings
	buffers []*wire.FrameBuffer
}

// decode also returns how many samples have an estimated time. Without a corrector, provisional times stay.
func (d *sampleDecoder) decode(e *Entry, o *orders) (s *step, estimated int, err error) {
	s = &step{number: e.Number, clock: e.Clock / 1000, quiet: e.Quiet / 1000, source: e.Source}
	for _, limit := range e.Limits {
		if limit != 0 {
			limit = max(1, limit/1000)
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

// correct gives a step samples with final times. Its clock may be an estimate that device timestamps contradict, so
// it must neither replace them nor move a watermark past them.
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
		if limit > 1 { // it is a device's time, or the gateway's if that was earlier
			s.limits[i] += max(0, shift/1000)
		}
	}
	return estimated, nil
}

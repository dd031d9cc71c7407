package replay

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/internal/errcode"
)

// messages decodes recorded MQTT messages into the frames that an agent would send.
type messages struct {
	next func() (recording.Message, error, bool)
	dec  *decode.Decoder
	enc  wire.Encoder
	rows int // how many readings to collect before encoding them

	// refuse is called for each message that is rejected.
	refuse func(topic, reason, detail string)

	// leftOut is called at the end of the input, for values that were dropped or corrected in accepted readings.
	leftOut func(decode.Fault)

	last time.Time // when the newest message was received
}

func newMessages(r io.Reader, mappings []decode.Mapping, rows int, refuse func(topic, reason, detail string)) (*messages, error) {
	if mappings == nil {
		return nil, errcode.Errorf(errcode.Invalid, "these are messages of a broker: --edge edge.yaml says how to read them")
	}

	dec, err := decode.New(mappings)
	next, _ := iter.Pull2(recording.Messages(r))
	return &messages{next: next, dec: dec, rows: rows, refuse: refuse}, err
}

func (m *messages) nextBatch() (frames [][]byte, _ error) {
	// n counts the readings that this call has decoded. ok is false at the end of the input.
	for n := 0; len(frames) == 0; {
		msg, err, ok := m.next()
		if line := (*recording.LineError)(nil); errors.As(err, &line) {
			m.refuse(fmt.Sprintf("line %d", line.Line), "malformed", line.Err.Error())
			continue
		}
		if err != nil {
			return nil, errcode.Errorf(errcode.Invalid, "%w", err)
		}

		// Keep decoding until there are enough readings for a batch, or the input ends.
		if ok {
			if msg.At.After(m.last) {
				m.last = msg.At
			}
			readings, _ := m.dec.Decode(msg.ForDecoder())
			n += readings
		}
		if ok && n < max(1, m.rows) {
			continue
		}

		for _, b := range m.dec.Take() {
			if b.Schema.Name == decode.RejectedStream {
				for i := range b.Len {
					topic, reason, detail := b.Cols[2].Datum(i).S, b.Cols[3].Datum(i).S, b.Cols[4].Datum(i).S
					m.refuse(topic, reason, detail)
				}
				continue
			}
			frame, encodeErr := m.enc.Encode(nil, b)
			err = errors.Join(err, encodeErr)
			frames = append(frames, frame)
		}

		switch {
		case err != nil:
			return nil, err
		case !ok && len(frames) == 0:
			for _, f := range m.dec.Faults(0) {
				if !f.Expected() || f.Reason == decode.WrongClock || f.Reason == decode.RepeatedTime {
					m.leftOut(f)
				}
			}
			return nil, io.EOF
		}
	}
	return frames, nil
}

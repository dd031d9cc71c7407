package timeline

import (
	"cmp"
	"slices"
)

// Repeats gives receive times to readings that repeat a timestamp, for mappings with time: {repeated: received}.
//
// A reading is a repeat if the previous message of its series had its timestamp. Rows of one message never repeat each
// other, and messages that are delivered again out of sequence keep their times. The zero value is ready to use.
type Repeats struct{ series map[uint64]*recent }

// recent holds the timestamps of the last two messages of a series, each list sorted and without duplicates.
type recent struct {
	message           uint64 // the number of the current message
	heard             int64  // its receive time
	previous, current []original
}

// original describes the last reading that had a certain timestamp and was not a duplicate.
type original struct {
	timestamp, received int64
	content             uint64 // see Retime
	replaced            bool   // its event time is its receive time, because it repeated the timestamp
}

// Retime returns the event time that replaces a reading's timestamp, if any. message numbers the messages, and content
// is a hash of all rows that the device has sent with this timestamp in this message. A duplicate gets the time of its
// original. Receive times may be provisional.
func (r *Repeats) Retime(s Sample, message, content uint64) (eventTime int64, replaced bool) {
	x := r.recentOf(s.Series)
	if x.message != message {
		x.message = message
		x.heard = s.Received
		x.previous, x.current = x.current, emptied(x.previous)
	}

	at, seen := searchOriginal(x.current, s.Timestamp)
	if !seen {
		x.current = slices.Insert(x.current, at, x.originalOf(s, content))
	}
	return x.current[at].received, x.current[at].replaced
}

func (r *Repeats) recentOf(series uint64) *recent {
	x := r.series[series]
	if x == nil {
		if r.series == nil {
			r.series = map[uint64]*recent{}
		}
		forgetSilent(r.series, func(x *recent) int64 { return x.heard })
		x = &recent{}
		r.series[series] = x
	}
	return x
}

// originalOf returns the original of a reading. That is an earlier reading if this one is its duplicate, with the same
// content within burstFor, and otherwise this reading itself.
func (x *recent) originalOf(s Sample, content uint64) original {
	at, repeat := searchOriginal(x.previous, s.Timestamp)
	if repeat {
		if o := x.previous[at]; o.content == content && abs(s.Received-o.received) < burstFor {
			return o
		}
	}
	return original{timestamp: s.Timestamp, received: s.Received, content: content, replaced: repeat}
}

func searchOriginal(list []original, timestamp int64) (at int, found bool) {
	return slices.BinarySearchFunc(list, timestamp, func(o original, t int64) int { return cmp.Compare(o.timestamp, t) })
}

// emptied returns an empty list. It reuses the memory of a short list, and frees that of a bulk upload.
func emptied(list []original) []original {
	const maxReused = 16
	if cap(list) > maxReused {
		return nil
	}
	return list[:0]
}

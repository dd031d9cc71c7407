package drift

import (
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/column"
)

// A second device may appear whose name is not part of the key. A state change replaces the old value, whereas a second
// device interleaves at its own regular interval while the first keeps reporting.

// forgetAfter is the number of readings of the first name after which an absent second name is dropped.
const forgetAfter = 20

// mayNameDevice reports a string column, or a numeric one named like an ID. Columns that name a relay are excluded.
func mayNameDevice(f column.Field) bool {
	if vocab.RelayName.MatchString(f.Name) {
		return false
	}
	if !isNumeric(f) {
		return f.Type.Kind == column.String
	}
	return vocab.IDWord.MatchString(f.Name) || vocab.KeyName.MatchString(f.Name) || vocab.PartNumber.MatchString(f.Name)
}

func isNumeric(f column.Field) bool {
	return f.Type.Kind == column.Double || f.Type.Kind == column.BigInt
}

// mayNumberDevice reports a numeric column that is not named like a measurement, such as axle or stn.
func mayNumberDevice(f column.Field) bool {
	if !isNumeric(f) || vocab.RelayName.MatchString(f.Name) {
		return false
	}
	return !vocab.NamesQuantity(f.Name) && !vocab.GenericValue.MatchString(f.Name) && !vocab.CodeTerm.MatchString(f.Name)
}

// Sharing tracks one column of a row, to detect two devices that write to it.
type Sharing struct {
	first, other Cadence
	since        int // readings of first after the last one of other
	// startedTogether means that two serial numbers came before the first had a regular interval, as when both devices
	// send from the start.
	startedTogether bool
}

// Cadence is the timing of the readings that have the same name in one column.
type Cadence struct {
	Name        string
	At          time.Time
	interval    time.Duration
	regular     int       // consecutive intervals of similar length
	now, before []float64 // numbers of the last two readings, by column; NaN if absent
}

// jitter returns the tolerated deviation from the reporting interval.
func (p *Cadence) jitter() time.Duration { return p.interval / 4 }

func (p *Cadence) record(at time.Time, numbers []float64) {
	gap := at.Sub(p.At)
	p.regular++
	if gap <= 0 || (gap-p.interval).Abs() > p.jitter() {
		p.regular = 0
	}
	p.At, p.interval, p.now, p.before = at, gap, numbers, p.now
}

// checkSharedRow records a possible device name. It reports at most one clash per stream.
func (w *Watch) checkSharedRow(stream *column.Schema, col, device string, reading Cadence) {
	if s := track(w, w.sharing, stream.Name+"."+col+" of "+device, Sharing{}); s != nil && s.See(reading) &&
		w.shared[stream.Name] == "" {
		if message := s.describeClash(stream.Fields, col); message != "" {
			w.shared[stream.Name] = fmt.Sprintf("`%s` (device `%s`): %s", stream.Name, prose.Clean(device, 100),
				message)
		}
	}
}

// See records a reading and reports whether two names are active at once.
func (s *Sharing) See(fresh Cadence) bool {
	name := fresh.Name
	at := fresh.At
	numbers := fresh.now
	starting := s.other.Name == "" && s.first.regular == 0

	switch {
	case name == s.first.Name:
		s.first.record(at, numbers)
		s.since++
		if (s.first.regular == 0 && !s.startedTogether) || s.since > forgetAfter {
			s.other = Cadence{}
			s.startedTogether = false
		}
	case s.startedTogether && name == s.other.Name && s.since > 0:
		s.other.record(at, numbers)
		s.since = 0
		// Exact alternation suggests one device that changes its cell with each message.
		halfway := (at.Sub(s.first.At) - s.first.interval/2).Abs() < s.first.jitter()/2
		bothRegular := s.other.regular > 1 && s.first.regular > 1
		return bothRegular && (s.other.interval-s.first.interval).Abs() < s.first.jitter() && !halfway
	case starting && model.IsLongID(s.first.Name) && model.IsLongID(name):
		s.other = fresh
		s.since = 0
		s.startedTogether = true
	// Start over if the first name has no regular interval, or has stopped.
	case s.first.regular == 0, at.Sub(s.first.At) > s.first.interval*5/4:
		*s = Sharing{first: fresh}
	case s.other.Name == "":
		s.other = fresh
		s.since = 0
	case name == s.other.Name:
		s.other.record(at, numbers)
		s.since = 0
		// Report this only once, because any two series differ sooner or later.
		return s.other.regular == 1
	}
	return false
}

// describeClash describes the number in which the two suspected devices differ most, or returns "" if they may be one
// device. name is the column that holds their names. If those are IDs, any difference counts.
func (s *Sharing) describeClash(fields []column.Field, name string) (message string) {
	const noiseFactor, minDifference = 3, 3 * model.MinJump
	a := &s.first
	b := &s.other
	most := 0.0
	complete := len(a.now) == len(fields) && len(a.before) == len(fields) && len(b.before) == len(fields)
	if payload.Opposites(a.Name, b.Name) || !complete {
		return ""
	}

	idColumn := slices.ContainsFunc(fields, func(f column.Field) bool { return f.Name == name && mayNameDevice(f) })
	// Such a column may be a switch on a timer.
	if !idColumn && (a.Name == "0" || (a.interval-b.interval).Abs() > a.jitter()) {
		return ""
	}

	ids := s.startedTogether || (vocab.IsID(a.Name) && vocab.IsID(b.Name))
	for i, f := range fields {
		x, y := a.now[i], b.now[i]
		far := math.Abs(x-y) / (math.Abs(x) + math.Abs(y))
		noise := math.Abs(x-a.before[i]) + math.Abs(y-b.before[i])
		significant := math.Abs(x-y) > noiseFactor*noise && (ids || far > minDifference)
		if twoDevices := (ids && idColumn) || significant; !twoDevices {
			continue
		}
		if far > most && f.Name != name && !vocab.Diagnostic.MatchString(f.Name) {
			most = far
			message = fmt.Sprintf("column `%s` is %s when `%s` = `%s`, but %s when `%[3]s` = `%[6]s`",
				f.Name, prose.Number(x), name, prose.Clean(a.Name, 30), prose.Number(y), prose.Clean(b.Name, 30))
		}
	}
	return message
}

// recentValues holds the latest values of one measurement of a row, since the row's strings last changed.
type recentValues struct {
	texts string
	time  int64 // time of the last reading, in Unix nanoseconds
	last  []float64
}

// TurnsKept is the number of values that Nameless examines at once. It covers three rounds of four devices.
const TurnsKept = 12

// Nameless reports a second device that no column identifies. The evidence is that a slow-moving value oscillates.
func (w *Watch) Nameless(stream *column.Schema, device, texts string, when int64, numbers []float64) {
	at := slices.IndexFunc(stream.Fields, func(f column.Field) bool {
		return f.Type.Kind == column.Double &&
			(vocab.Temperature.MatchString(f.Name) || vocab.SlowQuantity.MatchString(f.Name))
	})
	if at < 0 {
		at = slices.IndexFunc(stream.Fields, func(f column.Field) bool {
			return f.Type.Kind == column.Double && vocab.MovesSlowly(f.Name)
		})
	}
	if at < 0 || math.IsNaN(numbers[at]) || slices.Contains(payload.KnownSentinels, numbers[at]) {
		return
	}

	t := track(w, w.turns, stream.Name+" "+device, recentValues{})
	if t == nil {
		return
	}

	// Buffered readings may arrive between the new ones, and would look like oscillation.
	late := when < t.time-int64(payload.MaxAhead)
	t.time = when
	if late {
		t.last = t.last[:0]
	}
	if t.texts != texts || len(t.last) == TurnsKept {
		t.texts = texts
		t.last = t.last[:0]
	}

	t.last = append(t.last, numbers[at])
	if len(t.last) != TurnsKept {
		return
	}
	if traits.GoesRound(t.last) && slices.Max(t.last)-slices.Min(t.last) > 1 && !slices.Contains(t.last, 0) {
		w.note("devices of "+stream.Name, "column `%s.%s` of device `%s` alternates between %s and %s, so two "+
			"devices may be sending under one name. If so, give each its own topic or device ID",
			stream.Name, stream.Fields[at].Name, prose.Clean(device, 100), prose.Number(t.last[0]), prose.Number(t.last[1]))
	}
}

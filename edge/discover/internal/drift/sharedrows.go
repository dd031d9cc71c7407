package drift

import (
	"fmt"
	"math"
	"slices"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/column"
)

// A device that was alone gets a neighbour, and what names them is no part of the key. A state takes the place of
// another one. A second device comes in between, at a regular interval of its own, while the first keeps its
// interval.

// forgetAfter is after how many readings of the first name another one that did not come again is forgotten.
const forgetAfter = 20

// mayNameDevice reports a string, or a number that is named as ids are. Who passes a message on is not its device.
func mayNameDevice(f column.Field) bool {
	number := f.Type.Kind == column.Double || f.Type.Kind == column.BigInt
	return !vocab.RelayName.MatchString(f.Name) &&
		(f.Type.Kind == column.String ||
			number && (vocab.IDWord.MatchString(f.Name) || vocab.KeyName.MatchString(f.Name) ||
				vocab.PartNumber.MatchString(f.Name)))
}

// mayNumberDevice reports any other number whose name does not say what it measures: axle, stn.
func mayNumberDevice(f column.Field) bool {
	return (f.Type.Kind == column.Double || f.Type.Kind == column.BigInt) && !vocab.RelayName.MatchString(f.Name) &&
		!vocab.NamesQuantity(f.Name) && !vocab.GenericValue.MatchString(f.Name) && !vocab.CodeTerm.MatchString(f.Name)
}

// Sharing follows a column of one row.
type Sharing struct {
	first, other Cadence
	since        int  // readings of first after the last one of other
	together     bool // two serial numbers came before the first had a regular interval, as when both send from the start
}

// Cadence is how the readings with one name in that column come.
type Cadence struct {
	Name        string
	At          time.Time
	pace        time.Duration
	even        int       // pauses in a row that were as long as the one before
	now, before []float64 // the numbers of the last two readings, by column; NaN = none
}

func (p *Cadence) beat(at time.Time, numbers []float64) {
	gap := at.Sub(p.At)
	if p.even++; gap <= 0 || (gap-p.pace).Abs() > p.pace/4 {
		p.even = 0
	}
	p.At, p.pace, p.now, p.before = at, gap, numbers, p.now
}

// name takes what a column of a reading says. One clash of a stream is enough.
func (w *Watch) name(stream *column.Schema, col, device string, reading Cadence) {
	if s := watched(w, w.sharing, stream.Name+"."+col+" of "+device, Sharing{}); s != nil && s.See(reading) &&
		w.shared[stream.Name] == "" {
		if said := s.clash(stream.Fields, col); said != "" {
			w.shared[stream.Name] = fmt.Sprintf("%s (%s): %s", stream.Name, prose.Clean(device, 100), said)
		}
	}
}

// See takes the next reading, and reports whether two names live side by side.
func (s *Sharing) See(fresh Cadence) bool {
	name, at, numbers := fresh.Name, fresh.At, fresh.now
	switch {
	case name == s.first.Name:
		s.first.beat(at, numbers)
		if s.since++; s.first.even == 0 && !s.together || s.since > forgetAfter {
			s.other, s.together = Cadence{}, false
		}
	case s.together && name == s.other.Name && s.since > 0:
		s.other.beat(at, numbers)
		s.since = 0
		halfway := (at.Sub(s.first.At) - s.first.pace/2).Abs() < s.first.pace/8 // one device that changes its cell with each message
		return s.other.even > 1 && s.first.even > 1 && (s.other.pace-s.first.pace).Abs() < s.first.pace/4 && !halfway
	case s.other.Name == "" && s.first.even == 0 && model.IsLongID(s.first.Name) && model.IsLongID(name):
		s.other, s.since, s.together = fresh, 0, true
	case s.first.even == 0, at.Sub(s.first.At) > s.first.pace*5/4: // the first has no interval, or has ended
		*s = Sharing{first: fresh}
	case s.other.Name == "":
		s.other, s.since = fresh, 0
	case name == s.other.Name:
		s.other.beat(at, numbers)
		s.since = 0
		return s.other.even == 1 // once: sooner or later any two series are apart
	}
	return false
}

// clash describes the number in which the two differ most; "" if they may be one device. Where the names are ids, any
// difference counts.
func (s *Sharing) clash(fields []column.Field, name string) (said string) {
	a, b, most := &s.first, &s.other, 0.0
	if payload.Opposites(a.Name, b.Name) || len(a.now) != len(fields) || len(a.before) != len(fields) ||
		len(b.before) != len(fields) {
		return ""
	}
	called := slices.ContainsFunc(fields, func(f column.Field) bool { return f.Name == name && mayNameDevice(f) })
	if !called && (a.Name == "0" || (a.pace-b.pace).Abs() > a.pace/4) { // a switch on a timer
		return ""
	}
	for i, f := range fields {
		x, y := a.now[i], b.now[i]
		far, noise := math.Abs(x-y)/(math.Abs(x)+math.Abs(y)), math.Abs(x-a.before[i])+math.Abs(y-b.before[i])
		ids, apart := s.together || vocab.IsID(a.Name) && vocab.IsID(b.Name), math.Abs(x-y) > 3*noise
		if sure := ids && called || apart && (ids || far > 3*model.MinJump); sure && far > most && f.Name != name &&
			!vocab.Diagnostic.MatchString(f.Name) {
			most, said = far,
				fmt.Sprintf("%s is %s with %s = %s, and %s with %s",
					f.Name, prose.Number(x), name, prose.Clean(a.Name, 30), prose.Number(y), prose.Clean(b.Name, 30))
		}
	}
	return said
}

// turns are the last numbers of a row, since its strings are the same.
type turns struct {
	texts string
	time  int64 // ns, of the last reading
	last  []float64
}

// TurnsKept are three rounds of four devices.
const TurnsKept = 12

// Nameless notes a second device that no column names: a value that cannot change quickly goes to and fro.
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
	t := watched(w, w.turns, stream.Name+" "+device, turns{})
	if t == nil {
		return
	}
	late := when < t.time-int64(payload.MaxAhead) // stored readings come between the new ones
	if t.time = when; late {
		t.last = t.last[:0]
	}
	if t.texts != texts || len(t.last) == TurnsKept {
		t.texts, t.last = texts, t.last[:0]
	}
	if t.last = append(t.last, numbers[at]); len(t.last) == TurnsKept && traits.GoesRound(t.last) &&
		slices.Max(t.last)-slices.Min(t.last) > 1 && !slices.Contains(t.last, 0) {
		w.note("devices of "+stream.Name, "%s.%s of %s goes to and fro between %s and %s, as if two devices shared "+
			"its row. Give each a topic of its own, or a name that is in the key of the stream",
			stream.Name, stream.Fields[at].Name, prose.Clean(device, 100), prose.Number(t.last[0]), prose.Number(t.last[1]))
	}
}

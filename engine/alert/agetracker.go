package alert

import (
	"signalbox/engine/column/codec"
	"signalbox/internal/feature"
)

// minSampleGap (µs) is the shortest time over which a device can show that its clock is running.
const minSampleGap = 500_000

// agePerDrift lets the age of a device's rows vary by a minute for each hour that its clock is behind.
const agePerDrift = 60

// ageSample is the age of a row and the time of its arrival, in µs. The zero value means that there is no sample.
type ageSample struct{ age, at int64 }

// agrees reports whether a later row is about as old as s, which shows that the timestamps advance with the clock. The
// tolerance stays below the time between the rows, because the age changes by at least that much in the other cases: an
// uploaded recording gets younger, and a repeated old state gets older.
func (s ageSample) agrees(next ageSample, features feature.Set) bool {
	elapsed := next.at - s.at
	drift := max(next.age-s.age, s.age-next.age)
	tolerance := min(elapsed/2, lagChange)
	if features.Has(feature.VaryingDelays) && next.age <= maxLag {
		tolerance = max(tolerance, min(elapsed*3/4, next.age/agePerDrift))
	}
	return s.at != 0 && elapsed >= minSampleGap && drift <= tolerance
}

// ageTracker distinguishes a device whose clock is behind from a source of stored rows. The newest rows of such a
// device all have about the same age. Unlike lag, it needs only two rows, and corrects no timestamp.
//
// The earlier rows of a batch are older than its last row, so only the last row of a log entry becomes a reference.
type ageTracker struct {
	last   ageSample // the latest row
	steady ageSample // the first of a series of log entries that agree with each other
	paused ageSample // the last row before a pause, for uploads that span several log entries
	proven bool      // rows have kept their age for lagProof, so their timestamps say nothing about a cutoff
}

// observe records a row, and reports whether it is a new reading from a clock that is behind. A row older than maxLag
// counts only after the age has been steady for lagProof.
func (p *ageTracker) observe(row ageSample, features feature.Set) bool {
	if row.at != p.last.at {
		p.endEntry(row.at, features)
	}
	p.last = row
	agrees := p.steady.agrees(row, features) || p.paused.agrees(row, features)
	return p.proven || p.proves(row, features) || (row.age <= maxLag && agrees)
}

// proves reports whether a row agrees with a reference that arrived at least lagProof earlier.
func (p *ageTracker) proves(row ageSample, features feature.Set) bool {
	by := func(s ageSample) bool { return s.agrees(row, features) && row.at-s.at >= lagProof }
	return by(p.steady) || by(p.paused)
}

// endEntry considers the last row of the previous log entry as a reference. now is the clock of the new entry.
func (p *ageTracker) endEntry(now int64, features feature.Set) {
	p.proven = p.proven || p.proves(p.last, features)
	if p.last.at-p.steady.at >= minSampleGap && !p.steady.agrees(p.last, features) {
		p.steady = p.last
	}
	if now-p.last.at >= sameMoment {
		p.paused = p.last
	}
}

func (p *ageTracker) fields(f *codec.Fields) {
	f.Pass(&p.last.age, &p.last.at, &p.steady.age, &p.steady.at, &p.paused.age, &p.paused.at, &p.proven)
}

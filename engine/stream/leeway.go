package stream

// minLeeway (µs) is the least leeway other than 0.
const minLeeway = 1_000_000

// leeway lets a DEDUP or a join lag behind an implied watermark; see plan.Dedup.Lenient. The operator keeps its state for
// that much longer, and takes rows that are that much later. The zero value is no leeway.
//
// It starts at a day, or at a longer allowed_lateness, and shrinks while the operator holds too much. It never grows again,
// because the operator would then take rows whose duplicates or matches it has forgotten.
type leeway struct {
	stored bool  // it is part of the operator's state
	micros int64 // how far the operator lags
}

func (p *Pipeline) newLeeway(lenient bool) leeway {
	if !lenient {
		return leeway{}
	}
	return leeway{stored: true, micros: max(DefaultHorizon, p.holdLimit())}
}

// upTo returns the latest deadline that is due at a watermark.
func (l *leeway) upTo(mark int64) int64 {
	if !isTime(mark) {
		return mark
	}
	return mark - l.micros
}

// shrink halves the leeway, which makes the timers of g due earlier. It reports false if there was none left.
func (l *leeway) shrink(g *progress) bool {
	if l.micros == 0 {
		return false
	}

	l.micros /= 2
	if l.micros < minLeeway {
		l.micros = 0
	}
	g.resetTimers()
	return true
}

func (l *leeway) saveOrLoad(f *fields) {
	if l.stored {
		f.Pass(&l.micros)
	}
}

package property

import (
	"math"
	"slices"
)

// Value returns the value of a bound for the operators of its query, given the query's watermark. The bound must be
// Usable, and have neither OpenSessions nor a Source outside a Declared node.
func (b *Bound) Value(watermark int64) int64 {
	switch b.Kind {
	case Declared:
		return watermark + b.Offset
	case Least:
		least := int64(math.MaxInt64)
		for _, in := range b.Inputs {
			least = min(least, in.Value(watermark))
		}
		return least
	case Mark:
		return min(watermark, b.apply(b.Inputs[0].Value(watermark)))
	}
	return b.apply(b.Inputs[0].Value(watermark))
}

// apply computes the value of this node from the value t of its input.
func (b *Bound) apply(t int64) int64 {
	switch {
	case t < math.MinInt64/2: // a failed expression has left the bound at minus infinity
		return t
	case b.At != nil:
		return b.At(t)
	}
	return t + b.Offset
}

// Distance returns by how much Value exceeds the watermark; ok is false if that varies.
func (b *Bound) Distance() (distance int64, ok bool) {
	if b.varies() {
		return 0, false
	}
	return b.Value(0), true
}

// varies reports whether a function lies between the watermark and b, so that their distance may not be constant.
func (b *Bound) varies() bool {
	return b.Kind != Declared && (b.At != nil || slices.ContainsFunc(b.Inputs, (*Bound).varies))
}

// Running is the view of a running query that Low needs. Its methods report false for a value that no agents certify.
type Running interface {
	// SourceLow returns the value of a Source, less a delay in µs.
	SourceLow(source *Bound, delay int64) (int64, bool)
	// CertifiedWatermark returns the watermark of the query.
	CertifiedWatermark() (int64, bool)
	// EarliestStart returns the value of an OpenSessions bound at a mark.
	EarliestStart(sessions *Bound, mark int64) int64
}

// Low returns the value of a Usable bound for the readers of its query, assuming that each reading may be up to delay
// µs older than its source says. ok is false if no agents certify the value.
func (b *Bound) Low(query Running, delay int64) (low int64, ok bool) {
	switch {
	case b.Observed():
		return 0, false
	case b.Kind == Source:
		return query.SourceLow(b, delay)
	case b.Kind == Mark:
		watermark, ok := query.CertifiedWatermark()
		if !ok {
			return 0, false
		}
		return b.Value(watermark), true
	}

	low = math.MaxInt64
	for _, in := range b.Inputs {
		t, ok := in.Low(query, delay)
		if !ok {
			return 0, false
		}
		low = min(low, t)
	}

	switch b.Kind {
	case Declared:
		return low, true
	case OpenSessions:
		return query.EarliestStart(b, low), true
	}
	return b.apply(low), true
}

package traits

import (
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// InRegister is the number of values in a 16-bit register. NearZero is how many on each side of 0 count as near it.
const (
	InRegister = 1 << 16
	NearZero   = 3000
)

// FindSign marks integers just below 65536 as signed 16-bit values. This applies to temperatures, and to non-counters
// that flow both ways or also have values just above 0.
func FindSign(c *model.Column) {
	outOfRange := !c.Stats.Integers || c.Stats.Min < 0 || c.Stats.Max >= InRegister
	if c.Type != "DOUBLE" || outOfRange || c.Key {
		return
	}
	metadata := vocab.NotAveraged.MatchString(c.Name) || vocab.Diagnostic.MatchString(c.Name)
	if metadata || vocab.CountOrCode.MatchString(vocab.LastPart(c.Name)) || vocab.NeverSigned.MatchString(c.Name) {
		return
	}

	v := &payload.Stats{}
	hasSmall := false
	var wrapped []float64
	for _, text := range c.Stats.Distinct {
		f, ok := decode.Number(text)
		switch {
		case !ok, f == InRegister/2-1:
		case f >= InRegister: // a sentinel that no 16-bit register holds
			return
		case f < NearZero:
			hasSmall = true
		case f == InRegister/2, f == InRegister-1: // on their own, these are sentinels
			text = prose.Number(f - InRegister)
		case f > InRegister-NearZero:
			wrapped = append(wrapped, f)
			text = prose.Number(f - InRegister)
		default:
			return
		}
		v.Add(decode.Value{Kind: decode.Word, Text: text}, time.Time{})
	}

	counter := len(wrapped) > 2 && slices.IsSorted(wrapped)
	crossesZero := !counter && (hasSmall || vocab.BothWays.MatchString(c.Name))
	if len(wrapped) > 0 && (vocab.Temperature.MatchString(c.Name) || crossesZero) {
		v.ResolveSentinel()
		v.Count = c.Stats.Count
		v.Nulls = c.Stats.Nulls
		v.Repeats = c.Stats.Repeats
		v.Times = c.Stats.Times
		c.Stats = v
		c.Signed = 16
	}
}

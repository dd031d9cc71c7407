package traits

import (
	"slices"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
)

// How many numbers a register holds, and how many of them are near 0 on each side.
const (
	InRegister = 1 << 16
	NearZero   = 3000
)

// FindSign gives integers their sign that are just below 65536: temperatures, and what is no counter and flows both
// ways or has others just above 0.
func FindSign(c *model.Column) {
	if c.Type != "DOUBLE" || !c.Stats.Integers || c.Stats.Min < 0 || c.Stats.Max >= InRegister || c.Key ||
		vocab.CountOrCode.MatchString(vocab.LastPart(c.Name)) || vocab.NotAveraged.MatchString(c.Name) ||
		vocab.Diagnostic.MatchString(c.Name) || vocab.NeverSigned.MatchString(c.Name) {
		return
	}
	v, above := &payload.Stats{}, false
	var below []float64
	for _, text := range c.Stats.Distinct {
		f, ok := decode.Number(text)
		switch {
		case !ok, f == InRegister/2-1:
		case f >= InRegister: // a sentinel that no 16-bit register holds
			return
		case f < NearZero:
			above = true
		case f == InRegister/2, f == InRegister-1: // alone they say: no value
			text = prose.Number(f - InRegister)
		case f > InRegister-NearZero:
			below, text = append(below, f), prose.Number(f-InRegister)
		default:
			return
		}
		v.Add(decode.Value{Kind: decode.Word, Text: text}, time.Time{})
	}
	counter := len(below) > 2 && slices.IsSorted(below)
	if len(below) > 0 &&
		(vocab.Temperature.MatchString(c.Name) || !counter && (above || vocab.BothWays.MatchString(c.Name))) {
		v.ResolveSentinel()
		v.Count, v.Nulls, v.Repeats, v.Times = c.Stats.Count, c.Stats.Nulls, c.Stats.Repeats, c.Stats.Times
		c.Stats, c.Signed = v, 16
	}
}

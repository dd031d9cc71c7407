package drift

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// After an update a device may count in another unit, and no message says so. Its numbers show it.

// CalmReadings are alike before a jump, and after it.
const CalmReadings = 3

// series is what is known of one value of one device.
type series struct {
	Last     float64
	Calm     int     // readings that were like Last
	Decimals int     // the most that a reading had, since the last jump by a power of ten
	From, To float64 `json:",omitempty"`
	Before   int     `json:",omitempty"` // decimals before that jump
	New      bool    `json:",omitempty"` // From is of another device: this one began with To
	Heard    int64   // s
	Motion   motion  `json:",omitzero"`

	Instead map[string]int `json:",omitempty"` // its readings since a twin had one, by that

	fellFrom float64 // see fallen
}

// Number takes the next reading of a column.
func (w *Watch) Number(stream, col, device string, x float64) {
	name := stream + "." + col
	who := name + " of " + device
	known := w.Series[who] != nil
	v := watched(w, w.Series, who, series{Last: x})
	if v == nil {
		return
	}
	c := w.Column(name)
	v.Heard = w.Now
	w.instead(name, device)
	if x := unconverted(&c.mapped, x); slices.Contains(payload.KnownSentinels, x) {
		if far := math.Abs(x-v.Last) > 50+3*math.Abs(v.Last); far && v.Calm > 0 && !c.Wild && !w.leavesOut(col, x) {
			w.note("no value of "+name, "%s says %s after %s. If that means: no value, %s",
				prose.Clean(who, 120), prose.Number(x), prose.Number(v.Last), c.toLeaveOut(col, x))
			v.Calm = -v.Calm // once, until a reading comes
		}
		return
	}
	v.Calm = max(v.Calm, -v.Calm)
	if x == traits.PowerOn && v.Calm > 0 && v.Last < traits.PowerOn/2 && vocab.Temperature.MatchString(col) &&
		!w.leavesOut(col, x) {
		w.note("no value of "+name, "%s says %d after %s, as a probe does that has lost its power. If that "+
			"is no reading, %s", prose.Clean(who, 120), traits.PowerOn, prose.Number(v.Last), c.toLeaveOut(col, x))
	}
	if by := cmp.Or(c.mapped.Divide, 1); x*by > traits.InRegister-traits.NearZero && x*by < traits.InRegister &&
		v.Last*by < traits.NearZero && vocab.Temperature.MatchString(col) {
		w.note("sign of "+name,
			"%s says %s after %s. If that is a register below 0, write signed: 16 for the column in %s",
			prose.Clean(who, 120), prose.Number(x), prose.Number(v.Last), model.EdgeFile)
	}
	if like := &c.largest; !known && math.Abs(x) > math.Abs(like.Last) &&
		(like.inTenths(col, x) || !c.Wild && like.Decimals > 0 && x == math.Trunc(x) && traits.TensAbove(x, like.Last)) { // as a sensor of another make may do
		v.From, v.To, v.Before, v.New = like.Last, x, like.Decimals, true
	}
	if vocab.Temperature.MatchString(col) {
		w.otherDegrees(who, v, x)
	}
	w.stuck(who, col, v, x)
	w.fallen(name, who, col, v, x)
	tens := math.Log10(x / v.Last)
	_, fraction, _ := strings.Cut(prose.Number(x), ".")
	switch calm := v.Calm >= CalmReadings; {
	case v.From != 0 && math.Abs(math.Log10(x/v.From)) < 0.3 && math.Abs(tens) > 0.7: // it is as it was
		v.From, v.Calm, v.Decimals, c.Wild = 0, 1, max(v.Decimals, v.Before), true
		delete(w.Found.Scales, who)
	case calm && fraction != "" && v.Decimals == 0 && math.Abs(tens+3) < 0.5, // whole watts have no decimals, however they jump
		calm && !c.Wild && x*v.Last > 0 && traits.ByTens(v.Last, x) > 0,
		calm && v.inTenths(col, x):
		v.From, v.To, v.Calm, v.Before, v.Decimals, v.New = v.Last, x, 1, v.Decimals, 0, false
	case x == v.Last || math.Abs(tens) <= 0.3:
		v.Calm++
	default:
		v.Calm, c.Wild = 1, true
		if w.Found.Scales[who] == "" {
			v.From, v.Decimals = 0, max(v.Decimals, v.Before)
		}
	}
	v.Last, v.Decimals = x, max(v.Decimals, len(fraction))
	switch c.see(v); {
	case v.From == 0 || v.Calm != CalmReadings || !v.pointMoved(col):
	case v.New:
		w.Found.Scales[who] = fmt.Sprintf("%s is new and says %s, where others say %s",
			prose.Clean(who, 120), prose.Number(v.To), prose.Number(v.From))
	default:
		w.Found.Scales[who] = fmt.Sprintf("%s jumped from %s to %s", prose.Clean(who, 120), prose.Number(v.From),
			prose.Number(v.To))
		if c.mapped.Unit != "" && c.mapped.Decimal == "" && v.Before == 0 && v.From < 1000 && v.To >= 1 &&
			v.To*100 < v.From { // 985 kg, 1.020 kg
			w.Found.Scales[who] += ` (if the point parts thousands, write decimal: "," for the column)`
		}
	}
}

// otherDegrees notes a temperature that steps to what it was in the other one of °C and °F, and stays there. It needs
// no notice when it is back.
func (w *Watch) otherDegrees(who string, v *series, x float64) {
	about, step := aboutDegrees+who, w.steps[who]
	near := func(x, y float64) bool { return math.Abs(x-y) <= nearDegrees }
	converted := math.Abs(x-v.Last) > 5*nearDegrees && sameDegrees(x, v.Last)
	switch {
	case step != nil && near(x, step.from), converted && w.Found.Changes[about] != "":
		delete(w.Found.Changes, about)
		delete(w.steps, who)
	case step != nil && step.stayed >= CalmReadings:
	case step != nil && near(x, step.to):
		if step.stayed++; step.stayed == CalmReadings {
			w.note(about, "%s went from %s to %s, which is the same temperature in °C and °F. If the unit is another "+
				"one now, set the device back: limits and means do not know it", prose.Clean(who, 120),
				prose.Number(step.from), prose.Number(step.to))
		}
	case converted:
		watched(w, w.steps, who, degreeStep{from: v.Last, to: x, stayed: 1})
	default:
		delete(w.steps, who)
	}
}

// sameDegrees reports one temperature in °C and in °F.
func sameDegrees(x, y float64) bool {
	return min(math.Abs(x*1.8+32-y), math.Abs(y*1.8+32-x)) <= nearDegrees
}

const aboutDegrees = "degrees of "

// degreeStep is such a step.
type degreeStep struct {
	from, to float64
	stayed   int // readings
}

// nearDegrees is how far two readings of one temperature may be apart.
const nearDegrees = 1.5

// inTenths reports a temperature or a humidity that leaves its decimals for an integer that is tens larger, or comes
// from there. Where it passes 100 the factor need not be exact: a room is colder after a night.
func (v *series) inTenths(col string, x float64) bool {
	small, large := min(math.Abs(x), math.Abs(v.Last)), max(math.Abs(x), math.Abs(v.Last))
	up := math.Abs(x) == large
	if up && x < 0 && v.Last < 0 && large-small > traits.FarDegrees && v.Decimals > 0 && x == math.Trunc(x) &&
		vocab.Temperature.MatchString(col) { // a freezer that warms while it begins to count tenths
		return true
	}
	if x*v.Last <= 0 || small < 1 || large < 5*small || large > 2000*small || up != (v.Decimals > 0) ||
		up && x != math.Trunc(x) {
		return false
	}
	tens, within := math.Log10(large/small), 0.06
	if small <= 100 && large > 100 {
		within = 0.2
	}
	return math.Abs(tens-math.Round(tens)) < within &&
		(vocab.Temperature.MatchString(col) || vocab.Humidity.MatchString(col))
}

// toLeaveOut says how a number becomes no value. In the mapping that changes no table, so these keep what they have.
func (c *columnState) toLeaveOut(col string, x float64) string {
	if !c.noValue {
		return fmt.Sprintf("write nullif(%s, %s) for it in the tables and rules", col, prose.Number(x))
	}
	return fmt.Sprintf("write no_value: [%s] for the column in %s", c.mapped.AsNoValue(x), model.EdgeFile)
}

// LeavesOut reports a number for which the SQL of the folder has a condition, as discover writes it.
func (w *Watch) leavesOut(col string, x float64) bool { return traits.SQLLeavesOut(w.sql, col, x) }

// pointMoved tells another scale from a kettle that is switched on: the decimals move with the size. Whole numbers
// have none to show it.
func (v *series) pointMoved(col string) bool {
	if v.Decimals+v.Before == 0 && vocab.MovesSlowly(col) && min(math.Abs(v.From), math.Abs(v.To)) >= 100 {
		return true
	}
	if math.Abs(v.To) < math.Abs(v.From) {
		return v.Decimals > v.Before
	}
	return v.Decimals < v.Before ||
		v.Decimals == 0 && math.Abs(v.To) > 100 &&
			(vocab.Temperature.MatchString(col) || vocab.Voltage.MatchString(col) || vocab.Humidity.MatchString(col))
}

// unconverted is a sentinel as it was sent, in whichever unit of its column. Another number stays.
func unconverted(c *model.Column, f float64) float64 {
	for _, many := range slices.Sorted(maps.Values(c.Units)) {
		if sent := catalog.Rounded(f / many); (sent < 0 || sent > 30000) && slices.Contains(payload.KnownSentinels, sent) {
			return sent
		}
	}
	return f
}

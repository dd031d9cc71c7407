package drift

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A firmware update may change a unit without notice. Only a jump in the values reveals it.

// CalmReadings is the number of similar readings required before and after a jump.
const CalmReadings = 3

// These are distances between readings, in powers of ten.
const (
	calmDecades                = 0.3 // a factor of 2
	jumpDecades                = 0.7 // a factor of 5
	kiloDecades, kiloTolerance = 3, 0.5
)

const (
	// A sentinel differs from the last reading by more than sentinelMargin plus sentinelFactor times that reading.
	sentinelMargin, sentinelFactor = 50, 3
	largeSentinel                  = 30000 // a smaller positive one may result from a unit conversion by chance
	maxUnscaled                    = 100   // temperatures, humidities and voltages above it may be scaled integers
)

// series is the state of one column of one device.
type series struct {
	Last     float64
	Calm     int // consecutive readings similar to Last; negated after a sentinel notice
	Decimals int // most decimals of any reading since the last jump by a power of ten
	// From and To are the values before and after that jump. From is 0 if there was none, or if it was dismissed.
	From, To float64 `json:",omitempty"`
	Before   int     `json:",omitempty"` // decimals before that jump
	New      bool    `json:",omitempty"` // From belongs to another device, and this one began with To
	Heard    int64   // time of the last reading, in Unix seconds
	Motion   motion  `json:",omitzero"`

	// Instead counts, for each column that this one may replace, the readings since that column had one. It holds
	// sendsBoth if the device sends both.
	Instead map[string]int `json:",omitempty"`

	beforeStep float64 // the value before a large step; see checkSentinelStep
}

// Number checks the next value of a numeric column.
func (w *Watch) Number(stream, col, device string, x float64) {
	name := stream + "." + col
	who := name + " of " + device
	known := w.Series[who] != nil
	v := track(w, w.Series, who, series{Last: x})
	if v == nil {
		return
	}

	c := w.Column(name)
	v.Heard = w.Now
	w.checkRenamedField(name, device)

	if x := sentinelAsSent(&c.mapped, x); slices.Contains(payload.KnownSentinels, x) {
		jumped := v.Calm > 0 && math.Abs(x-v.Last) > sentinelMargin+sentinelFactor*math.Abs(v.Last)
		if jumped && !c.Wild && !w.sqlFiltersOut(col, x) {
			w.note("no value of "+name, "column %s jumped from %[3]s to %[2]s. If %[2]s is an error code, it "+
				"distorts averages and alerts. To ignore it, %[4]s",
				describeSeries(who), prose.Number(x), prose.Number(v.Last), c.sentinelAdvice(col, x))
			v.Calm = -v.Calm // report it only once, until a real reading arrives
		}
		return
	}

	v.Calm = max(v.Calm, -v.Calm)
	temperature := vocab.Temperature.MatchString(col)
	powerOn := x == traits.PowerOn && v.Calm > 0 && v.Last < traits.PowerOn/2
	if temperature && powerOn && !w.sqlFiltersOut(col, x) {
		w.note("no value of "+name, "column %s jumped from %[3]s to %[2]d, the value that many temperature probes "+
			"report after a power loss. To ignore it, %[4]s", describeSeries(who), traits.PowerOn, prose.Number(v.Last),
			c.sentinelAdvice(col, x))
	}

	by := cmp.Or(c.mapped.Divide, 1)
	wrapped := x*by > traits.InRegister-traits.NearZero && x*by < traits.InRegister && v.Last*by < traits.NearZero
	if temperature && wrapped {
		w.note("sign of "+name,
			"column %s jumped from %[3]s to %[2]s, which looks like a negative 16-bit number read as unsigned. "+
				"If so, set signed: 16 on the column in %[4]s",
			describeSeries(who), prose.Number(x), prose.Number(v.Last), model.EdgeFile)
	}

	if !known && math.Abs(x) > math.Abs(c.largest.Last) && c.scaledAboveOthers(col, x) {
		v.From = c.largest.Last
		v.To = x
		v.Before = c.largest.Decimals
		v.New = true
	}

	if temperature {
		w.checkDegrees(who, v, x)
	}
	w.checkStuck(who, col, v, x)
	w.checkSentinelStep(name, who, col, v, x)
	w.checkScale(who, col, c, v, x)
}

// scaledAboveOthers reports whether a device's first reading is powers of ten above those of other devices, as it may
// be from another vendor's sensor.
func (c *columnState) scaledAboveOthers(col string, x float64) bool {
	peer := &c.largest
	lostDecimals := !c.Wild && peer.Decimals > 0 && x == math.Trunc(x)
	return peer.changesDecimalScale(col, x) || (lostDecimals && traits.TensAbove(x, peer.Last))
}

// checkScale advances the series to x and reports a lasting jump by a power of ten.
func (w *Watch) checkScale(who, col string, c *columnState, v *series, x float64) {
	tens := math.Log10(x / v.Last)
	_, fraction, _ := strings.Cut(prose.Number(x), ".")
	reverted := v.From != 0 && math.Abs(math.Log10(x/v.From)) < calmDecades && math.Abs(tens) > jumpDecades
	// A column of integer watts never gains decimals, however much it jumps, so new decimals suggest kilowatts.
	toKilo := fraction != "" && v.Decimals == 0 && math.Abs(tens+kiloDecades) < kiloTolerance
	rescaled := func() bool {
		byTens := !c.Wild && x*v.Last > 0 && traits.ByTens(v.Last, x) > 0
		return toKilo || byTens || v.changesDecimalScale(col, x)
	}

	switch {
	case reverted:
		v.From = 0
		v.Calm = 1
		v.Decimals = max(v.Decimals, v.Before)
		c.Wild = true
		delete(w.Found.Scales, who)
	case v.Calm >= CalmReadings && rescaled():
		v.From = v.Last
		v.To = x
		v.Calm = 1
		v.Before = v.Decimals
		v.Decimals = 0
		v.New = false
	case x == v.Last || math.Abs(tens) <= calmDecades:
		v.Calm++
	default:
		v.Calm = 1
		c.Wild = true
		if w.Found.Scales[who] == "" {
			v.From = 0
			v.Decimals = max(v.Decimals, v.Before)
		}
	}

	v.Last = x
	v.Decimals = max(v.Decimals, len(fraction))

	switch c.updateLargest(v); {
	case v.From == 0 || v.Calm != CalmReadings || !v.decimalPointMoved(col):
	case v.New:
		w.Found.Scales[who] = fmt.Sprintf("column %s is %s, but about %s on other devices",
			describeSeries(who), prose.Number(v.To), prose.Number(v.From))
	default:
		w.Found.Scales[who] = fmt.Sprintf("column %s jumped from %s to %s", describeSeries(who), prose.Number(v.From),
			prose.Number(v.To))
		if c.mapped.Unit != "" && c.mapped.Decimal == "" && v.crossedThousand() {
			w.Found.Scales[who] += `, or else it writes one thousand as 1.000, which needs decimal: "," on the column`
		}
	}
}

// crossedThousand reports a drop that a thousands separator explains, as from 985 kg to 1.020 kg.
func (v *series) crossedThousand() bool {
	const minDrop = 100 // ratio
	wasSmallInteger := v.Before == 0 && v.From < 1000
	return wasSmallInteger && v.To >= 1 && v.To*minDrop < v.From
}

// checkDegrees reports a lasting switch between °C and °F. Switching back clears the notice.
func (w *Watch) checkDegrees(who string, v *series, x float64) {
	about := aboutDegrees + who
	step := w.steps[who]
	near := func(x, y float64) bool { return math.Abs(x-y) <= nearDegrees }
	converted := math.Abs(x-v.Last) > minDegreeStep && sameDegrees(x, v.Last)
	reverted := step != nil && near(x, step.from)

	switch {
	case reverted, converted && w.Found.Changes[about] != "":
		delete(w.Found.Changes, about)
		delete(w.steps, who)
	case step != nil && step.stayed >= CalmReadings:
	case step != nil && near(x, step.to):
		step.stayed++
		if step.stayed == CalmReadings {
			w.note(about, "column %s jumped from %s to %s, which looks like a switch between °C and °F. "+
				"Thresholds and averages still assume the old unit. If the device's unit was changed, change it back",
				describeSeries(who),
				prose.Number(step.from), prose.Number(step.to))
		}
	case converted:
		track(w, w.steps, who, degreeStep{from: v.Last, to: x, stayed: 1})
	default:
		delete(w.steps, who)
	}
}

// sameDegrees reports whether x and y are about the same temperature, one in °C and the other in °F.
func sameDegrees(x, y float64) bool {
	return min(math.Abs(x*1.8+32-y), math.Abs(y*1.8+32-x)) <= nearDegrees
}

const aboutDegrees = "degrees of "

// degreeStep is a suspected switch between °C and °F.
type degreeStep struct {
	from, to float64
	stayed   int // readings that stayed near the new value
}

const (
	nearDegrees   = 1.5 // tolerance between two readings of one temperature
	minDegreeStep = 5 * nearDegrees
)

// changesDecimalScale reports a temperature or humidity that switches between decimals and integers scaled by a power
// of ten. If it crosses maxUnscaled, the factor may be less exact, because the real value can change too, as when a
// room cools overnight.
func (v *series) changesDecimalScale(col string, x float64) bool {
	const (
		minFactor, maxFactor       = 5, 2000
		tightDecades, looseDecades = 0.06, 0.2
	)

	small := min(math.Abs(x), math.Abs(v.Last))
	large := max(math.Abs(x), math.Abs(v.Last))
	up := math.Abs(x) == large
	toInteger := up && v.Decimals > 0 && x == math.Trunc(x)
	freezerJump := x < 0 && v.Last < 0 && large-small > traits.FarDegrees
	// A freezer may warm up while it switches to tenths, so any factor counts.
	if toInteger && freezerJump && vocab.Temperature.MatchString(col) {
		return true
	}

	fromInteger := !up && v.Decimals <= 0
	if !toInteger && !fromInteger {
		return false
	}
	factorOutOfRange := large < minFactor*small || large > maxFactor*small
	if x*v.Last <= 0 || small < 1 || factorOutOfRange {
		return false
	}

	tens := math.Log10(large / small)
	within := tightDecades
	if small <= maxUnscaled && large > maxUnscaled {
		within = looseDecades
	}
	return math.Abs(tens-math.Round(tens)) < within &&
		(vocab.Temperature.MatchString(col) || vocab.Humidity.MatchString(col))
}

// sentinelAdvice explains how to turn x into NULL. It prefers the mapping, because tables then keep their data.
func (c *columnState) sentinelAdvice(col string, x float64) string {
	if !c.supportsNoValue {
		return fmt.Sprintf("replace each use of %[1]s with nullif(%[1]s, %[2]s) in pipeline.sql and rules.yaml", col,
			prose.Number(x))
	}
	return fmt.Sprintf("set no_value: [%s] on the column in %s", c.mapped.AsNoValue(x), model.EdgeFile)
}

// sqlFiltersOut reports whether the folder's SQL already filters x out, in the form that discover generates.
func (w *Watch) sqlFiltersOut(col string, x float64) bool { return traits.SQLLeavesOut(w.sql, col, x) }

// decimalPointMoved distinguishes a new scale from a real jump, such as a kettle switching on: the number of decimals
// changes with the magnitude. Integers are judged by the column name instead.
func (v *series) decimalPointMoved(col string) bool {
	if v.Decimals+v.Before == 0 && vocab.MovesSlowly(col) && min(math.Abs(v.From), math.Abs(v.To)) >= maxUnscaled {
		return true
	}
	if math.Abs(v.To) < math.Abs(v.From) {
		return v.Decimals > v.Before
	}
	largeInteger := v.Decimals == 0 && math.Abs(v.To) > maxUnscaled
	return v.Decimals < v.Before || (largeInteger && isOftenScaled(col))
}

func isOftenScaled(col string) bool {
	return vocab.Temperature.MatchString(col) || vocab.Voltage.MatchString(col) || vocab.Humidity.MatchString(col)
}

// sentinelAsSent undoes the column's unit conversion if f was sent as a sentinel. Otherwise it returns f.
func sentinelAsSent(c *model.Column, f float64) float64 {
	for _, factor := range slices.Sorted(maps.Values(c.Units)) {
		sent := catalog.Rounded(f / factor)
		if (sent < 0 || sent > largeSentinel) && slices.Contains(payload.KnownSentinels, sent) {
			return sent
		}
	}
	return f
}

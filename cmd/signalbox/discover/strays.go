package discover

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// A number that nobody can measure, or one of full scale that is far from all readings, means: no value. To leave one number out costs
// little if that is wrong, while it spoils each mean and limit. So it stays only where it is a usual reading, as 0 and the end of a scale are.

// stray is such a number.
type stray struct {
	number float64
	beside string // a reading, "" = there is none
	sure   bool
}

var (
	// neverNegative are measurements that cannot be below zero.
	neverNegative = lazy(`(^|_)(pct|percent(age)?|soc|batt?(ery)?|mileage|odometer|distance|speed|co2|pm_?\d+|lux|illuminance|fuel|count|rain|hum|humidity|consumption)(_|$)`)
	// eitherSign are those that pass 0.
	eitherSign = lazy(`pow|watt|curr|amp|delay|floor|deck|offset|diff|delta|deviation|trend|angle|acc|gyr|pitch|roll|tilt|dir|gain|(^|_)[pqixyz]\d?$`)
	// atItsEnd are those that are often as high as they can be.
	atItsEnd = lazy(`bright|bri$|dim|pwm|duty|level|light|ldr|adc|analog|raw|soil|moist|pos|fan|(^|_)(red|green|blue|white|[rgbw])$`)
)

// ofCompass are directions. They have no mean, but a number for no value.
var ofCompass = lazy(`(^|_)(heading|course)(_accuracy)?$|^bearing(_accuracy)?$`)

// powerOn is what a DS18B20 says before it has measured, in °C.
const powerOn = 85

// findStrays looks for them in each measurement. Its least and its largest number are without those that are sure.
func (s *stream) findStrays(e *evidence) {
	by, measures := e.by(s.keyPlaces()), s.measures()
	for i := range s.columns {
		c := &s.columns[i]
		if !slices.Contains(measures, c) && !ofCompass.MatchString(c.Name) || c.Type == "STRING" || c.allCount() || s.quality(c) != "" || scaleName.MatchString(c.Name) {
			continue
		}
		all := e.series(i, by)
		for _, own := range all {
			for _, f := range slices.Compact(slices.Sorted(slices.Values(own))) {
				if f == c.v.wrong && f != 0 || len(c.strays) == maxFlagValues || slices.ContainsFunc(c.strays, func(o stray) bool { return o.number == f }) {
					continue
				}
				if odd, ok := s.strayOf(c, f, own, all); ok {
					odd.sure = odd.sure && c.NoValue == nil // a person has said which they are
					c.strays = append(c.strays, odd)
				}
			}
		}
		if c.withoutStrays() != "" {
			v, rest := *c.v, valuesOf(slices.DeleteFunc(slices.Concat(all...), c.leavesOut))
			v.lo, v.hi, c.v = rest.lo, rest.hi, &v
		}
	}
}

// leavesOut reports a number that is no reading.
func (c *col) leavesOut(f float64) bool {
	return f != 0 && f == c.v.wrong || slices.ContainsFunc(c.strays, func(o stray) bool { return o.sure && o.number == f })
}

func valuesOf(list []float64) *values {
	v := &values{lo: math.Inf(1), hi: math.Inf(-1)}
	for _, f := range list {
		v.add(decode.Value{Kind: decode.Word, Text: short(f)}, time.Time{})
	}
	return v
}

// strayOf holds a number against the other readings of its device; or those of the other devices, if it has none.
func (s *stream) strayOf(c *col, f float64, own []float64, all [][]float64) (odd stray, ok bool) {
	name, sent := s.what(c), c.asSent(f)
	full := f != 0 && slices.Contains(fullScale, sent) || onDisplay.MatchString(short(sent)) || f == 99 && (lastPart(name) == "csq" || name == "signal" && c.v.whole && c.v.lo <= 31) || f == powerOn && !c.v.whole && (s.isTemperature(c) || !saysWhat(name))
	if f == 0 && ofMeterReading.MatchString(name) && !ofPeriod.MatchString(name) && wasUnread(own) {
		return stray{beside: short(own[len(own)-1]), sure: true}, true
	}
	never := s.cannotBe(c, f)
	if !never && (c.isAside() || c.isFlag() || f == -1 && c.isCode() || strings.HasPrefix(name, "is_") || !full && (f != 0 || !neverZero.MatchString(name) && c.decimals() < maxDecimals)) {
		return odd, false
	}
	is := func(g float64) bool { return g == f || slices.Contains(noValues, c.asSent(g)) }
	others := valuesOf(slices.DeleteFunc(slices.Clone(own), is))
	alone := others.n == 0
	if alone {
		others = valuesOf(slices.DeleteFunc(slices.Concat(all...), is))
	}
	odd = stray{number: f, beside: others.first(), sure: true}
	room := 5 + 2*(others.hi-others.lo) + others.size()/4
	if alone && len(own) > 2 || f == 0 { // devices are apart anyway
		room = min(room, 5+math.Abs(f)/4)
	}
	switch {
	case never:
		return odd, others.n == 0 || f < others.lo || f > others.hi
	case f == -1 && !s.isTemperature(c):
		odd.sure = neverNegative.MatchString(name) || !eitherSign.MatchString(name)
		if others.lo >= 0 && others.lo < 5 && !neverNegative.MatchString(name) { // a floor may be below the ground
			odd.sure = false
			return odd, c.v.whole && others.hi > 1 && !oftenZero.MatchString(name)
		}
		return odd, others.lo >= 0
	case f == 0:
		odd.sure = wetness.MatchString(name) || aboveZero.MatchString(name) && !ofDosing.MatchString(name) || s.isTemperature(c) && others.lo > 15 && (!c.v.whole || !alone)
	case f == math.MinInt8 && s.isTemperature(c) && !c.v.whole && others.lo > -60:
	case alone, f == -1: // a device may be steady
		odd.sure = false
	case f < 0:
		odd.sure = f < others.lo && !eitherSign.MatchString(name)
	default:
		odd.sure = !atItsEnd.MatchString(name) && !oftenZero.MatchString(name) && !noMean.MatchString(name) && (sent < 1000 || sent > 30000)
	}
	return odd, others.n > 0 && (f > others.hi+room || f < others.lo-room)
}

var ofMeterReading = lazy(`total|energy|kwh|odometer|mileage`)

// wasUnread reports a meter that says 0 and then is where it was, as after a new start of its reader. One that was set back stays low.
func wasUnread(own []float64) bool {
	rest := slices.DeleteFunc(slices.Clone(own), func(f float64) bool { return f == 0 })
	last := own[len(own)-1]
	return len(rest) > 2 && slices.IsSorted(rest) && rest[0] > 100 && last > rest[0] && last < 1.01*rest[0]
}

// onDisplay is what a display shows with all its segments.
var onDisplay = lazy(`^-?888\.?8+$`)

// aboveZero are measurements that are never 0.
var aboveZero = lazy(`baro|co2|heart|spo2|(^|_)(ph|bpm)(_|$)`)

// ofDosing is what acts on them, and may rest.
var ofDosing = lazy(`pump|output|dos(e|ing)|valve`)

// allBitsSet is what Modbus, CAN and Zigbee send in a register that has no value.
var allBitsSet = []float64{math.MaxInt16, math.MaxUint16, math.MaxInt32, math.MaxUint32}

// mayBeFull are numbers that use their whole register.
var mayBeFull = lazy(`bright|dim|pwm|duty|light|lux|illum|adc|analog|raw|mask|bits|puts?$|hue|satur|(^|_)(pos(ition)?|valve|fan(_speed)?|relays?|word|red|green|blue|white)$|^(to|dst|dest\w*)$`)

// cannotBe reports a number beyond all that is measured, or one that devices send without a sensor in a column that has no other.
func (s *stream) cannotBe(c *col, f float64) bool {
	name, sent, only := s.what(c), c.asSent(f), c.v.lo == c.v.hi
	switch {
	case ofCompass.MatchString(name):
		return f == 511 || f == 3601 && c.v.hi == f && !c.v.whole || f == -1 && c.v.lo == f
	case charge.MatchString(name) && f == math.MaxUint8 && c.v.hi == f && s.isLoRa(): // LoRaWAN: not measured
		return true
	case wetness.MatchString(name) && (f < 0 || only && f > 110 && slices.Contains(fullScale, f)):
		return true
	case degrees.MatchString(name) && (f < -273 && !c.v.whole || only && (sent == -128 || sent == -200 || f == 127.5 || onDisplay.MatchString(short(f)))):
		return true
	case only && slices.Contains(allBitsSet, sent) && !degrees.MatchString(name) && !c.scaled:
		return !mayBeFull.MatchString(name) && !chosenNumber.MatchString(name) && !c.isCode()
	}
	return only && (f < 0 || degrees.MatchString(name) && f > 30000 || f != math.Trunc(f)) && slices.Contains(noValues, f)
}

// withoutStrays is the condition that a number is none of them, "" = there are none.
func (c *col) withoutStrays() string {
	var list []string
	for _, odd := range c.strays {
		if odd.sure {
			list = append(list, fmt.Sprint(odd.number))
		}
	}
	if len(list) == 0 {
		return ""
	}
	return fmt.Sprintf("%s NOT IN (%s)", sql.QuoteName(c.Name), strings.Join(list, ", "))
}

// strays names them.
func (s *stream) strays(_ *evidence) (out []Finding) {
	lists, answers := map[bool][]string{}, map[bool]fmt.Stringer{}
	measures := s.measures()
	for i := range s.columns {
		c := &s.columns[i]
		if c.v.wrong != 0 && len(c.v.wrongs) > 0 && (c.v.hi < 65000 || c.v.hi > 65535) && slices.Contains(measures, c) {
			lists[true] = append(lists[true], fmt.Sprintf("%s (%s)", c.Name, short(c.v.wrong)))
			answers[true] = cmp.Or(answers[true], s.answer(c.Name, "no_value", noColumns))
		} else if c.v.wrong != 0 && c.Type == "DOUBLE" && !c.key && !c.scaled && c.when == "" && !slices.Contains(measures, c) { // time_to_go
			lists[false] = append(lists[false], fmt.Sprintf("%s (%s)", c.Name, short(c.v.wrong)))
			answers[false] = cmp.Or(answers[false], s.answer(c.Name, "no_value", c.asNoValue(c.v.wrong)))
		}
		for _, odd := range c.strays {
			lists[odd.sure] = append(lists[odd.sure], fmt.Sprintf("%s (%s)", c.Name, strings.TrimSuffix(fmt.Sprintf("%.10g beside %s", odd.number, odd.beside), " beside ")))
			answers[odd.sure] = cmp.Or(answers[odd.sure], s.answer(c.Name, "no_value", map[bool]string{true: noColumns, false: c.asNoValue(odd.number)}[odd.sure]))
		}
	}
	if list := lists[true]; len(list) > 0 {
		out = append(out, findingf("%s: the tables leave out numbers that seem to mean no value: %s. If one is measured: %s", s.name, clean(strings.Join(list, ", "), maxNamed), answers[true]))
	}
	if list := lists[false]; len(list) > 0 {
		out = append(out, findingf("%s: one number is far from all others, and is taken as a reading: %s. If it means no value: %s", s.name, clean(strings.Join(list, ", "), maxNamed), answers[false]))
	}
	return out
}

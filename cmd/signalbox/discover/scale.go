package discover

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// A whole number may count tenths or hundredths. Where its size shows that, a person is asked, and the likeliest answer is offered.

var (
	degrees = lazy(`(^|_)(temps?|tmp|temperature?s?)\d*(_|$)|(temp|temperatu+r[ae]?|therm)(_?[c\d]+|_act|_set)?$|温度|температура|` +
		`^t_(air|amb(ient)?|room|cabinet|product|probe|evap\w*|cond(enser)?|water|supply|return|flow|boiler|tank|(in|out)(door|side|let))(_|\d|$)`)
	hotWord = lazy(`(^|_)(ovens?|kilns?|furnaces?|grills?|fryers?|nozzles?|extruders?|hotends?|exhaust|flue|fumes?|colou?r|ct)(_|$)|colo|abgas`)
	// coolWord and coolThing are things that are never hotter than boiling water.
	coolWord  = lazy(`(^|_)(in(side|door|ternal)|out(side|door)|room|ambient|water|dhw|tank|pool|soil|batt?(ery)?|fridge|freezer)(_|$)`)
	coolThing = lazy(`(^|_)(thermostat|trv|chiller|fridge|freezer)s?(_|$)`)
	setPoint  = lazy(`(^|_)(set_?point|target)$`)
	// isSet are temperatures that a person has chosen: often in whole degrees, beside measured ones in tenths.
	isSet = lazy(`set$`)
	// ownScale are names that say in which unit their numbers are, or that they are not measured in one.
	ownScale = lazy(`(^|_)(m_?[va]|k|kelvin|f|pa|raw|adc|count|id|status|q|quality|code|err|error|hours|time|ts|timestamp)(_|$)|milli`)
	timesTen = lazy(`_(?:x(10+)|(tenths|deci)|hundredths|centi)$`)
	hertz    = lazy(`(freq|frequency|frequenz|frequentie|hz)$`)
	wetness  = lazy(`(^|_)(hum|humid|rh)\d*$|humi\d*$|(humidity|feuchte)(_value)?$|(^|[^壤])湿度|влажность`)
	volts    = lazy(`(volts?|voltage|spannung|(in|out|batt?|pv|ac|dc)_vol)(_?l?\d+)?(_|$)|(^|_)(v_?batt?|batt?_?v|vdd|vcc|vpv|v_cells?|vol)$|._v$|电压`)
	ofCell   = lazy(`bat|cell|vdd|vcc`)
)

// span is the most that a measurement is, unless it is counted in parts.
type span struct {
	name lazyRegexp
	most float64
	sure bool // it cannot be more, and is seldom a tenth of that
}

var percents = []span{
	{wetness, 110, true},
	{lazy(`(soc|progress)$`), 110, true},
	{lazy(`(moisture|percent|pct|batt(ery)?_level)$`), 110, false},
}

var spans = append([]span{
	{lazy(`(^|_)ph$`), 14, true},
	{position, 180, false},
	{lazy(`(^|_)(pm_?(1|2_?5|10)|load_?(1|5|15))$`), 1000, false},
	{lazy(`(^|_)power$`), 5_000_000, false},
	{lazy(`(^|_)(rsrp|rssi|dbm)$`), 150, false},
	{lazy(`(^|_)(rsrq|snr|sinr)$`), 50, false},
	{lazy(`(^|_)(db[ac]?|decibels?|noise|spl|laeq)$`), 255, false},
	{lazy(`(^|_)(pf|power_?factor|cos_?phi)(_?l?\d)?$`), 100, false},
	{lazy(`(^|_)(heading|hdg|cog|course|bearing|wind_?dir(ection)?)$`), 511, false},
	{volts, 1000, false},
	{lazy(`(^|_)(baro|air|atmospheric)_pressure$|^pressure$`), 200_000, false},
	{lazy(`(^|_)(amps?|ampere)(_|$)|(curr|currents?)(_value|_?(l|p|phase_?)?\d+|_(phase_)?[abc])?$|电流`), 100, false},
}, percents...)

// size is that of the number that is farthest from zero.
func (s *values) size() float64 { return math.Abs(s.farthest()) }

func (s *values) farthest() float64 {
	if -s.lo > s.hi {
		return s.lo
	}
	return s.hi
}

// unscaled reports numbers of which neither the message nor a person has said the unit.
func (c *col) unscaled() bool {
	return (c.Type == "DOUBLE" || c.Type == "BIGINT") && !c.key && !c.scaled && c.unit == "" && c.v.lo <= c.v.hi && !ownScale.MatchString(ownWords(c.Name))
}

// what is the name that says what a column measures: that of its topic, if it has none itself.
func (s *stream) what(c *col) string {
	has := func(name string) bool {
		return slices.ContainsFunc(s.columns, func(o col) bool { return o.Name == name && o.Type != "STRING" })
	}
	switch {
	case oneValue.MatchString(c.Name):
		return s.name
	case c.Name == "t" && c.v.size() < 1e4 && (has("h") || has("rh")):
		return "temperature"
	case c.Name == "h" && c.v.lo > 0 && c.v.hi <= 1e4 && has("t"):
		return "humidity"
	}
	return c.Name
}

// topicWords are those of the first topic of a stream, without their numbers.
func (s *stream) topicWords() string {
	if len(s.tables) == 0 {
		return ""
	}
	return digitRun.ReplaceAllString(snake(s.tables[0].samples[0].Topic), "")
}

// inParts reports numbers that are too large for what they measure. Those with fractions must be impossible.
func (s *stream) inParts(c *col) bool {
	if !c.unscaled() {
		return false
	}
	switch name, size := s.what(c), c.v.size(); {
	case !c.v.inSteps():
		return slices.ContainsFunc(spans, func(m span) bool { return m.sure && c.v.lo > m.most && m.name.MatchString(name) })
	case timesTen.MatchString(name):
		return true
	case degrees.MatchString(name):
		return (c.v.hi >= 130 || c.v.lo <= -100 || c.v.padded()) && size < 1e6 && !hotWord.MatchString(s.name) && !hotWord.MatchString(name)
	case hertz.MatchString(name): // of the mains; a radio has another one
		mains := size / math.Pow(10, math.Floor(math.Log10(size)))
		return size > 100 && size < 1e5 && mains > 4.5 && mains < 6.5
	case s.inMillivolts(c):
		return false
	default:
		return size < 1e12 && slices.ContainsFunc(spans, func(m span) bool { return size > m.most && m.name.MatchString(name) })
	}
}

// inMillivolts reports what one cell has, where the name or the one voltage beside a battery says that.
func (s *stream) inMillivolts(c *col) bool {
	beside := c.Name == "voltage" && slices.ContainsFunc(s.columns, func(o col) bool { return o.Name == "battery" })
	return c.v.lo >= 1500 && c.v.hi <= 4400 && (beside || ofCell.MatchString(c.Name) && !slices.Contains([]string{"current", "power", "energy"}, measureIn(c.Name)))
}

// proved is by what a column must be divided because its numbers are impossible, and only that makes them usual; 1 = nothing proves it.
func (s *stream) proved(c *col) float64 {
	name := s.what(c)
	switch {
	case !s.inParts(c), !c.v.whole && (!s.passesRegisters(c) || degrees.MatchString(name) && c.v.lo > 0): // 1605.0 may be that of a melt
	case timesTen.MatchString(name):
		m := timesTen.FindStringSubmatch(name)
		by, _ := decode.Number(cmp.Or(m[1], map[bool]string{true: "10", false: "100"}[m[2] != ""]))
		return by
	case degrees.MatchString(name):
		if kelvins := c.v.lo > 2730 && c.v.hi < 3230; c.v.hi >= 1500 && !kelvins && hotWord.MatchString(s.topicWords()) { // 2931 may be 20 °C
			return c.v.parts(1300)
		} else if c.v.hi >= 1500 && !kelvins || c.v.lo < -273 || (coolWord.MatchString(name) || coolThing.MatchString(s.topicWords())) && c.v.size() < 600 {
			return c.v.parts(100)
		}
	case hertz.MatchString(name):
		if hz := c.v.size() / c.v.parts(100); math.Abs(hz-50) < 1 || math.Abs(hz-60) < 1 {
			return c.v.parts(100)
		}
	case position.MatchString(name): // few devices are within nine degrees of the equator
		if at := slices.IndexFunc(s.columns, func(o col) bool {
			return position.MatchString(o.Name) && strings.Contains(o.Name, "lat") && o.v.size() > 9e5 && o.v.size() < 9e8
		}); at >= 0 {
			return s.columns[at].v.parts(90)
		}
	case strings.HasPrefix(lastPart(name), "rs") && c.v.hi < -300: // of a radio
		return c.v.parts(150)
	default:
		if at := slices.IndexFunc(spans, func(m span) bool { return m.sure && m.name.MatchString(name) }); at >= 0 {
			return c.v.parts(spans[at].most)
		}
	}
	return 1
}

// parts is the least power of ten that brings numbers down to a bound. It is 1 unless most are beyond it: one 255 among usual ones is a fault.
func (s *values) parts(bound float64) float64 {
	beyond := 0
	for _, text := range s.distinct {
		if f, _ := decode.Number(text); math.Abs(f) > bound && !slices.Contains(noValues, f) {
			beyond++
		}
	}
	if beyond*2 <= len(s.distinct)-len(s.wrongs) {
		return 1
	}
	return math.Pow(10, math.Ceil(math.Log10(s.size()/bound)))
}

// movesBelow reports three different numbers below a bound. That of a fault is always the same.
func (s *values) movesBelow(bound float64) bool {
	return len(slices.DeleteFunc(slices.Clone(s.distinct), func(text string) bool { f, _ := decode.Number(text); return f >= bound })) > 2
}

// likely is by what a column is divided unless a person says otherwise. A temperature of 214 may be that of an oven, and the wrong 21.4
// would look right. So what is possible needs a second witness: a hygrometer beside it, or numbers that are in parts for sure.
func (s *stream) likely(c *col) float64 {
	by, name, witness, finest := s.proved(c), s.what(c), false, 1.0
	thermal := degrees.MatchString(name) || setPoint.MatchString(name) && c.v.size() >= 100
	if !c.unscaled() || !c.v.whole && !s.passesRegisters(c) || c.v.size() == 0 || scaleName.MatchString(name) || s.writesFractionsOf(c) || isSet.MatchString(name) && c.v.size() < 50 || !s.inParts(c) && !thermal {
		return 1
	}
	for i := range s.columns {
		o := &s.columns[i]
		proved := s.proved(o)
		witness = witness || proved > 1 || o.v.whole && c.v.whole && wetness.MatchString(o.Name)
		if !hertz.MatchString(o.Name) { // which has more digits than all else
			finest = max(finest, proved)
		}
		if thermal && degrees.MatchString(o.Name) && s.inParts(o) { // the thermometers of a device count alike
			by = max(by, proved)
		}
	}
	switch size := c.v.size(); {
	case thermal && by == 100 && s.hasOneFlame():
		return 10
	case by > 1 || !witness || !s.inParts(c):
		return by
	case degrees.MatchString(name) && size < 600 && finest < 100 && c.v.movesBelow(-100): // freezers among fridges
		return 10
	case degrees.MatchString(name) && size < 600 && finest < 100: // else it may as well be hundredths
		return c.v.parts(100)
	case volts.MatchString(name) && size/c.v.parts(260) > 205: // of the mains
		return c.v.parts(260)
	case strings.HasSuffix(name, "rsrq") || strings.HasSuffix(name, "nr"):
		return 10
	}
	return 1
}

// hasOneFlame reports thermometers of which few have more than three digits: all count tenths, and those are in a fire.
func (s *stream) hasOneFlame() bool {
	low, high := 0, 0
	for i := range s.columns {
		if c := &s.columns[i]; degrees.MatchString(s.what(c)) && s.inParts(c) && c.v.size() < 1000 {
			low++
		} else if degrees.MatchString(s.what(c)) && s.inParts(c) {
			high++
		}
	}
	return low >= 3*high
}

// writesFractionsOf reports a temperature beside one with decimals: it is something else, such as the code of a fault.
func (s *stream) writesFractionsOf(c *col) bool {
	return degrees.MatchString(c.Name) && slices.ContainsFunc(s.columns, func(o col) bool {
		return o.Type == "DOUBLE" && (!o.v.inSteps() || o.v.pointed && c.v.whole) && degrees.MatchString(o.Name)
	})
}

// divide says in which parts a column counts; 0 = that is not known.
func (c *col) divide(by float64) {
	if c.scaled = by != 0; c.scaled && by != 1 {
		v := *c.v
		v.lo, v.hi, v.wrong, c.v, c.Divide, c.Type = v.lo/by, v.hi/by, v.wrong/by, &v, by, "DOUBLE"
		if by < 0 {
			v.lo, v.hi = v.hi, v.lo
		}
	}
}

// add says what is added to the numbers of a column.
func (c *col) add(plus float64) {
	if plus != 0 {
		v, round := *c.v, func(f float64) float64 { return math.Round(f*1e6) / 1e6 }
		if by := cmp.Or(c.Divide, 1); v.wrong != 0 { // to the last digit as the agent has it
			v.wrong = (round(v.wrong*by) + float64(plus*by)) / by
		}
		v.lo, v.hi, c.v, c.Plus = round(v.lo+plus), round(v.hi+plus), &v, plus
	}
}

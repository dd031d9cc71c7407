package discover

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Some messages say the scale of their numbers in members beside them.

// scaleName are numbers that say in which parts others are.
var scaleName = lazy(`_sf$|(^|_)(scale|scaler|scale_?factor|exponent|multiplier|divisor)$`)

// decimalsName are numbers that say where the point of others stands.
var decimalsName = lazy(`(^|_)(decimals|decimal_(places|point))$`)

// inPercent are names of what people read in percent, and that is seldom below 1.
var inPercent = lazy(`(^|_)(soc|humidity|batt?(ery)?_(level|pct|percent(age)?))$|^battery$|_percentage$`)

// scaledUnit are units with a factor: 0.1 °C, 1e-2 m3.
var scaledUnit = lazy(`(^|[ (*x])(0\.0*1|1[eE][+-]?\d|10+|1/10+) *[\pL°%]`)

// withFactor are such units that leave no doubt, alone or as M-Bus has them: Flow temperature (1e-2 deg C). 10 min may be how long a mean is.
var withFactor = lazy(`^(?:[\pL ]+ \()?(0\.0{0,5}1|1[eE][+-]?\d|10{1,6}) *(k?Wh?|MWh|[kM]?J|m\^?[3³](?:/h)?|deg C|°[CF]|[KVA%]|bar|Hz)\)?$`)

// takeFactor multiplies a column whose when has such a unit.
func (c *col) takeFactor() {
	m := withFactor.FindStringSubmatch(c.unit)
	if m == nil || c.scaled || c.Type != "DOUBLE" || !slices.Contains(slices.Collect(maps.Values(c.When)), c.unit) {
		return
	}
	factor, _ := strconv.ParseFloat(m[1], 64) // it is a number
	c.divide(math.Pow10(-int(math.Round(math.Log10(factor)))))
	c.unit = strings.NewReplacer("deg ", "°", "^3", "³").Replace(m[2])
}

// scales names what a stream says about the scale of its numbers, and that no column applies.
func (s *stream) scales(_ *evidence) (out []Finding) {
	var scales []string // as SunSpec has them: W and W_SF
	for i := range s.columns {
		c := &s.columns[i]
		if scaleName.MatchString(c.Name) && c.Type == "DOUBLE" && (c.v.whole || c.v.again) && (c.v.lo != 1 || c.v.hi != 1 || strings.HasSuffix(c.Name, "_sf")) && !s.applies(c) && (c.v.hi < 7 || lastPart(c.Name) != "sf") { // else it is that of LoRa
			scales = append(scales, fmt.Sprintf("%s is %s", c.Name, c.v.examples()))
		}
		if decimalsName.MatchString(c.Name) && c.Type == "DOUBLE" && c.v.hi > 0 && s.main() != nil && s.main().unscaled() && s.main().v.whole {
			out = append(out, findingf("%s.%s is %s, and %s has no point. If it is to have one, write divide beside its from in edge.yaml", s.name, c.Name, c.v.examples(), s.main().Name))
		}
		if c.unscaled() && !c.v.inSteps() && c.v.lo >= 0 && c.v.hi <= 1 && inPercent.MatchString(c.Name) {
			out = append(out, findingf("%s.%s is %s, and never above 1. If that is %.0f %%: %s", s.name, c.Name, strconv.FormatFloat(c.v.hi, 'g', 3, 64), 100*c.v.hi, s.answer(c.Name, "divide", "0.01")))
		}
		if s.isFactor(c) {
			out = append(out, findingf("%s.%s is %s, which seems to be a factor. If the device has not multiplied its numbers by it, do that in SQL", s.name, c.Name, c.v.examples()))
		}
		if at := slices.IndexFunc(c.v.distinct, scaledUnit.MatchString); at >= 0 && unitName.MatchString(c.Name) {
			out = append(out, findingf("%s.%s is %s: the numbers beside it are not multiplied by that. Do it in SQL", s.name, c.Name, clean(c.v.distinct[at], 50)))
		}
		if c.Type == "DOUBLE" && !c.scaled && scaledUnit.MatchString(c.unit) {
			out = append(out, findingf("%s.%s is in %s, and is not multiplied by that. For hundredths: %s", s.name, c.Name, clean(c.unit, 50), s.answer(c.Name, "divide", "100")))
		}
		if size := c.v.size(); c.Type == "DOUBLE" && position.MatchString(c.Name) && !c.v.whole && size > 180 && size < 18100 {
			out = append(out, findingf("%s.%s is %s, which seems to be degrees and minutes in one number: the degrees are floor(%[2]s / 100) + %[2]s %% 100 / 60", s.name, c.Name, short(c.v.hi)))
		}
	}
	if len(scales) > 0 {
		out = append(out, findingf("%s: %s: these seem to say how other numbers are to be scaled, which no column does. If they are powers of ten, write their path as exponent beside the from of those numbers in edge.yaml", s.name, strings.Join(scales, ", ")))
	}
	return out
}

// factorName are ratios of transformers, and what a pulse or a step is worth.
var factorName = lazy(`^(factor|gain|coeff(icient)?)$|(^|_)([cpv]t_?(ratio|rate|factor)|(pulse|meter|k|correction|conversion|multipl\w+)_?(factor|weight|constant))$`)

// isFactor reports such a number that is not 1. A lamp has a ct, too, but no pt.
func (s *stream) isFactor(c *col) bool {
	pair := (c.Name == "ct" || c.Name == "pt") && s.tables[0].hasColumn("ct") && s.tables[0].hasColumn("pt")
	return c.Type == "DOUBLE" && (pair || factorName.MatchString(c.Name)) && c.v.lo > 0 && (c.v.lo != 1 || c.v.hi != 1) && (c.v.again || c.v.n < 3)
}

// applies reports a column that is the exponent of another one.
func (s *stream) applies(exponent *col) bool {
	return slices.ContainsFunc(s.columns, func(c col) bool { return c.Exponent != "" && c.Exponent == exponent.From })
}

// exponentOf is the name of a number without that of its power of ten: power of power_sf.
var exponentOf = lazy(`^(?:(.+)_(?:sf|scale|scaler|scale_?factor|exponent)|scaler|exponent)$`)

// ofPhase are the values of SunSpec for one phase or between two, with the letter of their power of ten: AphB, PhVphA, PPVphAB.
var ofPhase = lazy(`^(?:Ph|PP)?([AV])ph[ABC]{1,2}$`)

// isScaledBy reports a member whose power of ten is called after of; "" = after nothing.
func isScaledBy(member, of string) bool {
	if m := ofPhase.FindStringSubmatch(member); m != nil {
		return strings.EqualFold(m[1], of)
	}
	if len(of) < 2 { // current_a is not scaled by A_SF for its last letter
		return snake(member) == of || of == "" && oneValue.MatchString(member)
	}
	return strings.HasSuffix("_"+snake(member), "_"+of)
}

// findExponents gives whole numbers the powers of ten that stand beside them. One must be below zero: a scale of 1 or 10 is a factor.
func (t *table) findExponents() {
	own := func(c *col) string { return snake(c.From[strings.LastIndexByte(c.From, '.')+1:]) }
	holder := func(c *col) string { return c.From[:strings.LastIndexByte(c.From, '.')+1] }
	list := slices.DeleteFunc(slices.Clone(t.columns), func(c col) bool {
		return c.Type != "DOUBLE" || !c.v.whole || c.v.size() > 9 || !exponentOf.MatchString(own(&c))
	})
	if !slices.ContainsFunc(list, func(c col) bool { return c.v.lo < 0 }) {
		return
	}
	slices.SortStableFunc(list, func(x, y col) int { return len(own(&y)) - len(own(&x)) }) // voltage_dc before voltage
	for i := range t.columns {
		c := &t.columns[i]
		at := slices.IndexFunc(list, func(o col) bool {
			return holder(&o) == holder(c) && isScaledBy(c.From[len(holder(c)):], exponentOf.FindStringSubmatch(own(&o))[1])
		})
		if scaled := func(o col) bool { return holder(&o) == holder(c) && strings.HasSuffix(own(&o), "_scaled_value") }; slices.ContainsFunc(t.columns, scaled) { // of Zigbee: only that one has it
			at = slices.IndexFunc(list, func(o col) bool { return holder(&o) == holder(c) && own(&o)+"d_value" == own(c) })
		}
		if at < 0 || c.Type != "DOUBLE" || !c.v.whole || c.scaled {
			continue
		}
		c.divide(math.Pow(10, -list[at].v.lo)) // for what the files say about its values
		c.Divide, c.Exponent = 0, list[at].From
	}
}

package check

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Some messages carry the scale of their numbers in separate fields.

const (
	minSpreadingFactor = 7 // from here on, "sf" is LoRa's spreading factor
	maxDegrees         = 180
	maxDegreesMinutes  = 18100 // dddmm.mm
)

// scaledUnit matches units with a factor: 0.1 °C, 1e-2 m3.
var scaledUnit = vocab.Compile(`(^|[ (*x])(0\.0*1|1[eE][+-]?\d|10+|1/10+) *[\pL°%]`)

// unappliedScales reports scale information that no column applies.
func unappliedScales(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	var scales []string // scale fields as in SunSpec: W_SF for W
	for i := range s.Columns {
		c := &s.Columns[i]
		if isUnappliedScale(s, c) {
			scales = append(scales, fmt.Sprintf("`%s` is %s", c.Name, c.Stats.Examples()))
		}

		decimals := vocab.DecimalsName.MatchString(c.Name) && c.Type == "DOUBLE" && c.Stats.Max > 0
		if decimals && isRawInteger(s.MainValue()) {
			out = append(out,
				model.Findingf("stream `%s`: field `%s` (e.g. %s) may give the number of decimal places of `%s`, "+
					"which is stored as sent. If so, add a divisor to that column in edge.yaml, such as divide: "+
					"10 for one decimal place", s.Name, c.Name,
					c.Stats.Examples(),
					s.MainValue().Name))
		}

		fraction := !c.Stats.AreIntegral() && c.Stats.Min >= 0 && c.Stats.Max <= 1
		if traits.Unscaled(c) && fraction && vocab.InPercent.MatchString(c.Name) {
			out = append(out,
				model.Findingf("stream `%s`: column `%s` is named like a percentage, but its largest value was %s. "+
					"If that means %.0f %%, use %s (dividing by 0.01 multiplies by 100)",
					s.Name, c.Name, strconv.FormatFloat(c.Stats.Max, 'g', 3, 64), 100*c.Stats.Max,
					s.FixFor(c.Name, "divide", "0.01")))
		}

		if isFactor(s, c) {
			out = append(out,
				model.Findingf("stream `%s`: field `%s` (e.g. %s) may be a factor by which the other values must be "+
					"multiplied. They are stored as sent. If they differ from the device's display by that factor, "+
					"multiply them by `%[2]s` in the tables of pipeline.sql", s.Name,
					c.Name,
					c.Stats.Examples()))
		}

		if at := slices.IndexFunc(c.Stats.Distinct, scaledUnit.MatchString); at >= 0 && vocab.UnitName.MatchString(c.Name) {
			out = append(out,
				model.Findingf("stream `%s`: the unit in field `%s` is `%s`, which includes a factor. "+
					"The measurements are stored as sent, without that factor. To apply it, multiply the "+
					"measurements by that factor in the tables of pipeline.sql",
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[at], 50)))
		}

		if c.Type == "DOUBLE" && !c.Scaled && scaledUnit.MatchString(c.DisplayUnit) {
			out = append(out,
				model.Findingf("stream `%s`: the unit of column `%s` is `%s`, and the number in it may be a scale "+
					"factor. The values are stored as sent. If they need scaling, set a divisor, for example %s",
					s.Name, c.Name, prose.Clean(c.DisplayUnit, 50), s.FixFor(c.Name, "divide", "100")))
		}

		coordinate := c.Type == "DOUBLE" && vocab.Position.MatchString(c.Name) && !c.Stats.Integers
		if size := c.Stats.Magnitude(); coordinate && size > maxDegrees && size < maxDegreesMinutes {
			out = append(out,
				model.Findingf("stream `%s`: column `%s` (e.g. %s) looks like degrees and minutes (DDMM.mm), and is "+
					"stored as sent. For decimal degrees, replace it in the tables of pipeline.sql with floor(%[2]s "+
					"/ 100) + %[2]s %% 100 / 60",
					s.Name, c.Name,
					prose.Number(c.Stats.Max)))
		}
	}

	if len(scales) > 0 {
		out = append(out,
			model.Findingf("stream `%s`: some fields look like scale factors (%s), but the measurements are stored "+
				"as sent. If such a field is a multiplier, multiply by it in the tables of pipeline.sql. If it is an "+
				"exponent of 10, add exponent: \"$.FIELD\" to the measurement's column in edge.yaml",
				s.Name, strings.Join(scales, ", ")))
	}
	return out
}

func isRawInteger(c *model.Column) bool { return c != nil && traits.Unscaled(c) && c.Stats.Integers }

func isAlwaysOne(c *model.Column) bool { return c.Stats.Min == 1 && c.Stats.Max == 1 }

// isUnappliedScale reports whether c is a scale field that no column uses.
func isUnappliedScale(s *model.Stream, c *model.Column) bool {
	discrete := c.Type == "DOUBLE" && (c.Stats.Integers || c.Stats.Repeats)
	if !discrete || !vocab.ScaleName.MatchString(c.Name) {
		return false
	}
	neutral := isAlwaysOne(c) && !strings.HasSuffix(c.Name, "_sf")
	notLoRa := c.Stats.Max < minSpreadingFactor || vocab.LastPart(c.Name) != "sf"
	return !neutral && notLoRa && !traits.Applies(s, c)
}

// isFactor reports whether c is a multiplier other than 1. Transformer ratios count only as the pair ct and pt, because
// a lamp has a ct (colour temperature) too.
func isFactor(s *model.Stream, c *model.Column) bool {
	transformer := c.Name == "ct" || c.Name == "pt"
	pair := transformer && s.Drafts[0].HasColumn("ct") && s.Drafts[0].HasColumn("pt")
	named := c.Type == "DOUBLE" && (pair || vocab.FactorName.MatchString(c.Name))
	scales := c.Stats.Min > 0 && !isAlwaysOne(c)
	stable := c.Stats.Repeats || c.Stats.Count < 3
	return named && scales && stable
}

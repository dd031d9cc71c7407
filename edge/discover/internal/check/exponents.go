package check

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Some messages say the scale of their numbers in fields beside them.

// scaledUnit are units with a factor: 0.1 °C, 1e-2 m3.
var scaledUnit = vocab.Compile(`(^|[ (*x])(0\.0*1|1[eE][+-]?\d|10+|1/10+) *[\pL°%]`)

// unappliedScales names what a stream says about the scale of its numbers, and that no column applies.
func unappliedScales(s *model.Stream, _ *model.Readings) (out []model.Finding) {
	var scales []string // as SunSpec has them: W and W_SF
	for i := range s.Columns {
		c := &s.Columns[i]
		if vocab.ScaleName.MatchString(c.Name) && c.Type == "DOUBLE" && (c.Stats.Integers || c.Stats.Repeats) &&
			(c.Stats.Min != 1 || c.Stats.Max != 1 || strings.HasSuffix(c.Name, "_sf")) && !traits.Applies(s, c) &&
			(c.Stats.Max < 7 || vocab.LastPart(c.Name) != "sf") { // else it is that of LoRa
			scales = append(scales, fmt.Sprintf("%s is %s", c.Name, c.Stats.Examples()))
		}
		if vocab.DecimalsName.MatchString(c.Name) && c.Type == "DOUBLE" && c.Stats.Max > 0 && s.MainValue() != nil &&
			traits.Unscaled(s.MainValue()) && s.MainValue().Stats.Integers {
			out = append(out,
				model.Findingf("%s.%s is %s, and %s has no point. If it is to have one, write divide beside its "+
					"from in edge.yaml", s.Name, c.Name, c.Stats.Examples(), s.MainValue().Name))
		}
		if traits.Unscaled(c) && !c.Stats.AreIntegral() && c.Stats.Min >= 0 && c.Stats.Max <= 1 &&
			vocab.InPercent.MatchString(c.Name) {
			out = append(out,
				model.Findingf("%s.%s is %s, and never above 1. If that is %.0f %%: %s",
					s.Name, c.Name, strconv.FormatFloat(c.Stats.Max, 'g', 3, 64), 100*c.Stats.Max,
					s.FixFor(c.Name, "divide", "0.01")))
		}
		if isFactor(s, c) {
			out = append(out,
				model.Findingf("%s.%s is %s, which seems to be a factor. If the device has not multiplied its "+
					"numbers by it, do that in SQL", s.Name, c.Name, c.Stats.Examples()))
		}
		if at := slices.IndexFunc(c.Stats.Distinct, scaledUnit.MatchString); at >= 0 && vocab.UnitName.MatchString(c.Name) {
			out = append(out,
				model.Findingf("%s.%s is %s: the numbers beside it are not multiplied by that. Do it in SQL",
					s.Name, c.Name, prose.Clean(c.Stats.Distinct[at], 50)))
		}
		if c.Type == "DOUBLE" && !c.Scaled && scaledUnit.MatchString(c.DisplayUnit) {
			out = append(out,
				model.Findingf("%s.%s is in %s, and is not multiplied by that. For hundredths: %s",
					s.Name, c.Name, prose.Clean(c.DisplayUnit, 50), s.FixFor(c.Name, "divide", "100")))
		}
		if size := c.Stats.Magnitude(); c.Type == "DOUBLE" && vocab.Position.MatchString(c.Name) && !c.Stats.Integers &&
			size > 180 && size < 18100 {
			out = append(out,
				model.Findingf("%s.%s is %s, which seems to be degrees and minutes in one number: the degrees are "+
					"floor(%[2]s / 100) + %[2]s %% 100 / 60", s.Name, c.Name, prose.Number(c.Stats.Max)))
		}
	}
	if len(scales) > 0 {
		out = append(out,
			model.Findingf("%s: %s: these seem to say how other numbers are to be scaled, which no column does. If "+
				"they are powers of ten, write their path as exponent beside the from of those numbers in edge.yaml",
				s.Name, strings.Join(scales, ", ")))
	}
	return out
}

// isFactor reports such a number that is not 1. A lamp has a ct, too, but no pt.
func isFactor(s *model.Stream, c *model.Column) bool {
	pair := (c.Name == "ct" || c.Name == "pt") && s.Drafts[0].HasColumn("ct") && s.Drafts[0].HasColumn("pt")
	return c.Type == "DOUBLE" && (pair || vocab.FactorName.MatchString(c.Name)) && c.Stats.Min > 0 &&
		(c.Stats.Min != 1 || c.Stats.Max != 1) && (c.Stats.Repeats || c.Stats.Count < 3)
}

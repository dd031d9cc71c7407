package columns

import (
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// phaseValue matches SunSpec per-phase values and captures the letter of their scale factor: AphB, PhVphA, PPVphAB.
var phaseValue = vocab.Compile(`^(?:Ph|PP)?([AV])ph[ABC]{1,2}$`)

// isScaledBy reports whether an exponent field applies to the field member. prefix is the start of the exponent's name,
// and may be empty.
func isScaledBy(member, prefix string) bool {
	if m := phaseValue.FindStringSubmatch(member); m != nil {
		return strings.EqualFold(m[1], prefix)
	}
	// A one-letter prefix must match the whole name: A_SF does not scale current_a.
	if len(prefix) < 2 {
		return vocab.Snake(member) == prefix || (prefix == "" && vocab.GenericValue.MatchString(member))
	}
	return strings.HasSuffix("_"+vocab.Snake(member), "_"+prefix)
}

const maxExponent = 9

// findExponents links integer columns to the powers of ten in sibling fields. At least one exponent must be negative,
// because a scale of 1 or 10 is a factor and not an exponent.
func findExponents(t *model.Draft) {
	own := func(c *model.Column) string { return vocab.Snake(c.From[strings.LastIndexByte(c.From, '.')+1:]) }
	holder := func(c *model.Column) string { return c.From[:strings.LastIndexByte(c.From, '.')+1] }
	list := slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool {
		smallInteger := c.Type == "DOUBLE" && c.Stats.Integers && c.Stats.Magnitude() <= maxExponent
		return !smallInteger || !vocab.ExponentOf.MatchString(own(&c))
	})
	if !slices.ContainsFunc(list, func(c model.Column) bool { return c.Stats.Min < 0 }) {
		return
	}

	// Try longer names first, so that voltage_dc is matched before voltage.
	slices.SortStableFunc(list, func(x, y model.Column) int { return len(own(&y)) - len(own(&x)) })
	for i := range t.Columns {
		c := &t.Columns[i]
		at := slices.IndexFunc(list, func(o model.Column) bool {
			return holder(&o) == holder(c) &&
				isScaledBy(c.From[len(holder(c)):], vocab.ExponentOf.FindStringSubmatch(own(&o))[1])
		})
		if scaled := func(o model.Column) bool {
			return holder(&o) == holder(c) && strings.HasSuffix(own(&o), "_scaled_value")
		}; slices.ContainsFunc(t.Columns, scaled) {
			// In Zigbee, the exponent applies only to the field that ends in _scaled_value.
			at = slices.IndexFunc(list, func(o model.Column) bool {
				return holder(&o) == holder(c) && own(&o)+"d_value" == own(c)
			})
		}

		rawInteger := c.Type == "DOUBLE" && c.Stats.Integers && !c.Scaled
		if at < 0 || !rawInteger {
			continue
		}

		traits.SetDivisor(c, math.Pow(10, -list[at].Stats.Min)) // scales the statistics shown in the files
		c.Divide = 0
		c.Exponent = list[at].From
	}
}

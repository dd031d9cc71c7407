package check

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// These thresholds recognize a float32 that is split over two 16-bit registers.
const (
	minPlausibleFloat = 0.01
	maxPlausibleFloat = 1e8
	minLowWordRange   = 10000
	maxHighWordRange  = 1000
)

// hasDecodedValues reports whether a stream has measurements other than radio and device diagnostics.
func hasDecodedValues(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		namedAsValue := vocab.NamesQuantity(c.Name) ||
			(vocab.GenericValue.MatchString(c.Name) && !vocab.OwnPlace.MatchString(c.From))
		technical := vocab.RadioTerm.MatchString(c.Name) || vocab.Diagnostic.MatchString(c.Name)
		metadata := traits.IsMetadata(&c) || vocab.TransientName.MatchString(c.Name) ||
			vocab.PlaceWord.MatchString(c.Name)
		measured := namedAsValue && !technical && !metadata
		return vocab.DecodedIn.MatchString(c.From) || (isNumericValue(&c) && measured)
	})
}

// hexStrings reports hexadecimal strings that change within a device.
func hexStrings(s *model.Stream, e *model.Readings) []model.Finding {
	var list []string
	for i := range s.Columns {
		c := &s.Columns[i]
		hex := c.Stats.Words > 0 && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
			return !vocab.Hexadecimal.MatchString(strings.TrimPrefix(v, "0x"))
		})
		if !hex || !isStringField(c) || c.KeyRejected {
			continue
		}

		isID := model.NamesIt(c.Name, c.Stats) || traits.RankByName(*c) == model.RankDevice
		metadata := isID || vocab.TransientName.MatchString(c.Name) || vocab.Technical.MatchString(c.Name)
		if !metadata && traits.ByteEncoding(c) == "" && e.Sequence(s.KeyIndexes(), i).Changes > 0 {
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name,
				prose.Clean(c.Stats.Distinct[len(c.Stats.Distinct)-1], 24)))
		}
	}

	if len(list) == 0 || hasDecodedValues(s) {
		return nil
	}
	return oneFinding("stream `%s`: the values of %s look like hexadecimal, and are stored as strings. If they are "+
		"IDs, no action is needed. To read the first two bytes as a number, use %s, replacing NAME with a name for "+
		"the new column", s.Name, prose.Labelled("column", list),
		s.FixFor("NAME", "from", "hex("+firstColumnName(list)+", 0, uint16)"))
}

// undecodedBytes reports binary data from which no column reads a measurement.
func undecodedBytes(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	from := ""
	for _, c := range s.Columns {
		coding := traits.ByteEncoding(&c)
		if coding == "" || c.From == "" {
			continue
		}

		// pdin is IO-Link process data. The master has measurements of its own.
		namedAsData := strings.Contains(c.Name, "pdin") ||
			(vocab.CalledBytes.MatchString(c.Name) && vocab.NamesQuantity(c.Name))
		if !hasDecodedValues(s) || c.Raw || namedAsData {
			list = append(list, fmt.Sprintf("`%s` (e.g. %s)", c.Name, prose.Clean(c.Stats.First(), 24)))
			from = cmp.Or(from, fmt.Sprintf("%s(%s, 0, int16)", coding, c.Name))
		}
	}

	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: the binary data in %s is not decoded, so charts and alerts cannot use the values "+
		"in it. Look up their layout in the device's manual, then add a column for each. For example, %s reads a "+
		"16-bit integer at byte 0 into a new column; replace NAME with its name", s.Name,
		prose.Labelled("column", list), s.FixFor("NAME", "from", from))
}

// firstColumnName returns the column name of the first "name (example)" entry.
func firstColumnName(list []string) string { return strings.Trim(strings.Fields(list[0])[0], "`") }

// splitFloats reports adjacent registers that form one float32, as Modbus meters send it. The high word is nearly
// constant and has a plausible exponent; the low word takes any value.
func splitFloats(s *model.Stream, _ *model.Readings) []model.Finding {
	register := func(c *model.Column) bool {
		fits16Bits := c.Stats.Integers && c.Stats.Min >= math.MinInt16 && c.Stats.Max <= math.MaxUint16
		field := isNumericValue(c) && c.From != "$" && !c.InTopic
		raw := !c.Explained && c.When == nil && !c.Scaled
		return fits16Bits && field && raw
	}

	value := func(high float64) float64 { return float64(math.Float32frombits(uint32(int32(high)) << 16)) }
	usual := func(high float64) bool {
		f := math.Abs(value(high))
		return f >= minPlausibleFloat && f < maxPlausibleFloat
	}
	halves := func(high, low *model.Column) bool {
		plausible := usual(high.Stats.Min) && usual(high.Stats.Max)
		lowIsNoisy := len(low.Stats.Distinct) > 2 && low.Stats.Max-low.Stats.Min > minLowWordRange
		orderIsClear := high.Stats.Max-high.Stats.Min < maxHighWordRange || !usual(low.Stats.Min)
		return plausible && lowIsNoisy && orderIsClear
	}

	var list []string
	var fix fmt.Stringer
	for i := 0; i+1 < len(s.Columns); i++ {
		high := &s.Columns[i]
		low := &s.Columns[i+1]
		paired := register(high) && register(low) && registerStem(high.Name) == registerStem(low.Name)
		if !paired || (vocab.NamesQuantity(high.Name) && traits.DigitRun.MatchString(high.Name)) {
			continue
		}

		i++ // pairs do not overlap
		if !halves(high, low) {
			high, low = low, high
			if !halves(high, low) {
				continue
			}
		}

		if fix == nil {
			fix = s.FixFor("NAME", "from", fmt.Sprintf("registers(%s, %s, float32)", high.Name, low.Name))
		}
		list = append(list, fmt.Sprintf("`%s` and `%s` would give about %.3g", high.Name, low.Name,
			value(high.Stats.Max)))
	}

	if len(list) == 0 {
		return nil
	}
	return oneFinding("stream `%s`: two 16-bit registers that are stored separately may be the halves of a 32-bit "+
		"float: %s. If that is plausible, combine them with %s, replacing NAME with a name for the new column",
		s.Name, prose.Clean(strings.Join(list, "; "), prose.MaxListLength), fix)
}

// registerStem strips the number or the high/low suffix from a register name.
func registerStem(name string) string { return registerSuffix.ReplaceAllString(name, "") }

var registerSuffix = regexp.MustCompile(`_?\d+$|(^|_)(h|l|hi|lo|high|low|msw|lsw)$`)

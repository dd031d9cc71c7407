package check

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// decoded reports a stream with measurements that are not about the radio or the device itself.
func decoded(s *model.Stream) bool {
	return slices.ContainsFunc(s.Columns, func(c model.Column) bool {
		namedAsValue := vocab.NamesQuantity(c.Name) ||
			vocab.GenericValue.MatchString(c.Name) && !vocab.OwnPlace.MatchString(c.From)
		notTechnical := !vocab.RadioTerm.MatchString(c.Name) && !vocab.Diagnostic.MatchString(c.Name) &&
			!traits.IsMetadata(&c) && !vocab.TransientName.MatchString(c.Name) && !vocab.PlaceWord.MatchString(c.Name)
		return vocab.DecodedIn.MatchString(c.From) || c.Type == "DOUBLE" && !c.Key && namedAsValue && notTechnical
	})
}

// inHex names strings of hexadecimal digits that change while the device stays, whatever they are called.
func inHex(s *model.Stream, e *model.Readings) []model.Finding {
	var list []string
	for i := range s.Columns {
		c := &s.Columns[i]
		hex := c.Stats.Words > 0 && !slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
			return !vocab.Hexadecimal.MatchString(strings.TrimPrefix(v, "0x"))
		})
		isValue := !c.Key && !c.InTopic && !c.KeyRejected && !c.Split
		notAnID := !model.NamesIt(c.Name, c.Stats) && !vocab.TransientName.MatchString(c.Name) &&
			!vocab.Technical.MatchString(c.Name) && traits.RankByName(*c) != model.RankDevice
		if hex && c.Type == "STRING" && isValue && traits.ByteEncoding(c) == "" && notAnID &&
			e.Sequence(s.KeyIndexes(), i).Changes > 0 {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, prose.Clean(c.Stats.Distinct[len(c.Stats.Distinct)-1], 24)))
		}
	}
	if len(list) == 0 || decoded(s) {
		return nil
	}
	return oneFinding("%s: %s seem to be numbers in hexadecimal, and stay texts. If they are measurements, make a "+
		"column for each: %s", s.Name, prose.Clean(strings.Join(list, ", "), prose.MaxListLength),
		s.FixFor("NAME", "from", "hex("+firstListed(list)+", 0, uint16)"))
}

// undecoded names bytes of which no column has a measurement.
func undecoded(s *model.Stream, _ *model.Readings) []model.Finding {
	var list []string
	from := ""
	for _, c := range s.Columns {
		if coding := traits.ByteEncoding(&c); coding != "" && c.From != "" &&
			(!decoded(s) || c.Raw || strings.Contains(c.Name, "pdin") ||
				vocab.CalledBytes.MatchString(c.Name) && vocab.NamesQuantity(c.Name)) { // of IO-Link, whose master has measurements of its own
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, prose.Clean(c.Stats.First(), 24)))
			from = cmp.Or(from, fmt.Sprintf("%s(%s, 0, int16)", coding, c.Name))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: the measurements seem to be within the bytes of %s, and have no columns. A time or the "+
		"name of a device in them is not used either. Let the gateway decode them, or make a column for each, as the "+
		"manual of the device says: %s", s.Name, prose.Clean(strings.Join(list, ", "), prose.MaxListLength),
		s.FixFor("NAME", "from", from))
}

// firstListed is the first column of a list in a finding, where each stands before one of its values.
func firstListed(list []string) string { return strings.Fields(list[0])[0] }

// inTwoRegisters names neighbours that are one number with a point when they are read together, as meters on Modbus
// send it. One of them hardly changes and has the exponent of a usual value; the other takes any value.
func inTwoRegisters(s *model.Stream, _ *model.Readings) []model.Finding {
	register := func(c *model.Column) bool {
		return c.Type == "DOUBLE" && c.Stats.Integers && c.Stats.Min >= math.MinInt16 && c.Stats.Max <= math.MaxUint16 &&
			!c.Key && !c.Explained && c.When == nil && c.From != "$" && !c.InTopic && !c.Scaled
	}
	value := func(high float64) float64 { return float64(math.Float32frombits(uint32(int32(high)) << 16)) }
	usual := func(high float64) bool { f := math.Abs(value(high)); return f >= 0.01 && f < 1e8 }
	halves := func(high, low *model.Column) bool {
		return usual(high.Stats.Min) && usual(high.Stats.Max) && len(low.Stats.Distinct) > 2 &&
			low.Stats.Max-low.Stats.Min > 10000 && (high.Stats.Max-high.Stats.Min < 1000 || !usual(low.Stats.Min))
	}
	var list []string
	var answer fmt.Stringer
	for i := 0; i+1 < len(s.Columns); i++ {
		high, low := &s.Columns[i], &s.Columns[i+1]
		if !register(high) || !register(low) || registerStem(high.Name) != registerStem(low.Name) ||
			vocab.NamesQuantity(high.Name) && traits.DigitRun.MatchString(high.Name) {
			continue
		}
		i++ // pairs do not overlap
		if !halves(high, low) {
			if high, low = low, high; !halves(high, low) {
				continue
			}
		}
		if answer == nil {
			answer = s.FixFor("NAME", "from", fmt.Sprintf("registers(%s, %s, float32)", high.Name, low.Name))
		}
		list = append(list, fmt.Sprintf("%s with %s (about %.3g)", high.Name, low.Name, value(high.Stats.Max)))
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: two registers may be the halves of one number: %s. If so, make a column for each: %s",
		s.Name, prose.Clean(strings.Join(list, ", "), prose.MaxListLength), answer)
}

// registerStem is a name without what numbers it.
func registerStem(name string) string { return halfName.ReplaceAllString(name, "") }

var halfName = regexp.MustCompile(`_?\d+$|(^|_)(h|l|hi|lo|high|low|msw|lsw)$`)

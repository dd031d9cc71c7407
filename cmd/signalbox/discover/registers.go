package discover

import (
	"fmt"
	"math"
	"regexp"
	"strings"
)

// inTwoRegisters names neighbours that are one number with a point when they are read together, as meters on Modbus send it. One of them
// hardly changes and has the exponent of a usual value; the other takes any value.
func (s *stream) inTwoRegisters(_ *evidence) []Finding {
	register := func(c *col) bool {
		return c.Type == "DOUBLE" && c.v.whole && c.v.lo >= math.MinInt16 && c.v.hi <= math.MaxUint16 && !c.key && !c.explained && c.When == nil && c.From != "$" && !c.topic && !c.scaled
	}
	value := func(high float64) float64 { return float64(math.Float32frombits(uint32(int32(high)) << 16)) }
	usual := func(high float64) bool { f := math.Abs(value(high)); return f >= 0.01 && f < 1e8 }
	halves := func(high, low *col) bool {
		return usual(high.v.lo) && usual(high.v.hi) && len(low.v.distinct) > 2 && low.v.hi-low.v.lo > 10000 && (high.v.hi-high.v.lo < 1000 || !usual(low.v.lo))
	}
	var list []string
	var answer fmt.Stringer
	for i := 0; i+1 < len(s.columns); i++ {
		high, low := &s.columns[i], &s.columns[i+1]
		if !register(high) || !register(low) || registerStem(high.Name) != registerStem(low.Name) || saysWhat(high.Name) && digitRun.MatchString(high.Name) {
			continue
		}
		i++ // pairs do not overlap
		if !halves(high, low) {
			if high, low = low, high; !halves(high, low) {
				continue
			}
		}
		if answer == nil {
			answer = s.answer("NAME", "from", fmt.Sprintf("registers(%s, %s, float32)", high.Name, low.Name))
		}
		list = append(list, fmt.Sprintf("%s with %s (about %.3g)", high.Name, low.Name, value(high.v.hi)))
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: two registers may be the halves of one number: %s. If so, make a column for each: %s", s.name, clean(strings.Join(list, ", "), maxNamed), answer)
}

// registerStem is a name without what numbers it.
func registerStem(name string) string { return halfName.ReplaceAllString(name, "") }

var halfName = regexp.MustCompile(`_?\d+$|(^|_)(h|l|hi|lo|high|low|msw|lsw)$`)

// registers writes the paths of the columns that a person has named in registers(…). These are no measurements of their own then.
func (t *table) registers(from string) (string, error) {
	args := strings.Split(strings.TrimPrefix(from, "registers("), ",")
	for i, name := range args[:len(args)-1] {
		c := t.called(strings.TrimSpace(name))
		switch {
		case c == nil:
			return "", noColumn([]*table{t}, strings.TrimSpace(name))
		case c.When != nil:
			return "", fmt.Errorf("%s is a reading of its own. Write the paths within the message: registers($.values[0], $.values[1], float32)", c.Name)
		}
		args[i], c.explained, c.apart = " "+c.From, true, true
	}
	return "registers(" + strings.TrimSpace(strings.Join(args, ",")), nil
}

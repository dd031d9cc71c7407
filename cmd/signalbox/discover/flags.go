package discover

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// Each maker has another way to say that a number is no reading. The readings show it: one number stands in for the measurement beside a flag.

var (
	// flagName are members that may say how a reading went. Of those in ofFailure it is all that they say.
	flagName  = lazy(`(^|_)(stat|status|sts|flags?|fault|fail(ed|ure)?|result|code|ok|good|comm|online|connected|initiali[sz]ed|enabled|present|available|fix|sat\w*)(_\d)?$`)
	ofFailure = lazy(`(^|_)(err(or)?(_?code)?|qc?|quality|reliability|success|(in)?valid|iv)$`)
	// failedWord say that nothing was measured. A machine with a fault may measure a true 0.
	failedWord = lazy(`(?i)^bad|defect|lost|missing|stale|invalid|time[d_ -]*out|offline|disconn|no[_ -]?(sensor|data|signal|fix|response|probe)|not[_ -]?(avail|conn)|(open|short)(ed)?[_ -]?(circuit|loop)`)
	ofSensor   = lazy(`(?i)^bad|invalid|stale|sensor|probe|data`)
	faultyWord = lazy(`(?i)fault|fail|err|^\pL$`)
	// oftenZero are those that are 0 while something is off.
	oftenZero = lazy(`pow|watt|curr|amp|volt|speed|rpm|flow|freq|hz|load|count|rain|wind|energy|kw|time|dur|pct|percent|level|bright|pwm|duty|(^|_)[pqiuvwa]\d?$`)
	// plainWords may stand between quotes in SQL.
	plainWords = lazy(`^[\pL\d_ .\-]+$`)
	// neverZero are measurements that do not fall to 0 from one reading to the next.
	neverZero = lazy(`temp|hum|baro|co2|heart|spo2|(^|_)(ph|bpm|soc|energy_total|total_energy|odometer)(_|$)|^total$`)
)

// fullScale are numbers that converters and registers hold without a sensor, and that may be readings as well.
var fullScale = []float64{0, -1, 99.9, 127, 127.5, 128, 254, 255, 511, 1023, 4095, 16383, 32766, 65534, -40, -50, -99, -100, -128, -255, -273, -273.15, -1000, -32767}

// maxFlagValues is how many values a flag has.
const maxFlagValues = 5

// standIn is a number that a measurement has whenever a flag has some value, and else never.
type standIn struct {
	flag   *col
	value  string
	number float64
	sure   bool // it is no reading
}

// findStandIns looks for one of each measurement: first beside its own flags, then beside those of all, then beside whatever else says no.
func (s *stream) findStandIns(e *evidence) {
	by, measures := e.by(s.keyPlaces()), s.measures()
	var named, others []int
	for f, c := range s.columns {
		switch n := len(e.texts[f]) - 1; {
		case c.key || n < 2 || n > maxFlagValues:
		case c.isFlag() || slices.ContainsFunc(e.texts[f], failedWord.MatchString):
			named = append(named, f)
		case c.Type == "BOOLEAN" || c.v.whole && c.v.lo == 0 && c.v.hi == 1:
			others = append(others, f)
		}
	}
	valueOf := s.onlyValues(measures, named)
	for i := range s.columns {
		c := &s.columns[i]
		if len(named)+len(others) == 0 || !slices.Contains(measures, c) || c.isFlag() || c.isAside() || c.allCount() {
			continue
		}
		var own, common []int
		for _, f := range slices.Concat(named, others) {
			of := func(c *col) bool {
				return strings.HasPrefix(s.columns[f].Name, c.Name+"_") || valueOf[&s.columns[f]] == c
			}
			if of(c) {
				own = append(own, f)
			} else if f != i && !slices.ContainsFunc(measures, of) {
				common = append(common, f)
			}
		}
		for _, f := range slices.Concat(own, common)[:min(len(own)+len(common), maxTelling)] {
			for code := 1; code < len(e.texts[f]) && c.standIn == nil; code++ {
				switch in := s.standsIn(e, by, i, f, code); {
				case in == nil, slices.Contains(named, f):
					c.standIn = in
				case in.number == 0 && (in.value == "0" || in.value == "false") && !oftenZero.MatchString(s.what(c)):
					c.standIn, in.sure = in, slices.Contains(own, f)
				}
			}
		}
	}
	s.shareStandIns(valueOf, named)
}

// member parts the path of a column into the object that holds it and its own name.
func (c *col) member() (holder, name string) {
	at := strings.LastIndexByte(c.From, '.') + 1
	return c.From[:at], c.From[at:]
}

// onlyValues finds for each flag the one value beside it in an object of their own, as in {"raw_data":7.3,"status":1}.
func (s *stream) onlyValues(measures []*col, flags []int) map[*col]*col {
	held, out := map[string][]*col{}, map[*col]*col{}
	for _, c := range measures {
		if holder, _ := c.member(); len(holder) > len("$.") && !c.isFlag() {
			held[holder] = append(held[holder], c)
		}
	}
	for _, f := range flags {
		if holder, _ := s.columns[f].member(); len(held[holder]) == 1 {
			out[&s.columns[f]] = held[holder][0]
		}
	}
	return out
}

// shareStandIns gives such a value what the same flag of another one has shown. Off and on cannot show it.
func (s *stream) shareStandIns(valueOf map[*col]*col, flags []int) {
	shown := map[string]*standIn{} // by the name of the flag
	for _, f := range flags {
		flag := &s.columns[f]
		if _, name := flag.member(); valueOf[flag] != nil && valueOf[flag].standIn.condition() != "" && valueOf[flag].standIn.flag == flag {
			shown[name] = valueOf[flag].standIn
		}
	}
	for _, f := range flags {
		flag := &s.columns[f]
		_, name := flag.member()
		if c, in := valueOf[flag], shown[name]; c != nil && in != nil && c.standIn.condition() == "" && !c.allCount() && flag.Type == in.flag.Type {
			c.standIn = &standIn{flag: flag, value: in.value, number: in.number, sure: true}
		}
	}
}

func (c *col) isFlag() bool { return flagName.MatchString(c.Name) || ofFailure.MatchString(c.Name) }

// isAside reports a number about the radio or the program.
func (c *col) isAside() bool { return noLimit.MatchString(c.Name) && !neverZero.MatchString(c.Name) }

// standsIn is the stand-in of a column for one value of a flag, nil = it has none.
func (s *stream) standsIn(e *evidence, by []int, c, f, code int) *standIn {
	col, flag, value := &s.columns[c], &s.columns[f], e.texts[f][code]
	if flag.Type != "STRING" {
		value = plainValue(value)
	}
	own, n, devices := 0, 0, map[int]bool{}
	for row, has := range e.codes[c] {
		if has > 0 && e.codes[f][row] == code {
			if own != 0 && has != own {
				return nil
			}
			own, n, devices[by[row]] = has, n+1, true
		}
	}
	others, rest := map[int]bool{}, 0
	for row, has := range e.codes[c] {
		if has > 0 && e.codes[f][row] != code {
			if others[has], rest = true, rest+1; has == own && devices[by[row]] {
				return nil
			}
		}
	}
	number, ok := decode.Number(e.texts[c][own])
	failed, usual := failedWord.MatchString(value), slices.Contains(fullScale, col.asSent(number))
	word := flag.Type == "STRING" && notNumber(value)
	if !ok || len(others) < 3 || !failed && (n > rest || word && !faultyWord.MatchString(value) && !ofFailure.MatchString(flag.Name)) || n < 3 && !usual {
		return nil
	}
	alone := oneValue.MatchString(lastPart(col.Name)) || strings.HasPrefix(lastPart(flag.Name), "q") || strings.HasSuffix(flag.Name, "valid")
	sure := usual && (failed || alone && flag.isFlag() || number != 0 && !atItsEnd.MatchString(s.what(col))) || number == 0 && neverZero.MatchString(s.what(col))
	if number == 0 && !alone && oftenZero.MatchString(s.what(col)) && !ofSensor.MatchString(value) { // the mains are lost, no car is connected
		sure = false
	}
	return &standIn{flag: flag, value: value, number: number, sure: sure && plainWords.MatchString(value)}
}

// asSent is a number of a column as the device wrote it.
func (c *col) asSent(number float64) float64 {
	if c.Divide != 0 {
		return math.Round(number * c.Divide)
	}
	return number
}

// condition is when the measurement counts, "" = always.
func (in *standIn) condition() string {
	if in == nil || !in.sure {
		return ""
	}
	value := in.value
	if in.flag.Type == "STRING" {
		value = "'" + value + "'"
	}
	return fmt.Sprintf("coalesce(%s <> %s, true)", sql.QuoteName(in.flag.Name), value)
}

// standIns names them, those of one flag together.
func (s *stream) standIns(_ *evidence) (out []Finding) {
	said := map[string]int{}
	for _, c := range s.measures() {
		in := c.standIn
		if in == nil || s.quality(c) != "" {
			continue
		}
		end := fmt.Sprintf(" whenever %s is %s, which seems to mean: no value. The tables leave it out; if it is measured, change that in pipeline.sql", in.flag.Name, clean(in.value, 40))
		if !in.sure {
			end = fmt.Sprintf(" whenever %s is %s, and that is taken as a reading. If it means: no value, leave it out with a condition in pipeline.sql", in.flag.Name, clean(in.value, 40))
		}
		one := fmt.Sprintf("%s is %s", c.Name, short(in.number))
		if at, ok := said[end]; !ok {
			said[end], out = len(out), append(out, findingf("%s: %s%s", s.name, one, end))
		} else if len(out[at].Message) < maxNamed {
			out[at].Message = strings.TrimSuffix(out[at].Message, end) + ", " + one + end
		}
	}
	return out
}

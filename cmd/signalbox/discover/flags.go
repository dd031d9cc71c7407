package discover

import (
	"math"
	"strings"
)

var (
	// flagName are members that may say how a reading went. Of those in ofFailure it is all that they say.
	flagName  = lazy(`(^|_)(stat|status|sts|flags?|fault|fail(ed|ure)?|result|code|ok|good|comm|online|connected|initiali[sz]ed|enabled|present|available|fix|sat\w*)(_\d)?$`)
	ofFailure = lazy(`(^|_)(err(or)?(_?code)?|qc?|quality|reliability|success|(in)?valid|iv)$`)
	// failedWord say that nothing was measured. A machine with a fault may measure a true 0.
	failedWord = lazy(`(?i)^bad|defect|lost|missing|stale|invalid|time[d_ -]*out|offline|disconn|no[_ -]?(sensor|data|signal|fix|response|probe)|not[_ -]?(avail|conn)|(open|short)(ed)?[_ -]?(circuit|loop)`)
	// oftenZero are those that are 0 while something is off.
	oftenZero = lazy(`pow|watt|curr|amp|volt|speed|rpm|flow|freq|hz|load|count|rain|wind|energy|kw|time|dur|pct|percent|level|bright|pwm|duty|(^|_)[pqiuvwa]\d?$`)
	// neverZero are measurements that do not fall to 0 from one reading to the next.
	neverZero = lazy(`temp|hum|baro|co2|heart|spo2|(^|_)(ph|bpm|soc|energy_total|total_energy|odometer)(_|$)|^total$`)
)

// fullScale are numbers that converters and registers hold without a sensor, and that may be readings as well.
var fullScale = []float64{0, -1, 99.9, 127, 127.5, 128, 254, 255, 511, 1023, 4095, 16383, 32766, 65534, -40, -50, -99, -100, -128, -255, -273, -273.15, -1000, -32767}

// maxFlagValues is how many values a flag has.
const maxFlagValues = 5

// member parts the path of a column into the object that holds it and its own name.
func (c *col) member() (holder, name string) {
	at := strings.LastIndexByte(c.From, '.') + 1
	return c.From[:at], c.From[at:]
}

func (c *col) isFlag() bool { return flagName.MatchString(c.Name) || ofFailure.MatchString(c.Name) }

// isAside reports a number about the radio or the program.
func (c *col) isAside() bool { return noLimit.MatchString(c.Name) && !neverZero.MatchString(c.Name) }

// asSent is a number of a column as the device wrote it.
func (c *col) asSent(number float64) float64 {
	if c.Divide != 0 {
		return math.Round(number * c.Divide)
	}
	return number
}

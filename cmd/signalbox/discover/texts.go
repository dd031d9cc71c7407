package discover

import (
	"fmt"
	"slices"
	"strings"
)

// A measurement that stays in a text has no mean and no limit. Whatever the text looks like, it shows in digits that change while the
// device stays.

var (
	// severalDecimals are measurements one behind the other.
	severalDecimals = lazy(`^[^{\[]*(\d\.\d+[^\d.][^{\[]*\d\.\d|\d[;|]\D*\d+[;|]\D*\d)`)
	// beyondRange is what an instrument says that cannot measure so little, or so much.
	beyondRange = lazy(`^[<>]=? ?-?\d`)
	// onlyNumbers are numbers between blanks.
	onlyNumbers = lazy(`^[-\d.]+( [-\d.]+)+$`)
	// oneNumber is a value within a text, perhaps with its unit, and no part of a name or a time.
	oneNumber = lazy(`^[+-]?\d+([.,]\d+)?(\pL{1,3}|%|°\pL?)?$`)
	// ofMaking are texts that say what a device is, and not what it measures.
	ofMaking = lazy(`(^|_)(model|version|firmware|software|hardware|build|serial|name)$`)
	// numberAndLetters may be a number in a unit that nobody knows: 1000M.
	numberAndLetters = lazy(`^-?\d[\d.,]* ?\pL+$`)
	// memberNumber is a number in JSON.
	memberNumber = lazy(`": ?-?\d`)
	// pairBehind is a value with a name of its own behind another value: 21.5, air: 40.
	pairBehind = lazy(`, *\pL[^,;|:=]*[:=] *[^ /]`)
	// noReading are names of texts that change, and measure nothing.
	noReading = lazy(`(^|_)(\w*id|token|nonce|sign|signature|hash|crc|checksum|mic|encrypted\w*|url|uri|link|path|file(_?name)?|topic|key|\w*up_?time\w*)(_\d)?$`)
	// duration are times that something takes: PT86S, 0h52.
	duration = lazy(`^(-?P(\d+D)?T[\d.HM-]*\d[HMS]|\d+h ?\d+(m|min)?)$`)
	// wholeTime are texts that are a day, a time of day or a duration, and nothing else.
	wholeTime = lazy(`^(\pL{3,9},? ){0,2}([\d\-/.:, ]*[T ,\-])?\d+:[0-5]\d(:[0-5]\d([.,]\d+)?)?([Z+\- ][\d\-/.:Z+, ]*)?(\pL{2,4}[+\d]*)?( \d{4}| \(.*\))?$`)
)

// buried names texts that hold measurements.
func (s *stream) buried(e *evidence) (out []Finding) {
	by := e.by(s.keyPlaces())
	var list []string
	for i := range s.columns {
		c := &s.columns[i]
		if c.Type != "STRING" || c.key || c.topic || c.apart || len(c.v.distinct) == 0 && !c.text || c.coding() != "" || c.v.inUnitOrWords() || c.v.words == 0 && (ofAlarm.MatchString(c.Name) || isLabel.MatchString(c.Name)) || s.hasValueOf(c) || s.isRadioChannel(c) {
			continue
		}
		if c.v.local > 0 && c.v.unsure && c.v.words == 0 {
			out = append(out, findingf(`%s.%s is %s, which may be one number or two, and stays a text. If it is one: %s`, s.name, c.Name, clean(c.v.distinct[0], 40), s.answer(c.Name, "decimal", ",")))
		} else if at := slices.IndexFunc(c.v.distinct, beyondRange.MatchString); at >= 0 && c.hasNumber() {
			out = append(out, findingf("%s.%s has texts such as %s, which means and limits do not see. For an alert, write a rule with LIKE '%.1[3]s%%'", s.name, c.Name, clean(c.v.distinct[at], 40)))
		} else if text := s.withNumbers(e, i, by); text != "" {
			list = append(list, fmt.Sprintf("%s ('%s')", c.Name, clean(text, 40)))
		} else if at := slices.IndexFunc(c.v.distinct, numberAndLetters.MatchString); at >= 0 && quantityWord.MatchString(lastPart(c.Name)) && !c.hasNumber() { // although it has not changed
			list = append(list, fmt.Sprintf("%s ('%s')", c.Name, clean(c.v.distinct[at], 40)))
		}
	}
	if len(list) == 0 {
		return out
	}
	note := findingf("%s: numbers stay within the text of %s. If they are measurements, let the sender write JSON, or take them out: %s", s.name, clean(strings.Join(list, ", "), 240), s.answer("NAME", "from", "part("+firstListed(list)+", 'T={} *')"))
	if s.main() == nil {
		note.Message += ". A time or the name of a device in that text is not used either"
	}
	return append(out, note)
}

// withZeros names short numbers that stay texts because zeros stand before them.
func (s *stream) withZeros(_ *evidence) []Finding {
	var list []string
	for _, c := range s.columns {
		if c.Type == "STRING" && c.v.padded() && c.v.hi > 0 && len(c.v.first()) < 6 && !c.key && !c.topic && !c.apart && !c.describes() && !namesIt(c.Name, c.v) && c.called() != device && c.coding() == "" {
			list = append(list, fmt.Sprintf("%s (%s)", c.Name, c.v.first()))
		}
	}
	if len(list) == 0 {
		return nil
	}
	return oneFinding("%s: %s have zeros in front, and stay texts. If they are measurements: %s", s.name, clean(strings.Join(list, ", "), maxNamed), s.answer(firstListed(list), "type", "DOUBLE"))
}

// hasParts reports JSON that is kept as text, and whose members have columns, too.
func (s *stream) hasParts(c *col) bool {
	path := strings.TrimSuffix(strings.TrimPrefix(c.From, "json("), ")")
	return slices.ContainsFunc(s.columns, func(o col) bool { return strings.HasPrefix(o.From, path+".") })
}

// hasValueOf reports a raw text beside which the device sends its number.
func (s *stream) hasValueOf(c *col) bool {
	return slices.ContainsFunc(s.columns, func(o col) bool { return o.Name+"_raw" == c.Name })
}

// withNumbers returns a text of a column that holds measurements, "" = none does.
func (s *stream) withNumbers(e *evidence, i int, by []int) string {
	c := &s.columns[i]
	coded := rawWord.MatchString(c.Name) || oneValue.MatchString(c.Name) || c.From == "$"
	for _, text := range e.texts[i] {
		if c.text && len(e.texts[i]) > 2 && memberNumber.MatchString(text) && !s.hasParts(c) || c.text && c.hasNumber() && strings.HasPrefix(text, "[") && digitsOf(text) != "" || pairBehind.MatchString(text) && s.tables[0].form.format == "pairs" || severalDecimals.MatchString(text) && (len(e.texts[i]) > 2 || c.From == "$" && len(text) > 40) && (coded || !technical.MatchString(c.Name)) || c.From == "$" && !c.v.again && !ofMaking.MatchString(c.Name) && hasNumber(text) {
			return text
		}
	}
	if text := c.v.first(); c.From == "$" && len(s.measures()) == 0 && strings.Count(digitsOf(text), " ") > 4 && len(strings.Fields(text)) > 2 && !wholeTime.MatchString(text) && (!withinText.MatchString(text) || strings.Contains(text, "\n")) { // a report
		return text
	}
	if at := slices.IndexFunc(c.v.distinct, func(text string) bool {
		return duration.MatchString(text) || quantityWord.MatchString(lastPart(c.Name)) && hasNumber(text)
	}); at >= 0 && len(c.v.distinct) > 1 && !noReading.MatchString(c.Name) {
		return c.v.distinct[at]
	}
	if at := slices.IndexFunc(e.texts[i], hexadecimal.MatchString); at >= 0 && hasMeasurement(c.Name) && !c.v.mixed() && c.v.quoted > 0 && !rawWord.MatchString(c.Name) && !idWord.MatchString(c.Name) {
		return e.texts[i][at]
	}
	if namesIt(c.Name, c.v) || c.passed && !onlyNumbers.MatchString(c.v.first()) || technical.MatchString(c.Name) && !coded && (c.v.words > 0 || c.v.names) {
		return ""
	}
	last, changes := map[int]string{}, 0
	for row, device := range by {
		text := e.texts[i][e.codes[i][row]]
		plain := number.MatchString(strings.Trim(text, `"`)) && (c.hasNumber() || coded && s.decoded())
		bytes := !strings.ContainsAny(text, " .,:;|") && len(text) > 7 && !oneNumber.MatchString(text) // undecoded, unless the readings have measurements beside them
		if digitsOf(text) == "" || plain || wholeTime.MatchString(text) || meterTime.MatchString(text) || fullTime.MatchString(text) && len(text) < 36 || len(patternsOf(text)) > 0 && dated.MatchString(text) && (strings.Contains(text, ":") || !strings.Contains(text, " ")) || bytes && s.main() != nil && (!coded || s.decoded()) {
			continue
		}
		if before, ok := last[device]; ok && digitsOf(before) != digitsOf(text) {
			if changes++; changes > 1 {
				return text
			}
		}
		last[device] = text
	}
	return ""
}

// hasNumber reports a STRING column that holds numbers beside other values. The newest values have them as numbers, too.
func (c *col) hasNumber() bool {
	return c.Type == "STRING" && !c.topic && (c.v.mixed() && c.v.others() || c.text && c.v.numbers+c.v.quoted > 0)
}

// namesIt reports a text that is called as names are, and is no line of several values.
func namesIt(name string, v *values) bool {
	return (noReading.MatchString(name) || idWord.MatchString(name)) && !v.sentences()
}

// sentences reports texts with a fraction among several words or numbers, which hardly come again.
func (s *values) sentences() bool {
	return len(s.distinct)*2 > min(s.n, maxDistinct) && len(s.distinct) > 3 && slices.ContainsFunc(pieces(s.distinct[0]), func(p piece) bool { return p.number && strings.Contains(p.text, ".") }) && strings.ContainsAny(s.distinct[0], " ;|\n")
}

// hasNumber reports a number among the words of a text.
func hasNumber(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\n;|/()[]<>=#", r) })
	return len(words) > 1 && !dated.MatchString(text) && slices.ContainsFunc(words, func(w string) bool { return oneNumber.MatchString(strings.TrimRight(w, ",.:")) })
}

func digitsOf(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), " ")
}

// mixed names texts that hold numbers in different units, or with and without one.
func (s *stream) mixed(_ *evidence) (out []Finding) {
	for _, c := range s.columns {
		if c.Type != "STRING" || c.key || c.topic || c.text || c.apart || c.v.words == 0 || c.v.unit == "" {
			continue
		}
		other, n := "", 0
		for _, v := range c.v.distinct {
			if _, unit, _, ok := measured(v); ok && unit != "" {
				if n++; unit != c.v.unit {
					other = v
				}
			}
		}
		if other != "" && n*2 > len(c.v.distinct) {
			out = append(out, findingf("%s.%s has different units (%s, %s), so it stays a text", s.name, c.Name, clean(c.v.distinct[0], 24), clean(other, 24)))
		}
	}
	return out
}

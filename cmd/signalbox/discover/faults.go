package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/engine/sql"
)

// While discover listens, most probes are well. What they say when they are not is known before it is seen.

// coldest is below what no thermometer of a shop or a plant goes. A cut probe says -127, -99.9, -999 or -3276.8. Most that say a
// large number instead fire the alert for too high a one.
const coldest = -99

// cutProbe is what the most usual one says then.
const cutProbe = -127

var (
	// qualityName are members that say whether the value beside them is one, as OPC does.
	qualityName = lazy(`(?i)^(q|quality|valid|is_?valid|success|err|error|status_?code)$`)
	errorName   = lazy(`(^|_)err(or)?$`)
	// ofValidity are members that say so of the one that they are called after, or of all.
	ofValidity = lazy(`^(?:is_?|data_?|(.+)_)?(valid|available)$`)
	// likeValid are other names of the one for all.
	likeValid = lazy(`^(is_?)?((sensor|probe|data|read)_?(ok|valid)|(gps_)?stale|(gps_|has_)?fix|gps_(ok|valid|status))$`)
	// ofVisitor are things that people show at a door, and that are valid or not.
	ofVisitor = lazy(`card|badge|ticket|rfid|(^|_)(uid|pin)$`)
	// graded are things whose quality is what is measured: a bad one is a reading, too.
	graded = lazy(`(?i)air|aqi|iaq|radon|co2|voc|pm_?\d|water|signal|quality/`)
)

// guard gives measurements and positions the conditions under which they count.
func (s *stream) guard() {
	at := s.positions()
	counting := slices.Concat(s.measures(), at)
	for i := range s.columns {
		c := &s.columns[i]
		if !slices.Contains(counting, c) && c.strays == nil {
			if c.own && c.Type == "BOOLEAN" { // a switch that could not be read is no "off"
				c.when = s.quality(c)
			}
			continue
		}
		if c.allCount() { // unless its message says that it is bad
			c.when = s.quality(c)
			continue
		}
		when := []string{s.quality(c), c.withoutStrays()}
		if other := cmp.Or(s.otherCoordinate(c), s.otherOfClimate(c)); other != nil && (c.From == "$" || c.When != nil) && position.MatchString(c.Name) { // which comes apart from the other
			when = append(when, sql.QuoteName(c.Name)+" <> 0")
		} else if other != nil { // a receiver without a fix, a sensor that does not answer
			when = append(when, fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name), sql.QuoteName(other.Name)))
		}
		if altitude.MatchString(c.Name) && len(at) == 2 && len(s.tables) == 1 && c.Type == "DOUBLE" && c.When == nil { // without a fix it is 0, too
			when = append(when, fmt.Sprintf("(%s <> 0 OR coalesce(%s <> 0, true))", sql.QuoteName(c.Name), sql.QuoteName(at[0].Name)))
		}
		if s.isTemperature(c) && !c.v.whole && c.v.hi < 150 && s.isLoRa() { // 0x7FFF in hundredths
			when = append(when, sql.QuoteName(c.Name)+" NOT IN (327.6, 327.67)")
		}
		if s.isTemperature(c) && (c.v.lo > coldest+9 && (c.scaled || c.unit != "") || !c.v.whole && (c.v.lo > coldest+9 || c.v.lo < -273)) {
			when = append(when, fmt.Sprintf("%s > %d", sql.QuoteName(c.Name), coldest))
		} else if absent := c.v.lo > c.v.hi && c.strays != nil && degrees.MatchString(s.what(c)); (absent || s.isTemperature(c)) && (c.v.lo > -60 || !c.v.inSteps()) && c.v.wrong != cutProbe { // whole numbers may be tenths
			when = append(when, fmt.Sprintf("%s NOT IN (%d)", sql.QuoteName(c.Name), cutProbe))
		} else if s.mayBeProbe(c) {
			when = append(when, fmt.Sprintf("%s NOT IN (%d, -999, -3276.8)", sql.QuoteName(c.Name), cutProbe))
		}
		c.when = strings.Join(slices.DeleteFunc(when, func(w string) bool { return w == "" }), " AND ")
	}
}

// otherOfClimate is the humidity beside the one temperature of a message, or the other way round; nil = there is none. Both are 0 only
// when their sensor fails.
func (s *stream) otherOfClimate(c *col) *col {
	var pair []*col
	for _, m := range s.measures() {
		if m.Type == "DOUBLE" && s.isClimate(m) {
			pair = append(pair, m)
		}
	}
	at := slices.Index(pair, c)
	if len(pair) != 2 || at < 0 || s.isTemperature(pair[0]) == s.isTemperature(pair[1]) || len(s.tables) > 1 || pair[0].v.n != pair[1].v.n {
		return nil
	}
	return pair[1-at]
}

// positions are latitudes and longitudes that come in pairs.
func (s *stream) positions() (out []*col) {
	for i := range s.columns {
		if s.otherCoordinate(&s.columns[i]) != nil {
			out = append(out, &s.columns[i])
		}
	}
	return out
}

// otherCoordinate is the longitude of a latitude, or the other way round; nil = there is none.
func (s *stream) otherCoordinate(c *col) *col {
	of, latitude, ok := c.coordinate()
	for i := 0; ok && i < len(s.columns); i++ {
		if same, is, ok := s.columns[i].coordinate(); ok && same == of && is != latitude {
			return &s.columns[i]
		}
	}
	return nil
}

// coordinate says of what a column is the latitude or the longitude.
func (c *col) coordinate() (of string, latitude, ok bool) {
	if c.Type != "DOUBLE" || c.key || !position.MatchString(c.Name) {
		return "", false, false
	}
	word := position.FindStringSubmatch(c.Name)[0]
	return strings.TrimSuffix(c.Name, word), strings.Contains(word, "lat"), true
}

func (s *stream) isTemperature(c *col) bool {
	return c.Type == "DOUBLE" && c.v.lo <= c.v.hi && (slices.Contains([]string{"°C", "°F", "℃", "℉"}, c.unit) || slices.Contains([]string{"", "C", "F", "°"}, c.unit) && degrees.MatchString(s.what(c)))
}

// mayBeProbe reports numbers that could be temperatures, and whose name says nothing else: T1, evaporator, value.
func (s *stream) mayBeProbe(c *col) bool {
	fits := c.Type == "DOUBLE" && !c.v.whole && c.v.lo <= c.v.hi && c.v.lo > -60 && c.v.hi <= 125 && c.v.size() > 1 && c.v.wrong == 0
	other := slices.ContainsFunc(strings.Split(s.what(c), "_"), func(word string) bool {
		return len(word) > 1 && !degrees.MatchString(word) && (saysWhat(word) || quantityWord.MatchString(word) || propertyWords[word] && !oneValue.MatchString(word) || endsInUnit.MatchString(word))
	})
	return fits && !other && (c.unit == "" || c.unit == "C") && !ofEveryDevice.MatchString(c.Name) && !position.MatchString(c.Name) && !noLimit.MatchString(c.Name) && !c.isSetting() && len(s.measures()) <= fewMeans
}

func (s *stream) isClimate(c *col) bool { return s.isTemperature(c) || wetness.MatchString(c.Name) }

// quality is the condition that what a message says about a value is not bad, "" = it says nothing.
func (s *stream) quality(value *col) string {
	if value.When != nil {
		return value.judged
	}
	for i := range s.columns {
		c := &s.columns[i]
		has := func(text string) bool {
			return slices.ContainsFunc(c.v.distinct, func(v string) bool { return strings.EqualFold(v, text) })
		}
		switch name := sql.QuoteName(c.Name); {
		case c.key || c == value || !s.judges(c, value):
		case strings.HasSuffix(c.Name, "code"): // of OPC UA, where the highest bit says bad
			if c.Type == "STRING" && (has("0") || has("good")) {
				return fmt.Sprintf("coalesce(try_cast(%s AS BIGINT) < 2147483648, %[1]s NOT ILIKE 'bad%%', true)", name)
			}
		case errorName.MatchString(c.Name):
			if c.Type == "DOUBLE" && has("0") && c.v.whole && len(c.v.distinct) < 3 && !slices.ContainsFunc(s.columns, func(o col) bool { return setPoint.MatchString(o.Name) }) || c.Type == "BOOLEAN" && has("false") {
				return "coalesce(" + name + " = " + map[string]string{"DOUBLE": "0", "BOOLEAN": "false"}[c.Type] + ", true)"
			}
		case lastPart(c.Name) == "stale":
			if c.Type == "BOOLEAN" {
				return "coalesce(NOT " + name + ", true)"
			}
		case lastPart(c.Name) == "fix" && c.Type == "STRING":
			return "coalesce(" + name + " NOT RLIKE '(?i)^no([^r]|$)|invalid', true)"
		case c.Name == "gps_status":
			if has("A") { // as NMEA says it
				return "coalesce(" + name + " <> 'V', true)"
			}
		case c.Type == "BOOLEAN" && (has("true") || !qualityName.MatchString(c.Name)):
			return "coalesce(" + name + ", true)"
		case c.Type == "DOUBLE" && c.v.lo >= 0 && c.v.hi == 1 && c.v.whole && !strings.HasPrefix(lastPart(c.Name), "q"):
			return "coalesce(" + name + " <> 0, true)"
		case c.Type == "STRING" && has("good") && !graded.MatchString(s.tables[0].samples[0].Topic+" "+value.From):
			return "coalesce(" + name + " NOT ILIKE 'bad%', true)"
		case c.Type == "DOUBLE" && has("192"):
			return "coalesce(" + name + " >= 64, true)"
		}
	}
	return cmp.Or(s.inLoop(value), s.ownSensor(value))
}

// noteDistrusted names the values that some row does not take now, because of what stands beside them. That may mean something else.
func noteDistrusted(in *checkInput) (out []Finding, err error) {
	s := in.stream
	under := map[string][]col{}
	for _, c := range slices.Concat(s.measures(), s.positions()) {
		if condition := s.quality(c); condition != "" && c.When == nil {
			under[condition] = append(under[condition], *c)
		}
	}
	for _, condition := range slices.Sorted(maps.Keys(under)) {
		rows, err := in.engine.Query(fmt.Sprintf("SELECT 1 FROM %s WHERE NOT %s", sql.QuoteName(s.name+nowTable), condition))
		if err != nil {
			return out, err
		}
		if rows.Len > 0 {
			out = append(out, findingf("%s: the tables leave out the last %s of %s, which its message seems to call invalid. If that is wrong, take this condition out of the tables and rules of this stream: %s",
				s.name, columnList(under[condition]), count(rows.Len, "row"), condition))
		}
	}
	return out, nil
}

const brokenWords = `(?i)^(cut.?off|(open|short).?circuit|circuit|broken|disconnected)$`

var brokenWord, probeState, satellites = lazy(brokenWords), lazy(`^(sensor|probe)(_(status|state))?$`), lazy(`(^|_)(sats?|satellites)$`)

var brokenWire = lazy(`^(open_?circuit|(wire|sensor|probe)_?(break|broken)|(sensor|probe|tc)_(open|disconnected))$`)

// ownSensor is the condition that a probe is not called broken, or that a receiver sees satellites. A word and a count must have said so already.
func (s *stream) ownSensor(value *col) string {
	for _, c := range s.columns {
		switch {
		case c.key, len(s.tables) != 1:
		case c.Type == "STRING" && probeState.MatchString(c.Name) && slices.ContainsFunc(c.v.distinct, brokenWord.MatchString) && value == s.main():
			return fmt.Sprintf("coalesce(%s NOT RLIKE '%s', true)", sql.QuoteName(c.Name), brokenWords)
		case c.Type == "BOOLEAN" && brokenWire.MatchString(c.Name) && value == s.main():
			return "coalesce(NOT " + sql.QuoteName(c.Name) + ", true)"
		case c.Type == "DOUBLE" && c.v.lo == 0 && c.v.hi > 3 && satellites.MatchString(c.Name) && (position.MatchString(value.Name) || altitude.MatchString(value.Name)):
			return "coalesce(" + sql.QuoteName(c.Name) + " > 0, true)"
		}
	}
	return ""
}

var (
	loopCurrent = lazy(`^((loop|raw|input|ai\d?|signal|current)_)*m_?a$|^loop_current$`)
	ofLoop      = lazy(`level|depth|pressure|flow`)
)

// inLoop is the condition that the wire of a sensor for 4 to 20 mA is whole (NAMUR NE 43), for the one value that is made of its current.
func (s *stream) inLoop(value *col) string {
	if len(s.tables) != 1 || !ofLoop.MatchString(value.Name) {
		return ""
	}
	at := slices.IndexFunc(s.columns, func(c col) bool {
		return c.Type == "DOUBLE" && c.v.hi >= 4 && c.v.hi < 21 && loopCurrent.MatchString(c.Name)
	})
	other := func(c *col) bool { return !ofLoop.MatchString(c.Name) || ofEveryDevice.MatchString(c.Name) }
	if at < 0 || !slices.Equal(slices.DeleteFunc(s.measures(), other), []*col{value}) {
		return ""
	}
	return "coalesce(" + sql.QuoteName(s.columns[at].Name) + " > 3.6, true)"
}

// judges reports a member that says whether a value is one: it is called after it, or stands beside it or around it.
func (s *stream) judges(flag, value *col) bool {
	at := strings.LastIndexByte(flag.From, '.') + 1
	member := flag.From[at:]
	own, within := strings.CutPrefix(value.From, flag.From[:at])
	if name := snake(member); likeValid.MatchString(name) {
		if member = "valid"; (strings.Contains(name, "gps") || strings.Contains(name, "fix")) && !position.MatchString(value.Name) {
			return false
		}
		if main := s.main(); (strings.Contains(name, "sensor") || strings.Contains(name, "probe")) && main != nil && s.isClimate(main) && !s.isClimate(value) { // a current has another sensor
			return false
		}
	}
	switch of := ofValidity.FindStringSubmatch(snake(member)); {
	case at == 0 || !within:
		return false
	case of != nil && of[1] != "":
		return of[1] == snake(own) && (of[2] == "valid" || s.isClimate(value))
	case oneValue.MatchString(own): // of one topic, if several fill the stream
		return qualityName.MatchString(member) && (flag.Name == snake(member) || slices.ContainsFunc(s.tables, func(t *table) bool { return t.hasColumn(flag.Name) && t.hasColumn(value.Name) }))
	case strings.EqualFold(member, "quality") && flag.v.hi == 192 && len(flag.v.distinct) < 3 && len(s.tables) == 1: // of OPC. In words it may be that of a product
		return value.isMeasured()
	case of == nil || of[2] != "valid" || len(s.tables) > 1 || slices.ContainsFunc(s.columns, func(c col) bool { return ofVisitor.MatchString(c.Name) }):
		return false
	}
	if slices.ContainsFunc(s.columns, func(c col) bool { return position.MatchString(c.Name) }) { // of the fix: the battery is measured without one
		return position.MatchString(value.Name)
	}
	return (saysWhat(value.Name) || sluggish.MatchString(value.Name)) && !ofEveryDevice.MatchString(value.Name) && !noLimit.MatchString(value.Name)
}

func (t *table) hasColumn(name string) bool {
	return slices.ContainsFunc(t.columns, func(c col) bool { return c.Name == name })
}

// hasBound reports a column that counts only above coldest.
func (c *col) hasBound() bool { return strings.HasSuffix(c.when, fmt.Sprint(" > ", coldest)) }

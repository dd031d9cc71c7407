package discover

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// Nothing in a message shows that 239 means 2.39 bar. So each whole number is named, unless its name says that it is whole by nature.

// These look at the last word of a name, without its number: battery_current is a current.
var (
	// counts are what is counted, numbered or chosen, and what a device says about its own program.
	counts = lazy(`^(\w*(count|counter|cnt|status|state|mode|type|code|version|error|fail|flag|heap|mem|memory|byte|packet|time|index|addr|address|second|minute|hour)|day|\w*(event|seq|serial)no|n[or]|num|number|seq\w*|(\w|msg)?id|idx|err|crc|utc|epoch|ms|sec|year|\w*ram|` +
		`(tcp|udp)?port|channel|band|size|length|width|height|interval|duration|in|out|[rt]x|enter|exit|entries|people|person|passenger|occupancy|capacity|availab\w+|occupied|free|connected|message|pulse|cycle|start|n?sat|satellite|earfcn|pcid|rev|revision|cmd|reason|method|q|quality|[lt]ac|mcc|mnc|linkquality|sq|csq|dr|sf)s?$`)
	// inWholeUnits are measurements that nearly all devices send as they are, and units.
	inWholeUnits = lazy(`^(w?e?co|t?voc|lux|illuminance|luminosity|brightness|light|rpm|pm|i?aqi?|signal|\w?rssi|rsr[pq]|snr|batt?|battery|pct|percent|percentage|pp[mb]|k?wh?|lqi|[cm]m|ml|g|dbm?|[hk]pa|mbar|km|feet|m[va]|s|deg|gal)$`)
	// ofProgram are numbers that a program says about itself or its radio, wherever that stands in their names.
	ofProgram = lazy(`uptime|heap|memory|packets|berry|sleep|load_avg|bandwidth|spreading|data_rate|f_?port|wifi|page`)
)

// maxNamed is how many letters a list of columns has in a remark.
const maxNamed = 600

// inPartsNotes names numbers that were divided without an answer, and those that are too large for what they measure.
func (s *stream) inPartsNotes(e *evidence) (out []Finding) {
	var taken, large []string
	var fix fmt.Stringer
	for _, c := range slices.Concat(s.columns, s.rowsAsColumns(e)) {
		switch {
		case c.guessed:
			taken = append(taken, fmt.Sprintf("%s %s for %s", c.Name, short(c.undivided(c.v.farthest())), short(c.v.farthest())))
		case s.inParts(&c):
			large = append(large, c.withValue())
			if c.Value == "" { // not a single row
				fix = cmp.Or(fix, s.answer(c.Name, "divide", "10"))
			}
		}
	}
	if len(taken) > 0 {
		out = append(out, findingf("%s: not sure, some numbers were divided: %s. If the device shows other values: %s", s.name, clean(strings.Join(taken, ", "), maxNamed), s.answer(firstListed(taken), "divide", "1")))
	}
	if len(large) > 0 {
		out = append(out, findingf("%s: %s may count tenths, hundredths or thousandths. Compare with the display of the device. For tenths: %s", s.name, clean(strings.Join(large, ", "), maxNamed), cmp.Or[fmt.Stringer](fix, advice("divide in SQL"))))
	}
	return out
}

func (c *col) withValue() string {
	if c.Value != "" { // of rowsAsColumns
		return fmt.Sprintf("the row %s (%s)", clean(c.Value, 60), short(c.v.farthest()))
	}
	return fmt.Sprintf("%s (%s)", c.Name, short(c.v.farthest()))
}

// asSent lists the other whole numbers of a stream. Where some count parts, nothing is whole for sure.
func (s *stream) asSent(e *evidence) (list []observation) {
	unsure := slices.ContainsFunc(s.columns, func(c col) bool { return c.guessed && !position.MatchString(c.Name) || s.inParts(&c) })
	for _, c := range slices.Concat(s.columns, s.rowsAsColumns(e)) {
		last := lastPart(strings.TrimRight(c.Name, "0123456789_"))
		usual := s.inMillivolts(&c) && c.v.lo > 2400 || inWholeUnits.MatchString(last) && !slices.Contains([]string{"mv", "ma", "mm", "cm", "ml", "g", "s"}, strings.TrimRight(c.Name, "0123456789_")) && !(ofThing.MatchString(last) && (hasMeasurement(s.what(&c)) || c.v.size() > 100))
		cell := strings.HasPrefix(last, "bat") && c.v.lo >= 20 && c.v.hi <= 42 // percents, or tenths of a volt
		if s.measuresWhole(&c) && !s.inParts(&c) && (unsure || !usual || cell) {
			o := observation{text: c.withValue()}
			if c.Value == "" { // a single row can be divided only in SQL
				o.fix = s.answer(c.Name, "divide", "10")
			}
			list = append(list, o)
		}
	}
	return list
}

// measuresWhole reports a whole number that is no count, no time, and not known to be in its unit.
func (s *stream) measuresWhole(c *col) bool {
	name, last := s.what(c), lastPart(strings.TrimRight(c.Name, "0123456789_"))
	percent := c.v.size() <= 100 && slices.ContainsFunc(percents, func(m span) bool { return m.name.MatchString(name) })
	lasts := last == "time" && last != c.Name && c.v.size() < 1e4 && len(c.v.distinct) > 1                                                               // how long something takes
	only := stateName.MatchString(c.Name) && c.v.size() >= 10 && (c.From == "$" && c.Name == "state" || len(s.measures()) == 1 && len(c.v.distinct) > 2) // any value may be called so
	only = only || c.From == "$" && len(s.tables) == 1 && s.tables[0].levels[len(s.tables[0].levels)-1].variable && ways.MatchString(last)               // of the topics
	only = only || stateName.MatchString(c.Name) && c.v.hi > math.MaxUint16                                                                              // several values in its bits
	known := counts.MatchString(last) && !lasts && !hasMeasurement(name) && !only || ofProgram.MatchString(name) || firstWord(name) == "num" || c.isCarrier() || percent || s.hasUnit(c) || c.key || c.scaled || c.apart || s.isStop(c) || s.isPassage(c) || c.unit != ""
	number := c.Type == "DOUBLE" || c.Type == "BIGINT" && c.From == "" && !countWord.MatchString(c.Name) // 241i of line protocol
	return number && (c.v.whole || s.passesRegisters(c)) && c.v.lo <= c.v.hi && c.v.size() > 1 && !c.topic && !known && (lasts || len(c.Name) < 3 && c.v.size() < 1e6 || !timeNames.MatchString(c.Name)) && !scaleName.MatchString(c.Name) && !c.v.areTimes()
}

// passesRegisters reports a number that moves as 215.0, 216.0 and 218.0 do, while no other of its stream has a fraction either.
func (s *stream) passesRegisters(c *col) bool {
	return c.v.pointed && len(c.v.distinct) > 2 && !slices.ContainsFunc(s.measures(), func(o *col) bool { return o.v.lo <= o.v.hi && !o.v.inSteps() })
}

// hasUnit reports a column beside which the message says a unit.
func (s *stream) hasUnit(c *col) bool {
	return slices.ContainsFunc(s.columns, func(o col) bool {
		return o.v.areUnits() && unitName.MatchString(o.Name) && (strings.HasPrefix(o.Name, c.Name+"_") || oneValue.MatchString(c.Name))
	})
}

// rowsAsColumns are the numbers of rows whose keys say what their one number measures, each under its name. Some may be whole while others are not.
func (s *stream) rowsAsColumns(e *evidence) (out []col) {
	value := slices.IndexFunc(s.columns, func(c col) bool {
		return c.When == nil && (c.Type == "DOUBLE" || c.hasNumber()) && (oneValue.MatchString(lastPart(c.From)) || oneValue.MatchString(c.Name) || c.From == "$" || c.From == "@")
	})
	keys := slices.DeleteFunc(s.keyPlaces(), func(k int) bool { return len(e.texts[k]) < 3 })
	if value < 0 || len(keys) == 0 || saysWhat(s.columns[value].Name) || s.columns[value].scaled {
		return nil
	}
	key := keys[len(keys)-1]
	if at := slices.IndexFunc(keys, func(k int) bool { return slices.ContainsFunc(e.texts[k], saysWhat) }); at >= 0 {
		key = keys[at]
	} else if s.columns[value].v.whole && s.columns[value].Type == "DOUBLE" { // the column says it for all
		return nil
	}
	seen := make([]values, len(e.texts[key]))
	for row, name := range e.codes[key] {
		if f, ok := decode.Number(e.texts[value][e.codes[value][row]]); ok {
			seen[name].add(decode.Value{Kind: decode.Word, Text: short(f)}, time.Time{})
		}
	}
	for name, text := range e.texts[key][:min(len(seen), maxColumns)] {
		if c := (col{Column: decode.Column{Name: snake(text), Value: text, Type: "DOUBLE"}, v: &seen[name]}); name > 0 && c.v.n > 0 && (!s.hasUnit(&s.columns[value]) || s.inParts(&c)) {
			out = append(out, c)
		}
	}
	return out
}

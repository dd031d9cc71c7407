package discover

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"signalbox/engine/ddl"
	"signalbox/engine/sql"
)

var (
	plural   = lazy(`^[A-Za-z]{3,}[^su]s$`)
	kindName = lazy(`(?i)^(device|node|gateway|room|vehicle|bus|machine|station|meter|line|customer|tenant|application|sensor|tank|pump|inverter|charger|car|truck|ship|freezer|fridge|unit)$`)
	areaName = lazy(`(?i)^(zone|route|floor|building|area|hall|site)$`)
	vague    = lazy(`(?i)^(state|status|data|up|event|events|json|values?|telemetry|messages?|readings?|v\d+|raw|out|in|update|info|log|report|measurements?|daten|werte|messwerte|datos|dati|dados|donnees|reported|current|live|all|create|post|publish|pub|push|send|get|submit|upload|property)$`)
	letters  = lazy(`^\pL{3,}$`)
	digits   = lazy(`^\d{1,3}$`)
)

// code are names such as R01, 40004 and 1.3.6.1.4: of registers and points more often than of devices.
var code = lazy(`^(\pL{1,3}[-_]?\d{1,6}|[34]\d{4}|\d+(\.\d+){3,})$`)

// areCodes reports codes that have no common beginning.
func areCodes(names []string) bool {
	return len(names) > 1 && !slices.ContainsFunc(names, func(n string) bool { return !code.MatchString(n) }) && (strings.Contains(names[0], ".") || commonStart(names) == "")
}

// nameLevels names the variable levels of a topic. plain says that its messages have one value each.
func nameLevels(levels []level, plain bool) {
	var taken []string
	last := -1
	number := func(n string) bool { return digits.MatchString(n) }
	for i, l := range levels {
		if l.variable && !l.rest && (last < 0 || !slices.ContainsFunc(l.names, number)) {
			last = i
		}
		if slices.Contains(taken, l.name) && l.name != anyLevel { // a shorter topic gave it to the level before
			levels[slices.IndexFunc(levels, func(o level) bool { return o.name == l.name })].name = ""
		} else if l.name != "" {
			taken = append(taken, l.name)
		}
	}
	for i := range levels {
		l := &levels[i]
		if !l.variable || l.name != "" {
			continue
		}
		if !slices.ContainsFunc(l.names, func(n string) bool { return !dateOnly.MatchString(n) || !strings.ContainsAny(n, "-.") }) { // a day is no device
			l.name = anyLevel
			continue
		}
		if !slices.ContainsFunc(l.names, func(n string) bool { return !strings.HasPrefix(n, "?") }) { // nor is a query: ?msgid=318
			l.name = anyLevel
			continue
		}
		before := ""
		if i > 0 && !levels[i-1].variable {
			before = levels[i-1].text
		}
		name := "device"
		stem := strings.TrimRight(commonStart(l.names), "-_ ")
		switch {
		case letters.MatchString(stem) && len(stem) < len(l.names[0]) && (len(l.names[0]) < 8 || strings.Trim(stem, "abcdefABCDEF") != "") && !token.MatchString(l.names[0]): // freezer1, freezer2, and no address
			name = snake(stem)
		case (doorName.MatchString(before) || machineWord.MatchString(before)) && !plain && !slices.ContainsFunc(l.names, func(n string) bool { return !number(n) }):
			name = snake(before)
		case len(taken) > 0 && !slices.ContainsFunc(l.names, func(n string) bool { return !number(n) }) && !kindName.MatchString(before):
			name = "channel"
		case plural.MatchString(before) && before != "gps" && !oneValue.MatchString(singular(before)):
			name = snake(singular(before))
		case (kindName.MatchString(before) || areaName.MatchString(before)) && slices.ContainsFunc(l.names, isID):
			name = snake(before)
		case i > 0 && levels[i-1].said && !plain && letters.MatchString(before) && !slices.ContainsFunc(l.names, func(n string) bool { return !number(n) }): // oven 1 is not room 1
			name = snake(before) + map[bool]string{true: "_device"}[isWord(before)]
		case i < last:
			name = "site"
		case plain && i == len(levels)-1 && areCodes(l.names):
			name = "name"
		}
		if name == "device" && slices.Contains(taken, name) {
			name = "channel"
		}
		base := name
		for n := 2; slices.Contains(taken, name); n++ {
			name = fmt.Sprintf("%s%d", base, n)
		}
		l.name, taken = name, append(taken, name)
	}
}

// singular is one of several: a bus of buses.
func singular(name string) string {
	if stem, ok := strings.CutSuffix(name, "ies"); ok && len(stem) > 2 {
		return stem + "y"
	}
	if stem, ok := strings.CutSuffix(name, "es"); ok && (strings.HasSuffix(stem, "us") || strings.HasSuffix(stem, "x") || strings.HasSuffix(stem, "ch") || strings.HasSuffix(stem, "sh") || strings.HasSuffix(stem, "ss")) {
		return stem
	}
	return strings.TrimSuffix(name, "s")
}

// commonStart is what all names begin with, without a number that not all of them end with.
func commonStart(names []string) string {
	start := names[0]
	for _, n := range names {
		for !strings.HasPrefix(n, start) {
			_, size := utf8.DecodeLastRuneInString(start)
			start = start[:len(start)-size]
		}
	}
	return strings.TrimRight(start, "0123456789")
}

// streamName names the stream of a topic by its last fixed level that says something.
func (a *drafter) streamName(levels []level, g *group) string {
	if old := a.oldAt(g.levels); old != nil && old.Stream != "" {
		return a.unique(old.Stream + "_other")
	}
	var parts []string
	for _, l := range levels {
		if !l.variable && l.text != "" {
			parts = append(parts, l.text)
		}
	}
	if d := g.dialect; d != nil { // and by the last level that it does not know
		name, known := d.Name, strings.Split(d.Pattern, "/")
		for i, l := range levels {
			if !l.variable && (i >= len(known) || !slices.Contains(strings.Split(known[i], "|"), l.text)) {
				name = d.Name + "_" + l.text
			}
		}
		return a.unique(snake(strings.ToLower(name)))
	}
	if len(parts) == 0 {
		parts = []string{"devices"}
	}
	from := len(parts) - 1
	for from > 0 && (vague.MatchString(parts[from]) || len(parts[from]) == 1) {
		from--
	}
	if at := quantityAt(parts[:from+1]); at > 0 && qualified(parts[at+1:from+1]) { // energy/day
		from = at
	} else if at < from && from > 0 && (quantityWord.MatchString(parts[from-1]) || ofWhat.MatchString(parts[from-1])) { // level/river
		from--
	}
	if from > 1 && ofWhat.MatchString(parts[from]) && saysWhose(parts[from-1], parts[from]) { // ram/load
		from--
	}
	if len(parts[from]) == 1 {
		parts[from] = "devices"
	}
	for ; from > 0 && slices.Contains(a.streams, snake(strings.Join(parts[from:], "_"))); from-- {
	}
	return a.unique(snake(strings.Join(parts[from:], "_")))
}

// unique makes a name of a stream that no other has, nor its tables.
func (a *streamNames) unique(name string) string {
	if sql.QuoteName(name) != name && name[0] < 128 || ddl.Reserved(name) != "" {
		name += "_readings"
	}
	base := name
	for n := 2; slices.ContainsFunc(a.streams, func(s string) bool {
		return camel(snake(s)) == camel(name) || s == name+nowTable || s+nowTable == name || s+meanTable == name
	}); n++ {
		name = fmt.Sprintf("%s_%d", base, n)
	}
	a.streams = append(a.streams, name)
	return name
}

// generic names say nothing without the name of the object that they are in.
var generic = strings.Fields("value val v unit units uom state status name id type time ts timestamp min max avg mean sum set total count usage percent used free n x y z last raw raw_data quality data desc description")

// columnNames gives each source a short name that no other has.
func columnNames(list []source, taken []string) []string {
	out, length := make([]string, len(list)), make([]int, len(list))
	list = slices.Clone(list)
	paths := map[string]int{} // how many begin with it
	for i := range list {
		for _, name := range list[i].names {
			paths[firstOf(name)]++
		}
	}
	for i := range list {
		list[i].names = onPath(list[i].names, paths)
	}
	withSigns(list)
	for i, s := range list {
		last := len(s.names) - 1
		if length[i] = 1; last > 0 && (needsHolder(s.names[last-1], s.names[last]) || strings.HasSuffix(s.from, "']"+step(s.names[last])) && strings.Contains(s.from, "=='") || (s.from == "$" || ofWhat.MatchString(s.names[last])) && saysWhose(s.names[last-1], s.names[last])) {
			length[i] = 2
		}
		length[i] = max(length[i], s.meaning(list))
	}
	members := map[string]int{} // that measure something, by what holds them
	others := map[string]bool{} // it holds more than a value and what describes that
	for _, s := range list {
		if last := len(s.names) - 1; last > 0 && !besides.MatchString(s.names[last]) {
			holder := strings.Join(s.names[:last], "/")
			if s.v.kind("") == "DOUBLE" {
				members[holder]++
			}
			others[holder] = others[holder] || !oneValue.MatchString(s.names[last]) && !timeNames.MatchString(snake(s.names[last]))
		}
	}
	const maxShortened = 5 // then names that are still the same get all their words
	for try := range 8 {
		used := map[string][]int{}
		for i, s := range list {
			own := s.names[max(0, len(s.names)-length[i]):]
			last, holder := len(own)-1, strings.Join(s.names[:len(s.names)-1], "/")
			if last > 0 && (members[holder] > 2 && oneValue.MatchString(own[last]) || own[last] == "V" || others[holder] && stateWord.MatchString(own[last]) && s.v.kind("") != "DOUBLE") { // t, v, p of a battery
				own = append(slices.Clone(own[:last]), own[last]+"_")
			}
			if s.isReading() && try < maxShortened {
				own = shortened(own)
			}
			out[i] = columnName(own)
			used[out[i]] = append(used[out[i]], i)
		}
		clash := false
		for name, who := range used {
			if len(who) > 1 || list[who[0]].saysLess(name, length[who[0]], used) || slices.Contains(generic, name) && list[who[0]].from == "$" && !oneValue.MatchString(name) || slices.Contains(taken, name) || name == "time" {
				for _, i := range who {
					clash = clash || length[i] < len(list[i].names)
					length[i]++
				}
			}
		}
		if !clash {
			break
		}
	}
	taken = append(slices.Clone(taken), "time")
	for i, base := range out {
		if last := snake(list[i].names[len(list[i].names)-1]); slices.Contains(out[:i], base) && !strings.HasSuffix(base, last) { // raw beside value
			out[i] = base + "_" + last
		}
		for n := 2; slices.Contains(taken, out[i]); n++ {
			out[i] = fmt.Sprintf("%s_%d", base, n)
		}
		taken = append(taken, out[i])
	}
	return out
}

// saysLess reports a name of so many parts that is the end of another one, and has left out what it is of: power beside battery_power.
func (s *source) saysLess(name string, parts int, all map[string][]int) bool {
	at := len(s.names) - parts - 1
	if at < 0 || s.key || s.v.kind("") != "DOUBLE" || vague.MatchString(s.names[at]) || holder.MatchString(s.names[at]) || collection.MatchString(s.names[at]) || saysNothing.MatchString(s.names[at]) {
		return false
	}
	for other := range all {
		if strings.HasSuffix(other, "_"+name) {
			return true
		}
	}
	return false
}

// subject are things of which several values are measured.
var subject = lazy(`(?i)^(battery|water|air|gas|wind|rain|soil|door|window|indoor|outdoor|inside|outside|input|output|grid|mains|pv|solar|ac|dc)$`)

// otherSense are things that hold something else than the measurement of the same name.
var otherSense = lazy(`(?i)^(errors?|faults?|alarms?|warnings?|limits?|thresholds?|targets?|setpoints?|set|desired|offsets?|min|max|old|prev|previous|forecast|delta|total|today|yesterday)$`)

// needsHolder reports a name that says too little without that of what holds it: l1 of voltage, level of battery.
func needsHolder(outer, name string) bool {
	switch own := snake(name); {
	case isUnit(name), holder.MatchString(name) && !isWrapper(outer), len(name) == 1 && !holder.MatchString(outer), slices.Contains(generic, own), oneValue.MatchString(name), strings.Trim(name, "0123456789") == "":
		return true
	case strings.Contains(own, snake(outer)):
		return false
	}
	return subject.MatchString(outer) || otherSense.MatchString(outer) || measures.MatchString(outer) && (!hasMeasurement(name) || snake(name) == "current")
}

// ofWhat are names that may be said of many things.
var ofWhat = lazy(`(?i)^(available|remaining|rate|size|level|load|capacity|active|enabled|position|progress)$`)

// saysWhose reports a level of a topic that says what a measurement is of: coolant/temp.
func saysWhose(outer, name string) bool {
	return (measures.MatchString(name) || ofWhat.MatchString(name)) && letters.MatchString(outer) && !isWord(outer) && !vague.MatchString(outer) && !holder.MatchString(outer) && !collection.MatchString(outer) && !plural.MatchString(outer)
}

// isUnit reports a name that is a unit, and says nothing without the one before it: level/cm.
func isUnit(name string) bool {
	m := quantity.FindStringSubmatch("1 " + name)
	return len(name) > 1 && m != nil && m[2] != "" || unitInWords.MatchString(name)
}

// unitInWords are units as words: position/feet, speed/feetPerSec.
var unitInWords = lazy(`(?i)^(feet|foot|inch(es)?|miles|met(er|re)s|kilomet(er|re)s|celsius|fahrenheit|kelvin|percent|percentage|volts?|amps?|watts?|pounds|kilos?|lit(er|re)s|gallons|seconds|minutes|hours)(_?per_?\w+)?$`)

// onPath takes names apart that are paths themselves: Line 1/Oven/Temperature.
func onPath(names []string, paths map[string]int) []string {
	parts := slices.Clone(names)
	for j := range parts { // Wind (m/s)
		if unit := unitBehind.FindStringSubmatch(parts[j]); unit != nil {
			parts[j] = strings.TrimSuffix(parts[j], unit[0]) + strings.ReplaceAll(unit[0], "/", " ")
		}
		if strings.Count(parts[j], "/") == 1 && paths[firstOf(parts[j])] < 2 { // Thermostat on/off
			parts[j] = strings.Replace(parts[j], "/", " ", 1)
		}
	}
	if parts = strings.FieldsFunc(strings.Join(parts, "/"), func(r rune) bool { return r == '/' }); len(parts) == 0 { // a level or a member without a name
		return []string{"value"}
	}
	return parts
}

// directed are names with a sign: A+, Q- L1.
var directed = lazy(`([\pL\d])(\+|-(?:$|[_ ]))`)

// withSigns writes the signs of names as words, where some have a plus: a minus alone may be a dash.
func withSigns(list []source) {
	if !slices.ContainsFunc(list, func(s source) bool { return strings.Contains(strings.Join(s.names, ""), "+") }) {
		return
	}
	for _, s := range list {
		for i, name := range s.names {
			if m := directed.FindStringSubmatch(name); m != nil {
				s.names[i] = strings.Replace(name, m[0], m[1]+map[byte]string{'+': "_plus_", '-': "_minus_"}[m[2][0]], 1)
			}
		}
	}
}

// firstOf is what a name has before its first slash.
func firstOf(name string) string {
	first, _, _ := strings.Cut(name, "/")
	return first
}

// holder are names of objects that say nothing about the value in them.
var holder = lazy(`(?i)^(msg|message|parsed|decoded|decoded_?payload|payload|object|obj|meas|result|body|d|data|content|item|entry|record|values?)$`)

func columnName(parts []string) string {
	if last := len(parts) - 1; last == 1 && oneValue.MatchString(parts[last]) && holder.MatchString(parts[0]) {
		parts = parts[1:]
	} else if last > 0 && oneValue.MatchString(parts[last]) {
		parts = parts[:last]
	}
	name := snake(strings.Join(parts, "_"))
	if sql.QuoteName(name) != name && name[0] < 128 || name == "window" { // a word of SQL, which would need quotes in each query
		name += "_value"
	}
	return name
}

// units keep their letters together, unless they are those of two words: tankWeight.
var units = strings.NewReplacer("kWh", "Kwh", "kWa", "kWa", "kWe", "kWe", "kWi", "kWi", "kW", "Kw", "mpH", "mpH", "pHe", "pHe", "pHi", "pHi", "pHo", "pHo", "pHu", "pHu", "pH", "Ph")

// snake makes a name that needs no quotes in SQL: oil_temp of "Oil Temp", battery_level of batteryLevel.
func snake(s string) string {
	var b strings.Builder
	runes := []rune(norm.NFD.String(units.Replace(s)))
	for i, r := range runes {
		switch {
		case unicode.Is(unicode.Mn, r):
		case r == 'ß':
			b.WriteString("ss")
		case r == 'ø', r == 'Ø':
			b.WriteByte('o')
		case r == 'æ', r == 'Æ':
			b.WriteString("ae")
		case r == '%':
			b.WriteString("_percent_")
		case r < 128 && (unicode.IsLetter(r) || unicode.IsDigit(r)) || r >= 128 && unicode.IsLetter(r):
			if unicode.IsUpper(r) && i > 0 && unicode.IsLower(runes[i-1]) {
				b.WriteByte('_')
			}
			b.WriteRune(unicode.ToLower(r))
		default:
			b.WriteByte('_')
		}
	}
	name := strings.Join(strings.FieldsFunc(b.String(), func(r rune) bool { return r == '_' }), "_")
	if name == "" {
		return "value"
	}
	if name[0] >= '0' && name[0] <= '9' {
		name = "v" + name
	}
	for len(name) > 60 { // the end says what it is
		if _, rest, ok := strings.Cut(name, "_"); ok {
			name = rest
		} else {
			name = name[:60]
		}
	}
	return strings.ToValidUTF8(name, "")
}

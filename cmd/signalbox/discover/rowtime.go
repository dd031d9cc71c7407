package discover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// The time of a row is its own, or that of what stands around it, perhaps with a distance.

func (a *timeChooser) chooseTime(t *table) {
	var list []candidate
	depth := func(s source) int {
		if s.outer {
			return len(s.names) + outside
		}
		return len(s.names)
	}
	for _, s := range t.sources {
		if !s.text && (len(s.from) > 1 || s.v.words > 0 && dated.MatchString(s.v.distinct[0]) && written.MatchString(s.v.distinct[0]) || timeNames.MatchString(snake(s.names[0])) || timeNames.MatchString(snake(s.called()))) && (!strings.HasPrefix(s.from, "key(") || s.v.areTimes()) && !strings.HasPrefix(s.from, "index(") {
			c := candidate{path: s.from, key: s.called(), v: s.v, depth: depth(s)}
			if t.every != "" && firstTime.MatchString(s.from) { // the start of a series is its time
				c.key = "time"
			}
			list = append(list, c)
		}
	}
	t.all = slices.Clone(t.sources)
	for p, far := t.parent, outside; p != nil; p, far = p.parent, far+outside { // behind their own
		all := p.all
		if all == nil { // its rows say all that it would
			all = p.sources
		}
		for _, s := range all {
			if from := t.reach(s); from != "" && !s.text && from[0] != 'k' && from[0] != 'i' && t.beside(s) {
				list = append(list, candidate{path: from, key: s.called(), v: s.v, depth: depth(s) + far})
			}
		}
	}
	list = slices.DeleteFunc(list, func(c candidate) bool { return lastEvent.MatchString(c.path) })
	var used []string
	if t.senML() {
		t.time, t.note = decode.Time{From: "@.bt", Plus: "@.t"}, "SenML: the base time, and how far from it"
		return
	}
	if t.form.packed == nmea {
		t.timeOfFixes()
		return
	}
	if t.untimed {
		list = nil
	}
	t.withoutKept(list)
	if slices.ContainsFunc(t.sources, func(s source) bool {
		return !inFix.MatchString(s.from) && degrees.MatchString(snake(s.called())) && !notProbe.MatchString(snake(s.called()))
	}) {
		for i := range list {
			list[i].ofFix = inFix.MatchString(list[i].path) && heardAt.MatchString(snake(list[i].key)) // which then is the time of the position
		}
	}
	zone := ""
	if t.parent != nil {
		zone = t.parent.time.Zone
	}
	t.time, used, t.note = a.eventTime(slices.Concat(list, pairs(list)), zone)
	t.timeOfList(list)
	t.timeInTopic()
	a.timesElsewhere(t, list)
	t.time.Will = t.will()
	if t.form.packed == "sparkplug" { // no metric, also where its clock is wrong
		used = append(used, "@.time")
	}
	a.apart(t, used)
	used = append(used, t.offset()...)
	t.sources = slices.DeleteFunc(t.sources, func(s source) bool {
		last := s.names[len(s.names)-1]
		named := timeNames.MatchString(snake(last)) || strings.HasPrefix(s.from, "key(") || digits.MatchString(last) || t.time.Plus != "" || t.form.format == "csv"
		return named && slices.Contains(used, s.from) && len(t.sources) > 1 // a time with another name may be more than that
	})
	t.sources = slices.DeleteFunc(t.sources, func(s source) bool {
		return len(t.sources) > 1 && !s.text && timeNames.MatchString(snake(s.called())) && slices.ContainsFunc(t.all, func(o source) bool {
			return slices.Contains(used, o.from) && o.v != s.v && !heardAt.MatchString(snake(s.from[strings.LastIndexByte(s.from, '.')+1:])) && len(s.v.distinct) > 1 && slices.Equal(s.v.times, o.v.times)
		})
	})
}

// outside is how much deeper a time counts that stands around the rows: their own is better, whatever it is called.
const outside = 100

// beside reports whether what holds the rows has a value of a parent, too: elements of a list need not all have the same.
func (t *table) beside(s source) bool {
	i := slices.Index(t.around, s.owner)
	if i < 0 || s.owner == nil {
		return true
	}
	holds := ""
	if i+1 < len(t.around) {
		holds = t.around[i+1].key
	} else if len(t.suffix) > 0 {
		holds = t.suffix[len(t.suffix)-1]
	}
	return !slices.ContainsFunc(s.owner.objects, func(o part) bool {
		has := func(key string) bool {
			return slices.ContainsFunc(o.Members, func(v decode.Value) bool { return v.Key == key })
		}
		return has(holds) && !has(s.names[len(s.names)-1])
	})
}

// senML gives the fields of SenML their meaning, and reports whether the rows have a base time.
func (t *table) senML() (based bool) {
	if t.form.packed != "senml" || t.rows != "$" {
		return false
	}
	for i := range t.sources {
		switch s := &t.sources[i]; s.from {
		case "@.bn":
			s.names, s.key = []string{"device"}, true
		case "@.n":
			s.names, s.key = []string{"name"}, true
		case "@.u":
			s.names = []string{"unit"}
		case "@.bt":
			based = true
		}
	}
	t.sources = slices.DeleteFunc(t.sources, func(s source) bool { return based && (s.from == "@.bt" || s.from == "@.t") })
	return based
}

var firstTime = lazy(`(?i)(start|begin|first|from)[\w']*\]?$`)

// apart gives rows that were measured one after the other their times. What is known is the time of the last one, unless it is so old that
// it must be that of the first.
func (a *timeChooser) apart(t *table, used []string) {
	at := slices.IndexFunc(t.all, func(s source) bool { return s.from == t.every })
	if at < 0 { // it is one of many values around the list, and says nothing of it
		t.every = ""
		return
	}
	t.time.Every, t.note = "-"+t.every, "the last value has it, the others are before it"
	list := t.around[len(t.around)-1].index[t.suffix[len(t.suffix)-1]]
	_, most := list.lengths()
	size := 1e9
	if strings.HasSuffix(t.every, "ms") {
		t.time.Unit, size = "ms", 1e6
	}
	span := size * t.all[at].v.lo * float64(most-1)
	for _, s := range t.all {
		clock, err := decode.NewClock(t.time)
		if err != nil || !slices.Contains(used, s.from) || len(s.v.times) == 0 || s.v.times[0].near.IsZero() {
			continue
		}
		ns, _, err := clock.Read(s.v.times[0].text, "", s.v.times[0].near)
		old, named, taken, other := float64(s.v.times[0].near.UnixNano()-ns), firstTime.MatchString(s.from), "last", t.every
		switch {
		case err != nil:
			continue
		case old > span-2e9 && (named || old > max(span*0.7, 2e9)): // nothing is measured after it was sent
			t.time.Every, t.note, taken, other = t.every, "the first value has it, the others are after it", "first", "-"+t.every
			if named || old < span*1.3+2e9 {
				continue
			}
		case !named:
			continue
		}
		a.note(TimeField, t.stream, "%s: the time may be that of the first value of %s, or of the last. The %s was taken. For the other one, write every: %q", clean(pattern(t.levels), 50), clean(t.suffix[len(t.suffix)-1], 40), taken, other)
	}
	t.sources = slices.DeleteFunc(t.sources, func(s source) bool { return s.from == t.every })
}

// offsetName are names of how far a row is from the time of its message.
var offsetName = lazy(`^(dt|offset|delta|delta_t|time_?offset|(age|ago))(_?(s|sec|seconds|(ms)))?$`)

// offset adds to the time that stands around rows how far each is from it, and returns the path of that.
func (t *table) offset() []string {
	if t.rows == "" || t.time.From == "received" || t.timed() || t.time.Plus != "" || t.time.Format != "" {
		return nil
	}
	for _, s := range t.sources {
		m := offsetName.FindStringSubmatch(snake(s.called()))
		if m == nil || s.outer || s.v.kind("") != "DOUBLE" || len(s.v.distinct) < 2 || (m[2] == "" || m[3] == "") && slices.ContainsFunc(t.sources, func(o source) bool { return o.key && !o.outer && o.from[0] != 'i' }) {
			continue
		}
		t.time.Plus, t.time.Unit, t.note = s.from, cmp.Or(m[5], "s"), "and how far each row is from it"
		if m[2] != "" {
			t.time.Plus = "-" + s.from
		}
		return []string{s.from}
	}
	return nil
}

// stands names a time that does not go on while the values change: then the newest value is not known.
func (s *stream) stands(e *evidence) []Finding {
	by := e.by(s.keyPlaces())
	if len(s.tables) != 1 || s.tables[0].time.From == "received" || s.tables[0].timed() && s.tables[0].rows != "" {
		return nil
	}
	for _, i := range e.telling {
		c := &s.columns[i]
		if c.Type != "DOUBLE" || c.From == s.tables[0].time.From || c != s.main() && (c.describes() || noLimit.MatchString(c.Name) || !saysWhat(c.Name)) {
			continue
		}
		last, pairs, still := map[int]int{}, 0, 0
		for row, device := range by {
			if before, ok := last[device]; ok && e.codes[i][row] > 0 && e.codes[i][before] > 0 && e.message(row) != e.message(before) {
				if pairs++; e.codes[i][row] != e.codes[i][before] && !e.times[row].After(e.times[before]) {
					still++
				}
			}
			last[device] = row
		}
		if still > 1 && still*4 >= pairs {
			return oneFinding("%s: %s changes while its time (%s) does not advance, so nobody knows the newest value. If several devices or measurements share the row, run discover again with --key. If that is the time of something else, write time: {from: received} in edge.yaml", s.name, c.Name, clean(s.tables[0].time.From, 60))
		}
	}
	return nil
}

// noteRowless names devices that have readings, and are not among the newest values.
func noteRowless(in *checkInput) (out []Finding, err error) {
	s := in.stream
	e := in.readings
	n, err := rowCount(in.engine, s)
	if all := e.rows(s.keyPlaces()); err == nil && len(e.at) > 0 && n < all {
		out = append(out, findingf("%s: the newest values have only %d of %s. The others have times such as %s, which is long ago. Set the clocks of these devices; if that is the time of something else, write time: {from: received} in edge.yaml",
			s.name, n, count(all, "row"), slices.MinFunc(e.times, time.Time.Compare).UTC().Format(time.DateOnly)))
	}
	return out, err
}

// timeOfList gives the elements of a list that have no time that of another one.
func (t *table) timeOfList(list []candidate) {
	at := slices.IndexFunc(list, func(c candidate) bool { return c.path == t.time.From })
	if at >= 0 && t.rows == "$" && t.time.Plus == "" && strings.HasPrefix(t.time.From, "@.") && list[at].v.n == len(t.samples) && slices.ContainsFunc(t.samples, func(s sample) bool { return len(s.docs[0].Members) > 1 && s.docs[0].Kind == decode.Array }) {
		t.time.From = "first(" + t.time.From + ", $[*]" + t.time.From[1:] + ")"
	}
}

// timesElsewhere gives the messages that lack the time that was chosen one that they have in another place.
func (a *timeChooser) timesElsewhere(t *table, list []candidate) {
	at := slices.IndexFunc(list, func(c candidate) bool { return c.path == t.time.From })
	if at < 0 || t.rows != "" || t.time.Plus != "" || t.time.From[0] != '$' {
		return
	}
	paths, has := []string{t.time.From}, func(c *candidate, s *sample) bool {
		return slices.ContainsFunc(c.v.times, func(m moment) bool { return m.near.Equal(s.At) })
	}
	lack := slices.DeleteFunc(slices.Clone(t.samples[:min(len(t.samples), maxMoments)]), func(s sample) bool { return has(&list[at], &s) })
	for {
		rest := slices.DeleteFunc(slices.Clone(list), func(c candidate) bool {
			s, key := c.try(t.time.Format), snake(c.key)
			fits := s.score == 3 && (!s.local || t.time.Zone != "") && c.path[0] == '$' && timeNames.MatchString(key) && (!notNow.MatchString(key) || ending.MatchString(key))
			return !fits || !slices.ContainsFunc(lack, func(s sample) bool { return has(&c, &s) })
		})
		if len(rest) == 0 {
			break
		}
		best, _, _ := a.eventTime(rest, t.time.Zone)
		c := &rest[max(0, slices.IndexFunc(rest, func(c candidate) bool { return c.path == best.From }))]
		paths, lack = append(paths, c.path), slices.DeleteFunc(lack, func(s sample) bool { return has(c, &s) })
	}
	if len(paths) > 1 {
		t.time.From = "first(" + strings.Join(paths, ", ") + ")"
	}
}

// receivers are lists of those who have heard a radio message.
var receivers = lazy(`(?i)^\$[\w.]*\.(base_?stations|gateways|gws|hotspots|rx_?(info|metadata))$`)

// lendTime gives a message without a time that at which it was heard.
func (t *table) lendTime() {
	if p := t.parent; p != nil && p.time.From == "received" && !p.untimed && t.everywhere && receivers.MatchString(t.rows) && strings.HasPrefix(t.time.From, "@.") && t.time.Plus == "" {
		p.time, p.note = t.time, "when a gateway heard it"
		p.time.From = "first(" + t.rows + "[*]" + t.time.From[1:] + ")"
	}
}

// withoutKept leaves the times of retained messages out of the search, where enough others came: their receipt says nothing about a clock.
func (t *table) withoutKept(list []candidate) {
	kept := map[time.Time]bool{}
	for _, s := range t.samples {
		kept[s.At] = kept[s.At] || s.Retained
	}
	for i := range list {
		v := *list[i].v
		if v.times = slices.DeleteFunc(slices.Clone(v.times), func(m moment) bool { return kept[m.near] }); len(v.times) > 2 && slices.ContainsFunc(v.times, moment.lacksZone) == slices.ContainsFunc(list[i].v.times, moment.lacksZone) {
			list[i].v = &v
		}
	}
}

var zoneless, _ = decode.NewClock(decode.Time{})

func (m moment) lacksZone() bool {
	_, _, err := zoneless.Read(m.text, "", m.near)
	return decode.NoZone(err)
}

// withoutZone is what is known of those of its times that do not say their zone. The others say nothing about that clock.
func (c *candidate) withoutZone(all stamp) (stamp, *values) {
	v := *c.v
	if v.times = slices.DeleteFunc(slices.Clone(v.times), func(m moment) bool { return !m.lacksZone() }); len(v.times) == 0 || all.time.Format != "" || c.plus != nil {
		return all, c.v
	}
	return (&candidate{v: &v}).try(""), &v
}

// lastEvent are times that run only while people are there.
var lastEvent = lazy(`(?i)(motion|presence|button)[._]last|last_?(motion|presence|press(ed)?$)`)

// timeInTopic takes a level for the time of messages that have none, if it runs. One that stands is the start of something.
func (t *table) timeInTopic() {
	for i, l := range t.levels {
		if t.time.From != "received" || !l.variable || l.said || l.rest || l.name == anyLevel {
			continue
		}
		if v := t.timesAt(i); (v.beginsWithTime() || withZone.MatchString(v.first())) && v.run() && !t.repeatsTopic() {
			own := *t.group
			own.levels, t.group = slices.Clone(t.levels), &own
			t.levels[i].name, t.time.From, t.note = timeColumn, "{"+timeColumn+"}", "a level of the topic"
		}
	}
}

// repeatsTopic reports a topic that has come again after some seconds.
func (t *table) repeatsTopic() bool {
	first := map[string]time.Time{}
	return slices.ContainsFunc(t.samples, func(s sample) bool {
		first[s.Topic] = cmp.Or(first[s.Topic], s.At)
		return s.At.Sub(first[s.Topic]) > oneBurst
	})
}

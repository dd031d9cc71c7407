package clock

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// The time of a row is its own, or that of what stands around it, perhaps with a distance.

// A device writes its last will when it connects. With the time that stands in it, "offline" would be older than all
// that the device has said since, and would never be its newest state.

func (a *Chooser) chooseTime(t *model.Draft) {
	var list []timeField
	depth := func(s model.Candidate) int {
		if s.Outer {
			return len(s.Names) + outerDepth
		}
		return len(s.Names)
	}
	for _, s := range t.Sources {
		if !s.Text &&
			(len(s.From) > 1 ||
				s.Stats.Words > 0 && vocab.DateLike.MatchString(s.Stats.Distinct[0]) &&
					vocab.MayBeTimestamp.MatchString(s.Stats.Distinct[0]) ||
				vocab.TimeNames.MatchString(vocab.Snake(s.Names[0])) ||
				vocab.TimeNames.MatchString(vocab.Snake(s.LeafName()))) &&
			(!strings.HasPrefix(s.From, "key(") || s.Stats.AreTimes()) && !strings.HasPrefix(s.From, "index(") {
			c := timeField{path: s.From, key: s.LeafName(), v: s.Stats, depth: depth(s)}
			if t.Every != "" && vocab.FirstTime.MatchString(s.From) { // the start of a series is its time
				c.key = "time"
			}
			list = append(list, c)
		}
	}
	t.All = slices.Clone(t.Sources)
	for p, far := t.Parent, outerDepth; p != nil; p, far = p.Parent, far+outerDepth { // behind their own
		all := p.All
		if all == nil { // its rows say all that it would
			all = p.Sources
		}
		for _, s := range all {
			if from := t.PathToParent(s); from != "" && !s.Text && from[0] != 'k' && from[0] != 'i' && parentHas(t, s) {
				list = append(list, timeField{path: from, key: s.LeafName(), v: s.Stats, depth: depth(s) + far})
			}
		}
	}
	list = slices.DeleteFunc(list, func(c timeField) bool { return vocab.LastEvent.MatchString(c.path) })
	var used []string
	if senML(t) {
		t.Time, t.TimeReason = decode.Time{From: "@.bt", Plus: "@.t"}, "SenML: the base time, and how far from it"
		return
	}
	if t.Format.Packed == model.NMEA {
		timeOfFixes(t)
		return
	}
	if t.Untimed {
		list = nil
	}
	withoutKept(t, list)
	if slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return !inFix.MatchString(s.From) && vocab.Temperature.MatchString(vocab.Snake(s.LeafName())) &&
			!vocab.NotProbe.MatchString(vocab.Snake(s.LeafName()))
	}) {
		for i := range list {
			// which then is the time of the position
			list[i].ofFix = inFix.MatchString(list[i].path) && vocab.HeardAt.MatchString(vocab.Snake(list[i].key))
		}
	}
	zone := ""
	if t.Parent != nil {
		zone = t.Parent.Time.Zone
	}
	t.Time, used, t.TimeReason = a.eventTime(slices.Concat(list, dateTimePairs(list)), zone)
	timeOfList(t, list)
	timeInTopic(t)
	a.timesElsewhere(t, list)
	t.Time.Will = lastWillCondition(t)
	if t.Format.Packed == "sparkplug" { // no metric, also where its clock is wrong
		used = append(used, "@.time")
	}
	a.spaceSeries(t, used)
	used = append(used, offset(t)...)
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		last := s.Names[len(s.Names)-1]
		named := vocab.TimeNames.MatchString(vocab.Snake(last)) || strings.HasPrefix(s.From, "key(") ||
			vocab.Digits.MatchString(last) || t.Time.Plus != "" || t.Format.Name == "csv"
		return named && slices.Contains(used, s.From) && len(t.Sources) > 1 // a time with another name may be more than that
	})
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		return len(t.Sources) > 1 && !s.Text && vocab.TimeNames.MatchString(vocab.Snake(s.LeafName())) &&
			slices.ContainsFunc(t.All, func(o model.Candidate) bool {
				return slices.Contains(used, o.From) && o.Stats != s.Stats &&
					!vocab.HeardAt.MatchString(vocab.Snake(s.From[strings.LastIndexByte(s.From, '.')+1:])) &&
					len(s.Stats.Distinct) > 1 && slices.Equal(s.Stats.Times, o.Stats.Times)
			})
	})
}

// outerDepth is how much deeper a time counts that stands around the rows: their own is better, whatever it is called.
const outerDepth = 100

// parentHas reports whether what holds the rows has a value of a parent, too: elements of a list need not all have
// the same.
func parentHas(t *model.Draft, s model.Candidate) bool {
	i := slices.Index(t.Around, s.Owner)
	if i < 0 || s.Owner == nil {
		return true
	}
	holds := ""
	if i+1 < len(t.Around) {
		holds = t.Around[i+1].Key
	} else if len(t.Suffix) > 0 {
		holds = t.Suffix[len(t.Suffix)-1]
	}
	return !slices.ContainsFunc(s.Owner.Objects, func(o payload.Container) bool {
		has := func(key string) bool {
			return slices.ContainsFunc(o.Members, func(v decode.Value) bool { return v.Key == key })
		}
		return has(holds) && !has(s.Names[len(s.Names)-1])
	})
}

// senML gives the fields of SenML their meaning, and reports whether the rows have a base time.
func senML(t *model.Draft) (based bool) {
	if t.Format.Packed != "senml" || t.Rows != "$" {
		return false
	}
	for i := range t.Sources {
		switch s := &t.Sources[i]; s.From {
		case "@.bn":
			s.Names, s.Key = []string{"device"}, true
		case "@.n":
			s.Names, s.Key = []string{"name"}, true
		case "@.u":
			s.Names = []string{"unit"}
		case "@.bt":
			based = true
		}
	}
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		return based && (s.From == "@.bt" || s.From == "@.t")
	})
	return based
}

// spaceSeries gives rows that were measured one after the other their times. What is known is the time of the last
// one, unless it is so old that it must be that of the first.
func (a *Chooser) spaceSeries(t *model.Draft, used []string) {
	at := slices.IndexFunc(t.All, func(s model.Candidate) bool { return s.From == t.Every })
	if at < 0 { // it is one of many values around the list, and says nothing of it
		t.Every = ""
		return
	}
	t.Time.Every, t.TimeReason = "-"+t.Every, "the last value has it, the others are before it"
	list := t.Around[len(t.Around)-1].Index[t.Suffix[len(t.Suffix)-1]]
	_, most := list.Lengths()
	size := 1e9
	if strings.HasSuffix(t.Every, "ms") {
		t.Time.Unit, size = "ms", 1e6
	}
	span := size * t.All[at].Stats.Min * float64(most-1)
	for _, s := range t.All {
		clock, err := decode.NewClock(t.Time)
		if err != nil || !slices.Contains(used, s.From) || len(s.Stats.Times) == 0 || s.Stats.Times[0].Received.IsZero() {
			continue
		}
		ns, _, err := clock.Read(s.Stats.Times[0].Text, "", s.Stats.Times[0].Received)
		old, named, taken, other := float64(s.Stats.Times[0].Received.UnixNano()-ns), vocab.FirstTime.MatchString(s.From),
			"last", t.Every
		switch {
		case err != nil:
			continue
		case old > span-2e9 && (named || old > max(span*0.7, 2e9)): // nothing is measured after it was sent
			t.Time.Every, t.TimeReason, taken, other = t.Every, "the first value has it, the others are after it",
				"first", "-"+t.Every
			if named || old < span*1.3+2e9 {
				continue
			}
		case !named:
			continue
		}
		a.Note(model.TimeField, t.Stream, "%s: the time may be that of the first value of %s, or of the last. The %s "+
			"was taken. For the other one, write every: %q", prose.Clean(model.TopicPattern(t.Levels), 50),
			prose.Clean(t.Suffix[len(t.Suffix)-1], 40), taken, other)
	}
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool { return s.From == t.Every })
}

// offset adds to the time that stands around rows how far each is from it, and returns the path of that.
func offset(t *model.Draft) []string {
	if t.Rows == "" || t.Time.From == "received" || traits.HasRowTimes(t) || t.Time.Plus != "" || t.Time.Format != "" {
		return nil
	}
	for _, s := range t.Sources {
		m := vocab.OffsetName.FindStringSubmatch(vocab.Snake(s.LeafName()))
		if m == nil || s.Outer || s.Stats.ColumnType("") != "DOUBLE" || len(s.Stats.Distinct) < 2 ||
			(m[2] == "" || m[3] == "") && slices.ContainsFunc(t.Sources, func(o model.Candidate) bool {
				return o.Key && !o.Outer && o.From[0] != 'i'
			}) {
			continue
		}
		t.Time.Plus, t.Time.Unit, t.TimeReason = s.From, cmp.Or(m[5], "s"), "and how far each row is from it"
		if m[2] != "" {
			t.Time.Plus = "-" + s.From
		}
		return []string{s.From}
	}
	return nil
}

// timeOfList gives the elements of a list that have no time that of another one.
func timeOfList(t *model.Draft, list []timeField) {
	at := slices.IndexFunc(list, func(c timeField) bool { return c.path == t.Time.From })
	if at >= 0 && t.Rows == "$" && t.Time.Plus == "" && strings.HasPrefix(t.Time.From, "@.") &&
		list[at].v.Count == len(t.Samples) && slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		return len(s.Docs[0].Members) > 1 && s.Docs[0].Kind == decode.Array
	}) {
		t.Time.From = "first(" + t.Time.From + ", $[*]" + t.Time.From[1:] + ")"
	}
}

// timesElsewhere gives the messages that lack the time that was chosen one that they have in another place.
func (a *Chooser) timesElsewhere(t *model.Draft, list []timeField) {
	at := slices.IndexFunc(list, func(c timeField) bool { return c.path == t.Time.From })
	if at < 0 || t.Rows != "" || t.Time.Plus != "" || t.Time.From[0] != '$' {
		return
	}
	paths, has := []string{t.Time.From}, func(c *timeField, s *payload.Sample) bool {
		return slices.ContainsFunc(c.v.Times, func(m payload.TimedValue) bool { return m.Received.Equal(s.At) })
	}
	lack := slices.DeleteFunc(slices.Clone(t.Samples[:min(len(t.Samples), payload.MaxMoments)]),
		func(s payload.Sample) bool { return has(&list[at], &s) })
	for {
		rest := slices.DeleteFunc(slices.Clone(list), func(c timeField) bool {
			s, key := c.try(t.Time.Format), vocab.Snake(c.key)
			fits := s.score == scoreNearReceipt && (!s.local || t.Time.Zone != "") && c.path[0] == '$' &&
				vocab.TimeNames.MatchString(key) && (!vocab.OtherEventTime.MatchString(key) || periodEnd.MatchString(key))
			return !fits || !slices.ContainsFunc(lack, func(s payload.Sample) bool { return has(&c, &s) })
		})
		if len(rest) == 0 {
			break
		}
		best, _, _ := a.eventTime(rest, t.Time.Zone)
		c := &rest[max(0, slices.IndexFunc(rest, func(c timeField) bool { return c.path == best.From }))]
		paths, lack = append(paths, c.path), slices.DeleteFunc(lack, func(s payload.Sample) bool { return has(c, &s) })
	}
	if len(paths) > 1 {
		t.Time.From = "first(" + strings.Join(paths, ", ") + ")"
	}
}

// withoutKept leaves the times of retained messages out of the search, where enough others came: their receipt says
// nothing about a clock.
func withoutKept(t *model.Draft, list []timeField) {
	kept := map[time.Time]bool{}
	for _, s := range t.Samples {
		kept[s.At] = kept[s.At] || s.Retained
	}
	for i := range list {
		v := *list[i].v
		if v.Times = slices.DeleteFunc(slices.Clone(v.Times), func(m payload.TimedValue) bool {
			return kept[m.Received]
		}); len(v.Times) > 2 && slices.ContainsFunc(v.Times, lacksZone) == slices.ContainsFunc(list[i].v.Times, lacksZone) {
			list[i].v = &v
		}
	}
}

var zoneless, _ = decode.NewClock(decode.Time{})

func lacksZone(m payload.TimedValue) bool {
	_, _, err := zoneless.Read(m.Text, "", m.Received)
	return decode.NoZone(err)
}

// withoutZone is what is known of those of its times that do not say their zone. The others say nothing about that
// clock.
func (c *timeField) withoutZone(all timeEstimate) (timeEstimate, *payload.Stats) {
	v := *c.v
	if v.Times = slices.DeleteFunc(slices.Clone(v.Times), func(m payload.TimedValue) bool {
		return !lacksZone(m)
	}); len(v.Times) == 0 || all.time.Format != "" || c.plus != nil {
		return all, c.v
	}
	return (&timeField{v: &v}).try(""), &v
}

// timeInTopic takes a level for the time of messages that have none, if it runs. One that stands is the start of
// something.
func timeInTopic(t *model.Draft) {
	for i, l := range t.Levels {
		if t.Time.From != "received" || !l.Variable || l.UserSet || l.Rest || l.Name == model.AnyLevel {
			continue
		}
		if v := t.TimesAt(i); (v.BeginsWithTime() || vocab.WithZone.MatchString(v.First())) && v.FollowReceipt() &&
			!repeatsTopic(t) {
			own := *t.Group
			own.Levels, t.Group = slices.Clone(t.Levels), &own
			t.Levels[i].Name, t.Time.From, t.TimeReason = model.TimeColumn, "{"+model.TimeColumn+"}", "a level of the topic"
		}
	}
}

// repeatsTopic reports a topic that has come again after some seconds.
func repeatsTopic(t *model.Draft) bool {
	first := map[string]time.Time{}
	return slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		first[s.Topic] = cmp.Or(first[s.Topic], s.At)
		return s.At.Sub(first[s.Topic]) > model.OneBurst
	})
}

// timeOfFixes gives them their time. Only RMC says the day.
func timeOfFixes(t *model.Draft) {
	root := payload.FieldOf(t.Samples)
	t.Time, t.TimeReason = decode.Time{From: "$.time"}, "that of the satellites"
	if dated := root.Index["time"]; !dated.HasValues() || dated.Stats.Nulls > root.Index["clock"].Stats.Nulls {
		t.Time = decode.Time{From: "$.clock", Format: "HH:mm:ss", Zone: "UTC"}
	}
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		return s.From == "$.time" || s.From == "$.clock"
	})
}

// WillWords are the words of a will, by the word that a device says when it has connected.
var WillWords = map[string]string{"online": "offline", "Online": "Offline", "ONLINE": "OFFLINE",
	"connected": "disconnected", "Connected": "Disconnected", "CONNECTED": "DISCONNECTED"}

// lastWillCondition is the condition for the last wills among messages with a time of their own, "" if there are
// none. Few come while discover listens, so it is enough that a device says that it is there.
func lastWillCondition(t *model.Draft) string {
	measured := func(s model.Candidate) bool { // in each message: these are readings, which may come late
		return s.Stats.Numbers == len(t.Samples) && !s.Stats.AreTimes() &&
			(!s.Stats.Integers || vocab.NamesQuantity(s.LeafName()) && len(s.Stats.Distinct) > 1)
	}
	if t.Rows != "" || t.Time.From == "received" || t.Format.Name != "json" || slices.ContainsFunc(t.Sources, measured) {
		return ""
	}
	for _, s := range t.Sources {
		member, name, word := strings.TrimPrefix(s.From, "$"), vocab.Snake(s.LeafName()), ""
		switch at := slices.IndexFunc(s.Stats.Distinct, vocab.GoneWord.MatchString); {
		case len(s.Names) > 2 || member == s.From || strings.ContainsAny(member, "[*"):
		case at >= 0:
			word = s.Stats.Distinct[at]
		case s.Stats.Bools > 0 && vocab.OwnLink.MatchString(name):
			word = "false"
		case name == "connection_state" && s.Stats.First() == "ONLINE": // VDA 5050
			word = "CONNECTIONBROKEN"
		case vocab.PresenceTerm.MatchString(name):
			word = WillWords[s.Stats.First()]
		}
		if word != "" {
			return "@" + member + "=='" + word + "'"
		}
	}
	return ""
}

package clock

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// mayHoldTime reports whether a source is worth parsing as a timestamp.
func mayHoldTime(s *model.Candidate) bool {
	switch {
	case s.Text, strings.HasPrefix(s.From, "index("):
		return false
	case strings.HasPrefix(s.From, "key("):
		return s.Stats.AreTimes()
	case len(s.From) > 1:
		return true
	}
	looksLikeDate := s.Stats.Words > 0 && vocab.DateLike.MatchString(s.Stats.Distinct[0]) &&
		vocab.MayBeTimestamp.MatchString(s.Stats.Distinct[0])
	return looksLikeDate || vocab.TimeNames.MatchString(vocab.Snake(s.Names[0])) ||
		vocab.TimeNames.MatchString(vocab.Snake(s.LeafName()))
}

// chooseTime sets the event time of rows: their own timestamp, or that of an enclosing object with an optional offset.
func (ch *Chooser) chooseTime(t *model.Draft) {
	var list []timeField
	depth := func(s model.Candidate) int {
		if s.Outer {
			return len(s.Names) + outerDepth
		}
		return len(s.Names)
	}
	for _, s := range t.Sources {
		if mayHoldTime(&s) {
			c := timeField{path: s.From, key: s.LeafName(), stats: s.Stats, depth: depth(s)}
			// The start of a series counts as its timestamp.
			if t.Every != "" && vocab.FirstTime.MatchString(s.From) {
				c.key = "time"
			}
			list = append(list, c)
		}
	}

	t.All = slices.Clone(t.Sources)
	for p, far := t.Parent, outerDepth; p != nil; p, far = p.Parent, far+outerDepth {
		all := p.All
		if all == nil { // the parent was dropped as redundant
			all = p.Sources
		}
		for _, s := range all {
			from := t.PathToParent(s)
			isField := from != "" && from[0] != 'k' && from[0] != 'i' // not key() or index()
			if isField && !s.Text && parentHas(t, s) {
				list = append(list, timeField{path: from, key: s.LeafName(), stats: s.Stats, depth: depth(s) + far})
			}
		}
	}

	list = slices.DeleteFunc(list, func(c timeField) bool { return vocab.LastEvent.MatchString(c.path) })

	var used []string
	if nameSenMLFields(t) {
		t.Time = decode.Time{From: "@.bt", Plus: "@.t"}
		t.TimeReason = "each reading gets the SenML base time plus " +
			"its own offset"
		return
	}
	if t.Format.Packed == model.NMEA {
		setNMEATime(t)
		return
	}

	if t.Untimed {
		list = nil
	}
	ignoreRetained(t, list)

	if slices.ContainsFunc(t.Sources, func(s model.Candidate) bool {
		return !positionPath.MatchString(s.From) && vocab.Temperature.MatchString(vocab.Snake(s.LeafName())) &&
			!vocab.NotProbe.MatchString(vocab.Snake(s.LeafName()))
	}) {
		for i := range list {
			list[i].isFixTime = positionPath.MatchString(list[i].path) &&
				vocab.HeardAt.MatchString(vocab.Snake(list[i].key))
		}
	}

	zone := ""
	if t.Parent != nil {
		zone = t.Parent.Time.Zone
	}
	t.Time, used, t.TimeReason = ch.eventTime(slices.Concat(list, combinedTimeFields(list)), zone)
	shareListTime(t, list)
	useTopicTime(t)
	ch.addFallbackTimes(t, list)
	t.Time.Will = lastWillCondition(t)

	// The Sparkplug timestamp is not a metric, even if the clock is wrong and it is not used.
	if t.Format.Packed == "sparkplug" {
		used = append(used, "@.time")
	}
	ch.spaceSeries(t, used)
	used = append(used, addRowOffset(t)...)

	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		last := s.Names[len(s.Names)-1]
		nameless := strings.HasPrefix(s.From, "key(") || vocab.Digits.MatchString(last) || t.Format.Name == "csv"
		// A field with another name may mean more than the time, so it keeps its column.
		onlyTime := vocab.TimeNames.MatchString(vocab.Snake(last)) || nameless || t.Time.Plus != ""
		return onlyTime && slices.Contains(used, s.From) && len(t.Sources) > 1
	})
	// Drop the fields that duplicate the event time.
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		removable := len(t.Sources) > 1 && !s.Text && vocab.TimeNames.MatchString(vocab.Snake(s.LeafName()))
		return removable && slices.ContainsFunc(t.All, func(o model.Candidate) bool {
			duplicate := slices.Contains(used, o.From) && o.Stats != s.Stats && slices.Equal(s.Stats.Times, o.Stats.Times)
			return duplicate && len(s.Stats.Distinct) > 1 &&
				!vocab.HeardAt.MatchString(vocab.Snake(s.From[strings.LastIndexByte(s.From, '.')+1:]))
		})
	})
}

// outerDepth is added to the depth of a timestamp outside the rows, so that the rows' own timestamp wins whatever its
// name.
const outerDepth = 100

// parentHas reports whether every object that holds the rows of t also has the parent's field s. Elements of a list may
// differ in their fields.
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

// nameSenMLFields names the SenML fields, and reports whether the rows have a base time.
func nameSenMLFields(t *model.Draft) (based bool) {
	if t.Format.Packed != "senml" || t.Rows != "$" {
		return false
	}
	for i := range t.Sources {
		switch s := &t.Sources[i]; s.From {
		case "@.bn":
			s.Names = []string{"device"}
			s.Key = true
		case "@.n":
			s.Names = []string{"name"}
			s.Key = true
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

// A timestamp belongs to the first value of a series if its age is about the span of the series.
const (
	minSpanShare, maxSpanShare = 0.7, 1.3
	seriesSlackNanos           = 2e9
)

// spaceSeries spaces the rows of a series by its sampling interval. The timestamp belongs to the last value, unless it
// is so old that it must belong to the first.
func (ch *Chooser) spaceSeries(t *model.Draft, used []string) {
	at := slices.IndexFunc(t.All, func(s model.Candidate) bool { return s.From == t.Every })
	// If the rows did not inherit the interval, it is one of many fields around the list, and unrelated to it.
	if at < 0 {
		t.Every = ""
		return
	}

	t.Time.Every = "-" + t.Every
	t.TimeReason = "each message has a series of samples; the last gets this timestamp, " +
		"and the others are spaced evenly before it"

	list := t.Around[len(t.Around)-1].Index[t.Suffix[len(t.Suffix)-1]]
	_, most := list.Lengths()
	size := 1e9
	if strings.HasSuffix(t.Every, "ms") {
		t.Time.Unit = "ms"
		size = 1e6
	}
	span := size * t.All[at].Stats.Min * float64(most-1)

	for _, s := range t.All {
		clock, err := decode.NewClock(t.Time)
		hasReceipt := len(s.Stats.Times) > 0 && !s.Stats.Times[0].Received.IsZero()
		if err != nil || !slices.Contains(used, s.From) || !hasReceipt {
			continue
		}

		ns, _, err := clock.Read(s.Stats.Times[0].Text, "", s.Stats.Times[0].Received)
		age := float64(s.Stats.Times[0].Received.UnixNano() - ns)
		named := vocab.FirstTime.MatchString(s.From)
		taken := "last"
		other := t.Every
		switch {
		case err != nil:
			continue
		// The timestamp can belong to the first value only if the whole series was then measured before it was sent.
		case age > span-seriesSlackNanos && (named || age > max(span*minSpanShare, seriesSlackNanos)):
			t.Time.Every = t.Every
			t.TimeReason = "each message has a series of samples; " +
				"the first gets this timestamp, and the others are spaced evenly after it"
			taken = "first"
			other = "-" + t.Every
			if named || age < span*maxSpanShare+seriesSlackNanos {
				continue
			}
		case !named:
			continue
		}

		ch.Note(model.TimeField, t.Stream, "topic `%s`: each message has several samples in `%s`, but only one "+
			"timestamp. It is assumed to belong to the %s sample. If it belongs to the other end of the list, set "+
			"time.every to %q in edge.yaml",
			prose.Clean(model.TopicPattern(t.Levels), 50),
			prose.Clean(t.Suffix[len(t.Suffix)-1], 40), taken, other)
	}

	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool { return s.From == t.Every })
}

// addRowOffset adds each row's offset field to the timestamp of the message, and returns the path of that field.
func addRowOffset(t *model.Draft) []string {
	plainTimestamp := t.Time.From != "received" && t.Time.Plus == "" && t.Time.Format == ""
	if t.Rows == "" || !plainTimestamp || traits.HasRowTimes(t) {
		return nil
	}

	isRowKey := func(o model.Candidate) bool { return o.Key && !o.Outer && o.From[0] != 'i' }
	for _, s := range t.Sources {
		m := vocab.OffsetName.FindStringSubmatch(vocab.Snake(s.LeafName()))
		if m == nil || s.Outer {
			continue
		}

		varyingNumber := s.Stats.ColumnType("") == "DOUBLE" && len(s.Stats.Distinct) > 1
		ambiguousName := m[2] == "" || m[3] == ""
		if !varyingNumber || (ambiguousName && slices.ContainsFunc(t.Sources, isRowKey)) {
			continue
		}

		t.Time.Plus = s.From
		t.Time.Unit = cmp.Or(m[5], "s")
		t.TimeReason = "each reading gets this timestamp plus " +
			"its own time offset"
		if m[2] != "" {
			t.Time.Plus = "-" + s.From
		}
		return []string{s.From}
	}

	return nil
}

// shareListTime applies the timestamp of one list element to the elements that have none.
func shareListTime(t *model.Draft, list []timeField) {
	at := slices.IndexFunc(list, func(c timeField) bool { return c.path == t.Time.From })
	inElement := t.Rows == "$" && t.Time.Plus == "" && strings.HasPrefix(t.Time.From, "@.")
	oncePerMessage := at >= 0 && list[at].stats.Count == len(t.Samples)
	if inElement && oncePerMessage && slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		return len(s.Docs[0].Members) > 1 && s.Docs[0].Kind == decode.Array
	}) {
		t.Time.From = "first(" + t.Time.From + ", $[*]" + t.Time.From[1:] + ")"
	}
}

// addFallbackTimes adds alternative paths for the messages that lack the chosen timestamp.
func (ch *Chooser) addFallbackTimes(t *model.Draft, list []timeField) {
	at := slices.IndexFunc(list, func(c timeField) bool { return c.path == t.Time.From })
	oneMessageField := t.Rows == "" && t.Time.Plus == ""
	if at < 0 || !oneMessageField || t.Time.From[0] != '$' {
		return
	}

	paths := []string{t.Time.From}
	has := func(c *timeField, s *payload.Sample) bool {
		return slices.ContainsFunc(c.stats.Times, func(m payload.TimedValue) bool { return m.Received.Equal(s.At) })
	}
	lack := slices.DeleteFunc(slices.Clone(t.Samples[:min(len(t.Samples), payload.MaxMoments)]),
		func(s payload.Sample) bool { return has(&list[at], &s) })

	for {
		rest := slices.DeleteFunc(slices.Clone(list), func(c timeField) bool {
			s := c.tryFormat(t.Time.Format)
			key := vocab.Snake(c.key)
			parses := s.score == scoreNearReceipt && (!s.local || t.Time.Zone != "")
			named := vocab.TimeNames.MatchString(key) &&
				(!vocab.OtherEventTime.MatchString(key) || periodEnd.MatchString(key))
			fits := parses && c.path[0] == '$' && named
			return !fits || !slices.ContainsFunc(lack, func(s payload.Sample) bool { return has(&c, &s) })
		})
		if len(rest) == 0 {
			break
		}

		best, _, _ := ch.eventTime(rest, t.Time.Zone)
		c := &rest[max(0, slices.IndexFunc(rest, func(c timeField) bool { return c.path == best.From }))]
		paths = append(paths, c.path)
		lack = slices.DeleteFunc(lack, func(s payload.Sample) bool { return has(c, &s) })
	}

	if len(paths) > 1 {
		t.Time.From = "first(" + strings.Join(paths, ", ") + ")"
	}
}

// ignoreRetained drops the timestamps of retained messages if enough others remain: their time of receipt reveals
// nothing about the clock.
func ignoreRetained(t *model.Draft, list []timeField) {
	kept := map[time.Time]bool{}
	for _, s := range t.Samples {
		kept[s.At] = kept[s.At] || s.Retained
	}

	for i := range list {
		v := *list[i].stats
		v.Times = slices.DeleteFunc(slices.Clone(v.Times), func(m payload.TimedValue) bool {
			return kept[m.Received]
		})
		if len(v.Times) > 2 && slices.ContainsFunc(v.Times, lacksZone) == slices.ContainsFunc(list[i].stats.Times,
			lacksZone) {
			list[i].stats = &v
		}
	}
}

var zonelessClock, _ = decode.NewClock(decode.Time{})

func lacksZone(m payload.TimedValue) bool {
	_, _, err := zonelessClock.Read(m.Text, "", m.Received)
	return decode.NoZone(err)
}

// withoutZone repeats the estimate with only the values that carry no zone, and returns it with those values. The
// others reveal nothing about the local clock.
func (c *timeField) withoutZone(all timeEstimate) (timeEstimate, *payload.Stats) {
	v := *c.stats
	v.Times = slices.DeleteFunc(slices.Clone(v.Times), func(m payload.TimedValue) bool {
		return !lacksZone(m)
	})
	if len(v.Times) == 0 || all.time.Format != "" || c.parts != nil {
		return all, c.stats
	}
	return (&timeField{stats: &v}).tryFormat(""), &v
}

// useTopicTime uses a topic level as the event time of messages without one, if it advances. A constant level is a
// start time.
func useTopicTime(t *model.Draft) {
	for i, l := range t.Levels {
		available := l.Variable && !l.UserSet
		wildcard := l.Rest || l.Name == model.AnyLevel
		if t.Time.From != "received" || !available || wildcard {
			continue
		}

		v := t.TimesAt(i)
		isTime := v.BeginsWithTime() || vocab.WithZone.MatchString(v.First())
		if isTime && v.FollowReceipt() && !topicRecurs(t) {
			own := *t.Group
			own.Levels = slices.Clone(t.Levels)
			t.Group = &own
			t.Levels[i].Name = model.TimeColumn
			t.Time.From = "{" + model.TimeColumn + "}"
			t.TimeReason = "that part of the topic holds a timestamp"
		}
	}
}

// topicRecurs reports whether a topic recurs after its first burst of messages.
func topicRecurs(t *model.Draft) bool {
	first := map[string]time.Time{}
	return slices.ContainsFunc(t.Samples, func(s payload.Sample) bool {
		first[s.Topic] = cmp.Or(first[s.Topic], s.At)
		return s.At.Sub(first[s.Topic]) > model.OneBurst
	})
}

// setNMEATime sets the event time of NMEA sentences. Only RMC includes the date.
func setNMEATime(t *model.Draft) {
	root := payload.FieldOf(t.Samples)
	t.Time = decode.Time{From: "$.time"}
	t.TimeReason = "the field holds the GPS time of the NMEA sentence"
	if dated := root.Index["time"]; !dated.HasValues() || dated.Stats.Nulls > root.Index["clock"].Stats.Nulls {
		t.Time = decode.Time{From: "$.clock", Format: "HH:mm:ss", Zone: "UTC"}
	}
	t.Sources = slices.DeleteFunc(t.Sources, func(s model.Candidate) bool {
		return s.From == "$.time" || s.From == "$.clock"
	})
}

// WillWords maps the state that a device publishes on connecting to the state in its last will.
var WillWords = map[string]string{"online": "offline", "Online": "Offline", "ONLINE": "OFFLINE",
	"connected": "disconnected", "Connected": "Disconnected", "CONNECTED": "DISCONNECTED"}

// lastWillCondition returns the condition that identifies last wills among timestamped messages, or "". A will is
// written on connecting, so by its own timestamp "offline" would never be the latest state. Wills rarely arrive during
// discovery, so an "online" message is evidence enough.
func lastWillCondition(t *model.Draft) string {
	// Messages that all have a measurement are readings, which may arrive late, and not last wills.
	measured := func(s model.Candidate) bool {
		if s.Stats.Numbers != len(t.Samples) || s.Stats.AreTimes() {
			return false
		}
		return !s.Stats.Integers || (vocab.NamesQuantity(s.LeafName()) && len(s.Stats.Distinct) > 1)
	}

	timestampedJSON := t.Rows == "" && t.Time.From != "received" && t.Format.Name == "json"
	if !timestampedJSON || slices.ContainsFunc(t.Sources, measured) {
		return ""
	}

	for _, s := range t.Sources {
		member := strings.TrimPrefix(s.From, "$")
		name := vocab.Snake(s.LeafName())
		word := ""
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

package check

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/naming"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// No message says that "cellar" is a device and "eday" is none. So each such choice is listed, whether or not
// something speaks against it, with what the user says if it is wrong. Only ids, and columns that are named as
// nothing but a device is, need no line.

// GuessedKeys lists the keys that part readings, and the names that do not although they are called so.
func GuessedKeys(s *model.Stream, e *model.Readings) (out []model.Guess) {
	keys := s.KeyIndexes()
	order := slices.Clone(keys)
	slices.Reverse(order) // the last one says most: a site says nothing beside its devices
	slices.SortStableFunc(order, func(x, y int) int { return confidence(s, e, y) - confidence(s, e, x) })
	for n, i := range order {
		c, before := &s.Columns[i], order[:n]
		parts := e.GroupCount(order[:n+1]) > e.GroupCount(before)
		switch {
		case c.UserKey, ofCounter(s, c), e.IsPosition[i],
			confidence(s, e, i) > 0 &&
				(c.KeyFixed || !e.Varies(before) && (c.InTopic || !e.Shared(traits.Without(keys, i), i))):
		case !parts &&
			!(c.InTopic && s.OneValueEach() && vocab.NamesQuantity(model.FirstWord(vocab.Snake(c.Stats.First())))) &&
			(c.InTopic || c.Type == "STRING" || traits.Identifies(c)): // one small number may be a reading that has not changed yet
		case !c.InTopic && confidence(s, e, i) > 0 && e.Sequence(traits.Without(keys, i), i).Together &&
			!e.Shared(traits.Without(keys, i), i):
		default:
			names := c.Stats.Distinct
			if c.From == "key(@)" || len(s.Drafts) > 1 { // not each field is a row, and each topic has its own names
				names = e.Texts[i][1:]
			}
			out = append(out, asRows(s, c, names, overwrites(s, e, i)))
		}
	}
	for i := range s.Columns {
		c := &s.Columns[i]
		if !c.Key && !c.KeyGuessed && !c.KeyRejected && !traits.IsStop(s, c) && mayPart(s, e, keys, i) {
			out = append(out,
				model.Guess{Stream: s.Name, Made: fmt.Sprintf("one row has several of %s", c.Name),
					Names: c.Stats.Distinct, Unless: "they are devices or their parts", Key: append(s.Keys(), c.Name)})
		}
	}
	return slices.Concat(out, guessedRival(s, e), guessedFirst(s))
}

// guessedRival is the guess which of two things is the device, when each has an id and they come in pairs: a bus and
// its charger. One of them will meet another partner.
func guessedRival(s *model.Stream, e *model.Readings) []model.Guess {
	keys := s.KeyIndexes()
	for _, k := range keys {
		c, rest := &s.Columns[k], traits.Without(keys, k)
		if c.InTopic || c.KeyFixed || c.KeyGuessed || vocab.DeviceOwnID.MatchString(c.Name) ||
			e.GroupCount(rest) == e.GroupCount(keys) {
			continue
		}
		for i := range s.Columns {
			o := &s.Columns[i]
			if !o.Key && (strings.HasSuffix(o.Name, "id") && traits.RankByName(*o) == model.RankDevice ||
				o.Type == "STRING" && vocab.IsKind(o.Name) && o.Stats.AreIDs()) &&
				model.FirstWord(o.Name) != model.FirstWord(c.Name) && !vocab.GenericID.MatchString(o.Name) &&
				!o.Stats.ArePerMessage() && slices.Equal(e.GroupBy(keys), e.GroupBy(append(slices.Clone(rest), i))) {
				key := slices.DeleteFunc(s.Keys(), func(name string) bool { return name == c.Name })
				return []model.Guess{{Stream: s.Name,
					Made: fmt.Sprintf("each %s has a row, and one %s so far", c.Name, o.Name), Names: c.Stats.Distinct,
					Unless: "the device is " + o.Name, Key: append(key, o.Name)}}
			}
		}
	}
	return nil
}

// mayPart reports a column that changes within a row, and is named as a device or a part is, or has the same names in
// each list.
func mayPart(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c := &s.Columns[i]
	switch r := traits.RankByName(*c); {
	case len(c.Stats.Distinct) < 2, c.Stats.Words == 0 && (!c.Stats.Integers || c.Stats.Min < 0):
		return false
	case !e.Varies(keys) && e.TooFewMessages(keys) && vocab.IDWord.MatchString(c.Name) && !c.Stats.ArePerMessage() &&
		traits.Jumps(s, e, keys): // nothing else explains that
		return true
	case r == model.RankNone && s.Drafts[0].Rows == "":
		return false
	case r == model.RankDevice, r == model.RankPart && !strings.Contains(c.Name, "chan"): // a radio changes its channel
		return e.Sequence(keys, i).Changes > 0 && (c.Stats.Repeats || e.Sequence(keys, i).Together)
	}
	k := e.Sequence(keys, i)
	return k.Together &&
		(traits.Identifies(c) && k.Returns == 0 || k.InTurn && k.Changes == k.Pairs && !c.Stats.AreStates())
}

// confidence is how much speaks for a key, 0 if it is a guess.
func confidence(s *model.Stream, e *model.Readings, i int) int {
	c := &s.Columns[i]
	names := c.Stats.Distinct
	if c.InTopic && c.Names == nil && len(s.Drafts) > 1 && len(e.Texts[i]) > 1 { // each topic has its own
		names = e.Texts[i][1:]
	}
	switch {
	case len(names) == 0, c.Value != "":
		return 0
	case slices.ContainsFunc(names, vocab.IsMeasured):
		return 0
	case c.KeyFixed:
		return 3
	case c.InTopic && eachHas(s, e, i):
		return 0
	case s.HasValue() && !traits.NamesDevices(c) && differ(s, e, i), takesOver(s, e, i),
		slices.ContainsFunc(names, vocab.NamesQuantity),
		s.OneValueEach() && c.InTopic && (naming.AreCodes(names) || !vocab.IsHardID(names[0])):
		return 0
	case !slices.ContainsFunc(names, func(n string) bool {
		return !vocab.IsHardID(n) || vocab.ClockOnly.MatchString(n) || len(n) < 10 && !payload.NotNumber(n)
	}) && (c.Stats.Repeats || !c.Stats.ArePerMessage()) && (c.InTopic || traits.HasDeviceOnlyName(c) || e.Returns(i)):
		return 2
	case c.From == "key(@)" && (!c.Stats.AreIDs() || c.Stats.Words == 0),
		!c.InTopic && s.HasValue() && !traits.NamesDevices(c):
		return 0
	case c.InTopic && Names(s.Drafts[0].Profile, c.From),
		!c.InTopic && traits.HasDeviceOnlyName(c) && c.Name != "name" && (c.Type == "STRING" || traits.Identifies(c)) &&
			!(vocab.GenericID.MatchString(c.Name) && s.HasValue()):
		return 1
	case c.InTopic && shareNothing(s, e, i):
		return 0
	case c.InTopic && !vocab.PlaceWord.MatchString(vocab.Snake(strings.TrimRight(names[0], "0123456789_-"))) &&
		!slices.ContainsFunc(names[1:], func(n string) bool {
			return !vocab.SameStem(n, names[0]) || !payload.NotNumber(n)
		}): // freezer1 and freezer2, but not zone1
		return 1
	}
	return 0
}

// shareNothing reports a key whose names have no value in common.
func shareNothing(s *model.Stream, e *model.Readings, i int) bool {
	_, shared, names := traits.Spread(s, e, i)
	return names > 1 && shared == 0
}

// eachHas reports a level of the topic whose names stand below several devices. However they look, they are no
// addresses of their own.
func eachHas(s *model.Stream, e *model.Readings, i int) bool {
	before := slices.DeleteFunc(traits.InTopic(s, s.KeyIndexes()), func(k int) bool {
		return s.LevelOf(&s.Columns[k]) >= s.LevelOf(&s.Columns[i])
	})
	return !vocab.MacAddress.MatchString(s.Columns[i].Stats.First()) && vocab.IsHardID(s.Columns[i].Stats.First()) &&
		e.Shared(before, i)
}

// differ reports a key under whose names stand values of different kinds or sizes.
func differ(s *model.Stream, e *model.Readings, i int) bool {
	if len(e.Texts[i]) > payload.MaxDistinct {
		return false
	}
	types, sizes := traits.Differences(s, e, i, traits.Without(s.KeyIndexes(), i), traits.ValueIndexes(s))
	return types || sizes
}

// takesOver reports a key whose values each last a while, and do not come again, in what the other keys tell apart.
func takesOver(s *model.Stream, e *model.Readings, i int) bool {
	k := e.Sequence(traits.Without(s.KeyIndexes(), i), i)
	return k.Changes > 0 && k.Stays > 0 && k.Returns == 0 && !k.Together
}

// asRows is the guess that the names of a column are devices. A shorter key puts their values into one column, so
// that is offered only for names that may follow each other. A level of the topic that is taken back has all others
// found anew, so --pivot comes first where more levels stand behind it.
func asRows(s *model.Stream, c *model.Column, names []string, sideBySide bool) model.Guess {
	g := model.Guess{Stream: s.Name, Made: fmt.Sprintf("each %s has a row", c.Name), Names: names,
		Unless: "they are states, readings or kinds of messages of one device"}
	g.Key = slices.DeleteFunc(s.Keys(), func(name string) bool { return name == c.Name })
	t, at := s.Drafts[0], s.LevelOf(c)
	ofTopic := at >= 0 &&
		(s.OneValueEach() || len(g.Key) == 0 ||
			at == t.DeviceDepth()-1 && t.IsSingleValue() && len(s.Measurements()) > 0) && !c.Stats.ArePerMessage()
	inMessage := s.HasValue() || c.From == "key(@)" || c.Value != "" ||
		c.Type == "STRING" && strings.HasPrefix(c.From, "@.") && t.Several && len(s.Measurements()) > 0
	switch pivot := pivotWith(s, c, len(names)); {
	case ofTopic && (pivot == nil || len(names) == 1 || at == len(t.Levels)-1 && len(s.Keys()) == 1 && len(s.Drafts) == 1):
		levels := slices.Clone(t.Levels[:at+1])
		levels[at].Name = model.AnyLevel
		g.Devices, g.Unless = model.Devices(model.TopicPattern(levels)),
			"they are measurements, parts or kinds of messages of one device"
	case pivot != nil && (ofTopic || sideBySide || inMessage && s.Pivoted() == nil):
		g.Pivot, g.Unless = pivot, "they are measurements or parts of one device"
	}
	return g
}

// pivotWith is what --pivot needs to give the names of a key columns, too. nil if it cannot.
func pivotWith(s *model.Stream, c *model.Column, names int) (columns []string) {
	each := len(s.Columns) - len(s.Keys())
	if s.HasValue() && s.Pivoted() == nil {
		each = 1
	}
	if !traits.MayPivot(s) || names >= payload.MaxDistinct || each*names+len(s.Columns) > vocab.MaxColumns {
		return nil
	}
	if p := s.Pivoted(); p != nil && p.Rekeyed {
		return nil
	} else if p != nil {
		columns = slices.Clone(p.By)
	}
	return append(columns, c.Name)
}

// overwrites reports a key whose names have their values at the same time.
func overwrites(s *model.Stream, e *model.Readings, i int) bool {
	rest := traits.Without(s.KeyIndexes(), i)
	k := e.Sequence(rest, i)
	return e.SideBySide(k, rest, i) || k.Returns > 0 && k.Quick > 0
}

// branchOf is a table, seen from one level of its topic.
type branchOf struct {
	*model.Draft
	at int
}

func (b branchOf) level() *model.Level { return &b.Levels[b.at] }

// like reports topics with the same kind of message that end in the same way. Beside devices it is enough that they
// are as long.
func (b branchOf) like(o branchOf) bool {
	same := model.TopicFilter(b.Levels[b.at+1:]) == model.TopicFilter(o.Levels[o.at+1:]) ||
		o.level().Variable && b.at > 0 && len(b.Levels) == len(o.Levels)
	if !same || b.level().Key() == o.level().Key() || b.Rows != o.Rows || b.Format.Message != o.Format.Message {
		return false
	}
	return slices.ContainsFunc(b.Columns, func(c model.Column) bool {
		return !c.InTopic && !(b.at < len(b.Levels)-1 && b.Levels[b.at+1].Variable && c.Type != "DOUBLE") &&
			slices.ContainsFunc(o.Columns, func(k model.Column) bool { return k.From == c.From && k.Type == c.Type })
	})
}

// GuessedLevels lists the names in topics that stand beside others of their kind, and have no rows. Names that each
// of several devices has are its parts.
func GuessedLevels(tables []*model.Draft) (out []model.Guess) {
	var places []string
	beside := map[string][]branchOf{}
	for _, t := range tables {
		for at, l := range t.Levels {
			if t.Stream == "" || t.Name != "" || t.Product != "" || t.Profile != nil || l.Rest {
				break
			}
			place := strconv.Itoa(at) + model.TopicFilter(t.Levels[:at])
			if beside[place] == nil {
				places = append(places, place)
			}
			if beside[place] = append(beside[place], branchOf{t, at}); len(l.Names) > 1 {
				break
			}
		}
	}
	for _, place := range places {
		if g, ok := withoutRows(beside[place]); ok {
			out = append(out, g)
		}
	}
	return out
}

// withoutRows is the guess that some levels side by side are no devices.
func withoutRows(list []branchOf) (g model.Guess, ok bool) {
	open := slices.DeleteFunc(slices.Clone(list), func(b branchOf) bool {
		return !b.level().Variable && !b.level().MayBeDevice() && !b.mayBeHomonym()
	})
	var found []branchOf
	var names []string
	for _, b := range open {
		if !b.level().Variable && !slices.Contains(names, b.level().Text) && slices.ContainsFunc(open, b.like) {
			found, names = append(found, b), append(names, b.level().Text)
		}
	}
	if len(found) == 0 {
		return g, false
	}
	first := found[0]
	levels := slices.Clone(first.Levels[:first.at+1])
	levels[first.at] = model.Level{Variable: true, Name: "device"}
	for n := 2; slices.ContainsFunc(levels[:first.at], func(l model.Level) bool {
		return l.Name == levels[first.at].Name
	}); n++ {
		levels[first.at].Name = fmt.Sprint("device", n)
	}
	g = model.Guess{Stream: first.Stream, Made: "these topics are columns of one row", Names: names,
		Unless: "they are devices", Devices: model.Devices(model.TopicPattern(levels))}
	if len(found) == 1 || found[1].Stream != first.Stream {
		g.Made = "these topics are in other streams than those beside them, and are no rows"
	}
	return g, true
}

// MergeGuesses puts guesses together that are made of the same names: devices have several streams.
func MergeGuesses(list []model.Guess) (out []model.Guess) {
	for _, g := range list {
		if at := slices.IndexFunc(out, func(o model.Guess) bool {
			return o.Made == g.Made && !slices.ContainsFunc(g.Names, func(name string) bool {
				return !slices.Contains(o.Names, name)
			})
		}); at < 0 {
			out = append(out, g)
		} else if o := &out[at]; o.Stream != g.Stream && !slices.ContainsFunc(o.Also, func(x model.Guess) bool {
			return x.Stream == g.Stream
		}) {
			o.Also = append(o.Also, g)
		}
	}
	return out
}

// ofCounter reports a key that needs no other proof.
func ofCounter(s *model.Stream, c *model.Column) bool {
	return c.Class || traits.IsDoor(s, c) || traits.IsVehicle(s, c)
}

// Names reports a level that it knows to be variable.
func Names(d *catalog.TopicProfile, level string) bool {
	return d != nil &&
		(strings.Contains(d.Pattern, level) || strings.Contains(d.Pattern, strings.TrimSuffix(level, "}")+":"))
}

// guessedFirst is the guess that such a column is no name.
func guessedFirst(s *model.Stream) (out []model.Guess) {
	for _, c := range s.Columns {
		if c.MaybeKey && !c.Key {
			out = append(out,
				model.Guess{Stream: s.Name, Made: c.Name + " is the same in all messages, and is no part of the key",
					Names: c.Stats.Distinct, Unless: "more devices will send here, each with its own",
					Key: append(s.Keys(), c.Name)})
		}
	}
	return out
}

// mayBeHomonym reports such a word in the topic of lines without names: nothing shows whether it says what they are.
func (b branchOf) mayBeHomonym() bool {
	return b.Format.Name == "csv" && !b.level().UserSet && vocab.IsKnownWord(b.level().Text) &&
		vocab.MayBeHomonym(b.level().Text)
}

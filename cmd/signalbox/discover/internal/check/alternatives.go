package check

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// Messages do not say that "cellar" is a device and "eday" is not. Every such guess is therefore listed with the
// override that reverses it. Only IDs and unambiguous device columns are exempt.

// These are the levels of confidence in a key column.
const (
	keyIsGuess = iota
	keyByName
	keyByID
	keyIsFixed
)

// minNumericIDLength is the length from which a plain number is certainly an ID.
const minNumericIDLength = 10

// GuessedKeys lists the uncertain key columns, and the columns that look like keys but were not chosen.
func GuessedKeys(s *model.Stream, e *model.Readings) (out []model.Guess) {
	keys := s.KeyIndexes()
	order := slices.Clone(keys)
	slices.Reverse(order) // most specific first, because a site adds nothing to its devices
	slices.SortStableFunc(order, func(x, y int) int { return keyConfidence(s, e, y) - keyConfidence(s, e, x) })

	for n, i := range order {
		if c := &s.Columns[i]; isUncertainKey(s, e, keys, order[:n+1]) {
			names := c.Stats.Distinct
			// Take the names from the readings, because not every field becomes a row, and names differ by topic.
			if c.From == "key(@)" || len(s.Drafts) > 1 {
				names = e.Texts[i][1:]
			}
			out = append(out, rowPerNameGuess(s, c, names, hasConcurrentValues(s, e, i)))
		}
	}

	for i := range s.Columns {
		c := &s.Columns[i]
		undecided := !c.Key && !c.KeyGuessed && !c.KeyRejected
		if undecided && !traits.IsStop(s, c) && isKeyCandidate(s, e, keys, i) {
			out = append(out,
				model.Guess{Stream: s.Name, Names: c.Stats.Distinct, Key: append(s.Keys(), c.Name),
					Made:   fmt.Sprintf("column `%s` is not used to identify devices", c.Name),
					Unless: describeValues(c.Name, c.Stats.Distinct) + " are separate devices or sensors"})
		}
	}

	return slices.Concat(out, pairedEntityGuess(s, e), constantColumnGuesses(s))
}

// isUncertainKey reports whether the last column of ranked needs an alternative, given the better keys before it.
func isUncertainKey(s *model.Stream, e *model.Readings, keys, ranked []int) bool {
	before := ranked[:len(ranked)-1]
	i := ranked[len(ranked)-1]
	c, rest := &s.Columns[i], traits.Without(keys, i)
	if c.UserKey || isCounterKey(s, c) || e.IsPosition[i] {
		return false
	}

	confident := keyConfidence(s, e, i) > keyIsGuess
	isPrimary := func() bool { return !e.Varies(before) && (c.InTopic || !e.Shared(rest, i)) }
	if confident && (c.KeyFixed || isPrimary()) {
		return false
	}

	if addsRows := e.GroupCount(ranked) > e.GroupCount(before); !addsRows {
		quantity := c.InTopic && s.OneValueEach() && vocab.NamesQuantity(model.FirstWord(vocab.Snake(c.Stats.First())))
		// A single small number may be a reading that has not changed yet.
		isName := c.InTopic || c.Type == "STRING" || traits.Identifies(c)
		if isName && !quantity {
			return false
		}
	}

	listedTogether := !c.InTopic && confident && e.Sequence(rest, i).Together
	return !listedTogether || e.Shared(rest, i)
}

// pairedEntityGuess offers the other ID when two entities come in pairs, such as a bus and its charger. The pairing
// will change later.
func pairedEntityGuess(s *model.Stream, e *model.Readings) []model.Guess {
	keys := s.KeyIndexes()
	for _, k := range keys {
		c, rest := &s.Columns[k], traits.Without(keys, k)
		exempt := c.InTopic || c.KeyFixed || c.KeyGuessed
		if exempt || vocab.DeviceOwnID.MatchString(c.Name) || e.GroupCount(rest) == e.GroupCount(keys) {
			continue
		}

		for i := range s.Columns {
			o := &s.Columns[i]
			if isOtherEntityID(o, c) && slices.Equal(e.GroupBy(keys), e.GroupBy(append(slices.Clone(rest), i))) {
				key := slices.DeleteFunc(s.Keys(), func(name string) bool { return name == c.Name })
				return []model.Guess{{Stream: s.Name,
					Made:   fmt.Sprintf("devices are identified by column `%s` rather than `%s`", c.Name, o.Name),
					Names:  c.Stats.Distinct,
					Unless: fmt.Sprintf("%s is the real device ID, rather than %s", withExamples(o), withExamples(c)),
					Key:    append(key, o.Name)}}
			}
		}
	}

	return nil
}

// isOtherEntityID reports whether c is a non-key column that identifies a different entity than key does.
func isOtherEntityID(c, key *model.Column) bool {
	namedAsID := strings.HasSuffix(c.Name, "id") && traits.RankByName(*c) == model.RankDevice
	holdsIDs := c.Type == "STRING" && vocab.IsKind(c.Name) && c.Stats.AreIDs()
	if c.Key || (!namedAsID && !holdsIDs) {
		return false
	}
	return model.FirstWord(c.Name) != model.FirstWord(key.Name) && !vocab.GenericID.MatchString(c.Name) &&
		!c.Stats.ArePerMessage()
}

// isKeyCandidate reports whether column i changes within a row, and either is named like a device or part, or has the
// same names in every list.
func isKeyCandidate(s *model.Stream, e *model.Readings, keys []int, i int) bool {
	c := &s.Columns[i]
	measured := c.Stats.Words == 0 && (!c.Stats.Integers || c.Stats.Min < 0)
	if len(c.Stats.Distinct) < 2 || measured {
		return false
	}

	possibleID := !e.Varies(keys) && e.TooFewMessages(keys) && vocab.IDWord.MatchString(c.Name)
	switch r := traits.RankByName(*c); {
	case possibleID && !c.Stats.ArePerMessage() && traits.Jumps(s, e, keys): // nothing else explains the jumps
		return true
	case r == model.RankNone && s.Drafts[0].Rows == "":
		return false
	// A channel is excluded, because a radio changes it.
	case r == model.RankDevice, r == model.RankPart && !strings.Contains(c.Name, "chan"):
		return e.Sequence(keys, i).Changes > 0 && (c.Stats.Repeats || e.Sequence(keys, i).Together)
	}

	seq := e.Sequence(keys, i)
	if !seq.Together {
		return false
	}
	return (traits.Identifies(c) && seq.Returns == 0) || rotatesNames(c, seq)
}

// rotates reports whether a value changes with every reading, in a fixed order.
func rotates(seq model.Sequence) bool { return seq.InTurn && seq.Changes == seq.Pairs }

func rotatesNames(c *model.Column, seq model.Sequence) bool {
	return rotates(seq) && !c.Stats.AreStates()
}

// keyConfidence rates the evidence for key column i.
func keyConfidence(s *model.Stream, e *model.Readings, i int) int {
	c := &s.Columns[i]
	names := c.Stats.Distinct
	if perTopic := c.InTopic && c.Names == nil && len(s.Drafts) > 1; perTopic && len(e.Texts[i]) > 1 {
		names = e.Texts[i][1:]
	}

	switch {
	case len(names) == 0, c.Value != "", slices.ContainsFunc(names, vocab.IsMeasured):
		return keyIsGuess
	case c.KeyFixed:
		return keyIsFixed
	case c.InTopic && repeatsBelowDevices(s, e, i), mayBeMeasurementOrState(s, e, i, names):
		return keyIsGuess
	case holdsDeviceIDs(s, e, i, names):
		return keyByID
	case c.From == "key(@)" && (!c.Stats.AreIDs() || c.Stats.Words == 0):
		return keyIsGuess
	case !c.InTopic && isDeviceField(s, c):
		return keyByName
	case c.InTopic && Names(s.Drafts[0].Profile, c.From):
		return keyByName
	case c.InTopic && !haveDisjointValues(s, e, i) && areNumberedDevices(names):
		return keyByName
	}
	return keyIsGuess
}

// mayBeMeasurementOrState reports whether the names in key column i may be something other than devices.
func mayBeMeasurementOrState(s *model.Stream, e *model.Readings, i int, names []string) bool {
	c := &s.Columns[i]
	mixedValues := s.HasValue() && !traits.NamesDevices(c) && valuesDifferByKey(s, e, i)
	if mixedValues || hasSuccessiveValues(s, e, i) || slices.ContainsFunc(names, vocab.NamesQuantity) {
		return true
	}
	topicPerValue := s.OneValueEach() && c.InTopic
	return topicPerValue && (naming.AreCodes(names) || !vocab.IsHardID(names[0]))
}

// holdsDeviceIDs reports whether all names in column i are IDs of devices, rather than of messages.
func holdsDeviceIDs(s *model.Stream, e *model.Readings, i int, names []string) bool {
	c := &s.Columns[i]
	notID := func(n string) bool {
		shortNumber := len(n) < minNumericIDLength && !payload.NotNumber(n)
		return !vocab.IsHardID(n) || vocab.ClockOnly.MatchString(n) || shortNumber
	}
	if slices.ContainsFunc(names, notID) || (!c.Stats.Repeats && c.Stats.ArePerMessage()) {
		return false
	}
	return c.InTopic || traits.HasDeviceOnlyName(c) || e.Returns(i)
}

// isDeviceField reports whether the name of a payload field can only mean a device.
func isDeviceField(s *model.Stream, c *model.Column) bool {
	if s.HasValue() && (!traits.NamesDevices(c) || vocab.GenericID.MatchString(c.Name)) {
		return false
	}
	named := traits.HasDeviceOnlyName(c) && c.Name != "name"
	return named && (c.Type == "STRING" || traits.Identifies(c))
}

// areNumberedDevices reports names that differ only in a number and are not places: freezer1 and freezer2, but not
// zone1.
func areNumberedDevices(names []string) bool {
	unrelated := func(n string) bool { return !vocab.SameStem(n, names[0]) || !payload.NotNumber(n) }
	return !vocab.PlaceWord.MatchString(vocab.Snake(strings.TrimRight(names[0], "0123456789_-"))) &&
		!slices.ContainsFunc(names[1:], unrelated)
}

// haveDisjointValues reports whether the names in a key column have no value in common.
func haveDisjointValues(s *model.Stream, e *model.Readings, i int) bool {
	_, shared, names := traits.Spread(s, e, i)
	return names > 1 && shared == 0
}

// repeatsBelowDevices reports whether the IDs of a topic level occur below several devices, and so are not unique
// addresses.
func repeatsBelowDevices(s *model.Stream, e *model.Readings, i int) bool {
	before := slices.DeleteFunc(traits.InTopic(s, s.KeyIndexes()), func(k int) bool {
		return s.LevelOf(&s.Columns[k]) >= s.LevelOf(&s.Columns[i])
	})
	return !vocab.MacAddress.MatchString(s.Columns[i].Stats.First()) && vocab.IsHardID(s.Columns[i].Stats.First()) &&
		e.Shared(before, i)
}

// valuesDifferByKey reports whether the type or magnitude of the values depends on key column i.
func valuesDifferByKey(s *model.Stream, e *model.Readings, i int) bool {
	if len(e.Texts[i]) > payload.MaxDistinct {
		return false
	}
	types, sizes := traits.Differences(s, e, i, traits.Without(s.KeyIndexes(), i), traits.ValueIndexes(s))
	return types || sizes
}

// hasSuccessiveValues reports whether, within the other keys, each value of column i lasts a while and never returns.
func hasSuccessiveValues(s *model.Stream, e *model.Readings, i int) bool {
	seq := e.Sequence(traits.Without(s.KeyIndexes(), i), i)
	holdsThenChanges := seq.Changes > 0 && seq.Stays > 0
	return holdsThenChanges && seq.Returns == 0 && !seq.Together
}

// rowPerNameGuess builds the guess that the names in c are devices. A shorter key merges their values into one column,
// so it is offered only for names that may be successive. Overriding a topic level infers all others again, so --pivot
// is preferred when more levels follow.
func rowPerNameGuess(s *model.Stream, c *model.Column, names []string, sideBySide bool) model.Guess {
	g := model.Guess{Stream: s.Name, Made: fmt.Sprintf("each value of column `%s` is treated as a separate device",
		c.Name),
		Names:  names,
		Unless: describeValues(c.Name, names) + " are not devices, but states or message types"}
	g.Key = slices.DeleteFunc(s.Keys(), func(name string) bool { return name == c.Name })

	t, at := s.Drafts[0], s.LevelOf(c)
	topicLevel := false
	if at >= 0 && !c.Stats.ArePerMessage() {
		lastDeviceLevel := at == t.DeviceDepth()-1 && t.IsSingleValue() && len(s.Measurements()) > 0
		topicLevel = s.OneValueEach() || len(g.Key) == 0 || lastDeviceLevel
	}

	namesValue := s.HasValue() || c.From == "key(@)" || c.Value != ""
	namesElement := c.Type == "STRING" && strings.HasPrefix(c.From, "@.") && t.Several
	inMessage := namesValue || (namesElement && len(s.Measurements()) > 0)
	pivot := pivotColumns(s, c, len(names))
	soleKeyAtEnd := at == len(t.Levels)-1 && len(s.Keys()) == 1 && len(s.Drafts) == 1
	preferPattern := pivot == nil || len(names) == 1 || soleKeyAtEnd
	suitsPivot := sideBySide || (inMessage && s.Pivoted() == nil)

	switch {
	case topicLevel && preferPattern:
		levels := slices.Clone(t.Levels[:at+1])
		levels[at].Name = model.AnyLevel
		g.Devices = model.Devices(model.TopicPattern(levels))
		g.Unless = describeTopicNames(names, "a measurement or message type", "measurements or message types")
	case pivot != nil && (topicLevel || suitsPivot):
		g.Pivot = pivot
		g.Unless = describeValues(c.Name, names) + " are measurements or parts of one device"
	}
	return g
}

// maxGuessNames is the number of names that the condition of a guess shows.
const maxGuessNames = 3

// describeTopicNames returns a phrase saying what the names at a topic level are. It uses one for a single name, and
// several for more.
func describeTopicNames(names []string, one, several string) string {
	if len(names) == 1 {
		return prose.Name(names[0]) + " in the topic is " + one
	}
	return prose.FirstNames(names, maxGuessNames) + " in the topics are " + several
}

func describeValues(column string, names []string) string {
	return fmt.Sprintf("the values of `%s` (%s)", column, prose.FirstNames(names, maxGuessNames))
}

// pivotColumns returns the --pivot argument that also pivots c, or nil if that is impossible.
func pivotColumns(s *model.Stream, c *model.Column, names int) (columns []string) {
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

// hasConcurrentValues reports whether the names in key column i report at the same time.
func hasConcurrentValues(s *model.Stream, e *model.Readings, i int) bool {
	rest := traits.Without(s.KeyIndexes(), i)
	seq := e.Sequence(rest, i)
	return e.SideBySide(seq, rest, i) || (seq.Returns > 0 && seq.Quick > 0)
}

// topicBranch is a draft and one level of its topic.
type topicBranch struct {
	*model.Draft
	at int
}

func (b topicBranch) level() *model.Level { return &b.Levels[b.at] }

// resembles reports whether two topics have the same kind of message and the same ending. Next to a device level, the
// same depth is enough.
func (b topicBranch) resembles(o topicBranch) bool {
	besideDevices := o.level().Variable && b.at > 0 && len(b.Levels) == len(o.Levels)
	sameEnd := model.TopicFilter(b.Levels[b.at+1:]) == model.TopicFilter(o.Levels[o.at+1:]) || besideDevices
	sameFormat := b.Rows == o.Rows && b.Format.Message == o.Format.Message
	if !sameEnd || b.level().Key() == o.level().Key() || !sameFormat {
		return false
	}
	variableFollows := b.at < len(b.Levels)-1 && b.Levels[b.at+1].Variable
	return slices.ContainsFunc(b.Columns, func(c model.Column) bool {
		relevant := !c.InTopic && (!variableFollows || c.Type == "DOUBLE")
		return relevant &&
			slices.ContainsFunc(o.Columns, func(k model.Column) bool { return k.From == c.From && k.Type == c.Type })
	})
}

// GuessedLevels lists similar sibling topics that were not treated as devices. Names below several devices are parts,
// and are skipped.
func GuessedLevels(drafts []*model.Draft) (out []model.Guess) {
	var places []string
	beside := map[string][]topicBranch{}
	for _, t := range drafts {
		known := t.Name != "" || t.Product != "" || t.Profile != nil

		for at, l := range t.Levels {
			if t.Stream == "" || known || l.Rest {
				break
			}
			place := strconv.Itoa(at) + model.TopicFilter(t.Levels[:at])
			if beside[place] == nil {
				places = append(places, place)
			}
			beside[place] = append(beside[place], topicBranch{t, at})
			if len(l.Names) > 1 {
				break
			}
		}
	}

	for _, place := range places {
		if g, ok := siblingLevelGuess(beside[place]); ok {
			out = append(out, g)
		}
	}
	return out
}

// siblingLevelGuess builds the guess that sibling topic levels are not devices.
func siblingLevelGuess(list []topicBranch) (g model.Guess, ok bool) {
	open := slices.DeleteFunc(slices.Clone(list), func(b topicBranch) bool {
		return !b.level().Variable && !b.level().MayBeDevice() && !b.mayBeHomonym()
	})

	var found []topicBranch
	var names []string
	for _, b := range open {
		if !b.level().Variable && !slices.Contains(names, b.level().Text) && slices.ContainsFunc(open, b.resembles) {
			found = append(found, b)
			names = append(names, b.level().Text)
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

	g = model.Guess{Stream: first.Stream, Made: "the topics are assumed to name measurements, not devices",
		Names:   names,
		Unless:  describeTopicNames(names, "a device", "devices"),
		Devices: model.Devices(model.TopicPattern(levels))}
	if len(found) == 1 || found[1].Stream != first.Stream {
		g.Made = "the topic is assumed to name a kind of data, not a device"
	}
	return g, true
}

// MergeGuesses merges guesses about the same names, since a device may have several streams.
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

// isCounterKey reports whether c is a class, door or vehicle. Such keys need no further evidence.
func isCounterKey(s *model.Stream, c *model.Column) bool {
	return c.Class || traits.IsDoor(s, c) || traits.IsVehicle(s, c)
}

// Names reports whether a profile declares a variable topic level.
func Names(d *catalog.TopicProfile, level string) bool {
	return d != nil &&
		(strings.Contains(d.Pattern, level) || strings.Contains(d.Pattern, strings.TrimSuffix(level, "}")+":"))
}

// constantColumnGuesses lists constant columns that may become keys when more devices appear.
func constantColumnGuesses(s *model.Stream) (out []model.Guess) {
	for _, c := range s.Columns {
		if c.MaybeKey && !c.Key {
			out = append(out,
				model.Guess{Stream: s.Name, Made: "column " + prose.Name(c.Name) + " is constant, and not used to " +
					"identify devices",
					Names: c.Stats.Distinct,
					Unless: fmt.Sprintf("`%s` (always %s so far) is a device ID", c.Name,
						prose.Names(c.Stats.Distinct)),
					Key: append(s.Keys(), c.Name)})
		}
	}
	return out
}

// mayBeHomonym reports an ambiguous word in a CSV topic. Without field names, nothing shows whether it describes the
// values.
func (b topicBranch) mayBeHomonym() bool {
	guessedCSV := b.Format.Name == "csv" && !b.level().UserSet
	return guessedCSV && vocab.IsKnownWord(b.level().Text) && vocab.MayBeHomonym(b.level().Text)
}

package keys

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	maxNameSpaces = 4   // a string with more is a sentence
	minSerial     = 1e6 // larger numbers in an ID field are serial numbers
)

// rankColumns ranks each column as a key candidate.
func rankColumns(s *model.Stream, e *model.Readings) []model.Rank {
	ranks := make([]model.Rank, len(s.Columns))
	topicKey := slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Key && c.InTopic })
	for i := range s.Columns {
		c, r := &s.Columns[i], rankInStream(s, e, i)
		sparse := e.Filled(i)*2 < len(e.Instants) // most readings would have no key
		varyingID := r == model.RankDevice && vocab.IDWord.MatchString(c.Name) && len(c.Stats.Distinct) > 1
		weakConstant := r > model.RankKind && r != model.RankPosition && len(c.Stats.Distinct) == 1
		switch {
		case c.InTopic:
		case sparse && varyingID:
			r = model.RankUnlikely
		case sparse, isTopicConstant(s, c), weakConstant:
			r = model.RankNone
		}

		if r == model.RankAnyName && !topicKey && namesMachines(s, e, i) {
			r = model.RankDevice
		}
		secondID := r == model.RankDevice && topicKey && vocab.SenderTerm.MatchString(c.Name)
		// Beside a key in the topic, such an ID identifies the message unless its values recur.
		if secondID && !(e.Returns(i) && strings.HasSuffix(c.From, ".id")) {
			r = model.RankNone
		}

		ranks[i] = r
	}

	demoteCounts(s, ranks)
	demoteMessageIDs(s, e, ranks)
	return ranks
}

// namesMachines reports a string column named after a machine, whose values behave like IDs.
func namesMachines(s *model.Stream, e *model.Readings, i int) bool {
	c := &s.Columns[i]
	if c.Type != "STRING" || !vocab.MachineWord.MatchString(vocab.Snake(c.Name)) {
		return false
	}
	if vocab.IsID(c.Stats.Distinct[0]) || e.Sequence(nil, i).InTurn {
		return true
	}
	return e.Returns(i) && s.MainValue() == nil && !vocab.ActuatorName.MatchString(c.Name)
}

// rankElementFields ranks the fields that are named after their list as devices, as in doors: [{door: 1}, {door: 2}].
func rankElementFields(s *model.Stream, e *model.Readings, keys []int, ranks []model.Rank) {
	for i, c := range s.Columns {
		field, ok := strings.CutPrefix(c.From, "@.")
		namedAfterList := ok && strings.HasSuffix(s.Drafts[0].Rows, "."+field+"s")
		if !namedAfterList || vocab.HasMeasurement(field) || vocab.GenericValue.MatchString(field) {
			continue
		}
		ranks[i] = model.RankDevice
		if haveDuplicates(e, withKey(keys, i)) && c.Stats.Max <= 1 && c.Stats.Words == 0 {
			ranks[i] = model.RankNone // a state, as in inputs: [{input: 0}, {input: 0}]
		}
	}
}

// rankInStream ranks a column in the context of the other columns.
func rankInStream(s *model.Stream, e *model.Readings, i int) model.Rank {
	stateText := func(o model.Column) bool { return o.Name == "state" && o.Stats.Words > 0 }
	switch c := &s.Columns[i]; {
	case c.Name == "state_id" && c.Stats.Words == 0 && slices.ContainsFunc(s.Columns, stateText):
		return model.RankNone
	case traits.IsStop(s, c), traits.IsPassage(s, c), isLaterValue(s, e, i):
		return model.RankNone
	case traits.IsClass(s, e, i):
		return model.RankKind
	case traits.IsDoor(s, c) && strings.HasPrefix(c.From, "@"):
		return model.RankPart
	}
	return cmp.Or(rankOfElement(s, e, i), traits.RankBeside(s, i))
}

// isLaterValue reports a CSV value in the third or a later position that is not an ID. It is a log sentence, or a
// number that has been constant so far on devices with their own topics.
func isLaterValue(s *model.Stream, e *model.Readings, i int) bool {
	c := &s.Columns[i]
	if !laterCSVPosition.MatchString(c.From) {
		return false
	}

	if c.Stats.Words > 0 {
		return s.MainValue() == nil && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
			return strings.Contains(v, "=") || strings.Count(v, " ") > maxNameSpaces
		})
	}

	topics := traits.InTopic(s, s.KeyIndexes())
	_, changed := e.Changes(i, topics)
	return e.GroupCount(topics) > 1 && changed == 0 && c.Stats.Max < minNumericID
}

var laterCSVPosition = vocab.Compile(`^\$\[([2-9]|\d\d+)\]$`)

// mayBeName reports a column named like a device or place, or one that holds words and is not named like a value.
func mayBeName(c *model.Column) bool {
	switch traits.RankByName(*c) {
	case model.RankDevice, model.RankPart:
		return true
	case model.RankKind, model.RankAnyName:
		if vocab.Sender.MatchString(c.Name) {
			return true
		}
		namedAsID := strings.HasSuffix(c.Name, "id") || (vocab.IDWord.MatchString(c.Name) && c.Stats.Min > minSerial)
		if c.Type == "STRING" && !c.Stats.Mixed() {
			names := c.Stats.Words > 0 || c.Stats.LongNumbers() || namedAsID
			return names && !c.Stats.AreUnits() && !c.Stats.ArePerMessage()
		}
	}
	return false
}

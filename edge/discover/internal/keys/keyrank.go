package keys

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// rankInStream is that of a column among the others.
func rankInStream(s *model.Stream, e *model.Readings, i int) model.Rank {
	switch c := &s.Columns[i]; {
	case c.Name == "state_id" && c.Stats.Words == 0 && slices.ContainsFunc(s.Columns, func(o model.Column) bool {
		return o.Name == "state" && o.Stats.Words > 0
	}), traits.IsStop(s, c), traits.IsPassage(s, c), isLaterValue(s, e, i):
		return model.RankNone
	case traits.IsClass(s, e, i):
		return model.RankKind
	case traits.IsDoor(s, c) && strings.HasPrefix(c.From, "@"):
		return model.RankPart
	}
	return cmp.Or(rankOfElement(s, e, i), traits.RankBeside(s, i))
}

// isLaterValue reports the third or a later value of a line that names nobody: a sentence of a log, or a number that
// has not changed yet on devices which have their own topics.
func isLaterValue(s *model.Stream, e *model.Readings, i int) bool {
	c := &s.Columns[i]
	if !laterInLine.MatchString(c.From) {
		return false
	}
	if c.Stats.Words > 0 {
		return s.MainValue() == nil && slices.ContainsFunc(c.Stats.Distinct, func(v string) bool {
			return strings.Contains(v, "=") || strings.Count(v, " ") > 4
		})
	}
	topics := traits.InTopic(s, s.KeyIndexes())
	_, changed := e.Changes(i, topics)
	return e.GroupCount(topics) > 1 && changed == 0 && c.Stats.Max < 1000
}

var laterInLine = vocab.Compile(`^\$\[([2-9]|\d\d+)\]$`)

// mayBeName reports a column that is named as a device or a place is, or that holds words and is not called as a
// value is.
func mayBeName(c *model.Column) bool {
	switch traits.RankByName(*c) {
	case model.RankDevice, model.RankPart:
		return true
	case model.RankKind, model.RankAnyName:
		words := c.Type == "STRING" && (c.Stats.Words > 0 || c.Stats.LongNumbers() || strings.HasSuffix(c.Name, "id") ||
			vocab.IDWord.MatchString(c.Name) && c.Stats.Min > 1e6)
		return vocab.Sender.MatchString(c.Name) ||
			words && !c.Stats.Mixed() && !c.Stats.AreUnits() && !c.Stats.ArePerMessage()
	}
	return false
}

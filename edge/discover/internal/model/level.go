package model

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/vocab"
)

// Level is a level of a topic pattern.
type Level struct {
	Text     string // of a fixed one
	Known    bool   // a profile says that it is fixed
	Quantity bool   // it says what is measured, as one beside it does
	Variable bool
	Name     string   // of a variable one, "" if not known yet
	Names    []string // that were there
	Rest     bool     // # at the end
	UserSet  bool     // the user has said what it is
}

// NamesQuantity reports a fixed level that says what is measured.
func (l Level) NamesQuantity() bool {
	return !l.Variable && vocab.CoreQuantity.MatchString(vocab.Unaccented(l.Text))
}

// IsGivenName reports a word that the user may have chosen for one device. Beside shop/freezer, shop/oven is another
// kind.
func (l Level) IsGivenName() bool {
	name := strings.ToLower(l.Text)
	return len(name) > 2 && IsOwnName(l.Text) && !vocab.Plural.MatchString(name) &&
		!vocab.IsKind(name) && !vocab.KindName.MatchString(name) && !vocab.AreaName.MatchString(name) &&
		!vocab.RelayName.MatchString(vocab.Snake(name)) && !vocab.RelayName.MatchString(FirstWord(name)) &&
		!vocab.Collection.MatchString(name) && !vocab.Channels.MatchString(name)
}

// MayBeDevice reports a fixed level that is not known to be a measurement or a kind of message.
func (l Level) MayBeDevice() bool {
	name, thing := vocab.Snake(l.Text), strings.TrimRight(l.Text, "0123456789_-")
	switch {
	case l.UserSet, l.Text == "":
		return false
	case thing != l.Text && vocab.ActuatorName.MatchString(thing), vocab.EndsInThing(l.Text):
		return true
	}
	return !vocab.IsKnownWord(l.Text) && !vocab.NamesQuantity(name) && !vocab.VagueLevel.MatchString(l.Text) &&
		!vocab.BridgeTerm.MatchString(l.Text) && !vocab.TimeNames.MatchString(name) && !vocab.Technical.MatchString(name)
}

// IsOwnName reports a name that nobody gives to a value or to a part of a device.
func IsOwnName(name string) bool {
	return Level{Text: name}.MayBeDevice() && !vocab.SideName.MatchString(name) &&
		!vocab.ProgramWords()[vocab.Snake(name)] && vocab.PropertyOf(name) == ""
}

func (l *Level) Key() string {
	if l.Variable {
		return "{" + l.Name + strconv.FormatBool(l.Rest)
	}
	return l.Text
}

func FirstWord(name string) string {
	first, _, _ := strings.Cut(vocab.Snake(name), "_")
	return first
}

// CommonLevels is how many fixed levels two topics begin with.
func CommonLevels(x, y []Level) (n int) {
	for n < min(len(x), len(y)) && !x[n].Variable && !y[n].Variable && x[n].Text == y[n].Text {
		n++
	}
	return n
}

// TopicFilter is a topic pattern as a broker sees it.
func TopicFilter(levels []Level) string {
	plain := slices.Clone(levels)
	for i := range plain {
		plain[i].Name = ""
	}
	return TopicPattern(plain)
}

// UpTo is the topic of a mapping as far as the level that a column has, "" if it has none.
func UpTo(topic string, c decode.Column) string {
	before, _, has := strings.Cut(topic, c.From)
	if !has || !vocab.LevelName.MatchString(c.From) {
		return ""
	}
	return TopicFilter(LevelsOf(before + c.From))
}

package model

import (
	"slices"
	"strconv"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// Level is a level of a topic pattern.
type Level struct {
	Text     string // the text of a fixed level
	Known    bool   // the level is known to be fixed, for example from a profile
	Quantity bool   // it names a quantity, as a sibling does
	Variable bool
	Name     string   // the name of a variable level, or "" if it is not known yet
	Names    []string // the values seen
	Rest     bool     // it is the wildcard # at the end
	UserSet  bool     // the user set its role
}

// NamesQuantity reports whether l is a fixed level that says what is measured.
func (l Level) NamesQuantity() bool {
	return !l.Variable && vocab.CoreQuantity.MatchString(vocab.Unaccented(l.Text))
}

// IsGivenName reports whether the level is a word that the user may have chosen for one device. A word for a kind of
// device is not: beside shop/freezer, shop/oven is another kind.
func (l Level) IsGivenName() bool {
	name := strings.ToLower(l.Text)
	switch {
	case len(name) <= maxAbbreviation, !IsOwnName(l.Text), vocab.IsKind(name):
		return false
	case vocab.RelayName.MatchString(vocab.Snake(name)), vocab.RelayName.MatchString(FirstWord(name)):
		return false
	}
	return !matchesAny(name, vocab.Plural, vocab.KindName, vocab.AreaName, vocab.Collection, vocab.Channels)
}

// MayBeDevice reports whether l is a fixed level that is not known to be a measurement or a kind of message.
func (l Level) MayBeDevice() bool {
	name := vocab.Snake(l.Text)
	thing := strings.TrimRight(l.Text, "0123456789_-")
	switch {
	case l.UserSet, l.Text == "":
		return false
	case thing != l.Text && vocab.ActuatorName.MatchString(thing), vocab.EndsInThing(l.Text):
		return true
	case vocab.IsKnownWord(l.Text), vocab.NamesQuantity(name):
		return false
	}
	return !matchesAny(l.Text, vocab.VagueLevel, vocab.BridgeTerm) && !matchesAny(name, vocab.TimeNames, vocab.Technical)
}

// IsOwnName reports whether name denotes neither a value nor a part of a device.
func IsOwnName(name string) bool {
	mayBeDevice := Level{Text: name}.MayBeDevice() && !vocab.SideName.MatchString(name)
	return mayBeDevice && !vocab.ProgramWords()[vocab.Snake(name)] && vocab.PropertyOf(name) == ""
}

// Key returns a string that identifies the level among its siblings.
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

// CommonLevels counts the leading fixed levels that two topics share.
func CommonLevels(x, y []Level) (n int) {
	sameFixed := func(a, b Level) bool { return !a.Variable && !b.Variable && a.Text == b.Text }
	for n < min(len(x), len(y)) && sameFixed(x[n], y[n]) {
		n++
	}
	return n
}

// TopicFilter converts a topic pattern to an MQTT filter.
func TopicFilter(levels []Level) string {
	plain := slices.Clone(levels)
	for i := range plain {
		plain[i].Name = ""
	}
	return TopicPattern(plain)
}

// UpTo returns the topic filter up to the level that a column reads, or "" if it reads none.
func UpTo(topic string, c decode.Column) string {
	before, _, has := strings.Cut(topic, c.From)
	if !has || !vocab.LevelName.MatchString(c.From) {
		return ""
	}
	return TopicFilter(LevelsOf(before + c.From))
}

// Package infer runs the stages in order, applies overrides, and tries the result with the real decoder and engine.
package infer

import (
	"errors"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/clock"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// MayBeReading reports a message that deserves a warning if no mapping reads it. Commands and last wills do not.
func MayBeReading(topic string, payload []byte) bool {
	last := topic[strings.LastIndexByte(topic, '/')+1:]
	if !trial.Wanted(topic) || vocab.ToDevice.MatchString(last) {
		return false
	}
	return !vocab.PresenceLevel.MatchString(last) || !IsPresence(string(payload))
}

// Unreadable reports whether err means that no message could be read.
func Unreadable(err error) bool { return errors.Is(err, errUnreadable) }

// IsPresence reports a message that only states whether a device is online, such as a last will: a single word, or
// JSON that otherwise has only a name and a time.
func IsPresence(text string) bool {
	word := func(text string) bool { return vocab.GoneWord.MatchString(text) || clock.WillWords[text] != "" }
	text = strings.Trim(text, "\" \r\n")
	if !strings.HasPrefix(text, "{") {
		return word(text)
	}

	docs, err := decode.Look("json", "", "", false, []byte(text))
	if err != nil || len(docs) != 1 {
		return false
	}

	found := false
	for _, v := range docs[0].Members {
		switch name := vocab.Snake(v.Key); {
		case vocab.PresenceTerm.MatchString(name) && word(v.Text):
			found = true
		case vocab.OwnLink.MatchString(name) && v.Kind < decode.Array:
			found = true
		case !vocab.TimeNames.MatchString(name) && !vocab.WillTerm.MatchString(name):
			return false
		}
	}
	return found
}

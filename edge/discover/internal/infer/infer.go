// Package infer runs the stages in order, applies overrides, and tries the result with the real decoder and engine.
package infer

import (
	"errors"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/clock"
	"signalbox/edge/discover/internal/trial"
	"signalbox/edge/discover/internal/vocab"
)

// MayBeReading reports a message that somebody should know of, if nothing reads it. Commands and last wills come on
// each broker.
func MayBeReading(topic string, payload []byte) bool {
	last := topic[strings.LastIndexByte(topic, '/')+1:]
	return trial.Wanted(topic) && !vocab.ToDevice.MatchString(last) &&
		!(vocab.PresenceLevel.MatchString(last) && IsPresence(string(payload)))
}

// Unreadable reports the error of a search in which no message can be read.
func Unreadable(err error) bool { return errors.Is(err, errNothing) }

// IsPresence reports a message that only says whether its device is there, such as a last will: in a word, or in JSON
// that has nothing else but its name and its time.
func IsPresence(text string) bool {
	word := func(text string) bool { return vocab.GoneWord.MatchString(text) || clock.WillWords[text] != "" }
	if text = strings.Trim(text, "\" \r\n"); !strings.HasPrefix(text, "{") {
		return word(text)
	}
	docs, err := decode.Look("json", "", "", false, []byte(text))
	if err != nil || len(docs) != 1 {
		return false
	}
	says := false
	for _, v := range docs[0].Members {
		switch name := vocab.Snake(v.Key); {
		case vocab.PresenceTerm.MatchString(name) && word(v.Text), vocab.OwnLink.MatchString(name) && v.Kind < decode.Array:
			says = true
		case !vocab.TimeNames.MatchString(name) && !vocab.WillTerm.MatchString(name):
			return false
		}
	}
	return says
}

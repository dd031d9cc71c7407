package mqtt

import (
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"
)

// When topic filters overlap, some brokers send one copy of a message for each filter that matches, back to back.
// Mosquitto does so from version 2.1 on. Other brokers send the message once, so an equal message that follows it is a
// new one. The source learns which kind of broker it has from the messages that match several filters.
const (
	copyWithin   = 250 * time.Millisecond // a copy arrives this soon after its original
	minCopyScore = -3                     // the score at which the broker is assumed to send no copies
)

// copyDetector recognizes the copies of a QoS 1 message that overlapping filters cause. A copy has the same topic and
// payload as its original, and the next packet ID.
type copyDetector struct {
	possible bool // some filters overlap

	of   *entry    // the message of which copies are expected, or nil
	at   time.Time // when that message arrived
	id   uint16    // packet ID of that message, or of its latest copy
	left int       // number of copies that are still expected

	// score rises when an expected copy arrives, and falls when another message arrives instead. It stays between
	// minCopyScore and -minCopyScore. Once it has reached minCopyScore, no message counts as a copy.
	score int
}

// original returns the message of which m is a copy, or nil.
func (c *copyDetector) original(m paho.Message, hash uint64, now time.Time) *entry {
	if c.of == nil {
		return nil
	}

	looksLikeCopy := m.MessageID() == c.id+1 && c.of.hash == hash && now.Sub(c.at) < copyWithin
	if looksLikeCopy && c.score > minCopyScore {
		of := c.of
		c.id = m.MessageID()
		c.score = min(c.score+1, -minCopyScore)
		c.left--
		if c.left == 0 {
			c.of = nil
		}
		return of
	}

	c.of = nil
	c.score = max(c.score-1, minCopyScore)
	return nil
}

// expect takes a message that is not a copy, and expects one copy for each further filter that matches its topic.
func (c *copyDetector) expect(e *entry, topic string, filters []string, now time.Time) {
	fit := 0
	for _, f := range filters {
		if levelsMatch(strings.Split(f, "/"), strings.Split(topic, "/")) {
			fit++
		}
	}

	c.of = nil
	if fit > 1 {
		c.of = e
		c.at = now
		c.id = e.id
		c.left = fit - 1
	}
}

// overlap reports whether some topic matches more than one of the filters.
func overlap(filters []string) bool {
	for i, a := range filters {
		for _, b := range filters[:i] {
			if levelsMatch(strings.Split(a, "/"), strings.Split(b, "/")) {
				return true
			}
		}
	}
	return false
}

// levelsMatch reports whether a topic matches a filter, or whether some topic matches two filters. Both arguments are
// split into levels, and either may contain wildcards.
func levelsMatch(a, b []string) bool {
	for i := range max(len(a), len(b)) {
		switch {
		case (i < len(a) && a[i] == "#") || (i < len(b) && b[i] == "#"):
			return true
		case i == len(a) || i == len(b) || (a[i] != b[i] && a[i] != "+" && b[i] != "+"):
			return false
		}
	}
	return true
}

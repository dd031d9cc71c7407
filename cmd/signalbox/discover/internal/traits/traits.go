// Package traits answers the questions about streams and columns that several stages ask.
package traits

import "signalbox/cmd/signalbox/discover/internal/model"

// Branch returns the first level of a stream's topic.
func Branch(s *model.Stream) string {
	if len(s.Drafts) == 0 {
		return ""
	}
	return s.Drafts[0].Levels[0].Text
}

// hasNumbers reports whether c has had at least one numeric value.
func hasNumbers(c *model.Column) bool { return c.Stats.Min <= c.Stats.Max }

// isUnsigned reports whether c is a DOUBLE column of non-negative integers.
func isUnsigned(c *model.Column) bool {
	return c.Type == "DOUBLE" && c.Stats.Integers && c.Stats.Min >= 0
}

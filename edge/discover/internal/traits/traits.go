// Package traits answers the questions about streams and columns that several stages ask.
package traits

import "signalbox/edge/discover/internal/model"

func Branch(s *model.Stream) string {
	if len(s.Drafts) == 0 {
		return ""
	}
	return s.Drafts[0].Levels[0].Text
}

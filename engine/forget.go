package engine

import (
	"strings"

	"signalbox/engine/column/text"
)

// Forget removes the rejected readings, late readings and alerts of a device or a person. key maps columns of the
// stream to their values as text. Forget serves log entries of feature level 2; later ones use Purge.
func (e *Engine) Forget(stream string, key map[string]string) {
	e.mu.Lock()
	defer e.mu.Unlock()

	// Rows are stored as JSON. Each key column gets two patterns: one for a string value, and one for a number.
	var patterns []string
	for name, value := range key { // unordered: all have to be there
		patterns = append(patterns,
			string(text.AppendString(nil, name))+":"+string(text.AppendString(nil, value)),
			string(text.AppendString(nil, name))+":"+value)
	}

	gone := func(x ringRow) bool {
		if !strings.EqualFold(x.refused.Stream, stream) {
			return false
		}
		for i := 0; i < len(patterns); i += 2 {
			if !strings.Contains(x.refused.Row, patterns[i]) && !strings.Contains(x.refused.Row, patterns[i+1]) {
				return false
			}
		}
		return true
	}

	e.deleteRefused(gone)
	e.alerts.Retire(stream, key, "it was forgotten", true)
}

// Readers lists the streaming tables that read a stream, directly or through other tables.
func (e *Engine) Readers(stream string) []string { return e.cat.Readers(stream) }

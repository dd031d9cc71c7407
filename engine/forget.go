package engine

import (
	"strings"

	"signalbox/engine/text"
)

// Forget removes what the engine lists of a device or a person: rejected and late readings, and alerts. key has the values, as text, of
// columns of a stream. It serves log entries of feature level 2; later ones use Purge.
func (e *Engine) Forget(stream string, key map[string]string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var marks []string
	for name, value := range key { // unordered: all have to be there
		marks = append(marks, string(text.AppendString(nil, name))+":"+string(text.AppendString(nil, value)), string(text.AppendString(nil, name))+":"+value)
	}
	gone := func(x ringRow) bool {
		if !strings.EqualFold(x.x.Stream, stream) {
			return false
		}
		for i := 0; i < len(marks); i += 2 { // a text, or a number
			if !strings.Contains(x.x.Row, marks[i]) && !strings.Contains(x.x.Row, marks[i+1]) {
				return false
			}
		}
		return true
	}
	e.deleteRefused(gone)
	e.alerts.Retire(stream, key, "it was forgotten", true)
}

// Readers are the streaming tables that read a stream, directly or through others.
func (e *Engine) Readers(stream string) []string { return e.cat.Readers(stream) }

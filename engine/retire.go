package engine

import (
	"fmt"
	"strings"

	"signalbox/engine/errcode"
)

// Retire says that a device will not send again. key has the values, as text, of columns of a stream. Its alerts end, no rule waits for it,
// and in tables with state_ttl its rows expire with the next Apply. Its past stays, and a new reading counts as that of a new device.
// It returns what it did.
func (e *Engine) Retire(stream string, key map[string]string, why string) (string, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var left, stays, done []string
	for _, name := range e.cat.Readers(stream) {
		switch r := e.cat.find(name); {
		case r.quota.Suspended:
		case r.pipe.Expire(key):
			left = append(left, r.Name)
		case r.pipe.KeepsForEver(key):
			stays = append(stays, r.Name)
		}
	}
	if rules := e.alerts.Retire(stream, key, why, false); len(rules) > 0 {
		done = append(done, "these rules no longer watch it: "+strings.Join(rules, ", "))
	}
	if len(left) > 0 {
		done = append(done, "its rows leave "+strings.Join(left, ", "))
	}
	if len(stays) > 0 {
		done = append(done, fmt.Sprintf("its rows stay in %s: only a table with state_ttl lets rows go", strings.Join(stays, ", ")))
	}
	if len(done) == 0 {
		return "", errcode.Errorf(errcode.NotFound, "no table and no rule of %s has this device now. Write its name as the tables show it", stream)
	}
	return strings.Join(done, "; "), nil
}

package notify

import (
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// Match returns the matchers of a receiver. It returns none if the receiver is invalid.
func Match(d ddl.Document) alert.Matchers {
	r, err := parse(d)
	if err != nil {
		return nil
	}
	return r.match
}

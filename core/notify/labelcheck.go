package notify

import (
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// MatchWarning reports a receiver that matches on labels which the rules' alerts never have; "" = it does not.
func MatchWarning(d ddl.Document, rules []alert.Rule) string {
	r, err := parse(d)
	if err != nil || len(r.match) == 0 {
		return ""
	}
	return r.match.Warning(rules)
}

package health

import (
	"signalbox/core/catalog"
	"signalbox/engine/alert"
)

// Rules returns the built-in alert rules.
func Rules() (all []alert.Rule) {
	for _, b := range builtIn {
		change, _, _ := catalog.Read(b.files) // they are embedded, and valid
		for _, f := range change.Rules {
			rules, _ := alert.ParseRules([]byte(f.Text), f.Name)
			all = append(all, rules...)
		}
	}
	return all
}

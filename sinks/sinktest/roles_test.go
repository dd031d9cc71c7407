package sinktest

import (
	"strings"
	"testing"

	"signalbox/sinks"
	"signalbox/sinks/exampledb"
)

type wrongPurge struct{ sinks.Database }

func (wrongPurge) Purge(sinks.Purge) error { return nil }

type onlyInOrder struct{ sinks.Database }

func (onlyInOrder) TakesEarly() bool { return false }

func TestAMissingCapabilityFailsTheRole(t *testing.T) {
	db := exampledb.Open(exampledb.NewServer(), nil)
	for want, err := range map[string]error{
		"lacks Purge": checkDatabase(wrongPurge{db}),
		"TakesEarly":  checkDatabase(onlyInOrder{db}),
		"SetStamp":    checkDatabase(&model{}),
		"StoredRows":  checkStore(&model{}),
		"EveryNode":   checkStore(db),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

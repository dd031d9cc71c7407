package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/core/client/admin"
)

// timingAlerts are the built-in alerts that a slow or full machine can cause, or the moment of a health sample.
var timingAlerts = []string{"NodeOverloaded", "StreamHeldBack", "DiskFilling", "SinkBehind", "AgentBehind",
	"BrokerAway", "ReadingsRejected"}

// pagesQuery returns the built-in alerts that have fired, and the codes of the conditions that are about to fire one.
const pagesQuery = "SELECT rule FROM alerts_history WHERE rule_group = 'signalbox' AND to_state = 'firing' " +
	"UNION SELECT code FROM `$conditions` WHERE notify"

// expectPages fails if a healthy system has raised a built-in alert other than the expected ones.
func expectPages(t testing.TB, core *admin.Client, expected ...string) {
	t.Helper()
	var csv string
	eventually(t, "the built-in alerts", func(ctx context.Context) error {
		rows, err := core.QueryText(ctx, pagesQuery, "csv")
		if err == nil {
			csv = string(rows.Text)
		}
		return err
	})
	if err := unexpectedPages(strings.Fields(csv)[1:], expected); err != nil {
		t.Errorf("%v\n%s", err, conditionsOf(t, core))
	}
}

func unexpectedPages(pages, expected []string) error {
	pages = slices.DeleteFunc(pages, func(name string) bool {
		return slices.Contains(timingAlerts, name) || slices.Contains(expected, name)
	})
	if len(pages) > 0 {
		return fmt.Errorf("unexpected built-in alerts: %s", strings.Join(pages, ", "))
	}
	return nil
}

func conditionsOf(t testing.TB, core *admin.Client) string {
	s, err := core.Status(t.Context())
	return fmt.Sprint(s.Conditions, err)
}

// expectNoPagesIn is expectPages for the node that a shell reaches by default.
func expectNoPagesIn(t *testing.T, paste func(string) (string, bool), expected ...string) {
	t.Helper()
	out, ok := paste("signalbox query --format csv '" + strings.ReplaceAll(pagesQuery, "'", `'\''`) + "' 2>/dev/null\n")
	if !ok {
		t.Fatal(out)
	}
	if err := unexpectedPages(strings.Fields(out)[1:], expected); err != nil {
		t.Error(err)
	}
}

package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// TestForgetErasesAlerts forgets two buses while PostgreSQL is down, and kills the leader before it is back. The alert of
// one bus has ended, and that of the other fires.
func TestForgetErasesAlerts(t *testing.T) {
	suite.Part(t, "postgres")
	t.Parallel()
	server := devservices.Postgres(t)
	db, err := sql.Open("pgx", server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()

	a := &application{t: t, broker: devservices.Mosquitto(t).URL, readings: map[busAt]int{}}
	a.cluster = startCluster(t, 3, fmt.Sprintf("postgres: {url: %q}\nmqtt: {brokers: [%q]}\n", server.URL, a.broker))
	a.apply(a.write("stream.sql", outputStream),
		a.write("alerts.yaml", "groups: [{name: load, rules: [{alert: Full, from: bus, by: [bus], expr: n >= 1000}]}]"))
	a.agent("depot", a.broker, "mappings: [{topic: in}]\n")
	a.devices = a.connect()

	databaseHas := func(want string) {
		t.Helper()
		for _, table := range []string{"alerts", "alerts_history"} {
			eventually(t, "the buses in "+table, func(ctx context.Context) error {
				var got string
				query := "SELECT coalesce(string_agg(DISTINCT labels->>'bus', ' '), '') FROM signalbox." + table
				if err := db.QueryRowContext(ctx, query).Scan(&got); err != nil || got != want {
					return fmt.Errorf("got %q, want %q: %w", got, want, err)
				}
				return nil
			})
		}
	}
	for _, bus := range []string{"ended", "fires", "stays"} {
		a.send(bus, time.Now(), 1000, "")
	}
	a.send("ended", time.Now().Add(time.Millisecond), 1, "")
	a.awaitReadings()
	databaseHas("ended fires stays")
	a.expectStates("ended", "fires", "stays")

	server.Kill()
	a.command("forget", "bus", "ended", "--yes")
	a.command("forget", "bus", "fires", "--yes")
	leader := a.cores[a.leads()]
	leader.kill()
	server.Start()
	databaseHas("stays")
	a.expectStates("stays")

	leader.start()
	a.everybodyReady(t)
	a.command("sinks", "sync", "postgres")
	eventually(t, "all sinks to catch up", a.settled)
	databaseHas("stays")
	for _, table := range []string{"alerts", "alerts_history", "alerts_episodes"} {
		a.answers("SELECT DISTINCT labels['bus'] FROM "+table, "stays")
	}

	// A bus that sends again has alerts as usual.
	a.send("fires", time.Now(), 1000, "")
	databaseHas("fires stays")
	a.expectStates("fires", "stays")
}

// expectStates waits until the broker retains the alert states of exactly these buses.
func (a *application) expectStates(buses ...string) {
	a.t.Helper()
	eventually(a.t, "the retained states", func(ctx context.Context) error {
		retained, err := a.retained(ctx, "signalbox/state/load/#")
		lacks := func(bus string) bool { return !strings.Contains(strings.Join(retained, ""), `"bus":"`+bus+`"`) }
		if err == nil && (len(retained) != len(buses) || slices.ContainsFunc(buses, lacks)) {
			err = fmt.Errorf("got %q, want those of %q", retained, buses)
		}
		return err
	})
}

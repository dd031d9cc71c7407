package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

func TestPageMarksWhatIsBeingLost(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	var fails atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if fails.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	t.Cleanup(hook.Close)

	c, send := shopOf(t, map[string]string{
		"a.sql": "CREATE STREAM probe (time TIMESTAMP, id STRING, code STRING) OPTIONS (key 'id');",
		"a.yaml": fmt.Sprintf(`groups: [{name: g, rules: [{alert: Odd, from: probe, expr: code = 'odd', by: [id]}]}]
receivers: [{name: hook, url: %q, wait: 0s}]`, hook.URL),
	}, `probe,id=a code="1"`+"\n"+`probe,id=b code="x"`+"\n"+`probe,id=c code="y"`+"\n")
	c.answers("SELECT count(*) FROM probe", "3")
	b := openBrowser(t, c.url(0))

	t.Run("a receiver fails after a good test", func(t *testing.T) {
		b.open(t, "/alerts/rules")
		b.clickText(t, "#receivers button", "Test")
		b.contains(t, "dialog", "200 OK")
		b.clickText(t, "dialog button", "Close")

		fails.Store(true)
		send(`probe,id=d code="odd"` + "\n")
		b.contains(t, "#receivers .bad", "500")
		b.open(t, "/")
		b.contains(t, ".notices", "receiver_failing")
	})

	t.Run("a backfill rejects readings", func(t *testing.T) {
		c.apply(c.write("b.sql", "CREATE STREAMING TABLE codes AS SELECT time, id, CAST(code AS INT) AS code FROM STREAM probe"))
		b.open(t, "/table/codes")
		b.contains(t, ".mark", "rejected 3 readings of its backfill")
		b.shows(t, "/tables", "#tables .badge", "Rows rejected")

		c.apply("--yes", c.write("b.sql", "CREATE STREAMING TABLE codes AS SELECT time, id, try_cast(code AS INT) AS code FROM STREAM probe"))
		b.shows(t, "/table/codes", "#count", "4 rows")
	})

	t.Run("an agent gets only bad messages", func(t *testing.T) {
		send(strings.Repeat("no line protocol\n", 3))
		b.open(t, "/fleet")
		b.contains(t, "#fleet .badge.warn", "live")
		b.until(t, `document.querySelector('#fleet [data-part=reason]').textContent !== ''`)
	})
}

func TestEmptyScreensSayWhatToDo(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	b := openBrowser(t, startCluster(t, 1, "").url(0))
	for path, command := range map[string]string{"/": "signalbox apply", "/tables": "signalbox apply", "/sql": "signalbox apply",
		"/pipeline": "signalbox apply", "/fleet": "signalbox-edge"} {
		b.open(t, path)
		b.contains(t, "main .empty code", command)
	}
}

func TestACauseIsListedAboveItsEffects(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, _ := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"], "rules.yaml": `groups:
  - name: cold
    rules: [{alert: Absent, from: freezers, absent_for: 2s, by: [freezer], labels: {severity: critical}}]`},
		"freezers,freezer=F1 celsius=1\nfreezers,freezer=F2 celsius=1\n")
	b := openBrowser(t, c.url(0))
	b.shows(t, "/alerts?rule=Absent", "#alerts [data-part=state]", "no data no data")

	// This is the built-in rule without its delay.
	c.apply(c.write("away.yaml", "groups: [{name: signalbox, rules: [{alert: BrokerAway, from: '`$health`', "+
		"expr: state = 'no source', by: [agent], labels: {severity: critical}}]}]"))
	c.process("cut-off", "signalbox-edge", "--agent", "cut-off", "--core", c.addrs[0], "--data-dir", t.TempDir(), "--http", "",
		"--mqtt-brokers", "tcp://"+devservices.FreeAddress(t),
		"--config", c.write("cut-off.yaml", "mappings: [{topic: 'shop/{name}', format: line_protocol}]")).start()
	for _, path := range []string{"/alerts", "/"} {
		b.open(t, path)
		b.until(t, `/BrokerAway.*Absent.*Absent/.test(document.getElementById('alerts').textContent)`)
	}
}

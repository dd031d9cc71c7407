package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

func TestActionsDoWhatTheyName(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	lines := "freezers,freezer=healthy celsius=-20\nfreezers,freezer=F.x celsius=1\nfreezers,freezer=Fax celsius=1\n"
	for i := range 60 {
		lines += fmt.Sprintf("freezers,freezer=F.%02d celsius=1\n", i)
	}
	c, _ := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"],
		"rules.yaml": "groups: [{name: g, rules: [{alert: Warm, from: freezers, expr: celsius > 0, by: [freezer]}]}]"}, lines)
	b := openBrowser(t, c.url(0))
	b.do(t, chromedp.EmulateViewport(desktop, 1000))
	confirm := func(t *testing.T, fields ...string) {
		t.Helper()
		for i := 0; i < len(fields); i += 2 {
			b.fill(t, fields[i], fields[i+1])
		}
		b.clickText(t, "dialog button.main", "")
		b.until(t, `!document.querySelector('dialog')`)
	}

	t.Run("a healthy device is silenced before maintenance", func(t *testing.T) {
		b.open(t, "/key/freezer/healthy")
		b.clickText(t, ".heading button", "Silence")
		confirm(t, "for", "95m", "why", "new compressor")
		b.open(t, "/alerts")
		b.contains(t, "#silences", `freezer="healthy"`)
		b.contains(t, "#silences", "localnew compressor")
	})

	t.Run("a selection is silenced, and nothing else", func(t *testing.T) {
		b.shows(t, "/alerts?q=F.", "h2", "Active61 matching")
		b.clickText(t, ".bulk label", "Select all 61")
		b.clickText(t, ".bulk button", "Silence 61 alerts")
		confirm(t)
		b.shows(t, "/alerts?state=silenced", "h2", "Silenced61")
	})

	t.Run("a double click ends no silence", func(t *testing.T) {
		b.clickText(t, "summary", "silences")
		count := evaluate[int](t, b, "document.getElementById('silences').rows.length")
		x, y := b.centreOf(t, "#silences button")
		b.do(t, chromedp.MouseClickXY(x, y))
		x, y = b.centreOf(t, "dialog button.main")
		b.do(t, chromedp.MouseClickXY(x, y, chromedp.ClickCount(2)))
		b.holds(t, `!document.querySelector('dialog button.main').disabled`)
		b.contains(t, "dialog", `freezer="healthy"`)
		confirm(t)
		b.until(t, fmt.Sprintf("document.getElementById('silences').rows.length === %d", count-1))
	})

	t.Run("a silence is ended from its alert", func(t *testing.T) {
		b.open(t, "/alerts?q=freezer%3DF.00")
		b.clickText(t, "#alerts button", "")
		b.clickText(t, "dialog button", "End silence")
		confirm(t)
		b.until(t, `!document.getElementById('alerts').textContent.includes('silenced')`)
	})

	t.Run("an earlier acknowledgement stays", func(t *testing.T) {
		c.prints([]string{"alerts", "ack", "freezer=Fax", "--why", "ticket 4711"}, "acknowledged")
		b.open(t, "/alerts?q=x")
		b.contains(t, "#alerts", "ticket 4711")
		b.clickText(t, ".bulk label", "Select all 2")
		b.clickText(t, ".bulk button", "Acknowledge 2 alerts")
		confirm(t, "why", "all seen")
		c.answers("SELECT acknowledged_reason FROM `alerts$episodes` WHERE acknowledged_at IS NOT NULL ORDER BY 1", "all seen", "ticket 4711")
	})

	t.Run("closing asks first", func(t *testing.T) {
		b.open(t, "/alerts?q=freezer%3DFax")
		b.clickText(t, "#alerts button", "")
		b.do(t, chromedp.EmulateViewport(360, 700))
		b.checkAccess(t, "/alerts?q=freezer%3DFax")
		b.clickText(t, "dialog button", "Close alert")
		c.answers("SELECT count(*) FROM alerts WHERE state = 'firing' AND rule = 'Warm'", "62")
		confirm(t)
		c.answers("SELECT count(*) FROM alerts WHERE state = 'firing' AND rule = 'Warm'", "61")
	})

	t.Run("a role sees only its actions", func(t *testing.T) {
		for role, want := range map[string]string{"read": "", "operate": "New silence…"} {
			b.logIn(t, c.url(0), role+"r", "--role", role)
			b.contains(t, "#user", role+"r")
			b.shows(t, "/alerts?q=nothing", "main .heading button", want)
			b.shows(t, "/alerts/rules", "#rules button", "")
			b.open(t, "/alerts")
			if n := evaluate[int](t, b, `document.querySelectorAll('#alerts :is(button, input), #silences button').length`); (n == 0) != (want == "") {
				t.Errorf("the role %s has %d controls", role, n)
			}
		}
	})

	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}

func TestEndingASilencePagesNobodyForAnAcknowledgedAlert(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	hook := newWebhook(t)
	c, send := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"], "rules.yaml": `
groups: [{name: g, rules: [{alert: Warm, from: freezers, expr: celsius > 0, by: [freezer]}]}]
receivers: [{name: hook, wait: 0s, match: [alertname=Warm], url: '` + hook.url + `'}]`}, "freezers,freezer=seen celsius=1\n")
	pages := func(freezer string) (n int) {
		for _, a := range hook.of("Warm") {
			if a.Labels["freezer"] == freezer {
				n++
			}
		}
		return n
	}
	awaitPage := func(freezer string) {
		eventually(t, "a page for "+freezer, func(context.Context) error {
			if pages(freezer) == 0 {
				return errors.New("none")
			}
			return nil
		})
	}
	awaitPage("seen")

	b := openBrowser(t, c.url(0))
	confirm := func() {
		b.clickText(t, "dialog button.main", "")
		b.until(t, `!document.querySelector('dialog')`)
	}
	b.open(t, "/alerts")
	b.clickText(t, ".bulk label", "Select")
	b.clickText(t, ".bulk button", "Acknowledge 1 alert")
	confirm()
	b.clickText(t, "main .heading button", "New silence")
	b.fill(t, "match", "alertname=Warm")
	confirm()

	send("freezers,freezer=unseen celsius=1\n")
	b.shows(t, "/alerts?state=silenced", "h2", "Silenced2")
	b.clickText(t, "summary", "silence")
	b.clickText(t, "#silences button", "")
	confirm()

	// The end of the silence concerns both alerts at once, so a second page for the first would not come later.
	awaitPage("unseen")
	if n := pages("seen"); n != 1 {
		t.Errorf("%d pages for the acknowledged alert, want 1", n)
	}
}

func TestSilencingAWarningLeavesItsCriticalTwin(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, _ := shopOf(t, map[string]string{"cold.sql": coldRoom["cold.sql"], "rules.yaml": `groups: [{name: g, rules: [
  {alert: Warm, from: freezers, expr: celsius > 0, by: [freezer], labels: {severity: warning}},
  {alert: Warm, from: freezers, expr: celsius > 5, by: [freezer], labels: {severity: critical}}]}]`}, "freezers,freezer=F1 celsius=9\n")
	b := openBrowser(t, c.url(0))

	b.shows(t, "/alerts?q=severity%3Dwarning", "h2", "Active1 matching")
	b.clickText(t, ".bulk label", "Select all 1")
	b.clickText(t, ".bulk button", "Silence 1 alert")
	b.clickText(t, "dialog button.main", "Silence")
	b.shows(t, "/alerts?state=silenced", "#alerts [data-part=severity]", "warning")
}

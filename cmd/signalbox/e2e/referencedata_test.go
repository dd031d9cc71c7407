package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	paho "github.com/eclipse/paho.mqtt.golang"
	"github.com/jackc/pgx/v5/pgconn"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/cookbook"
	"signalbox/deploy/dev/suite"
)

// trickyText must stay text in the page, in queries and in exports.
var trickyText = []string{"<b>", "'", "=1+1"}

// plant runs a recipe of the cookbook, with an agent and a broker.
type plant struct {
	*cluster
	devices paho.Client
}

// startPlant takes the texts of a recipe's files, by their names.
func startPlant(t *testing.T, recipe map[string]string) *plant {
	broker := devservices.Mosquitto(t)
	p := &plant{cluster: startCluster(t, 1, strings.ReplaceAll(recipe["core.yaml"], "tcp://broker:1883", broker.URL))}
	args := []string{"apply", "--core", p.url(0), cookbook.Path(t, "schema.sql")}
	for name, text := range recipe {
		if name != "core.yaml" && filepath.Ext(name) != ".pgsql" {
			args = append(args, p.write(name, text))
		}
	}
	if out := mustRun(t, "signalbox", args...); strings.Contains(strings.ToLower(out), "warning") {
		t.Error(out)
	}
	p.agent("plant", broker.URL, "linger: 0s\nmappings: [{topic: 'plant/{name}', format: line_protocol}]\n")
	p.devices = paho.NewClient(paho.NewClientOptions().AddBroker(broker.URL).SetClientID("devices"))
	await(t, p.devices.Connect())
	t.Cleanup(func() { p.devices.Disconnect(100) })
	return p
}

func (p *plant) report(t *testing.T, machine, fields string, at time.Time) {
	line := fmt.Sprintf("machine,machine_id=%s %s %d", machine, fields, at.UnixNano())
	await(t, p.devices.Publish("plant/all", 1, false, line))
}

// prints waits until a command's output has a text.
func (p *plant) prints(t *testing.T, want string, args ...string) {
	t.Helper()
	eventually(t, strings.Join(args, " "), func(context.Context) error {
		if out, stderr, _ := run(t, "signalbox", append(args, "--core", p.url(0))...); !strings.Contains(out+stderr, want) {
			return fmt.Errorf("got %s%s, want %s", out, stderr, want)
		}
		return nil
	})
}

func TestProductionAgainstOrdersInPostgres(t *testing.T) {
	suite.Part(t, "browser")
	suite.Part(t, "postgres")
	t.Parallel()
	server := devservices.Postgres(t)
	erp, err := pgconn.Connect(t.Context(), server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer erp.Close(t.Context())
	change := func(sql string) {
		if err := erp.Exec(t.Context(), sql).Close(); err != nil {
			t.Fatal(err)
		}
	}
	recipe := cookbook.Files(t, "reference-data/orders-from-postgres")
	change(recipe["erp.pgsql"])
	recipe["core.yaml"] = regexp.MustCompile(`postgres://\S+`).ReplaceAllString(recipe["core.yaml"], server.URL)
	p := startPlant(t, recipe)
	p.prints(t, "saw,A-17,Shelf,500", "query", "--format", "csv", "SELECT * FROM orders")
	p.report(t, "saw", "n=125i", time.Now())
	p.prints(t, "A-17,125", "query", "--format", "csv", "SELECT order_id, made FROM production")

	change("UPDATE orders SET open = true")
	p.prints(t, "It keeps its 1 row", "status")
	p.report(t, "saw", "n=5i", time.Now())
	p.prints(t, "A-17,130", "query", "--format", "csv", "SELECT order_id, made FROM production")

	change("UPDATE orders SET open = (id = 'A-18'), product = '=1+1 <b>''x'")
	p.prints(t, "A-18,=1+1 <b>'x", "query", "--format", "csv", "SELECT order_id, product FROM orders")
	p.report(t, "saw", "n=20i", time.Now())
	p.prints(t, "A-18,20", "query", "--format", "csv", "SELECT order_id, made FROM production")
	b := openBrowser(t, p.url(0))
	b.shows(t, "/", "[id='rows:Open orders'] td", "saw A-18 =1+1 <b>'x 20 80 25")
	b.shows(t, "/", "[id='rows:production'] td", "A-17 130 A-18 20")
	b.checkViews(t, desktop, "/", "/table/orders")
	b.until(t, `!document.querySelector('main td b, main td button')`)
	p.prints(t, "come from the source erp", "rows", "set", "orders", "machine_id=saw", "--to", "target=1")
	if problems := b.complaints(); len(problems) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(problems, "; "))
	}
}

// fill types into a field of the dialog.
func (b *browser) fill(t *testing.T, name, value string) {
	t.Helper()
	b.until(t, fmt.Sprintf(`(document.querySelector('dialog [name=%s]').value = %q, true)`, name, value))
}

func TestDowntimeByTheReasonsThatOperatorsChose(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	p := startPlant(t, cookbook.Files(t, "reference-data/downtime-by-reason"))
	begin := time.Now().Truncate(time.Second).Add(-10*time.Hour + 123456*time.Microsecond)
	for i := range 4 { // stops of 10, 20, 30 and 40 minutes
		stop := begin.Add(time.Duration(i) * time.Hour)
		p.report(t, "saw", `state="stop"`, stop)
		p.report(t, "saw", `state="run"`, stop.Add(time.Duration(i+1)*10*time.Minute))
	}
	p.prints(t, "n\n8", "query", "--format", "csv", "SELECT count(*) AS n FROM machine")
	b := openBrowser(t, p.url(0))
	b.do(t, chromedp.EmulateViewport(desktop, 800))
	const stops, reasons = "[id='rows:Stops'] ", "[id='rows:reasons'] "
	const chosen = stops + "td:last-child"
	b.shows(t, "/", chosen, "Choose… Choose… Choose… Choose…")

	for i, text := range trickyText {
		b.clickText(t, "main button", "Add row")
		b.fill(t, "reason", text)
		b.fill(t, "planned", "false")
		b.clickText(t, "dialog button", "Save")
		b.contains(t, reasons+"td", text)
		b.clickText(t, fmt.Sprintf("%str:nth-child(%d) button", stops, i+1), "Choose")
		b.clickText(t, "dialog .options button", text)
		b.contains(t, chosen, text)
	}
	b.shows(t, "/", chosen, "<b> ' =1+1 Choose…")
	b.shows(t, "/", ".pie li", "<b> 40 min 40.0 % ' 30 min 30.0 % =1+1 20 min 20.0 % No reason yet 10 min 10.0 %")
	b.until(t, `!document.querySelector('main td b')`)
	p.prints(t, "reason\n=1+1\n'\n<b>\n", "query", "--format", "csv", "SELECT reason FROM stop_reasons ORDER BY since")
	p.prints(t, "\n=1+1,false\n", "export", "reasons", "--format", "csv", "--output", "-")
	if csv := b.download(t, "Stops.csv"); !strings.Contains(csv, "'=1+1") || !strings.Contains(csv, "<b>") {
		t.Errorf("a spreadsheet would not show the reasons as text: %s", csv)
	}

	t.Log("Someone else chooses a reason while the list is open.")
	b.clickText(t, stops+"button", "Choose")
	p.prints(t, "added", "rows", "set", "stop_reasons", "machine_id=saw", "since="+begin.Format(time.RFC3339Nano),
		"--to", "reason=Tool change")
	b.clickText(t, "dialog .options button", "Jam")
	b.contains(t, "dialog [role=status]", "now has reason = Tool change (last edited by local")
	b.checkViews(t, desktop, "/")
	b.clickText(t, "dialog button", "Cancel")
	b.clickText(t, stops+"button", "Tool change")
	b.clickText(t, "dialog button", "Clear")
	b.shows(t, "/", chosen, "<b> ' =1+1 Choose…")

	t.Log("Someone else edits a row while its dialog is open.")
	b.open(t, "/table/reasons")
	b.clickText(t, `button[aria-label="Edit '"]`, "Edit")
	b.fill(t, "planned", "")
	p.prints(t, "already has planned = false", "rows", "set", "reasons", "reason='", "--to", "planned=true")
	p.prints(t, "or use --overwrite", "rows", "delete", "reasons", "reason='")
	p.prints(t, "changed", "rows", "set", "reasons", "reason='", "--to", "planned=true", "--if", "planned=false")
	b.clickText(t, "dialog button", "Save")
	b.contains(t, "dialog [role=status]", "now has planned = true")
	b.do(t, chromedp.EmulateViewport(phone, 800))
	b.checkViews(t, phone, "/table/reasons")
	b.checkAccess(t, "/table/reasons")
	b.clickText(t, "dialog button", "Load the current row")
	b.until(t, `document.querySelector('dialog[open] [name=planned]').value === 'true'`)
	b.clickText(t, "dialog button", "Delete")
	b.clickText(t, "dialog button", "Confirm deletion")
	p.prints(t, "deleted", "rows", "delete", "reasons", "reason=No material", "--overwrite")
	b.shows(t, "/table/reasons", reasons+"td:first-child", "<b> =1+1 Jam Tool change")

	t.Log("Adding a row leaves an existing one alone.")
	b.clickText(t, "main button", "Add row")
	b.fill(t, "reason", "Jam")
	b.clickText(t, "dialog button", "Save")
	b.contains(t, "dialog [role=status]", "already has planned = false")
	b.clickText(t, "dialog button", "Cancel")

	t.Log("An edit leaves the microseconds of a key alone.")
	b.open(t, "/table/stop_reasons")
	b.clickText(t, "main td button", "Edit")
	b.fill(t, "reason", "Jam")
	b.do(t, chromedp.KeyEvent(kb.Enter))
	b.shows(t, "/", chosen, "<b> ' Jam Choose…")

	t.Log("A viewer sees the reasons, and no buttons.")
	b.logIn(t, p.url(0), "guest", "--role", "read")
	b.contains(t, chosen, "Jam")
	b.until(t, `!document.querySelector('main td button, main button.more')`)
	for _, problem := range b.complaints() {
		if !strings.Contains(problem, "409") {
			t.Errorf("the browser complains: %s", problem)
		}
	}
}

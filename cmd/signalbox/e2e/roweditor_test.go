package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

const limitsTable = `CREATE TABLE limits (note STRING, celsius DOUBLE, doors INT, wait INTERVAL DAY TO SECOND, site STRING,
	freezer STRING, since TIMESTAMP) OPTIONS (key 'freezer, since', editable 'true');`

func TestTheEditorSuitsAnOperator(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	p := &plant{cluster: startCluster(t, 1, "")}
	p.apply(p.write("limits.sql", limitsTable), p.write("page.yaml", "page: {title: Shop, columns: {celsius: {unit: °C}}}"),
		p.write("limits.csv", "freezer,since,celsius,note,site\nF07,2026-03-01T12:34:56Z,0.000125,Behind the counter,North\n"))
	b := openBrowser(t, p.url(0))
	german := emulation.SetUserAgentOverrideParams{UserAgent: "Chromium", AcceptLanguage: "de-DE"}
	if _, err := chromedp.Call(b.ctx, emulation.SetUserAgentOverride, german); err != nil {
		t.Fatal(err)
	}
	b.do(t, chromedp.EmulateViewport(phone, 800), chromedp.Navigate(p.url(0)+"/?lang=de"))
	b.open(t, "/table/limits")

	t.Log("On a phone, the key and the button are in view without scrolling.")
	b.until(t, `(() => {
		const cells = [...document.querySelectorAll('main td[data-part]')];
		const isOnTop = (td, x) => td.contains(document.elementFromPoint(x, td.getBoundingClientRect().top + 5));
		return cells.length === 3 && cells.every((td) => td.scrollWidth <= td.clientWidth
			&& isOnTop(td, td.getBoundingClientRect().left + 2) && isOnTop(td, td.getBoundingClientRect().right - 2));
	})()`)

	b.clickText(t, "main td button", "Edit")
	b.until(t, `document.querySelector('dialog [name=celsius]').value === '0,000125'`)
	b.until(t, `document.querySelector('dialog [name=since]').clientWidth > 280`)
	b.until(t, `/°C/.test(document.querySelector('dialog').innerText) && !/double|string/.test(document.querySelector('dialog').innerText)`)
	b.checkViews(t, phone, "/table/limits")
	for typed, want := range map[string]string{"1.250": "Write 1250 or 1,25.", "warm": "Write it like -17,5."} {
		b.fill(t, "celsius", typed)
		b.clickText(t, "dialog button", "Save")
		b.contains(t, "dialog [role=status]", want)
	}
	b.clickText(t, "dialog button", "Cancel")

	for _, c := range [][3]string{
		{"celsius", "-17,5", "-17.5"}, {"celsius", "1,250", "1.25"}, {"celsius", "1.200,5", "1200.5"},
		{"celsius", "-18.5", "-18.5"}, {"celsius", "2,200.5", "2200.5"}, {"doors", "1.250", "1250"},
		{"wait", "5 minutes", "INTERVAL '0 00:05:00' DAY TO SECOND"},
	} {
		b.clickText(t, "main td button", "Edit")
		b.fill(t, c[0], c[1])
		b.clickText(t, "dialog button", "Save")
		p.prints(t, "\n"+c[2]+"\n", "query", "--format", "csv", fmt.Sprintf("SELECT %s FROM limits", c[0]))
		b.until(t, `!document.querySelector('dialog')`)
	}

	t.Log("Not even the second click of a double click on the confirmation deletes the row.")
	b.clickText(t, "main td button", "Edit")
	b.clickText(t, "dialog button", "Delete")
	b.until(t, `(document.querySelector('dialog form').lastChild.firstChild.dispatchEvent(new MouseEvent('click', {detail: 2, bubbles: true})),
		!document.querySelector('dialog button:disabled'))`)
	b.clickText(t, "dialog button", "Cancel")

	b.clickText(t, "main a", "Changes")
	b.contains(t, "main td", "update_postimage")
	p.prints(t, "F07", "query", "SELECT freezer FROM limits")
	if problems := b.complaints(); len(problems) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(problems, "; "))
	}
}

func TestLoadingRowsFromAFile(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1, "")
	c.apply(c.write("a.sql", "CREATE TABLE limits (id STRING, celsius DOUBLE, note STRING) OPTIONS (key 'id', editable 'true')"))

	for _, step := range []struct{ file, flags, says, rows string }{
		{"id,celsius,note\nA,1,x\nB,2,y\n", "--dry-run", "+ id=A\n+ id=B\nlimits: 2 to add", ""},
		{"id,celsius,note\nA,1,x\nB,2,y\n", "", "2 added", "A,1.0,x\nB,2.0,y\n"},
		{"id;celsius\nB;-2,5\nC;3\n", "", "~ id=B: celsius=-2.5 instead of celsius=2.0", "A,1.0,x\nB,-2.5,y\nC,3.0,\n"},
		{"id,celsius\nD,1\nD,2\n", "", "two rows have the key id=D", "A,1.0,x\nB,-2.5,y\nC,3.0,\n"},
		{"celsius\n1\n", "", "no column id", "A,1.0,x\nB,-2.5,y\nC,3.0,\n"},
		{"id\nB\n", "--replace", "loses 2 rows of limits", "A,1.0,x\nB,-2.5,y\nC,3.0,\n"},
		{"id\nB\n", "--replace --yes", "2 deleted; it has 1 row", "B,-2.5,y\n"},
	} {
		args := []string{"rows", "load", "limits", c.write("rows.csv", step.file), "--core", c.url(0)}
		out, stderr, _ := run(t, "signalbox", append(args, strings.Fields(step.flags)...)...)
		rows := mustRun(t, "signalbox", "query", "--core", c.url(0), "--format", "csv", "SELECT * FROM limits ORDER BY id")
		if !strings.Contains(out+stderr, step.says) || rows != "id,celsius,note\n"+step.rows {
			t.Errorf("%+v:\n%s%s%s", step, out, stderr, rows)
		}
	}
}

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

// manyTables has 50 streaming tables, in chains of five, and a rule on the last one. Each chain joins a static table.
func manyTables() map[string]string {
	sql := "CREATE STREAM probe (time TIMESTAMP, id STRING, v DOUBLE);\nCREATE TABLE limits (id STRING, most DOUBLE);\n"
	for i := range 50 {
		from := fmt.Sprintf("t%02d", i-1)
		switch i % 5 {
		case 0:
			from = "probe"
		case 2:
			from += " LEFT JOIN limits USING (id)"
		}
		sql += fmt.Sprintf("CREATE STREAMING TABLE t%02d AS SELECT time, id, v FROM STREAM %s WHERE id <> '%s';\n",
			i, from, markupName)
	}
	return map[string]string{"probes.sql": sql, "limits.csv": "id,most\np1,5\n",
		"rules.yaml": fmt.Sprintf("groups: [{name: g, rules: [{alert: %q, from: t49, expr: v > 5, by: [id]}]}]", markupName)}
}

func TestPageShowsTheGraph(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	b := pageOf(t, manyTables(), fmt.Sprintf("probe,id=p1 v=9 %d\n", time.Now().UnixNano()))
	for _, width := range []int64{desktop, phone} {
		b.do(t, chromedp.EmulateViewport(width, 800))
		b.checkViews(t, width, "/pipeline")
		b.until(t, `document.querySelectorAll('.part').length === 54`)
		b.until(t, `[...document.querySelectorAll('.part')].map((el) => el.getBoundingClientRect()).every((a, i, all) =>
			all.slice(0, i).every((b) => a.left > b.right || b.left > a.right || a.top > b.bottom || b.top > a.bottom))`)

		b.clickText(t, ".part", "t47")
		b.contains(t, "dialog pre", "LEFT JOIN limits USING (id) WHERE id <> '"+markupName)
		b.contains(t, "dialog", "Rows out since restart1State")
		b.clickText(t, "dialog a", "Show only its flow")
		b.shows(t, "/pipeline?q=t47", ".part b", "probe t45 t46 t47 t48 t49 "+markupName+" sqlite limits")
		b.until(t, `['flow', 'lookup', 'joints'].map((kind) => document.querySelector('.graph .' + kind)
			.getAttribute('d').match(/M/g).length).join() === '6,1,6'`)
		b.clickText(t, ".part", markupName)
		b.contains(t, "dialog pre", "expr: v > 5")
		b.until(t, `!document.querySelector('dialog img') && document.querySelector('dialog').scrollWidth <= innerWidth`)
		b.clickText(t, "dialog button", "Close")
	}
	b.clickText(t, ".part", "t47") // the dialog stays open while axe checks it
	b.checkAccess(t, "/pipeline?q=t47")
	b.clickText(t, "dialog button", "Close")

	// Jobs and gaps pass, and a suspension needs heavy load, so the node's answers are amended.
	evaluate[bool](t, b, fmt.Sprintf(`const original = fetch, name = %q;
		window.fetch = async (url, options) => {
			const more = {
				'v1/jobs': { jobs: [{ id: 7, cause: name, tables: ['t47', 'coming'], phase: 'computing', total: 200, percent: 40 }] },
				'v1/status': { suspended: [{ kind: 'streaming', name: 't03', why: name }],
					destinations: [{ table: 't02', sink: 'sqlite', to: name }],
					sink_gaps: [{ sink: 'cassandra', cause: name, resending: ['t01'], resent_rows: 1234 }] },
			}[url.split('?')[0]];
			const response = await original(url, options);
			return more ? Response.json({ ...await response.json(), ...more }) : response;
		}; true`, markupName))
	b.checkViews(t, phone, "/pipeline")
	b.contains(t, "#jobs", markupName+"t47, comingcomputing40 % of 200 readings")
	b.until(t, `document.getElementById('jobs').getBoundingClientRect().top < document.querySelector('.graph').getBoundingClientRect().top`)
	b.contains(t, ".part[title='Streaming table coming']", "computing, 40 %")
	b.contains(t, ".part[data-tone=calm]", "Job 7")
	b.contains(t, ".part[data-tone=bad]", "Suspended: "+markupName)
	b.contains(t, ".shortcuts", "Need attention (3)t03t47coming")
	b.contains(t, "#gaps", "t011,234")
	b.clickText(t, ".part", "sqlite")
	b.contains(t, "dialog", "t02 goes to"+markupName)
	b.clickText(t, "dialog button", "Close")
	b.shows(t, "/table/coming", "#backfill", "The table appears here when its backfill is done. Job 7 is computing: 40 %.")
	b.checkAccess(t, "/pipeline?q=t4")
	if p := b.complaints(); len(p) > 0 {
		t.Errorf("the browser complains: %s", strings.Join(p, "; "))
	}
}

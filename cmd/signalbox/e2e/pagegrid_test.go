package e2e

import (
	"encoding/csv"
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"signalbox/deploy/dev/suite"
)

func (b *browser) moveTo(t *testing.T, zone string) {
	t.Helper()
	if _, err := chromedp.Call(b.ctx, emulation.SetTimezoneOverride, emulation.SetTimezoneOverrideParams{TimezoneID: zone}); err != nil {
		t.Fatal(err)
	}
}

// typeQuery replaces the text of the console as a user does.
func (b *browser) typeQuery(t *testing.T, sql string) {
	t.Helper()
	evaluate[bool](t, b, fmt.Sprintf(`((f) => (f.value = %q, f.dispatchEvent(new Event('input'))))(document.getElementById('sql'))`, sql))
}

// cellKind makes random values of one type, and says whether a cell of the grid shows what the CLI prints.
type cellKind struct {
	literal func(*rand.Rand) string
	same    func(shown, printed string) bool
}

func sameText(shown, printed string) bool { return shown == printed }

func sameNumber(shown, printed string) bool {
	x, isNumber := new(big.Rat).SetString(shown)
	y, _ := new(big.Rat).SetString(printed)
	return shown == printed || (isNumber && y != nil && x.Cmp(y) == 0)
}

var cellKinds = []cellKind{
	{func(r *rand.Rand) string { return fmt.Sprintf("%dL", int64(r.Uint64())>>r.IntN(63)) }, sameText},
	{func(r *rand.Rand) string {
		return fmt.Sprintf("CAST('%g' AS DOUBLE)", r.NormFloat64()*math.Pow10(r.IntN(40)-15))
	}, sameNumber},
	{func(r *rand.Rand) string { return fmt.Sprintf("%.2fD", r.Float64()*99999) }, sameNumber},
	{func(r *rand.Rand) string {
		return fmt.Sprintf("CAST('%d.%09d' AS DECIMAL(30, 9))", r.Int64N(1e12)>>r.IntN(40), r.IntN(1e9))
	}, sameNumber},
	{func(r *rand.Rand) string {
		return strconv.Quote([]string{"a  b", " x ", markupName, "007", "=1+1", "Zürich", strings.Repeat("long ", 40)}[r.IntN(7)])
	}, sameText},
	{func(r *rand.Rand) string { return strconv.FormatBool(r.IntN(2) == 0) },
		func(shown, printed string) bool {
			return shown == map[string]string{"true": "yes", "false": "no"}[printed]
		}},
	{func(r *rand.Rand) string { return fmt.Sprintf("date_from_unix_date(%d)", r.IntN(30000)) }, sameText},
	{func(r *rand.Rand) string {
		return fmt.Sprintf("timestamp_micros(%d)", time.Now().UnixMicro()-r.Int64N(1e15)>>r.IntN(30))
	}, func(shown, printed string) bool {
		x, err := time.Parse("2006-01-02 15:04:05.999999", shown)
		y, _ := time.Parse(time.RFC3339, printed)
		return err == nil && x.Equal(y)
	}},
}

// suggestiveNames look as if they meant something.
var suggestiveNames = []string{"time", "peak", "peak_time", "lat", "lon", "year", "id", "freezer", "end", "celsius", "celsius_time",
	"count", "$edit", "a b", "constructor", "__proto__", markupName}

// randomQuery selects some rows of random columns. One value in eight is NULL.
func randomQuery(r *rand.Rand) (sql string, kinds []cellKind) {
	var names, rows []string
	for _, i := range r.Perm(len(suggestiveNames))[:2+r.IntN(9)] {
		names = append(names, "`"+suggestiveNames[i]+"`")
		kinds = append(kinds, cellKinds[r.IntN(len(cellKinds))])
	}

	for range 1 + r.IntN(4) {
		var cells []string
		for _, kind := range kinds {
			cells = append(cells, fmt.Sprintf("if(%t, %s, NULL)", r.IntN(8) > 0, kind.literal(r)))
		}
		rows = append(rows, "("+strings.Join(cells, ", ")+")")
	}
	return fmt.Sprintf("SELECT * FROM VALUES %s AS t(%s)", strings.Join(rows, ", "), strings.Join(names, ", ")), kinds
}

func TestTheConsoleShowsTheAnswerOfTheCLI(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c := startCluster(t, 1, "")
	c.apply(c.write("page.yaml", "page: {title: T, columns: {celsius: {decimals: 1}, count: {si_prefix: true}}}"))
	b := openBrowser(t, c.url(0))
	b.moveTo(t, "UTC")

	for seed := range uint64(25) {
		sql, kinds := randomQuery(rand.New(rand.NewPCG(seed, 0)))
		printed, err := csv.NewReader(strings.NewReader(mustRun(t, "signalbox", "query", "--core", c.url(0), "--format", "csv", sql))).ReadAll()
		if err != nil {
			t.Fatal(err)
		}

		b.open(t, "/sql?q="+url.QueryEscape(sql))
		shown := evaluate[[][]string](t, b, `[...document.getElementById('sql-rows').parentNode.rows].map((r) => [...r.cells].map((c) => c.innerText))`)
		if len(shown) != len(printed) || !slices.Equal(shown[0], printed[0]) {
			t.Fatalf("seed %d: the grid has %q, the CLI prints %q", seed, shown, printed)
		}
		for i, row := range printed[1:] {
			for j, want := range row {
				if got := shown[i+1][j]; (want == "" && got != "–") || (want != "" && !kinds[j].same(got, want)) {
					t.Errorf("seed %d, column %s: the grid has %q, the CLI prints %q", seed, printed[0][j], got, want)
				}
			}
		}
	}
}

func TestGridsActOnWhatTheyShow(t *testing.T) {
	suite.Part(t, "browser")
	t.Parallel()
	c, _ := shopOf(t, map[string]string{
		"cold.sql": coldRoom["cold.sql"] + `CREATE TABLE plans (id STRING, defrost DOUBLE, defrost_time TIMESTAMP, year INT, locked BOOLEAN)
			OPTIONS (key 'id', editable 'true');`,
		"plans.csv": "id,defrost,defrost_time,year,locked\na,12345.2,2027-01-05T04:59:30Z,2027,true\nb,-17.5,2027-01-04T23:59:30Z,2026,false\n",
		"rules.yaml": `groups: [{name: g, rules: [{alert: Warm, from: freezers, expr: celsius > 0, value: celsius,
  annotations: {summary: "{{ $labels.freezer }} thaws"}, by: [freezer]}]}]`,
	}, "freezers,freezer=F4 celsius=1234.5678\nfreezers,freezer=F40 celsius=2\n")
	b := openBrowser(t, c.url(0))
	b.moveTo(t, "America/New_York")

	t.Run("columns and digits", func(t *testing.T) {
		b.shows(t, "/table/plans", "[id='rows:plans'] tr:first-child td", "a 12345.2 2027-01-04 23:59:30 2027 yes Edit")
		if file := b.download(t, "plans.csv"); !strings.Contains(file, "a,12345.2,2027-01-04 23:59:30-05:00,2027,") {
			t.Errorf("the download is not in the page's zone: %s", file)
		}
		peaks := "SELECT freezer, max(celsius) AS peak, max_by(time, celsius) AS peak_time, max(time) AS time FROM freezers GROUP BY freezer"
		b.shows(t, "/sql?q="+url.QueryEscape(peaks), "table:has(#sql-rows) th", "freezer peak peak_time time")
	})

	t.Run("a grid says when it scrolls", func(t *testing.T) {
		const saysSo = `getComputedStyle(document.querySelector('.scroll'), '::before').content.includes('Scroll sideways')`
		b.do(t, chromedp.EmulateViewport(360, 700))
		b.checkViews(t, 360, "/table/plans")
		b.until(t, saysSo)
		b.open(t, "/sql?q=SELECT+2")
		b.until(t, "!"+saysSo)
		b.do(t, chromedp.EmulateViewport(desktop, 700))
	})

	t.Run("search and filter", func(t *testing.T) {
		for options, want := range map[string]string{
			"q=2027-01-04+23:59":                               "a",
			"q=no":                                             "b",
			"column=defrost&op=eq&value=-17,5":                 "b",
			"column=locked&op=eq&value=yes":                    "a",
			"column=defrost_time&op=eq&value=2027-01-04":       "a b",
			"column=defrost_time&op=gt&value=2027-01-04+19:00": "a",
			"column=defrost_time&op=lt&value=23:00":            "a b",
		} {
			b.shows(t, "/table/plans?by=id&"+options, "[id='rows:plans'] td:first-child", want)
		}
		b.shows(t, "/table/plans?column=year&op=eq&value=soon", "main [role=alert]", "Year: “soon” is not a number. Write it like 1250.")
	})

	t.Run("a device filter is exact", func(t *testing.T) {
		for search, want := range map[string]string{"F4": "F4", "freezer%3DF4": "F4", "warm+f40": "F40", "thaw+F40*": "F40"} {
			b.shows(t, "/alerts?q="+search, "#alerts [data-part=about]", want)
			b.shows(t, "/alerts/history?q="+search, "#episodes [data-part=device]", want)
			if file := b.download(t, "alert-episodes.csv"); strings.Count(file, "\n") != 2 {
				t.Errorf("%s: %s", search, file)
			}
		}
	})

	t.Run("only a dashboard rounds the value of an alert", func(t *testing.T) {
		b.shows(t, "/alerts?q=F4", "#alerts [data-part=value]", "1234.5678")
		b.shows(t, "/key/freezer/F4", "[data-part=value], [data-part=max]", "1234.5678 1234.5678")
		b.open(t, "/")
		b.contains(t, "#alerts [data-part=value]", "1,234.6")
	})

	t.Run("the console keeps and downloads what is typed", func(t *testing.T) {
		b.open(t, "/sql?q=SELECT+1")
		const draft = "SELECT 'draft' AS d FROM fre"
		b.typeQuery(t, draft)
		b.contains(t, "p.names button", "freezers")
		b.clickText(t, "#zone", "")
		b.open(t, "/tables")
		b.open(t, "/sql")
		b.holds(t, fmt.Sprintf("document.getElementById('sql').value === %q", draft))

		b.clickText(t, ".console button", "Download CSV")
		b.contains(t, "dialog", "Nothing was downloaded")
		b.clickText(t, "dialog button", "Close")
		b.typeQuery(t, "SELECT 'edited' AS e")
		evaluate[bool](t, b, `URL.createObjectURL = (file) => (file.text().then((text) => { window.saved = text; }), '#/sql'); true`)
		b.clickText(t, ".console button", "Download CSV")
		b.until(t, `window.saved?.includes('edited')`)
	})

	t.Run("the editor keeps what is typed", func(t *testing.T) {
		b.open(t, "/table/plans")
		b.clickText(t, `button[aria-label="Edit a"]`, "Edit")
		b.fill(t, "defrost", "1")
		b.fill(t, "year", "2030")
		c.prints([]string{"rows", "set", "plans", "id=a", "--to", "defrost=2", "--overwrite"}, "changed")
		b.clickText(t, "dialog button", "Save")
		b.clickText(t, "dialog button", "Load the current row")
		b.until(t, `((f) => f.defrost.value === '2.0' && f.year.value === '2030')(document.querySelector('dialog[open] form'))`)

		evaluate[bool](t, b, `const original = fetch;
			window.fetch = (url, options) => original(url, options).then((r) => (url === 'v1/rows' ? Promise.reject(new TypeError()) : r)); true`)
		b.clickText(t, "dialog button", "Save") // its answer is lost
		b.until(t, `!document.querySelector('dialog')`)
		c.answers("SELECT defrost, year FROM plans WHERE id = 'a'", "2.0,2030")
	})
}

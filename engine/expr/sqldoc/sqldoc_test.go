package sqldoc

import (
	"flag"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/agg"
	"signalbox/engine/analyze"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
)

var update = flag.Bool("update", false, "rewrite docs/functions.md")

const (
	page      = "../../../docs/sql.md"
	functions = "../../../docs/functions.md"
	alerts    = "../../../docs/alerts.md"
)

func read(t *testing.T, page string) string {
	t.Helper()
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestReference: the page is what the generator writes today. Run with
// -update after a function was added or changed, and read the difference.
func TestReference(t *testing.T) {
	want, err := Reference()
	if err != nil {
		t.Fatal(err)
	}
	if *update {
		if err := os.WriteFile(functions, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	got := read(t, functions)
	if got == want {
		return
	}
	a, b := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range max(len(a), len(b)) {
		if i >= len(a) || i >= len(b) || a[i] != b[i] {
			t.Fatalf("%s differs from what is generated, from line %d:\n%s\nrun go test ./engine/expr/sqldoc -update", functions, i+1, strings.Join(b[min(i, len(b)):min(i+3, len(b))], "\n"))
		}
	}
}

var block = regexp.MustCompile("(?ms)^```(sql|yaml)[^\n]*\n(.*?)^```$")

// TestWrittenExamples runs the blocks of docs/sql.md, and the rules of docs/alerts.md, in their order on one engine:
// statements are executed, queries answered, rules loaded. Each statement of testdata/refused.sql, which has the
// page's unsupported queries, must then be refused with the words of the comment before it.
func TestWrittenExamples(t *testing.T) {
	_, rules, found := strings.Cut(read(t, alerts), "\n## Rules\n")
	if rules, _, _ = strings.Cut(rules, "\n## "); !found {
		t.Fatalf("%s has no rules", alerts)
	}
	written := read(t, page) + rules
	opt := engine.DefaultOptions()
	opt.System = SystemTables()
	e := engine.New(opt)
	ran := 0
	for _, m := range block.FindAllStringSubmatch(written, -1) {
		switch m[1] {
		case "yaml":
			p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Name: page, Text: m[2]}}})
			if err == nil {
				err = p.Commit()
			}
			if err != nil {
				t.Errorf("rules: %v\n%s", err, m[2])
			}
			ran++
		default:
			ran += runBlock(t, e, m[2])
		}
	}
	refused := refusedBlock(t, e, read(t, "testdata/refused.sql"))
	if ran < 30 || refused < 10 {
		t.Errorf("%d examples ran and %d were refused: are the blocks of %s still found?", ran, refused, page)
	}
}

func runBlock(t *testing.T, e *engine.Engine, text string) int {
	statements, errs := sql.ParseScript(text)
	for _, err := range errs {
		t.Errorf("%v\n%s", err, text)
	}
	for _, s := range statements {
		if err := runStatement(e, s); err != nil {
			t.Errorf("%v\n%s", err, s.SQL())
		}
	}
	return len(statements)
}

func runStatement(e *engine.Engine, s sql.Statement) error {
	if _, query := s.(*sql.SelectStatement); query {
		_, err := e.Query(s.SQL())
		return err
	}
	return e.Execute(s.SQL())
}

func refusedBlock(t *testing.T, e *engine.Engine, text string) int {
	n, want := 0, ""
	for part := range strings.SplitSeq(text, ";\n") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		if c, rest, ok := strings.Cut(part, "\n"); ok && strings.HasPrefix(c, "-- ") {
			want, part = strings.TrimPrefix(c, "-- "), rest
		}
		n++
		var err error
		if statements, errs := sql.ParseScript(part); len(errs) > 0 {
			err = errs[0]
		} else {
			err = runStatement(e, statements[0])
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\nis documented to be refused with %q, but: %v", part, want, err)
		}
	}
	return n
}

// TestEveryFunctionIsDocumented: what the analyser knows beside the registries is listed.
func TestEveryFunctionIsDocumented(t *testing.T) {
	e, err := Sample()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range queryFunctions() {
		if f.Example == "" && !strings.HasPrefix(f.Name, "grouping") {
			if _, err := e.Query("SELECT " + f.Name + "() AS v"); err != nil {
				t.Errorf("%s: %v", f.Name, err)
			}
		}
	}
	if _, err := e.Query("SELECT route, bus, grouping(bus) AS g, grouping_id() AS i, count(*) AS n FROM readings GROUP BY ROLLUP (route, bus)"); err != nil {
		t.Error(err)
	}
	if _, err := e.Query("SELECT id FROM range(1, 7, 2)"); err != nil {
		t.Error(err)
	}
}

// TestLimits: the table of limits says the numbers of the code.
func TestLimits(t *testing.T) {
	written := read(t, page)
	o := engine.DefaultOptions()
	for name, value := range map[string]int64{
		"MaxQueryBytes": sql.MaxQueryBytes, "MaxDepth": sql.MaxDepth, "MaxTreeHeight": sql.MaxTreeHeight, "MaxErrors": sql.MaxErrors,
		"MaxOperators": analyze.MaxOperators, "MaxExpression": analyze.MaxExpression, "MaxWindowsPerRow": analyze.MaxWindowsPerRow, "MaxRange": analyze.MaxRange, "MaxSeason": agg.MaxSeason,
		"MaxQueryRows": engine.MaxQueryRows, "MaxQueryMemory": engine.MaxQueryMemory, "MaxStaticRows": engine.MaxStaticRows, "MaxKeys": int64(o.MaxKeys), "MaxRowCost": expr.MaxRowCost, "MaxResultRow": stream.MaxResultRow, "MaxCost": o.MaxCost, "MaxResultBytes": engine.MaxResultBytes, "MaxStateBytes": o.MaxStateBytes, "MaxClosedBytes": o.MaxClosedBytes,
		"ReviseEvery": o.ReviseEvery, "ResultRows": int64(o.ResultRows), "RingRows": int64(o.RingRows), "MaxAlertAge": o.MaxAlertAge,
	} {
		row := regexp.MustCompile("(?m)^\\| `" + name + "` \\| ([0-9,]+) ?(?:(MiB|GiB|s|minutes)\\b)?").FindStringSubmatch(written)
		if row == nil {
			t.Errorf("%s is not in the table of limits", name)
			continue
		}
		unit := map[string]int64{"": 1, "MiB": 1 << 20, "GiB": 1 << 30, "s": 1e6, "minutes": 60e6}[row[2]]
		n, err := strconv.ParseInt(strings.ReplaceAll(row[1], ",", ""), 10, 64)
		if err != nil || n*unit != value {
			t.Errorf("%s is %d, the table says %s", name, value, strings.TrimPrefix(row[0], "| "))
		}
	}
}

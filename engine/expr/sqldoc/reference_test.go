package sqldoc

import (
	"fmt"
	"strings"

	"signalbox/engine"
	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/expr"
)

// longest is how many characters of an answer are shown.
const longest = 80

// sampleDDL declares the table of the examples and Sample fills it.
const sampleDDL = `CREATE TABLE readings (time TIMESTAMP, bus STRING, route STRING, passengers BIGINT, capacity BIGINT, speed DOUBLE, door_cycles BIGINT, doors_closed BOOLEAN, alarm BOOLEAN, flags INT)`

// sampleRows are the rows of readings: seconds after 08:00 and the other columns.
const sampleRows = `0 b1 r1 12 50 30.5 100 true false 1
10 b1 r1 50 50 41.0 104 true false 3
20 b1 r2 53 50 0.0 2 false true 4
30 b1 r2 18 50 22.5 5 true false 1
0 b2 r1 7 80 38.0 900 true false 2
20 b2 r1 NULL 80 40.0 902 true false 2`

// Sample returns an engine with the table readings.
func Sample() (*engine.Engine, error) {
	e := engine.New(engine.DefaultOptions())
	if err := e.Execute(sampleDDL); err != nil {
		return nil, err
	}
	var rows []string
	for line := range strings.SplitSeq(sampleRows, "\n") {
		f := strings.Fields(line)
		rows = append(rows, fmt.Sprintf("(TIMESTAMP'2026-03-02 08:00:%02s', '%s', '%s', CAST(%s AS BIGINT), %sL, %sD, %sL, %s, %s, %s)", f[0], f[1], f[2], f[3], f[4], f[5], f[6], f[7], f[8], f[9]))
	}
	b, err := e.Query("SELECT * FROM VALUES " + strings.Join(rows, ", ") +
		" AS readings(time, bus, route, passengers, capacity, speed, door_cycles, doors_closed, alarm, flags)")
	if err != nil {
		return nil, err
	}
	return e, e.LoadTable("readings", 1, b)
}

// writer collects the text and the first error.
type writer struct {
	strings.Builder
	e   *engine.Engine
	err error
}

// Reference is docs/functions.md.
func Reference() (string, error) {
	e, err := Sample()
	if err != nil {
		return "", err
	}
	w := &writer{e: e}
	w.WriteString("<!-- Written by go test ./engine/expr/sqldoc -update -->\n\n# SQL functions\n\nSee the [SQL reference](sql.md) for syntax. ★ marks extensions to Spark. Analytic examples use this table;\naggregate examples use its four rows for bus b1:\n\n")
	w.sample()
	w.section("Aggregates", "All work with GROUP BY, windows, OVER and FILTER, and ignore NULLs unless stated.\nOn a stream, only count supports DISTINCT.", aggregates(false), func(f expr.FuncInfo) string { return "SELECT " + f.Example + " AS v FROM readings WHERE bus = 'b1'" })
	w.section("Windows, current time and grouping", "", queryFunctions(), func(f expr.FuncInfo) string { return "SELECT " + f.Example + " AS v FROM readings LIMIT 1" })
	w.section("Generators", "Results list all generated rows.", tableFunctions(), func(f expr.FuncInfo) string { return "SELECT " + f.Example })
	w.section("Analytic functions", "Results follow the row order of the sample table.", append(analyticFunctions(), aggregates(true)...), func(f expr.FuncInfo) string {
		return "SELECT v FROM (SELECT bus, time, " + f.Example + " AS v FROM readings) ORDER BY bus, time"
	})
	w.section("Scalar functions", "Operators (`+ - * / % div || = <> < <= > >= <=> AND OR NOT IN LIKE ILIKE RLIKE BETWEEN IS [NOT] NULL | IS [NOT] DISTINCT FROM\nCASE CAST ::`) are those of Spark. A `?` marks an optional argument, a `*` one that may be repeated.", expr.Functions(), func(f expr.FuncInfo) string { return "SELECT " + f.Example + " AS v" })
	return w.String(), w.err
}

// aggregates lists those that exist only with OVER, or the others.
func aggregates(over bool) []expr.FuncInfo {
	var out []expr.FuncInfo
	for _, f := range agg.Functions() {
		if f.Over == over {
			out = append(out, expr.FuncInfo{Name: f.Name, Signature: f.Signature, Doc: f.Doc, Example: f.Example, BeyondSpark: f.BeyondSpark})
		}
	}
	return out
}

// sample shows the table of the examples.
func (w *writer) sample() {
	b, err := w.e.Query("SELECT * FROM readings")
	if err != nil {
		w.err = err
		return
	}
	var names, rule []string
	for _, f := range b.Schema.Fields {
		names, rule = append(names, f.Name), append(rule, "---")
	}
	w.row(names...)
	w.row(rule...)
	for i := range b.Len {
		w.row(cells(b, i)...)
	}
}

func (w *writer) row(cells ...string) { w.WriteString("| " + strings.Join(cells, " | ") + " |\n") }

func (w *writer) head() {
	w.row("function", "", "description", "example", "result")
	w.row("---", "---", "---", "---", "---")
}

func (w *writer) entry(f expr.FuncInfo, answer string) {
	star, example := "", ""
	if f.BeyondSpark {
		star = "★"
	}
	if f.Example != "" {
		if r := []rune(answer); len(r) > longest {
			answer = string(r[:longest/2]) + "…"
		}
		example, answer = code(f.Example), code(answer)
	}
	w.row(code(f.Signature), star, escape(f.Doc), example, answer)
}

func (w *writer) section(title, intro string, list []expr.FuncInfo, query func(expr.FuncInfo) string) {
	w.WriteString("\n## " + title + "\n\n")
	if intro != "" {
		w.WriteString(intro + "\n\n")
	}
	w.head()
	for _, f := range list {
		answer := ""
		if f.Example != "" {
			answer = w.answer(f, query(f))
		}
		w.entry(f, answer)
	}
}

// answer computes an example and holds it to the result that the registry says, if it says one.
func (w *writer) answer(f expr.FuncInfo, query string) string {
	b, err := w.e.Query(query)
	if err != nil {
		if w.err == nil {
			w.err = fmt.Errorf("%s: %s: %w", f.Name, query, err)
		}
		return ""
	}
	var rows []string
	for i := range b.Len {
		rows = append(rows, strings.Join(cells(b, i), " "))
	}
	got := strings.Join(rows, ", ")
	if f.Result != "" && got != f.Result && w.err == nil {
		w.err = fmt.Errorf("%s: %s gives %s, the registry says %s", f.Name, f.Example, got, f.Result)
	}
	return got
}

func cells(b *column.Batch, row int) []string {
	var out []string
	for i, d := range b.Row(row) {
		out = append(out, expr.Text(b.Schema.Fields[i].Type, d))
	}
	return out
}

func escape(s string) string {
	return strings.NewReplacer("|", "\\|", "<", "&lt;", "\n", " ").Replace(s)
}

// code is a text as it is; a backquote in it needs a longer fence.
func code(s string) string {
	if s == "" {
		return "''"
	}
	s = strings.NewReplacer("|", "\\|", "\n", "\\n", "\t", "\\t", "\x00", "\\0").Replace(s)
	fence := "`"
	for strings.Contains(s, fence) {
		fence += "`"
	}
	if fence != "`" || strings.TrimSpace(s) != s {
		return fence + " " + s + " " + fence
	}
	return fence + s + fence
}

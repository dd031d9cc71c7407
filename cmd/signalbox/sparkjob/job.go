// Package sparkjob writes a self-contained PySpark program that computes the tables of a pipeline over the archive,
// once or continuously.
package sparkjob

import (
	"cmp"
	"embed"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"signalbox/engine"
	"signalbox/engine/agg"
	"signalbox/engine/ddl"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
	"signalbox/internal/lists"
	"signalbox/sinks/row"
)

// Job is a pipeline as Spark runs it.
type Job struct {
	Streams, Static []Source
	Tables          []Table // each table comes after the tables that it reads

	engine  *engine.Engine
	catalog catalog
}

// Source is a stream or a static table.
type Source struct {
	Name, Columns string // Columns is a list of names and types in Spark's DDL syntax
	Rows          string // the rows of a static table, as JSON Lines; see Job.Embed
	Changing      bool   // in the cluster, the rows of this static table change one by one
}

// Table is a streaming table.
type Table struct {
	Name, SQL string
	Skipped   string   // why Spark cannot compute the table; empty if it can
	Notes     []string // how its rows may differ from the cluster's

	WithArrival string // the query with the added column _arrival; empty if the rows have no order of arrival
	PlainSQL    string // the query before ties are broken by arrival; it determines the column names

	// These fields let the batch job compute a date range alone.
	Time       string // the column that a date range selects by
	MarginDays int64  // how far outside the range the readings for its rows may lie
	Unbounded  string // why the table needs the whole archive; empty if it does not

	Live  Live // the table in the streaming job
	Plain Live // Live without the order of arrival, for checkpoints whose state lacks it

	usesNow      bool
	usesDistance bool     // it calls geo_distance, directly or through a table that it reads
	reads        []string // names in FROM, in lower case
}

func (t *Table) note(text string) {
	if !slices.Contains(t.Notes, text) {
		t.Notes = append(t.Notes, text)
	}
}

// Add translates the declarations of a script and adds them to the job. Each must come after those that it depends on.
func (j *Job) Add(script string) error {
	statements, errs := sql.ParseScript(script)
	for _, st := range statements {
		planErr := j.declare(st) // planning can fail, for example if the statement reads a system table
		switch st := st.(type) {
		case *sql.CreateStream:
			j.Streams = append(j.Streams, source(st.Name, st.Columns))
			j.declareArrival(st.Name)
		case *sql.CreateTable:
			static := source(st.Name, st.Columns)
			static.Changing = slices.ContainsFunc(j.engine.KeyedTables(), func(t *keyed.State) bool { return t.Name == st.Name })
			j.Static = append(j.Static, static)
		case *sql.CreateStreamingTable:
			t := Table{Name: st.Name, SQL: st.QueryText}
			j.inspect(&t, st)
			if planErr != nil {
				t.Skipped = cmp.Or(t.Skipped, planErr.Error())
			} else if t.Skipped == "" {
				j.deriveDateBounds(&t)
				errs = append(errs, j.orderByEventTime(&t))
				j.skipRejected(&t)
				j.inlineDistances(&t)
			}

			// The streaming variants must be derived before translate removes the streaming clauses.
			t.PlainSQL = t.SQL
			t.Plain = j.live(t, func(t *Table) Live { return t.Plain })
			if t.Skipped == "" {
				j.orderByArrival(&t)
			}
			t.Live = j.liveByArrival(t)

			errs = append(errs, j.translate(&t, &t.SQL), j.translate(&t, &t.WithArrival))
			errs = append(errs, j.translate(&Table{}, &t.PlainSQL)) // its notes do not apply
			j.Tables = append(j.Tables, t)
		}
	}
	return errors.Join(errs...)
}

func (j *Job) table(name string) *Table {
	if i := slices.IndexFunc(j.Tables, func(t Table) bool { return strings.EqualFold(t.Name, name) }); i >= 0 {
		return &j.Tables[i]
	}
	return nil
}

// MaxUnreadBytes bounds the JSON Lines of a static table that only a program which imports the job could read.
const MaxUnreadBytes = 1 << 20

// Embed reads the rows of the static tables. It leaves out those larger than MaxUnreadBytes that no table of the job
// needs, and returns their names. If stream is set, a table that uses geo_distance and that the streaming job does not
// run counts as needing none, because such tables tend to read whole timetables.
func (j *Job) Embed(stream bool, open func(table string) (io.ReadCloser, error)) (omitted []string, err error) {
	optional := func(t *Table) bool { return stream && t.usesDistance && t.Live.Skipped != "" }
	var kept []Source
	for _, s := range j.Static {
		limit := int64(MaxUnreadBytes)
		name := strings.ToLower(s.Name)
		needs := func(t Table) bool { return t.Skipped == "" && !optional(&t) && slices.Contains(t.reads, name) }
		if slices.ContainsFunc(j.Tables, needs) {
			limit = math.MaxInt64 - 1
		}

		body, err := open(s.Name)
		if err != nil {
			return nil, err
		}
		rows, err := io.ReadAll(io.LimitReader(body, limit+1))
		if err := errors.Join(err, body.Close()); err != nil {
			return nil, err
		}

		if int64(len(rows)) > limit {
			omitted = append(omitted, s.Name)
			j.skipReaders(s.Name)
			continue
		}

		s.Rows = string(rows)
		kept = append(kept, s)
	}
	j.Static = kept
	return omitted, nil
}

// skipReaders marks as skipped every table that reads the named one, directly or indirectly.
func (j *Job) skipReaders(name string) {
	for i := range j.Tables {
		if t := &j.Tables[i]; t.Skipped == "" && slices.Contains(t.reads, strings.ToLower(name)) {
			t.Skipped = "only the batch job has it"
			j.skipReaders(t.Name)
		}
	}
}

func source(name string, columns []sql.ColumnDef) Source {
	var list []string
	for _, c := range columns {
		list = append(list, quote(c.Name)+" "+c.Type.Type.String())
	}
	return Source{Name: name, Columns: strings.Join(list, ", ")}
}

// inspect records what a table reads, and which of its options and functions Spark treats differently or lacks.
func (j *Job) inspect(t *Table, st *sql.CreateStreamingTable) {
	if slices.ContainsFunc(st.Options, func(o sql.Option) bool { return o.Key == "state_ttl" }) {
		t.note("state_ttl does not apply: keys never expire")
	}
	if slices.ContainsFunc(st.Options, func(o sql.Option) bool { return o.Key == "ties" }) {
		t.note("ties does not apply: Spark ranks rows that tie in any order")
	}
	if slices.ContainsFunc(st.Options, ddl.IsDestination) {
		t.note("cassandra_table, mqtt_topic and kafka_topic are ignored: the job writes only to its own output")
	}

	sql.Walk(st.Query, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Call:
			if n.Name == distanceFunction {
				t.usesDistance = true
			} else if beyondSpark(n.Name) {
				t.Skipped = "Spark has no function " + n.Name
			} else if slices.Contains([]string{"now", "current_timestamp", "current_date"}, n.Name) {
				t.note(n.Name + "() is the time at which the job runs")
				t.usesNow = true
			}
		case *sql.Join:
			if n.Nearest != nil {
				t.Skipped = "the job does not translate NEAREST"
			}
		case *sql.TableBody:
			t.reads = append(t.reads, strings.ToLower(n.Name))
		case *sql.Table:
			t.reads = append(t.reads, strings.ToLower(n.Name))
			if input := j.table(n.Name); input != nil && input.usesDistance {
				t.usesDistance = true
			}
			skipped := func(x Table) bool { return x.Skipped != "" && strings.EqualFold(x.Name, n.Name) }
			if strings.Contains(n.Name, "$") || slices.ContainsFunc(j.Tables, skipped) {
				t.Skipped = "it reads " + n.Name + ", which the job does not have"
			}
		}
		return true
	})
}

// beyondSpark reports whether a function is a Signalbox extension that Spark lacks.
func beyondSpark(function string) bool {
	for _, f := range agg.Functions() {
		if f.Name == function {
			return f.BeyondSpark
		}
	}
	return slices.ContainsFunc(expr.Functions(), func(f expr.FuncInfo) bool { return f.Name == function && f.BeyondSpark })
}

//go:embed *.py.tmpl
var programs embed.FS

// Write writes the batch job.
func (j *Job) Write(w io.Writer) error { return j.write(w, "batch.py.tmpl") }

// WriteStream writes the streaming job.
func (j *Job) WriteStream(w io.Writer) error { return j.write(w, "stream.py.tmpl") }

// write executes the named template. The templates put the user's text only in string literals, which Go and Python
// quote alike.
func (j *Job) write(w io.Writer, program string) error {
	t, err := template.New("job").Funcs(template.FuncMap{
		"str": strconv.Quote, "lines": strings.Lines, "folder": row.ArchiveFolder,
		"strs":        func(list []string) string { return "[" + strings.Join(lists.Map(list, strconv.Quote), ", ") + "]" },
		"arrival":     func() string { return arrivalSuffix },
		"arrivalType": func() string { return arrivalType },
		"bool":        func(b bool) string { return map[bool]string{true: "True", false: "False"}[b] },
		"latest":      func() string { return latestView },
		"seen":        func() string { return seenColumn },
	}).ParseFS(programs, "*.py.tmpl")
	if err != nil {
		return err
	}
	return t.ExecuteTemplate(w, program, j)
}

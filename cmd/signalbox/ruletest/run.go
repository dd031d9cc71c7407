package ruletest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/folder"
	"signalbox/cmd/signalbox/replay"
	"signalbox/core"
	"signalbox/edge/decode"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/quantity"
	"signalbox/internal/textfile"
	"signalbox/internal/wording"
	"signalbox/sinks/row"
)

// Options configures a run.
type Options struct {
	Edge  func(path string) ([]decode.Mapping, error) // loads the mappings from an agent's configuration
	JUnit string                                      // path of a JUnit report to write, if not empty
}

// These are the defaults and the limit for virtual time.
const (
	defaultStep     = 1_000_000  // µs by which time advances when no reading arrives
	defaultInterval = 60_000_000 // µs between two values of a series if evaluation_interval is not set either, as in Prometheus
	maxSteps        = 10_000_000 // steps from one check to the next
)

var defaultStart = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()

// Result is the outcome of one test.
type Result struct {
	File, Name string
	Line       int
	Failures   []string
	Took       time.Duration
}

// Run runs test files, and prints the outcome of each test. If any test fails, the error says how many did.
func Run(ctx context.Context, opt Options, paths []string, out io.Writer) error {
	var all []Result
	paths, err := testFiles(paths)
	if err != nil {
		return err
	}

	for _, path := range paths {
		got, err := runFile(ctx, opt, path)
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "%w", err)
		}
		all = append(all, got...)
	}

	failed := 0
	for _, r := range all {
		if len(r.Failures) == 0 {
			fmt.Fprintf(out, "ok    %s: %s\n", r.File, r.Name)
			continue
		}
		failed++
		fmt.Fprintf(out, "FAIL  %s:%d: %s\n", r.File, r.Line, r.Name)
		for _, f := range r.Failures {
			fmt.Fprintln(out, "      "+strings.ReplaceAll(f, "\n", "\n      "))
		}
	}

	if opt.JUnit != "" {
		if err := writeJUnit(opt.JUnit, all); err != nil {
			return err
		}
	}
	if failed > 0 {
		return errcode.Errorf(errcode.Conflict, "%d of %d tests failed", failed, len(all))
	}
	return nil
}

// testFiles replaces each folder in paths with the test files in it.
func testFiles(paths []string) (out []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			out = append(out, path)
			continue
		}

		found, err := folder.Look(path)
		if err == nil && len(found.Tests) == 0 {
			err = errcode.Errorf(errcode.NotFound, "%s: there is no test in it: a .yaml file with tests:", path)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, found.Tests...)
	}
	return out, nil
}

func runFile(ctx context.Context, opt Options, path string) (all []Result, err error) {
	body, err := textfile.ReadFile(os.ReadFile, path)
	if err != nil {
		return nil, err
	}
	f, err := parse(path, body)
	if err != nil {
		return nil, err
	}

	for i, t := range f.Tests {
		begun := time.Now()
		r := Result{File: path, Name: cmp.Or(t.Name, fmt.Sprintf("test %d", i+1)), Line: t.Place.Line}
		if r.Failures, err = f.run(ctx, opt, t); err != nil {
			return nil, fmt.Errorf("%s:%d: %s: %w", path, t.Place.Line, r.Name, err)
		}
		r.Took = time.Since(begun)
		all = append(all, r)
	}
	return all, nil
}

// world is an engine that runs on virtual time. All times are in µs.
type world struct {
	eng      *engine.Engine
	index    uint64 // index of the last log entry
	start    int64
	step     int64     // the evaluation interval
	readings []reading // the readings that have not arrived yet, sorted by time
	now      int64     // everything up to and including this time has been applied
}

// pipeline lists the files of the pipeline under test. If rule_files names only YAML files, as is usual with
// Prometheus, the SQL files next to the test file are added to declare the streams.
func (f *file) pipeline() (paths []string, err error) {
	if len(f.RuleFiles) == 0 {
		return []string{f.path(".")}, nil
	}

	// rules stays true if all files are YAML.
	rules := true
	for _, name := range f.RuleFiles {
		found, err := filepath.Glob(f.path(name))
		if err != nil || len(found) == 0 {
			found = []string{f.path(name)}
		}
		if len(found) > 1 {
			found = slices.DeleteFunc(found, folder.IsTest)
		}
		for _, p := range found {
			if ext := filepath.Ext(p); ext != ".yaml" && ext != ".yml" {
				rules = false
			}
		}
		paths = append(paths, found...)
	}

	if rules {
		beside, err := filepath.Glob(f.path("*.sql"))
		return append(paths, beside...), err
	}
	return paths, nil
}

// newEngine returns an engine that has the pipeline under test. It looks for the files only once, because that parses
// every YAML file in their folder, including this one.
func (f *file) newEngine() (*engine.Engine, error) {
	if f.found == nil {
		paths, err := f.pipeline()
		if err != nil {
			return nil, err
		}
		found, err := folder.Paths(paths)
		if err != nil {
			return nil, err
		}
		f.found = &found
	}

	eng := engine.New(core.EngineOptions())
	return eng, f.found.Declare(eng)
}

// newWorld declares the pipeline in a new engine, and prepares the readings of a test. No time has passed in the
// result.
func (f *file) newWorld(ctx context.Context, opt Options, t *test) (*world, error) {
	eng, err := f.newEngine()
	if err != nil {
		return nil, err
	}
	eng.SetExternalURL(t.URL)

	w := &world{eng: eng, start: defaultStart, step: defaultStep}
	interval := int64(defaultInterval)
	for _, d := range []struct {
		text string
		into *int64
	}{{cmp.Or(t.Interval, f.Interval), &interval}, {f.Interval, &w.step}} {
		if d.text != "" {
			if *d.into, err = quantity.Micros(d.text); err != nil || *d.into <= 0 {
				return nil, errors.Join(err, fmt.Errorf("an interval must be longer than 0"))
			}
		}
	}

	if t.Start != "" {
		at, err := time.Parse(time.RFC3339, t.Start)
		if err != nil {
			return nil, fmt.Errorf("start_timestamp: write it like 2026-01-01T08:00:00Z: %w", err)
		}
		w.start = at.UnixMicro()
	}

	if err := w.read(ctx, opt, f, t); err != nil {
		return nil, err
	}
	if w.readings, err = w.inputs(t, interval); err != nil {
		return nil, err
	}

	slices.SortStableFunc(w.readings, func(a, b reading) int { return cmp.Compare(a.at, b.at) })
	w.now = w.start - 1 // the readings at the start itself have yet to be applied
	return w, nil
}

// read loads the readings of input_files. Unless the test sets its start, it starts at the earliest of them.
func (w *world) read(ctx context.Context, opt Options, f *file, t *test) error {
	if len(t.Files) == 0 {
		return nil
	}

	var paths []string
	for _, p := range t.Files {
		paths = append(paths, f.path(p))
	}
	var mappings []decode.Mapping
	if t.Edge != "" {
		var err error
		if mappings, err = opt.Edge(f.path(t.Edge)); err != nil {
			return err
		}
	}

	batches, err := replay.Readings(ctx, w.eng, paths, mappings)
	if err != nil {
		return err
	}
	for _, b := range batches {
		w.readings = appendReadings(w.readings, b)
	}

	if t.Start == "" && len(w.readings) > 0 {
		w.start = slices.MinFunc(w.readings, func(a, b reading) int { return cmp.Compare(a.at, b.at) }).at
	}
	return nil
}

// inputs returns w.readings followed by the readings of input_series and input_rows.
func (w *world) inputs(t *test, interval int64) ([]reading, error) {
	list, err := seriesReadings(w.eng, t.Series, w.start, interval)
	if err != nil {
		return nil, err
	}
	list = append(w.readings, list...)

	for i := range t.Rows {
		got, err := t.Rows[i].readings(w.eng, w.start)
		if err != nil {
			return nil, err
		}
		list = append(list, got...)
	}
	return list, nil
}

// advance moves virtual time to w.start+after. Each reading arrives at its event time, and between readings time
// advances in steps. If see is not nil, it receives the output of each entry.
func (w *world) advance(ctx context.Context, after int64, see func(at int64, out *engine.Output)) error {
	end := w.start + after
	if (end-w.now)/w.step > maxSteps {
		return fmt.Errorf("%d steps are too many: say a longer evaluation_interval", (end-w.now)/w.step)
	}

	for w.now < end {
		// The next entry is at the next step, the next reading or the end, whichever comes first.
		next := w.start + ((w.now-w.start)/w.step+1)*w.step
		if w.now < w.start {
			next = w.start
		}
		next = min(next, end)
		if len(w.readings) > 0 {
			next = min(next, max(w.readings[0].at, w.now+1))
		}

		n := 0
		for n < len(w.readings) && w.readings[n].at <= next {
			n++
		}
		out, err := w.applyEntry(next, w.readings[:n])
		if err != nil {
			return err
		}
		if see != nil {
			see(next, out)
		}

		w.now = next
		w.readings = w.readings[n:]
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

// applyEntry applies one log entry with the readings that have arrived, as a core node would. It certifies every stream
// as complete up to now, as if one agent had sent everything.
func (w *world) applyEntry(now int64, arrived []reading) (*engine.Output, error) {
	w.index++
	in := &engine.Input{Index: w.index, Time: now, Clock: now}

	// Consecutive rows of one batch stay together.
	for len(arrived) > 0 {
		n := 1
		for n < len(arrived) && arrived[n].b == arrived[0].b && arrived[n].row == arrived[0].row+n {
			n++
		}
		b := arrived[0].b
		in.Batches = append(in.Batches, engine.StreamBatch{
			Stream: b.Schema.Name, Rows: b.Slice(arrived[0].row, arrived[0].row+n), Received: now * 1000,
		})
		arrived = arrived[n:]
	}

	for _, s := range w.eng.Tables() {
		if s.Kind == ddl.KindStream {
			in.Certified = append(in.Certified, engine.Certified{Stream: s.Name, LowWater: now + 1, AgentsComplete: 1, AgentsExpected: 1})
		}
	}
	slices.SortFunc(in.Certified, func(a, b engine.Certified) int { return strings.Compare(a.Stream, b.Stream) })
	return w.eng.Apply(in)
}

// run runs one test, and returns a description of each expectation that it misses. An error means that the test itself
// is invalid or could not run.
func (f *file) run(ctx context.Context, opt Options, t *test) (failures []string, err error) {
	w, err := f.newWorld(ctx, opt, t)
	if err != nil {
		return nil, err
	}

	type check struct {
		at  int64
		run func() (string, error)
	}
	var checks []check
	for i := range t.Alerts {
		c := &t.Alerts[i]
		checks = append(checks, check{c.evalMicro, func() (string, error) { return c.check(w.eng) }})
	}
	for i := range t.SQL {
		c := &t.SQL[i]
		checks = append(checks, check{c.evalMicro, func() (string, error) { return c.check(w.eng) }})
	}
	slices.SortStableFunc(checks, func(a, b check) int { return cmp.Compare(a.at, b.at) })

	for _, c := range checks {
		if err := w.advance(ctx, c.at, nil); err != nil {
			return nil, err
		}
		wrong, err := c.run()
		if err != nil {
			return nil, err
		}
		if wrong != "" {
			failures = append(failures, wrong)
		}
	}
	return failures, nil
}

// check compares the alerts that are firing with the expected ones. It returns their difference, or "" if there is
// none.
func (c *alertCase) check(e *engine.Engine) (string, error) {
	if !slices.ContainsFunc(e.Rules(), func(r alert.Rule) bool { return r.Name == c.Rule }) {
		var names []string
		for _, r := range e.Rules() {
			names = append(names, r.Name)
		}
		return "", fmt.Errorf("line %d: there is no alert %s; there are: %s", c.Place.Line, c.Rule, strings.Join(names, ", "))
	}

	var got, other []string
	compared := slices.ContainsFunc(c.Expected, func(x expected) bool { return len(x.Annotations) > 0 })
	for _, a := range activeAlerts(e, c.Rule) {
		labels := row.LabelMap(a.Labels)
		annotations := row.LabelMap(a.Annotations)
		if !compared {
			annotations = nil
		}
		if a.State == alert.Pending {
			other = append(other, "pending  "+formatAlert(labels, nil)+" since "+text.Timestamp(a.Since))
			continue
		}
		got = append(got, formatAlert(labels, annotations))
	}

	var want []string
	for _, x := range c.Expected {
		if x.Labels[alert.RuleLabel] == c.Rule { // promtool allows the rule's name among the labels
			delete(x.Labels, alert.RuleLabel)
		}
		want = append(want, formatAlert(x.Labels, x.Annotations))
	}
	return difference(fmt.Sprintf("line %d: %s at %s", c.Place.Line, c.Rule, c.At), "alert", want, got, other), nil
}

// activeAlerts returns the alerts of a rule that are pending, firing or without data.
func activeAlerts(e *engine.Engine, rule string) []alert.Active {
	return slices.DeleteFunc(e.ActiveAlerts(), func(a alert.Active) bool { return a.Rule != rule })
}

// formatAlert formats labels and annotations as Prometheus does. A label with an empty value counts as absent.
func formatAlert(labels, annotations map[string]string) string {
	var b strings.Builder
	list := func(m map[string]string) {
		b.WriteByte('{')
		for _, name := range slices.Sorted(maps.Keys(m)) {
			if m[name] == "" {
				continue
			}
			if s := b.String(); s[len(s)-1] != '{' {
				b.WriteString(", ")
			}
			b.WriteString(name + "=" + strconv.Quote(m[name]))
		}
		b.WriteByte('}')
	}

	list(labels)
	if len(annotations) > 0 {
		b.WriteString(" with ")
		list(annotations)
	}
	return b.String()
}

// difference describes how got differs from want, or returns "" if they have the same lines in any order. what is the
// noun for a line. The lines in other are appended to a difference as context.
func difference(where, what string, want, got, other []string) string {
	var lines []string
	rest := slices.Clone(got)
	for _, x := range want {
		if i := slices.Index(rest, x); i >= 0 {
			rest = slices.Delete(rest, i, i+1)
			continue
		}
		lines = append(lines, "  missing  "+x)
	}
	for _, x := range rest {
		lines = append(lines, "  not expected  "+x)
	}

	if len(lines) == 0 {
		return ""
	}

	for _, x := range other {
		lines = append(lines, "  "+x)
	}
	return fmt.Sprintf("%s: expected %s, got %s\n%s",
		where, wording.Count(len(want), what), wording.Count(len(got), what), strings.Join(lines, "\n"))
}

// check compares the rows of the query with the expected ones. It returns their difference, or "" if there is none.
func (c *sqlCase) check(e *engine.Engine) (string, error) {
	b, err := e.Query(c.Query)
	if err != nil {
		return "", fmt.Errorf("line %d: %w", c.Place.Line, err)
	}

	// Compare only the columns that the expected rows name.
	var names []string
	for _, row := range c.Rows {
		for name := range row { // unordered: sorted below
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)

	var want, got []string
	for _, row := range c.Rows {
		var cells []string
		for _, name := range names {
			cells = append(cells, name+"="+expectedCell(row[name]))
		}
		want = append(want, strings.Join(cells, ", "))
	}

	for i := range b.Len {
		var cells []string
		for j, f := range b.Schema.Fields {
			if len(names) == 0 || slices.Contains(names, f.Name) {
				cells = append(cells, f.Name+"="+actualCell(b.Cols[j], i))
			}
		}
		slices.Sort(cells)
		got = append(got, strings.Join(cells, ", "))
	}

	return difference(fmt.Sprintf("line %d: %s at %s", c.Place.Line, strings.TrimSpace(c.Query), c.At), "row", want, got, nil), nil
}

func actualCell(c *column.Column, i int) string {
	if c.IsNull(i) {
		return "NULL"
	}
	return canonicalValue(text.Of(c.Type, c.Datum(i)))
}

func expectedCell(v any) string {
	if v == nil {
		return "NULL"
	}
	return canonicalValue(fmt.Sprint(v))
}

// canonicalValue returns the canonical text of a number or an RFC 3339 time, so that 25 equals 25.0. Other text is
// unchanged, as is a number of 16 characters or more, which a float64 may not hold exactly.
func canonicalValue(s string) string {
	if t, err := time.Parse(time.RFC3339, s); err == nil {
		return text.Timestamp(t.UnixMicro())
	}
	if f, err := strconv.ParseFloat(s, 64); err == nil && len(s) < 16 {
		return strconv.FormatFloat(f, 'g', -1, 64)
	}
	return s
}

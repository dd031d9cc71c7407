package discover

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/deploy/dev/sample"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

var sitesFolder = flag.String("sites", "testdata/sites", "folder with the messages of sites, and their right answers")

// Without an answer or an edit, the tables have the true values of each device, also after messages that discover has not heard.
func TestSites(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(*sitesFolder, "*.txt"))
	if len(files) == 0 {
		t.Fatal("no site in", *sitesFolder)
	}
	for _, file := range sample.Of(t, files) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			page, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			checkSite(t, string(page))
		})
	}
}

// checkSite compares a site with its answer, and returns what discover has printed.
func checkSite(t *testing.T, page string) string {
	t.Helper()
	s := readSite(t, page)
	said, rows := s.play(t)
	switch faults := s.faults(rows); {
	case faults != nil && s.remarks == nil:
		t.Error(strings.Join(faults, "\n"))
	case faults == nil && s.remarks != nil:
		t.Error("it comes out right now: delete its lines with named")
	}
	for _, remark := range s.remarks {
		if !strings.Contains(said, remark) {
			t.Errorf("discover does not say %q", remark)
		}
	}
	t.Logf("\n%s\n%v", said, rows)
	return said
}

// play returns what discover prints, and the newest values after the last round.
func (s *site) play(t *testing.T) (said string, rows []newestRow) {
	t.Helper()
	heard := s.heard()
	f, err := Find(heard, Options{Broker: Broker{URL: "tcp://127.0.0.1:1883"}, Zone: siteZone, Now: heard[len(heard)-1].At})
	if err != nil {
		return err.Error() + f.Explain(), nil
	}
	var shown strings.Builder
	if err := show(f, &shown); err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	if err := f.Write(folder, ""); err != nil {
		t.Fatal(err)
	}
	for _, table := range newestTables(t, folder, s.messages, t.Logf) {
		for i := range table.Len {
			rows = append(rows, newestRow{table, i})
		}
	}
	return shown.String(), rows
}

// faults compares the rows with the right answer.
func (s *site) faults(rows []newestRow) (out []string) {
	kinds := map[string][]newestRow{} // the rows of the first device of each
	for _, w := range s.wants {
		fault := func(format string, v any) { out = append(out, fmt.Sprintf("%v: "+format, w.Of, v)) }
		own := rows
		for _, name := range w.Of {
			own = rowsWith(own, name, newestRow.names)
		}
		for _, v := range w.Values {
			if len(rowsWith(own, v, newestRow.is)) == 0 {
				fault("no row has %v", v)
			}
		}
		for _, v := range w.Never {
			if len(rowsWith(own, v, newestRow.is)) > 0 {
				fault("a row shows %v", v)
			}
		}
		main := rowsWith(own, w.Values[0], newestRow.is)
		if len(main) == 0 {
			continue
		}
		if w.Age != nil && !slices.ContainsFunc(main, func(r newestRow) bool { return s.measuredBefore(r, w.Values[0], *w.Age) }) {
			fault("%v has not the time of its measurement", w.Values[0])
		}
		if first := kinds[w.Kind]; first == nil {
			kinds[w.Kind] = main
		} else if w.Kind != "" && !shareTable(first, main) {
			fault("it is not in one table with the other %s", w.Kind)
		}
	}
	return out
}

// measuredBefore reports a value whose time is some seconds before a message. A clock may show only minutes.
func (s *site) measuredBefore(r newestRow, value any, seconds float64) bool {
	at := r.timeOf(value).Add(time.Duration(seconds * float64(time.Second)))
	for _, m := range s.messages {
		if m.At.Sub(at).Abs() < time.Minute {
			return true
		}
	}
	return false
}

func shareTable(x, y []newestRow) bool {
	return slices.ContainsFunc(x, func(r newestRow) bool {
		return slices.ContainsFunc(y, func(o newestRow) bool { return r.table == o.table })
	})
}

// newestRow is a row of a table of newest values.
type newestRow struct {
	table *column.Batch
	row   int
}

func rowsWith(rows []newestRow, want any, fits func(newestRow, int, any) bool) []newestRow {
	return slices.DeleteFunc(slices.Clone(rows), func(r newestRow) bool { return r.find(want, fits) < 0 })
}

// find is the first column that fits, -1 = none. A list has forms that are equally right.
func (r newestRow) find(want any, fits func(newestRow, int, any) bool) int {
	forms, several := want.([]any)
	if !several {
		forms = []any{want}
	}
	for c, f := range r.table.Schema.Fields {
		if f.Type.Kind != column.Timestamp && r.text(c) != "" && slices.ContainsFunc(forms, func(v any) bool { return fits(r, c, v) }) {
			return c
		}
	}
	return -1
}

func (r newestRow) text(c int) string {
	if v := r.table.Cols[c].Datum(r.row); !v.Null {
		return text.Of(r.table.Schema.Fields[c].Type, v)
	}
	return ""
}

// names reports a cell with the name of a device. That may be a number, or a text that is one.
func (r newestRow) names(c int, name any) bool {
	if number, ok := name.(float64); ok {
		name = strconv.FormatFloat(number, 'f', -1, 64)
	} else if r.table.Schema.Fields[c].Type.Kind == column.String {
		return strings.Contains(r.text(c), fmt.Sprint(name))
	}
	return strings.TrimSuffix(r.text(c), ".0") == name
}

// is reports a cell with a value. A number in a text is none: it has no curve and no limit.
func (r newestRow) is(c int, value any) bool {
	want, isNumber := value.(float64)
	if !isNumber {
		return strings.Contains(r.text(c), fmt.Sprint(value))
	}
	have, err := strconv.ParseFloat(r.text(c), 64)
	return err == nil && r.table.Schema.Fields[c].Type.Kind != column.String && math.Abs(have-want) <= 1e-9*max(1, math.Abs(want))
}

// timeOf is the own time of a value, or that of its row.
func (r newestRow) timeOf(value any) (at time.Time) {
	fields := r.table.Schema.Fields
	own := fields[r.find(value, newestRow.is)].Name + traits.OwnTime
	for c, f := range fields {
		if f.Type.Kind == column.Timestamp && (f.Name == "time" || f.Name == own) {
			at, _ = time.Parse(time.RFC3339, r.text(c))
		}
	}
	return at
}

func (r newestRow) String() (line string) {
	for c, f := range r.table.Schema.Fields {
		cell := r.text(c)
		if ofRow := strings.HasSuffix(f.Name, traits.OwnTime) && cell == r.text(r.table.Schema.Ordinal(model.TimeColumn)); cell != "" && !ofRow {
			line += f.Name + "=" + cell + " "
		}
	}
	return line + "\n"
}

// siteOf makes a site of some lines. A line that is a message has blanks for its two tabs.
func siteOf(lines ...string) string {
	page := "every 60\n"
	for _, line := range lines {
		if !strings.HasPrefix(line, "want ") && !strings.HasPrefix(line, "named ") {
			line = strings.Replace(line, " ", "\t", 2)
		}
		page += line + "\n"
	}
	return page
}

// The comparison finds each kind of fault.
func TestWrongAnswersOfASiteAreFound(t *testing.T) {
	for want, fault := range map[string]string{
		`{"of":["f1"],"values":[-18.5]}`:              "",
		`{"of":["f1"],"values":[-185]}`:               "no row has -185",
		`{"of":["f1"],"values":[-20.5]}`:              "no row has -20.5",
		`{"of":["f1"],"values":[7]}`:                  "no row has 7",
		`{"of":["f1"],"values":[-18.5],"never":[90]}`: "a row shows 90",
		`{"of":["f1"],"values":[-18.5],"age":1200}`:   "has not the time",
		`{"of":["p1"],"values":[3.2],"kind":"cold"}`:  "not in one table",
	} {
		s := readSite(t, siteOf(`* shop/f1 {"temp":-18.5,"battery":90,"version":"7"}`, `* shop/f2 {"temp":-20.5}`, `* pump/p1/pressure 3.2`, `want {"of":["f2"],"values":[-20.5],"kind":"cold"}`, "want "+want))
		_, rows := s.play(t)
		if got := strings.Join(s.faults(rows), ""); !strings.Contains(got, fault) || fault == "" && got != "" {
			t.Errorf("%s: %q", want, got)
		}
	}
}

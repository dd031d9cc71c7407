package poll

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"signalbox/core/memory"
	"signalbox/core/reference/rowsource"
	"signalbox/engine/column"
	"signalbox/engine/static/keyed"
	"signalbox/internal/panics"
)

// numbered returns a loaded table with the keys from 0 on. Each row takes 8 bytes.
func numbered(t *testing.T, rows int) *keyed.State {
	schema := &column.Schema{Name: "t", Fields: []column.Field{{Name: "id", Type: column.Of(column.BigInt)}}}
	batch := column.NewBatch(schema, rows)
	for i := range rows {
		batch.AppendRow(column.I64(int64(i)))
	}

	definition := keyed.Definition{Key: []string{"id"}, Source: "erp"}
	table, err := keyed.New(batch, definition.Key)
	if err != nil {
		t.Fatal(err)
	}
	return &keyed.State{Definition: definition, Name: "t", Schema: schema, Loaded: true, Len: rows, Size: table.Size(),
		KeepsNotes: true, Captured: table.Capture()}
}

// newWorker polls a source that has the keys from first up to end, and appends what it proposes to a list.
func newWorker(t *testing.T, table *keyed.State, first, end int, proposed *[]*keyed.Command) *worker {
	erp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "id")
		for i := first; i < end; i++ {
			fmt.Fprintln(w, i)
		}
	}))
	t.Cleanup(erp.Close)

	commit := func(_ context.Context, c *keyed.Command) (uint64, error) {
		*proposed = append(*proposed, c)
		return 1, nil
	}
	sources := rowsource.Sources{{Name: "erp", URL: erp.URL}}
	return &worker{Poller: &Poller{Commit: commit, Panics: &panics.Recorder{}}, reader: newReader(sources, table)}
}

func TestATableCannotOutgrowTheMemoryInSmallSteps(t *testing.T) {
	for _, c := range []struct {
		what       string
		limit      int64
		first, end int
		fits       bool
	}{
		{"it grows, and fits", 40_000, 0, 1010, true},
		{"it grows beyond what could be loaded", 30_000, 0, 1010, false},
		{"it changes without growing", 30_000, 10, 1010, true},
	} {
		var proposed []*keyed.Command
		table := numbered(t, 1000)
		w := newWorker(t, table, c.first, c.end, &proposed)
		w.Memory = &memory.Watch{Read: func() (used, limit int64) { return table.Size + 8080, c.limit }}

		_, err := w.poll(t.Context(), table)
		if c.fits != (len(proposed) == 1) || c.fits == strings.Contains(fmt.Sprint(err), "GOMEMLIMIT") {
			t.Errorf("%s: %d commands, %v", c.what, len(proposed), err)
		}
	}
}

func TestAResultThatWasSetAsideIsNotProposedAgain(t *testing.T) {
	for _, c := range []struct {
		what            string
		rows            int
		isAsked, passes bool
	}{
		{what: "as large as before", rows: 1000},
		{what: "much smaller", rows: 20, passes: true},
		{what: "a person asks for it", rows: 1000, isAsked: true, passes: true},
	} {
		var proposed []*keyed.Command
		table := numbered(t, 10)
		table.Notes.SetAsideBytes = 2000
		w := newWorker(t, table, 0, c.rows, &proposed)
		if c.isAsked {
			w.waiting = make(chan outcome)
		}

		_, err := w.poll(t.Context(), table)
		if c.passes != (len(proposed) == 1) || c.passes == strings.Contains(fmt.Sprint(err), "signalbox rows poll t") {
			t.Fatalf("%s: %d commands, %v", c.what, len(proposed), err)
		}
		if c.passes && (proposed[0].Notes == nil || proposed[0].Notes.SetAsideBytes != 0) {
			t.Errorf("%s: later polls stay blocked", c.what)
		}
	}
}

func TestARowThatSlipsBetweenPagesIsNotDeleted(t *testing.T) {
	// Each read deletes the first row between its two pages, so that the first row of page 2 moves to page 1.
	rows := []string{"0", "1", "2", "3", "4", "5", "6"}
	erp := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := rows[3:]
		if r.URL.Path != "/2" {
			w.Header().Set("Link", "</2>; rel=next")
			page = rows[:3]
			rows = rows[1:]
		}
		fmt.Fprint(w, "id\n", strings.Join(page, "\n"))
	}))
	defer erp.Close()

	table := numbered(t, 8)
	reader := newReader(rowsource.Sources{{Name: "erp", URL: erp.URL}}, table)
	var unlimited *memory.Watch
	result, command, err := (&reading{table: table, stored: table, claim: unlimited.Claim(true)}).changes(t.Context(), &reader)
	if err != nil {
		t.Fatal(err)
	}
	if got := result.Rows.Cols[0].I64; command.Counts.Deleted != 1 || len(got) != 7 || slices.Contains(got, 7) {
		t.Errorf("%+v, and the rows %v", command.Counts, got)
	}
}

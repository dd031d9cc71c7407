package engine

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// plant is an engine whose tables are changed as the state machine does it.
type plant struct {
	*Engine
	t *testing.T
}

func newPlant(t *testing.T, script string) *plant {
	p := &plant{New(DefaultOptions()), t}
	p.check(p.Execute(script))
	return p
}

func (p *plant) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *plant) state() *keyed.State { return p.KeyedTables()[0] }

func (p *plant) run(batches ...StreamBatch) *Output {
	out, err := p.Apply(&Input{Index: p.lastIndex + 1, Time: int64(p.lastIndex+1) * 1_000_000, Batches: batches})
	p.check(err)
	return out
}

func (p *plant) submit(c *keyed.Command, err error) error {
	if err != nil || c == nil {
		return err
	}
	c, err = keyed.Decode(c.Encode())
	p.check(err)
	_, err = p.ChangeRows(c, p.lastIndex+1, 5_000_000)
	p.run()
	return err
}

func (p *plant) csv(schema *column.Schema, rows string) *column.Batch {
	table, err := static.Read(static.Text(rows), schema, static.Options{})
	p.check(err)
	return table.Batch
}

func (p *plant) poll(rows string) error {
	return p.submit(p.state().Diff(p.csv(p.state().Schema, rows), p.state().Notes))
}

// apply commits a script, and the file of the table limits unless it is "". It returns the step of that table.
func (p *plant) apply(script, file string) (ddl.Step, error) {
	change := ddl.Change{SQL: []ddl.File{{Text: script}}}
	if file != "" {
		change.Tables = []string{"limits"}
	}
	plan, err := p.Plan(change)
	if err == nil && file != "" {
		_, err = plan.SetRows("limits", p.lastIndex+1, p.csv(plan.Schema("limits"), file))
	}
	if err != nil {
		return ddl.Step{}, err
	}
	p.check(plan.Commit())
	plan.KeyedVersion("limits", p.lastIndex+1)
	p.run()
	return *plan.Step(ddl.KindStatic, "limits"), nil
}

func (p *plant) restart() {
	var saved bytes.Buffer
	s, err := p.Snapshot()
	p.check(err)
	p.check(s.Write(&saved))
	p.Engine, err = Restore(&saved, DefaultOptions())
	p.check(err)
}

func rowTexts(rows *column.Batch) (list []string) {
	for i := range rows.Len {
		var cells []string
		for _, c := range rows.Cols {
			if c.IsNull(i) {
				cells = append(cells, "NULL")
			} else {
				cells = append(cells, text.Of(c.Type, c.Datum(i)))
			}
		}
		list = append(list, strings.Join(cells, " "))
	}
	return list
}

func (p *plant) want(query, want string) {
	p.t.Helper()
	rows, err := p.Query(query)
	p.check(err)
	if got := strings.Join(rowTexts(rows), "; "); got != want {
		p.t.Errorf("%s: %s, want %s", query, got, want)
	}
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got %v, want an error with %q", err, part)
	}
}

const (
	limitsTable    = "CREATE TABLE limits (freezer STRING, celsius DOUBLE)"
	editableLimits = limitsTable + " OPTIONS (key 'freezer', editable 'true')"
	polledLimits   = limitsTable + " OPTIONS (key 'freezer', source 'erp')"
)

func limit(freezer string, celsius float64) []column.Datum {
	return []column.Datum{column.Str(freezer), column.F64(celsius)}
}

func TestOptionsOfStaticTables(t *testing.T) {
	for options, want := range map[string]string{
		"key 'freezer, celsius'":                                  "",
		"editable 'false'":                                        "",
		"key 'Freezer', source 'erp', every '30s'":                "",
		"editable 'true'":                                         "add key 'freezer'",
		"source 'erp'":                                            "add key 'freezer'",
		"key 'door'":                                              "no column `door`",
		"key 'freezer, FREEZER'":                                  "twice",
		"key 'freezer', key 'celsius'":                            "given twice",
		"key 'freezer', editable 'yes'":                           "true or false",
		"key 'freezer', editable 'true', source 'erp'":            "one owner",
		"key 'freezer', editable 'true', every '1 minute'":        "with a source",
		"key 'freezer', source 'postgres://erp/db'":               "core.yaml",
		"key 'freezer', source 'erp', every '10 milliseconds'":    "at least",
		"key 'freezer', source 'erp', query 'DELETE FROM t'":      "begins with DELETE",
		"key 'freezer', source 'erp', query 'SELECT 1; SELECT 2'": "several statements",
		"owner 'me'":                                              "the options are key, source",
	} {
		err := New(Options{}).Execute(limitsTable + " OPTIONS (" + options + ")")
		if want != "" {
			wantError(t, err, want)
		} else if err != nil {
			t.Errorf("%s: %v", options, err)
		}
	}
	older := New(Options{Level: feature.RowChanges.Level() - 1})
	wantError(t, older.Execute(limitsTable+" OPTIONS (editable 'true')"), "level 8")
	const reserved = "CREATE TABLE t (_changed_by STRING) OPTIONS (key '_changed_by', editable 'true')"
	wantError(t, New(Options{}).Execute(reserved), "$changes")
}

func TestEditsAreRefusedAfterAnotherOne(t *testing.T) {
	p := newPlant(t, editableLimits)
	none := new(uint64(0))
	p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: limit("b", -18), Expect: none}, {Row: limit("a", -20)}})))
	seen := p.state()
	version := new(keyed.RowVersion(seen.Rows(), 1))
	p.check(p.submit(seen.Edit("bob", []keyed.Edit{{Row: limit("b", -15), Expect: version}})))
	p.restart()
	err := p.submit(seen.Edit("ann", []keyed.Edit{{Row: limit("a", 0)}, {Row: limit("b", 1), Expect: version}}))
	if wantError(t, err, "freezer=b was changed by bob"); errcode.Of(err) != errcode.Conflict {
		t.Errorf("the code is %s", errcode.Of(err))
	}
	wantError(t, p.submit(seen.Edit("ann", []keyed.Edit{{Row: limit("a", 0), Expect: none}})), "was added")
	p.check(p.submit(seen.Edit("ann", []keyed.Edit{{Row: limit("a", 0), Delete: true}, {Row: limit("b", -15)}})))
	p.want("SELECT * FROM limits", "b -15.0")
	p.want("SELECT freezer, celsius, _change_type, _commit_version, _changed_by FROM `limits$changes`",
		"a -20.0 insert 1 ann; b -18.0 insert 1 ann; b -18.0 update_preimage 2 bob; b -15.0 update_postimage 2 bob; "+
			"a -20.0 delete 5 ann")
	if got := rowTexts(seen.Rows()); !slices.Equal(got, []string{"a -20.0", "b -18.0"}) {
		t.Errorf("a capture has changed: %q", got)
	}
}

func TestLookupsByKeyEqualScans(t *testing.T) {
	p := newPlant(t, limitsTable+" OPTIONS (key 'freezer, celsius', editable 'true')")
	rng := rand.New(rand.NewPCG(1, 2))
	randomRow := func() []column.Datum { return limit(fmt.Sprint("f", rng.IntN(6)), float64(rng.IntN(3))) }

	found := 0
	for i := range 300 {
		p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: randomRow(), Delete: rng.IntN(3) == 0}})))
		if i%50 == 49 {
			p.restart() // which sorts the rows
		}

		row := randomRow()
		for _, query := range []string{
			"SELECT * FROM limits WHERE %s = '%s' AND celsius = %vD",
			"SELECT * FROM limits WHERE %s = '%s' AND celsius >= %vD",
			"SELECT * FROM limits WHERE %s = '%s' OR celsius = %vD",
			"SELECT *, (SELECT count(*) FROM limits) FROM limits WHERE %s = '%s' AND celsius = %vD",
		} {
			scanned, err := p.Query(fmt.Sprintf(query, "lower(freezer)", row[0].S, row[1].F))
			p.check(err)
			p.want(fmt.Sprintf(query, "freezer", row[0].S, row[1].F), strings.Join(rowTexts(scanned), "; "))
		}
		found += p.state().Captured.Lookup(row).Len
	}

	if found < 100 || found > 250 {
		t.Errorf("%d of 300 keys were found, want about two thirds", found)
	}
}

func TestALookupByKeyHoldsOneRow(t *testing.T) {
	p := newPlant(t, editableLimits)
	p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: limit("b", -18)}, {Row: limit("a", -20)}})))

	prepared, err := p.Prepare("SELECT l.celsius FROM limits l WHERE freezer = 'b'")
	p.check(err)
	v, err := p.View(prepared)
	p.check(err)
	rows, err := v.Run(QueryLimits{MaxRows: 1})
	p.check(err)
	if got := rowTexts(rows); !slices.Equal(got, []string{"-18.0"}) {
		t.Errorf("got %q", got)
	}
}

func TestPolls(t *testing.T) {
	p := newPlant(t, polledLimits)
	failure := keyed.Failure{Since: 1, Polls: 3, Cause: "refused"}
	p.check(p.submit(p.state().Fail(failure), nil))
	if p.restart(); p.state().Loaded || p.state().Failure != failure {
		t.Errorf("before the first poll: %+v", p.state())
	}
	p.check(p.poll("freezer,celsius\n"))
	if !p.state().Loaded || p.state().Failure.Polls > 0 {
		t.Errorf("after an empty poll: %+v", p.state())
	}
	p.check(p.poll("freezer,celsius\nc,3\na,1\nb,2\n"))
	stale := p.state()
	if c, err := stale.Diff(p.csv(stale.Schema, "freezer,celsius\na,1\nb,2\nc,3\n"), stale.Notes); c != nil || err != nil {
		t.Errorf("an unchanged poll gives %+v, %v", c, err)
	}
	wantError(t, p.poll("freezer,celsius\na,1\na,2\n"), "two rows have the key freezer=a")
	wantError(t, p.poll("freezer,celsius\n,1\n"), "freezer is NULL")
	wantError(t, p.poll("freezer,celsius\n"), "allow_empty")
	p.check(p.poll("freezer,celsius\nb,5\nc,3\nd,\n"))
	old := p.csv(stale.Schema, "freezer,celsius\nz,1\n")
	if err := p.submit(stale.Diff(old, stale.Notes)); !errors.Is(err, ddl.ErrOutdated) {
		t.Errorf("a poll against older rows: %v", err)
	}
	stale = p.state()
	p.check(p.Execute(editableLimits))
	if err := p.submit(stale.Diff(old, stale.Notes)); !errors.Is(err, ddl.ErrOutdated) {
		t.Errorf("a poll for the former owner: %v", err)
	}
	p.want("SELECT * FROM limits", "b 5.0; c 3.0; d NULL")
}

func TestApplyKeepsRows(t *testing.T) {
	const file, wider = "freezer,celsius\nb,2\na,1\n", "CREATE TABLE limits (note STRING, freezer STRING, celsius DOUBLE)"
	p := newPlant(t, "")
	says := func(script, file, want, rows string) {
		t.Helper()
		step, err := p.apply(script, file)
		p.check(err)
		if got := step.Reason + " " + step.Warning; !strings.Contains(got, want) {
			t.Errorf("the plan says %q, want %q", got, want)
		}
		p.restart()
		p.want("SELECT * FROM limits", rows)
	}
	_, err := p.apply(limitsTable+" OPTIONS (key 'freezer')", file+"a,3\n")
	wantError(t, err, "two rows have the key")
	says(editableLimits, file, "fills it once", "a 1.0; b 2.0")
	deletions := []keyed.Edit{{Row: limit("a", 0), Delete: true}, {Row: limit("b", 0), Delete: true}}
	p.check(p.submit(p.state().Edit("ann", deletions)))
	says(editableLimits, file, "file is ignored", "")
	p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: limit("c", 7)}, {Row: limit("d", 7)}})))
	says(wider+" OPTIONS (key 'freezer', editable 'true')", file, "file is ignored", "NULL c 7.0; NULL d 7.0")
	p.want("SELECT note, freezer FROM `limits$changes` WHERE _change_type = 'insert'", "NULL c; NULL d")
	_, err = p.apply(limitsTable+" OPTIONS (key 'celsius', editable 'true')", "")
	wantError(t, err, "do not fit its key")
	_, err = p.apply(strings.Replace(editableLimits, "DOUBLE", "DATE", 1), "freezer,celsius\n")
	wantError(t, err, "do not fit its new columns")
	says(polledLimits, file, "first poll replaces", "c 7.0; d 7.0")
	says(wider+" OPTIONS (key 'freezer', source 'erp')", "", "join NULL in note", "NULL c 7.0; NULL d 7.0")
	says(limitsTable, "", "keeps its rows", "c 7.0; d 7.0")
	says(editableLimits, file, "file is ignored", "c 7.0; d 7.0")
	says(limitsTable, file, "loses the rows that people have entered", "b 2.0; a 1.0")
	says(editableLimits, "", "keeps its rows", "a 1.0; b 2.0")
	says("CREATE TABLE limits (freezer STRING) OPTIONS (key 'freezer', editable 'true')", "",
		"loses the values that people have entered in celsius", "a; b")
}

func TestScopesFollowRowChanges(t *testing.T) {
	p := newPlant(t, "CREATE TABLE limits (freezer STRING, shop STRING) OPTIONS (key 'freezer', editable 'true')")
	p.check(p.commit(ddl.Change{Documents: []ddl.Document{{Kind: ddl.KindScope, Name: "shop",
		Text: "name: shop\nmembers: {table: limits, by: shop, key: freezer}\nrows: {limits: freezer}\n"}}}))
	visible := func(table string) string {
		q, err := p.PrepareIn(Dialect{Restriction: Restriction{Grant: &Choice{Scope: "shop", Value: "north"}}},
			"SELECT DISTINCT freezer FROM `"+table+"`")
		p.check(err)
		v, err := p.View(q)
		p.check(err)
		rows, err := v.Run(QueryLimits{})
		p.check(err)
		return strings.Join(rowTexts(rows), " ")
	}
	for _, north := range []string{"a", "b"} {
		version := p.Version()
		var edits []keyed.Edit
		for _, freezer := range []string{"a", "b"} {
			shop := map[bool]string{true: "north", false: "south"}[freezer == north]
			edits = append(edits, keyed.Edit{Row: []column.Datum{column.Str(freezer), column.Str(shop)}})
		}
		p.check(p.submit(p.state().Edit("ann", edits)))
		if rows, changes := visible("limits"), visible("limits$changes"); rows != north || changes != north {
			t.Errorf("north sees %q and the changes of %q, want %q", rows, changes, north)
		}
		if !p.state().HasMembers || p.Version() == version {
			t.Error("cached answers of a scope would outlive its members")
		}
	}
}

func TestRulesOnTablesThatChangeByRows(t *testing.T) {
	const rule = "groups:\n- name: g\n  rules:\n" +
		"  - {alert: Warm, from: cold JOIN limits USING (freezer), by: [freezer], expr: temp > celsius, on_board: %t}\n"
	p := newPlant(t, editableLimits+
		";CREATE STREAM cold (time TIMESTAMP, freezer STRING, temp DOUBLE) OPTIONS (key 'freezer')")
	wantError(t, p.commit(ddl.Change{Rules: []ddl.File{{Text: fmt.Sprintf(rule, true)}}}), "limits is a reference table")
	p.check(p.commit(ddl.Change{Rules: []ddl.File{{Text: fmt.Sprintf(rule, false)}}}))
	p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: limit("a", 5)}})))
	p.run(StreamBatch{Stream: "cold", Rows: p.csv(p.Schema("cold"), "time,freezer,temp\n1970-01-01 00:00:02,a,0\n")})
	p.want("SELECT state FROM alerts", "")
	p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: limit("a", -5)}})))
	p.want("SELECT state FROM alerts", "firing")
}

var changingJoins = []string{
	"SELECT s.n, o.id, o.lo FROM STREAM s JOIN orders o ON s.machine = o.machine",
	"SELECT s.n, o.id FROM orders o RIGHT JOIN STREAM s ON s.machine = o.machine AND o.lo > 50",
	"SELECT s.n, o.id FROM STREAM s LEFT JOIN orders o ON s.machine = o.machine AND s.n BETWEEN o.lo AND o.lo + 20",
	"SELECT s.n, o.id FROM STREAM s JOIN orders o ON s.n >= o.lo AND s.n < o.lo + 3",
	"SELECT s.n, o.id FROM STREAM s, orders o WHERE s.n BETWEEN o.lo AND o.lo + 2",
	"SELECT s.n, x.* FROM STREAM s JOIN (SELECT upper(id) AS u, lo FROM orders WHERE machine = 'm1') x ON s.n = x.lo",
	"SELECT s.n, x.* FROM STREAM s JOIN (SELECT id, 1000 / lo AS q FROM orders WHERE id < 'o2') x ON s.n > x.q * 5",
	"SELECT s.n, x.c FROM STREAM s JOIN (SELECT machine, count(*) AS c FROM orders GROUP BY machine) x USING (machine)",
	"SELECT n FROM STREAM s WHERE EXISTS (SELECT 1 FROM orders o WHERE o.lo = s.n)",
	"SELECT n FROM STREAM s WHERE n NOT IN (SELECT lo FROM orders WHERE machine = 'm2')",
	"SELECT l.machine, l.n, o.id FROM STREAM latest l JOIN orders o ON l.machine = o.machine AND o.lo > l.n",
}

// The oracle is a table that a file owns, and that is replaced with all rows after each change.
func TestJoinsFollowRowChanges(t *testing.T) {
	script := `CREATE STREAM s (time TIMESTAMP, machine STRING, n BIGINT);
		CREATE TABLE orders (id STRING, machine STRING, lo BIGINT) %s;
		CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
		SELECT machine, max_by(n, time) AS n FROM STREAM s GROUP BY 1;`
	for i, query := range changingJoins {
		script += fmt.Sprintf("CREATE STREAMING TABLE j%d AS %s;", i, query)
	}
	for seed := range uint64(sample.Count(t, 10)) {
		rng := rand.New(rand.NewPCG(seed, 1))
		maybeNull := func(d column.Datum) column.Datum { return []column.Datum{column.NullDatum, d}[min(1, rng.IntN(20))] }
		machine := func() column.Datum { return maybeNull(column.Str(fmt.Sprint("m", rng.IntN(5)))) }
		byRows := newPlant(t, fmt.Sprintf(script, "OPTIONS (key 'id', editable 'true')"))
		whole := newPlant(t, fmt.Sprintf(script, ""))
		keys, model := []int{600, 4, 40}[seed%3], map[string][]column.Datum{}
		for step := range 150 {
			var edits []keyed.Edit
			for _, key := range rng.Perm(keys)[:1+rng.IntN(min(keys, 40))] {
				id := fmt.Sprint("o", key)
				e := keyed.Edit{Row: []column.Datum{column.Str(id), machine(), maybeNull(column.I64(rng.Int64N(100)))},
					Delete: rng.IntN(3) == 0}
				if model[id] = e.Row; e.Delete {
					delete(model, id)
				}
				edits = append(edits, e)
			}
			byRows.check(byRows.submit(byRows.state().Edit("ann", edits)))
			all := column.NewBatch(whole.Schema("orders"), 0)
			for _, id := range slices.Sorted(maps.Keys(model)) {
				all.AppendRow(model[id]...)
			}
			whole.check(whole.LoadTable("orders", 1, all))
			whole.run()
			if rng.IntN(100) == 0 {
				byRows.restart()
			}
			if rng.IntN(3) == 0 {
				continue // so that a row comes and goes between two readings
			}
			readings := column.NewBatch(whole.Schema("s"), 0)
			for range 3 {
				readings.AppendRow(column.I64(int64(step)*1_000_000), machine(), column.I64(rng.Int64N(100)))
			}
			emitted := func(p *plant) (list []string) {
				out := p.run(StreamBatch{Stream: "s", Rows: readings})
				for _, c := range out.Changes {
					list = append(list, fmt.Sprint(c.Table, rowTexts(c.Rows), c.IDs, c.Deleted))
				}
				return append(list, fmt.Sprint(len(out.Rejected), " rejected"))
			}
			if got, want := emitted(byRows), emitted(whole); !slices.Equal(got, want) {
				t.Fatalf("seed %d, step %d:\n%s\nwant\n%s", seed, step, strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		}
	}
}

func TestAnOnBoardRuleKeepsItsTableWithAFile(t *testing.T) {
	const rule = "groups:\n- name: g\n  rules:\n" +
		"  - {alert: Warm, from: cold JOIN limits USING (freezer), by: [freezer], expr: temp > celsius, on_board: true}\n"
	p := newPlant(t, limitsTable+
		";CREATE STREAM cold (time TIMESTAMP, freezer STRING, temp DOUBLE) OPTIONS (key 'freezer')")
	p.check(p.commit(ddl.Change{Rules: []ddl.File{{Text: rule}}}))
	wantError(t, p.Execute(editableLimits), "limits is a reference table")
}

func TestEditableTablesHaveNoBinaryColumns(t *testing.T) {
	p := newPlant(t, strings.Replace(polledLimits, "DOUBLE", "BINARY", 1))
	wantError(t, p.Execute(strings.Replace(editableLimits, "DOUBLE", "BINARY", 1)), "cannot edit BINARY")
}

func TestLossesOfAReferenceTableAreCalledLosses(t *testing.T) {
	const editable = "CREATE TABLE limits (freezer STRING, celsius DOUBLE) OPTIONS (key 'freezer', editable 'true')"
	for edit, lost := range map[string]string{
		"editable 'false'": "the list of its changes",
		"source 'erp'":     "the rows that people have entered",
	} {
		p := newPlant(t, editable)
		p.check(p.submit(p.state().Edit("ann", []keyed.Edit{{Row: []column.Datum{column.Str("a"), column.F64(1)}}})))

		step, err := p.apply(strings.Replace(editable, "editable 'true'", edit, 1), "")
		if err != nil || !strings.Contains(step.Lost, lost) {
			t.Errorf("%s: %+v, %v", edit, step, err)
		}
	}
}

func TestABackslashThatDoesNotReachTheSourceIsReported(t *testing.T) {
	for query, warns := range map[string]bool{
		`"SELECT id FROM t WHERE id ~ '\d'"`:         true,
		`'SELECT id FROM t ' "WHERE id ~ '(.)\1'"`:   true,
		`"SELECT id FROM t WHERE id ~ '\\d'"`:        false,
		`r"SELECT id FROM t WHERE id ~ '\d'"`:        false,
		`'SELECT id\nFROM t WHERE id LIKE \'a\_%\''`: false,
	} {
		step, err := newPlant(t, "").apply("CREATE TABLE limits (id STRING) OPTIONS (key 'id', source 'erp', query "+query+")", "")
		if err != nil || strings.Contains(step.Warning, "backslash") != warns {
			t.Errorf("%s: %+v, %v", query, step, err)
		}
	}
}

// Only a table that was declared at level 9 refuses an instant for a DATE, also after edits and restarts.
func TestStrictPollsFollowTheLevelOfTheDeclaration(t *testing.T) {
	const polled = "CREATE TABLE limits (freezer STRING) OPTIONS (key 'freezer', source 'erp')"
	for _, level := range []int{feature.RowChanges.Level(), feature.PollNotes.Level()} {
		options := DefaultOptions()
		options.Level = level
		p := &plant{New(options), t}
		p.check(p.Execute(polled))
		p.check(p.poll("freezer\na\n"))
		p.restart()

		p.Raise(Level)
		_, err := p.apply(strings.Replace(polled, "STRING", "STRING, due DATE", 1), "")
		p.check(err)
		p.restart()
		if got := p.state().Notes.Strict; got != (level == feature.PollNotes.Level()) {
			t.Errorf("declared at level %d: strict = %v", level, got)
		}
	}
}

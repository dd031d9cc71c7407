package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/engine"
	"signalbox/engine/column"
)

// lookupIDs has joins with a table, and the number of rows and the hash of their IDs at feature level 9. An explode
// follows each join, so the IDs show whether the planner counts the join as an expansion.
//
// The values were recorded with release 0.9.0, and must never change. If a new rule for keys changes one, deriveLookup
// has to ignore that key at this level: see plan/property/DESIGN.md.
var lookupIDs = []struct{ join, want string }{
	// The join has at most one match, and the planner knows it.
	{"JOIN owner t ON t.car = c.car", "8 09daa17b141462f9"},
	{"LEFT JOIN owner t ON t.car = c.car", "8 09daa17b141462f9"},
	{"LEFT SEMI JOIN driver t ON t.car = c.car", "8 09daa17b141462f9"},
	{"JOIN permit t ON t.car = c.car AND t.zone = c.zone", "8 09daa17b141462f9"},
	{"JOIN (SELECT car AS id FROM owner WHERE name <> '') t ON t.id = c.car", "8 09daa17b141462f9"},
	{"JOIN (SELECT DISTINCT car FROM driver) t ON t.car = c.car", "8 09daa17b141462f9"},
	{"JOIN (SELECT car, max(name) AS name FROM driver GROUP BY car) t ON t.car = c.car", "8 09daa17b141462f9"},
	{"JOIN (SELECT o.car FROM owner o JOIN owner p ON o.car = p.car) t ON t.car = c.car", "8 09daa17b141462f9"},
	{"JOIN latest t ON t.car = c.car", "8 09daa17b141462f9"},

	// It has several.
	{"JOIN driver t ON t.car = c.car", "12 984b590f23cecb50"},
	{"JOIN permit t ON t.car = c.car", "12 984b590f23cecb50"},
	{"JOIN owner t ON t.car >= c.car", "12 984b590f23cecb50"},
	{"JOIN (SELECT car FROM owner UNION ALL SELECT car FROM owner) t ON t.car = c.car", "16 e7d1b0f5fc3ad844"},

	// It has at most one, which a rule for keys may or may not find.
	{"JOIN permit t ON t.car = c.car AND t.zone = 'north'", "8 2d2553de1a2761cb"},
	{"JOIN (SELECT * FROM permit WHERE zone = 'north') t ON t.car = c.car", "8 2d2553de1a2761cb"},
	{"JOIN owner t ON t.car = lower(c.car)", "8 09daa17b141462f9"},
	{"JOIN owner t ON concat(t.car, '!') = concat(c.car, '!')", "8 2d2553de1a2761cb"},
	{"JOIN owner t ON t.car <=> c.car", "8 09daa17b141462f9"},
	{"JOIN owner t ON t.car = 'a'", "8 2d2553de1a2761cb"},
	{"JOIN (SELECT car FROM owner UNION SELECT car FROM driver) t ON t.car = c.car", "8 09daa17b141462f9"},
	{"JOIN (SELECT car, name FROM owner GROUP BY car, name) t ON t.car = c.car", "8 2d2553de1a2761cb"},
	{"JOIN (SELECT * FROM driver QUALIFY row_number() OVER (PARTITION BY car ORDER BY name) = 1) t ON t.car = c.car",
		"8 09daa17b141462f9"},
	{"JOIN (SELECT * FROM driver ORDER BY name LIMIT 1) t ON t.car = c.car", "4 f79058e4aa0a8bb8"},
	{"JOIN (VALUES ('a'), ('b')) t(car) ON t.car = c.car", "8 2d2553de1a2761cb"},
	{"CROSS JOIN (SELECT count(*) AS n FROM driver) t", "8 09daa17b141462f9"},
}

const lookupTables = `
	CREATE STREAM car (time TIMESTAMP, car STRING, zone STRING) OPTIONS (key 'car');
	CREATE TABLE owner (car STRING, name STRING) OPTIONS (key 'car');
	CREATE TABLE driver (car STRING, name STRING);
	CREATE TABLE permit (car STRING, zone STRING) OPTIONS (key 'car, zone');
	CREATE STREAMING TABLE latest AS SELECT car, max(time) AS time FROM STREAM car GROUP BY car;`

// A cluster at a released level gives a query the row IDs that the release gave it.
func TestLookupsKeepTheRowIDsOfLevel9(t *testing.T) {
	for _, c := range lookupIDs {
		e := engine.New(engine.Options{Level: 9})
		query := "CREATE STREAMING TABLE joined AS SELECT c.car, explode(array(1, 2)) AS n FROM STREAM car c " + c.join
		if err := e.Execute(lookupTables + query); err != nil {
			t.Errorf("%s: %v", c.join, err)
			continue
		}
		loadPairs(t, e, "owner", "a ann", "b bob")
		loadPairs(t, e, "driver", "a ann", "a cy", "b bob")
		loadPairs(t, e, "permit", "a north", "a south", "b north")

		if got := joinedIDs(t, e); got != c.want {
			t.Errorf("%s: got %q, want %q", c.join, got, c.want)
		}
	}
}

// loadPairs loads a static table of two STRING columns. A space separates the values of a row.
func loadPairs(t *testing.T, e *engine.Engine, table string, pairs ...string) {
	t.Helper()
	rows := column.NewBatch(e.Schema(table), len(pairs))
	for _, pair := range pairs {
		first, second, _ := strings.Cut(pair, " ")
		rows.AppendRow(column.Str(first), column.Str(second))
	}
	if err := e.LoadTable(table, 1, rows); err != nil {
		t.Fatal(err)
	}
}

// joinedIDs sends two readings of each car, and returns the number of rows of the table joined and a hash of their IDs.
func joinedIDs(t *testing.T, e *engine.Engine) string {
	t.Helper()
	var ids xxh3.Hasher
	count := 0
	for index := uint64(1); index <= 2; index++ {
		at := int64(index) * second
		rows := column.NewBatch(e.Schema("car"), 2)
		rows.AppendRow(column.I64(at), column.Str("a"), column.Str("north"))
		rows.AppendRow(column.I64(at), column.Str("b"), column.Str("north"))

		out := apply(t, e, &engine.Input{Index: index, Time: at, Batches: []engine.StreamBatch{{Stream: "car", Rows: rows}}})
		for _, c := range out.Changes {
			if c.Table == "joined" {
				count += len(c.IDs)
				fmt.Fprintf(&ids, "%x", c.IDs)
			}
		}
	}
	return fmt.Sprintf("%d %016x", count, ids.Sum64())
}

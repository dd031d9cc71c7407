package pgwire_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
)

// compareParameters leaves the types to the server, and exchanges values in binary where pgx can.
func compareParameters(t *testing.T, ours, real *pgx.Conn) {
	day := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	for query, args := range map[string][]any{
		"SELECT count(*) FROM trips WHERE bus_id = ANY($1) AND capacity <> ALL($2)":                      {[]string{"b01", `a,"b`, ""}, []int32{61}},
		"SELECT count(*) FROM trips WHERE passengers = ANY($1) OR day = ANY($2)":                         {[]int64{}, []time.Time{day}},
		"SELECT count(*) FROM trips WHERE bus_id LIKE ANY($1) AND route LIKE $2":                         {[]string{"b0%"}, "r_"},
		"SELECT min(time) + $1 * interval '1 hour', min(time) + $2 FROM trips":                           {1.5, 36 * time.Hour},
		"SELECT date_trunc($1, time), round(fare, $2)::text FROM trips ORDER BY time LIMIT $3 OFFSET $4": {"day", 1, 2, nil},
		"SELECT count(*) FROM trips WHERE time BETWEEN $1 AND $1 + interval '1 day' AND $2":              {day, true},
		"SELECT count(*) FROM trips WHERE $1::text IS NULL OR route = $1":                                {nil},
		"SELECT date_bin($1, time, $2), count(*) FROM trips GROUP BY 1 ORDER BY 1":                       {240 * time.Hour, day},
		"SELECT $1::jsonb -> 'a', time '08:00:01.5', ARRAY[interval '1 mon'], coalesce($2, 1), $3":       {`{"a": [1]}`, 4, "x"},
		"SELECT x, n FROM unnest($1::float8[]) x, generate_series(1, $2) n ORDER BY 1, 2":                {[]float64{1.5, 2}, 2},
	} {
		ask := func(c *pgx.Conn) string {
			described, err := c.Prepare(t.Context(), query, query)
			if err != nil {
				t.Fatal(query, err)
			}
			rows, _ := c.Query(t.Context(), query, args...)
			values, err := pgx.CollectRows(rows, pgx.CollectableRow.Values)
			if err != nil {
				t.Fatal(query, err)
			}
			return fmt.Sprint(described.ParamOIDs, values)
		}
		if got, want := ask(ours), ask(real); got != want {
			t.Errorf("%s\ngot  %s\nwant %s", query, got, want)
		}
	}
}

func compareCopy(t *testing.T, ours, real *pgx.Conn) {
	for _, source := range []string{
		`public.trips (time, "route", passengers, speed, late, day)`, "bus_now", `(SELECT '\.' AS "to")`,
		`(SELECT E'a\tb\\\n' AS "x,y", '', NULL::text, 'q"'';|', ')', interval '1 mon 36 hours', '{}'::jsonb)`,
	} {
		for _, options := range []string{
			"", "BINARY", `(FORMAT "binary")`, "WITH CSV HEADER", "(HEADER, DELIMITER '|', NULL '')", "CSV HEADER FORCE QUOTE *",
			`(FORMAT csv, HEADER false, DELIMITER ',', QUOTE '''', ESCAPE '\', NULL 'none', ENCODING 'UTF8')`,
		} {
			query := "COPY " + source + " TO STDOUT " + options
			ask := func(c *pgx.Conn) string {
				var out strings.Builder
				tag, err := c.PgConn().CopyTo(t.Context(), &out, query)
				if err != nil {
					t.Fatal(query, err)
				}
				return tag.String() + out.String()
			}
			if got, want := ask(ours), ask(real); got != want {
				t.Errorf("%s\ngot  %.300q\nwant %.300q", query, got, want)
			}
		}
	}
}

// compareCursors takes a random walk over a held cursor.
func compareCursors(t *testing.T, ours, real *pgx.Conn) {
	steps := []string{"BEGIN; DECLARE \"for\" SCROLL CURSOR WITH HOLD FOR\nSELECT n FROM generate_series(1, 6) n; COMMIT"}
	directions := strings.Split(",NEXT,PRIOR,FIRST,LAST,ALL,2,-2,0,FORWARD 3,BACKWARD,BACKWARD 3,BACKWARD ALL,"+
		"ABSOLUTE 0,ABSOLUTE 4,ABSOLUTE -2,ABSOLUTE 9,RELATIVE 2,RELATIVE -3", ",")
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		steps = append(steps, []string{"FETCH ", "FETCH ", "MOVE "}[r.IntN(3)]+directions[r.IntN(len(directions))]+` IN "for"`)
	}
	for i, step := range steps {
		if got, want := run(t, ours, step), run(t, real, step); want.err != nil || !got.equals(want) {
			t.Fatalf("%q\ngot  %v\nwant %v", steps[max(0, i-3):i+1], got, want)
		}
	}
}

// compareForeignTables lets PostgreSQL read the node through postgres_fdw.
func compareForeignTables(t *testing.T, n *node, real *pgx.Conn) {
	host, port, _ := net.SplitHostPort(n.addr)
	if o := run(t, real, fmt.Sprintf(`CREATE EXTENSION postgres_fdw; CREATE SCHEMA remote;
		CREATE SERVER box FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s');
		CREATE USER MAPPING FOR CURRENT_USER SERVER box;
		IMPORT FOREIGN SCHEMA public FROM SERVER box INTO remote; ANALYZE remote.trips`, host, port)); o.err != nil {
		t.Fatal(o.err)
	}
	for _, query := range []string{
		"SELECT * FROM remote.trips ORDER BY time",
		"SELECT route, avg(fare) FROM remote.trips WHERE bus_id IN ('b01', 'b02') AND route LIKE 'r%' GROUP BY 1 ORDER BY 1",
		"SELECT count(*) FROM remote.trips a JOIN remote.trips b USING (bus_id) WHERE a.time > '2026-01-20' AND b.speed < -1.5",
		"SELECT (SELECT time FROM remote.trips WHERE capacity = n ORDER BY time DESC LIMIT 1) FROM generate_series(60, 64) n",
	} {
		got, want := run(t, real, query), run(t, real, strings.ReplaceAll(query, "remote.", ""))
		if want.err != nil || !got.equals(want) {
			t.Errorf("%s\ngot  %v\nwant %v", query, got, want)
		}
	}
}

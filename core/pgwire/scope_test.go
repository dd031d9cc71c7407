package pgwire_test

import (
	"crypto/sha256"
	"strings"
	"testing"

	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/pgwire"
)

func TestAScopeHoldsOnAnOpenConnection(t *testing.T) {
	n := start(t, false, nil, func(n *node, o *pgwire.Options) { o.Access = n.Access })
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := &catalog.Catalog{State: n.Machine, Submit: n, Level: n.Level}
	assign := func(bus string) {
		check(c.Apply(t.Context(), catalog.Request{Files: []catalog.File{
			catalog.Text("v.sql", "CREATE TABLE vehicles (bus_id STRING, depot STRING)"),
			catalog.Text("vehicles.csv", "bus_id,depot\n"+bus+",north\nb09,south\n"),
			catalog.Text("s.yaml",
				"scopes: [{name: depot, members: {table: vehicles, by: depot, key: bus_id}, rows: {trips: bus_id}}]")}}))
	}
	check(n.Submit(t.Context(), fsm.PassItem(fsm.Pass{Kind: fsm.PassToken, Name: "ann",
		Role: auth.ScopeRole("depot=north"), Hash: sha256.Sum256([]byte("secret"))})))
	conn, err := n.connect(t, "secret", "")
	check(nil, err)
	for _, bus := range []string{"b01", "b02"} {
		assign(bus)
		check(conn.Exec(t.Context(), "DECLARE "+bus+" CURSOR WITH HOLD FOR SELECT max(bus_id) FROM trips"))
		for query, want := range map[string]string{
			"SELECT string_agg(DISTINCT bus_id, ' ') FROM public.trips": bus, // prepared once
			"FETCH " + bus: bus,
			"SELECT string_agg(table_name, ' ' ORDER BY table_name) FROM information_schema.tables " +
				"WHERE table_schema = 'public'": "alerts alerts_episodes alerts_history trips",
			"SELECT (max(reltuples) > 0)::text FROM pg_class WHERE relname = 'trips'": "false",

			"SELECT bus_id FROM vehicles": "", "SELECT 'vehicles'::regclass::text": "", "EXPLAIN SELECT * FROM trips": "",
		} {
			var got string
			if err := conn.QueryRow(t.Context(), query).Scan(&got); got != want || (err != nil) != (want == "") {
				t.Errorf("%s: %q, %v; want %q", query, got, err, want)
			}
		}
		var copied strings.Builder
		check(conn.PgConn().CopyTo(t.Context(), &copied, "COPY trips (bus_id) TO STDOUT"))
		if copied.String() != strings.Repeat(bus+"\n", 30) {
			t.Errorf("COPY: %q", copied.String())
		}
	}
}

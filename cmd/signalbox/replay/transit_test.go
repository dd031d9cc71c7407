package replay

import (
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"signalbox/core"
	"signalbox/core/catalog"
	"signalbox/deploy/dev/cookbook"
	"signalbox/engine"
)

// transitSQL returns the SQL of a file in deploy/cookbook/transit, without its explanation.
func transitSQL(t *testing.T, name string) string {
	_, body := cookbook.Split(cookbook.Read(t, cookbook.Path(t, "transit/"+name)))
	return body
}

// network returns the stops of each line, in both directions. Every stop is on a line, and lines cross nearby ones.
func network(random *rand.Rand, stops, lines int) (all [][]int) {
	for line := range lines {
		var calls []int
		for stop := line * stops / lines; stop < (line+1)*stops/lines; stop++ {
			calls = append(calls, stop)
		}
		for len(calls) < 40 {
			if stop := (calls[0] + random.Intn(3000)) % stops; !slices.Contains(calls, stop) {
				calls = slices.Insert(calls, 1+random.Intn(len(calls)), stop)
			}
		}
		all = append(all, slices.Clone(calls))
		if slices.Reverse(calls); line%10 > 0 { // some are one-way
			all = append(all, calls)
		}
	}
	return all
}

// breadthFirst returns the fewest changes to each stop that stop 0 leads to.
func breadthFirst(lines [][]int, most int) map[int]int {
	changes := map[int]int{0: -1}
	for ride := 0; ride <= most; ride++ {
		before := maps.Clone(changes)
		for _, calls := range lines {
			aboard := false
			for _, stop := range calls {
				_, known := before[stop]
				if aboard && !known {
					changes[stop] = ride
				}
				aboard = aboard || known
			}
		}
	}
	delete(changes, 0)
	return changes
}

func TestTheRouteRecipeSearchesACity(t *testing.T) {
	const stops = 8000
	lines := network(rand.New(rand.NewSource(1)), stops, 300)
	var stopsFile, timesFile strings.Builder
	stopsFile.WriteString("stop_id,stop_name,stop_lat,stop_lon\n")
	for stop := range stops {
		fmt.Fprintf(&stopsFile, "%d,s%[1]d,60,25\n", stop)
	}
	timesFile.WriteString("trip_id,arrival_time,stop_id,stop_sequence\n")
	for trip := range 2 * len(lines) {
		for i, stop := range lines[trip/2] {
			fmt.Fprintf(&timesFile, "t%d,25:10:00,%d,%d\n", trip, stop, i)
		}
	}
	e := engine.New(core.EngineOptions())
	p, err := catalog.Plan(e, []catalog.File{catalog.Text("schema.sql", transitSQL(t, "gtfs/schema.sql")),
		catalog.Text("stops.txt", stopsFile.String()), catalog.Text("stop_times.txt", timesFile.String())})
	if err != nil || p.Commit() != nil {
		t.Fatal(err)
	}
	query := transitSQL(t, "one-change/query.sql")
	rows, err := e.Query(strings.NewReplacer("Harbour", "s0", "r.changes < 1", "r.changes < 3").Replace(query))
	if err != nil {
		t.Fatal(err)
	}
	want := breadthFirst(lines, 3)
	if rows.Len != len(want) || len(want) < stops/2 || len(want) == len(breadthFirst(lines, 2)) {
		t.Errorf("%d stops, want %d", rows.Len, len(want))
	}
	got := map[string]int{}
	for i := range rows.Len {
		got[rows.Cols[0].Str(i)] = int(rows.Cols[1].I64[i])
	}
	for stop, changes := range want {
		if n, ok := got[fmt.Sprint("s", stop)]; !ok || n != changes {
			t.Fatalf("stop %d: %d changes (found: %v), want %d", stop, n, ok, changes)
		}
	}
}

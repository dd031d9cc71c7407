package engine_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

const placeColumns = "id BIGINT, k STRING, lat DOUBLE, lon DOUBLE, r DOUBLE, lo DOUBLE, hi DOUBLE, " +
	"since TIMESTAMP, until TIMESTAMP, n BIGINT, d DECIMAL(38, 0), shape STRING"

const placeSchema = "CREATE STREAM bus (time TIMESTAMP, " + placeColumns + ");" +
	"CREATE TABLE past (time TIMESTAMP, " + placeColumns + ");" +
	"CREATE TABLE place (time TIMESTAMP, " + placeColumns + ");"

const distance = "geo_distance(b.lat, b.lon, s.lat, s.lon)"

// indexable are join conditions, each after the index that serves it.
var indexable = [][2]string{
	{"distance", distance + " <= 60000"},
	{"distance", distance + " <= 0"},
	{"distance", distance + " < b.r"},
	{"distance", "s.r >= geo_distance(s.lat, s.lon, b.lat, b.lon)"},
	{"distance", distance + " / 1000 <= 60 AND b.k = s.k"},
	{"distance", distance + " * 0.001 BETWEEN 1 AND b.r / 1000 AND b.k <=> s.k AND b.n <> s.n"},
	{"polygon", "geo_within(b.lat, b.lon, s.shape)"},
	{"polygon", "b.k = s.k AND geo_within(s.lat, s.lon, b.shape)"},
	{"range", "b.since >= s.since AND b.since < s.until"},
	{"range", "b.lo BETWEEN s.lo AND s.hi"},
	{"range", "b.n BETWEEN s.lo AND s.hi AND b.k = s.k"},
	{"range", "b.n BETWEEN s.n AND s.n + 2"},
	{"range", "s.d BETWEEN b.d - 1 AND b.d + 1"},
	{"range", "s.since BETWEEN b.since - INTERVAL 1 SECOND AND b.since"},
	{"range", "b.since < s.until AND s.since < b.until"},
	{"range", "(s.since IS NULL OR s.since <= b.since) AND (b.since < s.until OR s.until IS NULL)"},
	{"range", "b.lat >= s.lat - 1 AND b.lo >= s.lo AND b.lo <= s.hi AND b.lat <= s.lat + 1"},
}

// joinForms take the readings and a condition.
var joinForms = []string{
	"SELECT b.id, s.id AS place FROM %s b JOIN place s ON %s",
	"SELECT b.id, s.id AS place FROM place s JOIN %s b ON %s",
	"SELECT b.id, s.id AS place FROM %s b LEFT JOIN place s ON %s",
	"SELECT b.id, s.id AS place FROM place s RIGHT JOIN %s b ON %s",
	"SELECT b.id, s.id AS place FROM %s b CROSS JOIN place s WHERE %s",
	"SELECT b.id FROM %s b LEFT SEMI JOIN place s ON %s",
	"SELECT b.id FROM %s b LEFT ANTI JOIN place s ON %s",
	"SELECT b.id, EXISTS (SELECT 1 FROM place s WHERE %[2]s) AS found FROM %[1]s b",
	"SELECT b.id FROM %s b WHERE b.n NOT IN (SELECT s.n FROM place s WHERE %s)",
}

// places makes rows on a coarse grid, so that they often lie exactly on edges, near awkward parts of the globe.
type places struct {
	*rand.Rand
	next int64
}

func oneOf[T any](p *places, values ...T) T { return values[p.IntN(len(values))] }

func (p *places) position() (lat, lon float64) {
	at := oneOf(p, [2]float64{60, 25}, [2]float64{0, 180}, [2]float64{0, -180}, [2]float64{90, 0}, [2]float64{-90, 170})
	lat, lon = at[0]+float64(p.IntN(7)-3)/4, at[1]+float64(p.IntN(7)-3)/2
	if math.Abs(at[0]) == 90 {
		lon = float64(p.IntN(9)-4) * 45
	}
	return max(-90, min(90, lat)), max(-180, min(180, lon))
}

func (p *places) ring(lat, lon, size float64) string {
	south, north, west, east := max(-90, lat-size), min(90, lat+size), max(-180, lon-size), min(180, lon+size)
	return fmt.Sprintf("(%[1]v %[2]v, %[3]v %[2]v, %[3]v %[4]v, %[5]v %[4]v, %[1]v %[2]v)",
		west, south, east, north, oneOf(p, west, east))
}

func (p *places) polygon() string {
	lat, lon := p.position()
	otherLat, otherLon := p.position()
	return oneOf(p, "POLYGON("+p.ring(lat, lon, 0.5)+")",
		"POLYGON("+p.ring(lat, lon, 1)+", "+p.ring(lat, lon, 0.25)+")",
		"MULTIPOLYGON(("+p.ring(lat, lon, 0.5)+"), ("+p.ring(otherLat, otherLon, 1)+"))")
}

func (p *places) double(v float64) column.Datum {
	if p.IntN(12) == 0 {
		v = oneOf(p, math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), 200)
	}
	return column.F64(v)
}

func (p *places) rows(schema *column.Schema, n int) *column.Batch {
	b := column.NewBatch(schema, n)
	for range n {
		p.next++
		lat, lon := p.position()
		lo, since := float64(p.IntN(20)-5), int64(p.IntN(20))*1e6
		decimal := column.Decimal128{Hi: int64(p.IntN(3) - 1), Lo: uint64(p.IntN(4)) - 2}
		row := []column.Datum{column.I64(p.next), column.I64(p.next), column.Str(oneOf(p, "a", "b")),
			p.double(lat), p.double(lon), p.double(oneOf(p, -1, 0, 27799, 60e3, 200e3, 21e6)),
			p.double(lo), p.double(lo + float64(p.IntN(6)-1)),
			column.I64(since), column.I64(since + int64(p.IntN(6)-1)*1e6),
			column.I64(oneOf(p, 0, int64(1)<<60) + int64(p.IntN(8))), {Dec: decimal}, column.Str(p.polygon())}
		for i := 2; i < len(row); i++ {
			if p.IntN(15) == 0 {
				row[i] = column.NullDatum
			}
		}
		b.AppendRow(row...)
	}
	return b
}

func scripted(t *testing.T, opt engine.Options, script string) *engine.Engine {
	t.Helper()
	e := engine.New(opt)
	if err := e.Execute(script); err != nil {
		t.Fatal(err)
	}
	return e
}

func loadTable(t *testing.T, e *engine.Engine, name string, rows *column.Batch) {
	t.Helper()
	if err := e.LoadTable(name, 1, rows); err != nil {
		t.Fatal(err)
	}
}

func queryLines(t *testing.T, e *engine.Engine, query string) (out []string) {
	t.Helper()
	rows, err := e.Query(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	for i := range rows.Len {
		out = append(out, rowText(rows, i))
	}
	return out
}

func explained(e *engine.Engine, table string) string {
	tables := e.Tables()
	info := tables[slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Name == table })]
	return plan.Explain(&plan.Query{Root: info.Plan, Streaming: true, Mode: info.Mode}, info.Options)
}

func readings(index int, rows *column.Batch) *engine.Input {
	batch := engine.StreamBatch{Stream: "bus", Rows: rows, Origin: engine.Origin{Agent: "a", Seq: uint64(index)}}
	return &engine.Input{Index: uint64(index), Time: int64(index) * 1e6, Batches: []engine.StreamBatch{batch}}
}

// Level 4 runs nested loops. Rows, order and IDs are the same with indexes, also while the table is replaced.
func TestIndexedJoinsEqualNestedLoops(t *testing.T) {
	for seed, c := range indexable {
		kind, cond := c[0], c[1]
		script := placeSchema
		for i, form := range joinForms {
			script += fmt.Sprintf("CREATE STREAMING TABLE q%d AS %s;", i, fmt.Sprintf(form, "STREAM bus", cond))
		}
		nested, indexed := scripted(t, engine.Options{Level: 4}, script), scripted(t, engine.Options{}, script)
		for i := range joinForms {
			if text := explained(indexed, fmt.Sprint("q", i)); !strings.Contains(text, kind+" index") {
				t.Errorf("no %s index in\n%s", kind, text)
			}
		}
		p := &places{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
		for entry, size := range []int{-1, 80, -1, 5, 0, 30} { // -1 keeps the table
			if size >= 0 {
				table := p.rows(nested.Schema("place"), size)
				loadTable(t, nested, "place", table)
				loadTable(t, indexed, "place", table)
			}
			in := readings(entry+1, p.rows(nested.Schema("bus"), 30))
			if want, got := lines(apply(t, nested, in)), lines(apply(t, indexed, in)); !slices.Equal(got, want) {
				t.Fatalf("seed %d, %s, entry %d: %s", seed, cond, entry, firstDifferent(got, want))
			}
		}
		for i := range joinForms {
			name := fmt.Sprint("q", i)
			if with, without := indexed.Work(name).PairsCompared, nested.Work(name).PairsCompared; with >= without {
				t.Errorf("%s, %s: %d pairs with the index, %d without", cond, name, with, without)
			}
		}
	}
}

func firstDifferent(got, want []string) string {
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	return fmt.Sprintf("line %d is %q, want %q", i, got[i:min(i+1, len(got))], want[i:min(i+1, len(want))])
}

// coalesce hides a condition from the planner.
func TestIndexedAdHocJoinsEqualNestedLoops(t *testing.T) {
	forms := append(slices.Clone(joinForms), "SELECT b.id, s.id FROM %s b FULL JOIN place s ON %s",
		"SELECT b.id, s.id FROM %s b JOIN place s ON b.id %% 3 <> s.id %% 3 WHERE %s")
	for seed, c := range indexable {
		e := scripted(t, engine.Options{}, placeSchema)
		p := &places{Rand: rand.New(rand.NewPCG(uint64(seed), 2))}
		loadTable(t, e, "place", p.rows(e.Schema("place"), 80))
		loadTable(t, e, "past", p.rows(e.Schema("past"), 30))
		for _, form := range forms {
			query := fmt.Sprintf(form, "past", c[1])
			got, want := queryLines(t, e, query), queryLines(t, e, fmt.Sprintf(form, "past", "coalesce("+c[1]+", false)"))
			if !slices.Equal(got, want) {
				t.Errorf("seed %d, %s: %s", seed, query, firstDifferent(got, want))
			}
		}
	}
}

// A revised row retracts the matches of its earlier version, whether the condition is in ON or in WHERE.
func TestIndexedJoinsRetract(t *testing.T) {
	script := placeSchema + "CREATE STREAMING TABLE latest OPTIONS (allowed_lateness '1 hour') AS " +
		"SELECT window.start, id % 20 AS id, last(lat) AS lat, last(lon) AS lon " +
		"FROM STREAM bus WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '1 second'), id % 20;"
	for i, form := range []string{joinForms[0], joinForms[2], joinForms[4]} {
		query := fmt.Sprintf(form, "STREAM latest", distance+" < 60000")
		script += fmt.Sprintf("CREATE STREAMING TABLE q%d AS %s;", i, query)
	}
	opt := engine.Options{ReviseEvery: 1, ResultRows: 1000}
	indexed := scripted(t, opt, script)
	opt.Level = 4
	nested := scripted(t, opt, script)
	p := &places{Rand: rand.New(rand.NewPCG(1, 3))}
	table := p.rows(nested.Schema("place"), 40)
	loadTable(t, nested, "place", table)
	loadTable(t, indexed, "place", table)
	retracted := false
	for entry := 1; entry < 6; entry++ {
		in := readings(entry, p.rows(nested.Schema("bus"), 15))
		in.Batches[0].Rows.Cols[0].I64[14] = 5e6 // closes the window of the others
		want, got := lines(apply(t, nested, in)), lines(apply(t, indexed, in))
		if !slices.Equal(got, want) {
			t.Fatalf("entry %d: %s", entry, firstDifferent(got, want))
		}
		retracted = retracted || strings.Contains(strings.Join(got, "\n"), "deleted")
	}
	if !retracted {
		t.Error("nothing was retracted")
	}
}

// A view over the latest positions keeps the index of a static table from entry to entry, until that is replaced.
func TestIndexedViewsEqualNestedLoops(t *testing.T) {
	script := placeSchema + "CREATE STREAMING TABLE latest AS " +
		"SELECT id % 20 AS id, last(lat) AS lat, last(lon) AS lon FROM STREAM bus GROUP BY id % 20;"
	for i, form := range joinForms[:7] {
		for k, cond := range []string{distance + " < 60000", "geo_within(b.lat, b.lon, s.shape)"} {
			script += fmt.Sprintf("CREATE STREAMING TABLE q%d_%d AS %s;", i, k, fmt.Sprintf(form, "STREAM latest", cond))
		}
	}
	opt := engine.DefaultOptions()
	indexed := scripted(t, opt, script)
	opt.Level = 4
	nested := scripted(t, opt, script)
	p := &places{Rand: rand.New(rand.NewPCG(1, 4))}
	for entry := range 9 {
		if entry%3 == 0 {
			table := p.rows(nested.Schema("place"), 40)
			loadTable(t, nested, "place", table)
			loadTable(t, indexed, "place", table)
		}
		in := readings(entry+1, p.rows(nested.Schema("bus"), 12))
		want, got := lines(apply(t, nested, in)), lines(apply(t, indexed, in))
		if !slices.Equal(got, want) || len(want) < 50 {
			t.Fatalf("entry %d, %d rows: %s", entry, len(want), firstDifferent(got, want))
		}
	}
}

// grid returns rows that are 111 m apart, with a polygon of so many points around each.
func grid(schema *column.Schema, n, points int) *column.Batch {
	b := column.NewBatch(schema, n)
	for i := range n {
		lat, lon := float64(i/100)/1000, float64(i%100)/1000
		var ring []string
		for k := range points + 1 {
			sin, cos := math.Sincos(2 * math.Pi * float64(k%points) / float64(points))
			ring = append(ring, fmt.Sprintf("%.20f %.20f", lon+cos/3000, lat+sin/3000))
		}
		row := slices.Repeat([]column.Datum{column.NullDatum}, len(schema.Fields))
		row[0], row[1] = column.I64(1), column.I64(int64(i))
		row[3], row[4] = column.F64(lat), column.F64(lon)
		row[len(row)-1] = column.Str("POLYGON((" + strings.Join(ring, ", ") + "))")
		b.AppendRow(row...)
	}
	return b
}

func TestIndexedJoinsAreChargedForCandidatesFromLevel5(t *testing.T) {
	const rule = "groups: [{name: g, rules: [{alert: AtStop, by: [b.id], time: b.time, expr: s.id = 7, " +
		"from: 'bus b JOIN place s ON " + distance + " < 50'}]}]"
	script := placeSchema + "CREATE STREAMING TABLE q AS " + fmt.Sprintf(joinForms[0], "STREAM bus", distance+" < 50")
	for level, suspended := range map[int]int{4: 2, 5: 0} {
		e := scripted(t, engine.Options{Level: level, MaxCost: 1 << 20}, script)
		p, err := e.Plan(ddl.Change{Rules: []ddl.File{{Text: rule}}})
		if err != nil || p.Commit() != nil {
			t.Fatal(err)
		}
		loadTable(t, e, "place", grid(e.Schema("place"), 8000, 3))
		out := apply(t, e, readings(1, grid(e.Schema("bus"), 10, 3)))
		if got := e.Suspended(); len(got) != suspended {
			t.Errorf("level %d: suspended %v", level, got)
		}
		if level == 5 && (len(lines(out)) != 10 || len(out.Alerts) != 1 || e.Work("q").PairsCompared != 10) {
			t.Errorf("rows %v, alerts %v, work %+v", lines(out), out.Alerts, e.Work("q"))
		}
	}
}

func TestDetailedZonesRejectNoReading(t *testing.T) {
	query := fmt.Sprintf(joinForms[0], "STREAM bus", "geo_within(b.lat, b.lon, s.shape)")
	e := scripted(t, engine.Options{}, placeSchema+"CREATE STREAMING TABLE q AS "+query)
	loadTable(t, e, "place", grid(e.Schema("place"), 1, 5000))
	in := readings(1, grid(e.Schema("bus"), 1, 3).Pick(make([]int32, 700)))
	if out := apply(t, e, in); len(out.Rejected) > 0 || len(lines(out)) != 700 {
		t.Errorf("%d rejected of %d", len(out.Rejected), len(lines(out)))
	}
}

func TestAnInvalidPolygonIsStillReported(t *testing.T) {
	query := fmt.Sprintf(joinForms[0], "STREAM bus", "geo_within(b.lat, b.lon, s.shape)")
	e := scripted(t, engine.Options{}, placeSchema+"CREATE STREAMING TABLE q AS "+query)
	zones := grid(e.Schema("place"), 20, 4)
	zones.Cols[len(zones.Cols)-1].Set(11, column.Str("POLYGON((1 1))"))
	loadTable(t, e, "place", zones)
	out := apply(t, e, readings(1, grid(e.Schema("bus"), 1, 3)))
	if len(out.Changes) != 1 || len(out.Rejected) != 1 || !strings.Contains(out.Rejected[0].Detail, "POLYGON((1 1))") {
		t.Error(lines(out))
	}
}

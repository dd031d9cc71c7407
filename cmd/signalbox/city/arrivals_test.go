package city

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	example "signalbox/deploy/bus"
	"signalbox/engine"
	"signalbox/engine/column"
)

var positions = &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{
	{Name: "time", Type: column.Of(column.Timestamp)},
	{Name: "bus_id", Type: column.Of(column.String)}, {Name: "route", Type: column.Of(column.String)},
	{Name: "lat", Type: column.Of(column.Double)}, {Name: "lon", Type: column.Of(column.Double)},
}}

// arrivalsOver returns an engine that runs the example's arrivals over the rows of static tables.
func arrivalsOver(t testing.TB, tables map[string]string) *engine.Engine {
	stream, _, _ := strings.Cut(example.Pipeline, ";")
	files := []catalog.File{catalog.Text("arrivals.sql", stream+";"+example.Network+example.Arrivals),
		catalog.Text("arrivals.yaml", example.ArrivalRules)}
	for name, rows := range tables {
		files = append(files, catalog.Text(name+".csv", rows))
	}

	e := engine.New(engine.DefaultOptions())
	p, err := catalog.Plan(e, files)
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func send(t testing.TB, e *engine.Engine, index int, rows *column.Batch) {
	in := &engine.Input{Index: uint64(index + 1), Time: rows.Cols[0].I64[rows.Len-1], Batches: []engine.StreamBatch{{Stream: "bus", Rows: rows}}}
	if out, err := e.Apply(in); err != nil || len(out.Rejected)+len(out.Late) > 0 {
		t.Fatalf("%v %+v %+v", err, out.Rejected, out.Late)
	}
}

func query(t testing.TB, e *engine.Engine, text string) *column.Batch {
	rows, err := e.Query(text)
	if err != nil {
		t.Fatal(err)
	}
	return rows
}

// In the morning peak all buses are in service, and each serves one stop per slot.
func TestTheExampleFindsEveryArrivalAndTheBunchedBus(t *testing.T) {
	const count, interval, rounds = 18, 5 * time.Second, 600
	start := monday.Add(7*time.Hour + 45*time.Minute)
	c := New(1, start)
	tables := c.Tables()
	tables["timetable"] = c.Timetable(count)
	e := arrivalsOver(t, tables)

	served := map[string][]time.Time{} // by bus and stop
	buses := c.Buses(Config{Buses: count, Start: start, Interval: interval, Stagger: true})
	for round := range rounds {
		rows := column.NewBatch(positions, count)
		for range count {
			r := buses.Next()
			rows.AppendRow(column.I64(r.Time/1000), column.Str(r.BusID), column.Str(r.Route), column.F64(r.Lat), column.F64(r.Lon))
			if round > 5 && r.Stop.Trip != "" {
				key := fmt.Sprint(r.BusID, " ", r.Stop.Number)
				served[key] = append(served[key], time.Unix(0, r.Time))
			}
		}
		send(t, e, round, rows)
	}

	// A bus passes the gate while it brakes, so the first and the last arrival of each may be missing on one side.
	unmatched := 0
	arrivals := query(t, e, "SELECT bus_id || ' ' || stop, arrived FROM arrivals ORDER BY time")
	for i := range arrivals.Len {
		key, at := arrivals.Cols[0].Str(i), time.UnixMicro(arrivals.Cols[1].I64[i])
		if times := served[key]; len(times) > 0 && times[0].Sub(at) > 0 && times[0].Sub(at) < 25*time.Second {
			served[key] = times[1:]
		} else if at.After(start.Add(30*time.Second)) && at.Before(start.Add(rounds*interval-30*time.Second)) {
			t.Errorf("%s at %v is no arrival; the next ones are %v", key, at.In(c.zone), times)
			unmatched++
		}
		if unmatched > 5 {
			t.FailNow()
		}
	}
	for key, times := range served {
		if len(times) > 0 {
			t.Errorf("%s at %v is missing", key, times)
		}
	}

	firing := query(t, e, "SELECT to_json(labels) FROM alerts WHERE state = 'firing'")
	if want := busID(routeCount + bunchedRoute); firing.Len != 1 || !strings.Contains(firing.Cols[0].Str(0), want) {
		t.Errorf("%d alerts, want one for %s", firing.Len, want)
	}
}

// BenchmarkArrivals runs 2,000 buses on 200 shapes of 1,000 points and 40 stops. An operation is one reading.
func BenchmarkArrivals(b *testing.B) {
	const routes, points, count, perEntry = 200, 1000, 2000, 200
	rng := rand.New(rand.NewPCG(1, 1))
	var lines, stops strings.Builder
	shapes := make([][]point, routes)
	for r := range shapes {
		at, heading := point{}, rng.Float64()*2*math.Pi
		for i := range points {
			bend := heading + math.Sin(float64(i)/30)
			at = point{at.x + 20*math.Cos(bend), at.y + 20*math.Sin(bend)}
			shapes[r] = append(shapes[r], at)
			if lat, lon := at.degrees(); i%25 == 0 {
				fmt.Fprintf(&stops, "R%d,%d,s,%g,%g\n", r, i/25, lat, lon)
			}
		}
		fmt.Fprintf(&lines, "R%d,r,\"LINESTRING%s\"\n", r, wkt(shapes[r]))
	}
	e := arrivalsOver(b, map[string]string{"routes": "route,name,shape\n" + lines.String(), "stops": "route,stop,name,lat,lon\n" + stops.String()})

	var entries []*column.Batch
	for n := range b.N + count {
		if n%perEntry == 0 {
			entries = append(entries, column.NewBatch(positions, perEntry))
		}
		bus, second := n%count, n/count
		at := shapes[bus%routes][(bus/routes*100+second/2)%points]
		lat, lon := point{at.x + gpsError*rng.NormFloat64(), at.y + gpsError*rng.NormFloat64()}.degrees()
		entries[len(entries)-1].AppendRow(column.I64(monday.UnixMicro()+int64(n)*1e6/count), column.Str(busID(bus)),
			column.Str(fmt.Sprint("R", bus%routes)), column.F64(lat), column.F64(lon))
	}

	for i, rows := range entries {
		if i == count/perEntry { // all shapes have been parsed
			b.ResetTimer()
		}
		send(b, e, i, rows)
	}
}

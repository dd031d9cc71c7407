package replay

import (
	"fmt"
	"math"
	"math/rand"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// streetStops are metres north and east of the terminal T. A stop in lower case is across the street.
var streetStops = map[string][2]float64{
	"T": {0, 0}, "t": {10, 22}, "A": {500, 0}, "a": {480, 22}, "B": {1000, 0}, "b": {1025, 22},
	"C": {1090, 0}, "Z": {1500, 0}, "lone": {250, 22},
	"turn": {1400, 0}, // on no timetable
}

const (
	laneEast = 15         // buses drive nearer to the stops in lower case
	midnight = 1799964000 // 2027-01-15 in Helsinki
)

func degrees(north, east float64) (lat, lon float64) { return 60 + north/111195, 25 + east/55597 }

// ride is a trip along the street.
type ride struct {
	name, stops     string
	hour, leg       int      // the planned start, and the seconds between stops
	untimed, missed []string // stops without an arrival_time, and without readings
	firstSeen       int      // the call at which the readings begin
}

func (r ride) due(call int) int { return r.hour*3600 + call*r.leg }

// recipe has a bus for each delay. Buses report every second, or else only at stops.
func (r ride) recipe(t *testing.T, name string, everySecond bool, delays ...int) *recipe {
	stops, times := "stop_id,stop_name,stop_lat,stop_lon\n", "trip_id,arrival_time,stop_id,stop_sequence\n"
	for id, at := range streetStops {
		lat, lon := degrees(at[0], at[1])
		stops += fmt.Sprintf("%s,%[1]s,%f,%f\n", id, lat, lon)
	}
	var readings []string
	calls := strings.Fields(r.stops)
	for i, stop := range calls {
		due := fmt.Sprintf("%d:%02d:%02d", r.due(i)/3600, r.due(i)/60%60, r.due(i)%60)
		if slices.Contains(r.untimed, stop) {
			due = ""
		}
		if stop != "turn" {
			times += fmt.Sprintf("x,%s,%s,%d\n", due, stop, 5*i)
		}
		// At 10 m/s towards the stop, and on to half the way to the next one.
		here := streetStops[stop][0]
		from, to := streetStops[calls[max(i-1, 0)]][0]-here, streetStops[calls[min(i+1, len(calls)-1)]][0]-here
		for s := -int(math.Abs(from) / 20); s <= int(math.Abs(to)/20); s++ {
			unseen := i < r.firstSeen || slices.Contains(r.missed, stop)
			if unseen || s != 0 && !everySecond {
				continue
			}
			towards := to
			if s < 0 {
				towards = from
			}
			lat, lon := degrees(here+math.Copysign(float64(10*s), towards), laneEast)
			for bus, delay := range delays {
				readings = append(readings, fmt.Sprintf("gps,bus_id=b%d trip_id=\"x\",lat=%f,lon=%f %d\n",
					bus, lat, lon, midnight+r.due(i)+delay+s))
			}
		}
	}
	slices.SortFunc(readings, func(a, b string) int { return strings.Compare(a[len(a)-11:], b[len(b)-11:]) })
	return &recipe{
		schema: transitSQL(t, "gtfs/schema.sql") + transitSQL(t, "arrivals/query.sql"),
		query:  transitSQL(t, name+"/query.sql"), readings: strings.Join(readings, ""),
		tables: map[string]string{
			"stops":      file(t, "stops.csv", []byte(stops)),
			"stop_times": file(t, "stop_times.csv", []byte(times)),
			"trips":      file(t, "trips.csv", []byte("route_id,trip_id,direction_id,shape_id\n1,x,0,\n")),
		},
	}
}

// minutesAtStops lists the rows of a bus in a printed table as "STOP MINUTES". The last column has seconds.
func minutesAtStops(table string, bus, stopColumn int) (rows []string) {
	for _, line := range sorted(table) {
		if cells := strings.Fields(line); slices.Contains(cells, fmt.Sprint("b", bus)) {
			value := cells[len(cells)-1]
			if seconds, err := strconv.ParseFloat(value, 64); err == nil {
				value = fmt.Sprint(int(math.Round(seconds / 60)))
			}
			rows = append(rows, cells[stopColumn]+" "+value)
		}
	}
	return rows
}

func (r ride) wantDelays(seconds int) (rows []string) {
	for _, stop := range strings.Fields(r.stops)[r.firstSeen:] {
		if slices.Contains(r.untimed, stop) {
			rows = append(rows, stop+" NULL")
		} else if stop != "turn" && !slices.Contains(r.missed, stop) {
			rows = append(rows, fmt.Sprint(stop, " ", seconds/60))
		}
	}
	return rows
}

func TestTheDelayRecipeFindsEachCall(t *testing.T) {
	const outAndBack = "T A B Z b a T"
	delays := []int{0, -300, 180, 1500}
	for _, r := range []ride{
		{name: "long round trip", stops: outAndBack, hour: 9, leg: 1200},
		{name: "short round trip", stops: outAndBack, hour: 9, leg: 60},
		{name: "across midnight", stops: outAndBack, hour: 23, leg: 1200},
		{name: "after midnight", stops: outAndBack, hour: 25, leg: 120},
		{name: "same stops both ways", stops: "T A B A T", hour: 9, leg: 120},
		{name: "facing terminals", stops: "T A B a t", hour: 9, leg: 120},
		{name: "no stop at the turn", stops: "T A B turn b a T", hour: 9, leg: 120},
		{name: "untimed calls", stops: outAndBack, hour: 9, leg: 120, untimed: []string{"A", "B", "b"}},
		{name: "missed stops", stops: outAndBack, hour: 9, leg: 120, missed: []string{"A", "Z"}},
		{name: "seen on the way back", stops: outAndBack, hour: 9, leg: 1200, firstSeen: 4},
		{name: "close stops", stops: "T A B C Z", hour: 9, leg: 60},
		{name: "stop without a counterpart", stops: "T A B Z b a lone T", hour: 9, leg: 1200},
	} {
		for _, everySecond := range []bool{false, true} {
			t.Run(fmt.Sprint(r.name, "/", everySecond), func(t *testing.T) {
				x := r.recipe(t, "delays", everySecond, delays...)
				for _, table := range []string{x.replay(x.readings, 50), x.live(t, rand.New(rand.NewSource(1)), false)} {
					for bus, delay := range delays {
						if got, want := minutesAtStops(table, bus, 3), r.wantDelays(delay); !slices.Equal(got, want) {
							t.Errorf("got %q, want %q", got, want)
						}
					}
				}
			})
		}
	}
}

func TestTheHeadwayRecipeComparesTheSameCall(t *testing.T) {
	x := ride{stops: "T A B a T", hour: 9, leg: 120}.recipe(t, "headways", true, 0, 300)
	table := x.live(t, rand.New(rand.NewSource(1)), false)
	for bus, want := range []string{"T NULL, A NULL, B NULL, a NULL, T NULL", "T 5, A 5, B 5, a 5, T 5"} {
		if got := strings.Join(minutesAtStops(table, bus, 2), ", "); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

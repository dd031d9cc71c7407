package city

import (
	"maps"
	"math"
	"testing"
	"time"

	"signalbox/simulator/fleet"
)

var monday = time.Date(2026, 3, 2, 0, 0, 0, 0, time.FixedZone("", -5*3600))

func placeOf(r fleet.Reading) point {
	east := (r.Lon - centreLon) * metresPerDegree * math.Cos(centreLat*math.Pi/180)
	return point{east, (r.Lat - centreLat) * metresPerDegree}
}

func TestWeek(t *testing.T) {
	type cell struct {
		route      string
		hour, stop int
	}
	for seed := range uint64(2) {
		const count = 30
		c := New(seed, monday)
		buses := c.Buses(Config{Buses: count, Start: monday, Interval: time.Minute})
		var passengers, parked [7][24]int64
		var last [count]point
		crowded, onWeekends := map[cell]int{}, 0
		for i := range 7 * 24 * 60 * count {
			r := buses.Next()
			at, place := time.Unix(0, r.Time).In(monday.Location()), placeOf(r)
			if r.Speed > 17 || i >= count && place.distance(last[r.Bus]) > 60*13 {
				t.Fatalf("seed %d: too fast from %v: %+v", seed, last[r.Bus], r)
			}
			last[r.Bus] = place
			passengers[at.Weekday()][at.Hour()] += r.Passengers
			if place.distance(c.depot) < 300 && r.Speed == 0 {
				parked[at.Weekday()][at.Hour()]++
			}
			if r.Stop.Trip == "" {
				continue
			}
			if place.distance(c.routes[r.Bus%routeCount].stops[r.Stop.Number-1].at) > legMetres {
				t.Fatalf("seed %d: far from its stop: %+v", seed, r)
			}
			if 10*r.Passengers >= 9*r.Capacity {
				crowded[cell{r.Route, at.Hour(), r.Stop.Number}]++
				if isWeekend(at) && r.Route == c.routes[c.busyRoute].id {
					onWeekends++
				}
			}
		}
		day := passengers[time.Tuesday]
		if day[8] < 2*day[11] || day[16] < 2*day[11] || day[8] < 4*passengers[time.Sunday][8] || day[11] < 10*day[3] {
			t.Errorf("seed %d: passengers by day and hour: %v", seed, passengers)
		}
		if night := parked[time.Tuesday]; night[3] != 60*(count-routeCount) || night[8] > 0 {
			t.Errorf("seed %d: minutes in the depot by hour: %v", seed, night)
		}
		worst := cell{c.routes[c.busyRoute].id, busyHour, c.busyStop + 1}
		for other, n := range crowded {
			if other != worst && 2*n > crowded[worst] {
				t.Errorf("seed %d: %v was crowded %d times, the bottleneck %v %d times", seed, other, n, worst, crowded[worst])
			}
		}
		if crowded[worst] < 20 || onWeekends > 3 {
			t.Errorf("seed %d: the bottleneck was crowded %d times, its route %d times on weekends",
				seed, crowded[worst], onWeekends)
		}
	}
}

func TestABusIsFullAtOnceAndEmptiesAtAnyTime(t *testing.T) {
	for hour := range 7 * 24 {
		start := monday.Add(time.Duration(hour) * (time.Hour + 7*time.Second))
		count := []int{1, 2, 60}[hour%3]
		buses := New(uint64(hour), start).Buses(
			Config{Buses: count, Start: start, Interval: time.Second, Stagger: true, CrowdsFor: time.Hour})
		full, emptied := map[int]bool{}, false
		for i := range count * int(slotLength.Seconds()+1) {
			r := buses.Next()
			if i < count && r.Passengers >= r.Capacity {
				full[r.Bus] = true
			}
			emptied = emptied || full[r.Bus] && 10*r.Passengers < 9*r.Capacity
		}
		if !emptied {
			t.Errorf("%d buses at %s: %v were full, and none emptied", count, start, full)
		}
	}
}

func TestSeedDecides(t *testing.T) {
	one := New(1, monday).Tables()
	if !maps.Equal(one, New(1, monday.AddDate(0, 1, 0)).Tables()) || maps.Equal(one, New(2, monday).Tables()) {
		t.Error("the network does not follow the seed")
	}
	if one["agency"] != "timezone\n-05:00\n" {
		t.Error(one["agency"])
	}
}

func TestTheCityIsInDaytimeAtAnyHour(t *testing.T) {
	for hour := range 48 {
		now := time.Date(2026, 3, 3, hour, 20, 0, 0, time.FixedZone("", 5*3600+1800))
		day := Daytime(now)
		if c := New(1, day); !day.Equal(now) || c.demand(now) < 0.45 {
			t.Errorf("at %s, the city has %s and a demand of %.2f", now, day, c.demand(now))
		}
		if now.Hour() == 12 && day.Location() != now.Location() {
			t.Errorf("at noon, the city has moved to %s", day)
		}
	}
}

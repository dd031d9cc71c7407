package city

import (
	"math"
	"math/rand/v2"
	"time"
)

// Demand by hour of the day, relative to the morning peak.
var (
	weekdayDemand = [24]float64{.1, .05, .04, .04, .08, .25, .55, .9, 1, .7, .5, .48,
		.52, .52, .58, .75, .92, .88, .62, .45, .35, .3, .22, .15}
	weekendDemand = [24]float64{.16, .12, .06, .04, .04, .06, .1, .15, .22, .3, .38, .44,
		.46, .46, .45, .44, .42, .4, .36, .3, .26, .24, .22, .18}
)

const (
	peakLoad   = 0.62 // share of its capacity that an ordinary bus carries in the centre at the peak
	groupShare = 1e-4 // probability, at the peak, that a group fills the bus at a stop
	busyHour   = 8    // the hour in which the bottleneck is worst
)

// bottleneckLoad is the share of its capacity that the morning crowd adds to a bus at the busy stop and at the stops
// after it.
var bottleneckLoad = [...]float64{0.6, 0.28, 0.1}

func isWeekend(t time.Time) bool { return t.Weekday() == time.Saturday || t.Weekday() == time.Sunday }

// demand returns the demand at a time. Each hourly value applies at half past its hour, and other times are
// interpolated.
func (c *City) demand(at time.Time) float64 {
	of := func(t time.Time) float64 {
		if isWeekend(t) {
			return weekendDemand[t.Hour()]
		}
		return weekdayDemand[t.Hour()]
	}

	before := at.In(c.zone).Add(-30 * time.Minute)
	share := float64(before.Minute()) / 60
	return of(before)*(1-share) + of(before.Add(time.Hour))*share
}

// load returns the share of its capacity with which a bus leaves the nth stop of a trip.
func (c *City) load(rng *rand.Rand, route int, outbound bool, n int, at time.Time) float64 {
	demand := c.demand(at)
	if rng.Float64() < groupShare*demand {
		return 1
	}

	// The load is highest in the middle of a trip, where the route passes the centre.
	towardsCentre := math.Sin(math.Pi * (float64(n) + 0.7) / stopCount)
	load := peakLoad * demand * c.routes[route].popularity * towardsCentre * (0.85 + 0.3*rng.Float64())

	local := at.In(c.zone)
	after := n - c.busyStop
	atBottleneck := route == c.busyRoute && outbound && after >= 0 && after < len(bottleneckLoad)
	if !atBottleneck || isWeekend(local) {
		return load
	}

	hoursOffPeak := math.Abs(float64(local.Hour()) + float64(local.Minute())/60 - (busyHour + 0.5))
	// The crowd is at its full size within 0.6 hours of the peak, and fades to nothing over another hour.
	crowdShare := min(1, max(0, 1.6-hoursOffPeak))
	return load + bottleneckLoad[after]*crowdShare
}

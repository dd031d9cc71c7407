package edge

import (
	"testing"
	"testing/synctest"
	"time"
)

// A device that sleeps or gets the time late has another time afterwards; time that passes, and a clock that is a little off, is no reason to ask.
func TestTheOwnClockWasSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		c := newClock(func() time.Time { return time.Now().Add(ahead) })
		for i, x := range []struct {
			ahead time.Duration
			set   bool
		}{{0, false}, {0, false}, {time.Second, false}, {10 * time.Hour, true}, {10 * time.Hour, false}, {-24 * time.Hour, true}} {
			ahead = x.ahead
			if got := c.wasSet(); got != x.set {
				t.Errorf("%d: %s ahead: set %v", i, x.ahead, got)
			}
			time.Sleep(time.Minute)
		}
		if c.learn(1); !c.set.IsZero() {
			t.Error("the core has said its time, and messages wait for it")
		}
	})
}

func TestASlowWelcomeMovesNoClockThatMayBeRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trip = 12 * time.Second
		for _, x := range []struct{ said, moves time.Duration }{{0, 0}, {trip, 0}, {time.Hour, time.Hour - trip/2}} {
			c := newClock(nil)
			c.asked = time.Now()
			time.Sleep(trip)
			said := c.asked.Add(x.said).UnixNano()
			if c.askAgain(said) != (x.moves != 0) || c.askAgain(said) {
				t.Errorf("%+v: only a wrong clock asks again, and only once", x)
			}
			c.learn(said)
			if got := time.Until(c.now()); got != x.moves {
				t.Errorf("%+v: %s", x, got)
			}
		}
	})
}

package drift

import (
	"cmp"
	"math"
	"strings"
	"time"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/engine/sql"
)

// A gateway may repeat the last value of a dead sensor with the time of now, and say nothing else. A probe that works
// goes up and down.

// A value is stuck if it had turned often, and then stays for an hour, for many readings, and much longer than it
// ever did.
const (
	livelyTurns   = 10
	flicker       = 2.5 // steps: a turn after fewer is that of the last digit
	stuckFor      = time.Hour
	stuckReadings = 30
	stuckTimes    = 10
)

const aboutStuck = "standstill of "

// motion is how a value of one device moves.
type motion struct {
	Way, Turns    int     // 1 = up, -1 = down; how often that changed, up to livelyTurns
	Rest, Longest int     // equal readings in a row: now, and at most
	Step, Peak    float64 // the least change, and where it turned last
	Since         int64   // s, the last change
}

// stuck takes the reading that follows v.Last.
func (w *Watch) stuck(who, col string, v *series, x float64) {
	m := &v.Motion
	if way := cmp.Compare(x, v.Last); way != 0 {
		step := min(math.Abs(x-v.Last), math.MaxFloat64)
		if m.Step = min(cmp.Or(m.Step, step), step); way != m.Way {
			if m.Way != 0 && math.Abs(v.Last-m.Peak) > flicker*m.Step {
				m.Turns = min(m.Turns+1, livelyTurns)
			}
			m.Peak = v.Last
		}
		named := m.Rest >= stuckReadings && w.Found.Changes[aboutStuck+who] != ""
		if named {
			delete(w.Found.Changes, aboutStuck+who)
		}
		if !named || !vocab.Temperature.MatchString(col) { // a tank that has rested may do so again
			m.Longest = max(m.Longest, m.Rest)
		}
		m.Way, m.Rest, m.Since = way, 0, w.Now
		return
	}
	m.Rest++
	if m.Turns < livelyTurns || m.Rest < max(stuckReadings, stuckTimes*m.Longest) ||
		w.Now-m.Since < int64(stuckFor.Seconds()) {
		return
	}
	m.Turns = 0 // once
	atEnd := x == 0 || x == 100
	if probe := vocab.Temperature.MatchString(col) || vocab.OwnProbe.MatchString(col) && !atEnd; probe && v.Decimals > 0 &&
		!vocab.NotProbe.MatchString(col) && !vocab.UserSetting.MatchString(col) {
		w.note(aboutStuck+who, "%s has said %s for more than an hour, and went up and down before. Look at the "+
			"sensor: a device may repeat the last value of a dead one, and then no limit fires", prose.Clean(who, 120),
			prose.Number(x))
	}
}

// farFromNothing is a step by which no probe comes to exactly 0 or -1.
const farFromNothing = 10

// fallen notes a value that steps to a number which it does not reach by itself, and stays there. Many programs say
// such a one for: no value, and protobuf has a 0 for what is not sent.
func (w *Watch) fallen(name, who, col string, v *series, x float64) {
	if x != v.Last {
		if v.fellFrom = 0; v.Calm >= CalmReadings && math.Abs(x-v.Last) >= farFromNothing {
			v.fellFrom = v.Last
		}
		return
	}
	rescaled := v.From != 0 && v.pointMoved(col) // which has its own notice
	if v.fellFrom == 0 || v.Motion.Rest+1 != CalmReadings || rescaled || vocab.NotProbe.MatchString(col) ||
		w.leavesOut(col, x) || strings.Contains(w.sql, sql.QuoteName(col)+" <> 0") && x == 0 {
		return
	}
	if v.isOutOfReach(col, x) {
		w.note("no value of "+name, "%s stays at %s after %s. If that means: no value, look at the sensor, and %s",
			prose.Clean(who, 120), prose.Number(x), prose.Number(v.fellFrom), w.Column(name).toLeaveOut(col, x))
	}
}

// beyondOvens is a temperature that few thermostats hold.
const beyondOvens = 300

// isOutOfReach reports a number to which a probe does not come in one step. What a machine does may jump anywhere.
func (v *series) isOutOfReach(col string, x float64) bool {
	thermal, wet := vocab.Temperature.MatchString(col), vocab.Humidity.MatchString(col) && vocab.NamesQuantity(col)
	probe := (vocab.NamesQuantity(col) || vocab.SlowQuantity.MatchString(col) && v.Decimals > 0) &&
		!vocab.MachineTerm.MatchString(col)
	switch {
	case x == 0 || x == -1:
		return (thermal || wet || x == -1 && probe) && !vocab.StaysAtZero.MatchString(col)
	case vocab.UserSetting.MatchString(col):
		return false
	case thermal:
		return math.Abs(x-v.fellFrom) > traits.FarDegrees && !sameDegrees(x, v.fellFrom) &&
			(x < -traits.FarDegrees || x > beyondOvens && !vocab.HotWord.MatchString(col))
	case wet:
		return x < 0 || x > 100 && v.fellFrom <= 100
	}
	return probe && x < 0 && v.fellFrom > 0 && vocab.NeverNegative.MatchString(col) &&
		!vocab.EitherSign.MatchString(col) ||
		math.Abs(x) > 3000 && math.Abs(x) > 10*math.Abs(v.fellFrom) && model.IsUsualNone(x)
}

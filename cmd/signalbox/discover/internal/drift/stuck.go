package drift

import (
	"cmp"
	"math"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// A gateway may repeat a dead sensor's last value with a current timestamp. A working probe fluctuates.

// A value is stuck if it used to change direction often, and is then constant for an hour, for many readings, and
// much longer than ever before.
const (
	minTurns      = 10
	noiseSteps    = 2.5 // in units of motion.Step; a smaller reversal is noise in the last digit
	stuckFor      = time.Hour
	stuckReadings = 30
	stuckFactor   = 10
)

const aboutStuck = "standstill of "

// motion records how a value of one device has moved.
type motion struct {
	// Way is the direction of the last change: 1 for up and -1 for down. Turns counts the changes of direction, up to
	// minTurns.
	Way, Turns int
	// Rest is the current number of repeated readings in a row, and Longest is the largest so far.
	Rest, Longest int
	// Step is the smallest change seen, and Peak is the value at the last change of direction.
	Step, Peak float64
	// Since is the time of the last change, in Unix seconds.
	Since int64
}

// checkStuck reports a stuck value. x is the reading after v.Last.
func (w *Watch) checkStuck(who, col string, v *series, x float64) {
	m := &v.Motion
	if way := cmp.Compare(x, v.Last); way != 0 {
		step := min(math.Abs(x-v.Last), math.MaxFloat64)
		m.Step = min(cmp.Or(m.Step, step), step)
		if way != m.Way {
			if m.Way != 0 && math.Abs(v.Last-m.Peak) > noiseSteps*m.Step {
				m.Turns = min(m.Turns+1, minTurns)
			}
			m.Peak = v.Last
		}

		named := m.Rest >= stuckReadings && w.Found.Changes[aboutStuck+who] != ""
		if named {
			delete(w.Found.Changes, aboutStuck+who)
		}
		// A value that has been constant, such as a tank level, may be so again. But a temperature that was reported as
		// stuck does not raise Longest.
		if !named || !vocab.Temperature.MatchString(col) {
			m.Longest = max(m.Longest, m.Rest)
		}

		m.Way = way
		m.Rest = 0
		m.Since = w.Now
		return
	}

	m.Rest++
	if m.Turns < minTurns || m.Rest < max(stuckReadings, stuckFactor*m.Longest) ||
		w.Now-m.Since < int64(stuckFor.Seconds()) {
		return
	}

	m.Turns = 0 // report it only once
	atEnd := x == 0 || x == 100
	probe := vocab.Temperature.MatchString(col) || (vocab.OwnProbe.MatchString(col) && !atEnd)
	mayBeConstant := vocab.NotProbe.MatchString(col) || vocab.UserSetting.MatchString(col)
	if probe && v.Decimals > 0 && !mayBeConstant {
		w.note(aboutStuck+who, "column %s has been stuck at %s for more than an hour, although it used to vary. "+
			"Check the sensor. If it has failed, threshold alerts will not fire", describeSeries(who),
			prose.Number(x))
	}
}

// minSentinelStep is a step too large for a working probe to land on exactly 0 or -1.
const minSentinelStep = 10

// checkSentinelStep reports a value that jumps to an implausible number and stays there. Firmware often uses such
// sentinels, and protobuf decodes an absent field as 0.
func (w *Watch) checkSentinelStep(name, who, col string, v *series, x float64) {
	if x != v.Last {
		v.beforeStep = 0
		if v.Calm >= CalmReadings && math.Abs(x-v.Last) >= minSentinelStep {
			v.beforeStep = v.Last
		}
		return
	}

	if v.beforeStep == 0 || v.Motion.Rest+1 != CalmReadings {
		return
	}

	rescaled := v.From != 0 && v.decimalPointMoved(col) // a new scale has its own notice
	filtered := w.sqlFiltersOut(col, x) || (strings.Contains(w.sql, sql.QuoteName(col)+" <> 0") && x == 0)
	if rescaled || filtered || vocab.NotProbe.MatchString(col) {
		return
	}

	if v.isImplausibleStep(col, x) {
		w.note("no value of "+name, "column %s jumped from %[3]s to %[2]s, and stays there. Check the sensor. "+
			"If %[2]s is an error code, %[4]s", describeSeries(who), prose.Number(x), prose.Number(v.beforeStep),
			w.Column(name).sentinelAdvice(col, x))
	}
}

// maxOvenDegrees is a temperature above which few thermostats are set.
const maxOvenDegrees = 300

// isImplausibleStep reports a value that a probe cannot reach in one step. Machine values may jump anywhere.
func (v *series) isImplausibleStep(col string, x float64) bool {
	const minSpike, spikeFactor = 3000, 10
	thermal := vocab.Temperature.MatchString(col)
	wet := vocab.Humidity.MatchString(col) && vocab.NamesQuantity(col)
	measured := vocab.NamesQuantity(col) || (vocab.SlowQuantity.MatchString(col) && v.Decimals > 0)
	probe := measured && !vocab.MachineTerm.MatchString(col)

	switch {
	case x == 0 || x == -1:
		climate := thermal || wet
		implausible := climate || (x == -1 && probe)
		return implausible && !vocab.StaysAtZero.MatchString(col)
	case vocab.UserSetting.MatchString(col):
		return false
	case thermal:
		extreme := x < -traits.FarDegrees || (x > maxOvenDegrees && !vocab.HotWord.MatchString(col))
		return extreme && math.Abs(x-v.beforeStep) > traits.FarDegrees && !sameDegrees(x, v.beforeStep)
	case wet:
		return x < 0 || (x > 100 && v.beforeStep <= 100)
	}

	turnedNegative := probe && x < 0 && v.beforeStep > 0
	if turnedNegative && vocab.NeverNegative.MatchString(col) && !vocab.EitherSign.MatchString(col) {
		return true
	}
	return math.Abs(x) > minSpike && math.Abs(x) > spikeFactor*math.Abs(v.beforeStep) && model.IsUsualNone(x)
}

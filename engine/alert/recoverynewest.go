package alert

import (
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

// With feature.NewestRow, the newest row of a key decides its live state, however late it arrives. Like the last
// reading of a backlog, the row becomes the verdict, which the live alert evaluates once nothing newer is expected.
//
// Late rows that no outage explains are called an upload, such as a data logger's. No agent can say when an upload is
// complete, so its verdict waits until the rows stop getting younger.

// observeLate passes a late reading to the key's past. If the key has no newer reading, it may also become the verdict.
func (o *observer) observeLate(a instance, x *reading, in arrival) {
	wait := verdictWait{due: o.due()}
	counts := in.delayedBy != ""
	if o.features.Has(feature.NewestRow) {
		counts = o.admit(a, x, &in)
	}
	if in.upload {
		wait = o.awaitUpload(a.recovery.verdict, x)
	}

	a.recovery.takeLate(a, x, in, wait.due)
	if in.upload && x.cond == no {
		a.cancel()
	}

	if counts && a.recovery.postpone(a, x, in, wait) {
		o.keepReading(a, x.row)
		o.noteResult(a, x)
	}
}

// admit reports whether a late row may become the verdict, and sets in.upload if the row is part of an upload. A row
// that is the newest but may not start an alert still advances a.decided, so that older rows cannot start one either.
func (o *observer) admit(a instance, x *reading, in *arrival) bool {
	r := a.rule
	if in.decides < a.decided || !a.decides(x) || (r.fades() && !in.open) {
		return in.delayedBy != ""
	}

	if o.precedesCutoff(a, x, in) {
		if o.features.Has(feature.AlertCutoffs) {
			a.recovery.dropVerdict()
		}
		a.decided = in.decides
		if !o.Windows {
			a.decided++ // The other rows of its message are just as old.
		}
		return false
	}

	// Start no alert for an event that is already over, or for a reading older than max_age.
	eventIsOver := in.delayedBy == "" && r.timing.IsEvent() && later(x.at, r.timing.Keep) < o.Tick
	if starts := x.cond == yes && !a.Active(); starts && (eventIsOver || x.at < o.floor) {
		a.decided = in.decides
		return false
	}

	if a.agent == 0 {
		a.agent = r.agentNumber(in.sender)
	}
	in.upload = in.delayedBy == ""
	return true
}

// awaitUpload returns how long the verdict of an upload waits for newer rows. The wait restarts only if x is progress
// over the previous verdict.
func (o *observer) awaitUpload(before *verdict, x *reading) verdictWait {
	age := o.Tick - x.at
	if before != nil && before.upload && age > before.age-uploadGain {
		return before.verdictWait
	}
	return verdictWait{due: o.due() + uploadPause, upload: true, age: age}
}

// AdoptLastReadings treats the last reading of each key as the one that decided its state. State from before
// feature.DeviceWatermarks does not record that reading, so any older reading could otherwise overrule it.
func (s *Set) AdoptLastReadings() {
	for _, r := range s.rules {
		r.updateAll(func(k *key) bool { return k.Last() > 0 }, func(a instance) { a.decided = a.Last() })
	}
}

// Supersede is the counterpart of Sight for verdicts, the late readings that the live alert has yet to evaluate. The
// last row that passed a table's filter may not be the newest reading of its key. Supersede drops a true verdict if its
// upload continues, or if the device has a reading that is at least leftOut later. The verdict of a backlog is exempt
// until the duration recent has passed.
func (s *Set) Supersede(rule int, readings *column.Batch, leftOut, recent int64) {
	r := s.rules[rule]
	filtered := leftOut > 0 && !r.timing.IsEvent() && readings.Schema.Time >= 0
	if !filtered || len(r.awaiting) == 0 || !r.features().Has(feature.NewestRow) {
		return
	}

	v, named := r.deviceColumns(readings)
	for i := 0; named && i < readings.Len; i++ {
		k := r.lookup(&v, i)
		if k < 0 || r.keys[k].outage == nil || r.keys[k].outage.verdict == nil || v.time.IsNull(i) {
			continue
		}

		x := r.keys[k].outage.verdict
		exempt := x.cond != yes || (!x.upload && later(x.at, recent) >= s.Oldest)
		t := v.time.I64[i]
		continues := x.upload && t > x.at+sameMoment && t < s.Oldest
		if !exempt && (continues || t >= later(x.at, leftOut)) {
			r.update(k, func(a instance) { a.recovery.dropVerdict() })
		}
	}
}

package alert

// strays evaluates the readings of a key that are older than its journal or its cutoff, such as those from a device's
// own buffer. The readings around them are forgotten, so they can only add historical episodes.
type strays struct {
	state checkpoint
	due   int64 // the clock time at which an episode ends if no further stray reading arrives; 0 if none is firing
}

func (s *strays) clone() *strays {
	if s == nil {
		return nil
	}
	return &strays{s.state.clone(), s.due}
}

// waits reports whether an episode waits for its end. It accepts a nil receiver.
func (s *strays) waits() bool { return s != nil && s.due != 0 }

// takeStray evaluates a stray reading, and publishes the episode that it ends.
func (a instance) takeStray(e *input, due int64) {
	late := a.lateness()
	switch {
	case e.cond == yes && a.seq > 0 && a.covers(e.at):
		// The reading lies in an episode that has been announced.
		if a.Active() {
			a.texts().extremes.merge(e.extremes)
		}
		if j := a.journal; j != nil && j.base.Active() {
			j.base.texts.extremes.merge(e.extremes)
		}
		return
	case late.strays == nil && e.cond != yes:
		return
	case late.strays == nil:
		late.strays = &strays{state: checkpoint{machine: newMachine()}}
		a.setLateness(late)
	case e.at < a.late.strays.state.Last(), e.at == a.late.strays.state.Last() && !a.late.strays.state.Active():
		a.rule.set.stats.Disordered++
		return
	}

	a.runStrays(func(past instance) { past.feed([]input{*e}) })
	a.late.strays.due = 0
	if a.late.strays.state.Active() {
		a.late.strays.due = due
	}
}

// rewindStrays begins a new series of stray readings, if a reading of the time at cannot continue the current one. Rows
// of the same time, such as those of devices that share an alert, continue an episode.
func (a instance) rewindStrays(at int64) {
	if s := a.lateness().strays; s == nil || s.state.Last() < at || (s.state.Last() == at && s.state.Active()) {
		return
	}

	a.endStrays(never)
	a.late.strays = &strays{state: checkpoint{machine: newMachine()}}
}

// endStrays ends the episode of stray readings when they have stopped coming.
func (a instance) endStrays(now int64) {
	if s := a.lateness().strays; !s.waits() || s.due > now {
		return
	}

	why := tooOld
	if a.decided > a.late.strays.state.Last()+1 && !a.Active() {
		why = "a later reading did not meet the condition"
	}

	a.late.strays.due = 0
	a.runStrays(func(past instance) {
		if past.State() == firing && past.Due() < min(now, a.rule.clock) {
			past.elapse()
		}
		past.stop(past.Last(), why)
	})
}

// runStrays continues the replay of stray readings. The pauses between them say nothing about the device.
func (a instance) runStrays(run func(past instance)) {
	state, found := a.runReplay(&a.late.strays.state, 0, func(past instance) {
		a.rule.timing.Absent = 0
		run(past)
	})

	a.late.strays.state = state
	for i := range found {
		if e := &found[i]; e.announced { // Its beginning has a record; see restOfBacklog.
			a.replace(e, e.Start, e.Acked)
		} else {
			a.publishFound(e)
		}
	}
}

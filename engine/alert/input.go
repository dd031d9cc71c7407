package alert

// inputKind says what has happened to a key. The values are stored: append, never renumber.
type inputKind uint8

const (
	inputReading inputKind = iota // if it is late, from is its own time; otherwise see adjoins
	inputRepeat                   // an unchanged repeat has shown that an event still holds
	inputRejudge                  // the reading of the time from was evaluated again; to, unless it is 0, dates its event
	inputStop                     // a user, a retraction or an edit has ended the alert
	inputFade                     // the table has had no row for too long since that of the time from
	inputExpire                   // the key's row, of the time from, has expired from its table
	inputForget                   // no more readings are expected
	inputExpect                   // readings are expected again; the last one was at the time from
	inputPark                     // the device was switched off
	inputUnpark                   // the device was switched on again; it had been parked since the time from
	inputRestart                  // the device was off for some of the time until the time to

	lastInputKind = inputRestart
)

// input is an entry of a journal: a reading, or anything else but a timer that can change an alert.
type input struct {
	at       int64
	from, to int64
	// row identifies the window whose row a revision can replace, or is 0.
	row uint64

	value, limit string
	extra        []string // never changed in place
	extremes     Extremes
	why          string // the reason for the transition that the input causes, if it is no reading

	kind          inputKind
	cond, resolve tri

	announced bool // the live alert has taken the input into account
	late      bool // the reading was too old for the live alert
	barred    bool // the reading is late, and may not start a live alert
	urgent    bool // the reading is late, but its episode counts as announced
	muted     bool // the reading is late, and nobody is to be notified of an episode that it starts
}

// readingInput copies a reading from its batch.
func readingInput(x *reading) input {
	var tx texts
	x.keepTexts(&tx)

	e := input{kind: inputReading, at: x.at, cond: x.cond, resolve: x.resolve, value: tx.value, limit: tx.limit, extra: tx.extra}
	x.measure(&e.extremes)
	return e
}

// adjoins reports whether two inputs are current readings with no outage between them. If the readings between them
// were dropped, next.from is the time of e.
func (e *input) adjoins(next *input) bool {
	current := func(x *input) bool { return x.kind == inputReading && !x.late && x.row == 0 }
	return current(e) && current(next) && (next.at-e.at <= shortGap || next.from == e.at)
}

func (e *input) sameResult(other *input) bool {
	return e.cond == other.cond && e.resolve == other.resolve
}

// undergo applies an input other than a reading to the live alert, and adds it to the journal.
func (a instance) undergo(e input) {
	a.note(e)
	a.perform(&e)
}

// note adds an input other than a reading to the journal. It must be called before the live alert gets the input.
func (a instance) note(e input) {
	if !a.rule.replays() || a.replay != nil {
		return
	}

	// For a healthy key, the input matters only if a backlog can bring readings from before it.
	w := &a.rule.timing
	switchesOff := (e.kind == inputPark || e.kind == inputRestart) && (w.Hold > 0 || w.Absent > 0)
	changesAlert := !a.Over() || e.kind == inputRejudge
	changesTimers := a.journal != nil && e.kind != inputStop && e.kind != inputExpire
	if switchesOff || changesAlert || changesTimers || a.journal.unsettled() {
		e.announced = true
		a.openJournal().insertOnce(e)
	}
}

// insertOnce inserts an input other than a reading, unless it only repeats the input before it.
func (j *journal) insertOnce(e input) {
	if i := j.position(e.at); i > 0 && j.inputs[i-1].kind == e.kind {
		before := &j.inputs[i-1]
		idempotent := e.kind == inputStop || e.kind == inputFade || e.kind == inputForget
		if idempotent && before.from == e.from && (before.at == e.at || !j.waits()) {
			return
		}
	}
	j.insert(e)
}

// perform applies an input that needs no values of a reading. The live alert and a replay both use it.
func (a instance) perform(e *input) {
	w := &a.rule.timing
	switch e.kind {
	case inputStop:
		a.stop(e.at, e.why)
	case inputFade:
		if a.Active() && a.Last() <= e.from {
			a.stop(e.at, e.why)
		}
	case inputExpire:
		if a.Last() <= e.from {
			a.Lose(w)
			a.emit(e.at, "")
		}
	case inputForget:
		a.Forget(w)
		a.trail = trail{}
	case inputExpect:
		a.Expect(e.from, e.at, w)
	case inputPark:
		a.park()
	case inputUnpark:
		a.Unpark(e.from, e.at, w)
	case inputRestart:
		a.Restart(e.at, e.to, w)
	}
}

package alert

import (
	"cmp"

	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// The rows of a table can be replaced and retracted. A rule on such a table tracks which rows "hold" each alert: those
// that have met the condition and not cleared it since. An alert ends when it loses the last of them.

// Tracking says how a rule follows the rows of its table.
type Tracking struct {
	// Holders remembers the rows that hold an alert.
	Holders bool
	// Shared says that an alert's rows exist side by side, so that a row clears it only if no other row holds it.
	// Otherwise the newest row decides.
	Shared bool
	// Moves remembers all rows, because a new version of a row can belong to another alert.
	Moves bool
}

// maxStays is how many former stays a row remembers.
const maxStays = 16

// stay is a period in which the versions of a row belonged to one key.
type stay struct {
	packed   string
	from, to int64 // the times of the first and the last version
}

// tableRow is what a rule knows about a row of its table.
type tableRow struct {
	stay          // the current stay
	former []stay // in order of time; never changed in place
	holds  bool
	ahead  bool // the newest version has overtaken a backlog
}

// tableRows are the tracked rows of a rule.
type tableRows struct {
	byID    map[uint64]tableRow
	holders map[string]int32 // for each packed key, how many rows hold its alert; derived from byID
}

// put replaces what is known about a row.
func (t *tableRows) put(id uint64, row tableRow) {
	if t.byID == nil {
		t.byID = map[uint64]tableRow{}
		t.holders = map[string]int32{}
	}

	if was := t.byID[id]; was.holds != row.holds || was.packed != row.packed {
		t.remove(id)
		if row.holds {
			t.holders[row.packed]++
		}
	}
	t.byID[id] = row
}

// remove forgets a row.
func (t *tableRows) remove(id uint64) {
	if row := t.byID[id]; row.holds && t.holders[row.packed] > 1 {
		t.holders[row.packed]--
	} else if row.holds {
		delete(t.holders, row.packed)
	}
	delete(t.byID, id)
}

// removeKeys forgets the rows that belong, or have belonged, to a key that unwanted accepts.
func (t *tableRows) removeKeys(unwanted func(packed string) bool) {
	for id, row := range t.byID { // unordered: each is judged alone
		if unwanted(row.packed) || slices.ContainsFunc(row.former, func(s stay) bool { return unwanted(s.packed) }) {
			t.remove(id)
		}
	}
}

// fields encodes or decodes the rows, sorted by ID.
func (t *tableRows) fields(f *codec.Fields) {
	pass := func(s *stay) { f.Pass(&s.packed, &s.from, &s.to) }
	var ids []uint64
	for id := range t.byID { // unordered: sorted below
		ids = append(ids, id)
	}
	slices.Sort(ids)
	codec.List(f, &ids, func(id *uint64) {
		row := t.byID[*id]
		f.Pass(id, &row.holds, &row.ahead)
		pass(&row.stay)
		codec.List(f, &row.former, pass)
		if f.R != nil {
			t.put(*id, row)
		}
	})
}

// departure says that a row has left a key.
type departure struct {
	packed string
	at     int64
	late   bool // a late version has revealed it
}

// replaced is the reason with which an alert ends whose row now belongs to another alert.
const replaced = "its row has other values in the columns of by now"

// track records a version of a row. If other rows hold the alert, it makes the conditions of x unknown.
func (o *observer) track(a instance, x *reading, in *arrival) {
	rows := &a.rule.rows
	id := o.Row(x.row)
	packed := a.rule.packed[a.k]
	row, known := rows.byID[id]

	clears := x.cond == no
	if a.rule.timing.Resolves {
		clears = x.cond != yes && x.resolve == yes
	}

	if known && x.at < row.to && in.class > classOvertaking {
		o.trackLate(&row, stay{packed, x.at, x.at})
	} else {
		o.trackNewest(&row, known, stay{packed, x.at, x.at}, in)
		row.holds = x.cond == yes || (row.holds && !clears)
	}

	hasRoom := known || len(rows.byID) < a.rule.set.opt.MaxKeys
	if (row.holds || o.Tracking.Moves) && hasRoom {
		rows.put(id, row)
	} else {
		rows.remove(id)
	}

	others := rows.holders[packed]
	if row.holds && row.packed == packed {
		others--
	}
	if o.Tracking.Shared && others > 0 && x.cond != yes {
		x.cond = null
		x.resolve = null
	}
}

// trackNewest adds the newest version to a row.
func (o *observer) trackNewest(row *tableRow, known bool, version stay, in *arrival) {
	moved := known && row.packed != version.packed
	if moved {
		o.departures = append(o.departures, departure{row.packed, version.from, in.class > classOvertaking})
		row.holds = false
	}

	// The backlog may show that the row was elsewhere during an outage, so a stay does not span one.
	overtakes := in.class == classOvertaking
	afterOutage := known && overtakes && !row.ahead
	row.ahead = overtakes
	if o.Tracking.Moves && (moved || afterOutage) {
		row.former = append(slices.Clone(row.former[max(0, len(row.former)+1-maxStays):]), row.stay)
	}

	if !known || moved || afterOutage {
		row.stay = version
	}
	row.to = max(row.to, version.to)
}

// trackLate adds a version that is older than the newest one. It ends the stay before it, and the next one ends its own.
func (o *observer) trackLate(row *tableRow, version stay) {
	all := append(slices.Clone(row.former), row.stay)
	next, _ := slices.BinarySearchFunc(all, version.from+1, func(s stay, t int64) int { return cmp.Compare(s.from, t) })

	inside := next > 0 && version.from < all[next-1].to
	following := all[min(next, len(all)-1)]
	if inside {
		following = stay{packed: all[next-1].packed, from: all[next-1].to}
	}
	if following.packed != version.packed {
		o.departures = append(o.departures, departure{version.packed, following.from, true})
	}

	continues := next > 0 && all[next-1].packed == version.packed
	if next > 0 && !continues {
		o.departures = append(o.departures, departure{all[next-1].packed, version.from, true})
	}

	if !continues && !inside {
		all = slices.Insert(all, next, version)
		row.former = all[max(0, min(next, len(all)-1-maxStays)) : len(all)-1]
		row.former = row.former[:min(len(row.former), maxStays)]
	}
}

// applyDepartures ends the alerts whose last row has moved to another key. Nothing more is expected for those keys.
func (o *observer) applyDepartures(r *ruleState) {
	for _, d := range o.departures {
		k, exists := r.index[d.packed]
		if !exists || (r.rows.holders[d.packed] > 0 && (o.Tracking.Shared || !d.late)) {
			continue
		}

		events := []input{{kind: inputStop, at: d.at, why: replaced}}
		if r.timing.Absent > 0 && !o.Tracking.Shared {
			events = append(events, input{kind: inputForget, at: d.at})
		}

		r.update(k, func(a instance) {
			if d.late {
				o.noteLateDeparture(a, events)
				return
			}

			a.note(events[0])
			if !a.journal.waits() {
				a.pass(d.at)
			}
			a.dropRow(d.at, replaced)
			for _, e := range events[1:] {
				a.undergo(e)
			}
		})
	}
	o.departures = o.departures[:0]
}

// noteLateDeparture adds the end of a stay to the journal of its key.
func (o *observer) noteLateDeparture(a instance, events []input) {
	if (a.journal == nil && len(events) == 1) || events[0].at < a.journalFloor() {
		return
	}

	j := a.openJournal()
	j.stale = true
	if o.backlogAgent != "" {
		a.awaitBacklog(o.backlogAgent, o.Tick, o.Holds)
	}

	for _, e := range events {
		if !slices.ContainsFunc(j.inputs, func(x input) bool { return x.kind == e.kind && x.at == e.at }) {
			j.insert(e)
		}
	}
}

// dropRow ends an alert that has no row any more. The same row is a new reading if it returns.
func (a instance) dropRow(at int64, why string) {
	a.end(at, why)
	a.storeReading(nil, true)
	a.message = lastMessage{}
}

// Retraction describes rows that have left the table of a rule.
type Retraction struct {
	At  int64
	Why string
	// ExpiredBefore is the time before which the last reading of a key must lie for its row to have merely expired.
	// Nothing is known about the device then, so a firing alert changes to no-data instead of ending.
	ExpiredBefore int64
	// Windows, unless it is nil, identifies row i as a window. Only the newest window of a key ends its alert.
	Windows func(i int) uint64
}

// Release stops tracking retracted rows, and returns the keys to which they belonged. It must be called before the other
// rows of their entry are observed, and Retract after that.
func (s *Set) Release(rule int, ids []uint64) (keys []string) {
	rows := &s.rules[rule].rows
	for _, id := range ids {
		if row, known := rows.byID[id]; known {
			keys = append(keys, row.packed)
			rows.remove(id)
		}
	}
	return keys
}

// Retract ends the alerts that no row holds any more, among the released keys and those of the rule's deleted rows.
func (s *Set) Retract(rule int, released []string, rows *column.Batch, how Retraction) []Transition {
	r := s.rules[rule]
	v := r.columnsOrEmpty(rows)
	for i := range rows.Len {
		k := r.lookup(&v, i)
		if k >= 0 && (how.Windows == nil || r.keys[k].lastJudged(how.Windows(i))) {
			released = append(released, r.packed[k])
		}
	}

	for _, packed := range released {
		k, exists := r.index[packed]
		if !exists || r.rows.holders[packed] > 0 {
			continue
		}

		r.update(k, func(a instance) {
			if a.Last() < how.ExpiredBefore {
				a.expireRow(how.At, true)
			} else {
				a.dropRow(how.At, how.Why)
			}
		})
	}
	return s.takeTransitions()
}

// lastJudged reports whether the newest reading in the key's journal is a version of the given row.
func (k *key) lastJudged(row uint64) bool {
	if k.journal == nil {
		return false
	}
	newest := k.journal.newestReading()
	return newest != nil && newest.row == row
}

package discover

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/recording"
	"signalbox/engine/errcode"
	"signalbox/engine/sql"
)

// What a person says about a key or a scale, as an answer or beforehand, counts before all that was found.

// confirm settles the mappings, and again after pivots and scales have changed them.
func (f *Findings) confirm(a *analysis, messages []recording.Message, now time.Time) (*trial, error) {
	var first [][]col
	for _, t := range f.tables {
		first = append(first, slices.Clone(t.columns))
	}
	t, err := f.settle(a, messages, now)
	if err != nil {
		return nil, err
	}
	if t, err = f.pivot(a, t, first, messages, now); err != nil {
		return nil, err
	}
	changed := false
	for _, s := range f.streams {
		scaled := chooseScaling(s, s.evidence(t.batches), a.settings)
		a.add(scaled.report...)
		for i, draft := range f.tables {
			if draft.stream == s.name {
				list, differs := scaled.applyTo(first[i])
				first[i], changed = list, changed || differs
			}
		}
	}
	if !changed {
		return t, nil
	}
	for i, t := range f.tables {
		t.columns = first[i]
	}
	return f.settle(a, messages, now)
}

// pivot gives columns to names that say what is measured, and settles the mappings again. first are the columns from which a later try begins.
func (f *Findings) pivot(a *analysis, t *trial, first [][]col, messages []recording.Message, now time.Time) (*trial, error) {
	if err := f.has("--pivot", a.pivots); err != nil {
		return nil, err
	}
	some := false
	in := pivotInput{pivots: a.pivots, keys: a.keys, decode: a.decode, sqlRoom: sql.MaxQueryBytes - streamBytes*(len(f.streams)+1)}
	for _, t := range f.tables {
		in.sqlRoom -= t.sqlBytes()
	}
	for _, s := range f.streams {
		result, err := pivotColumns(s, t, in)
		if err != nil {
			return nil, err
		}
		a.add(result.report...)
		for i, draft := range result.tables {
			*s.tables[i], some = *draft, true
		}
		in.sqlRoom -= result.sqlBytes
	}
	if maps.Copy(a.keys, a.laterKeys); !some && len(a.laterKeys) == 0 {
		return t, nil
	}
	for i, t := range f.tables {
		if t.pivot != nil {
			first[i] = slices.Clone(t.columns)
		}
	}
	return f.settle(a, messages, now)
}

// partKeys parts the keys that a person has said. One without the names of measurements counts after these have got their columns:
// before that it would put all values into one.
func partKeys(messages []recording.Message, opt Options) (now, later map[string][]string) {
	now, later = map[string][]string{}, map[string][]string{}
	if maps.Copy(now, opt.Keys); len(now) == 0 {
		return now, later
	}
	opt.Settings, _ = partSettings(opt.Settings, opt.Keys, opt.Pivots)
	opt.Keys = nil
	f, err := find(messages, opt)
	if err != nil { // the search with the keys says it
		return now, later
	}
	for _, s := range f.streams {
		if key, said := now[s.name]; said && s.pivoted() != nil && !slices.ContainsFunc(key, func(name string) bool {
			return !slices.ContainsFunc(s.columns, func(c col) bool { return c.Name == name })
		}) {
			later[s.name] = key
			delete(now, s.name)
		}
	}
	return now, later
}

// pivotStream does so for one stream, and reports whether it has such names.
func (a *pivoter) pivotStream(s *stream, t *trial) (bool, error) {
	names, said := a.pivots[s.name]
	key, fixed := a.keys[s.name]
	refuse := func(why string) (bool, error) {
		return false, errcode.Errorf(errcode.Invalid, "--pivot %s=%s: %s", s.name, strings.Join(names, ","), why)
	}
	var by, gone []int
	for i, c := range s.columns {
		switch {
		case !slices.Contains(names, c.Name):
		case !s.mayPivot():
			return refuse("line protocol and Sparkplug B name their columns themselves")
		case slices.Contains(key, c.Name):
			return refuse(c.Name + " is in --key, too. Its names get rows or columns: take it out of one")
		case c.Type != "STRING" && !c.v.whole:
			return refuse(c.Name + " has values, and no names. There are " + s.choices())
		default:
			by = append(by, i)
		}
	}
	if !said && s.mayPivot() {
		by, gone = s.measurandColumns(s.evidence(t.batches), fixed)
	}
	if len(by) == 0 {
		return false, nil
	}
	if said && !fixed && !slices.ContainsFunc(by, func(k int) bool { return s.columns[k].key }) { // they name what was known by its place
		gone = slices.DeleteFunc(s.keyPlaces(), func(k int) bool { return s.columns[k].From != "index(@)" })
	}
	done, err := a.pivot(s, by, gone, said)
	switch {
	case done || err != nil:
		return done, err
	case said:
		return refuse(fmt.Sprintf("that gives no column, or more than the %d of a stream, or than pipeline.sql holds. Choose another column, or a part of the broker with --topic", maxColumns))
	}
	a.note(UnnamedColumns, s.name, "some measurements have rows, because there is no room for a column of each. Run discover with --topic, for a part of the broker")
	return false, nil
}

// mayPivot reports a stream whose columns are ours to choose.
func (s *stream) mayPivot() bool {
	return !s.sendsChanges() && !slices.ContainsFunc(s.tables, func(t *table) bool { return t.stream == "" || t.like != nil })
}

// confirmKey decides whether a column that only the readings speak for belongs to the key. An uncertain decision is logged.
func (s *stream) confirmKey(e *evidence, c int, keys []int, log *keyLog) bool {
	name := &s.columns[c]
	other := func(v string) bool { return !isID(v) || !notNumber(v) && len(v) < 6 }
	proved := rankOf(name) != noKey && (len(keys) == 0 || !e.course(keys, c).even || e.ends(s, keys, c) > 0)
	if proved && e.again(append(slices.Clone(keys), c)) && !personWord.MatchString(name.Name) && (areMeasured(name.v.distinct) || !slices.ContainsFunc(name.v.distinct, other)) { // the values say it
		return true
	}
	if values := s.valuePlaces(); len(values) > 0 && !slices.Contains(values, c) && name.v.again && name.Type == "STRING" {
		if _, sure := s.areMeasurands(e, c, keys, values); sure { // neither devices nor states
			return true
		}
	}
	name.asked = true
	return log.decide(s, e, c, keys)
}

var stateName = lazy(`(^|_)(state|status|mode)$`)

// inRaw are paths of bytes as they were received.
var inRaw = lazy(`(?i)\.(raw\w*\b|data$|code$)`)

// ofDisplay are texts that are written for people to read, and no names.
var ofDisplay = lazy(`\*\*|[!?]$|\.\.\.|\S  +\S`)

// likelyKey is the default for a column that only the readings speak for. It is false for a number that comes as a
// measurement does, and for values that hardly come again where the topic names the devices.
func (s *stream) likelyKey(e *evidence, c int, keys []int) bool {
	col, k := &s.columns[c], e.course(keys, c)
	switch {
	case slices.ContainsFunc(col.v.distinct, ofDisplay.MatchString), col.mayMeasure() && (quantityOf(col.Name) != "" || howManyOf.MatchString(col.Name)) && !k.together && !idWord.MatchString(col.Name):
		return false
	case e.varies(s.inTopic(keys)) && stateName.MatchString(col.Name):
		return false
	case inRaw.MatchString(col.From) && len(keys) > 0 && len(col.v.first()) > 7 && hexadecimal.MatchString(col.v.first()) && !e.again(append(slices.Clone(keys), c)):
		return false
	case rawWord.MatchString(col.Name) && e.varies(keys) && e.shared(keys, c) && hexadecimal.MatchString(strings.TrimPrefix(col.v.first(), "0x")): // bytes that each device sends
		return false
	case personWord.MatchString(col.Name) && k.returns == 0 && len(s.inTopic(keys)) > 0 && len(s.measures()) == 0: // who passes a gate
		return false
	case uuid.MatchString(col.v.first()) && col.mayBeOfMessage() && k.even && k.returns == 0 && k.pairs > 3: // at the pace of one device
		return false
	case s.onlyChanges(e, k, c, keys), s.isKindOfUplink(e, keys, c):
		return false
	case idWord.MatchString(col.Name) || firstWord(col.Name) == "id" || ownPlace.MatchString(col.From):
	case col.mayMeasure() && !e.sideBySide(k, keys, c) && (k.changes*4 < k.pairs*3 || col.v.hi-col.v.lo < col.v.hi/20 && k.even):
		return false
	case col.mayMeasure() && !e.sideBySide(k, keys, c) && !k.inTurn && (e.varies(keys) || e.filled(c)*8 < len(e.at)*7 && s.splits(e, keys, c)): // the devices are known, or many readings would be of none
		return false
	case e.varies(s.inTopic(keys)) && k.returns < 2 && col.called() == anyName && !s.hasValue():
		return false
	}
	return true
}

// onlyChanges reports a column without ids, beside one that names the device for sure, whose values neither stand side by side nor
// take turns with measurements of their own.
func (s *stream) onlyChanges(e *evidence, k course, c int, keys []int) bool {
	own := &s.columns[c]
	named := slices.ContainsFunc(keys, func(i int) bool {
		o := &s.columns[i]
		return !o.topic && o.called() == device && idWord.MatchString(o.Name) || o.topic && slices.ContainsFunc(s.columns, func(m col) bool {
			return !m.topic && idWord.MatchString(m.Name) && len(m.v.distinct) > 1 && slices.Equal(m.v.distinct, o.v.distinct)
		})
	})
	measured := slices.ContainsFunc(s.measures(), func(m *col) bool { return !m.v.whole })
	return named && !s.hasValue() && (!own.identifies() || own.Name == "user") && firstWord(own.Name) != "id" && (!measured || !k.inTurn && !e.sideBySide(k, keys, c))
}

// clash describes two readings of one device that have different values of a column, and what else differs most.
func (s *stream) clash(e *evidence, c int, keys []int) (said string) {
	last, most, by := map[int]int{}, 0.0, e.by(keys)
	for row, device := range by {
		before, ok := last[device]
		if last[device] = row; !ok || e.codes[c][before] == e.codes[c][row] {
			continue
		}
		for i := range s.columns {
			x, y := e.numbers[i][before], e.numbers[i][row]
			far := math.Abs(x-y) / max(1e-9, math.Abs(x)+math.Abs(y))
			if m := &s.columns[i]; i != c && m.Type == "DOUBLE" && !noMean.MatchString(m.Name) && e.codes[i][before] > 0 && e.codes[i][row] > 0 && far > most {
				most = far
				said = fmt.Sprintf("%s is %s with %s = %s, and %s with %s", m.Name, short(x), s.columns[c].Name, clean(plainValue(e.texts[c][e.codes[c][before]]), 30), short(y), clean(plainValue(e.texts[c][e.codes[c][row]]), 30))
			}
		}
	}
	if said == "" {
		said = fmt.Sprintf("messages have %s = %s", s.columns[c].Name, s.columns[c].v.examples())
	}
	return said
}

// noColumns is the key of a stream that has one device.
const noColumns = "-"

// KeyColumns reads a key as people write it: site,meter.
func KeyColumns(text string) []string {
	return slices.DeleteFunc(strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' }), func(name string) bool { return name == noColumns })
}

// has says which stream or column of a flag is not there.
func (f *Findings) has(flag string, keys map[string][]string) error {
	var names []string
	for _, s := range f.streams {
		if err := s.hasColumns(keys[s.name]); err != nil {
			return errcode.Errorf(errcode.Invalid, "%s: %w", flag, err)
		}
		names = append(names, s.name)
	}
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		if !slices.Contains(names, name) {
			return errcode.Errorf(errcode.Invalid, "%s: there is no stream %s. There are %s", flag, clean(name, 60), clean(strings.Join(names, ", "), 400))
		}
	}
	return nil
}

// hasColumns says which of some names is no column.
func (s *stream) hasColumns(names []string) error {
	for _, name := range names {
		at := slices.IndexFunc(s.columns, func(c col) bool { return c.Name == name })
		if at < 0 {
			return fmt.Errorf("%s has no column %s. There are %s", s.name, clean(name, 60), s.choices())
		}
		if c := &s.columns[at]; c.When != nil {
			return fmt.Errorf("%s is only in the readings of one name, so the others would have no device. %s", name, s.forAllRows(c))
		}
	}
	return nil
}

// forAllRows says how each element of a list gets the value of one of them.
func (s *stream) forAllRows(c *col) string {
	t := s.tables[0]
	for _, name := range s.longColumns() {
		if is, ok := c.When[name.Name]; ok && strings.HasPrefix(name.From, "@.") && strings.HasPrefix(c.From, "@.") {
			list := t.rows
			if at := strings.LastIndexByte(list, '.'); at > 1 {
				list = "@^" + list[at:]
			}
			from := fmt.Sprintf("%s[?%s=='%s']%s", list, name.From, is, c.From[1:])
			return fmt.Sprintf("Say: %s --key %s=device_id", s.answer("device_id", "from", from), s.name)
		}
	}
	return "Choose a column that each reading has"
}

// choices are the columns that may be a key.
func (s *stream) choices() string {
	var names []string
	for _, c := range s.columns {
		if c.When == nil && (c.key || c.Type == "STRING" || c.v.whole) {
			names = append(names, c.Name)
		}
	}
	return cmp.Or(clean(strings.Join(names, ", "), 400), "only measurements")
}

// withoutKey names a column of a key that a person has said, and that some readings lack.
func (s *stream) withoutKey(e *evidence) string {
	for _, k := range s.keyPlaces() {
		if n := len(e.at) - e.filled(k); n > 0 && !s.columns[k].topic {
			return fmt.Sprintf("%d of %d readings have no %s, and share a row. If they are of several devices, choose another key", n, len(e.at), s.columns[k].Name)
		}
	}
	return ""
}

package discover

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
)

// group are the messages of one topic pattern, written in one way.
type group struct {
	levels  []level
	form    form
	samples []sample
	dialect *dialect
	lone    bool   // the last level of the topic says nothing, and has no sibling that does
	shared  bool   // messages written in another way have the same topics
	named   bool   // its lines begin with the name of a device
	inRows  bool   // a person has said that names beside values get no columns
	where   string // a member that only these messages have
	needs   string // the path of such a member, where a message that no mapping takes is to be refused
	keyless string // the member that names a device in the other messages of their topics
	beats   bool   // and these have come all the time
}

// table is a mapping that is being made: rows of one kind in the messages of a group.
type table struct {
	*group
	rows       string
	suffix     []string
	parent     *table
	around     []*field // objects around a row
	everywhere bool     // each row of the parent has such rows
	passes     bool     // they are not the same ones in each message
	empties    bool     // and a message may have none
	several    bool     // a message may have more than one
	others     []string // members that are read as its own is
	sources    []source
	all        []source // also those that are the time

	name     string  // of its one device, where the topic has it within a level
	names    *values // and those of the others
	product  string  // that it is known to be of
	untimed  bool    // and whose times are known to be those of something else
	fallback bool    // an old mapping has its topic, and another format
	stream   string
	every    string // path of how far its rows are apart
	time     decode.Time
	note     string // on the time
	columns  []col
	pivot    *pivot // nil = no column names what is measured
	addition

	timeSaid bool // a person has said where it is
}

// col is a column of a table.
type col struct {
	decode.Column
	v     *values
	key   bool // it is a device, or a part of its name
	topic bool // it comes from the topic
	text  bool // a part of the message as it is
	raw   bool // all bytes of a message that is no text
	tag   bool // of line protocol
	fixed bool // a dialect says whether it is a key
	said  bool // a person has said that it is one
	unit  string
	when  string // its values count, in SQL; "" = always

	// Of one that has the values of one name:
	long   *col          // has those of all
	own    bool          // it has the value, and not what comes with that
	stops  time.Duration // after which its lack is worth an alert, 0 = it may only come when it changes
	ends   bool          // with the next reading of that name which lacks it
	judged string        // when their quality is good, in SQL

	lacks int // how often the object that holds it was null

	strays []stray

	passed  bool // it is called as a device is, and was taken for a state
	asked   bool // a person was asked whether it is a key
	apart   bool // a text whose pieces have columns, too
	scaled  bool // it is known in which parts it counts
	guessed bool // that was taken without an answer
	unsure  bool // it may name the one device that was heard
	numeric bool // it was taken for a name, and is a number
	relaxed bool // some of its values did not fit a number
	missed  bool // it gets an alert when it stops
	paced   bool // it is missed or has a name of its own, and comes at a steady pace
	ofSome  bool // only some of the rows have it, and the others do not say that they lack it
	raised  bool // its words were those of an alarm
	leads   bool // it is the main value of some devices
	along   bool // an alarm that came with each main value: one without it ends it
	cleared bool // a text that ends with a null, its own or that of the object which holds it
	passes  bool // a number that was null, or a text that an element of a list has only now and then: it gets a time of its own
	onlyOn  bool // an alarm that messages have only while it is on
	class   bool // it says which sort an element of a list counts
	adds    bool // it counts since the last event

	// Of one that a person has changed:
	was       string    // its name before
	settings  []Setting // of how its values are read: its type stays then
	clock     saidClock
	explained bool // other columns have what is in it
}

func (t *table) add(s source) { t.sources = append(t.sources, s) }

// maxColumns leaves room for those of the topic: a mapping has at most 255.
const maxColumns = 240

// tablesOf finds out what the JSON, or the lines, of a group hold.
func (a *drafter) tablesOf(g *group) []*table {
	root := fieldOf(g.samples)
	list := slices.ContainsFunc(root.arrays, func(a part) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool { return v.Kind >= decode.Array })
	})
	t := &table{group: g}
	c := collector{a: a, tables: []*table{t}}
	switch {
	case list: // the elements of a message that is an array; the message itself when it is none
		item := of("", root.arrays, nil)
		if len(root.objects) == 0 && c.worded(t, root, item, "$", nil) {
			break
		}
		t.rows = "$"
		for _, o := range root.objects {
			item.add(o.Value, o.near)
		}
		if len(item.objects) > 0 {
			c.object(t, item, "@", nil, nil)
		} else {
			c.array(t, item, "@", []string{"value"}, nil)
		}
		t.add(source{from: "index(@)", names: []string{"place"}, v: &values{n: 1, numbers: 1, whole: true}, key: true})
	case len(root.objects) > 0:
		if kind := root.wrapper(g); kind != nil { // the one key of a message is its kind
			v := &values{}
			for _, k := range root.kids {
				v.add(decode.Value{Kind: decode.Text, Text: k.key}, k.objects[0].near)
			}
			t.add(source{from: "key($.*)", names: []string{"kind"}, v: v})
			c.object(t, kind, "$.*", nil, nil)
			break
		}
		c.object(t, root, "$", nil, nil)
	case len(root.arrays) > 0:
		c.array(t, root, "$", []string{"value"}, nil)
	}
	if root.some() {
		t.add(source{from: "$", names: []string{"value"}, v: &root.v})
	}
	for _, t := range c.tables {
		t.inherit()
	}
	return slices.DeleteFunc(c.tables, func(t *table) bool {
		return !slices.ContainsFunc(t.sources, func(s source) bool { return s.from != "index(@)" }) || t.covered(c.tables)
	})
}

// wrapper returns what is in messages that have one key, when that is different in each kind of message: {"VP":{…}}, {"DUE":{…}}.
func (f *field) wrapper(g *group) *field {
	for _, o := range f.objects {
		if len(f.kids) == 0 || len(o.Members) > 1 || len(o.Members) == 1 && o.Members[0].Kind != decode.Object {
			return nil
		}
	}
	named := slices.ContainsFunc(g.levels, func(l level) bool {
		return l.variable && slices.ContainsFunc(l.names, func(n string) bool { return strings.EqualFold(n, f.kids[0].key) })
	})
	for _, k := range f.kids {
		if _, common := likeness(f.kids[0].members(), k.members()); !named && (len(f.kids) == 1 || isID(k.key) || !f.kids[0].like(k) && common < 2) {
			return nil
		}
	}
	return of("", f.objects, nil)
}

// inherit adds to rows what stands around them: who sent them, and all of it when that is little.
func (t *table) inherit() {
	if t.parent == nil {
		return
	}
	few := len(t.parent.sources) <= 8 && !t.sharesNames(t.parent) && !t.heardBy(t.parent)
	var out []source
	for _, s := range t.parent.sources {
		if from := t.reach(s); from != "" && (few && !((t.passes || t.anonymous()) && s.moves()) || s.key && len(out) < 4) {
			if s.from, s.outer = from, true; !s.key && !idWord.MatchString(snake(s.called())) { // rows within these get only the names
				s.owner = nil
			}
			out = append(out, s)
		}
	}
	t.sources = append(out, t.sources...)
}

// standsApart reports rows that must not have the values around them: these are of something else, or would grow old in rows that do not
// come again.
func (t *table) standsApart() bool {
	return t.sharesNames(t.parent) || t.heardBy(t.parent) || (t.passes || t.anonymous() || t.onlyNames()) && slices.ContainsFunc(t.parent.sources, source.moves)
}

// onlyNames reports several rows that measure nothing themselves: who is in a room.
func (t *table) onlyNames() bool {
	return t.several && !slices.ContainsFunc(t.sources, func(s source) bool {
		return !s.outer && !s.key && (s.text || s.v.n > s.v.nulls)
	})
}

// anonymous reports several rows of numbers that have neither names nor times: the corners of an area, the lines of a picture.
func (t *table) anonymous() bool {
	return t.several && t.every == "" && !slices.ContainsFunc(t.sources, func(s source) bool {
		return !s.outer && s.from != "index(@)" && (s.key || s.v.words > 0 || s.v.areTimes() || timeNames.MatchString(snake(s.called())) || offsetName.MatchString(snake(s.called())))
	})
}

// heardBy reports rows of devices in the message of one that has measurements of its own: the tags near a tracker.
func (t *table) heardBy(parent *table) bool {
	own := 0
	for _, s := range parent.sources {
		if !s.outer && s.v.kind("") == "DOUBLE" && !s.v.whole && len(s.v.distinct) > 1 && !timeNames.MatchString(snake(s.called())) {
			own++
		}
	}
	return own > 1 && slices.ContainsFunc(t.sources, func(s source) bool { return s.key && !s.outer && s.from[0] != 'i' })
}

// sharesNames reports that rows measure the same as what is around them: the modules of a station, and the station.
func (t *table) sharesNames(parent *table) bool {
	own := func(s *source) string { return s.names[len(s.names)-1] }
	return slices.ContainsFunc(t.sources, func(s source) bool {
		return !s.outer && !s.key && s.v.kind("") == "DOUBLE" && !timeNames.MatchString(snake(own(&s))) && slices.ContainsFunc(parent.sources, func(p source) bool { return own(&p) == own(&s) && p.v.kind("") == "DOUBLE" })
	})
}

// reach is the path of a parent's value from a row, "" = there is none.
func (t *table) reach(s source) string {
	if s.from[0] == '$' || strings.HasPrefix(s.from, "json($") || strings.HasPrefix(s.from, "key($") {
		return s.from
	}
	if s.owner == nil || s.text {
		return ""
	}
	for i, f := range slices.Backward(t.around) {
		up := "@" + strings.Repeat("^", len(t.around)-i)
		switch path, found := f.pathTo(s.owner); {
		case !found:
		case path != "" && s.moves(): // what an object beside the rows measures stays in its own table
			return ""
		case strings.HasPrefix(s.from, "key(@"):
			return "key(" + up + ")"
		default:
			return up + path + step(s.names[len(s.names)-1])
		}
	}
	return ""
}

// pathTo is the path of an object within another one.
func (f *field) pathTo(inner *field) (path string, found bool) {
	for _, k := range f.kids {
		if path, found := k.pathTo(inner); found {
			return step(k.key) + path, true
		}
	}
	return "", f == inner
}

// covered reports whether the rows of another table say all that this one would.
func (t *table) covered(list []*table) bool {
	if len(t.sources) > 8 {
		return false
	}
	for _, k := range list {
		if k.parent != t || k.standsApart() {
			continue
		}
		all := !slices.ContainsFunc(t.sources, func(s source) bool { return k.reach(s) == "" && !strings.HasPrefix(s.from, "index(") })
		if all && k.everywhere {
			return true
		}
	}
	return false
}

// moves reports a value that changes, and is no time or name.
func (s source) moves() bool {
	return !s.key && len(s.v.distinct) > 1 && !idWord.MatchString(snake(s.called())) && (s.v.words == 0 || s.v.again && !isID(s.v.distinct[0])) && !timeNames.MatchString(snake(s.called())) && !noMean.MatchString(snake(s.called()))
}

// finish chooses the event time, and the names and types of the columns, of the tables of a stream.
func (a *drafter) finish(list []*table) {
	var taken []string
	var sources []source
	for _, t := range list {
		a.nameSources(t)
		t.knowProduct()
		t.takeApart()
		*t = *a.withTime(t)
		a.nameRemaining(t)
		if len(t.sources) > maxColumns {
			a.note(ValueLost, t.stream, "%s has %d different values; the first %d get columns", clean(pattern(t.levels), 80), len(t.sources), maxColumns)
			t.sources = t.sources[:maxColumns]
		}
		a.ofTopic(t)
		t.addRecordKey()
		for _, c := range t.columns {
			taken = append(taken, c.Name)
		}
		sources = append(sources, t.sources...)
	}
	first := sameElsewhere(list)
	var own []source
	for i, s := range sources {
		if first[i] == i {
			if slices.ContainsFunc(sources[i+1:], func(o source) bool { return s.namesSame(&o) }) { // it is not of one topic
				s.names = s.names[len(s.names)-1:]
			}
			own = append(own, s)
		}
	}
	names, unique := make([]string, len(sources)), columnNames(own, taken)
	for i := range sources {
		if names[i] = names[first[i]]; first[i] == i {
			names[i], unique = unique[0], unique[1:]
		}
	}
	for _, t := range list {
		for _, s := range t.sources {
			c := t.column(s, names[0])
			a.confirmMark(t.stream, &c, sources)
			t.columns, names = append(t.columns, c), names[1:]
		}
		a.unpack(t)
		t.findExponents()
		slices.SortStableFunc(t.columns, func(x, y col) int { return cmp.Compare(x.interest(), y.interest()) })
	}
}

// technical are columns that few people look for. They come last.
var technical = lazy(`(^|_)(dedup\w*|tenant|application|profile|class|correlation\w*|token|session\w*|frequency|freq|bandwidth|spreading\w*|code_?rate|modulation|lora|adr|dr|f_?cnt|f_?port|confirmed|context|uplink|` +
	`join_eui|dev_addr|src|dst|method|firmware|fw\w*|version|ssid|bssid|raw|payload|frm_payload|data|offset|partition|seq\w*|schema\w*|heap|freemem|load_avg|sleep\w*|qos|message_id|uuid|ip|imsi|iccid)($|_)`)

// interest is a rank: devices, what people look for, the rest, what is technical.
func (c *col) interest() int {
	switch at := c.importance(); {
	case c.key:
		return 0
	case c.topic:
		return len(important) + 2
	case technical.MatchString(c.Name), c.apart:
		return len(important) + 3
	case at >= 0:
		return at + 1
	}
	return len(important) + 1
}

// importance is the place of its name among the important ones, -1 = it has none.
func (c *col) importance() int {
	return slices.IndexFunc(important, func(want lazyRegexp) bool { return want.MatchString(c.Name) })
}

// ofAlarm are topics on which an empty message says that it is over.
var ofAlarm = lazy(`(^|_)(alarm|alert|error|fault|warning)s?$`)

func (t *table) column(s source, name string) col {
	s.v.settle()
	c := col{Column: decode.Column{Name: name, From: s.from, Type: s.v.kind(name)}, v: s.v, key: s.key || kindName.MatchString(name) && !besides.MatchString(name), text: s.text, apart: s.apart, unit: cmp.Or(s.unit, s.v.unit)}
	if c.mayBeNumbered() && t.writesOnlyFloats() {
		c.v.whole = true
	}
	if s.owner != nil {
		c.lacks = s.owner.v.nulls
	}
	if s.owner != nil && s.owner.lacksZeros() && c.Type != "STRING" {
		c.Else, c.key = "0", false
	}
	if t.form.packed == nmea && c.Type != "BOOLEAN" { // also in a garage, where all are null
		if c.Type = "DOUBLE"; c.v.n == c.v.nulls {
			c.v.lo, c.v.hi = math.Inf(1), math.Inf(-1)
		}
	}
	if s.codes != nil {
		c.Type, c.Names = "STRING", s.codes
	}
	if c.Type == "DOUBLE" && !s.text {
		c.Unit, c.Units, c.Decimal = s.v.unit, s.v.multiples, s.v.decimal
		if s.v.hasDecimals() {
			c.Decimal = decode.LastMark
		}
		if s.divide == 0 {
			c.findSign()
		}
		c.divide(s.divide)
		c.add(s.plus)
	}
	if c.Type == "STRING" || s.v.units+s.v.unknown+s.v.nulls < s.v.n { // class 3A is no current, and some values have no unit
		c.unit = s.unit
	}
	if s.text || strings.HasPrefix(s.from, "key(") {
		c.Type = "STRING"
	} else if strings.HasPrefix(s.from, "index(") {
		c.Type = "BIGINT"
	}
	if keys := t.dialect.keys(); t.rows == "" && slices.ContainsFunc(keys, func(k string) bool { return k[0] == '$' }) {
		if c.key, c.fixed = slices.Contains(keys, s.from), true; c.key {
			c.Type = "STRING"
		}
	}
	c.Required, c.raw = t.shared && s.from == "$" || s.from == t.needs, t.form == rawForm && s.from == "$"
	if s.from == "$" && t.form.format == "text" && c.Type == "STRING" && (s.v.words > 0 || c.alarmsInWords()) && ofAlarm.MatchString(name) {
		c.Else = "none"
	}
	return c
}

// mayBeNumbered reports numbers such as 1.0 and 2.0 that come again, and are not called as a value is.
func (c *col) mayBeNumbered() bool {
	return c.v.pointed && c.v.again && len(c.v.distinct) > 1 && !saysWhat(c.Name) && !oneValue.MatchString(c.Name) && !chosenNumber.MatchString(c.Name)
}

// writesOnlyFloats reports a sender whose point says nothing: each number has one, but for its time.
func (t *table) writesOnlyFloats() bool {
	return !slices.ContainsFunc(t.sources, func(s source) bool {
		return s.v.whole && !s.v.pointed && s.v.numbers > 0 && !strings.HasPrefix(s.from, "index(")
	})
}

// sameElsewhere finds for each source of the tables of a stream the first one that is the same measurement of other devices, which
// write it to another topic; mostly it is the first itself.
func sameElsewhere(list []*table) (first []int) {
	type place struct {
		t *table
		s source
	}
	var all []place
	for _, t := range list {
		for _, s := range t.sources {
			at := slices.IndexFunc(all, func(p place) bool {
				return p.t != t && p.s.ownName() == s.ownName() && p.s.v.kind("") == s.v.kind("") && p.s.v.unit == s.v.unit && aspectOf(p.s.names) == aspectOf(s.names) && p.t.disjoint(t) || p.t != t && p.s.namesSame(&s)
			})
			if all = append(all, place{t, s}); at < 0 {
				at = len(all) - 1
			}
			first = append(first, at)
		}
	}
	return first
}

// namesSame reports one member on two topics that has the names of the same devices.
func (s *source) namesSame(o *source) bool {
	shared := slices.ContainsFunc(s.v.distinct, func(name string) bool { return slices.Contains(o.v.distinct, name) })
	return s.key && s.from == o.from && shared && max(len(s.v.distinct), len(o.v.distinct)) > 1 && s.v.again
}

// ownName is the last of its names, with the one before when that says nothing: unit.
func (s *source) ownName() string {
	last := len(s.names) - 1
	if name := snake(s.names[last]); last == 0 || !slices.Contains(generic, name) || oneValue.MatchString(name) {
		return name
	}
	return snake(s.names[last-1] + "_" + s.names[last])
}

// disjoint reports whether two tables are about different devices.
func (t *table) disjoint(o *table) bool {
	device := func(t *table, topic string) (out string) {
		out = t.name
		for i, part := range strings.Split(topic, "/") {
			if i < len(t.levels) && t.levels[i].variable {
				out += "/" + part
			}
		}
		return out
	}
	mine := map[string]bool{"": true} // without a name they are all the same
	for _, s := range t.samples {
		mine[device(t, s.Topic)] = true
	}
	return !slices.ContainsFunc(o.samples, func(s sample) bool { return mine[device(o, s.Topic)] })
}

// ofTopic makes columns of the variable levels of the topic.
func (a *drafter) ofTopic(t *table) {
	for i, l := range t.levels {
		if !l.variable || l.name == anyLevel || l.name == timeColumn {
			continue
		}
		name, key := strings.Replace(snake(l.name), "window", "window_name", 1), t.dialect.keys() == nil || slices.Contains(t.dialect.keys(), l.name)
		if l.rest {
			name, key = "rest", len(l.names) > 0
			if key { // of a device's many values
				name = "name"
			}
		}
		v := &values{}
		for _, n := range l.names {
			v.add(decode.Value{Kind: decode.Text, Text: n}, time.Time{})
		}
		if when := t.timesAt(i); when.beginsWithTime() { // each message has another one
			v, key = when, false
		}
		c := decode.Column{Name: name, From: "{" + l.name + "}", Type: "STRING"}
		if behind := pattern(t.levels[i+1:]); behind != "" && i == t.entity()-1 && t.areStates() {
			c.From += "/" + behind
		} else if !l.rest && len(a.described) > 0 {
			c.Names = a.deviceNames(t, i)
		}
		t.columns = append(t.columns, col{Column: c, v: v, key: key, topic: true, fixed: l.said || t.dialect.keys() != nil, said: l.said})
	}
	if t.name != "" {
		name := "device"
		if slices.ContainsFunc(t.columns, func(c col) bool { return c.Name == name }) {
			name = "part"
		}
		t.columns = append(t.columns, col{Column: decode.Column{Name: name, Value: t.name, Type: "STRING"}, v: t.names, key: true, topic: true, fixed: true})
	}
}

// timesAt are the names of a level with the times of their messages.
func (t *table) timesAt(level int) *values {
	v := &values{}
	for _, s := range t.samples[:min(len(t.samples), maxMoments)] {
		if parts := strings.Split(s.Topic, "/"); level < len(parts) {
			v.add(decode.Value{Kind: decode.Text, Text: parts[level]}, s.At)
		}
	}
	return v
}

// called is the last name on the way that says something: timestamp of timestamp.value.
func (s *source) called() string {
	last := len(s.names) - 1
	if last > 0 && (oneValue.MatchString(s.names[last]) || s.names[last] == "$date") {
		last--
	}
	return s.names[last]
}

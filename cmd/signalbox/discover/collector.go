package discover

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// source is a place that a column or the event time may come from.
type source struct {
	from  string
	names []string // keys on the way, the last one is its own
	v     *values
	owner *field // the object that it is a member of
	text  bool   // json(): whatever stands there
	apart bool   // a text whose pieces are sources, too
	outer bool   // it stands around the row
	key   bool   // a device: its name or its number
	unit  string // as the device describes it

	divide, plus float64           // the same
	codes        map[string]string // what its values are called
}

// collector turns a document into tables: one for what is there once, and one for each array or list of devices.
type collector struct {
	a      *drafter
	tables []*table
}

// object collects the members of an object as columns of a table.
func (c *collector) object(t *table, f *field, path string, names []string, around []*field) {
	around = append(slices.Clone(around), f)
	list, all := f.devices()
	if t.form.format != "json" || f.lacksZeros() || f.numbersMembers(t.form) || f.describesSibling(around) || path == "@" && t.rows == "$" && slices.ContainsFunc(t.samples, sample.isObject) { // no path names their rows
		list = nil
	}
	if list != nil {
		if rows := rowsOf(path, list, f, all); rows != "" {
			device := func(v decode.Value) bool {
				return slices.ContainsFunc(list, func(k *field) bool { return k.key == v.Key })
			}
			always := !slices.ContainsFunc(f.objects, func(o part) bool { return !slices.ContainsFunc(o.Members, device) })
			c.rows(t, of(f.key, f.objects, func(v *decode.Value) bool { return device(*v) }), rows, names, around, true).always(always)
		} else {
			list = nil
		}
	}
	list = slices.Concat(list, c.series(t, f, path, around), c.earlier(t, f, around))
	if list == nil {
		list = c.makes(t, f, path)
	}
	for _, k := range f.kids {
		if slices.Contains(list, k) {
			continue
		}
		at, names := path+step(k.key), append(slices.Clone(names), k.key)
		switch groups := len(k.objects) + len(k.arrays); {
		case k.oneOrSeveral() != nil:
			c.rows(t, k.oneOrSeveral(), at, names, around, false).always(k.n == len(f.objects))
		case t.form.packed == "xml" && f.mayList(k):
			c.rows(t, k, at, names, around, false).always(k.n == len(f.objects))
		case !k.some() && len(k.objects) > 0 && k.elementMark() != "": // a list in some messages, and an object in others
			c.object(t, k, at, names, around)
			c.rows(t, of(k.key, k.arrays, nil), at+"[?@."+k.elementMark()+"]", names, around, false)
		case groups > 0 && (k.some() || len(k.objects) > 0 && len(k.arrays) > 0): // now this, now that: its text, and what can be named
			t.add(source{from: "json(" + at + ")", names: names, v: &k.v, owner: f, text: true})
			if len(k.objects) > 0 {
				c.object(t, k, at, names, around)
			} else if item := of(k.key, k.arrays, nil); len(k.arrays) > k.v.n && len(item.objects) == item.n && item.n > 0 && k.elementMark() != "" { // an error instead of the list
				c.rows(t, item, at+"[?@."+k.elementMark()+"]", names, around, false)
			}
		case len(k.objects) > 0:
			c.object(t, k, at, names, around)
		case len(k.arrays) > 0:
			c.array(t, k, at, names, around)
		case f.spellings(k) != nil:
			list = append(list, c.spelled(t, f, k, path, names)...)
		default:
			t.add(source{from: at, names: names, v: &k.v, owner: f, key: keyName.MatchString(snake(k.key))})
		}
	}
}

// mayList reports an element of XML that has stood alone so far, and has a name of its own: <Sensors><Sensor id="7">. Nothing marks a list of one.
func (f *field) mayList(k *field) bool {
	many := snake(f.key) == snake(k.key)+"s" || lastPart(snake(f.key)) == "set" || lastPart(snake(f.key)) == "list" || !f.root && isKind(snake(k.key))
	return many && len(f.kids) == 1 && len(k.objects) == k.n && slices.ContainsFunc(k.kids, func(m *field) bool { return m.v.n == k.n && (snake(m.key) == "id" || snake(m.key) == "name") })
}

// numbersMembers reports a binary message whose values have small numbers for names, to save bytes.
func (f *field) numbersMembers(how form) bool {
	return f.root && (how.packed == "cbor" || how.packed == "msgpack") && !slices.ContainsFunc(f.kids, func(k *field) bool {
		return !digits.MatchString(k.key) || len(k.key) > 2 || len(k.objects)+len(k.arrays) > 0
	})
}

// describesSibling reports objects under the names that another object beside them has for its values.
func (f *field) describesSibling(around []*field) bool {
	return len(around) > 1 && slices.ContainsFunc(around[len(around)-2].kids, func(o *field) bool {
		return o != f && !slices.ContainsFunc(f.kids, func(k *field) bool {
			return k.v.n > 0 || o.index[k.key] == nil || !o.index[k.key].some() || slices.ContainsFunc(k.kids, func(m *field) bool { return m.v.words < m.n })
		})
	})
}

// series collects arrays that belong together, as {"t":[1,2,3],"temp":[5,6,7]}: one has times or names, and all are equally long. Each
// place is a row.
func (c *collector) series(t *table, f *field, path string, around []*field) (list []*field) {
	inRows := strings.HasPrefix(path, "@") && strings.HasPrefix(t.rows, "$.") && !strings.ContainsAny(t.rows, "*?")
	if !inRows && (path[0] != '$' || strings.Contains(path, "*") || t.rows != "") {
		return nil
	}
	var times, names *field
	having := len(f.objects)
	if !inRows && len(f.kids) > 0 { // a heartbeat on their topic has none of them
		having = len(slices.MaxFunc(f.kids, func(x, y *field) int { return len(x.arrays) - len(y.arrays) }).arrays)
	}
	for _, k := range f.kids {
		item := of(k.key, k.arrays, nil)
		if len(k.arrays) != having || k.n != having || item.n != item.v.n || item.n == 0 || len(list) > 0 && !list[0].asLong(k) {
			continue
		}
		if list = append(list, k); times == nil && (k.key == inMillis || timeNames.MatchString(snake(k.key)) && digitsOf(item.v.first()) != "" && !k.isHourAndMinute(item)) {
			times = k
		} else if names == nil && (item.v.words == item.v.n || idWord.MatchString(k.key)) && k.named() {
			names = k
		}
	}
	first := cmp.Or(times, names)
	if first == nil || len(list) < 2 || inRows && times == nil {
		return nil
	}
	rows := &table{group: t.group, rows: path + step(first.key), parent: t, around: around}
	if inRows {
		rows.rows, rows.everywhere, path = t.rows+rows.rows[1:], true, "@^"
	}
	for _, k := range list {
		s := source{from: path + step(k.key) + "[@]", names: []string{k.key}, v: &of(k.key, k.arrays, nil).v, key: k == names}
		if k == first {
			s.from = "@"
		}
		if k == names && idWord.MatchString(k.key) {
			s.names = []string{singular(k.key)}
		}
		if k.key == inMillis {
			s.names = []string{"offset_ms"}
		}
		rows.add(s)
	}
	c.tables = append(c.tables, rows)
	return list
}

// inMillis is how far the values of a series of PPMP are from its time.
const inMillis = "$_time"

// named reports arrays that name several things, each once.
func (f *field) named() bool {
	return !slices.ContainsFunc(f.arrays, func(a part) bool {
		seen := map[string]bool{}
		for _, m := range a.Members {
			seen[m.Text] = true
		}
		return len(seen) < len(a.Members) || len(seen) < 2 || slices.ContainsFunc(a.Members, func(v decode.Value) bool { return fullTime.MatchString(v.Text) && notNumber(v.Text) })
	})
}

// asLong reports whether two arrays have the same length in each message.
func (f *field) asLong(o *field) bool {
	for i := range f.arrays {
		if len(f.arrays[i].Members) != len(o.arrays[i].Members) {
			return false
		}
	}
	return true
}

// quantities are what a number without a name measures, as its unit says.
var quantities = map[string]string{"°C": "temperature", "℃": "temperature", "C": "temperature", "°F": "temperature", "F": "temperature", "%": "percent", "%RH": "humidity", "V": "voltage", "mV": "voltage", "A": "current", "mA": "current", "W": "power", "kW": "power",
	"Wh": "energy", "kWh": "energy", "Hz": "frequency", "hPa": "pressure", "mbar": "pressure", "bar": "pressure", "kPa": "pressure", "psi": "pressure", "kg": "weight", "g": "weight", "t": "weight", "lbs": "weight", "lx": "brightness", "rpm": "speed", "km/h": "speed", "m/s": "speed"}

// keyName are names of members that say which device it is.
var keyName = lazy(`^(id|idx|device(_?(id|name|eui))?|var(iable)?|dev(_?(id|eui))?|mac(_?addr(ess)?)?|serial(_?(no|number))?|sn|imei|sensor(_?(id|name))?|node(_?id)?|tag(_?id)?|unit_?id|name|vehicle(_?id)?|` +
	`veh|host(name)?|meter(_?(id|no))?|mmsi|asset(_?id)?|thing|probe|addr(ess)?|uid|eui|station(_?id)?|machine(_?id)?|channel|port|line|phase|zone|room|location|slot|socket|(gateway|gw)(_?(id|eui|mac))?|param(eter)?|metric|quantity|measurand|key|label|path|friendly_?name)$`)

// filtered are paths that end with a choice among members or elements.
var filtered = lazy(`\[(\*|\?[^\[]*)\]$`)

// rows makes a table of the elements of an array or of devices.
func (c *collector) rows(parent *table, item *field, path string, names []string, around []*field, named bool) *table {
	if parent.rows != "" && path[0] == '@' {
		elements := ""
		if members := strings.HasSuffix(parent.rows, ".*") || filtered.MatchString(parent.rows); !members && (path[1:] == ".*" || strings.HasPrefix(path[1:], "[?")) {
			elements = "[*]" // before a key it may be left out
		}
		path = parent.rows + elements + path[1:]
	}
	t := &table{group: parent.group, rows: path, suffix: names, parent: parent, around: around}
	if named {
		device := &values{}
		for _, p := range around[len(around)-1].objects {
			for i := range p.Members {
				device.add(decode.Value{Kind: decode.Text, Text: p.Members[i].Key}, p.near)
			}
		}
		name := "device"
		if slices.ContainsFunc(t.levels, func(l level) bool { return l.variable }) {
			name = "part" // of the device that the topic names
		}
		if last := len(names) - 1; last >= 0 && plural.MatchString(names[last]) && !vague.MatchString(names[last]) {
			name = singular(names[last]) // zones hold a zone each
		}
		t.add(source{from: "key(@)", names: []string{name}, v: device, owner: item, key: true})
	}
	c.tables = append(c.tables, t)
	if len(item.objects) > 0 {
		c.object(t, item, "@", nil, around)
	} else if len(item.arrays) > 0 {
		c.array(t, item, "@", []string{"value"}, around)
	} else {
		t.add(source{from: "@", names: []string{"value"}, v: &item.v})
		lists := 1
		if len(around) > 0 {
			lists = max(1, len(around[len(around)-1].objects))
		}
		if from, names := heading(around, item.n/lists, item.n); from != "" {
			t.add(source{from: from, names: []string{"name"}, v: names, key: true})
		}
	}
	several := func(o part) bool { // lists under the names
		return slices.ContainsFunc(o.Members, func(v decode.Value) bool { return v.Kind == decode.Array && len(v.Members) > 1 })
	}
	if !named || slices.ContainsFunc(around[len(around)-1].objects, several) { // for lists whose elements have no name
		t.add(source{from: "index(@)", names: []string{"place"}, v: &values{n: 1, numbers: 1, whole: true}, key: true})
	}
	return t
}

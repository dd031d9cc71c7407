package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Lists in a message are rows of their own, columns, or values measured one after the other.

// rowsOf is the path of members that are devices. Beside others they are recognised by a member that only they have.
func rowsOf(path string, list []*field, f *field, all bool) string {
	if all {
		return path + ".*"
	}
	for _, k := range list[0].kids {
		has := func(x *field) bool {
			y := x.index[k.key]
			return y != nil && y.n == x.n && y.v.nulls == 0
		}
		mine := !slices.ContainsFunc(list, func(x *field) bool { return !has(x) })
		others := slices.ContainsFunc(f.kids, func(x *field) bool { return !slices.Contains(list, x) && x.index[k.key] != nil })
		if mine && !others && plainKey.MatchString(k.key) {
			return path + "[?@." + k.key + "]"
		}
	}
	return ""
}

// elementMark is a member that each element of some lists has, "" = there is none.
func (f *field) elementMark() string {
	item := of(f.key, f.arrays, nil)
	for _, k := range item.kids {
		if k.n == item.n && k.v.nulls == 0 && plainKey.MatchString(k.key) {
			return k.key
		}
	}
	return ""
}

// pace are names of the time between the numbers of a list.
var pace = lazy(`^(sample_?|sampling_?|log_?|measurement_?)?(interval|period|step|dt)(_?(s|sec|ms|seconds))?$`)

// ofParts are names of lists whose numbers are all of one moment.
var ofParts = lazy(`(^|_)(cells?|phases?|channels|inputs|outputs|zones|probes|sensors|fft|spectrum|bins|bands)(_|$)`)

const maxPlaces = 32 // elements of an array that get columns of their own

// array collects an array: a few numbers as columns, anything else as rows.
func (c *collector) array(t *table, f *field, path string, names []string, around []*field) {
	item := of(f.key, f.arrays, nil)
	least, most := f.lengths()
	always := least > 0 && f.n == len(f.arrays) && (len(around) == 0 || f.n == len(around[len(around)-1].objects))
	switch inner := of(f.key, item.arrays, nil); {
	case len(item.arrays) == item.n && inner.n > 0 && len(inner.objects) == inner.n && path[0] == '$' && len(path) > 1: // the inner lists are only batches
		c.rows(t, inner, path+".*", names, around, false)
	case ofFaults.MatchString(f.key) && item.v.words == item.n && len(around) > 0 && !slices.ContainsFunc(item.v.distinct, calm.MatchString), most == 0, least < most && (item.v.words == item.n || least == 0 && item.v.n == item.n && item.v.whole && most <= maxPlaces) && len(around) > 0 && len(around[len(around)-1].kids) > 1, len(item.objects) > 0 && len(item.objects) < item.n, path == "@" && (item.n != len(item.v.distinct) && len(item.objects)+len(item.arrays) > 0 || most > maxPlaces):
		t.add(source{from: "json(" + path + ")", names: names, v: &f.v, text: true})
	case most > 1 && len(item.objects) == item.n && path != "@" && f.isOneObject():
		c.object(t, item, path, names, around)
	case len(item.arrays) == item.n && (t.rows != "" && !item.beginsWithTime() && !item.beginsWithName() || f.arrays[0].Quoted && len(path) > 1): // points of a line; and no path names the lists of a list within a text
		t.add(source{from: "json(" + path + ")", names: names, v: &f.v, text: true})
	case len(item.objects)+len(item.arrays) == 0 && (least == most && most <= maxPlaces || t.form.format == "csv" || path == "@"):
		if len(around) > 0 && item.v.kind("") == "DOUBLE" && most > 1 && path[0] == '$' && !ofParts.MatchString(snake(f.key)) {
			for _, k := range around[len(around)-1].kids {
				if pace.MatchString(snake(k.key)) && k.v.kind("") == "DOUBLE" && k.v.hi < 1e8 && !saysWhat(around[len(around)-1].key) { // the period of an energy is energy
					rows := c.rows(t, item, path, names, around, false)
					rows.every = strings.TrimSuffix(path, step(f.key)) + step(k.key)
					rows.always(always)
					if at := slices.IndexFunc(rows.sources, func(s source) bool { return s.from == "@" }); !vague.MatchString(f.key) {
						rows.sources[at].names = []string{f.key}
					}
					return
				}
			}
		}
		if from, _ := heading(around, most, item.n); from != "" && most > 1 && item.v.words == 0 && path != "@" && !f.isPoint(around) {
			c.rows(t, item, path, names, around, false).always(always)
			return
		}
		c.places(t, f, path, names, most)
		if second := f.pairName(); second != "" && len(path) > 1 {
			last := len(t.sources) - 1
			t.sources[last-1].names, t.sources[last].names = names, append(slices.Clone(names), second)
		}
		if last := len(t.sources) - 1; most == 2 && path != "$" && f.beginsWithTime() && t.sources[last-1].v.areTimes() && !t.sources[last].v.areTimes() && !t.sources[last].v.names {
			t.sources[last-1].names, t.sources[last].names = append(slices.Clone(names), "timestamp"), names
		}
		if f.isPoint(around) {
			axes := []string{"longitude", "latitude", "altitude"}
			if slices.ContainsFunc(around, (*field).hasOwnAxes) {
				axes = []string{"x", "y", "z"}
			}
			for i := range most {
				t.sources[len(t.sources)-most+i].names = append(slices.Clone(names[:len(names)-1]), axes[i])
			}
		}
		if heads := tableHead(around, most); path == "@" && heads != nil {
			for i, name := range heads.distinct {
				t.sources[len(t.sources)-most+i].names = []string{name}
			}
		}
	default:
		if c.worded(t, f, item, path, names) {
			return
		}
		if f.arrays[0].Quoted && len(item.arrays) == 0 && len(path) > 1 { // else the text would be the one row
			path += ".*"
		}
		rows := c.rows(t, item, path, names, around, false)
		rows.always(always)
		rows.several = most > 1
		if last := len(rows.sources) - 2; item.v.n == item.n && most > maxPlaces && last == 0 && len(names) > 0 && !isWrapper(f.key) { // pixels
			rows.sources[last].names = []string{f.key}
		}
		rows.empties = least == 0 || ofFaults.MatchString(f.key)
		rows.passes = rows.empties || least < most || item.v.n == item.n || slices.ContainsFunc(item.kids, func(k *field) bool { return keyName.MatchString(snake(k.key)) && len(k.v.distinct) > most })
	}
}

// beginsWithTime reports lists that have a time before their values.
func (f *field) beginsWithTime() bool {
	return !slices.ContainsFunc(f.arrays, func(a part) bool { return len(a.Members) < 2 || !fullTime.MatchString(a.Members[0].Text) })
}

// beginsWithName reports lists that have a word before their number: ["Humidity","43","%"].
func (f *field) beginsWithName() bool {
	return !slices.ContainsFunc(f.arrays, func(a part) bool {
		return len(a.Members) < 2 || !beginsWithWord.MatchString(a.Members[0].Text) || notNumber(a.Members[1].Text)
	})
}

// isOneObject reports lists of objects of which no two have a member in common: [{"temperature":20.8},{"humidity":41.5}].
func (f *field) isOneObject() bool {
	return !slices.ContainsFunc(f.arrays, func(a part) bool {
		return slices.ContainsFunc(of("", []part{a}, nil).kids, func(k *field) bool { return k.n > 1 || k.v.n < k.n })
	})
}

// hasOwnAxes reports an object that says that its points are no degrees, but those of a hall or a country.
func (f *field) hasOwnAxes() bool {
	crs := f.index["crs"]
	return crs != nil && crs.v.words > 0 && !inDegrees.MatchString(crs.v.first())
}

var inDegrees = lazy(`(?i)4326|84`)

// isPoint reports the coordinates of a point of GeoJSON (RFC 7946): the longitude comes first.
func (f *field) isPoint(around []*field) bool {
	if _, most := f.lengths(); f.key != "coordinates" || most > 3 || len(around) == 0 {
		return false
	}
	kind := around[len(around)-1].index["type"]
	return kind != nil && slices.Equal(kind.v.distinct, []string{"Point"})
}

// Names of lists that say what the values of another one are. The others do so only if they hold nothing but names.
var (
	strictHeadings = lazy(`(^|_)(names|fields|columns|cols|headers?|labels)$`)
	otherHeadings  = lazy(`(^|_)(sensors|measurements|metrics|keys|variables)$`)
)

// heading finds such a list anywhere in a message, with n names in each or so many in all. It returns the path of the name that a row has by
// its place; "" = there is none.
func heading(around []*field, n, all int) (from string, names *values) {
	var find func(f *field, path string)
	find = func(f *field, path string) {
		for _, k := range f.kids {
			find(k, path+step(k.key))
		}
		if len(f.arrays) == 0 || !strictHeadings.MatchString(snake(f.key)) && !otherHeadings.MatchString(snake(f.key)) {
			return
		}
		item, at := of(f.key, f.arrays, nil), path+"[@]"
		if name := item.index["name"]; name != nil && strictHeadings.MatchString(snake(f.key)) {
			item, at = name, at+".name"
		}
		if least, most := f.lengths(); least == n && most == n && item.v.words == n*len(f.arrays) || least < most && item.v.words == all {
			from, names = at, &item.v
		}
	}
	if len(around) > 0 && around[0].root {
		find(around[0], "$")
	}
	return from, names
}

// tableHead finds the names of the n columns of a table: a list that is called so, or else one of words that stands beside the rows and
// is the same in each message. nil = there is none.
func tableHead(around []*field, n int) *values {
	if _, names := heading(around, n, 0); names != nil && len(names.distinct) == n {
		return names
	}
	if len(around) == 0 || n < 3 {
		return nil
	}
	for _, k := range around[len(around)-1].kids {
		if names := &of(k.key, k.arrays, nil).v; len(names.distinct) == n && names.words == n*len(k.arrays) && !slices.ContainsFunc(names.distinct, isHardID) && !names.areUnits() {
			return names
		}
	}
	return nil
}

// worded makes columns of a list that names what one device measures: [{"name":"oil_temp","value":61.5},{"name":"pressure","value":162}].
func (c *collector) worded(t *table, f, item *field, path string, names []string) bool {
	what, value, common := f.says(item)
	if what == nil || t.inRows || len(what.v.distinct)*(len(item.kids)-1) > 2*maxPlaces {
		return false
	}
	if device, _ := cutNames(what.v.distinct); device != "" {
		return false
	}
	if _, most := f.lengths(); most == 1 && item.index[value].v.words*2 > item.n { // a state beside its bytes
		return false
	}
	for _, name := range what.v.distinct {
		mine := &field{}
		for _, o := range item.objects {
			if strings.TrimSpace(o.member(what.key)) == name {
				mine.add(o.Value, o.near)
			}
		}
		for _, k := range mine.kids {
			own := append(slices.Clone(names), name)
			if k.key != value {
				own = append(own, k.key)
			}
			if k.key != what.key && !slices.Contains(common, k.key) {
				t.add(source{from: fmt.Sprintf("%s[?@%s=='%s']%s", path, step(what.key), name, step(k.key)), names: own, v: &k.v})
			}
		}
	}
	for _, key := range common {
		t.add(source{from: "first(" + path + "[*]" + step(key) + ")", names: []string{key}, v: &item.index[key].v})
	}
	return true
}

// says finds the member of the elements of a list that names a measurement, the one with its value, and what all elements have in common, such
// as their time. what is nil when the names may be those of devices, come twice in a list, or have times of their own.
func (f *field) says(item *field) (what *field, value string, common []string) {
	for _, k := range item.kids {
		name := snake(k.key)
		switch measured := k.n == item.n && k.v.words == k.n && !unitName.MatchString(name) && !ofOneValue.MatchString(name) && areMeasured(k.v.distinct); {
		case len(k.objects)+len(k.arrays) > 0:
			return nil, "", nil
		case measured && what == nil:
			what = k
		case value == "" && oneValue.MatchString(k.key) && !slices.ContainsFunc(item.kids, func(o *field) bool { return k.key == "state" && oneValue.MatchString(lastPart(snake(o.key))) && o != k }):
			value = k.key
		case f.together(k.key) && !ofOneValue.MatchString(name):
			common = append(common, k.key)
		case placeWord.MatchString(name), keyName.MatchString(name), timeNames.MatchString(name):
			return nil, "", nil
		}
	}
	if what == nil || value == "" || len(item.objects) < item.n || slices.ContainsFunc(f.arrays, func(a part) bool {
		seen := map[string]bool{}
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
			name := part{Value: &v}.member(what.key)
			defer func() { seen[name] = true }()
			return seen[name]
		})
	}) {
		return nil, "", nil
	}
	return what, value, common
}

// ofOneValue are members that are the same in all elements only while all is well.
var ofOneValue = lazy(`^(err|error|fault|q|quality|status|valid)(_?code)?$`)

// together reports a member that all elements of a list have, and with the same value.
func (f *field) together(key string) bool {
	return !slices.ContainsFunc(f.arrays, func(a part) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
			text := part{Value: &v}.member(key)
			return text == "" || text != part{Value: &a.Members[0]}.member(key)
		})
	})
}

// member is the text of a member.
func (p part) member(key string) string {
	for _, m := range p.Members {
		if m.Key == key {
			return m.Text
		}
	}
	return ""
}

// areMeasured reports names of measurements, not of devices: half of them or more are known words, and none is a path.
func areMeasured(names []string) bool {
	words := 0
	for _, name := range names {
		if strings.ContainsAny(name, "./:'") {
			return false
		}
		if isWord(name) || hasMeasurement(name) {
			words++
		}
	}
	return len(names) > 1 && words*2 >= len(names)
}

// places makes a column of each element.
func (c *collector) places(t *table, f *field, path string, names []string, n int) {
	for i := range min(n, maxColumns) {
		v, called := &values{}, ""
		for _, a := range f.arrays {
			if i < len(a.Members) {
				v.add(a.Members[i], a.near)
				called = a.Members[i].Key
			}
		}
		own := slices.Clone(names)
		if called != "" {
			own = append(own, called)
		} else if what := quantities[v.unit]; what != "" && t.form.format == "csv" && v.units+v.unknown == v.n {
			own = []string{what}
		} else if n > 1 {
			own = append(own, fmt.Sprint(i+1))
		}
		t.add(source{from: fmt.Sprintf("%s[%d]", path, i), names: own, v: v})
	}
}

// always notes whether each row of the parent has such rows, given that each object that holds them has.
func (t *table) always(holders bool) {
	t.everywhere = holders
	for i := len(t.parent.around) + 1; i < len(t.around); i++ {
		t.everywhere = t.everywhere && t.around[i].n == len(t.around[i-1].objects) && t.around[i].n == len(t.around[i].objects)
	}
}

// oneOrSeveral are the elements of a list that is written without brackets while it has only one, as XML does. nil = it is another field.
func (f *field) oneOrSeveral() *field {
	if f.some() || len(f.objects) == 0 || len(f.arrays) == 0 {
		return nil
	}
	item := of(f.key, f.arrays, nil)
	if share, _ := likeness(f.members(), item.members()); len(item.objects) < item.n || item.n == 0 || share < 0.5 {
		return nil
	}
	for _, one := range f.objects {
		item.add(one.Value, one.near)
	}
	return item
}

// isHourAndMinute reports one time in two numbers, and no times of two readings: "remainingTime":[2,23].
func (f *field) isHourAndMinute(item *field) bool {
	least, most := f.lengths()
	return least == 2 && most == 2 && item.v.whole && item.v.lo >= 0 && item.v.hi < 60 && strings.HasSuffix(snake(f.key), "_time")
}

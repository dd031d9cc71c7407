package flatten

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// collector turns a document into tables: one for what is there once, and one for each array or list of devices.
type collector struct {
	*model.Report
	tables []*model.Draft
}

// object collects the fields of an object as columns of a table.
func (c *collector) object(t *model.Draft, f *payload.Field, path string, names []string, around []*payload.Field) {
	around = append(slices.Clone(around), f)
	list, all := model.FieldDevices(f)
	if t.Format.Name != "json" || f.LacksZeros() || numbersFields(f, t.Format) || describesSibling(f, around) ||
		path == "@" && t.Rows == "$" && slices.ContainsFunc(t.Samples, IsObject) { // no path names their rows
		list = nil
	}
	if list != nil {
		if rows := rowsOf(path, list, f, all); rows != "" {
			device := func(v decode.Value) bool {
				return slices.ContainsFunc(list, func(k *payload.Field) bool { return k.Key == v.Key })
			}
			ownAlways := !slices.ContainsFunc(f.Objects, func(o payload.Container) bool {
				return !slices.ContainsFunc(o.Members, device)
			})
			always(c.rows(t, payload.MergeFields(f.Key, f.Objects, func(v *decode.Value) bool { return device(*v) }), rows,
				names, around, true), ownAlways)
		} else {
			list = nil
		}
	}
	list = slices.Concat(list, c.series(t, f, path, around), c.earlier(t, f, around))
	if list == nil {
		list = c.makes(t, f, path)
	}
	for _, k := range f.Children {
		if slices.Contains(list, k) {
			continue
		}
		at, names := path+payload.PathStep(k.Key), append(slices.Clone(names), k.Key)
		switch groups := len(k.Objects) + len(k.Arrays); {
		case oneOrSeveral(k) != nil:
			always(c.rows(t, oneOrSeveral(k), at, names, around, false), k.Count == len(f.Objects))
		case t.Format.Packed == "xml" && mayList(f, k):
			always(c.rows(t, k, at, names, around, false), k.Count == len(f.Objects))
		case !k.HasValues() && len(k.Objects) > 0 && elementMark(k) != "": // a list in some messages, and an object in others
			c.object(t, k, at, names, around)
			c.rows(t, payload.MergeFields(k.Key, k.Arrays, nil), at+"[?@."+elementMark(k)+"]", names, around, false)
		// now this, now that: its text, and what can be named
		case groups > 0 && (k.HasValues() || len(k.Objects) > 0 && len(k.Arrays) > 0):
			Add(t, model.Candidate{From: "json(" + at + ")", Names: names, Stats: &k.Stats, Owner: f, Text: true})
			if len(k.Objects) > 0 {
				c.object(t, k, at, names, around)
			} else if item := payload.MergeFields(k.Key, k.Arrays, nil); len(k.Arrays) > k.Stats.Count &&
				len(item.Objects) == item.Count && item.Count > 0 && elementMark(k) != "" { // an error instead of the list
				c.rows(t, item, at+"[?@."+elementMark(k)+"]", names, around, false)
			}
		case len(k.Objects) > 0:
			c.object(t, k, at, names, around)
		case len(k.Arrays) > 0:
			c.array(t, k, at, names, around)
		case spellings(f, k) != nil:
			list = append(list, c.spelled(t, f, k, path, names)...)
		default:
			Add(t, model.Candidate{From: at, Names: names, Stats: &k.Stats, Owner: f,
				Key: vocab.KeyName.MatchString(vocab.Snake(k.Key))})
		}
	}
}

// mayList reports an element of XML that has stood alone so far, and has a name of its own: <Sensors><Sensor id="7">.
// Nothing marks a list of one.
func mayList(f *payload.Field, k *payload.Field) bool {
	many := vocab.Snake(f.Key) == vocab.Snake(k.Key)+"s" || vocab.LastPart(vocab.Snake(f.Key)) == "set" ||
		vocab.LastPart(vocab.Snake(f.Key)) == "list" || !f.Root && vocab.IsKind(vocab.Snake(k.Key))
	return many && len(f.Children) == 1 && len(k.Objects) == k.Count &&
		slices.ContainsFunc(k.Children, func(m *payload.Field) bool {
			return m.Stats.Count == k.Count && (vocab.Snake(m.Key) == "id" || vocab.Snake(m.Key) == "name")
		})
}

// numbersFields reports a binary message whose values have small numbers for names, to save bytes.
func numbersFields(f *payload.Field, how payload.Format) bool {
	return f.Root && (how.Packed == "cbor" || how.Packed == "msgpack") &&
		!slices.ContainsFunc(f.Children, func(k *payload.Field) bool {
			return !vocab.Digits.MatchString(k.Key) || len(k.Key) > 2 || len(k.Objects)+len(k.Arrays) > 0
		})
}

// describesSibling reports objects under the names that another object beside them has for its values.
func describesSibling(f *payload.Field, around []*payload.Field) bool {
	return len(around) > 1 && slices.ContainsFunc(around[len(around)-2].Children, func(o *payload.Field) bool {
		return o != f && !slices.ContainsFunc(f.Children, func(k *payload.Field) bool {
			return k.Stats.Count > 0 || o.Index[k.Key] == nil || !o.Index[k.Key].HasValues() ||
				slices.ContainsFunc(k.Children, func(m *payload.Field) bool { return m.Stats.Words < m.Count })
		})
	})
}

// series collects arrays that belong together, as {"t":[1,2,3],"temp":[5,6,7]}: one has times or names, and all are
// equally long. Each place is a row.
func (c *collector) series(t *model.Draft, f *payload.Field, path string, around []*payload.Field) (list []*payload.Field) {
	inRows := strings.HasPrefix(path, "@") && strings.HasPrefix(t.Rows, "$.") && !strings.ContainsAny(t.Rows, "*?")
	if !inRows && (path[0] != '$' || strings.Contains(path, "*") || t.Rows != "") {
		return nil
	}
	var times, names *payload.Field
	having := len(f.Objects)
	if !inRows && len(f.Children) > 0 { // a heartbeat on their topic has none of them
		having = len(slices.MaxFunc(f.Children, func(x, y *payload.Field) int {
			return len(x.Arrays) - len(y.Arrays)
		}).Arrays)
	}
	for _, k := range f.Children {
		item := payload.MergeFields(k.Key, k.Arrays, nil)
		if len(k.Arrays) != having || k.Count != having || item.Count != item.Stats.Count || item.Count == 0 ||
			len(list) > 0 && !asLong(list[0], k) {
			continue
		}
		if list = append(list, k); times == nil &&
			(k.Key == inMillis ||
				vocab.TimeNames.MatchString(vocab.Snake(k.Key)) && vocab.DigitsOf(item.Stats.First()) != "" &&
					!isHourAndMinute(k, item)) {
			times = k
		} else if names == nil && (item.Stats.Words == item.Stats.Count || vocab.IDWord.MatchString(k.Key)) && named(k) {
			names = k
		}
	}
	first := cmp.Or(times, names)
	if first == nil || len(list) < 2 || inRows && times == nil {
		return nil
	}
	rows := &model.Draft{Group: t.Group, Rows: path + payload.PathStep(first.Key), Parent: t, Around: around}
	if inRows {
		rows.Rows, rows.Everywhere, path = t.Rows+rows.Rows[1:], true, "@^"
	}
	for _, k := range list {
		s := model.Candidate{From: path + payload.PathStep(k.Key) + "[@]", Names: []string{k.Key},
			Stats: &payload.MergeFields(k.Key, k.Arrays, nil).Stats, Key: k == names}
		if k == first {
			s.From = "@"
		}
		if k == names && vocab.IDWord.MatchString(k.Key) {
			s.Names = []string{vocab.Singular(k.Key)}
		}
		if k.Key == inMillis {
			s.Names = []string{"offset_ms"}
		}
		Add(rows, s)
	}
	c.tables = append(c.tables, rows)
	return list
}

// inMillis is how far the values of a series of PPMP are from its time.
const inMillis = "$_time"

// named reports arrays that name several things, each once.
func named(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		seen := map[string]bool{}
		for _, m := range a.Members {
			seen[m.Text] = true
		}
		return len(seen) < len(a.Members) || len(seen) < 2 ||
			slices.ContainsFunc(a.Members, func(v decode.Value) bool {
				return vocab.FullTime.MatchString(v.Text) && payload.NotNumber(v.Text)
			})
	})
}

// asLong reports whether two arrays have the same length in each message.
func asLong(f *payload.Field, o *payload.Field) bool {
	for i := range f.Arrays {
		if len(f.Arrays[i].Members) != len(o.Arrays[i].Members) {
			return false
		}
	}
	return true
}

// filtered are paths that end with a choice among fields or elements.
var filtered = vocab.Compile(`\[(\*|\?[^\[]*)\]$`)

// rows makes a table of the elements of an array or of devices.
func (c *collector) rows(parent *model.Draft, item *payload.Field, path string, names []string, around []*payload.Field,
	named bool) *model.Draft {
	if parent.Rows != "" && path[0] == '@' {
		elements := ""
		if members := strings.HasSuffix(parent.Rows, ".*") ||
			filtered.MatchString(parent.Rows); !members && (path[1:] == ".*" || strings.HasPrefix(path[1:], "[?")) {
			elements = "[*]" // before a key it may be left out
		}
		path = parent.Rows + elements + path[1:]
	}
	t := &model.Draft{Group: parent.Group, Rows: path, Suffix: names, Parent: parent, Around: around}
	if named {
		device := &payload.Stats{}
		for _, p := range around[len(around)-1].Objects {
			for i := range p.Members {
				device.Add(decode.Value{Kind: decode.Text, Text: p.Members[i].Key}, p.Received)
			}
		}
		name := "device"
		if slices.ContainsFunc(t.Levels, func(l model.Level) bool { return l.Variable }) {
			name = "part" // of the device that the topic names
		}
		if last := len(names) - 1; last >= 0 && vocab.Plural.MatchString(names[last]) &&
			!vocab.VagueLevel.MatchString(names[last]) {
			name = vocab.Singular(names[last]) // zones hold a zone each
		}
		Add(t, model.Candidate{From: "key(@)", Names: []string{name}, Stats: device, Owner: item, Key: true})
	}
	c.tables = append(c.tables, t)
	if len(item.Objects) > 0 {
		c.object(t, item, "@", nil, around)
	} else if len(item.Arrays) > 0 {
		c.array(t, item, "@", []string{"value"}, around)
	} else {
		Add(t, model.Candidate{From: "@", Names: []string{"value"}, Stats: &item.Stats})
		lists := 1
		if len(around) > 0 {
			lists = max(1, len(around[len(around)-1].Objects))
		}
		if from, names := heading(around, item.Count/lists, item.Count); from != "" {
			Add(t, model.Candidate{From: from, Names: []string{"name"}, Stats: names, Key: true})
		}
	}
	several := func(o payload.Container) bool { // lists under the names
		return slices.ContainsFunc(o.Members, func(v decode.Value) bool {
			return v.Kind == decode.Array && len(v.Members) > 1
		})
	}
	if !named || slices.ContainsFunc(around[len(around)-1].Objects, several) { // for lists whose elements have no name
		Add(t, model.Candidate{From: "index(@)", Names: []string{"place"},
			Stats: &payload.Stats{Count: 1, Numbers: 1, Integers: true}, Key: true})
	}
	return t
}

func IsObject(s payload.Sample) bool { return len(s.Docs) > 0 && s.Docs[0].Kind == decode.Object }

package flatten

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// Loggers that may miss a message send their last readings along: "1":[4.6,83.1,"2026/01/05 09:51:52"], "2":[…]. No
// path makes rows of these, so each field gets a mapping, and all fill one stream.

// Lists in a message are rows of their own, columns, or values measured one after the other.

// earlier collects such fields of a message.
func (c *collector) earlier(t *model.Draft, f *payload.Field, around []*payload.Field) (list []*payload.Field) {
	for _, k := range f.Children {
		if f.Root && vocab.Digits.MatchString(k.Key) && len(k.Arrays) == k.Count && endsWithTime(k) &&
			(list == nil || len(k.Arrays[0].Members) == len(list[0].Arrays[0].Members)) {
			list = append(list, k)
		}
	}
	if len(list) < 3 || len(list) > payload.MaxPositions {
		return nil
	}
	own, first := *t.Group, list[0]
	own.Where = "@" + payload.PathStep(first.Key)
	past := &model.Draft{Group: &own, Suffix: []string{"earlier"}, Parent: t, Around: around, Passes: true}
	AddPositions(past, first, "$"+payload.PathStep(first.Key), []string{"value"}, len(first.Arrays[0].Members))
	last := len(past.Sources) - 1
	past.Sources[last].Names = []string{"time"}
	nameByValues(f, past.Sources[:last])
	for _, k := range list[1:] {
		past.Others = append(past.Others, payload.PathStep(k.Key))
	}
	c.tables = append(c.tables, past)
	c.Note(model.UnnamedColumns, "", "%s: the lists %s to %s were taken for earlier readings. Their columns are "+
		"called as the members that have such values now: see that in edge.yaml",
		prose.Clean(model.TopicPattern(t.Levels), 50), first.Key, list[len(list)-1].Key)
	return list
}

func endsWithTime(f *payload.Field) bool {
	n, _ := f.Lengths()
	return n > 1 && !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return len(a.Members) != n || !vocab.FullTime.MatchString(a.Members[n-1].Text) ||
			slices.ContainsFunc(a.Members, func(v decode.Value) bool { return v.Kind >= decode.Array })
	})
}

// nameByValues calls the places of a list as the fields are whose numbers are nearest to theirs.
func nameByValues(f *payload.Field, places []model.Candidate) {
	free := slices.Clone(f.Children)
	for i := range places {
		v, best, least := places[i].Stats, -1, 0.3
		for j, k := range free {
			far := (math.Abs(k.Stats.Min-v.Min) + math.Abs(k.Stats.Max-v.Max)) / max(1, k.Stats.Magnitude()+v.Magnitude())
			if k.Stats.ColumnType("") == "DOUBLE" && v.ColumnType("") == "DOUBLE" &&
				k.Stats.Integers == v.Integers && far < least {
				best, least = j, far
			}
		}
		if best >= 0 {
			places[i].Names = []string{free[best].Key}
			free = slices.Delete(free, best, best+1)
		}
	}
}

// rowsOf is the path of fields that are devices. Beside others they are recognised by a field that only they have.
func rowsOf(path string, list []*payload.Field, f *payload.Field, all bool) string {
	if all {
		return path + ".*"
	}
	for _, k := range list[0].Children {
		has := func(x *payload.Field) bool {
			y := x.Index[k.Key]
			return y != nil && y.Count == x.Count && y.Stats.Nulls == 0
		}
		mine := !slices.ContainsFunc(list, func(x *payload.Field) bool { return !has(x) })
		others := slices.ContainsFunc(f.Children, func(x *payload.Field) bool {
			return !slices.Contains(list, x) && x.Index[k.Key] != nil
		})
		if mine && !others && vocab.PlainKey.MatchString(k.Key) {
			return path + "[?@." + k.Key + "]"
		}
	}
	return ""
}

// elementMark is a field that each element of some lists has, "" if there is none.
func elementMark(f *payload.Field) string {
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	for _, k := range item.Children {
		if k.Count == item.Count && k.Stats.Nulls == 0 && vocab.PlainKey.MatchString(k.Key) {
			return k.Key
		}
	}
	return ""
}

// array collects an array: a few numbers as columns, anything else as rows.
func (c *collector) array(t *model.Draft, f *payload.Field, path string, names []string, around []*payload.Field) {
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	least, most := f.Lengths()
	ownAlways := least > 0 && f.Count == len(f.Arrays) &&
		(len(around) == 0 || f.Count == len(around[len(around)-1].Objects))
	switch inner := payload.MergeFields(f.Key, item.Arrays, nil); {
	case len(item.Arrays) == item.Count && inner.Count > 0 && len(inner.Objects) == inner.Count && path[0] == '$' &&
		len(path) > 1: // the inner lists are only batches
		c.rows(t, inner, path+".*", names, around, false)
	case vocab.FaultsTerm.MatchString(f.Key) && item.Stats.Words == item.Count && len(around) > 0 &&
		!slices.ContainsFunc(item.Stats.Distinct, traits.NoAlarmWord.MatchString), most == 0,
		least < most &&
			(item.Stats.Words == item.Count ||
				least == 0 && item.Stats.Count == item.Count && item.Stats.Integers && most <= payload.MaxPositions) &&
			len(around) > 0 && len(around[len(around)-1].Children) > 1,
		len(item.Objects) > 0 && len(item.Objects) < item.Count,
		path == "@" && (item.Count != len(item.Stats.Distinct) && len(item.Objects)+len(item.Arrays) > 0 ||
			most > payload.MaxPositions):
		Add(t, model.Candidate{From: "json(" + path + ")", Names: names, Stats: &f.Stats, Text: true})
	case most > 1 && len(item.Objects) == item.Count && path != "@" && isOneObject(f):
		c.object(t, item, path, names, around)
	case len(item.Arrays) == item.Count &&
		(t.Rows != "" && !beginsWithTime(item) && !beginsWithName(item) || f.Arrays[0].Quoted && len(path) > 1): // points of a line; and no path names the lists of a list within a string
		Add(t, model.Candidate{From: "json(" + path + ")", Names: names, Stats: &f.Stats, Text: true})
	case len(item.Objects)+len(item.Arrays) == 0 &&
		(least == most && most <= payload.MaxPositions || t.Format.Name == "csv" || path == "@"):
		if len(around) > 0 && item.Stats.ColumnType("") == "DOUBLE" && most > 1 && path[0] == '$' &&
			!vocab.PartsTerm.MatchString(vocab.Snake(f.Key)) {
			for _, k := range around[len(around)-1].Children {
				if vocab.IntervalName.MatchString(vocab.Snake(k.Key)) && k.Stats.ColumnType("") == "DOUBLE" &&
					k.Stats.Max < 1e8 && !vocab.NamesQuantity(around[len(around)-1].Key) { // the period of an energy is energy
					rows := c.rows(t, item, path, names, around, false)
					rows.Every = strings.TrimSuffix(path, payload.PathStep(f.Key)) + payload.PathStep(k.Key)
					always(rows, ownAlways)
					if at := slices.IndexFunc(rows.Sources, func(s model.Candidate) bool {
						return s.From == "@"
					}); !vocab.VagueLevel.MatchString(f.Key) {
						rows.Sources[at].Names = []string{f.Key}
					}
					return
				}
			}
		}
		if from, _ := heading(around, most, item.Count); from != "" && most > 1 && item.Stats.Words == 0 && path != "@" &&
			!isPoint(f, around) {
			always(c.rows(t, item, path, names, around, false), ownAlways)
			return
		}
		AddPositions(t, f, path, names, most)
		if second := f.PairName(); second != "" && len(path) > 1 {
			last := len(t.Sources) - 1
			t.Sources[last-1].Names, t.Sources[last].Names = names, append(slices.Clone(names), second)
		}
		if last := len(t.Sources) - 1; most == 2 && path != "$" && beginsWithTime(f) &&
			t.Sources[last-1].Stats.AreTimes() && !t.Sources[last].Stats.AreTimes() && !t.Sources[last].Stats.LooksLikeID {
			t.Sources[last-1].Names, t.Sources[last].Names = append(slices.Clone(names), "timestamp"), names
		}
		if isPoint(f, around) {
			axes := []string{"longitude", "latitude", "altitude"}
			if slices.ContainsFunc(around, hasOwnAxes) {
				axes = []string{"x", "y", "z"}
			}
			for i := range most {
				t.Sources[len(t.Sources)-most+i].Names = append(slices.Clone(names[:len(names)-1]), axes[i])
			}
		}
		if heads := tableHead(around, most); path == "@" && heads != nil {
			for i, name := range heads.Distinct {
				t.Sources[len(t.Sources)-most+i].Names = []string{name}
			}
		}
	default:
		if c.worded(t, f, item, path, names) {
			return
		}
		if f.Arrays[0].Quoted && len(item.Arrays) == 0 && len(path) > 1 { // else the text would be the one row
			path += ".*"
		}
		rows := c.rows(t, item, path, names, around, false)
		always(rows, ownAlways)
		rows.Several = most > 1
		if last := len(rows.Sources) - 2; item.Stats.Count == item.Count && most > payload.MaxPositions && last == 0 &&
			len(names) > 0 && !vocab.IsWrapper(f.Key) { // pixels
			rows.Sources[last].Names = []string{f.Key}
		}
		rows.Empties = least == 0 || vocab.FaultsTerm.MatchString(f.Key)
		rows.Passes = rows.Empties || least < most || item.Stats.Count == item.Count ||
			slices.ContainsFunc(item.Children, func(k *payload.Field) bool {
				return vocab.KeyName.MatchString(vocab.Snake(k.Key)) && len(k.Stats.Distinct) > most
			})
	}
}

// BeginsWithTime reports lists that have a time before their values.
func beginsWithTime(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return len(a.Members) < 2 || !vocab.FullTime.MatchString(a.Members[0].Text)
	})
}

// beginsWithName reports lists that have a word before their number: ["Humidity","43","%"].
func beginsWithName(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return len(a.Members) < 2 || !vocab.BeginsWithWord.MatchString(a.Members[0].Text) ||
			payload.NotNumber(a.Members[1].Text)
	})
}

// isOneObject reports lists of objects of which no two have a field in common:
// [{"temperature":20.8},{"humidity":41.5}].
func isOneObject(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(payload.MergeFields("", []payload.Container{a}, nil).Children,
			func(k *payload.Field) bool { return k.Count > 1 || k.Stats.Count < k.Count })
	})
}

// hasOwnAxes reports an object that says that its points are no degrees, but those of a hall or a country.
func hasOwnAxes(f *payload.Field) bool {
	crs := f.Index["crs"]
	return crs != nil && crs.Stats.Words > 0 && !inDegrees.MatchString(crs.Stats.First())
}

var inDegrees = vocab.Compile(`(?i)4326|84`)

// isPoint reports the coordinates of a point of GeoJSON (RFC 7946): the longitude comes first.
func isPoint(f *payload.Field, around []*payload.Field) bool {
	if _, most := f.Lengths(); f.Key != "coordinates" || most > 3 || len(around) == 0 {
		return false
	}
	kind := around[len(around)-1].Index["type"]
	return kind != nil && slices.Equal(kind.Stats.Distinct, []string{"Point"})
}

// heading finds such a list anywhere in a message, with n names in each or so many in all. It returns the path of the
// name that a row has by its place; "" if there is none.
func heading(around []*payload.Field, n, all int) (from string, names *payload.Stats) {
	var find func(f *payload.Field, path string)
	find = func(f *payload.Field, path string) {
		for _, k := range f.Children {
			find(k, path+payload.PathStep(k.Key))
		}
		if len(f.Arrays) == 0 ||
			!vocab.StrictHeadings.MatchString(vocab.Snake(f.Key)) && !vocab.OtherHeadings.MatchString(vocab.Snake(f.Key)) {
			return
		}
		item, at := payload.MergeFields(f.Key, f.Arrays, nil), path+"[@]"
		if name := item.Index["name"]; name != nil && vocab.StrictHeadings.MatchString(vocab.Snake(f.Key)) {
			item, at = name, at+".name"
		}
		if least, most := f.Lengths(); least == n && most == n && item.Stats.Words == n*len(f.Arrays) ||
			least < most && item.Stats.Words == all {
			from, names = at, &item.Stats
		}
	}
	if len(around) > 0 && around[0].Root {
		find(around[0], "$")
	}
	return from, names
}

// tableHead finds the names of the n columns of a table: a list that is called so, or else one of words that stands
// beside the rows and is the same in each message. nil if there is none.
func tableHead(around []*payload.Field, n int) *payload.Stats {
	if _, names := heading(around, n, 0); names != nil && len(names.Distinct) == n {
		return names
	}
	if len(around) == 0 || n < 3 {
		return nil
	}
	for _, k := range around[len(around)-1].Children {
		if names := &payload.MergeFields(k.Key, k.Arrays, nil).Stats; len(names.Distinct) == n &&
			names.Words == n*len(k.Arrays) && !slices.ContainsFunc(names.Distinct, vocab.IsHardID) && !names.AreUnits() {
			return names
		}
	}
	return nil
}

// worded makes columns of a list that names what one device measures:
// [{"name":"oil_temp","value":61.5},{"name":"pressure","value":162}].
func (c *collector) worded(t *model.Draft, f, item *payload.Field, path string, names []string) bool {
	what, value, common := says(f, item)
	if what == nil || t.InRows || len(what.Stats.Distinct)*(len(item.Children)-1) > 2*payload.MaxPositions {
		return false
	}
	if device, _ := vocab.CutNames(what.Stats.Distinct); device != "" {
		return false
	}
	if _, most := f.Lengths(); most == 1 && item.Index[value].Stats.Words*2 > item.Count { // a state beside its bytes
		return false
	}
	for _, name := range what.Stats.Distinct {
		mine := &payload.Field{}
		for _, o := range item.Objects {
			if strings.TrimSpace(FieldText(o, what.Key)) == name {
				mine.Add(o.Value, o.Received)
			}
		}
		for _, k := range mine.Children {
			own := append(slices.Clone(names), name)
			if k.Key != value {
				own = append(own, k.Key)
			}
			if k.Key != what.Key && !slices.Contains(common, k.Key) {
				Add(t, model.Candidate{From: fmt.Sprintf("%s[?@%s=='%s']%s", path, payload.PathStep(what.Key), name,
					payload.PathStep(k.Key)), Names: own, Stats: &k.Stats})
			}
		}
	}
	for _, key := range common {
		Add(t, model.Candidate{From: "first(" + path + "[*]" + payload.PathStep(key) + ")", Names: []string{key},
			Stats: &item.Index[key].Stats})
	}
	return true
}

// says finds the field of the elements of a list that names a measurement, the one with its value, and what all
// elements have in common, such as their time. what is nil when the names may be those of devices, come twice in a
// list, or have times of their own.
func says(f *payload.Field, item *payload.Field) (what *payload.Field, value string, common []string) {
	for _, k := range item.Children {
		name := vocab.Snake(k.Key)
		switch measured := k.Count == item.Count && k.Stats.Words == k.Count && !vocab.UnitName.MatchString(name) &&
			!vocab.OneValueTerm.MatchString(name) && vocab.AreMeasured(k.Stats.Distinct); {
		case len(k.Objects)+len(k.Arrays) > 0:
			return nil, "", nil
		case measured && what == nil:
			what = k
		case value == "" && vocab.GenericValue.MatchString(k.Key) &&
			!slices.ContainsFunc(item.Children, func(o *payload.Field) bool {
				return k.Key == "state" && vocab.GenericValue.MatchString(vocab.LastPart(vocab.Snake(o.Key))) && o != k
			}):
			value = k.Key
		case together(f, k.Key) && !vocab.OneValueTerm.MatchString(name):
			common = append(common, k.Key)
		case vocab.PlaceWord.MatchString(name), vocab.KeyName.MatchString(name), vocab.TimeNames.MatchString(name):
			return nil, "", nil
		}
	}
	if what == nil || value == "" || len(item.Objects) < item.Count ||
		slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
			seen := map[string]bool{}
			return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
				name := FieldText(payload.Container{Value: &v}, what.Key)
				defer func() { seen[name] = true }()
				return seen[name]
			})
		}) {
		return nil, "", nil
	}
	return what, value, common
}

// together reports a field that all elements of a list have, and with the same value.
func together(f *payload.Field, key string) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
			text := FieldText(payload.Container{Value: &v}, key)
			return text == "" || text != FieldText(payload.Container{Value: &a.Members[0]}, key)
		})
	})
}

// FieldText is the text of a field.
func FieldText(p payload.Container, key string) string {
	for _, m := range p.Members {
		if m.Key == key {
			return m.Text
		}
	}
	return ""
}

// AddPositions makes a column of each element.
func AddPositions(t *model.Draft, f *payload.Field, path string, names []string, n int) {
	for i := range min(n, vocab.MaxColumns) {
		v, called := &payload.Stats{}, ""
		for _, a := range f.Arrays {
			if i < len(a.Members) {
				v.Add(a.Members[i], a.Received)
				called = a.Members[i].Key
			}
		}
		own := slices.Clone(names)
		if called != "" {
			own = append(own, called)
		} else if what := model.Quantities[v.Unit]; what != "" && t.Format.Name == "csv" && v.Units+v.Unknown == v.Count {
			own = []string{what}
		} else if n > 1 {
			own = append(own, fmt.Sprint(i+1))
		}
		Add(t, model.Candidate{From: fmt.Sprintf("%s[%d]", path, i), Names: own, Stats: v})
	}
}

// always notes whether each row of the parent has such rows, given that each object that holds them has.
func always(t *model.Draft, holders bool) {
	t.Everywhere = holders
	for i := len(t.Parent.Around) + 1; i < len(t.Around); i++ {
		t.Everywhere = t.Everywhere && t.Around[i].Count == len(t.Around[i-1].Objects) &&
			t.Around[i].Count == len(t.Around[i].Objects)
	}
}

// oneOrSeveral are the elements of a list that is written without brackets while it has only one, as XML does. nil if
// it is another field.
func oneOrSeveral(f *payload.Field) *payload.Field {
	if f.HasValues() || len(f.Objects) == 0 || len(f.Arrays) == 0 {
		return nil
	}
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	if share, _ := vocab.Similarity(f.Members(), item.Members()); len(item.Objects) < item.Count ||
		item.Count == 0 || share < 0.5 {
		return nil
	}
	for _, one := range f.Objects {
		item.Add(one.Value, one.Received)
	}
	return item
}

// isHourAndMinute reports one time in two numbers, and no times of two readings: "remainingTime":[2,23].
func isHourAndMinute(f *payload.Field, item *payload.Field) bool {
	least, most := f.Lengths()
	return least == 2 && most == 2 && item.Stats.Integers && item.Stats.Min >= 0 && item.Stats.Max < 60 &&
		strings.HasSuffix(vocab.Snake(f.Key), "_time")
}

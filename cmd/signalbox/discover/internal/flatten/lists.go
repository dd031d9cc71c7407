package flatten

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const (
	minEarlierReadings = 3
	maxRangeDistance   = 0.3 // relative distance between the value ranges of one measurement
	maxInterval        = 1e8 // larger values are timestamps
	minHeaderColumns   = 3   // for a header that is not named as one
	minSharedFields    = 0.5 // similarity of a single object to the elements of a list
)

// addEarlierReadings collects the past readings that a logger repeats in case a message is lost:
// "1":[4.6,83.1,"2026/01/05 09:51:52"], "2":[…]. No path selects them as rows, so each field gets a mapping, and all
// fill one stream.
func (c *collector) addEarlierReadings(t *model.Draft, f *payload.Field,
	around []*payload.Field) (list []*payload.Field) {
	for _, k := range f.Children {
		numberedArray := f.Root && vocab.Digits.MatchString(k.Key) && len(k.Arrays) == k.Count
		isReading := numberedArray && endsWithTime(k)
		if isReading && (list == nil || len(k.Arrays[0].Members) == len(list[0].Arrays[0].Members)) {
			list = append(list, k)
		}
	}
	if len(list) < minEarlierReadings || len(list) > payload.MaxPositions {
		return nil
	}

	own := *t.Group
	first := list[0]
	own.Where = "@" + payload.PathStep(first.Key)
	past := &model.Draft{Group: &own, Suffix: []string{"earlier"}, Parent: t, Around: around, Passes: true}
	AddPositions(past, first, "$"+payload.PathStep(first.Key), []string{"value"}, len(first.Arrays[0].Members))
	last := len(past.Sources) - 1
	past.Sources[last].Names = []string{"time"}
	nameByValues(f, past.Sources[:last])

	for _, k := range list[1:] {
		past.Others = append(past.Others, payload.PathStep(k.Key))
	}
	c.drafts = append(c.drafts, past)

	c.Note(model.UnnamedColumns, "", "topic `%s`: the fields `%s` to `%s` seem to hold earlier readings that the "+
		"device repeats. They go to a separate stream, ending in _earlier. The message does not label these values, "+
		"so the column names are guesses. Check that stream's rows, and correct wrong names in edge.yaml and "+
		"pipeline.sql",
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

// nameByValues names each list position after the field of f that has the closest range of values.
func nameByValues(f *payload.Field, places []model.Candidate) {
	free := slices.Clone(f.Children)
	for i := range places {
		v := places[i].Stats
		best := -1
		least := maxRangeDistance
		for j, k := range free {
			far := (math.Abs(k.Stats.Min-v.Min) + math.Abs(k.Stats.Max-v.Max)) / max(1, k.Stats.Magnitude()+v.Magnitude())
			bothNumeric := k.Stats.ColumnType("") == "DOUBLE" && v.ColumnType("") == "DOUBLE"
			if bothNumeric && k.Stats.Integers == v.Integers && far < least {
				best = j
				least = far
			}
		}

		if best >= 0 {
			places[i].Names = []string{free[best].Key}
			free = slices.Delete(free, best, best+1)
		}
	}
}

// deviceRowsPath returns the path that selects the device fields in list, or "". If f has other fields too, the path
// filters on a child that only the devices have.
func deviceRowsPath(path string, list []*payload.Field, f *payload.Field, all bool) string {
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

// commonField returns a field that every element of the arrays has, or "".
func commonField(f *payload.Field) string {
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	for _, k := range item.Children {
		if k.Count == item.Count && k.Stats.Nulls == 0 && vocab.PlainKey.MatchString(k.Key) {
			return k.Key
		}
	}
	return ""
}

// addArray collects an array. A few scalars become columns, and most other arrays become rows or stay JSON text.
func (c *collector) addArray(t *model.Draft, f *payload.Field, path string, names []string, around []*payload.Field) {
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	least, most := f.Lengths()
	inEveryParent := len(around) == 0 || f.Count == len(around[len(around)-1].Objects)
	inEveryHolder := least > 0 && f.Count == len(f.Arrays) && inEveryParent
	nested := len(item.Arrays) == item.Count
	scalars := len(item.Objects)+len(item.Arrays) == 0
	inner := payload.MergeFields(f.Key, item.Arrays, nil)
	batches := nested && allObjects(inner)
	severalObjects := most > 1 && len(item.Objects) == item.Count
	quoted := f.Arrays[0].Quoted && len(path) > 1
	shortFixed := least == most && most <= payload.MaxPositions
	positional := shortFixed || t.Format.Name == "csv" || path == "@"

	switch {
	case batches && path[0] == '$' && len(path) > 1:
		c.addRows(t, inner, path+".*", names, around, false)
	case staysJSON(f, item, path, around):
		Add(t, model.Candidate{From: "json(" + path + ")", Names: names, Stats: &f.Stats, Text: true})
	case severalObjects && path != "@" && isSplitObject(f):
		c.addObject(t, item, path, names, around)
	case nested && (isPolyline(t, item) || quoted):
		// No path reaches nested lists inside a string.
		Add(t, model.Candidate{From: "json(" + path + ")", Names: names, Stats: &f.Stats, Text: true})
	case scalars && positional:
		if interval := intervalField(f, item, path, around); interval != nil {
			rows := c.addRows(t, item, path, names, around, false)
			rows.Every = strings.TrimSuffix(path, payload.PathStep(f.Key)) + payload.PathStep(interval.Key)
			setEverywhere(rows, inEveryHolder)
			if !vocab.VagueLevel.MatchString(f.Key) {
				at := slices.IndexFunc(rows.Sources, func(s model.Candidate) bool { return s.From == "@" })
				rows.Sources[at].Names = []string{f.Key}
			}
			return
		}

		numberList := most > 1 && item.Stats.Words == 0 && path != "@"
		if from, _ := findHeadings(around, most, item.Count); from != "" && numberList && !isPoint(f, around) {
			setEverywhere(c.addRows(t, item, path, names, around, false), inEveryHolder)
			return
		}

		AddPositions(t, f, path, names, most)
		namePositions(t, f, path, names, around)
	default:
		if c.nameValueColumns(t, f, item, path, names) {
			return
		}

		// Without the wildcard, the string that holds the list would be the only row.
		if quoted && len(item.Arrays) == 0 {
			path += ".*"
		}
		rows := c.addRows(t, item, path, names, around, false)
		setEverywhere(rows, inEveryHolder)
		rows.Several = most > 1

		pixels := item.Stats.Count == item.Count && most > payload.MaxPositions
		hasName := len(names) > 0 && !vocab.IsWrapper(f.Key)
		if last := len(rows.Sources) - 2; pixels && last == 0 && hasName {
			rows.Sources[last].Names = []string{f.Key}
		}

		rows.Empties = least == 0 || vocab.FaultsTerm.MatchString(f.Key)
		lengthVaries := rows.Empties || least < most
		rows.Passes = lengthVaries || item.Stats.Count == item.Count ||
			slices.ContainsFunc(item.Children, func(k *payload.Field) bool {
				return vocab.KeyName.MatchString(vocab.Snake(k.Key)) && len(k.Stats.Distinct) > most
			})
	}
}

// staysJSON reports an array that suits neither rows nor columns. item holds its merged elements.
func staysJSON(f, item *payload.Field, path string, around []*payload.Field) bool {
	least, most := f.Lengths()
	words := item.Stats.Words == item.Count
	faults := vocab.FaultsTerm.MatchString(f.Key) && words && len(around) > 0
	if faults && !slices.ContainsFunc(item.Stats.Distinct, traits.NoAlarmWord.MatchString) {
		return true
	}

	integers := item.Stats.Count == item.Count && item.Stats.Integers
	codes := integers && least == 0 && most <= payload.MaxPositions
	tags := least < most && (words || codes)
	if tags && len(around) > 0 && len(around[len(around)-1].Children) > 1 {
		return true
	}

	mixedTypes := len(item.Objects) > 0 && len(item.Objects) < item.Count
	nested := item.Count != len(item.Stats.Distinct) && len(item.Objects)+len(item.Arrays) > 0
	complexRow := path == "@" && (nested || most > payload.MaxPositions)
	return most == 0 || mixedTypes || complexRow
}

// isPolyline reports nested lists within a row that have neither times nor names, such as the points of a line.
func isPolyline(t *model.Draft, item *payload.Field) bool {
	return t.Rows != "" && !beginsWithTime(item) && !beginsWithName(item)
}

// intervalField returns the sibling that holds the sampling interval of an array of numbers, or nil.
func intervalField(f, item *payload.Field, path string, around []*payload.Field) *payload.Field {
	_, most := f.Lengths()
	series := item.Stats.ColumnType("") == "DOUBLE" && most > 1 && !vocab.PartsTerm.MatchString(vocab.Snake(f.Key))
	if !series || len(around) == 0 || path[0] != '$' {
		return nil
	}

	parent := around[len(around)-1]
	for _, k := range parent.Children {
		isInterval := vocab.IntervalName.MatchString(vocab.Snake(k.Key)) && k.Stats.ColumnType("") == "DOUBLE" &&
			k.Stats.Max < maxInterval
		// Below a quantity, such a field is no interval: energy.period is an energy.
		if isInterval && !vocab.NamesQuantity(parent.Key) {
			return k
		}
	}
	return nil
}

// namePositions names the columns just added for an array, if it is a pair, a point or a row of a table.
func namePositions(t *model.Draft, f *payload.Field, path string, names []string, around []*payload.Field) {
	_, most := f.Lengths()
	last := len(t.Sources) - 1
	if second := f.PairName(); second != "" && len(path) > 1 {
		t.Sources[last-1].Names, t.Sources[last].Names = names, append(slices.Clone(names), second)
	}

	if most == 2 && path != "$" && beginsWithTime(f) {
		stamp := &t.Sources[last-1]
		value := &t.Sources[last]
		if stamp.Stats.AreTimes() && !value.Stats.AreTimes() && !value.Stats.LooksLikeID {
			stamp.Names = append(slices.Clone(names), "timestamp")
			value.Names = names
		}
	}

	if isPoint(f, around) {
		axes := []string{"longitude", "latitude", "altitude"}
		if slices.ContainsFunc(around, hasNonDegreeAxes) {
			axes = []string{"x", "y", "z"}
		}
		for i := range most {
			t.Sources[len(t.Sources)-most+i].Names = append(slices.Clone(names[:len(names)-1]), axes[i])
		}
	}

	if heads := tableHeader(around, most); path == "@" && heads != nil {
		for i, name := range heads.Distinct {
			t.Sources[len(t.Sources)-most+i].Names = []string{name}
		}
	}
}

// beginsWithTime reports lists that have a time before their values.
func beginsWithTime(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return len(a.Members) < 2 || !vocab.FullTime.MatchString(a.Members[0].Text)
	})
}

// beginsWithName reports lists that have a word before their number, such as ["Humidity","43","%"].
func beginsWithName(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return len(a.Members) < 2 || !vocab.BeginsWithWord.MatchString(a.Members[0].Text) ||
			payload.NotNumber(a.Members[1].Text)
	})
}

// isSplitObject reports lists of objects of which no two have a field in common:
// [{"temperature":20.8},{"humidity":41.5}].
func isSplitObject(f *payload.Field) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(payload.MergeFields("", []payload.Container{a}, nil).Children,
			func(k *payload.Field) bool { return k.Count > 1 || k.Stats.Count < k.Count })
	})
}

// hasNonDegreeAxes reports an object whose coordinate system is not in degrees, such as an indoor or a national grid.
func hasNonDegreeAxes(f *payload.Field) bool {
	crs := f.Index["crs"]
	return crs != nil && crs.Stats.Words > 0 && !inDegrees.MatchString(crs.Stats.First())
}

var inDegrees = vocab.Compile(`(?i)4326|84`)

// isPoint reports whether f holds the coordinates of a GeoJSON point (RFC 7946), in which the longitude comes first.
func isPoint(f *payload.Field, around []*payload.Field) bool {
	if _, most := f.Lengths(); f.Key != "coordinates" || most > 3 || len(around) == 0 {
		return false
	}
	kind := around[len(around)-1].Index["type"]
	return kind != nil && slices.Equal(kind.Stats.Distinct, []string{"Point"})
}

// findHeadings finds a list of headings anywhere in a message. The list must have n names in each message or, if its
// length varies, total names over all messages. It returns the path of the heading at a row's index, or "".
func findHeadings(around []*payload.Field, n, total int) (from string, names *payload.Stats) {
	var find func(f *payload.Field, path string)
	find = func(f *payload.Field, path string) {
		for _, k := range f.Children {
			find(k, path+payload.PathStep(k.Key))
		}
		if len(f.Arrays) == 0 ||
			(!vocab.StrictHeadings.MatchString(vocab.Snake(f.Key)) && !vocab.OtherHeadings.MatchString(vocab.Snake(f.Key))) {
			return
		}

		item := payload.MergeFields(f.Key, f.Arrays, nil)
		at := path + "[@]"
		if name := item.Index["name"]; name != nil && vocab.StrictHeadings.MatchString(vocab.Snake(f.Key)) {
			item = name
			at += ".name"
		}

		least, most := f.Lengths()
		fixedLength := least == n && most == n && item.Stats.Words == n*len(f.Arrays)
		if fixedLength || (least < most && item.Stats.Words == total) {
			from = at
			names = &item.Stats
		}
	}

	if len(around) > 0 && around[0].Root {
		find(around[0], "$")
	}
	return from, names
}

// tableHeader finds the names of the n columns of a table: a list named as headings, or else a constant list of words
// beside the rows. It returns nil if there is none.
func tableHeader(around []*payload.Field, n int) *payload.Stats {
	if _, names := findHeadings(around, n, 0); names != nil && len(names.Distinct) == n {
		return names
	}

	if len(around) == 0 || n < minHeaderColumns {
		return nil
	}
	for _, k := range around[len(around)-1].Children {
		names := &payload.MergeFields(k.Key, k.Arrays, nil).Stats
		constantWords := len(names.Distinct) == n && names.Words == n*len(k.Arrays)
		if constantWords && !slices.ContainsFunc(names.Distinct, vocab.IsHardID) && !names.AreUnits() {
			return names
		}
	}
	return nil
}

// nameValueColumns adds a column for each name in a list of the measurements of one device, and reports whether the
// array is such a list: [{"name":"oil_temp","value":61.5},{"name":"pressure","value":162}].
func (c *collector) nameValueColumns(t *model.Draft, f, item *payload.Field, path string, names []string) bool {
	nameField, value, common := nameValueFields(f, item)
	if nameField == nil || t.InRows || len(nameField.Stats.Distinct)*(len(item.Children)-1) > 2*payload.MaxPositions {
		return false
	}
	if device, _ := vocab.CutNames(nameField.Stats.Distinct); device != "" {
		return false
	}
	// A single element with a word as its value is a state beside its raw bytes.
	if _, most := f.Lengths(); most == 1 && item.Index[value].Stats.Words*2 > item.Count {
		return false
	}

	for _, name := range nameField.Stats.Distinct {
		mine := &payload.Field{}
		for _, o := range item.Objects {
			if strings.TrimSpace(FieldText(o, nameField.Key)) == name {
				mine.Add(o.Value, o.Received)
			}
		}

		for _, k := range mine.Children {
			own := append(slices.Clone(names), name)
			if k.Key != value {
				own = append(own, k.Key)
			}
			if k.Key != nameField.Key && !slices.Contains(common, k.Key) {
				Add(t, model.Candidate{From: fmt.Sprintf("%s[?@%s=='%s']%s", path, payload.PathStep(nameField.Key),
					name,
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

// nameValueFields finds three kinds of fields in list elements: nameField holds the measurement name, value is the key
// of the value, and common are the keys whose values all elements share, such as their time. nameField is nil if the
// names may be devices, repeat within a list, or have their own times.
func nameValueFields(f *payload.Field, item *payload.Field) (nameField *payload.Field, value string, common []string) {
	for _, k := range item.Children {
		name := vocab.Snake(k.Key)
		alwaysWord := k.Count == item.Count && k.Stats.Words == k.Count
		describesValue := vocab.UnitName.MatchString(name) || vocab.OneValueTerm.MatchString(name)
		switch measured := alwaysWord && !describesValue && vocab.AreMeasured(k.Stats.Distinct); {
		case len(k.Objects)+len(k.Arrays) > 0:
			return nil, "", nil
		case measured && nameField == nil:
			nameField = k
		case value == "" && vocab.GenericValue.MatchString(k.Key) &&
			!slices.ContainsFunc(item.Children, func(o *payload.Field) bool {
				return k.Key == "state" && vocab.GenericValue.MatchString(vocab.LastPart(vocab.Snake(o.Key))) && o != k
			}):
			value = k.Key
		case sameInAllElements(f, k.Key) && !vocab.OneValueTerm.MatchString(name):
			common = append(common, k.Key)
		case vocab.PlaceWord.MatchString(name), vocab.KeyName.MatchString(name), vocab.TimeNames.MatchString(name):
			return nil, "", nil
		}
	}

	arePairs := nameField != nil && value != "" && len(item.Objects) >= item.Count
	if !arePairs || slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		seen := map[string]bool{}
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
			name := FieldText(payload.Container{Value: &v}, nameField.Key)
			defer func() { seen[name] = true }()
			return seen[name]
		})
	}) {
		return nil, "", nil
	}
	return nameField, value, common
}

// sameInAllElements reports whether all elements of each list have the field key, with the same value.
func sameInAllElements(f *payload.Field, key string) bool {
	return !slices.ContainsFunc(f.Arrays, func(a payload.Container) bool {
		return slices.ContainsFunc(a.Members, func(v decode.Value) bool {
			text := FieldText(payload.Container{Value: &v}, key)
			return text == "" || text != FieldText(payload.Container{Value: &a.Members[0]}, key)
		})
	})
}

// FieldText returns the text of an object's field, or "" if the object lacks it.
func FieldText(p payload.Container, key string) string {
	for _, m := range p.Members {
		if m.Key == key {
			return m.Text
		}
	}
	return ""
}

// AddPositions adds a candidate column for each of the first n elements of an array.
func AddPositions(t *model.Draft, f *payload.Field, path string, names []string, n int) {
	for i := range min(n, vocab.MaxColumns) {
		v := &payload.Stats{}
		called := ""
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

// setEverywhere records whether every parent row has rows of t. inEveryHolder says whether every object that directly
// holds the list has such rows.
func setEverywhere(t *model.Draft, inEveryHolder bool) {
	t.Everywhere = inEveryHolder
	for i := len(t.Parent.Around) + 1; i < len(t.Around); i++ {
		t.Everywhere = t.Everywhere && t.Around[i].Count == len(t.Around[i-1].Objects) &&
			t.Around[i].Count == len(t.Around[i].Objects)
	}
}

// unbracketedList returns the elements of a list that is written without brackets when it has only one, as in XML. It
// returns nil for any other field.
func unbracketedList(f *payload.Field) *payload.Field {
	if f.HasValues() || len(f.Objects) == 0 || len(f.Arrays) == 0 {
		return nil
	}
	item := payload.MergeFields(f.Key, f.Arrays, nil)
	if share, _ := vocab.Similarity(f.Members(), item.Members()); len(item.Objects) < item.Count ||
		item.Count == 0 || share < minSharedFields {
		return nil
	}
	for _, one := range f.Objects {
		item.Add(one.Value, one.Received)
	}
	return item
}

// isHourAndMinute reports one time written as two numbers, rather than two timestamps: "remainingTime":[2,23].
func isHourAndMinute(f *payload.Field, item *payload.Field) bool {
	least, most := f.Lengths()
	pair := least == 2 && most == 2
	inClockRange := item.Stats.Integers && item.Stats.Min >= 0 && item.Stats.Max < 60
	return pair && inClockRange && strings.HasSuffix(vocab.Snake(f.Key), "_time")
}

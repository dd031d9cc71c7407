package flatten

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// collector turns a document into drafts: one for its single fields, and one for each array or map of devices.
type collector struct {
	*model.Report
	drafts []*model.Draft
}

// addObject collects the fields of an object as candidate columns of t, and adds drafts for the rows inside it. around
// holds the enclosing objects, outermost first.
func (c *collector) addObject(t *model.Draft, f *payload.Field, path string, names []string, around []*payload.Field) {
	around = append(slices.Clone(around), f)

	list, all := model.FieldDevices(f)
	plainObject := t.Format.Name != "json" || f.LacksZeros() || hasIntegerKeys(f, t.Format)
	noPathToRows := path == "@" && t.Rows == "$" && slices.ContainsFunc(t.Samples, IsObject)
	if plainObject || describesSibling(f, around) || noPathToRows {
		list = nil
	}
	if list != nil {
		if rows := deviceRowsPath(path, list, f, all); rows != "" {
			device := func(v decode.Value) bool {
				return slices.ContainsFunc(list, func(k *payload.Field) bool { return k.Key == v.Key })
			}
			inEveryHolder := !slices.ContainsFunc(f.Objects, func(o payload.Container) bool {
				return !slices.ContainsFunc(o.Members, device)
			})
			setEverywhere(c.addRows(t, payload.MergeFields(f.Key, f.Objects,
				func(v *decode.Value) bool { return device(*v) }),
				rows, names, around, true), inEveryHolder)
		} else {
			list = nil
		}
	}

	list = slices.Concat(list, c.addSeries(t, f, path, around), c.addEarlierReadings(t, f, around))
	if list == nil {
		list = c.mergeChips(t, f, path)
	}

	for _, k := range f.Children {
		if slices.Contains(list, k) {
			continue
		}

		at := path + payload.PathStep(k.Key)
		names := append(slices.Clone(names), k.Key)
		mixedTypes := k.HasValues() || (len(k.Objects) > 0 && len(k.Arrays) > 0)
		switch groups := len(k.Objects) + len(k.Arrays); {
		case unbracketedList(k) != nil:
			setEverywhere(c.addRows(t, unbracketedList(k), at, names, around, false), k.Count == len(f.Objects))
		case t.Format.Packed == "xml" && isXMLListOfOne(f, k):
			setEverywhere(c.addRows(t, k, at, names, around, false), k.Count == len(f.Objects))
		case !k.HasValues() && len(k.Objects) > 0 && commonField(k) != "":
			// The field is sometimes a list and sometimes an object.
			c.addObject(t, k, at, names, around)
			c.addRows(t, payload.MergeFields(k.Key, k.Arrays, nil), at+"[?@."+commonField(k)+"]", names, around, false)
		case groups > 0 && mixedTypes:
			// Keep the JSON text, and also those fields that have a path.
			Add(t, model.Candidate{From: "json(" + at + ")", Names: names, Stats: &k.Stats, Owner: f, Text: true})
			if len(k.Objects) > 0 {
				c.addObject(t, k, at, names, around)
			} else if item := payload.MergeFields(k.Key, k.Arrays, nil); len(k.Arrays) > k.Stats.Count &&
				allObjects(item) && commonField(k) != "" {
				// Some messages have an error in place of the list.
				c.addRows(t, item, at+"[?@."+commonField(k)+"]", names, around, false)
			}
		case len(k.Objects) > 0:
			c.addObject(t, k, at, names, around)
		case len(k.Arrays) > 0:
			c.addArray(t, k, at, names, around)
		case synonymsOf(f, k) != nil:
			list = append(list, c.mergeSynonyms(t, f, k, path, names)...)
		default:
			Add(t, model.Candidate{From: at, Names: names, Stats: &k.Stats, Owner: f,
				Key: vocab.KeyName.MatchString(vocab.Snake(k.Key))})
		}
	}
}

// allObjects reports whether a field occurs at all, and is always an object.
func allObjects(f *payload.Field) bool { return f.Count > 0 && len(f.Objects) == f.Count }

// isXMLListOfOne reports whether k is the only XML element in f and has an ID or a name, as in <Sensors><Sensor
// id="7">. XML does not mark a list of one element.
func isXMLListOfOne(f *payload.Field, k *payload.Field) bool {
	parent := vocab.Snake(f.Key)
	child := vocab.Snake(k.Key)
	namedAsList := parent == child+"s" || vocab.LastPart(parent) == "set" || vocab.LastPart(parent) == "list"
	many := namedAsList || (!f.Root && vocab.IsKind(child))
	onlyChild := len(f.Children) == 1 && len(k.Objects) == k.Count
	return many && onlyChild &&
		slices.ContainsFunc(k.Children, func(m *payload.Field) bool {
			return m.Stats.Count == k.Count && (vocab.Snake(m.Key) == "id" || vocab.Snake(m.Key) == "name")
		})
}

// hasIntegerKeys reports a binary message that uses small integers as field names, to save bytes.
func hasIntegerKeys(f *payload.Field, how payload.Format) bool {
	binary := how.Packed == "cbor" || how.Packed == "msgpack"
	return f.Root && binary &&
		!slices.ContainsFunc(f.Children, func(k *payload.Field) bool {
			return !vocab.Digits.MatchString(k.Key) || len(k.Key) > 2 || len(k.Objects)+len(k.Arrays) > 0
		})
}

// describesSibling reports an object of metadata, keyed by the names of the values in a sibling object.
func describesSibling(f *payload.Field, around []*payload.Field) bool {
	return len(around) > 1 && slices.ContainsFunc(around[len(around)-2].Children, func(o *payload.Field) bool {
		return o != f && !slices.ContainsFunc(f.Children, func(k *payload.Field) bool {
			hasValue := o.Index[k.Key] != nil && o.Index[k.Key].HasValues()
			return k.Stats.Count > 0 || !hasValue ||
				slices.ContainsFunc(k.Children, func(m *payload.Field) bool { return m.Stats.Words < m.Count })
		})
	})
}

// addSeries collects parallel arrays such as {"t":[1,2,3],"temp":[5,6,7]}, and returns their fields. One array holds
// times or names, and all have the same length. Each index becomes a row.
func (c *collector) addSeries(t *model.Draft, f *payload.Field, path string,
	around []*payload.Field) (list []*payload.Field) {
	inRows := strings.HasPrefix(path, "@") && strings.HasPrefix(t.Rows, "$.") && !strings.ContainsAny(t.Rows, "*?")
	inMessage := path[0] == '$' && !strings.Contains(path, "*") && t.Rows == ""
	if !inRows && !inMessage {
		return nil
	}

	var times, names *payload.Field
	having := len(f.Objects)
	// Count only the messages with arrays, because a heartbeat on the same topic has none.
	if !inRows && len(f.Children) > 0 {
		having = len(slices.MaxFunc(f.Children, func(x, y *payload.Field) int {
			return len(x.Arrays) - len(y.Arrays)
		}).Arrays)
	}

	for _, k := range f.Children {
		item := payload.MergeFields(k.Key, k.Arrays, nil)
		alwaysArray := len(k.Arrays) == having && k.Count == having
		scalarArray := alwaysArray && item.Count == item.Stats.Count && item.Count > 0
		if !scalarArray || (len(list) > 0 && !sameLengths(list[0], k)) {
			continue
		}

		list = append(list, k)
		mayBeNames := item.Stats.Words == item.Stats.Count || vocab.IDWord.MatchString(k.Key)
		if times == nil && (k.Key == ppmpOffsets || holdsTimes(k, item)) {
			times = k
		} else if names == nil && mayBeNames && holdsUniqueNames(k) {
			names = k
		}
	}

	first := cmp.Or(times, names)
	lacksRowTimes := inRows && times == nil
	if first == nil || len(list) < 2 || lacksRowTimes {
		return nil
	}

	rows := &model.Draft{Group: t.Group, Rows: path + payload.PathStep(first.Key), Parent: t, Around: around}
	if inRows {
		rows.Rows = t.Rows + rows.Rows[1:]
		rows.Everywhere = true
		path = "@^"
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
		if k.Key == ppmpOffsets {
			s.Names = []string{"offset_ms"}
		}
		Add(rows, s)
	}

	c.drafts = append(c.drafts, rows)
	return list
}

// holdsTimes reports whether the array f, with the elements item, is a list of timestamps.
func holdsTimes(f, item *payload.Field) bool {
	return vocab.TimeNames.MatchString(vocab.Snake(f.Key)) && vocab.DigitsOf(item.Stats.First()) != "" &&
		!isHourAndMinute(f, item)
}

// ppmpOffsets is the field of a PPMP series that holds each value's offset from the timestamp, in milliseconds.
const ppmpOffsets = "$_time"

// holdsUniqueNames reports whether each array of f holds at least two names, all different, and no timestamps.
func holdsUniqueNames(f *payload.Field) bool {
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

// sameLengths reports whether two arrays have the same length in each message.
func sameLengths(f *payload.Field, o *payload.Field) bool {
	for i := range f.Arrays {
		if len(f.Arrays[i].Members) != len(o.Arrays[i].Members) {
			return false
		}
	}
	return true
}

// endsWithSelector matches paths that end with a wildcard or a filter.
var endsWithSelector = vocab.Compile(`\[(\*|\?[^\[]*)\]$`)

// addRows adds a draft with a row per array element or, if named, per field of a map of devices.
func (c *collector) addRows(parent *model.Draft, item *payload.Field, path string, names []string,
	around []*payload.Field,
	named bool) *model.Draft {
	if parent.Rows != "" && path[0] == '@' {
		elements := ""
		if members := strings.HasSuffix(parent.Rows, ".*") ||
			endsWithSelector.MatchString(parent.Rows); !members &&
			(path[1:] == ".*" || strings.HasPrefix(path[1:], "[?")) {
			elements = "[*]" // may be omitted before a key, but not before a wildcard or filter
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
			name = "part" // a part of the device that the topic names
		}
		if last := len(names) - 1; last >= 0 && vocab.Plural.MatchString(names[last]) &&
			!vocab.VagueLevel.MatchString(names[last]) {
			name = vocab.Singular(names[last]) // the fields of "zones" are each a zone
		}
		Add(t, model.Candidate{From: "key(@)", Names: []string{name}, Stats: device, Owner: item, Key: true})
	}

	c.drafts = append(c.drafts, t)
	if len(item.Objects) > 0 {
		c.addObject(t, item, "@", nil, around)
	} else if len(item.Arrays) > 0 {
		c.addArray(t, item, "@", []string{"value"}, around)
	} else {
		Add(t, model.Candidate{From: "@", Names: []string{"value"}, Stats: &item.Stats})
		lists := 1
		if len(around) > 0 {
			lists = max(1, len(around[len(around)-1].Objects))
		}
		if from, names := findHeadings(around, item.Count/lists, item.Count); from != "" {
			Add(t, model.Candidate{From: from, Names: []string{"name"}, Stats: names, Key: true})
		}
	}

	// The value under a name may itself be a list of several elements.
	several := func(o payload.Container) bool {
		return slices.ContainsFunc(o.Members, func(v decode.Value) bool {
			return v.Kind == decode.Array && len(v.Members) > 1
		})
	}
	// List elements have no name, so their position is a candidate for the key.
	if !named || slices.ContainsFunc(around[len(around)-1].Objects, several) {
		Add(t, model.Candidate{From: "index(@)", Names: []string{"place"},
			Stats: &payload.Stats{Count: 1, Numbers: 1, Integers: true}, Key: true})
	}
	return t
}

// IsObject reports whether a message is an object.
func IsObject(s payload.Sample) bool { return len(s.Docs) > 0 && s.Docs[0].Kind == decode.Object }

package extend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// Unread fields are searched where the existing mappings read: in the message, its rows and arrays of named values.

// valueIfAbsent returns the value implied by a field's absence, or "". Devices may omit a fault list while all is well,
// and likewise an alarm that is repeated but never seen off.
func valueIfAbsent(m *traits.NewField, samples []payload.Sample) string {
	name := vocab.Snake(strings.Join(m.Names, "_"))
	topics := map[string]bool{}
	beside := map[string]bool{}
	for _, i := range m.In {
		topics[samples[i].Topic] = true
		eachField(samples[i].Docs, "", nil, func(_ decode.Value, path string, _ []string) { beside[path] = true })
	}

	// A message of another kind, such as a heartbeat, would wrongly end the alarm.
	otherKind := func(s payload.Sample) bool {
		return topics[s.Topic] && slices.ContainsFunc(s.Docs[0].Members, func(v decode.Value) bool {
			return !beside[payload.PathStep(v.Key)]
		})
	}
	repeated := len(m.In) != len(topics)
	mayBeOmitted := repeated && samples[0].Format.Packed != "sparkplug" && vocab.MemberPath.MatchString(m.From)

	switch yes := model.PlainValue(m.Stats.First()); {
	case !m.Read:
	case m.Text && vocab.FaultsTerm.MatchString(m.From):
		return alerts.EmptyList
	case vocab.AboutAlarm.MatchString(name), !mayBeOmitted, slices.ContainsFunc(samples, otherKind):
	case alerts.SaysFault(name, m.Stats):
		return "none"
	case !alerts.OnlyYes(m.Stats):
	case vocab.AlarmName.MatchString(name), yes == "true" && vocab.SomeAlarmTerm.MatchString(name):
		return map[string]string{"true": "false", "1": "0"}[yes]
	}
	return ""
}

// view is one way to read a topic's messages: whole, or split into rows.
type view struct {
	*decode.Mapping
	otherRows []string // the rows of other views
}

// views returns the views of all mappings of a topic.
func (h Folder) views(topic string) (out []view) {
	for i := range h.Mappings {
		if m := &h.Mappings[i]; m.Topic == topic && !slices.ContainsFunc(out, func(v view) bool { return v.SameTurn(m) }) {
			out = append(out, h.viewsOfSameMessages(m)...)
		}
	}
	return out
}

// viewsOfSameMessages returns the views of the mappings that receive the same messages as first: one without rows, and
// one per rows path.
func (h Folder) viewsOfSameMessages(first *decode.Mapping) []view {
	var out []view
	whole := view{}
	for i := range h.Mappings {
		switch m := &h.Mappings[i]; {
		case m.Topic != first.Topic, !m.SameTurn(first):
		case m.Rows == "":
			whole.Mapping = cmp.Or(whole.Mapping, m)
		case !slices.ContainsFunc(out, func(v view) bool { return v.Rows == m.Rows }):
			out = append(out, view{Mapping: m})
			whole.otherRows = append(whole.otherRows, m.Rows)
		}
	}

	// If all mappings have rows, derive the whole view from the columns outside the rows.
	if whole.Mapping == nil {
		m := *out[0].Mapping
		m.Rows = ""
		m.Columns = slices.DeleteFunc(slices.Clone(m.Columns),
			func(c decode.Column) bool { return rowReference.MatchString(c.From) })
		if rowReference.MatchString(m.Time.From) || m.Time.Every != "" {
			m.Time = decode.Time{From: "received"}
		}
		whole.Mapping = &m
	}

	return append([]view{whole}, out...)
}

var (
	rowsPrefix   = vocab.Compile(`^\$?(\.\w+|\['[^']*'\])*`)
	rowReference = vocab.Compile(`(^|[(\[ ])@`)
)

// rowsAround returns the rows paths of other views that enclose path.
func (v view) rowsAround(path string) []string {
	return slices.DeleteFunc(slices.Clone(v.otherRows), func(rows string) bool {
		return !traits.IsWithin(path, rowsPrefix.FindStringSubmatch(rows)[0])
	})
}

// filtersOut reports an object that the rows filter skips, such as ENERGY with $[?@.Id].
func (v view) filtersOut(o *decode.Value, path string) bool {
	around := v.rowsAround(path)
	return o.Kind == decode.Object && len(around) > 0 && !slices.ContainsFunc(around, func(rows string) bool {
		mark, chosen := strings.CutPrefix(strings.TrimSuffix(rows, "]"),
			strings.TrimSuffix(path, payload.PathStep(o.Key))+"[?@.")
		return !chosen || !vocab.PlainKey.MatchString(mark) || catalog.FieldsByName(o)[mark].Key != ""
	})
}

// hasOwnMeasurement reports whether a batch has more than housekeeping values. Those prove nothing: a plug has a link
// quality, just like the thermometers on its topic.
func (h Folder) hasOwnMeasurement(b *column.Batch) bool {
	own := false
	for _, m := range h.Mappings {
		if m.Stream != b.Schema.Name || m.Format == "sparkplug" {
			continue
		}
		for _, c := range m.Columns {
			at := b.Schema.Ordinal(c.Name)
			decoded := at >= 0 && isFromPayload(c)
			if !decoded || isHousekeeping(c.Name) || vocab.KeyName.MatchString(c.Name) {
				continue
			}

			own = true
			for row := range b.Len {
				if !b.Cols[at].IsNull(row) {
					return true
				}
			}
		}
	}

	return !own && b.Schema.Name != decode.RejectedStream
}

// samplesOf parses messages as mapping m does. If m has rows, each row is a document. It returns nil for a format
// without named fields.
func samplesOf(m *decode.Mapping, messages []recording.Message, schema *sample.Schema) (out []payload.Sample) {
	how := payload.Format{Name: m.Format, Separator: m.Separator, Encoding: m.Encoding}
	if slices.Contains([]string{"cbor", "msgpack", "xml", "senml", model.NMEA, "protobuf", "sparkplug"}, m.Format) {
		how.Name = "json"
		how.Packed = m.Format
	}
	how.Header = m.Format == "csv" && slices.ContainsFunc(m.Columns, func(c decode.Column) bool {
		return strings.HasPrefix(c.From, "$.") || strings.HasPrefix(c.From, "$['")
	})
	if how.Name != "json" && how.Name != "pairs" && !how.Header {
		return nil
	}

	look := *m
	look.Time = decode.Time{From: "received"}
	look.Where = ""
	look.Columns = []decode.Column{{Name: "row", From: "json(@)"}}
	rows, _ := decode.New([]decode.Mapping{look}) // nil without rows

	for i := range messages {
		s := payload.Sample{Message: &messages[i], Format: how}
		switch {
		case rows != nil:
			s.Docs = rowsIn(rows, s.Message)
			if how.Packed == "sparkplug" {
				sample.WithoutEmptied(s.Docs)
			}
		case how.Packed == "protobuf" || how.Packed == "sparkplug":
			s.Docs = schema.Sample(s.Message).Docs
		default:
			s.Docs, _ = decode.Look(m.Format, m.Separator, m.Encoding, how.Header, s.Payload)
		}
		if len(s.Docs) > 0 {
			out = append(out, s)
		}
	}
	return out
}

// rowsIn returns a message's rows, using a decoder whose only column is the row as JSON.
func rowsIn(d *decode.Decoder, m *recording.Message) (out []decode.Value) {
	d.Decode(Received(m))
	for _, b := range d.Take() {
		for row := 0; row < b.Len && b.Schema.Name != decode.RejectedStream; row++ {
			docs, _ := decode.Look("json", "", "", false, []byte(b.Cols[1].Datum(row).S))
			out = append(out, docs...)
		}
	}
	return out
}

// unread finds the fields that no column reads, including those of messages that are rejected whole.
func (h Folder) unread(old view, samples []payload.Sample, lost []model.Loss) []*traits.NewField {
	d, _ := decode.New(h.Mappings) // validated by trial.Lost
	root := "$"
	isUnmapped := h.unmappedPredicate(old)
	if old.Rows != "" {
		root = "@"
	}

	var all []*traits.NewField
	byPath := map[string]*traits.NewField{}
	wanted := map[*traits.NewField]bool{}
	shaped := map[string]bool{}
	read := map[string]bool{}
	for i, s := range samples {
		readings, refused := d.Decode(Received(s.Message))
		read[s.Topic] = slices.ContainsFunc(d.Take(), h.hasOwnMeasurement) || read[s.Topic]
		whole := readings == 0 && refused > 0 && !slices.Contains(h.LeftOut, model.WholeMessage)

		note := func(v decode.Value, path string, names []string, isLost bool) {
			m := byPath[path]
			if m == nil {
				m = &traits.NewField{From: path, Names: names, Stats: &payload.Stats{},
					Owner: &payload.Field{}, Text: v.Kind == decode.Array}
				byPath[path] = m
				all = append(all, m)
			}
			m.Stats.Add(v, s.At)
			if v.Kind != decode.Null {
				m.In = append(m.In, i)
				m.Read = m.Read || readings > 0
				wanted[m] = wanted[m] || whole || isLost
			}
		}

		var noRows []string
		eachField(s.Docs, root, nil, func(v decode.Value, path string, names []string) {
			if old.filtersOut(&v, path) {
				noRows = append(noRows, path)
			}

			inOtherView := len(old.rowsAround(path)) > 0 &&
				!slices.ContainsFunc(noRows, func(o string) bool { return traits.IsWithin(path, o) })
			switch {
			case inOtherView && (v.Kind >= decode.Array || len(names) > 1):
			case v.Kind >= decode.Array:
				shaped[path] = true
				isLost := slices.ContainsFunc(lost, func(l model.Loss) bool { return l.Key == v.Key })
				fresh := isPlainList(v) && !h.hasPath(old, path, " ") && !h.readsInside(old, path)
				wantedArray := v.Kind == decode.Array && !slices.Contains(h.LeftOut, v.Key)
				lostArray := fresh && isLost
				if fresh && needsJSONColumn(v) {
					note(v, "json("+path+")", names, isLost)
				} else if wantedArray && (lostArray || h.hasPath(old, path+"[0]", " ")) {
					// A mapped array may have grown, so check each of its elements.
					for i, element := range v.Members[:min(len(v.Members), payload.MaxPositions)] {
						if element.Kind < decode.Array {
							note(element, fmt.Sprintf("%s[%d]", path, i), []string{fmt.Sprintf("%s_%d", v.Key, i+1)}, true)
						}
					}
				}
				h.eachNamed(old, v, path, func(v decode.Value, path, name string) { note(v, path, []string{name}, true) })
			default:
				note(v, path, names, slices.ContainsFunc(lost, func(l model.Loss) bool { return l.Key == v.Key }) ||
					isUnmapped(v, s.Topic))
			}
		})
	}

	all = slices.DeleteFunc(all, func(m *traits.NewField) bool {
		excluded := !wanted[m] || m.From == "$."+sample.UnknownField || slices.Contains(h.LeftOut, m.Names[len(m.Names)-1])
		return excluded || h.hasPath(old, m.From, " ") // a value that does not fit its column is not a new field
	})
	for _, m := range all {
		m.Shaped = shaped[m.From] || h.readsInside(old, m.From)
		m.Known = slices.ContainsFunc(m.In, func(i int) bool { return read[samples[i].Topic] })
	}
	return all[:min(len(all), vocab.MaxColumns)]
}

// needsJSONColumn reports an array whose elements should not get a column each.
func needsJSONColumn(list decode.Value) bool {
	isWord := func(v decode.Value) bool { return v.Kind == decode.Text && payload.NotNumber(v.Text) }
	return vocab.FaultsTerm.MatchString(list.Key) || len(list.Members) > payload.MaxPositions ||
		slices.ContainsFunc(list.Members, isWord)
}

// isPlainList reports an array of scalars.
func isPlainList(v decode.Value) bool {
	return v.Kind == decode.Array && !slices.ContainsFunc(v.Members, func(v decode.Value) bool {
		return v.Kind >= decode.Array
	})
}

// unmappedPredicate returns a predicate for numbers and booleans that no path reads. The trial misses their loss when
// some column happens to have the same value.
func (h Folder) unmappedPredicate(old view) func(v decode.Value, topic string) bool {
	paths := ""
	for _, m := range h.Mappings {
		if model.TopicFilter(model.LevelsOf(m.Topic)) != model.TopicFilter(model.LevelsOf(old.Topic)) ||
			!m.SameTurn(old.Mapping) {
			continue
		}
		paths += m.Where + " " + m.Rows + " " + m.Time.From + " " + m.Time.Plus + " " + m.Time.Every + " "
		for _, c := range m.Columns {
			paths += c.From + " " + c.Exponent + " " + c.UnitFrom + " "
			whole := c.From == "$" || c.From == "@" || strings.Contains(c.From, "json(")
			if whole || strings.Contains(pathEnds.Replace(c.From)+" ", ".* ") { // reads fields without naming them
				return func(decode.Value, string) bool { return false }
			}
		}
	}

	paths = pathEnds.Replace(paths)
	return func(v decode.Value, topic string) bool {
		if v.Kind == decode.Text || strings.Contains(paths, pathEnds.Replace(payload.PathStep(v.Key))+" ") {
			return false
		}
		return !vocab.TimeNames.MatchString(vocab.Snake(v.Key)) &&
			!slices.Contains(strings.Split(topic, "/"), v.Text) &&
			!slices.Contains(vocab.MissingWords(), strings.ToLower(strings.TrimSpace(v.Text)))
	}
}

// pathEnds replaces the tokens that can follow a path with a space.
var pathEnds = strings.NewReplacer(",", " ", ")", " ", "==", " ")

// eachNamed visits the elements of an array from which a column selects by name.
func (h Folder) eachNamed(old view, list decode.Value, path string, visit func(v decode.Value, path, name string)) {
	for _, c := range old.Columns {
		like := vocab.ByName.FindStringSubmatch(c.From)
		if like == nil || like[1] != path {
			continue
		}

		for i := range list.Members {
			of := catalog.FieldsByName(&list.Members[i])
			name := of[like[2]].Text
			v := of[like[3]]
			quotable := name != "" && !strings.ContainsAny(name, `'\`)
			if quotable && v.Key != "" && v.Kind < decode.Array {
				visit(v, fmt.Sprintf("%s[?@.%s=='%s'].%s", path, like[2], name, like[3]), name)
			}
		}
		return
	}
}

// eachField visits the fields of objects recursively.
func eachField(objects []decode.Value, path string, names []string,
	visit func(v decode.Value, path string, names []string)) {
	for _, o := range objects {
		if o.Kind != decode.Object {
			continue
		}
		for i, v := range o.Members {
			path := path + payload.PathStep(v.Key)
			names := append(slices.Clone(names), v.Key)
			visit(v, path, names)
			eachField(o.Members[i:i+1], path, names, visit)
		}
	}
}

// readsInside reports whether the topic's mappings read an element or field below path.
func (h Folder) readsInside(old view, path string) bool {
	return h.hasPath(old, path, "[") || h.hasPath(old, path, ".")
}

// hasPath reports whether the topic's mappings contain path followed by next. A space matches the end of a path.
func (h Folder) hasPath(old view, path, next string) bool {
	for _, m := range h.Mappings {
		paths := m.Time.From + " " + m.Time.Plus + " "
		for _, c := range m.Columns {
			paths += c.From + " " + c.Exponent + " " + c.UnitFrom + " "
		}
		sameMessages := m.Topic == old.Topic && m.SameTurn(old.Mapping) && isKeyless(&m) == isKeyless(old.Mapping)
		inScope := sameMessages && (m.Rows == old.Rows || path[0] == '$')
		if inScope && strings.Contains(pathEnds.Replace(paths), pathEnds.Replace(path)+next) {
			return true
		}
	}
	return false
}

func isKeyless(m *decode.Mapping) bool { return strings.HasPrefix(m.Where, "!") }

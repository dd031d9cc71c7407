package extend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/alerts"
	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/sample"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/trial"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// What no column reads is looked for where the old mappings look: in the message, in their rows, and in lists that
// name what is measured.

// unsaid is what the lack of a field means, "" if nothing. A list of faults beside readings may be left out while all
// is well. So may an alarm that was never off, and is said again and again.
func unsaid(m *traits.NewField, samples []payload.Sample) string {
	name, topics, beside := vocab.Snake(strings.Join(m.Names, "_")), map[string]bool{}, map[string]bool{}
	for _, i := range m.In {
		topics[samples[i].Topic] = true
		eachField(samples[i].Docs, "", nil, func(_ decode.Value, path string, _ []string) { beside[path] = true })
	}
	otherKind := func(s payload.Sample) bool { // a heartbeat would end it
		return topics[s.Topic] && slices.ContainsFunc(s.Docs[0].Members, func(v decode.Value) bool {
			return !beside[payload.PathStep(v.Key)]
		})
	}
	switch yes := model.PlainValue(m.Stats.First()); {
	case !m.Read:
	case m.Text && vocab.FaultsTerm.MatchString(m.From):
		return alerts.EmptyList
	case vocab.AboutAlarm.MatchString(name), len(m.In) == len(topics), samples[0].Format.Packed == "sparkplug",
		!vocab.MemberPath.MatchString(m.From), slices.ContainsFunc(samples, otherKind):
	case alerts.SaysFault(name, m.Stats):
		return "none"
	case !alerts.OnlyYes(m.Stats):
	case vocab.AlarmName.MatchString(name), yes == "true" && vocab.SomeAlarmTerm.MatchString(name):
		return map[string]string{"true": "false", "1": "0"}[yes]
	}
	return ""
}

// view is a way to see the messages of a topic: as a whole, or as some rows.
type view struct {
	*decode.Mapping
	apart []string // the rows of other views
}

// views are those of all mappings of a topic.
func (h Folder) views(topic string) (out []view) {
	for i := range h.Mappings {
		if m := &h.Mappings[i]; m.Topic == topic && !slices.ContainsFunc(out, func(v view) bool { return v.SameTurn(m) }) {
			out = append(out, h.viewsBeside(m)...)
		}
	}
	return out
}

// viewsBeside are, of the mappings that get the same messages, the first one without rows, and the first one for each
// path of rows.
func (h Folder) viewsBeside(first *decode.Mapping) []view {
	var out []view
	whole := view{}
	for i := range h.Mappings {
		switch m := &h.Mappings[i]; {
		case m.Topic != first.Topic, !m.SameTurn(first):
		case m.Rows == "":
			whole.Mapping = cmp.Or(whole.Mapping, m)
		case !slices.ContainsFunc(out, func(v view) bool { return v.Rows == m.Rows }):
			out, whole.apart = append(out, view{Mapping: m}), append(whole.apart, m.Rows)
		}
	}
	if whole.Mapping == nil { // what stands beside the rows has those of their columns that are not in a row
		m := *out[0].Mapping
		m.Rows, m.Columns = "",
			slices.DeleteFunc(slices.Clone(m.Columns), func(c decode.Column) bool { return inRow.MatchString(c.From) })
		if inRow.MatchString(m.Time.From) || m.Time.Every != "" {
			m.Time = decode.Time{From: "received"}
		}
		whole.Mapping = &m
	}
	return append([]view{whole}, out...)
}

var (
	beforeRows = vocab.Compile(`^\$?(\.\w+|\['[^']*'\])*`)
	inRow      = vocab.Compile(`(^|[(\[ ])@`)
)

// rowsAround are the rows of other views among which a path stands.
func (v view) rowsAround(path string) []string {
	return slices.DeleteFunc(slices.Clone(v.apart), func(rows string) bool {
		return !traits.IsWithin(path, beforeRows.FindStringSubmatch(rows)[0])
	})
}

// passesOver reports an object beside the rows that lacks what they are chosen by: ENERGY beside those of $[?@.Id].
func (v view) passesOver(o *decode.Value, path string) bool {
	around := v.rowsAround(path)
	return o.Kind == decode.Object && len(around) > 0 && !slices.ContainsFunc(around, func(rows string) bool {
		mark, chosen := strings.CutPrefix(strings.TrimSuffix(rows, "]"),
			strings.TrimSuffix(path, payload.PathStep(o.Key))+"[?@.")
		return !chosen || !vocab.PlainKey.MatchString(mark) || catalog.FieldsByName(o)[mark].Key != ""
	})
}

// isOfItsKind reports readings with more than what each device has: a plug shares its link quality with the
// thermometers of its topic.
func (h Folder) isOfItsKind(b *column.Batch) bool {
	own := false
	for _, m := range h.Mappings {
		for _, c := range m.Columns {
			at := b.Schema.Ordinal(c.Name)
			if m.Stream != b.Schema.Name || at < 0 || c.From == "" || ofTopic(c) ||
				vocab.PowerSupply.MatchString(c.Name) || vocab.Diagnostic.MatchString(c.Name) ||
				vocab.KeyName.MatchString(c.Name) || m.Format == "sparkplug" {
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

// samplesOf reads messages as a mapping does, if its paths name fields. The documents of one with rows are these.
func samplesOf(m *decode.Mapping, messages []recording.Message, schema *sample.Schema) (out []payload.Sample) {
	how := payload.Format{Name: m.Format, Separator: m.Separator, Encoding: m.Encoding}
	if slices.Contains([]string{"cbor", "msgpack", "xml", "senml", model.NMEA, "protobuf", "sparkplug"}, m.Format) {
		how.Name, how.Packed = "json", m.Format
	}
	how.Header = m.Format == "csv" && slices.ContainsFunc(m.Columns, func(c decode.Column) bool {
		return strings.HasPrefix(c.From, "$.") || strings.HasPrefix(c.From, "$['")
	})
	if how.Name != "json" && how.Name != "pairs" && !how.Header {
		return nil
	}
	look := *m
	look.Time, look.Where, look.Columns = decode.Time{From: "received"}, "", []decode.Column{{Name: "row", From: "json(@)"}}
	rows, _ := decode.New([]decode.Mapping{look}) // nil without rows
	for i := range messages {
		s := payload.Sample{Message: &messages[i], Format: how}
		switch {
		case rows != nil:
			if s.Docs = rowsIn(rows, s.Message); how.Packed == "sparkplug" {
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

// rowsIn are the rows of a message, from a mapping whose one column has them as JSON.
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

// unread finds the fields that are lost: alone, or because their message is refused.
func (h Folder) unread(old view, samples []payload.Sample, lost []model.Loss) []*traits.NewField {
	d, _ := decode.New(h.Mappings) // they have found what is lost
	root, passed := "$", h.passed(old)
	if old.Rows != "" {
		root = "@"
	}
	var all []*traits.NewField
	byPath, wanted, shaped, read := map[string]*traits.NewField{}, map[*traits.NewField]bool{}, map[string]bool{},
		map[string]bool{}
	for i, s := range samples {
		readings, refused := d.Decode(Received(s.Message))
		read[s.Topic] = slices.ContainsFunc(d.Take(), h.isOfItsKind) || read[s.Topic]
		whole := readings == 0 && refused > 0 && !slices.Contains(h.LeftOut, trial.WholeMessage)
		note := func(v decode.Value, path string, names []string, isLost bool) {
			m := byPath[path]
			if m == nil {
				m = &traits.NewField{Candidate: model.Candidate{From: path, Names: names, Stats: &payload.Stats{},
					Owner: &payload.Field{}, Text: v.Kind == decode.Array}}
				byPath[path], all = m, append(all, m)
			}
			if m.Stats.Add(v, s.At); v.Kind != decode.Null {
				m.In, m.Read, wanted[m] = append(m.In, i), m.Read || readings > 0, wanted[m] || whole || isLost
			}
		}
		var noRows []string
		eachField(s.Docs, root, nil, func(v decode.Value, path string, names []string) {
			if old.passesOver(&v, path) {
				noRows = append(noRows, path)
			}
			switch {
			case len(old.rowsAround(path)) > 0 && !slices.ContainsFunc(noRows, func(o string) bool {
				return traits.IsWithin(path, o)
			}) && (v.Kind >= decode.Array || len(names) > 1):
			case v.Kind >= decode.Array:
				shaped[path] = true
				isLost := slices.ContainsFunc(lost, func(l model.Loss) bool { return l.Key == v.Key })
				fresh := isPlainList(v) && !h.names(old, path, "[") && !h.names(old, path, " ") && !h.names(old, path, ".")
				if fresh && (vocab.FaultsTerm.MatchString(v.Key) || len(v.Members) > payload.MaxPositions ||
					slices.ContainsFunc(v.Members, func(v decode.Value) bool {
						return v.Kind == decode.Text && payload.NotNumber(v.Text)
					})) {
					note(v, "json("+path+")", names, isLost)
				} else if v.Kind == decode.Array && !slices.Contains(h.LeftOut, v.Key) &&
					(fresh && isLost || h.names(old, path+"[0]", " ")) { // or a list has grown
					for i, element := range v.Members[:min(len(v.Members), payload.MaxPositions)] {
						if element.Kind < decode.Array {
							note(element, fmt.Sprintf("%s[%d]", path, i), []string{fmt.Sprintf("%s_%d", v.Key, i+1)}, true)
						}
					}
				}
				h.eachNamed(old, v, path, func(v decode.Value, path, name string) { note(v, path, []string{name}, true) })
			default:
				note(v, path, names, slices.ContainsFunc(lost, func(l model.Loss) bool { return l.Key == v.Key }) ||
					passed(v, s.Topic))
			}
		})
	}
	all = slices.DeleteFunc(all, func(m *traits.NewField) bool {
		return !wanted[m] || m.From == "$."+sample.UnknownField || slices.Contains(h.LeftOut, m.Names[len(m.Names)-1]) ||
			h.names(old, m.From, " ") // a value that does not fit its column is no new field
	})
	for _, m := range all {
		m.Shaped = shaped[m.From] || h.names(old, m.From, "[") || h.names(old, m.From, ".")
		m.Known = slices.ContainsFunc(m.In, func(i int) bool { return read[samples[i].Topic] })
	}
	return all[:min(len(all), vocab.MaxColumns)]
}

// isPlainList reports a list without lists or objects in it.
func isPlainList(v decode.Value) bool {
	return v.Kind == decode.Array && !slices.ContainsFunc(v.Members, func(v decode.Value) bool {
		return v.Kind >= decode.Array
	})
}

// passed makes a test for numbers, and yes or no, that no path of a topic ends in. They do not look lost where a
// column has the same value.
func (h Folder) passed(old view) func(v decode.Value, topic string) bool {
	paths := ""
	for _, m := range h.Mappings {
		if model.TopicFilter(model.LevelsOf(m.Topic)) != model.TopicFilter(model.LevelsOf(old.Topic)) ||
			!m.SameTurn(old.Mapping) {
			continue
		}
		paths += m.Where + " " + m.Rows + " " + m.Time.From + " " + m.Time.Plus + " " + m.Time.Every + " "
		for _, c := range m.Columns {
			if paths += c.From + " " + c.Exponent + " " + c.UnitFrom + " "; c.From == "$" || c.From == "@" ||
				strings.Contains(c.From, "json(") || strings.Contains(pathEnds.Replace(c.From)+" ", ".* ") { // it takes what it does not name
				return func(decode.Value, string) bool { return false }
			}
		}
	}
	paths = pathEnds.Replace(paths)
	return func(v decode.Value, topic string) bool {
		return v.Kind != decode.Text && !strings.Contains(paths, pathEnds.Replace(payload.PathStep(v.Key))+" ") &&
			!vocab.TimeNames.MatchString(vocab.Snake(v.Key)) &&
			!slices.Contains(strings.Split(topic, "/"), v.Text) &&
			!slices.Contains(vocab.MissingWords(), strings.ToLower(strings.TrimSpace(v.Text)))
	}
}

// pathEnds makes a blank of what may stand behind a path.
var pathEnds = strings.NewReplacer(",", " ", ")", " ", "==", " ")

// eachNamed visits the values of a list from which a column takes one by its name.
func (h Folder) eachNamed(old view, list decode.Value, path string, visit func(v decode.Value, path, name string)) {
	for _, c := range old.Columns {
		like := vocab.ByName.FindStringSubmatch(c.From)
		if like == nil || like[1] != path {
			continue
		}
		for i := range list.Members {
			of := catalog.FieldsByName(&list.Members[i])
			if name, v := of[like[2]].Text, of[like[3]]; name != "" && !strings.ContainsAny(name, `'\`) && v.Key != "" &&
				v.Kind < decode.Array {
				visit(v, fmt.Sprintf("%s[?@.%s=='%s'].%s", path, like[2], name, like[3]), name)
			}
		}
		return
	}
}

// eachField visits the fields of objects, and theirs.
func eachField(objects []decode.Value, path string, names []string,
	visit func(v decode.Value, path string, names []string)) {
	for _, o := range objects {
		if o.Kind != decode.Object {
			continue
		}
		for i, v := range o.Members {
			path, names := path+payload.PathStep(v.Key), append(slices.Clone(names), v.Key)
			visit(v, path, names)
			eachField(o.Members[i:i+1], path, names, visit)
		}
	}
}

// names reports a path in the mappings of a topic, with a sign behind it. A blank is its end.
func (h Folder) names(old view, path, next string) bool {
	for _, m := range h.Mappings {
		paths := m.Time.From + " " + m.Time.Plus + " "
		for _, c := range m.Columns {
			paths += c.From + " " + c.Exponent + " " + c.UnitFrom + " "
		}
		if m.Topic == old.Topic && m.SameTurn(old.Mapping) && isKeyless(&m) == isKeyless(old.Mapping) &&
			(m.Rows == old.Rows || path[0] == '$') &&
			strings.Contains(pathEnds.Replace(paths), pathEnds.Replace(path)+next) {
			return true
		}
	}
	return false
}

func isKeyless(m *decode.Mapping) bool { return strings.HasPrefix(m.Where, "!") }

package discover

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/decode/packed"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/recording"
)

// schema is a .proto file that somebody has named, and which of its messages come on which topic.
type schema struct {
	path   string
	topics map[string]*protobuf.Message
}

// unknownField stands for the fields of a message that its schema lacks: a device has been updated, and the file has not.
const unknownField = "unknown_field"

// schemaOf finds out which messages of a .proto file the topics have: those that fit all payloads, and of them the one that the topic names, or
// that is used most.
func (a *sampler) schemaOf(path string, messages []recording.Message) (*schema, error) {
	file, err := protobuf.Open(path)
	if err != nil {
		return nil, err
	}
	out := &schema{path: path, topics: map[string]*protobuf.Message{}}
	fits := map[string][]float64{}
	for _, m := range messages {
		if len(m.Payload) == 0 {
			continue
		}
		have := fits[m.Topic]
		if have == nil {
			have = make([]float64, len(file.Roots()))
			fits[m.Topic] = have
		}
		for i, kind := range file.Roots() {
			if fit := kind.Fit(m.Payload); fit == 0 || have[i] < 0 {
				have[i] = -1
			} else {
				have[i] += fit
			}
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(fits)) {
		have := fits[topic]
		var best []*protobuf.Message
		for i, kind := range file.Roots() {
			if have[i] > 0 && have[i] == slices.Max(have) {
				best = append(best, kind)
			}
			if have[i] > 0 && slices.Contains(strings.Split(strings.ToLower(topic), "/"), strings.ToLower(lastPart(kind.Name))) {
				best = []*protobuf.Message{kind}
				break
			}
		}
		if len(best) > 0 {
			out.topics[topic] = a.chooseType(topic, best)
		}
	}
	return out, nil
}

// chooseType picks among the message types that fit a topic. An override also applies to topics that differ only in digits.
func (a *sampler) chooseType(topic string, fit []*protobuf.Message) *protobuf.Message {
	family := digitRun.ReplaceAllString(topic, "")
	for _, other := range slices.Concat([]string{topic}, slices.Sorted(maps.Keys(a.formats))) {
		at := slices.IndexFunc(fit, func(m *protobuf.Message) bool { return m.Name == a.formats[other] })
		if at >= 0 && digitRun.ReplaceAllString(other, "") == family {
			return fit[at]
		}
	}
	if len(fit) > 1 && !a.reported[family] {
		a.reported[family] = true
		a.note(UndecodedBytes, "", "the messages of %s fit several types (%s), and are read as the first. For another: %s", clean(topic, 60), joined(fit, func(m *protobuf.Message) string { return m.Name }), Override{"--decode", topic + "=" + fit[1].Name})
	}
	return fit[0]
}

// schemaIn is what mappings say about the topics of some messages.
func schemaIn(mappings []decode.Mapping, messages []recording.Message) *schema {
	out := &schema{topics: map[string]*protobuf.Message{}}
	for _, m := range slices.Backward(mappings) { // the first one counts
		if m.Format != "protobuf" {
			continue
		}
		file, err := protobuf.Open(m.Schema)
		if err != nil { // the decoder says so
			continue
		}
		kind, _ := file.Find(m.Message)
		topics, _ := decode.ParseTopics([]string{m.Topic})
		for _, one := range messages {
			if topics.Has(one.Topic) {
				out.topics[one.Topic] = kind
			}
		}
	}
	return out
}

// ownTopics parts messages of several types that would share a pattern. Protobuf does not say its type: each would be read as the other, too.
func ownTopics(list []*group) (out []*group) {
	for _, g := range list {
		others := slices.DeleteFunc(slices.Clone(list), func(o *group) bool {
			return g.form.message == "" || o.form.message == "" || o.form.message == g.form.message || filter(o.levels) != filter(g.levels)
		})
		if len(others) == 0 {
			out = append(out, g)
			continue
		}
		of := map[string]*group{}
		for _, s := range g.samples { // one by one, its names become fixed levels
			levels, parts := slices.Clone(g.levels), strings.Split(s.Topic, "/")
			for i := 0; i < len(levels) && !levels[i].rest && slices.ContainsFunc(others, func(o *group) bool { return o.sendsOn(levels) }); i++ {
				levels[i] = level{text: parts[i]}
			}
			if of[filter(levels)] == nil {
				of[filter(levels)] = &group{levels: levels, form: g.form}
				out = append(out, of[filter(levels)])
			}
			of[filter(levels)].samples = append(of[filter(levels)].samples, s)
		}
	}
	return out
}

func (g *group) sendsOn(levels []level) bool {
	topics, _ := decode.ParseTopics([]string{filter(levels)})
	return slices.ContainsFunc(g.samples, func(s sample) bool { return topics.Has(s.Topic) })
}

// read reads a message that the schema describes; nil = it does not.
func (s *schema) read(m *recording.Message) *sample {
	if s == nil || s.topics[m.Topic] == nil {
		return nil
	}
	kind := s.topics[m.Topic]
	v, err := kind.Decode(m.Payload, true)
	if err != nil {
		if v, err = kind.Decode(m.Payload, false); err != nil {
			return nil
		}
		v[unknownField] = "(first replace the .proto file)"
	}
	text, err := packed.JSON(v)
	if err != nil {
		return nil
	}
	docs, err := decode.Look("json", "", "", false, text)
	if err != nil {
		return nil
	}
	return &sample{Message: m, docs: docs, form: form{format: "json", packed: "protobuf", schema: s.path, message: kind.Name}}
}

package sample

import (
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/decode/transcode"
	"signalbox/edge/recording"
)

// Schema is the user's .proto file, with the message type of each topic.
type Schema struct {
	path   string
	Topics map[string]*protobuf.Message
}

// UnknownField stands for fields that the schema lacks, because the firmware is newer than the .proto file.
const UnknownField = "unknown_field"

// schemaOf assigns a message type to each topic. Among the types that fit all payloads, it prefers the one that the
// topic names, then the best fit.
func (a *sampler) schemaOf(path string, messages []recording.Message) (*Schema, error) {
	file, err := protobuf.Open(path)
	if err != nil {
		return nil, err
	}

	out := &Schema{path: path, Topics: map[string]*protobuf.Message{}}
	scoresByTopic := map[string][]float64{}
	for _, m := range messages {
		if len(m.Payload) == 0 {
			continue
		}
		scores := scoresByTopic[m.Topic]
		if scores == nil {
			scores = make([]float64, len(file.Roots()))
			scoresByTopic[m.Topic] = scores
		}
		for i, kind := range file.Roots() {
			if fit := kind.Fit(m.Payload); fit == 0 || scores[i] < 0 {
				scores[i] = -1
			} else {
				scores[i] += fit
			}
		}
	}

	for _, topic := range slices.Sorted(maps.Keys(scoresByTopic)) {
		scores := scoresByTopic[topic]
		var best []*protobuf.Message
		for i, kind := range file.Roots() {
			if scores[i] > 0 && scores[i] == slices.Max(scores) {
				best = append(best, kind)
			}
			if scores[i] > 0 &&
				slices.Contains(strings.Split(strings.ToLower(topic), "/"), strings.ToLower(vocab.LastPart(kind.Name))) {
				best = []*protobuf.Message{kind}
				break
			}
		}

		if len(best) > 0 {
			out.Topics[topic] = a.chooseType(topic, best)
		}
	}

	return out, nil
}

// chooseType picks among the message types that fit a topic. An override also applies to topics that differ only in
// digits.
func (a *sampler) chooseType(topic string, fit []*protobuf.Message) *protobuf.Message {
	family := traits.DigitRun.ReplaceAllString(topic, "")
	for _, other := range slices.Concat([]string{topic}, slices.Sorted(maps.Keys(a.Formats))) {
		at := slices.IndexFunc(fit, func(m *protobuf.Message) bool { return m.Name == a.Formats[other] })
		if at >= 0 && traits.DigitRun.ReplaceAllString(other, "") == family {
			return fit[at]
		}
	}

	if len(fit) > 1 && !a.reported[family] {
		a.reported[family] = true
		a.Note(model.UndecodedBytes, "", "the messages on topic `%s` fit several protobuf types (%s), and are read "+
			"as the first. To choose another, use %s", prose.Clean(topic, 60),
			prose.Join(fit, func(m *protobuf.Message) string { return m.Name }),
			model.Override{Flag: "--decode", Value: topic + "=" + fit[1].Name})
	}
	return fit[0]
}

// read parses a message with the schema. It returns nil if the schema does not describe it.
func (s *Schema) read(m *recording.Message) *payload.Sample {
	if s == nil || s.Topics[m.Topic] == nil {
		return nil
	}

	kind := s.Topics[m.Topic]
	v, err := kind.Decode(m.Payload, true)
	if err != nil {
		if v, err = kind.Decode(m.Payload, false); err != nil {
			return nil
		}
		v[UnknownField] = model.NotInSchema
	}

	text, err := transcode.JSON(v)
	if err != nil {
		return nil
	}
	docs, err := decode.Look("json", "", "", false, text)
	if err != nil {
		return nil
	}

	return &payload.Sample{Message: m, Docs: docs,
		Format: payload.Format{Name: "json", Packed: "protobuf", Schema: s.path, Message: kind.Name}}
}

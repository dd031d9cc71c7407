package catalog

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/recording"
)

// ResolveSparkplug gives messages of Sparkplug B the form that their mappings see: the births among them have the
// names, also for what came before.
func ResolveSparkplug(messages []recording.Message) []recording.Message {
	if !slices.ContainsFunc(messages, func(m recording.Message) bool { return sparkplug.Speaks(m.Topic, m.Payload) }) {
		return messages
	}
	var host sparkplug.Host
	for _, m := range messages {
		host.Learn(m.Topic, m.Payload)
	}
	out := make([]recording.Message, 0, len(messages))
	for _, m := range messages {
		if !sparkplug.Speaks(m.Topic, m.Payload) {
			out = append(out, m)
			continue
		}
		said, err := host.Read(m.Topic, m.Payload, m.At.UnixNano())
		if err != nil && len(said) == 0 {
			out = append(out, m) // to be named as one that nobody can read
		}
		for _, s := range said {
			one := m
			one.Topic, one.Payload = s.Topic, s.Payload
			out = append(out, one)
		}
	}
	return out
}

// BirthOf is the topic on which the values of another one are described.
func BirthOf(topic string) string {
	if parts := strings.Split(topic, "/"); sparkplug.Speaks(topic, nil) {
		parts[2] = parts[2][:1] + "BIRTH"
		return strings.Join(parts, "/")
	}
	return topic
}

// addBirth adds the units that a birth says.
func addBirth(out map[string][]Description, m recording.Message) {
	if !sparkplug.Speaks(m.Topic, nil) || BirthOf(m.Topic) != m.Topic {
		return
	}
	for _, m := range ResolveSparkplug([]recording.Message{m}) {
		docs, err := decode.Look("json", "", "", false, m.Payload)
		if err != nil || len(docs) != 1 || len(docs[0].Members) == 0 {
			continue
		}
		for _, u := range FieldsByName(&docs[0].Members[0])[sparkplug.Units].Members {
			out[m.Topic] = append(out[m.Topic],
				Description{Path: "@" + payload.PathStep(u.Key), Unit: prose.Clean(u.Text, 30)})
		}
	}
}

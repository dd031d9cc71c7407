package catalog

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/recording"
)

// ResolveSparkplug converts Sparkplug B messages to the form that mappings see. Birth messages supply the metric
// names, for earlier messages too.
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

		resolved, err := host.Read(m.Topic, m.Payload, m.At.UnixNano())
		if err != nil && len(resolved) == 0 {
			out = append(out, m) // reported later as unreadable
		}
		for _, s := range resolved {
			one := m
			one.Topic = s.Topic
			one.Payload = s.Payload
			out = append(out, one)
		}
	}

	return out
}

// BirthOf returns the birth topic of a Sparkplug topic, and any other topic unchanged.
func BirthOf(topic string) string {
	if parts := strings.Split(topic, "/"); sparkplug.Speaks(topic, nil) {
		parts[2] = parts[2][:1] + "BIRTH"
		return strings.Join(parts, "/")
	}
	return topic
}

// addBirth adds the units that a birth message declares.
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
				Description{Path: "@" + payload.PathStep(u.Key), Unit: prose.Clean(u.Text, maxUnitLength)})
		}
	}
}

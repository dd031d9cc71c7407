package discover

import (
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// addRecordKey adds the key of Kafka or Kinesis records as a candidate for the device key. It is left out if the
// keys do not repeat, as random partition keys do, or if the topic or the payload already carries them.
func (t *table) addRecordKey() {
	v, seen, redundant := &values{}, map[string]bool{}, true
	for _, s := range t.samples {
		if s.Key == "" {
			continue
		}
		key := decode.RecordText(s.Key)
		v.add(decode.Value{Kind: decode.Text, Text: key}, s.At)
		seen[key] = true
		redundant = redundant && s.carries(key)
	}
	if redundant || float64(v.n) < minRecordsPerKey*float64(len(seen)) {
		return
	}
	name := t.freeName("device_key", "device_key_2")
	t.columns = append(t.columns, col{Column: decode.Column{Name: name, From: "{key}", Type: "STRING"}, v: v, key: true})
}

// minRecordsPerKey is the average above which record keys repeat by design, and not through redelivery.
const minRecordsPerKey = 1.5

// carries reports whether a topic level, a field or a tag of a message has this value.
func (s *sample) carries(value string) bool {
	var inField func(decode.Value) bool
	inField = func(v decode.Value) bool { return v.Text == value || slices.ContainsFunc(v.Members, inField) }
	inTag := strings.Contains(s.lines, "="+value+",") || strings.Contains(s.lines, "="+value+" ")
	return inTag || slices.Contains(strings.Split(s.Topic, "/"), value) || slices.ContainsFunc(s.docs, inField)
}

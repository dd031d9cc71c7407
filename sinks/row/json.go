package row

import (
	"encoding/json"
	"fmt"

	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/sinks"
)

// AlertVersion is the version of AlertJSON, in its field "v". Fields may be
// added within a version, never renamed or given another meaning.
const AlertVersion = 1

// AlertJSON is the JSON message for an alert transition.
type AlertJSON struct {
	V       int    `json:"v"`
	ID      string `json:"id"`      // identifies the alert across all its episodes
	Episode string `json:"episode"` // RFC 3339: event time at which this episode began

	// Seq grows with each transition of an alert, and restarts at 1 if the rule is removed and created again.
	// A consumer should drop a message that has neither a later episode nor a higher seq than the last one.
	Seq         uint64          `json:"seq"`
	Group       string          `json:"group"`
	Rule        string          `json:"rule"`
	From        alert.State     `json:"from"`
	State       alert.State     `json:"state"` // inactive, pending, firing, no-data, resolved
	At          string          `json:"at"`    // RFC 3339: event time of the transition
	Value       string          `json:"value"`
	Reason      string          `json:"reason,omitempty"` // the cause, if it was not a reading
	Labels      json.RawMessage `json:"labels"`           // an object, sorted so that equal transitions give equal bytes
	Annotations json.RawMessage `json:"annotations"`
	Historical  bool            `json:"historical"` // the alert would have fired, but is already over

	// MinValue and MaxValue are the extremes of the readings that met the condition.
	MinValue *float64 `json:"min_value,omitempty"`
	MaxValue *float64 `json:"max_value,omitempty"`
}

// Alert encodes a transition as AlertJSON.
func Alert(a *alert.Transition) []byte {
	message := AlertJSON{
		V:           AlertVersion,
		ID:          a.ID,
		Episode:     text.Timestamp(a.Episode),
		Seq:         a.Seq,
		Group:       a.Group,
		Rule:        a.Rule,
		From:        a.From,
		State:       a.To,
		At:          text.Timestamp(a.At),
		Value:       a.Value,
		Reason:      a.Reason,
		Labels:      json.RawMessage(Labels(a.Labels)),
		Annotations: json.RawMessage(Labels(a.Annotations)),
		Historical:  a.Historical,
	}
	if a.Incident != nil {
		message.MinValue, message.MaxValue = a.Incident.Bounds()
	}

	b, err := json.Marshal(message)
	if err != nil {
		panic(err) // Labels returns valid JSON, and the other fields are plain values.
	}
	return b
}

// JSON appends row i as a JSON object on one line. The metadata columns come first, then the bytes of more, and then
// the row's own columns under the given names.
func JSON(dst []byte, b *sinks.Batch, i int, names []string, more ...byte) []byte {
	dst = fmt.Appendf(dst, `{"%s":"%x","%s":%d,"%s":%d`, ID, b.IDs[i], Revision, b.Revisions[i], Index, b.Index)
	if b.Complete != nil {
		dst = fmt.Appendf(dst, `,"%s":%d`, Complete, b.Complete[i])
	}
	if b.Expected != nil {
		dst = fmt.Appendf(dst, `,"%s":%d`, Expected, b.Expected[i])
	}
	dst = append(dst, more...)

	for c, f := range b.Rows.Schema.Fields {
		dst = append(text.AppendString(append(dst, ','), names[c]), ':')
		dst = text.AppendJSON(dst, f.Type, Cell(b.Rows, c, i))
	}
	return append(dst, '}')
}

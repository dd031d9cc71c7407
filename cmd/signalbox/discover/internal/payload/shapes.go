package payload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// KeysOf adds the paths of a document's scalars to out. Keys that are IDs become a wildcard.
func KeysOf(v *decode.Value, path string, out map[string]bool) {
	if v.Kind < decode.Array {
		if !vocab.TimeNames.MatchString(vocab.Snake(v.Key)) ||
			(strings.EqualFold(v.Key, "t") && len(v.Text) < len("100000")) { // a short t is a temperature, not a time
			out[path] = true
		}
		return
	}

	for i := range v.Members {
		m := &v.Members[i]
		name := m.Key
		onlyKey := path == "" && len(v.Members) == 1 // this key may be the message type
		if v.Kind == decode.Array || vocab.IsID(name) || onlyKey {
			name = "+"
		}
		KeysOf(m, path+"/"+name, out)

		rootElement := v.Kind == decode.Array && path == "" && m.Kind < decode.Array
		if rootElement && !vocab.FullTime.MatchString(v.Members[0].Text) { // arrays of equal length are similar
			out[fmt.Sprint("/+", i)] = true
		}
	}
}

// SingleValue returns the only value of a message, which the topic names, or nil.
func SingleValue(doc *decode.Value) *decode.Value { return cmp.Or(BareValue(doc), valueWithUnit(doc)) }

// BareValue returns a value that is accompanied only by metadata, or nil. It may be wrapped in an array, as in
// {"power":[{"value":5}]}.
func BareValue(doc *decode.Value) (v *decode.Value) {
	if doc.Kind < decode.Array {
		return doc
	}
	if doc.Kind == decode.Array {
		return nil
	}

	wrapped := len(doc.Members) == 1 && doc.Members[0].Kind == decode.Array && len(doc.Members[0].Members) == 1
	if wrapped && doc.Members[0].Members[0].Kind == decode.Object {
		return BareValue(&doc.Members[0].Members[0])
	}

	for i := range doc.Members {
		m := &doc.Members[i]
		switch {
		case vocab.GenericValue.MatchString(m.Key) && m.Kind < decode.Array && v == nil:
			v = m
		case m.Kind == decode.Object && v != nil && isMetadata(m):
		case m.Kind >= decode.Array ||
			(!vocab.ValueAttribute.MatchString(m.Key) && !vocab.TimeNames.MatchString(vocab.Snake(m.Key))):
			return nil
		}
	}
	return v
}

// OnlyField reports whether doc is a message with one number under any key, and an optional timestamp.
func OnlyField(doc *decode.Value) bool {
	rest := slices.DeleteFunc(slices.Clone(doc.Members), func(m decode.Value) bool {
		return m.Kind < decode.Array && vocab.TimeNames.MatchString(vocab.Snake(m.Key))
	})
	single := doc.Kind == decode.Object && len(rest) == 1
	return single && vocab.NumberText.MatchString(rest[0].Text) && !vocab.IsID(rest[0].Key)
}

// valueWithUnit returns the value of a message that otherwise has only a unit, strings and timestamps, or nil.
func valueWithUnit(doc *decode.Value) (v *decode.Value) {
	unit := false
	for i := range doc.Members {
		m := &doc.Members[i]
		switch _, number := decode.Number(m.Text); {
		case m.Kind == decode.Text && !number:
			// Here the message names the measurement, so the topic does not.
			if vocab.IsKnownWord(m.Text) && !vocab.IsUnitText(m.Text) && !vocab.ValueAttribute.MatchString(m.Key) {
				return nil
			}
			unit = unit || vocab.IsUnitText(m.Text) || vocab.UnitName.MatchString(vocab.Snake(m.Key))
		case vocab.TimeNames.MatchString(vocab.Snake(m.Key)):
		case m.Kind >= decode.Array || v != nil || !vocab.GenericValue.MatchString(m.Key):
			return nil
		default:
			v = m
		}
	}

	if !unit {
		return nil
	}
	return v
}

// isMetadata reports whether v is an object of strings, such as the device, its type and its gateway.
func isMetadata(v *decode.Value) bool {
	return !slices.ContainsFunc(v.Members, func(m decode.Value) bool { return m.Kind != decode.Text })
}

// OtherSize reports whether the fields x and y, whose statistics are p and q, each stay in a narrow range, at very
// different magnitudes.
func OtherSize(x, y string, p, q *Stats) bool {
	const (
		maxSpread = 5  // the largest ratio within one field
		minGap    = 50 // the smallest ratio between the fields
	)

	if p.Min > q.Min {
		p, q = q, p
	}
	stem := strings.TrimRight(x, "0123456789")
	if len(stem) >= 2 && vocab.SameStem(x, y) {
		return false
	}

	narrow := func(s *Stats) bool { return s.Min <= s.Max && s.Max < maxSpread*s.Min }
	apart := p.Min > 0 && q.Min > minGap*p.Max
	return apart && narrow(p) && narrow(q)
}

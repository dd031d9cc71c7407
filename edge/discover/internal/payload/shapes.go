package payload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/vocab"
)

// KeysOf lists the places of a document that have a value. The fields of an object whose names are ids are all the
// same to it.
func KeysOf(v *decode.Value, path string, out map[string]bool) {
	if v.Kind < decode.Array {
		if !vocab.TimeNames.MatchString(vocab.Snake(v.Key)) ||
			strings.EqualFold(v.Key, "t") && len(v.Text) < len("100000") { // a temperature
			out[path] = true
		}
		return
	}
	for i := range v.Members {
		m := &v.Members[i]
		name := m.Key
		// the one key of a message may be its kind
		if v.Kind == decode.Array || vocab.IsID(name) || path == "" && len(v.Members) == 1 {
			name = "+"
		}
		if KeysOf(m, path+"/"+name, out); v.Kind == decode.Array && path == "" && m.Kind < decode.Array &&
			!vocab.FullTime.MatchString(v.Members[0].Text) { // lists are alike when they are as long
			out[fmt.Sprint("/+", i)] = true
		}
	}
}

// SingleValue returns the value of a message that has only one: the topic says what it is.
func SingleValue(doc *decode.Value) *decode.Value { return cmp.Or(BareValue(doc), inUnit(doc)) }

// BareValue returns a value that nothing but what describes it stands beside. It may be in a list of its own:
// {"power":[{"value":5}]}.
func BareValue(doc *decode.Value) (v *decode.Value) {
	if doc.Kind < decode.Array {
		return doc
	}
	if doc.Kind == decode.Array {
		return nil
	}
	if len(doc.Members) == 1 && doc.Members[0].Kind == decode.Array && len(doc.Members[0].Members) == 1 &&
		doc.Members[0].Members[0].Kind == decode.Object {
		return BareValue(&doc.Members[0].Members[0])
	}
	for i := range doc.Members {
		m := &doc.Members[i]
		switch {
		case vocab.GenericValue.MatchString(m.Key) && m.Kind < decode.Array && v == nil:
			v = m
		case m.Kind == decode.Object && v != nil && saysWho(m):
		case m.Kind >= decode.Array ||
			!vocab.ValueAttribute.MatchString(m.Key) && !vocab.TimeNames.MatchString(vocab.Snake(m.Key)):
			return nil
		}
	}
	return v
}

// OnlyField reports a message with one number, whatever it is called, and perhaps its time.
func OnlyField(doc *decode.Value) bool {
	rest := slices.DeleteFunc(slices.Clone(doc.Members), func(m decode.Value) bool {
		return m.Kind < decode.Array && vocab.TimeNames.MatchString(vocab.Snake(m.Key))
	})
	return doc.Kind == decode.Object && len(rest) == 1 && vocab.NumberText.MatchString(rest[0].Text) &&
		!vocab.IsID(rest[0].Key)
}

// inUnit returns the value of a message that says its unit, and else only strings and times; nil if there is none.
func inUnit(doc *decode.Value) (v *decode.Value) {
	unit := false
	for i := range doc.Members {
		m := &doc.Members[i]
		switch _, number := decode.Number(m.Text); {
		case m.Kind == decode.Text && !number:
			// it says what is measured, so the topic does not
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

// saysWho reports an object of strings beside a value: the device, its type, who passed it on.
func saysWho(v *decode.Value) bool {
	return !slices.ContainsFunc(v.Members, func(m decode.Value) bool { return m.Kind != decode.Text })
}

// OtherSize reports numbers that two names have, of very different sizes, while those of one name are near each other.
func OtherSize(x, y string, p, q *Stats) bool {
	if p.Min > q.Min {
		p, q = q, p
	}
	stem := strings.TrimRight(x, "0123456789")
	return (len(stem) < 2 || !vocab.SameStem(x, y)) && p.Min > 0 && p.Min <= p.Max && q.Min <= q.Max && p.Max < 5*p.Min &&
		q.Max < 5*q.Min && q.Min > 50*p.Max
}

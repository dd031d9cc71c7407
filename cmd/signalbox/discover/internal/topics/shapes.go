package topics

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// shape summarizes the structure of messages. It shows whether topic levels name devices or measurements.
type shape struct {
	Keys  map[string]bool // the JSON fields, except ubiquitous ones
	plain *payload.Stats  // the values of single-value messages, or nil if there are none
	unit  string          // the unit from a field beside such a value

	numbers map[string]bool // the fields that hold measurements
}

// ShapeOf summarizes the first shapeSamples messages in list.
func ShapeOf(list []payload.Sample) *shape {
	s := &shape{}
	for _, m := range list[:min(len(list), shapeSamples)] {
		for i := range m.Docs {
			if v := payload.SingleValue(&m.Docs[i]); v != nil {
				if s.plain == nil {
					s.plain = &payload.Stats{}
				}
				for _, k := range m.Docs[i].Members {
					mayBeUnit := s.unit == "" && k.Kind == decode.Text && len(k.Text) > 0
					if vocab.UnitName.MatchString(vocab.Snake(k.Key)) || (mayBeUnit && vocab.IsUnitText(k.Text)) {
						s.unit = k.Text
					}
				}
				s.plain.Add(*v, m.At)
				continue
			}

			if s.Keys == nil {
				s.Keys = map[string]bool{}
				s.numbers = map[string]bool{}
			}
			payload.KeysOf(&m.Docs[i], "", s.Keys)
			collectNumericFields(&m.Docs[i], s.numbers)
		}
	}
	return s
}

// collectNumericFields collects the numeric fields of a document, except IDs, times and message counters.
func collectNumericFields(v *decode.Value, out map[string]bool) {
	for i := range v.Members {
		m := &v.Members[i]
		name := vocab.Snake(m.Key)
		measured := m.Kind == decode.Word && m.Key != "" && !vocab.TimeNames.MatchString(name)
		if measured && !vocab.NotAveraged.MatchString(name) && !vocab.ValueAttribute.MatchString(name) {
			out[name] = true
		}
		collectNumericFields(m, out)
	}
}

// disjointMeasurements reports whether two shapes both have measurements, but none in common. Separate streams are
// correct for them, whether they come from one device or two.
func disjointMeasurements(s, t *shape) bool {
	_, common := vocab.Similarity(s.numbers, t.numbers)
	return len(s.numbers) > 0 && len(t.numbers) > 0 && common == 0
}

// fewCommonMeasurements reports whether two single-topic subtrees share few measurements, as weather and water do.
func fewCommonMeasurements(s, t map[string]*shape) bool {
	const minMeasurements, fewInCommon = 4, 0.25
	if len(s) != 1 || len(t) != 1 {
		return false
	}
	for path, x := range s {
		y := t[path]
		if y != nil && min(len(x.numbers), len(y.numbers)) > 0 && len(x.numbers)+len(y.numbers) >= minMeasurements {
			share, _ := vocab.Similarity(x.numbers, y.numbers)
			return share < fewInCommon
		}
	}
	return false
}

// sameFields reports whether two sets of fields are similar. CSV lines always look alike, so they count only for
// related topics.
func sameFields(x, y map[string]bool, related bool) bool {
	share, _ := vocab.Similarity(x, y)
	return share >= halfOfFields && (related || !x["/+"])
}

// groupsDevices reports whether n is a word with an ID or several names below it.
func (n *Node) groupsDevices() bool {
	return !n.isID() && (len(n.children) > 1 || slices.ContainsFunc(n.children, (*Node).isID))
}

// differentKinds reports whether x and y are words for different kinds of device, or their devices share no measurement
// and no name.
func differentKinds(x, y *Node) bool {
	if !x.groupsDevices() || !y.groupsDevices() {
		return false
	}

	one := vocab.Singular(vocab.Snake(x.Text))
	other := vocab.Singular(vocab.Snake(y.Text))
	twoKinds := vocab.IsKind(one) && vocab.IsKind(other) && vocab.LastPart(one) != vocab.LastPart(other)
	word := func(k *Node) bool { return !k.isID() }
	if twoKinds && max(x.parents, y.parents) < 2 && !slices.ContainsFunc(slices.Concat(x.children, y.children), word) {
		return true // a fridge needs different limits from an oven
	}

	if slices.ContainsFunc(x.children, func(k *Node) bool { _, both := y.find(&k.Level); return both }) &&
		!(x.hasOwnNumbering() && y.hasOwnNumbering()) {
		return false
	}
	return disjointMeasurements(x.measured(), y.measured())
}

// hasOwnNumbering reports whether n is a word for a thing with small numbers below it. Each such thing has its own
// numbers, so silo/1 is not pump/1.
func (n *Node) hasOwnNumbering() bool {
	unknown := !vocab.IsKnownWord(n.Text) && !n.IsOfProgram() && !vocab.NamesQuantity(n.Text)
	thing := unknown || vocab.ActuatorName.MatchString(n.Text) || vocab.KindName.MatchString(n.Text)
	return thing && !slices.ContainsFunc(n.children, func(k *Node) bool {
		return !vocab.Digits.MatchString(k.Text) || len(k.Text) > 2
	})
}

// measured collects the measurement names below a node. A CSV line is represented by its length.
func (n *Node) measured() *shape {
	all := &shape{numbers: map[string]bool{}}
	for _, k := range n.children {
		maps.Copy(all.numbers, k.measured().numbers)
	}

	if s := n.shapes()[""]; s != nil {
		maps.Copy(all.numbers, s.numbers)
		maps.DeleteFunc(all.numbers, func(name string, _ bool) bool {
			return vocab.AlarmTerm.MatchString(name) || vocab.AnySenderTerm.MatchString(name) ||
				vocab.Diagnostic.MatchString(name)
		})
		if s.Keys["/+"] && len(s.numbers) == 0 {
			all.numbers[fmt.Sprint(len(s.Keys))] = true
		}
	}
	return all
}

// disjointMessages reports whether x and y are words whose devices send no field in common, as with boilers/b1 and
// meters/m1.
func disjointMessages(x, y *Node, path string) bool {
	s, t := x.shapes()[path].Keys, y.shapes()[path].Keys
	_, common := vocab.Similarity(s, t)
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	fewest := min(len(s), len(t))
	belowID := first == "+" && fewest > 1
	belowNumber := vocab.Numbered.MatchString(first) && fewest > 0
	devices := belowID || belowNumber
	return common == 0 && devices && neitherIsID(x, y)
}

// sameLayout reports whether two subtrees have the same topics and fields.
func sameLayout(x, y *Node) bool {
	return sameTopics(x.shapes(), y.shapes()) && maps.Equal(allKeys(x.shapes()), allKeys(y.shapes()))
}

// sameTopics reports whether two subtrees have the same topics.
func sameTopics(s, t map[string]*shape) bool {
	return len(s) == len(t) && !slices.ContainsFunc(slices.Collect(maps.Keys(s)), func(path string) bool {
		return t[path] == nil
	})
}

// measurementTopics returns the last level and depth of each single-value topic, or nil if there are other topics.
func measurementTopics(shapes map[string]*shape) map[string]bool {
	out := map[string]bool{}
	for path, s := range shapes {
		at := strings.LastIndexByte(path, '/')
		if s.plain == nil || at < 1 || !vocab.IsKnownWord(path[at+1:]) {
			return nil
		}
		out[strings.Repeat("/", strings.Count(path, "/"))+path[at+1:]] = true
	}
	return out
}

// onlyShape returns a node's only shape, if it is at the node or at a neutral level such as /state. A sibling topic
// with the unit is ignored.
func onlyShape(s map[string]*shape) (out *shape) {
	for path, sh := range s {
		last := strings.TrimPrefix(path, "/")
		switch meaningful := !slices.Contains([]string{"", "state", "value", "raw", "get"}, last) &&
			(sh.plain == nil || !vocab.NeutralLevel.MatchString(last)); {
		case len(s) > 1 && sh.plain != nil && vocab.UnitName.MatchString(vocab.Snake(last)):
		case out != nil || meaningful:
			return nil
		default:
			out = sh
		}
	}
	return out
}

// quantity returns the quantity that the value's unit implies, or "".
func (s *shape) quantity() string {
	if s.plain == nil {
		return ""
	}
	unit := cmp.Or(s.unit, s.plain.Unit)
	if unit == "" && s.plain.AreUnits() && len(s.plain.Distinct) == 1 {
		unit = s.plain.Distinct[0]
	}
	return cmp.Or(model.Quantities[unit], unit)
}

// unitsDiffer reports whether the values of two subtrees have units, and never those of the same quantity.
func unitsDiffer(s, t map[string]*shape) (differ bool) {
	for path, x := range s {
		if y := t[path]; y != nil && x.quantity() != "" && y.quantity() != "" {
			if x.quantity() == y.quantity() {
				return false
			}
			differ = true
		}
	}
	return differ
}

func allKeys(s map[string]*shape) map[string]bool {
	out := map[string]bool{}
	for _, x := range s {
		maps.Copy(out, x.Keys)
	}
	return out
}

// shapeSamples is how many messages of a topic determine its shape.
const shapeSamples = 20

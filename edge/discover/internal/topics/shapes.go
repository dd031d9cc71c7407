package topics

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// What messages look like says whether the names of their topics are devices or measurements.

// shape is what messages look like.
type shape struct {
	Keys  map[string]bool // of JSON, without those that many messages have
	plain *payload.Stats  // one value a message
	unit  string          // that a field beside it names

	numbers map[string]bool // those of keys that have measurements
}

func ShapeOf(list []payload.Sample) *shape {
	s := &shape{}
	for _, m := range list[:min(len(list), shapeSamples)] {
		for i := range m.Docs {
			if v := payload.SingleValue(&m.Docs[i]); v != nil {
				if s.plain == nil {
					s.plain = &payload.Stats{}
				}
				for _, k := range m.Docs[i].Members {
					if vocab.UnitName.MatchString(vocab.Snake(k.Key)) ||
						s.unit == "" && k.Kind == decode.Text && len(k.Text) > 0 && vocab.IsUnitText(k.Text) {
						s.unit = k.Text
					}
				}
				s.plain.Add(*v, m.At)
				continue
			}
			if s.Keys == nil {
				s.Keys, s.numbers = map[string]bool{}, map[string]bool{}
			}
			payload.KeysOf(&m.Docs[i], "", s.Keys)
			numbersOf(&m.Docs[i], s.numbers)
		}
	}
	return s
}

// numbersOf lists the fields of a document that have a number, and are no id, time or count of messages.
func numbersOf(v *decode.Value, out map[string]bool) {
	for i := range v.Members {
		m := &v.Members[i]
		if name := vocab.Snake(m.Key); m.Kind == decode.Word && m.Key != "" && !vocab.TimeNames.MatchString(name) &&
			!vocab.NotAveraged.MatchString(name) && !vocab.ValueAttribute.MatchString(name) {
			out[name] = true
		}
		numbersOf(m, out)
	}
}

// measureOthers reports two kinds of messages of which each has numbers, and none that the other has. In streams of
// their own they are right, whether they are of one device or of two.
func measureOthers(s, t *shape) bool {
	_, common := vocab.Similarity(s.numbers, t.numbers)
	return len(s.numbers) > 0 && len(t.numbers) > 0 && common == 0
}

// measureLittleAlike reports subtrees with one topic each, in whose messages few numbers have the same name: of the
// weather, and of the water.
func measureLittleAlike(s, t map[string]*shape) bool {
	for path, x := range s {
		if y := t[path]; y != nil && len(s) == 1 && len(t) == 1 && min(len(x.numbers), len(y.numbers)) > 0 &&
			len(x.numbers)+len(y.numbers) > 3 {
			share, _ := vocab.Similarity(x.numbers, y.numbers)
			return share < 0.25
		}
	}
	return false
}

// sameFields reports messages that look alike. Lines of values always do, so of things that are not near each other
// they say nothing.
func sameFields(x, y map[string]bool, near bool) bool {
	share, _ := vocab.Similarity(x, y)
	return share >= 0.5 && (near || !x["/+"])
}

// otherKinds reports two words whose devices measure nothing alike, and have no name in common.
func otherKinds(x, y *Node) bool {
	if x.isID() || y.isID() || len(x.children) < 2 && !slices.ContainsFunc(x.children, (*Node).isID) ||
		len(y.children) < 2 && !slices.ContainsFunc(y.children, (*Node).isID) {
		return false
	}
	if one, other := vocab.Singular(vocab.Snake(x.Text)), vocab.Singular(vocab.Snake(y.Text)); vocab.IsKind(one) &&
		vocab.IsKind(other) && vocab.LastPart(one) != vocab.LastPart(other) && x.parents < 2 && y.parents < 2 &&
		!slices.ContainsFunc(slices.Concat(x.children, y.children), func(k *Node) bool { return !k.isID() }) { // a fridge needs other limits than an oven
		return true
	}
	if slices.ContainsFunc(x.children, func(k *Node) bool { _, both := y.find(&k.Level); return both }) &&
		!(x.numbersItsOwn() && y.numbersItsOwn()) {
		return false
	}
	return measureOthers(x.measured(), y.measured())
}

// numbersItsOwn reports a word below which stand small numbers, and that says nothing of messages: silo 1 is not pump
// 1.
func (n *Node) numbersItsOwn() bool {
	what := !vocab.IsKnownWord(n.Text) && !n.IsOfProgram() && !vocab.NamesQuantity(n.Text) ||
		vocab.ActuatorName.MatchString(n.Text) || vocab.KindName.MatchString(n.Text)
	return what && !slices.ContainsFunc(n.children, func(k *Node) bool {
		return !vocab.Digits.MatchString(k.Text) || len(k.Text) > 2
	})
}

// measured has the names of all numbers in the messages below a node. A line of values has its length for a name.
func (n *Node) measured() *shape {
	all := &shape{numbers: map[string]bool{}}
	for _, k := range n.children {
		maps.Copy(all.numbers, k.measured().numbers)
	}
	if s := n.shapes()[""]; s != nil {
		maps.Copy(all.numbers, s.numbers)
		if maps.DeleteFunc(all.numbers, func(name string, _ bool) bool {
			return vocab.AlarmTerm.MatchString(name) || vocab.AnySenderTerm.MatchString(name) ||
				vocab.Diagnostic.MatchString(name)
		}); s.Keys["/+"] && len(s.numbers) == 0 {
			all.numbers[fmt.Sprint(len(s.Keys))] = true
		}
	}
	return all
}

// otherMessages reports two words below which devices send messages that have no field in common: boilers/b1 and
// meters/m1.
func otherMessages(x, y *Node, path string) bool {
	s, t := x.shapes()[path].Keys, y.shapes()[path].Keys
	_, common := vocab.Similarity(s, t)
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return common == 0 &&
		(first == "+" && len(s) > 1 && len(t) > 1 || vocab.Numbered.MatchString(first) && len(s) > 0 && len(t) > 0) &&
		!x.isID() && !y.isID()
}

// sameTopics reports subtrees with the same topics.
func sameTopics(s, t map[string]*shape) bool {
	return len(s) == len(t) && !slices.ContainsFunc(slices.Collect(maps.Keys(s)), func(path string) bool {
		return t[path] == nil
	})
}

// measurements are the last levels of topics with one value each, by how far below they are; nil if there are others.
func measurements(shapes map[string]*shape) map[string]bool {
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

// onlyShape returns the shape when there is only one below a node, and what follows its name says nothing: /state. A
// topic beside it may say its unit.
func onlyShape(s map[string]*shape) (out *shape) {
	for path, sh := range s {
		last := strings.TrimPrefix(path, "/")
		switch says := !slices.Contains([]string{"", "state", "value", "raw", "get"}, last) &&
			(sh.plain == nil || !vocab.NeutralLevel.MatchString(last)); {
		case len(s) > 1 && sh.plain != nil && vocab.UnitName.MatchString(vocab.Snake(last)):
		case out != nil || says:
			return nil
		default:
			out = sh
		}
	}
	return out
}

// quantity is what the unit says that a value measures, "" if there is none.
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

// unitsDiffer reports subtrees whose values have units, and never the same.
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

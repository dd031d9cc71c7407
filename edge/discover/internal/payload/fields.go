package payload

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
)

// Field is a place of a document, with what all messages have there.
type Field struct {
	Key      string
	Root     bool // the message itself
	Count    int
	Stats    Stats // of what is neither array nor object
	Objects  []Container
	Arrays   []Container
	Children []*Field // of the objects
	Index    map[string]*Field
}

// Container is an array or object of a message.
type Container struct {
	*decode.Value
	Received time.Time
}

// Format is how a payload is written: the keys of a mapping that say it.
type Format struct {
	Name string // of a mapping; "" if nobody can read it
	// cbor, msgpack, xml, senml, nmea, protobuf or sparkplug: format is json then, as paths see it. Of bytes it is text
	Packed     string
	Separator  string
	Encoding   string
	Header     bool   // csv: the first line has the names
	Schema     string // protobuf: the .proto file
	Message    string // and its message
	List       bool   // json: an array, not of objects
	Unreadable string // it cannot be read
}

// Sample is a message as its mapping will see it.
type Sample struct {
	*recording.Message
	Format Format
	Docs   []decode.Value // nil for line protocol and what cannot be read
	Lines  string         // line protocol
}

func (f *Field) Add(v *decode.Value, near time.Time) {
	switch f.Count++; v.Kind {
	case decode.Array:
		f.Arrays = append(f.Arrays, Container{v, near})
	case decode.Object:
		f.Objects = append(f.Objects, Container{v, near})
		for i := range v.Members {
			f.child(v.Members[i].Key).Add(&v.Members[i], near)
		}
	default:
		f.Stats.Add(*v, near)
	}
}

// FieldOf puts all that messages hold into one field.
func FieldOf(list []Sample) *Field {
	root := &Field{Root: true}
	for i := range list {
		for j := range list[i].Docs {
			root.Add(&list[i].Docs[j], list[i].At)
		}
	}
	return root
}

func (f *Field) child(key string) *Field {
	if k := f.Index[key]; k != nil {
		return k
	}
	if f.Index == nil {
		f.Index = map[string]*Field{}
	}
	f.Index[key] = &Field{Key: key}
	f.Children = append(f.Children, f.Index[key])
	return f.Index[key]
}

// MergeFields makes one field of many parts: the elements of arrays, or the fields of objects.
func MergeFields(key string, list []Container, want func(*decode.Value) bool) *Field {
	out := &Field{Key: key}
	for _, p := range list {
		for i := range p.Members {
			m := &p.Members[i]
			if want != nil && !want(m) {
				continue
			}
			if m.Kind == decode.Array && p.Kind == decode.Object { // under a name stand several
				for j := range m.Members {
					out.Add(&m.Members[j], p.Received)
				}
				continue
			}
			out.Add(m, p.Received)
		}
	}
	return out
}

// HasValues reports values that say something.
func (f *Field) HasValues() bool { return f.Stats.Count-f.Stats.Nulls-f.Stats.Unknown > 0 }

// Lengths returns how many elements the arrays have.
func (f *Field) Lengths() (least, most int) {
	least = len(f.Arrays[0].Members)
	for _, a := range f.Arrays {
		least, most = min(least, len(a.Members)), max(most, len(a.Members))
	}
	return least, most
}

// CalledAsValue reports the name of a measurement. What holds measurements itself is none, although chiller_a ends as
// a unit does.
func (f *Field) CalledAsValue() bool {
	name := f.Key[strings.LastIndexByte(f.Key, '/')+1:]
	return vocab.IsKnownWord(name) && (len(f.Children) < 2 || f.Described() || vocab.KnownWord.MatchString(name) ||
		!slices.ContainsFunc(f.Children, func(k *Field) bool { return vocab.HasMeasurement(k.Key) }))
}

// Grouped is 1 for several values below an address or a long number: others are compared with it.
func (f *Field) Grouped() int {
	if len(f.Children) > 1 && vocab.IsHardID(f.Key) {
		return 1
	}
	return 0
}

// Boxed reports a value in a list of its own: [21.5].
func (f *Field) Boxed() bool {
	return len(f.Arrays) == f.Count && f.Count > 0 && !slices.ContainsFunc(f.Arrays, func(a Container) bool {
		return len(a.Members) != 1 || a.Members[0].Kind >= decode.Array
	})
}

// Several reports an object whose own name says that it holds several things of a kind:
// "cameras":{"front":{…},"back":{…}}.
func (f *Field) Several() bool {
	said := func(k *Field) bool { return k.Described() && (vocab.IsKnownWord(k.Key) || vocab.HasMeasurement(k.Key)) }
	return vocab.Plural.MatchString(f.Key) && !vocab.VagueLevel.MatchString(f.Key) && len(f.Children) > 1 &&
		!slices.ContainsFunc(f.Children, said) && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		share, common := vocab.Similarity(f.Children[0].Members(), k.Members())
		return len(k.Objects) < k.Count || common < 2 || share < 0.8 || vocab.NumberedPart.MatchString(k.Key)
	})
}

// InTurn reports fields that differ in their numbers only, and of which each message has one: {"probe_1":…}, then
// {"probe_2":…}.
func (f *Field) InTurn() bool {
	return len(f.Children) > 1 && !slices.ContainsFunc(f.Objects, func(o Container) bool { return len(o.Members) != 1 }) &&
		!slices.ContainsFunc(f.Children, func(k *Field) bool { return !vocab.SameStem(k.Key, f.Children[0].Key) })
}

// OfPoints reports fields that are called by paths, and hold lists of values with their times:
// "plant/pump1/flow":[{"v":5,"ts":…}].
func (f *Field) OfPoints() bool {
	return len(f.Children) > 2 && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		return len(k.Arrays) < k.Count || !strings.ContainsAny(k.Key, "/.") ||
			!MergeFields(k.Key, k.Arrays, nil).Described()
	})
}

// OfGateway reports fields that each hold lists of values with their times, as ThingsBoard wants them of a gateway:
// "pump":[{"ts":…,"values":{…}}].
func (f *Field) OfGateway() bool {
	return len(f.Children) > 1 && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		item := MergeFields(k.Key, k.Arrays, nil)
		return item.Index["ts"] == nil || item.Index["values"] == nil
	})
}

// ByTime reports fields that are called by their times. The next message has others.
func (f *Field) ByTime() bool {
	return len(f.Children) > 0 && !slices.ContainsFunc(f.Children, func(k *Field) bool { return !k.calledByTime() })
}

func (f *Field) calledByTime() bool {
	return vocab.FullTime.MatchString(f.Key) && (NotNumber(f.Key) || vocab.UnixTime.MatchString(f.Key))
}

// InUnits reports fields that end with their units, which differ: F1_A, F1_kV. They are no devices, whatever they
// begin with.
func (f *Field) InUnits() bool {
	units := map[string]bool{}
	for _, k := range f.Children {
		if k.PairName() == "unit" { // [2.5,"kW"]
			units[k.Arrays[0].Members[1].Text] = true
		}
	}
	if len(units) > 1 {
		return true
	}
	for _, k := range f.Children {
		at := strings.LastIndexAny(k.Key, "_ -")
		if m := vocab.NumberWithUnit.FindStringSubmatch("1 " + k.Key[at+1:]); at < 0 || m == nil || m[2] == "" {
			return false
		}
		units[k.Key[at+1:]] = true
	}
	return len(units) > 1
}

// InSizes reports fields with one number each, of very different sizes: B12101 and B13003. Plain numbers of addresses
// are of devices.
func (f *Field) InSizes() bool {
	type number struct {
		key string
		v   *Stats
	}
	var list []number
	for _, k := range f.Children {
		if len(k.Children) == 1 && vocab.GenericValue.MatchString(k.Children[0].Key) {
			list = append(list, number{k.Key, &k.Children[0].Stats})
		} else if len(k.Objects)+len(k.Arrays) == 0 && k.Stats.Count > 0 && !vocab.IsHardID(k.Key) &&
			!vocab.TimeNames.MatchString(vocab.Snake(k.Key)) {
			list = append(list, number{k.Key, &k.Stats})
		}
	}
	return slices.ContainsFunc(list, func(x number) bool {
		return slices.ContainsFunc(list, func(y number) bool { return OtherSize(x.key, y.key, x.v, y.v) })
	})
}

func (f *Field) Members() map[string]bool {
	out := map[string]bool{}
	for _, k := range f.Children {
		out[k.Key] = true
	}
	return out
}

// Described reports a value with its unit, quality or time: a measurement, whatever its name is.
func (f *Field) Described() bool {
	for _, o := range f.Objects {
		if v := SingleValue(o.Value); v == nil {
			return false
		}
	}
	return len(f.Objects) > 0 || f.PairName() != ""
}

// PairName says what stands behind a number in lists of two, "unit" or "timestamp"; "" if they are other lists.
func (f *Field) PairName() string {
	second := &Stats{}
	for _, a := range f.Arrays {
		if len(a.Members) != 2 || !vocab.NumberText.MatchString(a.Members[0].Text) ||
			vocab.FullTime.MatchString(a.Members[0].Text) || a.Members[1].Kind >= decode.Array {
			return ""
		}
		second.Add(a.Members[1], a.Received)
	}
	switch {
	case second.AreUnits():
		return "unit"
	case second.AreTimes():
		return "timestamp"
	}
	return ""
}

// Mixed reports objects beside plain values.
func (f *Field) Mixed() bool {
	groups := 0
	for _, k := range f.Children {
		if len(k.Objects)+len(k.Arrays) > 0 {
			groups++
		}
	}
	return groups > 0 && groups < len(f.Children)
}

func (f *Field) Varied() bool {
	return len(f.Objects) > 2 && slices.ContainsFunc(f.Children, func(k *Field) bool { return k.Count*2 < len(f.Objects) })
}

// CalledLike reports two objects under addresses of one length: one may say nothing but that it is offline.
func (f *Field) CalledLike(o *Field) bool {
	return len(f.Objects) > 0 && len(o.Objects) > 0 && vocab.IsHardID(f.Key) && vocab.IsHardID(o.Key) &&
		len(f.Key) == len(o.Key)
}

// Like reports whether two fields look like two things of a kind.
func (f *Field) Like(o *Field) bool {
	if len(f.Objects) > 0 != (len(o.Objects) > 0) || len(f.Arrays) > 0 != (len(o.Arrays) > 0) {
		return false
	}
	if len(f.Objects)+len(f.Arrays) == 0 {
		return f.Stats.ColumnType("") == o.Stats.ColumnType("") || !f.HasValues() || !o.HasValues()
	}
	a, b := map[string]bool{}, map[string]bool{}
	for _, p := range slices.Concat(f.Objects, f.Arrays) {
		KeysOf(p.Value, "", a)
	}
	for _, p := range slices.Concat(o.Objects, o.Arrays) {
		KeysOf(p.Value, "", b)
	}
	share, common := vocab.Similarity(a, b)
	return share >= 0.5 || common > 0 && common == min(len(a), len(b))
}

// PathStep writes a field of a path.
func PathStep(key string) string {
	switch {
	case vocab.PlainKey.MatchString(key):
		return "." + key
	case strings.Contains(key, "']"):
		return "[" + strconv.Quote(key) + "]"
	}
	return "['" + key + "']"
}

// LacksZeros reports small counts that are never 0, and that their object sometimes lacks.
func (f *Field) LacksZeros() bool {
	other := func(k *Field) bool { return k.Stats.Numbers < k.Count || !k.Stats.Integers || k.Stats.Min < 1 }
	lacks := func(k *Field) bool { return k.Count < len(f.Objects) && k.Stats.Min <= 3 }
	// each has messages of its own
	inTurn := len(f.Children) > 1 && !slices.ContainsFunc(f.Objects, func(o Container) bool { return len(o.Members) != 1 })
	return vocab.CountsTerm.MatchString(vocab.Snake(f.Key)) && !inTurn && !slices.ContainsFunc(f.Children, other) &&
		slices.ContainsFunc(f.Children, lacks)
}

func NotNumber(text string) bool { return !vocab.NumberText.MatchString(text) }

// PathTo is the path of an object within another one.
func (f *Field) PathTo(inner *Field) (path string, found bool) {
	for _, k := range f.Children {
		if path, found := k.PathTo(inner); found {
			return PathStep(k.Key) + path, true
		}
	}
	return "", f == inner
}

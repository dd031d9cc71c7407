package payload

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

const (
	minSharedFields   = 2   // the fields that the items of a collection must have in common
	minItemSimilarity = 0.8 // the share of fields that those items must have in common
	minLikeSimilarity = 0.5 // the share of paths that two fields of one kind must have in common
	maxSmallCount     = 3   // a count this low can be expected to reach 0
)

// Field aggregates the values that all messages have at one path.
type Field struct {
	Key      string
	Root     bool // the field is the message itself
	Count    int
	Stats    Stats // the statistics of the scalar values
	Objects  []Container
	Arrays   []Container
	Children []*Field          // the fields of the objects
	Index    map[string]*Field // the children, by key
}

// Container is an array or object of a message.
type Container struct {
	*decode.Value
	Received time.Time
}

// Format describes a payload's encoding, in the terms of a mapping.
type Format struct {
	// Name is the mapping's format, or "" if the payload is unreadable.
	Name string
	// Packed is the actual format, where it differs from Name. It is cbor, msgpack, xml, senml, nmea, protobuf or
	// sparkplug if Name is json, and bytes if Name is text.
	Packed     string
	Separator  string
	Encoding   string
	Header     bool   // for CSV: the first line has the names
	Schema     string // for protobuf: the .proto file
	Message    string // for protobuf: the message type
	List       bool   // for JSON: the payload is an array without objects
	Unreadable string // why the payload cannot be parsed
}

// Sample is a message as its mapping will see it.
type Sample struct {
	*recording.Message
	Format Format
	Docs   []decode.Value // nil for line protocol and unreadable payloads
	Lines  string         // the payload, if it is line protocol
}

// Add records a value and, if it is an object, the values of its fields.
func (f *Field) Add(v *decode.Value, received time.Time) {
	f.Count++
	switch v.Kind {
	case decode.Array:
		f.Arrays = append(f.Arrays, Container{v, received})
	case decode.Object:
		f.Objects = append(f.Objects, Container{v, received})
		for i := range v.Members {
			f.child(v.Members[i].Key).Add(&v.Members[i], received)
		}
	default:
		f.Stats.Add(*v, received)
	}
}

// FieldOf merges the documents of all samples into one root field.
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

// MergeFields merges the elements of arrays, or the fields of objects, into one field. Unless want is nil, it selects
// the values to merge.
func MergeFields(key string, list []Container, want func(*decode.Value) bool) *Field {
	out := &Field{Key: key}
	for _, p := range list {
		for i := range p.Members {
			m := &p.Members[i]
			if want != nil && !want(m) {
				continue
			}

			if m.Kind == decode.Array && p.Kind == decode.Object { // several items under one key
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

// HasValues reports whether any value is neither null nor a placeholder such as n/a.
func (f *Field) HasValues() bool { return f.Stats.Count-f.Stats.Nulls-f.Stats.Unknown > 0 }

// Lengths returns the smallest and the largest length of the arrays.
func (f *Field) Lengths() (least, most int) {
	least = len(f.Arrays[0].Members)
	for _, a := range f.Arrays {
		least = min(least, len(a.Members))
		most = max(most, len(a.Members))
	}
	return least, most
}

// CalledAsValue reports whether the key names a measurement. An object that contains measurements is not one,
// even if its key seems to end in a unit, as chiller_a does.
func (f *Field) CalledAsValue() bool {
	name := f.Key[strings.LastIndexByte(f.Key, '/')+1:]
	if !vocab.IsKnownWord(name) {
		return false
	}
	single := len(f.Children) < 2 || f.Described()
	return single || vocab.KnownWord.MatchString(name) ||
		!slices.ContainsFunc(f.Children, func(k *Field) bool { return vocab.HasMeasurement(k.Key) })
}

// Grouped returns 1 if the field holds several values and its key is an address or a long number, and otherwise 0. Such
// a field sorts first, so that its siblings are compared with it.
func (f *Field) Grouped() int {
	if len(f.Children) > 1 && vocab.IsHardID(f.Key) {
		return 1
	}
	return 0
}

// Boxed reports whether every value is a scalar wrapped in an array, such as [21.5].
func (f *Field) Boxed() bool {
	return len(f.Arrays) == f.Count && f.Count > 0 && !slices.ContainsFunc(f.Arrays, func(a Container) bool {
		return len(a.Members) != 1 || a.Members[0].Kind >= decode.Array
	})
}

// Several reports whether the field is a collection of similar objects under a plural key, such as
// "cameras":{"front":{…},"back":{…}}.
func (f *Field) Several() bool {
	if !vocab.Plural.MatchString(f.Key) || vocab.VagueLevel.MatchString(f.Key) || len(f.Children) < 2 {
		return false
	}
	isMeasurement := func(k *Field) bool {
		return k.Described() && (vocab.IsKnownWord(k.Key) || vocab.HasMeasurement(k.Key))
	}
	return !slices.ContainsFunc(f.Children, isMeasurement) && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		share, common := vocab.Similarity(f.Children[0].Members(), k.Members())
		differs := common < minSharedFields || share < minItemSimilarity
		return len(k.Objects) < k.Count || differs || vocab.NumberedPart.MatchString(k.Key)
	})
}

// InTurn reports whether the children are numbered and arrive one per message, as in {"probe_1":…}, then {"probe_2":…}.
func (f *Field) InTurn() bool {
	return f.oneChildPerObject() &&
		!slices.ContainsFunc(f.Children, func(k *Field) bool { return !vocab.SameStem(k.Key, f.Children[0].Key) })
}

// oneChildPerObject reports whether the field has several children that never arrive together.
func (f *Field) oneChildPerObject() bool {
	return len(f.Children) > 1 && !slices.ContainsFunc(f.Objects, func(o Container) bool { return len(o.Members) != 1 })
}

// OfPoints reports whether the children are arrays of timestamped values that are keyed by path, such as
// "plant/pump1/flow":[{"v":5,"ts":…}].
func (f *Field) OfPoints() bool {
	return len(f.Children) > 2 && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		return len(k.Arrays) < k.Count || !strings.ContainsAny(k.Key, "/.") ||
			!MergeFields(k.Key, k.Arrays, nil).Described()
	})
}

// OfGateway reports whether the field has the ThingsBoard gateway format, with an array of timestamped values per
// device, such as "pump":[{"ts":…,"values":{…}}].
func (f *Field) OfGateway() bool {
	return len(f.Children) > 1 && !slices.ContainsFunc(f.Children, func(k *Field) bool {
		item := MergeFields(k.Key, k.Arrays, nil)
		return item.Index["ts"] == nil || item.Index["values"] == nil
	})
}

// ByTime reports whether the children are keyed by timestamp, so that their keys change with every message.
func (f *Field) ByTime() bool {
	return len(f.Children) > 0 && !slices.ContainsFunc(f.Children, func(k *Field) bool { return !k.hasTimeKey() })
}

func (f *Field) hasTimeKey() bool {
	return vocab.FullTime.MatchString(f.Key) && (NotNumber(f.Key) || vocab.UnixTime.MatchString(f.Key))
}

// InUnits reports whether the children have different units, in their values or at the end of their keys, as F1_A and
// F1_kV do. They are then not devices, whatever their prefix.
func (f *Field) InUnits() bool {
	units := map[string]bool{}
	for _, k := range f.Children {
		if k.PairName() == "unit" { // such as [2.5,"kW"]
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

// InSizes reports whether numeric children, such as B12101 and B13003, have values that differ greatly in magnitude.
// Scalars keyed by an address are ignored, because those keys are devices.
func (f *Field) InSizes() bool {
	type number struct {
		key string
		v   *Stats
	}
	var list []number
	for _, k := range f.Children {
		scalar := len(k.Objects)+len(k.Arrays) == 0 && k.Stats.Count > 0
		if len(k.Children) == 1 && vocab.GenericValue.MatchString(k.Children[0].Key) {
			list = append(list, number{k.Key, &k.Children[0].Stats})
		} else if scalar && !vocab.IsHardID(k.Key) && !vocab.TimeNames.MatchString(vocab.Snake(k.Key)) {
			list = append(list, number{k.Key, &k.Stats})
		}
	}

	return slices.ContainsFunc(list, func(x number) bool {
		return slices.ContainsFunc(list, func(y number) bool { return OtherSize(x.key, y.key, x.v, y.v) })
	})
}

// Members returns the set of the children's keys.
func (f *Field) Members() map[string]bool {
	out := map[string]bool{}
	for _, k := range f.Children {
		out[k.Key] = true
	}
	return out
}

// Described reports whether the field is a value with its unit, quality or time. It is then a measurement, whatever its
// name is.
func (f *Field) Described() bool {
	for _, o := range f.Objects {
		if v := SingleValue(o.Value); v == nil {
			return false
		}
	}
	return len(f.Objects) > 0 || f.PairName() != ""
}

// PairName returns what follows the number in two-element arrays: "unit" or "timestamp", or "" for other arrays.
func (f *Field) PairName() string {
	second := &Stats{}
	for _, a := range f.Arrays {
		isPair := len(a.Members) == 2 && a.Members[1].Kind < decode.Array
		if !isPair || !vocab.NumberText.MatchString(a.Members[0].Text) || vocab.FullTime.MatchString(a.Members[0].Text) {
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

// Mixed reports whether the field is an object with both nested and scalar fields.
func (f *Field) Mixed() bool {
	groups := 0
	for _, k := range f.Children {
		if len(k.Objects)+len(k.Arrays) > 0 {
			groups++
		}
	}
	return groups > 0 && groups < len(f.Children)
}

// Varied reports whether some field is missing from most of the objects.
func (f *Field) Varied() bool {
	return len(f.Objects) > 2 && slices.ContainsFunc(f.Children, func(k *Field) bool { return k.Count*2 < len(f.Objects) })
}

// CalledLike reports whether f and o are objects keyed by addresses of equal length. Their fields may differ if one
// device is offline.
func (f *Field) CalledLike(o *Field) bool {
	addressed := func(k *Field) bool { return len(k.Objects) > 0 && vocab.IsHardID(k.Key) }
	return len(f.Key) == len(o.Key) && addressed(f) && addressed(o)
}

// Like reports whether two fields have a similar structure.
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
	return share >= minLikeSimilarity || (common > 0 && common == min(len(a), len(b)))
}

// PathStep formats a key as a JSONPath segment.
func PathStep(key string) string {
	switch {
	case vocab.PlainKey.MatchString(key):
		return "." + key
	case strings.Contains(key, "']"):
		return "[" + strconv.Quote(key) + "]"
	}
	return "['" + key + "']"
}

// LacksZeros reports whether the children are small counts that seem to be omitted when they are 0.
func (f *Field) LacksZeros() bool {
	if !vocab.CountsTerm.MatchString(vocab.Snake(f.Key)) || f.oneChildPerObject() {
		return false
	}
	notCount := func(k *Field) bool { return k.Stats.Numbers < k.Count || !k.Stats.Integers || k.Stats.Min < 1 }
	omitted := func(k *Field) bool { return k.Count < len(f.Objects) && k.Stats.Min <= maxSmallCount }
	return !slices.ContainsFunc(f.Children, notCount) && slices.ContainsFunc(f.Children, omitted)
}

func NotNumber(text string) bool { return !vocab.NumberText.MatchString(text) }

// PathTo returns the path from f to a nested field.
func (f *Field) PathTo(inner *Field) (path string, found bool) {
	for _, k := range f.Children {
		if path, found := k.PathTo(inner); found {
			return PathStep(k.Key) + path, true
		}
	}
	return "", f == inner
}

package model

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

const (
	maxSymbolLength  = 3 // the length of the longest symbol, such as t1
	minDeviceFields  = 3 // this many similar fields suggest devices, even if not all names are IDs
	minVaryingFields = 4 // this many are needed if the only evidence is that messages have different ones
	minTwinFields    = 3 // if there are just two objects, they must share this many fields to be devices
)

// FieldDevices returns the fields of an object that are named after devices, and whether all of its fields are.
func FieldDevices(f *payload.Field) (list []*payload.Field, all bool) {
	if f.Several() || f.InTurn() || f.ByTime() {
		return f.Children, true
	}
	if f.OfPoints() || f.OfGateway() {
		return f.Children, true
	}

	children := slices.Clone(f.Children)
	slices.SortStableFunc(children, func(x, y *payload.Field) int { return cmp.Compare(y.Grouped(), x.Grouped()) })
	flat := len(children) > 0 && children[0].Grouped() == 0
	if f.InUnits() || (flat && f.InSizes()) {
		return nil, false
	}

	d := deviceFields{parent: f, stems: map[string]bool{}}
	for _, k := range children {
		d.add(k)
	}
	if len(d.list) == 0 || d.areProperties() || !d.areDevices() {
		return nil, false
	}
	return d.list, len(d.list) == len(f.Children)
}

// deviceFields collects the fields of an object that may be devices.
type deviceFields struct {
	parent        *payload.Field
	list          []*payload.Field
	names         []string
	stems         map[string]bool // the names without their trailing digits
	ids, hardIDs  int             // how many of the names are IDs, and hard IDs
	values, times int             // how many fields of parent are named like a value, and like a time
	hasLongName   bool
}

func (d *deviceFields) add(k *payload.Field) {
	if vocab.TimeNames.MatchString(vocab.Snake(k.Key)) {
		d.times++
	}

	unlikeFirst := d.list != nil && !d.list[0].Like(k) && !d.list[0].CalledLike(k)
	if unlikeFirst || (isScalar(k) && d.parent.Mixed()) {
		return
	}
	if isValueField(d.parent, k) {
		d.values++
		return
	}

	d.list = append(d.list, k)
	d.names = append(d.names, k.Key)
	if vocab.IsHardID(k.Key) {
		d.hardIDs++
	}
	if vocab.IsID(k.Key) {
		d.ids++
	}
	d.hasLongName = d.hasLongName || len(k.Key) > maxSymbolLength
	d.stems[strings.TrimRight(k.Key, "0123456789")] = true
}

// areProperties reports whether the fields describe a single device.
func (d *deviceFields) areProperties() bool {
	if every(d.names, vocab.Symbol.MatchString) { // such as U1, U2 and U3
		return true
	}
	if !vocab.AreProperties(d.names) || vocab.HaveDevices(d.names) {
		return false
	}
	return !vocab.Temperature.MatchString(vocab.Snake(d.parent.Key)) &&
		!slices.ContainsFunc(d.list[0].Children, func(k *payload.Field) bool { return vocab.NamesQuantity(k.Key) })
}

func (d *deviceFields) areDevices() bool {
	if isScalar(d.list[0]) || slices.ContainsFunc(d.list, (*payload.Field).Boxed) {
		return d.scalarsAreDevices()
	}
	return d.containersAreDevices()
}

// containersAreDevices reports whether fields that hold objects or lists are devices.
func (d *deviceFields) containersAreDevices() bool {
	n := len(d.list)
	first := d.list[0]
	switch {
	case d.hardIDs == n:
		return true
	case n == 1:
		return false
	case n == len(d.parent.Children), d.ids == n && d.values == 0:
		return true
	}

	enough := n >= minDeviceFields ||
		(len(first.Children) >= minTwinFields && maps.Equal(first.Members(), d.list[1].Members()))
	return enough && n+d.times == len(d.parent.Children)
}

// scalarsAreDevices reports whether fields that hold one value each are devices.
func (d *deviceFields) scalarsAreDevices() bool {
	n := len(d.list)
	switch {
	case d.hardIDs == 0 && !d.hasLongName && len(d.stems) > 1: // t1, t2 and p are measurements of one device
		return false
	case every(d.names, func(name string) bool { return vocab.OneDeviceTerm.MatchString(vocab.Snake(name)) }):
		return false
	case d.hardIDs == n:
		return true
	case n != len(d.parent.Children):
		return false
	case d.ids == n && n > 1:
		return true
	case n >= minDeviceFields && d.ids*2 >= n && d.list[0].Stats.ColumnType("") == "DOUBLE":
		return true // such as freezer1, freezer2 and cellar
	}

	return n >= minVaryingFields && d.parent.Varied() && !slices.ContainsFunc(d.names, func(name string) bool {
		return matchesAny(name, vocab.ValueAttribute, vocab.GenericValue)
	})
}

func isScalar(f *payload.Field) bool { return len(f.Objects)+len(f.Arrays) == 0 }

// isValueField reports whether the field k of f is named like a value, a part or a time rather than a device.
func isValueField(f, k *payload.Field) bool {
	switch {
	case k.CalledAsValue() && !isHomonym(f, k), matchesAny(k.Key, vocab.SideName, vocab.OfSpan):
		return true
	case isScalar(k) && (vocab.HasMeasurement(k.Key) || vocab.KeyName.MatchString(vocab.Snake(k.Key))):
		return true
	}
	return vocab.TimeNames.MatchString(vocab.Snake(k.Key)) || (!vocab.IsID(k.Key) && k.Described())
}

// isHomonym reports whether the field k of f, despite its name, has the same measurements as a sibling device.
func isHomonym(f, k *payload.Field) bool {
	members := k.Members()
	for _, inner := range k.Children {
		maps.Copy(members, inner.Members())
	}
	mayBeDevice := vocab.MayBeHomonym(k.Key) && len(k.Objects) == k.Count && !k.Described()
	return mayBeDevice && vocab.AnyNamesQuantity(members) && slices.ContainsFunc(f.Children, func(o *payload.Field) bool {
		isOtherDevice := o != k && IsOwnName(o.Key)
		return isOtherDevice && maps.Equal(k.Members(), o.Members()) && k.Like(o)
	})
}

package model

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// FieldDevices returns the fields of an object whose names are those of devices, and whether these are all of them.
func FieldDevices(f *payload.Field) (list []*payload.Field, all bool) {
	if f.Several() || f.InTurn() || f.ByTime() || f.OfPoints() || f.OfGateway() {
		return f.Children, true
	}
	kids := slices.Clone(f.Children)
	slices.SortStableFunc(kids, func(x, y *payload.Field) int { return cmp.Compare(y.Grouped(), x.Grouped()) })
	if f.InUnits() || len(kids) > 0 && kids[0].Grouped() == 0 && f.InSizes() {
		return nil, false
	}
	hard, ids, words, times := 0, 0, 0, 0
	says := false // a name that is more than t1
	stems := map[string]bool{}
	var names []string
	for _, k := range kids {
		if vocab.TimeNames.MatchString(vocab.Snake(k.Key)) {
			times++
		}
		if list != nil && !list[0].Like(k) && !list[0].CalledLike(k) || len(k.Objects)+len(k.Arrays) == 0 && f.Mixed() {
			continue
		}
		if k.CalledAsValue() && !isHomonym(f, k) || vocab.SideName.MatchString(k.Key) || vocab.OfSpan.MatchString(k.Key) ||
			len(k.Objects)+len(k.Arrays) == 0 &&
				(vocab.HasMeasurement(k.Key) || vocab.KeyName.MatchString(vocab.Snake(k.Key))) ||
			vocab.TimeNames.MatchString(vocab.Snake(k.Key)) || !vocab.IsID(k.Key) && k.Described() {
			words++
			continue
		}
		if list, names = append(list, k), append(names, k.Key); vocab.IsHardID(k.Key) {
			hard++
		}
		if vocab.IsID(k.Key) {
			ids++
		}
		says = says || len(k.Key) > 3
		stems[strings.TrimRight(k.Key, "0123456789")] = true
	}
	if len(list) == 0 {
		return nil, false
	}
	if vocab.AreProperties(names) && !vocab.HaveDevices(names) && !vocab.Temperature.MatchString(vocab.Snake(f.Key)) &&
		!slices.ContainsFunc(list[0].Children, func(k *payload.Field) bool { return vocab.NamesQuantity(k.Key) }) ||
		!slices.ContainsFunc(list, func(k *payload.Field) bool { return !vocab.Symbol.MatchString(k.Key) }) { // U1, U2 and U3 are of one device
		return nil, false
	}
	all = len(list) == len(f.Children)
	groups := len(list[0].Objects)+len(list[0].Arrays) > 0 && !slices.ContainsFunc(list, (*payload.Field).Boxed)
	switch {
	case !groups && hard == 0 && !says && len(stems) > 1: // t1, t2, p: what one device measures
	case !groups && !slices.ContainsFunc(names, func(name string) bool {
		return !vocab.OneDeviceTerm.MatchString(vocab.Snake(name))
	}):
	case hard == len(list), all && (ids == len(list) || groups) && len(list) > 1,
		groups && ids == len(list) && len(list) > 1 && words == 0,
		groups && (len(list) > 2 ||
			len(list) == 2 && len(list[0].Children) > 2 && maps.Equal(list[0].Members(), list[1].Members())) &&
			len(list)+times == len(f.Children):
		return list, all
	// freezer1, freezer2, cellar
	case !groups && all && len(list) > 2 && ids*2 >= len(list) && list[0].Stats.ColumnType("") == "DOUBLE":
		return list, all
	case !groups && all && len(list) > 3 && f.Varied() && !slices.ContainsFunc(list, func(k *payload.Field) bool {
		return vocab.ValueAttribute.MatchString(k.Key) || vocab.GenericValue.MatchString(k.Key)
	}):
		return list, all // now these, now those
	}
	return nil, false
}

// isHomonym reports a field of an object that has the measurements of a device beside it.
func isHomonym(f *payload.Field, k *payload.Field) bool {
	members := k.Members()
	for _, inner := range k.Children {
		maps.Copy(members, inner.Members())
	}
	return vocab.MayBeHomonym(k.Key) && len(k.Objects) == k.Count && !k.Described() && vocab.AnyNamesQuantity(members) &&
		slices.ContainsFunc(f.Children, func(o *payload.Field) bool {
			return o != k && IsOwnName(o.Key) && maps.Equal(k.Members(), o.Members()) && k.Like(o)
		})
}

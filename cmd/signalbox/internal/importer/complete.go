package importer

import (
	"bytes"
	"slices"
	"strings"

	"signalbox/engine/codec"
	"signalbox/engine/column"
)

// complete gives the missing values of a new reading to the widest stored one that it repeats. rest has these values,
// with the time, the key and the labels. It fails if another file has given the reading other values.
func (o *overlap) complete(d *decoded, rest []column.Datum) bool {
	width := func(x *decoded) int { return strings.Count(x.has, "\x01") }
	target := slices.MaxFunc(d.partners, func(a, b *decoded) int { return width(a) - width(b) })
	added := slices.Clone(rest)
	for i, f := range o.schema.Fields {
		if d.stored[i] && target.has[i] == 0 { // a label of another stored reading
			added[i] = column.NullDatum
		}
		if target.added == nil || target.added[i].Null {
			continue
		}
		earlier := codec.AppendValue(nil, f.Type, target.added[i])
		if !added[i].Null && !bytes.Equal(earlier, codec.AppendValue(nil, f.Type, added[i])) {
			return false
		}
		added[i] = target.added[i]
	}
	if target.added == nil {
		o.completed++
	}
	if target.added == nil || !o.archived[d.source] {
		target.addedBy = d.source
	}
	target.added = added
	return true
}

// completions returns two rows for each stored reading that is replaced, see catalog.ImportComplete. The other readings
// of its device and time are replaced too, unchanged, so that they keep their order.
func (o *overlap) completions(stored []*decoded) (pairs []reading) {
	sources := map[string]uint64{} // by device
	for _, d := range stored {
		if d.added == nil {
			continue
		}
		if device := o.values(d, o.key); sources[device] == inHistory || !o.archived[d.addedBy] {
			sources[device] = d.addedBy
		}
	}
	if len(sources) == 0 {
		return nil
	}
	for _, d := range stored {
		source, replaced := sources[o.values(d, o.key)]
		if !replaced {
			continue
		}
		added := d.added
		if added == nil {
			added = d.row
		}
		pairs = append(pairs, reading{source, appendCells(nil, o.schema, d.row)},
			reading{source, appendCells(nil, o.schema, added)})
	}
	return pairs
}

package importer

import (
	"bytes"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// To complete a stored reading is to fill its NULL columns with values from the files. The type overlap has an example,
// and decodedReading explains partners, has and added. dedup.go defines sources.

// complete records that the new reading d adds values to a stored reading that it duplicates. Of several such stored
// readings, it chooses the one with the most non-NULL columns. rest holds the values to add, together with the time,
// the key and the labels.
//
// It returns false and changes nothing if another new reading has already added different values.
func (o *overlap) complete(d *decodedReading, rest []column.Datum) bool {
	valueCount := func(x *decodedReading) int { return strings.Count(x.has, "\x01") }
	target := slices.MaxFunc(d.partners, func(a, b *decodedReading) int { return valueCount(a) - valueCount(b) })

	// Merge the values with those that the target has already received.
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
	// The completion counts as coming from the archive only if all of its values do.
	if target.added == nil || !o.archived[d.source] {
		target.addedBy = d.source
	}
	target.added = added
	return true
}

// completions returns two rows for each stored reading that is replaced, as catalog.ImportComplete expects: the stored
// row, and then the values to add. The other readings of the same device and time are also replaced, with unchanged
// values, so that they keep their order.
func (o *overlap) completions(stored []*decodedReading) (pairs []reading) {
	// sources maps each device that has a completed reading to the source of the added values. A source outside the
	// archive takes precedence. A missing entry reads as inHistory, which is 0.
	sources := map[string]uint64{}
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

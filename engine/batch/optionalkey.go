package batch

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/plan"
)

// This file handles readings that lack the name of their meter. If a house has readings of meter A and readings whose
// meter is NULL, these are two partitions. They become one if A is the only meter of that house, and the values look
// like one counter. That takes two passes: note sees all partitions first, and merge then joins them.
// optionalKeys implements plan.Analytic.OptionalLastKey, which lets the rows whose last partition key is NULL join the
// partition that has a value there, if there is only one. It maps the encoded other keys to the values seen in the last
// key. It is nil without that option.
type optionalKeys map[string]optionalKey

// optionalKey summarizes the values of the last partition key among the rows whose other keys are equal.
type optionalKey struct {
	first   string // the first value other than NULL
	several bool   // a different value has been seen too
}

func newOptionalKeys(n *plan.Analytic) optionalKeys {
	if !n.OptionalLastKey {
		return nil
	}
	return optionalKeys{}
}

// splitKey encodes all keys of a row but the last, and separately the last key, which gives "" if it is NULL.
func splitKey(keys []*column.Column, row int32) (others, last string) {
	at := len(keys) - 1
	if !keys[at].IsNull(int(row)) {
		last = string(appendKey(nil, keys[at:], int(row)))
	}
	return string(appendKey(nil, keys[:at], int(row))), last
}

// note records the last key of each partition, and returns by how many bytes the map has grown.
func (o optionalKeys) note(keys []*column.Column, partitions [][]int32) (bytes int64) {
	if o == nil {
		return 0
	}
	for _, rows := range partitions {
		others, last := splitKey(keys, rows[0])
		switch known, found := o[others]; {
		case last == "":
		case !found:
			o[others] = optionalKey{first: last}
			bytes += groupBytes + int64(len(others)+len(last))
		case last != known.first:
			o[others] = optionalKey{known.first, true}
		}
	}
	return bytes
}

// appendSpoolKey is like appendKey, but gives the same bytes for the two partitions that merge may join, so that they
// are spooled to the same bucket. The row must have been noted.
func (o optionalKeys) appendSpoolKey(b []byte, keys []*column.Column, row int32) []byte {
	if o != nil {
		if others, last := splitKey(keys, row); last == "" || last == o[others].first {
			return append(b, others...)
		}
	}
	return appendKey(b, keys, int(row))
}

// merge combines each partition whose last key is NULL with the partition that has the same other keys, if there is
// exactly one. join returns the combined rows, or nil to keep the two apart. All of the input must have been noted.
func (o optionalKeys) merge(keys []*column.Column, partitions [][]int32, join func(a, b []int32) []int32) [][]int32 {
	if o == nil {
		return partitions
	}

	var merged [][]int32
	index := map[string]int{}
	for _, rows := range partitions {
		others, _ := splitKey(keys, rows[0])
		if i, found := index[others]; found && !o[others].several {
			if both := join(merged[i], rows); both != nil {
				merged[i] = both
				continue
			}
		}
		index[others] = len(merged)
		merged = append(merged, rows)
	}
	return merged
}

// joinPartitions returns the rows of a and b together if their values look like the readings of one counter, and
// otherwise nil. For that, no counter may fall more often in the combined rows than in a and b separately, and some
// counter must rise and alternate between them. order has the sort keys, and args has the arguments of all calls.
func (x *run) joinPartitions(n *plan.Analytic, a, b []int32, order, args []*column.Column) []int32 {
	both := slices.Concat(a, b)
	slices.Sort(both)
	inA := slices.Sorted(slices.Values(a))
	for _, rows := range [][]int32{a, b, both} {
		x.sortRows(rows, n.Order, order)
	}

	agree := false
	for i, c := range n.Calls {
		if slices.Contains(n.Counters, i) {
			counter := args[len(c.Args)-1]
			if countFalls(both, counter) > countFalls(a, counter)+countFalls(b, counter) {
				return nil
			}
			agree = agree || (alternate(both, inA, counter) && rises(both, counter))
		}
		args = args[len(c.Args):]
	}
	if !agree {
		return nil
	}
	return both
}

// alternate reports whether a reading of one partition lies between two readings of the other. If none does, one meter
// may have replaced another. rows are the sorted rows of both, and first has the row numbers of one partition in
// ascending order.
func alternate(rows, first []int32, readings *column.Column) bool {
	// turns records which partition each run of consecutive readings belongs to. A third run means that one partition
	// has resumed.
	var turns []bool
	for _, r := range rows {
		_, inFirst := slices.BinarySearch(first, r)
		if readings.IsNull(int(r)) || (len(turns) > 0 && turns[len(turns)-1] == inFirst) {
			continue
		}
		turns = append(turns, inFirst)
		if len(turns) > 2 {
			return true
		}
	}
	return false
}

// rises reports whether a counter ever increases. Two counters that stay at zero give no evidence that they belong to
// the same meter.
func rises(rows []int32, readings *column.Column) bool {
	last := math.Inf(1)
	for _, r := range rows {
		if readings.IsNull(int(r)) {
			continue
		}

		value := counterValue(readings, r)
		if value > last {
			return true
		}
		last = value
	}
	return false
}

// countFalls counts how often a counter decreases from one reading to the next.
func countFalls(rows []int32, readings *column.Column) (falls int) {
	last := math.Inf(-1)
	for _, r := range rows {
		if readings.IsNull(int(r)) {
			continue
		}
		value := counterValue(readings, r)
		if value < last {
			falls++
		}
		last = value
	}
	return falls
}

// counterValue returns the value of a reading that is not NULL; see plan.Analytic.Counters.
func counterValue(readings *column.Column, r int32) float64 {
	if readings.Type.Kind == column.Struct {
		return readings.Any[r].L[1].F
	}
	return readings.F64[r]
}

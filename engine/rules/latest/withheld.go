package latest

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

// A live version is stale in the columns that it carries over from before an outage, because the backlog may have newer
// values for them. Together with the live values, they may describe a state that the device never had. A rule that
// judges such a column gets the version only when the backlog has supplied the column.

// Bounds of the wait for a column that is still stale. Beyond them, the column gets the value that the backlog has supplied
// so far, so that a person hears of the device's current state. Versions of its past keep waiting.
const (
	maxWithheld     = 256            // versions per key
	maxWithheldTime = 60 * 1_000_000 // µs
)

// allFresh is laneValues.fresh when no column is stale.
const allFresh = ^uint64(0)

// withheldVersion is a stale version that waits in its lane.
type withheldVersion struct {
	at     int64
	stale  uint64 // the stale columns; see Recorder.sets
	values string // the encoded values of Recorder.columns
	// supplied says that values already has what the backlog has supplied for the stale columns.
	supplied bool
}

// allSets returns the bits of all columns with a FILTER.
func (r *Recorder) allSets() uint64 { return allFresh >> (64 - min(64, len(r.filtered))) }

// withhold stores the stale versions among v in their lanes. lanes has the key in Lanes of each version.
func (r *Recorder) withhold(v *Versions, lanes []string, times func(i int) int64) {
	var columns []*column.Column
	for _, c := range r.columns {
		columns = append(columns, v.Rows.Cols[c])
	}

	for i, key := range lanes {
		x := r.Lanes.byKey[key]
		if key == "" || (v.stale[i] == 0 && len(x.withheld) == 0) {
			continue
		}

		// A later row of the same message completes the version.
		if n := len(x.withheld); n > 0 && x.withheld[n-1].at == times(i) {
			x.withheld = x.withheld[:n-1]
		}
		if v.stale[i] != 0 {
			x.withheld = append(x.withheld, withheldVersion{at: times(i), stale: v.stale[i], values: encode(columns, i)})
		}
		r.Lanes.put(key, x)
	}
}

// Release completes the stale versions whose wait is over, and adds them to the versions of the entry as a backlog. It
// must be called after the table has run.
func (r *Recorder) Release() {
	var keys []string
	for key, x := range r.Lanes.byKey { // unordered: sorted below
		waits := x.overtaken && (x.fresh != allFresh || len(x.withheld) > 0)
		if x.table == r.Table && waits && (r.waitedTooLong(&x) || !r.Owes(x.agent, x.since)) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)

	for _, key := range keys {
		x := r.Lanes.byKey[key]
		supplied := r.decodeLane(x.backlog)

		// An incomplete backlog may still bring readings from before the ended stretches, so those stay.
		past := 0
		if r.Owes(x.agent, x.since) {
			past = x.pastVersions()
			for _, s := range x.ended {
				copyColumns(supplied, r.decodeLane(s.values), s.sets)
			}
		} else {
			r.passStretches(&x, supplied, math.MaxInt64)
			x.backlog = r.encodeLane(supplied)
		}

		if past < len(x.withheld) {
			r.versions = append(r.versions, r.completed(x.agent, x.withheld[past:], supplied))
		}

		live := r.decodeLane(x.live)
		copyColumns(live, supplied, ^x.fresh)
		x.live = r.encodeLane(live)
		x.fresh = allFresh
		x.withheld = slices.Clone(x.withheld[:past])
		r.Lanes.put(key, x)
	}
}

// pastVersions returns how many withheld versions lack more than the current one. Within a stretch, columns only become
// fresh, so those come first.
func (x *laneValues) pastVersions() (n int) {
	for ; n < len(x.withheld); n++ {
		v := &x.withheld[n]
		earlier := v.supplied || (len(x.ended) > 0 && v.at <= x.ended[len(x.ended)-1].end)
		if !earlier && v.stale&x.fresh == 0 {
			break
		}
	}
	return n
}

// waitedTooLong reports whether a key has a column that is still stale, and must not wait for it any longer.
func (r *Recorder) waitedTooLong(x *laneValues) bool {
	tooLong := len(x.withheld) >= maxWithheld || (len(x.withheld) > 0 && r.Lanes.now-x.since > maxWithheldTime)
	return tooLong && r.allSets()&^x.fresh != 0
}

// completed returns withheld versions of a key, with the supplied values in their stale columns.
func (r *Recorder) completed(agent string, withheld []withheldVersion, supplied []column.Datum) Versions {
	schema := r.Node.Schema()
	v := Versions{Backlog: true, released: true}
	v.source.Origin.Agent = agent
	v.Rows = &column.Batch{Schema: schema, Cols: make([]*column.Column, len(schema.Fields)), Len: len(withheld)}
	for _, c := range r.columns {
		v.Rows.Cols[c] = column.New(schema.Fields[c].Type, len(withheld))
	}

	for _, version := range withheld {
		v.stale = append(v.stale, version.stale)
		for i, value := range r.valuesOf(&version, supplied) {
			v.Rows.Cols[r.columns[i]].Append(value)
		}
	}
	return v
}

// valuesOf returns the values of a version for r.columns, with the supplied ones in its stale columns.
func (r *Recorder) valuesOf(v *withheldVersion, supplied []column.Datum) (values []column.Datum) {
	reader := codec.NewReader([]byte(v.values), "latest values")
	for _, c := range r.columns {
		value := reader.Value(r.Node.Schema().Fields[c].Type)
		if j := slices.Index(r.filtered, c-len(r.aggregate.Keys)); j >= 0 && v.stale>>(j%64)&1 != 0 && !v.supplied {
			value = supplied[j]
		}
		values = append(values, value)
	}
	return values
}

// Judgeable returns the versions that a rule with the given judged columns gets now. It gets a version that is stale in
// one of them when it is released, and any other version at once.
func (r *Recorder) Judgeable(v *Versions, judged []int) *Versions {
	if v.stale == nil {
		return v
	}

	var bits uint64
	for j, call := range r.filtered {
		if slices.Contains(judged, len(r.aggregate.Keys)+call) {
			bits |= 1 << (j % 64)
		}
	}

	dropped := make([]bool, len(v.stale))
	for i, stale := range v.stale {
		dropped[i] = (stale&bits != 0) != v.released
	}

	out := *v
	out.drop(dropped)
	return &out
}

// withheldFields saves or loads what feature.AlertReplays adds to a lane.
func (x *laneValues) withheldFields(f *codec.Fields) {
	f.Pass(&x.fresh, &x.overtaken, &x.interrupted, &x.open.end, &x.open.sets)
	codec.List(f, &x.withheld, func(v *withheldVersion) { f.Pass(&v.at, &v.stale, &v.values, &v.supplied) })
	codec.List(f, &x.ended, func(s *stretch) { f.Pass(&s.end, &s.sets, &s.values) })
}

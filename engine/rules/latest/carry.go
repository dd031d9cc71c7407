package latest

import (
	"maps"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
)

// A column with a FILTER, such as max_by(value, time) FILTER (WHERE channel = 'temp'), keeps its value through readings
// that do not pass the FILTER. So a version (see the package comment) has to carry that value over. Normally the table
// has the value.
//
// But after an outage an agent sends in two lanes: its live readings, and the backlog that it has spooled. While a
// backlog arrives between live readings, the table mixes both, so each lane has to remember its own values.

// maxLaneKeys bounds the keys in Lanes. Further keys use the table's values.
const maxLaneKeys = 100_000

// Lanes holds the carried values of each key and lane, until the key's agent has caught up. It is replicated state.
type Lanes struct {
	version uint64 // the version of the declarations under which the values were stored
	now     int64  // the time of the current entry, µs
	// byKey is keyed by the encoded table name and group key.
	byKey map[string]laneValues
}

// laneValues has the carried values of one key in both lanes.
type laneValues struct {
	table, agent  string
	since         int64  // when the agent returned, µs
	live, backlog string // the encoded values of the columns with a FILTER

	// These are used with Recorder.Withholds.
	overtaken bool   // a live reading has overtaken the backlog
	fresh     uint64 // the columns that such readings have set; see Recorder.sets
	withheld  []withheldVersion
	stretches
}

// Expire begins an entry. It drops the keys of the agents that have caught up, unless they withhold a version.
// It drops all keys if catalog, the
// version of the declarations, has changed through an edit or a forget.
func (l *Lanes) Expire(catalog uint64, now int64, behind func(table, agent string, since int64) bool) {
	maps.DeleteFunc(l.byKey, func(_ string, x laneValues) bool {
		return l.version != catalog || (len(x.withheld) == 0 && !behind(x.table, x.agent, x.since))
	})
	l.version = catalog
	l.now = now
}

// Fields saves or loads the state.
func (l *Lanes) Fields(f *codec.Fields, features feature.Set) {
	var keys []string
	for key := range l.byKey { // unordered: sorted below
		keys = append(keys, key)
	}
	slices.Sort(keys)

	f.Pass(&l.version)
	codec.List(f, &keys, func(key *string) {
		x := l.byKey[*key]
		f.Pass(key, &x.table, &x.agent, &x.since, &x.live, &x.backlog)
		if features.Has(feature.AlertReplays) {
			x.withheldFields(f)
		}
		if f.R != nil {
			l.put(*key, x)
		}
	})
}

func (l *Lanes) put(key string, x laneValues) {
	if l.byKey == nil {
		l.byKey = map[string]laneValues{}
	}
	l.byKey[key] = x
}

// mustCarry reports whether the columns with a FILTER need carry, and sets v.Carried. They do if some row may fail a
// FILTER, or if lanes have to be kept up to date.
func (r *Recorder) mustCarry(in *stream.Tapped, v *Versions) bool {
	if len(r.filtered) == 0 {
		return false
	}
	v.Carried = slices.ContainsFunc(r.filtered, func(call int) bool { return in.Pass[call] != nil })
	if v.Carried || len(r.Lanes.byKey) > 0 {
		return true
	}

	behind := func(p stream.Part) bool { return r.Behind(p.Origin.Agent) }
	return r.Behind(v.source.Origin.Agent) || slices.ContainsFunc(v.source.Parts, behind)
}

// carry computes the columns that have a FILTER for the selected rows of in, and stores them in v.Rows. before has, for
// each position in rows, the position of the previous row with the same key, or -1; see linker.link.
// It returns the key in Lanes of each version, or nil if no version is stale.
func (r *Recorder) carry(in *stream.Tapped, rows, before []int32, v *Versions) (lanes []string) {
	out := r.newColumns(len(rows))
	var keys []string // for each row, its key in Lanes if it has one; nil until some row does
	// behind caches r.Behind(agent), because consecutive rows usually have the same sender.
	agent := ""
	behind := r.Behind("")

	for i, row := range rows {
		// The first row of a key looks up its lane. Each later row takes the key over from the previous one.
		key := ""
		lane := []column.Datum(nil)
		switch {
		case before[i] >= 0 && keys != nil:
			key = keys[before[i]]
			keys[before[i]] = ""
		case before[i] < 0:
			if sender := v.Agent(i); sender != agent {
				agent = sender
				behind = r.Behind(sender)
			}
			key, lane = r.findLane(in, row, v, agent, behind)
		}
		if key != "" {
			if keys == nil {
				keys = make([]string, len(rows))
			}
			keys[i] = key
		}

		if key != "" && r.Withholds && !v.Backlog {
			if lanes == nil {
				lanes = make([]string, len(rows))
				v.stale = make([]uint64, len(rows))
			}
			lanes[i] = key
			v.stale[i] = r.noteLive(key, r.times(in).I64[row], r.sets(in, row))
		}

		if key != "" && v.Backlog && r.Lanes.byKey[key].passes(r.times(in).I64[row]) {
			if lane == nil {
				lane = lists.Map(out, func(c *column.Column) column.Datum { return c.Datum(int(before[i])) })
			}
			x := r.Lanes.byKey[key]
			r.passStretches(&x, lane, r.times(in).I64[row])
			r.Lanes.put(key, x)
		}

		// A value comes from the row itself, or else from its lane, from the key's previous row, or from the table.
		for j, call := range r.filtered {
			switch {
			case in.Pass[call] == nil || in.Pass[call][row]:
				out[j].Append(in.Args[call][0].Datum(int(row)))
			case lane != nil:
				out[j].Append(lane[j])
			case before[i] >= 0:
				out[j].Append(out[j].Datum(int(before[i])))
			default:
				in.Current(row, call, out[j])
			}
		}
	}

	// Save the latest values in their lanes. Only the last row of each key still has an element in keys.
	for row, key := range keys {
		if key != "" {
			x := r.Lanes.byKey[key]
			*x.of(v) = encode(out, row)
			if r.Withholds && !x.overtaken {
				// So far the readings are in order, whichever lane they came in.
				x.live = encode(out, row)
				x.backlog = x.live
			}
			r.Lanes.put(key, x)
		}
	}

	for j, call := range r.filtered {
		v.Rows.Cols[len(in.Keys)+call] = out[j]
	}
	return lanes
}

// noteLive records that a live reading at the given time has set some columns, and returns the stale ones.
func (r *Recorder) noteLive(key string, at int64, sets uint64) (stale uint64) {
	x := r.Lanes.byKey[key]
	if !x.overtaken && !r.Overtakes(x.agent, at) {
		return 0
	}

	if x.interrupted {
		x.endStretch(r.Lanes.now)
	}

	x.overtaken = true
	x.fresh |= sets
	x.open.sets |= sets
	x.open.end = max(x.open.end, at)
	r.Lanes.put(key, x)
	return r.allSets() &^ x.fresh
}

// findLane returns a row's key in Lanes and the values of its lane. It returns "" and nil if the row uses the table's
// values.
func (r *Recorder) findLane(
	in *stream.Tapped, row int32, v *Versions, agent string, behind bool,
) (string, []column.Datum) {
	if !behind && len(r.Lanes.byKey) == 0 {
		return "", nil
	}

	key := codec.Appended(nil, func(f *codec.Fields) { f.Pass(&r.Table) })
	for _, c := range in.Keys {
		key = codec.AppendCell(key, c, int(row))
	}
	if _, known := r.Lanes.byKey[string(key)]; !known && !behind {
		return "", nil
	}

	values := r.lane(in, row, string(key), v, agent)
	if values == nil {
		return "", nil
	}
	return string(key), values
}

// of returns the values of the lane in which v has arrived.
func (x *laneValues) of(v *Versions) *string {
	if v.Backlog {
		return &x.backlog
	}
	return &x.live
}

// lane returns a key's values in the lane of v, or nil if there is no room for another key. Both lanes start with the
// table's row from before the outage.
func (r *Recorder) lane(in *stream.Tapped, row int32, key string, v *Versions, agent string) []column.Datum {
	x, known := r.Lanes.byKey[key]
	if !known {
		if len(r.Lanes.byKey) >= maxLaneKeys {
			return nil
		}
		current := r.newColumns(1)
		for j, call := range r.filtered {
			in.Current(row, call, current[j])
		}
		x = laneValues{table: r.Table, agent: agent, since: r.Lanes.now, live: encode(current, 0), backlog: encode(current, 0)}
		r.Lanes.put(key, x)
	}

	return r.decodeLane(*x.of(v))
}

func (r *Recorder) decodeLane(encoded string) (values []column.Datum) {
	reader := codec.NewReader([]byte(encoded), "latest values")
	for _, call := range r.filtered {
		values = append(values, reader.Value(r.aggregate.Calls[call].Func.Result()))
	}
	return values
}

func (r *Recorder) encodeLane(values []column.Datum) string {
	columns := r.newColumns(1)
	for j, value := range values {
		columns[j].Append(value)
	}
	return encode(columns, 0)
}

// copyColumns copies those values of a lane that have their bit in which; see Recorder.sets.
func copyColumns(to, from []column.Datum, which uint64) {
	for j := range to {
		if which>>(j%64)&1 != 0 {
			to[j] = from[j]
		}
	}
}

func (r *Recorder) newColumns(rows int) (out []*column.Column) {
	for _, call := range r.filtered {
		out = append(out, column.New(r.aggregate.Calls[call].Func.Result(), rows))
	}
	return out
}

func encode(columns []*column.Column, row int) string {
	var b []byte
	for _, c := range columns {
		b = codec.AppendCell(b, c, row)
	}
	return string(b)
}

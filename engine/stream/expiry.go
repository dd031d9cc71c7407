package stream

import (
	"slices"
	"strings"

	"signalbox/engine/agg"
	"signalbox/engine/column"
	"signalbox/engine/plan/key"
)

// SetTTL changes state_ttl in a pipeline whose state another one is about to take over. A ttl of 0 means that keys
// never expire. Keys whose age was not known count as last seen at the event time newest.
func (p *Pipeline) SetTTL(ttl, newest int64) {
	p.opt.Table.StateTTL = ttl
	for op := range p.statefulOps() {
		if o := op.keyExpiry(); o != nil {
			o.setTTL(ttl, newest)
		}
	}

	// The state must also gain or lose the implicit clock, to match the edited query.
	if p.ttlClock != nil {
		p.ops = slices.DeleteFunc(p.ops, func(op operator) bool { return op == operator(p.ttlClock) })
	}
	if ttl > 0 && len(p.watermarkOps) == 0 {
		(&builder{p: p}).implicitTime()
		if p.ttlClock != nil {
			p.ttlClock.saw(newest)
		}
	}
}

// agesOf returns ages in which every live key was last seen at newest.
func agesOf(keys *agg.GroupTable, ttl, newest int64) ages {
	a := newAges(ttl)
	a.grow(keys.Len(), ttl)
	for g := range a.last {
		if keys.Alive(int32(g)) {
			a.saw(int32(g), newest)
		}
	}
	return a
}

// Expire makes the groups that match key older than any state_ttl, so that the next entry removes them. key maps column
// names to values as text. It reports whether there were such groups.
func (p *Pipeline) Expire(key map[string]string) bool { return p.ExpireUpTo(key, never) }

// ExpireUpTo is Expire for the groups that have no row after an event time.
func (p *Pipeline) ExpireUpTo(key map[string]string, newest int64) (some bool) {
	const longAgo = unseen / 2
	for _, op := range p.ops {
		o, ok := keyedStateOf(op)
		// With a rerunner, the next rerun would bring the groups back.
		if !ok || o.ttl == 0 || p.rerun != nil {
			continue
		}

		groups := slices.DeleteFunc(o.having(key), func(g int32) bool { return o.ages.last[g] > newest })
		if len(groups) == 0 {
			continue
		}

		for _, g := range groups {
			o.beforeChange(g)
			o.ages.last[g] = longAgo
		}
		some = true
		o.ages.buckets = nil
		o.ages.restore(o.ages.last)
	}
	return some
}

// KeepsForEver reports whether groups that match key are held without a state_ttl, so that Expire cannot remove them.
func (p *Pipeline) KeepsForEver(key map[string]string) bool {
	return slices.ContainsFunc(p.ops, func(op operator) bool {
		o, ok := keyedStateOf(op)
		return ok && o.ttl == 0 && len(o.having(key)) > 0
	})
}

// HoldsKeys reports, for each row of some key columns, whether the query's only operator with state_ttl has that key.
func (p *Pipeline) HoldsKeys(keys []*column.Column) (held []bool) {
	sameType := func(f column.Field, c *column.Column) bool { return f.Type.Equal(c.Type) }
	for _, op := range p.ops {
		if o, ok := keyedStateOf(op); ok && o.ttl != 0 && slices.EqualFunc(o.fields, keys, sameType) {
			for _, group := range o.table.Find(keys, nil, nil) {
				held = append(held, group >= 0)
			}
			break
		}
	}
	return held
}

// keyedState exposes the keys of an operator, so that they can be expired early.
type keyedState struct {
	table        *agg.GroupTable
	fields       []column.Field // of the keys
	ttl          int64
	ages         *ages
	beforeChange func(group int32) // must be called before a group changes, for read views
}

func keyedStateOf(op operator) (keyedState, bool) {
	if s := op.traits().state; s != nil && s.keyExpiry() != nil {
		return s.keyExpiry().keyedState()
	}
	return keyedState{}, false
}

// having returns the groups whose keys match device, which maps column names to values as text. It returns nil if one
// of those columns is not a key.
func (o keyedState) having(device map[string]string) (out []int32) {
	var live []int32
	for g := range int32(o.table.Len()) {
		if o.table.Alive(g) {
			live = append(live, g)
		}
	}

	keys := column.NewBatch(&column.Schema{Fields: o.fields}, 0)
	o.table.AppendKeys(live, keys.Cols)
	keys.Len = len(live)

	var columns []int
	var values []string
	for name, value := range device { // unordered: all have to match
		at := slices.IndexFunc(o.fields, func(f column.Field) bool { return strings.EqualFold(f.Name, name) })
		if at < 0 {
			return nil
		}
		columns = append(columns, at)
		values = append(values, value)
	}

	for _, row := range key.Match(keys, columns, values) {
		out = append(out, live[row])
	}
	return out
}

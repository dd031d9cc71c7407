package discover

import (
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Loggers that may miss a message send their last readings along: "1":[4.6,83.1,"2026/01/05 09:51:52"], "2":[…]. No path makes rows of
// these, so each member gets a mapping, and all fill one stream.

// earlier collects such members of a message.
func (c *collector) earlier(t *table, f *field, around []*field) (list []*field) {
	for _, k := range f.kids {
		if f.root && digits.MatchString(k.key) && len(k.arrays) == k.n && k.endsWithTime() && (list == nil || len(k.arrays[0].Members) == len(list[0].arrays[0].Members)) {
			list = append(list, k)
		}
	}
	if len(list) < 3 || len(list) > maxPlaces {
		return nil
	}
	own, first := *t.group, list[0]
	own.where = "@" + step(first.key)
	past := &table{group: &own, suffix: []string{"earlier"}, parent: t, around: around, passes: true}
	c.places(past, first, "$"+step(first.key), []string{"value"}, len(first.arrays[0].Members))
	last := len(past.sources) - 1
	past.sources[last].names = []string{"time"}
	f.nameByValues(past.sources[:last])
	for _, k := range list[1:] {
		past.others = append(past.others, step(k.key))
	}
	c.tables = append(c.tables, past)
	c.a.note(UnnamedColumns, "", "%s: the lists %s to %s were taken for earlier readings. Their columns are called as the members that have such values now: see that in edge.yaml", clean(pattern(t.levels), 50), first.key, list[len(list)-1].key)
	return list
}

func (f *field) endsWithTime() bool {
	n, _ := f.lengths()
	return n > 1 && !slices.ContainsFunc(f.arrays, func(a part) bool {
		return len(a.Members) != n || !fullTime.MatchString(a.Members[n-1].Text) || slices.ContainsFunc(a.Members, func(v decode.Value) bool { return v.Kind >= decode.Array })
	})
}

// nameByValues calls the places of a list as the members are whose numbers are nearest to theirs.
func (f *field) nameByValues(places []source) {
	free := slices.Clone(f.kids)
	for i := range places {
		v, best, least := places[i].v, -1, 0.3
		for j, k := range free {
			far := (math.Abs(k.v.lo-v.lo) + math.Abs(k.v.hi-v.hi)) / max(1, k.v.size()+v.size())
			if k.v.kind("") == "DOUBLE" && v.kind("") == "DOUBLE" && k.v.whole == v.whole && far < least {
				best, least = j, far
			}
		}
		if best >= 0 {
			places[i].names = []string{free[best].key}
			free = slices.Delete(free, best, best+1)
		}
	}
}

// repeated are the tables of the other members.
func (t *table) repeated() (out []*table) {
	for _, member := range t.others {
		other, own := *t, *t.group
		move := strings.NewReplacer(t.where[1:], member).Replace
		own.where, other.group, other.others = move(t.where), &own, nil
		other.time.From, other.columns = move(t.time.From), slices.Clone(t.columns)
		for i := range other.columns {
			other.columns[i].From = move(other.columns[i].From)
		}
		out = append(out, &other)
	}
	return out
}

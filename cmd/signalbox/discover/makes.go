package discover

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
)

// Firmware may call its values after the chip that measures them: {"AM2301":{"Temperature":21}} here, {"SI7021":{…}} there. They are
// the same measurements, and one limit must count for all.

// makes collects such objects of a message as one, and returns them. Each topic has one of them, and always the same.
func (c *collector) makes(t *table, f *field, path string) (list []*field) {
	if path != "$" || t.rows != "" {
		return nil
	}
	for _, k := range f.kids {
		flat := len(k.objects) == k.n && !slices.ContainsFunc(k.kids, func(m *field) bool { return m.v.n < m.n })
		if flat && digitsOf(k.key) != "" && slices.ContainsFunc(k.kids, func(m *field) bool { return measures.MatchString(m.key) }) && (list == nil || list[0].like(k)) {
			list = append(list, k)
		}
	}
	if len(list) < 2 {
		return nil
	}
	has := map[string]string{} // by topic
	for _, s := range t.samples {
		for _, doc := range s.docs {
			for _, m := range doc.Members {
				if !slices.Contains(list, f.index[m.Key]) {
					continue
				}
				if have, ok := has[s.Topic]; ok && have != m.Key {
					return nil
				}
				has[s.Topic] = m.Key
			}
		}
	}
	all := of("", f.objects, func(v *decode.Value) bool { return slices.Contains(list, f.index[v.Key]) })
	for _, m := range all.kids {
		var paths []string
		for _, k := range list {
			paths = append(paths, path+step(k.key)+step(m.key))
		}
		t.add(source{from: "first(" + strings.Join(paths, ", ") + ")", names: []string{m.key}, v: &m.v})
	}
	return list
}

// Words of which each names the same measurement.
var synonyms = []lazyRegexp{lazy(`^temp(eratu\pL+)?$`), lazy(`^(hum|humid(ity|ade|ite)?|humedad|(luft)?feuchte|(luft)?feuchtigkeit)$`)}

// measureOf is one word for all names of a measurement, "" = the name is none.
func measureOf(name string) string {
	name = snake(name)
	if at := slices.IndexFunc(synonyms, func(w lazyRegexp) bool { return w.MatchString(name) }); at >= 0 {
		return fmt.Sprint(at)
	}
	if measures.MatchString(name) {
		return name
	}
	return ""
}

// spellings finds the members that say what one says in other words, where no message has two of them and the numbers are alike: firmware
// of two ages. The first is that one.
func (f *field) spellings(k *field) (list []*field) {
	numbers := func(o *field) bool { return o.v.n == o.n && o.v.words == 0 && o.v.lo <= o.v.hi }
	what := measureOf(k.key)
	if what == "" || !numbers(k) {
		return nil
	}
	for _, o := range f.kids {
		if numbers(o) && measureOf(o.key) == what {
			if o.v.whole != k.v.whole || o.v.lo > k.v.hi+maxApart || o.v.hi < k.v.lo-maxApart {
				return nil
			}
			list = append(list, o)
		}
	}
	twice := func(o part) bool {
		n := 0
		for _, m := range o.Members {
			if slices.Contains(list, f.index[m.Key]) {
				n++
			}
		}
		return n > 1
	}
	if len(list) < 2 || slices.ContainsFunc(f.objects, twice) {
		return nil
	}
	return list
}

// maxApart is less than a room has more in °F than in °C.
const maxApart = 30

// spelled collects them as one, and returns them.
func (c *collector) spelled(t *table, f, k *field, path string, names []string) []*field {
	list := f.spellings(k)
	all := of("", f.objects, func(v *decode.Value) bool { return slices.Contains(list, f.index[v.Key]) })
	var keys []string
	for _, k := range list {
		keys = append(keys, k.key)
	}
	from := "first(" + joined(keys, func(key string) string { return path + step(key) }) + ")"
	t.add(source{from: from, names: names, v: &all.v, owner: f})
	c.a.note(UnnamedColumns, "", "%s: no message has two of %s, so they fill one column. If they differ in what they measure, or in its unit, give each a column in edge.yaml and pipeline.sql",
		clean(pattern(t.levels), 50), clean(strings.Join(keys, ", "), 80))
	return list
}

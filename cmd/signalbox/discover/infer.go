package discover

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/engine/sql"
)

// unread are messages that get no mapping.
type unread struct {
	topic, why string
	messages   int
	wanted     bool // they may hold readings
}

// here is the zone of this machine, and how far its clock is from UTC now.
func (a *timeChooser) here() (string, time.Duration) {
	zone, err := decode.Zone(a.zoneName)
	if err != nil {
		return "UTC", 0
	}
	_, offset := a.now.In(zone).Zone()
	return a.zoneName, time.Duration(offset) * time.Second
}

func (a *grouper) skip(u unread) {
	for i := range a.unread {
		if a.unread[i].topic == u.topic && a.unread[i].why == u.why {
			a.unread[i].messages += u.messages
			return
		}
	}
	a.unread = append(a.unread, u)
}

// tables finds the mappings for messages, in the order in which an agent needs them.
func (a *drafter) tables(all []*group) []*table {
	var plain, whole []*group
	var out []*table
	for _, g := range all {
		switch {
		case g.form.format == "line_protocol":
			t := &table{group: g}
			t.nameLines()
			t.addRecordKey()
			for name := range t.tags() { // it is not ours to choose
				a.streams = append(a.streams, name)
			}
			out = append(out, t)
		case g.plain(), g.listed() && !g.named && slices.ContainsFunc(all, func(o *group) bool {
			return o != g && (o.plain() || o.listed()) && o.dialect == g.dialect && len(o.device()) < len(o.levels) && pattern(o.device()) == pattern(g.device())
		}):
			plain = append(plain, g)
		default:
			whole = append(whole, g.withoutKeyless()...)
		}
	}
	base := ""
	for _, g := range whole { // first, so that they get the short names
		if g.keyless != "" { // it follows the group that it was a part of
			base = a.unique(base + "_other")
			a.note(KeyUnproven, base, "some messages on %s have no %s, and other values. They fill the stream %s", clean(pattern(g.levels), 80), clean(g.keyless, 40), base)
		} else {
			base = a.streamName(g.levels, g)
		}
		names, said := a.pivots[base]
		if g.inRows = said && len(names) == 0; g.inRows { // its lists may get streams with other names now
			delete(a.pivots, base)
		}
		list := a.tablesOf(g)
		for i, t := range list {
			if t.stream = base; i > 0 || len(list) > 1 && len(t.suffix) > 0 || quantityAt(t.suffix) >= 0 && !saysWhat(base) {
				t.stream = a.unique(base + "_" + t.rowsName(list))
			}
			if _, own := a.pivots[t.stream]; g.inRows && !own {
				a.pivots[t.stream] = nil
			}
			a.finish([]*table{t})
			t.lendTime()
			out = append(append(out, t), t.repeated()...)
		}
	}
	out = a.fewStreams(append(out, a.entities(plain)...))
	joinDepths(out)
	shareNames(out)
	nameNumbers(out)
	slices.SortStableFunc(out, func(x, y *table) int { return order(x.levels, y.levels) })
	return out
}

// maxStreams is less than the 256 that an agent certifies. A broker with more kinds of messages is one that everybody uses for something else.
const maxStreams = 200

// streamBytes is more than a stream without columns has in pipeline.sql.
const streamBytes = 1000

// sqlBytes is more than a table adds to pipeline.sql. A name stands there several times, and more often if it has a mean.
func (t *table) sqlBytes() int {
	n := 0
	for i, c := range t.columns {
		if n += 200 + 4*len(c.Name); i < fewMeans {
			n += 150 + 6*len(c.Name)
		}
	}
	return n
}

// fewStreams puts the messages of the rarest streams into one, as texts, when there are too many for an agent or for one file.
func (a *drafter) fewStreams(list []*table) []*table {
	messages, bytes := map[string]int{}, map[string]int{}
	for _, t := range list {
		messages[t.stream] += len(t.samples)
		bytes[t.stream] += t.sqlBytes()
	}
	names := slices.SortedFunc(maps.Keys(messages), func(x, y string) int { return cmp.Or(messages[y]-messages[x], cmp.Compare(x, y)) })
	kept := 0
	for room := sql.MaxQueryBytes - 2*streamBytes; kept < len(names) && bytes[names[kept]]+streamBytes < room; kept++ { // beside the stream others
		room -= bytes[names[kept]] + streamBytes
	}
	if kept == len(names) && kept <= maxStreams {
		return list
	}
	kept = min(kept, maxStreams-1)
	a.note(ValueLost, "", "there are %d kinds of messages. The %d most frequent have streams of their own, the others are texts in the stream others. To read these, run discover with --topic, for a part of the broker", len(names), kept)
	rest := &table{group: &group{levels: []level{{variable: true, rest: true, name: "#"}}, form: form{format: "text"}}, stream: a.unique("others"), time: decode.Time{From: "received"}}
	topic, text := &values{}, &values{}
	list = slices.DeleteFunc(list, func(t *table) bool {
		if t.stream == "" || slices.Contains(names[:kept], t.stream) {
			return false
		}
		for _, s := range t.samples {
			topic.add(decode.Value{Kind: decode.Text, Text: s.Topic}, s.At)
			text.add(decode.Value{Kind: decode.Text, Text: string(s.Payload)}, s.At)
		}
		rest.samples = append(rest.samples, t.samples...)
		return true
	})
	rest.columns = []col{{Column: decode.Column{Name: "topic", From: "{#}", Type: "STRING"}, v: topic, key: true, topic: true}, {Column: decode.Column{Name: "value", From: "$", Type: "STRING"}, v: text, text: true}}
	return append(list, rest)
}

// rowsName names rows by the last member on their path that says something, and from the one on that says what is measured.
func rowsName(path []string) string {
	if at := quantityAt(path); at >= 0 {
		return snake(strings.Join(slices.DeleteFunc(slices.Clone(path[at:]), isWrapper), "_"))
	}
	for i, p := range slices.Backward(path) {
		if i == 0 || !vague.MatchString(p) && !saysNothing.MatchString(p) {
			return snake(p)
		}
	}
	return "rows"
}

// rowsName names rows by their list, and by what holds it where another list has the same name.
func (t *table) rowsName(all []*table) string {
	name := rowsName(t.suffix)
	if t.parent == nil || !slices.ContainsFunc(all, func(o *table) bool { return o != t && o.parent != nil && rowsName(o.suffix) == name }) {
		return name
	}
	return snake(strings.Join(slices.Concat(t.parent.suffix, t.suffix), "_"))
}

// order puts the narrower topic first.
func order(x, y []level) int {
	rank := func(l []level) (open, variable int) {
		for _, l := range l {
			if l.rest {
				open = 1
			} else if l.variable {
				variable++
			}
		}
		return open, variable
	}
	o, v := rank(x)
	p, w := rank(y)
	return cmp.Or(cmp.Compare(o, p), o*cmp.Compare(len(y), len(x)), cmp.Compare(v, w), cmp.Compare(pattern(x), pattern(y)))
}

// groups sorts messages by topic pattern and by how they are written.
func (a *grouper) groups(messages []sample) (out []*group) {
	root := &node{}
	a.findNodes(messages)
	ofProduct := map[string]bool{} // by topic: its last level is a value of one
	for _, s := range messages {
		m := s.Message
		levels, d := a.recognise(m.Topic)
		if d != nil && d.Skip != "" {
			a.skip(unread{topic: d.Pattern, why: d.Name + ": " + d.Skip, messages: 1})
			continue
		}
		if s.form.why == "empty" {
			a.skip(unread{topic: m.Topic, why: "empty: so a kept message is deleted", messages: 1})
			continue
		}
		if _, seen := ofProduct[m.Topic]; !seen {
			ofProduct[m.Topic] = namesValue(m)
		}
		if e := a.described[m.Topic]; len(e) > 0 && e[0].known && !isHardID(levels[len(levels)-1].text) || ofProduct[m.Topic] {
			levels[len(levels)-1].known = true
		}
		if d == nil {
			withoutSentence(levels, m.Payload)
		}
		n := root
		who := ""
		for _, l := range levels {
			if n = n.child(l); l.variable {
				who += "/" + strings.Join(l.names, "")
			} else if who != "" {
				n.below(who)
			}
		}
		n.samples = append(n.samples, s)
	}
	byFilter := map[string]*group{}
	a.branch(root, nil, func(levels []level, n *node) {
		one := shapeOf(n.samples)
		nameLevels(levels, one.plain != nil && one.keys == nil)
		_, d := a.recognise(n.samples[0].Topic)
		for _, g := range a.written(&group{levels: levels, samples: n.samples, dialect: d}) {
			key := filter(levels) + "\x00" + g.form.format + g.form.packed + g.form.message + g.form.separator + g.form.encoding + fmt.Sprint(g.shared, g.form.list)
			if have := byFilter[key]; have != nil { // names in one place that look different
				have.samples = append(have.samples, g.samples...)
				for i := range have.levels {
					have.levels[i].names = append(have.levels[i].names, levels[i].names...)
				}
				continue
			}
			byFilter[key] = g
			out = append(out, g)
		}
	})
	return withSlashes(ownTopics(out))
}

// withSlashes puts groups together whose messages are the same, while their topics have different numbers of levels: people write
// slashes into names, too.
func withSlashes(list []*group) (out []*group) {
	for _, g := range list {
		i := slices.IndexFunc(out, func(o *group) bool { return o.sameBut(g) })
		if i < 0 {
			out = append(out, g)
			continue
		}
		o, from := out[i], commonLevels(out[i].levels, g.levels)
		all := *o
		all.samples = slices.Concat(o.samples, g.samples)
		all.levels = append(slices.Clone(o.levels[:from]), level{variable: true, rest: true, name: "#"})
		for _, s := range all.samples {
			all.levels[from].call(strings.SplitN(s.Topic, "/", from+1)[from])
		}
		if all.where = all.mark(); all.where != "" {
			out[i] = &all
		} else {
			out = append(out, g)
		}
	}
	return out
}

// commonLevels is how many fixed levels two topics begin with.
func commonLevels(x, y []level) (n int) {
	for n < min(len(x), len(y)) && !x[n].variable && !y[n].variable && x[n].text == y[n].text {
		n++
	}
	return n
}

// sameBut reports messages that differ in nothing but the number of levels of their topics.
func (g *group) sameBut(o *group) bool {
	if len(g.levels) == len(o.levels) && !g.levels[len(g.levels)-1].rest || g.form != o.form || g.form.format != "json" || g.shared || o.shared || g.dialect != o.dialect || g.plain() || o.plain() {
		return false
	}
	if n := commonLevels(g.levels, o.levels); n == 0 || n == min(len(g.levels), len(o.levels)) { // one would have no name
		return false
	}
	if short := min(len(g.levels), len(o.levels)); !g.levels[short-1].variable && filter(g.levels[:short]) == filter(o.levels[:short]) { // an answer to it: update/accepted
		return false
	}
	keys := shapeOf(g.samples).keys
	share, common := likeness(keys, shapeOf(o.samples).keys)
	named := !isWord(g.levels[len(g.levels)-1].text) && !isWord(o.levels[len(o.levels)-1].text)
	return common > 2 && share >= 0.8 || common == 2 && share == 1 && named && !slices.ContainsFunc(slices.Collect(maps.Keys(keys)), func(key string) bool { return !saysWhat(key) })
}

// mark is a member that all messages of a group have, the least usual one; "" = there is none.
func (g *group) mark() (where string) {
	for _, k := range fieldOf(g.samples).kids {
		if k.n == len(g.samples) && k.v.nulls == 0 && plainKey.MatchString(k.key) && !timeNames.MatchString(snake(k.key)) && !besides.MatchString(k.key) && len("@."+k.key) > len(where) {
			where = "@." + k.key
		}
	}
	return where
}

// written parts a group by how its messages are written.
func (a *grouper) written(g *group) (out []*group) {
	if slices.ContainsFunc(g.samples, func(s sample) bool { return s.form == rawForm }) {
		return a.asBytes(g)
	}
	if fixes := g.asNMEA(); fixes != nil {
		a.noteSentences(g)
		return []*group{fixes}
	}
	var text []sample
	texts := map[form]bool{}
	if spoken := func(s sample) bool { return s.form.format == "pairs" && s.form.separator == " " }; slices.ContainsFunc(g.samples, spoken) {
		for i, s := range g.samples { // what can be read in two ways is read as the others
			if t := s.as("pairs", " "); s.form.format != "json" && areSpoken(t.docs) {
				g.samples[i] = t
			}
		}
	}
	if at := slices.IndexFunc(g.samples, func(s sample) bool { return s.form.format == "pairs" && s.form.separator != "" }); at >= 0 {
		for i, s := range g.samples { // one pair has no separator
			if separator := g.samples[at].form.separator; s.form.format != "json" && pair.MatchString(strings.TrimRight(string(s.Payload), separator)) && s.form.separator == "" {
				g.samples[i] = s.as("pairs", separator)
			}
		}
	}
	g.joinEmptyLists()
	for _, f := range forms(g.samples) {
		part := *g
		part.form = f
		part.samples = slices.Clone(g.samples)
		part.samples = slices.DeleteFunc(part.samples, func(s sample) bool { return s.form != f })
		switch {
		case f.why == binaryWhy:
			a.skip(unread{topic: pattern(g.levels), why: f.why + " " + ShellWord(pattern(g.levels)), messages: len(part.samples), wanted: true})
		case f.why != "":
			a.skip(unread{topic: pattern(g.levels), why: f.why, messages: len(part.samples), wanted: true})
		case f.format == "json" || f.format == "line_protocol":
			out = append(out, &part)
		default:
			texts[f] = true
			text = append(text, part.samples...)
		}
	}
	if len(text) == 0 {
		return out
	}
	part := *g
	part.form, part.samples = text[0].form, text
	if usual := slices.DeleteFunc(slices.Clone(text), func(s sample) bool { return s.form != part.form }); part.form.format == "pairs" && len(usual)*4 >= len(text)*3 { // beside a greeting at the start
		part.samples, texts = usual, nil
	}
	word := len(out) > 0 && (out[0].form.format != "json" || len(texts) > 1 || !part.hasSeveralValues())
	if len(texts) > 1 || word || part.form.format == "csv" && (part.form.separator == " " && part.lineLength() == 0 || haveDecimalComma(part.texts())) { // now a value, now a sentence with commas
		part.form = form{format: "text", encoding: text[0].form.encoding}
		for i := range part.samples {
			s := &part.samples[i]
			s.form = part.form
			*s = s.as("text", "")
		}
	}
	if separator := namedBy(part.samples); part.form.format == "text" && len(out) == 0 && separator != "" {
		for i, s := range part.samples {
			part.samples[i] = s.as("csv", strings.TrimSuffix(separator, ","))
		}
		part.form, part.named = part.samples[0].form, true
	}
	if part.form.format == "csv" && !part.form.names && part.lineLength() == 0 {
		a.leaveShortLines(&part)
	}
	if word { // a word among JSON messages: read as JSON, so that the others are not taken for it
		part.shared, part.form.format = true, "json"
	}
	return append(out, &part)
}

// hasSeveralValues reports texts that are readings, and no greeting: pairs, CSV or lines, with numbers that change.
func (g *group) hasSeveralValues() bool {
	first := string(g.samples[0].Payload)
	several := g.form.format != "text" || strings.Contains(strings.TrimSpace(first), "\n") && !strings.ContainsAny(first, "[<=;") // which no fallback gets
	return several && slices.ContainsFunc(g.texts(), func(text string) bool { return digitsOf(text) != digitsOf(first) })
}

// filter is a topic pattern as a broker sees it.
func filter(levels []level) string {
	plain := slices.Clone(levels)
	for i := range plain {
		plain[i].name = ""
	}
	return pattern(plain)
}

// listed reports messages that are a few values without names, always as many: of a device that has other topics, too, they are some of its values.
func (g *group) listed() bool {
	n := 0
	for i := range g.samples {
		for _, d := range g.samples[i].docs {
			if n = cmp.Or(n, len(d.Members)); d.Kind != decode.Array || len(d.Members) != n || n == 0 || n > maxPlaces || slices.ContainsFunc(d.Members, func(v decode.Value) bool { return v.Kind >= decode.Array || fullTime.MatchString(v.Text) }) {
				return false
			}
		}
	}
	return n > 0 && len(g.device()) < len(g.levels)
}

// plain reports messages that have one value each.
func (g *group) plain() bool {
	last := g.levels[len(g.levels)-1]
	silent := last.variable || vague.MatchString(last.text) || saysNothing.MatchString(last.text) // the topic does not say what the value is
	for i := range g.samples {
		for j := range g.samples[i].docs {
			if doc := &g.samples[i].docs[j]; single(doc) == nil && (silent || !onlyMember(doc) || g.entity() == len(g.levels)) || silent && alone(doc) == nil {
				return false
			}
		}
	}
	return g.form.format != "json" || !fieldOf(g.samples).inTurn()
}

// joinEmptyLists takes an empty list for one of objects, where the other messages have such.
func (g *group) joinEmptyLists() {
	objects := slices.ContainsFunc(g.samples, func(s sample) bool { return s.form.format == "json" && !s.form.list })
	for i := range g.samples {
		if s := &g.samples[i]; objects && s.form.list && len(s.docs) == 1 && len(s.docs[0].Members) == 0 {
			s.form.list = false
		}
	}
}

package discover

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Moves are devices that send the messages of an old mapping on a new topic or in a new format, and members that have a new name.
type Moves struct {
	tables  []*table
	renames []rename
	keys    []string        // members that seem to be keys with a new name, and those that come only with them: they get no stream
	decided map[string]bool // new topics of which it was said whether they fill an old stream
	Notes   []string
}

// With is what a folder reads with these devices.
func (h Have) With(m Moves) Have {
	h.Mappings, h.LeftOut = slices.Clone(h.Mappings), slices.Concat(h.LeftOut, m.keys)
	for _, r := range m.renames {
		r.in(h.Mappings)
	}
	for _, t := range m.tables {
		h.Mappings = append(h.Mappings, t.mapping())
	}
	return h
}

// Some reports that a device has moved, or that a column is to read a new name.
func (m Moves) Some() bool { return len(m.tables)+len(m.renames) > 0 }

// Moved finds them among new messages, and returns the other ones. heard are the messages of the old topics.
func (h Have) Moved(fresh, heard []recording.Message, opt AddOptions) (moves Moves, rest []recording.Message) {
	before := h.byMapping(heard)
	moves.decided = map[string]bool{}
	rest = h.withLongerNames(&moves, fresh, heard)
	rest = h.take(&moves, h.fitted(rest, withVersion), slices.Clone(rest), before, opt)
	rest = h.takeReworded(&moves, h.fitted(rest, withLastWord), slices.Clone(rest), before, opt)
	rest = h.take(&moves, h.fitted(rest, withEnding), slices.Clone(rest), before, opt)
	if behind := h.fitted(rest, withGateway); len(behind) <= maxGateways {
		rest = h.take(&moves, behind, slices.Clone(rest), before, opt)
	}
	quiet := opt.Options
	quiet.Keys, quiet.Pivots = nil, nil
	if f, err := Infer(rest, quiet); err == nil { // else the search for the rest says why
		rest = h.take(&moves, f.tables, rest, before, opt)
	}
	return moves, rest
}

// fitted groups the messages whose topic is an old one with a small change. One device alone does not show which level is its name.
func (h Have) fitted(messages []recording.Message, change func(old []level, topic []string) []level) (out []*table) {
	of := map[string]*table{} // by topic and by pattern, nil = none
	for i := range messages {
		m := &messages[i]
		t, known := of[m.Topic]
		for j := 0; !known && t == nil && j < len(h.Mappings); j++ {
			if old := &h.Mappings[j]; old.Stream != "" {
				if levels := change(levelsOf(old.Topic), strings.Split(m.Topic, "/")); levels != nil {
					if t = of[pattern(levels)]; t == nil {
						t = &table{group: &group{levels: levels, form: form{format: old.Format}}, stream: old.Stream}
						of[pattern(levels)], out = t, append(out, t)
					}
				}
			}
		}
		if of[m.Topic] = t; t != nil {
			t.samples = append(t.samples, sample{Message: m})
		}
	}
	return out
}

// withVersion makes an old pattern fit a topic by one of its versions, nil = there is no way, or more than one.
func withVersion(old []level, topic []string) (out []level) {
	for i, part := range topic {
		levels := slices.Clone(old)
		switch {
		case !version.MatchString(part):
			continue
		case len(topic) == len(old)+1:
			levels = slices.Insert(levels, i, level{text: part})
		case len(topic) == len(old) && version.MatchString(old[i].text):
			levels[i].text = part
		default:
			continue
		}
		if fitsLevels(levels, topic) {
			if out != nil {
				return nil
			}
			out = levels
		}
	}
	return out
}

// withGateway makes an old pattern fit a topic by a word before one of its first words, nil = there is no way. Next to the name of a
// device, only the search can say which of the two levels that is.
func withGateway(old []level, topic []string) []level {
	for i := range min(len(topic), slices.IndexFunc(old, func(l level) bool { return l.variable })) {
		if levels := slices.Insert(slices.Clone(old), i, level{text: topic[i]}); fitsLevels(levels, topic) && !strings.ContainsAny(topic[i], "{}") {
			return levels
		}
	}
	return nil
}

// withEnding makes an old pattern fit a topic by a last word that says nothing, such as state; nil = there is no way.
func withEnding(old []level, topic []string) []level {
	last := topic[len(topic)-1]
	if levels := append(slices.Clone(old), level{text: last}); (vague.MatchString(last) || saysNothing.MatchString(last)) && !old[len(old)-1].rest && fitsLevels(levels, topic) {
		return levels
	}
	return nil
}

func fitsLevels(levels []level, topic []string) bool {
	return slices.EqualFunc(levels, topic, func(l level, part string) bool { return l.variable || l.text == part })
}

// take adds the tables that have moved, and returns the messages without theirs. before are those of each old mapping.
func (h Have) take(moves *Moves, tables []*table, rest []recording.Message, before [][]recording.Message, opt AddOptions) []recording.Message {
	own := map[string]bool{}
	for _, t := range tables {
		topic := pattern(t.levels)
		if moves.knows(t) || slices.ContainsFunc(tables, func(o *table) bool { return o != t && pattern(o.levels) == topic }) {
			continue
		}
		best, sure := h.likest(moves, t, before, opt)
		if best == nil {
			rest = h.take(moves, t.byGateway(), rest, before, opt)
			continue
		}
		old, now := best.like, clean(pattern(best.levels), 80)
		same := fmt.Sprintf("%s has the members of %s%s", now, old.Topic, best.note)
		if one, other := h.onBoth(moves, best, before); one != "" {
			same = fmt.Sprintf("Both %s and %s send. In one stream one device would count twice, and two would share a row. %s is like %s%s", clean(other, 80), clean(one, 80), now, old.Topic, best.note)
		}
		if moves.learn(t); moves.fills(same, old.Stream, sure, opt) {
			h.copyAll(moves, old, t, own, opt)
		}
	}
	return slices.DeleteFunc(rest, func(m recording.Message) bool { return own[m.Topic] })
}

// likest is the copy of an old mapping that fits a table best, nil = none fits. It is sure if nobody needs to be asked.
func (h Have) likest(moves *Moves, t *table, before [][]recording.Message, opt AddOptions) (best *table, sure bool) {
	topic := pattern(t.levels)
	for i := range h.Mappings {
		c := h.copied(&h.Mappings[i], t, opt)
		if c == nil || isOneValue(c.like) && lastWord(c.like.Topic) != lastWord(topic) {
			continue
		}
		both, _ := h.onBoth(moves, c, before)
		if both != "" && !slices.Contains(wordsOf(topic), lastWord(c.like.Topic)) { // oven/1 is not freezer/1
			continue
		}
		if c.note += c.otherScale(c.like, before[i], opt); keepsWords(c.like.Topic, topic) && c.note == "" && both == "" {
			return c, true
		}
		best = cmp.Or(best, c)
	}
	return best, false
}

// isOneValue reports a mapping of whose value only the topic says what it is.
func isOneValue(m *decode.Mapping) bool { return m.Format == "text" || m.Format == "bytes" }

// copyAll gives the topic of a table an old mapping, with those of members that were added to it. own gets its topics.
func (h Have) copyAll(moves *Moves, old *decode.Mapping, t *table, own map[string]bool, opt AddOptions) {
	for i := range h.Mappings {
		if o := &h.Mappings[i]; o.Topic == old.Topic {
			c := cmp.Or(h.copied(o, t, opt), copyOf(o, t))
			c.note, moves.tables = "", append(moves.tables, c)
		}
	}
	for _, s := range t.samples {
		own[s.Topic] = true
	}
}

// learn keeps a later search from asking about the topics of a table again.
func (moves *Moves) learn(t *table) {
	for _, s := range t.samples {
		moves.decided[s.Topic] = true
	}
}

func (moves *Moves) knows(t *table) bool {
	return !slices.ContainsFunc(t.samples, func(s sample) bool { return !moves.decided[s.Topic] })
}

// maxGateways is how many of them get a question each. More are the sites of a fleet.
const maxGateways = 8

// byGateway parts a table by the first of several names in its topic, which becomes a fixed level: gw2 looks like the name of a device.
func (t *table) byGateway() (out []*table) {
	at := slices.IndexFunc(t.levels, func(l level) bool { return l.variable })
	if len(t.levels)-len(wordsOf(pattern(t.levels))) < 2 || t.levels[at].said {
		return nil
	}
	for _, s := range t.samples {
		word := strings.Split(s.Topic, "/")[at]
		i := slices.IndexFunc(out, func(o *table) bool { return o.levels[at].text == word })
		if i < 0 {
			if len(out) == maxGateways || strings.ContainsAny(word, "{}") {
				return nil
			}
			part, g := *t, *t.group
			g.levels, g.samples, part.group = slices.Clone(t.levels), nil, &g
			g.levels[at] = level{text: word}
			i, out = len(out), append(out, &part)
		}
		out[i].samples = append(out[i].samples, s)
	}
	return out
}

// fills decides whether messages that are like those of an old stream fill it, and says so.
func (moves *Moves) fills(same, stream string, sure bool, opt AddOptions) bool {
	switch {
	case sure:
	case opt.Ask == nil: // an oven may send what a freezer sends
		moves.Notes = append(moves.Notes, fmt.Sprintf("%s, and gets a stream of its own. If these are devices of the stream %s, give their mapping in %s this topic, that stream and the columns of the old mapping, and delete the new stream with its tables, rules and page", same, stream, edgeFile))
		return false
	case !strings.HasPrefix(strings.ToLower(opt.Ask(fmt.Sprintf("%s. Are these devices of the stream %s, for which its alerts count?", same, stream), "no")), "y"):
		return false
	}
	moves.Notes = append(moves.Notes, fmt.Sprintf("%s. It fills the stream %s, so the tables and alerts of that count for it", same, stream))
	return true
}

// copyOf is an old mapping with the topic of a table, nil = it has another number of names in its topic.
func copyOf(old *decode.Mapping, t *table) *table {
	g := *t.group
	g.levels, g.where, g.dialect = slices.Clone(t.levels), old.Where, nil
	names := slices.DeleteFunc(levelsOf(old.Topic), func(l level) bool { return !l.variable })
	t.pin(g.levels, levelsOf(old.Topic), len(names))
	for i, l := range g.levels {
		if l.variable {
			if len(names) == 0 || names[0].rest != l.rest {
				return nil
			}
			g.levels[i], names = names[0], names[1:]
		}
	}
	if len(names) > 0 {
		return nil
	}
	out := &table{group: &g, rows: old.Rows, stream: old.Stream, time: old.Time, addition: addition{like: old}}
	for _, c := range old.Columns {
		c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
		out.columns = append(out.columns, col{Column: c, v: &values{n: 1}}) // without a comment on values
	}
	return out
}

// pin makes a level fixed where the old topic has a fixed one, and all messages have the same word: the name of a new gateway.
func (t *table) pin(levels, old []level, names int) {
	if len(levels) != len(old) || len(levels)-len(wordsOf(pattern(levels))) <= names {
		return
	}
	for i, l := range levels {
		word := func(s sample) string { return strings.Split(s.Topic, "/")[i] }
		if l.variable && !l.rest && !old[i].variable && !slices.ContainsFunc(t.samples, func(s sample) bool { return word(s) != word(t.samples[0]) }) {
			levels[i] = level{text: word(t.samples[0])}
		}
	}
}

// copied is such a copy if it reads the messages of the table: each column gets values. Only an update may have brought further ones,
// or taken some away; then its note names them.
func (h Have) copied(old *decode.Mapping, t *table, opt AddOptions) *table {
	c := copyOf(old, t)
	if c == nil || old.Stream == "" || t.stream == "" || old.Format != t.mapping().Format {
		return nil
	}
	tried, err := try([]decode.Mapping{c.mapping()}, t.messages(), opt.Now, func(string) bool { return false }, nil)
	if err != nil || slices.ContainsFunc(tried.faults, func(f decode.Fault) bool { return f.Reason != decode.Missing && f.Reason != decode.NoColumn }) || !keepsWords(old.Topic, pattern(t.levels)) && slices.ContainsFunc(tried.losses, func(l Loss) bool {
		return !slices.Contains(h.LeftOut, l.Key) && !h.names(view{Mapping: old}, "$"+step(l.Key), " ")
	}) {
		return nil
	}
	var lacks []string
	for i := range c.columns {
		if v := tried.valuesOf(i + 1); v.n > 0 {
			c.columns[i].v = v
		} else if from := c.columns[i].From; from != emptied.From && from != "" && !ofTopic(c.columns[i].Column) {
			lacks = append(lacks, c.columns[i].Name)
		}
	}
	if len(lacks) > 0 {
		if !keepsWords(old.Topic, pattern(t.levels)) || len(samplesOf(old, t.messages(), schemaIn([]decode.Mapping{c.mapping()}, t.messages()))) == 0 {
			return nil
		}
		c.note = fmt.Sprintf(" (but nothing for %s)", clean(strings.Join(lacks, ", "), 120))
	}
	return c
}

// otherScale names a number of a copy that is of another size than those of the devices that have not moved, or impossible.
func (t *table) otherScale(like *decode.Mapping, unmoved []recording.Message, opt AddOptions) string {
	old, err := try([]decode.Mapping{*like}, unmoved, opt.Now, func(string) bool { return false }, nil)
	s := &stream{name: t.stream, columns: t.columns, tables: []*table{t}}
	for i := range t.columns {
		c := &t.columns[i]
		if err != nil || c.Type != "DOUBLE" || noMean.MatchString(c.Name) {
			continue
		}
		v, size := old.valuesOf(i+1), c.v.size()
		sent := col{Column: decode.Column{Name: snake(c.From), Type: c.Type}, v: &values{}}
		for _, text := range c.v.distinct {
			sent.v.add(decode.Value{Kind: decode.Word, Text: strings.TrimSuffix(text, ".0")}, opt.Now)
		}
		if v.n > 0 && v.lo*v.hi > 0 && size > 0 && (size > 7*v.size() || 7*size < min(math.Abs(v.lo), math.Abs(v.hi))) || v.n == 0 && s.inParts(&sent) {
			return fmt.Sprintf(" (but the old mapping makes %[2]s of its %[1]s, which may be another unit)", c.Name, short(c.v.farthest()))
		}
	}
	return ""
}

func lastWord(topic string) string {
	words := slices.DeleteFunc(wordsOf(topic), oneValue.MatchString)
	return strings.Join(words[max(0, len(words)-1):], "")
}

// wordsOf lists the fixed levels of a topic.
func wordsOf(topic string) (out []string) {
	for _, l := range levelsOf(topic) {
		if !l.variable {
			out = append(out, l.text)
		}
	}
	return out
}

var version = lazy(`^v\d[\d.]*$`)

// keepsWords reports two topics with the same words, but for a version. Any other word may be another place or another kind of device.
func keepsWords(old, topic string) bool {
	return slices.Equal(slices.DeleteFunc(wordsOf(old), version.MatchString), slices.DeleteFunc(wordsOf(topic), version.MatchString))
}

// onBoth finds a name that fills the columns of a copy from another topic, after it has come on the new one: two devices, or one that two
// gateways hear. It returns both topics, "" = there is none.
func (h Have) onBoth(moves *Moves, t *table, before [][]recording.Message) (topic, other string) {
	first := map[string]sample{}
	for _, s := range slices.Backward(t.samples) {
		first[namesIn(t.levels, s.Topic)] = s
	}
	look := func(like *decode.Mapping, levels []level, messages []recording.Message) {
		if like.Topic != t.like.Topic && (like.Stream != t.stream || !slices.EqualFunc(like.Columns, t.like.Columns, func(x, y decode.Column) bool { return x.Name == y.Name })) {
			return
		}
		for _, m := range messages {
			if s, ok := first[namesIn(levels, m.Topic)]; topic == "" && ok && !m.Retained && m.At.After(s.At) {
				topic, other = s.Topic, m.Topic
			}
		}
	}
	for i := range h.Mappings {
		look(&h.Mappings[i], levelsOf(h.Mappings[i].Topic), before[i])
	}
	for _, o := range moves.tables {
		look(o.like, o.levels, o.messages())
	}
	return topic, other
}

package discover

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// A device may write to an old topic in another format: after an update, or because it is of another make. It gets a mapping with
// fallback, which takes only what the old ones refuse.

// Reformatted finds such messages. Those with the values of an old stream fill that, and the rest is returned.
func (h Have) Reformatted(moves Moves, heard []recording.Message, opt AddOptions) (_ Moves, rest []recording.Message, err error) {
	keys, err := streamKeys(h.Folder)
	if err != nil || len(h.Mappings) == 0 {
		return moves, nil, err
	}
	d, err := decode.New(h.Mappings)
	if err != nil {
		return moves, nil, fmt.Errorf("%s: %w", edgeFile, err)
	}
	for i, list := range h.byMapping(heard) {
		old := &h.Mappings[i]
		for _, other := range h.otherFormats(d, old.Topic, list) {
			f, err := Infer(other, Options{Engine: opt.Engine, Zone: opt.Zone, Now: opt.Now, Schema: opt.Schema, Old: h.Mappings, Taken: opt.Taken})
			if err != nil || !slices.ContainsFunc(f.tables, (*table).hasReadings) && !h.takesForWord(old.Topic, &other[0]) || slices.ContainsFunc(f.Streams(), func(name string) bool { return slices.Contains(opt.Taken, name) }) {
				continue // Left names them. Lines with the name of an old stream would enter it unseen
			}
			first := f.tables[0]
			copies, t := h.recoded(old, first, list, opt), first.intoOld(old, keys[strings.ToLower(old.Stream)])
			switch {
			case copies != nil:
				moves.fills(first.sendsValuesOf(old), old.Stream, true, opt)
				moves.tables = append(moves.tables, copies...)
			case t == nil || len(f.tables) > 1:
				rest = append(rest, other...)
				moves.Notes = append(moves.Notes, fmt.Sprintf("%s has another format, and gets a stream of its own. If it is an old device, its old stream reports it as silent: retire it there", clean(other[0].Topic, 80)))
			case moves.confirm(t, old, list, opt):
				t.note, moves.tables = first.note, append(moves.tables, t)
			default:
				rest = append(rest, other...)
			}
		}
	}
	return moves, rest, nil
}

// inItsFormat is an old mapping as a fallback for the messages of a table.
func (t *table) inItsFormat(old decode.Mapping) *decode.Mapping {
	own := t.mapping()
	old.Fallback, old.Format, old.Separator, old.Encoding, old.Values, old.Schema, old.Message = true, own.Format, own.Separator, own.Encoding, own.Values, own.Schema, own.Message
	return &old
}

// recoded are copies of the mappings of a topic, if nothing but the format is new. nil = the messages need other paths, or another scale.
func (h Have) recoded(old *decode.Mapping, t *table, heard []recording.Message, opt AddOptions) (out []*table) {
	if c := h.copied(t.inItsFormat(*old), t, opt); c == nil || c.note+c.otherScale(old, heard, opt) != "" {
		return nil
	}
	for _, m := range h.Mappings {
		if m.Topic == old.Topic && m.SameTurn(old) && (m.Rows == "" || t.form.format == "json") {
			out = append(out, copyOf(t.inItsFormat(m), t))
		}
	}
	return out
}

func (t *table) sendsValuesOf(old *decode.Mapping) string {
	return fmt.Sprintf("%s sends the values of %s in the format %s", clean(t.samples[0].Topic, 80), old.Stream, t.mapping().Format)
}

// otherFormats lists, for each format that no mapping of a topic has, the messages that are refused.
func (h Have) otherFormats(d *decode.Decoder, topic string, messages []recording.Message) (out [][]recording.Message) {
	if isShared(topic) { // a mapping for the plain topic would get the messages of the other agents, too
		return nil
	}
	var formats []string
	for _, m := range messages {
		readings, refused := d.Decode(received(&m))
		d.Take()
		format := formatOf(&m)
		if (readings > 0 || refused == 0) && !h.takesForWord(topic, &m) || format == "" || IsPresence(string(m.Payload)) || slices.ContainsFunc(h.Mappings, func(o decode.Mapping) bool { return o.Topic == topic && mayBeOf(&o, format) }) {
			continue
		}
		if !slices.Contains(formats, format) {
			formats, out = append(formats, format), append(out, nil)
		}
		at := slices.Index(formats, format)
		out[at] = append(out[at], m)
	}
	return out
}

// takesForWord reports a word in JSON, such as {"state":"online"}, on a topic whose column has the whole message.
func (h Have) takesForWord(topic string, m *recording.Message) bool {
	return isWrappedWord(m.Payload) && !strings.HasSuffix(topic, "#") && !slices.ContainsFunc(h.Mappings, func(o decode.Mapping) bool {
		return o.Topic == topic && (o.Format != "text" || !slices.ContainsFunc(o.Columns, func(c decode.Column) bool { return c.From == "$" && c.Kind() == column.String }))
	})
}

func isWrappedWord(payload []byte) bool {
	docs, _ := decode.Look("json", "", "", false, payload)
	return len(docs) == 1 && docs[0].Kind == decode.Object && slices.ContainsFunc(docs[0].Members, func(v decode.Value) bool {
		return v.Kind == decode.Text && (len(docs[0].Members) == 1 || oneValue.MatchString(v.Key) || v.Key == "state")
	})
}

func isShared(topic string) bool { return strings.HasPrefix(topic, "$share/") }

// formatOf is what one message looks like, "" = nothing.
func formatOf(m *recording.Message) string {
	how := (*schema)(nil).sample(m).form
	return cmp.Or(how.packed, how.format)
}

// mayBeOf reports a format that broken messages of a mapping may seem to have: a line that has lost all values but one is a text.
func mayBeOf(m *decode.Mapping, format string) bool {
	switch m.Format {
	case "csv", "pairs", nmea, "line_protocol", "":
		return slices.Contains([]string{"text", "csv", "pairs", cmp.Or(m.Format, "line_protocol")}, format)
	case "bytes", "protobuf", "sparkplug":
		return format != "json"
	}
	return format == m.Format
}

// hasReadings reports more than a greeting or a complaint.
func (t *table) hasReadings() bool {
	return t.form.format == "line_protocol" || slices.ContainsFunc(t.columns, func(c col) bool {
		return !c.topic && !ofAlarm.MatchString(c.Name) && !errorName.MatchString(c.Name) && (c.Type != "STRING" && !c.piece() && !ofProgram.MatchString(c.Name) && !ofTransport.MatchString(c.Name) || opposites(c.v.first(), c.v.first()) && !c.saysOnline() && !faultWord.MatchString(c.v.first()))
	})
}

// oldLevels are the levels of a topic as the mapping has them that reads it, nil = none does.
func (a *grouper) oldLevels(topic string) []level {
	at := slices.IndexFunc(a.oldTopics, func(t decode.Topics) bool { return t.Has(topic) })
	if at < 0 || isShared(a.old[at].Topic) {
		return nil
	}
	levels := levelsOf(a.old[at].Topic)
	parts := append(strings.SplitN(topic, "/", len(levels)), "") // # may take no level
	for i := range levels {
		l := &levels[i]
		if l.said, l.known = true, !l.variable; l.rest {
			l.name = "#"
		}
		if l.variable {
			l.name, l.names = cmp.Or(l.name, anyLevel), []string{parts[i]}
		}
	}
	return levels
}

// oldAt is the first old mapping with some levels, nil = there is none.
func (a *drafter) oldAt(levels []level) *decode.Mapping {
	if at := slices.IndexFunc(a.old, func(m decode.Mapping) bool { return filter(levelsOf(m.Topic)) == filter(levels) }); at >= 0 {
		return &a.old[at]
	}
	return nil
}

// markFallbacks finds the tables whose topic another format has first.
func (a *drafter) markFallbacks(tables []*table) {
	firsts, lenient := map[string]form{}, map[string]bool{}
	for _, t := range slices.Backward(tables) {
		firsts[filter(t.levels)] = t.form
		lenient[filter(t.levels)] = lenient[filter(t.levels)] || t.shared || t.where != "" // it may not refuse another format
	}
	for _, t := range tables {
		first := firsts[filter(t.levels)]
		t.fallback = a.oldAt(t.levels) != nil || first.format == "json" && first.packed != "protobuf" && (first.packed != t.form.packed || t.form.format != "json" && t.form.format != "line_protocol") && !lenient[filter(t.levels)]
	}
}

// intoOld makes a table fill the stream of an old mapping, nil = it lacks the key of that, or its measurements. Its note says what speaks
// against it.
func (t *table) intoOld(old *decode.Mapping, key []string) *table {
	if old.Stream == "" || t.stream == "" || t.pivot != nil || len(nameColumns(old)) > 0 || pattern(t.levels) != old.Topic {
		return nil
	}
	out := &table{group: t.group, rows: t.rows, stream: old.Stream, time: t.time, addition: addition{like: t.inItsFormat(*old)}}
	if strings.HasPrefix(old.Time.From, "{") {
		out.time = old.Time
	}
	free := slices.DeleteFunc(slices.Clone(t.columns), func(c col) bool { return c.topic })
	var lacks []string
	measures := false
	for _, c := range old.Columns {
		c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
		if c.From == "" || ofTopic(c) {
			out.columns = append(out.columns, col{Column: c, v: &values{n: 1}})
			continue
		}
		at, sure := successor(c, free)
		if at < 0 && isKey(key, c) {
			return nil
		} else if at < 0 {
			lacks = append(lacks, c.Name)
			continue
		}
		now := free[at]
		now.guessed = !sure || calculation(now.Column) != asSent || calculation(c) != asSent || now.Unit != c.Unit
		if calculation(c) != asSent && (c.Divide == 0 || now.v.whole) { // tenths may have become a fraction
			now.Signed, now.Divide, now.Plus, now.Bits = c.Signed, c.Divide, c.Plus, c.Bits
		}
		now.Name, now.Type, now.Names, now.NoValue = c.Name, c.Type, c.Names, c.NoValue
		measures = measures || !isKey(key, c) && (c.From == "$" || !ofEveryDevice.MatchString(c.Name) && !noLimit.MatchString(c.Name))
		out.columns, free = append(out.columns, now), slices.Delete(free, at, at+1)
	}
	if !measures || slices.ContainsFunc(free, func(c col) bool { return c.key && len(c.v.distinct) > 1 }) {
		return nil
	}
	if at := slices.IndexFunc(free, func(c col) bool { return unitName.MatchString(c.Name) || c.v.areUnits() }); at >= 0 {
		out.note += fmt.Sprintf(" (if %s is the unit that they had)", clean(free[at].v.first(), 20))
	}
	if old.Where != "" {
		out.note += fmt.Sprintf(" (but without where: %s)", clean(old.Where, 80))
	}
	if lacks != nil {
		out.note += fmt.Sprintf(" (but nothing for %s)", clean(strings.Join(lacks, ", "), 120))
	}
	return out
}

// successor finds the column that has the values of an old one, -1 = none has. It is sure if it has the same name, or needs none.
func successor(old decode.Column, list []col) (at int, sure bool) {
	for n, is := range []func(col) bool{
		func(c col) bool { return c.Name == old.Name && c.From != "$" || c.From == old.From },
		func(c col) bool { return old.From == "$" && oneValue.MatchString(lastPart(c.From)) },
		func(c col) bool {
			return (&member{source: source{names: []string{c.Name}}}).isCalledAs(old.Name, []string{old.From})
		},
		func(c col) bool {
			return c.From == "$" || old.From == "$" && !(measures.MatchString(c.Name) && measures.MatchString(old.Name))
		},
	} {
		at = slices.IndexFunc(list, func(c col) bool {
			return is(c) && (c.Kind() == old.Kind() || n == 0 && (old.Kind() == column.String || old.Kind() == column.BigInt && c.v.whole))
		})
		if at >= 0 {
			return at, n < 2
		}
	}
	return -1, false
}

// confirm decides whether such a table fills the old stream. heard are all messages of its topic.
func (moves *Moves) confirm(t *table, old *decode.Mapping, heard []recording.Message, opt AddOptions) bool {
	tried, err := try([]decode.Mapping{t.mapping()}, t.messages(), opt.Now, func(string) bool { return false }, nil)
	if err != nil {
		return false
	}
	before, _ := try([]decode.Mapping{*old}, heard, opt.Now, func(string) bool { return false }, nil) // it is valid
	for i, c := range t.columns {
		if c.guessed || c.Type == "DOUBLE" && len(before.batches) == 0 { // no old device shows the size of its numbers
			t.note += fmt.Sprintf(" (if %s says that %s is %s)", clean(c.From, 60), c.Name, clean(tried.valuesOf(i+1).first(), 30))
		}
	}
	if t.note == "" { // so it has each of the old columns
		t.note = t.otherScale(old, heard, opt)
	}
	return moves.fills(t.sendsValuesOf(old)+t.note, t.stream, t.note == "", opt)
}

// withoutOthers leaves out messages that a mapping would only seem to read: JSON has colons and commas, as pairs do.
func (v view) withoutOthers(messages []recording.Message) []recording.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m recording.Message) bool {
		return (v.Format == "pairs" || v.Format == "csv") && slices.Contains([]string{"json", "xml"}, formatOf(&m))
	})
}

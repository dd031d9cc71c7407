package extend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/alerts"
	"signalbox/edge/discover/internal/infer"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/pivot"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/sample"
	"signalbox/edge/discover/internal/topics"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/trial"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// A device may write to an old topic in another format: after an update, or because it is of another make. It gets a
// mapping with fallback, which takes only what the old ones refuse.

// Reformatted finds such messages. Those with the values of an old stream fill that, and the rest is returned.
func (h Folder) Reformatted(moves Moves, heard []recording.Message,
	opt AddOptions) (_ Moves, rest []recording.Message, err error) {
	keys := model.StreamKeys(h.Files)
	if len(h.Mappings) == 0 {
		return moves, nil, nil
	}
	d, err := decode.New(h.Mappings)
	if err != nil {
		return moves, nil, fmt.Errorf("%s: %w", model.EdgeFile, err)
	}
	for i, list := range h.byMapping(heard) {
		old := &h.Mappings[i]
		for _, other := range h.otherFormats(d, old.Topic, list) {
			f, err := infer.Infer(other,
				infer.Options{Engine: opt.Engine, Zone: opt.Zone, Now: opt.Now, Schema: opt.Schema, Old: h.Mappings,
					Taken: opt.Taken})
			if err != nil || !slices.ContainsFunc(f.Drafts, hasReadings) && !h.takesForWord(old.Topic, &other[0]) ||
				slices.ContainsFunc(f.StreamNames(), func(name string) bool { return slices.Contains(opt.Taken, name) }) {
				continue // Left names them. Lines with the name of an old stream would enter it unseen
			}
			first := f.Drafts[0]
			copies, t := h.recoded(old, first, list, opt), intoOld(first, old, keys[strings.ToLower(old.Stream)])
			switch {
			case copies != nil:
				moves.fills(sendsValuesOf(first, old), old.Stream, true, opt)
				moves.tables = append(moves.tables, copies...)
			case t == nil || len(f.Drafts) > 1:
				rest = append(rest, other...)
				moves.Notes = append(moves.Notes,
					fmt.Sprintf("%s has another format, and gets a stream of its own. If it is an old device, its "+
						"old stream reports it as silent: retire it there", prose.Clean(other[0].Topic, 80)))
			case moves.confirm(t, old, list, opt):
				t.TimeReason, moves.tables = first.TimeReason, append(moves.tables, t)
			default:
				rest = append(rest, other...)
			}
		}
	}
	return moves, rest, nil
}

// inItsFormat is an old mapping as a fallback for the messages of a table.
func inItsFormat(t *model.Draft, old decode.Mapping) *decode.Mapping {
	own := t.Mapping()
	old.Fallback, old.Format, old.Separator, old.Encoding, old.Values, old.Schema, old.Message = true, own.Format,
		own.Separator, own.Encoding, own.Values, own.Schema, own.Message
	return &old
}

// recoded are copies of the mappings of a topic, if nothing but the format is new. nil = the messages need other
// paths, or another scale.
func (h Folder) recoded(old *decode.Mapping, t *model.Draft, heard []recording.Message,
	opt AddOptions) (out []*model.Draft) {
	if c := h.copied(inItsFormat(t, *old), t, opt); c == nil || c.TimeReason+otherScale(c, old, heard, opt) != "" {
		return nil
	}
	for _, m := range h.Mappings {
		if m.Topic == old.Topic && m.SameTurn(old) && (m.Rows == "" || t.Format.Name == "json") {
			out = append(out, copyOf(inItsFormat(t, m), t))
		}
	}
	return out
}

func sendsValuesOf(t *model.Draft, old *decode.Mapping) string {
	return fmt.Sprintf("%s sends the values of %s in the format %s", prose.Clean(t.Samples[0].Topic, 80), old.Stream,
		t.Mapping().Format)
}

// otherFormats lists, for each format that no mapping of a topic has, the messages that are refused.
func (h Folder) otherFormats(d *decode.Decoder, topic string, messages []recording.Message) (out [][]recording.Message) {
	if topics.IsShared(topic) { // a mapping for the plain topic would get the messages of the other agents, too
		return nil
	}
	var formats []string
	for _, m := range messages {
		readings, refused := d.Decode(Received(&m))
		d.Take()
		format := formatOf(&m)
		if (readings > 0 || refused == 0) && !h.takesForWord(topic, &m) || format == "" ||
			infer.IsPresence(string(m.Payload)) ||
			slices.ContainsFunc(h.Mappings, func(o decode.Mapping) bool {
				return o.Topic == topic && mayBeOf(&o, format)
			}) {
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
func (h Folder) takesForWord(topic string, m *recording.Message) bool {
	return isWrappedWord(m.Payload) && !strings.HasSuffix(topic, "#") &&
		!slices.ContainsFunc(h.Mappings, func(o decode.Mapping) bool {
			return o.Topic == topic &&
				(o.Format != "text" ||
					!slices.ContainsFunc(o.Columns, func(c decode.Column) bool {
						return c.From == "$" && c.Kind() == column.String
					}))
		})
}

func isWrappedWord(payload []byte) bool {
	docs, _ := decode.Look("json", "", "", false, payload)
	return len(docs) == 1 && docs[0].Kind == decode.Object &&
		slices.ContainsFunc(docs[0].Members, func(v decode.Value) bool {
			return v.Kind == decode.Text &&
				(len(docs[0].Members) == 1 || vocab.GenericValue.MatchString(v.Key) || v.Key == "state")
		})
}

// formatOf is what one message looks like, "" if nothing.
func formatOf(m *recording.Message) string {
	how := (*sample.Schema)(nil).Sample(m).Format
	return cmp.Or(how.Packed, how.Name)
}

// mayBeOf reports a format that broken messages of a mapping may seem to have: a line that has lost all values but
// one is a string.
func mayBeOf(m *decode.Mapping, format string) bool {
	switch m.Format {
	case "csv", "pairs", model.NMEA, "line_protocol", "":
		return slices.Contains([]string{"text", "csv", "pairs", cmp.Or(m.Format, "line_protocol")}, format)
	case "bytes", "protobuf", "sparkplug":
		return format != "json"
	}
	return format == m.Format
}

// hasReadings reports more than a greeting or a complaint.
func hasReadings(t *model.Draft) bool {
	return t.Format.Name == "line_protocol" || slices.ContainsFunc(t.Columns, func(c model.Column) bool {
		return !c.InTopic && !vocab.AlarmTerm.MatchString(c.Name) && !vocab.ErrorName.MatchString(c.Name) &&
			(c.Type != "STRING" && !c.IsPiece() && !vocab.ProgramTerm.MatchString(c.Name) &&
				!vocab.TransportTerm.MatchString(c.Name) ||
				payload.Opposites(c.Stats.First(), c.Stats.First()) && !traits.SaysOnline(&c) &&
					!alerts.FaultWord.MatchString(c.Stats.First()))
	})
}

// intoOld makes a table fill the stream of an old mapping, nil if it lacks the key of that, or its measurements. Its
// note says what speaks against it.
func intoOld(t *model.Draft, old *decode.Mapping, key []string) *model.Draft {
	if old.Stream == "" || t.Stream == "" || t.Pivot != nil || len(traits.NameColumns(old)) > 0 ||
		model.TopicPattern(t.Levels) != old.Topic {
		return nil
	}
	out := &model.Draft{Group: t.Group, Rows: t.Rows, Stream: old.Stream, Time: t.Time,
		Addition: model.Addition{Base: inItsFormat(t, *old)}}
	if strings.HasPrefix(old.Time.From, "{") {
		out.Time = old.Time
	}
	free := slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool { return c.InTopic })
	var lacks []string
	measures := false
	for _, c := range old.Columns {
		c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
		if c.From == "" || ofTopic(c) {
			out.Columns = append(out.Columns, model.Column{Column: c, Stats: &payload.Stats{Count: 1}})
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
		now.ScaleGuessed = !sure || model.Calculation(now.Column) != model.AsSent ||
			model.Calculation(c) != model.AsSent || now.Unit != c.Unit
		if model.Calculation(c) != model.AsSent && (c.Divide == 0 || now.Stats.Integers) { // tenths may have become a fraction
			now.Signed, now.Divide, now.Plus, now.Bits = c.Signed, c.Divide, c.Plus, c.Bits
		}
		now.Name, now.Type, now.Names, now.NoValue = c.Name, c.Type, c.Names, c.NoValue
		measures = measures ||
			!isKey(key, c) &&
				(c.From == "$" || !vocab.PowerSupply.MatchString(c.Name) && !vocab.Diagnostic.MatchString(c.Name))
		out.Columns, free = append(out.Columns, now), slices.Delete(free, at, at+1)
	}
	if !measures || slices.ContainsFunc(free, func(c model.Column) bool { return c.Key && len(c.Stats.Distinct) > 1 }) {
		return nil
	}
	if at := slices.IndexFunc(free, func(c model.Column) bool {
		return vocab.UnitName.MatchString(c.Name) || c.Stats.AreUnits()
	}); at >= 0 {
		out.TimeReason += fmt.Sprintf(" (if %s is the unit that they had)", prose.Clean(free[at].Stats.First(), 20))
	}
	if old.Where != "" {
		out.TimeReason += fmt.Sprintf(" (but without where: %s)", prose.Clean(old.Where, 80))
	}
	if lacks != nil {
		out.TimeReason += fmt.Sprintf(" (but nothing for %s)", prose.Clean(strings.Join(lacks, ", "), 120))
	}
	return out
}

// successor finds the column that has the values of an old one, -1 if none has. It is sure if it has the same name,
// or needs none.
func successor(old decode.Column, list []model.Column) (at int, sure bool) {
	for n, is := range []func(model.Column) bool{
		func(c model.Column) bool { return c.Name == old.Name && c.From != "$" || c.From == old.From },
		func(c model.Column) bool {
			return old.From == "$" && vocab.GenericValue.MatchString(vocab.LastPart(c.From))
		},
		func(c model.Column) bool {
			return (&traits.NewField{Candidate: model.Candidate{Names: []string{c.Name}}}).IsCalledAs(old.Name,
				[]string{old.From})
		},
		func(c model.Column) bool {
			return c.From == "$" ||
				old.From == "$" && !(vocab.CoreQuantity.MatchString(c.Name) && vocab.CoreQuantity.MatchString(old.Name))
		},
	} {
		at = slices.IndexFunc(list, func(c model.Column) bool {
			return is(c) &&
				(c.Kind() == old.Kind() ||
					n == 0 && (old.Kind() == column.String || old.Kind() == column.BigInt && c.Stats.Integers))
		})
		if at >= 0 {
			return at, n < 2
		}
	}
	return -1, false
}

// confirm decides whether such a table fills the old stream. heard are all messages of its topic.
func (moves *Moves) confirm(t *model.Draft, old *decode.Mapping, heard []recording.Message, opt AddOptions) bool {
	tried, err := trial.Decode([]decode.Mapping{t.Mapping()}, pivot.Messages(t), opt.Now, func(string) bool {
		return false
	}, nil)
	if err != nil {
		return false
	}
	before, _ := trial.Decode([]decode.Mapping{*old}, heard, opt.Now, func(string) bool { return false }, nil) // it is valid
	for i, c := range t.Columns {
		if c.ScaleGuessed || c.Type == "DOUBLE" && len(before.Batches) == 0 { // no old device shows the size of its numbers
			t.TimeReason += fmt.Sprintf(" (if %s says that %s is %s)",
				prose.Clean(c.From, 60), c.Name, prose.Clean(valuesOf(tried, i+1).First(), 30))
		}
	}
	if t.TimeReason == "" { // so it has each of the old columns
		t.TimeReason = otherScale(t, old, heard, opt)
	}
	return moves.fills(sendsValuesOf(t, old)+t.TimeReason, t.Stream, t.TimeReason == "", opt)
}

// withoutOthers leaves out messages that a mapping would only seem to read: JSON has colons and commas, as pairs do.
func (v view) withoutOthers(messages []recording.Message) []recording.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m recording.Message) bool {
		return (v.Format == "pairs" || v.Format == "csv") && slices.Contains([]string{"json", "xml"}, formatOf(&m))
	})
}

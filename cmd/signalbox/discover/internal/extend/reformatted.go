package extend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
)

// After an update or a change of vendor, a device may use another format on an existing topic. It gets a fallback
// mapping, which receives only what the others reject.

// Reformatted finds such messages. Those that have the values of an existing stream get a mapping into it, which is
// added to moves. The others are returned.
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
			plan, err := infer.Infer(other,
				infer.Options{Engine: opt.Engine, Zone: opt.Zone, Now: opt.Now, Schema: opt.Schema, Old: h.Mappings,
					Taken: opt.Taken})
			usable := err == nil && (slices.ContainsFunc(plan.Drafts, hasReadings) ||
				h.readsJSONAsText(old.Topic, &other[0]))
			isTaken := func(name string) bool { return slices.Contains(opt.Taken, name) }
			if !usable || slices.ContainsFunc(plan.StreamNames(), isTaken) {
				// Left reports these messages. Line protocol that is named like an existing stream is skipped, because
				// it would enter that stream unnoticed.
				continue
			}

			first := plan.Drafts[0]
			copies := h.copiesInNewFormat(old, first, list, opt)
			t := mapToOldStream(first, old, keys[strings.ToLower(old.Stream)])
			switch {
			case copies != nil:
				moves.confirmStream(describeNewFormat(first, old), old.Stream, true, opt)
				moves.drafts = append(moves.drafts, copies...)
			case t == nil || len(plan.Drafts) > 1:
				rest = append(rest, other...)
				moves.Notes = append(moves.Notes,
					fmt.Sprintf("Topic `%s` now sends a format that its mapping cannot read, so it gets a new "+
						"stream. If the device used to send to an existing stream, that stream will report it as "+
						"silent. To prevent that, run: signalbox retire STREAM DEVICE",
						prose.Clean(other[0].Topic, 80)))
			case moves.confirmReformatted(t, old, list, opt):
				t.TimeReason = first.TimeReason
				moves.drafts = append(moves.drafts, t)
			default:
				rest = append(rest, other...)
			}
		}
	}

	return moves, rest, nil
}

// asFallback returns an existing mapping as a fallback in the draft's format.
func asFallback(t *model.Draft, old decode.Mapping) *decode.Mapping {
	own := t.Mapping()
	old.Fallback = true
	old.Format = own.Format
	old.Separator = own.Separator
	old.Encoding = own.Encoding
	old.Values = own.Values
	old.Schema = own.Schema
	old.Message = own.Message
	return &old
}

// copiesInNewFormat copies a topic's mappings if only the format changed. It returns nil if paths or scales differ too.
func (h Folder) copiesInNewFormat(old *decode.Mapping, t *model.Draft, heard []recording.Message,
	opt AddOptions) (out []*model.Draft) {
	if c := h.verifiedCopy(asFallback(t, *old), t, opt); c == nil || c.TimeReason+scaleCaveat(c, old, heard, opt) != "" {
		return nil
	}
	for _, m := range h.Mappings {
		rowsFit := m.Rows == "" || t.Format.Name == "json"
		if m.Topic == old.Topic && m.SameTurn(old) && rowsFit {
			out = append(out, copyOf(asFallback(t, m), t))
		}
	}
	return out
}

func describeNewFormat(t *model.Draft, old *decode.Mapping) string {
	return fmt.Sprintf("Topic `%s` now sends another format (%[3]s). The new messages resemble those of stream `%[2]s`",
		prose.Clean(t.Samples[0].Topic, 80), old.Stream,
		t.Mapping().Format)
}

// otherFormats returns the rejected messages of a topic, grouped by format. It skips the formats that a mapping of the
// topic already has.
func (h Folder) otherFormats(d *decode.Decoder, topic string, messages []recording.Message) (out [][]recording.Message) {
	// For a shared subscription, a mapping of the plain topic would also get the messages of the other agents.
	if topics.IsShared(topic) {
		return nil
	}
	var formats []string
	for _, m := range messages {
		readings, refused := d.Decode(Received(&m))
		d.Take()

		format := formatOf(&m)
		accepted := (readings > 0 || refused == 0) && !h.readsJSONAsText(topic, &m)
		if accepted || format == "" || infer.IsPresence(string(m.Payload)) {
			continue
		}
		hasFormat := func(o decode.Mapping) bool { return o.Topic == topic && mayResemble(&o, format) }
		if slices.ContainsFunc(h.Mappings, hasFormat) {
			continue
		}

		if !slices.Contains(formats, format) {
			formats = append(formats, format)
			out = append(out, nil)
		}
		at := slices.Index(formats, format)
		out[at] = append(out[at], m)
	}
	return out
}

// readsJSONAsText reports a wrapped word, such as {"state":"online"}, on a topic whose payload is read as one string.
func (h Folder) readsJSONAsText(topic string, m *recording.Message) bool {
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
			isValue := len(docs[0].Members) == 1 || vocab.GenericValue.MatchString(v.Key) || v.Key == "state"
			return v.Kind == decode.Text && isValue
		})
}

// formatOf returns the detected format of a message, or "".
func formatOf(m *recording.Message) string {
	how := (*sample.Schema)(nil).Sample(m).Format
	return cmp.Or(how.Packed, how.Name)
}

// mayResemble reports whether corrupt messages of a mapping may appear to have the given format. For example, CSV that
// is cut to one value looks like text.
func mayResemble(m *decode.Mapping, format string) bool {
	switch m.Format {
	case "csv", "pairs", model.NMEA, "line_protocol", "":
		return slices.Contains([]string{"text", "csv", "pairs", cmp.Or(m.Format, "line_protocol")}, format)
	case "bytes", "protobuf", "sparkplug":
		return format != "json"
	}
	return format == m.Format
}

// hasReadings reports a draft with measurements or states, rather than only startup or error messages.
func hasReadings(t *model.Draft) bool {
	return t.Format.Name == "line_protocol" || slices.ContainsFunc(t.Columns, func(c model.Column) bool {
		if c.InTopic || vocab.AlarmTerm.MatchString(c.Name) || vocab.ErrorName.MatchString(c.Name) {
			return false
		}
		typed := c.Type != "STRING" && !c.IsPiece()
		if typed && !vocab.ProgramTerm.MatchString(c.Name) && !vocab.TransportTerm.MatchString(c.Name) {
			return true
		}
		isState := payload.Opposites(c.Stats.First(), c.Stats.First())
		return isState && !traits.SaysOnline(&c) && !alerts.FaultWord.MatchString(c.Stats.First())
	})
}

// isHousekeeping reports a column that devices of any type have, such as battery level or link quality.
func isHousekeeping(name string) bool {
	return vocab.PowerSupply.MatchString(name) || vocab.Diagnostic.MatchString(name)
}

// mapToOldStream adapts a draft to an existing mapping's stream, with any caveats in TimeReason. It returns nil if the
// draft lacks that stream's key or measurements.
func mapToOldStream(t *model.Draft, old *decode.Mapping, key []string) *model.Draft {
	named := old.Stream != "" && t.Stream != ""
	pivoted := t.Pivot != nil || len(traits.NameColumns(old)) > 0
	if !named || pivoted || model.TopicPattern(t.Levels) != old.Topic {
		return nil
	}

	out := &model.Draft{Group: t.Group, Rows: t.Rows, Stream: old.Stream, Time: t.Time,
		Base: asFallback(t, *old)}
	if strings.HasPrefix(old.Time.From, "{") {
		out.Time = old.Time
	}

	free := slices.DeleteFunc(slices.Clone(t.Columns), func(c model.Column) bool { return c.InTopic })
	var lacks []string
	measures := false
	for _, c := range old.Columns {
		c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
		if !isFromPayload(c) {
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
		calculated := model.Calculation(now.Column) != model.AsSent || model.Calculation(c) != model.AsSent
		now.ScaleGuessed = !sure || calculated || now.Unit != c.Unit
		// Keep the old divisor only for integers, because the new format may send a fraction instead of tenths.
		if model.Calculation(c) != model.AsSent && (c.Divide == 0 || now.Stats.Integers) {
			now.Signed = c.Signed
			now.Divide = c.Divide
			now.Plus = c.Plus
			now.Bits = c.Bits
		}

		now.Name = c.Name
		now.Type = c.Type
		now.Names = c.Names
		now.NoValue = c.NoValue
		if !isKey(key, c) && (c.From == "$" || !isHousekeeping(c.Name)) {
			measures = true
		}
		out.Columns = append(out.Columns, now)
		free = slices.Delete(free, at, at+1)
	}

	if !measures || slices.ContainsFunc(free, func(c model.Column) bool { return c.Key && len(c.Stats.Distinct) > 1 }) {
		return nil
	}

	if at := slices.IndexFunc(free, func(c model.Column) bool {
		return vocab.UnitName.MatchString(c.Name) || c.Stats.AreUnits()
	}); at >= 0 {
		out.TimeReason += fmt.Sprintf(", but state a unit (%s) that may differ from the stream's",
			prose.Clean(free[at].Stats.First(),
				20))
	}
	if old.Where != "" {
		out.TimeReason += fmt.Sprintf(", but the mapping's filter `%s` cannot be applied to the new format",
			prose.Clean(old.Where,
				80))
	}
	if lacks != nil {
		out.TimeReason += fmt.Sprintf(", but have no value for %s", prose.Columns(lacks))
	}

	return out
}

// successor returns the index of the column in list that replaces old, or -1. sure means that it has the same name or
// path, or that it is a generic value in place of a bare payload.
func successor(old decode.Column, list []model.Column) (at int, sure bool) {
	for n, is := range []func(model.Column) bool{
		func(c model.Column) bool { return (c.Name == old.Name && c.From != "$") || c.From == old.From },
		func(c model.Column) bool {
			return old.From == "$" && vocab.GenericValue.MatchString(vocab.LastPart(c.From))
		},
		func(c model.Column) bool {
			return (&traits.NewField{Names: []string{c.Name}}).IsCalledAs(old.Name,
				[]string{old.From})
		},
		func(c model.Column) bool {
			bothQuantities := vocab.CoreQuantity.MatchString(c.Name) && vocab.CoreQuantity.MatchString(old.Name)
			return c.From == "$" || (old.From == "$" && !bothQuantities)
		},
	} {
		at = slices.IndexFunc(list, func(c model.Column) bool {
			if !is(c) {
				return false
			}
			return c.Kind() == old.Kind() || (n == 0 && convertsTo(c, old))
		})
		if at >= 0 {
			return at, n < 2
		}
	}
	return -1, false
}

// convertsTo reports whether the values of c fit old, although it has another type.
func convertsTo(c model.Column, old decode.Column) bool {
	return old.Kind() == column.String || (old.Kind() == column.BigInt && c.Stats.Integers)
}

// confirmReformatted decides whether an adapted draft goes into the old stream. heard holds all messages of its topic.
func (moves *Moves) confirmReformatted(t *model.Draft, old *decode.Mapping, heard []recording.Message,
	opt AddOptions) bool {
	tried, err := trial.Decode([]decode.Mapping{t.Mapping()}, pivot.Messages(t), opt.Now, func(string) bool {
		return false
	}, nil)
	if err != nil {
		return false
	}

	// The old mapping is valid, so there is no error.
	before, _ := trial.Decode([]decode.Mapping{*old}, heard, opt.Now, func(string) bool { return false }, nil)
	for i, c := range t.Columns {
		// Without readings from an old device, the scale of a number cannot be compared.
		if c.ScaleGuessed || (c.Type == "DOUBLE" && len(before.Batches) == 0) {
			t.TimeReason += fmt.Sprintf(", but their field `%s` (e.g. %[3]s) may differ in meaning or unit from the "+
				"column `%[2]s`",
				prose.Clean(c.From, 60), c.Name, prose.Clean(valuesOf(tried, i+1).First(), 30))
		}
	}

	if t.TimeReason == "" { // no caveat, so t has all the old columns, in order
		t.TimeReason = scaleCaveat(t, old, heard, opt)
	}
	return moves.confirmStream(describeNewFormat(t, old)+t.TimeReason, t.Stream, t.TimeReason == "", opt)
}

// withoutDocuments drops JSON and XML that a pairs or CSV mapping would misread, because they share its delimiters.
func (v view) withoutDocuments(messages []recording.Message) []recording.Message {
	return slices.DeleteFunc(slices.Clone(messages), func(m recording.Message) bool {
		return (v.Format == "pairs" || v.Format == "csv") && slices.Contains([]string{"json", "xml"}, formatOf(&m))
	})
}

package infer

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/keys"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/units"
	"signalbox/edge/decode"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

// Assemble combines the drafts that fill the same stream. batches holds the readings that the drafts produced.
func Assemble(drafts []*model.Draft, batches []*column.Batch) (out []*model.Stream) {
	tags := map[string]map[string]bool{} // line protocol tags, by stream
	fills := map[string][]*model.Draft{} // line protocol drafts, by stream
	find := func(name string) *model.Stream {
		i := slices.IndexFunc(out, func(s *model.Stream) bool { return strings.EqualFold(s.Name, name) })
		if i < 0 {
			i = len(out)
			out = append(out, &model.Stream{Name: name})
		}
		return out[i]
	}

	for _, t := range drafts {
		if t.Stream == "" {
			for name, own := range columns.Tags(t) {
				fills[name] = append(fills[name], t)
				if tags[name] == nil {
					tags[name] = own
				}
				maps.Copy(tags[name], own)
			}
			continue
		}

		s := find(t.Stream)
		s.Drafts = append(s.Drafts, t)
		for _, c := range t.Columns {
			if i := slices.IndexFunc(s.Columns, func(x model.Column) bool { return x.Name == c.Name }); i < 0 {
				s.Columns = append(s.Columns, c)
			}
		}
	}

	for _, b := range batches {
		if !slices.ContainsFunc(drafts, func(t *model.Draft) bool { return t.Stream == b.Schema.Name }) &&
			b.Schema.Name != decode.RejectedStream {
			addLineColumns(find(b.Schema.Name), b, tags[b.Schema.Name])
		}
	}

	for _, s := range out {
		if len(s.Drafts) == 0 { // line protocol
			for _, c := range s.Columns {
				c.Stats.ResolveSentinel()
			}
		}
		s.Drafts = append(s.Drafts, fills[s.Name]...)
	}

	return out
}

// streamsOf assembles the streams and runs the stages that work on readings. declared holds the keys that the user set.
// Uncertain key decisions are added to log. If log is nil, only certain keys are chosen.
func streamsOf(drafts []*model.Draft, batches []*column.Batch, declared map[string][]string,
	log *keys.Guesses) []*model.Stream {
	out := Assemble(drafts, batches)
	for i, s := range out {
		key, isDeclared := declared[s.Name]
		s.Waits = !isDeclared && slices.ContainsFunc(s.Drafts, func(t *model.Draft) bool {
			return keys.LacksParentKey(t, out)
		})
		switch {
		case isDeclared:
			for j := range s.Columns {
				s.Columns[j].Key = slices.Contains(key, s.Columns[j].Name)
			}
		case s.Waits, s.Pivoted() != nil:
		case log == nil:
			out[i] = keys.ChooseCertain(s, batches)
		default:
			out[i], *log = keys.Choose(s, batches, *log)
		}
	}

	for i, s := range out {
		if _, ok := declared[s.Name]; !ok && s.Pivoted() == nil {
			s = keys.Borrow(s, out)
		}
		e := s.Readings(batches)
		s = alerts.WithIntervals(s, e)
		s = units.WithValidity(s, e)
		out[i] = alerts.WithEnds(s, e)
	}

	out = alerts.WithRestPeriods(out)
	slices.SortStableFunc(out, func(x, y *model.Stream) int { return cmp.Compare(displayRank(y), displayRank(x)) })
	return out
}

// displayRank returns the rank of a stream for display, highest first. Streams with a main measurement come first, and
// then those with more messages.
func displayRank(s *model.Stream) (n int) {
	const mainValueWeight = 1 << 30
	for _, t := range s.Drafts {
		n += len(t.Samples)
		// The drafts for earlier readings all have the same messages, so count them once.
		if len(t.Others) > 0 {
			break
		}
	}
	if s.MainValue() != nil {
		n += mainValueWeight
	}
	return n
}

// addLineColumns adds the columns of a batch of line protocol readings to a stream, and updates their statistics.
func addLineColumns(s *model.Stream, b *column.Batch, tags map[string]bool) {
	for i, f := range b.Schema.Fields {
		if i == b.Schema.Time {
			continue
		}

		at := slices.IndexFunc(s.Columns, func(x model.Column) bool { return x.Name == f.Name })
		if at < 0 {
			at = len(s.Columns)
			s.Columns = append(s.Columns,
				model.Column{Name: f.Name, Type: strings.ToUpper(f.Type.String()),
					Stats: &payload.Stats{}})
		}

		c := &s.Columns[at]
		for row := range b.Len {
			if d := b.Cols[i].Datum(row); !d.Null {
				kind := decode.Word
				if f.Type.Kind == column.String {
					kind = decode.Text
				}
				c.Stats.Add(decode.Value{Kind: kind, Text: text.Of(f.Type, d)}, time.Time{})
			}
		}

		switch have := strings.ToUpper(f.Type.String()); {
		case have == c.Type:
		case strings.Contains("BIGINT DOUBLE", have) && strings.Contains("BIGINT DOUBLE", c.Type): // integers and floats
			c.Type = "DOUBLE"
		default:
			s.Conflict = fmt.Errorf("stream `%s`: column `%s` is %s in one reading and %s in another. A column has "+
				"only one type, so readings of the other type are rejected. Make the sender use one type, and check "+
				"that CREATE STREAM in pipeline.sql declares it",
				s.Name,
				f.Name, c.Type, have)
		}
		c.Tag = tags[f.Name]
	}
}

// Declare writes CREATE STREAM statements for readings of line protocol.
func Declare(w io.Writer, readings []*column.Batch) error {
	var b strings.Builder
	for _, s := range streamsOf(nil, readings, nil, nil) {
		if s.Conflict != nil {
			return s.Conflict
		}
		render.WriteStream(s, &b)
	}
	_, err := io.WriteString(w, strings.TrimPrefix(b.String(), "\n"))
	return err
}

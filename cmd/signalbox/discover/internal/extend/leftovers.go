package extend

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/sql"
)

// Left describes what the mappings still fail to read on their topics, with remedies. It returns "" if they read
// everything.
func (h Folder) Left(messages []recording.Message) (string, error) {
	lost, err := trial.Lost(h.Mappings, messages)
	if err != nil || len(h.Mappings) == 0 {
		return "", err
	}
	streams := model.DeclaredStreams(h.Files)
	d, err := decode.New(h.Mappings)
	if err != nil {
		return "", err
	}

	var unread, misfits, refused, undeclared []string
	isRefused := slices.ContainsFunc(lost, func(l model.Loss) bool { return l.Key == model.WholeMessage }) &&
		!slices.Contains(h.LeftOut, model.WholeMessage)
	topics := map[string]bool{}
	for _, m := range slices.Concat(h.byMapping(catalog.ResolveSparkplug(messages))...) {
		if infer.IsPresence(string(m.Payload)) {
			continue
		}

		readings, _ := d.Decode(Received(&m))
		for _, b := range d.Take() {
			if b.Schema.Name != decode.RejectedStream {
				undeclared = append(undeclared, h.undeclared(b, streams[strings.ToLower(b.Schema.Name)], undeclared)...)
			} else if isRefused && readings == 0 && !topics[m.Topic] {
				list := &refused
				// A message with a single value is rejected whole if that value has the wrong type.
				if decode.Reason(b.Cols[3].Datum(0).S) == decode.WrongType && !h.isUnexpectedDocument(&m) {
					list = &misfits
				}
				cause, _ := model.ExplainReason(decode.Reason(b.Cols[3].Datum(0).S))
				topics[m.Topic] = true
				*list = append(*list, fmt.Sprintf("topic `%s`: %s (detail: %s)",
					prose.Clean(m.Topic, 80), cause, prose.Clean(model.PlainDetail(b.Cols[4].Datum(0).S), 200)))
			}
		}
	}

	for _, f := range d.Faults(0) {
		before := len(lost)
		lost = slices.DeleteFunc(lost, func(l model.Loss) bool { return !f.Expected() && h.faultReadsField(&f, l.Key) })
		if len(f.Examples) == 0 { // without an example, no device is at fault
			continue
		}

		last := f.Examples[len(f.Examples)-1]
		noValue := len(lost) == before && slices.ContainsFunc(vocab.MissingWords(), func(word string) bool {
			return strings.Contains(strings.ToLower(last.Detail), `"`+word+`"`)
		})
		if !noValue && !topics[last.Topic] {
			misfits = append(misfits,
				fmt.Sprintf("stream `%s`, topic `%s`: %s", f.Stream, prose.Clean(last.Topic, 80),
					prose.Clean(model.PlainDetail(last.Detail), 200)))
		}
	}

	for _, l := range lost {
		if l.Key != model.WholeMessage && !slices.Contains(h.LeftOut, l.Key) {
			unread = append(unread, l.String())
		}
	}

	return section("No column reads these fields, and --add cannot add them", unread, "To store one, add it to its "+
		"mapping in edge.yaml and to CREATE STREAM in your .sql file.") +
		section("These messages do not fully match their mapping", misfits, "The values named above are not stored. "+
			"Correct their path or type in edge.yaml, or fix the device.") +
		section("Messages on these topics are rejected, and --add cannot add a mapping for them", refused,
			rejectedAdvice) +
		section("These line protocol tags and fields reach no table or alert", undeclared, "To use one, add it to "+
			"CREATE STREAM in your .sql file. If it identifies devices, also add it to the stream's `key` option, "+
			"the SELECT and GROUP BY lists of its tables, and `by` in its alert rules."), nil
}

const rejectedAdvice = "To store them:\n" +
	"  1. Generate a separate project for the topic: signalbox discover BROKER OTHER-FOLDER --topic TOPIC\n" +
	"  2. Copy its mapping into your edge.yaml, above the mapping that matches the topic now.\n" +
	"  3. In the copy, set `topic` to that exact topic. In the column for the device ID, replace `from: " +
	"…` with `value: ID`.\n" +
	"  4. Change `stream` and the column names to your existing ones, so that your tables and alerts apply."

// isUnexpectedDocument reports JSON or XML on a topic that is mapped in another format. No column edit can fix that.
func (h Folder) isUnexpectedDocument(m *recording.Message) bool {
	format := formatOf(m)
	return (format == "json" || format == "xml") && !slices.ContainsFunc(h.Mappings, func(o decode.Mapping) bool {
		topics, _ := decode.ParseTopics([]string{o.Topic}) // the decoder has validated it
		return o.Format == format && topics.Has(m.Topic)
	})
}

// faultReadsField reports whether the fault's column reads the field key.
func (h Folder) faultReadsField(f *decode.Fault, key string) bool {
	return slices.ContainsFunc(h.Mappings, func(m decode.Mapping) bool {
		return m.Stream == f.Stream && slices.ContainsFunc(m.Columns, func(c decode.Column) bool {
			return c.Name == f.Column && (strings.Contains(pathEnds.Replace(c.From)+" ", payload.PathStep(key)+" ") ||
				strings.Contains(c.From, payload.PathStep(key)+"["))
		})
	})
}

// undeclared lists the columns of a batch that its stream does not declare, except those already in have.
func (h Folder) undeclared(b *column.Batch, stream *sql.CreateStream, have []string) (out []string) {
	if stream == nil {
		return nil
	}
	for i, f := range b.Schema.Fields {
		if i == b.Schema.Time || slices.Contains(h.LeftOut, f.Name) ||
			slices.ContainsFunc(stream.Columns, func(c sql.ColumnDef) bool { return strings.EqualFold(c.Name, f.Name) }) {
			continue
		}

		if line := prose.Clean(fmt.Sprintf("stream `%s` lacks the column %s %s", stream.Name, sql.QuoteName(f.Name),
			strings.ToUpper(f.Type.String())), 200); !slices.Contains(have, line) {
			out = append(out, line)
		}
	}
	return out
}

func section(head string, lines []string, advice string) string {
	if len(lines) == 0 {
		return ""
	}
	if more := len(lines) - infer.MaxListed; more > 0 {
		lines = append(lines[:infer.MaxListed], fmt.Sprintf("and %d more", more))
	}
	return "\n" + head + ":\n  " + strings.Join(lines, "\n  ") + "\n" + advice + "\n"
}

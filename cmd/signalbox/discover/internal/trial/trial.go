// Package trial runs messages through the real decoder and engine, and finds the values that get lost.
package trial

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/clock"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
)

// partialPath captures the path of a string that a column reads only in part.
var partialPath = vocab.Compile(`^(?:(?:part|hex|base64)\( *)+([$@][^,]*),`)

// Decode runs the messages through the mappings, and looks for each of their values in the readings.
func Decode(mappings []decode.Mapping, messages []recording.Message, now time.Time, skipped func(topic string) bool,
	schema *sample.Schema) (*model.Trial, error) {
	d, err := decode.New(mappings)
	if err != nil {
		return nil, err
	}

	out := &model.Trial{}
	topics := make([]decode.Topics, len(mappings))
	for i := range mappings {
		if topics[i], err = decode.ParseTopics([]string{mappings[i].Topic}); err != nil {
			return nil, err
		}

		out.Paths += " " + mappings[i].Time.From + " " + mappings[i].Time.Every + " " + mappings[i].Time.Plus + " "
		for _, c := range mappings[i].Columns {
			if strings.Contains(c.From, "=='") {
				out.Paths += c.From
			}
			if c.Kind() == column.Boolean {
				out.Switches += c.From + " "
			}

			bitwise := c.Signed != 0 || c.Bits != ""
			recoded := bitwise || c.Names != nil || c.NoValue != nil
			shifted := c.Exponent != "" || c.Plus != 0 || c.Units != nil
			divided := c.Divide < 0 || (c.Divide > 0 && c.Unit+c.Decimal != "")
			if recoded || shifted || divided { // the reading has another value than the message
				out.Paths += " " + c.From + " " + c.UnitFrom + " "
			}

			for _, path := range decode.Registers(c.From) { // losses name an element after its list
				out.Paths += " " + path + " " + strings.TrimSuffix(strings.TrimRight(path, "0123456789]"), "[") + " "
			}
			// The unit may also occur in messages without these rows.
			if mappings[i].Rows != "" && strings.HasPrefix(c.From, "$.") && vocab.UnitName.MatchString(c.Name) {
				out.Paths += " " + c.From + " "
			}
			if m := partialPath.FindStringSubmatch(c.From); m != nil { // the columns need not hold all of the string
				out.Paths += " " + m[1] + " "
			}
			if c.Divide > 0 && !slices.Contains(out.Divided, c.Divide) {
				out.Divided = append(out.Divided, c.Divide)
			}
		}
	}

	for i := range messages {
		m := &messages[i]
		if skipped(m.Topic) {
			continue
		}

		at := m.At
		if at.IsZero() {
			at = now // assume that a recording without times of receipt is current
		}
		_, refused := d.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
			Received: at.UnixNano(), Retained: m.Retained, Unsure: true})

		rows := d.Take()
		s := schema.Sample(m)
		if refused > 0 {
			rejection := rows[len(rows)-1]
			rows = rows[:len(rows)-1]
			if len(rows) == 0 && hasReadableValue(&s) {
				recordLoss(out, model.Loss{Topic: m.Topic, Key: model.WholeMessage, Value: rejection.Cols[4].Datum(0).S,
					Reason: decode.Reason(rejection.Cols[3].Datum(0).S)})
			}
		}

		if len(rows) > 0 || refused == 0 {
			at := slices.IndexFunc(topics, func(t decode.Topics) bool { return t.Has(m.Topic) })
			if at >= 0 && len(rows) > 0 { // the message may belong to a fallback mapping
				at = max(at, slices.IndexFunc(mappings, func(o decode.Mapping) bool {
					return o.Fallback && o.Topic == mappings[at].Topic && o.Stream == rows[0].Schema.Name
				}))
			}

			// A single message may not reveal its format.
			delimited := at >= 0 && (mappings[at].Format == "csv" || mappings[at].Format == "pairs")
			if delimited && s.Format.Name == "text" {
				s = s.As(mappings[at].Format, mappings[at].Separator)
			}
			// Format detection finds spurious values in raw bytes and NMEA.
			if at >= 0 && (mappings[at].Format == model.RawForm.Packed || mappings[at].Format == model.NMEA) {
				s.Docs = nil
			}

			findLosses(out, &s, rows, at < 0 ||
				slices.ContainsFunc(mappings, func(o decode.Mapping) bool {
					return o.Topic == mappings[at].Topic && o.Time.From != "received"
				}))
		}

		for _, b := range rows {
			out.Batches = append(out.Batches, b)
			out.At = append(out.At, at)
		}
	}

	out.Faults = d.Faults(0)
	return out, nil
}

// findLosses records the values that a message's readings lack. timed means that the event time may come from the
// message.
func findLosses(t *model.Trial, s *payload.Sample, rows []*column.Batch, timed bool) {
	if s.Docs == nil || s.Format.Unreadable != "" {
		return
	}

	cells := map[string]bool{}
	times := map[int64]bool{}
	jsonCells := ""
	for _, b := range rows {
		for i, f := range b.Schema.Fields {
			for r := range b.Len {
				if v := b.Cols[i].Datum(r); !v.Null {
					if i == b.Schema.Time {
						times[v.I/1e3] = true
						continue
					}
					cell := text.Of(f.Type, v)
					cells[model.PlainValue(cell)] = true
					if strings.ContainsAny(cell, "{[\"") {
						jsonCells += cell
					}
				}
			}
		}
	}

	if cells[model.PlainValue(string(s.Payload))] { // the whole payload is stored
		return
	}

	var walk func(v *decode.Value, key string)
	walk = func(v *decode.Value, key string) {
		for i := range v.Members {
			name := v.Members[i].Key
			if v.Kind == decode.Array {
				name = key
				if key == "" { // a field of a line has only its position
					name = fmt.Sprintf("[%d]", i)
				}
			}
			walk(&v.Members[i], name)
		}

		value := strings.TrimSpace(v.Text)
		if !isValue(v) || cells[model.PlainValue(value)] {
			return
		}

		converted := key != "" && strings.Contains(t.Paths, payload.PathStep(key)+" ")
		converted = converted || (len(rows) > 0 && strings.Contains(t.Paths, "$"+key+" "))
		selects := strings.Contains(t.Paths, "=='"+value+"'") || slices.Contains(strings.Split(s.Topic, "/"), value)
		inJSONColumn := jsonCells != "" && strings.Contains(jsonCells, value)
		if converted || selects || inJSONColumn {
			return
		}

		asTrue := value == "1" && cells["true"]
		asFalse := value == "0" && cells["false"]
		if (asTrue || asFalse) && strings.Contains(t.Switches, payload.PathStep(key)+" ") {
			return
		}

		_, unit, _, _ := payload.ParseQuantity(value)
		for _, decimal := range []string{",", "."} { // try both, for 1.235 W beside 1.234,5 kWh
			if f, ok := decode.LocalNumber(strings.TrimSpace(strings.TrimSuffix(value, unit)), decimal); ok &&
				cells[prose.Number(f)] {
				return
			}
		}
		if f, ok := decode.Number(value); ok && slices.ContainsFunc(t.Divided, func(by float64) bool {
			return cells[prose.Number(f/by)]
		}) {
			return
		}
		if f, _, _, ok := payload.ParseQuantity(value); ok && cells[prose.Number(f)] {
			return
		}

		if timed && len(rows) > 0 && mayBeEventTime(key, value, times) {
			return
		}

		recordLoss(t, model.Loss{Topic: s.Topic, Key: key, Value: value})
	}

	for i := range s.Docs {
		walk(&s.Docs[i], "")
	}
}

// isValue reports whether v is a scalar that is neither null nor a placeholder such as n/a.
func isValue(v *decode.Value) bool {
	return v.Kind != decode.Null && v.Kind < decode.Array &&
		!slices.Contains(vocab.MissingWords(), strings.ToLower(strings.TrimSpace(v.Text)))
}

// mayBeEventTime reports whether a field may have become the event time, or a part of it.
func mayBeEventTime(key, value string, times map[int64]bool) bool {
	if vocab.TimeNames.MatchString(vocab.Snake(key)) || isTime(value, times) {
		return true
	}
	return vocab.DateOnly.MatchString(value) || vocab.ClockOnly.MatchString(value)
}

// isTime reports whether text is the event time of a reading, or a formatted timestamp, which may lack its zone.
func isTime(text string, times map[int64]bool) bool {
	ns, unit, err := payload.InUTC.Read(text, "", time.Time{})
	fullTime := err == nil && (unit == "rfc3339" || times[ns/1e3])
	return fullTime || (clock.SixDigits.MatchString(text) && isPartOfTime(text, times))
}

// isPartOfTime reports whether six digits match a reading's date, or its minute and second.
func isPartOfTime(text string, times map[int64]bool) bool {
	for us := range times {
		t := time.UnixMicro(us).UTC()
		if text == t.Format("020106") || text == t.Format("060102") || text[2:6] == t.Format("0405") {
			return true
		}
	}
	return false
}

func recordLoss(t *model.Trial, loss model.Loss) {
	i := slices.IndexFunc(t.Losses, func(l model.Loss) bool { return l.Key == loss.Key })
	if i < 0 {
		i = len(t.Losses)
		t.Losses = append(t.Losses, loss)
	}
	t.Losses[i].Count++
}

// Run applies the pipeline and the readings to a new engine, as a core node would, and returns that engine.
func Run(t *model.Trial, opt engine.Options, change ddl.Change) (*engine.Engine, []engine.Refused, error) {
	eng := engine.New(opt)
	p, err := eng.Plan(change)
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		return nil, nil, err
	}

	var refused []engine.Refused
	clock := int64(0)
	for i := 0; i < len(t.Batches); {
		in := engine.Input{Index: uint64(i + 1)}
		for ; i < len(t.Batches) && len(in.Batches) < batchesPerInput; i++ {
			in.Batches = append(in.Batches,
				engine.StreamBatch{Stream: t.Batches[i].Schema.Name, Rows: wire.Micros(t.Batches[i]),
					Received: t.At[i].UnixNano()})
			clock = max(clock+1, t.At[i].UnixMicro())
		}

		in.Time = clock
		out, err := eng.Apply(&in)
		if err != nil {
			return nil, nil, err
		}
		refused = append(refused, out.Rejected...)
	}
	return eng, refused, nil
}

// WidenTypes changes a column to STRING if a value did not fit its type.
func WidenTypes(drafts []*model.Draft, faults []decode.Fault) (changed bool) {
	for _, f := range faults {
		if f.Reason != decode.WrongType {
			continue
		}
		for _, t := range drafts {
			for i := range t.Columns {
				if c := &t.Columns[i]; t.Stream == f.Stream && c.Name == f.Column && canWiden(c) {
					c.Type = "STRING"
					c.Unit = ""
					c.Units = nil
					c.Signed = 0
					c.Relaxed = true
					changed = true
				}
			}
		}
	}
	return changed
}

func canWiden(c *model.Column) bool {
	if c.Type == "STRING" || c.Stats.Unknown != 0 {
		return false
	}
	return !c.IsPiece() && !c.Scaled && c.Settings == nil
}

// batchesPerInput is how many batches Run passes to the engine at a time.
const batchesPerInput = 512

// Wanted reports whether a topic may have readings, as opposed to commands, descriptions or Signalbox's own alerts.
func Wanted(topic string) bool {
	_, d := topics.MatchTopic(topic)
	return d == nil || d.Skip == ""
}

// Lost lists the values that mappings do not read in the messages of their topics.
func Lost(mappings []decode.Mapping, messages []recording.Message) ([]model.Loss, error) {
	messages = catalog.ResolveSparkplug(messages)
	if len(messages) == 0 || len(mappings) == 0 {
		return nil, nil
	}

	var list []string
	for _, m := range mappings {
		list = append(list, m.Topic)
	}
	topics, _ := decode.ParseTopics(list) // the decoder reports errors

	t, err := Decode(mappings, messages, cmp.Or(messages[len(messages)-1].At, time.Now()), func(topic string) bool {
		return !Wanted(topic) || !topics.Has(topic)
	}, SchemaIn(mappings, messages))
	if err != nil {
		return nil, errors.Join(errors.New(model.EdgeFile), err)
	}
	return t.Losses, nil
}

// hasReadableValue reports whether s is a readable message with a value other than a timestamp or placeholder.
func hasReadableValue(s *payload.Sample) bool {
	var containsValue func(v decode.Value) bool
	containsValue = func(v decode.Value) bool {
		return slices.ContainsFunc(v.Members, containsValue) || (!vocab.TimeNames.MatchString(v.Key) && isValue(&v))
	}
	return s.Format.Unreadable == "" && (s.Docs == nil || slices.ContainsFunc(s.Docs, containsValue))
}

// SchemaIn returns the protobuf types that the mappings assign to the messages' topics.
func SchemaIn(mappings []decode.Mapping, messages []recording.Message) *sample.Schema {
	out := &sample.Schema{Topics: map[string]*protobuf.Message{}}
	for _, m := range slices.Backward(mappings) { // the first mapping wins
		if m.Format != "protobuf" {
			continue
		}
		file, err := protobuf.Open(m.Schema)
		if err != nil { // the decoder reports it
			continue
		}

		kind, _ := file.Find(m.Message)
		topics, _ := decode.ParseTopics([]string{m.Topic})
		for _, one := range messages {
			if topics.Has(one.Topic) {
				out.Topics[one.Topic] = kind
			}
		}
	}
	return out
}

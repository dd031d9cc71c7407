// Package trial runs messages through the real decoder and engine, and finds the values that get lost.
package trial

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/decode/protobuf"
	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/clock"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/sample"
	"signalbox/edge/discover/internal/topics"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/text"
)

// WholeMessage is the Key of a message that is refused.
const WholeMessage = "the whole message"

// ofPieces are the paths of strings of which a column has a piece.
var ofPieces = vocab.Compile(`^(?:(?:part|hex|base64)\( *)+([$@][^,]*),`)

// Decode runs the messages through the mappings, and looks for each of their values in the readings.
func Decode(maps []decode.Mapping, messages []recording.Message, now time.Time, skipped func(topic string) bool,
	schema *sample.Schema) (*model.Trial, error) {
	d, err := decode.New(maps)
	if err != nil {
		return nil, err
	}
	out, topics := &model.Trial{}, make([]decode.Topics, len(maps))
	for i := range maps {
		if topics[i], err = decode.ParseTopics([]string{maps[i].Topic}); err != nil {
			return nil, err
		}
		out.Paths += " " + maps[i].Time.From + " " + maps[i].Time.Every + " " + maps[i].Time.Plus + " "
		for _, c := range maps[i].Columns {
			if strings.Contains(c.From, "=='") {
				out.Paths += c.From
			}
			if c.Kind() == column.Boolean {
				out.Switches += c.From + " "
			}
			recoded := c.Signed != 0 || c.Bits != "" || c.Names != nil || c.NoValue != nil
			shifted := c.Exponent != "" || c.Plus != 0 || c.Units != nil
			divided := c.Divide < 0 || c.Divide > 0 && c.Unit+c.Decimal != ""
			if recoded || shifted || divided { // the reading has another value than the message
				out.Paths += " " + c.From + " " + c.UnitFrom + " "
			}
			for _, path := range decode.Registers(c.From) { // an element is named as its list is
				out.Paths += " " + path + " " + strings.TrimSuffix(strings.TrimRight(path, "0123456789]"), "[") + " "
			}
			// messages without these rows may say it, too
			if maps[i].Rows != "" && strings.HasPrefix(c.From, "$.") && vocab.UnitName.MatchString(c.Name) {
				out.Paths += " " + c.From + " "
			}
			if m := ofPieces.FindStringSubmatch(c.From); m != nil { // no column need have all of the text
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
			at = now // a recording without times is not older than its clocks say
		}
		_, refused := d.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
			Received: at.UnixNano(), Retained: m.Retained, Unsure: true})
		rows := d.Take()
		s := schema.Sample(m)
		if refused > 0 {
			bad := rows[len(rows)-1]
			if rows = rows[:len(rows)-1]; len(rows) == 0 && says(&s) {
				lose(out, m.Topic, WholeMessage, bad.Cols[4].Datum(0).S)
			}
		}
		if len(rows) > 0 || refused == 0 {
			at := slices.IndexFunc(topics, func(t decode.Topics) bool { return t.Has(m.Topic) })
			if at >= 0 && len(rows) > 0 { // it may be for a fallback
				at = max(at, slices.IndexFunc(maps, func(o decode.Mapping) bool {
					return o.Fallback && o.Topic == maps[at].Topic && o.Stream == rows[0].Schema.Name
				}))
			}
			// one message alone does not show that
			if at >= 0 && s.Format.Name == "text" && (maps[at].Format == "csv" || maps[at].Format == "pairs") {
				s = s.As(maps[at].Format, maps[at].Separator)
			}
			// what looks like a value in them is none
			if at >= 0 && (maps[at].Format == model.RawForm.Packed || maps[at].Format == model.NMEA) {
				s.Docs = nil
			}
			compare(out, &s, rows, at < 0 ||
				slices.ContainsFunc(maps, func(o decode.Mapping) bool {
					return o.Topic == maps[at].Topic && o.Time.From != "received"
				}))
		}
		for _, b := range rows {
			out.Batches, out.At = append(out.Batches, b), append(out.At, at)
		}
	}
	out.Faults = d.Faults(0)
	return out, nil
}

// compare looks for the values of a message in its readings. timed says that these may have their time from it.
func compare(t *model.Trial, s *payload.Sample, rows []*column.Batch, timed bool) {
	if s.Docs == nil || s.Format.Unreadable != "" {
		return
	}
	cells, times, long := map[string]bool{}, map[int64]bool{}, ""
	for _, b := range rows {
		for i, f := range b.Schema.Fields {
			for r := range b.Len {
				if v := b.Cols[i].Datum(r); !v.Null {
					if i == b.Schema.Time {
						times[v.I/1e3] = true
						continue
					}
					cell := text.Of(f.Type, v)
					if cells[model.PlainValue(cell)] = true; strings.ContainsAny(cell, "{[\"") {
						long += cell
					}
				}
			}
		}
	}
	if cells[model.PlainValue(string(s.Payload))] { // kept as a whole
		return
	}
	var walk func(v *decode.Value, key string)
	walk = func(v *decode.Value, key string) {
		for i := range v.Members {
			name := v.Members[i].Key
			if v.Kind == decode.Array {
				if name = key; key == "" { // of a line
					name = fmt.Sprintf("[%d]", i)
				}
			}
			walk(&v.Members[i], name)
		}
		value := strings.TrimSpace(v.Text)
		isValue := v.Kind != decode.Null && v.Kind < decode.Array &&
			!slices.Contains(vocab.MissingWords(), strings.ToLower(value))
		if !isValue || cells[model.PlainValue(value)] {
			return
		}
		converted := key != "" && strings.Contains(t.Paths, payload.PathStep(key)+" ") ||
			len(rows) > 0 && strings.Contains(t.Paths, "$"+key+" ")
		selects := strings.Contains(t.Paths, "=='"+value+"'") || slices.Contains(strings.Split(s.Topic, "/"), value)
		inJSONColumn := long != "" && strings.Contains(long, value)
		if converted || selects || inJSONColumn {
			return
		}
		if (value == "1" && cells["true"] || value == "0" && cells["false"]) &&
			strings.Contains(t.Switches, payload.PathStep(key)+" ") {
			return
		}
		_, unit, _, _ := payload.ParseQuantity(value)
		for _, decimal := range []string{",", "."} { // 1.235 W beside 1.234,5 kWh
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
		if f, _, _, ok := payload.ParseQuantity(value); ok && cells[prose.Number(f)] ||
			timed && len(rows) > 0 && (vocab.TimeNames.MatchString(vocab.Snake(key)) || isTime(value, times) ||
				vocab.DateOnly.MatchString(value) || vocab.ClockOnly.MatchString(value)) {
			return // it may be the event time, which has another form
		}
		lose(t, s.Topic, key, value)
	}
	for i := range s.Docs {
		walk(&s.Docs[i], "")
	}
}

// IsTime reports a time of a reading, or one that does not say its zone.
func isTime(text string, times map[int64]bool) bool {
	ns, unit, err := payload.InUTC.Read(text, "", time.Time{})
	return err == nil && (unit == "rfc3339" || times[ns/1e3]) || clock.SixDigits.MatchString(text) && ofTime(text, times)
}

// ofTime reports six digits that are the day of a reading, or its minute and second.
func ofTime(text string, times map[int64]bool) bool {
	for us := range times {
		t := time.UnixMicro(us).UTC()
		if text == t.Format("020106") || text == t.Format("060102") || text[2:6] == t.Format("0405") {
			return true
		}
	}
	return false
}

func lose(t *model.Trial, topic, key, value string) {
	i := slices.IndexFunc(t.Losses, func(l model.Loss) bool { return l.Key == key })
	if i < 0 {
		i = len(t.Losses)
		t.Losses = append(t.Losses, model.Loss{Topic: topic, Key: key, Value: value})
	}
	t.Losses[i].Count++
}

// Run gives the readings to the engine with the pipeline, as a core node would, and returns what the tables hold.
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

// WidenTypes makes a column hold whatever comes when a value did not fit.
func WidenTypes(tables []*model.Draft, faults []decode.Fault) (changed bool) {
	for _, f := range faults {
		if f.Reason != decode.WrongType {
			continue
		}
		for _, t := range tables {
			for i := range t.Columns {
				if c := &t.Columns[i]; t.Stream == f.Stream && c.Name == f.Column && c.Type != "STRING" &&
					c.Stats.Unknown == 0 && !c.IsPiece() && !c.Scaled && c.Settings == nil {
					c.Type, c.Unit, c.Units, c.Signed, c.Relaxed, changed = "STRING", "", nil, 0, true, true
				}
			}
		}
	}
	return changed
}

const batchesPerInput = 512 // in the trial run

// Wanted reports a topic that may have readings: neither alerts of Signalbox itself, nor commands or descriptions.
func Wanted(topic string) bool {
	_, d := topics.MatchTopic(topic)
	return d == nil || d.Skip == ""
}

// Lost lists the values that mappings do not read in the messages of their topics.
func Lost(mappings []decode.Mapping, messages []recording.Message) ([]model.Loss, error) {
	if messages = catalog.ResolveSparkplug(messages); len(messages) == 0 || len(mappings) == 0 {
		return nil, nil
	}
	var list []string
	for _, m := range mappings {
		list = append(list, m.Topic)
	}
	topics, _ := decode.ParseTopics(list) // the decoder says what is wrong with them
	t, err := Decode(mappings, messages, cmp.Or(messages[len(messages)-1].At, time.Now()), func(topic string) bool {
		return !Wanted(topic) || !topics.Has(topic)
	}, SchemaIn(mappings, messages))
	if err != nil {
		return nil, errors.Join(errors.New(model.EdgeFile), err)
	}
	return t.Losses, nil
}

// says reports a message that can be read and has a value, not only a word for the lack of one.
func says(s *payload.Sample) bool {
	var some func(v decode.Value) bool
	some = func(v decode.Value) bool {
		return slices.ContainsFunc(v.Members, some) ||
			!vocab.TimeNames.MatchString(v.Key) && v.Kind != decode.Null && v.Kind < decode.Array &&
				!slices.Contains(vocab.MissingWords(), strings.ToLower(strings.TrimSpace(v.Text)))
	}
	return s.Format.Unreadable == "" && (s.Docs == nil || slices.ContainsFunc(s.Docs, some))
}

// SchemaIn is what mappings say about the topics of some messages.
func SchemaIn(mappings []decode.Mapping, messages []recording.Message) *sample.Schema {
	out := &sample.Schema{Topics: map[string]*protobuf.Message{}}
	for _, m := range slices.Backward(mappings) { // the first one counts
		if m.Format != "protobuf" {
			continue
		}
		file, err := protobuf.Open(m.Schema)
		if err != nil { // the decoder says so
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

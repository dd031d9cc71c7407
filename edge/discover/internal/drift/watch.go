package drift

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/text"
)

// What was found in the first minute may not hold for ever, and then nothing is refused. So the readings are watched
// while Signalbox runs.

// MaxWatched is how many values of devices are followed, and how many descriptions.
const MaxWatched = 50_000

// Watch follows the readings of devices.
type Watch struct {
	Memory
	decoder  *decode.Decoder
	read     decode.Topics
	mappings []decode.Mapping
	Keys     map[string][]string
	naming   map[string]bool // columns that say what is measured, as stream.column
	mixed    map[string]bool // and those that have the values of all these
	sql      string          // all that the folder says
	sharing  map[string]*Sharing
	given    givenNames
	topics   topicsHeard
	labels   map[string]*labels
	turns    map[string]*turns
	habits   map[string]*clockState
	falls    map[string]*clockJump
	ownTimes map[string]bool // streams whose readings are not about now on purpose
	twins    map[string][]renamedColumn
	steps    map[string]*degreeStep
	shared   map[string]string // the same map as Found.Shared
	beyond   int               // readings of values that found no room
}

// NewWatch follows what the mappings of a folder read.
func NewWatch(files []ddl.File, mappings []decode.Mapping) *Watch {
	w := &Watch{Memory: Memory{Columns: map[string]*columnState{}, Series: map[string]*series{},
		Units: map[string]string{}, Words: map[string]*stateFormat{}},
		sharing: map[string]*Sharing{}, labels: map[string]*labels{}, turns: map[string]*turns{},
		habits: map[string]*clockState{}, steps: map[string]*degreeStep{}, shared: map[string]string{},
		naming: map[string]bool{}, mixed: map[string]bool{}}
	w.Found.Scales, w.Found.Shared, w.Found.Changes = map[string]string{}, w.shared, map[string]string{}
	w.falls, w.ownTimes = map[string]*clockJump{}, map[string]bool{}
	w.mappings, w.topics.last = mappings, map[string]uint64{}
	var topics []string
	for _, m := range mappings {
		topics = append(topics, m.Topic)
		w.ownTimes[m.Stream] = w.ownTimes[m.Stream] || m.Time.Clock == "keep"
		for _, name := range traits.NameColumns(&m) {
			w.naming[m.Stream+"."+name] = true
		}
		for _, c := range m.Columns {
			if len(c.When) == 0 && traits.IsPivoted(&m, c.From) {
				w.mixed[m.Stream+"."+c.Name] = true
			}
			t := w.Column(m.Stream + "." + c.Name)
			if how := model.Calculation(c); how != model.AsSent && !strings.Contains(t.Calculation, how) {
				t.Calculation += how
			}
			t.mapped, t.noValue = model.Column{Column: c}, m.Format != "sparkplug" && c.Exponent == ""
		}
	}
	// What is wrong with the files is said by those who use them.
	w.decoder, _ = decode.New(mappings)
	w.given, w.twins = newGivenNames(mappings), twinsOf(mappings)
	w.read, _ = decode.ParseTopics(topics)
	w.Keys = model.StreamKeys(files)
	for _, f := range files {
		w.sql += f.Text
	}
	return w
}

// Column is what is known of one. Those of line protocol are in no mapping.
func (w *Watch) Column(name string) *columnState {
	if w.Columns[name] == nil {
		w.Columns[name] = &columnState{}
	}
	return w.Columns[name]
}

// See takes the next messages.
func (w *Watch) See(messages []recording.Message) {
	for topic, list := range catalog.Descriptions(messages) {
		if w.read.Has(topic) {
			w.Descriptions(topic, list)
		}
	}
	for _, m := range messages {
		if w.decoder == nil || !w.read.Has(m.Topic) {
			continue
		}
		if w.follow(&m); len(m.Payload) == 0 {
			continue
		}
		w.Now = m.At.Unix()
		w.decoder.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
			Received: m.At.UnixNano(), Retained: m.Retained, Unsure: true})
		w.decoder.Requests() // the agent asks for births; these would pile up
		for _, b := range w.decoder.Take() {
			w.readings(&m, b)
		}
		w.senders(&m)
	}
}

func (w *Watch) Descriptions(topic string, list []catalog.Description) {
	scale := func(e catalog.Description) string {
		if cmp.Or(e.Divide, 1) == 1 {
			return e.Unit
		}
		return fmt.Sprintf("%s %s", prose.Number(1/(math.Round(e.Divide*1e6)/1e6)), e.Unit) // watched.json has it so
	}
	for _, e := range list {
		who := fmt.Sprintf("%s of %s", cmp.Or(e.Name, e.Path), topic) // one field may be described twice, in two units
		said := prose.Clean(strings.TrimPrefix(strings.TrimPrefix(who, "$ of "), "@."), 120)
		switch first, known := w.Units[who]; {
		case e.Unit == "":
		case !known && len(w.Units) < MaxWatched:
			w.Units[who] = scale(e)
			w.unitOfOthers(topic, e)
		case known && first != scale(e):
			w.Found.Scales[who] = fmt.Sprintf("%s is described in %s, and was in %s",
				said, prose.Clean(scale(e), 30), prose.Clean(first, 30))
		default:
			delete(w.Found.Scales, who)
		}
	}
}

func (w *Watch) readings(m *recording.Message, b *column.Batch) {
	fields, key := b.Schema.Fields, w.Keys[strings.ToLower(b.Schema.Name)]
	isKey, measures, names, numbered := make([]bool, len(fields)), make([]bool, len(fields)), make([]bool, len(fields)),
		make([]bool, len(fields))
	for i, f := range fields {
		isKey[i] = slices.ContainsFunc(key, func(k string) bool { return strings.EqualFold(k, f.Name) }) ||
			w.naming[b.Schema.Name+"."+f.Name]
		own := !isKey[i] && !w.mixed[b.Schema.Name+"."+f.Name]
		measures[i] = own && f.Type.Kind == column.Double && !vocab.NotAveraged.MatchString(vocab.OwnWords(f.Name))
		names[i], numbered[i] = own && mayNameDevice(f), own && len(fields) <= model.MaxProperties && mayNumberDevice(f)
	}
	w.relabelled(b, key, m.At)
	newest := map[string]int64{} // by device
	for row := range b.Len {
		device, numbers := m.Topic, make([]float64, len(fields))
		var missing []string
		named := false // by its message
		for i, f := range fields {
			v := b.Cols[i].Datum(row)
			if numbers[i] = v.F; v.Null || !measures[i] {
				numbers[i] = math.NaN()
			}
			switch {
			case !isKey[i], v.Null && w.naming[b.Schema.Name+"."+f.Name]:
			case v.Null:
				missing = append(missing, f.Name)
			case !isLevel(text.Of(f.Type, v), m.Topic):
				device, named = device+" "+text.Of(f.Type, v), named || !w.naming[b.Schema.Name+"."+f.Name]
			}
		}
		if len(missing) > 0 && !named &&
			(len(missing) == len(key) || missing[0] != "name" && vocab.DeviceWord.MatchString(missing[0])) &&
			anyNumber(numbers) {
			w.keyless(b.Schema.Name, m.Topic, missing)
		}
		at := b.Cols[b.Schema.Time].Datum(row).I
		if newest[device] = max(newest[device], at); b.Len == 1 && at != m.At.UnixNano() {
			w.clock(b.Schema.Name, device, at, m.At.UnixNano(), numbers)
		}
		texts := ""
		for i, f := range fields {
			if !math.IsNaN(numbers[i]) {
				w.Number(b.Schema.Name, f.Name, device, numbers[i])
			}
			if f.Type.Kind == column.String && !isKey[i] && !b.Cols[i].IsNull(row) &&
				b.Schema.Name != decode.RejectedStream {
				w.word(b.Schema.Name, f.Name, device, b.Cols[i].Datum(row).S)
			}
			if v := b.Cols[i].Datum(row); names[i] && !v.Null {
				w.name(b.Schema, f.Name, device,
					Cadence{Name: model.PlainValue(text.Of(f.Type, v)), At: m.At, now: numbers})
				texts += " " + text.Of(f.Type, v)
			} else if numbered[i] && !v.Null && v.F == math.Trunc(v.F) {
				w.name(b.Schema, f.Name, device,
					Cadence{Name: model.PlainValue(text.Of(f.Type, v)), At: m.At, now: numbers})
			}
		}
		if b.Len == 1 || named {
			w.Nameless(b.Schema, device, texts, at, numbers)
		}
	}
	w.times(m, b.Schema.Name, newest)
}

// watched is what is known of something; nil = too much else is known.
func watched[T any](w *Watch, all map[string]*T, who string, first T) *T {
	switch {
	case all[who] != nil:
	case len(all) < MaxWatched:
		all[who] = &first
	default:
		w.beyond++
	}
	return all[who]
}

// Beyond says how many readings were not followed, "" if none.
func (w *Watch) Beyond() string {
	if w.beyond == 0 {
		return ""
	}
	return fmt.Sprintf("Only %d values of devices are watched for a new unit or a second device. Readings of others: %d",
		MaxWatched, w.beyond)
}

// Scales says which values seem to have another unit now.
func (w *Watch) Scales() []string { return slices.Sorted(maps.Values(w.Found.Scales)) }

// Shared says which rows seem to have two devices now.
func (w *Watch) Shared() []string { return slices.Sorted(maps.Values(w.Found.Shared)) }

// unitOfOthers notes a birth whose metric has another unit than that of the first device which fills the same column.
func (w *Watch) unitOfOthers(topic string, e catalog.Description) {
	at := slices.IndexFunc(w.mappings, func(m decode.Mapping) bool {
		return m.Format == "sparkplug" && hasTopic(&m, topic)
	})
	if at < 0 {
		return
	}
	of := e.Path + " in " + w.mappings[at].Stream
	if first, known := w.Units[of]; !known {
		w.Units[of] = e.Unit
	} else if first != e.Unit {
		w.note("unit of "+e.Path+" of "+topic, "%s has %s in %s, and others have it in %s. One column has both: set "+
			"the same unit in the device, or give it a mapping of its own",
			prose.Clean(topic, 120), prose.Clean(strings.TrimPrefix(e.Path, "@"), 80), prose.Clean(e.Unit, 30),
			prose.Clean(first, 30))
	}
}

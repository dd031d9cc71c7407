package discover

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/text"
)

// What was found in the first minute may not hold for ever, and then nothing is refused. So the readings are watched while Signalbox runs.

// maxWatched is how many values of devices are followed, and how many descriptions.
const maxWatched = 50_000

// Watch follows the readings of devices.
type Watch struct {
	Memory
	decoder  *decode.Decoder
	read     decode.Topics
	mappings []decode.Mapping
	keys     map[string][]string
	naming   map[string]bool // columns that say what is measured, as stream.column
	mixed    map[string]bool // and those that have the values of all these
	sql      string          // all that the folder says
	sharing  map[string]*sharing
	given    givenNames
	topics   topicsHeard
	labels   map[string]*labels
	turns    map[string]*turns
	habits   map[string]*habit
	falls    map[string]*fall
	ownTimes map[string]bool // streams whose readings are not about now on purpose
	twins    map[string][]twin
	steps    map[string]*degreeStep
	shared   map[string]string // the same map as Found.Shared
	beyond   int               // readings of values that found no room
}

// NewWatch follows what the mappings of a folder read.
func NewWatch(folder string, mappings []decode.Mapping) *Watch {
	w := &Watch{Memory: Memory{Columns: map[string]*trait{}, Series: map[string]*series{}, Units: map[string]string{}, Words: map[string]*wording{}},
		sharing: map[string]*sharing{}, labels: map[string]*labels{}, turns: map[string]*turns{}, habits: map[string]*habit{}, steps: map[string]*degreeStep{}, shared: map[string]string{}, naming: map[string]bool{}, mixed: map[string]bool{}}
	w.Found.Scales, w.Found.Shared, w.Found.Changes = map[string]string{}, w.shared, map[string]string{}
	w.falls, w.ownTimes = map[string]*fall{}, map[string]bool{}
	w.mappings, w.topics.last = mappings, map[string]uint64{}
	var topics []string
	for _, m := range mappings {
		topics = append(topics, m.Topic)
		w.ownTimes[m.Stream] = w.ownTimes[m.Stream] || m.Time.Clock == "keep"
		for _, name := range nameColumns(&m) {
			w.naming[m.Stream+"."+name] = true
		}
		for _, c := range m.Columns {
			if len(c.When) == 0 && isPivoted(&m, c.From) {
				w.mixed[m.Stream+"."+c.Name] = true
			}
			t := w.column(m.Stream + "." + c.Name)
			if how := calculation(c); how != asSent && !strings.Contains(t.Calculation, how) {
				t.Calculation += how
			}
			t.mapped, t.noValue = col{Column: c}, m.Format != "sparkplug" && c.Exponent == ""
		}
	}
	// What is wrong with the files is said by those who use them.
	w.decoder, _ = decode.New(mappings)
	w.given, w.twins = newGivenNames(mappings), twinsOf(mappings)
	w.read, _ = decode.ParseTopics(topics)
	w.keys, _ = streamKeys(folder)
	_ = eachFile(folder, func(_, text string) { w.sql += text })
	return w
}

func calculation(c decode.Column) string {
	return fmt.Sprintf("(%v %v %v %s)", c.Signed, c.Divide, c.Plus, c.Exponent+c.Bits+c.Decimal+c.UnitFrom)
}

// asSent is the calculation of a column that has none.
const asSent = "(0 0 0 )"

// column is what is known of one. Those of line protocol are in no mapping.
func (w *Watch) column(name string) *trait {
	if w.Columns[name] == nil {
		w.Columns[name] = &trait{}
	}
	return w.Columns[name]
}

// See takes the next messages.
func (w *Watch) See(messages []recording.Message) {
	for topic, list := range describe(messages) {
		if w.read.Has(topic) {
			w.descriptions(topic, list)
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
		w.decoder.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Received: m.At.UnixNano(), Retained: m.Retained, Unsure: true})
		w.decoder.Requests() // the agent asks for births; these would pile up
		for _, b := range w.decoder.Take() {
			w.readings(&m, b)
		}
		w.senders(&m)
	}
}

func (w *Watch) descriptions(topic string, list []entity) {
	scale := func(e entity) string {
		if cmp.Or(e.divide, 1) == 1 {
			return e.unit
		}
		return fmt.Sprintf("%s %s", short(1/(math.Round(e.divide*1e6)/1e6)), e.unit) // watched.json has it so
	}
	for _, e := range list {
		who := fmt.Sprintf("%s of %s", cmp.Or(e.name, e.path), topic) // one member may be described twice, in two units
		said := clean(strings.TrimPrefix(strings.TrimPrefix(who, "$ of "), "@."), 120)
		switch first, known := w.Units[who]; {
		case e.unit == "":
		case !known && len(w.Units) < maxWatched:
			w.Units[who] = scale(e)
			w.unitOfOthers(topic, e)
		case known && first != scale(e):
			w.Found.Scales[who] = fmt.Sprintf("%s is described in %s, and was in %s", said, clean(scale(e), 30), clean(first, 30))
		default:
			delete(w.Found.Scales, who)
		}
	}
}

func (w *Watch) readings(m *recording.Message, b *column.Batch) {
	fields, key := b.Schema.Fields, w.keys[strings.ToLower(b.Schema.Name)]
	isKey, measures, names, numbered := make([]bool, len(fields)), make([]bool, len(fields)), make([]bool, len(fields)), make([]bool, len(fields))
	for i, f := range fields {
		isKey[i] = slices.ContainsFunc(key, func(k string) bool { return strings.EqualFold(k, f.Name) }) || w.naming[b.Schema.Name+"."+f.Name]
		own := !isKey[i] && !w.mixed[b.Schema.Name+"."+f.Name]
		measures[i] = own && f.Type.Kind == column.Double && !noMean.MatchString(ownWords(f.Name))
		names[i], numbered[i] = own && mayNameDevice(f), own && len(fields) <= maxProperties && mayNumberDevice(f)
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
		if len(missing) > 0 && !named && (len(missing) == len(key) || missing[0] != "name" && deviceWord.MatchString(missing[0])) && anyNumber(numbers) {
			w.keyless(b.Schema.Name, m.Topic, missing)
		}
		at := b.Cols[b.Schema.Time].Datum(row).I
		if newest[device] = max(newest[device], at); b.Len == 1 && at != m.At.UnixNano() {
			w.clock(b.Schema.Name, device, at, m.At.UnixNano(), numbers)
		}
		texts := ""
		for i, f := range fields {
			if !math.IsNaN(numbers[i]) {
				w.number(b.Schema.Name, f.Name, device, numbers[i])
			}
			if f.Type.Kind == column.String && !isKey[i] && !b.Cols[i].IsNull(row) && b.Schema.Name != decode.RejectedStream {
				w.word(b.Schema.Name, f.Name, device, b.Cols[i].Datum(row).S)
			}
			if v := b.Cols[i].Datum(row); names[i] && !v.Null {
				w.name(b.Schema, f.Name, device, pulse{name: plainValue(text.Of(f.Type, v)), at: m.At, now: numbers})
				texts += " " + text.Of(f.Type, v)
			} else if numbered[i] && !v.Null && v.F == math.Trunc(v.F) {
				w.name(b.Schema, f.Name, device, pulse{name: plainValue(text.Of(f.Type, v)), at: m.At, now: numbers})
			}
		}
		if b.Len == 1 || named {
			w.nameless(b.Schema, device, texts, at, numbers)
		}
	}
	w.times(m, b.Schema.Name, newest)
}

// watched is what is known of something; nil = too much else is known.
func watched[T any](w *Watch, all map[string]*T, who string, first T) *T {
	switch {
	case all[who] != nil:
	case len(all) < maxWatched:
		all[who] = &first
	default:
		w.beyond++
	}
	return all[who]
}

// Beyond says how many readings were not followed, "" = none.
func (w *Watch) Beyond() string {
	if w.beyond == 0 {
		return ""
	}
	return fmt.Sprintf("Only %d values of devices are watched for a new unit or a second device. Readings of others: %d", maxWatched, w.beyond)
}

// Scales says which values seem to have another unit now.
func (w *Watch) Scales() []string { return slices.Sorted(maps.Values(w.Found.Scales)) }

// Shared says which rows seem to have two devices now.
func (w *Watch) Shared() []string { return slices.Sorted(maps.Values(w.Found.Shared)) }

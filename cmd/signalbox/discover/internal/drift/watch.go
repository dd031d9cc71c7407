package drift

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
)

// What discover inferred can become wrong without any message being rejected, so readings are checked continuously.

// MaxWatched limits the number of tracked series, and also the number of tracked descriptions.
const MaxWatched = 50_000

// Watch checks live readings for changes that their mappings do not expect, such as a new unit.
type Watch struct {
	Memory

	decoder      *decode.Decoder
	mappedTopics decode.Topics
	mappings     []decode.Mapping
	Keys         map[string][]string
	nameColumns  map[string]bool // columns that hold measurement names, as stream.column
	valueColumns map[string]bool // columns that hold the values of all those measurements
	sql          string          // the text of the folder's files

	sharing    map[string]*Sharing
	given      assignedNames
	topics     topicTracker
	labels     map[string]*labelHistory
	turns      map[string]*recentValues
	clockJumps map[string]*clockJump
	ownTimes   map[string]bool // streams with clock: keep
	renames    map[string][]renamedColumn
	steps      map[string]*degreeStep

	shared    map[string]string // the same map as Found.Shared
	untracked int               // readings skipped because of MaxWatched
}

// NewWatch returns a Watch for the messages that a folder's mappings read.
func NewWatch(files []ddl.File, mappings []decode.Mapping) *Watch {
	w := &Watch{Columns: map[string]*columnState{}, Series: map[string]*series{},
		Units: map[string]string{}, Words: map[string]*stateFormat{},
		sharing: map[string]*Sharing{}, labels: map[string]*labelHistory{}, turns: map[string]*recentValues{},
		steps: map[string]*degreeStep{}, shared: map[string]string{},
		nameColumns: map[string]bool{}, valueColumns: map[string]bool{}}
	w.Found.Scales = map[string]string{}
	w.Found.Shared = w.shared
	w.Found.Changes = map[string]string{}
	w.clockJumps = map[string]*clockJump{}
	w.ownTimes = map[string]bool{}
	w.mappings = mappings
	w.topics.last = map[string]uint64{}

	var topics []string
	for _, m := range mappings {
		topics = append(topics, m.Topic)
		w.ownTimes[m.Stream] = w.ownTimes[m.Stream] || m.Time.Clock == "keep"
		for _, name := range traits.NameColumns(&m) {
			w.nameColumns[m.Stream+"."+name] = true
		}

		for _, c := range m.Columns {
			if len(c.When) == 0 && traits.IsPivoted(&m, c.From) {
				w.valueColumns[m.Stream+"."+c.Name] = true
			}
			t := w.Column(m.Stream + "." + c.Name)
			if how := model.Calculation(c); how != model.AsSent && !strings.Contains(t.Calculation, how) {
				t.Calculation += how
			}
			t.mapped, t.supportsNoValue = model.Column{Column: c}, m.Format != "sparkplug" && c.Exponent == ""
		}
	}

	// The agent and the core report errors in these files.
	w.decoder, _ = decode.New(mappings)
	w.given, w.renames = newAssignedNames(mappings), renameCandidates(mappings)
	w.mappedTopics, _ = decode.ParseTopics(topics)
	w.Keys = model.StreamKeys(files)
	for _, f := range files {
		w.sql += f.Text
	}

	return w
}

// Column returns a column's state, creating it on demand: line protocol columns are in no mapping.
func (w *Watch) Column(name string) *columnState {
	if w.Columns[name] == nil {
		w.Columns[name] = &columnState{}
	}
	return w.Columns[name]
}

// See checks the next messages.
func (w *Watch) See(messages []recording.Message) {
	for topic, list := range catalog.Descriptions(messages) {
		if w.mappedTopics.Has(topic) {
			w.Descriptions(topic, list)
		}
	}

	for _, m := range messages {
		if w.decoder == nil || !w.mappedTopics.Has(m.Topic) {
			continue
		}

		w.trackTopic(&m)
		if len(m.Payload) == 0 {
			continue
		}

		w.Now = m.At.Unix()
		w.decoder.Decode(decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
			Received: m.At.UnixNano(), Retained: m.Retained, Unsure: true})
		// Discard the requests for Sparkplug births, which would pile up. The agent sends its own.
		w.decoder.Requests()
		for _, b := range w.decoder.Take() {
			w.checkReadings(&m, b)
		}

		w.checkSenders(&m)
	}
}

// Descriptions reports changes in the units that a topic announces.
func (w *Watch) Descriptions(topic string, list []catalog.Description) {
	scale := func(e catalog.Description) string {
		if cmp.Or(e.Divide, 1) == 1 {
			return e.Unit
		}
		// watched.json stores the scale in this form, so it must not change.
		return fmt.Sprintf("%s %s", prose.Number(1/(math.Round(e.Divide*1e6)/1e6)), e.Unit)
	}

	for _, e := range list {
		// Prefer the name to the path, because one field may be described twice, in two units.
		who := fmt.Sprintf("%s of %s", cmp.Or(e.Name, e.Path), topic)
		message := "field " + describeSeries(strings.TrimPrefix(who, "@."))
		if strings.HasPrefix(who, "$ of ") {
			message = "topic " + prose.Name(topic)
		}

		switch first, known := w.Units[who]; {
		case e.Unit == "":
		case !known && len(w.Units) < MaxWatched:
			w.Units[who] = scale(e)
			w.checkBirthUnit(topic, e)
		case known && first != scale(e):
			w.Found.Scales[who] = fmt.Sprintf("%s now declares the unit %s instead of %s",
				message, prose.Clean(scale(e), 30), prose.Clean(first, 30))
		default:
			delete(w.Found.Scales, who)
		}
	}
}

func (w *Watch) checkReadings(m *recording.Message, b *column.Batch) {
	fields := b.Schema.Fields
	key := w.Keys[strings.ToLower(b.Schema.Name)]
	isKey := make([]bool, len(fields))
	measures := make([]bool, len(fields))
	names := make([]bool, len(fields))
	numbered := make([]bool, len(fields))
	for i, f := range fields {
		isKey[i] = slices.ContainsFunc(key, func(k string) bool { return strings.EqualFold(k, f.Name) }) ||
			w.nameColumns[b.Schema.Name+"."+f.Name]
		own := !isKey[i] && !w.valueColumns[b.Schema.Name+"."+f.Name]
		measures[i] = own && f.Type.Kind == column.Double && !vocab.NotAveraged.MatchString(vocab.OwnWords(f.Name))
		names[i], numbered[i] = own && mayNameDevice(f), own && len(fields) <= model.MaxProperties && mayNumberDevice(f)
	}

	w.trackLabels(b, key, m.At)

	newest := map[string]int64{} // by device
	for row := range b.Len {
		device := m.Topic
		numbers := make([]float64, len(fields))
		var missing []string
		named := false // the payload, and not only the topic, names the device
		for i, f := range fields {
			v := b.Cols[i].Datum(row)
			numbers[i] = v.F
			if v.Null || !measures[i] {
				numbers[i] = math.NaN()
			}
			switch {
			case !isKey[i], v.Null && w.nameColumns[b.Schema.Name+"."+f.Name]:
			case v.Null:
				missing = append(missing, f.Name)
			case !isLevel(text.Of(f.Type, v), m.Topic):
				device += " " + text.Of(f.Type, v)
				named = named || !w.nameColumns[b.Schema.Name+"."+f.Name]
			}
		}

		if !named && lacksDeviceKey(missing, key) && anyNumber(numbers) {
			w.noteMissingKey(b.Schema.Name, m.Topic, missing)
		}

		at := b.Cols[b.Schema.Time].Datum(row).I
		newest[device] = max(newest[device], at)

		texts := ""
		for i, f := range fields {
			if !math.IsNaN(numbers[i]) {
				w.Number(b.Schema.Name, f.Name, device, numbers[i])
			}
			mayBeState := f.Type.Kind == column.String && !isKey[i] && !b.Cols[i].IsNull(row)
			if mayBeState && b.Schema.Name != decode.RejectedStream {
				w.checkStateFormat(b.Schema.Name, f.Name, device, b.Cols[i].Datum(row).S)
			}
			if v := b.Cols[i].Datum(row); names[i] && !v.Null {
				w.checkSharedRow(b.Schema, f.Name, device,
					Cadence{Name: model.PlainValue(text.Of(f.Type, v)), At: m.At, now: numbers})
				texts += " " + text.Of(f.Type, v)
			} else if numbered[i] && !v.Null && v.F == math.Trunc(v.F) {
				w.checkSharedRow(b.Schema, f.Name, device,
					Cadence{Name: model.PlainValue(text.Of(f.Type, v)), At: m.At, now: numbers})
			}
		}

		if b.Len == 1 || named {
			w.Nameless(b.Schema, device, texts, at, numbers)
		}
	}

	w.checkClockJumps(m, b.Schema.Name, newest)
}

// lacksDeviceKey reports whether the missing columns are the whole key, or start with the device's ID.
func lacksDeviceKey(missing, key []string) bool {
	if len(missing) == 0 {
		return false
	}
	return len(missing) == len(key) || (missing[0] != "name" && vocab.DeviceWord.MatchString(missing[0]))
}

// track returns the entry for who, initialized to first. It returns nil if a new entry would exceed MaxWatched.
func track[T any](w *Watch, all map[string]*T, who string, first T) *T {
	switch {
	case all[who] != nil:
	case len(all) < MaxWatched:
		all[who] = &first
	default:
		w.untracked++
	}
	return all[who]
}

// Beyond returns a notice about readings that were not tracked, or "".
func (w *Watch) Beyond() string {
	if w.untracked == 0 {
		return ""
	}
	return fmt.Sprintf("signalbox up watches at most %d values (one per device and column) for unit changes and "+
		"stuck sensors. %d readings were not checked",
		MaxWatched, w.untracked)
}

// Scales returns the notices about changed units.
func (w *Watch) Scales() []string { return slices.Sorted(maps.Values(w.Found.Scales)) }

// Shared returns the notices about rows that two devices share.
func (w *Watch) Shared() []string { return slices.Sorted(maps.Values(w.Found.Shared)) }

// checkBirthUnit reports a Sparkplug metric whose unit differs from that of the first device in the same column.
func (w *Watch) checkBirthUnit(topic string, e catalog.Description) {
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
		w.note("unit of "+e.Path+" of "+topic, "device `%s` reports field `%s` in %s, but other devices report it in "+
			"%s. One column mixes both units. Switch this device to the unit of the others, or give it its own "+
			"mapping in edge.yaml to convert the values",
			prose.Clean(topic, 120), prose.Clean(strings.TrimPrefix(e.Path, "@."), 80), prose.Clean(e.Unit, 30),
			prose.Clean(first, 30))
	}
}

// describeSeries formats the subject "COLUMN of DEVICE" for a notice. The subject itself is stored, so its form cannot
// change.
func describeSeries(who string) string {
	name, device, _ := strings.Cut(who, " of ")
	return prose.Name(name) + " of device " + prose.Name(device)
}

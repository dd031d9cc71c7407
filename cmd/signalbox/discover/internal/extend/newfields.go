package extend

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/infer"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/pivot"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// All mappings of a topic receive its messages. Unread fields therefore get an additional mapping, with the same key
// and time, and their own stream.

// Folder is an existing configuration folder.
type Folder struct {
	Files       []ddl.File // the folder's SQL and YAML files
	Pages       []string   // the names of its dashboard pages
	DefaultPage string     // the name of a page that has none
	EdgeFile    string     // the path of its edge.yaml
	Dir         string
	Mappings    []decode.Mapping
	LeftOut     []string // fields that the user has excluded
}

// NewFields plans mappings for the fields that no column reads. It returns nil if there are none that it can add.
func (h Folder) NewFields(messages []recording.Message, opt infer.Options) (*infer.Plan, error) {
	keys := model.StreamKeys(h.Files)
	pass := infer.NewPass(opt)
	plan := infer.NewPlan(opt)
	plan.Rerun = func(next infer.Options) (*infer.Plan, error) { return h.newFieldsAgain(messages, opt, next) }

	topics := map[string]bool{}
	streams := map[string]string{}
	var used []recording.Message
	var unwanted []string // candidates for left_out
	messages = catalog.ResolveSparkplug(messages)
	pass.Schema = trial.SchemaIn(h.Mappings, messages)
	has := map[*recording.Message]bool{}
	err := h.eachUnread(messages,
		func(old view, list []recording.Message, samples []payload.Sample, fields []*traits.NewField) {
			for _, m := range fields {
				h.assignStream(pass, old.Mapping, m, samples, keys, streams)
				if name := m.Names[len(m.Names)-1]; m.Known && !slices.Contains(unwanted, name) {
					unwanted = append(unwanted, name)
				}
			}

			drafts := fieldDrafts(pass, old.Mapping,
				keyOfMapping(old.Mapping, keys, traits.NameColumns(old.Mapping)...),
				samples, fields)
			for _, t := range drafts {
				h.inheritWhere(t)
			}

			for j := range list {
				if m := &list[j]; !has[m] && slices.ContainsFunc(drafts,
					func(t *model.Draft) bool { return t.Has[m] }) {
					used = append(used, *m)
					topics[m.Topic] = true
					has[m] = true
				}
			}
			plan.Drafts = append(plan.Drafts, drafts...)
		})
	if err != nil {
		return nil, err
	}

	names, err := h.newNames(pass, messages, keys)
	if err != nil {
		return nil, err
	}
	plan.Drafts = append(plan.Drafts, names...)
	if len(plan.Drafts) == 0 {
		return nil, nil
	}

	fresh := map[string]bool{} // topics
	for _, t := range names {
		for _, s := range t.Samples {
			fresh[s.Topic], topics[s.Topic] = true, true
		}
	}
	used = slices.Concat(slices.DeleteFunc(used, func(m recording.Message) bool { return fresh[m.Topic] }),
		slices.DeleteFunc(slices.Clone(messages), func(m recording.Message) bool { return !fresh[m.Topic] }))

	for _, t := range plan.Drafts {
		if key, isSet := opt.Keys[t.Stream]; isSet {
			pass.Keys[t.Stream] = key
		}
	}
	pass.Settings = slices.DeleteFunc(slices.Clone(opt.Settings), func(s model.Setting) bool { return !plan.Took(s) })

	plan.Messages = len(used)
	plan.Topics = len(topics)
	err = plan.Complete(pass, used, opt.Now)

	if len(unwanted) > 0 {
		plan.Findings.Note(model.UnnamedColumns, "", "these new fields will be stored: %[2]s. In later runs, --add "+
			"skips any field that you list under left_out in %[1]s",
			model.EdgeFile, prose.Names(unwanted))
	}

	plan.Losses, plan.Guesses = nil, nil // the existing mappings read the rest and define the key
	return plan, err
}

// eachUnread visits each view of the messages with its unread fields.
func (h Folder) eachUnread(messages []recording.Message,
	visit func(old view, list []recording.Message, samples []payload.Sample, fields []*traits.NewField)) error {
	schema := trial.SchemaIn(h.Mappings, messages)
	for i, list := range h.byMapping(messages) {
		if len(list) == 0 {
			continue
		}

		lost, err := trial.Lost(h.Mappings, list)
		if err != nil {
			return err
		}

		for _, v := range h.views(h.Mappings[i].Topic) {
			// A new mapping reads its field in messages of all kinds, so each path is visited only once.
			var taken []string
			kinds, lists := h.splitByMapping(v, v.withoutDocuments(list))
			for j, old := range kinds {
				samples := samplesOf(old.Mapping, lists[j], schema)
				fields := slices.DeleteFunc(h.unread(old, samples, lost), func(m *traits.NewField) bool {
					return slices.Contains(taken, m.From)
				})
				for _, m := range fields {
					taken = append(taken, m.From)
				}
				visit(old, lists[j], samples, fields)
			}
		}
	}
	return nil
}

// splitByMapping assigns each message of a view to the first mapping that reads it. Several kinds of devices may share
// a topic, each with its own key.
func (h Folder) splitByMapping(v view, messages []recording.Message) (kinds []view, lists [][]recording.Message) {
	d, _ := decode.New(h.Mappings) // validated by trial.Lost
	kinds = []view{v}
	lists = make([][]recording.Message, 1)

	for _, m := range messages {
		d.Decode(Received(&m))
		batches := d.Take()

		at := 0
		if i := slices.IndexFunc(h.Mappings, func(o decode.Mapping) bool {
			return sameInput(&o, v.Mapping) &&
				slices.ContainsFunc(batches, func(b *column.Batch) bool { return b.Schema.Name == o.Stream })
		}); i >= 0 {
			at = slices.IndexFunc(kinds, func(k view) bool { return k.Mapping == &h.Mappings[i] })
			if at < 0 {
				at = len(kinds)
				kinds = append(kinds, view{&h.Mappings[i], v.otherRows})
				lists = append(lists, nil)
			}
		}

		lists[at] = append(lists[at], m)
	}
	return kinds, lists
}

// sameInput reports mappings that read the same rows of the same messages.
func sameInput(x, y *decode.Mapping) bool {
	return x.Topic == y.Topic && x.Rows == y.Rows && x.SameTurn(y)
}

// Received converts a recorded message to decoder input.
func Received(m *recording.Message) decode.Message {
	return decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers,
		Received: cmp.Or(m.At, time.Now()).UnixNano(), Unsure: true}
}

// byMapping assigns each message to the first mapping that matches its topic. The result is indexed like the mappings.
func (h Folder) byMapping(messages []recording.Message) [][]recording.Message {
	out := make([][]recording.Message, len(h.Mappings))
	topicSet := topics.TopicsOfEach(h.Mappings)
	for _, m := range messages {
		if i := slices.IndexFunc(topicSet, func(t decode.Topics) bool { return t.Has(m.Topic) }); i >= 0 &&
			trial.Wanted(m.Topic) && len(m.Payload) > 0 {
			out[i] = append(out[i], m)
		}
	}
	return out
}

// keyOfMapping returns a mapping's key columns, and those named in more.
func keyOfMapping(old *decode.Mapping, keys map[string][]string, more ...string) (out []decode.Column) {
	key := keys[strings.ToLower(old.Stream)]
	for _, c := range old.Columns {
		implicit := key == nil && isFromTopic(c) && !isKey(traits.NameColumns(old), c)
		if isKey(key, c) || isKey(more, c) || implicit {
			c.Required = false
			c.Type = cmp.Or(strings.ToUpper(c.Type), "STRING")
			out = append(out, c)
		}
	}
	return out
}

// fieldDrafts builds the mappings for new fields.
func fieldDrafts(pass *infer.Pass, old *decode.Mapping, keys []decode.Column, samples []payload.Sample,
	fields []*traits.NewField) (out []*model.Draft) {
	taken := []string{"time"}
	for _, c := range keys {
		taken = append(taken, c.Name)
	}

	for at, first := range fields {
		stream := first.Stream
		if slices.ContainsFunc(fields[:at], func(m *traits.NewField) bool { return m.Stream == stream }) {
			continue
		}

		list := slices.DeleteFunc(slices.Clone(fields), func(m *traits.NewField) bool { return m.Stream != stream })
		var sources []model.Candidate
		for _, m := range list {
			sources = append(sources, m.Candidate)
		}
		names := naming.ColumnNames(sources, taken)

		// Old messages also have the payload key, and an array would not fit. A required column filters both out.
		guard := slices.ContainsFunc(keys, isFromPayload) ||
			slices.ContainsFunc(list, func(m *traits.NewField) bool { return m.Shaped })
		together := map[string]*model.Draft{}
		for i, m := range list {
			with := ""
			lack := valueIfAbsent(m, samples)
			if guard {
				with = fmt.Sprint(m.In, lack)
			}

			t := together[with]
			if t == nil {
				t = &model.Draft{Group: &model.Group{Levels: model.LevelsOf(old.Topic), Format: samples[0].Format},
					Stream: stream, Rows: old.Rows, Time: old.Time,
					Base: old, Known: m.Known, Has: map[*recording.Message]bool{}}
				together[with] = t
				out = append(out, t)
			}

			c := naming.NewColumn(t, m.Candidate, names[i])
			if lack != "" {
				c.Else, c.OnlyOn = lack, !c.AsJSON || vocab.AlarmText.MatchString(c.Name)
				pass.Note(model.StaleValue, stream,
					"stream `%s`: the field `%s` looks like an alarm, which is cleared "+
						"whenever a message lacks the field. If your devices can omit it while the alarm is still "+
						"active, delete `else` from its column in %s",
					stream, c.Name, model.EdgeFile)
			}
			if m.Like != nil {
				c.Column = *m.Like
				c.Scaled = true
			}
			c.Required = guard && (m.Shaped || len(t.Columns) == 0)

			// Two new fields may belong to one existing column that reads both.
			if !slices.ContainsFunc(t.Columns, func(o model.Column) bool { return o.Name == c.Name }) {
				t.Columns = append(t.Columns, c)
			}
			for _, at := range m.In {
				t.Has[samples[at].Message] = true
			}
		}
	}

	slices.SortStableFunc(out, func(x, y *model.Draft) int { return cmp.Compare(x.Stream, y.Stream) })
	for _, t := range out {
		t.Samples = slices.DeleteFunc(slices.Clone(samples), func(s payload.Sample) bool { return !t.Has[s.Message] })
		inheritKeys(pass, t, keys)
	}
	return out
}

// inheritKeys adds the old key columns that a draft's messages have. It falls back to the time of receipt if they lack
// the old timestamp.
func inheritKeys(pass *infer.Pass, t *model.Draft, keys []decode.Column) {
	m := t.Mapping()
	m.Columns = slices.Concat(keys, m.Columns)
	m.Time.Else = ""
	key := slices.Clone(pass.Keys[t.Stream])

	if tried, err := trial.Decode([]decode.Mapping{m}, pivot.Messages(t), pass.Now, func(string) bool {
		return false
	}, nil); err == nil { // the later trial run reports errors
		if slices.ContainsFunc(tried.Faults, func(f decode.Fault) bool { return f.Reason == decode.NoTime }) {
			t.Time = decode.Time{From: "received"}
		}
		for i, c := range slices.Backward(keys) {
			if v := valuesOf(tried, i+1); v.Count > 0 {
				t.Columns = slices.Insert(t.Columns, 0,
					model.Column{Column: c, Stats: v, Key: true, KeyFixed: true, UserKey: true,
						InTopic: isFromTopic(c)})
				key = append(key, c.Name)
			}
		}
	}

	// These are other devices, whose key is still to be inferred.
	if len(key) == 0 && len(keys) > 0 {
		return
	}
	slices.Sort(key)
	pass.Keys[t.Stream] = slices.Compact(key)
}

// valuesOf returns the statistics of one column in the trial of a single mapping.
func valuesOf(t *model.Trial, column int) *payload.Stats {
	v := &payload.Stats{}
	for i, b := range t.Batches {
		for row := range b.Len {
			if d := b.Cols[column].Datum(row); !d.Null {
				v.Add(decode.Value{Kind: decode.Text, Text: text.Of(b.Schema.Fields[column].Type, d)}, t.At[i])
			}
		}
	}
	v.ResolveSentinel()
	return v
}

func isFromTopic(c decode.Column) bool {
	return strings.HasPrefix(c.From, "part({") || decode.OfLevels(c.From)
}

// isFromPayload reports a column that is neither a constant nor read from the topic.
func isFromPayload(c decode.Column) bool { return c.From != "" && !isFromTopic(c) }

// newFieldsAgain repeats NewFields with more overrides, and rejects those that it would ignore.
func (h Folder) newFieldsAgain(messages []recording.Message, before, opt infer.Options) (*infer.Plan, error) {
	plan, err := h.NewFields(messages, opt)
	if err != nil {
		return nil, err
	}

	for _, flag := range plan.Overrides {
		o := infer.ParseOverrides(flag)[0]
		stream := o.Value[:max(0, strings.IndexAny(o.Value, ".="))]
		applies := (o.Flag == "--key" || o.Flag == "--set") && slices.Contains(plan.StreamNames(), stream)
		if !applies && !slices.Contains(before.AsFlags(), flag) {
			return nil, errcode.Errorf(errcode.Invalid, "%s does not apply to new fields of an existing topic. "+
				"Only --key and --set for stream %s do",
				flag, strings.Join(plan.StreamNames(), ", "))
		}
	}
	return plan, nil
}

// inheritWhere restricts a draft of new fields to either the gateway's own messages or those of its devices.
func (h Folder) inheritWhere(t *model.Draft) {
	for _, m := range h.Mappings {
		switch {
		case m.Topic != t.Base.Topic || m.Rows != t.Rows || !isKeyless(&m):
		case isKeyless(t.Base):
			t.Where = t.Base.Where
		case slices.ContainsFunc(t.Columns, func(c model.Column) bool { return c.From == "$"+m.Where[len("!@"):] }):
			t.Where = m.Where[len("!"):]
		}
	}
}

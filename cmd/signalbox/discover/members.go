package discover

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine/column"
	"signalbox/engine/errcode"
	"signalbox/engine/sql"
	"signalbox/engine/text"
)

// Mappings with the same topic all get its messages. So members that no column reads get a mapping beside the old one, with its key
// and its time, and a stream of their own.

// Have is what a folder reads already.
type Have struct {
	Folder   string
	Mappings []decode.Mapping
	LeftOut  []string // members that nobody wants
}

// Members finds mappings for the members that no column reads. It returns nil if there are none that it can add.
func (h Have) Members(messages []recording.Message, opt Options) (*Findings, error) {
	keys, err := streamKeys(h.Folder)
	if err != nil {
		return nil, err
	}
	a, f := newAnalysis(opt), newPlan(opt)
	f.rerun = func(next Options) (*Findings, error) { return h.membersAgain(messages, opt, next) }
	topics, streams := map[string]bool{}, map[string]string{}
	var used []recording.Message
	var unwanted []string // perhaps
	messages = named(messages)
	a.schema = schemaIn(h.Mappings, messages)
	has := map[*recording.Message]bool{}
	err = h.eachUnread(messages, func(old view, list []recording.Message, samples []sample, members []*member) {
		for _, m := range members {
			h.giveStream(a, old.Mapping, m, samples, keys, streams)
			if name := m.names[len(m.names)-1]; m.known && !slices.Contains(unwanted, name) {
				unwanted = append(unwanted, name)
			}
		}
		tables := a.memberTables(old.Mapping, keyOfMapping(old.Mapping, keys, nameColumns(old.Mapping)...), samples, members)
		for _, t := range tables {
			h.keepApart(t)
		}
		for j := range list {
			if m := &list[j]; !has[m] && slices.ContainsFunc(tables, func(t *table) bool { return t.has[m] }) {
				used, topics[m.Topic], has[m] = append(used, *m), true, true
			}
		}
		f.tables = append(f.tables, tables...)
	})
	if err != nil {
		return nil, err
	}
	names, err := h.newNames(a, messages, keys)
	if err != nil {
		return nil, err
	}
	if f.tables = append(f.tables, names...); len(f.tables) == 0 {
		return nil, nil
	}
	fresh := map[string]bool{} // topics
	for _, t := range names {
		for _, s := range t.samples {
			fresh[s.Topic], topics[s.Topic] = true, true
		}
	}
	used = slices.Concat(slices.DeleteFunc(used, func(m recording.Message) bool { return fresh[m.Topic] }), slices.DeleteFunc(slices.Clone(messages), func(m recording.Message) bool { return !fresh[m.Topic] }))
	for _, t := range f.tables {
		if key, said := opt.Keys[t.stream]; said {
			a.keys[t.stream] = key
		}
	}
	a.settings = slices.DeleteFunc(slices.Clone(opt.Settings), func(s Setting) bool { return !f.Took(s) })
	f.Messages, f.Topics = len(used), len(topics)
	err = f.check(a, used, opt.Now)
	if len(unwanted) > 0 {
		f.findings.note(UnnamedColumns, "", "to leave out a new field, add it to left_out in %s: %s", edgeFile, clean(strings.Join(unwanted, ", "), 400))
	}
	f.Losses, f.guesses = nil, nil // the old mappings read the rest, and have said what a device is
	return f, err
}

// eachUnread visits the ways in which the mappings see messages, with the members that no column reads there.
func (h Have) eachUnread(messages []recording.Message, visit func(old view, list []recording.Message, samples []sample, members []*member)) error {
	schema := schemaIn(h.Mappings, messages)
	for i, list := range h.byMapping(messages) {
		if len(list) == 0 {
			continue
		}
		lost, err := Lost(h.Mappings, list)
		if err != nil {
			return err
		}
		for _, v := range h.views(h.Mappings[i].Topic) {
			var taken []string // a new mapping reads its member in messages of all kinds
			kinds, lists := h.kinds(v, v.withoutOthers(list))
			for j, old := range kinds {
				samples := samplesOf(old.Mapping, lists[j], schema)
				members := slices.DeleteFunc(h.unread(old, samples, lost), func(m *member) bool { return slices.Contains(taken, m.from) })
				for _, m := range members {
					taken = append(taken, m.from)
				}
				visit(old, lists[j], samples, members)
			}
		}
	}
	return nil
}

// kinds gives each message of a view to the first mapping that reads it: kinds of devices may share a topic, each with its own key.
func (h Have) kinds(v view, messages []recording.Message) (kinds []view, lists [][]recording.Message) {
	d, _ := decode.New(h.Mappings) // they have found what is lost
	kinds, lists = []view{v}, make([][]recording.Message, 1)
	for _, m := range messages {
		d.Decode(received(&m))
		batches, at := d.Take(), 0
		if i := slices.IndexFunc(h.Mappings, func(o decode.Mapping) bool {
			return o.Topic == v.Topic && o.Rows == v.Rows && o.SameTurn(v.Mapping) && slices.ContainsFunc(batches, func(b *column.Batch) bool { return b.Schema.Name == o.Stream })
		}); i >= 0 {
			if at = slices.IndexFunc(kinds, func(k view) bool { return k.Mapping == &h.Mappings[i] }); at < 0 {
				at, kinds, lists = len(kinds), append(kinds, view{&h.Mappings[i], v.apart}), append(lists, nil)
			}
		}
		lists[at] = append(lists[at], m)
	}
	return kinds, lists
}

// received is a message as the agent gets it.
func received(m *recording.Message) decode.Message {
	return decode.Message{Topic: m.Topic, Payload: m.Payload, Key: m.Key, Headers: m.Headers, Received: cmp.Or(m.At, time.Now()).UnixNano(), Unsure: true}
}

func topicsOfEach(mappings []decode.Mapping) []decode.Topics {
	topics := make([]decode.Topics, len(mappings))
	for i, m := range mappings {
		topics[i], _ = decode.ParseTopics([]string{m.Topic}) // the decoder says what is wrong with it
	}
	return topics
}

// byMapping gives each message to the first mapping that has its topic.
func (h Have) byMapping(messages []recording.Message) [][]recording.Message {
	out, topics := make([][]recording.Message, len(h.Mappings)), topicsOfEach(h.Mappings)
	for _, m := range messages {
		if i := slices.IndexFunc(topics, func(t decode.Topics) bool { return t.Has(m.Topic) }); i >= 0 && Wanted(m.Topic) && len(m.Payload) > 0 {
			out[i] = append(out[i], m)
		}
	}
	return out
}

// keyOfMapping are the columns of a mapping that tell its devices apart, and some more.
func keyOfMapping(old *decode.Mapping, keys map[string][]string, more ...string) (out []decode.Column) {
	key := keys[strings.ToLower(old.Stream)]
	for _, c := range old.Columns {
		if isKey(key, c) || isKey(more, c) || key == nil && ofTopic(c) && !isKey(nameColumns(old), c) {
			c.Required, c.Type = false, cmp.Or(strings.ToUpper(c.Type), "STRING")
			out = append(out, c)
		}
	}
	return out
}

// memberTables makes the mappings that fill the streams of some members.
func (a *analysis) memberTables(old *decode.Mapping, keys []decode.Column, samples []sample, members []*member) (out []*table) {
	taken := []string{"time"}
	for _, c := range keys {
		taken = append(taken, c.Name)
	}
	for at, first := range members {
		stream := first.stream
		if slices.ContainsFunc(members[:at], func(m *member) bool { return m.stream == stream }) {
			continue
		}
		list := slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return m.stream != stream })
		var sources []source
		for _, m := range list {
			sources = append(sources, m.source)
		}
		names := columnNames(sources, taken)
		// A key in the message is found in old messages, too, and an array does not fit. A required column keeps these out.
		guard := slices.ContainsFunc(keys, func(c decode.Column) bool { return c.From != "" && !ofTopic(c) }) || slices.ContainsFunc(list, func(m *member) bool { return m.shaped })
		together := map[string]*table{}
		for i, m := range list {
			with, lack := "", m.unsaid(samples)
			if guard {
				with = fmt.Sprint(m.in, lack)
			}
			t := together[with]
			if t == nil {
				t = &table{group: &group{levels: levelsOf(old.Topic), form: samples[0].form}, stream: stream, rows: old.Rows, time: old.Time, addition: addition{like: old, known: m.known, has: map[*recording.Message]bool{}}}
				together[with], out = t, append(out, t)
			}
			c := t.column(m.source, names[i])
			if lack != "" {
				c.Else, c.onlyOn = lack, !c.text || alarmText.MatchString(c.Name)
				a.note(StaleValue, stream, "%s: a message without %s ends that alarm. If your devices say themselves when it is over, take else out of its column in %s", stream, c.Name, edgeFile)
			}
			if m.like != nil {
				c.Column, c.scaled = *m.like, true
			}
			c.Required = guard && (m.shaped || len(t.columns) == 0)
			if !slices.ContainsFunc(t.columns, func(o col) bool { return o.Name == c.Name }) { // an old column may read two members
				t.columns = append(t.columns, c)
			}
			for _, at := range m.in {
				t.has[samples[at].Message] = true
			}
		}
	}
	slices.SortStableFunc(out, func(x, y *table) int { return cmp.Compare(x.stream, y.stream) })
	for _, t := range out {
		t.samples = slices.DeleteFunc(slices.Clone(samples), func(s sample) bool { return !t.has[s.Message] })
		a.takeKeys(t, keys)
	}
	return out
}

// takeKeys gives a table those of the old keys that its messages have, and the time of receipt if they lack the old time.
func (a *analysis) takeKeys(t *table, keys []decode.Column) {
	m := t.mapping()
	m.Columns, m.Time.Else = slices.Concat(keys, m.Columns), ""
	key := slices.Clone(a.keys[t.stream])
	if tried, err := try([]decode.Mapping{m}, t.messages(), a.now, func(string) bool { return false }, nil); err == nil { // check says what is wrong
		if slices.ContainsFunc(tried.faults, func(f decode.Fault) bool { return f.Reason == decode.NoTime }) {
			t.time = decode.Time{From: "received"}
		}
		for i, c := range slices.Backward(keys) {
			if v := tried.valuesOf(i + 1); v.n > 0 {
				t.columns = slices.Insert(t.columns, 0, col{Column: c, v: v, key: true, fixed: true, said: true, topic: ofTopic(c)})
				key = append(key, c.Name)
			}
		}
	}
	if len(key) == 0 && len(keys) > 0 { // other devices, whose key is still to be found
		return
	}
	slices.Sort(key)
	a.keys[t.stream] = slices.Compact(key)
}

func (t *table) messages() (out []recording.Message) {
	for _, s := range t.samples {
		out = append(out, *s.Message)
	}
	return out
}

// valuesOf collects a column of the readings of one mapping.
func (t *trial) valuesOf(column int) *values {
	v := &values{}
	for i, b := range t.batches {
		for row := range b.Len {
			if d := b.Cols[column].Datum(row); !d.Null {
				v.add(decode.Value{Kind: decode.Text, Text: text.Of(b.Schema.Fields[column].Type, d)}, t.at[i])
			}
		}
	}
	v.settle()
	return v
}

func ofTopic(c decode.Column) bool {
	return strings.HasPrefix(c.From, "part({") || decode.OfLevels(c.From)
}

// levelsOf takes the topic of a mapping apart.
func levelsOf(topic string) (out []level) {
	for part := range strings.SplitSeq(topic, "/") {
		switch {
		case part == "#" || part == "+":
			out = append(out, level{variable: true, rest: part == "#"})
		case strings.HasPrefix(part, "{") && strings.HasSuffix(part, "}"):
			out = append(out, level{variable: true, name: part[1 : len(part)-1]})
		default:
			out = append(out, level{text: part})
		}
	}
	return out
}

// declaredStreams reads the streams of a folder. Their names are in lower case.
func declaredStreams(folder string) (map[string]*sql.CreateStream, error) {
	out := map[string]*sql.CreateStream{}
	return out, eachFile(folder, func(path, text string) {
		if !strings.EqualFold(filepath.Ext(path), ".sql") {
			return
		}
		list, _ := sql.ParseScript(text) // what is wrong in it is not for this command
		for _, statement := range list {
			if s, ok := statement.(*sql.CreateStream); ok {
				out[strings.ToLower(s.Name)] = s
			}
		}
	})
}

// streamKeys reads their keys.
func streamKeys(folder string) (map[string][]string, error) {
	streams, err := declaredStreams(folder)
	out := map[string][]string{}
	for name, s := range streams {
		if i := slices.IndexFunc(s.Options, func(o sql.Option) bool { return o.Key == "key" }); i >= 0 {
			out[name] = KeyColumns(s.Options[i].Value)
		}
	}
	return out, err
}

// addition is what a table has that goes with an old mapping.
type addition struct {
	like  *decode.Mapping             // nil = there is none
	known bool                        // its devices fill the old stream, too
	has   map[*recording.Message]bool // the messages with its members
}

// keep gives a mapping what people have said in the old one about the messages.
func (a *addition) keep(m *decode.Mapping) {
	if old := a.like; old != nil {
		m.Format, m.Separator, m.Encoding, m.Values, m.Schema, m.Message = old.Format, old.Separator, old.Encoding, old.Values, old.Schema, old.Message
		m.Fallback = old.Fallback
		if m.Retained, m.MaxBytes = cmp.Or(old.Retained, m.Retained), old.MaxBytes; m.MaxBytes == 64<<10 { // defaults are not written
			m.MaxBytes = 0
		}
		m.Time.Clock, m.Time.Else = strings.TrimPrefix(m.Time.Clock, "right"), strings.TrimPrefix(m.Time.Else, "received")
		m.Time.From = cmp.Or(m.Time.From, map[bool]string{true: "$.time", false: "received"}[!slices.Contains([]string{"csv", "pairs", "text", "bytes"}, m.Format)])
	}
}

// extends reports a stream that only adds members to another one. That has the alerts for silence: a member may come rarely.
func (s *stream) extends() bool { return len(s.tables) > 0 && s.tables[0].known }

// membersAgain repeats Members with more overrides, and refuses those that it would ignore.
func (h Have) membersAgain(messages []recording.Message, before, opt Options) (*Findings, error) {
	f, err := h.Members(messages, opt)
	if err != nil {
		return nil, err
	}
	for _, flag := range f.flags {
		o := ParseOverrides(flag)[0]
		stream := o.Value[:max(0, strings.IndexAny(o.Value, ".="))]
		applies := (o.Flag == "--key" || o.Flag == "--set") && slices.Contains(f.Streams(), stream)
		if !applies && !slices.Contains(before.said(), flag) {
			return nil, errcode.Errorf(errcode.Invalid, "%s: only --key and --set for %s apply here", flag, strings.Join(f.Streams(), ", "))
		}
	}
	return f, nil
}

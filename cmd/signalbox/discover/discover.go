// Package discover writes the configuration for the messages of a broker that
// nobody has described: which levels of topics are devices, what is in the
// messages, and a pipeline and alert rules to begin with.
//
// It promises that the folder runs as it is written, because the agent's
// decoder and the engine have tried it on the same messages, and that each value
// they did not take is named. It refuses to know a second way to read messages:
// it writes mappings.
package discover

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine"
)

// Broker is how the agent reaches the broker. Secrets are references, such as file:PATH.
type Broker struct {
	URL, Username, Password, CA, Cert, Key string

	Source *Source // instead of a broker
}

// Source is where messages come from, if not from a broker.
type Source struct {
	Address  string
	Listen   bool   // others send to it
	Registry string // URL of a schema registry
	Topics   []string
	Password bool // it wants one
}

// Options of a search.
type Options struct {
	Broker   Broker
	Zone     string                             // of this machine: clocks that show its time have it
	Now      time.Time                          // of the newest message
	Ask      func(text, standard string) string // nil = the standard answers are taken, and noted
	Old      []decode.Mapping                   // of the folder that these messages are added to
	Known    []recording.Message                // that these read
	Earlier  map[string]bool                    // topics with messages from before the listening, which show no pace
	Taken    []string                           // names that streams and tables have already
	Topics   []string                           // that were listened to
	Keys     map[string][]string                // the columns that tell devices apart, by stream; those of others are found
	Pivots   map[string][]string                // the columns that say what is measured, the same way
	Devices  []Devices                          // which levels of topics are devices; of other topics that is found
	Settings []Setting                          // facts about columns and times
	Bytes    []string                           // topics whose messages are nothing but bytes
	Schema   string                             // .proto file of binary messages, "" = none
}

// Findings are what was found in messages.
type Findings struct {
	Broker           Broker
	Messages, Topics int
	Notes            []string // what is not sure
	AsSent           []string // whole numbers of which nothing says the scale, a line for each stream
	Unchanged        []string // numbers that may stand for a sensor that is not there, the same
	OtherTimes       []string // that messages have beside those that were taken
	OnAlerts         []string // what was guessed for them
	Unread           []unread
	Losses           []Loss

	heard   []recording.Message
	options Options // with what a person has answered
	guesses []guess // of what a device is
	tables  []*table
	streams []*stream
	engine  *engine.Engine // with the messages applied
	group   string         // of the alert rules
	page    string         // name of a page of their own, "" = it is the overview
	watch   []string       // topics among which new ones are looked for, nil = all
}

// Find finds mappings, a pipeline and rules for messages.
func Find(messages []recording.Message, opt Options) (*Findings, error) {
	messages = named(withoutDeleted(withoutRepeats(atRecordTime(messages))))
	if opt.Now.IsZero() {
		opt.Now = time.Now()
	}
	if err := fitSome(opt.Devices, messages); err != nil {
		return &Findings{}, err
	}
	if opt.Ask == nil {
		return find(messages, opt)
	}
	ask, answers, keys, pivots := opt.Ask, map[string]string{}, opt.Keys, opt.Pivots
	last := ""
	opt.Ask = func(text, standard string) string { // nobody is asked the same again
		if !strings.HasSuffix(text, again) {
			last = text
		}
		if _, ok := answers[last]; !ok || text != last {
			answers[last] = ask(text, standard)
		}
		return answers[last]
	}
	for {
		f, err := find(messages, opt)
		if err != nil || len(f.guesses) == 0 {
			return f, err
		}
		wrong := wrongGuess(f.guesses, ask)
		if wrong == nil {
			f.guesses = nil
			return f, nil
		}
		for _, g := range wrong.all() {
			switch {
			case g.devices != "":
				opt.Devices, opt.Keys, opt.Pivots = append(slices.Clone(opt.Devices), g.devices), keys, pivots // the streams are others then
			case g.pivot != nil:
				opt.Pivots = withStream(opt.Pivots, g.stream, g.pivot)
			default:
				opt.Keys = withStream(opt.Keys, g.stream, g.key)
			}
		}
	}
}

// withStream is a copy of what was said about streams, with some columns for one of them.
func withStream(said map[string][]string, stream string, columns []string) map[string][]string {
	out := map[string][]string{}
	maps.Copy(out, said)
	out[stream] = columns
	return out
}

func find(messages []recording.Message, opt Options) (*Findings, error) {
	a := &analysis{old: opt.Old, oldTopics: topicsOfEach(opt.Old), devices: slices.Concat(kindsBeside(opt.Old, messages), devicesBeside(opt.Old, opt.Known, messages), opt.Devices), settings: opt.Settings, pivots: maps.Clone(opt.Pivots), zoneName: cmp.Or(opt.Zone, "UTC"), now: opt.Now, streams: slices.Clone(opt.Taken)}
	a.keys, a.laterKeys = partKeys(messages, opt)
	if opt.Ask != nil {
		a.asker = func(q question) string { return opt.Ask(q.text, q.standard) }
	}
	f := &Findings{Broker: opt.Broker, Messages: len(messages), group: "devices", heard: messages, options: opt}
	if !slices.Equal(opt.Topics, []string{"#"}) {
		f.watch = opt.Topics
	}
	var err error
	if a.raw, err = rawTopics(opt.Bytes, messages); err != nil {
		return f, err
	}
	if opt.Schema != "" {
		if a.schema, err = a.schemaOf(opt.Schema, messages); err != nil {
			return f, err
		}
	}
	topics := map[string]bool{}
	for i := range messages {
		topics[messages[i].Topic] = true
	}
	f.Topics = len(topics)
	f.tables = a.tables(messages)
	inheritNames(opt.Old, f.tables)
	a.markFallbacks(f.tables)
	f.Unread = a.unread
	err = f.check(a, messages, opt.Now)
	f.tables = withSentences(f.tables)
	f.Notes, f.OtherTimes = append(a.notes, f.Notes...), a.otherTimes
	return f, err
}

// withoutRepeats leaves out messages that come again at once, as a broker or a bridge may deliver them. Their numbers and ids would come
// again as the names of devices do. A short one counts again after another one: on, off, on.
func withoutRepeats(messages []recording.Message) (out []recording.Message) {
	const short = 16
	last, before := map[[2]string]time.Time{}, map[string]string{}
	for _, m := range messages {
		sender := m.Topic + "\x00" + m.Key
		said := [2]string{sender, string(m.Payload)}
		at, had := last[said]
		if had && !m.At.IsZero() && m.At.Sub(at).Abs() < oneBurst && (before[sender] == said[1] || len(m.Payload) > short) {
			continue
		}
		last[said], before[sender], out = m.At, said[1], append(out, m)
	}
	return out
}

// withoutDeleted leaves out what the broker had kept of a topic on which only an empty message came then: that device is gone.
func withoutDeleted(messages []recording.Message) []recording.Message {
	deleted, live := map[string]bool{}, map[string]bool{}
	for _, m := range messages {
		deleted[m.Topic] = len(m.Payload) == 0
		live[m.Topic] = live[m.Topic] || len(m.Payload) > 0 && !m.Retained
	}
	return slices.DeleteFunc(messages, func(m recording.Message) bool {
		return m.Retained && len(m.Payload) > 0 && deleted[m.Topic] && !live[m.Topic] && !ofAlarm.MatchString(lastPart(m.Topic))
	})
}

// Files are the files of the folder, by name.
func (f *Findings) Files() map[string]string {
	return map[string]string{"edge.yaml": f.edgeYAML(), "pipeline.sql": f.pipelineSQL(), "rules.yaml": f.rulesYAML(), "page.yaml": f.pageYAML()}
}

// Why says of messages that got no mapping what they are, for an error.
func (f *Findings) Why() string {
	var b strings.Builder
	f.remarks(&b, "")
	return b.String()
}

// atRecordTime dates records by their own timestamps. A backlog arrives all at once, so its receipt shows no interval.
func atRecordTime(messages []recording.Message) []recording.Message {
	out, changed := slices.Clone(messages), false
	for i := range out {
		if m := &out[i]; !m.Sent.IsZero() && m.Sent.Before(m.At) {
			m.At, changed = m.Sent, true
		}
	}
	if changed { // partitions arrive one after the other
		slices.SortStableFunc(out, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	}
	return out
}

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
	Zone     string              // of this machine: clocks that show its time have it
	Now      time.Time           // of the newest message
	Engine   engine.Options      // of the core, for the trial run
	Old      []decode.Mapping    // of the folder that these messages are added to
	Known    []recording.Message // that these read
	Earlier  map[string]bool     // topics with messages from before the listening, which show no pace
	Taken    []string            // names that streams and tables have already
	Topics   []string            // that were listened to
	Keys     map[string][]string // the columns that tell devices apart, by stream; those of others are found
	Pivots   map[string][]string // the columns that say what is measured, the same way
	Devices  []Devices           // which levels of topics are devices; of other topics that is found
	Settings []Setting           // facts about columns and times
	Bytes    []string            // topics whose messages are nothing but bytes
	Formats  map[string]string   // protobuf types by topic, and frame formats by STREAM.COLUMN
	Schema   string              // .proto file of binary messages, "" = none
}

// Findings is the configuration inferred from some messages.
type Findings struct {
	layout
	findings report // the most severe first

	heard               []recording.Message
	options             Options
	rerun               func(Options) (*Findings, error) // nil if the plan takes no overrides
	guesses             []guess                          // of what a device is
	integers, constants map[string][]observation         // by stream
	engine              *engine.Engine                   // after the trial run
	group               string                           // of the alert rules
}

// analysis is the state of one run through the stages.
type analysis struct {
	now          time.Time
	schema       *schema
	clock        timeChooser
	settings     settingList
	keys, pivots map[string][]string // from the user, by stream
	laterKeys    map[string][]string // keys that apply after the pivot
	keyGuesses   keyLog
	streamNames
	report
}

func newAnalysis(opt Options) *analysis {
	return &analysis{
		now:         opt.Now,
		clock:       timeChooser{zoneName: cmp.Or(opt.Zone, "UTC"), now: opt.Now},
		keys:        map[string][]string{},
		streamNames: streamNames{slices.Clone(opt.Taken)},
	}
}

func (a *analysis) decode(m decode.Mapping, messages []recording.Message) (*trial, error) {
	return try([]decode.Mapping{m}, messages, a.now, func(string) bool { return false }, a.schema)
}

func newPlan(opt Options) *Findings {
	f := &Findings{layout: layout{Broker: opt.Broker, flags: opt.said()}, options: opt, group: "devices"}
	if !slices.Equal(opt.Topics, []string{"#"}) {
		f.watch = opt.Topics
	}
	return f
}

func (f *Findings) rulesYAML() string { return rulesFor(f.group, f.streams) }

// Infer finds mappings, a pipeline and rules for messages. It never asks. After an error, the plan still explains what was not read.
func Infer(messages []recording.Message, opt Options) (*Findings, error) {
	messages = named(withoutDeleted(withoutRepeats(atRecordTime(messages))))
	if opt.Now.IsZero() {
		opt.Now = time.Now()
	}
	return find(messages, opt)
}

// withStream returns a copy of a map with one entry set.
func withStream[V any](m map[string]V, key string, value V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, m)
	out[key] = value
	return out
}

func find(messages []recording.Message, opt Options) (*Findings, error) {
	f, a := newPlan(opt), newAnalysis(opt)
	f.heard = messages
	f.rerun = func(opt Options) (*Findings, error) { return find(f.heard, opt) }
	if err := f.draft(a, messages); err != nil {
		return f, err
	}
	a.settings = opt.Settings
	a.keys, a.laterKeys = partKeys(messages, opt)
	err := f.check(a, messages, opt.Now)
	f.tables, f.explanation = withSentences(f.tables), f.Why()
	return f, cmp.Or(err, f.checkFormats())
}

// draft runs the stages that work on messages.
func (f *Findings) draft(a *analysis, messages []recording.Message) error {
	opt := f.options
	if err := fitSome(opt.Devices, messages); err != nil {
		return err
	}
	sampled, err := readSamples(messages, sampleInput{opt.Schema, opt.Bytes, opt.Formats})
	if err != nil {
		return err
	}
	patterns := slices.Concat(kindsBeside(opt.Old, messages), devicesBeside(opt.Old, opt.Known, messages), opt.Devices)
	grouped := groupTopics(sampled.samples, topicInput{patterns, opt.Old, sampled.described})
	drafted := draftColumns(grouped.list, columnInput{
		described: sampled.described, old: opt.Old, taken: opt.Taken,
		pivots: opt.Pivots, formats: opt.Formats, settings: opt.Settings,
		withTime: a.clock.withTime,
	})
	a.schema, a.pivots = sampled.schema, drafted.pivots
	a.report, a.clock.report = slices.Concat(sampled.report, grouped.report, drafted.report, a.clock.report), nil
	seen := map[string]bool{}
	for i := range messages {
		seen[messages[i].Topic] = true
	}
	f.tables, f.Unread, f.Messages, f.Topics = drafted.tables, grouped.unread, len(messages), len(seen)
	return nil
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

package infer

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/cmd/signalbox/discover/internal/clock"
	"signalbox/cmd/signalbox/discover/internal/columns"
	"signalbox/cmd/signalbox/discover/internal/keys"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/render"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/engine"
)

// Options configures inference.
type Options struct {
	Broker   render.Broker
	Zone     string              // local time zone, assumed for device clocks that match it
	Now      time.Time           // time of the newest message
	Engine   engine.Options      // the core's options, for the trial run
	Old      []decode.Mapping    // existing mappings of the folder that is being extended
	Known    []recording.Message // messages that Old reads
	Earlier  map[string]bool     // topics with messages from before the capture, which show no interval
	Taken    []string            // names of existing streams and tables
	Topics   []string            // the subscriptions
	Keys     map[string][]string // key columns by stream; inferred for other streams
	Pivots   map[string][]string // pivot columns by stream; inferred for other streams
	Devices  []model.Devices     // device levels of topics; inferred for other topics
	Settings []model.Setting     // facts about columns and times
	Bytes    []string            // topics with raw binary payloads
	Formats  map[string]string   // protobuf types by topic, and frame formats by STREAM.COLUMN
	Schema   string              // .proto file for binary messages, or ""
}

// Plan is the configuration inferred from some messages.
type Plan struct {
	render.Input
	Findings model.Report // the most severe first

	Heard               []recording.Message
	Options             Options
	Rerun               func(Options) (*Plan, error)   // nil if the plan takes no overrides
	Guesses             []model.Guess                  // uncertain device keys
	Integers, Constants map[string][]check.Observation // by stream
	Engine              *engine.Engine                 // after the trial run
	Group               string                         // name of the group of alert rules
}

// Pass is the state of one run through the stages.
type Pass struct {
	Now          time.Time
	Schema       *sample.Schema
	Clock        clock.Chooser
	Settings     model.SettingList
	Keys, pivots map[string][]string // set by the user, by stream
	laterKeys    map[string][]string // keys that apply after the pivot
	keyGuesses   keys.Guesses
	columns.StreamNames
	model.Report
}

func NewPass(opt Options) *Pass {
	return &Pass{
		Now:   opt.Now,
		Clock: clock.Chooser{ZoneName: cmp.Or(opt.Zone, "UTC"), Now: opt.Now},
		Keys:  map[string][]string{},
		Used:  slices.Clone(opt.Taken),
	}
}

func (pass *Pass) Decode(m decode.Mapping, messages []recording.Message) (*model.Trial, error) {
	return trial.Decode([]decode.Mapping{m}, messages, pass.Now, func(string) bool { return false }, pass.Schema)
}

func NewPlan(opt Options) *Plan {
	plan := &Plan{Broker: opt.Broker, Overrides: opt.AsFlags(), Options: opt, Group: "devices"}
	if !slices.Equal(opt.Topics, []string{"#"}) {
		plan.Watch = opt.Topics
	}
	return plan
}

func (plan *Plan) RulesYAML() string { return alerts.RulesYAML(plan.Group, plan.Streams) }

// Infer finds mappings, a pipeline and rules for messages. It never asks. After an error, the plan still explains
// what was not read.
func Infer(messages []recording.Message, opt Options) (*Plan, error) {
	messages = catalog.ResolveSparkplug(withoutDeleted(withoutDuplicates(atRecordTime(messages))))
	if opt.Now.IsZero() {
		opt.Now = time.Now()
	}
	return inferPrepared(messages, opt)
}

// WithEntry returns a copy of a map with one entry set.
func WithEntry[V any](m map[string]V, key string, value V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, m)
	out[key] = value
	return out
}

func inferPrepared(messages []recording.Message, opt Options) (*Plan, error) {
	plan := NewPlan(opt)
	pass := NewPass(opt)
	plan.Heard = messages
	plan.Rerun = func(opt Options) (*Plan, error) { return inferPrepared(plan.Heard, opt) }
	if err := plan.draft(pass, messages); err != nil {
		return plan, err
	}

	pass.Settings = opt.Settings
	pass.Keys, pass.laterKeys = splitKeys(messages, opt)
	err := plan.Complete(pass, messages, opt.Now)

	plan.Drafts, plan.Explanation = splitNMEATopics(plan.Drafts), plan.Explain()
	return plan, cmp.Or(err, plan.checkFormats())
}

// draft runs the stages that work on messages.
func (plan *Plan) draft(pass *Pass, messages []recording.Message) error {
	opt := plan.Options
	if err := topics.FitSome(opt.Devices, messages); err != nil {
		return err
	}

	sampled, err := sample.Read(messages, sample.Input{SchemaFile: opt.Schema, RawTopics: opt.Bytes, Formats: opt.Formats})
	if err != nil {
		return err
	}

	patterns := slices.Concat(siblingKindPatterns(opt.Old, messages), knownDevicePatterns(opt.Old, opt.Known, messages),
		opt.Devices)
	grouped := topics.Group(sampled.Samples, topics.Input{Devices: patterns, Old: opt.Old, Described: sampled.Described})
	drafted := columns.Draft(grouped.Groups, columns.Input{
		Described: sampled.Described, Old: opt.Old, Taken: opt.Taken,
		Pivots: opt.Pivots, Formats: opt.Formats, Settings: opt.Settings,
		WithTime: pass.Clock.WithTime,
	})

	pass.Schema = sampled.Schema
	pass.pivots = drafted.Pivots
	pass.Report = slices.Concat(sampled.Report, grouped.Report, drafted.Report, pass.Clock.Report)
	pass.Clock.Report = nil

	seen := map[string]bool{}
	for i := range messages {
		seen[messages[i].Topic] = true
	}

	plan.Drafts = drafted.Drafts
	plan.Unread = grouped.Unread
	plan.Messages = len(messages)
	plan.Topics = len(seen)
	return nil
}

// withoutDuplicates drops immediate redeliveries by a broker or bridge, whose repeated numbers and IDs would look like
// device names. A repeated short payload is kept if a different one came in between, as in on, off, on.
func withoutDuplicates(messages []recording.Message) (out []recording.Message) {
	const maxShortPayload = 16
	last := map[[2]string]time.Time{}
	before := map[string]string{}

	for _, m := range messages {
		sender := m.Topic + "\x00" + m.Key
		key := [2]string{sender, string(m.Payload)}
		at, had := last[key]
		sameBurst := had && !m.At.IsZero() && m.At.Sub(at).Abs() < model.OneBurst
		if sameBurst && (before[sender] == key[1] || len(m.Payload) > maxShortPayload) {
			continue
		}
		last[key] = m.At
		before[sender] = key[1]
		out = append(out, m)
	}
	return out
}

// withoutDeleted drops retained messages that were followed only by an empty message: the device was removed.
func withoutDeleted(messages []recording.Message) []recording.Message {
	deleted := map[string]bool{}
	live := map[string]bool{}
	for _, m := range messages {
		deleted[m.Topic] = len(m.Payload) == 0
		live[m.Topic] = live[m.Topic] || (len(m.Payload) > 0 && !m.Retained)
	}
	return slices.DeleteFunc(messages, func(m recording.Message) bool {
		retainedValue := m.Retained && len(m.Payload) > 0
		removed := deleted[m.Topic] && !live[m.Topic]
		return retainedValue && removed && !vocab.AlarmTerm.MatchString(vocab.LastPart(m.Topic))
	})
}

// Files returns the contents of the generated files, by file name.
func (plan *Plan) Files() map[string]string {
	return map[string]string{"edge.yaml": plan.EdgeYAML(), "pipeline.sql": plan.PipelineSQL(),
		"rules.yaml": plan.RulesYAML(),
		"page.yaml":  plan.PageYAML()}
}

// atRecordTime dates records by their own timestamps. A backlog arrives all at once, so its receipt shows no interval.
func atRecordTime(messages []recording.Message) []recording.Message {
	out := slices.Clone(messages)
	changed := false
	for i := range out {
		if m := &out[i]; !m.Sent.IsZero() && m.Sent.Before(m.At) {
			m.At = m.Sent
			changed = true
		}
	}

	// Restore the order of time, because partitions are read one after the other.
	if changed {
		slices.SortStableFunc(out, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	}
	return out
}

// StreamNames returns the names of the inferred streams.
func (plan *Plan) StreamNames() (out []string) {
	for _, s := range plan.Streams {
		out = append(out, s.Name)
	}
	return out
}

var sentenceName = vocab.Compile(`^[$\pL ]+$`)

// splitNMEATopics gives each NMEA sentence topic its own mapping. A wildcard would also match the vehicle's other
// topics.
func splitNMEATopics(drafts []*model.Draft) (out []*model.Draft) {
	for _, t := range drafts {
		last := len(t.Levels) - 1
		if t.Levels[last].Name != model.AnyLevel || !sentenceName.MatchString(strings.Join(t.Levels[last].Names, " ")) ||
			!bytes.HasPrefix(t.Samples[0].Payload, []byte("$G")) {
			out = append(out, t)
			continue
		}

		for _, name := range slices.Compact(slices.Sorted(slices.Values(t.Levels[last].Names))) {
			one := *t
			g := *t.Group
			g.Levels = append(slices.Clone(t.Levels[:last]), model.Level{Text: name})
			one.Group = &g
			out = append(out, &one)
		}
	}

	return out
}

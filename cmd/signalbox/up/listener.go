package up

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/folder"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/decode/sparkplug"
	"signalbox/edge/recording"
	"signalbox/edge/source/mqtt"
	"signalbox/engine/column/text"
	"signalbox/internal/routine"
)

// newTopics is the subject of the notice about unmapped topics.
const newTopics = "new topics"

// Bounds of the search for topics that no mapping reads.
const (
	listenMessages = 50_000      // messages in one round of listening; by then a busy broker has shown its topics
	listenRest     = time.Minute // pause between rounds, also after a lost connection
	maxNewTopics   = 1000
	maxLossy       = 100 // mapped topics whose messages are saved; each such message is decoded separately
	shownTopics    = 3
	shownFindings  = 20   // higher than shownTopics, because no command lists these findings
	sampleMessages = 2000 // messages in a sample
	sampleOfTopic  = 8    // messages of one topic that are sampled or saved
)

// Subjects of further notices.
const (
	newValues = "new values"
	newScales = "units of values"
	newShared = "devices in one row"
	changed   = "what messages mean"
	tooMany   = "values that are not watched"
)

// listener listens to the broker with its own client, beside the agent, to find what the mappings miss. It reports
// topics that no mapping reads, such as those of a new or updated device, and fields that no column reads. It saves
// such messages for signalbox discover --add.
type listener struct {
	brokers []string
	unread  func(topic string) bool // reports whether a topic is unmapped and not ignored
	stop    context.CancelFunc      // ends a round of listening

	// mu guards this group of fields and the two samples, which the listener shares with the agent's polling loop.
	mu     sync.Mutex
	heard  int      // messages in this round
	topics []string // the unmapped topics to report
	kept   unread   // saved messages: those of unmapped topics, and those with values that no column reads
	added  added
	own    outputs

	read, described sample // messages of mapped topics, and Home Assistant discovery messages

	// Only the polling loop uses the remaining fields.

	next   time.Time       // when the samples are next compared with the mappings
	values []discover.Loss // fields that no column reads

	// lossy has the mapped topics whose messages are saved. The value is true if a message had a field that no column
	// reads, and false if a message was only rejected.
	lossy map[string]bool

	toRecheck []recording.Message // saved messages whose topics are mapped; the next compare checks them again
	watch     *discover.Watch     // detects changes in what the readings mean, such as a new unit
}

// newListener creates the listener for an agent with cfg. It takes over the findings that still apply: from before after
// an edit of edge.yaml, or from the saved messages if before is nil.
func newListener(cfg *edge.Config, before *listener) *listener {
	files, _ := folder.Texts(".") // apply reports unreadable files
	o := &listener{brokers: cfg.MQTT.Brokers, unread: cfg.Unread(), lossy: map[string]bool{}, watch: discover.NewWatch(files, cfg.Mappings)}
	o.kept.changed = true

	var topics []string
	var kept []recording.Message
	if before == nil {
		kept, _ = Unread(cfg.DataDir) // a topic whose messages are lost is reported when it sends again
		kept = slices.DeleteFunc(kept, func(m recording.Message) bool { return time.Since(m.At) > unreadLasts })
	} else if slices.Equal(before.brokers, o.brokers) {
		before.mu.Lock()
		topics = slices.Clone(before.topics)
		kept = slices.Concat(before.toRecheck, before.kept.all())
		before.mu.Unlock()
	}

	watched, _ := decode.ParseTopics(cfg.Watch) // the configuration is valid
	o.topics = slices.DeleteFunc(topics, func(topic string) bool { return !watched.Has(topic) || !o.unread(topic) })
	for _, m := range kept {
		switch {
		case !watched.Has(m.Topic):
		case o.unread(m.Topic):
			o.noteUnmapped(m)
		default:
			o.toRecheck = append(o.toRecheck, m)
		}
	}
	return o
}

// follow listens to the watched topics until ctx ends, in rounds with pauses between them.
func (o *listener) follow(ctx context.Context, cfg edge.Config) {
	if len(cfg.Watch) == 0 || len(cfg.MQTT.Brokers) == 0 {
		return
	}

	cfg.MQTT.ClientID = fmt.Sprintf("signalbox-%08x", rand.Uint32())
	for again := true; again; again = routine.Pause(ctx, listenRest) {
		var round context.Context
		round, o.stop = context.WithCancel(ctx)
		o.heard = 0
		// Errors are ignored, because the agent reports problems with the broker. If the broker refuses the
		// subscription to the watched topics, no unmapped topics are reported.
		_ = mqtt.Listen(round, cfg.MQTT, mqtt.Listening{Filters: cfg.Watch, Hear: o.hear, Begun: o.begun, Lost: func(error) {}})
		o.stop()
	}
}

// hear handles one message from the listener.
func (o *listener) hear(m mqtt.Heard) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.heard++
	if o.heard == listenMessages {
		o.stop()
	}

	if !o.unread(m.Topic) {
		if m.Retained {
			o.added.dropRetained(m.Topic, m.Payload)
		}
		o.read.add(m)
		return
	}

	if o.own.has(m.Topic) {
		return
	}
	if len(m.Payload) == 0 {
		if o.kept.topics[m.Topic] != nil { // the device may have been removed, see findAdded
			o.kept.add(m.Topic, copyOf(m))
		}
		return
	}

	if discover.Describes(m.Topic) {
		o.described.add(m)
	}
	if discover.MayBeReading(m.Topic, m.Payload) {
		o.noteUnmapped(copyOf(m))
	}
}

// noteUnmapped records the topic of an unmapped message for the notice, and saves the message.
func (o *listener) noteUnmapped(m recording.Message) {
	if len(o.topics) < maxNewTopics && !slices.Contains(o.topics, m.Topic) {
		o.topics = append(o.topics, m.Topic)
	}
	o.kept.add(m.Topic, m)
}

// keep writes the saved messages to disk for signalbox discover --add, if that is due. With last, it writes any changes
// at once.
func (o *listener) keep(dataDir string, last bool) {
	o.mu.Lock()
	all, due := o.kept.due(time.Now(), last)
	o.mu.Unlock()
	if due {
		writeUnread(dataDir, slices.Concat(o.toRecheck, all))
	}
}

func copyOf(m mqtt.Heard) recording.Message {
	return recording.Message{Topic: strings.Clone(m.Topic), Payload: bytes.Clone(m.Payload), At: m.At, Retained: m.Retained}
}

// sample holds the first messages since the last comparison. It takes at most sampleOfTopic messages of a topic, so
// that a busy topic leaves room for the others.
type sample struct {
	list []recording.Message
	of   map[string]int // number of messages, by topic
}

func (s *sample) add(m mqtt.Heard) {
	if s.of == nil {
		s.of = map[string]int{}
	}
	if len(s.list) < sampleMessages && s.of[m.Topic] < sampleOfTopic {
		own := copyOf(m)
		s.list = append(s.list, own)
		s.of[own.Topic]++
	}
}

// notice returns the notice about unmapped topics, or "".
func (o *listener) notice(program, folder string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.topics) == 0 {
		return ""
	}

	said := fmt.Sprintf("Devices send on topics that %s does not read: %s. To add them, type: %s discover --add "+
		"%s\nTo ignore them, add ignore: [TOPIC, …] to %[1]s", edgeFile, joinFirst(o.topics, shownTopics, ", "), program,
		folder)
	if o.kept.beyond > 0 {
		said += fmt.Sprintf("\nSample messages for --add are saved in %s, which is full (messages not saved: %d). "+
			"To catch devices that send rarely, run --add with --for 1h", unreadFile, o.kept.beyond)
	}
	return said
}

// compare checks the sampled messages against the mappings, and returns the notice about fields that no column reads,
// or "". A firmware update may add such fields. The checks are spaced so that they take at most 1 % of the time.
func (o *listener) compare(cfg *edge.Config, program, folder string) string {
	if begun := time.Now(); begun.After(o.next) {
		o.mu.Lock()
		messages := o.read.list
		described := o.described.list
		o.read = sample{}
		o.described = sample{}
		o.mu.Unlock()

		o.watch.See(append(described, messages...))
		if cfg.LeftOut != nil {
			o.findUnmappedFields(cfg, o.toRecheck)
			o.findUnmappedFields(cfg, slices.DeleteFunc(messages, func(m recording.Message) bool { return len(m.Payload) == 0 }))
		}
		o.toRecheck = nil
		o.next = begun.Add(max(time.Second, 100*time.Since(begun)))
	}

	if len(o.values) == 0 {
		return ""
	}
	var shown, names []string
	for _, l := range o.values[:min(len(o.values), shownTopics)] {
		shown = append(shown, fmt.Sprintf("`%s` = %s on topic `%s`", l.Key, l.Value, l.Topic))
		names = append(names, l.Key)
	}
	if more := len(o.values) - len(shown); more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
		names = append(names, "…")
	}

	return fmt.Sprintf("Devices send fields that are not stored, because no column reads them: %s. To give them "+
		"columns, type: %s discover --add %s\nTo ignore them, add left_out: [%[5]s] to %[4]s",
		text.Visible(strings.Join(shown, ", ")), program, folder, edgeFile, text.Visible(strings.Join(names, ", ")))
}

// newNames returns the notice about measurements that have no column, or "". list comes from the agent, because a
// sample would miss the last measurements of a burst.
func newNames(list []decode.NewName, leftOut []string, program, folder string) string {
	var shown, names []string
	for _, n := range list {
		if leftOut != nil && !discover.IsLeftOut(n.Name, leftOut) {
			shown = append(shown, fmt.Sprintf("`%s` (named in field `%s` on topic `%s`)", n.Name, n.Columns, n.Topic))
			names = append(names, strconv.Quote(n.Name))
		}
	}
	if len(shown) == 0 {
		return ""
	}
	return fmt.Sprintf("Devices send measurements that have no column: %s. To give them columns, type: "+
		"%s discover --add %s\nTo ignore them, add left_out: [%[5]s] to %[4]s",
		joinFirst(shown, shownTopics, ", "), program, folder, edgeFile, strings.Join(names[:min(len(names), shownTopics)], ", "))
}

// rescaled returns the notice about values that seem to have changed their unit, or "".
func (o *listener) rescaled() string {
	return findingsNotice(o.watch.Scales(), "A device may have changed its unit or scale: %s.\nAfter such a change, "+
		"thresholds and averages no longer fit, so restore the setting on the device. If all devices have changed, "+
		"you can instead set a divisor (`divide`) on the column in %s. To convert only some devices, see "+
		"\"Calculations\" in docs/mapping.md.\nTo dismiss this notice, open %[2]s and save it unchanged")
}

// shared returns the notice about rows that two devices seem to share, or "".
func (o *listener) shared() string {
	return findingsNotice(o.watch.Shared(), "Two devices may be treated as one, and overwrite each other's latest "+
		"values.\nSeen in stream %s.\nIf these are two devices, add the column that tells them apart to the stream's "+
		"`key` option, the SELECT and GROUP BY lists of its tables, and `by` in its alert rules.\nTo dismiss this "+
		"notice, open %s and save it unchanged")
}

// changed returns the notice about other signs that the meaning of messages has changed, or "".
func (o *listener) changed() string {
	return findingsNotice(o.watch.Changes(), "Unexpected readings: %s.\nTo dismiss this notice, open %s and save it unchanged")
}

// findingsNotice formats a notice about the findings in all, or returns "" if there are none. The format notice gets two
// arguments: the findings, and the name of edge.yaml.
func findingsNotice(all []string, notice string) string {
	if len(all) == 0 {
		return ""
	}
	return fmt.Sprintf(notice, joinFirst(all, shownFindings, "; "), edgeFile)
}

// unwatched returns the notice about readings that exceed what the watch can track, or "".
func (o *listener) unwatched() string {
	said := o.watch.Beyond()
	if said == "" {
		return ""
	}
	return fmt.Sprintf("%s. Those readings are still stored. To choose which topics are checked, list them in %s as "+
		"watch: [TOPIC, …]", said, edgeFile)
}

// joinFirst joins the first most elements of list, and counts the rest.
func joinFirst(list []string, most int, between string) string {
	shown := text.Visible(strings.Join(list[:min(len(list), most)], between))
	if more := len(list) - most; more > 0 {
		shown += fmt.Sprintf(" and %d more", more)
	}
	return shown
}

// findUnmappedFields records the fields of messages that no column reads. It saves the messages that have such fields,
// and those that are rejected. Rejected messages are reported by faultTracker, not here.
//
// A loss is a field that no column reads or, with the key discover.WholeMessage, a message that is rejected.
func (o *listener) findUnmappedFields(cfg *edge.Config, messages []recording.Message) {
	mappings := asText(cfg.Mappings)
	lostOf := func(messages ...recording.Message) []discover.Loss {
		lost, _ := discover.Lost(mappings, messages) // the agent reports errors in its mappings
		return slices.DeleteFunc(lost, func(l discover.Loss) bool { return slices.Contains(cfg.LeftOut, l.Key) })
	}

	for _, l := range lostOf(messages...) {
		known := slices.ContainsFunc(o.values, func(x discover.Loss) bool { return x.Key == l.Key })
		fresh := !known && l.Key != discover.WholeMessage && len(o.values) < maxNewTopics
		if fresh {
			o.values = append(o.values, l)
		}
		if fresh || len(o.lossy) < maxLossy {
			o.lossy[l.Topic] = o.lossy[l.Topic] || l.Key != discover.WholeMessage
		}
	}

	for _, m := range messages {
		hadUnreadField, isLossy := o.lossy[m.Topic]
		if !isLossy || discover.IsPresence(string(m.Payload)) {
			continue
		}
		// Sparkplug messages cannot be decoded one by one, so all of them are saved.
		lost := len(lostOf(m)) > 0 || sparkplug.Speaks(m.Topic, m.Payload)
		o.mu.Lock()
		switch {
		case lost:
			o.kept.add(m.Topic, m)
		case hadUnreadField:
			// Save the latest message without a loss too. It shows that the device still sends its old kind of message.
			o.kept.forget(m.Topic + losslessSuffix)
			o.kept.add(m.Topic+losslessSuffix, m)
		default:
			// The topic decodes again, so the rejected message was corrupt and not a new kind of message.
			o.kept.forget(m.Topic)
			delete(o.lossy, m.Topic)
		}
		o.mu.Unlock()
	}
}

// losslessSuffix is appended to a topic to form the key under which its last message without a loss is saved. No MQTT
// topic contains this character.
const losslessSuffix = "\x00"

// asText returns mappings whose columns take their fields without conversion. A value that does not fit its column then
// still counts as read. It has a notice of its own.
func asText(mappings []decode.Mapping) []decode.Mapping {
	out := slices.Clone(mappings)
	for i := range out {
		columns := slices.Clone(out[i].Columns)
		for j, c := range columns {
			isField := strings.HasPrefix(c.From, "$") || strings.HasPrefix(c.From, "@") || strings.HasPrefix(c.From, "first(")
			readsOtherFields := c.Exponent+c.UnitFrom != ""
			if isField && c.From != "$" && !readsOtherFields {
				columns[j] = decode.Column{Name: c.Name, From: c.From, Required: c.Required}
			}
		}
		out[i].Columns = columns
	}
	return out
}

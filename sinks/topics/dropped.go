package topics

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/internal/condition"
	"signalbox/internal/wording"
	"signalbox/sinks/commands"
)

const (
	// reportDropsFor is how long a condition stays after the last dropped or repeated row.
	reportDropsFor = time.Hour
	// maxStaleTopics is how many topics of a table are reported, and maxReportedTopicBytes limits the length of each.
	maxStaleTopics        = 5
	maxReportedTopicBytes = 200
)

// drops summarizes the rows of one table that the sink has dropped on purpose.
type drops struct {
	commands.Dropped
	staleTopics []staleTopic // the most recent one is last
	// mayBeEvents is set if several devices share a topic, and the table does not say that their payloads are commands.
	mayBeEvents bool

	// overtaken is the last topic on which a command has followed a newer one of a table that waits differently, and
	// overtakenAt is when. It is set only if the tables do not say what they control.
	overtaken   staleTopic
	overtakenAt time.Time

	// staleAt and tooOldAt are when a row was last dropped for each reason.
	staleAt, tooOldAt time.Time
	// repeatedAt is when the sink last restored a retained payload that mqtt_max_age might have dropped.
	repeatedAt time.Time
}

// staleTopic is a topic on which a command was dropped, because the topic already had a newer one.
type staleTopic struct {
	name       string
	newerTable string // the table of the newer command
}

// noteStale makes a topic the most recent of staleTopics, and evicts the oldest if the list is full.
func (d *drops) noteStale(topic staleTopic) {
	d.staleTopics = slices.DeleteFunc(d.staleTopics, func(other staleTopic) bool { return other.name == topic.name })
	d.staleTopics = append(d.staleTopics, topic)
	if len(d.staleTopics) > maxStaleTopics {
		d.staleTopics = slices.Delete(d.staleTopics, 0, 1)
	}
}

// droppedRows accumulates the drops of all writes. It is safe for concurrent use.
type droppedRows struct {
	mu      sync.Mutex
	byTable map[string]drops
}

func (d *droppedRows) add(table string, more drops) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byTable == nil {
		d.byTable = map[string]drops{}
	}

	sum := d.byTable[table]
	sum.Stale += more.Stale
	sum.TooOld += more.TooOld
	if more.TooOld > 0 {
		sum.tooOldAt = time.Now()
	}
	if !more.repeatedAt.IsZero() {
		sum.repeatedAt = more.repeatedAt
	}

	if more.overtaken.name != "" {
		sum.overtaken = more.overtaken
		sum.overtakenAt = time.Now()
	}

	if time.Since(sum.staleAt) >= reportDropsFor {
		sum.staleTopics = nil
	}
	for _, topic := range more.staleTopics {
		sum.noteStale(topic)
		sum.staleAt = time.Now()
		sum.mayBeEvents = more.mayBeEvents
	}
	d.byTable[table] = sum
}

// conditions reports the recent drops of each table. This also covers a table whose rows are all too old, for which no
// command counts as unsent.
func (d *droppedRows) conditions(terms Terms) (list []condition.Condition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, table := range slices.Sorted(maps.Keys(d.byTable)) {
		sum := d.byTable[table]
		if time.Since(sum.tooOldAt) < reportDropsFor {
			list = append(list, condition.New(condition.SinkAdvice, "", "%s has dropped %d rows of %s. "+
				"Unless there was a backlog, check the devices' clocks, and that it is longer than the table's DELAY",
				terms.MaxAgeOption, sum.TooOld, table))
		}

		isStale := time.Since(sum.staleAt) < reportDropsFor
		if isStale && sum.mayBeEvents {
			list = append(list, condition.New(condition.PayloadsDropped, "table "+table, "%d payloads of %s were dropped, "+
				"because several devices share their %s and it had a newer one, most recently on %s. If they are events, set "+
				"%s 'true'. If they are commands for one actuator, set it to 'false'",
				sum.Stale, table, terms.Topic, sum.describeStale(table), terms.LateOption).At(sum.staleAt))
		} else if isStale {
			list = append(list, condition.New(condition.SinkAdvice, "", "%d commands of %s were dropped as stale, "+
				"because their %s had a newer one, most recently on %s. Unless readings were late, check the devices' "+
				"clocks. To publish every command of the table, set %s 'true'",
				sum.Stale, table, terms.Topic, sum.describeStale(table), terms.LateOption))
		}

		if time.Since(sum.overtakenAt) < reportDropsFor {
			list = append(list, condition.New(condition.CommandOvertaken, "table "+table, "An older command of %s has followed "+
				"a newer one of %s on %s. Give both tables the option controls: the same value if they command the same "+
				"thing, such as controls 'pump', and otherwise different values", table, sum.overtaken.newerTable,
				wording.Shorten(sum.overtaken.name, maxReportedTopicBytes)).At(sum.overtakenAt))
		}

		if time.Since(sum.repeatedAt) < reportDropsFor {
			list = append(list, condition.New(condition.SinkAdvice, "", "The broker has lost the retained payloads of %s, "+
				"and they were published again. If they are commands that a device executes once and then clears, set "+
				"mqtt_max_age to the time for which one may be repeated", table))
		}
	}
	return list
}

// describeStale lists the topics with stale commands, most recent first.
func (d *drops) describeStale(table string) string {
	var names []string
	for _, topic := range slices.Backward(d.staleTopics) {
		name := wording.Shorten(topic.name, maxReportedTopicBytes)
		if topic.newerTable != table {
			name += fmt.Sprintf(" (after a command of %s)", topic.newerTable)
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// NoteTooOld counts a retained row that was not restored because of its age.
func (s *Tracker) NoteTooOld(table string) {
	s.dropped.add(table, drops{TooOld: 1})
}

// NoteRepeated records that the sink has restored a payload which its device may already have executed.
func (s *Tracker) NoteRepeated(table string) { s.dropped.add(table, drops{repeatedAt: time.Now()}) }

// Dropped returns how many rows of a table were dropped since the process started.
func (s *Tracker) Dropped(table string) commands.Dropped {
	s.dropped.mu.Lock()
	defer s.dropped.mu.Unlock()
	return s.dropped.byTable[table].Dropped
}

package matrix

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/notify"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/sinks"
	"signalbox/sinks/mqtt"
)

const maxAge = 90 * second

// commandTables has a table for each reading, one for each change, a pair on one topic, and one with an age limit. A
// payload ends with the time of its reading.
const commandTables = `
CREATE STREAM meter (time TIMESTAMP, id STRING, power DOUBLE) OPTIONS (key 'id');
CREATE STREAMING TABLE every OPTIONS (mqtt_topic '@/every/{id}', payload 'command') AS SELECT COMMAND FROM STREAM meter;
CREATE STREAMING TABLE changes OPTIONS (mqtt_topic '@/changes/{id}', payload 'command') AS SELECT COMMAND
FROM STREAM meter QUALIFY NOT (power > 50) <=> lag(power > 50) OVER (PARTITION BY id ORDER BY time);
CREATE STREAMING TABLE pair_on OPTIONS (mqtt_topic '@/pair/{id}', payload 'command') AS SELECT COMMAND
FROM STREAM meter WHERE power > 50;
CREATE STREAMING TABLE pair_off OPTIONS (mqtt_topic '@/pair/{id}', payload 'command') AS SELECT COMMAND
FROM STREAM meter WHERE power <= 50;
CREATE STREAMING TABLE fresh OPTIONS (mqtt_topic '@/fresh/{id}', payload 'command', mqtt_max_age '90 seconds') AS
SELECT COMMAND FROM STREAM meter;`

const displayRules = `
groups: [{name: load, rules: [{alert: %s, from: meter, by: [id], expr: power > 50, notify_late: true}]}]
receivers: [{name: displays, url: "mqtt://%s", match: [group=load], topic: "%s/display/{id}", retain: true,
  payload: "{{ .Status }}"}]`

// follower stands for the devices and the displays. It is connected to a real broker throughout.
type follower struct {
	broker    *devservices.Broker
	prefix    string
	unordered bool // a planted bug: the sink does not order a pair of tables

	mu      sync.Mutex
	heard   map[string][]string // by topic
	emitted map[string]int64    // by payload of the table fresh: the log time at which the sink first got it live
	synced  map[string]bool     // topics
}

// watchedSink notes what the real sink is given.
type watchedSink struct {
	*mqtt.Sink
	*follower
}

func (s watchedSink) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	batches = slices.Clone(batches)
	s.mu.Lock()
	for k, b := range batches {
		for i := 0; b.Table.Name == "fresh" && !b.OfJob && i < len(b.IDs); i++ {
			if payload := b.Rows.Cols[2].Str(i); s.emitted[payload] == 0 {
				s.emitted[payload] = b.Time
			}
		}
		if s.unordered && b.Table.Name == "pair_on" {
			batches[k].Table.Destinations.MQTTLate = true
		}
	}
	s.mu.Unlock()
	return s.Sink.Write(ctx, batches, upTo)
}

// attach gives a starting node its sink, and returns what runs beside it.
func (f *follower) attach(n *node) (sink sinks.Sink, run func(context.Context)) {
	s := must(mqtt.Open(mqtt.Options{Brokers: []string{f.broker.URL}, Prefix: "signalbox/" + f.prefix, ClientID: f.prefix}))
	s.SetRows(n.machine.Results)
	s.SetHistory(n.results)
	s.SetNode(fsm.CommandNode{Machine: n.machine, Submit: n.Submit,
		Time: func() time.Time { return time.UnixMicro(n.clock.Load()) }})
	notifier := notify.New(notify.Options{State: n.machine, Leadership: n,
		Forgotten: n.machine.Tombstones, EndsLostEpisode: n.machine.EndsLostEpisode,
		Ack: func(_ context.Context, cursor string, upTo uint64) error {
			n.append(fsm.SinkAckItem(fsm.SinkAck{Cursors: []fsm.SinkCursor{{Name: cursor, UpTo: upTo}}}))
			return nil
		}})
	return watchedSink{s, f}, func(ctx context.Context) {
		notifier.Run(ctx)
		_ = s.Close() // it has no error
	}
}

func followedSite(t *testing.T, broker *devservices.Broker, op *operation, unordered bool) *site {
	f := &follower{broker: broker, prefix: fmt.Sprint(op.name, "-", unordered), unordered: unordered,
		heard: map[string][]string{}, emitted: map[string]int64{}, synced: map[string]bool{}}
	client := paho.NewClient(paho.NewClientOptions().AddBroker(broker.URL))
	client.Connect().Wait()
	t.Cleanup(func() { client.Disconnect(0) })
	client.Subscribe(f.prefix+"/#", 1, func(_ paho.Client, m paho.Message) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.heard[m.Topic()] = append(f.heard[m.Topic()], string(m.Payload()))
	}).Wait()
	p := &project{name: "commands", rows: map[string]string{}, begins: lastWeek, follower: f}
	p.addScript(t, strings.NewReplacer("@", f.prefix, "COMMAND",
		"time, id, concat(if(power > 50, 'ON ', 'OFF '), unix_seconds(time)) AS command").Replace(commandTables), "")
	p.plan = must(p.planOf(p.tables))
	s := newSite(t, p, op.repairs)
	s.nameRule("High")
	return s
}

func (s *site) nameRule(name string) {
	text := fmt.Sprintf(displayRules, name, s.follower.broker.Addr, s.follower.prefix)
	s.apply(catalog.Request{Files: []catalog.File{catalog.Text("rules.yaml", text)}})
}

// currentStates returns what each topic must end with.
func (s *site) currentStates() map[string]string {
	const all = `SELECT topic, max_by(command, time) FROM (
		SELECT concat('every/', id) AS topic, command, time FROM every
		UNION ALL SELECT concat('changes/', id), command, time FROM changes
		UNION ALL SELECT concat('pair/', id), command, time FROM pair_on
		UNION ALL SELECT concat('pair/', id), command, time FROM pair_off
		UNION ALL SELECT concat('fresh/', id), command, time FROM fresh) GROUP BY topic`
	rows, _, err := s.machine.Query(s.t.Context(), all, engine.QueryLimits{})
	s.check(err)
	states := map[string]string{}
	for i := range rows.Len {
		states[s.follower.prefix+"/"+rows.Cols[0].Str(i)] = rows.Cols[1].Str(i)
	}
	active, _, _ := s.machine.Alerts(0)
	for _, a := range active {
		if a.Group == "load" && a.State.On() {
			states[s.follower.prefix+"/display/"+a.Labels[0].Value] = "firing"
		}
	}
	return states
}

// wrongTopics lists those that have had a message, and neither end in their current state nor are reported.
func (s *site) wrongTopics(states map[string]string) (wrong []string) {
	f, unsent := s.follower, s.machine.Unsent()
	f.mu.Lock()
	defer f.mu.Unlock()
	for topic, heard := range f.heard {
		last, want := heard[len(heard)-1], states[topic]
		isOver := want == "" && last != "firing"
		if _, isReported := unsent[topic]; last != want && !isOver && !isReported {
			wrong = append(wrong, fmt.Sprintf("%s ends with %q, not %q", topic, last, want))
		}
	}
	for topic, want := range states {
		if want == "firing" && f.heard[topic] == nil {
			wrong = append(wrong, topic+" has had no message")
		}
	}
	return wrong
}

// awaitTopics also follows the remedy for unsent commands.
func (s *site) awaitTopics() {
	s.t.Helper()
	s.settle()
	for _, u := range s.machine.Unsent() {
		s.follower.synced[u.Topic] = true
	}
	if len(s.machine.Unsent()) > 0 {
		s.check(s.catalog.SyncSink(s.t.Context(), catalog.SyncRequest{Sink: "mqtt", Tables: s.project.names()}))
	}
	states := s.currentStates()
	for end := time.Now().Add(time.Minute); s.wrongTopics(states) != nil; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatal(strings.Join(s.wrongTopics(states), "\n"))
		}
	}
}

// disorder lists the commands that are older than their predecessor or than mqtt_max_age. A restart may repeat some.
func (f *follower) disorder() (problems []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, topic := range slices.Sorted(maps.Keys(f.heard)) {
		newest, heard := int64(0), f.heard[topic]
		for i, payload := range heard {
			var command string
			var at int64
			if _, err := fmt.Sscan(payload, &command, &at); err != nil || slices.Contains(heard[:i], payload) {
				continue
			}
			isTooOld := strings.Contains(topic, "/fresh/") && f.emitted[payload]-at*second > maxAge+second
			if (at < newest || isTooOld) && !f.synced[topic] {
				problems = append(problems, fmt.Sprintf("%s: %s follows %d; too old: %t", topic, payload, newest, isTooOld))
			}
			newest = max(newest, at)
		}
	}
	return problems
}

func TestTopicsEndInTheCurrentState(t *testing.T) {
	suite.Part(t, "matrix")
	t.Parallel()
	broker := devservices.Mosquitto(t)
	for _, op := range operations {
		t.Run(op.name, func(t *testing.T) {
			t.Parallel()
			s := followedSite(t, broker, &op, false)
			op.disturb(s)
			s.awaitTopics()
			s.runUntil(lastShift + 7*minute)
			s.nameRule("Renamed")
			s.awaitTopics()
			if len(s.follower.heard) < 4*3 {
				t.Errorf("only %d topics have had a message", len(s.follower.heard))
			}
			if problems := s.follower.disorder(); problems != nil {
				t.Error(few(problems))
			}
		})
	}
	t.Run("planted", func(t *testing.T) {
		t.Parallel()
		night := &operations[1]
		s := followedSite(t, broker, night, true)
		night.disturb(s)
		s.settle()
		s.await("the planted bug to show", func() bool { return s.follower.disorder() != nil })
	})
}

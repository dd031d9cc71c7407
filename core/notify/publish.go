package notify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
)

// This file publishes alerts to MQTT receivers. Like a webhook without a wait, such a receiver gets every transition.
// With retain, the worker also keeps the retained message of each topic current. To restate an alert is to publish its
// current state again, because the broker may have lost it.

const (
	// maxPublished is the most alerts in one attempt.
	maxPublished = 100
	// maxPastRefusal replaces maxPublished after the broker has disconnected on the same message each time.
	maxPastRefusal = 10_000
	// maxRestatedEnd is how many of the latest resolved alerts are published again after a reconnection.
	maxRestatedEnd = 20_000
	// publishRetry is the longest pause between two attempts.
	publishRetry = 10 * time.Second
)

// retainedAlert records on which topic a worker has retained the state of an alert.
type retainedAlert struct {
	rule, topic string // rule is "group/name"
	labels      map[string]string
	firing      []byte // the payload while the alert fires, and nil otherwise
	order       int    // the order of the change that was published
}

// publish sends one message for each change, in the order of the log. When it is repeated after an error, it leaves out
// what the broker has already taken.
func (w *worker) publish(ctx context.Context, changes []*change) error {
	var list []mqttclient.Message
	var causes []*change // causes[i] is the change that list[i] is about
	add := func(c *change, m mqttclient.Message) {
		m.Done = slices.Contains(c.settledTopics, m.Topic)
		list = append(list, m)
		causes = append(causes, c)
	}

	// retained collects the updates of w.retained, which take effect only if the attempt succeeds.
	retained := map[string]retainedAlert{}
	// A topic is covered if its last message is not the state of a firing alert. That message may hide another alert
	// that still fires on the same topic.
	covered := map[string]bool{}
	for _, c := range slices.SortedFunc(slices.Values(changes), func(a, b *change) int { return a.order - b.order }) {
		labels := labelMap(c, c.Labels)
		m := w.mqttMessage(w.r.topicOf(labels), w.n.body(w.r, c), w.r.Retain && !c.Historical)
		m.Confirm = !c.restates
		add(c, m)
		covered[m.Topic] = w.r.Retain && (c.Historical || !c.To.On())
		if !m.Retain {
			continue
		}

		was, ok := retained[c.ID]
		if !ok {
			was, ok = w.retained[c.ID]
		}
		if ok && was.topic != m.Topic { // a label has changed, so clear the old topic
			add(c, w.mqttMessage(was.topic, nil, true))
			covered[was.topic] = true
		}

		a := retainedAlert{rule: c.Group + "/" + c.Rule, topic: m.Topic, labels: labels, order: c.order}
		if c.To.On() {
			a.firing = m.Payload
		}
		retained[c.ID] = a
	}

	list = append(list, w.stillFiring(covered, retained)...)
	if err := w.deliver(ctx, list); err != nil {
		for i, c := range causes {
			if m := &list[i]; (m.Done || m.Refused != nil) && !slices.Contains(c.settledTopics, m.Topic) {
				c.settledTopics = append(c.settledTopics, m.Topic)
			}
		}
		// Only a smaller message can show whether the broker objects to the size, and the next such message may be far
		// back in the queue.
		if errors.Is(err, mqttclient.ErrEachTime) {
			w.batchLimit = maxPastRefusal
		}
		return err
	}

	// Bound the memory by forgetting the alerts that no longer fire.
	if len(w.retained) >= maxChanges {
		maps.DeleteFunc(w.retained, func(id string, _ retainedAlert) bool { return !w.toldFiring[id] })
	}
	maps.Copy(w.retained, retained)
	return nil
}

// stillFiring returns the messages that restore the covered topics: for each of them, the state of the latest alert
// that still fires there. The entries of changed take precedence over w.retained.
func (w *worker) stillFiring(covered map[string]bool, changed map[string]retainedAlert) (list []mqttclient.Message) {
	if !slices.Contains(slices.Collect(maps.Values(covered)), true) {
		return nil
	}

	last := map[string]retainedAlert{}
	consider := func(a retainedAlert) {
		if a.firing != nil && covered[a.topic] && a.order >= last[a.topic].order {
			last[a.topic] = a
		}
	}
	for id, fires := range w.toldFiring { // unordered: maxima
		if _, isChanged := changed[id]; fires && !isChanged {
			consider(w.retained[id])
		}
	}
	for _, a := range changed { // unordered: maxima
		consider(a)
	}

	for _, name := range slices.Sorted(maps.Keys(last)) {
		list = append(list, w.mqttMessage(name, last[name].firing, true))
	}
	return list
}

// takeLostEpisode queues the resolved state of an alert whose retained state may still be firing, because it was
// published before a restore from a backup.
func (w *worker) takeLostEpisode(t alert.Transition) {
	if !w.r.Retain || w.n.opts.EndsLostEpisode == nil || !w.n.opts.EndsLostEpisode(&t) {
		return
	}
	t.Historical = false
	w.lastOrder++
	w.changes[t.ID] = &change{Transition: t, key: t.ID, order: w.lastOrder, was: alert.Firing, since: t.At, restates: true}
}

// isAboutFlapping reports whether a transition merely repeats a state for the receivers that skip the transitions of a
// flapping alert.
func isAboutFlapping(t *alert.Transition) bool {
	return t.From == t.To && (strings.HasPrefix(t.Reason, "calm for ") || strings.HasPrefix(t.Reason, "it flaps"))
}

// keepNewest drops all queued changes except the newest of each alert. It is called during quiet hours.
func (w *worker) keepNewest() {
	newest := map[string]int{}
	for _, c := range w.changes { // unordered: maxima
		newest[c.ID] = max(newest[c.ID], c.order)
	}
	maps.DeleteFunc(w.changes, func(_ string, c *change) bool { return c.order < newest[c.ID] })
}

// restate queues the current states of the alerts if the broker may have lost its retained messages. It waits until no
// change is queued or unread, because such a change would be published after a newer state.
func (w *worker) restate(now time.Time) {
	if !w.r.Retain || !w.broker.mayHaveLostStates() || len(w.changes) > 0 {
		return
	}

	active, over, _ := w.n.alerts(maxRestatedEnd)
	if unread, _, err := w.n.opts.State.Outbox().Alerts(w.read, 1); err != nil || len(unread) > 0 {
		return
	}

	w.broker.inherits = false
	w.broker.restated = w.broker.Losses()
	slices.Reverse(over) // on a shared topic, the newest and the firing ones come last
	for _, a := range slices.Concat(over, active) {
		known := (w.toldFiring[a.ID] && a.State.On()) || a.State == alert.Resolved
		if known && w.r.match.Match(a.Group, a.Rule, a.Labels) {
			w.queueState(a, now)
			w.changes[a.ID].restates = true
		}
	}
}

// uncleared returns the forgotten devices whose topics have yet to be cleared, oldest first.
func (w *worker) uncleared() []sinks.Tombstone {
	if w.n.opts.Forgotten == nil || !w.r.Retain {
		return nil
	}
	all := w.n.opts.Forgotten()
	for len(all) > 0 && all[0].Index <= w.cleared {
		all = all[1:]
	}
	return all
}

// clearForgotten removes the retained states of forgotten devices, once their last changes are published.
func (w *worker) clearForgotten(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, minTimeout)
	defer cancel()
	for _, t := range w.uncleared() {
		if t.Index > w.read {
			break
		}
		if err := w.clearTopics(ctx, w.topicsOf(t.Rules)); err != nil {
			return err
		}
		w.cleared = t.Index
		w.lastEvent = max(w.lastEvent, t.Index)
	}
	return nil
}

// clearTopics removes the retained messages of some topics.
func (w *worker) clearTopics(ctx context.Context, topics map[string]bool) error {
	if len(topics) == 0 {
		return nil
	}

	var list []mqttclient.Message
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		list = append(list, w.mqttMessage(name, nil, true))
	}

	err := w.hidden.hideIn(w.deliver(ctx, list))
	w.recordAttempt(time.Now(), err)
	if err != nil {
		return err
	}

	maps.DeleteFunc(w.retained, func(_ string, a retainedAlert) bool { return topics[a.topic] })
	return nil
}

// topicsOf returns the topics of forgotten alerts, except those on which an alert fires now. Besides the topics in
// w.retained, it derives from the rules the topics that another leader may have used, as far as they follow from the
// device's key.
func (w *worker) topicsOf(forgotten []engine.Selector) map[string]bool {
	topics := map[string]bool{}
	for _, device := range forgotten {
		for _, a := range w.retained { // unordered: into a set
			// The labels contain the device's key if copying the key over them changes nothing.
			both := maps.Clone(a.labels)
			maps.Copy(both, device.Key)
			if a.rule == device.Name && maps.Equal(both, a.labels) {
				topics[a.topic] = true
			}
		}

		for _, rule := range w.n.opts.State.Rules() {
			labels := knownLabels(&rule)
			maps.Copy(labels, device.Key)
			varies := slices.ContainsFunc(w.r.topic.Names, func(name string) bool {
				value, has := labels[name]
				return has && value == ""
			})
			if rule.Group+"/"+rule.Name == device.Name && w.r.mayGet(&rule) && !varies {
				topics[w.r.topicOf(labels)] = true
			}
		}
	}
	for id, fires := range w.toldFiring { // unordered: out of a set
		if fires {
			delete(topics, w.retained[id].topic)
		}
	}
	return topics
}

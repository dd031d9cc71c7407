package conditions

import (
	"fmt"
	"maps"
	"slices"

	"signalbox/core/deliver"
	"signalbox/core/deliver/leftover"
	"signalbox/core/deliver/purge"
	"signalbox/core/deliver/sharing"
	"signalbox/core/deliver/sinkset"
	"signalbox/core/fsm/outbox"
	"signalbox/core/notify"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/sinks"
)

// Sinks returns the conditions of this node's sinks: their own conditions and advice, their failures, and missing
// results that SinkGaps does not report.
func Sinks(node string, hasPeers bool, configured sinkset.Set, status []deliver.Status,
	tables []engine.TableInfo) (list []condition.Condition) {
	running := sinks.Tables(tables)
	for _, s := range status {
		sink := configured.Find(s.Name)
		subject := "sink " + s.Name

		stated := sink.Conditions()
		for _, t := range running {
			stated = append(stated, condition.Each(condition.SinkAdvice, "", sink.Diversion(t))...)
			if s.Active {
				stated = append(stated, condition.Each(condition.SinkAdvice, "", sink.Advice(t)...)...)
			}
		}
		if s.Active && s.LastError != "" {
			stated = append(stated, condition.New(condition.SinkFailing, "", "The sink %s fails: %s", s.Name, s.LastError))
		}

		if !s.EmptiedAt.IsZero() {
			stated = append(stated, databaseEmptied(sink, configured, running).At(s.EmptiedAt))
		}

		if sink.Scope() != sinks.Leader {
			subject += " on " + node
			if s.Missing != "" && s.Gap == "" { // SinkGap reports a gap
				c := condition.New(condition.ResultsLost, "", "The %s lacks results: %s", subject, s.Missing)
				c.Quiet = hasPeers && sink.Copier != nil && s.Skipped == 0 // a copy from a peer will fill the sink
				stated = append(stated, c.Counting(1+s.Skipped))
			}
		} else if !s.Active { // what this node saw while it was the leader may no longer hold
			stated = slices.DeleteFunc(stated, func(c condition.Condition) bool { return c.Code.Class() == condition.Blind })
		}

		list = append(list, condition.About(subject, stated)...)
	}
	return list
}

// databaseEmptied says which rows a database that was emptied gets back.
func databaseEmptied(sink *sinkset.Sink, configured sinkset.Set, running []sinks.Table) condition.Condition {
	text := "It has only the results since, because the sqlite sink is off."
	if configured.FillsGaps(sink) {
		text = "Signalbox fills it with the stored results. Rows that have expired in results.db do not return."
		for _, t := range running {
			if sink.WritesUserTable(&t) {
				text += fmt.Sprintf(" To fill your table %s too, run: signalbox sinks sync %s --table %s.",
					sink.Declared(&t), sink.Name(), t.Name)
			}
		}
	}
	return condition.New(condition.DatabaseEmptied, "", "The database of the %s sink was emptied or replaced. %s", sink.Name(), text)
}

// SinkWorkers returns the conditions of the background workers that run beside delivery. Most of them run only on the
// leader.
func SinkWorkers(watchers map[string]*sharing.Watcher, leftovers []*leftover.Watcher, purgers []*purge.Worker,
	status func() []deliver.Status) (list []condition.Condition) {
	for _, name := range slices.Sorted(maps.Keys(watchers)) {
		list = append(list, condition.About("sink "+name, watchers[name].Conditions())...)
	}

	for _, w := range leftovers {
		list = append(list, w.Conditions()...)
	}

	for _, w := range purgers {
		isDown := func(s deliver.Status) bool { return s.Name == w.Name && s.LastError != "" }
		for _, c := range w.Conditions() {
			c.Quiet = slices.ContainsFunc(status(), isDown) // SinkBehind already reports a sink that is down
			list = append(list, c)
		}
	}
	return list
}

// Receivers reports the notification receivers that fail, including those that lack a secret.
func Receivers(notifier *notify.Notifier) (list []condition.Condition) {
	for _, r := range notifier.Status() {
		if r.Error != "" {
			list = append(list, condition.New(condition.ReceiverFailing, "receiver "+r.Name,
				"Notifications cannot be delivered to the receiver %s: %s", r.Name, r.Error))
		}
		if r.TemplateError != "" {
			list = append(list, condition.New(condition.TemplateFailing, "receiver "+r.Name,
				"In a notification to the receiver %s, %s", r.Name, r.TemplateError))
		}
	}
	return append(list, notifier.BrokerConditions()...)
}

// SinkGaps reports the gaps that need an operator, or that the status of this node's sinks does not show. unwritten
// lists the sinks that the leader lacks, although other nodes have them or a table names them.
func SinkGaps(delivery *deliver.Delivery, unwritten []deliver.Status) (list []condition.Condition) {
	for _, s := range unwritten {
		list = append(list, condition.New(condition.SinkGap, "sink "+s.Name,
			"The %s sink gets no results: %s. They wait until a node with the sink "+
				"leads. Configure it on every node, or remove it from all.", s.Name, s.Gap))
	}

	for _, g := range delivery.Gaps() {
		name := outbox.SinkName(g.Sink)
		text := fmt.Sprintf("The %s sink has a gap: %s.", g.Sink, g)
		switch _, here := delivery.Sink(name); {
		case len(g.Sync) > 0 && g.Cause == deliver.CauseRepair:
			list = append(list, condition.New(condition.SinkGap, "sink "+name,
				"%s To do without them, run: signalbox sinks dismiss %s", text, name))
		case len(g.Sync) > 0:
			list = append(list, condition.New(condition.SinkGap, "sink "+name,
				"%s After that, or to do without them, run: signalbox sinks dismiss %s", text, name))
		case len(g.Lost) > 0:
			list = append(list, condition.New(condition.SinkGap, "sink "+name,
				"%s To accept that, run: signalbox sinks dismiss %s", text, name))
		case !here:
			list = append(list, condition.New(condition.SinkGap, "sink "+name, "%s", text))
		}
	}
	return list
}

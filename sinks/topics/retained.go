package topics

import (
	"context"
	"slices"

	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// Retained is the message that a topic should retain.
type Retained struct {
	Message

	// Unsent is set for a command that must be reported instead of being published again. See isTrigger.
	Unsent *commands.Unsent
	// MayBeExecuted marks a payload that may be a command which its device has already executed and cleared.
	MayBeExecuted bool

	Entry uint64 // the log index of the topic's last payload, if this process has published it
	Time  int64  // the row's event time
}

// Retained lists the retained messages of a table and its siblings, for a broker that has lost them. It leaves out the
// unsent topics. It returns false if the call must be repeated later.
func (r *Running) Retained(ctx context.Context, table string, hasAll func(string) bool) (list []Retained, ok bool) {
	d := r.tracker.declared[table]
	if d == nil {
		return nil, false
	}
	newest, ok := r.tracker.currentRows(ctx, r, d, nil, hasAll)
	if !ok {
		return nil, false
	}

	unsent := r.tracker.Node.Unsent()
	isTrigger := r.isTrigger(d)
	for name, c := range newest { // unordered: each topic by itself
		if _, isUnsent := unsent[name]; isUnsent || !c.owner.options.Retain {
			continue
		}
		row := Retained{Message: c.message(name, true), MayBeExecuted: !c.owner.declaresValidity(),
			Entry: d.current(name).sentIndex, Time: c.time}
		if row.MayBeExecuted && isTrigger {
			row.Unsent = &commands.Unsent{Topic: name, Table: c.owner.table.Name, Template: c.owner.options.Template}
		}
		list = append(list, row)
	}
	return list, true
}

// declaresValidity reports whether a retained row of the table is known to be still valid when the broker has lost it.
// Otherwise the row may be a command that its device has executed and cleared, and the broker can no longer tell.
func (d *tableTopics) declaresValidity() bool {
	return d.options.Payload == "" || d.hasRowPerTopic() || d.options.MaxAge != 0
}

// isTrigger reports whether a table's topics can only ever get one payload. Such a message cannot be a state that
// changes. Its mere presence tells a device something, until the device clears it.
func (r *Running) isTrigger(d *tableTopics) bool {
	transport := r.tracker.transport
	sharesTopics := func(t sinks.Table) bool {
		other := transport.Options(&t).Template
		return t.Name != d.table.Name && other != "" && transport.CanCoincide(other, d.options.Template)
	}
	return r.constantPayload[d.table.Name] && !slices.ContainsFunc(r.All, sharesTopics)
}

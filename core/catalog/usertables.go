package catalog

import (
	"fmt"
	"slices"
	"time"

	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/sinks"
)

// A user table is a destination that a streaming table declares, such as a cassandra_table. Other programs may write to
// it too.

// planOwnedRows says which rows of its declared destinations a table overwrites. isNew is set if its cassandra_table is
// new, and running if the cluster already has user-defined streams or tables.
func planOwnedRows(p *engine.Plan, step *ddl.Step, t *sinks.Table, isNew, running bool) {
	to := t.Destinations
	first := t.Owned.First
	for _, sink := range to.Sinks() {
		if to.Withholds(sink) {
			step.Storage = append(step.Storage, fmt.Sprintf("%s: the first period that is written begins at %s",
				sink, text.Timestamp(first.Start)))
		}
	}
	if was := p.Was.Find(t.Name); was != nil && !isNew && to.WriteFrom < was.Destinations.WriteFrom {
		step.Storage = append(step.Storage, "rows that write_from has withheld so far are not sent by this edit")
	}

	if to.CassandraTable != "" && slices.Equal(t.Owned.Device, []string{to.Unique}) {
		p.Warn(step.Kind, t.Name, fmt.Sprintf("unique names the stream's key, so a late reading can overwrite a newer "+
			"one in %s. To keep the latest values, remove unique and write: SELECT %s, max_by(value, time) AS value "+
			"FROM STREAM … GROUP BY %[2]s", to.CassandraTable, to.Unique))
	}

	if !isNew || first.Start > time.Now().UnixMicro() {
		return
	}
	if running {
		step.Lose("the values in " + to.CassandraTable + " that its rows overwrite")
	}

	remedy := "import the readings of open periods first"
	if p.Next.FirstPeriod(p.Next.Find(t.Name), time.Now().UnixMicro()).Column != "" {
		remedy = "set write_from to the start of the next period, or " + remedy
	}
	p.Warn(step.Kind, t.Name, fmt.Sprintf("its rows overwrite those with the same primary key in %s. If they are "+
		"totals, the first may be partial: %s. Earlier rows go there only with "+
		"signalbox sinks sync cassandra --table %s", to.CassandraTable, remedy, t.Name))
}

// SyncWarnings says what a sync does to the rows that other programs have written to user tables.
func (c *Catalog) SyncWarnings(r SyncRequest) (warnings []string) {
	sink := c.sinks().Find(r.Sink)
	p, err := c.State.Plan(ddl.Change{})
	if sink == nil || err != nil { // SyncSink reports such errors
		return nil
	}
	if sink.Endpoint != nil {
		return c.endpointSyncWarnings(r)
	}

	for _, t := range sinks.Tables(c.State.Tables()) {
		if !sink.WritesUserTable(&t) || (len(r.Tables) > 0 && !containsName(r.Tables, t.Name)) {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("%s: its rows are written to %s again, %s",
			t.Name, sink.Declared(&t), recompute.Reverts))
		if warning := recompute.EarlierPeriodsWarning(p.Next, &t, time.Now().UnixMicro()); warning != "" {
			warnings = append(warnings, t.Name+": "+warning)
		}
	}
	return warnings
}

// userTables lists what a forget leaves in the declared destinations of the tables that read a stream.
func (c *Catalog) userTables(stream string) (places []Place) {
	readers := c.State.Readers(stream)
	for _, t := range c.State.Tables() {
		if !containsName(readers, t.Name) {
			continue
		}

		to := t.Destinations
		earlier := ""
		if to.WriteFrom != 0 {
			earlier = fmt.Sprintf("rows of periods before %s (write_from), ", text.Timestamp(t.Owned.First.Start))
		}

		if to.CassandraTable != "" {
			places = append(places, Place{"Cassandra table " + to.CassandraTable, earlier +
				"rows that " + t.Name + " no longer has, and other applications' rows and columns: delete them there"})
		}
		if name := to.Endpoint.Name; name != "" && to.EndpointRetracts() {
			places = append(places, Place{"endpoint " + name, "rows of " + t.Name + " that combine the device with others, " +
				"or that results.db no longer has: it gets only retractions, and no recomputed rows"})
		} else if name != "" {
			places = append(places, Place{"endpoint " + name, "all that " + t.Name + " has sent, since its format has no " +
				"retractions: delete it there"})
		}
		if to.Withholds("kafka") {
			places = append(places, Place{"Kafka topic " + to.KafkaTopic, earlier + "for which no deletion is sent"})
		}
	}
	return places
}

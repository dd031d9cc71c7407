package topics

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"signalbox/internal/lists"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/row"
)

// A Write first loads the newest row of each topic, and then passes its rows to add in log order. A live row is
// published at once, unless it is stale. A row of a job, or a deletion, only becomes a correction of its topic, and
// applyCorrections handles the last correction of each topic afterwards. The changes to the topics' newest rows are
// staged, and are committed when the messages have been delivered. order.go defines orders, siblings and rivals.

// pendingWrite is the state of one Write or Resend. It collects the messages of tables that can share topics.
type pendingWrite struct {
	tracker *Tracker
	tables  *Running
	now     time.Time
	unsent  map[string]commands.Unsent // the replicated list before this write, by topic

	rivals map[*tableTopics][]*topicOrder // see Tracker.rivalsOf

	list    []Message // the messages to deliver, in order
	refused sinks.Refusals
	dropped map[string]*drops // by table

	// corrections has, by topic, what jobs and deletions have changed. They are handled after the live rows.
	corrections map[string]candidate
	// last has, by topic, the row with the newest payload, whether or not it is published.
	last map[string]candidate
}

func (s *Tracker) newWrite() *pendingWrite {
	return &pendingWrite{tracker: s, tables: s.Running(), now: s.Node.Now(), unsent: s.Node.Unsent(),
		dropped: map[string]*drops{}, corrections: map[string]candidate{}, last: map[string]candidate{}}
}

// Write sends one of the groups that ByDestination returns. It returns the rows that have no valid topic.
func (s *Tracker) Write(ctx context.Context, batches []sinks.Batch) (sinks.Refusals, error) {
	w := s.newWrite()
	for i := range batches {
		if err := row.Check(&batches[i]); err != nil {
			return nil, err
		}
	}

	// Find the newest row that each topic had before this write.
	byTable := map[string]*tableTopics{}
	for _, own := range sinks.ByTable(batches) {
		d, err := w.tables.topicsOf(&own[len(own)-1].Table)
		if err != nil {
			return nil, err
		}

		clear(d.staged)
		if !d.isLoaded(s.transport.Connection()) {
			isLive := !slices.ContainsFunc(own, func(b sinks.Batch) bool { return b.OfJob })
			d.load(s.transport, withoutWaiting(w.tables.memory(d), own), isLive)
		}
		s.history.loadNewerRows(ctx, d, w.tables.siblings(d), own, batches[0].Index)

		byTable[d.table.Name] = d
		w.dropped[d.table.Name] = &drops{
			mayBeEvents: w.tables.origins[d.table.Name].AreUndeclared(s.terms.LateOption, d.template.Columns)}
	}

	w.rivals = map[*tableTopics][]*topicOrder{}
	for _, d := range byTable { // unordered: into a map
		w.rivals[d] = s.rivalsOf(d)
	}

	for _, c := range inLogOrder(batches, byTable) {
		w.add(c)
	}
	w.applyCorrections()
	return w.finish(ctx, byTable)
}

// finish delivers the messages and records the unsent topics. Only then does it commit the staged rows; see topicOrder.
func (w *pendingWrite) finish(ctx context.Context, byTable map[string]*tableTopics) (sinks.Refusals, error) {
	s := w.tracker
	if err := s.transport.Deliver(ctx, w.list); err != nil {
		return nil, err
	}
	if err := w.recordUnsent(ctx); err != nil {
		return nil, err
	}

	for name, d := range byTable { // unordered: each by itself
		d.commit()
		if dropped := w.dropped[name]; dropped != nil {
			s.dropped.add(name, *dropped)
		}
	}
	return w.refused, nil
}

// inLogOrder returns the rows of the batches, without their payloads. If one log entry has rows of several tables,
// those are merged by event time.
func inLogOrder(batches []sinks.Batch, byTable map[string]*tableTopics) (rows []candidate) {
	for k := range batches {
		b := &batches[k]
		d := byTable[b.Table.Name]

		reached := int64(math.MinInt64)
		continuesEntry := k > 0 && batches[k-1].Table.Name == b.Table.Name && batches[k-1].Index == b.Index
		if continuesEntry && len(rows) > 0 {
			reached = rows[len(rows)-1].reached
		}

		for i, id := range b.IDs {
			at, _ := TimeIn(b, d.timeColumn, i)
			reached = max(reached, at)
			own := topicRow{id: id, time: at, table: b.Table.Name}
			rows = append(rows, candidate{topicRow: own, owner: d, batch: b, row: i, reached: reached})
		}
	}

	if len(byTable) > 1 {
		lists.SortStable(rows, func(a, b candidate) int {
			return cmp.Or(cmp.Compare(a.batch.Index, b.batch.Index), cmp.Compare(a.reached, b.reached))
		})
	}
	return rows
}

// current returns the newest row of a topic. Unless this write has changed the topic, the replicated list of unsent
// topics is the authority on what was last sent.
func (w *pendingWrite) current(d *tableTopics, name string) topicRow {
	r := d.current(name)
	if _, isStaged := d.staged[name]; !isStaged && w.unsent[name].Sent != 0 {
		r.sentHash = w.unsent[name].Sent
	}
	return r
}

// add decides what happens to one row: it is published, dropped, refused, or kept as a correction.
func (w *pendingWrite) add(c candidate) {
	d := c.owner
	b := c.batch
	name, err := d.template.Topic(b, c.row)
	older := c.isOlderThan(d.current(name))

	if row.Deleted(b, c.row) {
		// A deletion without a job matters on an unsent topic, because forget deletes a device's rows that way.
		_, isUnsent := w.unsent[name]
		affectsCommand := d.dropsStale() && (b.OfJob || isUnsent)
		affectsTopic := d.options.Retain || affectsCommand
		if err == nil && !older && affectsTopic {
			w.vacate(name, c)
		}
		return
	}

	// An event that a repair has found is published like one that arrives late.
	isRepairedEvent := b.Correction && d.options.Payload != "" && !d.options.IsCommand
	ofJob := b.OfJob && !isRepairedEvent
	if ofJob && !d.tracksNewest() {
		return
	}
	c.payload = row.Message(b, c.row)
	if c.payload == nil {
		return
	}

	newerTable := d.current(name).table
	if !older && !ofJob {
		newerTable, older = w.supersededBy(name, c)
	}

	switch {
	case err != nil && ofJob && !d.options.Retain: // the row would not be published, so it is not refused
	case err != nil:
		w.refused = append(w.refused, sinks.Refusal{Batch: b, Row: c.row, Err: err})
	case older && ofJob: // the topic keeps its newer row
	case older && d.dropsStale():
		w.dropped[b.Table.Name].Stale++
		w.dropped[b.Table.Name].noteStale(staleTopic{name: name, newerTable: newerTable})
	case ofJob:
		w.stage(name, c)
		markFirstUnsent(name, c)
		w.corrections[name] = c
	case older: // a late row is published, but never retained
		w.publish(name, c, false)
	default:
		delete(w.corrections, name)
		w.publishNewest(name, c)
	}
}

// supersededBy reports whether a rival table has a newer command, which makes c stale although the two tables have
// separate orders. It returns the name of that table.
//
// The option controls decides. Tables from before that option lack it, and the following rules apply to them. A command
// that has not waited longer is older only if its reading was late, so it is stale. A command that has waited is older
// than most commands of a table that sends something else, such as a temperature. It is therefore stale only among
// alternatives: constants such as ON and OFF, or payloads that replace each other as the retained message. Otherwise
// it is published, and reported.
func (w *pendingWrite) supersededBy(name string, c candidate) (table string, found bool) {
	d := c.owner
	follows := ""
	for _, order := range w.rivals[d] {
		other := order.current(name)
		if other.time <= c.time {
			continue
		}

		own, rival := d.dating, w.tables.dating[other.table]
		if own.Controls != "" && rival.Controls != "" {
			if own.Controls == rival.Controls {
				return other.table, true
			}
			continue
		}

		alternatives := w.tables.areAlternatives(d.table.Name, other.table) && own.WaitsFixedTime()
		if own.Wait == "" || own.Wait == rival.Wait || alternatives {
			return other.table, true
		}
		follows = other.table
	}

	if follows != "" && !c.isTooOld(w.now) {
		w.dropped[d.table.Name].overtaken = staleTopic{name: name, newerTable: follows}
	}
	return "", false
}

// stage makes a row the newest of its topic without publishing it.
func (w *pendingWrite) stage(name string, c candidate) {
	was := w.current(c.owner, name)
	c.retainedHash = was.retainedHash
	c.sentHash = was.sentHash
	c.sentIndex = was.sentIndex
	c.owner.staged[name] = c.topicRow
}

// markFirstUnsent makes the staged command of a job count as unsent on a topic that has had no command; see
// Options.ReportsFirst. It excludes the past that a backfill or an import adds, and what an edit or a forget recomputes
// at once. Otherwise every device would be reported.
func markFirstUnsent(name string, c candidate) {
	staged := c.owner.staged[name]
	b := c.batch
	isExcluded := b.Backfill || b.Recomputed || b.Forget
	if c.owner.options.ReportsFirst && staged.sentHash == 0 && !isExcluded {
		staged.sentHash = nothingSent
		c.owner.staged[name] = staged
	}
}

// vacate records that the newest row of a topic was deleted.
func (w *pendingWrite) vacate(name string, c candidate) {
	c.topicRow = noRow
	w.corrections[name] = c
	if c.owner.options.Retain {
		w.stage(name, c)
	}
}

// applyCorrections applies w.corrections. It publishes the retained messages that jobs and deletions have changed. For
// other topics it only records the newest payload, which may make them unsent.
//
// It prefers a newer row in memory, so that a job that is under way does not step a topic through its past.
func (w *pendingWrite) applyCorrections() {
	for _, name := range slices.Sorted(maps.Keys(w.corrections)) {
		c := w.corrections[name]
		d := c.owner

		for _, x := range append(w.tables.siblings(d), d) {
			if x == d && d.hasRowPerTopic() {
				continue
			}
			if other, found := w.tables.newest(x)[name]; found && other.time >= c.time {
				c = other
			}
		}

		switch was := w.current(d, name); {
		case !d.options.Retain:
			w.last[name] = c
			// Do not advance the time: the row in memory may still be waiting behind older ones that must be published.
			c.time = min(c.time, was.time)
			w.stage(name, c)
			if c.payload == nil {
				delete(d.searched, name)
			}
		case was.retainedHash == hashOf(c.payload): // the receiver has this payload already
			w.last[name] = c
			w.stage(name, c)
		default:
			w.publishNewest(name, c)
		}
	}
}

// publishNewest publishes a row, and stages it as the newest of its topic. A row that is too old is only staged.
func (w *pendingWrite) publishNewest(name string, c candidate) {
	d := c.owner
	published := w.publish(name, c, d.options.Retain)
	if !d.tracksNewest() {
		return
	}

	w.last[name] = c
	if !published {
		w.stage(name, c)
		return
	}

	c.sentHash = hashOf(c.payload)
	c.retainedHash = c.sentHash
	c.sentIndex = c.batch.Index
	d.staged[name] = c.topicRow
}

// publish adds the row's message to w.list. It returns false if it drops the row as too old instead. A message that an
// earlier attempt has settled is never dropped.
func (w *pendingWrite) publish(name string, c candidate, retained bool) bool {
	m := c.message(name, retained)
	m.Change = strconv.FormatUint(c.batch.Index, 10) + string(c.id[:])
	if c.isTooOld(w.now) && !w.tracker.transport.IsSettled(&m) {
		if dropped := w.dropped[c.owner.table.Name]; dropped != nil {
			dropped.TooOld++
		}
		return false
	}

	w.list = append(w.list, m)
	return true
}

// recordUnsent updates the replicated list of unsent topics. A topic is unsent if its newest command differs from the
// last one that was published.
func (w *pendingWrite) recordUnsent(ctx context.Context) error {
	var added []commands.Unsent
	var ended []string
	for _, name := range slices.Sorted(maps.Keys(w.last)) {
		c := w.last[name]
		sent := w.current(c.owner, name).sentHash
		listed, isListed := w.unsent[name]
		u := commands.Unsent{Topic: name, Table: c.owner.table.Name, Template: c.owner.options.Template, Sent: sent,
			Requested: listed.Requested}

		hasCommand := c.owner.dropsStale() && c.payload != nil
		differs := hasCommand && sent != 0 && sent != hashOf(c.payload)
		if differs && u != listed {
			added = append(added, u)
		} else if !differs && isListed {
			ended = append(ended, name)
		}
	}

	return w.tracker.Node.RecordUnsent(ctx, added, ended)
}

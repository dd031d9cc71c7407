package core

import (
	"context"
	"slices"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/job"
	"signalbox/engine"
	"signalbox/internal/errcode"
)

const (
	storedPoll   = 10 * time.Millisecond
	storedStall  = deliver.WriteTimeout // results.db counts as stuck when it makes no progress for so long
	flushWait    = 2 * time.Second
	backfillWait = 5 * time.Second // how long a query waits for a backfill of its table
)

// readStored reads result rows from results.db, once that has all the output that the query must see.
func (n *Node) readStored(p *parts, ask engine.Past) error {
	if ask.Interrupt == nil {
		ask.Interrupt = context.Background().Err
	}

	if ask.AsOf != 0 {
		if err := awaitBackfill(p, ask); err != nil {
			return err
		}
		index, _ := p.machine.Chain()
		if err := n.awaitTable(p, ask.Table, index, ask.Interrupt); err != nil {
			return err
		}
	} else {
		n.flushStored(p, ask.Table)
	}

	return n.sinks.Store.Queries.Historian.History(ask)
}

// flushStored commits the output that is waiting for results.db. It gives up after flushWait if the database is behind
// or stuck.
func (n *Node) flushStored(p *parts, table string) {
	ctx, cancel := context.WithTimeout(context.Background(), flushWait)
	defer cancel()
	index, _ := p.machine.Chain()
	_ = n.awaitTable(p, table, index, ctx.Err) // status reports such a database
}

// awaitBackfill waits while a backfill rewrites rows that a query reads, because the rows of a table's old and new
// definitions may be inconsistent. Other jobs replace each row by its new revision, so only a query with Settled, such
// as an export, waits for them.
func awaitBackfill(p *parts, ask engine.Past) error {
	rewrites := func(j job.Job) bool {
		if j.Request.Cause != job.Backfill && !ask.Settled {
			return false
		}
		t := j.Table(ask.Table)
		if t == nil || ask.Time == "" || t.Column != ask.Time {
			return t != nil
		}
		return ask.To >= t.From && (t.To == 0 || ask.From < t.To)
	}

	for began := time.Now(); ; time.Sleep(storedPoll) {
		if !slices.ContainsFunc(p.machine.Jobs(), rewrites) {
			return nil
		}
		if err := ask.Interrupt(); err != nil {
			return err
		}
		if ask.NoWait || time.Since(began) > backfillWait {
			return errcode.Errorf(errcode.Unavailable, "the older rows of %s are being backfilled: "+
				"query a recent time range, or try again when signalbox status no longer shows it", ask.Table)
		}
	}
}

// awaitStored waits until results.db has the output up to a log entry.
func (n *Node) awaitStored(p *parts, index uint64, interrupt func() error) error {
	return n.awaitTable(p, "", index, interrupt)
}

// awaitTable is awaitStored for one table, so that another failing table does not delay it. An empty name waits for all
// tables.
func (n *Node) awaitTable(p *parts, table string, index uint64, interrupt func() error) error {
	db := n.sinks.Store.Queries
	if db == nil {
		return nil
	}

	outbox := p.machine.Outbox().Stats()
	index = min(index, max(outbox.Newest, outbox.Trimmed)) // later entries had no output
	p.delivery.Flush(db.Name(), index)

	var last deliver.Status
	for moved := time.Now(); ; time.Sleep(storedPoll) {
		for _, s := range p.delivery.Status() {
			if s.Name == db.Name() {
				if table != "" {
					s.UpTo = p.delivery.TableUpTo(s.Name, table)
				}
				if s.UpTo != last.UpTo {
					moved = time.Now()
				}
				last = s
			}
		}

		if last.UpTo >= index {
			return nil
		}
		if err := interrupt(); err != nil {
			return err
		}
		if time.Since(moved) > storedStall {
			return errcode.Errorf(errcode.Unavailable, "results.db of this node is stuck at log index %d of %d: "+
				"use another node, and see signalbox status. %s", last.UpTo, index, last.LastError)
		}
	}
}

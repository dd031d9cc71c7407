// Package poll keeps each static table that has a source in sync with that source. It runs on the leader.
//
// A poll that finds no change proposes nothing to the Raft log, and a failed poll changes no row. Tables do not wait
// for each other, unless their results would not fit into memory together. A failure is recorded in the log, so that
// its age and its alert outlast a change of leader.
package poll

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"signalbox/core/memory"
	"signalbox/core/reference/rowsource"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

// findTablesEvery is how soon a new or edited table is polled.
const findTablesEvery = time.Second

// Tables is the replicated state.
type Tables interface {
	KeyedTables() []*keyed.State
	KeyedTable(name string) (*keyed.State, error)
}

// Poller polls all tables that have a source.
type Poller struct {
	Node    string
	Sources rowsource.Sources
	Tables  Tables
	Commit  func(context.Context, *keyed.Command) (index uint64, err error)
	Memory  *memory.Watch // if it is nil, any result is taken to fit
	Now     func() time.Time
	Log     *slog.Logger
	Panics  *panics.Recorder

	mu       sync.Mutex
	workers  map[definition]*worker // nil unless Run is running
	lastGood map[string]int64       // see LastGood
}

// definition identifies a table until it is edited.
type definition struct {
	name        string
	fingerprint uint64
}

// Run polls until ctx ends.
func (p *Poller) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer p.publish(nil)

	workers := map[definition]*worker{}
	cancels := map[definition]context.CancelFunc{}
	for ok := true; ok; ok = routine.Pause(ctx, findTablesEvery) {
		// Start a worker for each new definition. The definitions that remain in ended were dropped or edited.
		ended := maps.Clone(cancels)
		for _, t := range p.Tables.KeyedTables() {
			id := definition{t.Name, t.Fingerprint}
			delete(ended, id)
			if t.Source == "" || workers[id] != nil {
				continue
			}

			own, cancel := context.WithCancel(ctx)
			w := &worker{Poller: p, table: id, every: time.Duration(t.Every) * time.Microsecond,
				reader: newReader(p.Sources, t), requests: make(chan chan<- outcome), ended: own.Done()}
			workers[id] = w
			cancels[id] = cancel
			wg.Go(func() { w.run(own) })
		}

		for id, cancel := range ended { // unordered: they are independent
			cancel()
			delete(cancels, id)
			delete(workers, id)
		}
		p.publish(maps.Clone(workers))
	}
}

// publish replaces the map of workers, and drops lastGood for the tables that no longer have a worker. workers is nil
// when Run ends.
func (p *Poller) publish(workers map[definition]*worker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.workers = workers
	// Keep lastGood when this node stops leading, because the next leader may never get an answer from the source.
	if workers == nil {
		return
	}

	isPolled := map[string]bool{}
	for id := range workers { // unordered: a set
		isPolled[id.name] = true
	}
	maps.DeleteFunc(p.lastGood, func(table string, _ int64) bool { return !isPolled[table] })
}

func (p *Poller) noteGoodPoll(table string, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastGood == nil {
		p.lastGood = map[string]int64{}
	}
	p.lastGood[table] = began.UnixMicro()
}

// LastGood returns, by table, when this process began its last successful poll, in µs.
func (p *Poller) LastGood() map[string]int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.lastGood)
}

// Outcome is the result of a successful poll.
type Outcome struct {
	keyed.Counts
	Rows   int // the number of rows in the table after the poll
	Advice string
}

// PollNow polls a table at once, regardless of its schedule and of any pause after a failure. It works only on the
// leader.
func (p *Poller) PollNow(ctx context.Context, table string) (Outcome, error) {
	t, err := p.Tables.KeyedTable(table)
	if errcode.Of(err) == errcode.Invalid || (err == nil && t.Source == "") {
		return Outcome{}, errcode.Errorf(errcode.Invalid, "%s has no source, so it cannot be polled", table)
	}
	if err != nil {
		return Outcome{}, err
	}

	interrupted := errcode.Errorf(errcode.Unavailable, "the leader or the declaration of %s has changed; try again", t.Name)
	w := p.awaitWorker(ctx, definition{t.Name, t.Fingerprint})
	if w == nil {
		return Outcome{}, interrupted
	}

	// Send the request once, and then wait for the answer. A nil channel disables the case that sends.
	answer := make(chan outcome, 1)
	for requests := w.requests; ; {
		select {
		case requests <- answer:
			requests = nil
		case done := <-answer:
			if done.err != nil {
				return Outcome{}, errcode.Errorf(errcode.Invalid, "polling %s from the source %s has failed, and changed no "+
					"row: %v", t.Name, t.Source, done.err)
			}
			return done.Outcome, nil
		case <-w.ended:
			return Outcome{}, interrupted
		case <-ctx.Done():
			return Outcome{}, context.Cause(ctx)
		}
	}
}

// awaitWorker waits for the worker of a table that has just been declared. It returns nil if none starts.
func (p *Poller) awaitWorker(ctx context.Context, id definition) *worker {
	const lookAgain, patience = 50 * time.Millisecond, 5 * findTablesEvery
	for waited := time.Duration(0); ; waited += lookAgain {
		p.mu.Lock()
		w := p.workers[id]
		p.mu.Unlock()

		if w != nil || waited >= patience || !routine.Pause(ctx, lookAgain) {
			return w
		}
	}
}

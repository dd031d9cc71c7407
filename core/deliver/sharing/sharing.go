// Package sharing detects other clusters that write to the destination of a sink.
//
// The leader of each cluster regularly renews a marker in the destination, and reads the markers of the others. Another
// cluster shares the destination if it has written at the same time as this cluster, or at the same time as a cluster
// that this one was restored from. A predecessor from before a reinstallation or a restore therefore does not count,
// while a cluster that is down for a while still does.
package sharing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/internal/condition"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

const (
	readEvery    = 3 * time.Second
	renewEvery   = 8 * time.Second
	renewedAfter = 25 * time.Second   // a running cluster renews its marker within this time
	runningFor   = time.Minute        // a cluster is reported as running for this long after its last marker
	protectedFor = 7 * 24 * time.Hour // its rows are protected for this long
	timeout      = 30 * time.Second

	// A refusal may cost an MQTT connection, so the pause after it doubles from refusedFirst to refusedMax.
	refusedFirst = 30 * time.Second
	refusedMax   = time.Hour
)

// Watcher watches the destination of one sink. Times are µs.
type Watcher struct {
	Sink    sinks.Shareable
	Namer   sinks.ClusterNamer          // the same sink, or nil
	Cluster func() (number, was string) // returns this cluster's number, and that of the cluster it was restored from
	Log     *slog.Logger

	// mu guards the fields of this group, and is held throughout poll.
	mu            sync.Mutex
	own           sinks.Marker        // this cluster's marker
	known         map[string]sighting // the markers in the destination, by cluster; nil until they have been read
	readAt        int64               // when known was read
	reads, writes refusals

	running atomic.Pointer[[]string]  // the other clusters that are writing to the destination
	doubled atomic.Pointer[time.Time] // when MayReplace last refused because of another cluster
}

// sighting is a marker, with the best estimate of when it was last renewed according to this node's clock.
type sighting struct {
	sinks.Marker
	renewed int64
}

// refusals spaces out the attempts at something that the server refuses.
type refusals struct {
	count int // refusals since the last success
	until time.Time
}

// try calls f unless it was refused recently. A refusal, which is a sinks.ErrPermanent, is not returned. The first of a
// series is passed to report instead.
func (r *refusals) try(f func() error, report func(error)) error {
	if time.Now().Before(r.until) {
		return nil
	}

	err := f()
	if err == nil {
		r.count = 0
	}
	if !errors.Is(err, sinks.ErrPermanent) {
		return err
	}

	if r.count == 0 {
		report(err)
	}
	r.count++
	r.until = time.Now().Add(routine.Backoff{First: refusedFirst, Max: refusedMax}.After(r.count))
	return nil
}

// Run watches the destination until ctx ends. Call it only while this node is the leader.
func (w *Watcher) Run(ctx context.Context) {
	defer w.running.Store(nil)
	for wait := time.Duration(0); routine.Pause(ctx, wait); wait = readEvery {
		_, _ = w.poll(ctx) // delivery reports an unreachable server
	}
}

// otherClusters are the clusters that share the destination.
type otherClusters struct {
	known     bool     // the markers have been read at least once
	protected []string // the clusters whose rows must not be deleted

	// undecided is set if another cluster wrote just before this one started. It may be a predecessor that has stopped,
	// or a cluster that is still running.
	undecided bool
}

// poll reads the markers, renews this cluster's own, and classifies the other clusters.
func (w *Watcher) poll(ctx context.Context) (otherClusters, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	number, was := w.Cluster()
	if number == "" {
		return otherClusters{}, errors.New("this node is in no cluster yet")
	}
	if w.Namer != nil && w.own.Cluster == "" {
		// Name the cluster before the first connection. Otherwise the same call from delivery would close that
		// connection.
		w.Namer.SetCluster(number, was)
	}

	what, _ := w.Sink.Destination()
	err := w.reads.try(func() error { return w.read(ctx) }, func(err error) {
		w.Log.Warn(fmt.Sprintf("cannot look for markers in %s, so sharing it goes unnoticed: %v", what, err))
	})

	now := time.Now().UnixMicro()
	stored := w.known[number]
	w.own.Cluster = number
	w.own.Was = cmp.Or(was, w.own.Was, stored.Was) // only the node that was restored knows it
	w.own.First = min(cmp.Or(w.own.First, now), cmp.Or(stored.First, now))

	if err == nil {
		_ = w.writes.try(func() error { return w.renew(ctx, now) }, func(err error) { // retried at the next poll
			w.Log.Warn(fmt.Sprintf("cannot leave a marker in %s, so sharing it goes unnoticed: %v", what, err))
		})
	}

	return w.classify(now), err
}

// read fetches the markers, and estimates when each was renewed.
func (w *Watcher) read(ctx context.Context) error {
	markers, err := w.Sink.Markers(ctx)
	if err != nil {
		return err
	}

	now := time.Now().UnixMicro()
	known := map[string]sighting{}
	for _, m := range markers {
		s := sighting{m, min(m.Last, now)}
		switch before, seen := w.known[m.Cluster]; {
		case seen && m.Last == before.Last:
			s.renewed = before.renewed
		case seen && now-w.readAt < runningFor.Microseconds():
			// The marker has changed since a recent read, so the other cluster's clock does not matter.
			s.renewed = now
		}
		known[m.Cluster] = s
	}

	w.known = known
	w.readAt = now
	return nil
}

func (w *Watcher) renew(ctx context.Context, now int64) error {
	if age := now - w.own.Last; age >= 0 && age < renewEvery.Microseconds() {
		return nil
	}

	next := w.own
	next.Last = now
	err := w.Sink.Mark(ctx, next)
	if err == nil {
		w.own = next
	}
	return err
}

// classify decides which of the known clusters share the destination, and publishes the running ones in w.running.
func (w *Watcher) classify(now int64) (o otherClusters) {
	// The lineage consists of this cluster and those that it was restored from, directly or indirectly.
	lineage := map[string]bool{w.own.Cluster: true}
	var ancestors []sighting
	for was := w.own.Was; was != "" && !lineage[was]; was = w.known[was].Was {
		lineage[was] = true
		ancestors = append(ancestors, w.known[was])
	}

	o.known = w.known != nil
	var running []string
	for _, name := range slices.Sorted(maps.Keys(w.known)) {
		s := w.known[name]
		age := time.Duration(now-s.renewed) * time.Microsecond
		overlaps := func(a sighting) bool { return s.First < a.Last && a.First < s.Last }
		switch concurrent := s.renewed > w.own.First || slices.ContainsFunc(ancestors, overlaps); {
		case lineage[name] || age > protectedFor:
		case concurrent:
			o.protected = append(o.protected, name)
			if age < runningFor {
				running = append(running, name)
			}
		case age < renewedAfter:
			o.undecided = true
		}
	}

	w.running.Store(&running)
	return o
}

// ErrUndecided means that a few more seconds are needed to tell whether another cluster is still running.
var ErrUndecided = errors.New("waiting for the marker of another cluster")

// SharedError means that deleting rows could delete those of other clusters.
type SharedError struct {
	Destination, Setting string
	Clusters             []string
}

func (e *SharedError) Error() string {
	return fmt.Sprintf("another cluster (%s) uses %s too", strings.Join(e.Clusters, ", "), e.Destination)
}

// Exclusive returns nil if all rows in the destination can be assumed to belong to this cluster.
func (w *Watcher) Exclusive(ctx context.Context) error {
	o, err := w.poll(ctx)
	switch {
	case len(o.protected) > 0:
		what, setting := w.Sink.Destination()
		return &SharedError{what, setting, o.protected}
	case err == nil && o.undecided:
		return ErrUndecided
	}
	return err
}

// MayReplace reports whether the sink may delete rows as sinks.Batch.Replaces asks. So as not to delay output, it does
// not wait for an undecided marker, and uses the last known markers if they cannot be read now.
func (w *Watcher) MayReplace(ctx context.Context) bool {
	o, err := w.poll(ctx)
	if len(o.protected) > 0 {
		w.doubled.Store(new(time.Now()))
		return false
	}
	return err == nil || o.known
}

// Conditions reports the running clusters that share the destination, and whether rows may be duplicated because
// MayReplace kept them.
func (w *Watcher) Conditions() (list []condition.Condition) {
	what, setting := w.Sink.Destination()
	if running := w.running.Load(); running != nil && len(*running) > 0 {
		list = append(list, condition.New(condition.DestinationShared, "",
			"Another cluster (%s) writes to %s too, so rows and alerts with the same key replace each other. "+
				"Give each cluster its own %s.", strings.Join(*running, ", "), what, setting))
	}
	if at := w.doubled.Load(); at != nil {
		list = append(list, condition.New(condition.RowsDoubled, "", "An import or refresh has kept the rows from before "+
			"a restore in %s, which is shared, so some may be doubled.", what).At(*at))
	}
	return list
}

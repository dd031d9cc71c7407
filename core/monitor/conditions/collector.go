// Package conditions collects the problems of a cluster into one list on each node.
//
// A Collector tracks when each condition began, stores that across restarts, and logs every start and end. The other
// functions of the package turn the status of a component into conditions. Package core decides which of them to call.
package conditions

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/cluster/members"
	"signalbox/core/fsm"
	"signalbox/core/monitor/rulecheck"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/atomicfile"
	"signalbox/internal/condition"
	"signalbox/internal/routine"
)

const (
	conditionsFile = "conditions.json"
	// Conditions are collected every collectEvery. If that would take more than 1 % of the time, the pause grows, up to
	// maxCollectPause.
	collectEvery    = 5 * time.Second
	maxCollectPause = 30 * time.Second
	// saveDetailsEvery limits disk writes: the start or end of a condition is stored at once, but other changes are
	// stored only this often.
	saveDetailsEvery = 5 * time.Minute
	// maxSubjects is how many subjects of one code are listed individually in $conditions and in the log.
	maxSubjects = 200
)

// Collector collects the problems of the cluster into one list, from three places:
//
//   - What only this node knows. It shares that with its peers.
//   - What follows from the log. Every node derives that itself.
//   - What peers and agents report. They have tracked it already.
type Collector struct {
	Checker *rulecheck.Checker // must see every entry

	node, path string
	log        *slog.Logger
	late       lateAlerts
	pauses     pauses

	shared atomic.Pointer[[]condition.Condition] // this node's own conditions; see Shared
	all    atomic.Pointer[[]condition.Condition] // the result of the last collection; see List

	// mu allows one collection at a time, and guards the fields below.
	mu      sync.Mutex
	stored  storedConditions
	ofPeers map[string][]condition.Condition // by member ID; see fromPeers
	agents  agentReports
	derived []condition.Condition // the conditions that follow from the log; see derive

	changed        bool // the stored state has a change, such as a start or an end, that should be saved at once
	detailsChanged bool // it has a change of details, which can wait for saveDetailsEvery

	removedUpTo uint64 // the log entry of the last removal that this process has applied
}

// storedConditions is the content of conditionsFile. Losing it loses only baselines and past events.
type storedConditions struct {
	Own, Derived condition.Tracker
	Growth       condition.Growth
	Checks       json.RawMessage
}

// Sources is the input of one collection. Its functions are called one at a time, and must not start another
// collection.
type Sources struct {
	Machine *fsm.Machine
	Status  *fsm.Status // the status of Machine
	Now     func() time.Time
	Current func() bool // the node has caught up with the log
	Missed  func() []catalog.MissedRows
	Peers   func() []Peer // the other members

	// Own returns the conditions that only this node knows.
	Own func() []condition.Condition
	// Derived returns the conditions that follow from the log and the settings, except those that the Collector derives
	// itself.
	Derived func(tables []engine.TableInfo) []condition.Condition
}

// Peer is another member, with its last answer.
type Peer struct {
	ID   string
	Up   bool
	Info members.Info
}

// Open returns a Collector that continues from the state stored in dataDir. If that state is missing or unreadable, the
// Collector starts empty.
func Open(node, dataDir string, now time.Time, log *slog.Logger) *Collector {
	c := &Collector{node: node, path: filepath.Join(dataDir, conditionsFile), log: log}
	saved, err := os.ReadFile(c.path)
	if err == nil {
		err = json.Unmarshal(saved, &c.stored)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			c.log.Warn("the input checks start without their baselines", "file", conditionsFile, "error", err)
		}
		fresh := condition.Tracker{Began: now.Truncate(time.Second)}
		c.stored = storedConditions{Own: fresh, Derived: fresh}
		c.changed = true
	}

	c.Checker = rulecheck.New(c.stored.Checks)
	c.shared.Store(new([]condition.Condition))
	// Show the stored conditions until this node has caught up with the log, which may take long.
	c.derived = c.stored.Derived.Last(now)
	c.all.Store(new(slices.Clone(c.derived)))
	return c
}

// List returns the result of the last collection, which must not be modified.
func (c *Collector) List() []condition.Condition { return *c.all.Load() }

// Shared returns this node's own conditions for its peers. They must not be modified.
func (c *Collector) Shared() []condition.Condition { return *c.shared.Load() }

// ObserveAlerts records the alert transitions of one log entry. now is the log time in µs.
func (c *Collector) ObserveAlerts(now int64, changes []alert.Transition) {
	c.late.observe(now, changes)
	c.pauses.observe(now, changes)
}

// OfAlerts returns the conditions about alerts that were found too late to notify, and about devices that repeatedly go
// silent.
func (c *Collector) OfAlerts(now time.Time, rules func() []alert.Rule) []condition.Condition {
	return append(condition.Each(condition.AlertsLate, "rules", c.late.notice(now)),
		condition.Each(condition.DevicesPausing, "rules", c.pauses.notice(now, rules))...)
}

// GrownAt returns when the condition with the given key last spread to another device, or the zero time.
func (c *Collector) GrownAt(key string) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stored.Growth.GrownAt(key)
}

// Watch calls collect regularly, and stores the result, until ctx ends.
func (c *Collector) Watch(ctx context.Context, collect func()) {
	saved := time.Now()
	for wait := time.Second; routine.Pause(ctx, wait); {
		began := time.Now()
		collect()
		wait = min(max(collectEvery, 100*time.Since(began)), maxCollectPause)
		if c.save(time.Since(saved) >= saveDetailsEvery) {
			saved = time.Now()
		}
	}
	c.save(true)
}

// save writes conditionsFile if the state has changed, and reports whether it has tried to. A change of details alone
// is written only if details is true.
func (c *Collector) save(details bool) (due bool) {
	c.mu.Lock()
	due = c.changed || (details && (c.detailsChanged || c.Checker.Unsaved()))
	if !due {
		c.mu.Unlock()
		return false
	}

	c.changed = false
	c.detailsChanged = false
	// The Checker holds its own state. Checks carries it only while it is encoded.
	c.stored.Checks = c.Checker.Save()
	state, err := json.Marshal(&c.stored)
	c.stored.Checks = nil
	c.mu.Unlock()

	if err == nil {
		err = atomicfile.Write(c.path, state, 0o600)
	}
	if err != nil {
		c.log.Warn("conditions are not stored; readings and results are not affected", "error", err)
	}
	return true
}

// Collect updates the list, logs what has started or ended, and returns the list.
func (c *Collector) Collect(from Sources) []condition.Condition {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := from.Now().Round(0)
	c.stored.Own.Dismiss(func(subject string) time.Time {
		return from.Machine.LastAction("sinks dismiss", strings.TrimPrefix(subject, "sink "))
	})
	own := c.stored.Own.Update(now, condition.About("node "+c.node, from.Own()))
	c.shared.Store(new(condition.Fold(own, condition.MaxAlerts, now)))

	agents := c.agents.problems(from.Machine, now)
	caughtUp := from.Current() && c.Checker.Ready()
	// A node that is still replaying its log would report old problems as new ones.
	if caughtUp {
		c.applyRemovals(from.Machine.Removals())
		c.derived = c.stored.Derived.Update(now, c.derive(from, agents.inputs, now))
	}

	all := slices.Concat(own, c.derived, c.fromPeers(from.Peers()), agents.others, agents.losses(c.stored.Derived.Began))
	all = condition.Fold(condition.Merge(all), maxSubjects, now)
	condition.LogChanges(c.log, c.List(), all)
	c.noteChanges(all)

	if caughtUp && c.stored.Growth.Update(now, condition.Fold(all, condition.MaxAlerts, now)) {
		c.changed = true
	}
	c.all.Store(&all)
	return all
}

// noteChanges compares the next list with the current one, to decide how soon to save. In a fleet, conditions of the
// class Advice start and end all day, so they count as details.
func (c *Collector) noteChanges(next []condition.Condition) {
	serious := func(list []condition.Condition) (keys []string) {
		for _, x := range list {
			if x.Code.Class() != condition.Advice {
				keys = append(keys, x.Key())
			}
		}
		return keys
	}

	same := func(a, b condition.Condition) bool { return a.Key() == b.Key() && a.Last.Equal(b.Last) }
	c.changed = c.changed || !slices.Equal(serious(c.List()), serious(next))
	c.detailsChanged = c.detailsChanged || !slices.EqualFunc(c.List(), next, same)
}

// derive returns the conditions that follow from the log and the settings. They are nearly the same on all nodes.
func (c *Collector) derive(from Sources, inputs []condition.Condition, now time.Time) []condition.Condition {
	m := from.Machine
	tables := from.Machine.Tables()
	c.Checker.SetLagging(laggingAgents(from.Status))
	return slices.Concat(
		c.OfAlerts(time.Now(), m.Rules),
		condition.Fold(from.Status.Conditions(), maxSubjects, now),
		c.Checker.Conditions(inputs, m.Removals(), rejectionAlerts(m)),
		c.lateRowConditions(tables, m.Backlogs(), from.Missed(), now),
		ruleLimitConditions(from.Status),
		from.Derived(tables))
}

// fromPeers returns the conditions that the other members report, and remembers them for when a member is unreachable.
func (c *Collector) fromPeers(peers []Peer) (list []condition.Condition) {
	known := c.ofPeers
	c.ofPeers = map[string][]condition.Condition{}
	for _, m := range peers {
		// For an unreachable member, keep what has already happened, such as a loss. Drop its conditions of the kind
		// State, because nobody knows whether they still hold.
		theirs := slices.DeleteFunc(slices.Clone(known[m.ID]), func(x condition.Condition) bool {
			return x.Code.Info().Kind == condition.State
		})
		if info := m.Info; m.Up && info.Conditions != nil {
			theirs = info.Conditions
		} else if m.Up { // the member runs 0.6.0 or earlier
			theirs = append(condition.Each(condition.SinkAdvice, "node "+info.Name, info.SinkNotices...),
				Certificate(info.Name, info.CertificateProblem)...)
		}

		c.ofPeers[m.ID] = theirs
		list = append(list, theirs...)
	}
	return list
}

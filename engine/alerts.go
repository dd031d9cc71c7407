package engine

import (
	"sync"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// Rules returns the alert rules in force.
func (e *Engine) Rules() []alert.Rule { return e.alerts.Set().Rules() }

// ActiveAlerts lists the alerts that are pending, firing or without data.
func (e *Engine) ActiveAlerts() []alert.Active { return e.alerts.Set().Active() }

// AlertView shows the alerts as they were at one entry. It may be read concurrently with Apply, and must be released.
type AlertView struct {
	*alert.ReadView
	held *heldState
}

// Alerts captures the alerts. That takes little time, however many there are.
func (e *Engine) Alerts() *AlertView { return e.alertView((*alert.Set).ReadView) }

// ListAlerts is Alerts with much less memory, for a view that is not encoded. See alert.Set.ListView.
func (e *Engine) ListAlerts() *AlertView { return e.alertView((*alert.Set).ListView) }

func (e *Engine) alertView(capture func(*alert.Set, sync.Locker) *alert.ReadView) *AlertView {
	e.mu.Lock()
	defer e.mu.Unlock()

	v := &AlertView{held: &heldState{lock: &e.mu}}
	v.ReadView = capture(e.alerts.Set(), &e.mu)
	v.held.releases = append(v.held.releases, v.ReadView.Release)
	trackOpen(e, v, v.held)
	return v
}

// Release ends the view.
func (v *AlertView) Release() {
	v.held.lockAndRelease()
	// This assignment keeps v reachable. Otherwise Apply could treat v as garbage-collected while the call above waits
	// for the lock.
	v.ReadView = nil
}

// Act applies a user's action to the alerts. The resulting transitions appear in the output of the next entry.
func (e *Engine) Act(c alert.Action, now int64) (done string, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	done, changed, err := e.alerts.Set().Act(c, now)
	e.alerts.Queue(changed)
	return done, err
}

// SetExternalURL sets the address of the web UI, which alert templates read as $externalURL. It is not part of a
// snapshot.
func (e *Engine) SetExternalURL(url string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().SetExternalURL(url)
}

// Silences returns the silences in force.
func (e *Engine) Silences() alert.Silences { return e.alerts.Set().Silences() }

// Trace returns the values that a rule has recently measured for one alert.
func (e *Engine) Trace(group, rule string, labels []alert.Label) (alert.Trace, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.alerts.Set().Trace(group, rule, labels)
}

// AlertStats returns the counters of the rules since this engine was made or restored.
func (e *Engine) AlertStats() alert.Stats { return e.alerts.Set().Stats() }

// Listen tells the rules that the cluster was down until now (µs), so that no readings could be received. Devices get
// time to report again before they count as silent.
func (e *Engine) Listen(now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Listen(now)
	if e.features().Has(feature.HealthDowntime) {
		e.alerts.Set().Pause(ddl.HealthStream, e.now(), now+firstHealthReports)
	}
}

// firstHealthReports (µs) is how long a restarted core needs to hear from its agents and report on them.
const firstHealthReports = 30 * 1_000_000

// WatchAgent records that an agent is connected. A state that the agent reports for a time before the first such call
// starts no alert.
func (e *Engine) WatchAgent(agent string, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Set().Watch(agent, now)
}

// RetireAgent ends the alerts of the devices behind an agent that will not come back. The transitions appear in the
// output of the next entry.
func (e *Engine) RetireAgent(agent string, now int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.alerts.Queue(e.alerts.Set().Retire(agent, now))
}

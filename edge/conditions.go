package edge

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/edge/source/mqtt"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
	"signalbox/internal/inputwatch"
	"signalbox/internal/statefile"
	"signalbox/internal/wording"
)

// A condition is a current problem that the agent reports to the core, such as a source that loses messages (see
// package condition). The loop collects them in checkConditions, stores them so that they outlast a restart, and sends
// them in reportConditions. The input checks (see package inputwatch) find the columns whose values have stopped being
// usable.

const (
	conditionsFile = "conditions.json"
	checkEvery     = 4 * time.Second // minimum interval of checks; with the default heartbeat, there is one per heartbeat
	maxKnownUnread = 256
	bootIDFile     = "/proc/sys/kernel/random/boot_id"
)

// conditions is the loop's state for reporting problems.
type conditions struct {
	stored storedConditions
	list   []condition.Condition // the result of the last check

	checked, saved time.Time
	// unsaved passes the newest state to writeConditions. Its capacity is 1.
	unsaved chan json.RawMessage
	// dirty makes the next check save the state.
	dirty bool

	// rebooted holds until the first connection to the broker, which may have restarted with the machine.
	rebooted bool
	// unblocked is when Agent.blockage last found nothing.
	unblocked time.Time
}

// storedConditions is the content of conditionsFile, which outlasts a restart.
type storedConditions struct {
	Tracker condition.Tracker
	Inputs  inputwatch.Watch

	Boot          string    // the content of bootIDFile at the last start
	SessionLostAt time.Time // the last loss of the MQTT session that sessionConditions has evaluated
	SessionsLost  uint64    // lost sessions that probably cost messages

	Unread   []string  // fields that the core has been told of
	UnreadAt time.Time // when that list last grew

	QoS0At time.Time `json:",omitzero"` // when a message first arrived with QoS 0
}

// sentConditions is the last list of conditions that was sent on a connection. Its outline holds only the details whose
// change is reported at once.
type sentConditions struct {
	json, outline string
	at            time.Time
}

func (a *Agent) openConditions() {
	c := &a.conditions
	var err error
	if c.stored, err = statefile.Read[storedConditions](filepath.Join(a.cfg.DataDir, conditionsFile)); err != nil {
		a.log.Warn("the input checks start without their baselines", "error", err)
	}

	boot, _ := os.ReadFile(bootIDFile) // without it, every start may follow a reboot
	c.rebooted = len(boot) == 0 || string(boot) != c.stored.Boot
	c.dirty = c.rebooted
	c.unblocked = time.Now()
	c.stored.Boot = string(boot)
}

// collectConditions collects the current conditions from each part of the agent.
func (a *Agent) collectConditions(now time.Time) []condition.Condition {
	list := slices.Concat(a.inputConditions(now), a.unreadConditions(), a.sourceConditions(), a.sessionConditions(),
		a.reducer.conditions(), a.blockedConditions(), a.qosConditions(now))
	if !a.isEmbedded() {
		list = append(list, condition.Each(condition.AgentHint, "", a.inputWarnings()...)...)
	}
	return list
}

// isEmbedded reports whether the agent runs inside signalbox up. That command prints its own notices about warnings
// and, if left_out is set, about new fields.
func (a *Agent) isEmbedded() bool {
	return a.uplink.open != nil
}

// inputConditions returns the findings of the input checks. It repeats each for the columns that the agent's SQL
// computes from the affected column, because rules read those.
func (a *Agent) inputConditions(now time.Time) []condition.Condition {
	list := a.conditions.stored.Inputs.Conditions(now.Unix())
	if a.reducer == nil {
		return list
	}
	for _, c := range list {
		source := *c.Input
		for _, sent := range a.reducer.program.Dependents(source.Stream, source.Column) {
			c.Input = new(source)
			c.Input.Stream = sent.Table
			c.Input.Column = sent.Name
			c.Subject = inputwatch.Subject(c.Input)
			c.Message = inputwatch.Describe(c)
			list = append(list, c)
		}
	}
	return list
}

// unreadConditions reports the fields of messages that no mapping reads.
func (a *Agent) unreadConditions() []condition.Condition {
	fields := a.intake.decoder.UnreadFields()
	if fields == nil || (a.isEmbedded() && a.cfg.LeftOut != nil) {
		return nil
	}
	if a.sender.canReport() {
		a.conditions.noteUnread(fields, a.clock.now())
	}
	return []condition.Condition{condition.New(condition.FieldsUnread, "",
		"no mapping reads %s. Add columns, or list the fields under left_out", wording.Few(fields, 5))}
}

func (c *conditions) noteUnread(fields []string, now time.Time) {
	for _, field := range fields {
		if len(c.stored.Unread) < maxKnownUnread && !slices.Contains(c.stored.Unread, field) {
			c.stored.Unread = append(c.stored.Unread, field)
			c.stored.UnreadAt = now
			c.dirty = true
		}
	}
}

// forUplink returns the conditions to send. It omits unread fields a day after the last new one, because most healthy
// vehicles have some, and reconnect often.
func (c *conditions) forUplink(now time.Time) []condition.Condition {
	if now.Sub(c.stored.UnreadAt).Abs() < condition.ListedFor {
		return c.list
	}
	isUnread := func(x condition.Condition) bool { return x.Code == condition.FieldsUnread }
	return slices.DeleteFunc(slices.Clone(c.list), isUnread)
}

func (a *Agent) sourceConditions() (list []condition.Condition) {
	for _, src := range a.intake.sources {
		s := sourceStatus(src)
		for _, why := range slices.Sorted(maps.Keys(s.Lost)) {
			list = append(list, condition.New(condition.MessagesLost, "", "the source %s has lost %d messages (%s)",
				s.Name, s.Lost[why], why).Counting(s.Lost[why]))
		}
		for _, why := range slices.Sorted(maps.Keys(s.Gaps)) {
			list = append(list, condition.New(condition.MessagesLost, "", "the source %s has a gap of unknown size (%s)",
				s.Name, why).Counting(s.Gaps[why]))
		}
	}
	return slices.DeleteFunc(list, func(c condition.Condition) bool { return c.Count == 0 })
}

// blockage says why messages do not get through a connected agent. Other alerts report a full spool or a lost source.
func (a *Agent) blockage() string {
	if a.spool.Stats().DiskWaits || a.writeTime() > maxWriteTime {
		return "the disk of " + a.cfg.DataDir + " is full or stuck"
	}
	if a.intake.broker == nil {
		return ""
	}
	switch stats := a.intake.broker.Stats(); {
	case stats.Connected && len(stats.Refused) > 0:
		return mqtt.Refused(stats.Refused).Error()
	case stats.Fought():
		return fmt.Sprintf("the broker keeps ending its connections: does another client use the id %q? "+
			"If a proxy ends them, set mqtt.behind_proxy", stats.ClientID)
	}
	return ""
}

// blockedConditions reports a blockage once it has lasted. The agent does the waiting, because the core would not see a
// brief blockage end while the link is down, as in a tunnel.
func (a *Agent) blockedConditions() []condition.Condition {
	why := a.blockage()
	if why == "" {
		a.conditions.unblocked = time.Now()
	}
	if time.Since(a.conditions.unblocked) < inputwatch.Lasting*time.Second {
		return nil
	}
	return condition.Each(condition.AgentBlocked, "", "readings reach no rule, because "+why)
}

// sessionConditions reports lost MQTT sessions, unless the devices were probably off too. Agent.describeLostSession
// adds a hint to the report in either case.
func (a *Agent) sessionConditions() []condition.Condition {
	c := &a.conditions
	if a.intake.broker == nil || a.publishersWait {
		return nil
	}

	stats := a.intake.broker.Stats()
	if stats.SessionLostAt.Sub(c.stored.SessionLostAt).Abs() > time.Second { // the source stores it rounded
		c.stored.SessionLostAt = stats.SessionLostAt
		c.dirty = true
		if !c.rebooted && !a.cfg.ParkOnStop && !stats.SessionLostAt.IsZero() {
			c.stored.SessionsLost++
		}
	}

	c.rebooted = c.rebooted && !stats.Connected
	if c.stored.SessionsLost == 0 {
		return nil
	}
	return []condition.Condition{condition.New(condition.SessionLost, "",
		"%s, so messages sent while it was disconnected are missing", wire.LostSession).Counting(c.stored.SessionsLost)}
}

// qosConditions gives its advice for a day, because an agent cannot see whether it was followed.
func (a *Agent) qosConditions(now time.Time) []condition.Condition {
	c := &a.conditions
	if a.intake.broker == nil || a.publishersWait {
		return nil
	}

	if c.stored.QoS0At.IsZero() && a.intake.broker.Stats().AtMostOnce {
		c.stored.QoS0At = now
		c.dirty = true
	}

	if c.stored.QoS0At.IsZero() || now.Sub(c.stored.QoS0At) >= condition.ListedFor {
		return nil
	}
	return condition.Each(condition.AgentHint, "", "messages arrive with QoS 0, which a broker drops by default while "+
		"the agent is down. Publish with QoS 1, or set queue_qos0_messages true in mosquitto. This advice ends after a day")
}

// checkConditions updates the list, and stores it when it has changed. Details are stored less often, to reduce flash
// wear.
func (a *Agent) checkConditions() {
	c := &a.conditions
	now := a.clock.now().Truncate(time.Second).UTC()
	c.checked = time.Now()

	c.stored.Tracker.Offline = !a.sender.canReport() || a.closing
	list := c.stored.Tracker.Update(now, condition.About("agent "+a.cfg.Agent, a.collectConditions(now)))
	changed := condition.LogChanges(a.log, c.list, list)

	// A changed count is a detail. It shares the flag of the input checks, and so is saved together with their details.
	sameCount := func(a, b condition.Condition) bool { return a.Count == b.Count }
	c.stored.Inputs.Changed = c.stored.Inputs.Changed || !slices.EqualFunc(c.list, list, sameCount)
	c.list = list

	detailsDue := c.stored.Inputs.Changed && (a.closing || time.Since(c.saved) >= saveEvery)
	if changed || c.dirty || detailsDue {
		c.save()
	}
}

// retire handles the core's answer to a report, which lists retired and forgotten devices.
func (c *conditions) retire(m *wire.Conditions) {
	var devices []condition.Device
	_ = json.Unmarshal([]byte(m.JSON), &devices) // the core hides them in any case
	for _, d := range devices {
		c.stored.Inputs.Retire(d)
	}
	c.dirty = true
}

// save hands the state to writeConditions.
func (c *conditions) save() {
	state, _ := json.Marshal(&c.stored) // it has only strings, integers and times
	select {
	case <-c.unsaved: // an older state
	default:
	}
	c.unsaved <- state

	c.saved = time.Now()
	c.dirty = false
	c.stored.Inputs.Changed = false
}

// writeConditions writes each saved state. It runs on its own goroutine, because the loop must not wait for the disk.
func (a *Agent) writeConditions() {
	for state := range a.conditions.unsaved {
		if err := statefile.Write(filepath.Join(a.cfg.DataDir, conditionsFile), state); err != nil {
			a.log.Warn("conditions are not stored; readings are not affected", "error", err)
		}
	}
}

// reportConditions sends the conditions at once if one has started or ended, or affects another device. Other changes
// wait for reportEvery, as counters do.
func (a *Agent) reportConditions(l *link) {
	if !l.conditions {
		return
	}

	list := a.conditions.list
	sent := &l.sentConditions
	if !a.isEmbedded() {
		list = a.conditions.forUplink(a.clock.now())
	}

	var outline strings.Builder
	for _, c := range list {
		fmt.Fprintln(&outline, c.Key(), c.Notifies(a.clock.now()))
		if c.Input != nil && !c.Input.NeverUsable {
			fmt.Fprintln(&outline, c.Input.Devices[0].Name) // the newest
		}
	}

	if outline.String() == sent.outline && time.Since(sent.at) < reportEvery {
		return
	}
	if encoded := encodeConditions(list); encoded != sent.json {
		*sent = sentConditions{encoded, outline.String(), time.Now()}
		l.send(&wire.Conditions{JSON: encoded})
	}
}

// encodeConditions returns JSON of at most wire.MaxConditionsBytes. To fit, it first names only one device per
// condition, and then omits conditions from the end of the sorted list, where the advice is.
func encodeConditions(list []condition.Condition) string {
	list = condition.Fold(list, len(list), time.Time{})
	for brief := false; len(list) > 0; brief = true {
		encoded, _ := json.Marshal(list) // as in save
		if len(encoded) <= wire.MaxConditionsBytes {
			return string(encoded)
		}

		if brief {
			list = list[:len(list)*3/4]
		}
		for i, c := range list {
			if c.Input != nil {
				list[i].Message = "" // the core writes its own
				list[i].Input = new(*c.Input)
				list[i].Input.Devices = c.Input.Devices[:1]
			}
		}
	}
	return ""
}

func conditionSeries() series {
	return series{name: "conditions", help: "current problems, see docs/troubleshooting.md",
		labels: []string{"code", "class"}, values: func(s *Status, emit func(uint64, ...string)) {
			for code, n := range condition.Counts(s.Conditions) {
				emit(uint64(n), string(code), string(code.Class()))
			}
		}}
}

package notify_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/notify"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// Limits of the mocks.
const (
	eventsPerMinute = 120
	webhookBytes    = 30 << 10
)

const pagerURL = "url: 'pagerduty://pager/0123456789abcdef0123456789abcdef'"

// building is an engine whose alerts go to mocks of PagerDuty and of a webhook. Level 1 is a warning, 2 is critical.
type building struct {
	*world
	e *engine.Engine

	accepted []time.Time            // by PagerDuty
	events   map[string][]string    // by receiver and alert: "open" and "close"
	opened   map[string][]time.Time // likewise
	fired    []alert.Transition
	refused  map[int]int // by status
}

func newBuilding(t *testing.T, receivers string) *building {
	b := &building{world: newWorld(t, receivers), e: engine.New(engine.DefaultOptions()),
		events: map[string][]string{}, opened: map[string][]time.Time{}, refused: map[int]int{}}
	b.e.Raise(engine.Level)
	p, err := b.e.Plan(ddl.Change{SQL: []ddl.File{{Text: "CREATE STREAM m (time TIMESTAMP, room STRING, level BIGINT)"}},
		Rules: []ddl.File{{Text: `groups: [{name: g, rules: [
  {alert: Battery, from: m, by: [room], expr: level = 1, labels: {severity: warning}},
  {alert: Smoke, from: m, by: [room], expr: level = 2, labels: {severity: critical}},
  {alert: Hot, from: m, by: [room], expr: level >= 70,
    labels: {severity: '{{ if gt $value 90.0 }}critical{{ else }}warning{{ end }}'}},
  {alert: Door, from: m, by: [room], expr: level = 3, for: 1h, labels: {severity: critical}}]}]`}}})
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	b.rules = b.e.Rules()
	b.network = phone(func(r *http.Request, body string) (int, string) {
		b.mu.Lock()
		defer b.mu.Unlock()
		status := map[string]func(string) int{"pager": b.pagerDuty, "hook": b.webhook}[r.URL.Host](body)
		b.refused[status]++
		return status, "{}"
	})
	return b
}

func (b *building) note(key string, opens bool) {
	if !opens {
		b.events[key] = append(b.events[key], "close")
		return
	}
	b.events[key] = append(b.events[key], "open")
	b.opened[key] = append(b.opened[key], time.Now())
}

func (b *building) pagerDuty(body string) int {
	if n := len(b.accepted) - eventsPerMinute; n >= 0 && time.Since(b.accepted[n]) < time.Minute {
		return http.StatusTooManyRequests
	}
	b.accepted = append(b.accepted, time.Now())
	var event map[string]any
	if err := json.Unmarshal([]byte(body), &event); err != nil {
		b.t.Error(err)
	}
	b.note(fmt.Sprint("pager ", event["dedup_key"]), event["event_action"] == "trigger")
	return http.StatusAccepted
}

// webhook takes an alert that came and went for an incident too: it has both times.
func (b *building) webhook(body string) int {
	if len(body) > webhookBytes {
		return http.StatusRequestEntityTooLarge
	}
	var m notify.Webhook
	if err := json.Unmarshal([]byte(body), &m); err != nil {
		b.t.Error(err)
	}
	for _, a := range m.Alerts {
		b.note("hook "+a.Fingerprint, true)
		if a.Status == "resolved" {
			b.note("hook "+a.Fingerprint, false)
		}
	}
	return http.StatusOK
}

// send applies one entry, and lets time pass.
func (b *building) send(levels map[string]int64, then time.Duration) {
	b.set(func() {
		now, rows := time.Now().UnixMicro(), column.NewBatch(b.e.Schema("m"), 0)
		for _, room := range slices.Sorted(maps.Keys(levels)) {
			rows.AppendRow(column.I64(now), column.Str(room), column.I64(levels[room]))
		}
		b.index++
		out, err := b.e.Apply(&engine.Input{Index: b.index, Time: now, Batches: []engine.StreamBatch{{Stream: "m", Rows: rows}}})
		if err != nil {
			b.t.Fatal(err)
		}
		for _, t := range out.Alerts {
			if t.To == alert.Firing && t.From != t.To {
				b.fired = append(b.fired, t)
			}
		}
		b.ob.Append(b.index, now, nil, out.Alerts)
		b.active = b.e.ActiveAlerts()
	})
	time.Sleep(then)
}

func (b *building) act(do, room string) {
	if _, err := b.e.Act(alert.Action{Do: do, Match: []string{"room=" + room}}, time.Now().UnixMicro()); err != nil {
		b.t.Fatal(err)
	}
	b.send(nil, time.Second)
}

// expectPages compares the events of each alert at PagerDuty, in the order in which they fired.
func (b *building) expectPages(want string) {
	b.t.Helper()
	var got []string
	b.set(func() {
		for _, t := range b.fired {
			events := b.events["pager "+t.ID]
			if !slices.Contains(events, "open") { // PagerDuty ignores the others
				events = nil
			}
			got = append(got, strings.Join(events, " "))
		}
	})
	if got := strings.Join(got, "|"); got != want {
		b.t.Errorf("at %s: %q, want %q", time.Now().UTC().Format(time.TimeOnly), got, want)
	}
}

// stormPlan has the readings of each step: 300 warnings within a minute, and short and long smoke all the time.
func stormPlan(rng *rand.Rand) []map[string]int64 {
	steps := make([]map[string]int64, 200)
	for i := range steps {
		steps[i] = map[string]int64{"door": int64(i % 2 * 3)}
	}
	for i := range 320 {
		level, from := int64(1), 10+rng.IntN(20)
		if i >= 300 {
			level, from = 2, rng.IntN(130)
		}
		steps[from][fmt.Sprint(i)] = level
		steps[from+1+rng.IntN([]int{3, 60}[rng.IntN(2)])][fmt.Sprint(i)] = 0
	}
	return steps
}

func TestEveryIncidentOfAStormOpensAndCloses(t *testing.T) {
	suite.Slow(t)
	for seed := range uint64(3) {
		bubble.Test(t, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			b := newBuilding(t, "[{name: pager, "+pagerURL+"}, {name: hook, url: 'https://hook/'}]")
			for term := range slices.Chunk(stormPlan(rng), 40+rng.IntN(100)) {
				b.leads(func() {
					for _, levels := range term {
						b.send(levels, 3010*time.Millisecond)
					}
				})
			}
			b.leads(func() { time.Sleep(10 * time.Minute) })
			if b.refused[http.StatusTooManyRequests] == 0 || b.refused[http.StatusRequestEntityTooLarge] == 0 {
				t.Errorf("seed %d: the limits were not reached: %v", seed, b.refused)
			}
			for _, x := range b.fired {
				for _, key := range []string{"pager " + x.ID, "hook " + x.ID} {
					events := b.events[key]
					if len(events) < 2 || events[0] != "open" || events[len(events)-1] != "close" {
						t.Fatalf("seed %d: %s %v: %v", seed, key, x.Labels, events)
					}
					// Up to six waits, or the minute of the rate limit and a retry; again after a failover.
					if took := b.opened[key][0].Sub(time.UnixMicro(x.At)); x.Rule == "Smoke" && took > 2*time.Minute {
						t.Errorf("seed %d: %s %v took %s", seed, key, x.Labels, took)
					}
				}
			}
		})
	}
}

func TestOnlyAlertsAsSevereExtendTheWait(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newBuilding(t, "[{name: pager, "+pagerURL+"}]")
		b.leads(func() {
			b.send(map[string]int64{"hall": 2}, time.Second)
			for i := range int64(4) {
				b.send(map[string]int64{"door": i % 2 * 3, fmt.Sprint(i): 1}, 3*time.Second)
			}
		})
		if len(b.opened["pager "+b.fired[0].ID]) != 1 {
			t.Errorf("after 13 s: %v", b.events)
		}
	})
}

func TestAnIncidentWithinQuietHoursPagesNobody(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newBuilding(t, "[{name: pager, quiet: ['00:00-00:05'], time_zone: UTC, "+pagerURL+"}]")
		b.leads(func() {
			b.send(map[string]int64{"a": 2, "b": 2}, time.Minute)
			b.send(map[string]int64{"a": 0}, 5*time.Minute)
		})
		b.expectPages("|open")
	})
}

func TestAnIncidentClosesAfterALowerSeverityAndAFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b := newBuilding(t, "[{name: pager, match: [severity=critical], "+pagerURL+"}]")
		for _, level := range []int64{95, 75, 0} {
			b.leads(func() { b.send(map[string]int64{"a": level}, time.Minute) })
		}
		b.expectPages("open close")
	})
}

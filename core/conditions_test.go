package core_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

const (
	healthyFreezers = "f,id=F1 celsius=-19,code=\"1\"\nf,id=F2 celsius=-18,code=\"1\"\n"
	freezerTables   = `
CREATE TABLE limits (id STRING, highest DOUBLE);
CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
SELECT id, max(time) AS time, max_by(celsius, time) AS celsius, max(code) AS code FROM STREAM f GROUP BY id;
CREATE STREAMING TABLE minutes AS SELECT window.start AS start, id, count(*) AS n
FROM STREAM f WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, '1 minute'), id;`
)

func freezerRule(name, from, expr string) string {
	return fmt.Sprintf("groups: [{name: g, rules: [{alert: %s, from: %q, expr: %q, by: [id]}]}]", name, from, expr)
}

// open starts a healthy shop.
func (s *virtualSite) open() {
	s.start()
	s.apply("a.sql", fmt.Sprintf(freezerStream, "")+freezerTables, "limits.csv", "id,highest\nF1,-15\nF2,-15\n",
		"a.yaml", freezerRule("Warm", "latest JOIN limits USING (id)", "celsius > highest"))
	s.sendFor(80*time.Second, healthyFreezers)
}

// fill writes blocks of history that take 128 KiB each.
func (s *virtualSite) fill(blocks int) {
	random, noise := rand.NewChaCha8([32]byte{}), make([]byte, 16<<10)
	for range blocks {
		var lines strings.Builder
		for range 8 {
			_, _ = random.Read(noise) // never fails
			fmt.Fprintf(&lines, "f,id=F1 celsius=-19,code=\"%x\"\n", noise)
		}
		s.send(lines.String())
		s.check(s.node.Snapshot())
	}
}

// backlog returns readings from three days ago.
func backlog(times int) (lines string) {
	for i := range times {
		lines += fmt.Sprintf("f,id=F1 celsius=-19 %d\n", time.Now().AddDate(0, 0, -3).UnixNano()+int64(i)*1e9)
	}
	return lines
}

// staleTotals also reads a stream, so it counts each row of minutes as it was first emitted.
const staleTotals = `CREATE STREAMING TABLE totals OPTIONS (mode 'update') AS SELECT id, sum(n) AS n
FROM (SELECT id, n FROM STREAM minutes DEDUP BY (id, start) UNION ALL SELECT id, 1 FROM STREAM f) GROUP BY id`

func stated(codes ...condition.Code) []condition.Condition {
	return lists.Map(codes, func(c condition.Code) condition.Condition {
		return condition.New(c, "", "stated").At(time.Now())
	})
}

func (s *virtualSite) fires(want ...condition.Code) {
	s.t.Helper()
	if got := s.firing(); !slices.Equal(slices.Sorted(maps.Keys(got)), slices.Sorted(slices.Values(want))) {
		s.t.Fatalf("firing: %v, want %v", got, want)
	}
}

func TestAmbiguousConditionsDoNotNotify(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.sql", "CREATE TABLE ours (id STRING)", "ours.csv", "id\nF1\n",
			"b.yaml", freezerRule("Selected", "f JOIN ours USING (id)", "celsius / (celsius - celsius) > 1"))
		s.send("f,id=garbled celsius=\"x\"")
		// F1 repeats an old state, and renames a field that its table has but no rule needs. F2 sends keep-alives.
		s.sendFor(5*time.Minute, backlog(1)+"f,id=F1 celsius=-19,status=\"1\"\nf,id=F2 alive=true")
		s.fires()
		for _, code := range []condition.Code{condition.LateRows, condition.RowsRejected, condition.DevicesUnlisted} {
			if !strings.Contains(s.query("SELECT code FROM `$conditions`"), string(code)) {
				t.Errorf("no advice %s in %v", code, s.conditions())
			}
		}
	})
}

func TestConditionsOutlastARestartUntilTheirRemedy(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.db.stated.Store(new(stated(condition.RowsDoubled)))
		s.report(condition.Condition{Code: condition.ValuesRefused, Count: 1, Input: &condition.Input{Stream: "f",
			Column: "celsius", Devices: []condition.Device{{Name: "shop/F2", Last: time.Now().Unix()}}}})
		s.sendFor(4*time.Minute, "f,id=F1 temp_c=4\nf,id=F3 celsius=4")
		s.check(s.node.Snapshot())
		s.stop()
		s.db.stated.Store(nil)
		s.start()
		s.apply("a.sql", fmt.Sprintf(freezerStream, ", late_data 'repair'"))
		s.sendFor(4*time.Minute, "") // neither an unrelated edit nor silence ends anything
		s.fires(condition.RowsDoubled, condition.RuleInputRefused, condition.RuleFieldVanished, condition.RuleJoinMisses)

		s.ask("POST", "/v1/sinks/dismiss", `{"sink": "memory"}`)
		s.ask("POST", "/v1/retire", `{"stream": "f", "key": {"id": "F2"}}`)
		s.apply("limits.csv", "id,highest\nF1,-15\nF3,\n")
		s.sendFor(time.Minute, "f,id=F1 celsius=-19")
		s.fires()
	})
}

func TestConditionsCanBeExempted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.yaml", "groups: [{name: signalbox, rules: [{alert: DataLost, from: '`$conditions`', "+
			"expr: class = 'lost' AND notify AND code <> 'session_lost', by: [code, subject]}]}]")
		s.report(stated(condition.SessionLost, condition.MessagesLost, condition.HistoryLost)...) // the last is no agent's
		s.sendFor(time.Minute, healthyFreezers)
		s.fires(condition.MessagesLost)
	})
}

func TestConditionsOfAFollowerReachTheOthers(t *testing.T) {
	databases := map[*member]*faultyDatabase{}
	c := &cluster{t: t, withSinks: func(m *member) []sinks.Sink {
		databases[m] = &faultyDatabase{scope: sinks.EveryNode, own: true, place: m.place}
		return []sinks.Sink{databases[m]}
	}}
	c.begin(3)
	follower := c.members[(slices.Index(c.members, c.leader())+1)%3]
	databases[follower].stated.Store(new(stated(condition.ResultsLost)))
	for _, m := range append([]*member{follower}, c.members...) {
		c.poll("the condition at "+m.cfg.NodeID, func() bool {
			s, err := c.status(m)
			return err == nil && strings.Contains(fmt.Sprint(s.Conditions), "lost sink memory on "+follower.cfg.NodeID)
		})
	}
}

func TestAConditionThatAnotherAlertReportsRaisesNoSecond(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.sendFor(4*time.Minute, `f,id=F1 celsius="warm"`)
		s.fires()
		got := s.query("SELECT rule FROM alerts UNION ALL SELECT code FROM `$conditions`")
		if !strings.Contains(got, "ReadingsRejected") || !strings.Contains(got, string(condition.RuleInputRefused)) {
			t.Error(got)
		}
	})
}

const neverRevised = `CREATE STREAMING TABLE once OPTIONS (allowed_lateness '0 seconds') AS SELECT count(*) AS n
FROM STREAM f WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '5 seconds')`

func TestAShortRecentBacklogIsACondition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.sql", neverRevised)
		s.sendFor(5*time.Minute, healthyFreezers)
		for range 3 {
			s.send(fmt.Sprintln("f,id=F1 celsius=-19", time.Now().Add(-4*time.Minute).UnixNano()))
		}
		s.sendFor(2*time.Minute, healthyFreezers)
		s.fires(condition.LateRowsMissed)
	})
}

func TestABacklogThatIsRepairedIsNoCondition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.send(backlog(5))
		s.sendFor(4*time.Minute, healthyFreezers)
		s.fires()
		s.answers("SELECT sum(n) FROM minutes WHERE start < now() - INTERVAL 2 DAYS", "[[5]]")
	})
}

func TestABacklogIsAConditionOnANodeThatCannotRepair(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.cfg.History.Keep = 0
		s.open()
		s.send(backlog(5))
		s.sendFor(3*time.Minute, healthyFreezers)
		s.fires(condition.LateRowsMissed)
	})
}

func TestSlightlyLateRowsAreAConditionOnceTheyLast(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.sql", neverRevised)
		for _, want := range [][]condition.Code{nil, {condition.LateRowsMissed}} {
			for range 8 {
				s.send(fmt.Sprintln("f,id=F1 celsius=-19", time.Now().Add(-40*time.Second).UnixNano()))
			}
			s.fires(want...)
		}
	})
}

func TestAConditionWithItsOwnStatusFieldIsNoNotice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.say(&wire.Report{Problem: "a meter does not answer"})
		s.sendFor(time.Minute, healthyFreezers)
		s.fires()
		status := s.ask("GET", "/v1/status", "")
		if !strings.Contains(status, "agent shop (live): a meter does not answer") || strings.Contains(status, `"notices"`) {
			t.Error(status)
		}
	})
}

// notified returns the summaries with which RuleCannotFire has fired, and "resolved" for each end.
func (s *virtualSite) notified() (list []string) {
	var answer struct{ Rows [][]string }
	s.check(json.Unmarshal([]byte(s.query("SELECT if(to_state = 'firing', annotations['summary'], to_state) "+
		"FROM alerts_history WHERE rule = 'RuleCannotFire' ORDER BY seq")), &answer))
	return slices.Concat(answer.Rows...)
}

func unlisted(from, to int) (lines string) {
	for i := from; i < to; i++ {
		lines += fmt.Sprintf("f,id=N%02d celsius=-19\n", i)
	}
	return lines
}

func TestAFurtherDeviceIsNotified(t *testing.T) {
	suite.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.sendFor(4*time.Minute, unlisted(0, 8))
		s.ask("POST", "/v1/alerts", `{"do": "ack", "match": ["alertname=RuleCannotFire"]}`)
		s.start()
		s.sendFor(6*time.Minute, unlisted(0, 7)) // neither a restart nor a silent device is news
		if got := s.notified(); len(got) != 1 {
			t.Fatalf("%q", got)
		}

		s.sendFor(2*time.Minute, unlisted(0, 9))
		s.start()
		s.sendFor(2*time.Minute, unlisted(0, 9))
		got := s.notified()
		if len(got) != 2 || !strings.Contains(got[1], "9 devices: limits has no row for N08") {
			t.Fatalf("%q", got)
		}
		for _, a := range s.node.Alerts() {
			if a.Acked != nil {
				t.Errorf("%s is still acknowledged", a.Rule)
			}
		}

		for i := range 30 { // a fault spreads
			s.sendFor(time.Minute, unlisted(0, 10+i))
		}
		s.sendFor(45*time.Minute, unlisted(36, 39))
		got = s.notified()
		if len(got) > 5 || slices.Contains(got, "resolved") || !strings.Contains(got[len(got)-1], "39 devices") {
			t.Errorf("%q", got)
		}
	})
}

func TestADeviceThatJoinsASilencedAlertIsNotifiedAfterTheSilence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.sendFor(4*time.Minute, unlisted(0, 1))
		s.ask("POST", "/v1/alerts", `{"do": "silence", "match": ["alertname=RuleCannotFire"], "for": "15m"}`)
		s.sendFor(12*time.Minute, unlisted(0, 2))
		withheld := len(s.notified()) // receivers drop these
		s.sendFor(5*time.Minute, unlisted(0, 2))
		if got := s.notified(); len(got) != withheld+1 || !strings.Contains(got[withheld], "2 devices") {
			t.Errorf("after the silence: %q", got)
		}
	})
}

func TestADeviceWithAnotherLimitIsAdvice(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.sql", "CREATE TABLE fridges (id STRING, highest DOUBLE)", "fridges.csv", "id,highest\nN00,8\n",
			"b.yaml", freezerRule("Fridge", "f JOIN fridges USING (id)", "celsius > highest"))
		s.sendFor(4*time.Minute, unlisted(0, 1))
		s.fires()
		s.isReported(condition.DevicesUnlisted, "N00")
		s.sendFor(4*time.Minute, unlisted(0, 2))
		s.isReported(condition.RuleJoinMisses, "1 device: limits has no row for N01")
	})
}

func TestAWindowThatIsLeftOutIsNoCondition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		var tables string
		for name, window := range map[string]string{"days": "'1 day'", "sliding": "'1 hour', '1 minute'"} {
			tables += fmt.Sprintf(`CREATE STREAMING TABLE %s AS SELECT window.start AS start, count(*) AS n
				FROM STREAM f WATERMARK time DELAY OF INTERVAL 5 SECONDS GROUP BY window(time, %s);`, name, window)
		}
		_, err := s.node.Apply(t.Context(), catalog.Request{From: "now", Files: []catalog.File{catalog.Text("b.sql", tables)}})
		s.check(err)
		s.sendFor(8*time.Minute, healthyFreezers)
		s.fires()
		if advice := s.listed(condition.LateRows); advice != "" {
			t.Error(advice)
		}
		s.answers("SELECT count(*) > 0 FROM `f$late`", "[[true]]")
	})
}

func TestStoredConditionsAreListedBeforeANodeHasCaughtUp(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.sendFor(4*time.Minute, unlisted(0, 1))
		s.launch()
		<-s.node.Started()
		for range 20 {
			if got := fmt.Sprint(s.node.Conditions()); !strings.Contains(got, "N00") {
				t.Fatalf("at %v: %s", time.Now(), got)
			}
			time.Sleep(time.Second)
		}
	})
}

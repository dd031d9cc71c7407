package edge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/source/inbox"
	"signalbox/edge/wire"
)

// pushed is a source that the test fills; partitioned also reports its parts.
type pushed struct{ *source.Queue }
type partitioned struct{ pushed }

func (pushed) Run(context.Context) error          { return nil }
func (p partitioned) Progress() []source.Progress { return p.Parts() }

// idleAgent returns an agent that is not running, with one source for each address.
func idleAgent(t *testing.T, dir string, open source.Open, addresses ...string) *Agent {
	t.Helper()
	cfg := stallConfig(dir)
	cfg.MQTT.Brokers = nil
	for _, address := range addresses {
		cfg.Sources = append(cfg.Sources, source.Config{URL: address})
	}
	a, err := New(cfg, Options{Logger: slog.New(slog.DiscardHandler), Sources: source.Kinds{"kafka": open}})
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestAgentCertifiesItsSlowestPart(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(26 * 365 * 24 * time.Hour) // to a date that the decoder believes
		log, live := partitioned{pushed{source.NewQueue("log")}}, pushed{source.NewQueue("live")}
		a := idleAgent(t, t.TempDir(), func(c source.Config, _ source.Env) (source.Source, error) {
			return map[string]source.Source{"kafka://log": log, "kafka://live": live}[c.URL], nil
		}, "kafka://log", "kafka://live")
		defer a.closeAll()
		read := func(origin int, part string, age time.Duration) {
			line := fmt.Appendf(nil, "r n=1i %d", time.Now().Add(-age).UnixNano())
			a.intake.decode([]source.Message{{Topic: "lp/r", Payload: line, At: time.Now(), Origin: origin, Part: part}})
		}
		report := func(state source.State, parts ...string) {
			for _, part := range parts {
				log.Report(source.Progress{Part: part, State: state, Time: time.Now()})
			}
		}
		certifies := func(when string, age time.Duration) {
			t.Helper()
			list, others := a.batcher.certify(nil, true, a.intake.silence(time.Now()))
			if got := time.Since(time.Unix(0, list[0].LowWater)); got != age || others > list[0].LowWater {
				t.Errorf("%s: certifies %v ago (others %d), want %v", when, got, others, age)
			}
		}
		log.Up()
		live.Up()
		report(source.Behind, "a", "b")
		report(source.CaughtUp, "idle")
		read(1, "", 0)
		read(0, "a", time.Hour)
		certifies("one partition is unread", time.Since(time.Unix(0, noProgress)))
		read(0, "b", 3*time.Hour)
		certifies("two are behind", 3*time.Hour)
		report(source.CaughtUp, "a", "b")
		certifies("all are caught up", 0)
		time.Sleep(time.Minute)
		certifies("the server confirms nothing any more", time.Minute)
		live.Down(errors.New("cut"))
		report(source.CaughtUp, "a", "b", "idle")
		certifies("the other source is disconnected", time.Minute)
		live.Up()
		read(1, "", 40*time.Second)
		certifies("it sends its backlog", 40*time.Second)
		time.Sleep(a.cfg.IdleAfter)
		certifies("it has gone quiet", a.cfg.IdleAfter)
	})
}

func TestAQuietFeedIsNotCertifiedBeyondItsNextReadings(t *testing.T) {
	for name, c := range map[string]struct {
		// The source delivers in the seconds for which sends is true, with the readings that are delay seconds old.
		sends func(second int) bool
		delay int
		// trail is how far the frontier is behind the clock at the end, apart from idle_after.
		trail time.Duration
	}{
		"live":       {func(int) bool { return true }, 0, 0},
		"polled":     {func(s int) bool { return s%15 == 0 }, 1, 15 * time.Second},
		"late":       {func(s int) bool { return s%10 == 0 }, 40, 49 * time.Second},
		"one upload": {func(s int) bool { return s < 230 || s >= 290 }, 0, 0},
	} {
		bubble.Test(t, func(t *testing.T) {
			time.Sleep(26 * 365 * 24 * time.Hour) // to a date that the decoder believes
			feed := pushed{source.NewQueue("feed")}
			open := func(source.Config, source.Env) (source.Source, error) { return feed, nil }
			a := idleAgent(t, t.TempDir(), open, "kafka://feed")
			defer a.closeAll()
			feed.Up()
			l := &link{out: make(chan [][]byte, sendQueue), cancel: func(error) {}}
			a.linkUp(l)
			a.sender.linkMessage(l, &wire.Welcome{Epoch: 1, Credit: 1, Clock: time.Now().UnixNano()})
			a.runUntil(nil, time.Second)

			began := time.Now()
			at := func(second int) int64 { return began.Add(time.Duration(second) * time.Second).UnixNano() }
			frontier := func() int64 {
				list, others := a.batcher.certify(nil, true, a.intake.silence(time.Now()))
				if len(list) == 0 {
					return others
				}
				return list[0].LowWater
			}

			next := -c.delay // the second of the next reading
			for second := range 300 {
				learnt := second > 130 && c.trail > 0
				if low := frontier(); learnt && low > at(next) {
					t.Fatalf("%s: after %d s, the frontier is %v too far", name, second, time.Duration(low-at(next)))
				}
				for ; c.sends(second) && next <= second-c.delay; next++ {
					line := fmt.Appendf(nil, "r n=1i %d", at(next))
					a.intake.decode([]source.Message{{Topic: "lp/r", Payload: line, At: time.Now()}})
				}
				time.Sleep(time.Second)
			}

			time.Sleep(time.Hour)
			if trail := time.Since(time.Unix(0, frontier())) - a.cfg.IdleAfter; trail != c.trail {
				t.Errorf("%s: the frontier of the silent feed trails by %v, want %v", name, trail, c.trail)
			}
		})
	}
}

func TestHeartbeatsReportASourceThatIsBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		log := partitioned{pushed{source.NewQueue("log")}}
		open := func(source.Config, source.Env) (source.Source, error) { return log, nil }
		a := idleAgent(t, t.TempDir(), open, "kafka://log")
		defer a.closeAll()
		log.Up()
		l := &link{out: make(chan [][]byte, sendQueue), cancel: func(err error) { t.Error(err) }}
		a.linkUp(l)
		a.sender.linkMessage(l, &wire.Welcome{Epoch: 1, Credit: 1, Clock: time.Now().UnixNano()})
		a.runUntil(nil, time.Second)
		for _, c := range []struct {
			part  string
			state source.State
			want  bool
		}{{"a", source.Behind, true}, {"b", source.CaughtUp, true}, {"a", source.CaughtUp, false},
			{"", source.Behind, false}} {
			log.Report(source.Progress{Part: c.part, State: c.state, Time: time.Now()})
			l.out = make(chan [][]byte, 1)
			a.heartbeat()
			if got := must(wire.DecodeMessage((<-l.out)[0])).(*wire.Heartbeat).SourceBehind(); got != c.want {
				t.Errorf("%+v: behind is %v", c, got)
			}
		}
	})
}

func TestPositionsWithoutMessagesAreStored(t *testing.T) {
	dir, found := t.TempDir(), ""
	for range 2 {
		idleAgent(t, dir, func(c source.Config, env source.Env) (source.Source, error) {
			found += fmt.Sprintf("%s=%s, ", c.Called(), env.Positions["start"])
			return pushed{source.NewQueue(c.Called())}, env.Save(map[string]string{"start": c.URL[len(c.URL)-1:]})
		}, "kafka://h?k=1", "kafka://h?k=2").closeAll()
	}
	if want := "kafka://h=1, kafka://h #2=2, "; !strings.HasSuffix(found, want) {
		t.Errorf("found %q, want %q after the restart", found, want)
	}
}

func TestHTTPAnswersSayWhatWasStored(t *testing.T) {
	cfg := testConfig(t, "", newFakeCore(t).addr())
	cfg.MQTT.Brokers, cfg.Sources = nil, []source.Config{{Listen: "http://127.0.0.1:0"}}
	cfg.Mappings = []decode.Mapping{{Topic: "influx/small", MaxBytes: 20}, {Topic: "influx/timed", Time: decode.Time{Else: "reject"}}}
	a, err := New(cfg, Options{Logger: slog.New(slog.DiscardHandler), Sources: source.Kinds{"listen http": inbox.Open}})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- a.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	until(t, "connected", func() bool { return a.Status().Connected })
	good, before := strings.Repeat("r n=1i\n", 10), uint64(0)
	for _, c := range []struct {
		path, body, says string
		status, stored   int
	}{
		{"/write?db=x", "r s=\"open\n" + good, "dropped=1.", 400, 10},
		{"/write?db=x", "{\n" + good, "dropped=1.", 400, 10},
		{"/write?db=x", "r n=1i,v=NaN", "dropped=0.", 400, 1},
		{"/write?db=small", good + "r s=\"more than twenty bytes\"", "dropped=1.", 400, 10},
		{"/write?db=timed", good + "r n=1i 5", "dropped=1.", 400, 10},
		{"/api/v3/write_lp?db=x&precision=auto", good, "", 204, 10},
		{"/api/v3/write_lp?db=x&accept_partial=false", good + "r", "No line", 400, 0},
		{"/v1/messages/influx/small", good, "max_bytes", 413, 0},
		{"/v1/messages/unmapped", good, "no mapping", 400, 0},
	} {
		w := httptest.NewRecorder()
		a.intake.sources[0].(http.Handler).ServeHTTP(w, httptest.NewRequest("POST", c.path, strings.NewReader(c.body)))
		status := a.Status()
		for _, n := range status.Rejected {
			status.Received -= n
		}
		if n := int(status.Received - before); w.Code != c.status || !strings.Contains(w.Body.String(), c.says) || n != c.stored {
			t.Errorf("%+v: answered %d %s and stored %d", c, w.Code, w.Body, n)
		}
		before = status.Received
	}
}

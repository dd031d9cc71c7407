package notify_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"signalbox/core/fsm/outbox"
	"signalbox/core/notify"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
)

// world is a cluster as receivers see it, and the other side.
type world struct {
	t          *testing.T
	ob         *outbox.Outbox
	receivers  []ddl.Document
	pages      []ddl.Document // nil = that of a shop
	from       string         // what the rule reads
	rules      []alert.Rule   // nil = TooWarm
	active     []alert.Active
	silences   alert.Silences
	heartbeats int
	why        string // reason of what happens
	summary    string
	value      string
	severity   string
	network    http.RoundTripper // nil = the webhook below
	secrets    string
	index      uint64
	seq        map[string]uint64
	state      map[string]alert.State
	began      map[string]int64 // the episode

	mu   sync.Mutex
	got  []notify.Webhook
	ids  map[string]int
	code int // what the webhook answers; 0 = 200
	slow time.Duration
	deaf bool // acknowledgements get lost
}

func newWorld(t *testing.T, receivers string) *world {
	ob, err := outbox.New(outbox.Options{})
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, ob: ob, value: "-9.5", severity: "critical", seq: map[string]uint64{}, state: map[string]alert.State{}, began: map[string]int64{}, ids: map[string]int{}}
	var list []map[string]any
	if err := yaml.Unmarshal([]byte(receivers), &list); err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, r := range list {
		text, err := yaml.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		w.receivers = append(w.receivers, ddl.Document{Kind: ddl.KindReceiver, Name: r["name"].(string), Text: string(text)})
		names = append(names, r["name"].(string))
	}
	ob.RegisterReceivers(names)
	w.index++
	ob.Append(w.index, 1, nil, nil)
	for _, n := range names { // they are there for long
		ob.Ack(outbox.ReceiverCursor(n), w.index)
	}
	return w
}

func (w *world) Outbox() *outbox.Outbox { return w.ob }
func (w *world) Level() int             { return feature.NewestLevel }
func (w *world) Documents(k ddl.Kind) []ddl.Document {
	if k == ddl.KindPage && w.pages != nil {
		return w.pages
	}
	if k == ddl.KindPage {
		return []ddl.Document{{Kind: k, Name: "main", Text: "title: Shop\ncolumns: {temperature: {title: Temperature, unit: °C, bad: '> -15'}}"}}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.receivers
}

// Trace is that of a freezer that becomes warmer.
func (w *world) Trace(_, _ string, labels []alert.Label) (t alert.Trace, ok bool) {
	now := time.Now().UnixMicro()
	for i := range int64(60) {
		t.Add(now-(59-i)*60e6, float64(max(-19, i-68)), true)
	}
	return t, true
}
func (w *world) Alerts(int) (active, over []alert.Active, index uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.active, nil, w.index
}
func (w *world) Silences() alert.Silences {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.silences
}

// set changes the world while a leader looks at it.
func (w *world) set(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) Ready() bool              { return true }
func (w *world) Changed() <-chan struct{} { return nil }
func (w *world) Rules() []alert.Rule {
	if w.rules != nil {
		return w.rules
	}
	return []alert.Rule{{Group: "cold", Name: "TooWarm", From: w.from, Expr: "temperature > -15", By: []string{"freezer"}, AbsentFor: 300e6}}
}

func (w *world) ack(_ context.Context, cursor string, upTo uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.deaf {
		w.ob.Ack(cursor, upTo)
	}
	return nil
}

// RoundTrip is the webhook.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if w.slow > 0 {
		select {
		case <-time.After(w.slow):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.Method == http.MethodGet {
		w.heartbeats++
		return &http.Response{StatusCode: 200, Status: "200 OK", Body: http.NoBody}, nil
	}
	var m notify.Webhook
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		w.t.Error(err)
	}
	answer := &http.Response{StatusCode: 200, Status: "200 OK", Body: io.NopCloser(strings.NewReader("thanks"))}
	if w.code != 0 {
		answer.StatusCode, answer.Status = w.code, fmt.Sprint(w.code, " no")
		return answer, nil
	}
	w.got, w.ids[r.Header.Get("Idempotency-Key")] = append(w.got, m), w.ids[r.Header.Get("Idempotency-Key")]+1
	return answer, nil
}

// turns is an entry in which alerts change their state.
func (w *world) turns(to alert.State, freezers ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.index++
	var list []alert.Transition
	now := time.Now().UnixMicro()
	for _, f := range freezers {
		w.seq[f]++
		from := w.state[f]
		if from == "" {
			from = alert.Inactive
		}
		if w.state[f] = to; from == alert.Inactive || from == alert.Resolved {
			w.began[f] = now
		}
		list = append(list, alert.Transition{ID: f, Group: "cold", Rule: "TooWarm", From: from, To: to, Episode: w.began[f], At: now, Seq: w.seq[f], Value: w.value, Limit: "-15", Reason: w.why, Annotations: []alert.Label{{Name: "summary", Value: w.summary}},
			Labels: []alert.Label{{Name: "freezer", Value: f}, {Name: "severity", Value: w.severity}}})
	}
	w.ob.Append(w.index, now, nil, list)
}

// leads runs a leader for some time.
func (w *world) leads(during func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		notify.New(notify.Options{State: w, Leadership: w, Ack: w.ack, Secrets: w.secrets, Transport: cmp.Or[http.RoundTripper](w.network, w), ExternalURL: "https://box"}).Run(ctx)
	}()
	during()
	cancel()
	<-done
}

// take returns the messages since the last call.
func (w *world) take() (got []notify.Webhook) {
	w.set(func() { got, w.got = w.got, nil })
	return got
}

// heard returns their titles.
func (w *world) heard() (titles []string) {
	for _, m := range w.take() {
		titles = append(titles, m.Title)
	}
	return titles
}

func (w *world) expect(want ...string) {
	w.t.Helper()
	if got := w.heard(); strings.Join(got, "|") != strings.Join(want, "|") {
		w.t.Errorf("messages %q, want %q", got, want)
	}
}

const boss = "[{name: boss, url: 'https://hook/'}]"

// TestForty: what happens within half a minute is one message.
func TestForty(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.leads(func() {
			w.why = "the agent shop is away"
			for i := range 40 {
				w.turns(alert.NoData, fmt.Sprint("freezer-", i))
				time.Sleep(700 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			if got := w.take(); len(got) != 1 || len(got[0].Alerts) != 40 || !strings.Contains(got[0].Text, "and 30 more") || got[0].Title != "No data: TooWarm (40), the agent shop is away" {
				t.Errorf("%+v", got)
			}
			w.why = ""
			w.turns(alert.Firing, "one")
			time.Sleep(15 * time.Second)
			w.expect("TooWarm: one")
		})
	})
}

// TestWords: what somebody reads on a telephone, whatever the rule says or leaves out.
func TestWords(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		for _, c := range []struct{ summary, value, want string }{
			{"", "-9.5", "F1\nTemperature -9.5 °C, limit -15 °C, severity critical"},
			{"Freezer F1 has -9 °C", "-9.0", "Freezer F1 has -9 °C\nlimit -15 °C, severity critical"},
			{"Freezer F1 has -13.476543211 °C", "-13.476543211", "Freezer F1 has -13.48 °C\nlimit -15 °C, severity critical"},
			{"Freezer F1 is warm", "1", "Freezer F1 is warm\nTemperature 1 °C, limit -15 °C, severity critical"},
			{"It is warm", "", "F1: It is warm\nlimit -15 °C, severity critical"},
			{alert.TemplateFailed + "…>", "-9.5", "F1\nTemperature -9.5 °C, limit -15 °C, severity critical"},
		} {
			w.summary, w.value = c.summary, c.value
			w.leads(func() { w.turns(alert.Firing, "F1"); time.Sleep(15 * time.Second) })
			got := w.take()
			if len(got) != 1 || len(got[0].Picture) == 0 {
				t.Fatalf("%+v: %d messages", c, len(got))
			}
			if text := regexp.MustCompile(`, since 00:0\d UTC`).ReplaceAllString(got[0].Text, ""); text != c.want+"\nhttps://box/#/key/freezer/F1" {
				t.Errorf("%+v:\n%s", c, text)
			}
			w.leads(func() { w.turns(alert.Resolved, "F1"); time.Sleep(15 * time.Second) })
			w.take()
		}
	})
}

// TestOwnText: a text that a template makes too long shows that something is missing.
func TestOwnText(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: boss, url: 'https://hook/', text: '"+strings.Repeat("ü", notify.MaxTextBytes)+"'}]")
		w.leads(func() { w.turns(alert.Firing, "F1"); time.Sleep(time.Minute) })
		if got := w.take(); len(got) != 1 || len(got[0].Text) > notify.MaxTextBytes || !strings.HasSuffix(got[0].Text, "ü…") {
			t.Errorf("%d messages", len(got))
		}
	})
}

// TestAway: a receiver that answers 500 for an hour loses nothing, and gets one message about what happened meanwhile.
func TestAway(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.leads(func() {
			w.turns(alert.Firing, "before")
			time.Sleep(15 * time.Second)
			w.expect("TooWarm: before")
			w.set(func() { w.code = 500 })
			w.turns(alert.Firing, "stays")
			w.turns(alert.Resolved, "before")
			for range 60 {
				w.turns(alert.Firing, "comes")
				time.Sleep(30 * time.Second)
				w.turns(alert.Resolved, "comes")
				time.Sleep(30 * time.Second)
			}
		})
		w.expect()
		w.leads(func() { // another node leads now
			time.Sleep(time.Minute)
			w.expect()
			w.set(func() { w.code = 0 })
			time.Sleep(6 * time.Minute)
			got := w.take()
			if len(got) != 1 {
				t.Fatalf("%d messages", len(got))
			}
			text := got[0].Text
			for _, want := range []string{"No message could be sent for a while. What happened since 00:00 UTC:", "- stays, Temperature -9.5 °C, since 00:00 UTC", "Over: TooWarm:\n- before", "Came and went meanwhile: TooWarm:\n- comes"} {
				if !strings.Contains(text, want) {
					t.Errorf("%q is not in\n%s", want, text)
				}
			}
			time.Sleep(time.Hour)
			w.expect()
		})
	})
}

// TestFailover: the next leader sends nothing again, unless nobody knows whether it was sent: then it has the same id.
func TestFailover(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.leads(func() { w.turns(alert.Firing, "a", "b"); time.Sleep(time.Minute) })
		w.expect("TooWarm (2)")
		w.leads(func() { time.Sleep(time.Minute) })
		w.expect()
		w.deaf = true
		w.leads(func() { w.turns(alert.Resolved, "a"); time.Sleep(time.Minute) })
		w.leads(func() { time.Sleep(time.Minute) })
		w.expect("Over: TooWarm: a", "Over: TooWarm: a")
		if len(w.ids) != 2 {
			t.Errorf("ids %v: a message that is sent again has its id", w.ids)
		}
	})
}

// TestChoice: who gets what, and when.
func TestChoice(t *testing.T) {
	suite.Slow(t)
	bubble.Test(t, func(t *testing.T) { // it begins at midnight UTC, on a Saturday
		w := newWorld(t, `
- {name: day, url: 'https://hook/', title: day, quiet: ['22:00-06:00'], time_zone: Europe/Helsinki}
- {name: weekdays, url: 'https://hook/', title: weekdays, quiet: ['sat 00:00-09:00', sun], time_zone: UTC}
- {name: one, url: 'https://hook/', title: 'one {{range .Alerts}}{{.Labels.freezer | toUpper}}{{end}}', match: [freezer=a], resolved: false}
- {name: nobody, url: 'https://hook/', title: nobody, match: [severity!=critical]}
- {name: nag, url: 'https://hook/', title: nag, repeat: 1h, match: ['freezer=~"b.*"']}`)
		w.leads(func() {
			w.turns(alert.Firing, "a")
			time.Sleep(time.Minute)
			w.expect("one A")
			time.Sleep(4 * time.Hour) // 06:00 in Helsinki
			w.expect("day")
			w.turns(alert.Resolved, "a")
			time.Sleep(time.Minute)
			w.expect("day")
			w.turns(alert.Firing, "b")
			w.set(func() {
				w.active = []alert.Active{{ID: "b", Group: "cold", Rule: "TooWarm", State: alert.Firing, Since: time.Now().UnixMicro(), Labels: []alert.Label{{Name: "freezer", Value: "b"}}}}
			})
			time.Sleep(time.Minute)
			if got := strings.Join(w.heard(), " "); got != "day nag" && got != "nag day" {
				t.Error(got)
			}
			time.Sleep(2*time.Hour + time.Minute)
			w.expect("nag", "nag")
			w.set(func() { w.active = nil })
			time.Sleep(3 * time.Hour)
			w.expect("weekdays")
		})
	})
}

// TestSilence: a silenced alert notifies nobody, until the silence ends and it still fires.
func TestSilence(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: boss, url: 'https://hook/', repeat: 10m}]")
		match, err := alert.ParseMatchers("freezer=a")
		if err != nil {
			t.Fatal(err)
		}
		w.leads(func() {
			w.set(func() { w.silences = alert.Silences{{Match: match}} })
			w.turns(alert.Firing, "a", "b")
			time.Sleep(time.Minute)
			w.expect("TooWarm: b")
			w.set(func() { w.silences = nil })
			w.turns(alert.Firing, "a") // as the engine reports it when a silence ends
			time.Sleep(time.Minute)
			w.expect("TooWarm: a")
			w.set(func() {
				w.active = []alert.Active{{ID: "b", Group: "cold", Rule: "TooWarm", State: alert.Firing, Since: time.Now().UnixMicro(), Acked: &alert.Ack{}}}
			})
			time.Sleep(time.Hour)
			w.expect()
		})
	})
}

// TestHeartbeat: somebody outside hears that the cluster is alive, and no alerts.
func TestHeartbeat(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: watchdog, url: 'https://hook/', heartbeat: 1m}]")
		w.leads(func() { w.turns(alert.Firing, "a"); time.Sleep(10*time.Minute + 10*time.Second) })
		time.Sleep(time.Hour) // nobody leads
		w.expect()
		if w.heartbeats != 10 {
			t.Errorf("%d calls in ten minutes", w.heartbeats)
		}
		for _, c := range w.ob.Cursors() {
			if c.UpTo == 0 {
				t.Error("alerts are kept for a watchdog")
			}
		}
	})
}

// TestNewReceiver: who is declared while something fires hears of it, once.
func TestNewReceiver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.active = []alert.Active{{ID: "b", Group: "cold", Rule: "TooWarm", State: alert.Firing, Since: 1, Labels: []alert.Label{{Name: "freezer", Value: "b"}}}, {ID: "c", Group: "cold", Rule: "TooWarm", State: alert.Pending}}
		w.ob.RegisterReceivers(nil)
		w.ob.RegisterReceivers([]string{"boss"})
		w.leads(func() { time.Sleep(time.Minute) })
		w.expect("TooWarm: b")
		w.leads(func() { time.Sleep(time.Hour) })
		w.expect()
	})
}

// TestClosed: what is pending again after it was closed is notified as closed.
func TestClosed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.leads(func() {
			w.turns(alert.Firing, "a")
			time.Sleep(time.Minute)
			w.take()
			w.why = "closed by anna"
			w.turns(alert.Resolved, "a")
			w.why = ""
			w.turns(alert.Pending, "a")
			time.Sleep(time.Minute)
			if got := w.take(); len(got) != 1 || !strings.Contains(got[0].Text, "closed by anna") {
				t.Errorf("%+v", got)
			}
		})
	})
}

// phone is a service for people that answers as it likes.
type phone func(r *http.Request, body string) (status int, answer string)

func (p phone) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	status, answer := p(r, string(body))
	head := http.Header{}
	if status == http.StatusTooManyRequests {
		head.Set("Retry-After", answer)
	}
	return &http.Response{StatusCode: status, Status: fmt.Sprint(status), Header: head, Body: io.NopCloser(strings.NewReader(answer))}, nil
}

// TestStorm: alerts that never stop changing do not mean messages that never stop.
func TestStorm(t *testing.T) {
	suite.Slow(t)
	bubble.Test(t, func(t *testing.T) {
		w, n := newWorld(t, "[{name: boss, url: 'ntfy://ntfy.sh/x', wait: 0s}]"), 0
		w.network = phone(func(*http.Request, string) (int, string) { n++; return 200, "{}" })
		w.leads(func() {
			for i := range 3600 {
				w.turns([]alert.State{alert.Firing, alert.Resolved}[i%2], "x")
				time.Sleep(time.Second)
			}
		})
		if n < 60 || n > 75 {
			t.Errorf("%d messages in an hour", n)
		}
	})
}

// TestPrograms: a program hears of each of 3,000 alerts that begin and end together, and with wait: 0s of every change in its order.
func TestPrograms(t *testing.T) {
	suite.Slow(t)
	var all []string
	for i := range 3000 {
		all = append(all, fmt.Sprint("freezer-", i))
	}
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		w.leads(func() {
			for _, state := range []alert.State{alert.Firing, alert.Resolved} {
				w.turns(state, all...)
				time.Sleep(15 * time.Second)
				told := map[string]string{}
				for _, m := range w.take() {
					for _, a := range m.Alerts {
						told[a.Labels["freezer"]] += a.State
					}
				}
				if len(told) != len(all) || told["freezer-7"] != string(state) {
					t.Errorf("%s: %d alerts were told, freezer-7 is %q", state, len(told), told["freezer-7"])
				}
			}
		})
	})
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: tickets, url: 'https://hook/', wait: 0s}]")
		w.leads(func() {
			for range 20 {
				w.turns(alert.Firing, "a", "b")
				w.turns(alert.Resolved, "a")
			}
			time.Sleep(5 * time.Second)
			var got []string
			for _, m := range w.take() {
				for _, a := range m.Alerts {
					if a.Labels["freezer"] == "a" {
						got = append(got, fmt.Sprint(a.Seq, a.State))
					}
				}
			}
			if len(got) != 40 || got[0] != "1firing" || got[39] != "40resolved" {
				t.Errorf("of 40 changes %d were told: %v", len(got), got)
			}
		})
	})
}

// TestFaults: during an hour of faults each alert is taken once. Only what a service took without an answer comes again.
func TestFaults(t *testing.T) {
	suite.Slow(t)
	seeds := uint64(3)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		bubble.Test(t, func(t *testing.T) {
			t.Setenv("SIGNALBOX_SECRET_KEY", "123456789:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
			w := newWorld(t, "[{name: boss, url: 'telegram://${env:SIGNALBOX_SECRET_KEY}@telegram?chats=-1', wait: 0s}]")
			r, taken, unclear := rand.New(rand.NewPCG(seed, 0)), map[string]int{}, map[string]int{}
			name := regexp.MustCompile(`F\d\d\d`)
			hour := time.Now().Add(time.Hour)
			w.network = phone(func(req *http.Request, body string) (int, string) {
				names := name.FindAllString(body, -1)
				slices.Sort(names)
				fault := r.IntN(7)
				if time.Now().After(hour) {
					fault = 6
				}
				switch fault {
				case 0:
					return 502, "<html>Bad Gateway</html>"
				case 1:
					return 200, "<html>Please log in</html>"
				case 2:
					return 429, "90"
				case 3: // it has the message, and does not say so
					for _, n := range slices.Compact(names) {
						unclear[n]++
					}
					<-req.Context().Done()
					return 500, ""
				}
				for _, n := range slices.Compact(names) {
					taken[n]++
				}
				return 200, `{"ok":true}`
			})
			w.leads(func() {
				for i := range 12 {
					w.turns(alert.Firing, fmt.Sprintf("F%03d", i))
					time.Sleep(5 * time.Minute)
				}
				time.Sleep(20 * time.Minute)
			})
			for i := range 12 {
				if n := fmt.Sprintf("F%03d", i); taken[n] != 1 {
					t.Errorf("seed %d: %s was taken %d times, and %d times without an answer", seed, n, taken[n], unclear[n])
				}
			}
		})
	}
}

// TestUnclear: after a message without an answer, which may have arrived, people hear how it is now, though it is as it was before that message.
func TestUnclear(t *testing.T) {
	for _, leaders := range []int{1, 2} {
		bubble.Test(t, func(t *testing.T) {
			w, got, answers := newWorld(t, "[{name: boss, url: 'ntfy://ntfy.sh/x', wait: 0s}]"), []string{}, true
			w.network = phone(func(r *http.Request, _ string) (int, string) {
				w.mu.Lock()
				defer w.mu.Unlock()
				if got = append(got, r.Header.Get("Title")); answers {
					return 200, "{}"
				}
				return 504, "Gateway Timeout"
			})
			w.leads(func() {
				w.turns(alert.Firing, "F1")
				time.Sleep(time.Minute)
				w.set(func() {
					answers, w.active = false, []alert.Active{{ID: "F1", Group: "cold", Rule: "TooWarm", State: alert.Firing, Since: time.Now().UnixMicro()}}
				})
				w.turns(alert.Resolved, "F1")
				time.Sleep(time.Second)
				w.turns(alert.Firing, "F1")
				if leaders == 1 {
					w.set(func() { answers = true })
					time.Sleep(time.Minute)
				}
			})
			w.set(func() { answers = true })
			w.leads(func() { time.Sleep(time.Minute) })
			if last := got[len(got)-1]; len(got) < 3 || last != "TooWarm: F1" {
				t.Errorf("%d leaders: F1 is too warm, and people heard %q", leaders, got)
			}
		})
	}
}

// TestUnclearSilence: who may know of an alert, from a message without an answer, hears that it is over, though it was silenced meanwhile.
func TestUnclearSilence(t *testing.T) {
	match, err := alert.ParseMatchers("alertname=TooWarm")
	if err != nil {
		t.Fatal(err)
	}
	bubble.Test(t, func(t *testing.T) {
		w, got := newWorld(t, "[{name: boss, url: 'ntfy://ntfy.sh/x', wait: 0s}]"), []string{}
		w.network = phone(func(r *http.Request, _ string) (int, string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if got = append(got, r.Header.Get("Title")); len(got) <= 2 { // with a picture and without
				return 504, "Gateway Timeout"
			}
			return 200, "{}"
		})
		w.leads(func() {
			w.turns(alert.Firing, "F1")
			time.Sleep(2 * time.Second)
			w.set(func() { w.silences = alert.Silences{{Match: match}} })
			time.Sleep(time.Minute)
			w.turns(alert.Resolved, "F1")
			time.Sleep(time.Minute)
		})
		if got[len(got)-1] != "Over: TooWarm: F1" {
			t.Errorf("people heard %q", got)
		}
	})
}

// TestAddresses: of several chats each has its own result.
func TestAddresses(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Setenv("SIGNALBOX_SECRET_KEY", "123456789:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")
		w := newWorld(t, "[{name: boss, url: 'telegram://${env:SIGNALBOX_SECRET_KEY}@telegram?chats=-1,-2,-3', wait: 0s}]")
		got, back := map[string]int{}, false
		w.network = phone(func(_ *http.Request, body string) (int, string) {
			chat := regexp.MustCompile(`-[123]\b`).FindString(strings.ReplaceAll(body, "\r\n", " "))
			w.mu.Lock()
			defer w.mu.Unlock()
			if chat == "-2" && !back {
				return 403, `{"ok":false,"error_code":403,"description":"Forbidden: bot was kicked"}`
			}
			got[chat]++
			return 200, `{"ok":true}`
		})
		want := func(want string) {
			t.Helper()
			w.set(func() {
				if fmt.Sprint(got) != want {
					t.Errorf("messages by chat: %v, want %s", got, want)
				}
			})
		}
		w.leads(func() {
			w.turns(alert.Firing, "a")
			time.Sleep(time.Hour)
			want("map[-1:1 -3:1]")
			w.set(func() { back = true })
			w.turns(alert.Firing, "b")
			time.Sleep(time.Minute)
			want("map[-1:2 -2:1 -3:2]") // one message about both
		})
		w.leads(func() { time.Sleep(time.Minute) })
		want("map[-1:2 -2:1 -3:2]")
	})
}

// TestPatience: a service is left alone for as long as it wants, and hears each alert once.
func TestPatience(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		t.Setenv("SIGNALBOX_SECRET_URL", "discord://token@123")
		w := newWorld(t, "[{name: boss, url: 'env:SIGNALBOX_SECRET_URL', wait: 0s}]")
		var calls []time.Duration
		begin := time.Now()
		w.network = phone(func(*http.Request, string) (int, string) {
			calls = append(calls, time.Since(begin).Round(time.Second))
			if time.Since(begin) < 40*time.Second {
				return 429, "40"
			}
			return 204, ""
		})
		w.leads(func() { w.turns(alert.Firing, "a"); time.Sleep(10 * time.Minute) })
		if len(calls) != 2 || calls[1] < 40*time.Second || calls[1] > 43*time.Second {
			t.Errorf("calls after %v", calls)
		}
	})
}

// TestKnownAlert: people who know of an alert hear that it is over, also while it is silenced, from whoever leads then; and of no other one.
func TestKnownAlert(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, boss)
		match, err := alert.ParseMatchers("alertname=TooWarm")
		if err != nil {
			t.Fatal(err)
		}
		w.leads(func() {
			w.turns(alert.Firing, "a")
			time.Sleep(time.Minute)
			w.expect("TooWarm: a")
			w.set(func() { w.silences = alert.Silences{{Match: match}} })
			w.turns(alert.Firing, "b")
			time.Sleep(time.Minute)
			w.turns(alert.Resolved, "a", "b")
			time.Sleep(time.Minute)
			w.expect("Over: TooWarm: a")
			w.set(func() { w.silences = nil })
			w.turns(alert.Firing, "c")
			time.Sleep(time.Minute)
			w.expect("TooWarm: c")
		})
		w.silences = alert.Silences{{Match: match, Since: time.Now().UnixMicro()}}
		time.Sleep(time.Minute)
		w.turns(alert.Resolved, "c")
		w.leads(func() { time.Sleep(time.Minute) })
		w.expect("Over: TooWarm: c")
	})
}

// TestAlertmanagerBelieves: Alertmanager never believes that an alert is over which still fires, and hears of none that nobody should hear of.
func TestAlertmanagerBelieves(t *testing.T) {
	match, err := alert.ParseMatchers("alertname=TooWarm")
	if err != nil {
		t.Fatal(err)
	}
	for _, how := range []string{"silenced", "quiet", "refused for a while"} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, "[{name: am, url: 'alertmanager+http://am1:9093,am2:9093'"+map[string]string{"quiet": ", quiet: ['00:10-06:00'], time_zone: UTC"}[how]+"}]")
			until, refuses := map[string]time.Time{}, false
			w.network = phone(func(r *http.Request, body string) (int, string) {
				w.mu.Lock()
				defer w.mu.Unlock()
				if refuses {
					return 500, "no"
				}
				var list []struct {
					Labels map[string]string
					EndsAt time.Time
				}
				if err := json.Unmarshal([]byte(body), &list); err != nil {
					t.Error(err)
				}
				for _, a := range list {
					name := r.URL.Host + " " + a.Labels["freezer"]
					if last, known := until[name]; known && time.Now().After(last) {
						t.Errorf("%s: %s was over from %s to %s", how, name, last, time.Now())
					}
					until[name] = a.EndsAt
				}
				return 200, ""
			})
			fires := func(freezer string) {
				w.turns(alert.Firing, freezer)
				w.set(func() {
					now := time.Now().UnixMicro()
					w.active = append(w.active, alert.Active{ID: freezer, Group: "cold", Rule: "TooWarm", State: alert.Firing, Since: now, Episode: now, Seq: 1, Labels: []alert.Label{{Name: "freezer", Value: freezer}, {Name: "severity", Value: w.severity}}})
				})
			}
			w.leads(func() {
				fires("a")
				time.Sleep(11 * time.Minute)
				w.set(func() {
					refuses = how == "refused for a while"
					if how == "silenced" {
						w.silences = alert.Silences{{Match: match, Since: time.Now().UnixMicro(), Until: time.Now().Add(time.Hour).UnixMicro()}}
					}
				})
				time.Sleep(5 * time.Minute)
				w.set(func() { refuses = false })
				time.Sleep(5 * time.Minute)
			})
			w.leads(func() { // another node leads
				fires("b")
				time.Sleep(30 * time.Minute)
				w.set(func() {
					_, told := until["am2:9093 b"]
					if len(until) != map[bool]int{true: 4, false: 2}[told] || told != (how == "refused for a while") || time.Now().After(until["am1:9093 a"]) {
						t.Errorf("%s: at %s Alertmanager believes %v", how, time.Now(), until)
					}
				})
			})
		})
	}
}

// TestHabits: what people write first is taken, or answered with what to write.
func TestHabits(t *testing.T) {
	for text, want := range map[string]string{
		"url: 'ntfy://ntfy.sh/x'\nquiet: ['22-6', 'Sat, Sun', 'fri 18-24']": "",
		"url: 'https://ntfy.sh/x'":         "write ntfy://ntfy.sh/TOPIC",
		"url: 'mailto:boss@example.com'":   "smtp://mail.example.com",
		"url: 'smtp://boss@example.com'":   "a part of this address is missing",
		"url: 'smtp://u:p@example.com/'":   "${file:smtp.key}",
		"url: x\nquiet: ['25:00-06:00']":   "not a valid URL",
		"url: 'ntfy://h/x'\nquiet: [25-6]": "is not a time range",
	} {
		err := notify.Check(func(into any) error { return yaml.Unmarshal([]byte(text), into) })
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

package notify_test

import (
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
)

// An alert fires before the receiver can be told. The receiver must hear of its start before it hears that it is over.
func TestOnlyAnAnnouncedAlertIsResolved(t *testing.T) {
	const hook = "url: 'http://127.0.0.1/hook'"
	declare := func(w *world, name, keys string) {
		w.set(func() {
			w.receivers = []ddl.Document{{Kind: ddl.KindReceiver, Name: name, Text: "{name: " + name + ", " + hook + keys + "}"}}
			w.ob.RegisterReceivers([]string{name})
		})
	}

	for name, c := range map[string]struct {
		keys     string
		silenced bool
		reveal   func(*world)
	}{
		"a new receiver": {keys: ", match: [freezer=f2]", reveal: func(w *world) { declare(w, "new", "") }},
		"a wider match":  {keys: ", match: [freezer=f2]", reveal: func(w *world) { declare(w, "boss", "") }},
		"a silence ends": {silenced: true, reveal: func(w *world) {
			w.set(func() { w.silences = nil })
			w.turns(alert.Firing, "f1")
		}},
	} {
		for lasts, want := range map[time.Duration][]string{
			5 * time.Second: {"Came and went"},
			time.Minute:     {"TooWarm", "Over"},
		} {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, "[{name: boss, "+hook+c.keys+"}]")
				if c.silenced {
					w.silences = alert.Silences{{Match: nil}} // matches every alert
				}

				w.leads(func() {
					time.Sleep(time.Minute)
					w.turns(alert.Firing, "f1")
					w.set(func() {
						w.active = []alert.Active{{ID: "f1", Group: "cold", Rule: "TooWarm", State: alert.Firing, Seq: 1,
							Episode: w.began["f1"], Since: w.began["f1"], Labels: []alert.Label{{Name: "freezer", Value: "f1"}}}}
					})
					time.Sleep(time.Minute)

					c.reveal(w)
					time.Sleep(lasts)
					w.set(func() { w.active = nil })
					w.turns(alert.Resolved, "f1")
					time.Sleep(time.Minute)
				})

				if got := w.heard(); !slices.EqualFunc(got, want, strings.HasPrefix) {
					t.Errorf("%s, and the alert lasts %v: got %q, want %q", name, lasts, got, want)
				}
			})
		}
	}
}

// At an upgrade, a second device joins an alert that the devices of a rule had shared.
func TestADeviceThatJoinsASharedAlertIsNoNews(t *testing.T) {
	for _, keys := range []string{
		"url: 'alertmanager+http://127.0.0.1'",
		"url: 'http://127.0.0.1/hook', wait: 0s",
		"url: 'http://127.0.0.1/hook', repeat: 5m",
		"url: 'http://127.0.0.1/hook', after: 5m",
	} {
		bubble.Test(t, func(t *testing.T) {
			var requests atomic.Int32
			w := newWorld(t, "[{name: boss, "+keys+"}]")
			w.network = countingTransport{&requests}

			w.leads(func() {
				time.Sleep(time.Minute)
				w.why = alert.InheritedReason
				w.turns(alert.Firing, "f2")
				w.set(func() {
					w.active = []alert.Active{{ID: "f2", Group: "cold", Rule: "TooWarm", State: alert.Firing, Seq: 1,
						Episode: w.began["f2"], Since: w.began["f2"], Reason: w.why}}
				})
				time.Sleep(20 * time.Minute)
				if n := requests.Load(); n > 0 {
					t.Errorf("%s: %d requests", keys, n)
				}

				w.why = "the shared alert is over"
				w.set(func() {
					w.active = slices.Clone(w.active)
					w.active[0].Reason = w.why
				})
				w.turns(alert.Firing, "f2")
				time.Sleep(6 * time.Minute)
				if requests.Load() == 0 {
					t.Errorf("%s: no request after the shared alert", keys)
				}
			})
		})
	}
}

type countingTransport struct{ requests *atomic.Int32 }

func (c countingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	c.requests.Add(1)
	return &http.Response{StatusCode: http.StatusOK, Status: "200 OK", Body: http.NoBody}, nil
}

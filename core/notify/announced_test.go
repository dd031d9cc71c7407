package notify_test

import (
	"slices"
	"strings"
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

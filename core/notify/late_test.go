package notify_test

import (
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/engine/alert"
)

func TestLateEpisodeNotifiesWithItsRealTimes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := newWorld(t, "[{name: boss, url: 'http://127.0.0.1/hook', resolved: false, time_zone: UTC}]")
		time.Sleep(time.Hour)
		start := time.Now().Add(-30 * time.Minute)
		for freezer, optedIn := range map[string]bool{"f1": true, "f2": false} {
			fired := alert.Transition{ID: freezer, Group: "cold", Rule: "TooWarm", From: alert.Inactive, To: alert.Firing,
				Episode: start.UnixMicro(), At: start.UnixMicro(), Historical: true,
				Labels: []alert.Label{{Name: "freezer", Value: freezer}}, Incident: &alert.Incident{Late: optedIn, Value: "-2"}}
			ended := fired
			ended.From, ended.To = alert.Firing, alert.Resolved
			ended.At += 300e6
			w.index++
			w.ob.Append(w.index, 1, nil, []alert.Transition{fired, ended})
		}
		for range 2 { // the next leader does not repeat it
			w.leads(func() { time.Sleep(time.Minute) })
		}
		got := w.take()
		if len(got) != 1 || got[0].Title != "Late: TooWarm: f1" {
			t.Fatalf("%d messages: %+v", len(got), got)
		}
		if !strings.Contains(got[0].Text, "-2 °C, reported late, from 00:30 UTC to 00:35 UTC") {
			t.Error(got[0].Text)
		}
		if a := got[0].Alerts[0]; a.Labels["late"] != "true" || !a.StartsAt.Equal(start) || a.Fingerprint == "f1" {
			t.Errorf("%+v", a)
		}
	})
}

func TestLateEpisodesShareOneSummary(t *testing.T) {
	for receiver, want := range map[string]int{"wait: 0s": 1, `payload: '{"on": {{ eq .Status "firing" }}}'`: 0} {
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, "\n  - name: boss\n    url: http://127.0.0.1/hook\n    "+receiver)
			w.leads(func() {
				for _, bus := range []string{"b1", "b2", "b3"} {
					time.Sleep(3 * time.Second)
					at := time.Now().Add(-time.Hour).UnixMicro()
					w.set(func() { w.index++ })
					w.ob.Append(w.index, 1, nil, []alert.Transition{{ID: bus, Group: "cold", Rule: "TooWarm", From: alert.Firing,
						To: alert.Resolved, Episode: at, At: at, Historical: true, Incident: &alert.Incident{Late: true}}})
				}
				time.Sleep(time.Minute)
			})

			if got := w.take(); len(got) != want || (want > 0 && len(got[0].Alerts) != 3) {
				t.Errorf("with %s: %+v", receiver, got)
			}
		})
	}
}

package notify

import (
	"strings"
	"testing"
	"time"

	"signalbox/engine/alert"
	"signalbox/internal/yamlfile"
)

func TestAnEndedEpisodeNamesItsExtreme(t *testing.T) {
	w := writer{r: &receiver{zone: time.UTC}}
	for _, c := range []struct {
		limit, cleared string
		episodes       [][2]float64
		want           string
	}{
		{"10", "61.5", [][2]float64{{7.25, 9}}, "value 61.5, lowest 7.25, limit 10, from"},
		{"8", "4", [][2]float64{{9, 14}, {8.5, 10}}, "value 4, highest 14, limit 8, from"},
		{"10", "11", [][2]float64{{10, 10}}, "value 11, was 10, limit 10, from"},
		{"", "5", [][2]float64{{1, 9}}, "value 5, lowest 1, highest 9, from"},
		{"", "1", [][2]float64{{1, 1}}, "value 1, from"},
	} {
		n := &change{was: alert.Inactive}
		for _, x := range c.episodes {
			incident := &alert.Incident{Min: x[0], Max: x[1], Known: true}
			n.add(alert.Transition{Seq: 1, From: alert.Inactive, To: alert.Firing, Incident: incident})
			n.add(alert.Transition{Seq: 2, From: alert.Firing, To: alert.Resolved, Incident: incident,
				Value: c.cleared, Limit: c.limit})
		}
		if got := w.line(n, true); !strings.Contains(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestAPayloadNamesTheExtremes(t *testing.T) {
	n, err := yamlfile.Parse("r.yaml", []byte(`{low: "{{ .MinValue }}", high: '{{ printf "%.0f" .MaxValue }}'}`))
	if err != nil {
		t.Fatal(err)
	}
	p, err := parsePayload(n[0])
	if err != nil {
		t.Fatal(err)
	}
	for want, incident := range map[string]*alert.Incident{
		`{"low":7.25,"high":"19"}`: {Extremes: alert.Extremes{Known: true, Min: 7.25, Max: 19.1}},
		`{"low":"","high":""}`:     nil,
	} {
		c := &change{To: alert.Resolved, Value: "61.5", Incident: incident}
		if got := new(Notifier).body(&receiver{payload: p, zone: time.UTC}, c); string(got) != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

package mqtt

import (
	"strings"
	"testing"
	"time"

	"signalbox/edge/source"
)

func TestWhoEndsTheConnections(t *testing.T) {
	for name, c := range map[string]struct {
		seconds     []float64
		behindProxy bool
		want        string
	}{
		"a proxy":                     {[]float64{30, 30.2, 30.1}, false, "advice"},
		"a proxy after a restart":     {[]float64{30, 4, 30, 30, 30, 30, 30}, false, "advice"},
		"a second client":             {[]float64{17, 41, 28}, false, "problem"},
		"a client that returns soon":  {[]float64{1, 1, 1}, false, "problem"},
		"a client like a proxy":       {[]float64{30, 29, 28}, false, "advice"},
		"that client, after backoffs": {[]float64{30, 29, 28, 22}, false, "problem"},
		"an idle timeout":             {[]float64{20, 45, 31}, false, "problem"},
		"a declared idle timeout":     {[]float64{20, 45, 31}, true, ""},
		"a client behind a proxy":     {[]float64{1, 2, 4}, true, "problem"},
		"a connection that lasts":     {[]float64{30, 30, 30, 61}, false, ""},
	} {
		s := &Source{Queue: source.NewQueue("mqtt"), now: time.Now, connected: time.Now(), stats: Stats{Connected: true},
			cfg: Config{MaxBackoff: 30 * time.Second, BehindProxy: c.behindProxy}}
		for _, seconds := range c.seconds {
			s.noteEnd(time.Duration(seconds * float64(time.Second)))
		}

		status, stats := s.Status(), s.Stats()
		got := strings.Repeat("advice", len(status.Warnings)) + strings.Repeat("problem", len(status.NotReady))
		if got != c.want || stats.Fought() != (c.want == "problem") {
			t.Errorf("%s: %+v, want %q", name, status, c.want)
		}
		for _, message := range append(status.Warnings, status.NotReady...) {
			if !strings.Contains(message, "mqtt.behind_proxy") {
				t.Errorf("%s: %s", name, message)
			}
		}
	}
}

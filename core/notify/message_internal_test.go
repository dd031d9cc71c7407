package notify

import (
	"strings"
	"testing"
	"time"

	"signalbox/engine/alert"
)

func TestALineNamesItsDeviceOnce(t *testing.T) {
	w := writer{r: &receiver{zone: time.UTC}}
	for summary, before := range map[string]string{"bus 104 door 2: open": "", "door 2 of 104, open": "", "bus 104 is open for 20 s": "104, 2: "} {
		n := &change{To: alert.Firing, Labels: []alert.Label{{Name: "bus", Value: "104"}, {Name: "door", Value: "2"}},
			Annotations: []alert.Label{{Name: "summary", Value: summary}}}
		if got := w.line(n, true); !strings.HasPrefix(got, before+summary) {
			t.Errorf("%s: %q", summary, got)
		}
	}
}

package endpoint

import (
	"strings"
	"testing"

	"signalbox/internal/condition"
)

func TestARetractedPointIsReported(t *testing.T) {
	r := newReceiver(t)
	s := open(t, Options{URL: r.URL})
	b := points(7, "a:kept", "b:gone")
	b.Deleted[1] = true
	b.OfJob = true
	b.Correction = true
	expect(t, s, r, `events,van=a event="kept" 7000000000`+"\n", b)

	got := s.Conditions()
	const remedy = "sinks sync erp --table events --from 1970-01-01T00:00:07Z --to 1970-01-01T00:00:08Z"
	if len(got) != 1 || got[0].Code != condition.RetractionUnsent || !strings.HasSuffix(got[0].Message, remedy) {
		t.Errorf("got %v", got)
	}
}

package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/recording"
)

// meters returns four rounds of messages, each meter on its own topic.
func meters(n int) (out []recording.Message) {
	for i := range 4 * n {
		out = append(out, recording.Message{
			Topic:   fmt.Sprintf("homes/m%05d/meter", i%n),
			Payload: fmt.Appendf(nil, `{"temp":%d.5,"power":%d.25}`, i%n%30, i%900),
			At:      start.Add(time.Duration(i) * 15 * time.Second / time.Duration(n)),
		})
	}
	return out
}

func TestIntervalOfMoreDevicesThanTheSampleHolds(t *testing.T) {
	suite.Slow(t)
	if rules := found(t, meters(model.MaxReadings+100), Options{}).RulesYAML(); !strings.Contains(rules, "absent_for: 5m") {
		t.Error(rules)
	}
}

func BenchmarkManyTopics(b *testing.B) {
	messages := meters(10_000)
	for b.Loop() {
		if _, err := Find(messages, Options{}); err != nil {
			b.Fatal(err)
		}
	}
}

package up

import (
	"slices"
	"testing"

	"signalbox/edge"
	"signalbox/edge/source/mqtt"
)

func TestOwnOutputIsNoDevice(t *testing.T) {
	o := newListener(plugs(func(*edge.Config) {}), nil)
	for range 2 { // before and after the declarations are known
		for _, topic := range []string{"kitchen/state/g/r/1", "kitchen/fridge", "signs/bus-7", "signs/tram-7"} {
			var m mqtt.Heard
			m.Topic = topic
			m.Payload = []byte(`{"n": 1}`)
			o.hear(m)
		}
		o.ignoreOutputs([]string{"kitchen"}, []string{"signs/bus-{id}"})
		if !slices.Equal(o.topics, []string{"kitchen/fridge", "signs/tram-7"}) {
			t.Errorf("reported: %q", o.topics)
		}
	}
}

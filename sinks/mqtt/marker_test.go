package mqtt

import (
	"slices"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/sinks"
)

func TestMarkers(t *testing.T) {
	broker := devservices.Mosquitto(t)
	open := func(cluster, prefix string) (*Sink, sinks.Marker) {
		s := openTest(t, Options{Brokers: []string{broker.URL}, Prefix: prefix})
		m := sinks.Marker{Cluster: cluster, Last: 1}
		s.SetCluster(cluster, "")
		if err := s.Mark(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		return s, m
	}
	open("elsewhere", "fleet/east")
	_, south := open("south", "fleet")
	north, own := open("north", "fleet")
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		got, err := north.Markers(t.Context())
		if len(got) == 2 && slices.Contains(got, south) && slices.Contains(got, own) {
			return
		}
		if err != nil || time.Now().After(end) {
			t.Fatalf("markers %v, %v", got, err)
		}
	}
}

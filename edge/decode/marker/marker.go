// Package marker recognizes cluster markers: the messages with which a Signalbox cluster records that it has written to
// a broker (see sinks.Marker). They are not readings.
package marker

import (
	"bytes"
	"encoding/json"
	"strings"

	"signalbox/sinks"
)

// Is reports whether a message is a cluster's marker. The prefix is configurable and a device may have a similar topic,
// so the payload must be exactly that of the cluster in the topic. AMQP shows an MQTT topic with dots.
func Is(topic string, payload []byte) bool {
	if !bytes.HasPrefix(payload, []byte(`{"cluster":`)) {
		return false
	}

	var m sinks.Marker
	decoder := json.NewDecoder(bytes.NewReader(payload))
	decoder.DisallowUnknownFields()
	if decoder.Decode(&m) != nil || m.First == 0 || m.Last == 0 {
		return false
	}
	return strings.HasSuffix(topic, "/cluster/"+m.Cluster) || strings.HasSuffix(topic, ".cluster."+m.Cluster)
}

package decode

import "testing"

func TestAClusterMarkerIsKnownByTopicAndPayload(t *testing.T) {
	const marker = `{"cluster":"7f","first":1,"last":2}`
	d, err := New([]Mapping{{Topic: "#"}})
	if err != nil {
		t.Fatal(err)
	}
	for message, ignored := range map[[2]string]bool{
		{"signalbox/cluster/7f", marker}:                                     true,
		{"signalbox.cluster.7f", marker}:                                     true,
		{"a/b/cluster/7f", `{"cluster":"7f","was":"6e","first":1,"last":2}`}: true,
		{"north/cluster/80", marker}:                                         false,
		{"north/meter/7f", marker}:                                           false,
		{"north/cluster/7f", `{"cluster":"7f"}`}:                             false,
		{"north/cluster/7f", `{"cluster":"7f","first":1,"last":2,"kwh":3}`}:  false,
	} {
		readings, rejected := d.Decode(Message{Topic: message[0], Payload: []byte(message[1])})
		if (readings+rejected == 0) != ignored {
			t.Errorf("%q: %d readings, %d rejected", message, readings, rejected)
		}
	}
}

package discover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/edge/recording"
)

func TestRecordKeysAreKeyCandidates(t *testing.T) {
	for name, c := range map[string]struct {
		payload string
		devices int
		key     string
	}{
		"JSON":          {`{"temperature":-18.5}`, 3, "device_key"},
		"plain value":   {`-18.5`, 3, "device_key"},
		"line protocol": {`cold temperature=-18.5`, 3, "device_key"},
		"a fleet":       {`{"temperature":-18.5}`, 300, "device_key"},
		"also a field":  {`{"freezer":"KEY","temperature":-18.5}`, 3, "freezer"},
		"random":        {`{"temperature":-18.5}`, 900, ""},
	} {
		var heard Listener
		for i := range 900 {
			key := fmt.Sprintf("F%03d", i%c.devices)
			sent := start.Add(time.Duration(i/c.devices)*10*time.Second - time.Hour)
			heard.Add(recording.Message{Topic: "cold", Key: key, At: start, Sent: sent,
				Payload: []byte(strings.Replace(c.payload, "KEY", key, 1))})
		}
		f := found(t, heard.Messages(), Options{})
		if key := strings.Join(f.Streams[0].Keys(), ","); key != c.key {
			t.Errorf("%s: the key is %q, want %q", name, key, c.key)
		}
		if rows := len(newest(t, f)); c.key != "" && (rows != c.devices || f.Streams[0].LongestGap != 10*time.Second) {
			t.Errorf("%s: %d rows, interval %v", name, rows, f.Streams[0].LongestGap)
		}
	}
}

package mqtt

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"signalbox/sinks/sinktest"
)

// forbiddingProxy forwards to the broker, and closes the connection of whoever publishes a forbidden table.
func forbiddingProxy(t *testing.T, target string, table *atomic.Pointer[string]) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	forbidden := func(p packets.ControlPacket) bool {
		publish, ok := p.(*packets.PublishPacket)
		name := table.Load()
		return ok && name != nil && strings.Contains(publish.TopicName, "/table/"+*name)
	}
	forward := func(client net.Conn) {
		defer client.Close()
		broker, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer broker.Close()
		go io.Copy(client, broker)
		for {
			if p, err := packets.ReadPacket(client); err != nil || forbidden(p) || p.Write(broker) != nil {
				return
			}
		}
	}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			go forward(client)
		}
	}()
	return "tcp://" + l.Addr().String()
}

func parseRows(messages map[string][]byte) (map[[16]byte]sinktest.Row, error) {
	out := map[[16]byte]sinktest.Row{}
	for _, payload := range messages {
		var m struct {
			sinktest.Row
			ID    string
			Cells map[string]any `json:"row"`
		}
		if err := json.Unmarshal(payload, &m); err != nil {
			return nil, err
		}
		id, err := hex.DecodeString(m.ID)
		if err != nil {
			return nil, err
		}
		m.Values = map[string]string{}
		for name, v := range m.Cells {
			if v != nil {
				m.Values[name] = fmt.Sprint(v)
			}
		}
		out[[16]byte(id)] = m.Row
	}
	return out, nil
}

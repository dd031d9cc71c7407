package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"
)

func compactBatch(seq uint64, body []byte) *BatchMessage {
	return &BatchMessage{Epoch: 7, Seq: seq, Hash: HashBody(body), Size: uint32(len(body)), Payload: body}
}

// The plain encoding is the reference. The run is long enough for the window to slide and the table to wrap.
func TestCompactMessagesExpandToTheOriginal(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var bodies [][]byte
	for _, size := range []int{1, 3, 90, 120, 600, maxCompactBytes - 1, maxCompactBytes + 1} {
		bodies = append(bodies, make([]byte, size))
	}
	var c Compactor
	var e Expander
	for seq := range uint64(5000) {
		body := bodies[rng.IntN(len(bodies))]
		for range rng.IntN(12) {
			body[rng.IntN(len(body))] = byte(rng.Uint32())
		}
		batch := compactBatch(seq, slices.Insert(bytes.Clone(body), rng.IntN(len(body)), 1))
		batch.First = Name{Epoch: seq % 2, Seq: seq % 2 * 9}
		m := []Message{batch, batch, &Heartbeat{Sent: seq, Others: rng.Int64()}, &Goodbye{}}[rng.IntN(4)]
		got, err := e.Decode(c.Append(nil, m))
		if err != nil || !bytes.Equal(AppendMessage(nil, got), AppendMessage(nil, m)) {
			t.Fatalf("message %d: %v\n got %+v\nwant %+v", seq, err, got, m)
		}
	}
	if len(e.history) > 2*compactWindow {
		t.Errorf("%d bytes of history", len(e.history))
	}
}

func TestCompactFormat(t *testing.T) {
	var c Compactor
	for i, x := range []struct{ body, want string }{
		{"bus_id=b0001 passengers=17 route=R1", "0b70250c07000001" +
			"6275735f69643d62303030312070617373656e676572733d313720726f7574653d523149362120"},
		{"bus_id=b0001 passengers=18 route=R1", "0bef090c07000002622c1938400378e553"},
	} {
		if got := hex.EncodeToString(c.Append(nil, compactBatch(uint64(i+1), []byte(x.body)))); got != x.want {
			t.Errorf("message %d is %s", i, got)
		}
	}
}

func TestDamagedCompactMessagesAreRefused(t *testing.T) {
	wrongHash := compactBatch(1, []byte("readings"))
	wrongHash.Hash[0]++
	for name, raw := range map[string][]byte{
		"empty":            {kindCompact},
		"no distance":      {kindCompact, 0x14, 1},
		"before the start": {kindCompact, 0x94, 1, 2},
		"cut literals":     {kindCompact, 0x50, 1},
		"too large":        {kindCompact, 0x9f, 0xff, 0xff, 0xff, 0xff, 0x7f, 1, 1},
		"nested":           {kindCompact, 0x10, kindCompact},
		"wrong hash":       new(Compactor).Append(nil, wrongHash),
	} {
		if m, err := new(Expander).Decode(raw); !errors.Is(err, errCorrupt) {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
	}
}

func TestFeaturesOfAHandshake(t *testing.T) {
	for value, want := range map[string]Features{
		"":                                {},
		"linger=soon&ack_delay=-1s":       {},
		"future=1&compact=1&ack_delay=1h": {Compact: true, AckDelay: MaxAckDelay},
		AgentFeatures(0).AddTo(http.Header{}).Get(featuresHeader):           {Compact: true, Fleet: true},
		AgentFeatures(time.Second).AddTo(http.Header{}).Get(featuresHeader): {true, time.Second, 9 * time.Second, true},
	} {
		if got := FeaturesOf(http.Header{featuresHeader: {value}}); got != want {
			t.Errorf("%q: %+v, want %+v", value, got, want)
		}
	}
}

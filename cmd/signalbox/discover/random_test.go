package discover

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/sample"
	"signalbox/edge/recording"
)

// world makes devices with messages that nobody has thought of.
var seeds = flag.Int("seeds", 100, "random worlds of devices")

type world struct{ *rand.Rand }

var keyCases = strings.Fields("temp humidity state value id name ts time data level Druck Öl a b c mode x1 x2 door.front in end order items tags type Raum-1 freezer1 freezer2 AA:BB:01 AA:BB:02 unit ok " + `['a','b'] it's "q" a\b {x} $ @ * a[0] % 2 - select alerts`)

func (w world) pick(list ...string) string { return list[w.IntN(len(list))] }

// shape is a function that makes values of a kind, so that the messages of a device look alike.
func (w world) value(depth int) func() any {
	switch n := w.IntN(14); {
	case depth > 0 && n < 3:
		return w.object(depth - 1)
	case depth > 0 && n < 5:
		item, size := w.value(depth-1), w.IntN(4)
		return func() any {
			list := []any{}
			for range size + w.IntN(2) {
				list = append(list, item())
			}
			return list
		}
	case n < 8:
		scale := float64(w.IntN(1000))
		return func() any { return float64(int(w.Float64()*scale*100)) / 100 }
	case n < 9:
		return func() any { return w.IntN(100) }
	case n < 10:
		return func() any { return w.IntN(2) == 0 }
	case n < 11:
		return func() any { return []any{nil, 5.5, "n/a", "low"}[w.IntN(4)] }
	case n < 12:
		form := w.pick("%.1f °C", "%.1f °C", "oil %.1f, air=4 (ok)", "{%.2f}*'7'", "%.2E")
		return func() any { return fmt.Sprintf(form, w.Float64()*50) }
	case n < 13:
		return func() any {
			return time.Unix(1767247205+int64(w.IntN(60)), 0).UTC().Format(w.pick(time.RFC3339, time.RFC3339))
		}
	}
	return func() any {
		return w.pick("open", "closed", "12,5", "0042", "ON", "OFF", "text with blanks", "", fmt.Sprintf("a'%d.5 {} *%d", w.IntN(9), w.IntN(9)))
	}
}

func (w world) object(depth int) func() any {
	members, often := map[string]func() any{}, map[string]bool{}
	for range 1 + w.IntN(5) {
		k := keyCases[w.IntN(len(keyCases))]
		members[k], often[k] = w.value(depth), w.IntN(3) > 0
	}
	return func() any {
		out := map[string]any{}
		for _, k := range keyCases { // in an order that a seed repeats
			if m := members[k]; m != nil && (often[k] || w.IntN(2) == 0) {
				out[k] = m()
			}
		}
		return out
	}
}

// Whatever devices send, the folder runs and takes every value.
func TestRandomDevicesLoseNothing(t *testing.T) {
	t.Parallel()
	for seed := range sample.Count(t, uint64(*seeds)) {
		w := world{rand.New(rand.NewPCG(seed, 1))}
		var messages []recording.Message
		for kind := range 1 + w.IntN(4) {
			make, topic := w.value(2), w.pick("home/%s", "a/%s/data", "site/%s/"+w.pick("temp", "state", "SENSOR"), "%s/up", "x/y/z", "%s/alerts", "select/%s/$x")
			for device := range 1 + w.IntN(3) {
				for i := range 1 + w.IntN(3) {
					payload, err := json.Marshal(make())
					if err != nil {
						t.Fatal(err)
					}
					name := fmt.Sprintf("%s%d", w.pick("dev", "dev", "n"), device+kind*w.IntN(2))
					topic := topic
					if strings.Contains(topic, "%") {
						topic = fmt.Sprintf(topic, name)
					}
					messages = append(messages, recording.Message{Topic: topic, Payload: payload, At: time.Unix(1767247205+int64(i), 0), Retained: w.IntN(5) == 0})
				}
			}
		}
		f, err := Find(messages, Options{})
		if err != nil && len(f.Drafts) == 0 { // nothing but empty texts
			continue
		}
		if err != nil || len(f.Losses) > 0 {
			var list strings.Builder
			for _, m := range messages {
				fmt.Fprintf(&list, "%s %s\n", m.Topic, m.Payload)
			}
			t.Errorf("seed %d: %v %+v\n%s%s", seed, err, f.Losses, list.String(), f.EdgeYAML())
		}
	}
}

// Whatever tree the topics form, also with one within another and with empty levels, discover ends with files that run, and names what they lose.
func TestRandomTopicsGiveFiles(t *testing.T) {
	t.Parallel()
	levels := []string{"", "a", "home", "report", "status", "temp", "set", "1", "2", "dev1", "dev2", "158d000375d45c", "158d00062d6d0e", "kitchen", "hall_temp", "meta", "$state"}
	payloads := []string{`{"cmd":"report","sid":"s%d","temp":2%[1]d.5,"hum":40}`, "%d.5", "on%d", `{"id":%d,"value":null}`, `{"value":%d}`, "%d,2,3", "cpu,host=h%d v=1", `[{"name":"temp","value":%d}]`, "a=%d&b=2"}
	for seed := range sample.Count(t, uint64(*seeds)) {
		w := world{rand.New(rand.NewPCG(seed, 2))}
		topics, usual := []string{w.pick(levels...) + "/" + w.pick(levels...)}, w.pick(payloads...)
		for range 2 + w.IntN(8) {
			parts := strings.Split(w.pick(topics...), "/")
			if at := w.IntN(len(parts) + 1); at == len(parts) {
				parts = append(parts, w.pick(levels...))
			} else {
				parts[at] = w.pick(levels...)
			}
			topics = append(topics, strings.Join(parts, "/"))
		}
		var messages []recording.Message
		for _, topic := range topics {
			payload := w.pick(usual, usual, w.pick(payloads...))
			for i := range 1 + w.IntN(5) {
				messages = append(messages, recording.Message{Topic: topic, Payload: fmt.Appendf(nil, payload, w.IntN(9)), At: time.Unix(1767247205+int64(50*i+w.IntN(9)), 0)})
			}
		}
		if f, err := Find(messages, Options{}); err != nil && len(f.Drafts) > 0 {
			t.Errorf("seed %d, topics %q: %v", seed, topics, err)
		}
	}
}

package up

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/internal/lists"
)

// What nothing reads is kept through a new start, until it is read, ignored or old.
func TestWhatIsNotReadIsKept(t *testing.T) {
	dir := t.TempDir()
	cfg := plugs(func(c *edge.Config) { c.DataDir = dir })
	o := newListener(cfg, nil)
	for _, m := range []source.Message{
		{Topic: "leak/old", Payload: []byte("wet"), At: time.Now().Add(-unreadLasts - time.Hour)},
		{Topic: "leak/cellar", Payload: []byte("wet")},
		{Topic: "door/back", Payload: []byte("open"), Retained: true},
		{Topic: "plug/gains", Payload: []byte(`{"power":"5 W","rssi":-70}`)},
		{Topic: "plug/gains", Payload: []byte(`{"power":"6 W"}`)},
		{Topic: "plug/gains", Payload: []byte(`{"power":"7 W"}`)},
		{Topic: "plug/kind", Payload: []byte(`{"lux":60}`)},
		{Topic: "plug/kind", Payload: []byte(`{"lux":70}`)},
		{Topic: "plug/broken", Payload: []byte(`{"power":`)},
		{Topic: "plug/broken", Payload: []byte(`{"power":"5 W"}`)},
		{Topic: "plug/gone", Payload: []byte(`offline`)},
	} {
		if m.At.IsZero() {
			m.At = time.Now()
		}
		o.hear(mqtt.Heard{Message: m})
		o.next = time.Time{}
		o.compare(cfg, "signalbox", "f")
	}
	restart := func() (notices, kept string) {
		o.keep(dir, true)
		o = newListener(cfg, nil)
		notices = o.notice("signalbox", "f") + o.compare(cfg, "signalbox", "f")
		o.keep(dir, false)
		all, err := Unread(dir)
		if err != nil {
			t.Fatal(err)
		}
		return notices, strings.Join(lists.Map(all, func(m recording.Message) string { return m.Topic }), " ")
	}
	for range 2 {
		if notices, kept := restart(); kept != "leak/cellar plug/gains plug/gains plug/kind "+
			"plug/kind" || !strings.Contains(notices, "does not read: leak/cellar.") || !strings.Contains(notices,
			"`rssi` = -70") {
			t.Errorf("%s\n%s", kept, notices)
		}
	}
	cfg.Ignore, cfg.LeftOut, cfg.Mappings[0].Columns[2].From = []string{"leak/#"}, []string{"rssi"}, "$.lux"
	cfg.Mappings[0].Columns[2].Type = "DOUBLE"
	if notices, kept := restart(); notices+kept != "" {
		t.Errorf("%s\n%s", kept, notices)
	}
}

// A message counts once in each stream: not where an old mapping has read it, or if the broker brings it again.
func TestKeptMessagesAreReadOnceByWhatWasAdded(t *testing.T) {
	mapping := func(topic, stream, member string) decode.Mapping {
		return decode.Mapping{Topic: topic, Format: "json", Stream: stream, Time: decode.Time{From: "received"}, Columns: []decode.Column{{Name: "v", From: "$." + member, Type: "DOUBLE"}}}
	}
	before := &edge.Config{Mappings: []decode.Mapping{mapping("plug/+", "plug", "watts")}}
	now := &edge.Config{Mappings: append(slices.Clone(before.Mappings), mapping("plug/+", "plug_more", "amps"), mapping("tank/+", "tank", "level"))}
	o := newListener(now, nil)
	for i, line := range []string{`tank/rare {"level":1}`, `plug/p1 {"watts":5,"amps":2}`, `tank/retained {"level":3}`, `tank/retained {"level":4}`, `tank/removed {"level":5}`, `tank/removed `, `tank/rare broken`} {
		topic, payload, _ := strings.Cut(line, " ")
		o.toRecheck = append(o.toRecheck, recording.Message{Topic: topic, Payload: []byte(payload), At: time.Unix(int64(1700000000+i), 0)})
	}
	o.findAdded(before, now)
	early := o.takeAdded(time.Now().Add(time.Hour))
	o.begun()
	o.hear(mqtt.Heard{Topic: "tank/retained", Payload: []byte(`{"level":4}`), Retained: true})
	var got []string
	for _, b := range o.takeAdded(time.Now().Add(retainedWithin)) {
		for row := range b.Len {
			got = append(got, fmt.Sprint(b.Schema.Name, " ", b.Cols[b.Schema.Ordinal("v")].Datum(row).F, " at ", b.Cols[b.Schema.Time].Datum(row).I/1e9%10))
		}
	}
	if again := o.takeAdded(time.Now().Add(time.Hour)); early != nil || again != nil || strings.Join(got, ", ") != "tank 1 at 0, tank 3 at 2, plug_more 2 at 1" {
		t.Error(early, got, again)
	}
}

func TestADeviceWhoseTopicWasEmptiedGetsNoRow(t *testing.T) {
	before := plugs(func(*edge.Config) {})
	now := plugs(func(c *edge.Config) { c.Mappings[0].Topic = strings.Replace(c.Mappings[0].Topic, "plug", "socket", 1) })
	o := newListener(before, nil)
	o.send("socket/stays", `{"power":"5 W"}`)
	o.send("socket/removed", `{"power":"6 W"}`)
	o.send("socket/removed", "")
	o = newListener(now, o)
	o.findAdded(before, now)
	o.begun()
	if got := o.takeAdded(time.Now().Add(retainedWithin)); len(got) != 1 || got[0].Len != 1 {
		t.Error(got)
	}
}

// A value that does not fit has a notice of its own, also in a column that reads two members.
func TestAValueOfAnotherTypeIsNotNew(t *testing.T) {
	cfg := plugs(func(c *edge.Config) {
		c.Mappings[0].Columns[2] = decode.Column{Name: "celsius", From: "first($.temperature, $.temp)", Type: "DOUBLE"}
	})
	o := newListener(cfg, nil)
	o.send("plug/p1", `{"power":"5 W","temperature":"-17.9 C"}`)
	if got := o.compare(cfg, "signalbox", "f"); got != "" {
		t.Error(got)
	}
}

func TestWhatIsKeptHasBounds(t *testing.T) {
	o := newListener(plugs(func(*edge.Config) {}), nil)
	for n := range 3 * sampleOfTopic {
		o.send("busy/b1", strconv.Itoa(n))
	}
	o.send("camera/c1", strings.Repeat("x", maxUnreadBytes))
	if all := o.kept.all(); len(all) != sampleOfTopic || string(all[0].Payload) != "16" ||
		!strings.Contains(o.notice("signalbox", "f"), "is full (messages not saved: 1)") {
		t.Error(len(all), o.notice("signalbox", "f"))
	}
}

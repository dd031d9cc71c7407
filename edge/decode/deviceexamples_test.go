package decode

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"signalbox/deploy/dev/cookbook"
	"signalbox/engine/column"
	"signalbox/engine/sql"
)

func decoderOfExample(t *testing.T, e cookbook.Device) *Decoder {
	t.Helper()
	var settings struct {
		Mappings []Mapping `yaml:"mappings"`
	}
	if err := yaml.UnmarshalWithOptions([]byte(e.Edge), &settings, yaml.Strict()); err != nil {
		t.Fatalf("%s: %v", e.Dir, err)
	}
	d, err := New(settings.Mappings)
	if err != nil {
		t.Fatalf("%s: %v", e.Dir, err)
	}
	return d
}

// The messages in deploy/devices have the form that public documentation of the devices shows, with other names and values.
func TestPayloadsOfDevices(t *testing.T) {
	titles := map[string]bool{}
	for _, e := range cookbook.Devices(t) {
		if titles[e.Title] {
			t.Errorf("%s: %s is there twice", e.Dir, e.Title)
		}
		titles[e.Title] = true

		p := player{d: decoderOfExample(t, e)}
		compareStreams(t, e, p.d)
		var got strings.Builder
		for _, m := range e.Messages {
			got.WriteString(m.Line + p.play(m.Topic, m.Payload, cookbook.ResultPrefix))
		}

		if *rewrite {
			if err := os.WriteFile(filepath.Join(e.Dir, "messages.log"), []byte(got.String()), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if got.String() != e.Log {
			t.Errorf("%s\ngot\n%swant\n%s", e.Dir, got.String(), e.Log)
		}
	}
	if len(titles) < 100 {
		t.Errorf("%d forms of payload", len(titles))
	}
}

// Cut off anywhere, or with a wrong byte, a message still ends as readings or refusals.
func TestPayloadsOfDevicesBroken(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, e := range cookbook.Devices(t) {
		topic, payload := e.Messages[0].Topic, e.Messages[0].Payload
		d := decoderOfExample(t, e)
		for at := range len(payload) {
			wrong := payload[:at] + string("{}[]\"',:=&\\ 0x\n"[random.IntN(15)]) + payload[at+1:]
			for _, p := range []string{payload[:at], wrong} {
				ok, bad := decode(d, topic, p)
				n := 0
				for _, b := range d.Take() {
					n += b.Len
				}
				if n == 0 && !strings.Contains(e.Edge, "where:") || n != ok+bad {
					t.Fatalf("%s: %d rows, %d readings and %d refused of %q", e.Title, n, ok, bad, p)
				}
			}
		}
	}
}

// compareStreams holds the columns of the mappings against the declared ones.
func compareStreams(t *testing.T, e cookbook.Device, d *Decoder) {
	t.Helper()
	declared := map[string]column.Kind{}
	statements, errs := sql.ParseScript(e.Streams)
	for _, s := range statements {
		if c, ok := s.(*sql.CreateStream); ok {
			for _, col := range c.Columns {
				declared[c.Name+"."+col.Name] = col.Type.Type.Kind
			}
		}
	}
	if len(errs) > 0 || len(declared) == 0 {
		t.Fatalf("%s: %q declares no stream: %v", e.Title, e.Streams, errs)
	}
	for _, m := range d.maps {
		for i := 0; m.schema != nil && i < len(m.schema.Fields); i++ {
			f := m.schema.Fields[i]
			got := f.Type.Kind
			if got == column.TimestampNS {
				got = column.Timestamp
			}
			if want := declared[m.schema.Name+"."+f.Name]; got != want {
				t.Errorf("%s: %s.%s is %s, declared is %s", e.Title, m.schema.Name, f.Name, got, want)
			}
		}
	}
}

package decode

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/goccy/go-yaml"

	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

func repoRoot(t testing.TB) string {
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; ; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if dir == filepath.Dir(dir) {
			t.Fatal("no go.mod above the test")
		}
	}
}

// hslDir is the folder of the recordings. Without it the test is skipped, loudly; in CI it fails.
func hslDir(t testing.TB) string {
	dir := os.Getenv("SIGNALBOX_DATA")
	if dir == "" {
		dir = filepath.Join(repoRoot(t), "../shared/data")
	}
	dir = filepath.Join(dir, "hsl")
	if _, err := os.Stat(dir); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatalf("SIGNALBOX_DATA: %v", err)
		}
		t.Skipf("NOT TESTED: SIGNALBOX_DATA: %v", err)
	}
	return dir
}

func helsinki(t testing.TB) []Mapping {
	raw, err := os.ReadFile(filepath.Join(repoRoot(t), "deploy/helsinki/edge.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	var c struct {
		Mappings []Mapping `yaml:"mappings"`
	}
	if err := yaml.Unmarshal(raw, &c); err != nil {
		t.Fatal(err)
	}
	return c.Mappings
}

func newDecoder(t testing.TB, m ...Mapping) *Decoder {
	t.Helper()
	d, err := New(m)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// received is when the messages of these tests arrive: 2026-01-01T06:00:00Z.
const received = 1767247200_000000000

func decode(d *Decoder, topic, payload string) (readings, rejected int) {
	return d.Decode(Message{Topic: topic, Payload: []byte(payload), Received: received})
}

// rows prints everything that was decoded. The time of receipt is left out.
func rows(d *Decoder) string {
	var out strings.Builder
	for _, b := range d.Take() {
		for i := range b.Len {
			out.WriteString(b.Schema.Name)
			for c, f := range b.Schema.Fields {
				v := b.Cols[c].Datum(i)
				switch {
				case v.Null || c == 0 && v.I == received:
					continue
				case f.Type.Kind == column.String:
					fmt.Fprintf(&out, " %s=%s", f.Name, v.S)
				case f.Type.Kind == column.Boolean:
					fmt.Fprintf(&out, " %s=%t", f.Name, v.I == 1)
				case f.Type.Kind == column.Double:
					fmt.Fprintf(&out, " %s=%v", f.Name, v.F)
				case f.Type.Kind == column.TimestampNS:
					fmt.Fprintf(&out, " %s=%s", f.Name, time.Unix(0, v.I).UTC().Format("2006-01-02T15:04:05.999999999"))
				default:
					fmt.Fprintf(&out, " %s=%d", f.Name, v.I)
				}
			}
			out.WriteByte('\n')
		}
	}
	return out.String()
}

func TestMappedJSON(t *testing.T) {
	m := Mapping{Topic: "/a/{op}/+/{veh}/#", Format: "json", Stream: "s", Time: Time{From: "$.*.t", Unit: "ms"}, Columns: []Column{
		{Name: "id", From: "{op}/{veh}"}, {Name: "const", Value: "c"}, {Name: "i", From: "$.*.i", Type: "bigint"}, {Name: "f", From: "$.*['f-x']", Type: "DOUBLE"},
		{Name: "b", From: "$.*.b", Type: "BOOLEAN"}, {Name: "s", From: "$.*.s"}, {Name: "sum", From: "sum($.*.a[*].n[*].in)", Type: "BIGINT"},
		{Name: "n", From: "count($.*.a[*].n[*])", Type: "BIGINT"}, {Name: "second", From: "$.*.a[1].n[0].in", Type: "BIGINT"}, {Name: "raw", From: "json($.*.a)"},
		{Name: "kind", From: "key($.*)"}}}
	for _, c := range []struct{ topic, payload, want string }{
		{"/a/1/x/2", `{"X":{"t":1767247201500,"i":9007199254740993,"f-x":4.50,"b":true,"s":"å\n\ud83d\ude8c"}}`, "s time=2026-01-01T06:00:01.5 id=1/2 const=c i=9007199254740993 f=4.5 b=true s=å\n🚌 n=0 kind=X\n"},
		{"/a/1/x/2/more/levels", `{"Y":{"t":"1767247200001.5","i":"7","b":0,"s":12,"a":[{"n":[{"in":1},{"in":2}]},{"n":[{"in":40}]}]}}`,
			`s time=2026-01-01T06:00:00.0015 id=1/2 const=c i=7 b=false s=12 sum=43 n=3 second=40 raw=[{"n":[{"in":1},{"in":2}]},{"n":[{"in":40}]}] kind=Y` + "\n"},
		{"/a/1/x/2", `{"X":{"t":1767247200000,"i":4.0,"f-x":null,"i":5}}`, "s id=1/2 const=c i=5 n=0 kind=X\n"},
		{"/a/1/x", `{}`, "reason=no_mapping"},
		{"a/1/x/2", `{}`, "reason=no_mapping"},
		{"/a/1/x/2", `{}`, `reason=missing detail=no column finds a value; the message has "{}"`},
		{"/a/1/x/2", `{"X":{"t":1,}`, "reason=malformed detail=not JSON: byte 13: ends too early"},
		{"/a/1/x/2", strings.Repeat("x", defaultMaxBytes+1), "reason=oversized"},
		{"/a/1/x/2", strings.Repeat("[", 5000), "nested deeper"},
		{"/a/1/x/2", ``, "reason=cleared"},
	} {
		d := newDecoder(t, m)
		ok, bad := decode(d, c.topic, c.payload)
		got := rows(d)
		if strings.HasPrefix(c.want, "s ") && (got != c.want || ok != 1 || bad != 0) || !strings.Contains(got, c.want) || ok+bad != 1 {
			t.Errorf("%s %.100s\n got %s\nwant %s", c.topic, c.payload, got, c.want)
		}
	}
}

func TestRowsOfAMessage(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "x", Format: "json", Stream: "door", Rows: "$.doors[*].count[*]",
		Columns: []Column{{Name: "in", From: "@.in", Type: "BIGINT", Required: true}, {Name: "v", From: "$.v"}}})
	decode(d, "x", `{"time":1767247201,"v":"bus","doors":[{"count":[{"in":1},{"in":2}]},{"count":[{"in":3}]}]}`)
	if ok, bad := decode(d, "x", `{"time":1767247202,"v":"bus","doors":[{"count":[{"in":4},{"out":2},{"in":"x"}]},{"count":[{"in":5}]}]}`); ok != 2 || bad != 2 {
		t.Errorf("%d rows, %d rejected", ok, bad)
	}
	decode(d, "x", `{"time":1767247203,"doors":[]}`)
	got := rows(d)
	want := "door time=2026-01-01T06:00:01 in=1 v=bus\ndoor time=2026-01-01T06:00:01 in=2 v=bus\ndoor time=2026-01-01T06:00:01 in=3 v=bus\n" +
		"door time=2026-01-01T06:00:02 in=4 v=bus\ndoor time=2026-01-01T06:00:02 in=5 v=bus\n$rejected"
	if !strings.HasPrefix(got, want) || strings.Count(got, "reason=missing") != 2 || !strings.Contains(got, `payload={"out":2}`) || !strings.Contains(got, `payload={"in":"x"}`) {
		t.Error(got)
	}
}

// Where the rows are: the elements of an array with or without [*], the members of an object, a message that is an array, several documents.
func TestWhereTheRowsAre(t *testing.T) {
	for _, c := range []struct{ rows, payload, want string }{
		{"$.meters.*", `{"meters":{"m1":{"kwh":1.5},"m2":{"kwh":2.5}}}`, "s id=m1 kwh=1.5|s id=m2 kwh=2.5"},
		{"$.meters", `{"meters":[{"kwh":1},{"kwh":2}]}`, "s id=meters kwh=1|s id=meters kwh=2"}, {"$.meters[*]", `{"meters":[{"kwh":1},{"kwh":2}]}`, "s id=meters kwh=1|s id=meters kwh=2"},
		{"$[?@.kwh]", `{"at":7,"m1":{"kwh":1},"m2":{"l":2}}`, "s id=m1 kwh=1"}, {"$.m[?@.type=='a]']", `{"m":[{"type":"a]","kwh":1},{"type":"b","kwh":2}]}`, "s id=m kwh=1"}, {"$.*", `{"m1":{"wh":1}}`, "missing"},
		{"$.halls.meters", `{"halls":[{"meters":[{"kwh":1}]},{"meters":[{"kwh":2},{"kwh":3}]}]}`, "s id=meters kwh=1|s id=meters kwh=2|s id=meters kwh=3"},
		{"", `[{"kwh":1},{"kwh":2}]`, "s kwh=1|s kwh=2"}, {"", "{\"kwh\":1}\n{\"kwh\":2}\n", "s kwh=1|s kwh=2"}, {"", `"{\"kwh\":1}"`, "s kwh=1"}, {"", `"{\"kwh\":1}" "[{\"kwh\":2}]"`, "s kwh=1|s kwh=2"},
		{"$.points[*]", `{"points":[[1,2.5],[2,3.5]]}`, "s kwh=2.5|s kwh=3.5"}, {"$.points", `{"points":[[1,2.5],[2,3.5]]}`, "s kwh=2.5|s kwh=3.5"},
		{"$", `[{"kwh":1},{"kwh":2}]`, "s kwh=1|s kwh=2"}, {"$[*]", `[{"kwh":1},{"kwh":2}]`, "s kwh=1|s kwh=2"},
		{"$.nowhere.*", `{"meters":[{"kwh":1}]}`, "missing"}, {"", `[]`, "missing"},
	} {
		m := Mapping{Topic: "x", Format: "json", Stream: "s", Rows: c.rows, Time: Time{From: "received"}, Columns: []Column{{Name: "kwh", From: "$.kwh", Type: "DOUBLE"}}}
		if c.rows != "" {
			m.Columns = []Column{{Name: "id", From: "key(@)"}, {Name: "kwh", From: "@.kwh", Type: "DOUBLE"}}
		}
		if strings.Contains(c.rows, "points") {
			m.Columns = []Column{{Name: "kwh", From: "@[1]", Type: "DOUBLE"}}
		}
		d := newDecoder(t, m)
		decode(d, "x", c.payload)
		if got := outcome(rows(d)); got != c.want {
			t.Errorf("rows %q of %s: %s, want %s", c.rows, c.payload, got, c.want)
		}
	}
}

// A row has its place in its array, however the path names it.
func TestPlacesOfRows(t *testing.T) {
	for _, c := range []struct{ rows, payload, want string }{
		{"$.a", `{"a":[{"v":7},{"v":8}]}`, "s place=0 v=7|s place=1 v=8"},
		{"$.a[*]", `{"a":[{"v":7},{"v":8}]}`, "s place=0 v=7|s place=1 v=8"},
		{"$.a[?@.v]", `{"a":[{"v":7},{"w":[1,2]},{"v":8}]}`, "s place=0 v=7|s place=2 v=8"},
		{"$.a.b[*]", `{"a":[{"b":[{"v":6},{"v":7}]},{"b":[{"v":8}]}]}`, "s place=0 v=6|s place=1 v=7|s place=0 v=8"},
		{"$.a.*", `{"a":"[{\"v\":7},{\"v\":8}]"}`, "s place=0 v=7|s place=1 v=8"},
		{"$.a.*", `{"a":{"x":{"v":7},"y":{"v":8}}}`, "s place=0 v=7|s place=0 v=8"},
	} {
		d := newDecoder(t, Mapping{Topic: "x", Format: "json", Stream: "s", Rows: c.rows, Time: Time{From: "received"},
			Columns: []Column{{Name: "place", From: "index(@)", Type: "BIGINT"}, {Name: "v", From: "@.v", Type: "BIGINT"}}})
		decode(d, "x", c.payload)
		if got := outcome(rows(d)); got != c.want {
			t.Errorf("rows %q of %s: %s, want %s", c.rows, c.payload, got, c.want)
		}
	}
}

// A device whose value is null keeps its name.
func TestRowsThatAreNull(t *testing.T) {
	d := newDecoder(t, Mapping{Topic: "x", Format: "json", Stream: "s", Rows: "$.*", Time: Time{From: "received"},
		Columns: []Column{{Name: "probe", From: "key(@)"}, {Name: "v", From: "@", Type: "DOUBLE"}}})
	decode(d, "x", `{"p1":3.5,"p2":null}`)
	if got := outcome(rows(d)); !strings.HasPrefix(got, "s probe=p1 v=3.5|s probe=p2") {
		t.Error(got)
	}
}

// outcome is what rows printed in one line, of refusals only the reason.
func outcome(printed string) string {
	var got []string
	for line := range strings.Lines(printed) {
		if _, why, refused := strings.Cut(line, "reason="); refused {
			line = strings.Fields(why)[0]
		}
		got = append(got, strings.TrimSpace(line))
	}
	return strings.Join(got, "|")
}

// A value that does not fit is left out and counted; the others of the reading are kept.
func TestOneBadValueIsLeftOutAlone(t *testing.T) {
	js := Mapping{Topic: "json", Format: "json", Stream: "s", Time: Time{From: "received"}, Columns: []Column{{Name: "i", From: "$.i", Type: "BIGINT"}, {Name: "f", From: "$.f", Type: "DOUBLE"},
		{Name: "b", From: "$.b", Type: "BOOLEAN"}, {Name: "t", From: "$.t", Type: "TIMESTAMP"}, {Name: "s", From: "$.s"}}}
	for _, c := range []struct{ topic, payload, want, faults string }{
		{"json", `{"i":1,"f":nan}`, "s i=1", "s.f type 1"}, {"json", `{"i":1,"f":-Infinity,"b":true}`, "s i=1 b=true", "s.f type 1"}, {"json", `{"f":20,5,"i":1}`, "s i=1", "s.f type 1"},
		{"json", `{"i":1,"f":"20,5"}`, "s i=1", "s.f type 1"}, {"json", `{"i":1,"f":None}`, "s i=1", ""}, {"json", `{'i': 1, 's': 'it\'s "on"', 'b': True}`, `s i=1 b=true s=it's "on"`, ""}, {"json", `{"i":1,"f":}`, "s i=1", ""}, {"json", `{"i":1,"f":1e400}`, "s i=1", "s.f type 1"},
		{"json", `{"i":1,"f":"0x1p3"}`, "s i=1", "s.f type 1"}, {"json", `{"i":"1_0","f":1}`, "s f=1", "s.i type 1"}, {"json", `{"i":9223372036854775808,"f":1}`, "s f=1", "s.i type 1"},
		{"json", `{"i":1.5,"f":1}`, "s f=1", "s.i type 1"}, {"json", `{"i":[1,2],"f":1}`, "s f=1", "s.i type 1"}, {"json", `{"i":{"v":2},"f":1}`, "s f=1", "s.i type 1"}, {"json", `{"b":2,"f":1}`, "s f=1", "s.b type 1"},
		{"json", `{"t":"soon","f":1}`, "s f=1", "s.t type 1"}, {"json", `{"i":" 12 ","f":""}`, "s i=12", ""}, {"json", `{"b":"ON"}`, "s b=true", ""}, {"json", `{i:1,f:2.5,}`, "s i=1 f=2.5", ""},
		{"json", "{\"i\":1,\"other\":\"J\xe4rvi\"}", "s i=1", ""}, {"json", "{\"i\":1,\"s\":\"J\xe4rvi\"}", "s i=1 s=Järvi", ""}, {"json", "{\"i\":1,\"s\":\"a\tb\"}\r\n\x00", "s i=1 s=a\tb", ""},
		{"json", "\xef\xbb\xbf{\"i\":1}", "s i=1", ""}, {"json", `{"i":"n/a"}`, "type", "s.i type 1"}, {"json", `{"i":null}`, "s", "s.i missing 1"}, {"json", `{"i":-9223372036854775808}`, "s i=-9223372036854775808", ""},
		{"lp", "bus,id=1 v=1i,t=nan", "bus id=1 v=1", "bus.t type 1"}, {"lp", "bus v=1i,t=20,5,w=2", "bus v=1 w=2", "bus.t type 1"}, {"lp", "bus v=1i,t=n/a 1767247201000000000", "bus time=2026-01-01T06:00:01 v=1", "bus.t type 1"},
		{"lp", "bus v=1i,s=\"a b,c\",t=", `bus v=1 s=a b,c`, "bus.t type 1"}, {"lp", "bus v=1i,s=\"J\xe4rvi\"\nbus v=2i", "bus v=2|bus v=1", "bus.s type 1"}, {"lp", "bus v=1i,u=18446744073709551615u", "bus v=1", "bus.u type 1"},
		{"lp", "bus v=1i\r\nbus v=2i\r\n\x00", "bus v=1|bus v=2", ""}, {"lp", "bus v=nan", "malformed", ""}, {"lp", "bus,a=1,a=2 v=1i", "malformed", ""}, {"lp", "bus v=1i,v=2i", "bus v=2", ""},
		{"lp", "bus v=1i\nbus v=\nbus v=2i", "bus v=1|bus v=2|malformed", ""}, {"lp", "$rejected reason=\"forged\" 1\nbus v=1i", "bus v=1|name", ""}, {"lp", "bus,time=1 v=1i", "name", ""},
	} {
		d := newDecoder(t, Mapping{Topic: "lp"}, js)
		ok, bad := decode(d, c.topic, c.payload)
		got := outcome(rows(d))
		var fs []string // what was left out or corrected
		for _, f := range d.Faults(0) {
			if f.Reason != Missing || f.Column == "i" && strings.Contains(c.payload, "null") {
				fs = append(fs, fmt.Sprintf("%s.%s %s %d", f.Stream, f.Column, f.Reason, f.Count))
			}
		}
		if got != c.want || strings.Join(fs, "; ") != c.faults || ok+bad != strings.Count(got, "|")+1 {
			t.Errorf("%q: %d readings, %d refused: %s (%s), want %s (%s)", c.payload, ok, bad, got, strings.Join(fs, "; "), c.want, c.faults)
		}
	}
}

// Whatever arrives becomes readings or rows of $rejected with a reason, and does nothing to the messages around it.
func TestEveryMessageEndsAsReadingsOrRefusals(t *testing.T) {
	js := Mapping{Topic: "json", Format: "json", Stream: "s", Columns: []Column{{Name: "i", From: "$.i", Type: "BIGINT"}}}
	for _, c := range []struct{ topic, payload, want string }{
		{"lp", "\x00", "cleared"}, {"lp", "", "cleared"}, {"lp", "# only a comment\n", ""}, {"lp", "bus " + strings.Repeat("x", 300) + "=1i", "name"},
		{"lp", strings.Repeat("x", 10<<20), "oversized"}, {"json", strings.Repeat("x", 10<<20), "oversized"}, {"none", "{}", "no_mapping"},
		{"json", ``, "cleared"}, {"json", ` `, "cleared"}, {"json", "\x00", "cleared"}, {"json", "bus v=1i", "malformed"}, {"json", "7", "malformed"}, {"json", `{}`, "missing"}, {"json", `{"I":1}`, "missing"},
		{"json", strings.Repeat(`{"a":`, 40) + "1" + strings.Repeat("}", 40), "malformed"}, {"json", strings.Repeat("[", 60000), "malformed"}, {"json", "[" + strings.Repeat("1,", 30000) + "1]", "malformed"},
		{"json", `{"i":1`, "malformed"}, {"json", `{"i":1]`, "malformed"}, {"json", `{"i":"1`, "malformed"},
	} {
		d := newDecoder(t, Mapping{Topic: "lp"}, js)
		decode(d, "lp", "before v=1i")
		ok, bad := decode(d, c.topic, c.payload)
		decode(d, "json", `{"i":5}`)
		printed := rows(d)
		got := outcome(printed)
		if rest, found := strings.CutPrefix(got, "s i=5|before v=1"); !found || strings.TrimPrefix(rest, "|") != c.want || ok != 0 || bad != min(1, len(c.want)) || strings.Count(printed, "detail=") != bad {
			t.Errorf("%s %.60q: %d readings, %d refused: %q, want %q", c.topic, c.payload, ok, bad, got, c.want)
		}
		total := uint64(0)
		for _, k := range d.Refused() {
			total += k
		}
		if total != uint64(bad) {
			t.Errorf("%.60q: %d rows refused, %d counted", c.payload, bad, total)
		}
	}
}

func TestBadMappings(t *testing.T) {
	good := func() Mapping {
		return Mapping{Topic: "t/{a}", Format: "json", Stream: "s", Columns: []Column{{Name: "x", From: "$.x"}}}
	}
	for want, change := range map[string]func(*Mapping){
		"topic is empty":                         func(m *Mapping) { m.Topic = "" },
		"take a whole level":                     func(m *Mapping) { m.Topic = "t/a{b}" },
		"must be line_protocol":                  func(m *Mapping) { m.Format = "yaml" },
		"do not apply to line protocol":          func(m *Mapping) { m.Format = "" },
		"unknown time zone":                      func(m *Mapping) { m.Time.Zone = "Mars/Base" },
		"else is":                                func(m *Mapping) { m.Time.Else = "now" },
		"retained is":                            func(m *Mapping) { m.Retained = "yes" },
		"encoding is":                            func(m *Mapping) { m.Encoding = "rot13" },
		"is one value, called $":                 func(m *Mapping) { m.Format = "text" },
		"is $share/GROUP/TOPIC":                  func(m *Mapping) { m.Topic = "$share/x" },
		"does not start with $":                  func(m *Mapping) { m.Stream = "$x" },
		"must be rfc3339":                        func(m *Mapping) { m.Time.Unit = "h" },
		"name is already used by another column": func(m *Mapping) { m.Columns[0].Name = "time" },
		"is not STRING":                          func(m *Mapping) { m.Columns[0].Type = "TEXT" },
		"either from or value":                   func(m *Mapping) { m.Columns[0].Value = "v" },
		"must start with $":                      func(m *Mapping) { m.Columns[0].From = "x" },
		"matches several values":                 func(m *Mapping) { m.Columns[0].From = "$.a[*]" },
		"rows is not set":                        func(m *Mapping) { m.Columns[0].From = "@.a" },
		"has no level {b}":                       func(m *Mapping) { m.Columns[0].From = "{b}" },
		"is not an index":                        func(m *Mapping) { m.Columns[0].From = "$.a[x]" },
		"a key is missing":                       func(m *Mapping) { m.Columns[0].From = "$..a" },
		"min_values is 3":                        func(m *Mapping) { m.Columns[0].MinValues = 3 },
		"nodes requires format":                  func(m *Mapping) { m.Nodes = []string{"g/n"} },
		"and entries of the form GROUP/NODE":     func(m *Mapping) { m.Format, m.Nodes = "sparkplug", []string{"n"} },
		"max_bytes is":                           func(m *Mapping) { m.MaxBytes = 1 << 30 },
		"0 columns":                              func(m *Mapping) { m.Columns = nil },
		"must be a path from $":                  func(m *Mapping) { m.Rows = "sum($.x)" },
		"unit is \"h\"":                          func(m *Mapping) { m.Unit = "h" },
		"must have year, month":                  func(m *Mapping) { m.Time.Format = "YYYY-MM-dd HH:mm" },
		"plus and format need":                   func(m *Mapping) { m.Time = Time{From: "received", Plus: "$.x"} },
		"must be one character":                  func(m *Mapping) { m.Separator = ";" },
		"write @.key=='text'":                    func(m *Mapping) { m.Where = "type=location" },
		"expected [?@.key":                       func(m *Mapping) { m.Columns[0].From = "$.a[?@.x>3].v" },
	} {
		m := good()
		change(&m)
		if _, err := New([]Mapping{m}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	if f := newDecoder(t, good(), Mapping{Topic: "/x/+/#"}).Filters(); !reflect.DeepEqual(f, []string{"t/+", "/x/+/#"}) {
		t.Error(f)
	}
}

// Every recorded message becomes a reading, and the readings agree with what the standard library reads.
func TestHelsinkiRecordings(t *testing.T) {
	suite.Part(t, "data")
	dir := hslDir(t)
	d := newDecoder(t, helsinki(t)...)
	dumps, err := filepath.Glob(filepath.Join(dir, "*", "*.dump"))
	if err != nil || len(dumps) < 20 {
		t.Fatalf("%d recordings, %v", len(dumps), err)
	}
	count, peak, loads := map[string]int{}, int64(0), int64(0)
	var oracle struct{ peak, loads, messages int64 }
	for _, name := range dumps {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		sc := bufio.NewScanner(bytes.NewReader(raw))
		for sc.Scan() {
			_, message, _ := strings.Cut(sc.Text(), " ")
			topic, payload, ok := strings.Cut(message, " {") // a headsign in the topic may hold spaces
			if !ok {
				continue
			}
			payload = "{" + payload
			oracle.messages++
			if ok, bad := decode(d, topic, payload); ok != 1 || bad != 0 {
				t.Fatalf("%s: %d readings, %d rejected: %s", name, ok, bad, rows(d))
			}
			var apc struct {
				APC *struct{ Vehiclecounts struct{ Vehicleload int64 } }
			}
			if err := json.Unmarshal([]byte(payload), &apc); err != nil {
				t.Fatal(err)
			}
			if apc.APC != nil {
				oracle.peak = max(oracle.peak, apc.APC.Vehiclecounts.Vehicleload)
				oracle.loads += apc.APC.Vehiclecounts.Vehicleload
			}
		}
		for _, b := range d.Take() {
			count[b.Schema.Name] += b.Len
			if b.Schema.Name == "apc" {
				for _, v := range b.Cols[b.Schema.Ordinal("vehicle_load")].I64 {
					peak, loads = max(peak, v), loads+v
				}
			}
			f, err := wire.EncodeFrame(nil, b)
			if err != nil {
				t.Fatal(err)
			}
			if b.Len > 500 {
				t.Logf("%s: %d readings of %s in %.1f bytes each", filepath.Base(filepath.Dir(name)), b.Len, b.Schema.Name, float64(len(f))/float64(b.Len))
			}
		}
	}
	if peak != oracle.peak || loads != oracle.loads || peak != 20 || int64(count["hfp"]+count["apc"]) != oracle.messages || count["apc"] < 23 {
		t.Errorf("%v, load up to %d, sum %d; want up to %d, sum %d of %d messages", count, peak, loads, oracle.peak, oracle.loads, oracle.messages)
	}
}

func TestHelsinkiGarbage(t *testing.T) {
	suite.Part(t, "data")
	dir := hslDir(t)
	files, _ := filepath.Glob(filepath.Join(dir, "common-*.json"))
	if len(files) < 6 {
		t.Fatalf("%d samples", len(files))
	}
	d := newDecoder(t, helsinki(t)...)
	for _, name := range files {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		topic := "/hfp/v2/journey/ongoing/vp/bus/0022/00854/4555B/2/Leppävaara/19:56/4150264/0////"
		if strings.Contains(name, "passenger") {
			topic = "/hfp/v2/journey/ongoing/apc/bus/0022/00854"
		}
		ok, bad := decode(d, topic, string(raw))
		if ok+bad != 1 {
			t.Errorf("%s: %d readings, %d rejected", name, ok, bad)
		}
		t.Logf("%s: %s", filepath.Base(name), rows(d))
		for cut := range raw { // and every beginning of it is refused, not lost
			if ok, bad := decode(d, topic, string(raw[:cut])); ok+bad != 1 || ok == 1 && len(bytes.TrimSpace(raw[cut:])) > 0 {
				t.Fatalf("%s cut at %d: %d readings, %d rejected", name, cut, ok, bad)
			}
			d.Take()
		}
	}
	raw, err := os.ReadFile(filepath.Join(dir, "topics-edge-cases.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for topic := range strings.FieldsSeq(string(raw)) {
		if ok, bad := decode(d, strings.Trim(topic, `"`), `{"VP":{"tst":"2020-01-01T00:00:00Z"}}`); ok+bad != 1 {
			t.Errorf("%s: %d readings, %d rejected", topic, ok, bad)
		}
	}
}

// What is JSON reads as the standard library reads it, whatever else is read.
func FuzzJSON(f *testing.F) {
	f.Add([]byte(`{"a":[1,2.5e3,"x\u00e5",null,true,{"b":{}}]}`))
	f.Add([]byte(`[[],{},"",-0,0.1e-9]`))
	f.Add([]byte(`{"a":20,5,b:nan,}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		var d document
		d.load(raw)
		err := d.parse()
		var s *syntaxError
		if err != nil && (!errors.As(err, &s) || s.offset < 0 || s.offset > len(raw)) {
			t.Fatal(err)
		}
		if !json.Valid(raw) || err != nil && (strings.Contains(s.what, "nested") || strings.Contains(s.what, "more than")) {
			return
		}
		if err != nil || d.more() {
			t.Fatalf("valid, but %v at %d", err, d.at)
		}
		var want any
		dec := json.NewDecoder(bytes.NewReader(raw))
		dec.UseNumber()
		if err := dec.Decode(&want); err != nil {
			t.Fatal(err)
		}
		if got := d.tree(0); utf8.Valid(raw) && !reflect.DeepEqual(got, want) {
			t.Fatalf("%q reads as %#v, want %#v", raw, got, want)
		}
	})
}

// tree is a value as encoding/json has it.
func (d *document) tree(at int) any {
	n := &d.nodes[at]
	switch n.kind {
	case jsonNull:
		return nil
	case jsonTrue, jsonFalse:
		return n.kind == jsonTrue
	case jsonWord:
		return json.Number(d.textOf(n))
	case jsonString:
		return d.textOf(n)
	case jsonArray:
		out := []any{}
		d.each(at, func(c int) bool { out = append(out, d.tree(c)); return true })
		return out
	}
	out := map[string]any{}
	d.each(at, func(c int) bool { out[string(d.nodes[c].key)] = d.tree(c); return true })
	return out
}

func FuzzDecode(f *testing.F) {
	m := helsinki(f)
	m = append(m, Mapping{Topic: "lp/#"})
	f.Add("/hfp/v2/a/b/vp/bus/1/2", []byte(`{"VP":{"tst":"2020-01-01T00:00:00Z","lat":60.1}}`))
	f.Add("lp/x", []byte("bus,id=1 load=3i 7"))
	f.Fuzz(func(t *testing.T, topic string, raw []byte) {
		d := newDecoder(t, m...)
		ok, bad := decode(d, topic, string(raw))
		n := 0
		for _, b := range d.Take() {
			n += b.Len
			if _, err := wire.EncodeFrame(nil, b); err != nil {
				t.Fatal(err)
			}
		}
		if n != ok+bad {
			t.Fatalf("%d rows, %d readings and %d rejected", n, ok, bad)
		}
	})
}

func BenchmarkHFP(b *testing.B) {
	d := newDecoder(b, helsinki(b)...)
	topic := "/hfp/v2/journey/ongoing/vp/bus/0012/01913/4400/1/Vantaankoski/15:21/1130110/4/60;24/19/72/15"
	raw := []byte(`{"VP":{"desi":"400","dir":"1","oper":12,"veh":1913,"tst":"2023-10-29T13:24:10.684Z","tsi":1698585850,"spd":4.53,"hdg":274,"lat":60.171325,"long":24.925031,"acc":-1.70,"dl":-112,"odo":746,"drst":0,"oday":"2023-10-29","jrn":663,"line":1109,"start":"15:21","loc":"GPS","stop":null,"route":"4400","occu":0}}`)
	n := 0
	for b.Loop() {
		d.Decode(Message{Topic: topic, Payload: raw, Received: 5})
		if n++; n%1000 == 0 {
			d.Take()
		}
	}
}

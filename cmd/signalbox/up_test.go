package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"signalbox/core/client/admin"
	"signalbox/deploy/dev/freeport"
	"signalbox/deploy/dev/suite"
	"signalbox/simulator/load"
)

// shown is what a running command has printed.
type shown struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *shown) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *shown) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// shop is a folder that signalbox up runs, with a broker.
type shop struct {
	t      *testing.T
	folder string
	addrs  []string // of the page and the broker
	out    shown
	core   *admin.Client
	pub    *load.Publisher
	cancel context.CancelFunc
	ended  chan error
}

func newShop(t *testing.T) *shop {
	example, err := filepath.Abs("../../deploy/freezers")
	if err != nil {
		t.Fatal(err)
	}
	s := &shop{t: t, folder: filepath.Join(t.TempDir(), "shop")}
	t.Chdir(t.TempDir()) // the command changes it, too
	if err := os.CopyFS(s.folder, os.DirFS(example)); err != nil {
		t.Fatal(err)
	}
	if s.addrs, err = freeport.Addresses(2); err != nil {
		t.Fatal(err)
	}
	s.edit("edge.yaml", "127.0.0.1:1883", s.addrs[1])
	return s
}

func (s *shop) edit(file, from, to string) {
	s.t.Helper()
	path := filepath.Join(s.folder, file)
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), from) {
		s.t.Fatalf("%s has no %q: %v", file, from, err)
	}
	if err := os.WriteFile(path, []byte(strings.Replace(string(text), from, to, 1)), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) start() {
	s.t.Helper()
	s.core = admin.New(s.addrs[0])
	ctx, cancel := context.WithCancel(s.t.Context())
	s.cancel, s.ended = cancel, make(chan error, 1)
	root := rootCommand()
	root.SetArgs([]string{"up", s.folder, "--listen", s.addrs[0], "--broker"})
	root.SetOut(&s.out)
	root.SetErr(io.Discard)
	go func() { s.ended <- root.ExecuteContext(ctx) }()
	s.t.Cleanup(func() {
		if s.stop(); s.t.Failed() {
			s.t.Log(s.out.String())
		}
	})
	s.until("the broker", func(ctx context.Context) (err error) {
		s.pub, err = load.Connect(ctx, load.PublisherConfig{Broker: "tcp://" + s.addrs[1], ClientID: "freezers", Connections: 1, InFlight: 1, Timeout: time.Minute})
		return err
	})
}

func (s *shop) stop() {
	if s.cancel == nil {
		return
	}
	s.cancel()
	if err := <-s.ended; err != nil {
		s.t.Error(err)
	}
	s.cancel = nil
}

// publish sends a reading of a freezer.
func (s *shop) publish(freezer string) error {
	return s.pub.Publish(s.t.Context(), 0, "shop/freezer/"+freezer, []byte(`{"temperature": -18.5, "door_open": false}`))
}

func (s *shop) until(what string, try func(context.Context) error) {
	s.t.Helper()
	again := func(ctx context.Context) error {
		if err := try(ctx); err != nil {
			return errors.New(err.Error()) // no error is final: the table of a query may not be there yet
		}
		return nil
	}
	if err := load.Eventually(s.t.Context(), time.Minute, what, again); err != nil {
		s.t.Fatal(err)
	}
}

// counted waits until a freezer has a row.
func (s *shop) counted(freezer string) {
	s.t.Helper()
	s.until("a reading of "+freezer, func(ctx context.Context) error {
		rows, err := s.core.Query(ctx, "SELECT celsius FROM freezer_now WHERE freezer = '"+freezer+"'")
		if err != nil || len(rows.Rows) != 1 {
			return fmt.Errorf("%d rows, %v", len(rows.Rows), err)
		}
		return nil
	})
}

// says waits until the status names something for a person to do; "" = nothing at all.
func (s *shop) says(want string) {
	s.t.Helper()
	s.until("the notice "+want, func(ctx context.Context) error {
		status, err := s.core.Status(ctx)
		if err != nil {
			return err
		}
		if got := strings.Join(status.Notices, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			return fmt.Errorf("it says %q", got)
		}
		return nil
	})
}

// A mistake in a file is named, and stops neither the readings nor what the other files say.
func TestUpWithMistakes(t *testing.T) {
	suite.Slow(t)
	s := newShop(t)
	s.edit("pipeline.sql", "CREATE STREAM freezers", "CREATE STREM freezers")
	s.edit("rules.yaml", "celsius > -15", "celsus > -15")
	leftOut := func(file string) {
		if err := os.WriteFile(filepath.Join(s.folder, file), []byte("{}"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	leftOut("grafana.json")
	s.start()
	s.says("found 'STREM', expected STREAM, TABLE, STREAMING TABLE, VIEW or FUNCTION\n      = did you mean STREAM?")
	s.until("readings", func(context.Context) error {
		if strings.Contains(s.out.String(), "readings for the stream freezers") {
			return nil
		}
		return s.publish("F01")
	})
	leftOut("other.json")
	s.edit("pipeline.sql", "CREATE STREM", "CREATE STREAM")
	s.counted("F01") // it had waited
	s.says("rules.yaml:5:")
	s.says("nothing that is new or changed in rules.yaml takes effect")
	s.edit("rules.yaml", "celsus", "celsius")
	s.says("")

	s.edit("edge.yaml", "brokers:", "broker:")
	s.says(`did you mean "brokers"?`)
	if err := s.publish("F02"); err != nil {
		t.Fatal(err)
	}
	s.counted("F02") // by the agent that runs
	s.edit("edge.yaml", "broker:", "brokers:")
	s.edit("edge.yaml", "stream: freezers", "stream: cold")
	s.says("CREATE STREAM cold (time TIMESTAMP, freezer STRING, celsius DOUBLE, door_open BOOLEAN) OPTIONS (key 'freezer');")
	if err := s.publish("F03"); err != nil {
		t.Fatal(err)
	}
	s.counted("F03")
	s.edit("edge.yaml", "stream: cold", "stream: freezers")

	s.edit("pipeline.sql", "'1 minute'", "'2 minutes'")
	s.until("the table to learn its past", func(context.Context) error {
		if !strings.Contains(s.out.String(), "freezer_minutes  streaming table  computed anew: the window changed from 1 minute to 2 minutes") {
			return errors.New("nothing says so")
		}
		return nil
	})
	s.edit("rules.yaml", "for: 10m", "for: 0s")
	s.until("the alert", func(ctx context.Context) error {
		if strings.Contains(s.out.String(), "ALERT  Freezer F\\x0704 has -5 °C") { // the name has a bell in it
			return nil
		}
		return s.pub.Publish(ctx, 0, "shop/freezer/F\a04", []byte(`{"temperature": -5}`))
	})
	readme, err := os.ReadFile(filepath.Join(s.folder, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	for n, m := range regexp.MustCompile("(?s)```sql\n(.*?)```").FindAllStringSubmatch(string(readme), -1) {
		if _, err := s.core.Query(t.Context(), m[1]); err != nil {
			t.Errorf("question %d of the README: %v", n+1, err)
		}
	}
	s.stop()
	for _, once := range []string{"new: 4 rules", "grafana.json was not read", "other.json was not read",
		"The embedded broker accepts only local connections"} {
		if strings.Count(s.out.String(), once) != 1 {
			t.Errorf("it does not say once: %s", once)
		}
	}
}

// Devices on topics that no mapping reads are named, and one command adds them to a folder that people have edited.
func TestUpNamesNewDevices(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "mappings:", "mappings: # mine")
	before, err := os.ReadFile(filepath.Join(s.folder, "edge.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	s.start()
	leak := func() error {
		return s.pub.Publish(t.Context(), 0, "shop/leak/cellar", []byte(`{"wet": true, "volts": 2.9}`))
	}
	s.until("the listener", func(context.Context) error {
		if strings.Contains(s.out.String(), "does not read: shop/leak/cellar") {
			return nil
		}
		return errors.Join(leak(), errors.New("not named yet"))
	})
	s.says("signalbox discover --add " + s.folder)
	heard := put(t, "heard.txt", "shop/leak/cellar {\"wet\": true, \"volts\": 2.9}\n")
	if out, failure := command(t, "discover", "--add", s.folder, heard); failure != "" || !strings.Contains(out, "+   - topic: \"shop/leak/{device}\"") && !strings.Contains(out, "+   - topic: \"shop/leak/cellar\"") {
		t.Fatal(failure, out)
	}
	s.until("a row of the new device", func(ctx context.Context) error {
		rows, err := s.core.Query(ctx, "SELECT volts FROM leak_now")
		if err == nil && len(rows.Rows) == 1 {
			return nil
		}
		return errors.Join(leak(), fmt.Errorf("no row: %v", err))
	})
	s.says("")
	s.counts("table: leak_now", 1) // a page of its own, behind the one that people have made
	s.counts("name: main-leak", 1)
	after, err := os.ReadFile(filepath.Join(s.folder, "edge.yaml"))
	if err != nil || !strings.HasPrefix(string(after), strings.TrimSpace(string(before))) {
		t.Errorf("%v: what was there has changed:\n%s", err, after)
	}
	if out, failure := command(t, "discover", "--add", s.folder, heard); failure != "" || !strings.Contains(out, "Nothing was changed") {
		t.Error("again:", failure, out)
	}
}

// A leak sensor has sent while signalbox up ran, and not while discover listens.
func TestADeviceThatSendsRarelyIsAdded(t *testing.T) {
	suite.Slow(t)
	s := newShop(t)
	s.start()
	s.until("the listener", func(ctx context.Context) error {
		if strings.Contains(s.out.String(), "does not read: shop/leak/cellar") {
			return nil
		}
		return errors.Join(s.pub.Publish(ctx, 0, "shop/leak/cellar", []byte(`{"wet": true, "volts": 2.9}`)), errors.New("not named yet"))
	})
	s.stop()
	stopped := time.Now()
	s.start()
	s.says("does not read: shop/leak/cellar")
	if out, failure := command(t, "discover", "--add", s.folder, "--for", "1s"); failure != "" || !strings.Contains(out,
		"signalbox up saved") || !strings.Contains(out, "no regular reporting interval was "+
		"seen") || !strings.Contains(out,
		"+   - topic: \"shop/leak/{device}\"") {
		t.Fatal(failure, out)
	}
	s.says("")
	s.until("its row, with the time of its message", func(ctx context.Context) error {
		rows, err := s.core.Query(ctx, fmt.Sprintf("SELECT volts FROM leak_now WHERE wet AND time < timestamp_micros(%d)", stopped.UnixMicro()))
		if err == nil && len(rows.Rows) == 0 {
			return errors.New("no row")
		}
		return err
	})
}

// A value that no column reads is named when it comes, until somebody says that nobody wants it.
func TestUpNamesNewValues(t *testing.T) {
	s := newShop(t)
	s.start()
	s.until("the value to be named", func(ctx context.Context) error {
		if strings.Contains(s.out.String(), "no column reads them: `humidity` = 45 on topic `shop/freezer/F01`") {
			return nil
		}
		return errors.Join(s.pub.Publish(ctx, 0, "shop/freezer/F01", []byte(`{"temperature": -18, "humidity": 45}`)), errors.New("not named yet"))
	})
	s.says("left_out: [humidity]")
	s.edit("edge.yaml", "left_out: []", "left_out: [humidity]")
	s.says("")
}

// A column that has another name in edge.yaml only would keep its last value for ever.
func TestUpNamesAColumnThatTheStreamLacks(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "- {name: celsius,", "- {name: degrees,")
	s.start()
	s.says("The values of freezers.degrees")
	s.edit("edge.yaml", "- {name: degrees,", "- {name: celsius,")
	s.says("")
}

func TestUpNamesAMistypedStreamAtTheFirstStart(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "stream: freezers", "stream: frezers")
	s.start()
	s.says("Did you mean `freezers` instead of `frezers`?")
}

// At the first start there is no earlier edge.yaml to go on with.
func TestUpNamesAColumnWithTwoTypes(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "type: BOOLEAN", "type: STRING")
	s.start()
	s.says("is BOOLEAN in CREATE STREAM, and STRING in its mapping")
	s.until("a refused reading", func(ctx context.Context) error {
		if rows, err := s.core.Query(ctx, "SELECT detail FROM `$rejected`"); err != nil || len(rows.Rows) > 0 {
			return err
		}
		return errors.Join(errors.New("none"), s.publish("F01"))
	})
	s.edit("edge.yaml", "type: STRING", "type: BOOLEAN")
	s.says("")
}

func TestUpNamesAFieldOfAnotherType(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "mappings:\n", "mappings:\n  - topic: lines\n")
	s.start()
	s.until("the notice", func(ctx context.Context) error {
		if strings.Contains(s.out.String(), "type (column celsius of freezers") {
			return nil
		}
		return errors.Join(errors.New("none"), s.pub.Publish(ctx, 0, "lines", []byte(`freezers,freezer=F01 celsius="-18.5"`)))
	})
}

// A second shop whose fridges have the same names differs only in a new tag.
func TestUpNamesANewTag(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "mappings:\n", "mappings:\n  - topic: lines\n")
	if err := os.WriteFile(filepath.Join(s.folder, "lines.sql"), []byte("CREATE STREAM fridge (time TIMESTAMP, name STRING, temp DOUBLE);"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.until("the tag to be named", func(ctx context.Context) error {
		if strings.Contains(s.out.String(), "their stream has no column: fridge.site. ") {
			return nil
		}
		return errors.Join(s.pub.Publish(ctx, 0, "lines", []byte("fridge,name=dairy,site=harbour temp=12")), errors.New("not named yet"))
	})
	s.edit("lines.sql", "name STRING", "name STRING, site STRING")
	s.says("")
}

// A bridge empties the topic of a device and sends on a new one. The old name must not stay, and fall silent.
func TestUpFollowsTheNewNameThatABridgeGives(t *testing.T) {
	suite.Slow(t)
	s := newShop(t)
	s.start()
	n := 0
	s.until("the new name to be said", func(ctx context.Context) error { // the watch listens a moment after the agent
		if strings.Contains(s.out.String(), " was renamed to `new") {
			return nil
		}
		n++
		old := fmt.Sprint("old", n)
		return errors.Join(s.publish(old), s.pub.Publish(ctx, 0, "shop/freezer/"+old, nil), s.publish(fmt.Sprint("new", n)), errors.New("not said yet"))
	})
	s.until("the old name to leave", func(ctx context.Context) error {
		rows, err := s.core.Query(ctx, fmt.Sprintf("SELECT freezer FROM freezer_now WHERE freezer IN ('old%d', 'new%[1]d')", n))
		if err == nil && fmt.Sprintf("%s", rows.Rows) != fmt.Sprintf(`[["new%d"]]`, n) {
			return fmt.Errorf("the rows are %s", rows.Rows)
		}
		return err
	})
	s.says("")
}

// A measurement that no when asks for is named.
func TestUpNamesNewMeasurements(t *testing.T) {
	s := newShop(t)
	s.edit("edge.yaml", "- {name: celsius,", "- {name: probe, from: $.probe}\n      - {name: celsius, when: {probe: air},")
	s.start()
	s.until("the measurement to be named", func(ctx context.Context) error {
		if strings.Contains(s.out.String(),
			"have no column: `core` (named in field `probe` on topic `shop/freezer/F01`)") {
			return nil
		}
		return errors.Join(s.pub.Publish(ctx, 0, "shop/freezer/F01", []byte(`{"temperature": -18, "probe": "core"}`)), errors.New("not named yet"))
	})
	s.says(`left_out: ["core"]`)
}

// Whatever keeps signalbox up from running says what to do.
func TestUpSaysWhatToDo(t *testing.T) {
	t.Chdir(t.TempDir())
	home := t.TempDir()
	if err := os.WriteFile(filepath.Join(home, "holiday.csv"), []byte("a\n1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wrong := filepath.Join(t.TempDir(), "core.yaml")
	if err := os.WriteFile(wrong, []byte("lissen: 127.0.0.1:0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string]string{
		filepath.Join(home, "shop"): "signalbox discover BROKER",
		home:                        "Is it the right folder?",
		filepath.Dir(wrong):         `core.yaml:1:1: unknown key "lissen"; did you mean "listen"?`,
	} {
		if _, failure := command(t, "up", folder); !strings.Contains(failure, want) {
			t.Errorf("up %s: %q, want %q", folder, failure, want)
		}
		if entries, err := os.ReadDir(folder); err == nil && len(entries) != 1 {
			t.Errorf("%s has %d entries", folder, len(entries))
		}
	}
}

// Where others need a certificate and a token, the agent of the same process does not.
func TestUpBehindCertificates(t *testing.T) {
	s := newShop(t)
	for _, args := range [][]string{{"cert", "ca"}, {"cert", "node", "core1=127.0.0.1"}} {
		if out, failure := command(t, args...); failure != "" {
			t.Fatal(out, failure)
		}
	}
	data := filepath.Join(s.folder, "data", "core")
	if err := os.CopyFS(data, os.DirFS("core1")); err != nil {
		t.Fatal(err)
	}
	s.start()
	s.until("a reading", func(context.Context) error {
		if err := s.publish("F01"); err != nil {
			return err
		}
		if out, failure := command(t, "query", "--data-dir", data, "SELECT freezer FROM freezer_now"); !strings.Contains(out, "F01") {
			return fmt.Errorf("%s %s", out, failure)
		}
		return nil
	})
	if out := s.out.String(); !strings.Contains(out, "https://") || !strings.Contains(out, "token create") {
		t.Error(out)
	}
}

// What a colleague applies from elsewhere stays when this machine starts again, and when another file is edited. People hear of the difference.
func TestUpKeepsWhatOthersApplied(t *testing.T) {
	s := newShop(t)
	s.start()
	s.counts("celsius > -15", 1)
	laptop := filepath.Join(t.TempDir(), "rules.yaml")
	text, err := os.ReadFile(filepath.Join(s.folder, "rules.yaml"))
	if err == nil {
		err = os.WriteFile(laptop, bytes.Replace(text, []byte("celsius > -15"), []byte("celsius > -12"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, failure := command(t, "apply", "--yes", "--core", s.addrs[0], laptop); failure != "" {
		t.Fatal(failure)
	}
	s.counts("celsius > -12", 1)
	s.stop()
	s.start()
	s.says("differs from this folder's, because somebody applied another one. It keeps running")
	s.counts("celsius > -12", 1)
	s.edit("pipeline.sql", "CREATE STREAM", "CREATE STREAM extra (time TIMESTAMP, n BIGINT);\nCREATE STREAM")
	s.counts("CREATE STREAM extra", 1)
	s.counts("celsius > -12", 1)
	s.edit("rules.yaml", "celsius > -15", "celsius > -14")
	s.counts("celsius > -14", 1)
	s.says("")
	s.edit("pipeline.sql", "STREAM extra", "STREAM other")
	s.until("a word about what is in no file any more", func(context.Context) error {
		out := s.out.String()
		if !strings.Contains(out, "`extra` is still running, but no file in the folder defines it") {
			return errors.New(out)
		}
		return nil
	})
}

// counts waits until so many declarations that run have a text.
func (s *shop) counts(text string, want int) {
	s.t.Helper()
	s.until(text, func(ctx context.Context) error {
		rows, err := s.core.Query(ctx, "SELECT name FROM `$declarations` WHERE contains(text, '"+text+"')")
		if err == nil && len(rows.Rows) != want {
			err = fmt.Errorf("%d declarations have it", len(rows.Rows))
		}
		return err
	})
}

// A mistake may wait in a file until the next power cut. What ran before must go on then, and get its readings.
func TestUpStartsAgainWithAMistake(t *testing.T) {
	suite.Slow(t)
	s := newShop(t)
	s.start()
	s.shows("F0", "F0")
	s.stop()
	for n, edit := range [][3]string{{"page.yaml", "unit:", "unti:"}, {"rules.yaml", "celsius > -15", "celsius > -14,5"}, {"pipeline.sql", "CREATE STREAM freezers", "CREATE STREM freezers"},
		{"edge.yaml", "format:", "fromat:"}, {"edge.yaml", "stream: freezers", "stream: frezers"}} {
		s.edit(edit[0], edit[1], edit[2])
		s.start()
		s.shows("F0 F1 F2 F3 F4 F5"[:5+3*n], fmt.Sprint("F", n+1))
		s.says(edit[0])
		s.stop()
		solved := regexp.MustCompile(`this earlier notice no longer applies: ".*` + regexp.QuoteMeta(edit[0]))
		if solved.MatchString(s.out.String()) {
			t.Fatalf("a stop has solved the mistake in %s", edit[0])
		}
		s.edit(edit[0], edit[2], edit[1])
	}
}

package e2e

import (
	"archive/tar"
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goccy/go-yaml"
	"github.com/klauspost/compress/zstd"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/broker"
	"signalbox/engine"
	"signalbox/simulator/load"
)

// TestReleased opens what released versions have stored, and compares with what they answered: see testdata/released/README.md.
func TestReleased(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	scripts, _ := filepath.Glob("testdata/released/*.jsonl")
	if len(scripts) == 0 {
		t.Fatal("there are no scripts")
	}
	for _, path := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".jsonl"), func(t *testing.T) {
			t.Parallel()
			s := newStory(t)
			for _, step := range s.read(path) {
				if err := s.do(step, patience); err != nil {
					t.Error(err)
				}
			}
		})
	}
}

// TestReleasedFindsLostReadings takes a file with readings away that only the agent has.
func TestReleasedFindsLostReadings(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	s := newStory(t)
	steps := s.read("testdata/released/backup.jsonl")
	agent := slices.IndexFunc(steps, func(x step) bool { return strings.HasPrefix(x.Start, "signalbox-edge") })
	sent := slices.IndexFunc(steps, func(x step) bool { return strings.HasSuffix(x.Get, "/healthz") })
	for _, x := range append(steps[:agent:agent], steps[agent], steps[sent]) {
		if x.Start == steps[agent].Start && x.Start != "" {
			left, _ := filepath.Glob(filepath.Join(s.dir, "edge/spool/*.seg"))
			if err := os.Remove(left[len(left)-1]); err != nil {
				t.Fatal(err)
			}
		}
		if x.SQL == "" {
			if err := s.do(x, patience); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.do(steps[agent+1], time.Second); err == nil {
		t.Error("readings are lost, and the answer is that of all")
	}
}

func TestReleasedFindsChangedValues(t *testing.T) {
	suite.Part(t, "upgrade")
	const was = `{"rows":[["b1",3,2.5,null,true]]}`
	for now, same := range map[string]bool{
		`{"rows":[["b1",3,2.5000000000001,null,true]],"new":1}`: true,
		`{"rows":[["b1",4,2.5,null,true]]}`:                     false,
		`{"rows":[["b1",3,2.500001,null,true]]}`:                false,
		`{"rows":[["b1",3,2.5,0,true]]}`:                        false,
		`{"rows":[["b1","3",2.5,null,true]]}`:                   false,
		`{"rows":[["b1",3,2.5,null]]}`:                          false,
		`{"rows":[["b1",3,2.5,null,true],["b2"]]}`:              false,
		`{"rows":[]}`: false,
		`{}`:          false,
	} {
		if err := differs(json.RawMessage(was), json.RawMessage(now)); (err == nil) != same {
			t.Errorf("%s: %v", now, err)
		}
	}
}

// step is a line of a script: one of the first fields, and what the released version answered to it.
type step struct {
	Unpack  string // an archive, into the folder of the story
	Broker  string // address of a broker of this test
	Hook    string // address of a receiver of alerts; Answer lists what it has accepted before, and must not get again
	Start   string // a command that keeps running
	Run     string // a command that ends well; the answer is the JSON that it prints, or the settings
	Get     string // URL; with SQL, that is the query
	Results string // path of a results.db, asked with SQL
	Files   string // folder of the sink `files`; the answer is the lines of its files, in order and without what depends on the log
	Send    string // topic

	SQL, Payload, To, Token, Input string
	After, Until                   time.Time // the step is for this time only
	Answer                         any
}

// story is a folder in which a script plays.
type story struct {
	t     *testing.T
	dir   string
	ports map[string]string // that the stored files name, and those of this run
	pubs  map[string]*load.Publisher
}

func newStory(t *testing.T) *story {
	return &story{t: t, dir: t.TempDir(), ports: map[string]string{}, pubs: map[string]*load.Publisher{}}
}

var storedAddress = regexp.MustCompile(`127\.0\.0\.1:244\d\d\b`)

// move writes free ports into a text.
func (s *story) move(text []byte) []byte {
	return storedAddress.ReplaceAllFunc(text, func(was []byte) []byte {
		if s.ports[string(was)] == "" {
			s.ports[string(was)] = devservices.FreeAddress(s.t)
		}
		return []byte(s.ports[string(was)])
	})
}

func (s *story) read(path string) (steps []step) {
	s.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		s.t.Fatal(err)
	}
	text = bytes.ReplaceAll(text, []byte(`"NEWEST_LEVEL"`), fmt.Append(nil, engine.Level))
	d := json.NewDecoder(bytes.NewReader(s.move(text)))
	d.UseNumber()
	d.DisallowUnknownFields()
	for d.More() {
		var x step
		if err := d.Decode(&x); err != nil {
			s.t.Fatalf("%s, line %d: %v", path, len(steps)+1, err)
		}
		steps = append(steps, x)
	}
	return steps
}

// do does a step, and asks until the answer is the released one: what was open when the programs ended is closed a little later.
func (s *story) do(x step, limit time.Duration) error {
	if now := time.Now(); now.Before(x.After) || !x.Until.IsZero() && now.After(x.Until) {
		return nil
	}
	switch {
	case x.Unpack != "":
		return s.unpack(x.Unpack, filepath.Join(s.dir, x.To))
	case x.Broker != "":
		return s.broker(x.Broker)
	case x.Hook != "":
		return s.hook(x.Hook, x.Answer)
	case x.Start != "":
		p := newProcess(s.t, strings.Join(strings.Fields(x.Start)[:2], " "), "signalbox", s.t.TempDir())
		p.bin, p.args = "sh", s.shell("exec "+x.Start)
		p.start()
		return nil
	case x.Send != "":
		return s.send(x)
	case x.Run != "":
		got, err := s.run(x)
		if err == nil && x.Answer != nil {
			err = differs(x.Answer, got)
		}
		return wrap(x.Run, err)
	}
	return load.Eventually(s.t.Context(), limit, x.Get+x.Results+x.Files+" "+x.SQL, func(ctx context.Context) error {
		got, err := s.ask(ctx, x)
		if err != nil {
			return err
		}
		return differs(x.Answer, got)
	})
}

func wrap(what string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	return nil
}

// shell is a command in the folder of the story.
func (s *story) shell(command string) []string {
	const upgradeStep = "export SIGNALBOX_CORE_SQLITE_PLAIN_COPY=true" // the scripts read results.db with SQL
	programs := filepath.Dir(program(s.t, "signalbox"))
	return []string{"-c", fmt.Sprintf("cd '%s' && PATH='%s':$PATH && %s && %s", s.dir, programs, upgradeStep, command)}
}

func (s *story) run(x step) (any, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", s.shell(x.Run)...)
	cmd.Stdin = strings.NewReader(x.Input)
	var failure strings.Builder
	cmd.Stderr = &failure
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s%s", err, out, failure.String())
	}
	if strings.HasSuffix(x.Run, "--print-config") {
		var settings map[string]any
		err := yaml.Unmarshal(out, &settings)
		return settings, err
	}
	return values(out), nil
}

// values are the lines of an answer, each JSON or else text.
func values(out []byte) (list []any) {
	for line := range bytes.Lines(out) {
		var v any = string(line)
		if json.Valid(line) {
			_ = decodeNumbers(line, &v) // it is valid
		}
		list = append(list, v)
	}
	return list
}

func decodeNumbers(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return d.Decode(into)
}

func (s *story) ask(ctx context.Context, x step) (any, error) {
	switch {
	case x.Results != "":
		return rowsOf(ctx, filepath.Join(s.dir, x.Results), x.SQL)
	case x.Files != "":
		return linesOf(filepath.Join(s.dir, x.Files))
	case x.SQL != "":
		x.Get += "?q=" + url.QueryEscape(x.SQL)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, x.Get, nil)
	if err != nil {
		return nil, err
	}
	if x.Token != "" {
		r.Header.Set("Authorization", "Bearer "+x.Token)
	}
	a, err := sendAsLocalAdmin(r)
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		return nil, err
	}
	var v any
	if decodeNumbers(text, &v) != nil {
		return nil, fmt.Errorf("%s: %s", a.Status, text)
	}
	return v, nil
}

// rowsOf reads a results.db while its node writes, as other programs do.
func rowsOf(ctx context.Context, path, query string) (any, error) {
	db, err := sql.Open("sqlite", "file:"+path+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		return nil, err
	}
	defer db.Close()
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	list := []any{}
	for err == nil && rows.Next() {
		cells, into := make([]any, len(names)), make([]any, len(names))
		for i := range cells {
			into[i] = &cells[i]
		}
		err = rows.Scan(into...)
		list = append(list, cells)
	}
	return list, errors.Join(err, rows.Err())
}

// linesOf are the rows that the sink `files` has written for a table, without the head lines, and without the number in the log and the time.
func linesOf(dir string) (any, error) {
	entries, err := os.ReadDir(dir)
	list := []any{}
	for _, e := range entries {
		text, readErr := os.ReadFile(filepath.Join(dir, e.Name()))
		err = errors.Join(err, readErr)
		for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
			if cells := strings.Split(line, ","); i > 0 {
				list = append(list, strings.Join(cells[min(7, len(cells)):], ","))
			}
		}
	}
	return list, err
}

// differs says where an answer is not the released one. What is new in an object is no difference, and numbers with a fraction may differ in
// the tenth digit.
func differs(want, got any) error {
	plain := func(v *any) error {
		text, err := json.Marshal(*v)
		if err != nil {
			return err
		}
		return decodeNumbers(text, v)
	}
	if err := errors.Join(plain(&want), plain(&got)); err != nil {
		return err
	}
	return mismatch("answer", want, got)
}

func mismatch(at string, want, got any) error {
	switch w := want.(type) {
	case map[string]any:
		if g, ok := got.(map[string]any); ok {
			for _, k := range slices.Sorted(maps.Keys(w)) {
				if err := mismatch(at+"."+k, w[k], g[k]); err != nil {
					return err
				}
			}
			return nil
		}
	case []any:
		if g, ok := got.([]any); ok {
			for i := range min(len(w), len(g)) {
				if err := mismatch(fmt.Sprintf("%s[%d]", at, i), w[i], g[i]); err != nil {
					return err
				}
			}
			if len(w) == len(g) {
				return nil
			}
			return fmt.Errorf("%s has %d values, released were %d", at, len(g), len(w))
		}
	case json.Number:
		if g, ok := got.(json.Number); ok && (w == g || strings.ContainsAny(string(w+g), ".eE") && near(w, g)) {
			return nil
		}
	default:
		if want == got {
			return nil
		}
	}
	return fmt.Errorf("%s is %.200v, released was %.200v", at, got, want)
}

func near(a, b json.Number) bool {
	x, err1 := a.Float64()
	y, err2 := b.Float64()
	return err1 == nil && err2 == nil && math.Abs(x-y) <= 1e-9*max(1, math.Abs(x))
}

func (s *story) broker(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	b, err := broker.Start(l, "", "")
	if err == nil {
		s.t.Cleanup(func() { _ = b.Close() }) // its clients are gone
	}
	return err
}

// hook is a receiver that knows what it has accepted from the released version.
func (s *story) hook(addr string, accepted any) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	before := fmt.Sprint(accepted)
	server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct {
			Alerts []struct {
				Fingerprint string
				Seq         int
			}
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			s.t.Errorf("a receiver got no JSON: %v", err)
		}
		for _, a := range body.Alerts {
			if strings.Contains(before, fmt.Sprintf("[%s %d]", a.Fingerprint, a.Seq)) {
				s.t.Errorf("a receiver gets again %+v", a)
			}
		}
	})}
	go func() { _ = server.Serve(l) }() // until it is closed
	s.t.Cleanup(func() { _ = server.Close() })
	return nil
}

func (s *story) send(x step) (err error) {
	p := s.pubs[x.To]
	if p == nil {
		if p, err = load.Connect(s.t.Context(), load.PublisherConfig{Broker: "tcp://" + x.To, ClientID: "later", Connections: 1, InFlight: 1, Timeout: patience}); err != nil {
			return err
		}
		s.pubs[x.To] = p
	}
	return p.Publish(s.t.Context(), 0, x.Send, []byte(x.Payload))
}

// unpack writes the files of an archive, with ports of this run in those that people have written.
func (s *story) unpack(name, to string) error {
	f, err := os.Open(filepath.Join("testdata/released", name))
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := zstd.NewReader(f, zstd.WithDecoderMaxWindow(1<<28))
	if err != nil {
		return err
	}
	defer z.Close()
	if err := os.MkdirAll(to, 0o700); err != nil {
		return err
	}
	for in := tar.NewReader(z); ; {
		h, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return wrap(name, err)
		}
		path := filepath.Join(to, h.Name)
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o700)
		} else {
			err = s.file(path, in)
		}
		if err != nil {
			return err
		}
	}
}

func (s *story) file(path string, from io.Reader) error {
	if slices.Contains([]string{".yaml", ".url"}, filepath.Ext(path)) {
		text, err := io.ReadAll(from)
		if err != nil {
			return err
		}
		from = bytes.NewReader(s.move(text))
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, from)
	return errors.Join(err, f.Close())
}

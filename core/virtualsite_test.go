package core_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/history/packed"
	"signalbox/edge/decode/lineproto"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// virtualSite is a whole node and one agent link, without sockets, so that it runs under synctest.
type virtualSite struct {
	t    *testing.T
	cfg  core.Config
	node *core.Node
	http *http.Client
	db   *faultyDatabase
	log  string // a file
	stop func()

	crash func() // stops the node without a snapshot, so that its next start replays the log

	agent *virtualAgent                                               // the last real one; nil = none
	bug   func(*engine.Engine, *engine.Input) (*engine.Output, error) // from the next start on; nil = none

	link       *websocket.Conn
	coder      *wire.Coder
	epoch, seq uint64
}

// The shared encoder makes its channel on first use, which must not be inside a synctest bubble.
var _ = packed.Pack([]byte("x"))

const freezerStream = "CREATE STREAM f (time TIMESTAMP, id STRING, celsius DOUBLE, code STRING) OPTIONS (key 'id'%s);"

func newVirtualSite(t *testing.T) *virtualSite {
	time.Sleep(time.Until(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)))
	s := &virtualSite{t: t, cfg: config.Defaults[core.Config](), log: filepath.Join(t.TempDir(), "log"), stop: func() {}}
	s.db = &faultyDatabase{scope: sinks.Leader, place: newPlace()}
	s.cfg.DataDir = t.TempDir()
	s.cfg.TickEvery = 10 * time.Second
	s.cfg.LogFormat = "json"
	s.cfg.ExternalURL = "http://127.0.0.1:7400"
	coder, err := wire.NewCoder()
	s.check(err)
	s.coder = coder
	t.Cleanup(func() { s.stop() })
	return s
}

func (s *virtualSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *virtualSite) path(name string) string { return filepath.Join(s.cfg.DataDir, name) }

// start also restarts.
func (s *virtualSite) start() {
	s.launch()
	time.Sleep(20 * time.Second)
	s.connect(1)
}

func (s *virtualSite) launch() {
	s.stop()
	log, err := os.OpenFile(s.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	s.check(err)
	options := config.Defaults[sqlite.Options]()
	options.Path = s.path("results.db")
	results, err := sqlite.OpenUnloaded(options)
	s.check(err)
	s.node, err = core.New(s.cfg, core.Options{LogOutput: log, Sinks: []sinks.Sink{results, s.db},
		LogSegmentBytes: 64 << 10})
	s.check(err)
	s.node.WithBug(s.bug)
	dial := s.node.WithoutSockets()
	s.http = &http.Client{Transport: keyHolder{s.cfg.DataDir, &http.Transport{DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) { return dial(), nil }}}}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- s.node.Run(ctx) }()
	var once sync.Once
	end := func(begin func(), want error) {
		once.Do(func() {
			defer cancel()
			begin()
			if err := <-done; !errors.Is(err, want) {
				s.t.Fatalf("the node has ended with %v, want %v", err, want)
			}
			s.check(log.Close())
			time.Sleep(time.Minute) // for the timers of closed connections
		})
	}
	s.stop = func() { end(cancel, nil) }
	s.crash = func() { end(func() { s.node.EndRun(errCrash) }, errCrash) }
}

// skip lets a long time pass while nothing runs, which is much cheaper.
func (s *virtualSite) skip(d time.Duration) {
	if s.agent != nil {
		s.agent.stop()
		defer s.agent.start()
	}
	s.stop()
	time.Sleep(d)
	s.start()
}

// connect says hello as one process of the agent.
func (s *virtualSite) connect(process byte) { s.greet(process, wire.Protocol) }

func (s *virtualSite) greet(process byte, protocol uint32) {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.node.Connect(ctx) }
	link, _, err := websocket.Dial(s.t.Context(), "ws://core"+wire.Path, &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{DialContext: dial}},
		HTTPHeader: wire.Features{Fleet: true}.AddTo(http.Header{})})
	s.check(err)
	hello := &wire.Hello{Protocol: protocol, Agent: "shop", Session: [16]byte{process}, Epoch: s.epoch,
		NextSeq: s.seq + 1}
	s.check(link.Write(s.t.Context(), websocket.MessageBinary, wire.AppendMessage(nil, hello)))
	_, answer, err := link.Read(s.t.Context())
	s.check(err)
	m, err := wire.DecodeMessage(answer)
	s.check(err)
	if welcome, ok := m.(*wire.Welcome); ok {
		s.link, s.epoch, s.seq = link, welcome.Epoch, welcome.Applied
	}
	go func() {
		defer link.CloseNow()
		for err == nil {
			_, _, err = link.Read(context.Background())
		}
	}()
}

func (s *virtualSite) say(m wire.Message) {
	s.check(s.link.Write(s.t.Context(), websocket.MessageBinary, wire.AppendMessage(nil, m)))
}

// send sends line protocol as one batch, and lets 20 seconds pass.
func (s *virtualSite) send(lines string, gaps ...wire.Gap) {
	now := time.Now().UnixNano()
	batch := &wire.Batch{Sealed: now, Received: now, Gaps: gaps,
		Frontiers: []wire.Frontier{{Stream: "f", MaxTime: now, LowWater: now}}}
	decoder := lineproto.NewDecoder(lineproto.DecoderOptions{})
	decoder.Append([]byte(lines), now)
	for _, rows := range decoder.Take() {
		frame, err := wire.EncodeFrame(nil, rows)
		s.check(err)
		batch.Frames = append(batch.Frames, frame)
	}
	body, err := wire.AppendBatch(nil, batch)
	s.check(err)
	s.seq++
	s.say(s.coder.Pack(s.epoch, s.seq, wire.HashBody(body), body))
	time.Sleep(20 * time.Second)
}

func (s *virtualSite) sendFor(d time.Duration, lines string) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		s.send(lines)
	}
}

// report sends what the agent has found itself.
func (s *virtualSite) report(list ...condition.Condition) {
	encoded, err := json.Marshal(list)
	s.check(err)
	s.say(&wire.Conditions{JSON: string(encoded)})
	s.say(&wire.Report{})
}

// apply takes names and texts by turns.
func (s *virtualSite) apply(files ...string) {
	s.t.Helper()
	var r catalog.Request
	for f := range slices.Chunk(files, 2) {
		r.Files = append(r.Files, catalog.Text(f[0], f[1]))
	}
	_, err := s.node.Apply(s.t.Context(), r)
	s.check(err)
}

func (s *virtualSite) ask(method, path, body string) string {
	s.t.Helper()
	request, err := http.NewRequest(method, "http://127.0.0.1:7400"+path, strings.NewReader(body))
	s.check(err)
	request.Header.Set("Content-Type", "application/json")
	response, err := s.http.Do(request)
	s.check(err)
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s: %s %v", path, answer, err)
	}
	return string(answer)
}

func (s *virtualSite) query(sql string) string {
	return s.ask("GET", "/v1/query?q="+url.QueryEscape(sql), "")
}

func (s *virtualSite) answers(sql, rows string) {
	s.t.Helper()
	if got := s.query(sql); !strings.Contains(strings.Join(strings.Fields(got), ""), rows) {
		s.t.Errorf("%s: %s, want %s", sql, got, rows)
	}
}

func (s *virtualSite) conditions() []api.Condition {
	var status api.Status
	s.check(json.Unmarshal([]byte(s.ask("GET", "/v1/status", "")), &status))
	return status.Conditions
}

// firing returns the rule and the annotations of the alerts about conditions, by code.
func (s *virtualSite) firing() map[condition.Code]string {
	all := map[condition.Code]string{}
	for _, a := range s.node.Alerts() {
		for _, l := range a.Labels {
			if l.Name == "code" && a.State == alert.Firing {
				all[condition.Code(l.Value)] += fmt.Sprintln(a.Rule, a.Annotations)
			}
		}
	}
	return all
}

// faultyDatabase is a leader's sink that fails on request.
type faultyDatabase struct {
	memorySink
	refusesRows, shared, isDown atomic.Bool

	name   string   // "" = memory
	tables []string // nil = all

	stamp  atomic.Pointer[sinks.Stamp]
	stated atomic.Pointer[[]condition.Condition]
}

func (d *faultyDatabase) Name() string                             { return cmp.Or(d.name, d.memorySink.Name()) }
func (d *faultyDatabase) Selection() ([]string, bool)              { return d.tables, d.tables == nil }
func (d *faultyDatabase) TakesResent() bool                        { return true }
func (d *faultyDatabase) Destination() (what, setting string)      { return "the schema", "schema" }
func (d *faultyDatabase) Mark(context.Context, sinks.Marker) error { return nil }

func (d *faultyDatabase) Write(ctx context.Context, batches []sinks.Batch, upTo uint64) error {
	if d.isDown.Load() {
		return errors.New("connection refused")
	}
	if d.refusesRows.Load() && slices.ContainsFunc(batches, func(b sinks.Batch) bool { return len(b.IDs) > 0 }) {
		return fmt.Errorf("%w: a constraint", sinks.ErrPermanent)
	}
	return d.memorySink.Write(ctx, batches, upTo)
}

func (d *faultyDatabase) Purge(context.Context, sinks.Purge) error { return nil }

func (d *faultyDatabase) Markers(context.Context) ([]sinks.Marker, error) {
	if !d.shared.Load() {
		return nil, nil
	}
	return []sinks.Marker{{Cluster: "other", First: 1, Last: time.Now().UnixMicro()}}, nil
}

func (d *faultyDatabase) Stamp(context.Context, string, int64) (sinks.Stamp, error) {
	return *cmp.Or(d.stamp.Load(), &sinks.Stamp{}), nil
}

func (d *faultyDatabase) SetStamp(_ context.Context, s sinks.Stamp) error {
	d.stamp.Store(&s)
	return nil
}

func (d *faultyDatabase) Conditions() []condition.Condition {
	return slices.Clone(*cmp.Or(d.stated.Load(), new([]condition.Condition)))
}

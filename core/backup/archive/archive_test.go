package archive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/rclone/gofakes3"
	"github.com/rclone/gofakes3/s3mem"

	"signalbox/core/backup"
	"signalbox/core/fsm"
	"signalbox/core/history"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/logging"
	"signalbox/raftstore"
)

// node is a state machine whose entries are a minute apart.
type node struct {
	Archiver
	t             *testing.T
	index, frames uint64
	dates         map[int64]string // of each reading, by its number
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func newNode(t *testing.T, to string, keep time.Duration) *node {
	n := &node{t: t, dates: map[int64]string{}}
	store, err := history.Open(history.Options{Dir: t.TempDir(), Keep: keep})
	n.must(err)
	t.Cleanup(func() { n.must(store.Close()) })
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions(), History: store})
	n.must(err)
	n.Archiver = Archiver{To: to, Every: time.Minute, State: m, History: store.View, Submit: n.submit,
		Log: logging.To(nil)}
	n.must(n.submit(t.Context(), fsm.RaiseItem(engine.Level)))
	n.execute("CREATE STREAM Meter (time TIMESTAMP, n BIGINT)")
	return n
}

func (n *node) execute(sql string) {
	n.must(n.submit(n.t.Context(), fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: sql}}})))
}

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func (n *node) submit(_ context.Context, it fsm.Item) error {
	n.index++
	entry := fsm.EncodeEntry(nil, fsm.Header{Clock: start.Add(time.Duration(n.index) * time.Minute).UnixMicro()}, []fsm.Item{it})
	if r := n.State.Apply(raftstore.Entry{Index: n.index, Term: 1, Data: entry}).([]fsm.Result)[0]; r.Verdict != fsm.Applied {
		return errors.New(r.Reason)
	}
	return nil
}

// readings adds one for each of three dates, and restarts from a snapshot.
func (n *node) readings() {
	rows := column.NewBatch(n.State.Tables()[0].Schema, 0)
	for days := range 3 {
		at, number := start.AddDate(0, 0, -days), int64(len(n.dates))
		rows.AppendRow(column.I64(at.UnixMicro()), column.I64(number))
		n.dates[number] = "meter/date=" + at.Format(time.DateOnly)
	}
	frame, err := wire.EncodeFrame(nil, rows)
	n.must(err)
	n.must(n.submit(n.t.Context(), fsm.ImportItem(fsm.ImportStep{Stream: "meter", After: n.frames, Frame: frame})))
	n.frames++
	snapshot, err := n.State.Snapshot()
	n.must(err)
	var saved bytes.Buffer
	n.must(snapshot.Write(&saved))
	snapshot.Release()
	n.must(n.State.Restore(&saved))
}

// bucket serves s3://depot on loopback, and notes the names that were written.
func bucket(t *testing.T, refuse func() bool) *sync.Map {
	memory, names := s3mem.New(), &sync.Map{}
	if err := memory.CreateBucket(t.Context(), "depot"); err != nil {
		t.Fatal(err)
	}
	s3 := gofakes3.New(memory, gofakes3.WithV4Auth(map[string]string{"key": "secret"})).Server()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if refuse() {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		names.Store(strings.TrimPrefix(r.URL.Path, "/depot/"), true)
		s3.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{"AWS_ENDPOINT_URL_S3": server.URL, "AWS_REGION": "us-east-1",
		"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": ""} {
		t.Setenv(name, value)
	}
	return names
}

func TestEveryReadingOnceDespiteFailures(t *testing.T) {
	var requests atomic.Int64
	var healed atomic.Bool
	names := bucket(t, func() bool { return !healed.Load() && requests.Add(1)%5 == 0 })
	n, rng, failures := newNode(t, "s3://depot", 0), rand.New(rand.NewPCG(1, 1)), 0
	n.Submit = func(ctx context.Context, it fsm.Item) error {
		if !healed.Load() && rng.IntN(3) == 0 {
			return context.Canceled // the leader dies
		}
		return n.submit(ctx, it)
	}
	for range 30 {
		if n.readings(); n.Step(t.Context()) != nil {
			failures++
		}
	}
	healed.Store(true)
	n.readings()
	n.execute("DROP STREAM meter")
	n.must(errors.Join(n.Step(t.Context()), n.Step(t.Context())))
	place, _, err := backup.At(n.To)
	n.must(err)
	got := map[int64]string{}
	for name := range names.Range {
		file, err := place.Open(t.Context(), name.(string))
		n.must(err)
		content, err := io.ReadAll(file)
		n.must(errors.Join(err, file.Close()))
		rows, err := parquet.Read[struct {
			N int64 `parquet:"n,optional"`
		}](bytes.NewReader(content), int64(len(content)))
		n.must(err)
		for _, row := range rows {
			got[row.N] += filepath.Dir(name.(string))
		}
	}
	if behind, notices := Status(n.State); failures < 10 || behind != 0 || notices != nil || !maps.Equal(got, n.dates) {
		t.Errorf("%d failures, %s behind, %v\n%v\nwant %v", failures, behind, notices, got, n.dates)
	}
}

func TestAnOutageAndItsGapAreReported(t *testing.T) {
	n := newNode(t, filepath.Join(t.TempDir(), "archive"), 10*time.Minute)
	n.must(n.Step(t.Context()))
	n.must(os.WriteFile(n.To, nil, 0o600))
	n.readings()
	failed := n.Step(t.Context())
	for range 20 {
		n.readings()
	}
	if behind, notices := Status(n.State); failed == nil || behind < 20*time.Minute || len(notices) != 1 {
		t.Errorf("during the outage: %v, %s behind, %v", failed, behind, notices)
	}
	n.must(errors.Join(os.Remove(n.To), n.Step(t.Context())))
	if _, notices := Status(n.State); len(notices) != 1 || !strings.Contains(notices[0].Message, "lacks readings of meter") {
		t.Errorf("after the outage: %v", notices)
	}
}

func TestClustersWithEqualLogsShareAFolder(t *testing.T) {
	to := t.TempDir()
	for _, cluster := range []string{"north", "south"} {
		n := newNode(t, to, 0)
		n.must(n.submit(t.Context(), fsm.LeaderReadyItem(fsm.LeaderReady{Cluster: cluster})))
		n.readings()
		n.must(n.Step(t.Context()))
	}
	if files, _ := filepath.Glob(to + "/meter/*/*.parquet"); len(files) != 6 {
		t.Errorf("want three dates of each cluster: %q", files)
	}
}

package main

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core"
	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/internal/routine"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

const (
	testCopyStall   = time.Second
	linkBytesPerSec = 512 << 10
	ballastBytes    = 6 * linkBytesPerSec // incompressible: six times the stall timeout
	linkHangsAfter  = 2 * linkBytesPerSec
)

// slowLink throttles what a node answers. The first connection to carry linkHangsAfter bytes goes silent.
type slowLink struct {
	to      string
	hung    atomic.Bool
	longest atomic.Int64  // bytes on the connection that exceeded linkHangsAfter last
	hold    chan struct{} // that connection waits until this is closed
}

func (l *slowLink) serve(ctx context.Context, on net.Listener) {
	for {
		near, err := on.Accept()
		if err != nil {
			return
		}
		go l.forward(ctx, near)
	}
}

func (l *slowLink) forward(ctx context.Context, near net.Conn) {
	defer near.Close()
	far, err := net.Dial("tcp", l.to)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(far, near)
		far.Close()
	}()
	const piece = 16 << 10
	for sent := int64(0); routine.Pause(ctx, time.Second*piece/linkBytesPerSec); sent += piece {
		if sent >= linkHangsAfter {
			if !l.hung.Swap(true) {
				<-ctx.Done()
			}
			<-l.hold
			l.longest.Store(sent)
		}
		if _, err := io.CopyN(near, far, piece); err != nil {
			return
		}
	}
}

// startMember runs a node that truncates its log at once.
func startMember(t *testing.T, name, listen string, peers ...string) (dir string, stop func()) {
	cfg := config.Defaults[core.Config]()
	cfg.NodeID, cfg.Listen = name, listen
	cfg.DataDir, cfg.Peers = t.TempDir(), peers
	cfg.SnapshotEntries, cfg.TrailingEntries = 8, 4
	cfg.SnapshotEvery, cfg.TickEvery = 100*time.Millisecond, 50*time.Millisecond
	db, err := sqlite.Open(config.Fill(sqlite.Options{Path: filepath.Join(cfg.DataDir, "results.db"), PlainCopy: true}))
	if err != nil {
		t.Fatal(err)
	}
	n, err := core.New(cfg, core.Options{Sinks: []sinks.Sink{db}, CopyStall: testCopyStall, LogSegmentBytes: 4 << 10,
		LogOutput: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(run(t, n.Run))
	t.Cleanup(stop)
	<-n.Started()
	return cfg.DataDir, stop
}

func askResults(t *testing.T, dir, query string) (n int) {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(dir, "results.db")+"?_pragma=busy_timeout(60000)")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.QueryRow(query).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// awaitTruncation returns when the results so far have left both the outbox and the log.
func awaitTruncation(ctx context.Context, t *testing.T, node *admin.Client) {
	for delivered := uint64(0); ; routine.Pause(ctx, 20*time.Millisecond) {
		switch s, err := node.Status(ctx); {
		case err != nil:
			t.Fatal(err)
		case delivered == 0 && s.Outbox.Records == 0:
			delivered = s.Index
		case delivered > 0 && s.Index > delivered+30:
			return
		}
	}
}

// interruptOn cancels a command when it prints some text.
type interruptOn struct {
	text   string
	cancel func()
}

func (i interruptOn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte(i.text)) {
		i.cancel()
	}
	return len(p), nil
}

// The only node is replaced, so whatever the new one lacks at the end is lost.
func TestReplaceOverAThrottledLink(t *testing.T) {
	suite.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	front, newAddr := port(t), devservices.FreeAddress(t)
	defer front.Close()
	link := &slowLink{to: devservices.FreeAddress(t), hold: make(chan struct{})}
	go link.serve(ctx, front)
	oldDir, stopOld := startMember(t, "old", link.to, "old="+front.Addr().String())
	u, cluster := &user{t: t, dir: t.TempDir(), url: newAddr}, admin.New(link.to)
	t.Setenv("SIGNALBOX_CORE", link.to)
	t.Chdir(u.dir)
	u.write("p.sql", meterSQL)
	u.write("m.lp", "meter,device=a kwh=1i 1600000000000000000\nmeter,device=b kwh=2i 1600010000000000000\n")
	u.runs("apply p.sql")
	u.runs("import meter m.lp")
	askResults(t, oldDir, fmt.Sprintf("CREATE TABLE ballast AS SELECT randomblob(%d) AS b; SELECT 1", ballastBytes))
	awaitTruncation(ctx, t, cluster)
	newDir, _ := startMember(t, "new", newAddr, "old="+front.Addr().String(), "new="+newAddr)

	refused := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Fatalf("got %v, want %q", err, want)
		}
	}
	refused(replaceMember(ctx, cluster, io.Discard, "odl", "new="+newAddr), "odl is not a member")
	first, interrupt := context.WithCancel(ctx)
	defer interrupt()
	progress := interruptOn{"copying results from old", interrupt}
	refused(replaceMember(first, cluster, progress, "old", "new="+newAddr), "old was not removed")
	refused(removeMember(ctx, cluster, io.Discard, "old"), "still copying")
	close(link.hold)
	if err := replaceMember(ctx, cluster, t.Output(), "old", "new="+newAddr); err != nil {
		t.Fatal(err)
	}
	stopOld()

	got := askResults(t, newDir, "SELECT length(b) + (SELECT sum(kwh) FROM hourly) FROM ballast")
	if got != ballastBytes+3 {
		t.Errorf("results.db has %d, want %d", got, ballastBytes+3)
	}
	u.csv("SELECT device, kwh FROM meter ORDER BY device", "a,1 b,2")
	if sent := link.longest.Load(); !link.hung.Load() || sent >= ballastBytes {
		t.Errorf("the copy did not resume after the stall: %d bytes were sent again", sent)
	}
	if err := replaceMember(ctx, admin.New(newAddr), io.Discard, "old", "new"); err != nil {
		t.Errorf("repeating a finished replacement: %v", err)
	}
}

package edge

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/spool"
)

var errNoPower = errors.New("no power")

// power supplies a disk. It fails at a certain sync, which has either just completed or just begun. The agent learns
// of neither, so it acknowledges nothing more.
type power struct {
	mu        sync.Mutex
	syncsLeft int
	completes bool
	synced    map[string]int64 // the durable size of each file that has been opened, by path
}

type poweredDir struct {
	spool.FS
	power *power
	path  string
}

type poweredFile struct {
	spool.File
	power *power
	path  string
}

func (p *power) openDir(path string) (spool.FS, error) {
	dir, err := spool.Dir(path)
	return poweredDir{dir, p, path}, err
}

func (d poweredDir) Create(name string) (spool.File, error) { return d.track(name, d.FS.Create) }
func (d poweredDir) Open(name string) (spool.File, error)   { return d.track(name, d.FS.Open) }

func (d poweredDir) track(name string, open func(string) (spool.File, error)) (spool.File, error) {
	f, err := open(name)
	if err != nil {
		return nil, err
	}

	d.power.mu.Lock()
	defer d.power.mu.Unlock()
	path := filepath.Join(d.path, name)
	if _, known := d.power.synced[path]; !known {
		d.power.synced[path], err = f.Size()
	}
	return poweredFile{f, d.power, path}, err
}

func (f poweredFile) Sync() (err error) {
	p := f.power
	p.mu.Lock()
	defer p.mu.Unlock()

	p.syncsLeft--
	if p.syncsLeft > 0 || (p.syncsLeft == 0 && p.completes) {
		p.synced[f.path], err = f.Size()
	}
	if p.syncsLeft <= 0 {
		return errNoPower
	}
	return err
}

// cut removes from a data directory what was not synced, and all files beside the spool.
func (p *power) cut(dataDir string) error {
	return filepath.WalkDir(dataDir, func(path string, d fs.DirEntry, err error) error {
		size, opened := p.synced[path]
		switch {
		case err != nil || d.IsDir():
			return err
		case filepath.Dir(path) == dataDir:
			return os.Remove(path)
		case opened && (strings.HasSuffix(path, ".seg") || strings.HasSuffix(path, ".samples")):
			return os.Truncate(path, size)
		}
		return nil
	})
}

// runUntilPowerCut runs an agent whose power fails. It calls publish until then.
func runUntilPowerCut(t *testing.T, cfg Config, p *power, publish func()) {
	a := newAgent(cfg, Options{Logger: slog.New(slog.DiscardHandler)})
	a.openDir = p.openDir
	if err := a.open(Options{}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	for len(ended) == 0 {
		p.mu.Lock()
		powered := p.syncsLeft > 0
		p.mu.Unlock()
		if powered {
			publish()
		}
		time.Sleep(2 * time.Millisecond)
	}

	if err := <-ended; !errors.Is(err, spool.ErrFailed) && !errors.Is(err, errNoPower) {
		t.Fatalf("the agent has ended with %v", err)
	}
	if err := p.cut(cfg.DataDir); err != nil {
		t.Fatal(err)
	}
}

func TestMessagesCountOnceThroughPowerCuts(t *testing.T) {
	suite.Part(t, "mqtt")
	const forward = `CREATE STREAM can (time TIMESTAMP, v BIGINT);
		CREATE STREAMING TABLE copy AS SELECT time, v FROM STREAM can`
	for name, c := range map[string]struct {
		linger       time.Duration
		sql, message string
	}{
		"batches":              {0, "", "bus v=%di"},
		"records":              {20 * time.Millisecond, "", "bus v=%di"},
		"samples":              {0, forward, "can v=%di"},
		"samples and readings": {0, forward, "can v=%di\nbus v=%[1]di"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := mosquitto(t, devservices.FreePort(t), "max_queued_messages 0")
			core := newFakeCore(t)
			cfg := testConfig(t, addr, core.addr())
			cfg.MQTT.ClientID = "agent"
			cfg.Linger = c.linger
			cfg.Reduce.SQL = c.sql
			cfg.Spool.QuotaBytes = 1 << 20
			_, stop := start(t, cfg)
			stop()

			var want []string
			send := publisher(t, addr)
			publish := func() {
				message := fmt.Sprintf(c.message, len(want)+1)
				send("lp/a", message)
				for line := range strings.SplitSeq(strings.Replace(message, "can", "copy", 1), "\n") {
					want = append(want, strings.TrimSuffix(line, "i"))
				}
			}
			r := rand.New(rand.NewPCG(1, 2))
			for cut := range 6 {
				p := &power{syncsLeft: 8 + r.IntN(20), completes: cut%3 != 2, synced: map[string]int64{}}
				runUntilPowerCut(t, cfg, p, publish)
			}

			a, stop := start(t, cfg)
			publish()
			var got []string
			collect := func() bool {
				got = nil
				for _, row := range core.rows {
					fields := strings.Fields(row)
					got = append(got, fields[0]+" "+fields[2])
				}
				return !slices.ContainsFunc(want, func(row string) bool { return !slices.Contains(got, row) })
			}
			core.wait("all readings", collect)
			until(t, "an empty spool", func() bool { return a.Status().InFlight == 0 })
			stop()

			if core.set(func() { collect() }); len(got) != len(want) {
				t.Errorf("%d readings have arrived, and %d were published", len(got), len(want))
			}
		})
	}
}

package purge

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/core/deliver/sharing"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/sinks"
)

type cluster struct {
	tables     []engine.TableInfo
	began      string
	tombstones []sinks.Tombstone
	failure    error
	purged     []string
	schema     *column.Schema // of the last purge
}

func (c *cluster) Lives(uint64) (version, index uint64, began map[string]string) {
	return 1, 10, map[string]string{"now": c.began}
}
func (c *cluster) Shown(string) (map[engine.RowID]bool, bool) { return nil, true }
func (c *cluster) Tables() []engine.TableInfo                 { return c.tables }
func (c *cluster) Tombstones() []sinks.Tombstone              { return c.tombstones }

func (c *cluster) Purge(_ context.Context, p sinks.Purge) error {
	c.purged = append(c.purged, p.Table)
	c.schema = p.Schema
	return c.failure
}

// Every step runs after a restart.
func TestAPurgeWaitsForDeliveryAndIsRetriedUntilItSucceeds(t *testing.T) {
	c, path := &cluster{began: "first"}, filepath.Join(t.TempDir(), "progress")
	step := func(delivered uint64, want ...string) {
		t.Helper()
		c.purged = nil
		w := &Worker{Sink: c, State: c, Path: path, Current: func() bool { return true },
			Delivered: func(index uint64) bool { return index <= delivered }}
		if err := w.step(t.Context()); !errors.Is(err, c.failure) || !slices.Equal(c.purged, want) {
			t.Errorf("purged %q, want %q: %v", c.purged, want, err)
		}
	}
	step(10) // rows that were there before the upgrade stay
	c.began = "second"
	c.tombstones = []sinks.Tombstone{{Index: 20, Tables: []engine.Selector{{Name: "trips", Key: map[string]string{"bus": "7"}}}}}
	step(9)
	c.failure = errors.New("no privilege")
	step(20, "now", "trips")
	c.failure = nil
	step(19, "now")
	c.tables = []engine.TableInfo{{Name: "trips", Schema: &column.Schema{}}}
	step(20, "trips")
	if c.schema != c.tables[0].Schema {
		t.Error("the sink did not get the types of the key")
	}
	step(20)
}

// The progress file of 0.9.0 does not cover alerts. Every step runs after a restart.
func TestAlertsArePurgedWithoutScanningTheRowsAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "progress")
	if err := os.WriteFile(path, []byte(`{"forgotten":20,"began":{"now":"first"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	key := map[string]string{"bus": "7"}
	c := &cluster{began: "first", tombstones: []sinks.Tombstone{{Index: 20,
		Tables: []engine.Selector{{Name: "trips", Key: key}}, Rules: []engine.Selector{{Name: "fleet/Full", Key: key}}}}}
	step := func(want ...string) {
		t.Helper()
		c.purged = nil
		w := &Worker{Sink: c, State: c, Path: path, Current: func() bool { return true },
			Delivered: func(uint64) bool { return true }}
		if err := w.step(t.Context()); !errors.Is(err, c.failure) || !slices.Equal(c.purged, want) {
			t.Errorf("purged %q, want %q: %v", c.purged, want, err)
		}
	}

	c.failure = errors.New("no privilege")
	step(sinks.Alerts)
	c.failure = nil
	step(sinks.Alerts)
	step()
}

func TestAResetDeletesOnlyCurrentValues(t *testing.T) {
	const door = " FROM STREAM door WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY bus, "
	const sources = `CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT);
CREATE STREAMING TABLE latest AS SELECT bus, max(time) AS time, last(n) AS n FROM STREAM door GROUP BY bus;
CREATE STREAMING TABLE dated AS SELECT date_format(time, 'yyyy-MM') AS m, n FROM STREAM door;
CREATE STREAMING TABLE trips AS SELECT session_window.start, bus, sum(n) n` + door + `session_window(time, '1 hour');
CREATE STREAMING TABLE hours OPTIONS (mode 'update') AS SELECT window.start, sum(n) n` + door + `window(time, '1 hour');
CREATE STREAMING TABLE now AS SELECT `
	for query, want := range map[string]bool{
		"bus, max(time) AS time FROM STREAM door GROUP BY bus": true,
		"* FROM STREAM latest WHERE n > 1":                     true,
		"bus, sum(n) n FROM STREAM trips GROUP BY bus":         true,
		"sum(n) n FROM STREAM door":                            true,

		"* FROM STREAM trips WHERE n > 1":                                    false,
		"* FROM STREAM hours WHERE n > 1":                                    false,
		"start, sum(n) n FROM STREAM trips GROUP BY start":                   false,
		"m, sum(n) n FROM STREAM dated GROUP BY m":                           false,
		"to_date(time) d, sum(n) n FROM STREAM door GROUP BY 1":              false,
		"to_date(window.start) d, sum(n) n" + door + "window(time, '1 day')": false,
	} {
		opt := engine.DefaultOptions()
		opt.DefaultLateness = 3600e6
		e := engine.New(opt)
		if err := e.Execute(sources + query); err != nil {
			t.Fatal(err)
		}
		c, path := &cluster{tables: e.Tables()}, filepath.Join(t.TempDir(), "progress")
		for _, began := range []string{"first", "edited"} {
			c.began = began
			w := &Worker{Sink: c, State: c, Path: path, Current: func() bool { return true },
				Delivered: func(uint64) bool { return true }}
			if err := w.step(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if got := len(c.purged) > 0; got != want {
			t.Errorf("%s: purged = %v", query, got)
		}
		began := map[string]string{"now": "edited"}
		OnlyCurrent(began, c.tables)
		if got := len(began) > 0; got != want {
			t.Errorf("%s: reset in results.db = %v", query, got)
		}
	}
}

func TestScansWaitWhileAnotherClusterSharesTheSink(t *testing.T) {
	c := &cluster{began: "first"}
	var shared error = &sharing.SharedError{Setting: "cassandra.keyspace", Clusters: []string{"south"}}
	w := &Worker{Sink: c, State: c, Path: filepath.Join(t.TempDir(), "progress"), Current: func() bool { return true },
		Delivered: func(uint64) bool { return true }, Exclusive: func(context.Context) error { return shared }}
	if err := w.step(t.Context()); err != nil {
		t.Fatal(err)
	}
	w.version = 0
	c.began = "second"
	device := engine.Selector{Name: "trips", Key: map[string]string{"bus": "7"}}
	stops := engine.Selector{Name: "stops", Key: device.Key}
	c.tombstones = []sinks.Tombstone{{Index: 20, Tables: []engine.Selector{device, stops}}}
	notice := w.describe(w.step(t.Context()))
	for _, want := range []string{"of now from before", "devices in stops, trips.", "south", "cassandra.keyspace"} {
		if !strings.Contains(notice, want) || c.purged != nil {
			t.Errorf("purged %q, and the notice lacks %q: %s", c.purged, want, notice)
		}
	}
	shared = nil
	if err := w.step(t.Context()); err != nil || !slices.Equal(c.purged, []string{"now", "trips", "stops"}) {
		t.Errorf("purged %q: %v", c.purged, err)
	}
}

func TestPurgesAreRepeatedInARestoredDatabase(t *testing.T) {
	c, path := &cluster{began: "first"}, filepath.Join(t.TempDir(), "progress")
	step := func(rewound uint64, want ...string) {
		t.Helper()
		c.purged = nil
		w := &Worker{Sink: c, State: c, Path: path, Current: func() bool { return true },
			Delivered: func(uint64) bool { return true }, Rewound: func() uint64 { return rewound }}
		if err := w.step(t.Context()); err != nil || !slices.Equal(c.purged, want) {
			t.Errorf("purged %q, want %q: %v", c.purged, want, err)
		}
	}
	step(0)
	step(5) // a table that was never reset keeps its rows
	c.began = "second"
	trips := engine.Selector{Name: "trips", Key: map[string]string{"bus": "7"}}
	c.tombstones = []sinks.Tombstone{{Index: 20, Tables: []engine.Selector{trips}}}
	step(5, "now", "trips")
	step(30, "now", "trips")
	step(30)
}

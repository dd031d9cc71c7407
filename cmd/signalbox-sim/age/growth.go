//go:build linux

package main

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"signalbox/core/cluster/rescue"
)

const (
	readingsPerMonth = 2000 * 30 * 24 * 3600 // for the reference fleet of 2,000 buses at one reading a second

	// startup is the first part of a run. It gets its own row, because every agent, stream and key is new in it.
	startup = time.Minute
)

func (b *bench) span() time.Duration { return time.Duration(b.hours * float64(time.Hour)) }

// growth drives the fleet for the whole simulated duration, and prints the growth table.
func (b *bench) growth() error {
	fmt.Fprintln(b.out, "Sizes are MB.\n hour M read µs/read  heap  peak  state closed     keys  held  open"+
		"  lost  late  lag snapshot CPU s history B/read results rows/read written")

	first := min(startup, b.span())
	err := b.grow(first)
	for i := 0; i < b.steps && first < b.span() && err == nil; i++ {
		err = b.grow((b.span() - first) / time.Duration(b.steps))
	}
	return err
}

// grow drives the fleet for span, takes a snapshot, and prints one row of the growth table.
func (b *bench) grow(span time.Duration) error {
	n := b.node
	history := filepath.Join(b.node.dir, "history")
	before := n.machine.Status().Engine
	sent := b.fleet.link.readings
	stored := sizeMB(history)
	began := nodeCPU()
	written := writtenMB()

	if err := b.fleet.drive(span); err != nil {
		return err
	}
	n.settle()
	driven := nodeCPU()

	if err := n.log.Snapshot(); err != nil {
		return err
	}
	snapshotCPU := nodeCPU() - driven
	snapshot := n.snapshotMB()

	var heap runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&heap)

	after := n.machine.Status().Engine
	readings := float64(b.fleet.link.readings - sent)
	period, _ := n.meter.take()

	fmt.Fprintf(b.out, "%5.2f %6.2f %7.1f %5.0f %5.0f", n.now().Sub(monday).Hours(),
		float64(b.fleet.link.readings)/1e6, (driven-began)*1e6/readings, float64(heap.HeapAlloc)/mb, peakMB())
	fmt.Fprintf(b.out, " %6.1f %6.1f %8d %5d %5d %5d %5d %4.0f", float64(after.StateBytes)/mb, float64(after.ClosedBytes)/mb,
		after.Keys, after.Held, after.Incomplete, after.StateLimited+after.HeldEvict+after.ClosedEvict, after.Late,
		period.lag/period.watermarks)
	fmt.Fprintf(b.out, " %8.1f %5.2f %7.1f %6.1f %7.0f %9.2f %7.0f\n", snapshot, snapshotCPU,
		sizeMB(history), (sizeMB(history)-stored)*mb/readings,
		sizeMB(n.resultsPath()), float64(after.ResultsOut-before.ResultsOut)/readings, (writtenMB()-written)*mb/readings)
	return nil
}

// snapshotMB returns the size of the newest snapshot.
func (n *node) snapshotMB() (size float64) {
	var newest time.Time
	paths, _ := filepath.Glob(filepath.Join(n.dir, rescue.LogDir, "snapshots", "*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(newest) {
			newest = info.ModTime()
			size = sizeMB(path)
		}
	}
	return size
}

// tables prints how many rows each table has emitted, and how much space it takes in results.db.
func (b *bench) tables() error {
	db, err := sql.Open("sqlite", "file:"+b.node.resultsPath()+"?mode=ro&_pragma=busy_timeout(5000)")
	if err != nil {
		return err
	}
	defer db.Close()

	const line = "%-18s %9v %9v %9v %9v %s\n"
	fmt.Fprintf(b.out, "\n"+line, "table", "first", "revised", "unchanged", "final", "       MB     B/row  GB/month")
	_, tables := b.node.meter.take()

	for _, name := range append(slices.Sorted(maps.Keys(tables)), "alerts_history") {
		size := db.QueryRow(columnsSize, name)
		if name == "alerts_history" {
			size = db.QueryRow(alertsSize)
		}
		var bytes, rows float64
		err = errors.Join(err, size.Scan(&bytes, &rows))

		monthly := bytes / float64(b.fleet.link.readings) * readingsPerMonth
		sizes := fmt.Sprintf("%9.1f %9.1f %9.1f", bytes/mb, bytes/max(1, rows), monthly/1e9)

		n := tables[name]
		fmt.Fprintf(b.out, line, name, n.first, n.revised, n.unchanged, n.final, sizes)
	}

	fmt.Fprintf(b.out, "%-58s %9.1f\n\n", "results.db", sizeMB(b.node.resultsPath()))
	return err
}

// These queries return the bytes and rows of a table. The columns of all result tables share the pages of
// _signalbox_chunks, so each table is charged in proportion to its data.
const (
	alertsSize = `SELECT (SELECT total(pgsize) FROM dbstat('main', 1)
		WHERE name IN (SELECT name FROM sqlite_schema WHERE tbl_name = 'alerts_history')), count(*) FROM alerts_history`
	columnsSize = `WITH own AS (SELECT id, rows FROM _signalbox_partitions WHERE name = ?1
		UNION ALL SELECT id, rows FROM _signalbox_deltas WHERE name = ?1)
		SELECT total(length(data)) FILTER (WHERE id >> 32 IN (SELECT id FROM own)) / max(1, total(length(data)))
		       * (SELECT pgsize FROM dbstat('main', 1) WHERE name = '_signalbox_chunks'), (SELECT total(rows) FROM own)
		FROM _signalbox_chunks`
)

// returnAfterOutage disconnects the last b.absent buses for b.outage hours, and measures what their return costs,
// including repairs. Meanwhile the first bus keeps the watermark moving. The others deliver once an hour, which fills
// the windows at a fraction of the cost.
func (b *bench) returnAfterOutage() error {
	n := b.node
	fleet := b.fleet
	absent := fleet.vehicles[b.buses-b.absent:]
	others := fleet.vehicles[1 : b.buses-b.absent]

	err := fleet.drive(time.Minute)
	for _, v := range absent {
		v.tunnelEnds = n.now().Add(time.Duration(b.outage+1) * time.Hour)
	}
	for range b.outage {
		for _, v := range others {
			v.tunnelEnds = n.now().Add(time.Hour - 20*time.Second)
		}
		err = cmp.Or(err, fleet.drive(time.Hour))
	}
	if err := cmp.Or(err, fleet.drive(time.Minute)); err != nil {
		return err
	}

	n.settle()
	_, before := n.meter.take()
	cpu := nodeCPU()
	written := writtenMB()
	backlog := 0
	for _, v := range absent {
		backlog += len(v.spool)
		v.tunnelEnds = n.now()
	}
	if err := fleet.drive(5 * time.Minute); err != nil {
		return err
	}

	// The node starts repairs by the wall clock, but backs off by the simulated one.
	for n.settle(); len(n.machine.Backlogs()) > 0; n.settle() {
		if err := fleet.drive(10 * time.Second); err != nil {
			return err
		}
	}

	period, after := n.meter.take()
	fmt.Fprintf(b.out, "The backlog has %d readings. The next 5 minutes and all repairs take %.1f CPU s and write %.0f MB; "+
		"the longest entry takes %.3f s.\n", backlog, nodeCPU()-cpu, writtenMB()-written, period.longestEntry)
	for _, name := range slices.Sorted(maps.Keys(after)) {
		fmt.Fprintf(b.out, "%-18s %9d unchanged rows\n", name, after[name].unchanged-before[name].unchanged)
	}
	return nil
}

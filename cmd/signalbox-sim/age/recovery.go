//go:build linux

package main

import (
	"errors"
	"fmt"
	"time"
)

// snapshotCheck is the default of snapshot_every.
const snapshotCheck = 30 * time.Second

// recovery measures the longest crash recovery. It drives the fleet from one snapshot until the next is due, and then
// restarts the node as after a crash.
func (b *bench) recovery() error {
	n := b.node
	sent, written := b.fleet.link.readings, writtenMB()
	err := errors.Join(n.sync(), n.log.Snapshot())
	from := n.now()
	snapshot := n.snapshotMB()
	for err == nil && !n.log.SnapshotDue() {
		err = b.fleet.drive(snapshotCheck)
	}
	if err != nil {
		return err
	}

	n.settle()
	readings := b.fleet.link.readings - sent
	written = writtenMB() - written

	n.simulation.Crash()
	if err := n.stop(); err != nil {
		return err
	}
	if n.snapshotMB() != snapshot {
		return errors.New("the node has taken another snapshot, so its restart would replay too little")
	}
	n.log = nil
	n.machine = nil

	began := time.Now()
	cpu := processCPU()
	if err := n.start(); err != nil {
		return err
	}

	fmt.Fprintf(b.out, "%-36s %7.2f CPU s, %.1f s for %d readings, which wrote %.0f bytes each\n",
		"recovery just before a snapshot", processCPU()-cpu, time.Since(began).Seconds(), readings,
		written*mb/float64(readings))
	cycle := n.now().Sub(from)
	fmt.Fprintf(b.out, "%-36s %7.1f GB a day: %.1f MB every %s\n", "snapshots", snapshot/1000*24/cycle.Hours(),
		snapshot, cycle.Round(time.Second))
	return nil
}

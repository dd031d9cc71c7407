package fleetbench

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/prometheus/procfs"

	"signalbox/core/client/admin"
	"signalbox/engine/alert"
	"signalbox/internal/routine"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
)

// Each reading of every 97th bus toggles the state of the probe rule. Using a prime spreads these buses over the nodes
// and over time.
const (
	probeRule = "Probe"
	probeExpr = "seq % 2 = 0 AND CAST(substr(bus_id, 2) AS INT) % 97 = 1"
)

// watchAlerts records the latency from each probe reading after from to its alert event, until ctx ends.
func watchAlerts(ctx context.Context, addr string, from time.Time) (*load.Histogram, error) {
	// A subscription to any table includes the alerts, so choose a small one.
	events, err := admin.New(addr).Open(ctx, "/v1/events?table=full_bus")
	if err != nil {
		return nil, err
	}

	latency := load.NewHistogram()
	go func() {
		defer events.Close()
		for lines := bufio.NewScanner(events); lines.Scan(); {
			var t alert.Transition
			data, ok := bytes.CutPrefix(lines.Bytes(), []byte("data: "))
			if ok && json.Unmarshal(data, &t) == nil && t.Rule == probeRule && t.At >= from.UnixMicro() {
				latency.Record(time.Since(time.UnixMicro(t.At)))
			}
		}
	}()
	return latency, nil
}

// sample holds the counters at one moment.
type sample struct {
	at                  time.Time
	readings, wireBytes int64
	index               uint64 // the log index that the first node reports
	loadAverage         float64
	nodes               []usage
}

// usage is what one node process has consumed since it started.
type usage struct {
	role          string
	cpu           float64 // seconds
	written, peak uint64  // bytes
}

// sampleAt waits until the given time, and then reads the counters.
func (r *run) sampleAt(ctx context.Context, at time.Time) (sample, error) {
	if !routine.Pause(ctx, time.Until(at)) {
		return sample{}, ctx.Err()
	}

	s := sample{at: time.Now(), readings: r.sent.Load(), wireBytes: r.wireBytes.Load()}
	if err := s.readProc(r.cores.Nodes); err != nil {
		return s, fmt.Errorf("cannot measure the nodes, which must be running, on Linux: %w", err)
	}

	for i, addr := range r.cores.Addrs {
		status, err := admin.New(addr).Status(ctx)
		if err != nil {
			return s, err
		}
		s.nodes[i].role = status.Role
		s.index = cmp.Or(s.index, status.Index)
	}
	return s, nil
}

func (s *sample) readProc(nodes []*local.Process) error {
	fs, err := procfs.NewDefaultFS()
	if err != nil {
		return err
	}
	average, err := fs.LoadAvg()
	if err != nil {
		return err
	}
	s.loadAverage = average.Load1

	for _, node := range nodes {
		p, err := fs.Proc(node.Pid())
		if err != nil {
			return err
		}
		stat, statErr := p.Stat()
		disk, diskErr := p.IO()
		memory, memoryErr := p.NewStatus()
		if err := cmp.Or(statErr, diskErr, memoryErr); err != nil {
			return err
		}
		s.nodes = append(s.nodes, usage{cpu: stat.CPUTime(), written: disk.WriteBytes, peak: memory.VmHWM})
	}
	return nil
}

// Report is the outcome of a run.
type Report struct {
	Config
	Alerts         load.Summary
	Total, Backlog int // readings, including those of the warm-up
	Reconnects     int64

	before, after sample
}

// Print writes the report.
func (r *Report) Print(out io.Writer) error {
	const day, month = 86400, 30 * 86400 // seconds
	seconds := r.after.at.Sub(r.before.at).Seconds()
	readings := float64(r.after.readings - r.before.readings)

	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "%d agents, %.0f %% offline, %s: %.0f readings/s in %.0f log entries/s; load average %.1f\n\n",
		r.Agents, 100*r.Offline, r.Duration, readings/seconds, float64(r.after.index-r.before.index)/seconds,
		r.after.loadAverage)

	fmt.Fprintln(t, "node\tCPU µs/reading\tof one core\tbytes written/reading\tGB written/day\tpeak MiB")
	for i, n := range r.after.nodes {
		cpu := n.cpu - r.before.nodes[i].cpu
		written := float64(n.written - r.before.nodes[i].written)
		fmt.Fprintf(t, "%s\t%.0f\t%.0f %%\t%.0f\t%.1f\t%d\n",
			n.role, 1e6*cpu/readings, 100*cpu/seconds, written/readings, written/seconds*day/1e9, n.peak>>20)
	}

	wire := float64(r.after.wireBytes-r.before.wireBytes) / readings
	fmt.Fprintf(t, "\nwire: %.0f bytes/reading inside TCP, both ways; %.0f MB per agent in 30 days; %d reconnects\n",
		wire, wire*month/r.Interval.Seconds()/1e6, r.Reconnects)
	fmt.Fprintf(t, "batch to alert: p50 %.1f ms, p99 %.1f ms, of %d alerts\n",
		1e3*r.Alerts.P50.Seconds(), 1e3*r.Alerts.P99.Seconds(), r.Alerts.Count)
	fmt.Fprintf(t, "reconciled: %d readings, %d of them backlog, counted once on every node\n", r.Total, r.Backlog)
	return t.Flush()
}

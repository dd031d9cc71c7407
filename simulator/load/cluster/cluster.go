// Package cluster measures the CPU time that a cluster of real processes spends on a reading. It starts the nodes with
// real disks, pushes typed batches of workload W1 over the agent link, and runs two queries. It then compares every
// node's SQLite database with reference answers that were computed without the engine.
//
// The CPU time is that of the whole node processes, from their start to a clean stop. The time of the load generator is
// not counted. A run succeeds only if the answers are right.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
	"signalbox/simulator/load/uplink"
	"signalbox/simulator/w1"
)

// Config configures a run.
type Config struct {
	Program   string // the path of signalbox-core
	Dir       string // holds data and logs; it should be on the disk that is to be measured
	Nodes     int
	Agents    int
	BatchSize int // readings per batch
	Work      w1.Config
}

// Result holds the measurements of a run.
type Result struct {
	Readings  int
	Batches   int
	SentBytes uint64 // over the agent links
	Wall      time.Duration
	Nodes     []local.Usage
	Q1, Q2    int // the row counts of the two queries, which matched the reference answers on every node
}

// CPU returns the user and system time of all nodes.
func (r Result) CPU() (sum time.Duration) {
	for _, u := range r.Nodes {
		sum += u.CPU()
	}
	return sum
}

// PerSecond returns the number of readings per second of CPU time of the whole cluster.
func (r Result) PerSecond() float64 { return float64(r.Readings) / r.CPU().Seconds() }

// Work holds the batches that the agents push, and the expected answers. It is computed once for several runs.
type Work struct {
	readings int
	parts    [][]uplink.Batch    // the batches of each agent
	first    []int64             // the time of each agent's oldest reading, in ns
	last     int64               // the time of the newest reading, in ns
	answers  map[string][]string // the expected rows, by query
}

// Prepare generates the workload, distributes its batches to the agents in turn, and seals them.
func Prepare(cfg Config) (*Work, error) {
	w := &Work{parts: make([][]uplink.Batch, cfg.Agents), answers: w1.Answers(cfg.Work)}

	dealt := make([][]frame, cfg.Agents)
	n := 0
	for b := range w1.Batches(cfg.Work, cfg.BatchSize) {
		f, err := encode(b)
		if err != nil {
			return nil, err
		}
		dealt[n%cfg.Agents] = append(dealt[n%cfg.Agents], f)
		w.last = max(w.last, f.newest)
		w.readings += b.Len
		n++
	}

	for i, frames := range dealt {
		sealed, oldest, err := seal("bus", frames)
		if err != nil {
			return nil, err
		}
		w.parts[i] = sealed
		w.first = append(w.first, oldest)
	}
	return w, nil
}

// frame is a batch before it is sealed.
type frame struct {
	bytes          []byte
	oldest, newest int64 // ns
}

func encode(b *column.Batch) (frame, error) {
	f := frame{oldest: math.MaxInt64, newest: math.MinInt64}
	for _, t := range b.Cols[0].I64 {
		f.oldest = min(f.oldest, t)
		f.newest = max(f.newest, t)
	}
	var err error
	f.bytes, err = wire.EncodeFrame(nil, b)
	return f, err
}

// seal turns the frames of one agent into batch bodies, and also returns the time of the oldest reading. As a real
// agent would, each body certifies a low watermark: no later batch has an older reading.
func seal(stream string, frames []frame) ([]uplink.Batch, int64, error) {
	out := make([]uplink.Batch, len(frames))
	oldest := int64(math.MaxInt64)
	newest := int64(math.MinInt64)
	maxima := make([]int64, len(frames))
	for i, f := range frames {
		newest = max(newest, f.newest)
		maxima[i] = newest
	}

	// Go backwards, so that oldest is the minimum of the frames that follow.
	now := time.Now().UnixNano()
	for i := len(frames) - 1; i >= 0; i-- {
		front := wire.Frontier{Stream: stream, MaxTime: maxima[i], LowWater: min(oldest, maxima[i])}
		body, err := wire.AppendBatch(nil, &wire.Batch{
			Sealed: now, Received: now, Frontiers: []wire.Frontier{front}, Frames: [][]byte{frames[i].bytes},
		})
		if err != nil {
			return nil, 0, err
		}
		out[i] = uplink.Batch{Body: body, Hash: wire.HashBody(body)}
		oldest = min(oldest, frames[i].oldest)
	}

	return out, oldest, nil
}

// Run starts a cluster, pushes the work, waits until everything is stored, stops the cluster and checks the results.
func Run(ctx context.Context, cfg Config, w *Work) (res Result, err error) {
	// The readings are dated long ago, so the default retention would delete their results.
	cores, err := local.StartCores(ctx, cfg.Program, cfg.Dir, cfg.Nodes, "", "--sqlite-retention", "-1h")
	if err != nil {
		return res, err
	}
	defer func() { err = errors.Join(err, cores.Stop()) }()

	core := admin.New(strings.Join(cores.Addrs, ","))
	if _, err := core.Apply(ctx, catalog.Request{Files: []catalog.File{catalog.Text("w1.sql", script())}}); err != nil {
		return res, err
	}

	begin := time.Now()
	if res.SentBytes, err = push(ctx, core, cores.Addrs, w); err != nil {
		return res, err
	}
	if err := waitUntilStored(ctx, cores.Addrs, w); err != nil {
		return res, err
	}
	res.Wall = time.Since(begin)

	if err := cores.Stop(); err != nil {
		return res, err
	}
	for _, p := range cores.Nodes {
		res.Nodes = append(res.Nodes, p.Usage())
	}

	res.Readings = w.readings
	for _, p := range w.parts {
		res.Batches += len(p)
	}

	for _, dir := range cores.Dirs {
		if res.Q1, res.Q2, err = compare(ctx, filepath.Join(dir, "results.db"), w); err != nil {
			return res, fmt.Errorf("%s: %w", dir, err)
		}
	}
	return res, nil
}

// script declares the stream and the two queries as tables.
func script() string {
	text := w1.Schema
	for _, q := range w1.Queries()[:2] {
		text += fmt.Sprintf("CREATE STREAMING TABLE %s AS %s;\n", q.Name, q.SQL)
	}
	return text
}

// push runs the agents, spread over the nodes, and returns the bytes they sent.
func push(ctx context.Context, core *admin.Client, addrs []string, w *Work) (sent uint64, err error) {
	agents := make([]*uplink.Agent, len(w.parts))
	for i := range agents {
		if agents[i], err = uplink.Dial(ctx, addrs[i%len(addrs)], fmt.Sprintf("agent%02d", i+1)); err != nil {
			return 0, err
		}
		// Announce each agent before any data is pushed. Otherwise the windows would not wait for the agents that start
		// later.
		if err := agents[i].Certify(ctx, wire.Frontier{Stream: "bus", MaxTime: w.first[i], LowWater: w.first[i]}); err != nil {
			return 0, err
		}
	}

	if err := waitForAgents(ctx, core, len(agents)); err != nil {
		return 0, err
	}

	errs := make([]error, len(agents))
	var wg sync.WaitGroup
	for i, a := range agents {
		wg.Go(func() {
			errs[i] = a.Push(ctx, w.parts[i])
		})
	}
	wg.Wait()

	// Advance the watermark far enough to close every window.
	end := w.last + int64(time.Hour)
	for i, a := range agents {
		if errs[i] == nil {
			errs[i] = a.Certify(ctx, wire.Frontier{Stream: "bus", MaxTime: w.last, LowWater: end})
		}
		sent += a.SentBytes()
	}

	err = errors.Join(errs...)
	if err == nil {
		err = waitForWindows(ctx, core, len(w.answers["Q1"]))
	}
	for _, a := range agents {
		err = errors.Join(err, a.Close(ctx))
	}
	return sent, err
}

// waitForAgents waits until the first heartbeat of every agent has been applied. It polls, because heartbeats are not
// acknowledged.
func waitForAgents(ctx context.Context, core *admin.Client, agents int) error {
	return load.Eventually(ctx, time.Minute, "the watermark to include every agent", func(ctx context.Context) error {
		s, err := core.Status(ctx)
		if err != nil {
			return err
		}
		for _, stream := range s.Streams {
			if stream.Stream == "bus" && stream.Expected == agents {
				return nil
			}
		}
		return fmt.Errorf("%+v so far", s.Streams)
	})
}

// waitForWindows waits until every window has been emitted.
func waitForWindows(ctx context.Context, core *admin.Client, windows int) error {
	return load.Eventually(ctx, time.Minute, fmt.Sprintf("%d windows to close", windows), func(ctx context.Context) error {
		rows, err := core.Query(ctx, "SELECT count(*) FROM Q1")
		if err != nil {
			return err
		}
		if n := string(rows.Rows[0][0]); n != fmt.Sprint(windows) {
			return fmt.Errorf("%s so far", n)
		}
		return nil
	})
}

// waitUntilStored waits until every node has everything in its own database.
func waitUntilStored(ctx context.Context, addrs []string, w *Work) error {
	return load.Eventually(ctx, time.Minute, "every node to store everything", func(ctx context.Context) error {
		for _, addr := range addrs {
			s, err := admin.New(addr).Status(ctx)
			if err != nil {
				return err
			}
			if got := s.Readings; got.Applied != uint64(w.readings) {
				return fmt.Errorf("%s: applied %d of %d, rejected %d", s.Node, got.Applied, w.readings, got.Rejected)
			}
			if s.Outbox.Records > 0 {
				return fmt.Errorf("%s: %d records wait for sinks", s.Node, s.Outbox.Records)
			}
		}
		return nil
	})
}

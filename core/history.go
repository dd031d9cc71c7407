package core

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"signalbox/core/api"
	"signalbox/core/cluster/rescue"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
	"signalbox/internal/disk"
	"signalbox/internal/feature"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

// history opens this node's store of raw readings. It returns nil if history is disabled.
func (n *Node) history() (*history.Store, error) {
	if n.cfg.History.Keep == 0 {
		return nil, nil
	}
	dir := filepath.Join(n.cfg.DataDir, rescue.HistoryDir)
	room := func() int64 {
		free, _, err := disk.Room(dir)
		if err != nil {
			return 0
		}
		return int64(n.disk.Loans.Free(free))
	}
	return history.Open(history.Options{Dir: dir, Keep: n.cfg.History.Keep, MaxBytes: n.cfg.History.Bytes, Log: n.log, Room: room})
}

const (
	writeRetryEvery = time.Second
	sweepEvery      = time.Second
	sweepRetry      = 30 * time.Second

	// memoryPerBlockValue is how many bytes of the memory limit each value of a compacted block requires, so that a
	// small machine makes small blocks.
	memoryPerBlockValue = 256

	scrubBytesPerSecond = 8 << 20
	scrubRestFactor     = 10 // the pause after a pass, as a multiple of its duration
	scrubRestMin        = 30 * time.Second
)

// keepHistory runs the background work of history. A long sweep or repair delays nothing else.
func (n *Node) keepHistory(ctx context.Context, p *parts) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { p.historyRepair.Run(ctx) })
	wg.Go(func() { n.sweepHistory(ctx, p.history) })
	wg.Go(func() { n.compactHistory(ctx, p) })
	wg.Go(func() { n.keepArchive(ctx, p) })
	wg.Go(func() { scrubHistory(ctx, p.history) })
	for routine.Pause(ctx, writeRetryEvery) {
		p.history.Retry()
	}
}

// sweepHistory rewrites history files to remove expired or forgotten readings and damaged blocks, until ctx ends.
func (n *Node) sweepHistory(ctx context.Context, s *history.Store) {
	for wait := sweepEvery; routine.Pause(ctx, wait); {
		wait = sweepEvery
		expired, err := s.Expire(ctx)
		if expired {
			wait = 0
		}
		if err := errors.Join(err, s.Sweep(ctx)); err != nil && ctx.Err() == nil {
			n.log.Warn(fmt.Sprintf("history: cannot rewrite a file, trying again in %s: %v", sweepRetry, err))
			wait = sweepRetry
		}
	}
}

// compactHistory converts row blocks to columnar blocks, once the feature level rules out a rollback to a release that
// cannot read those. It also lets the store write large frames directly as such blocks. Both pause while over three
// quarters of the memory limit are in use.
func (n *Node) compactHistory(ctx context.Context, p *parts) {
	var c history.Compaction
	var keysVersion uint64 // of the declarations that c.Keys was made from

	for wait := sweepEvery; routine.Pause(ctx, wait); {
		wait = sweepEvery
		used, limit := n.memory.Use()
		if !feature.At(p.machine.Level()).Has(feature.ColumnarHistory) || (limit > 0 && used > limit/4*3) {
			p.history.WriteDirectly(nil)
			continue
		}

		if version := p.machine.Version(); c.Keys == nil || version != keysVersion {
			c.Keys = streamKeys(p.machine.Tables())
			keysVersion = version
		}
		c.Values = int(min(history.DefaultBlockValues, limit/memoryPerBlockValue))
		p.history.WriteDirectly(&c)

		if found, err := compactOnce(ctx, p.history, c); err != nil && ctx.Err() == nil {
			n.log.Warn(fmt.Sprintf("history: cannot compact a file, trying again in %s: %v", sweepRetry, err))
			wait = sweepRetry
		} else if found {
			wait = 0
		}
	}
}

// streamKeys returns a Compaction.Keys for a copy of the catalog. History's writer must not ask the state machine, which
// may hold its lock while it waits for that writer.
func streamKeys(tables []engine.TableInfo) func(stream string) []string {
	return func(stream string) []string {
		for _, t := range tables {
			if t.Kind == ddl.KindStream && strings.EqualFold(t.Name, stream) {
				return t.Entity
			}
		}
		return nil
	}
}

// compactOnce turns a panic of the compaction into an error. All nodes compact the same readings, so the panic would
// otherwise crash them all.
func compactOnce(ctx context.Context, s *history.Store, c history.Compaction) (found bool, err error) {
	defer panics.From(ctx).Recover("a compaction", &err)
	return s.Compact(ctx, c)
}

// scrubHistory checks history for damaged blocks at a limited rate, until ctx ends.
func scrubHistory(ctx context.Context, s *history.Store) {
	for rest := time.Duration(0); routine.Pause(ctx, rest); {
		began := time.Now()
		for at := s.Scrub(0, scrubBytesPerSecond); at != 0 && routine.Pause(ctx, time.Second); {
			at = s.Scrub(at, scrubBytesPerSecond)
		}
		rest = max(scrubRestMin, scrubRestFactor*time.Since(began))
	}
}

// historyCoverage returns which log ranges history has and lacks, or nil if history is disabled.
func (p *parts) historyCoverage() *api.HistoryCoverage {
	if p.history == nil {
		return nil
	}
	h := p.history.Health()
	return &api.HistoryCoverage{
		Ranges: logRanges(h.Ranges), Holes: logRanges(h.Holes), Bytes: h.Bytes, UnwrittenReadings: h.Unwritten,
		LostEntries: h.Lost.Entries, LostReadings: h.Lost.Readings,
		Corruptions: h.Corrupt, RepairedBlocks: h.Repaired, ScrubbedBytes: h.Scrubbed,
	}
}

func logRanges(gaps []history.Gap) []api.LogRange {
	out := []api.LogRange{}
	for _, g := range gaps {
		out = append(out, api.LogRange{First: g.After + 1, Last: g.UpTo})
	}
	return out
}

// historyConditions returns the conditions of history. now is the log time in µs.
func (n *Node) historyConditions(p *parts, now int64) []condition.Condition {
	if p.history == nil {
		return nil
	}
	_, shortfall := n.forecast(p)
	list := append(p.history.Conditions(n.cfg.NodeID, now), condition.Each(condition.HistoryForecast, "", shortfall)...)

	for i, c := range list {
		if c.Code == condition.HistoryShortened || c.Code == condition.HistoryForecast {
			list[i].Message += p.describeLargeStaticTables()
		}
	}
	return list
}

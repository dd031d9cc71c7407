package backfilltest

import (
	"bytes"
	"encoding/gob"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/zeebo/xxh3"

	"signalbox/core/fsm"
	"signalbox/core/history/packed"
	"signalbox/engine"
	"signalbox/internal/feature"
	"signalbox/raftstore"
)

var pinLogs = flag.Int("pin-logs", 0, "write the logs of this feature level to testdata; only when it is released")

// releasedLog is a log of a released feature level, with a hash of the rows that each entry emits.
type releasedLog struct {
	Name    string
	Entries [][]byte
	Output  []uint64
}

func logsFile(level int) string { return fmt.Sprintf("testdata/logs%d.gob.zst", level) }

// Sinks and devices have had the output of a log, so a replay must emit the same rows at the same entries.
func TestReleasedLogsEmitTheSameRows(t *testing.T) {
	t.Parallel()
	if *pinLogs != 0 {
		var b bytes.Buffer
		check(t, gob.NewEncoder(&b).Encode(recordLogs(t, *pinLogs)))
		check(t, os.WriteFile(logsFile(*pinLogs), packed.Pack(b.Bytes()), 0o644))
	}

	for level := engine.FirstLevel; level < engine.Level; level++ {
		data, err := os.ReadFile(logsFile(level))
		check(t, err)
		data, err = packed.Text(data)
		check(t, err)
		var logs []releasedLog
		check(t, gob.NewDecoder(bytes.NewReader(data)).Decode(&logs))

		for _, l := range logs {
			for i, hash := range outputOf(t, l.Entries) {
				if hash != l.Output[i] {
					t.Errorf("level %d, %s: the rows of entry %d differ", level, l.Name, i+1)
					break
				}
			}
		}
	}
}

// outputOf replays a log on a node that restarts now and then, and returns a hash of the rows of each entry.
func outputOf(t *testing.T, entries [][]byte) (hashes []uint64) {
	n := &replica{options: func(o *engine.Options) { o.DefaultLateness = (24 * time.Hour).Microseconds() }}
	n.machine(t)

	for i, data := range entries {
		n.Apply(raftstore.Entry{Index: uint64(i + 1), Term: 1, Data: data})
		batches, _, err := n.Outbox().Read(uint64(i), 1<<30, 0)
		check(t, err)

		var h xxh3.Hasher
		for _, b := range batches {
			for row, id := range b.IDs {
				fmt.Fprintln(&h, b.Table.Name, id, b.Revisions[row], b.Deleted[row], rowText(b.Rows, row))
			}
		}
		hashes = append(hashes, h.Sum64())

		if i%29 == 28 {
			check(t, n.Restore(bytes.NewReader(snapshotOf(t, n))))
		}
	}
	return hashes
}

// recordLogs runs generated pipelines at a level, through an outage and with backfills.
func recordLogs(t *testing.T, level int) (logs []releasedLog) {
	histories := []pipelineHistory{{"outage", (*trial).deliverBacklog}}
	if feature.At(level).Has(feature.Backfill) {
		histories = append(histories, pipelineHistory{"backfill", (*trial).withBackfills})
	}

	const logsPerLevel = 8
	for seed := uint64(10 * level); len(logs) < logsPerLevel; seed++ {
		p := generatePipeline(t, seed)
		p.level = level
		x, history := newTrial(t, p), histories[len(logs)%len(histories)]
		if !x.accepts(p.tables) {
			continue
		}
		history.run(x)

		l := releasedLog{Name: fmt.Sprintf("%s of\n%s\n", history.name, p)}
		for i, items := range x.log {
			l.Entries = append(l.Entries, fsm.EncodeEntry(nil, fsm.Header{Clock: x.clocks[i], Level: level}, items))
		}
		l.Output = outputOf(t, l.Entries)
		logs = append(logs, l)
	}
	return logs
}

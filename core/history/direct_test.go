package history

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"signalbox/deploy/dev/sample"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
)

// With twoBlockRuns, two blocks fill a run. feedBulk fills a block with entriesPerBlock entries.
var twoBlockRuns = &Compaction{Values: 2 * blockBytes / bytesPerValue, Keys: func(string) []string { return nil }}

const entriesPerBlock = 4

var noteSchema = &column.Schema{Name: "note", Time: 0, Fields: []column.Field{
	{Name: "time", Type: column.Of(column.TimestampNS)},
	{Name: "author", Type: column.Of(column.String)},
	{Name: "text", Type: column.Of(column.String)},
}}

// feedBulk adds entries that have a large frame besides the usual batches. That frame is decoded into the same buffer
// each time. Its authors share a dictionary that keeps growing, and its texts never repeat.
func (l *log) feedBulk(t *testing.T, entries int, nodes ...*node) {
	filler := strings.Repeat("x", blockBytes/entriesPerBlock/packRows)
	var buffer wire.FrameBuffer
	for range entries {
		in, frames := l.next(t, func() int { return []int{1, 20, 300}[l.rng.IntN(3)] })
		notes := column.NewBatch(noteSchema, packRows)
		for i := range packRows {
			author := column.Str(fmt.Sprint("author-", l.index+l.rng.Uint64N(5)))
			if l.rng.IntN(10) == 0 {
				author = column.NullDatum
			}
			notes.AppendRow(column.I64(l.now*1000), author, column.Str(fmt.Sprint(l.index, i, filler)))
		}

		frame, err := wire.EncodeFrame(nil, notes)
		must(t, err)
		rows, err := l.decode.Frame(frame, &buffer, nil)
		must(t, err)
		in.Batches = append(in.Batches, engine.StreamBatch{Stream: "note", Rows: rows})
		for _, n := range nodes {
			n.Add(in, append(frames, frame))
		}
	}
}

func newDirectNode(t *testing.T) *node {
	n := newNode(t, Options{})
	n.WriteDirectly(twoBlockRuns)
	return n
}

// formats waits until the writer has nothing to do. It then returns a letter for each block: c if it is stored as
// columns, r if as rows, and p if it is pending.
func (n *node) formats() (out string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(n.nextRun().blocks) > 0 {
		n.changed.Wait()
	}

	for _, x := range n.stored {
		if isRowBlock(x) {
			out += "r"
		} else {
			out += "c"
		}
	}
	return out + strings.Repeat("p", len(n.pending))
}

func (n *node) wantFormats(when, want string) {
	n.t.Helper()
	if got := n.formats(); got != want {
		n.t.Fatalf("%s: the blocks are %q, want %q", when, got, want)
	}
}

// replayOf lists the entries and the table versions that a job would get.
func replayOf(t *testing.T, n *node) (out []string) {
	t.Helper()
	tables := func(name string, rows *column.Batch) { out = append(out, fmt.Sprint(name, rowsOf(rows))) }
	must(t, n.View().Entries(Ask{Tables: tables}, func(in *engine.Input) error {
		out = append(out, said(in))
		return nil
	}))
	return out
}

func TestWritingDirectlyEqualsWritingRows(t *testing.T) {
	for seed := range sample.Count(t, uint64(2)) {
		l, direct, rows := newLog(seed), newDirectNode(t), newNode(t, Options{})
		both := []*node{direct, rows}
		check := func(when string, n *node) {
			t.Helper()
			same(t, fmt.Sprint("seed ", seed, ", ", when), replayOf(t, n), replayOf(t, rows))
		}

		l.feedBulk(t, 2*entriesPerBlock, both...)
		direct.wantFormats("at first", "c")
		for _, step := range l.rng.Perm(6) {
			l.feedBulk(t, 1+l.rng.IntN(3*entriesPerBlock), both...)
			switch step {
			case 0:
				direct.Sync()
			case 1:
				check("in memory", direct)
			case 2:
				table := l.rows(3)
				in, frames := l.next(t, func() int { return 1 })
				for _, n := range both {
					n.Table(in.Index, "stops", table)
					n.Add(in, frames)
				}
			case 3:
				for _, n := range both {
					must(t, n.Forget(Forgotten{Stream: "bus", Key: map[string]string{"bus_id": "bus-7"}, UpTo: l.index}))
					must(t, n.Sweep(t.Context()))
				}
			case 4:
				l.feed(t, 4, both...)
			case 5:
				_, err := direct.Compact(t.Context(), *twoBlockRuns)
				must(t, err)
			}
		}

		peer := newNode(t, Options{})
		peer.Restored(l.index)
		peer.repair(direct)
		check("after a repair", peer)
		check("from a backup", direct.restored(l.index, maxBlock))
		direct.restart(l.index, nil)
		direct.compact(twoBlockRuns.Values)
		check("after a restart and compaction", direct)
	}
}

func TestWhichBlocksAreWrittenDirectly(t *testing.T) {
	l, n := newLog(1), newDirectNode(t)
	durable := n.watchSyncs()
	sync := func() {
		n.Sync()()
		durable("Sync")
	}

	l.feedBulk(t, entriesPerBlock, n)
	n.wantFormats("half a run", "p")
	l.feedBulk(t, 2*entriesPerBlock, n)
	n.wantFormats("a run and a half", "cp")
	sync()
	n.wantFormats("the rest after a full run", "cc")

	l.feedBulk(t, entriesPerBlock+1, n)
	sync()
	n.wantFormats("another short run", "ccrr")

	l.feedBulk(t, entriesPerBlock, n)
	n.WriteDirectly(nil)
	n.wantFormats("switched off", "ccrrr")
}

func TestSmallFramesAreWrittenAsRowsAtOnce(t *testing.T) {
	l, n := newLog(2), newNode(t, Options{})
	n.WriteDirectly(&Compaction{Values: 1, Keys: twoBlockRuns.Keys})
	for n.cuts == 0 {
		n.Add(l.next(t, func() int { return packRows - 1 }))
	}
	n.wantFormats("a full block", "r")
}

func TestARunEndsAtALeapInTime(t *testing.T) {
	l, n := newLog(3), newDirectNode(t)
	l.feedBulk(t, entriesPerBlock, n)
	l.now += 2 * n.fileTime()
	l.feedBulk(t, entriesPerBlock, n)
	n.wantFormats("after the leap", "rr")
}

func TestTheLogCoversARunThatAKillLoses(t *testing.T) {
	l, n, rows := newLog(4), newDirectNode(t), newNode(t, Options{})
	l.feedBulk(t, 3*entriesPerBlock, n, rows)
	n.Sync()()
	snapshot, synced := l.index, n.active.size
	l.feedBulk(t, 3*entriesPerBlock, n, rows)
	n.wantFormats("before the kill", "cccp")

	// The kill tears the run after the snapshot, and loses the pending block.
	manifest := readFile(t, n.path(manifestFile))
	n.restart(snapshot, func(files []string) {
		must(t, os.Truncate(files[0], synced+blockBytes))
		must(t, os.WriteFile(n.path(manifestFile), manifest, 0o600))
	})
	n.WriteDirectly(twoBlockRuns)
	again := newLog(4)
	again.feedBulk(t, 3*entriesPerBlock, n)
	again.feedBulk(t, 3*entriesPerBlock, n)
	same(t, "after the replay", replayOf(t, n), replayOf(t, rows))
}

func TestASlowWriterKeepsFewDecodedFramesAndCatchesUpWithRows(t *testing.T) {
	l, n, rows := newLog(5), newDirectNode(t), newNode(t, Options{})
	const blocks = 2 + 2 + maxBacklog + 1
	writing, resume := make(chan struct{}, blocks), make(chan struct{})
	n.append = func(s *segment, e encoded) (*blockRef, error) {
		writing <- struct{}{}
		<-resume
		return s.append(e)
	}
	l.feedBulk(t, 2*entriesPerBlock, n, rows)
	<-writing
	l.feedBulk(t, (blocks-2)*entriesPerBlock, n, rows)

	kept := 0
	for _, b := range n.pending {
		for _, frame := range b.decoded.rows {
			if frame.Schema.Name == "note" {
				kept += blockBytes / entriesPerBlock / bytesPerValue
			}
		}
	}
	if most := decodedRuns * twoBlockRuns.Values; kept > most || kept < most/2 {
		t.Errorf("the decoded frames cost %d, and the limit is %d", kept, most)
	}

	close(resume)
	n.wantFormats("after catching up", "crrccccp")
	same(t, "with frames that were decoded again", replayOf(t, n), replayOf(t, rows))
}

func TestARunThatFailsIsWrittenAsRows(t *testing.T) {
	l, rows := newLog(6), newNode(t, Options{})
	failing, panicking := newDirectNode(t), newNode(t, Options{})
	failing.append = func(*segment, encoded) (*blockRef, error) { return nil, syscall.EIO }
	panicking.WriteDirectly(&Compaction{Values: twoBlockRuns.Values, Keys: func(string) []string { panic("a bug") }})

	l.feedBulk(t, 2*entriesPerBlock, failing, panicking, rows)
	panicking.wantFormats("after a panic", "rr")
	same(t, "after a panic", replayOf(t, panicking), replayOf(t, rows))

	// The run does not use up the room for the blocks that arrive while the disk fails.
	failing.wantFormats("while the disk fails", "pp")
	l.feedBulk(t, (maxPending-2)*entriesPerBlock, failing, rows)
	failing.append = (*segment).append
	failing.Retry()
	failing.Sync()()
	same(t, "after the retry", replayOf(t, failing), replayOf(t, rows))
}

func TestCompactionAppendsNothingToTheActiveFile(t *testing.T) {
	l, n, peer := newLog(7), newDirectNode(t), newNode(t, Options{})
	l.feedBulk(t, 2*entriesPerBlock, n, peer)
	n.wantFormats("at first", "c")
	l.feedBulk(t, 1, peer)
	n.Restored(l.index)
	n.repair(peer)
	n.wantFormats("after the repair", "cr")

	active, size := n.active, n.active.size
	_, err := n.Compact(t.Context(), *twoBlockRuns)
	must(t, err)
	n.wantFormats("after compaction", "cc")
	if active.size != size {
		t.Errorf("the active file grew from %d to %d bytes", size, active.size)
	}
}

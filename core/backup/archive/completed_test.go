package archive

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"

	"signalbox/core/fsm"
	"signalbox/core/fsm/completion"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/internal/feature"
)

const wideSQL = "CREATE STREAM wide (time TIMESTAMP, a BIGINT, b BIGINT, c BIGINT)"

// wideFrame encodes readings of one time; 0 = NULL.
func (n *node) wideFrame(readings ...[3]int64) (engine.TableInfo, []byte) {
	tables := n.State.Tables()
	stream := tables[slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Name == "wide" })]
	rows := column.NewBatch(stream.Schema, 0)
	for _, r := range readings {
		value := func(i int) column.Datum { return column.Datum{I: r[i], Null: r[i] == 0} }
		rows.AppendRow(column.I64(start.UnixMicro()), value(0), value(1), value(2))
	}
	frame, err := wire.EncodeFrame(nil, rows)
	n.must(err)
	return stream, frame
}

func newWideNode(t *testing.T) *node {
	n := newNode(t, t.TempDir(), 0)
	n.execute(wideSQL)
	_, frame := n.wideFrame([3]int64{1})
	n.must(n.submit(t.Context(), fsm.ImportItem(fsm.ImportStep{Stream: "wide", Frame: frame})))
	return n
}

func (n *node) completion(stored, added [3]int64, level feature.At) (fsm.Item, error) {
	r := completion.Request{Archived: n.cursor("wide").Done, Announced: n.cursor("wide").Next, Archiving: true}
	r.KeepOriginals = level.Has(feature.AnnouncedCompletions)
	r.Stream, r.Frame = n.wideFrame(stored, added)
	step, err := completion.Build(n.t.Context(), n.History(), r)
	if err != nil {
		return fsm.Item{}, err
	}
	return fsm.CompleteItem(fsm.ImportStep{Stream: "wide", After: n.State.Imports()[0].Frames}, step), nil
}

func TestCompletedValuesAreArchivedOnce(t *testing.T) {
	type wide struct {
		A int64 `parquet:"a,optional"`
		B int64 `parquet:"b,optional"`
		C int64 `parquet:"c,optional"`
	}
	// Before each of two completions, the archive is idle, writes a range, or only announces it.
	for archivesBefore, want := range map[[2]string]string{
		{"idle", "idle"}:      "[{1 2 3}]",
		{"write", "idle"}:     "[{1 0 0} {0 2 3}]",
		{"idle", "write"}:     "[{1 2 0} {0 0 3}]",
		{"write", "write"}:    "[{1 0 0} {0 2 0} {0 0 3}]",
		{"announce", "idle"}:  "[{1 0 0} {0 2 3}]",
		{"announce", "write"}: "[{1 0 0} {0 2 3}]",
		{"idle", "announce"}:  "[{1 2 0} {0 0 3}]",
		{"write", "announce"}: "[{1 0 0} {0 2 0} {0 0 3}]",
	} {
		n := newWideNode(t)
		for i, pair := range [][2][3]int64{{{1}, {0, 2}}, {{1, 2}, {0, 0, 3}}} {
			switch archivesBefore[i] {
			case "announce":
				n.must(n.announce(t.Context(), n.cursor("wide"), wideSQL))
			case "write":
				n.must(n.Step(t.Context()))
			}
			item, err := n.completion(pair[0], pair[1], engine.Level)
			n.must(err)
			n.must(n.submit(t.Context(), item))
		}
		n.must(n.Step(t.Context()))
		n.must(n.Step(t.Context()))
		var got []wide
		files, _ := filepath.Glob(n.To + "/wide/*/*.parquet")
		for _, file := range files {
			rows, err := parquet.ReadFile[wide](file)
			n.must(err)
			got = append(got, rows...)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("archived before each completion %v: got %v, want %s", archivesBefore, got, want)
		}
	}
}

func TestAnnouncedReadingsAreNotCompletedAtLevel6(t *testing.T) {
	n := newWideNode(t)
	item, err := n.completion([3]int64{1}, [3]int64{0, 2}, 6)
	n.must(err)
	n.must(n.announce(t.Context(), n.cursor("wide"), wideSQL))
	if n.submit(t.Context(), item) == nil {
		t.Error("a step from before the announcement was applied")
	}
	if _, err := n.completion([3]int64{1}, [3]int64{0, 2}, 6); !errors.Is(err, completion.ErrArchiving) {
		t.Errorf("after the announcement: %v", err)
	}
}

package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/condition"
)

func TestAMissingShareIsAnError(t *testing.T) {
	n := newNode(t, filepath.Join(t.TempDir(), "share"), 0)
	n.readings()
	n.must(n.Step(t.Context()))
	written, _ := Progress(n.State)
	n.must(os.Rename(n.To, n.To+".unmounted"))
	n.readings()
	if err := n.Step(t.Context()); err == nil || !strings.Contains(err.Error(), "mount it") {
		t.Fatalf("without the share: %v", err)
	}
	if still, lag := Progress(n.State); written == 0 || still != written || lag < time.Minute {
		t.Errorf("last write %d, then %d; lag %s", written, still, lag)
	}
	n.must(os.Rename(n.To+".unmounted", n.To))
	n.must(n.Step(t.Context()))
}

func TestAMovedFolderIsNoMissingShare(t *testing.T) {
	for name, c := range map[string]struct {
		moved            []string // relative to the archive
		restart, stopped bool
	}{
		"the folder of a stream":   {moved: []string{"meter"}, restart: true},
		"hidden files too":         {moved: []string{"meter", markerFile}},
		"an archive of 0.4.0":      {moved: []string{markerFile}, restart: true},
		"an empty mount point":     {moved: []string{"."}, stopped: true},
		"the same after a restart": {moved: []string{"."}, restart: true, stopped: true},
	} {
		n := newNode(t, filepath.Join(t.TempDir(), "share"), 0)
		n.readings()
		n.must(n.Step(t.Context()))
		for _, path := range c.moved {
			n.must(os.Rename(filepath.Join(n.To, path), filepath.Join(t.TempDir(), "moved")))
		}
		n.must(os.MkdirAll(n.To, 0o700))
		if c.restart {
			n.marked = nil
		}
		n.readings()
		err := n.Step(t.Context())
		entries, _ := os.ReadDir(n.To)
		if (err != nil) != c.stopped || len(entries) != map[bool]int{false: 2, true: 0}[c.stopped] {
			t.Errorf("%s: %v; the folder has %v", name, err, entries)
		}
		n.must(os.WriteFile(filepath.Join(n.To, markerFile), nil, 0o600))
		n.must(n.Step(t.Context()))
	}
}

func TestReadingsFromTheArchiveAreNotArchivedAgain(t *testing.T) {
	n := newNode(t, t.TempDir(), 0)
	n.readings()
	n.must(n.Step(t.Context()))
	rows := column.NewBatch(n.State.Tables()[0].Schema, 0)
	rows.AppendRow(column.I64(start.UnixMicro()), column.I64(0))
	frame, err := wire.EncodeFrame(nil, rows)
	n.must(err)
	n.must(n.submit(t.Context(), fsm.ImportItem(fsm.ImportStep{Stream: "meter", After: 1, Digest: fsm.FromArchive, Frame: frame})))
	n.must(n.Step(t.Context()))
	files, _ := filepath.Glob(n.To + "/meter/*/*")
	if len(files) != 3 {
		t.Fatalf("files: %q", files)
	}
	for name, want := range map[string]bool{strings.TrimPrefix(files[0], n.To+"/meter/"): true, "other.parquet": false} {
		if got, err := (Settings{To: n.To}).Has(t.Context(), "Meter", name); got != want || err != nil {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestEditsThatLeaveTheArchiveIncompleteGetAWarning(t *testing.T) {
	n := newNode(t, t.TempDir(), 0)
	for rest, want := range map[string]string{
		"n DOUBLE)": "not rewritten", "n BIGINT, v INT)": "not rewritten",
		"n BIGINT) OPTIONS (retention '1 hour')": "expire", "n BIGINT) OPTIONS (retention '1 day')": "",
	} {
		p, err := n.State.Plan(ddl.Change{SQL: []ddl.File{{Text: "CREATE STREAM Meter (time TIMESTAMP, " + rest}}})
		n.must(err)
		Settings{Every: time.Hour}.Warn(p.Plan)
		if got := p.Steps[0].Warning; !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: %q", rest, got)
		}
	}
}

func TestARestoreIsReported(t *testing.T) {
	n := newNode(t, t.TempDir(), 0)
	archiveAs := func(cluster string) string {
		n.must(n.submit(t.Context(), fsm.LeaderReadyItem(fsm.LeaderReady{Term: 1, Node: "n1", Cluster: cluster})))
		n.readings()
		n.must(n.Step(t.Context()))
		_, notices := Status(n.State)
		return strings.Join(condition.Messages(notices), "\n")
	}
	if got := archiveAs("first") + archiveAs("first"); got != "" {
		t.Errorf("without a restore: %s", got)
	}
	done := n.cursor("meter").Done
	for range 2 { // the second time from a snapshot
		got := archiveAs("restored")
		want := fmt.Sprintf("GENERATION below %d and a FIRST above %d.", n.cursor("meter").Generation, done)
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
	n.index += uint64(reportGapsFor / time.Minute) // the remedy is up to the archive's readers
	if got := archiveAs("restored"); strings.Contains(got, "twice") {
		t.Errorf("after %v: %s", reportGapsFor, got)
	}
}

func TestRangesEndAtMultiplesOfEvery(t *testing.T) {
	n := newNode(t, t.TempDir(), 24*time.Hour)
	n.Every = time.Hour
	for n.index < 130 { // an entry takes a minute
		n.readings()
		n.must(n.Step(t.Context()))
	}
	if got, want := time.UnixMicro(n.cursor("meter").DoneAt), start.Add(2*time.Hour); !got.Equal(want) {
		t.Errorf("the last range ends at %s, want %s", got, want)
	}
}

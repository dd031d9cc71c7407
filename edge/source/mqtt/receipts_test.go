package mqtt

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/cmd/config"
	"signalbox/edge/source"
)

// receiptDisk stands for the spool, and for the journal of samples.
type receiptDisk struct {
	mu           sync.Mutex
	log, journal []byte
	end          StoredEnd
}

func (d *receiptDisk) add(run []byte) <-chan error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.log = append(d.log, run...)

	done := make(chan error, 1)
	done <- nil
	return done
}

func (d *receiptDisk) store() ReceiptStore {
	return ReceiptStore{Logs: [][]byte{d.log, d.journal}, Add: d.add, End: d.end}
}

// source returns the source of a new process. path is that of an earlier release's file, or empty.
func (d *receiptDisk) source(t *testing.T, path string) *Source {
	t.Helper()
	s, err := newSource(config.Fill(Config{ClientID: "agent"}), "#")
	if err == nil {
		err = s.Remember(cmp.Or(path, filepath.Join(t.TempDir(), "receipts")), d.store())
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func knownIDs(s *Source) []uint16 { return slices.Sorted(maps.Keys(s.entries)) }

// runOf returns the receipts of one message of a connection.
func runOf(s *Source, conn uint64, id uint16, hash uint64) []byte {
	return s.Receipts([]source.Message{{Mark: &entry{id: id, conn: conn, hash: hash}}})
}

func TestWhichReceiptsAreTrusted(t *testing.T) {
	counting := func(n int) uint16 { return uint16((65_000+n)%maxPacketID + 1) }
	cycling := func(window int) func(int) uint16 { return func(n int) uint16 { return uint16(n%window + 1) } }
	distinct := func(n int) uint64 { return uint64(n + 1) }
	equal := func(int) uint64 { return 7 }

	for name, c := range map[string]struct {
		id             func(n int) uint16
		hash           func(n int) uint64
		messages, want int
	}{
		"IDs that wrap around":          {counting, distinct, 15_000, receiptsKept},
		"equal messages":                {counting, equal, 100, 100},
		"retained messages in between":  {func(n int) uint16 { return counting(700 * n) }, distinct, 100, 100},
		"the lowest free ID":            {cycling(2), distinct, 80, 0},
		"a full window":                 {cycling(20), distinct, 80, 20},
		"a full window, equal messages": {cycling(20), equal, 80, 0},
	} {
		var disk receiptDisk
		s := disk.source(t, "")
		for n := range c.messages {
			disk.add(runOf(s, 0, c.id(n), c.hash(n)))
		}

		known := disk.source(t, "").entries
		last := c.messages - 1
		if e := known[c.id(last)]; len(known) != c.want || (c.want > 0 && e.hash != c.hash(last)) {
			t.Errorf("%s: %d receipts are trusted, want %d; the last is %v", name, len(known), c.want, e)
		}
	}
}

func TestANewSessionEndsTheReceiptsOfBothLogs(t *testing.T) {
	var disk receiptDisk
	s := disk.source(t, "")
	disk.add(runOf(s, 1, 1, 11))
	disk.journal = slices.Concat(runOf(s, 1, 2, 12), runOf(s, 1, 3, 13))
	if got := fmt.Sprint(knownIDs(disk.source(t, ""))); got != "[1 2 3]" {
		t.Errorf("in the first session: %s", got)
	}

	s.forgetBefore(2)
	if got := knownIDs(disk.source(t, "")); len(got) > 0 {
		t.Errorf("before the first message of the second session: %v", got)
	}

	disk.add(runOf(s, 1, 4, 14)) // it was still queued
	disk.log = slices.Concat(runOf(s, 2, 1, 21), runOf(s, 2, 2, 22))
	if got := fmt.Sprint(knownIDs(disk.source(t, ""))); got != "[1 2]" {
		t.Errorf("after the spool has dropped the start of the session: %s", got)
	}
}

type retained struct{ message }

func (retained) Retained() bool { return true }

// The process ends without writing its file of topics. The broker then sends the topic's retained message.
func TestARetainedMessageCountsOnceAfterAPowerCut(t *testing.T) {
	for id, want := range map[uint16]int{2: 0, 1: 1, 3: 1} { // the ID is also the payload
		var disk receiptDisk
		s := disk.source(t, "")
		s.receive(0, message{id: 1})
		s.receive(0, message{id: 2})
		disk.add(s.Receipts(s.Take(nil, 2, 100)))

		s = disk.source(t, "")
		s.forgetBefore(1)
		for range 2 {
			s.receive(0, retained{message{id: id}})
		}
		if got := len(s.Take(nil, 2, 100)); got != want {
			t.Errorf("message %d is taken %d times, want %d", id, got, want)
		}
	}
}

// The receipts that were stored before a rollback are outdated, and those of the earlier release apply instead.
func TestTheFileOfAnEarlierReleaseIsConverted(t *testing.T) {
	disk := receiptDisk{end: StoredEnd{NextRecord: 5, Epoch: 2, NextSeq: 5, LastEntry: 4}}
	disk.add(runOf(disk.source(t, ""), 0, 99, 99))

	var file []byte
	for n, x := range []struct {
		id, kind      uint16
		first, second uint64
	}{
		{50, kindGiven, 1, 0}, {0, kindNewSession, 0, 0},
		{1, kindGiven, 4, 0}, {2, kindGiven, 1, 9}, {3, kindGiven, 2, 4}, {4, kindGiven, math.MaxUint64, 4},
		{5, kindGiven, 4, 0}, {5, 2, 0, 0},
		{6, kindGiven, 5, 0}, {7, kindGiven, 2, 5}, {8, kindGiven, math.MaxUint64, 5},
	} {
		b, _ := binary.Append(nil, binary.LittleEndian, []uint64{uint64(n + 1), uint64(100 + n), x.first, x.second})
		b, _ = binary.Append(b, binary.LittleEndian, []uint16{x.id, x.kind})
		file = append(binary.LittleEndian.AppendUint32(b, uint32(xxh3.Hash(b))), file...) // the file is a ring
	}
	path := filepath.Join(t.TempDir(), "receipts")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}

	for process := range 2 {
		if got := fmt.Sprint(knownIDs(disk.source(t, path))); got != "[1 2 3 4]" {
			t.Errorf("process %d knows %s", process, got)
		}
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file is not removed: %v", err)
		}
	}
}

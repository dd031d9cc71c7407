package mqtt

import (
	"cmp"
	"encoding/binary"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"github.com/zeebo/xxh3"

	"signalbox/internal/atomicfile"
	"signalbox/internal/lists"
)

// Releases up to 0.9.0 wrote receipts to a file of their own, each before its message was stored. A record of that file
// has a number (8 bytes), a hash (8), the place of the message (16), a packet ID (2), a kind (2) and a checksum (4).
const (
	fileRecordBytes = 40

	kindGiven      = 1 // any other kind cancels the earlier receipt for the packet ID
	kindNewSession = 3
)

// StoredEnd says how far the spool and the journal of samples have been written.
type StoredEnd struct {
	NextRecord     uint64
	Epoch, NextSeq uint64
	LastEntry      uint64
}

// includes reports whether a place has been written. A place is a spool record and 0, the epoch and the sequence number
// of a batch, or the largest integer and an entry of the journal.
func (end StoredEnd) includes(first, second uint64) bool {
	switch {
	case second == 0:
		return first < end.NextRecord
	case first == math.MaxUint64:
		return second <= end.LastEntry
	}
	return first < end.Epoch || (first == end.Epoch && second < end.NextSeq)
}

// convertFile stores the receipts of an earlier release's file, removes the file, and returns them. It returns nil if
// there is no file. They begin a new session, because any stored receipts are from before a rollback.
func (r *receipts) convertFile(path string, end StoredEnd) (log []byte, err error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	word := binary.LittleEndian.Uint64
	var run []byte
	log = r.newSession()
	for _, b := range intactRecords(data) {
		id := binary.LittleEndian.Uint16(b[32:])
		switch kind := binary.LittleEndian.Uint16(b[34:]); {
		case kind == kindNewSession:
			log = append(append(log, r.finish(run)...), r.newSession()...)
			run = nil
		case kind == kindGiven && end.includes(word(b[16:]), word(b[24:])):
			run = r.give(run, id, word(b[8:]))
		default:
			run = r.give(run, id, 0)
		}
	}
	log = append(log, r.finish(run)...)

	// The removal must be durable before other messages are stored at the places that the file names.
	if err := <-r.add(log); err != nil {
		return nil, err
	}
	if err := os.Remove(path); err != nil {
		return nil, err
	}
	return log, atomicfile.Sync(filepath.Dir(path))
}

// intactRecords returns the records that have a valid checksum, oldest first.
func intactRecords(data []byte) (list [][]byte) {
	const checksumAt = fileRecordBytes - 4
	for b := data; len(b) >= fileRecordBytes; b = b[fileRecordBytes:] {
		if binary.LittleEndian.Uint32(b[checksumAt:]) == uint32(xxh3.Hash(b[:checksumAt])) {
			list = append(list, b[:fileRecordBytes])
		}
	}

	number := binary.LittleEndian.Uint64
	lists.Sort(list, func(a, b []byte) int { return cmp.Compare(number(a), number(b)) })
	return list
}

package spool

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"strings"
	"testing"

	"signalbox/deploy/dev/bounded"
)

// withValidChecksums returns a segment in which the CRC of each record matches, so that the fuzzer gets past it.
func withValidChecksums(segment []byte) []byte {
	segment = bytes.Clone(segment)
	for rest := segment[min(headerBytes, len(segment)):]; len(rest) >= frameBytes; {
		size := int64(binary.LittleEndian.Uint32(rest))
		if size > int64(len(rest)-frameBytes) {
			break
		}
		binary.LittleEndian.PutUint32(rest[4:], crc32.Checksum(rest[frameBytes:][:size], crcTable()))
		rest = rest[frameBytes+size:]
	}
	return segment
}

// FuzzOpen holds that a spool with any content in its files opens and can be read, or gives an error.
func FuzzOpen(f *testing.F) {
	disk := newMemFS()
	s := open(f, disk, small())
	setEpoch(f, s, 1, 0, nil)
	seal(f, s, "first batch", put(f, s, "a"), put(f, s, "b"))
	seal(f, s, "second batch", put(f, s, "c"))
	s.Acked(1, 1)
	put(f, s, "d")
	if err := s.SetPositions(Positions{{Source: "kafka", Part: "0", At: "7"}}); err != nil {
		f.Fatal(err)
	}
	s.Close()

	var segment string
	for name := range disk.names {
		if strings.HasSuffix(name, ".seg") {
			segment = name
		}
	}
	install, acked, records := disk.names[installFile].data, disk.names[ackedFile].data, disk.names[segment].data
	f.Add(install, acked, records, true)
	f.Add(install, acked[:7], records[:len(records)-3], false)
	f.Add(bytes.Replace(install, []byte("\n"), []byte("0"), 1), acked, records, false)

	f.Fuzz(func(t *testing.T, install, acked, records []byte, repair bool) {
		bounded.Check(t, len(install)+len(acked)+len(records))
		if repair {
			records = withValidChecksums(records)
		}
		disk := newMemFS()
		for name, data := range map[string][]byte{installFile: install, ackedFile: acked, segment: records} {
			disk.names[name] = &memFile{fs: disk, data: bytes.Clone(data)}
		}

		s, err := Open(disk, small(), [16]byte{1})
		if err != nil {
			return
		}
		defer s.Close()

		// Each of these may fail, but none may panic.
		_, _ = s.ReadBacklog(math.MaxUint64, math.MaxInt32, math.MaxInt32)
		_, _ = s.Recent(0, math.MaxInt64, math.MaxInt32)
		_, _ = s.Newest()
		for _, b := range s.Waiting() {
			_, _ = s.Body(b)
			s.Acked(b.Epoch, b.Seq)
		}
	})
}

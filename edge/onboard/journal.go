package onboard

import (
	"encoding/binary"
	"hash/crc32"
	"os"

	"signalbox/internal/atomicfile"
)

// journal is one file of records: a checkpoint, followed by the steps since then. Rewriting the whole state for every
// reading would wear out a flash card. Each record starts with its length and its CRC-32, of 4 bytes each.
type journal struct {
	path             string
	file             *os.File // if it is nil, appends are dropped until the next checkpoint
	checkpoint, tail int      // the sizes in bytes of the checkpoint, and of the steps after it
}

const (
	recordHead   = 8
	minTailBytes = 512 << 10
)

// records returns the records up to the first one that is not intact. A power cut can leave a torn or zeroed tail.
func (j *journal) records() (list [][]byte, err error) {
	b, err := os.ReadFile(j.path)
	for len(b) > recordHead {
		n := binary.LittleEndian.Uint32(b)
		sum := binary.LittleEndian.Uint32(b[4:])
		b = b[recordHead:]
		if n == 0 || uint64(n) > uint64(len(b)) || crc32.ChecksumIEEE(b[:n]) != sum {
			break
		}
		list = append(list, b[:n])
		b = b[n:]
	}
	return list, err
}

func framed(record []byte) []byte {
	b := binary.LittleEndian.AppendUint32(make([]byte, 0, recordHead+len(record)), uint32(len(record)))
	return append(binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(record)), record...)
}

// restart replaces the file with a checkpoint.
func (j *journal) restart(checkpoint []byte) (err error) {
	j.close()
	j.checkpoint = len(checkpoint)
	j.tail = 0
	if err = atomicfile.Write(j.path, framed(checkpoint), 0o600); err == nil {
		j.file, err = os.OpenFile(j.path, os.O_WRONLY|os.O_APPEND, 0)
	}
	return err
}

func (j *journal) append(record []byte) error {
	j.tail += recordHead + len(record)
	return j.use(func(f *os.File) error {
		_, err := f.Write(framed(record))
		return err
	})
}

func (j *journal) sync() error { return j.use((*os.File).Sync) }

// use calls do with the file, if it is open. An error closes the file, so that nothing is appended after a damaged
// record.
func (j *journal) use(do func(*os.File) error) (err error) {
	if j.file != nil {
		err = do(j.file)
	}
	if err != nil {
		j.close()
	}
	return err
}

// checkpointDue reports whether the steps have grown enough to make a new checkpoint worth its cost.
func (j *journal) checkpointDue() bool { return j.tail > max(minTailBytes, j.checkpoint) }

func (j *journal) close() {
	if j.file != nil {
		_ = j.file.Close() // whatever had to be durable has been synced
		j.file = nil
	}
}

// Package statefile keeps a small value in a JSON file that is replaced atomically and protected by a checksum.
package statefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"

	"signalbox/internal/atomicfile"
)

// format is the version of the envelope.
const format = 1

// envelope is the content of a file. CRC is the checksum of Value.
type envelope struct {
	Format int
	CRC    uint32
	Value  json.RawMessage
}

// Read returns the stored value, or the zero value if the file is missing or there is an error.
func Read[T any](path string) (T, error) {
	var zero, value T
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return zero, nil
	}
	if err != nil {
		return zero, err
	}

	var e envelope
	intact := json.Unmarshal(b, &e) == nil && e.Format == format && e.CRC == crc32.ChecksumIEEE(e.Value)
	if !intact || json.Unmarshal(e.Value, &value) != nil {
		return zero, fmt.Errorf("%s is corrupt or from a later release", path)
	}
	return value, nil
}

// Write stores a value durably.
func Write(path string, value any) error {
	b, err := json.Marshal(value)
	if err == nil {
		b, err = json.Marshal(envelope{format, crc32.ChecksumIEEE(b), b})
	}
	if err != nil {
		return err
	}
	return atomicfile.Write(path, b, 0o600)
}

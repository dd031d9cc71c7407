// Package packed compresses bytes with zstd while they wait in memory or in a file.
//
// Decompression returns the original bytes or an error. The package does not interpret them.
package packed

import (
	"fmt"

	"github.com/klauspost/compress/zstd"
)

var (
	encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithLowerEncoderMem(true), zstd.WithZeroFrames(true))
	decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true))
)

// Pack compresses text. It copies the result, to drop the spare capacity of the encoder's buffer.
func Pack(text []byte) []byte { return append([]byte(nil), encoder.EncodeAll(text, nil)...) }

// Text decompresses the result of Pack.
func Text(packed []byte) ([]byte, error) {
	text, err := decoder.DecodeAll(packed, nil)
	if err != nil {
		return nil, fmt.Errorf("packed bytes are damaged: %w", err)
	}
	return text, nil
}

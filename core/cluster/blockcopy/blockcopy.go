// Package blockcopy brings a local file up to date with a remote one, transferring only the blocks that differ.
//
// The receiver sends a digest of each block that it has. For each block of its own, the sender answers with a 32-bit
// length and a checksummed zstd frame, or with length 0 if the digests match. So one exchange starts a copy, resumes an
// interrupted one and refreshes an outdated one. The package knows neither the transport nor what the file holds.
package blockcopy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/klauspost/compress/zstd"
	"github.com/zeebo/xxh3"
)

const (
	// MaxDigestBytes is the size of the digests of a 4 TiB file. Blocks beyond that size are always sent.
	MaxDigestBytes = 256 << 20

	blockBytes    = 256 << 10
	maxFrameBytes = 2 * blockBytes
	digestBytes   = 16
	lengthBytes   = 4
	syncBytes     = 8 << 20 // more unsynced data would delay the Raft log's own fsync
)

func digest(block []byte) []byte {
	sum := xxh3.Hash128(block).Bytes()
	return sum[:]
}

// Send reads size bytes of file, and writes the blocks that differ from the receiver's digests to w. It calls w.Write
// once per block, also for a block that is unchanged.
func Send(w io.Writer, file io.Reader, size int64, digests []byte) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}

	block := make([]byte, blockBytes)
	frame := make([]byte, lengthBytes)
	for ; size > 0; size -= blockBytes {
		block = block[:min(size, blockBytes)]
		if _, err := io.ReadFull(file, block); err != nil {
			return err
		}

		frame = frame[:lengthBytes]
		if !bytes.HasPrefix(digests, digest(block)) {
			frame = encoder.EncodeAll(block, frame)
		}
		digests = digests[min(len(digests), digestBytes):]

		binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthBytes))
		if _, err := w.Write(frame); err != nil {
			return err
		}
	}
	return nil
}

// Digests returns the concatenated digests of the blocks of the file at path. A missing file has none.
func Digests(ctx context.Context, path string) (digests []byte, err error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()

	block := make([]byte, blockBytes)
	for ctx.Err() == nil && len(digests) < MaxDigestBytes {
		n, err := io.ReadFull(f, block)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, err
		}
		digests = append(digests, digest(block[:n])...)
	}
	return digests, ctx.Err()
}

// Target is the local file. After an error it keeps the blocks that have arrived.
type Target struct {
	Path     string
	Size     int64            // of the remote file
	Progress func(done int64) // called after each block
}

// Patch applies the output of Send, and returns how many bytes differed.
func (t Target) Patch(r io.Reader) (changed int64, err error) {
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
	if err != nil {
		return 0, err
	}
	defer decoder.Close()

	frame := make([]byte, maxFrameBytes)
	return t.write(func(block []byte) ([]byte, error) {
		var length uint32
		if err := binary.Read(r, binary.BigEndian, &length); err != nil || length == 0 {
			return nil, err
		}
		if length > maxFrameBytes {
			return nil, fmt.Errorf("a block of %d bytes exceeds the limit of %d", length, maxFrameBytes)
		}

		if _, err := io.ReadFull(r, frame[:length]); err != nil {
			return nil, err
		}
		data, err := decoder.DecodeAll(frame[:length], block[:0])
		if err == nil && len(data) != len(block) {
			err = fmt.Errorf("a block has %d bytes instead of %d", len(data), len(block))
		}
		return data, err
	})
}

// Overwrite replaces the file with the content of r, which is the whole remote file, uncompressed.
func (t Target) Overwrite(r io.Reader) error {
	_, err := t.write(func(block []byte) ([]byte, error) {
		_, err := io.ReadFull(r, block)
		return block, err
	})
	return err
}

// write calls next for each block of the file, with a buffer of the block's size, and stores the block that next
// returns. If next returns nil, the block stays as it is. write returns how many bytes it has stored.
func (t Target) write(next func(block []byte) ([]byte, error)) (changed int64, err error) {
	f, err := os.OpenFile(t.Path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	buffer := make([]byte, blockBytes)
	for at := int64(0); at < t.Size; at += blockBytes {
		end := min(at+blockBytes, t.Size)
		block, err := next(buffer[:end-at])
		if err == nil && block != nil {
			_, err = f.WriteAt(block, at)
			changed += end - at
			if err == nil && changed%syncBytes == 0 {
				err = f.Sync()
			}
		}
		if err != nil {
			return changed, fmt.Errorf("at byte %d of %d: %w", at, t.Size, err)
		}
		t.Progress(end)
	}

	return changed, errors.Join(f.Truncate(t.Size), f.Sync())
}

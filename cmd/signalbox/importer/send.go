package importer

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"slices"

	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/internal/errcode"
)

// A frame is sent once it has frameRows rows, or Import.frameBytes bytes before compression. That limit starts high,
// and falls whenever a frame has to be split, because each split encodes the rows again.
const (
	frameRows     = 16 << 10
	maxFrameBytes = 2 << 20
	minFrameBytes = fsm.MaxChunkBytes / 2
)

var errTooLarge = errcode.Errorf(errcode.Invalid, "a completed reading exceeds %d bytes (MaxChunkBytes)", fsm.MaxChunkBytes)

// pass is one scan over the sorted records. It sends the frames of one kind: new readings, or completions, which add
// values to stored readings (see overlap). A completion takes two rows of a frame.
type pass struct {
	do       string // catalog.ImportComplete or catalog.ImportAdd
	archived bool   // whether the pass sends the values that come from the archive, or all others
}

func (p pass) rowsPerReading() int {
	if p.do == catalog.ImportComplete {
		return 2
	}
	return 1
}

// Send stores the readings and values that the cluster lacks in its history. Call Compare first.
func (m *Import) Send(ctx context.Context) error {
	fromArchive := slices.Contains(slices.Collect(maps.Values(m.archived)), true)

	// Completions go first. Completing moves a reading to the end of the log, and added readings of the same time must
	// follow it.
	for _, do := range []string{catalog.ImportComplete, catalog.ImportAdd} {
		if do == catalog.ImportComplete && m.Completed() == 0 {
			continue
		}
		if fromArchive {
			if err := m.sendAll(ctx, pass{do, true}); err != nil {
				return err
			}
		}
		if err := m.sendAll(ctx, pass{do, false}); err != nil {
			return err
		}
	}

	// sendAll has counted the readings that complete a stored one as known.
	m.Known -= int64(m.Completed())
	return nil
}

// Completed returns the number of stored readings that receive more values. Call Compare first.
func (m *Import) Completed() int { return m.overlap.completed }

// sendAll runs one pass. Each pass repeats the whole comparison with history, and so recounts m.Known.
func (m *Import) sendAll(ctx context.Context, p pass) error {
	rows := m.newFrame(0)
	bytes := 0
	done := int64(0)
	dedup := m.newDeduplicator()
	m.Known = 0

	err := m.sorted.each(func(records [][]byte) error {
		list, known := dedup.missing(records)
		if p.do == catalog.ImportComplete {
			list = dedup.overlap.pairs
		}
		m.Known += int64(known)
		done += int64(len(records))

		for _, x := range list {
			if m.archived[x.source] != p.archived {
				continue
			}
			r := codec.NewReader(x.cells, "reading")
			for _, c := range rows.Cols {
				r.AppendTo(c)
			}
			rows.Len++
			bytes += len(x.cells)
		}

		if rows.Len < frameRows && bytes < m.frameBytes {
			return ctx.Err()
		}
		err := m.send(ctx, p, rows)
		rows = m.newFrame(rows.Len)
		bytes = 0
		m.opt.Progress("sending", done, m.Rows+m.stored)
		return err
	})
	if err != nil || rows.Len == 0 {
		return err
	}
	return m.send(ctx, p, rows)
}

// newFrame returns an empty batch with room for n rows.
func (m *Import) newFrame(n int) *column.Batch {
	rows := column.NewBatch(m.schema, n)
	for _, c := range rows.Cols {
		if c.Dict != nil {
			c.Dict = column.NewPackedDict(n)
		}
	}
	return rows
}

// send sends rows as one frame. If the frame does not fit in a log entry, it splits the rows in half and sends each
// half likewise. It never separates the two rows of a completion.
func (m *Import) send(ctx context.Context, p pass, rows *column.Batch) error {
	// half is rounded down to whole readings. It is 0 if there is only one reading, which cannot be split.
	half := rows.Len / p.rowsPerReading() / 2 * p.rowsPerReading()
	frame, err := m.enc.Encode(nil, rows)
	if err == nil && (len(frame) <= fsm.MaxChunkBytes || half == 0) {
		err = m.sendFrame(ctx, p, frame, rows.Len)
		if !errors.Is(err, errTooLarge) {
			return err
		}
	}

	if half == 0 {
		return err
	}
	m.frameBytes = max(m.frameBytes*3/4, minFrameBytes)
	if err := m.send(ctx, p, rows.Slice(0, half)); err != nil {
		return err
	}
	return m.send(ctx, p, rows.Slice(half, rows.Len))
}

func (m *Import) sendFrame(ctx context.Context, p pass, frame []byte, rows int) error {
	r := m.request(p.do)
	r.Archived = p.archived
	r.Frame = base64.StdEncoding.EncodeToString(frame)
	answer, err := m.core.Import(ctx, r)
	if err != nil {
		return err
	}
	if answer.TooLarge {
		return errTooLarge
	}

	m.frames = answer.Frames
	if p.do == catalog.ImportAdd {
		m.Added += int64(rows)
	}
	return nil
}

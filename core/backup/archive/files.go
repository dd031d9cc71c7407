package archive

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"signalbox/core/backup"
	"signalbox/core/fsm"
	"signalbox/core/fsm/completion"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/lists"
	"signalbox/sinks/parquet"
	"signalbox/sinks/row"
)

const (
	// bufferBytes bounds the readings that are buffered in memory, for all dates together.
	bufferBytes = 4 << 20

	putTimeout = 15 * time.Minute
	dayMicros  = 24 * 3600 * 1_000_000
)

// write stores the announced range of a stream, one file for each date.
func (a *Archiver) write(ctx context.Context, view *history.View, c fsm.ArchiveCursor) (files int, err error) {
	if err := a.checkMounted(); err != nil {
		return 0, err
	}
	place, _, err := backup.At(a.To)
	if err != nil {
		return 0, err
	}

	// This engine runs no query. It only converts the stored readings to the declared columns.
	stream := engine.New(engine.Options{})
	if err := stream.Execute(c.Declaration); err != nil {
		return 0, err
	}

	file, err := os.CreateTemp(a.TempDir, "archive-*")
	if err != nil {
		return 0, err
	}
	defer file.Close()
	_ = os.Remove(file.Name()) // so that a crash leaves nothing behind

	p := &partitions{schema: stream.Schema(c.Stream), file: file, days: map[int64]*partition{}}
	if err := p.read(ctx, view, stream, c); err != nil {
		return 0, err
	}

	for _, day := range slices.Sorted(maps.Keys(p.days)) {
		content, err := p.parquet(ctx, p.days[day])
		if err != nil {
			return 0, err
		}

		limited, cancel := context.WithTimeout(ctx, putTimeout)
		err = place.Put(limited, fileName(c, p.schema, day), content)
		cancel()
		if err != nil {
			return 0, fmt.Errorf("%s: %w", place, err)
		}
	}

	if len(p.days) > 0 {
		a.mark()
	}
	return len(p.days), nil
}

// fileName returns the path of the file for one date of the announced range. The names sort in order of arrival. They
// end with a checksum of the columns and the cluster, so that readers can tell versions apart, and clusters can share a
// folder.
func fileName(c fsm.ArchiveCursor, s *column.Schema, day int64) string {
	key := "date"
	for ddl.Ordinal(s, key) >= 0 { // a partition key would hide a column of the same name from readers
		key += "_"
	}

	date := time.UnixMicro(day).UTC().Format(time.DateOnly)
	checksum := crc32.ChecksumIEEE(append(codec.AppendSchema(nil, s), c.Cluster...))
	return fmt.Sprintf("%s/%s=%s/%010d-%012d-%012d-%08x.parquet",
		row.ArchiveFolder(c.Stream), key, date, c.Generation, c.Done+1, c.Next, checksum)
}

// partitions groups readings by date in a temporary file: after an import, one range has hundreds of dates.
type partitions struct {
	schema   *column.Schema
	days     map[int64]*partition // by the start of the day, µs
	buffered int                  // bytes in the buffers of all partitions

	file *os.File
	size int64 // bytes that have been spilled to file
}

// partition holds the encoded readings of one date: first those in pieces, which were spilled to the temporary file,
// then those in buffer.
type partition struct {
	buffer []byte
	pieces []*io.SectionReader
}

// read adds the readings of the announced range, including those that an import has replaced since.
func (p *partitions) read(ctx context.Context, view *history.View, stream *engine.Engine, c fsm.ArchiveCursor) error {
	// scan adds the readings of a range of entries. wanted says of each whether to add it whole, only some columns, or
	// nothing.
	scan := func(after, upTo uint64, wanted func(*engine.StreamBatch, int) (columns []string, whole bool)) error {
		ask := history.Ask{Streams: []string{c.Stream}, After: after, UpTo: upTo}
		return view.Entries(ask, func(in *engine.Input) error {
			for i := range in.Batches {
				rows, accepted := stream.Accept(&in.Batches[i])
				for _, row := range accepted {
					if columns, whole := wanted(&in.Batches[i], int(row)); whole || len(columns) > 0 {
						p.add(rows, int(row), in.Time, columns)
					}
				}
			}
			return cmp.Or(ctx.Err(), p.spill(bufferBytes))
		})
	}

	err := scan(c.Done, c.Next, completion.Unarchived)

	// An import may have replaced readings of the range after it was announced. Their originals are then rebuilt from
	// the copies, which are in later entries.
	if copies, found := view.CompletedAfter(c.Stream, c.Next); found && err == nil {
		err = scan(copies.After, copies.UpTo, func(b *engine.StreamBatch, row int) ([]string, bool) {
			if x, found := completion.Announced(b, row); found && c.Done < x.Index && x.Index <= c.Next {
				return x.Columns, false
			}
			return nil, false
		})
	}

	return cmp.Or(err, p.spill(0))
}

// add buffers a reading under the date of its event time. If the stream has no event time, it uses at, the time of
// arrival. If only is not nil, all columns other than those in only and the event time become NULL.
func (p *partitions) add(rows *column.Batch, row int, at int64, only []string) {
	if t := p.schema.Time; t >= 0 {
		at = rows.Cols[t].I64[row]
	}
	// Round down to the start of the day, also for a time before 1970.
	day := at - (at%dayMicros+dayMicros)%dayMicros
	to := p.days[day]
	if to == nil {
		to = &partition{}
		p.days[day] = to
	}

	before := len(to.buffer)
	for i, c := range rows.Cols {
		value := c.Datum(row)
		named := func(name string) bool { return strings.EqualFold(name, p.schema.Fields[i].Name) }
		if only != nil && i != p.schema.Time && !slices.ContainsFunc(only, named) {
			value = column.NullDatum
		}
		to.buffer = codec.AppendValue(to.buffer, c.Type, value)
	}
	p.buffered += len(to.buffer) - before
}

// spill moves all buffers to the temporary file if together they have more than the given number of bytes.
func (p *partitions) spill(above int) error {
	if p.buffered <= above {
		return nil
	}

	for _, x := range p.days {
		n, err := p.file.WriteAt(x.buffer, p.size)
		if err != nil {
			return err
		}
		if n > 0 {
			x.buffer, x.pieces = nil, append(x.pieces, io.NewSectionReader(p.file, p.size, int64(n)))
		}
		p.size = p.size + int64(n)
		p.buffered = p.buffered - n
	}
	return nil
}

// parquet encodes a partition as a Parquet file, which it stores in the temporary file after the spilled data. The next
// call overwrites the result.
func (p *partitions) parquet(ctx context.Context, x *partition) (*io.SectionReader, error) {
	end := io.NewOffsetWriter(p.file, p.size)
	buffered := bufio.NewWriter(end)
	out := parquet.New(buffered, p.schema, lists.Map(p.schema.Fields, func(f column.Field) string { return f.Name }))

	for _, piece := range x.pieces {
		if err := cmp.Or(ctx.Err(), p.copyPiece(out, piece)); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(out.Close(), buffered.Flush()); err != nil {
		return nil, err
	}

	size, err := end.Seek(0, io.SeekCurrent)
	return io.NewSectionReader(p.file, p.size, size), err
}

// copyPiece decodes the readings of a spilled piece, and writes them to a Parquet file.
func (p *partitions) copyPiece(to *parquet.Writer, piece io.Reader) error {
	const batchRows = 4096
	cells, err := io.ReadAll(piece)
	for r := codec.NewReader(cells, "readings"); err == nil && r.Left() > 0; {
		rows := column.NewBatch(p.schema, 0)
		for ; rows.Len < batchRows && r.Left() > 0; rows.Len++ {
			for _, c := range rows.Cols {
				c.Append(r.Value(c.Type))
			}
		}
		err = cmp.Or(r.Err(), to.Write(rows, nil))
	}
	return err
}

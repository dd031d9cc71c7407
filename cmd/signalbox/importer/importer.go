// Package importer loads files of readings into the history of a cluster.
//
// It sorts the readings by time on disk, together with those that the cluster has in the same range, and sends only the
// ones that the cluster lacks. An import can therefore be repeated, resumed or overlap another, and needs no state of
// its own.
package importer

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/zeebo/xxh3"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
)

// Options configures an import.
type Options struct {
	Stream string

	Measurement string // the InfluxDB measurement to read; defaults to Stream
	Unit        string // unit of line protocol timestamps: s, ms, us or ns; inferred if empty

	Columns map[string]string // maps a column of the stream to its name in the files
	Set     []string          // COLUMN=VALUE, for columns that the files lack
	Labels  []string          // numeric columns that describe a reading rather than measure something

	TempDir  string
	TimeZone string // for times without a zone; defaults to UTC

	// Database and Policy select a part of an InfluxDB 1 export. They may be empty if only one part has the
	// measurement.
	Database, Policy string

	Note     func(string)
	Reject   func(file string, line int64, why string)
	Progress func(phase string, done, total int64) // in rows; total is 0 if it is unknown
}

// Import is one run of an import. Call Read for each file, and then Plan, Compare, Send and Finish.
type Import struct {
	Rows, Rejected int64 // accepted and rejected rows of the files
	From, To       int64 // range of the accepted event times, µs
	Added, Known   int64 // readings that were sent, and readings that the cluster or another file already had

	opt    Options
	core   *admin.Client
	schema *column.Schema
	latest int64  // the latest event time that the cluster accepts, µs
	frames uint64 // frame count in the cluster's last answer, which the next request repeats
	digest uint64 // sum of the hashes of the rows, so their order does not matter
	files  uint64 // files opened so far; the current one is the source files+firstFile

	sorted sorter
	record []byte // the record that encode wrote last
	enc    wire.Encoder
	// frameBytes is the size of the cells at which a frame is sent.
	frameBytes int

	constants constants
	found     contents
	present   []bool // by column: whether the current file has it
	local     localTimes

	// policies lists the InfluxDB 1 retention policies that contain the measurement. The key is the flags that select
	// the policy, and the value says whether the options do select it.
	policies map[string]bool

	archives bool            // the cluster has an archive
	archived map[uint64]bool // by source: whether the file comes from the archive

	// Compare sets these fields.
	stored  int64 // readings that history has in the range
	overlap overlap
	shifted shiftDetector

	completes  bool // the cluster can add values to stored readings
	forgotten  *forgottenFinder
	undeclared bool // the current file may have values that the stream has no column for

	unused    []string // columns of the files that the stream lacks
	doubts    []string // warnings about workbook sheets; see Doubts
	hasTables bool     // some rows are in another format than line protocol
	crowding  crowding
}

// Begin fetches the stream's declaration from the cluster, validates the options and starts an import.
func Begin(ctx context.Context, core *admin.Client, o Options) (*Import, error) {
	plan, err := core.Import(ctx, catalog.ImportRequest{Do: catalog.ImportPlan, Stream: o.Stream})
	if err != nil {
		return nil, err
	}

	e := engine.New(engine.Options{})
	if err := e.Execute(plan.Declaration); err != nil {
		return nil, err
	}

	m := &Import{opt: o, core: core, schema: e.Schema(o.Stream), latest: plan.Latest, sorted: sorter{limit: runBytes}}
	m.frameBytes = maxFrameBytes
	m.found = newContents(e.Tables()[0])
	m.forgotten = newForgottenFinder(e.Tables()[0], plan.Forgotten)
	for _, name := range o.Labels {
		i := ddl.Ordinal(m.schema, name)
		if i < 0 {
			return nil, errcode.Errorf(errcode.Invalid, "--label %s: %s has no such column", name, m.schema.Name)
		}
		m.found.labels = append(m.found.labels, i)
	}

	m.present = make([]bool, len(m.schema.Fields))
	m.local = localTimes{marked: make([]bool, len(m.schema.Fields)), previous: map[string]position{}}
	m.policies = map[string]bool{}
	m.completes = plan.Completes
	m.archives = plan.HasArchive
	m.archived = map[uint64]bool{}

	if err := m.checkOptions(); err != nil {
		return nil, err
	}
	if m.constants, err = parseConstants(m.schema, o.Set); err != nil {
		return nil, err
	}

	m.sorted.file, err = tempFile(o.TempDir)
	return m, err
}

// Close frees the temporary file.
func (m *Import) Close() error { return m.sorted.file.Close() }

// addRow validates a row of a file and stores it for sorting. An invalid row is rejected, which is not an error. point
// identifies the InfluxDB point that the row belongs to, and is 0 for formats without points.
func (m *Import) addRow(ctx context.Context, file string, line int64, point uint64, row []column.Datum) error {
	if err := m.constants.fill(m.schema, row); err != nil {
		return fmt.Errorf("line %d: %w", line, err)
	}
	m.found.identify(m.schema, row)
	if err := cmp.Or(m.local.convert(row, m.schema.Time, m.found.device), m.check(row)); err != nil {
		m.reject(file, line, err.Error())
		return ctx.Err()
	}

	m.found.add(m.schema, row)
	m.forgotten.add(row)

	source := m.files + firstFile
	at := row[m.schema.Time].I
	if point != 0 {
		source = lineProtocol
	} else {
		m.hasTables = true
	}
	cells := m.encode(source, point, row)
	m.From = min(cmp.Or(m.From, at), at)
	m.To = max(m.To, at)
	m.digest += xxh3.Hash(cells)

	m.Rows++
	if m.Rows%frameRows == 0 {
		m.opt.Progress("reading "+file, m.Rows, 0)
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}

	return m.sorted.add(at, m.record)
}

// encode writes the record of a row to m.record, and returns the part of it that holds the cells.
func (m *Import) encode(source, point uint64, row []column.Datum) []byte {
	m.record = binary.AppendUvarint(binary.AppendUvarint(m.record[:0], source), point)
	from := len(m.record)
	m.record = appendCells(m.record, m.schema, row)
	return m.record[from:]
}

// check returns the reason why the cluster cannot store a row, or nil.
func (m *Import) check(row []column.Datum) error {
	switch at := row[m.schema.Time]; {
	case at.Null:
		return errors.New("it has no " + m.schema.Fields[m.schema.Time].Name)
	case at.I <= 0 || at.I > m.latest:
		return fmt.Errorf("its time %s is not between 1970 and now", text.Timestamp(at.I))
	}

	for i := range row {
		if len(row[i].S) > wire.MaxStringBytes {
			return fmt.Errorf("column %s has more than %d bytes (MaxStringBytes)", m.schema.Fields[i].Name, wire.MaxStringBytes)
		}
	}
	return nil
}

func (m *Import) reject(file string, line int64, why string) {
	m.Rejected++
	clear(m.local.marked)
	m.opt.Reject(file, line, why)
}

func (m *Import) request(do string) catalog.ImportRequest {
	return catalog.ImportRequest{Do: do, Stream: m.schema.Name, From: m.From, To: m.To, Readings: m.Rows,
		Digest: fmt.Sprintf("%x-%x", m.Rows, m.digest), After: m.frames}
}

// Plan asks the cluster for its warnings and estimate for the rows that were read. It changes nothing in the cluster.
func (m *Import) Plan(ctx context.Context) (*catalog.ImportAnswer, error) {
	plan, err := m.core.Import(ctx, m.request(catalog.ImportPlan))
	m.frames = plan.Frames
	return plan, err
}

// Compare compares the files with the readings that history has in their time range, and collects the warnings. It
// changes nothing in the cluster.
func (m *Import) Compare(ctx context.Context) (err error) {
	if err := m.findCrowding(ctx); err != nil {
		return err
	}

	m.stored, err = m.readStored(ctx)
	if err != nil {
		return fmt.Errorf("comparing with the readings in history: %w", err)
	}
	if m.stored == 0 {
		return nil
	}

	dedup := m.newDeduplicator()
	m.shifted = shiftDetector{schema: m.schema, filled: m.found.filled}
	err = m.sorted.each(func(records [][]byte) error {
		dedup.missing(records)
		m.shifted.observe(dedup)
		return ctx.Err()
	})
	m.overlap = dedup.overlap
	return err
}

// readStored adds the readings that the cluster has in the time range to the sorter, and returns their number.
func (m *Import) readStored(ctx context.Context) (n int64, err error) {
	body, err := m.core.ImportStored(ctx, m.request(catalog.ImportStored))
	if errcode.Of(err) == errcode.NotFound {
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	defer body.Close()

	// The response is Parquet, whose reader needs random access.
	file, err := tempFile(m.opt.TempDir)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	if _, err := io.Copy(file, body); err != nil {
		return 0, err
	}

	_, err = new(assembler).read(file, m.schema, func(_ int64, row []column.Datum, bad error) error {
		n++
		if n%frameRows == 0 {
			m.opt.Progress("comparing with history", n, 0)
		}
		m.encode(inHistory, 0, row)
		return cmp.Or(bad, ctx.Err(), m.sorted.add(row[m.schema.Time].I, m.record))
	})
	return n, err
}

// Finish updates the tables that read the stream.
func (m *Import) Finish(ctx context.Context) ([]catalog.RefreshedTable, error) {
	answer, err := m.core.Import(ctx, m.request(catalog.ImportFinish))
	return answer.Tables, err
}

package job

import (
	"encoding/binary"
	"slices"

	"signalbox/engine"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
)

// pieceRows is the maximum number of rows in a piece. A piece is a batch of result rows in encoded form, which goes to
// the sinks with one log entry.
const pieceRows = 4096

// AppendPieces cuts rows into pieces, and appends these to a list.
func AppendPieces(to [][]byte, c *engine.Changes) [][]byte {
	var enc codec.RowEncoder
	for from := 0; from < c.Rows.Len; from += pieceRows {
		end := min(from+pieceRows, c.Rows.Len)
		d := codec.AppendSchema(codec.AppendString(nil, c.Table), c.Rows.Schema)
		d = enc.AppendRows(d, c.Rows.Slice(from, end))

		for i := from; i < end; i++ {
			d = binary.AppendUvarint(append(d, c.IDs[i][:]...), uint64(c.Revisions[i]))
			d = codec.AppendBool(d, c.Deleted != nil && c.Deleted[i])
		}
		for i := from; c.Expired != nil && i < end; i++ { // only with feature.Destinations
			d = codec.AppendBool(d, c.IsExpired(i))
		}
		to = append(to, d)
	}
	return to
}

// ReadPiece reads what AppendPieces wrote.
func ReadPiece(piece []byte) (engine.Changes, error) {
	r := codec.NewReader(piece, "rows from the past")
	c := engine.Changes{Table: r.String()}
	schema := r.Schema()
	if r.Err() != nil {
		return c, r.Err()
	}
	c.Rows = r.Rows(schema)

	for range c.Rows.Len {
		c.IDs = append(c.IDs, r.Hash())
		c.Revisions = append(c.Revisions, uint32(r.Uvarint()))
		c.Deleted = append(c.Deleted, r.Bool())
	}

	// The Expired flags are optional.
	for i, marked := 0, r.Left() > 0; marked && i < c.Rows.Len; i++ {
		c.Expired = append(c.Expired, r.Bool())
	}
	return c, r.End()
}

// Split is like AppendPieces, but its pieces have at most limit bytes, unless a single row is larger.
func Split(c engine.Changes, limit int) [][]byte {
	pieces := AppendPieces(nil, &c)
	half := c.Rows.Len / 2
	if half == 0 || !slices.ContainsFunc(pieces, func(p []byte) bool { return len(p) > limit }) {
		return pieces
	}

	first := c.Filter(func(i int) bool { return i < half })
	second := c.Filter(func(i int) bool { return i >= half })
	return append(Split(first, limit), Split(second, limit)...)
}

// Pieces collects the result rows that leave the memory of an engine, as Options.Evicted reports them.
type Pieces struct {
	open []engine.Changes // for each table, the rows that do not fill a piece yet
	Full [][]byte         // the encoded pieces
}

// Add appends a copy of the rows.
func (p *Pieces) Add(rows engine.Changes) {
	i := slices.IndexFunc(p.open, func(c engine.Changes) bool { return c.Table == rows.Table })
	if i < 0 {
		i = len(p.open)
		p.open = append(p.open, engine.Changes{})
	}

	p.open[i].Append(rows)
	if p.open[i].Rows.Len >= pieceRows {
		p.Full = AppendPieces(p.Full, &p.open[i])
		p.open = slices.Delete(p.open, i, i+1)
	}
}

// AddEvicted is like Add, but adds one row at a time. Pieces are replicated state, so they must not depend on how many
// evicted rows an engine reports at once.
func (p *Pieces) AddEvicted(rows engine.Changes) {
	for i := range int32(rows.Rows.Len) {
		p.Add(rows.Pick([]int32{i}))
	}
}

// All encodes the remaining rows, and returns all pieces, with the oldest rows first.
func (p *Pieces) All() [][]byte {
	for i := range p.open {
		p.Full = AppendPieces(p.Full, &p.open[i])
	}
	p.open = nil
	return p.Full
}

// Held returns the rows of a table that were in memory when the pass was committed.
func (j *Job) Held(table string) (rows engine.Changes, err error) {
	for _, piece := range j.held {
		c, err := ReadPiece(piece)
		if err != nil {
			return rows, err
		}
		if c.Table == table {
			rows.Append(c)
		}
	}
	return rows, nil
}

// NextHeldBytes returns the size of the piece that the next OpFlush emits.
func (j *Job) NextHeldBytes() int {
	if len(j.held) == 0 {
		return 0
	}
	return len(j.held[0])
}

// emit passes a piece of a job's rows on to the sinks, except the rows that live readings have superseded.
func (s *Set) emit(e Entry, j *Job, piece []byte) error {
	if len(piece) == 0 {
		return nil
	}
	c, err := ReadPiece(piece)
	if err != nil {
		return err
	}

	table := j.Table(c.Table)
	if len(j.Tables) == 0 {
		table = &Table{} // the first pass of a forget has no tables, and sends deletions for any table
	}
	if schema := e.Engine.Schema(c.Table); table == nil || schema == nil {
		return nil // the table was dropped in the meantime
	} else if !schema.SameFields(c.Rows.Schema) && j.Phase != Flushing {
		return ddl.ErrOutdated
	}

	// Keep the rows in the range that the pass replaces, and the deletions of stale rows. Leave out those that live
	// readings have revised since the commit.
	covered := table.Covers(c.Rows)
	protected := table.Protects(c.Rows)
	newer := j.revisedSet()
	stale := table.Stale().Covers(c.Rows)
	c = c.Filter(func(i int) bool {
		inRange := covered(i) || (c.Deleted[i] && stale(i))
		// A row that may only be added must not replace one in memory.
		if protected(i) && e.Engine.InMemory(c.Table, c.IDs[i]) {
			return false
		}
		// After the state was replaced, a row in memory is a current one, and must not be deleted.
		if c.Deleted[i] && !j.RowsOnly && table.Retimed == nil {
			return inRange && !e.Engine.InMemory(c.Table, c.IDs[i])
		}
		return inRange && !newer[c.IDs[i]]
	})

	for i := 0; table.Existed && i < len(c.Revisions); i++ {
		c.Revisions[i] = max(c.Revisions[i], 2) // sinks may skip the NULLs of a first revision
	}
	if j.RowsOnly {
		e.Engine.Rewrite(c)
	}

	if j.Request.Cause == Repair && j.ChangedOnly {
		s.repaired = append(s.repaired, c)
	}

	j.Changed = true
	s.out = append(s.out, j.markUnchanged(c))
	return nil
}

// revisedSet returns j.revised as a set.
func (j *Job) revisedSet() map[engine.RowID]bool {
	if j.isRevised == nil {
		j.isRevised = map[engine.RowID]bool{}
		for _, id := range j.revised {
			j.isRevised[id] = true
		}
	}
	return j.isRevised
}

// observe notes the rows of the job's tables that an entry has revised or deleted.
func (j *Job) observe(changes []engine.Changes) {
	for i := range changes {
		c := &changes[i]
		if j.Table(c.Table) == nil {
			continue
		}
		for row, id := range c.IDs {
			if (c.Revisions[row] > 1 || c.IsDeleted(row)) && !j.revisedSet()[id] {
				j.isRevised[id] = true
				j.revised = append(j.revised, id)
			}
		}
	}
}

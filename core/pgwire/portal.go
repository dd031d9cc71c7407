package pgwire

import (
	"fmt"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/engine/column"
)

// portal is PostgreSQL's term for a statement that has been bound to its parameters. Here the statement has already
// run, and the portal holds what remains to be sent to the client.
type portal struct {
	// tag is the command tag, such as BEGIN. If there is a result, the number of rows is appended, as in SELECT 3.
	tag     string
	formats []int16     // the format codes of the columns; see formatOf
	result  *result     // nil for a command that has no result set
	empty   bool        // the statement was empty
	copy    *copyFormat // set for COPY

	next, left int  // the index of the next row to send, and how many rows remain
	backward   bool // the rows are sent in reverse order, as for FETCH BACKWARD
	borrowed   bool // the result belongs to a cursor, so closing the portal leaves it open

	// withHold is set if a cursor may outlive its transaction, and held once that transaction has committed.
	withHold, held bool
}

func newPortal(tag string, rows *column.Batch) *portal {
	return &portal{tag: tag, result: &result{schema: rows.Schema, size: rows.Len, rows: rows}, left: rows.Len}
}

// hasRows reports whether the portal has a row description.
func (p *portal) hasRows() bool { return p.result != nil && p.copy == nil }

// close discards the rows that have not been sent.
func (p *portal) close() {
	p.left = 0
	if p.result != nil && !p.borrowed {
		p.result.close()
	}
}

func closeAll(portals map[string]*portal) {
	for _, p := range portals {
		p.close()
	}
	clear(portals)
}

func (p *portal) description() *pgproto3.RowDescription { return describe(p.result.schema, p.formats) }

// describe returns the RowDescription message for a schema.
func describe(s *column.Schema, formats []int16) *pgproto3.RowDescription {
	out := &pgproto3.RowDescription{Fields: make([]pgproto3.FieldDescription, len(s.Fields))}
	for i, f := range s.Fields {
		t := typeOf(f.Type)
		out.Fields[i] = pgproto3.FieldDescription{
			Name:         []byte(f.Name),
			DataTypeOID:  t.oid,
			DataTypeSize: int16(t.size),
			TypeModifier: modifier(f.Type),
			Format:       formatOf(formats, i),
		}
	}
	return out
}

// send sends up to most rows of a portal, or all of them if most is 0. It then tells the client whether the portal is
// suspended or complete.
func (x *session) send(p *portal, most int) error {
	if p.empty {
		x.out.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	}
	if p.result == nil {
		x.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(p.tag)})
		return nil
	}

	n := p.left
	suspend := most > 0 && most <= p.left && p.copy == nil
	if suspend {
		n = most
	}

	var err error
	if p.copy != nil {
		err = x.sendCopy(p)
	} else {
		var row pgproto3.DataRow
		err = x.eachRow(p, n, func(values [][]byte) {
			row.Values = values
			x.out.Send(&row)
		})
	}

	switch {
	case err != nil:
		return err
	case suspend:
		x.out.Send(&pgproto3.PortalSuspended{})
		return nil
	}

	p.close()
	x.out.Send(&pgproto3.CommandComplete{CommandTag: []byte(p.tag + " " + strconv.Itoa(n))})
	return nil
}

// eachRow encodes the next n rows, and passes each one to send. A nil value is NULL. The buffers are reused for the
// next row.
func (x *session) eachRow(p *portal, n int, send func(values [][]byte)) error {
	if n == 0 {
		return nil
	}

	rows, err := p.result.acquire()
	if err != nil {
		return err
	}
	defer p.result.release()

	writers := make([]cellWriter, len(rows.Cols))
	values := make([][]byte, len(rows.Cols))
	buffers := make([][]byte, len(rows.Cols))
	for i, f := range rows.Schema.Fields {
		if writers[i], err = cellWriterOf(rows.Cols[i], f.Type, formatOf(p.formats, i), x.settings.zone); err != nil {
			return fmt.Errorf("column %s: %w", f.Name, err)
		}
		buffers[i] = []byte{} // not nil, so that an empty value differs from NULL
	}

	for range n {
		size := 4 * len(values) // each value has a four-byte length
		for i, c := range rows.Cols {
			values[i] = nil
			if c != nil && !c.IsNull(p.next) {
				buffers[i] = writers[i](buffers[i][:0], p.next)
				values[i] = buffers[i]
				size += len(buffers[i])
			}
		}
		send(values)

		p.left--
		if p.backward {
			p.next--
		} else {
			p.next++
		}

		if x.addUnsent(size) {
			p.result.touch()
			if x.ctx.Err() != nil {
				return errGone
			}
		}
	}
	return nil
}

// oneRow returns a portal with one row and one text column.
func oneRow(tag, name, value string) *portal {
	s := &column.Schema{Time: -1, Fields: []column.Field{{Name: name, Type: column.Of(column.String)}}}
	b := column.NewBatch(s, 1)
	b.AppendRow(column.Str(value))
	return newPortal(tag, b)
}

package sqlite

import (
	"database/sql"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/internal/lists"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// awkwardValue adds to randomValue what a text cannot be converted to.
func awkwardValue(rng *rand.Rand, t column.Type) column.Datum {
	switch {
	case rng.IntN(3) > 0:
		return randomValue(rng, t)
	case t.Kind == column.String || t.Kind == column.Binary:
		return column.Str(strings.Repeat("\x00ä\xff", rng.IntN(1<<rng.IntN(12))))
	case t.Kind == column.Double:
		return column.F64(math.Float64frombits(rng.Uint64N(2)))
	}
	return column.NullDatum
}

// dump returns the rows of table t with the datatype and all bytes of each value.
func (s *store) dump() (lines []string) {
	s.t.Helper()
	columns := lists.Map(s.state.tables["t"].columns, func(c row.Column) string {
		return fmt.Sprintf("quote(%s) || hex(%[1]s)", quote(c.Name))
	})
	query := "SELECT concat_ws(' ', " + strings.Join(columns, ", ") + ") FROM t ORDER BY 1"

	line := ""
	s.must(s.inTransaction(func(tx *sql.Tx) error {
		return eachRow(tx, query, []any{&line}, func() error {
			lines = append(lines, line)
			return nil
		})
	}))
	return lines
}

// writeByDriver applies a batch row by row through database/sql.
func (s *store) writeByDriver(b sinks.Batch, index uint64) {
	s.t.Helper()
	for i, id := range b.IDs {
		args := []any{id[:], b.Revisions[i], row.Agents(b.Complete, i, nil), row.Agents(b.Expected, i, nil), index}
		for ordinal, f := range b.Table.Schema.Fields {
			args = append(args, sqlValue(f.Type, row.Cell(b.Rows, ordinal, i)))
		}
		const timeArg = 5
		if args[timeArg] == nil {
			args[timeArg] = ""
		}

		statement := "INSERT OR REPLACE INTO t VALUES (" + placeholders(len(args)) + ")"
		if b.Deleted[i] {
			statement = "DELETE FROM t WHERE _id = ? AND time = ?"
			args = []any{id[:], args[timeArg]}
		}
		_, err := s.db.Exec(statement, args...)
		s.must(err)
	}
}

func TestRowsAreStoredAsTheDriverStoresThem(t *testing.T) {
	var fields []column.Field
	for i, valueType := range valueTypes {
		fields = append(fields, column.Field{Name: fmt.Sprint("v", i), Type: valueType})
	}
	def := readings(fields...)

	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 3))
		s := newStore(t, defaultSizes)
		reference := newStore(t, defaultSizes)
		s.opt.PlainCopy = true
		reference.opt.PlainCopy = true
		reference.must(reference.Prepare(t.Context(), []sinks.Table{def}))

		for round := range 4 {
			b := sinks.Batch{Table: def}
			for range 1 + rng.IntN(6*groupRows) {
				id := rng.Uint64N(300)
				values := []column.Datum{column.I64(epoch + int64(id/3))}
				if id%50 == 0 {
					values[0] = column.NullDatum
				}
				for _, f := range def.Schema.Fields[1:] {
					values = append(values, awkwardValue(rng, f.Type))
				}
				addRow(&b, id, rng.IntN(60) == 0, values...)
				if round%2 == 1 {
					b.Complete = append(b.Complete, rng.Int32N(2))
					b.Expected = append(b.Expected, 2)
				}
			}

			s.write(b)
			reference.writeByDriver(b, s.index)
			if got, want := s.dump(), reference.dump(); !slices.Equal(got, want) {
				t.Fatalf("seed %d, round %d: %s", seed, round, firstDifference(got, want))
			}
		}
	}
}

func TestAStatementOfOnlyEmptyValuesBindsNoNull(t *testing.T) {
	s := newStore(t, defaultSizes)
	s.exec("CREATE TABLE t (a, b)")
	s.must(s.inWriteTransaction(func(_ *sql.Tx, n *native) error {
		insert, err := n.prepare("INSERT INTO t VALUES (?, ?)")
		if err != nil {
			return err
		}
		insert.addText("")
		insert.addBlob(nil)
		return insert.exec()
	}))
	if got := s.one("SELECT typeof(a) || ' ' || typeof(b) FROM t"); got != "text blob" {
		t.Errorf("the values are %s", got)
	}
}

func TestARefusedRowFailsAsInTheDriverAndTakesTheCursorBack(t *testing.T) {
	s := newStore(t, defaultSizes)
	s.opt.PlainCopy = true
	b := sinks.Batch{Index: 1, Table: readings()}
	for i := range int64(3 * groupRows) {
		addRow(&b, uint64(i), false, column.I64(epoch+i), column.Str(fmt.Sprint(i)))
	}
	s.must(s.Prepare(t.Context(), []sinks.Table{b.Table}))
	s.exec("CREATE TRIGGER refuse BEFORE INSERT ON t WHEN new.dev = '70' BEGIN SELECT raise(ABORT, 'not 70'); END")

	_, byDriver := s.db.Exec("INSERT INTO t (_id, time, dev) VALUES ('', '', '70')")
	want, _ := errors.AsType[codedError](byDriver)
	err := s.Write(t.Context(), []sinks.Batch{b}, 1)
	if got, ok := errors.AsType[codedError](err); !ok || got.Code() != want.Code() || got.Error() != want.Error() {
		t.Errorf("the write fails with %v, the driver with %v", err, want)
	}

	const stored = "SELECT count(*) || ' rows up to ' || (SELECT coalesce(max(up_to), 0) FROM _signalbox_cursor) FROM t"
	if got := s.one(stored); got != "0 rows up to 0" {
		t.Errorf("the failed write has left %s", got)
	}

	s.exec("DROP TRIGGER refuse")
	s.write(b)
	if got := s.one(stored); got != "96 rows up to 1" {
		t.Errorf("the repeated write has left %s", got)
	}
}

func TestWritingARowAllocatesNothing(t *testing.T) {
	const rows = 3000
	s := newStore(t, defaultSizes)
	b := sinks.Batch{Table: readings(field("count", column.BigInt), field("speed", column.Double))}
	for i := range int64(rows) {
		addRow(&b, uint64(i), false, column.I64(epoch+i), column.Str("bus"), column.I64(1000*i), column.F64(float64(i)))
	}
	if allocations := testing.AllocsPerRun(1, func() { s.write(b) }); allocations > rows/2 {
		t.Errorf("%.0f allocations for %d rows", allocations, rows)
	}
}

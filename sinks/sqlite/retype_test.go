package sqlite

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
	"signalbox/internal/feature"
	"signalbox/sinks"
)

// afterEdit returns the table readings with the columns that an edit gives it.
func afterEdit(columns ...ddl.ColumnEdit) sinks.Table {
	var fields []column.Field
	for _, c := range columns {
		fields = append(fields, c.To)
	}
	def := readings(fields...)
	def.Edits = ddl.Edits{{Version: 1, Columns: columns}}
	return def
}

func TestViewsTriggersAndIndexesOfUsersFollowAnEdit(t *testing.T) {
	n, m := field("n", column.BigInt), field("m", column.BigInt)
	for name, edit := range map[string]ddl.ColumnEdit{
		"retyped":             {From: n, To: field("n", column.Double)},
		"renamed":             {From: n, To: field("k", column.BigInt)},
		"retyped and renamed": {From: n, To: field("k", column.Double)},
		"replaced":            {From: m, To: n},
	} {
		for _, level := range []int{plainLevel, feature.NewestLevel} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				s := newStore(t, smallSizes)
				s.level = level
				s.opt.PlainCopy = true
				b := sinks.Batch{Table: readings(n, m)}
				addRow(&b, 1, false, column.I64(epoch), column.Str("d"), column.I64(1), column.I64(1))
				s.write(b)
				s.exec(`CREATE VIEW total AS SELECT sum(n) AS n FROM t; CREATE VIEW nested AS SELECT "n" + 0 AS n FROM total;
CREATE VIEW bare AS SELECT n FROM t; CREATE VIEW above AS SELECT sum("n") AS n FROM bare;
CREATE VIEW broken AS SELECT x FROM nowhere; CREATE INDEX mine ON t (n); CREATE TABLE seen (n);
CREATE TRIGGER copy AFTER INSERT ON t BEGIN INSERT INTO seen VALUES (NEW.n); END`)
				other := connect(s.opt.Path, s.opt.BusyTimeout)
				defer other.Close()
				s.must(other.QueryRow("SELECT n FROM total").Scan(new(int)))

				b = sinks.Batch{Table: afterEdit(edit)}
				addRow(&b, 2, false, column.I64(epoch+second), column.Str("d"), column.Datum{I: 10, F: 10})
				s.write(b)
				s.settle()

				checks := map[string]string{
					"SELECT n = 11 FROM nested":                  "1",
					"SELECT max(n) = 10 FROM seen":               "1",
					"SELECT name FROM pragma_index_info('mine')": edit.To.Name,
					"SELECT * FROM pragma_integrity_check('t')":  "ok",
					"SELECT * FROM pragma_writable_schema":       "0",
				}
				if edit.To.Name == "n" {
					checks["SELECT n = 11 FROM above"] = "1"
				}
				for query, want := range checks {
					var got string
					s.must(other.QueryRow(query).Scan(&got))
					if own := s.one(query); got != want || own != want {
						t.Errorf("%s gives %s, and %s on the sink's connection; want %s", query, got, own, want)
					}
				}
			})
		}
	}
}

func TestRowsAreOrderedByARetypedSecondTime(t *testing.T) {
	was := readings(field("other", column.String))
	def := afterEdit(ddl.ColumnEdit{From: was.Schema.Fields[2], To: field("other", column.Timestamp)})
	other := func(i uint64) int64 { return epoch + int64(i*7919%1000)*second }

	for _, level := range []int{plainLevel, feature.NewestLevel} {
		s := newStore(t, smallSizes)
		s.level = level
		written := uint64(0)
		write := func(table sinks.Table) {
			b := sinks.Batch{Table: table}
			for range 300 {
				value := column.Datum{I: other(written), S: text.Timestamp(other(written))}
				addRow(&b, written, false, column.I64(epoch+int64(written)*second), column.Str("d"), value)
				written++
			}
			s.write(b)
		}
		check := func(when string) {
			for _, backwards := range []bool{false, true} {
				p := askAll(def)
				p.Time = "other"
				p.Backwards = backwards
				var times []string
				for _, line := range s.read(p) {
					times = append(times, strings.Fields(line)[2])
				}
				if backwards {
					slices.Reverse(times)
				}
				if len(times) != int(written) || !slices.IsSorted(times) || slices.Contains(times, "NULL") {
					t.Errorf("level %d, %s, backwards %v: %d rows, beginning with %v", level, when, backwards, len(times), times[:4])
				}
			}
		}

		write(was)
		s.settle()
		check("before the store knows the edit")
		write(def)
		check("after the edit")
		s.settle()
		check("after maintenance")

		s.level = feature.NewestLevel
		s.must(s.Prepare(t.Context(), []sinks.Table{def}))
		for s.Maintain(t.Context()) {
			check("during the migration")
		}
	}
}

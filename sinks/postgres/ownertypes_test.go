package postgres

import (
	"errors"
	"testing"

	"signalbox/engine/column"
	"signalbox/sinks"
)

func ownerChanges(t *testing.T, o Options) {
	s, owner := openTest(t, o), connect(t, o.URL)
	table := sinks.Table{Name: "meters", Schema: &column.Schema{Time: -1, Fields: []column.Field{
		{Name: "meter", Type: column.Of(column.String)}, {Name: "kwh", Type: column.Of(column.Double)}}}}
	name, index := s.qualified("meters"), uint64(0)
	write := func(meter string) error {
		index++
		b := sinks.Batch{Index: index, Time: int64(index), Table: table, Rows: column.NewBatch(table.Schema, 1),
			IDs: [][16]byte{{byte(index)}}, Revisions: []uint32{1}}
		b.Rows.AppendRow(column.Str(meter), column.F64(1.5))
		return s.Write(t.Context(), []sinks.Batch{b}, index)
	}
	for _, change := range []string{
		"ALTER TABLE " + name + " ALTER meter TYPE varchar(20), ALTER kwh TYPE real",
		"ALTER TABLE " + name + " ALTER kwh TYPE numeric(10,2); COMMENT ON COLUMN " + name + ".kwh IS NULL",
		"CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'unknown meter'; END $$;" +
			"CREATE TRIGGER known BEFORE INSERT ON " + name + " FOR EACH ROW WHEN (NEW.meter = '?') EXECUTE FUNCTION refuse()",
	} {
		if err := write("m1"); err != nil {
			t.Fatal(err)
		}
		run(t, owner, change)
	}
	if err := write("?"); !errors.Is(err, sinks.ErrPermanent) {
		t.Errorf("a trigger's exception is not an error of its row: %v", err)
	}
	var kwh float64
	if err := owner.QueryRow(t.Context(), "SELECT sum(kwh) FROM "+name).Scan(&kwh); err != nil || kwh != 4.5 {
		t.Errorf("the table has %v kWh, want 4.5: %v", kwh, err)
	}
}

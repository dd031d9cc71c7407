package postgres

import (
	"strings"
	"testing"

	"signalbox/internal/condition"
	"signalbox/sinks"
)

// noRightToDelete repeats an import after a restore, in tables whose owner forbids deletions in different ways.
func noRightToDelete(t *testing.T, fresh func() Options) {
	const readings = 2 * prepareThreshold
	table := sinks.Table{Name: "log", Schema: windows.Schema, Device: []string{"bus"}, Time: "start", AppendOnly: true}
	owner := connect(t, fresh().URL)
	run(t, owner, "CREATE ROLE appender LOGIN")
	for _, c := range []struct{ forbid, allow, notice string }{
		{"REVOKE DELETE ON log FROM appender", "GRANT DELETE ON log TO appender", "permission denied"},
		{`CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'audited'; END$$;
		  CREATE TRIGGER keep BEFORE DELETE ON log EXECUTE FUNCTION refuse()`, "DROP TRIGGER keep ON log", "audited"},
		{"CREATE RULE keep AS ON DELETE TO log DO INSTEAD NOTHING", "DROP RULE keep ON log", "keeps them"},
	} {
		o := fresh()
		run(t, owner, "CREATE SCHEMA "+quote(o.Schema)+" AUTHORIZATION appender; SET search_path = "+quote(o.Schema))
		o.URL = strings.Replace(o.URL, "signalbox@", "appender@", 1)
		s := openTest(t, o)
		write := func(index uint64, bus string, id byte, want int, notice string) {
			t.Helper()
			var batches []sinks.Batch
			for hour := range byte(readings) {
				b := window(index, hour, bus, 1)
				b.Table = table
				b.IDs[0][1] = id
				b.Replaces = []sinks.Restore{{Index: 1, Time: epoch + 10}}
				batches = append(batches, b)
			}
			if err := s.Write(t.Context(), batches, index); err != nil {
				t.Fatalf("%s: %v", c.forbid, err)
			}
			if rows, err := readRows(t, owner, s, table); err != nil || len(rows) != want {
				t.Errorf("%s: %d rows, want %d: %v", c.forbid, len(rows), want, err)
			}
			if notice != "" && condition.Counts(s.Conditions())[condition.RowsDoubled] != 1 {
				t.Errorf("%s: conditions %v", c.forbid, s.Conditions())
			}
			if got := strings.Join(condition.Messages(s.Conditions()), ""); !strings.Contains(got, notice) || notice == "" && got != "" {
				t.Errorf("%s: notice %q, want %q", c.forbid, got, notice)
			}
		}
		write(5, "lost", 1, readings, "")
		write(6, "other", 4, 2*readings, "")
		run(t, owner, c.forbid)
		write(11, "new", 2, 3*readings, "")
		write(12, "lost", 3, 4*readings, c.notice)
		run(t, owner, c.allow)
		write(13, "other", 5, 4*readings, c.notice)
		write(14, "lost", 3, 3*readings, "")
	}
}

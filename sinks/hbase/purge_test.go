package hbase

import (
	"testing"

	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestAPurgeSparesWindowsAndNullKeys(t *testing.T) {
	rows := column.NewBatch(&column.Schema{Fields: []column.Field{
		{Name: "start", Type: column.Of(column.Timestamp)}, {Name: "bus", Type: column.Of(column.String)}}}, 0)
	rows.AppendRow(column.I64(1_700_000_000_000_000), column.Str(""))
	rows.AppendRow(column.I64(1_700_000_000_000_000), column.NullDatum)
	var b sinks.Batch
	b.Rows = rows
	b.IDs = [][16]byte{{1}, {2}}
	b.Revisions = []uint32{1, 1}
	for name, c := range map[string]struct {
		time, row int
		key       map[string]string
		deleted   bool
	}{
		"reset, current value": {-1, 0, nil, true},
		"reset, window":        {0, 0, nil, false},
		"forget, empty key":    {0, 0, map[string]string{"bus": ""}, true},
		"forget, NULL key":     {0, 1, map[string]string{"bus": ""}, false},
	} {
		l := layout{names: []string{"start", "bus"}, entity: []int{1}, time: c.time}
		if got := purge(l.line(&b, c.row, 1), sinks.Purge{Key: c.key}); got != c.deleted {
			t.Errorf("%s: deleted = %v", name, got)
		}
	}
}

package reducesql

import (
	"strings"
	"testing"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

func TestAColumnThatNoSampleHasIsReported(t *testing.T) {
	p, err := Compile(wire.Reduce{SQL: `CREATE STREAM can (time TIMESTAMP, speed DOUBLE, acel DOUBLE, unused DOUBLE);
		CREATE STREAMING TABLE braking AS SELECT time, speed FROM STREAM can WHERE acel < -4`})
	if err != nil {
		t.Fatal(err)
	}
	unseen := p.ColumnsRead()
	for _, step := range []struct {
		stream, field string
		samples       int
		reported      bool
	}{{"can", "Speed", 99, false}, {"door", "acel", 200, false}, {"can", "accel", 1, true}, {"can", "acel", 1, false}} {
		schema := &column.Schema{Name: step.stream, Fields: []column.Field{{Name: step.field}}}
		unseen.Note(&column.Batch{Schema: schema, Len: step.samples})
		if got := unseen.Problem(); (got != "") != step.reported || got != "" && !strings.Contains(got, "had acel") {
			t.Errorf("after %v: %q", step, got)
		}
	}
}

package importer

import (
	"testing"
	"time"

	"signalbox/engine/column"
	"signalbox/internal/zone"
)

func TestRowsOfOneInstantStayTogetherInTheRepeatedHour(t *testing.T) {
	berlin, _ := zone.Find("Europe/Berlin")
	change := time.Date(2025, 10, 26, 1, 0, 0, 0, time.UTC)
	for _, step := range []time.Duration{time.Hour, -time.Hour, 15 * time.Minute, -15 * time.Minute} {
		for rows := 1; rows <= 3; rows++ {
			l := localTimes{zone: berlin, previous: map[string]position{}}
			for i := range 16 * rows {
				want := change.Add(time.Duration(i/rows-8) * step)
				_, offset := want.In(berlin).Zone()
				row := []column.Datum{column.I64(want.Add(time.Duration(offset) * time.Second).UnixMicro())}
				l.marked = []bool{true}
				must(t, l.convert(row, 0, nil))
				if got := time.UnixMicro(row[0].I).UTC(); !got.Equal(want) {
					t.Errorf("%d rows every %s: %s, want %s", rows, step, got, want)
				}
			}
		}
	}
}

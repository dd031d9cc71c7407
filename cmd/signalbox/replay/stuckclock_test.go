package replay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/edge/decode"
)

// Two buses behind one gateway fill up after five minutes. The clock of b2 has stood still from the start.
func TestTablesThatNeedTimeFollowAStuckClock(t *testing.T) {
	var messages []byte
	start := time.Date(2026, 3, 8, 6, 0, 7, 0, time.UTC)
	for s := 0; s < 400; s += 4 {
		now := start.Add(time.Duration(s) * time.Second)
		for i, at := range []time.Time{now, start} {
			messages = fmt.Appendf(messages, "%s gateway door,bus=b%d n=%di %d\n",
				now.Format(time.RFC3339), i+1, s/5, at.UnixNano())
		}
	}
	const door = "STREAM door WATERMARK time DELAY OF INTERVAL 2 SECONDS"
	for _, query := range []string{
		"SELECT bus FROM ~ GROUP BY window(time, '10 seconds'), bus HAVING min(n) >= 60",
		"SELECT bus FROM ~ QUALIFY lag(n) OVER (PARTITION BY bus ORDER BY time) >= 60",
		"SELECT bus FROM ~ DEDUP BY (bus, time) WHERE n >= 60",
		"SELECT a.bus FROM ~ a JOIN ~ b ON a.bus = b.bus AND b.time > a.time " +
			"AND b.time < a.time + INTERVAL 5 SECONDS WHERE a.n >= 60",
	} {
		for repeated, want := range map[string]bool{"received": true, "": false} {
			rows, stderr := replay(t, Options{Format: "csv", BatchRows: 2, Inputs: []string{file(t, "m.txt", messages)},
				Schema:   []File{{Text: "CREATE STREAM door (time TIMESTAMP, bus STRING, n BIGINT) OPTIONS (key 'bus');"}},
				Query:    File{Name: "q.sql", Text: strings.ReplaceAll(query, "~", door)},
				Mappings: []decode.Mapping{{Topic: "gateway", Time: decode.Time{Repeated: repeated}}}})
			if !slices.Contains(rows, "b1") || slices.Contains(rows, "b2") != want {
				t.Errorf("repeated: %s, %s: %q\n%s", repeated, query, rows, stderr)
			}
		}
	}
}

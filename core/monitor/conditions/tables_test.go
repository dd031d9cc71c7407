package conditions

import (
	"strings"
	"testing"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// largeDatabase has only large tables, and expires rows as results.db does.
type largeDatabase struct{ sinks.Sink }

func (largeDatabase) Name() string        { return "sqlite" }
func (largeDatabase) IsLarge(string) bool { return true }

func (largeDatabase) Retention(t sinks.Table) time.Duration {
	if i, _ := row.TimeColumn(&t); i < 0 && !t.Expires() {
		return 0
	}
	return time.Hour
}

func TestTableNoticesEndWithTheOption(t *testing.T) {
	e := engine.New(engine.Options{Level: 3})
	for _, c := range []struct {
		options                string
		retention, compression bool
	}{
		{"", true, true},
		{"OPTIONS (compress_after '1 hour')", true, false},
		{"OPTIONS (retention '1 year')", false, true},
		{"OPTIONS (compress_after 'never')", false, false}, // it has opted in to retention for good
	} {
		err := e.Execute(`CREATE STREAM m (time TIMESTAMP, dev STRING);
			CREATE STREAMING TABLE latest AS SELECT dev, max(time) AS time FROM STREAM m GROUP BY dev;
			CREATE STREAMING TABLE t ` + c.options + ` AS SELECT time, dev, count(*) AS n FROM STREAM m GROUP BY 1, 2`)
		if err != nil {
			t.Fatal(err)
		}
		e.Raise(engine.Level)
		db := largeDatabase{}
		set := sinkset.Resolve(db)
		notices := condition.Messages(append(retentionConditions(e.Tables(), set.All),
			compressionConditions(e.Tables(), set.All[0])...))
		all := strings.Join(notices, " ")
		retention, compression := strings.Contains(all, "of t never expire"), strings.Contains(all, "t is large")
		if retention != c.retention || compression != c.compression || strings.Contains(all, "latest") {
			t.Errorf("%q: %s", c.options, all)
		}
	}
}

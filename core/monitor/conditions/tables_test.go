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

// database expires rows as results.db does.
type database struct{ sinks.Sink }

func (database) Name() string { return "sqlite" }

func (database) Retention(t sinks.Table) time.Duration {
	if i, _ := row.TimeColumn(&t); i < 0 && !t.Expires() {
		return 0
	}
	return time.Hour
}

func TestTableNoticesEndWithTheOption(t *testing.T) {
	e := engine.New(engine.Options{Level: 3})
	for _, c := range []struct {
		options   string
		retention bool
	}{
		{"", true},
		{"OPTIONS (compress_after '1 hour')", true},
		{"OPTIONS (retention '1 year')", false},
		{"OPTIONS (compress_after 'never')", false}, // it has opted in to retention for good
	} {
		err := e.Execute(`CREATE STREAM m (time TIMESTAMP, dev STRING);
			CREATE STREAMING TABLE latest AS SELECT dev, max(time) AS time FROM STREAM m GROUP BY dev;
			CREATE STREAMING TABLE t ` + c.options + ` AS SELECT time, dev, count(*) AS n FROM STREAM m GROUP BY 1, 2`)
		if err != nil {
			t.Fatal(err)
		}
		e.Raise(engine.Level)
		all := strings.Join(condition.Messages(retentionConditions(e.Tables(), sinkset.Resolve(database{}).All)), " ")
		if strings.Contains(all, "of t never expire") != c.retention || strings.Contains(all, "latest") {
			t.Errorf("%q: %s", c.options, all)
		}
	}
}

package leftover

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/sinks"
)

// site is a cluster and its database.
type site struct {
	sinks.Sink
	e *engine.Engine
	t *testing.T

	stored    []sinks.Definition
	restores  []sinks.Restore
	cleaned   bool
	dismissal time.Time
}

func (*site) Name() string { return "db" }

func (s *site) Level() int { return s.e.Level() }

func (s *site) Tables() []engine.TableInfo { return s.e.Tables() }

func (s *site) Lives(uint64) (version, index uint64, began map[string]string) { return 1, 0, nil }

func (s *site) LastAction(_, _ string) time.Time { return s.dismissal }

func (s *site) Definitions(context.Context) ([]sinks.Definition, error) { return s.stored, nil }

func (s *site) KeepDefinition(_ context.Context, d sinks.Definition) error {
	s.stored = append(s.stored, d)
	return nil
}

func (s *site) HasLostRows(context.Context, string, sinks.Restore) (bool, error) {
	return !s.cleaned, nil
}

// run starts a leader with some declarations, and returns the tables that it reports.
func (s *site) run(sql string) (tables []string) {
	s.e = engine.New(engine.Options{})
	if err := s.e.Execute("CREATE STREAM m (time TIMESTAMP, kwh DOUBLE);" + sql); err != nil {
		s.t.Fatal(err)
	}
	w := &Watcher{Sink: sinkset.Of(s), State: s, Restores: func() []sinks.Restore { return s.restores },
		Current: func() bool { return true }}
	ctx, stop := context.WithCancel(s.t.Context())
	go w.Run(ctx)
	time.Sleep(time.Minute + watchEvery/2)
	for _, c := range w.Conditions() {
		_, rest, _ := strings.Cut(c.Message, "rows of ")
		names, _, _ := strings.Cut(rest, " in a definition")
		tables = append(tables, strings.Split(names, ", ")...)
	}
	stop()
	synctest.Wait()
	return tables
}

func usage(window string) string {
	return `CREATE STREAMING TABLE usage AS SELECT window.start AS time, sum(kwh) AS kwh
		FROM STREAM m WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY window(time, '` + window + `');
		CREATE STREAMING TABLE high AS SELECT * FROM STREAM usage WHERE kwh > 1;
		CREATE STREAMING TABLE raw AS SELECT * FROM STREAM m;`
}

func TestALostEditIsReportedUntilItIsDealtWith(t *testing.T) {
	hourly, edited, both := usage("1 hour"), usage("2 hours"), []string{"high", "usage"}
	added := hourly + "CREATE STREAMING TABLE added AS SELECT * FROM STREAM m;"
	nothing := func(*site) {}
	for name, c := range map[string]struct {
		lost        []string // applied between the backup and the restore
		then        func(*site)
		next        string
		first, last []string
	}{
		"nothing is done":    {[]string{edited}, nothing, hourly, both, both},
		"a third definition": {[]string{edited}, nothing, usage("3 hours"), both, both},
		"applied again":      {[]string{edited}, func(s *site) { s.run(edited) }, hourly, both, nil},
		"cleaned":            {[]string{edited}, func(s *site) { s.cleaned = true }, hourly, both, nil},
		"dismissed":          {[]string{edited}, func(s *site) { s.dismissal = time.Now() }, hourly, both, nil},
		"a new table":        {[]string{added}, nothing, added, []string{"added"}, nil},
		"an edit and back":   {[]string{edited, hourly}, nothing, edited, nil, nil},
		"a comment":          {[]string{strings.ReplaceAll(hourly, "SELECT", "/* new */ SELECT")}, nothing, edited, nil, nil},
	} {
		bubble.Test(t, func(t *testing.T) {
			s := &site{t: t}
			s.run(hourly)
			backup := time.Now().UnixMicro()
			for _, sql := range c.lost {
				s.run(sql)
			}
			s.restores = []sinks.Restore{{BackupTime: backup, Time: time.Now().UnixMicro()}}
			first := s.run(hourly)
			c.then(s)
			if last := s.run(c.next); !slices.Equal(first, c.first) || !slices.Equal(last, c.last) {
				t.Errorf("%s: reports %v and then %v", name, first, last)
			}
		})
	}
}

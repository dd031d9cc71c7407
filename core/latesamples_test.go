package core_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/internal/condition"
)

// The agent has no setting for late samples. It keeps them while the core merges their rows, also through a restart
// without a network, and reports them as lost once a rule reads the rows.
func TestLateSamplesFollowTheCoresTables(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := newVirtualSite(t)
		s.open()
		s.apply("b.sql", `CREATE STREAM tens (time TIMESTAMP, id STRING, n BIGINT) OPTIONS (key 'id');
			CREATE STREAMING TABLE merged AS SELECT window.start AS time, id, sum(n) AS n
			FROM STREAM tens WATERMARK time DELAY OF INTERVAL 0 SECONDS GROUP BY window(time, '10 seconds'), id`)
		a := s.newAgent()
		a.cfg.Mappings[0].Time.From = "$.at"
		a.cfg.Reduce.SQL = fmt.Sprintf(freezerStream, "") + lateSamples
		a.start()

		// upload sends a sample, and another one for the same window after that has closed.
		upload := func() {
			at := time.Now().Truncate(10 * time.Second)
			for i := range time.Duration(2) {
				a.publishFor(20*time.Second, "F1", fmt.Sprintf(`{"at": %q, "temp": -19}`, at.Add(i*time.Second).Format(time.RFC3339)))
				s.sendFor(40*time.Second, "")
			}
		}
		upload()
		s.answers("SELECT n FROM merged", "[[2]]")

		online := a.connect
		a.connect = func(context.Context) (net.Conn, error) { return nil, errors.New("no network") }
		a.start()
		upload()
		a.connect = online
		a.start()
		s.sendFor(time.Minute, "")
		s.answers("SELECT sum(n) FROM merged", "[[4]]")
		if lost := s.firing()[condition.SamplesLost]; lost != "" {
			t.Errorf("a loss is reported: %s", lost)
		}

		s.apply("b.yaml", freezerRule("Few", "tens", "n < 0"))
		s.sendFor(time.Minute, "")
		upload()
		s.sendFor(2*time.Minute, "")
		s.answers("SELECT sum(n) FROM merged", "[[5]]")
		if lost := s.firing()[condition.SamplesLost]; !strings.Contains(lost, "without merging them") {
			t.Errorf("the loss is reported as %q", lost)
		}
	})
}

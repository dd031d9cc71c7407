package core_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/deliver"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/sinks/endpoint"
)

// importReadings imports readings of bus1 with one passenger each. The times must ascend.
func (c *cluster) importReadings(m *member, times ...time.Time) {
	c.t.Helper()
	schema := &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)},
		{Name: "bus", Type: column.Of(column.String)}, {Name: "passengers", Type: column.Of(column.BigInt)}}}
	rows := column.NewBatch(schema, len(times))
	for _, at := range times {
		rows.AppendRow(column.I64(at.UnixMicro()), column.Str("bus1"), column.I64(1))
	}
	frame, err := wire.EncodeFrame(nil, rows)
	if err != nil {
		c.t.Fatal(err)
	}

	r := catalog.ImportRequest{Stream: "bus", From: times[0].UnixMicro(), To: times[len(times)-1].UnixMicro(),
		Frame: base64.StdEncoding.EncodeToString(frame)}
	for _, r.Do = range []string{catalog.ImportPlan, catalog.ImportAdd, catalog.ImportFinish} {
		answer, err := admin.New(m.cfg.Listen).Import(c.t.Context(), r)
		if err != nil {
			c.t.Fatal(err)
		}
		r.After = answer.Frames
	}
}

// minutesAndCounts describes rows in JSON or line protocol as MINUTE=N, or as MINUTE=gone for a retraction.
func minutesAndCounts(t *testing.T, lines []string, since time.Time) string {
	var texts []string
	for _, line := range lines {
		var row struct {
			Start   time.Time
			N       int
			Deleted bool `json:"_deleted"`
		}
		var nanos int64
		if _, err := fmt.Sscanf(line, "points,bus=bus1 n=%di %d", &row.N, &nanos); err == nil {
			row.Start = time.Unix(0, nanos)
		} else if err := json.Unmarshal([]byte(line), &row); err != nil {
			t.Fatal(err)
		}

		value := fmt.Sprint(row.N)
		if row.Deleted {
			value = "gone"
		}
		texts = append(texts, fmt.Sprintf("%03.0f=%s", row.Start.Sub(since).Minutes(), value))
	}
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), " ")
}

func TestWhatJobsSendToEndpoints(t *testing.T) {
	const from = " FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND GROUP BY bus, "
	const hours = " AS SELECT window.start AS start, bus, count(*) AS n" + from + "window(time, '1 hour');"
	const script = keyedBus +
		"CREATE STREAMING TABLE points OPTIONS (endpoint 'points', endpoint_format 'line_protocol')" + hours +
		"CREATE STREAMING TABLE hours OPTIONS (endpoint 'hours')" + hours +
		"CREATE STREAMING TABLE commands OPTIONS (endpoint 'commands', payload 'n')" + hours +
		"CREATE STREAMING TABLE trips OPTIONS (endpoint 'trips') AS SELECT session_window.start AS start, bus, count(*) AS n" +
		from + "session_window(time, '10 minutes');"

	api := newMockAPI(t)
	var endpoints []endpoint.Options
	for _, name := range []string{"points", "hours", "commands", "trips"} {
		endpoints = append(endpoints, endpoint.Options{Name: name, URL: api.URL + "/" + name + "?bus={bus}", BatchWait: time.Millisecond})
	}
	c := endpointCluster(t, 1, nil, endpoints...)
	m := c.leader()

	start := time.Now().Truncate(time.Hour).Add(-6 * time.Hour)
	minute := func(n time.Duration) time.Time { return start.Add(n * time.Minute) }
	expect := func(what, points, hours, trips string) {
		t.Helper()
		for _, e := range endpoints {
			c.awaitSink(m, e.Name, what, func(s deliver.Status) bool { return s.Lag == 0 })
		}
		for path, want := range map[string]string{"/points": points, "/hours": hours, "/trips": trips} {
			if got := minutesAndCounts(t, api.take(path), start); got != want {
				t.Errorf("%s has sent %q to %s, want %q", what, got, path, want)
			}
		}
		if got := api.take("/commands"); got != nil {
			t.Errorf("%s has sent the commands %q", what, got)
		}
	}

	c.apply(m, "p.sql", keyedBus)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	for _, at := range []time.Time{minute(70), minute(130), time.Now()} {
		a.report(1, at.UnixMilli())
	}
	c.apply(m, "p.sql", script)
	expect("the backfill", "060=1 120=1", "", "")

	// The first reading makes new rows. The second revises an hour, and makes a trip begin earlier.
	c.importReadings(m, minute(10), minute(125))
	expect("the import", "000=1 120=2", "120=2", "125=2 130=gone")

	for _, table := range []string{"hours", "trips"} {
		if _, err := admin.New(m.cfg.Listen).Refresh(t.Context(), catalog.RefreshRequest{Table: table}); err != nil {
			t.Fatal(err)
		}
	}
	expect("a refresh that changes nothing", "", "", "")
}

func TestARepairSendsTheEventsThatItFindsOnce(t *testing.T) {
	const firsts = " AS SELECT time, bus, string(unix_seconds(time)) AS second, n FROM (SELECT *, " +
		"lag(time) OVER (PARTITION BY bus ORDER BY time) AS before, count(*) OVER (PARTITION BY bus ORDER BY time) AS n " +
		"FROM STREAM bus WATERMARK time DELAY OF INTERVAL 1 SECOND) " +
		"WHERE before IS NULL OR before < time - INTERVAL 5 SECONDS;"
	api := newMockAPI(t)
	c := endpointCluster(t, 1, nil, endpoint.Options{Name: "events", URL: api.URL + "/events"},
		endpoint.Options{Name: "commands", URL: api.URL + "/commands"})
	m := c.leader()
	c.apply(m, "p.sql", keyedBus+
		"CREATE STREAMING TABLE events OPTIONS (endpoint 'events', payload 'second', endpoint_late 'true')"+firsts+
		"CREATE STREAMING TABLE commands OPTIONS (endpoint 'commands', payload 'second', endpoint_late 'false')"+firsts)

	start := time.Now().Unix() - 100
	a := &agent{t: t, name: "bus1", install: [16]byte{1}, addrs: c.addrs()}
	for _, second := range []int64{0, 40, 98, 100} {
		a.report(1, (start+second)*1000)
	}
	c.awaitSink(m, "events", "the live events", func(s deliver.Status) bool { return s.Rows == 3 })
	c.awaitSink(m, "commands", "the live commands", func(s deliver.Status) bool { return s.Rows == 3 })
	api.take("/events")
	api.take("/commands")

	// This reading adds an event, and retracts the one that follows it too soon. In the third, it changes only n.
	a.report(1, (start+37)*1000)
	var got []string
	c.awaitSink(m, "events", "the new event", func(deliver.Status) bool {
		got = append(got, api.take("/events")...)
		return got != nil
	})
	c.awaitNotice(m, "a repair will include them", false)
	for _, name := range []string{"events", "commands"} {
		c.awaitSink(m, name, "all output", func(s deliver.Status) bool { return s.Lag == 0 })
	}

	if got = append(got, api.take("/events")...); !slices.Equal(got, []string{fmt.Sprint(start + 37)}) {
		t.Errorf("the repair has sent the events %q, want only %d", got, start+37)
	}
	if got := api.take("/commands"); got != nil {
		t.Errorf("the repair has sent the commands %q", got)
	}
	if s, err := c.status(m); err != nil || len(s.SinkGaps) > 0 {
		t.Errorf("gaps: %+v, %v", s.SinkGaps, err)
	}
}

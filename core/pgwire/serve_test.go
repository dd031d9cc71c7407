package pgwire_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/core/pgwire"
	"signalbox/engine"
	"signalbox/raftstore"
)

// node is what a client connects to, without a cluster around it.
type node struct {
	*fsm.Machine
	server  *pgwire.Server
	queries *api.Queries
	access  *api.Access
	addr    string
	index   uint64
}

func (n *node) Submit(_ context.Context, it fsm.Item) (fsm.Result, error) {
	n.index++
	data := fsm.EncodeEntry(nil, fsm.Header{Clock: time.Date(2026, 2, 1, 0, 0, int(n.index), 0, time.UTC).UnixMicro()}, []fsm.Item{it})
	return n.Apply(raftstore.Entry{Index: n.index, Term: 1, Data: data}).([]fsm.Result)[0], nil
}

// trips is a table with a column of each common type, as CSV.
func trips(rows int) string {
	r := rand.New(rand.NewPCG(7, 7))
	var b strings.Builder
	b.WriteString("time,bus_id,route,passengers,capacity,speed,late,fare,day\n")
	for i := range rows {
		t := time.Date(2026, 1, 1+i%28, i%24, i%60, i*7%60, i*1000%1_000_000*1000, time.UTC)
		route, passengers, speed := fmt.Sprintf("r%d", i%5), fmt.Sprint(r.IntN(80)), fmt.Sprint(float64(r.IntN(110_000))/1000-20)
		if i%13 == 0 {
			route = ""
		}
		if i%11 == 0 {
			passengers = ""
		}
		if i%9 == 0 {
			speed = ""
		}
		fmt.Fprintf(&b, "%s,b%02d,%s,%s,%d,%s,%t,%d.%02d,%s\n", t.Format("2006-01-02T15:04:05.000000Z"), i%17, route, passengers, 60+i%4, speed, i%3 == 0, r.IntN(1000), r.IntN(100), t.Format("2006-01-02"))
	}
	return b.String()
}

const declared = `CREATE TABLE trips (time TIMESTAMP, bus_id STRING, route STRING, passengers BIGINT, capacity INT, speed DOUBLE, late BOOLEAN, fare DECIMAL(10,2), day DATE);
CREATE STREAM bus (time TIMESTAMP, bus_id STRING, passengers BIGINT) OPTIONS (key 'bus_id');
CREATE STREAMING TABLE bus_now OPTIONS (mode 'update', state_ttl '15 minutes') AS
SELECT bus_id, max(time) AS time, max_by(passengers, time) AS passengers FROM STREAM bus WATERMARK time DELAY OF INTERVAL 2 SECONDS GROUP BY bus_id;`

// start serves the table trips. Without open, clients need a token.
func start(t testing.TB, open bool, security *tls.Config, adjust ...func(*node, *pgwire.Options)) *node {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	if err != nil {
		t.Fatal(err)
	}
	n := &node{Machine: m, access: &api.Access{Open: open, Passes: m.Passes, Clock: time.Now}}
	n.queries = api.NewQueries(m, api.QueryLimits{Concurrent: 4, Waiting: 64, Timeout: time.Minute})
	if _, err := n.Submit(t.Context(), fsm.RaiseItem(engine.Level)); err != nil {
		t.Fatal(err)
	}
	c := &catalog.Catalog{State: m, Submit: n, Level: m.Level}
	if _, err := c.Apply(t.Context(), catalog.Request{Files: []catalog.File{catalog.Text("p.sql", declared), catalog.Text("trips.csv", trips(500))}}); err != nil {
		t.Fatal(err)
	}
	opts := pgwire.Options{Ask: n.queries.Ask, Describe: m.Describe, Tables: m.Tables, Enter: n.access.Enter, Current: func() error { return nil }, TLS: security, Version: "test"}
	for _, f := range adjust {
		f(n, &opts)
	}
	n.server = pgwire.New(opts)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n.addr = l.Addr().String()
	go n.server.Serve(l)
	t.Cleanup(func() {
		_ = l.Close()
		n.server.Close()
	})
	return n
}

// connect is a client with a password; more are settings as in a URL.
func (n *node) connect(t testing.TB, password, more string) (*pgx.Conn, error) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := pgx.Connect(ctx, fmt.Sprintf("postgres://ann:%s@%s/depot?%s", password, n.addr, more))
	if err == nil {
		t.Cleanup(func() { _ = c.Close(context.Background()) })
	}
	return c, err
}

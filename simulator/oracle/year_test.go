package oracle

import (
	"bytes"
	"context"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/core/fsm"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/internal/certs"
	"signalbox/raftstore"
	"signalbox/sinks"
	"signalbox/sinks/sqlite"
)

// A year on virtual time, from the winter before a leap year's summer to the next winter: both changes of the clocks, and the two last days
// of a leap year. Meanwhile the programs restart, the power fails at night, somebody sets a wrong date, another node takes over,
// and a backup is restored. What the tables show is compared with sums by hand.

const yearSQL = `
CREATE STREAM freezer (time TIMESTAMP, id STRING, kwh BIGINT);
CREATE STREAMING TABLE days AS SELECT date(from_utc_timestamp(time, 'Europe/Helsinki')) AS day, id, count(*) AS n, sum(kwh) AS kwh, min(time) AS first
FROM STREAM freezer GROUP BY date(from_utc_timestamp(time, 'Europe/Helsinki')), id;
CREATE STREAMING TABLE hours AS SELECT date_trunc('HOUR', from_utc_timestamp(time, 'Australia/Lord_Howe')) AS hour, count(*) AS n, sum(kwh) AS kwh
FROM STREAM freezer GROUP BY date_trunc('HOUR', from_utc_timestamp(time, 'Australia/Lord_Howe'));
CREATE STREAMING TABLE quarters AS SELECT window.start AS start, id, count(*) AS n, sum(kwh) AS kwh
FROM STREAM freezer WATERMARK time DELAY OF INTERVAL 10 MINUTES GROUP BY window(time, '6 hours'), id;
`

const (
	yearFreezers  = 3
	yearEvery     = 97 * time.Minute // between two readings of a freezer, about
	yearRetention = 40 * 24 * time.Hour
)

type year struct {
	t       *testing.T
	rng     *rand.Rand
	began   time.Time
	now     time.Time     // as it is
	ahead   time.Duration // of the clock by which the programs go
	term    uint64
	index   uint64
	m       *fsm.Machine
	standby *fsm.Machine // applies the same entries, and takes over later
	sink    *sqlite.Sink
	path    string
	since   [][]fsm.Item // what agents sent after the last backup, in order
	seqs    [yearFreezers]uint64
	want    map[string]map[string][2]int64 // by table and row: readings and their sum
	root    *certs.Authority
	leaf    map[string]*x509.Certificate
	renewed int
}

func (y *year) must(err error) {
	y.t.Helper()
	if err != nil {
		y.t.Fatalf("%s: %v", y.now.Format(time.RFC3339), err)
	}
}

func (y *year) machine(from []byte) *fsm.Machine {
	m, err := fsm.New(fsm.Options{Engine: engine.DefaultOptions()})
	y.must(err)
	if from != nil {
		y.must(m.Restore(bytes.NewReader(from)))
	}
	return m
}

func (y *year) snapshot() []byte {
	s, err := y.m.Snapshot()
	y.must(err)
	defer s.Release()
	var out bytes.Buffer
	y.must(s.Write(&out))
	return out.Bytes()
}

func (y *year) open(path string) {
	s, err := sqlite.Open(sqlite.Options{Path: path, Retention: yearRetention, PruneEvery: time.Hour, Now: y.clock, PlainCopy: true})
	y.must(err)
	y.sink, y.path = s, path
}

func (y *year) clock() time.Time { return y.now.Add(y.ahead) }

func (y *year) entry(items ...fsm.Item) {
	y.t.Helper()
	y.index++
	e := raftstore.Entry{Index: y.index, Term: y.term, Data: fsm.EncodeEntry(nil, fsm.Header{Clock: y.clock().UnixMicro()}, items)}
	res, _ := y.m.Apply(e).([]fsm.Result)
	if len(res) != len(items) {
		y.t.Fatalf("entry %d gave %d results", y.index, len(res))
	}
	for _, r := range res {
		if r.Verdict != fsm.Applied {
			y.t.Fatalf("%s: entry %d: %+v", y.now, y.index, r)
		}
	}
	if y.standby != nil {
		y.standby.Apply(e)
	}
}

// deliver brings the sink what it lacks.
func (y *year) deliver() {
	at, _, err := y.sink.Cursor(context.Background())
	y.must(err)
	var batches []sinks.Batch
	batches, at, err = y.m.Outbox().Read(at, 1<<30, 0)
	y.must(err)
	y.must(y.sink.Write(context.Background(), batches, at))
}

// lead begins a term.
func (y *year) lead() {
	y.term++
	y.entry(fsm.LeaderReadyItem(fsm.LeaderReady{Term: y.term, Node: "n", Sinks: []string{"x"}}))
}

// pass lets time pass with a tick every minute, as long as there is power.
func (y *year) pass(d time.Duration) {
	for end := y.now.Add(d); y.now.Before(end); {
		y.now = y.now.Add(min(time.Minute, end.Sub(y.now)))
		y.entry(fsm.TickItem())
	}
}

// measure lets a freezer send a reading.
func (y *year) measure(i int) {
	id, kwh := fmt.Sprint("F", i), 1+y.rng.Int64N(9)
	rows := column.NewBatch(&column.Schema{Name: "freezer", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)},
		{Name: "id", Type: column.Of(column.String)}, {Name: "kwh", Type: column.Of(column.BigInt)}}}, 1)
	rows.AppendRow(column.I64(y.now.UnixNano()), column.Str(id), column.I64(kwh))
	frame, err := wire.EncodeFrame(nil, rows)
	y.must(err)
	body, err := wire.AppendBatch(nil, &wire.Batch{Lane: wire.Live, Received: y.clock().UnixNano(), Frames: [][]byte{frame},
		Frontiers: []wire.Frontier{{Stream: "freezer", MaxTime: y.now.UnixNano(), LowWater: y.now.UnixNano()}}})
	y.must(err)
	y.seqs[i]++
	items := []fsm.Item{fsm.BatchItem(wire.BatchID{Agent: id, Epoch: 1, Seq: y.seqs[i]}, wire.HashBody(body), body)}
	y.since = append(y.since, items)
	y.entry(items...)
	y.count("days", local(y.now, "Europe/Helsinki").Format("2006-01-02 ")+id, kwh)
	y.count("hours", local(y.now, "Australia/Lord_Howe").Format("2006-01-02T15"), kwh)
	y.count("quarters", y.now.Truncate(6*time.Hour).Format("2006-01-02T15 ")+id, kwh)
}

func (y *year) count(table, row string, kwh int64) {
	if y.want[table] == nil {
		y.want[table] = map[string][2]int64{}
	}
	was := y.want[table][row]
	y.want[table][row] = [2]int64{was[0] + 1, was[1] + kwh}
}

// local is the time on the wall.
func local(at time.Time, zone string) time.Time {
	z, err := time.LoadLocation(zone)
	if err != nil {
		panic(err)
	}
	return at.In(z)
}

// certificates renews them as the programs do, and looks whether everybody else takes them.
func (y *year) certificates() {
	for _, name := range []string{"node", "agent"} {
		life := map[string]time.Duration{"node": certs.NodeFor, "agent": certs.AgentFor}[name]
		if y.leaf[name] == nil || certs.Due(y.leaf[name], life, y.clock()) {
			_, request, err := certs.NewRequest()
			y.must(err)
			text, err := y.root.SignAgent(name, request, y.began, y.clock())
			if name == "node" {
				text, err = y.root.Node(name, []string{"127.0.0.1"}, y.clock())
			}
			y.must(err)
			block, _ := pem.Decode(text)
			y.leaf[name], err = x509.ParseCertificate(block.Bytes)
			y.must(err)
			y.renewed++
		}
	}
}

// restart is a stop and a start, from the newest snapshot.
func (y *year) restart() {
	y.deliver()
	y.must(y.sink.Close())
	y.m = y.machine(y.snapshot())
	y.open(y.path)
	y.lead()
}

// day is a day with what goes wrong on it.
func (y *year) day(n int, replicas bool) {
	next := func(hours time.Duration) {
		for end := y.now.Add(hours * time.Hour); y.now.Before(end); {
			y.pass(yearEvery / yearFreezers)
			y.measure(y.rng.IntN(yearFreezers))
		}
	}
	end, half := y.now.Add(24*time.Hour), time.Duration(3) // hours; then the machines sleep,
	if d := y.now.Day(); d > 23 || d < 3 {                 // but not when clocks change and the year ends
		half = 12
	}
	next(half)
	wrong := map[int]time.Duration{94: 365 * 24 * time.Hour, 211: -30 * 24 * time.Hour, 301: 3 * 24 * time.Hour}[n]
	switch {
	case wrong != 0: // started with a wrong date, which is set right later
		y.ahead = wrong
		y.restart()
		y.certificates()
		if y.pass(10 * time.Minute); wrong > 0 { // what seems to come from the future gets the time of its receipt
			next(2)
		}
		y.deliver()
		y.ahead = 0
	case n%50 == 20: // a night without power; the clock shows the evening until the network is there
		y.deliver()
		y.now, y.ahead = y.now.Add(9*time.Hour), -9*time.Hour
		y.restart()
		y.pass(3 * time.Minute)
		y.ahead = 0
	case n%30 == 5 && replicas: // another node follows from here
		y.standby = y.machine(y.snapshot())
	case n%30 == 7 && replicas: // and takes over
		index, hash := y.m.Chain()
		if i, h := y.standby.Chain(); i != index || h != hash {
			y.t.Errorf("%s: two nodes have other results", y.now)
		}
		y.m, y.standby = y.standby, nil
		y.lead()
	case n%30 == 10:
		y.restart()
	case n == 163:
		y.restore()
	}
	if next(half); y.now.Before(end) {
		y.now = end
	}
	y.certificates()
	y.deliver()
	at, _, err := y.sink.Cursor(context.Background())
	y.must(err)
	y.entry(fsm.SinkAckItem(fsm.SinkAck{Cursors: []fsm.SinkCursor{{Name: "x", UpTo: at}}}))
}

// restore makes a backup, loses everything an hour later, and continues with it. Agents send again what it lacks.
func (y *year) restore() {
	y.deliver()
	state, index, path := y.snapshot(), y.index, filepath.Join(y.t.TempDir(), "results.db")
	_, err := y.sink.CopyTo(context.Background(), path, nil)
	y.must(err)
	y.since = nil
	for range 5 {
		y.pass(10 * time.Minute)
		y.measure(0)
	}
	y.deliver()
	y.must(y.sink.Close())
	y.m, y.index = y.machine(state), index
	y.open(path)
	y.lead()
	for _, items := range y.since {
		y.entry(items...)
	}
}

func TestAYear(t *testing.T) {
	suite.Slow(t)
	for name, replicas := range map[string]bool{"shop": false, "cluster": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := &year{t: t, rng: rand.New(rand.NewPCG(28, 2)), now: time.Date(2028, 2, 1, 6, 0, 0, 0, time.UTC), want: map[string]map[string][2]int64{}, leaf: map[string]*x509.Certificate{}}
			y.began = y.now
			y.authority()
			y.m = y.machine(nil)
			y.open(filepath.Join(t.TempDir(), "results.db"))
			y.lead()
			y.entry(fsm.RaiseItem(engine.Level))
			y.entry(fsm.ChangeItem(fsm.Change{SQL: []ddl.File{{Text: yearSQL}}}))
			for i := range yearFreezers {
				y.entry(fsm.GrantItem(&wire.Hello{Protocol: wire.Protocol, Agent: fmt.Sprint("F", i), Install: [16]byte{byte(i)}}))
			}
			for n := range 380 {
				y.day(n, replicas)
				for name, c := range y.leaf {
					if y.now.Before(c.NotBefore) || y.now.After(c.NotAfter) {
						t.Fatalf("%s: the certificate of the %s is valid from %s to %s", y.now, name, c.NotBefore, c.NotAfter)
					}
				}
				if n%30 == 29 {
					y.kept()
				}
			}
			y.compare()
			if y.renewed < 3 {
				t.Errorf("%d certificates in a year", y.renewed)
			}
			y.must(y.sink.Close())
		})
	}
}

func (y *year) authority() {
	ca, key, err := certs.NewAuthority("test", y.now)
	y.must(err)
	file := filepath.Join(y.t.TempDir(), "ca.pem")
	y.must(os.WriteFile(file, append(ca, key...), 0o600))
	y.root, err = certs.ReadAuthority(file, file)
	y.must(err)
}

// kept looks whether results.db has what its retention promises, and little more.
func (y *year) kept() {
	got, old := map[string][2]int64{}, 0
	young, limit := y.now.Add(-yearRetention+3*24*time.Hour), y.now.Add(-yearRetention-4*24*time.Hour).Format("2006-01-02T15")
	query(y.t, y.path, "SELECT start, id, n, kwh FROM quarters", func(r *sql.Rows) error {
		var start, id string
		var v [2]int64
		err := r.Scan(&start, &id, &v[0], &v[1])
		got[start[:13]+" "+id] = v
		if start < limit {
			old++
		}
		return err
	})
	y.same("results.db", "quarters", got, young.Format("2006-01-02T15"), y.now.Add(-24*time.Hour).Format("2006-01-02T15"))
	if old > 0 {
		y.t.Errorf("%s: results.db has %d rows from before %s", y.now, old, limit)
	}
}

// compare asks the tables for the whole year.
func (y *year) compare() {
	for table, q := range map[string]string{
		"days":     "SELECT concat(day, ' ', id), n, kwh FROM days",
		"hours":    "SELECT date_format(hour, \"yyyy-MM-dd'T'HH\"), n, kwh FROM hours",
		"quarters": "SELECT concat(date_format(start, \"yyyy-MM-dd'T'HH\"), ' ', id), n, kwh FROM quarters",
	} {
		rows, _, err := y.m.Query(context.Background(), q, engine.QueryLimits{})
		y.must(err)
		got := map[string][2]int64{}
		for i := range rows.Len {
			got[rows.Cols[0].Str(i)] = [2]int64{rows.Cols[1].I64[i], rows.Cols[2].I64[i]}
		}
		y.same("the node", table, got, "", y.now.Add(-24*time.Hour).Format("2006-01-02T15"))
	}
}

// same compares the rows between two times.
func (y *year) same(who, table string, got map[string][2]int64, from, to string) {
	y.t.Helper()
	var wrong []string
	n := 0
	for _, row := range slices.Sorted(maps.Keys(y.want[table])) {
		if row < from || row >= to {
			continue
		}
		if n++; got[row] != y.want[table][row] {
			wrong = append(wrong, fmt.Sprintf("%s: %v, want %v", row, got[row], y.want[table][row]))
		}
	}
	if len(wrong) > 0 || n < 50 {
		y.t.Errorf("%s: %s: %d of %d rows of %s are wrong:\n%s", y.now.Format(time.RFC3339), who, len(wrong), n, table, strings.Join(wrong[:min(len(wrong), 8)], "\n"))
	}
}

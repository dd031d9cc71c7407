package reduce

import (
	"log/slog"
	"math"
	"slices"
	"strconv"
	"testing"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/spool"
	"signalbox/edge/timeline"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

const (
	midnight = 1_800_057_600 * second
	canSQL   = "CREATE STREAM can (time TIMESTAMP, id STRING, v BIGINT) OPTIONS (key 'id');\n"
	fromCAN  = " FROM STREAM can WATERMARK time DELAY OF INTERVAL 1 SECOND "
)

func table(name, query string) string {
	return "CREATE STREAMING TABLE " + name + " AS " + query + ";\n"
}

func windows(name, size, more string) string {
	return table(name, "SELECT window.start AS time, id, count(*) AS n"+more+fromCAN+
		"GROUP BY window(time, '"+size+"'), id")
}

type reading struct {
	at int64
	id string
	v  int64
}

func batchOf(samples []reading, shift int64) *column.Batch {
	b := column.NewBatch(&column.Schema{Name: "can", Fields: []column.Field{
		{Name: "time", Type: column.Of(column.Timestamp)}, {Name: "id", Type: column.Of(column.String)},
		{Name: "v", Type: column.Of(column.BigInt)}}}, len(samples))
	for _, s := range samples {
		b.AppendRow(column.I64(s.at+shift), column.Str(s.id), column.I64(s.v))
	}
	return b
}

// results are rows as JSON, by table.
type results map[string][]string

func (r results) add(name string, b *column.Batch) {
	for i := range b.Len {
		r[name] = append(r[name], text.RowJSON(b.Schema, b.Row(i)))
	}
}

// rig plays an agent on virtual time, with a source that has positions.
type rig struct {
	*Reducer
	t         *testing.T
	disk      *disk
	spool     *spool.Spool
	setting   wire.Reduce
	quota     int64 // that sizes the journal's segments
	moreQuota int64 // for the spool, from the next boot

	now, booted int64
	clock       *timeline.Clock
	boots       []timeline.Boot
	limit       int64 // of the source
	full        bool  // the spool takes no rows
	mixed       bool  // messages also give other readings
	unordered   bool  // samples come behind the watermark
	former      bool  // settings are written as by release 0.9.0

	sent      []reading
	others    int
	frontiers map[string]int64
}

func newRig(t *testing.T, seed uint64, sql string) *rig {
	g := &rig{t: t, disk: newDisk(seed), setting: wire.Reduce{SQL: sql}, now: midnight, quota: 1 << 17}
	g.boot(0)
	g.learn()
	t.Cleanup(func() { g.spool.Close() })
	return g
}

func (g *rig) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// boot starts with a gateway's clock that is wrong by some µs.
func (g *rig) boot(wrong int64) {
	var err error
	cfg := spool.Config{QuotaBytes: 1 << 20, SegmentBytes: 1 << 16, GroupBytes: 1 << 16, Policy: spool.StopAcknowledging}
	cfg.QuotaBytes += g.moreQuota
	g.spool, err = spool.Open(g.disk.dirs[0], cfg, [16]byte{1})
	g.must(err)
	g.Reducer, _, err = Open(Options{g.disk.dirs[1], g.spool, g.quota, slog.New(slog.DiscardHandler)})
	g.must(err)
	g.booted = g.now
	g.clock = timeline.Start(g.boots, uint32(len(g.boots)+1), (g.now+wrong)*1000)
	g.frontiers = map[string]int64{}
	g.edit(g.setting.SQL)
}

func (g *rig) learn() {
	if offset := (g.now - g.booted) * 1000; !g.clock.Learnt() {
		g.clock.Learn(timeline.Answer{Time: g.now * 1000, Asked: offset, Answered: offset})
		g.boots = g.clock.Boots()
		g.Learn(g.clock.Corrector(&timeline.Devices{}), g.now*1000)
	}
}

// powerCut lets the boot learn the time first, or its samples would get estimates that no oracle knows.
func (g *rig) powerCut(wrong int64) {
	g.learn()
	g.must(g.disk.locked(g.disk.cut))
	g.spool.Close()
	g.disk = g.disk.image
	g.boot(wrong)
}

func (g *rig) append(e *Entry) {
	e.Number = g.Last() + 1
	if !g.former || e.Setting == nil {
		g.must(g.Append(e))
		return
	}

	e.storeLaterKeys()
	e.Positions = slices.DeleteFunc(e.Positions, func(p spool.Position) bool { return p.Part == partLevel })
	e.loadLaterKeys()
	g.must(g.journal.append(e))
	g.must(g.journal.sync(e.Number))
	g.Confirm(e)
	g.order(func(o *orders) { o.setting = e })
}

func (g *rig) edit(sql string) {
	g.setting.SQL = sql
	g.append(&Entry{Setting: new(g.setting)})
}

func (g *rig) entry() *Entry {
	clock := g.clock.Time((g.now - g.booted) * 1000)
	return &Entry{Clock: clock, Quiet: clock - 5e9, Limits: []int64{g.limit * 1000}}
}

func (g *rig) store(d spool.Data) {
	done := make(chan error, 1)
	g.must(g.spool.Append(d, func(_ uint64, err error) { done <- err }))
	g.must(<-done)
}

// send repeats samples until the stored position says that they are durable.
func (g *rig) send(samples ...reading) {
	g.sent = append(g.sent, samples...)
	if g.mixed {
		g.others++
	}
	for at := strconv.Itoa(len(g.sent)); g.spool.Positions().Of("source")[""] != at; {
		g.write(samples, spool.Positions{{Source: "source", At: at}})
		if g.disk.isCut() {
			g.powerCut((g.disk.rand.Int64N(7200) - 3600) * second)
		}
	}
}

func (g *rig) write(samples []reading, positions spool.Positions) {
	e := g.entry()
	encoded, err := wire.EncodeFrame(nil, withNanos(batchOf(samples, e.Clock/1000-g.now)))
	g.must(err)
	e.Frames, e.Samples, e.Tentative = [][]byte{encoded}, len(samples), g.mixed
	if !g.clock.Learnt() {
		origins := []timeline.Origin{{At: e.Clock, Source: timeline.ReceiveTime}}
		e.Note = (&timeline.Note{Basis: g.clock.Basis(), Origins: slices.Repeat(origins, len(samples))}).Encode()
	}
	if !g.mixed {
		e.Positions = positions
	}
	if g.append(e); g.mixed {
		g.store(spool.Data{Readings: 1, Positions: append(positions, Confirmation(e.Number))})
		g.Confirm(e)
	}
}

// work also checks that no row comes after a frontier has passed it.
func (g *rig) work() {
	for more := true; more; {
		var err error
		more, err = g.Work()
		g.must(err)
		if g.full {
			continue
		}
		for _, o := range g.View().Outputs {
			if _, rows := g.decode(o.data); rows != nil && o.data.MinTime < g.promised(rows.Schema.Name) {
				g.t.Fatalf("a row of %s is behind its frontier", rows.Schema.Name)
			}
			g.store(o.Data())
			g.Delivered(o.ID)
			more = true
		}
		for _, f := range g.View().Frontiers {
			g.frontiers[f.Stream] = max(g.frontiers[f.Stream], f.LowWater)
		}
	}
}

// promised is the frontier of a table, unless its rows may come behind that.
func (g *rig) promised(table string) int64 {
	unbounded := []string{"trips", "trip_counts", "peaks"}
	if g.setting.Late == reducesql.LateKeep || g.unordered || slices.Contains(unbounded, table) {
		return 0
	}
	if g.former { // the frontier of level 6 can be ahead by less than a millisecond
		return g.frontiers[table] - 1e6
	}
	return g.frontiers[table]
}

// wait lets some seconds pass in silence.
func (g *rig) wait(seconds int64) {
	if g.now += seconds * second; g.clock.Learnt() {
		g.append(g.entry())
	}
	g.work()
}

// drive sends a sample a second.
func (g *rig) drive(seconds int) {
	for range seconds {
		g.send(reading{g.now, "a", 1})
		g.wait(1)
	}
}

func (g *rig) decode(d spool.Data) ([]wire.Gap, *column.Batch) {
	b, err := wire.DecodeBatch(d.Payload)
	if g.must(err); len(b.Frames) == 0 {
		return b.Gaps, nil
	}
	rows, err := wire.DecodeFrame(b.Frames[0], wire.DecodeOptions{})
	g.must(err)
	return nil, wire.Micros(rows)
}

// outcome is what the spool holds in the end.
type outcome struct {
	rows   results
	counts map[string][]int64 // the column n, by table
	gaps   []wire.Gap
	lost   int
}

func (o outcome) total(table string) (n int) {
	for _, count := range o.counts[table] {
		n += int(count)
	}
	return n
}

func (g *rig) finish() outcome {
	g.moreQuota = 8 << 20
	g.powerCut(0)
	g.learn()
	g.full = false
	g.wait(3 * 86400)
	all, err := g.spool.ReadBacklog(math.MaxUint64, math.MaxInt, math.MaxInt)
	g.must(err)
	o := outcome{rows: results{}, counts: map[string][]int64{}}
	for _, d := range all {
		if len(d.Payload) == 0 {
			g.others--
		} else if gaps, rows := g.decode(d); rows == nil {
			o.gaps = append(o.gaps, gaps...)
			o.lost += int(gaps[0].Readings)
		} else if o.rows.add(rows.Schema.Name, rows); rows.Schema.Ordinal("n") >= 0 {
			o.counts[rows.Schema.Name] = append(o.counts[rows.Schema.Name], rows.Cols[rows.Schema.Ordinal("n")].I64...)
		}
	}
	if g.others != 0 {
		g.t.Errorf("%d other readings are missing", g.others)
	}
	return o
}

// replay runs SQL over all samples as one bounded input, as signalbox replay does.
func (g *rig) replay(sql string) results {
	e, rows := engine.New(engine.DefaultOptions()), results{}
	g.must(e.Execute(sql))
	in := engine.Input{Index: 1, Time: 1, End: true}
	in.Batches = []engine.StreamBatch{{Stream: "can", Rows: batchOf(g.sent, 0)}}
	out, err := e.Apply(&in)
	g.must(err)
	for _, c := range out.Changes {
		rows.add(c.Table, c.Rows)
	}
	return rows
}

func (g *rig) expect(got, want results) {
	g.t.Helper()
	for name, rows := range want {
		slices.Sort(rows)
		if slices.Sort(got[name]); !slices.Equal(got[name], rows) {
			missing := slices.DeleteFunc(slices.Clone(rows), func(r string) bool { return slices.Contains(got[name], r) })
			extra := slices.DeleteFunc(slices.Clone(got[name]), func(r string) bool { return slices.Contains(rows, r) })
			g.t.Errorf("%s has %d rows, want %d; missing: %v, unexpected: %v", name, len(got[name]), len(rows),
				missing[:min(3, len(missing))], extra[:min(3, len(extra))])
		}
	}
}

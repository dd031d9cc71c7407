package history

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/zeebo/xxh3"

	"signalbox/deploy/dev/sample"
	"signalbox/deploy/dev/suite"
	"signalbox/deploy/dev/testlog"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
)

var (
	busSchema = &column.Schema{Name: "bus", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "bus_id", Type: column.Of(column.String)},
		{Name: "passengers", Type: column.Of(column.BigInt)}, {Name: "speed", Type: column.Of(column.Double)}, {Name: "ok", Type: column.Of(column.Boolean)}}}
	doorSchema = &column.Schema{Name: "door", Time: 1, Fields: []column.Field{{Name: "state", Type: column.Of(column.String)}, {Name: "time", Type: column.Of(column.TimestampNS)}}}
)

// log makes entries as a node gets them: frames of all sizes, from several agents, in several streams.
type log struct {
	rng    *rand.Rand
	index  uint64
	now    int64 // µs
	seqs   map[string]uint64
	decode wire.Readings
	bufs   []*wire.FrameBuffer
}

func newLog(seed uint64) *log {
	return &log{rng: rand.New(rand.NewPCG(seed, 1)), now: 1_700_000_000_000_000, seqs: map[string]uint64{}}
}

func (l *log) rows(n int) *column.Batch {
	s := busSchema
	if l.rng.IntN(4) == 0 {
		s = doorSchema
	}
	b := column.NewBatch(s, n)
	for range n {
		at := (l.now - l.rng.Int64N(90_000_000)) * 1000
		if l.rng.IntN(500) == 0 {
			at += 3600 * 1e9 // a clock that is ahead
		}
		if s == doorSchema {
			b.AppendRow(column.Str([]string{"open", "closed"}[l.rng.IntN(2)]), column.I64(at))
			continue
		}
		speed := column.F64(float64(l.rng.IntN(900)) / 10)
		if l.rng.IntN(10) == 0 {
			speed = column.NullDatum
		}
		b.AppendRow(column.I64(at), column.Str(fmt.Sprintf("bus-%d", l.rng.IntN(40))), column.I64(l.rng.Int64N(80)), speed, column.Bool(l.rng.IntN(2) == 0))
	}
	return b
}

// next is valid until the one after it.
func (l *log) next(t testing.TB, rows func() int) (*engine.Input, [][]byte) {
	l.index += 1 + l.rng.Uint64N(2)
	l.now += l.rng.Int64N(400_000)
	in := &engine.Input{Index: l.index, Time: l.now, Clock: l.now - l.rng.Int64N(3)}
	var frames [][]byte
	for i := range l.rng.IntN(4) {
		frame, err := wire.EncodeFrame(nil, l.rows(rows()))
		if err != nil {
			t.Fatal(err)
		}
		if len(l.bufs) <= i {
			l.bufs = append(l.bufs, &wire.FrameBuffer{})
		}
		b, err := l.decode.Frame(frame, l.bufs[i], nil)
		if err != nil {
			t.Fatal(err)
		}
		agent := fmt.Sprintf("agent-%d", l.rng.IntN(5))
		l.seqs[agent]++
		frames = append(frames, frame)
		in.Batches = append(in.Batches, engine.StreamBatch{Stream: b.Schema.Name, Rows: b, Origin: engine.Origin{Agent: agent, Epoch: 1, Seq: l.seqs[agent]},
			First: l.rng.IntN(3), Received: (l.now - 5000) * 1000, Replayed: l.rng.IntN(5) == 0})
	}
	for _, stream := range []string{"bus", "door"} {
		if l.rng.IntN(3) == 0 {
			c := engine.Certified{Stream: stream, LowWater: l.now - 1e6, AgentsComplete: 4, AgentsExpected: 5}
			if l.rng.IntN(2) == 0 {
				c.Behind = []engine.Behind{{Agent: "agent-1", Reason: "offline", Low: l.now / 1e9 * 1e9}}
			}
			in.Certified = append(in.Certified, c)
		}
	}
	for i := range l.index % 4 {
		in.Frontiers = append(in.Frontiers, engine.Frontier{Stream: []string{"bus", "door"}[i%2],
			Agent: fmt.Sprintf("agent-%d", (l.index+i)%7), Low: l.now / 1e6 * 1e6 * int64(min(i, 1)), Pending: i == 2})
	}
	return in, frames
}

// said is everything about an input that the engine can see.
func said(in *engine.Input) string {
	out := fmt.Sprintf("%d %d %d %v %v", in.Index, in.Time, in.Clock, in.Certified, in.Frontiers)
	for _, b := range in.Batches {
		received := b.Received
		if _, hi := timesOf(b.Rows); hi <= column.FloorMicros(received) {
			received = 0 // it says nothing then
		}
		out += fmt.Sprintf("\n%s %v %d %d %v %v", b.Stream, b.Origin, b.First, received, b.Replayed, xxh3.HashString(strings.Join(rowsOf(b.Rows), "")))
	}
	return out
}

func rowsOf(b *column.Batch) (out []string) {
	var row []byte
	for i := range b.Len {
		row = row[:0]
		for _, c := range b.Cols {
			row = codec.AppendCell(row, c, i)
		}
		out = append(out, string(row))
	}
	return out
}

func open(t testing.TB, dir string) *Store {
	s, err := Open(Options{Dir: dir, Log: testlog.Messages(func(text string) { t.Log(text) })})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func entries(t testing.TB, v *View, a Ask) (out []string) {
	if err := v.Entries(a, func(in *engine.Input) error { out = append(out, said(in)); return nil }); err != nil {
		t.Fatal(err)
	}
	return out
}

// What was given to the engine comes back as it was: from memory, from the disk, after a start, and when the log is applied again.
func TestHistoryIsWhatTheEngineWasGiven(t *testing.T) {
	for seed := range sample.Count(t, uint64(2)) {
		dir, l := t.TempDir(), newLog(seed)
		s := open(t, dir)
		var want []string
		var inputs []*engine.Input
		size := func() int { return []int{1, 1, 3, 40, 300, 900}[l.rng.IntN(6)] }
		for i := range 600 {
			in, frames := l.next(t, size)
			s.Add(in, frames)
			want = append(want, said(in))
			inputs = append(inputs, &engine.Input{Index: in.Index, Time: in.Time})
			switch {
			case i%197 == 0:
				if got := entries(t, s.View(), Ask{}); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d, entry %d: what is open reads differently", seed, i)
				}
			case i%150 == 0:
				s.Sync()()
			case i == 400:
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = open(t, dir)
				for _, again := range inputs[300:] { // the log is applied from its last snapshot on
					s.Add(again, nil)
				}
			}
		}
		got := entries(t, s.View(), Ask{})
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d: %d entries, want %d", seed, len(got), len(want))
		}
		half := inputs[300].Index
		if got := entries(t, s.View(), Ask{After: half}); !reflect.DeepEqual(got, want[301:]) {
			t.Errorf("seed %d: after entry %d there are %d entries, want %d", seed, half, len(got), len(want)-301)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestTables: the rows of a large static table come back from the disk, each version for the entries after it.
func TestTables(t *testing.T) {
	dir, l := t.TempDir(), newLog(1)
	s := open(t, dir)
	want := map[uint64]int{}
	for _, rows := range []int{3, 2*pieceRows + 1, 0} {
		in, frames := l.next(t, func() int { return 5 })
		b := column.NewBatch(doorSchema, rows)
		for i := range rows {
			b.AppendRow(column.Str(fmt.Sprint("row ", i)), column.I64(int64(i)))
		}
		s.Table(in.Index, "doors", b)
		s.Add(in, frames)
		want[in.Index] = rows
	}
	s.Sync()()
	s.Close()
	s = open(t, dir)
	defer s.Close()
	last, got := uint64(0), map[uint64]int{}
	err := s.View().Entries(Ask{Tables: func(name string, b *column.Batch) {
		for i := range b.Len {
			if text := fmt.Sprint("row ", i); b.Cols[0].Dict.Values[b.Cols[0].Codes[i]] != text || b.Cols[1].I64[i] != int64(i) {
				t.Fatal(name, i, b.Row(i))
			}
		}
		last = uint64(b.Len)
	}}, func(in *engine.Input) error { got[in.Index] = int(last); return nil })
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, want %v: %v", got, want, err)
	}
}

// The readings of one stream are those of all entries, in their order.
func TestReadingsOfAStream(t *testing.T) {
	l, s := newLog(7), open(t, t.TempDir())
	defer s.Close()
	var want []string
	for range 200 {
		in, frames := l.next(t, func() int { return []int{1, 2, 30, 700}[l.rng.IntN(4)] })
		s.Add(in, frames)
		for _, b := range in.Batches {
			if b.Stream == "bus" {
				want = append(want, rowsOf(b.Rows)...)
			}
		}
	}
	var got []string
	calls := 0
	if err := s.View().Rows(Ask{Streams: []string{"BUS"}}, func(b *engine.StreamBatch) error { got = append(got, rowsOf(b.Rows)...); calls++; return nil }); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Fatalf("%d readings, want %d", len(got), len(want))
	}
	for _, x := range s.View().Spans() {
		if x.Stream == "bus" && x.Readings != len(want) {
			t.Errorf("the spans say %d readings, there are %d", x.Readings, len(want))
		}
	}
	t.Logf("%d readings in %d pieces", len(got), calls)
}

// A power cut leaves a file that ends anywhere. What is whole stays, and what the log brings again continues it.
func TestAFileThatEndsEarly(t *testing.T) {
	dir, l := t.TempDir(), newLog(3)
	s := open(t, dir)
	type given struct {
		in     *engine.Input
		frames [][]byte
		text   string
	}
	var all []given
	for i := range 300 {
		in, frames := l.next(t, func() int { return 20 })
		s.Add(in, frames)
		all = append(all, given{in, frames, said(in)})
		l.bufs = nil // each input keeps its memory
		if i%50 == 0 {
			s.Sync()
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	whole, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		if err := os.WriteFile(files[0], whole[:l.rng.IntN(len(whole))], 0o600); err != nil {
			t.Fatal(err)
		}
		s := open(t, dir)
		for _, g := range all {
			s.Add(g.in, g.frames)
		}
		got := entries(t, s.View(), Ask{})
		if len(got) != len(all) {
			t.Fatalf("%d entries, want %d", len(got), len(all))
		}
		for i := range got {
			if got[i] != all[i].text {
				t.Fatalf("entry %d:\n%s\nwant\n%s", i, got[i], all[i].text)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// 2,000 agents that send one reading each take at most 10 bytes a reading.
func TestSizeOfSingleReadings(t *testing.T) {
	suite.Slow(t)
	dir := t.TempDir()
	s := open(t, dir)
	rng := rand.New(rand.NewPCG(1, 2))
	var d wire.Readings
	now, index := int64(1_700_000_000_000_000), uint64(0)
	const agents, seconds = 2000, 20
	names, load := make([]string, agents), make([]int64, agents)
	for i := range names {
		names[i] = fmt.Sprintf("bus-%04d", i)
	}
	for sec := range seconds {
		for at := 0; at < agents; at += 20 { // what comes together is one entry
			index++
			now += 10_000
			in := &engine.Input{Index: index, Time: now, Clock: now, Certified: []engine.Certified{{Stream: "bus", LowWater: now - 1_000_000, AgentsComplete: agents, AgentsExpected: agents}}}
			for i := at; i < at+20; i++ {
				load[i] = max(0, min(90, load[i]+rng.Int64N(5)-2))
				b := column.NewBatch(busSchema, 1)
				b.AppendRow(column.I64((now-rng.Int64N(1_000_000))/1000*1_000_000), column.Str(names[i]), column.I64(load[i]), column.F64(float64(rng.IntN(600))/10), column.Bool(true))
				frame, err := wire.EncodeFrame(nil, b)
				if err != nil {
					t.Fatal(err)
				}
				rows, err := d.Frame(frame, &wire.FrameBuffer{}, nil)
				if err != nil {
					t.Fatal(err)
				}
				in.Batches = append(in.Batches, engine.StreamBatch{Stream: "bus", Rows: rows, Origin: engine.Origin{Agent: names[i], Epoch: 1, Seq: uint64(sec + 1)}, Received: now * 1000})
			}
			s.Add(in, make([][]byte, len(in.Batches)))
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	var bytes int64
	files, err := filepath.Glob(filepath.Join(dir, "*"+suffix))
	for _, f := range files {
		info, e := os.Stat(f)
		if err = errors.Join(err, e); err == nil {
			bytes += info.Size()
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	per := float64(bytes) / (agents * seconds)
	t.Logf("%.1f bytes a reading", per)
	if per > 10 {
		t.Errorf("%.1f bytes a reading, at most 10", per)
	}
}

// A saved file begins the history of a new node, up to the entry at which it was saved.
func TestSave(t *testing.T) {
	l, s := newLog(5), open(t, t.TempDir())
	defer s.Close()
	upTo := uint64(0)
	for i := range 200 {
		in, frames := l.next(t, func() int { return []int{1, 300}[l.rng.IntN(2)] })
		s.Add(in, frames)
		if i == 120 {
			upTo = in.Index
			s.Sync()()
		}
	}
	s.Sync()()
	dir := t.TempDir()
	f, err := os.Create(filepath.Join(dir, SavedAs))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.View().Save(f, upTo, 1<<30), f.Close()); err != nil {
		t.Fatal(err)
	}
	saved := open(t, dir)
	defer saved.Close()
	for range 30 { // another cluster goes on behind it
		saved.Add(l.next(t, func() int { return 3 }))
	}
	if got, want := entries(t, saved.View(), Ask{}), entries(t, s.View(), Ask{}); len(got) != 151 || !reflect.DeepEqual(got[:121], want[:121]) {
		t.Errorf("%d entries", len(got))
	}
}

// A node that got a snapshot fetches the readings before it from another one, piece by piece, and then has the same history.
func TestReadingsOfAnotherNode(t *testing.T) {
	l, whole, late := newLog(11), open(t, t.TempDir()), open(t, t.TempDir())
	defer whole.Close()
	defer late.Close()
	for i := range 400 {
		in, frames := l.next(t, func() int { return []int{1, 30, 400}[l.rng.IntN(3)] })
		whole.Add(in, frames)
		switch {
		case i < 50 || i > 300: // away between them
			late.Add(in, frames)
		case i == 300:
			late.Restored(in.Index)
		}
		if i%20 == 0 {
			whole.Sync()()
		}
	}
	gaps := late.Gaps()
	if len(gaps) != 1 {
		t.Fatalf("gaps %v", gaps)
	}
	if after, since := late.View().Begin(0); after < gaps[0].After || since == 0 {
		t.Errorf("with a gap the past begins behind entry %d, at %d", after, since)
	}
	for range 100 {
		if gaps = late.Gaps(); len(gaps) == 0 {
			break
		}
		var b bytes.Buffer
		if err := whole.View().Send(&b, gaps[0]); err != nil {
			t.Fatal(err)
		}
		if _, err := late.Fill(&b); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := entries(t, late.View(), Ask{}), entries(t, whole.View(), Ask{}); !reflect.DeepEqual(got, want) {
		t.Errorf("%d entries, want %d; gaps %v", len(got), len(want), late.Gaps())
	}
}

// Whoever is forgotten is gone at once, from the disk too, also after a start; all others stay as they were.
func TestForget(t *testing.T) {
	dir, l := t.TempDir(), newLog(21)
	s := open(t, dir)
	count := func() (of, others int) {
		err := s.View().Rows(Ask{}, func(b *engine.StreamBatch) error {
			for i := range b.Rows.Len {
				if b.Stream == "bus" && b.Rows.Cols[1].Str(i) == "bus-7" {
					of++
				} else {
					others++
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return of, others
	}
	add := func(n int) {
		for range n {
			s.Add(l.next(t, func() int { return []int{1, 30, 400}[l.rng.IntN(3)] }))
		}
	}
	add(200)
	before, others := count()
	upTo := l.index
	if before == 0 {
		t.Fatal("nobody to forget")
	}
	if err := s.Forget(Forgotten{Stream: "bus", Key: map[string]string{"BUS_ID": "bus-7"}, UpTo: upTo}); err != nil {
		t.Fatal(err)
	}
	if of, still := count(); of != 0 || still != others {
		t.Errorf("%d readings of the forgotten one, %d of others, want %d", of, still, others)
	}
	add(50) // it sends again: that counts
	after, all := count()
	if after == 0 {
		t.Error("what comes later is forgotten, too")
	}
	if err := s.Sweep(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.forgotten = nil // as if nobody knew: they have to be gone from the disk
	if of, still := count(); of != after || still != all {
		t.Errorf("on the disk there are %d readings of the forgotten one, want %d; %d of others, want %d", of, after, still, all)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, dir)
	defer s.Close()
	add(20)
	if of, _ := count(); of < after {
		t.Errorf("after a start %d", of)
	}
}

// History takes no more room than it may: the oldest readings go. On a full disk it loses readings of its own, and nobody waits.
func TestRoom(t *testing.T) {
	suite.Slow(t)
	free := int64(4 << 20)
	l := newLog(9)
	s, err := Open(Options{Dir: t.TempDir(), Room: func() int64 { return free }})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	for i := range 600 {
		s.Add(l.next(t, func() int { return 900 }))
		if i%10 == 0 {
			s.Sync()()
		}
	}
	s.mu.Lock()
	size, most := s.usage()
	s.mu.Unlock()
	if first := s.View().heads()[0].first; first == 1 || size > most+most/4 {
		t.Errorf("%d bytes, at most %d are allowed; the first entry is %d", size, most, first)
	}
	s.mu.Lock()
	s.segments[len(s.segments)-1].file.Close() // as a disk that fails
	s.mu.Unlock()
	for range 50 {
		s.Add(l.next(t, func() int { return 900 }))
	}
	s.Sync()()
	if _, lost := s.Kept(); lost.Readings == 0 {
		t.Error("nothing says that readings were not kept")
	}
}

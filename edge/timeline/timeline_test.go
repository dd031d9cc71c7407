package timeline

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine/column"
)

const (
	second = int64(time.Second)
	epoch  = 1_800_000_000 * second
)

// record is one reading in the spool, with the truth about it.
type record struct {
	batch    wire.Batch
	origin   Origin
	time     int64 // as decoded
	measured int64
	boot     int
}

func batchOf(times ...int64) []*column.Batch {
	b := column.NewBatch(&column.Schema{Fields: []column.Field{{Type: column.Of(column.TimestampNS)}}}, 1)
	for _, t := range times {
		b.AppendRow(column.I64(t))
	}
	return []*column.Batch{b}
}

func pick(r *rand.Rand, from ...int64) int64 { return from[r.IntN(len(from))] }

// gateway lives through boots. It knows the true time, which the model does not.
type gateway struct {
	*testing.T
	rand    *rand.Rand
	now     int64
	clock   *Clock
	saved   []Boot
	spool   []record
	learnt  []bool
	devices Devices
}

// boot runs without a network, and then finds one or loses power. Nothing is sealed.
func (g *gateway) boot(ahead int64, steps, contact bool, offsets map[string]int64) {
	began, survey := g.now, Survey{}
	g.clock = Start(g.saved, uint32(len(g.learnt)+1), g.now+ahead)
	for range 40 + g.rand.IntN(20) {
		g.now += 8*second + g.rand.Int64N(5*second)
		if steps && g.rand.IntN(30) == 0 {
			ahead = pick(g.rand, 0, -hour, 400*day)
		}
		g.clock.Observe(g.now-began, g.now+ahead)
		for _, name := range []string{"none", "gps", "fast", "slow"} {
			r := record{time: g.now + offsets[name], measured: g.now, boot: len(g.learnt)}
			r.origin = Origin{At: g.clock.Time(g.now - began), Source: DeviceClock, Device: name}
			if name == "none" {
				r.time, r.origin.Source = r.origin.At, ReceiveTime
			}
			note := &Note{g.clock.Basis(), []Origin{r.origin}}
			note.Attach(&r.batch)
			survey.Add(note, batchOf(r.time))
			g.spool = append(g.spool, r)
		}
	}
	basis := g.clock.Basis()
	if contact {
		g.clock.Learn(Answer{g.now, g.now - began, g.now - began})
		g.devices = Devices{}
		survey.Conclude(g.clock, &g.devices)
	}
	g.saved = Extend(g.clock.Boots(), basis, g.spool[len(g.spool)-1].origin.At)
	g.learnt = append(g.learnt, contact)
}

// deliver checks the final time of each reading. exact says that estimates have to be right too.
func (g *gateway) deliver(exact bool) {
	corrector := g.clock.Corrector(&g.devices)
	last := map[string]record{}
	for _, r := range g.spool {
		note, err := NoteOf(&r.batch)
		if err != nil {
			g.Fatal(err)
		}
		name, rows := r.origin.Device, batchOf(r.time)
		_, estimated := corrector.Correct(note, rows)
		got, before := rows[0].Cols[0].I64[0], last[name]
		guessed := !g.learnt[r.boot] && (name == "none" || got != r.time)
		mustBeRight := g.learnt[r.boot] || exact || name == "gps"
		problem := ""
		switch {
		case mustBeRight && got != r.measured:
			problem = "is wrong"
		case guessed != (estimated == 1):
			problem = "is miscounted"
		case got > g.now+MaxEarly:
			problem = "is in the future"
		case name == "none" && got <= before.time:
			problem = "is out of order"
		case before.time != 0 && before.boot == r.boot && got-before.time != r.measured-before.measured:
			problem = "has lost its spacing"
		}
		if problem != "" {
			g.Fatalf("%s in boot %d of %v %s: off by %v", name, r.boot, g.learnt, problem, time.Duration(got-r.measured))
		}
		r.time = got
		last[name] = r
	}
}

func TestTimesSurviveBootsStepsAndOutages(t *testing.T) {
	for seed := range uint64(300) {
		t.Run("seed", func(t *testing.T) { // the number after # is the seed
			r := rand.New(rand.NewPCG(seed, 0))
			g := &gateway{T: t, rand: r, now: epoch}
			offsets := map[string]int64{"fast": pick(r, hour, 97*second, 30*day), "slow": -pick(r, hour, 7*minute)}
			battery, ahead := seed%3 == 0, pick(r, 0, -50*minute, 3*hour)
			for left := r.IntN(6); left >= 0; left-- {
				off := pick(r, 5*second, 10*minute, 9*hour)
				g.now += off
				if !battery { // right, 1970, where it was switched off, or anything
					ahead = pick(r, 0, minute-g.now, ahead-off, r.Int64N(2*day)-day)
				}
				g.boot(ahead, !battery, left == 0 || r.IntN(3) == 0, offsets)
			}
			g.deliver(battery)
		})
	}
}

func TestCorrectionBySource(t *testing.T) {
	const at = epoch - 20*hour
	for name, c := range map[string]struct {
		origin     Origin
		time, want int64
	}{
		"clock: keep":        {Origin{}, epoch + hour, epoch + hour},
		"a list with every":  {Origin{Source: ReceiveTime}, at - minute, epoch - minute},
		"time of day":        {Origin{Source: DeviceClock, Dateless: true}, epoch - day - second, epoch - second},
		"time of its record": {Origin{Source: ReceiveTime, Sent: epoch - hour}, at, epoch - hour},
	} {
		clock, rows := Start(nil, 1, at), batchOf(c.time)
		c.origin.At = at
		note := &Note{clock.Basis(), []Origin{c.origin}}
		clock.Learn(Answer{Time: epoch})
		clock.Corrector(&Devices{}).Correct(note, rows)
		if got := rows[0].Cols[0].I64[0]; got != c.want {
			t.Errorf("%s: off by %v", name, time.Duration(got-c.want))
		}
	}
}

func TestNoteRoundTrip(t *testing.T) {
	want := &Note{Basis: Basis{7, epoch}}
	for i := range 200 {
		arrival := Arrival{epoch + int64(i)*second, int64(i%2) * epoch, i%3 == 0, i%5 == 0}
		o := Origin{arrival, Source(i % 3), string(rune('a' + i%7)), i%4 == 0}
		want.Origins = append(want.Origins, slices.Repeat([]Origin{o}, 1+i%3)...)
	}
	var b wire.Batch
	want.Attach(&b)
	if got, err := NoteOf(&b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: %+v", err, got)
	}
	b.Frontiers = b.Frontiers[:len(b.Frontiers)-1]
	if _, err := NoteOf(&b); err == nil {
		t.Error("a truncated note is accepted")
	}
}

package expr_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/zone/zonetest"
)

const (
	second = int64(1_000_000) // µs
	hour   = 3600 * second
	day    = 24 * hour
)

// TestCalendar compares everything that is computed with local time with the slow truth, at all feature levels: in all zones, at
// changes of clocks, around the ends of February and of the year, and on other days; with SIGNALBOX_CALENDAR=all on every day from
// 1970 to 2100, for some minutes.
func TestCalendar(t *testing.T) {
	read := func(name string) []byte {
		data, err := os.ReadFile("../../internal/zone/" + name)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	seed, all := rand.Uint64(), os.Getenv("SIGNALBOX_CALENDAR") == "all"
	rng, seen := rand.New(rand.NewPCG(seed, 0)), map[string]bool{}
	for level, archives := range [][][]byte{{read("level-1.zip"), read("zoneinfo.zip")}, {read("zoneinfo.zip")}} {
		zones, err := zonetest.Read(archives...)
		if err != nil {
			t.Fatal(err)
		}
		for _, z := range zones {
			clocks := fmt.Sprint(z.Changes)
			if seen[clocks] && rng.IntN(20) > 0 { // another name of them, or the same as at the level before
				continue
			}
			seen[clocks] = true
			if !t.Run(fmt.Sprint(level+1, z.Name), func(t *testing.T) { compareCalendar(t, level+1, z, moments(z, rng, all)) }) {
				t.Logf("seed %d", seed)
			}
		}
	}
}

// moments are the times to look at, µs.
func moments(z *zonetest.Zone, rng *rand.Rand, all bool) (out []int64) {
	const days = 47_847 // from 1970 to 2100
	for _, c := range z.Changes[1:] {
		if at := c.At * second; at >= 0 && at < days*day && (all || at > 55*365*day && at < 58*365*day || rng.IntN(20) == 0) {
			out = append(out, at-1, at, at+1, at-hour, at+hour, at-day, at+day+1)
		}
	}
	for d := range int64(days) {
		_, month, dom, _ := zonetest.Date(d)
		edge := month == 2 && dom >= 28 || month == 3 && dom == 1 || month == 12 && dom >= 30 || month == 1 && dom <= 2
		if all || edge && rng.IntN(20) == 0 || rng.IntN(2000) == 0 {
			out = append(out, d*day+rng.Int64N(day))
		}
	}
	slices.Sort(out)
	return out
}

func compareCalendar(t *testing.T, level int, z *zonetest.Zone, at []int64) {
	stamp, text := column.Of(column.Timestamp), column.Of(column.String)
	b := column.NewBatch(&column.Schema{Time: -1, Fields: []column.Field{{Name: "utc", Type: stamp}, {Name: "wall", Type: stamp}, {Name: "zoned", Type: text}}}, len(at))
	walls := make([]int64, len(at))
	for i, us := range at {
		walls[i] = us + z.Offset(floor(us, second))*second
		if i%3 == 0 { // also times that clocks pass over
			walls[i] = us + z.Changes[max(0, len(z.Changes)-1-i%40)].Offset*second
		}
		b.AppendRow(column.I64(us), column.I64(walls[i]), column.Str(written(walls[i])+" "+z.Name))
	}
	utc, wall, zoned := expr.NewColumn(0, "utc", stamp), expr.NewColumn(1, "wall", stamp), expr.NewColumn(2, "zoned", text)
	name, local := str(z.Name), func(us int64) int64 { return us + z.Offset(floor(us, second))*second }
	shown := call(t, "from_utc_timestamp", utc, name)
	turn := len(z.Name)
	check := func(what string, e expr.Expr, want func(i int) any) {
		if turn++; len(at) > 10_000 && turn%4 > 0 { // of all days, each zone has its part
			return
		}
		e = expr.Fold(expr.AtLevel(e, &level))
		ctx := expr.NewContext()
		out := e.Eval(ctx, b, nil)
		if len(ctx.Errors) > 0 {
			t.Errorf("%s: %v", what, ctx.Errors[0].Err)
			return
		}
		for i := range at {
			var got any = out.Datum(i).I
			if out.Type.Kind == column.String {
				got = out.Datum(i).S
			}
			if w := want(i); got != w {
				t.Errorf("%s at %s UTC, clock %s: %v, want %v", what, written(at[i]), written(walls[i]), got, w)
				return
			}
		}
	}
	check("from_utc_timestamp", shown, func(i int) any { return local(at[i]) })
	clocks := map[string]expr.Expr{"to_utc_timestamp": call(t, "to_utc_timestamp", wall, name),
		"make_timestamp": call(t, "make_timestamp", call(t, "year", wall), call(t, "month", wall), call(t, "day", wall), call(t, "hour", wall), call(t, "minute", wall), call(t, "date_part", str("SECOND"), wall), name)}
	if level == 2 { // a text that names its zone always goes by the newest data
		clocks["CAST"], clocks["to_timestamp"] = cast(t, zoned, column.Timestamp), call(t, "to_timestamp", zoned, str("yyyy-MM-dd HH:mm:ss.SSSSSS VV"))
	}
	for what, e := range clocks {
		check(what, e, func(i int) any { return utcOf(z, walls[i]) })
	}
	check("date", cast(t, shown, column.Date), func(i int) any { return floor(local(at[i]), day) })
	check("date_format", call(t, "date_format", shown, str("yyyy-MM-dd HH:mm:ss.SSSSSS")), func(i int) any { return written(local(at[i])) })
	check("dayofyear", call(t, "dayofyear", shown), func(i int) any { _, _, _, n := zonetest.Date(floor(local(at[i]), day)); return int64(n) })
	check("add_months", call(t, "add_months", cast(t, shown, column.Date), expr.NewLiteral(column.Of(column.Int), column.I64(12))), func(i int) any { return yearLater(floor(local(at[i]), day)) })
	for _, unit := range []string{"HOUR", "DAY", "WEEK", "MONTH", "YEAR"} {
		e := expr.AtLevel(call(t, "date_trunc", str(unit), shown), &level)
		check(unit, e, func(i int) any { return begin(unit, local(at[i])) })
		earliest, ok := expr.Earliest(e)
		if !ok {
			t.Fatalf("%s does not rise with time", e)
		}
		for i := 0; i < len(at); i += 1 + len(at)/10_000 {
			us := at[i]
			want := begin(unit, local(us))
			for _, c := range z.Changes {
				if c.At*second > us && c.At*second < us+3*day {
					want = min(want, begin(unit, local(c.At*second)))
				}
			}
			if got := earliest(us); got != want {
				t.Errorf("the earliest %s after %s is %s, want %s", unit, written(us), written(got), written(want))
				break
			}
		}
	}
}

// utcOf is what Spark makes of a clock: of two moments the first, and a time that never was goes by the clocks before.
func utcOf(z *zonetest.Zone, wall int64) int64 {
	sec := floor(wall, second)
	found, over := z.Moments(sec)
	if len(found) > 0 {
		return found[0]*second + wall - sec*second
	}
	return wall - z.Offset(over.At-1)*second
}

func begin(unit string, us int64) int64 {
	if unit == "HOUR" {
		return floor(us, hour) * hour
	}
	d := floor(us, day)
	for _, month, dom, doy := zonetest.Date(d); ; _, month, dom, doy = zonetest.Date(d) {
		if unit == "DAY" || unit == "WEEK" && ((d+3)%7+7)%7 == 0 || unit == "MONTH" && dom == 1 || unit == "YEAR" && doy == 1 {
			return d * day
		}
		_ = month
		d--
	}
}

// yearLater is the same day of the next year, 28 February for the 29th.
func yearLater(d int64) int64 {
	_, month, dom, _ := zonetest.Date(d)
	for n := d + 365; ; n++ {
		_, m, x, _ := zonetest.Date(n)
		if m == month && (x == dom || month == 2 && dom == 29 && x == 28) {
			return n
		}
	}
}

func written(us int64) string {
	d := floor(us, day)
	y, m, dom, _ := zonetest.Date(d)
	rest := us - d*day
	return fmt.Sprintf("%04d-%02d-%02d %02d:%02d:%02d.%06d", y, m, dom, rest/hour, rest/hour*0+rest%hour/(60*second), rest%(60*second)/second, rest%second)
}

func floor(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}

func str(s string) expr.Expr { return expr.NewLiteral(column.Of(column.String), column.Str(s)) }

func call(t *testing.T, name string, args ...expr.Expr) expr.Expr {
	t.Helper()
	e, err := expr.Call(name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func cast(t *testing.T, e expr.Expr, k column.Kind) expr.Expr {
	t.Helper()
	e, err := expr.Cast(e, column.Of(k), false)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

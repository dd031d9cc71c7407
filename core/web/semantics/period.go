package semantics

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/internal/civil"
	"signalbox/internal/zone"
)

// period is the bucket that a time labels. At most one of months and micros is set. If neither is, there is no bucket.
type period struct {
	months    int
	micros    int64
	labelsEnd bool // the value is the end of the bucket, or its last date
	isDate    bool // the value is a DATE
	midnight  bool // the bucket begins at midnight
}

const (
	maxPeriod = 367 * civil.Day
	meanMonth = 30.44 * float64(civil.Day)
)

// Periods are measured around these two times. The month, the quarter and the year of one differ in length from those
// of the other.
var (
	leapProbe   = civil.Days(2024, 2, 14)*civil.Day + 10*civil.Hour + 7*civil.Minute + 1
	commonProbe = civil.Days(2023, 8, 14)*civil.Day + 10*civil.Hour + 7*civil.Minute + 1
)

// period finds the bucket of a value by evaluating its expression, and measuring how long the result stays the same.
// That covers every way to write a bucket, such as floor(unix_timestamp(time) / 300).
func (v value) period() (p period) {
	if v.source == nil || v.expr == v.source || v.expr.Type().Kind == column.Boolean {
		return p
	}

	at := evaluator(v.expr)
	start, end := plateau(at, leapProbe)
	if end-start <= 1 {
		return p
	}

	p = period{micros: end - start, isDate: v.expr.Type().Kind == column.Date, midnight: start%civil.Day == 0}
	// A bucket whose length differs between the two probes consists of calendar months.
	if p.micros >= 28*civil.Day {
		if from, to := plateau(at, commonProbe); to-from != p.micros {
			p.months = int(math.Round(float64(p.micros) / meanMonth))
			p.micros = 0
		}
	}

	// The value labels the end if it equals the end of its own bucket. A DATE does so if it is the last of several
	// days.
	label, _ := at(leapProbe)
	if p.isDate {
		p.labelsEnd = (label.I+1)*civil.Day == end && end-start > civil.Day
	} else {
		p.labelsEnd = label.I == end
	}
	return p
}

// evaluator returns a function that evaluates an expression for one value of its only column, a TIMESTAMP. ok is false
// if the expression fails or is NULL.
func evaluator(e expr.Expr) func(us int64) (d column.Datum, ok bool) {
	times := column.New(column.Of(column.Timestamp), 1)
	times.Resize(1)
	row := &column.Batch{Schema: &column.Schema{Time: -1}, Cols: []*column.Column{times}, Len: 1}
	return func(us int64) (column.Datum, bool) {
		times.I64[0] = us
		ctx := expr.NewContext()
		out := e.Eval(ctx, row, nil)
		if len(ctx.Errors) > 0 || out.IsNull(0) {
			return column.Datum{}, false
		}
		return out.Datum(0), true
	}
}

// plateau returns the range of times around probe in which at returns the same value as for probe. end is exclusive.
// Both results are 0 if the range is longer than maxPeriod, or if there is no value at probe.
func plateau(at func(int64) (column.Datum, bool), probe int64) (start, end int64) {
	label, ok := at(probe)
	// distanceToNext returns how far from probe the value first differs, going back (-1) or forward (1).
	distanceToNext := func(direction int64) int64 {
		return civil.Reach(maxPeriod, func(distance int64) bool {
			d, ok := at(probe + direction*distance)
			return ok && d.I == label.I && d.F == label.F && d.S == label.S
		})
	}

	before := distanceToNext(-1)
	after := distanceToNext(1)
	if !ok || before+after > maxPeriod {
		return 0, 0
	}
	return probe - before + 1, probe + after
}

// hasDays reports whether the bucket consists of whole days or months.
func (p period) hasDays() bool { return p.months > 0 || (p.micros > 0 && p.micros%civil.Day == 0) }

// hasUTCDays reports whether a value labels days or longer periods that begin at midnight UTC.
func (v value) hasUTCDays() bool { return v.zoneOfDays() == utc }

// zoneOfDays returns the zone at whose midnight the days or longer periods that a value labels begin, or else "".
func (v value) zoneOfDays() string {
	if v.edges != nil {
		return v.edges[0].zoneOfDays()
	}
	if p := v.period(); !p.hasDays() || !p.midnight {
		return ""
	}
	return v.calendar
}

func (p period) String() string {
	switch {
	case p.months > 0:
		return fmt.Sprintf("P%dM", p.months)
	case p.hasDays():
		return fmt.Sprintf("P%dD", p.micros/civil.Day)
	case p.micros > 0:
		return "PT" + strconv.FormatFloat(float64(p.micros)/1e6, 'f', -1, 64) + "S"
	}
	return ""
}

// Bucket returns the start and the exclusive end of the bucket that a value labels. All three are in µs on the column's
// own clock. If the column has no period, start and end both equal label.
func (f Facts) Bucket(label int64) (start, end int64) {
	if !f.PeriodEnd {
		return label, f.step(label, 1)
	}
	if f.period.isDate {
		label += civil.Day
	}
	return f.step(label, -1), label
}

// step moves the edge of a bucket by n periods.
func (f Facts) step(edge int64, n int) int64 {
	add := func(wall int64) int64 {
		return time.UnixMicro(wall).UTC().AddDate(0, n*f.period.months, 0).UnixMicro() + int64(n)*f.period.micros
	}
	if f.WallTime || f.Zone == "" {
		return add(edge)
	}

	// An instant with local periods moves on the wall clock, so that a day may have 23 or 25 hours.
	place := f.Location(time.UTC)
	wall := ToWall(edge, place)
	if skipped := ToWall(edge-1, place) + 1; skipped < wall && skipped%civil.Day == 0 { // this day has no 00:00
		wall = skipped
	}
	return FromWall(add(wall), place)
}

// ToWall returns what the clocks of a zone show at an instant, in µs.
func ToWall(instant int64, place *time.Location) int64 {
	return instant + zone.Offset(place, civil.FloorDiv(instant, civil.Second))*civil.Second
}

// FromWall returns when the clocks of a zone first show or skip a time, in µs.
func FromWall(wall int64, place *time.Location) int64 {
	seconds, fraction := civil.FloorDivMod(wall, civil.Second)
	return zone.Moment(place, seconds)*civil.Second + fraction
}

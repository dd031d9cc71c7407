package matrix

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"strconv"
	"time"

	"signalbox/engine/column"
)

var seed = flag.Uint64("seed", 1, "of the readings")

const (
	second = 1_000_000
	minute = 60 * second
	hour   = 60 * minute
	day    = 24 * hour
)

func at(text string) int64 { return must(time.Parse("2006-01-02 15:04", text)).UnixMicro() }

var (
	sixWeeksAgo = at("2024-06-21 09:55")
	lastWeek    = at("2024-07-27 09:55")
	dailyFrom   = at("2024-07-28 21:55")
	outage      = at("2024-07-30 10:02")
	reconnect   = at("2024-08-02 10:02") // when July has been closed for a day; most operations happen now
	lastShift   = at("2024-08-03 09:55")
	nextMonth   = at("2024-09-03 00:00")
)

const prices = `since,until,cents
2023-01-01T00:00:00Z,2024-07-31T10:00:00Z,10
2024-07-31T10:00:00Z,2025-01-01T00:00:00Z,20
`

// step is a log entry.
type step struct {
	time          int64
	shift, minute int
	silent        bool // no device has a reading
}

// schedule has shifts around ten o'clock, with a reading a minute: one a week at first, and then two a day. The clock
// skips the time between them. Where history has begun to expire, it lacks the first shift.
func schedule(first int64) (steps []step) {
	shift := 0
	add := func(start int64, from, to int) {
		for m := from; m <= to; m++ {
			now := start + int64(m)*minute
			steps = append(steps, step{now, shift, m, m == to})
			if now%hour == 0 { // a watermark releases the hour's last readings
				steps = append(steps, step{now + 20*second, shift, m, true})
			}
		}
		for _, after := range []int64{int64(to+1) * minute, 14 * minute, 66 * minute, 126 * minute} { // when windows close
			if start < lastShift {
				steps = append(steps, step{start + after, shift, to, true})
			}
		}
		shift++
	}
	for t := first; t < dailyFrom; t += 7 * day {
		add(t, 5, 7)
	}
	for t := dailyFrom; t <= lastShift; t += 12 * hour {
		if t/hour == outage/hour-1 || t/hour == reconnect/hour-1 {
			add(t, 0, 11)
		} else {
			add(t, 5, 8)
		}
	}
	return steps
}

// device has its own agent.
type device int

const (
	steady   device = iota + 1
	roaming         // has the outages
	sleeper         // has the long outage too, and no readings on its last day
	newcomer        // begins in the last week
	rare            // has readings only in the first shift and the last
)

var devices = []device{steady, roaming, sleeper, newcomer, rare}

func (d device) String() string { return "b" + strconv.Itoa(int(d)) }

func (d device) sends(s step) bool {
	switch {
	case s.silent:
		return false
	case d == sleeper:
		return s.minute%3 == 0 && (s.time < reconnect-30*hour || s.time > reconnect+hour)
	case d == newcomer:
		return s.minute%3 == 0 && s.time > outage && s.time < reconnect
	case d == rare:
		return s.shift == 0 || s.time >= lastShift
	}
	return true
}

// reading stands for one row in each stream.
type reading struct {
	step
	device device
}

// eventTime differs between devices, so that no result depends on how ties are broken.
func (r reading) eventTime() int64 { return r.time - int64(r.device)*second }

func batchOf(stream *column.Schema, key string, readings []reading) *column.Batch {
	rows := column.NewBatch(stream, len(readings))
	for _, r := range readings {
		var row []column.Datum
		for _, f := range stream.Fields {
			name := uint64(crc32.ChecksumIEEE([]byte(stream.Name + f.Name)))
			random := rand.New(rand.NewPCG(*seed<<32|name, uint64(r.eventTime())))
			switch f.Type.Kind {
			case column.Timestamp:
				row = append(row, column.I64(r.eventTime()-int64(len(stream.Name))*1000))
			case column.String:
				row = append(row, column.Str(r.label(f.Name, key, random)))
			case column.Double:
				row = append(row, column.F64(r.number(f.Name, random)))
			case column.Boolean:
				row = append(row, column.I64(random.Int64N(2)))
			default:
				row = append(row, column.I64(int64(r.number(f.Name, random))))
			}
		}
		rows.AppendRow(row...)
	}
	return rows
}

// label and number give a column values that the conditions and static tables of the recipes match.
func (r reading) label(name, key string, random *rand.Rand) string {
	oneOf := func(values ...string) string { return values[random.IntN(len(values))] }
	switch name {
	case key:
		return r.device.String()
	case "line", "route":
		return []string{"550", "20"}[r.device%2]
	case "state":
		return oneOf("start", "ready", "run")
	case "event":
		return oneOf("start", "end", "brake")
	case "door":
		return "1"
	case "trip":
		return fmt.Sprint("trip", r.shift)
	case "trip_id":
		return []string{"day1", "day2"}[r.device%2]
	case "vehicle_type":
		return "A1"
	case "body":
		return `{"entity": [{"id": "` + oneOf("a", "b") + `", "alert": {"effect": "DETOUR"}}]}`
	}
	return oneOf("x", "y")
}

func (r reading) number(name string, random *rand.Rand) float64 {
	place := [][2]float64{{60.16, 24.95}, {60.171, 24.941}, {60.1, 24.94}}[r.minute/2%3]
	count := float64(r.shift*12 + r.minute)
	switch name {
	case "lat":
		return place[0]
	case "lon":
		return place[1]
	case "km", "n", "seq", "position":
		return 3*count + float64(random.IntN(3))
	case "capacity":
		return 80
	case "range_km", "stop", "alighted":
		return float64(random.IntN(3))
	case "passengers":
		if r.time/day == reconnect/day {
			return float64(400 + random.IntN(100))
		}
	case "speed":
		if r.device == steady && r.time/day == outage/day { // a stuck sensor
			return 29
		} else if random.IntN(8) == 0 {
			return 2 * count
		}
		return 20 + float64(random.IntN(80))/4
	}
	return float64(random.IntN(100))
}

//go:build linux

package main

import (
	"cmp"
	"math"
	"sort"
	"strconv"
	"time"

	"signalbox/core/fsm"
	"signalbox/edge/session"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/simulator/fleet"
)

// Default settings of signalbox-edge.
const (
	heartbeatEvery = 5 * time.Second
	idleAfter      = 5 * time.Second
	liveWindow     = time.Minute
	batchReadings  = 1000
)

// uplink turns readings into frames for all agents.
type uplink struct {
	node                     *node
	encoder                  wire.Encoder
	located, unlocated, door *column.Batch // reused batches; unlocated lacks lat and lon, like a line without a position
	readings                 int           // readings encoded so far
}

func newUplink(n *node) uplink {
	batch := func(stream string, texts, integers, doubles []string) *column.Batch {
		schema := &column.Schema{Name: stream}
		for i, names := range [][]string{{"time"}, texts, integers, doubles} {
			kind := []column.Kind{column.TimestampNS, column.String, column.BigInt, column.Double}[i]
			for _, name := range names {
				schema.Fields = append(schema.Fields, column.Field{Name: name, Type: column.Of(kind)})
			}
		}
		return column.NewBatch(schema, 1)
	}

	tags := []string{"bus_id", "vehicle_type", "route"}
	counts := []string{"passengers", "capacity", "seq"}
	return uplink{node: n,
		located:   batch("bus", tags, counts, []string{"speed", "lat", "lon"}),
		unlocated: batch("bus", tags, counts, []string{"speed"}),
		door: batch("door", []string{"bus_id", "vehicle_type", "trip", "door", "route"},
			[]string{"boarded", "alighted", "stop"}, nil)}
}

// frames encodes readings as one frame for the stream bus and, if they have door counts, one for the stream door.
func (u *uplink) frames(readings []fleet.Reading) (frames [][]byte) {
	bus := u.located
	if len(readings) == 1 && !readings[0].HasPosition {
		bus = u.unlocated
	}

	for i := range readings {
		r := &readings[i]
		at := column.I64(r.Time)
		id := column.Str(r.BusID)
		kind := column.Str(r.VehicleType)
		lat, lon := column.NullDatum, column.NullDatum
		if r.HasPosition {
			lat, lon = column.F64(r.Lat), column.F64(r.Lon)
		}
		bus.AppendRow([]column.Datum{at, id, kind, column.Str(r.Route), column.I64(r.Passengers),
			column.I64(r.Capacity), column.I64(r.Seq), column.F64(r.Speed), lat, lon}[:len(bus.Cols)]...)
		for door := 1; door < r.Lines(); door++ {
			u.door.AppendRow(at, id, kind, column.Str(r.Stop.Trip), column.Str(strconv.Itoa(door)), column.Str(r.Route),
				column.I64(r.Stop.Boarded[door-1]), column.I64(r.Stop.Alighted[door-1]), column.I64(int64(r.Stop.Number)))
		}
	}

	for _, rows := range []*column.Batch{bus, u.door} {
		if rows.Len == 0 {
			continue
		}
		frame, err := u.encoder.Encode(nil, rows)
		u.node.err = cmp.Or(u.node.err, err)
		frames = append(frames, frame)
		rows.Reset()
	}

	u.readings += len(readings)
	return frames
}

// agent simulates one signalbox-edge. It proposes the log items that the core's ingest would propose for that agent.
type agent struct {
	*uplink
	name        string
	epoch, sent uint64 // sent is the sequence number of the last batch
	online      bool
	beatDue     time.Time       // when the next heartbeat is due
	spool       []fleet.Reading // the unsent readings
	frontiers   session.Frontiers
}

// process is the session and installation ID of every simulated agent.
var process = [16]byte{1}

func (a *agent) connect() {
	a.online = true
	a.beatDue = a.node.now()
	a.node.propose(fsm.GrantItem(&wire.Hello{Agent: a.name, Version: "simulated", Protocol: wire.Protocol,
		Session: process, Install: process, Epoch: a.epoch, NextSeq: a.sent + 1, Applied: a.sent}))
}

func (a *agent) signOff() {
	var report wire.Report
	report.Stop = wire.Parked
	a.node.propose(fsm.ReportItem(a.name, process, &report))
}

func (a *agent) receive(r fleet.Reading) {
	a.spool = append(a.spool, r)
	a.frontiers.Note("bus", r.Time, a.node.clock.Load())
	if r.Lines() > 1 {
		a.frontiers.Note("door", r.Time, a.node.clock.Load())
	}
}

// transmit sends recent readings first, and then as much backlog as the credit allows.
func (a *agent) transmit() {
	if !a.online {
		a.connect()
	}

	now := a.node.now()
	recent := sort.Search(len(a.spool), func(i int) bool { return a.spool[i].Time > now.Add(-liveWindow).UnixNano() })
	a.seal(wire.Live, a.spool[recent:], a.spool[:recent])
	if !now.Before(a.beatDue) {
		a.heartbeat(now)
	}
	for range wire.MaxInFlight {
		n := min(len(a.spool), batchReadings)
		a.seal(wire.Backlog, a.spool[:n], a.spool[n:])
	}
}

// certify returns the frontiers that the agent can promise, given the oldest reading that it has not sent.
func (a *agent) certify(quiet session.Silence) ([]wire.Frontier, int64) {
	if len(a.spool) == 0 {
		return a.frontiers.Certify(math.MaxInt64, false, quiet)
	}
	return a.frontiers.Certify(a.spool[0].Time, true, quiet)
}

func (a *agent) heartbeat(now time.Time) {
	a.beatDue = now.Add(heartbeatEvery)
	beat := wire.Heartbeat{Epoch: a.epoch, Sent: a.sent, Backlog: wire.Queue{Readings: uint64(len(a.spool))}}
	quiet := now.Add(-idleAfter).UnixNano()
	beat.Frontiers, beat.Others = a.certify(session.Silence{Clock: quiet, Since: quiet})
	a.node.propose(fsm.HeartbeatItem(a.name, &beat))
}

// seal proposes readings as one batch, and leaves rest in the spool. It does nothing if readings is empty.
func (a *agent) seal(lane wire.Lane, readings, rest []fleet.Reading) {
	if len(readings) == 0 {
		return
	}

	a.spool = rest
	a.sent++
	frontiers, _ := a.certify(session.Silence{})
	body, err := wire.AppendBatch(nil, &wire.Batch{Lane: lane, Frames: a.frames(readings), Frontiers: frontiers,
		Received: readings[len(readings)-1].Time, Sealed: a.node.clock.Load()})
	a.node.err = cmp.Or(a.node.err, err)
	a.node.propose(fsm.BatchItem(wire.BatchID{Agent: a.name, Epoch: a.epoch, Seq: a.sent}, wire.HashBody(body), body))
}

package fleetbench

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/internal/routine"
	"signalbox/simulator/fleet"
	"signalbox/simulator/load/uplink"
)

// The defaults of a real agent.
const (
	heartbeat     = 5 * time.Second
	batchReadings = 1000
)

const redialPause = time.Second

// bus is one simulated agent.
type bus struct {
	run     *run
	number  int
	offline bool // it disconnects after its first reading, and delivers its backlog at the end
	in      chan fleet.Reading

	link     *uplink.Agent
	encoder  wire.Encoder
	frontier wire.Frontier // the frontier at the last reading that was sent
	made     int           // readings taken so far, whether sent or in the backlog
	backlog  []fleet.Reading
}

func (b *bus) dial(ctx context.Context) error {
	r, name := b.run, agentName(b.number)
	conf, err := r.credentials(name)
	if err != nil {
		return err
	}

	transport := &http.Transport{TLSClientConfig: conf}
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return countedConn{conn, &r.wireBytes}, nil
	}

	opts := uplink.Options{Features: wire.AgentFeatures(r.Linger), Transport: transport}
	b.link, err = uplink.DialWith(ctx, r.cores.Addrs[b.number%r.Nodes], name, opts)
	return err
}

// drive sends each reading as a batch, or keeps it while the bus is offline. As in a real agent, a heartbeat that is
// due waits for the next batch, but no longer than the linger time.
func (b *bus) drive(ctx context.Context) error {
	// The heartbeats of the buses are staggered. The timer fires when one has to be sent without a batch.
	due := time.Now().Add(heartbeat * time.Duration(b.number+1) / time.Duration(b.run.Agents))
	heartbeatTimer := time.NewTimer(time.Until(due) + b.run.Linger)
	defer heartbeatTimer.Stop()

	beat := func() error {
		due = due.Add(heartbeat)
		heartbeatTimer.Reset(time.Until(due) + b.run.Linger)
		if b.made == 0 || b.offline {
			return nil
		}
		return b.retry(ctx, b.link.Certify(ctx, b.frontier))
	}

	for {
		var err error
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-heartbeatTimer.C:
			err = beat()
		case x, more := <-b.in:
			if !more {
				return nil
			}
			err = b.take(ctx, x)
			if err == nil && time.Now().After(due) {
				err = beat()
			}
		}
		if err != nil {
			return err
		}
	}
}

// take sends a reading, or adds it to the backlog. An offline bus sends only its first reading, and then disconnects.
func (b *bus) take(ctx context.Context, x fleet.Reading) error {
	b.made++
	if b.offline && b.made > 1 {
		b.backlog = append(b.backlog, x)
		return nil
	}

	b.run.sent.Add(1)
	if err := b.send(ctx, wire.Live, x); err != nil || !b.offline {
		return err
	}
	return b.disconnect(ctx)
}

// finish delivers the backlog and waits for the last acknowledgement.
func (b *bus) finish(ctx context.Context) error {
	if b.offline {
		if err := b.retry(ctx, b.link.Reconnect(ctx)); err != nil {
			return err
		}
	}

	for part := range slices.Chunk(b.backlog, batchReadings) {
		if err := b.send(ctx, wire.Backlog, part...); err != nil {
			return err
		}
	}
	return b.disconnect(ctx)
}

// disconnect sends a last heartbeat, waits until all batches are acknowledged, and closes the link.
func (b *bus) disconnect(ctx context.Context) error {
	err := b.link.Certify(ctx, b.frontier)
	if err == nil {
		err = b.link.Push(ctx, nil)
	}
	err = b.retry(ctx, err)
	_ = b.link.Close(ctx) // everything is acknowledged
	return err
}

// retry handles the result err of an operation on the link. If it is not nil, retry reconnects until all batches are
// acknowledged or ctx ends.
func (b *bus) retry(ctx context.Context, err error) error {
	for err != nil && routine.Pause(ctx, redialPause) {
		b.run.reconnects.Add(1)
		if err = b.link.Reconnect(ctx); err == nil {
			err = b.link.Push(ctx, nil)
		}
	}
	return err
}

var schema = &column.Schema{Name: "bus", Fields: []column.Field{
	{Name: "time", Type: column.Of(column.TimestampNS)}, {Name: "bus_id", Type: column.Of(column.String)},
	{Name: "route", Type: column.Of(column.String)}, {Name: "vehicle_type", Type: column.Of(column.String)},
	{Name: "passengers", Type: column.Of(column.BigInt)}, {Name: "capacity", Type: column.Of(column.BigInt)},
	{Name: "speed", Type: column.Of(column.Double)}, {Name: "lat", Type: column.Of(column.Double)},
	{Name: "lon", Type: column.Of(column.Double)}, {Name: "seq", Type: column.Of(column.BigInt)},
}}

func (b *bus) send(ctx context.Context, lane wire.Lane, readings ...fleet.Reading) error {
	rows := column.NewBatch(schema, len(readings))
	for _, x := range readings {
		rows.AppendRow(column.I64(x.Time), column.Str(x.BusID), column.Str(x.Route), column.Str(x.VehicleType),
			column.I64(x.Passengers), column.I64(x.Capacity), column.F64(x.Speed), column.F64(x.Lat), column.F64(x.Lon),
			column.I64(x.Seq))
		b.frontier = wire.Frontier{Stream: schema.Name, MaxTime: x.Time, LowWater: x.Time}
	}

	frame, err := b.encoder.Encode(nil, rows)
	if err != nil {
		return err
	}
	body, err := wire.AppendBatch(nil, &wire.Batch{Lane: lane, Sealed: time.Now().UnixNano(), Received: b.frontier.MaxTime,
		Frontiers: []wire.Frontier{b.frontier}, Frames: [][]byte{frame}})
	if err != nil {
		return err
	}
	return b.retry(ctx, b.link.Send(ctx, uplink.Batch{Body: body, Hash: wire.HashBody(body)}))
}

// countedConn counts the TCP payload of both directions.
type countedConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}

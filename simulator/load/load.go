package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"golang.org/x/sync/errgroup"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/simulator/fleet"
)

// Options configure a load test. They can be a section of a configuration file.
type Options struct {
	Publisher  PublisherConfig `yaml:"mqtt" help:"the broker; %s in the topic is the depot"`
	Core       []string        `yaml:"core" default:"127.0.0.1:7400" help:"every core node: results are taken from the first that shows them"`
	Agents     []string        `yaml:"agents" help:"host:port of the agents' /metrics, for CPU time and uplink bytes; empty = not measured"`
	Rate       float64         `yaml:"rate" default:"10000" help:"readings per second, excluding probes"`
	Duration   time.Duration   `yaml:"duration" default:"30s" help:"duration of a run"`
	PerMessage int             `yaml:"readings_per_message" default:"20" help:"readings per MQTT message"`
	Storm      time.Duration   `yaml:"storm" default:"0s" help:"cut and reopen every connection this often; 0 never"`
	Probes     int             `yaml:"probes" default:"50" help:"buses that alternate between full and empty to trigger the timed alerts"`
	ProbeEvery time.Duration   `yaml:"probe_every" default:"1s" help:"time between two changes of one probe"`
	EventTopic string          `yaml:"event_topic" default:"signalbox/event/#" help:"where the core publishes transitions"`
	NoApply    bool            `yaml:"no_apply" default:"false" help:"true reuses the pipeline of an earlier run"`
	FloorDir   string          `yaml:"floor_dir" help:"directory on the cores' disk for the baseline (floor) fsyncs; empty = temporary"`
	FloorEvery time.Duration   `yaml:"floor_every" default:"50ms" help:"sampling interval of the baseline latency"`
	Settle     time.Duration   `yaml:"settle" default:"15s" help:"time without progress after which outstanding readings count as lost"`

	Duplicates bool // the fleet sends some readings twice, so also count the readings after deduplication
	Seed       uint64
	Buses      func(start time.Time) *fleet.Sender
	Progress   func(readings int) // may be nil
}

// startDelay is the delay before the first reading, which gives the connections and listeners time to become ready.
const startDelay = 500 * time.Millisecond

// load holds the state of one run.
type load struct {
	opt      Options
	core     *admin.Client
	pub      *Publisher
	observer mqtt.Client // receives the alert transitions and the floor's echoes

	floor   *floor
	alerts  *probeWatch  // the alert transitions of the probes
	results *probeWatch  // the result rows of the probes
	missed  atomic.Int64 // events that were dropped because a listener was too slow
	lag     *Histogram   // how late the simulator itself sent its messages

	sent   *tally
	before state // the counters before the run
}

// Measure runs a load test. It publishes readings, measures latencies, and reconciles what was published with what the
// system has counted.
func Measure(ctx context.Context, o Options) (rep *Report, err error) {
	l := &load{
		opt:     o,
		core:    admin.New(strings.Join(o.Core, ",")),
		alerts:  newProbeWatch(),
		results: newProbeWatch(),
		lag:     NewHistogram(),
		sent:    newTally(),
	}

	if !o.NoApply {
		if _, err := l.core.Apply(ctx, catalog.Request{Files: pipeline(o.Duplicates)}); err != nil {
			return nil, err
		}
	}
	if l.before, err = l.state(ctx); err != nil {
		return nil, err
	}

	if err := l.connect(ctx); err != nil {
		return nil, err
	}
	defer l.disconnect()

	listening, stop := context.WithCancel(ctx)
	defer stop()
	listeners := l.listen(listening)

	if err := l.drive(ctx); err != nil {
		return nil, err
	}
	if err := l.pub.Drain(ctx); err != nil {
		return nil, err
	}

	settleErr := l.settle(ctx)
	after, err := l.state(ctx)
	stop()
	listeners.Wait()
	if err != nil {
		return nil, errors.Join(settleErr, err)
	}
	return l.report(after), nil
}

func (l *load) connect(ctx context.Context) error {
	o := mqtt.NewClientOptions().AddBroker(l.opt.Publisher.Broker).SetClientID(l.opt.Publisher.ClientID + "-observer").
		SetUsername(l.opt.Publisher.Username).SetPassword(l.opt.Publisher.Password).SetWriteTimeout(10 * time.Second)
	l.observer = mqtt.NewClient(o)
	if err := wait(ctx, l.observer.Connect(), l.opt.Publisher.Timeout); err != nil {
		return fmt.Errorf("connect to broker %s: %w", l.opt.Publisher.Broker, err)
	}

	err := wait(ctx, l.observer.Subscribe(l.opt.EventTopic, 1, l.onAlertEvent), l.opt.Publisher.Timeout)
	if err == nil {
		l.floor, err = newFloor(l.observer, l.opt.FloorDir)
	}
	if err == nil {
		l.pub, err = Connect(ctx, l.opt.Publisher)
	}
	if err != nil {
		l.observer.Disconnect(0)
	}
	return err
}

func (l *load) disconnect() {
	l.pub.disconnect()
	l.floor.close()
	l.observer.Disconnect(250)
}

// drive runs the buses, the probes, the floor measurement and the reconnect storms concurrently until the duration is
// over.
func (l *load) drive(ctx context.Context) error {
	start := time.Now().Add(startDelay).Truncate(time.Microsecond)
	end := start.Add(l.opt.Duration)

	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return l.buses(ctx, start, end) })
	g.Go(func() error { return l.probes(ctx, start) })

	g.Go(func() error {
		for due := start; due.Before(end); due = due.Add(l.opt.FloorEvery) {
			if err := SleepUntil(ctx, due); err != nil {
				return err
			}
			if err := l.floor.sample(due); err != nil {
				return err
			}
		}
		return nil
	})

	if l.opt.Storm > 0 {
		g.Go(func() error {
			for due := start.Add(l.opt.Storm); due.Before(end); due = due.Add(l.opt.Storm) {
				if err := SleepUntil(ctx, due); err != nil {
					return err
				}
				if err := l.pub.reconnect(ctx); err != nil {
					return err
				}
			}
			return nil
		})
	}

	return g.Wait()
}

// depotBuffer holds the readings that a depot has collected for its next message.
type depotBuffer struct {
	payload []byte
	waiting []fleet.Delivery
}

// buses publishes the readings of the fleet. Each depot sends a message once it has collected Options.PerMessage
// readings, at the time when the last of them is due.
func (l *load) buses(ctx context.Context, start, end time.Time) error {
	s := l.opt.Buses(start)
	depots := make([]depotBuffer, l.opt.Publisher.Connections)
	for {
		d := s.Next()
		due := time.Unix(0, d.At)
		if !due.Before(end) {
			break
		}

		g := &depots[d.Reading.Bus%len(depots)]
		g.payload = append(g.payload, line(d)...)
		g.waiting = append(g.waiting, d)
		if len(g.waiting) < l.opt.PerMessage {
			continue
		}
		if err := l.sendDepot(ctx, d.Reading.Bus%len(depots), g, due); err != nil {
			return err
		}
	}

	// Send the incomplete messages.
	for i := range depots {
		if len(depots[i].waiting) > 0 {
			if err := l.sendDepot(ctx, i, &depots[i], end); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *load) sendDepot(ctx context.Context, depot int, g *depotBuffer, due time.Time) error {
	if err := l.send(ctx, depot, g.payload, due); err != nil {
		return err
	}

	for _, d := range g.waiting {
		l.sent.add(d)
	}
	if l.opt.Progress != nil {
		l.opt.Progress(len(g.waiting))
	}

	g.payload = nil
	g.waiting = g.waiting[:0]
	return nil
}

// line returns the line protocol of a delivery. A malformed one is cut before its fields so that it is certain to be
// rejected: half a line may happen to be valid.
func line(d fleet.Delivery) []byte {
	if !d.Malformed {
		return d.Payload
	}
	head, _, _ := bytes.Cut(d.Payload, []byte(" "))
	return append(bytes.Clone(head), '\n')
}

// send publishes at the due time and records how late the simulator itself was.
func (l *load) send(ctx context.Context, depot int, payload []byte, due time.Time) error {
	if err := SleepUntil(ctx, due); err != nil {
		return err
	}
	l.lag.Record(time.Since(due))
	return l.pub.Publish(ctx, depot, fmt.Sprintf(l.opt.Publisher.Topic, fmt.Sprintf("depot%d", depot+1)), payload)
}

// probeCapacity is how many people a probe bus holds.
const probeCapacity = 50

// probes publishes the probe buses, which are full and empty in turn. Each reading has its own message. The messages
// are spread evenly, with jitter so that they do not fall into step with anything periodic in the system. The number of
// rounds is even, so every probe ends empty.
func (l *load) probes(ctx context.Context, start time.Time) error {
	rng := rand.New(rand.NewPCG(l.opt.Seed, 0x9e0be))
	step := l.opt.ProbeEvery / time.Duration(l.opt.Probes)
	rounds := int(l.opt.Duration/l.opt.ProbeEvery) &^ 1

	for round := range rounds {
		for i := range l.opt.Probes {
			offset := time.Duration(round)*l.opt.ProbeEvery + time.Duration(i)*step
			jitter := time.Duration(rng.Int64N(int64(step)))
			due := start.Add(offset + jitter).Truncate(time.Microsecond)
			r := fleet.Reading{Bus: i, BusID: fmt.Sprintf("probe%04d", i+1), Route: "R00", VehicleType: "A2", Time: due.UnixNano(),
				Seq: int64(round) + 1, Capacity: probeCapacity}
			if round%2 == 0 {
				r.Passengers = probeCapacity
				l.results.expect(r.BusID, due, due)
			}
			l.alerts.expect(r.BusID, due, due)

			if err := l.send(ctx, i%l.opt.Publisher.Connections, fleet.AppendLine(nil, r), due); err != nil {
				return err
			}
			l.sent.add(fleet.Delivery{At: r.Time, Reading: r})
		}
	}
	return nil
}

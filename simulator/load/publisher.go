// Package load sends a fleet's readings to a real MQTT broker at a fixed rate, and measures what comes out at the other
// end. Latency is measured from the moment a reading was due, not from when it was sent, so that a slow system cannot
// hide its own delay. Every published message is accounted for. The package treats Signalbox as a black box.
package load

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"

	"signalbox/internal/routine"
	"signalbox/simulator/fleet"
)

// PublisherConfig says where and how to publish.
type PublisherConfig struct {
	Broker      string        `yaml:"broker" default:"tcp://127.0.0.1:1883" help:"broker URL"`
	ClientID    string        `yaml:"client_id" default:"signalbox-sim" help:"prefix; a number is added per connection"`
	Username    string        `yaml:"username" help:"empty = anonymous"`
	Password    string        `yaml:"password" secret:"true" help:"file: or env: reference"`
	Topic       string        `yaml:"topic" default:"fleet/%s/telemetry" help:"topic to publish to; %s is the bus"`
	Connections int           `yaml:"connections" default:"4" help:"number of connections; each bus uses one, which preserves its order"`
	InFlight    int           `yaml:"in_flight" default:"256" help:"QoS 1 messages waiting for the broker, per connection"`
	Timeout     time.Duration `yaml:"timeout" default:"30s" help:"for connecting and for the last acknowledgements"`
}

// Publisher is a set of MQTT connections. A bus always uses the same one.
type Publisher struct {
	cfg     PublisherConfig
	opened  int          // the number of connections opened so far
	mu      sync.RWMutex // held for writing while the connections are reopened
	clients []mqtt.Client
	slots   []chan struct{} // a semaphore per connection that limits its unacknowledged messages
	wg      sync.WaitGroup
	acked   atomic.Int64
	failed  atomic.Int64
}

// Connect opens the connections.
func Connect(ctx context.Context, cfg PublisherConfig) (*Publisher, error) {
	p := &Publisher{cfg: cfg}
	for range cfg.Connections {
		c, err := p.connect(ctx)
		if err != nil {
			p.disconnect()
			return nil, err
		}
		p.clients = append(p.clients, c)
		p.slots = append(p.slots, make(chan struct{}, cfg.InFlight))
	}
	return p, nil
}

// connect opens a connection with a new client ID. If the ID were reused, a broker that is still closing the previous
// connection could see a conflict and close the new one too.
func (p *Publisher) connect(ctx context.Context) (mqtt.Client, error) {
	p.opened++
	opt := mqtt.NewClientOptions().AddBroker(p.cfg.Broker).SetClientID(fmt.Sprintf("%s-%d", p.cfg.ClientID, p.opened)).
		SetUsername(p.cfg.Username).SetPassword(p.cfg.Password).SetWriteTimeout(10 * time.Second).
		SetMaxReconnectInterval(5 * time.Second).SetOrderMatters(false)
	c := mqtt.NewClient(opt)
	if err := wait(ctx, c.Connect(), p.cfg.Timeout); err != nil {
		return nil, fmt.Errorf("connect to broker %s: %w", p.cfg.Broker, err)
	}
	return c, nil
}

// wait waits for an MQTT operation, for at most limit.
func wait(ctx context.Context, t mqtt.Token, limit time.Duration) error {
	return cmp.Or(within(ctx, t.Done(), limit), t.Error())
}

func within(ctx context.Context, done <-chan struct{}, limit time.Duration) error {
	select {
	case <-done:
		return nil
	case <-time.After(limit):
		return fmt.Errorf("no answer within %s", limit)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Publish sends one message about a bus with QoS 1. It blocks only while too many messages are unacknowledged.
func (p *Publisher) Publish(ctx context.Context, bus int, topic string, payload []byte) error {
	p.mu.RLock()
	defer p.mu.RUnlock()

	i := bus % len(p.clients)
	select {
	case p.slots[i] <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}

	token := p.clients[i].Publish(topic, 1, false, payload)
	p.wg.Go(func() {
		<-token.Done()
		<-p.slots[i]
		if token.Error() != nil {
			p.failed.Add(1)
			return
		}
		p.acked.Add(1)
	})
	return nil
}

// reconnect closes and reopens every connection, to simulate a reconnect storm.
func (p *Publisher) reconnect(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err := p.Drain(ctx); err != nil {
		return err
	}

	for i, c := range p.clients {
		c.Disconnect(0)
		fresh, err := p.connect(ctx)
		if err != nil {
			return err
		}
		p.clients[i] = fresh
	}
	return nil
}

// Drain waits until the broker has acknowledged every message.
func (p *Publisher) Drain(ctx context.Context) error {
	done := make(chan struct{})
	go func() { p.wg.Wait(); close(done) }()
	if err := within(ctx, done, p.cfg.Timeout); err != nil {
		return fmt.Errorf("broker %s did not acknowledge everything: %w", p.cfg.Broker, err)
	}
	return nil
}

// Counts returns how many messages the broker acknowledged and how many failed.
func (p *Publisher) Counts() (acked, failed int64) { return p.acked.Load(), p.failed.Load() }

// Close waits for the acknowledgements and disconnects.
func (p *Publisher) Close(ctx context.Context) error {
	err := p.Drain(ctx)
	p.disconnect()
	return err
}

func (p *Publisher) disconnect() {
	for _, c := range p.clients {
		c.Disconnect(250)
	}
}

// RunConfig configures a run in real time or faster. It can be a section of a configuration file.
type RunConfig struct {
	Speed    float64       `yaml:"speed" default:"1" help:"event time per wall time: 1 is real time"`
	Duration time.Duration `yaml:"duration" default:"0s" help:"wall time; 0 runs until ctrl-C"`
	Storm    time.Duration `yaml:"storm" default:"0s" help:"cut and reopen every connection this often; 0 never"`

	Topic func(fleet.Reading) string // if nil, the publisher's topic is used, with the ID of the bus
	Sent  func(fleet.Delivery)       // called for each published message; may be nil
}

// Run publishes the messages of a sender when they are due, until the duration is over or the context ends.
func Run(ctx context.Context, p *Publisher, s *fleet.Sender, cfg RunConfig) error {
	begin := time.Now()
	lastStorm := begin
	var first int64

	topic := cfg.Topic
	if topic == nil {
		topic = func(r fleet.Reading) string { return fmt.Sprintf(p.cfg.Topic, r.BusID) }
	}

	for {
		d := s.Next()
		if first == 0 {
			first = d.At
		}
		due := begin.Add(time.Duration(float64(d.At-first) / cfg.Speed))
		if cfg.Duration > 0 && due.Sub(begin) >= cfg.Duration {
			return nil
		}

		if err := SleepUntil(ctx, due); err != nil {
			return nil // a request to stop is not an error, and everything sent has been accounted for
		}

		if cfg.Storm > 0 && time.Since(lastStorm) >= cfg.Storm {
			lastStorm = time.Now()
			if err := p.reconnect(ctx); err != nil {
				return err
			}
		}

		if err := p.Publish(ctx, d.Reading.Bus, topic(d.Reading), d.Payload); err != nil {
			return nil
		}
		if cfg.Sent != nil {
			cfg.Sent(d)
		}
	}
}

// SleepUntil waits until due, or until ctx ends. It returns ctx.Err().
func SleepUntil(ctx context.Context, due time.Time) error {
	if d := time.Until(due); d > 0 { // a caller that is already late skips the timer
		routine.Pause(ctx, d)
	}
	return ctx.Err()
}

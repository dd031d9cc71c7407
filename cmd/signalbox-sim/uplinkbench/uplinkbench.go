// Package uplinkbench measures the mobile data of a bus: the bytes and packets between a real agent and a real node,
// with TLS, at one reading a second. Loss, reconnects and a carrier's rounding are not included.
package uplinkbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"signalbox/internal/certs"
	"signalbox/simulator/fleet"
	"signalbox/simulator/load"
	"signalbox/simulator/load/local"
)

// Config configures a run.
type Config struct {
	Settings []string      `yaml:"settings" default:"0s/5s,1s/5s,1200ms/5s,2200ms/15s,5200ms/15s,10s/30s" help:"LINGER/HEARTBEAT of each agent"`
	Warmup   time.Duration `yaml:"warmup" default:"20s" help:"time before the measurement"`
	Duration time.Duration `yaml:"duration" default:"3m" help:"length of the measurement"`
	Core     string        `yaml:"core" default:"bin/signalbox-core" help:"program of the node"`
	Edge     string        `yaml:"edge" default:"bin/signalbox-edge" help:"program of the agents"`
	Dir      string        `yaml:"dir" help:"empty directory for data and logs; empty = temporary"`
}

const (
	headerBytes  = 52 // per packet: the IPv4 header, and the TCP header with timestamps
	startTimeout = time.Minute
)

// Report has a row for each setting.
type Report struct {
	Config
	Used []Traffic
}

type run struct {
	Config
	node, broker string
	relays       []*relay
	stops        []func() error // cleanup functions, called in reverse order
}

// Run starts a node, a broker and an agent for each setting in cfg.Dir, and stops them after the measurement.
func Run(ctx context.Context, cfg Config) (_ *Report, err error) {
	r := &run{Config: cfg}
	defer func() {
		for _, v := range slices.Backward(r.stops) {
			err = errors.Join(err, v())
		}
	}()

	if err := r.start(ctx); err != nil {
		return nil, err
	}
	return r.measure(ctx)
}

func (r *run) start(ctx context.Context) error {
	if len(r.Settings) == 0 || r.Duration < time.Second {
		return errors.New("settings must not be empty, and duration must be at least 1s")
	}

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	if err := local.Secure(r.Dir, 1, agentName(0)); err != nil {
		return err
	}
	cores, err := local.StartCores(ctx, r.Core, r.Dir, 1, "")
	if err != nil {
		return err
	}
	r.node = cores.Addrs[0]
	r.stops = append(r.stops, cores.Stop)

	broker, err := local.StartBroker(ctx, r.Dir, false)
	if err != nil {
		return err
	}
	r.broker = broker.URL
	r.stops = append(r.stops, broker.Stop)

	for i, setting := range r.Settings {
		if err := r.startAgent(ctx, agentName(i), setting); err != nil {
			return fmt.Errorf("agent with settings %s: %w", setting, err)
		}
	}
	return nil
}

func agentName(i int) string { return fmt.Sprintf("b%04d", i+1) }

func topicOf(agent string) string { return "fleet/" + agent + "/telemetry" }

func (r *run) startAgent(ctx context.Context, name, setting string) error {
	linger, heartbeat, ok := strings.Cut(setting, "/")
	if !ok {
		return errors.New("write LINGER/HEARTBEAT, such as 1s/5s")
	}
	if err := r.issueCertificate(name); err != nil {
		return err
	}

	relay, err := startRelay(r.node)
	if err != nil {
		return err
	}
	r.relays = append(r.relays, relay)
	r.stops = append(r.stops, relay.listener.Close)

	agent, err := local.StartEdge(ctx, r.Edge, r.Dir, local.EdgeOptions{Name: name, Broker: r.broker,
		Topic: topicOf(name), Cores: []string{relay.listener.Addr().String()}, Linger: linger, Heartbeat: heartbeat})
	if err != nil {
		return err
	}
	r.stops = append(r.stops, agent.Stop)
	return nil
}

// issueCertificate writes an agent's certificate, signed by the CA that local.Secure has created, and that CA into the
// agent's folder.
func (r *run) issueCertificate(agent string) error {
	file := filepath.Join(r.Dir, certs.CAFile)
	ca, err := certs.ReadAuthority(file, filepath.Join(r.Dir, "ca.key"))
	if err != nil {
		return err
	}
	own, err := ca.Agent(agent, time.Now())
	if err != nil {
		return err
	}

	root, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	to := filepath.Join(r.Dir, agent, certs.Folder)
	return errors.Join(certs.Write(to, certs.CAFile, root), certs.Write(to, certs.AgentFile, own))
}

// measure publishes one reading a second for each agent, and reports the traffic after the warm-up.
func (r *run) measure(ctx context.Context) (*Report, error) {
	publisher, err := load.Connect(ctx, load.PublisherConfig{Broker: r.broker, ClientID: "buses", Connections: 1,
		InFlight: len(r.relays), Timeout: startTimeout})
	if err != nil {
		return nil, err
	}
	r.stops = append(r.stops, func() error { return publisher.Close(context.WithoutCancel(ctx)) })

	start := time.Now().Truncate(time.Millisecond)
	buses := fleet.New(fleet.Config{Seed: 1, Buses: len(r.relays), Routes: 1, Start: start, Interval: time.Second, Pace: 1})
	next := buses.Next()

	var samples [2][]Traffic // at the end of the warm-up, and at the end of the measurement
	for i, at := range []time.Time{start.Add(r.Warmup), start.Add(r.Warmup + r.Duration)} {
		for ; next.Time < at.UnixNano(); next = buses.Next() {
			if err := load.SleepUntil(ctx, time.Unix(0, next.Time)); err != nil {
				return nil, err
			}
			if err := publisher.Publish(ctx, next.Bus, topicOf(agentName(next.Bus)), fleet.AppendLine(nil, next)); err != nil {
				return nil, err
			}
		}

		for n, relay := range r.relays {
			t, err := relay.traffic()
			if err != nil {
				return nil, fmt.Errorf("agent with settings %s: %w", r.Settings[n], err)
			}
			samples[i] = append(samples[i], t)
		}
	}

	report := &Report{Config: r.Config}
	for n, after := range samples[1] {
		used := after.minus(samples[0][n])
		if after.connection != samples[0][n].connection {
			return nil, fmt.Errorf("agent with settings %s has reconnected: see its log, which dir keeps", r.Settings[n])
		}
		if used.Down == 0 {
			return nil, fmt.Errorf("agent with settings %s got no acknowledgement: raise duration", r.Settings[n])
		}
		report.Used = append(report.Used, used)
	}
	return report, nil
}

// Print writes the report.
func (r *Report) Print(out io.Writer) error {
	const month = 30 * 86400 // seconds
	perSecond := func(n uint64) float64 { return float64(n) / r.Duration.Seconds() }

	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "linger/heartbeat\tpackets/s: up\tdown\tempty\tbytes/s with headers\tMB in 30 days")
	for i, u := range r.Used {
		bytes := perSecond(u.Bytes + headerBytes*(u.Up+u.Down+u.Empty))
		fmt.Fprintf(t, "%s\t%.2f\t%.2f\t%.2f\t%.0f\t%.0f\n",
			r.Settings[i], perSecond(u.Up), perSecond(u.Down), perSecond(u.Empty), bytes, bytes*month/1e6)
	}
	return t.Flush()
}

package edge

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/spool"
	"signalbox/edge/wire"
	"signalbox/internal/certs"
	"signalbox/internal/logging"
)

// Config of an agent.
type Config struct {
	Agent       string   `yaml:"agent" default:"" help:"agent name, unique in the cluster; empty = the name in its certificate, or the hostname"`
	Core        []string `yaml:"core" default:"127.0.0.1:7400" help:"core nodes as host:port; the agent finds the leader through any of them"`
	DataDir     string   `yaml:"data_dir" default:"./data/edge" help:"directory of the spool, which holds acknowledged messages until the core has them"`
	Managed     bool     `yaml:"managed" json:",omitempty" help:"take mappings, batching settings and on-board rules from the core, see docs/fleet.md"`
	ParkOnStop  bool     `yaml:"park_on_stop" json:",omitempty" help:"the devices power down with this agent: after a clean stop it is parked, not offline"`
	AlertPrefix string   `yaml:"alert_prefix" default:"signalbox/onboard" help:"first topic levels of on-board alerts on the agent's broker"`

	Linger        time.Duration `yaml:"linger" default:"1s" help:"maximum wait to fill a batch; 1s saves bandwidth on a device, 0 minimizes latency on a gateway"`
	BatchReadings int           `yaml:"batch_readings" default:"1000" help:"number of readings that seals a batch before linger expires"`
	Heartbeat     time.Duration `yaml:"heartbeat" default:"5s" help:"interval of progress reports to the core, up to tripled while the whole cluster is idle; capped at 27s"`
	IdleAfter     time.Duration `yaml:"idle_after" default:"5s" help:"time without readings after which the agent reports its data as complete, apart from their usual delay"`
	LiveWindow    time.Duration `yaml:"live_window" default:"60s" help:"readings unsent for this long become backlog, which is sent behind live data and alerts only as late readings do, see docs/late-data.md"`
	LiveBytes     int           `yaml:"live_bytes" default:"33554432" help:"memory for unsent live readings (32 MiB is about a minute at 20,000 readings/s); the oldest beyond it are demoted to backlog and counted"`
	HoldDelay     time.Duration `yaml:"hold_delay" default:"20ms" help:"with linger 0: maximum wait for the core to accept another batch, so that one fsync covers both reading and batch"`
	MaxBackoff    time.Duration `yaml:"max_backoff" default:"30s" help:"maximum delay between attempts to reach the core, with jitter; a refused agent waits up to 30 times as long"`

	HTTP string      `yaml:"http" default:"127.0.0.1:7480" help:"address of /metrics and /healthz; empty = disabled"`
	TLS  certs.Files `yaml:"tls" help:"for the uplink; ca_file turns it on, and cert_file names the agent; empty = the files from signalbox-edge enroll"`

	MQTT    mqtt.Config     `yaml:"mqtt" help:"the MQTT source"`
	Sources []source.Config `yaml:"sources" help:"additional sources, see docs/sources.md. To disable MQTT, set mqtt: {brokers: []}"`
	Spool   spool.Config    `yaml:"spool" help:"disk queue of readings on their way to the core"`

	Watch    []string         `yaml:"watch" default:"#" help:"topic filters in which signalbox up reports unmapped topics; [] = none"`
	Ignore   []string         `yaml:"ignore" help:"topics that are never reported as unmapped"`
	LeftOut  []string         `yaml:"left_out" help:"fields that are unmapped on purpose; others are reported"`
	Mappings []decode.Mapping `yaml:"mappings" help:"topics and how to decode them; none = line protocol on fleet/+/telemetry, where signalbox-sim run publishes"`
	Reduce   wire.Reduce      `yaml:"reduce" json:",omitzero" help:"SQL that runs on the agent, see docs/reduce.md"`

	LogLevel  string `yaml:"log_level" json:"-" default:"info" help:"debug, info, warn or error"`
	LogFormat string `yaml:"log_format" json:"-" default:"text" help:"text (key=value) or json, one record per line"`

	// foundTLS is set if TLS names the files in data_dir because the operator has named none.
	foundTLS bool
}

// Validate returns everything that is wrong with the configuration.
func (c *Config) Validate() error {
	var errs []error
	if len(c.Core) == 0 {
		errs = append(errs, errors.New("core is empty: name at least one node as host:port"))
	}
	for _, node := range c.Core {
		if _, _, err := net.SplitHostPort(node); err != nil {
			errs = append(errs, fmt.Errorf("core: %q is not host:port, for example 10.0.0.1:7400", node))
		}
	}

	if len(c.Agent) > wire.MaxNameBytes {
		errs = append(errs, fmt.Errorf("agent is %d bytes long, at most %d are allowed", len(c.Agent), wire.MaxNameBytes))
	}
	if c.DataDir == "" {
		errs = append(errs, errors.New("data_dir is empty: the spool needs a directory"))
	}
	if c.Managed && (c.AlertPrefix == "" || strings.ContainsAny(c.AlertPrefix, "+#")) {
		errs = append(errs, fmt.Errorf("alert_prefix is %q, it must be a topic without + and #", c.AlertPrefix))
	}

	batching := wire.Settings{Linger: &c.Linger, BatchReadings: &c.BatchReadings, Heartbeat: &c.Heartbeat,
		IdleAfter: &c.IdleAfter, LiveWindow: &c.LiveWindow}
	errs = append(errs, batching.Validate(), logging.Settings{Level: c.LogLevel, Format: c.LogFormat}.Validate())
	for name, d := range map[string]time.Duration{"hold_delay": c.HoldDelay, "max_backoff": c.MaxBackoff} {
		if d < time.Millisecond {
			errs = append(errs, fmt.Errorf("%s is %v, at least 1ms is needed", name, d))
		}
	}
	if c.LiveBytes < 1<<16 {
		errs = append(errs, fmt.Errorf("live_bytes is %d, at least 65536 is needed", c.LiveBytes))
	}

	if err := c.TLS.Validate(); err != nil || (c.TLS.Cert != "" && c.TLS.CA == "") {
		errs = append(errs, errors.New("tls.cert_file needs tls.key_file and tls.ca_file"))
	}
	if _, err := decode.ParseTopics(append(c.Ignore[:len(c.Ignore):len(c.Ignore)], c.Watch...)); err != nil {
		errs = append(errs, fmt.Errorf("watch and ignore: %w", err))
	}

	if p, err := c.reduceProgram(); p == nil || !c.Managed { // a managed agent may get other mappings
		errs = append(errs, err)
	}
	_, err := decode.New(c.mappings())
	return errors.Join(append(errs, c.validateSources(), c.Spool.Validate(), err)...)
}

// Unread returns a function that reports whether a topic is neither mapped nor listed under ignore.
func (c *Config) Unread() func(topic string) bool {
	list := c.Ignore[:len(c.Ignore):len(c.Ignore)]
	for _, m := range c.mappings() {
		list = append(list, m.Topic)
	}
	known, _ := decode.ParseTopics(list)
	return func(topic string) bool { return !known.Has(topic) }
}

// Package corecmd turns the configuration of a core node into a running node. It is the only package that knows which
// sinks exist, and it knows nothing of how a node works. Every configuration key has a default and a description.
package corecmd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/datadir"
	"signalbox/core"
	"signalbox/core/memory"
	"signalbox/core/web/page"
	"signalbox/internal/certs"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
	"signalbox/sinks"
	"signalbox/sinks/cassandra"
	"signalbox/sinks/file"
	"signalbox/sinks/hbase"
	"signalbox/sinks/kafka"
	"signalbox/sinks/mqtt"
	"signalbox/sinks/postgres"
	"signalbox/sinks/sqlite"
)

// Config is the whole configuration of signalbox-core.
type Config struct {
	Core      core.Config     `yaml:",inline"`
	SQLite    sqliteConfig    `yaml:"sqlite" help:"local copy of all results, on every node"`
	MQTT      mqttConfig      `yaml:"mqtt" help:"alerts as MQTT messages; off without brokers"`
	Cassandra cassandraConfig `yaml:"cassandra" help:"results in Cassandra; off without hosts"`
	Kafka     kafkaConfig     `yaml:"kafka" help:"results and alerts in Kafka; off without brokers"`
	Postgres  postgresConfig  `yaml:"postgres" help:"results and alerts in PostgreSQL or TimescaleDB; off without url"`
	HBase     hbaseConfig     `yaml:"hbase" help:"results and alerts in HBase, through its REST gateway; off without url"`
	Files     file.Options    `yaml:"files" help:"results as files; off without dir"`

	Endpoints []endpointConfig `yaml:"endpoints" help:"HTTP endpoints, to which the table option endpoint sends rows; see docs/endpoints.md"`
}

type sqliteConfig struct {
	Enabled        bool `yaml:"enabled" default:"true" help:"write results to an embedded database"`
	sqlite.Options `yaml:",inline"`
}

type mqttConfig struct {
	mqtt.Options `yaml:",inline"`
	Markers      bool        `yaml:"markers" default:"true" help:"publish PREFIX/cluster/ID, to detect a shared prefix"`
	JobRows      bool        `yaml:"job_rows" default:"true" help:"false = jobs only correct retained rows"`
	Files        certs.Files `yaml:"tls" help:"for ssl:// brokers; ca_file turns it on"`
}

type cassandraConfig struct {
	cassandra.Options `yaml:",inline"`
	Security          cassandraTLS `yaml:"tls" help:"for clusters that require it; ca_file turns it on"`
}

type cassandraTLS struct {
	certs.Files `yaml:",inline"`
	ServerName  string `yaml:"server_name" help:"a name that the nodes' certificates have, if it is not in hosts"`
}

func openCassandra(cfg cassandraConfig) (sinks.Sink, error) {
	if name := cfg.Security.ServerName; name != "" {
		if cfg.TLS == nil {
			return nil, errcode.Errorf(errcode.Invalid, "cassandra: tls.server_name needs tls.ca_file")
		}
		cfg.TLS.ServerName = name
	}
	return cassandra.Open(cfg.Options)
}

type kafkaConfig struct {
	kafka.Options `yaml:",inline"`
	Files         certs.Files `yaml:"tls" help:"for brokers that require it; ca_file turns it on"`

	Transactions bool `yaml:"transactions" default:"true" help:"false for brokers without them"`
	CreateTopics bool `yaml:"create_topics" default:"true" help:"false makes rows wait for their topic"`
}

func openKafka(cfg kafkaConfig) (sinks.Sink, error) {
	cfg.NoTransactions = !cfg.Transactions
	cfg.NoTopicCreation = !cfg.CreateTopics
	return kafka.Open(cfg.Options)
}

type postgresConfig struct {
	postgres.Options `yaml:",inline"`
	Tables           []string `yaml:"tables" help:"only these tables; empty = all"`

	JobsWait bool `yaml:"jobs_wait" default:"true" help:"jobs wait for a slow server, so that _index stays in order"`
}

type hbaseConfig struct {
	hbase.Options `yaml:",inline"`
	Tables        []string    `yaml:"tables" help:"only these tables; empty = all"`
	Files         certs.Files `yaml:"tls" help:"for a gateway with a private CA"`
}

// clientTLS loads the TLS files for a connection to a sink. Naming a CA turns TLS on. Without any files it returns nil,
// for plain transport.
func clientTLS(f certs.Files) (*tls.Config, error) {
	if f == (certs.Files{}) {
		return nil, nil
	}
	if f.CA == "" {
		return nil, errcode.Errorf(errcode.Invalid, "tls.cert_file and tls.key_file need tls.ca_file")
	}
	out, _, err := f.Client()
	return out, err
}

// Command is signalbox-core, also used by the demo for its child processes.
func Command(use, version string) *cobra.Command {
	cfg := Config{}
	c := config.Command(use, "Run a core node", "SIGNALBOX_CORE_", &cfg, func(c *cobra.Command) error {
		return run(c.Context(), cfg, version, config.Logger(c, cfg.Logging()), c.ErrOrStderr())
	})
	c.Version = version
	c.Annotations = map[string]string{config.Logs: "true"}
	return c
}

// Options are what the calling program provides to a node, besides its configuration.
type Options struct {
	Version    string
	Log        io.Writer
	Conditions func() []condition.Condition // see core.Options
}

func (o Options) conditions() (all []condition.Condition) {
	if err := config.CheckTimeZone(); err != nil {
		all = condition.Each(condition.TimeZone, "", err.Error())
	}
	if o.Conditions != nil {
		all = append(all, o.Conditions()...)
	}
	return all
}

// Node is a core node with the sinks of its configuration.
type Node struct {
	*core.Node
	Results []string // names of the sinks
	release func()
}

// Open locks the data directory, opens the sinks and creates a node. Node.Run releases the lock when it returns.
func Open(cfg Config, opt Options) (*Node, error) {
	if err := cfg.Core.Validate(); err != nil { // before anything is written
		return nil, errcode.Errorf(errcode.Invalid, "%w", err)
	}

	limitMemory()
	release, err := datadir.Lock(cfg.Core.DataDir, "core node "+cfg.Core.NodeID)
	if err != nil {
		return nil, err
	}

	n := &Node{release: release}
	opened, err := openSinks(cfg)
	if err == nil {
		settings := strings.Builder{}
		config.Print(&settings, &cfg)
		n.Node, err = core.New(cfg.Core, core.Options{Sinks: opened, Page: page.Handler, Version: opt.Version,
			Settings: settings.String(), LogOutput: opt.Log, Conditions: opt.conditions})
		for _, s := range opened {
			n.Results = append(n.Results, s.Name())
			if err != nil {
				err = errors.Join(err, s.Close())
			}
		}
	}

	if err != nil {
		release()
		return nil, err
	}
	return n, nil
}

// Run serves until ctx ends.
func (n *Node) Run(ctx context.Context) error {
	defer n.release()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go memory.Pace(ctx)
	return n.Node.Run(ctx)
}

// Logging returns the settings of the log.
func (c *Config) Logging() logging.Settings {
	return logging.Settings{Level: c.Core.LogLevel, Format: c.Core.LogFormat}
}

func run(ctx context.Context, cfg Config, version string, log *slog.Logger, out io.Writer) error {
	n, err := Open(cfg, Options{Version: version, Log: logging.Writer(log)})
	if err != nil {
		return err
	}

	go func() {
		select {
		case <-n.Started():
			if cfg.Logging().JSON() {
				log.Info(strings.TrimSpace(greeting(cfg, version, n)))
			} else {
				fmt.Fprint(out, greeting(cfg, version, n))
			}
		case <-ctx.Done():
		}
	}()

	return n.Run(ctx)
}

// greeting describes the node's addresses, data directory and sinks, for a user who starts it by hand.
func greeting(cfg Config, version string, n *Node) string {
	text := fmt.Sprintf("signalbox-core %s: %s listens on %s\n  live page, API  %s\n  data            %s\n  results go to   %s\n",
		version, cfg.Core.NodeID, cfg.Core.Listen, n.URL(), cfg.Core.DataDir, cmp.Or(strings.Join(n.Results, ", "), "none"))
	if !n.IsOpen() {
		text += "  a token for you signalbox token create NAME --role admin --data-dir " + cfg.Core.DataDir + "\n"
	}
	return text
}

// openSinks opens the configured sinks. A sink that cannot be opened is a configuration error, but an unreachable
// server is not.
func openSinks(cfg Config) (out []sinks.Sink, err error) {
	defer func() {
		if err != nil {
			for _, s := range out {
				err = errors.Join(err, s.Close())
			}
		}
	}()

	openers := []struct {
		wanted bool
		open   func() (sinks.Sink, error)
	}{
		{cfg.SQLite.Enabled, func() (sinks.Sink, error) { return openSQLite(cfg) }},
		{cfg.Files.Dir != "", func() (sinks.Sink, error) { return file.Open(cfg.Files) }},
		{len(cfg.MQTT.Brokers) > 0, secured("mqtt", cfg.MQTT.Files, &cfg.MQTT.TLS,
			func() (sinks.Sink, error) { return openMQTT(cfg.MQTT) })},
		{len(cfg.Cassandra.Hosts) > 0, secured("cassandra", cfg.Cassandra.Security.Files, &cfg.Cassandra.TLS,
			func() (sinks.Sink, error) { return openCassandra(cfg.Cassandra) })},
		{len(cfg.Kafka.Brokers) > 0, secured("kafka", cfg.Kafka.Files, &cfg.Kafka.TLS,
			func() (sinks.Sink, error) { return openKafka(cfg.Kafka) })},
		{cfg.Postgres.URL != "", func() (sinks.Sink, error) { return openPostgres(cfg.Postgres) }},
		{cfg.HBase.URL != "", secured("hbase", cfg.HBase.Files, &cfg.HBase.TLS,
			func() (sinks.Sink, error) { return openHBase(cfg.HBase) })},
	}

	for _, o := range openers {
		if !o.wanted {
			continue
		}
		s, err := o.open()
		if err != nil {
			return out, err
		}
		out = append(out, s)
	}

	endpoints, err := openEndpoints(cfg.Endpoints)
	return append(out, endpoints...), err
}

func openSQLite(cfg Config) (sinks.Sink, error) {
	o := cfg.SQLite.Options
	o.Path = cmp.Or(o.Path, filepath.Join(cfg.Core.DataDir, "results.db"))
	return sqlite.OpenUnloaded(o)
}

func openPostgres(cfg postgresConfig) (sinks.Sink, error) {
	s, err := postgres.Open(cfg.Options)
	if err != nil {
		return nil, err
	}
	s.Select(cfg.Tables)
	if !cfg.JobsWait {
		s.LetJobsOutrun()
	}
	return s, nil
}

func openHBase(cfg hbaseConfig) (sinks.Sink, error) {
	s, err := hbase.Open(cfg.Options)
	if err == nil {
		s.Select(cfg.Tables)
	}
	return s, err
}

func openMQTT(cfg mqttConfig) (sinks.Sink, error) {
	for _, b := range cfg.Brokers {
		if u, err := url.Parse(b); err != nil || u.Host == "" {
			return nil, errcode.Errorf(errcode.Invalid,
				"mqtt.brokers: %q is not an address: write for example tcp://127.0.0.1:1883 or ssl://broker:8883", b)
		}
	}

	s, err := mqtt.Open(cfg.Options)
	if err == nil && !cfg.Markers {
		s.DisableMarkers()
	}
	if err == nil && !cfg.JobRows {
		s.DisableJobRows()
	}
	return s, err
}

// secured returns a function that loads a sink's TLS files into *to, and then calls open.
func secured(name string, files certs.Files, to **tls.Config, open func() (sinks.Sink, error)) func() (sinks.Sink, error) {
	return func() (_ sinks.Sink, err error) {
		if *to, err = clientTLS(files); err != nil {
			return nil, fmt.Errorf("%s: tls: %w", name, err)
		}
		return open()
	}
}

package mqtt

import (
	"fmt"
	"net/url"
	"time"

	"signalbox/internal/certs"
	"signalbox/internal/conceal"
	"signalbox/internal/mqttclient"
)

// Config configures the connection to the broker.
type Config struct {
	Brokers      []string         `yaml:"brokers" default:"tcp://127.0.0.1:1883" help:"alternative addresses of one broker, tried in turn: tcp://, ssl://, ws:// or wss://"`
	ClientID     string           `yaml:"client_id" default:"" help:"names the persistent session: must be stable and unique, also among projects on one host; empty = signalbox-edge-AGENT"`
	Username     string           `yaml:"username" default:"" help:"empty = anonymous"`
	Password     string           `yaml:"password" default:"" secret:"true" help:"value, file:PATH or env:NAME"`
	certs.Files  `yaml:",inline"` // for ssl:// and wss://; without ca_file the system's CAs are trusted
	ALPN         []string         `yaml:"alpn" json:",omitempty" help:"TLS application protocols, for example [mqtt]; empty = none, or what AWS IoT needs on port 443"`
	KeepAlive    time.Duration    `yaml:"keep_alive" default:"30s" help:"keep-alive interval; a dead connection is detected after 1.5 intervals"`
	WriteTimeout time.Duration    `yaml:"write_timeout" default:"10s" help:"timeout of a write to the broker"`
	MaxBackoff   time.Duration    `yaml:"max_backoff" default:"30s" help:"maximum delay between connection attempts, with jitter"`
	BehindProxy  bool             `yaml:"behind_proxy" json:",omitempty" default:"false" help:"a proxy or load balancer ends connections to the broker: those that lasted 10s are not taken for a second client with the same ID, and are replaced at once"`
}

// Validate returns what is wrong with the configuration.
func (c *Config) Validate() error {
	for _, b := range c.Brokers {
		if u, err := url.Parse(b); err != nil || u.Host == "" {
			return fmt.Errorf("mqtt.brokers: %q is not an address: write for example tcp://127.0.0.1:1883 or ssl://broker:8883",
				conceal.Origin(b))
		}
	}

	switch {
	case len(c.Brokers) == 0:
		return fmt.Errorf("mqtt.brokers is empty: name at least one, like tcp://127.0.0.1:1883")
	case c.Files.Validate() != nil:
		return fmt.Errorf("mqtt.cert_file and mqtt.key_file must be set together")
	case c.KeepAlive < time.Second || c.WriteTimeout < time.Second || c.MaxBackoff < time.Second:
		return fmt.Errorf("mqtt.keep_alive, write_timeout and max_backoff must be at least 1s")
	}
	return nil
}

// Redacted returns the brokers without their secrets, for logs and messages.
func (c *Config) Redacted() (out []string) {
	for _, b := range c.Brokers {
		out = append(out, conceal.Origin(b))
	}
	return out
}

// client returns the options of a connection.
func (c *Config) client() (*mqttclient.Options, error) {
	conf, _, err := c.Client()
	if err != nil {
		return nil, fmt.Errorf("mqtt: %w", err)
	}

	return &mqttclient.Options{
		Brokers:        c.Brokers,
		ClientID:       c.ClientID,
		Username:       c.Username,
		Password:       c.Password,
		TLS:            conf,
		ALPN:           c.ALPN,
		ConnectTimeout: 10 * time.Second,
		WriteTimeout:   c.WriteTimeout,
		KeepAlive:      c.KeepAlive,
	}, nil
}

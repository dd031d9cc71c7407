package source

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strings"

	"signalbox/internal/certs"
	"signalbox/internal/conceal"
	"signalbox/internal/spelling"
)

// Config configures a source. docs/sources.md has an example of each kind.
type Config struct {
	URL         string           `yaml:"url" help:"server to read from, for example kafka://10.0.0.5:9092; see docs/sources.md"`
	Listen      string           `yaml:"listen" help:"address to listen on, instead of url: http://127.0.0.1:8086, tcp://0.0.0.0:5170, udp:// or zmq://"`
	Name        string           `yaml:"name" help:"identifies the stored positions and labels logs and metrics; empty = the address"`
	Topics      []string         `yaml:"topics" help:"Kafka topics, RabbitMQ queues and streams, Kinesis streams or ZeroMQ subscriptions"`
	Topic       string           `yaml:"topic" help:"topic that mappings see; {topic} is the source's own, {key} the record key; empty = {topic}"`
	Start       string           `yaml:"start" default:"oldest" help:"where to start on the very first connection: oldest or newest"`
	Group       string           `yaml:"group" help:"Kafka: consumer group; agents of one group share the partitions. Empty = signalbox-AGENT"`
	Number      string           `yaml:"number" help:"ZeroMQ, UDP, TCP: text that precedes the sender's sequence number, for example seq; gaps are counted as lost"`
	Username    string           `yaml:"username" help:"user name at the server; with listen, the one that senders must use"`
	Password    string           `yaml:"password" secret:"true" help:"password or token: value, file:PATH or env:NAME. With listen: http://, the one that senders must use"`
	SASL        string           `yaml:"sasl" json:",omitempty" help:"Kafka: SCRAM-SHA-512, SCRAM-SHA-256 or PLAIN; empty = try them in this order"`
	Registry    string           `yaml:"registry" json:",omitempty" secret:"true" help:"Kafka: schema registry, http(s)://[USER:PASSWORD@]HOST:PORT, or file:PATH or env:NAME; its records reach mappings as JSON"`
	Framing     string           `yaml:"framing" json:",omitempty" help:"UDP: lines or datagram; empty = by the mapping's format. TCP: lines requires a newline after the last line too"`
	certs.Files `yaml:",inline"` // for TLS
}

// schemes says for each URL scheme whether it is valid in url and in listen, and whether only the full agent includes
// it.
var schemes = map[string]struct{ url, listen, fullAgentOnly bool }{
	"http":    {url: true, listen: true, fullAgentOnly: true},
	"https":   {url: true, listen: true, fullAgentOnly: true},
	"tcp":     {listen: true},
	"udp":     {listen: true},
	"lines":   {url: true},
	"kafka":   {url: true, fullAgentOnly: true},
	"kafkas":  {url: true, fullAgentOnly: true},
	"amqp":    {url: true, fullAgentOnly: true},
	"amqps":   {url: true, fullAgentOnly: true},
	"kinesis": {url: true, fullAgentOnly: true},
	"zmq":     {url: true, listen: true, fullAgentOnly: true},
}

// framings lists the valid values of Config.Framing for each scheme.
var framings = map[string][]string{"udp": {"lines", "datagram"}, "tcp": {"lines"}, "lines": {"lines"}}

// Address returns the URL that the source connects to or listens on.
func (c *Config) Address() string { return cmp.Or(c.URL, c.Listen) }

// Called returns the name of the source in logs and metrics. It contains no secret.
func (c *Config) Called() string { return cmp.Or(c.Name, conceal.Origin(c.Address())) }

// Secrets returns the parts of the source's address and login that a server's answer may quote.
func (c *Config) Secrets() *conceal.Secrets {
	all := &conceal.Secrets{}
	all.AddURL(c.Address())
	all.AddLogin(c.Username, c.Password)
	return all
}

// StorageKey is the name under which the spool keeps the source's positions. It may contain a token: never show it.
func (c *Config) StorageKey() string {
	if c.Name != "" {
		return c.Name
	}
	if u, err := url.Parse(c.Address()); err == nil {
		u.User = nil
		return u.String()
	}
	return c.Address()
}

// Parse parses the address, and checks that its scheme can be used in url or listen, whichever is set.
func (c *Config) Parse() (*url.URL, error) {
	text := c.Address()
	switch {
	case text == "":
		return nil, errors.New(
			"url and listen are empty: name a source, for example url: kafka://10.0.0.5:9092, or listen: http://127.0.0.1:8086")
	case c.URL != "" && c.Listen != "":
		return nil, errors.New("url and listen are both set: a source either connects or listens; declare two sources")
	}

	u, err := url.Parse(text)
	text = conceal.Origin(text)
	if err != nil || !strings.Contains(text, "://") {
		return nil, fmt.Errorf("%q is not an address: write KIND://HOST:PORT, for example kafka://10.0.0.5:9092", text)
	}

	k, ok := schemes[u.Scheme]
	switch {
	case slices.Contains([]string{"mqtt", "mqtts", "ssl", "ws", "wss"}, u.Scheme) || (u.Scheme == "tcp" && c.URL != ""):
		return nil, fmt.Errorf("%s: sources cannot read MQTT. An agent reads one broker, set in mqtt.brokers. "+
			"For a second broker, run a second agent or bridge it to the first (docs/sources.md). For a TCP server "+
			"that sends lines, write lines://%s", text, u.Host)
	case !ok:
		near := slices.MinFunc(slices.Sorted(maps.Keys(schemes)), func(a, b string) int {
			return spelling.Distance(a, u.Scheme) - spelling.Distance(b, u.Scheme)
		})
		return nil, fmt.Errorf("%s: unknown source type %s://. Did you mean %s://? docs/sources.md lists them", text,
			u.Scheme, near)
	case c.Listen != "" && !k.listen:
		return nil, fmt.Errorf("%s: a %s source cannot listen: write url instead of listen", text, u.Scheme)
	case c.URL != "" && !k.url:
		return nil, fmt.Errorf("%s: a %s source listens: write listen instead of url", text, u.Scheme)
	}

	if c.Listen != "" {
		if _, port, err := net.SplitHostPort(u.Host); err != nil || port == "" {
			return nil, fmt.Errorf("%s: the port is missing: write for example %s://127.0.0.1:5170", text, u.Scheme)
		}
	}
	return u, nil
}

// Validate returns what is wrong with the configuration.
func (c *Config) Validate() error {
	u, err := c.Parse()
	switch {
	case err != nil:
	case c.SASL+c.Registry != "" && !strings.HasPrefix(u.Scheme, "kafka"):
		err = fmt.Errorf("%s: sasl and registry are settings of Kafka sources", c.Called())
	case c.Framing != "" && !slices.Contains(framings[u.Scheme], c.Framing):
		err = fmt.Errorf("%s: framing is %q: udp:// takes lines or datagram, tcp:// and lines:// take lines", c.Called(), c.Framing)
	case c.Start != "" && c.Start != "oldest" && c.Start != "newest":
		err = fmt.Errorf("%s: start is %q, it must be oldest or newest", c.Called(), c.Start)
	case c.Files.Validate() != nil:
		err = fmt.Errorf("%s: cert_file and key_file must be set together", c.Called())
	}
	return err
}

// Message returns the topic that mappings see for a message, by filling the Topic template with the source's own topic
// and the record key.
func (c *Config) Message(topic, key string) string {
	if c.Topic == "" || c.Topic == "{topic}" {
		return topic
	}
	return strings.NewReplacer("{topic}", topic, "{key}", key).Replace(c.Topic)
}

// Open creates the source that a configuration describes.
func (ks Kinds) Open(c Config, env Env) (Source, error) {
	u, err := c.Parse()
	if err != nil {
		return nil, err
	}

	kind := u.Scheme
	if c.Listen != "" {
		kind = "listen " + kind
	}
	open := ks[kind]
	if open == nil && schemes[u.Scheme].fullAgentOnly {
		return nil, fmt.Errorf("%s: signalbox-edge does not include the %s source. Use the full agent: signalbox agent",
			c.Called(), u.Scheme)
	}
	if open == nil {
		return nil, fmt.Errorf("%s: this program has no source %s", c.Called(), kind)
	}

	s, err := open(c, env)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Called(), err)
	}
	return s, nil
}

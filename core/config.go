package core

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"signalbox/core/auth/sso"
	"signalbox/core/cluster/members"
	"signalbox/core/reference/rowsource"
	"signalbox/engine"
	"signalbox/internal/certs"
	"signalbox/internal/logging"
	"signalbox/raftstore"
)

// Config is a node's configuration. Every key has a default that is right for a single node on loopback.
type Config struct {
	NodeID      string   `yaml:"node_id" default:"core1" help:"name of this node; one of peers"`
	Listen      string   `yaml:"listen" default:"127.0.0.1:7400" help:"address for agents, API, web UI and Raft; a non-loopback address requires certificates"`
	AgentListen string   `yaml:"agent_listen" help:"additional address that serves agents only, for exposure to a mobile network"`
	Postgres    string   `yaml:"postgres_listen" help:"additional address for PostgreSQL clients, such as 0.0.0.0:5432; listen accepts them too"`
	HTTP        string   `yaml:"http" help:"plain = a node with a certificate also serves the web UI and API without TLS, for private networks; tokens are still required, and agents and nodes still use TLS"`
	Peers       []string `yaml:"peers" help:"initial members (usually one or three) as id=host:port, identical on all nodes; empty = single node. Change membership later with signalbox cluster"`
	DataDir     string   `yaml:"data_dir" default:"./data/core" help:"persistent directory for the Raft log, snapshots, history and outbox"`

	AgentAddresses []string `yaml:"agent_addresses" help:"public HOST:PORT addresses of a load balancer or NAT in front of the nodes; invitations name them, and agents get no leader hints"`

	LogLevel  string `yaml:"log_level" default:"info" help:"minimum log level: debug, info, warn or error"`
	LogFormat string `yaml:"log_format" default:"text" help:"text (key=value) or json, one record per line"`

	TLSCert string `yaml:"tls_cert" help:"server and client certificate of this node (PEM), reloaded on change; empty = DATA_DIR/tls/node.pem if it exists"`
	TLSKey  string `yaml:"tls_key" help:"private key for tls_cert (PEM)"`
	TLSCA   string `yaml:"tls_ca" help:"CA certificate for nodes and agents (PEM)"`

	Heartbeat time.Duration `yaml:"heartbeat" default:"500ms" help:"Raft heartbeat timeout; followers start an election after one to two times this, so failover takes about a second"`
	TickEvery time.Duration `yaml:"tick_every" default:"500ms" help:"interval at which cluster time advances without readings, and so the precision of timeouts; an idle cluster stretches it up to 8s, unless it is below 500ms"`

	IdleTimeout time.Duration `yaml:"idle_timeout" default:"30s" help:"watermarks stop waiting for an agent that is silent this long; a change takes effect once all reachable voters have it"`
	MaxAgents   int           `yaml:"max_agents" default:"100000" help:"maximum number of agents, about 2 KB each; a change takes effect once all reachable voters have it"`
	MaxKeys     int           `yaml:"max_keys" default:"1048576" help:"maximum keys per query, about 300 bytes each (twice that before garbage collection); further keys are rejected as state_limit; a change takes effect once all reachable voters have it"`
	OutboxBytes int64         `yaml:"outbox_bytes" default:"1073741824" help:"buffer for results while a sink is unreachable; on overflow the oldest are dropped and counted; all nodes follow the leader's value"`

	SnapshotEntries uint64        `yaml:"snapshot_entries" default:"8192" given:"SnapshotEntriesGiven" help:"log entries between snapshots; a busy node takes them sooner, unless this is above 8192; if unset, large ones may come later; higher values lengthen crash recovery"`
	SnapshotEvery   time.Duration `yaml:"snapshot_every" default:"30s" help:"how often the node checks whether a snapshot is due"`
	TrailingEntries uint64        `yaml:"trailing_entries" default:"4096" help:"log entries retained after a snapshot for lagging followers; below 1000, a partitioned leader may be unable to rejoin"`

	QueryConcurrent int           `yaml:"query_concurrent" default:"4" help:"concurrent long queries per node, plus as many short ones; 64 more can queue; each may use query_bytes"`
	QueryTimeout    time.Duration `yaml:"query_timeout" default:"30s" help:"time limit per query; queries never block ingestion or alerts"`
	QueryRows       int           `yaml:"query_rows" default:"5000000" help:"maximum rows that one query operator holds in memory"`
	QueryBytes      int64         `yaml:"query_bytes" default:"536870912" help:"memory limit per query; all queries together may use twice this"`

	Tokens       []DeclaredToken `yaml:"tokens" help:"declared access tokens, each with name, role and secret (file:PATH is reread on change); set the same on all nodes"`
	AllowedHosts []string        `yaml:"allowed_hosts" help:"additional Host names accepted without TLS, such as a proxy's; IP addresses, localhost and the names in listen and peers are always accepted"`

	Backup  Backups `yaml:"backup" help:"scheduled cluster backups, taken by the leader"`
	History History `yaml:"history" help:"raw readings stored on every node, for queries and backfill"`
	Archive Archive `yaml:"archive" help:"continuous Parquet archive of raw readings, written by the leader"`
	Sources Sources `yaml:"sources" help:"databases and URLs that static tables poll, each with name, and url or hosts; see docs/reference-data.md; set the same on all nodes"`

	OIDC        sso.Config `yaml:"oidc" help:"single sign-on for the web UI"`
	ExternalURL string     `yaml:"external_url" help:"public URL of the web UI, with any path prefix, for links in notifications and single sign-on; empty = listen, unless that is loopback"`

	FeatureLevel int    `yaml:"feature_level" default:"0" help:"pins the feature level during an upgrade, so that nodes can be rolled back; 0 = raise it once all nodes are upgraded"`
	Generation   uint32 `yaml:"generation" default:"0" help:"increase on all nodes after a permanent loss of quorum: one node with data starts a new cluster, and empty nodes join it"`

	// SnapshotEntriesGiven makes SnapshotEntries binding even if it equals the default.
	SnapshotEntriesGiven bool `yaml:"-"`
}

// Sources lists the databases and URLs that static tables can poll.
type Sources = rowsource.Sources

// Backups configures scheduled backups. S3 credentials come from the standard environment variables, or from the file
// that those name.
type Backups struct {
	To    string        `yaml:"to" help:"directory (preferably on another machine) or s3://BUCKET/PREFIX; empty = no backups"`
	Every time.Duration `yaml:"every" default:"24h" help:"time between backups; if all machines are lost, newer readings survive only on the agents"`
	Keep  int           `yaml:"keep" default:"7" help:"number of backups of this cluster to retain"`
	// Readings is in bytes.
	Readings int64 `yaml:"readings" default:"1073741824" help:"bytes of recent history to include; 0 = none. Table results are always included"`
}

// History configures the retention of raw readings.
type History struct {
	Keep  time.Duration `yaml:"keep" default:"720h" help:"retention of raw readings; 0 disables history"`
	Bytes int64         `yaml:"bytes" default:"0" help:"disk quota in data_dir, beyond which the oldest readings are deleted; 0 = up to 80 % of the space that other files leave"`
}

// findCertificates uses the files that `signalbox cert node` has written, unless the configuration names other files.
func (c *Config) findCertificates() {
	namesNoFiles := c.TLSCert == "" && c.TLSKey == "" && c.TLSCA == ""
	if namesNoFiles && c.DataDir != "" {
		f := certs.In(filepath.Join(c.DataDir, certs.Folder), certs.NodeFile)
		c.TLSCert = f.Cert
		c.TLSKey = f.Key
		c.TLSCA = f.CA
	}
}

// Validate checks everything and reports all problems together.
func (c *Config) Validate() error {
	c.findCertificates()
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("core: "+format, args...)) }

	if c.NodeID == "" || strings.ContainsAny(c.NodeID, "=@, ") {
		bad("node_id %q: want a name without spaces, '=', '@' and ','", c.NodeID)
	}
	if err := c.logging().Validate(); err != nil {
		bad("%w", err)
	}
	if c.DataDir == "" {
		bad("data_dir is empty")
	}

	c.validateAddresses(bad)
	if peers, err := c.peers(); err != nil {
		errs = append(errs, err)
	} else {
		for _, p := range peers {
			h, _, err := net.SplitHostPort(p.Addr)
			if err != nil {
				bad("peers: %s=%s: want id=host:port", p.Name, p.Addr)
			} else if c.countTLSFiles() == 0 && !isLoopback(h) && len(peers) > 1 {
				bad("peers: %s=%s is not on loopback and there is no TLS: set tls_cert, tls_key and tls_ca", p.Name, p.Addr)
			}
		}
	}

	for _, d := range []struct {
		key      string
		v, least time.Duration
	}{
		{"heartbeat", c.Heartbeat, 20 * time.Millisecond},
		{"tick_every", c.TickEvery, 10 * time.Millisecond},
		{"idle_timeout", c.IdleTimeout, time.Second},
		{"snapshot_every", c.SnapshotEvery, 50 * time.Millisecond},
	} {
		if d.v < d.least {
			bad("%s %s: must be at least %s", d.key, d.v, d.least)
		}
	}

	if c.Backup.To != "" && (c.Backup.Every < time.Minute || c.Backup.Keep < 1) {
		bad("backup.every must be at least 1m, backup.keep at least 1")
	}
	errs = append(errs, c.Archive.validate(c.History), c.OIDC.Validate(), c.Sources.Validate())
	_, tokenErrs := c.declaredTokens()
	errs = append(errs, tokenErrs...)

	validQueryCounts := c.QueryConcurrent >= 1 && c.QueryRows >= 1
	if !validQueryCounts || c.QueryBytes < 1<<20 || c.QueryTimeout < time.Second {
		bad("query_concurrent and query_rows must be at least 1, query_bytes at least 1048576, query_timeout at least 1s")
	}
	if c.FeatureLevel != 0 {
		if err := engine.Known(c.FeatureLevel); err != nil {
			bad("feature_level %d: this version supports %d to %d", c.FeatureLevel, engine.FirstLevel, engine.Level)
		}
	}
	validCounts := c.MaxAgents >= 1 && c.MaxKeys >= 1 && c.SnapshotEntries >= 1
	if !validCounts || c.OutboxBytes < 1<<20 {
		bad("max_agents, max_keys and snapshot_entries must be at least 1, outbox_bytes at least 1048576")
	}

	return errors.Join(errs...)
}

// validateAddresses reports each listen or agent address that is malformed, or would be exposed without TLS.
func (c *Config) validateAddresses(bad func(format string, args ...any)) {
	host, _, err := net.SplitHostPort(c.Listen)
	if err != nil {
		bad("listen %q: want host:port: %v", c.Listen, err)
	}

	tlsFiles := c.countTLSFiles()
	exposed := err == nil && !isLoopback(host)
	switch {
	case tlsFiles != 0 && tlsFiles != 3:
		bad("tls_cert, tls_key and tls_ca must be given together")
	case exposed && tlsFiles == 0 && c.HTTP != plainHTTP:
		bad("listen %s: other machines need certificates: `signalbox cert node` makes them, for %s. For the web UI "+
			"on a private network without them, set `http: plain`. Or listen on 127.0.0.1", c.Listen,
			filepath.Join(c.DataDir, certs.Folder))
	}
	if c.HTTP != "" && c.HTTP != plainHTTP {
		bad("http: %q: the only choice is %s", c.HTTP, plainHTTP)
	}

	for _, x := range []struct {
		key, addr, who string
		plain          bool // the port may be exposed without certificates
	}{
		{"agent_listen", c.AgentListen, "agents", false},
		// A node that listens on loopback asks for no token, so its PostgreSQL port must not be exposed.
		{"postgres_listen", c.Postgres, "clients", c.HTTP == plainHTTP && !isLoopback(host)},
	} {
		if x.addr == "" {
			continue
		}
		if h, _, err := net.SplitHostPort(x.addr); err != nil {
			bad("%s %q: want host:port: %v", x.key, x.addr, err)
		} else if tlsFiles == 0 && !isLoopback(h) && !x.plain {
			bad("%s %s: %s of other machines need TLS: `signalbox cert node` makes the certificates", x.key, x.addr, x.who)
		}
	}

	for _, addr := range c.AgentAddresses {
		if !isDialable(addr) {
			bad("agent_addresses: %q: want the HOST:PORT that agents connect to, such as iot.example.org:7401", addr)
		}
	}
}

// countTLSFiles returns how many of tls_cert, tls_key and tls_ca are set.
func (c *Config) countTLSFiles() (n int) {
	for _, f := range []string{c.TLSCert, c.TLSKey, c.TLSCA} {
		if f != "" {
			n++
		}
	}
	return n
}

// externalURL returns the base URL for links in notifications, without a trailing slash. It returns "" if the node has
// no address that another machine could open.
func (c *Config) externalURL() string {
	url := strings.TrimSuffix(c.ExternalURL, "/")
	host, _, _ := net.SplitHostPort(c.Listen)
	switch {
	case url != "" && !strings.Contains(url, "://"):
		// Phones and Alertmanager need a URL with a scheme.
		if c.TLSCert == "" {
			return "http://" + url
		}
		return "https://" + url
	case url != "" || isLoopback(host) || isWildcardHost(host):
		return url
	case c.TLSCert != "":
		return "https://" + c.Listen
	}
	return "http://" + c.Listen
}

// plainHTTP is the value of the http setting that serves the web UI and the API without TLS.
const plainHTTP = "plain"

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func isDialable(addr string) bool {
	host, port, _ := net.SplitHostPort(addr) // after an error both are empty
	number, err := strconv.ParseUint(port, 10, 16)
	validHost := !isWildcardHost(host) && !strings.ContainsAny(host, "/ ")
	return validHost && err == nil && number > 0
}

// isWildcardHost reports whether a listen host is a wildcard, which stands for all addresses of this machine.
func isWildcardHost(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// peers returns the initial members in the configured order, or only this node if none are configured.
func (c *Config) peers() ([]members.Peer, error) {
	var out []members.Peer
	self := false
	for _, p := range c.Peers {
		if strings.TrimSpace(p) == "" {
			continue
		}
		id, addr, ok := strings.Cut(strings.TrimSpace(p), "=")
		if !ok || id == "" || addr == "" {
			return nil, fmt.Errorf("core: peers: %q: want id=host:port", p)
		}
		out = append(out, members.Peer{Name: id, Addr: addr})
		self = self || id == c.NodeID
	}

	switch {
	case len(out) == 0:
		return []members.Peer{{Name: c.NodeID, Addr: c.Listen}}, nil
	case !self:
		return nil, fmt.Errorf("core: peers: node_id %s is not among them", c.NodeID)
	}
	return out, nil
}

// transport loads the certificates. Without any it returns the zero value, which disables TLS.
func (c *Config) transport() (raftstore.TLS, error) {
	if c.TLSCert == "" {
		return raftstore.TLS{}, nil
	}

	files := certs.Files{CA: c.TLSCA, Cert: c.TLSCert, Key: c.TLSKey}
	server, err := files.Server()
	if err != nil {
		return raftstore.TLS{}, fmt.Errorf("core: tls: %w", err)
	}
	client, own, err := files.EachTime()
	if err != nil {
		return raftstore.TLS{}, fmt.Errorf("core: tls: %w", err)
	}

	peers, err := c.peers()
	if err != nil {
		return raftstore.TLS{}, err
	}
	for _, p := range peers {
		if p.Name == c.NodeID && len(peers) > 1 && own.Current().Leaf.VerifyHostname(members.Host(p.Addr)) != nil {
			return raftstore.TLS{}, fmt.Errorf("core: tls_cert %s is not for %s, the address of %s in peers: "+
				"the other nodes would refuse it; it needs a subject alternative name", c.TLSCert, members.Host(p.Addr), c.NodeID)
		}
	}
	return raftstore.TLS{Server: server, Client: client}, nil
}

// newestLevel returns the highest feature level that this node accepts: feature_level if it is set, and otherwise the
// newest level that the program supports.
func (c *Config) newestLevel() int { return cmp.Or(c.FeatureLevel, engine.Level) }

const (
	// replayTarget is how long the replay after a crash should take.
	replayTarget = 5 * time.Second
	// defaultSnapshotEntries is the default of snapshot_entries. A higher value asks for fewer writes instead.
	defaultSnapshotEntries = 8192
)

func (c *Config) snapshots() raftstore.Snapshots {
	s := raftstore.Snapshots{Interval: c.SnapshotEvery, Entries: c.SnapshotEntries, Trailing: c.TrailingEntries}
	if c.SnapshotEntries <= defaultSnapshotEntries {
		s.Replay = replayTarget
	}
	s.Postpone = c.SnapshotEntries == defaultSnapshotEntries && !c.SnapshotEntriesGiven
	return s
}

func (c *Config) logging() logging.Settings {
	return logging.Settings{Level: c.LogLevel, Format: c.LogFormat}
}

// Package rowsource reads the rows of a static table from a source that core.yaml names: PostgreSQL, Cassandra, or an
// HTTP URL of CSV or JSON.
//
// A read returns either the complete result, in the table's columns, or an error. It is bounded by a timeout and a size
// limit, and no error quotes a credential. The package never writes to a source. It knows nothing about keys, schedules
// or the Raft log.
package rowsource

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"signalbox/engine/column"
	"signalbox/engine/static/values"
	"signalbox/internal/certs"
	"signalbox/internal/secretfile"
	"signalbox/internal/zone"
)

// defaultTimeout bounds one poll.
const defaultTimeout = 30 * time.Second

// Config is one source. docs/reference-data.md describes the keys.
type Config struct {
	Name     string        `yaml:"name" help:"name in the table option source"`
	URL      string        `yaml:"url" secret:"true" reload:"true" help:"postgres://… or https://…"`
	Username string        `yaml:"username" help:"for Cassandra or HTTP"`
	Password string        `yaml:"password" secret:"true" reload:"true" help:"for HTTP without username, a bearer token"`
	TLS      TLS           `yaml:"tls" help:"for Cassandra or HTTP"`
	Timeout  time.Duration `yaml:"timeout" default:"30s" help:"time limit of one poll"`
	TimeZone string        `yaml:"time_zone" help:"converts between its local times and instants, such as Europe/Vienna"`

	Headers     map[string]string `yaml:"headers" secret:"true" reload:"true" help:"HTTP: request headers, such as an API key"`
	Rows        string            `yaml:"rows" help:"HTTP: path of the list of rows in a JSON object, such as data.items"`
	FirstPage   bool              `yaml:"first_page" help:"HTTP: true takes the first page for the whole table"`
	DecimalMark string            `yaml:"decimal_mark" help:"HTTP: . or , for numbers such as 1,250"`
	DateOrder   string            `yaml:"date_order" help:"HTTP: dmy, mdy or ymd for dates such as 1/4/2027"`

	Hosts       []string `yaml:"hosts" help:"Cassandra: contact points, instead of url"`
	Port        int      `yaml:"port" default:"9042" help:"Cassandra: CQL port"`
	Keyspace    string   `yaml:"keyspace" help:"Cassandra: for tables that a query does not qualify"`
	Consistency string   `yaml:"consistency" default:"LOCAL_QUORUM" help:"Cassandra: read consistency level"`
	LocalDC     string   `yaml:"local_dc" help:"Cassandra: prefer nodes of this data centre; empty = that of the first contact point"`

	// Dial lets tests on virtual time connect an HTTP source. If it is nil, the network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error) `yaml:"-"`
}

// TLS is how a source is verified, and how this node identifies itself.
type TLS struct {
	certs.Files `yaml:",inline"`
	ServerName  string `yaml:"server_name" help:"Cassandra: a name that the nodes' certificates have, if it is not in hosts"`
}

// Sources lists the sources of one node.
type Sources []Config

// Find returns the source with the given name, ignoring case, or nil.
func (s Sources) Find(name string) *Config {
	for i := range s {
		if strings.EqualFold(s[i].Name, name) {
			return &s[i]
		}
	}
	return nil
}

var validName = regexp.MustCompile(`^[\pL\d_.-]+$`)

// Validate reports all mistakes together. It contacts no server.
func (s Sources) Validate() error {
	var errs []error
	for i := range s {
		c := &s[i]
		_, err := c.driver()
		switch {
		case !validName.MatchString(c.Name):
			err = errors.New("each needs a name of letters, digits, _, - and ., such as erp")
		case s.Find(c.Name) != c:
			err = errors.New("another source has the same name")
		case c.Timeout < 0:
			err = errors.New("timeout must be a positive duration, such as 30s")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("core: sources: %q: %w", c.Name, err))
		}
	}
	return errors.Join(errs...)
}

// Check reports why this node could not poll a table with these options. It contacts no server.
func (s Sources) Check(name, query string) error {
	_, err := s.open(name, query)
	return err
}

// open returns a driver for a source, after checking that the query suits the kind of source. It opens no connection.
func (s Sources) open(name, query string) (driver, error) {
	c := s.Find(name)
	if c == nil {
		return nil, fmt.Errorf("core.yaml has no source %q%s; add it under sources on every node, and restart them",
			name, s.alternatives())
	}
	d, err := c.driver()
	if err != nil {
		return nil, fmt.Errorf("source %s: %w", c.Name, err)
	}

	_, isCassandra := d.(*cassandraDriver)
	switch _, isHTTP := d.(*httpDriver); {
	case isHTTP && query != "":
		return nil, fmt.Errorf("the source %s is an HTTP URL, which takes no query; remove that option", c.Name)
	case !isHTTP && query == "":
		return nil, fmt.Errorf("the source %s is a database; add the option query 'SELECT …'", c.Name)
	case isCassandra && !beginsWithSelect.MatchString(query):
		return nil, fmt.Errorf("the source %s is Cassandra, so the query must begin with SELECT, without a comment "+
			"before it", c.Name)
	}
	return d, nil
}

// alternatives lists the names of all sources, for an error message.
func (s Sources) alternatives() string {
	var names []string
	for _, c := range s {
		names = append(names, c.Name)
	}
	if names == nil {
		return ""
	}
	return " (it has " + strings.Join(names, ", ") + ")"
}

// driver talks to one kind of server. Creating a driver opens no connection.
type driver interface {
	fetch(ctx context.Context, r Request) (*column.Batch, error)
	close()
}

// driver validates the config and returns its driver. Each call reads the secrets and the certificates again.
func (c Config) driver() (_ driver, err error) {
	if c.URL, err = secretfile.Read(c.URL); err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}
	if c.Password, err = secretfile.Read(c.Password); err != nil {
		return nil, fmt.Errorf("password: %w", err)
	}
	if _, _, err := c.conventions(); err != nil {
		return nil, err
	}

	c.URL = strings.TrimSpace(c.URL)
	scheme, _, _ := strings.Cut(strings.ToLower(c.URL), "://")
	isHTTP := scheme == "http" || scheme == "https"
	hasHTTPKeys := len(c.Headers) > 0 || c.Rows != "" || c.FirstPage || c.DecimalMark != "" || c.DateOrder != ""
	switch {
	case hasHTTPKeys && !isHTTP:
		return nil, errors.New("headers, rows, first_page, decimal_mark and date_order are for a url with https:// or http://")
	case (c.URL == "") == (len(c.Hosts) == 0):
		return nil, errors.New("it needs either url, for PostgreSQL or HTTP, or hosts, for Cassandra")
	case c.URL == "":
		return newCassandra(c)
	case c.Keyspace != "" || c.LocalDC != "":
		return nil, errors.New("keyspace and local_dc are for Cassandra, which takes hosts instead of url")
	case c.TLS.ServerName != "":
		return nil, errors.New("tls.server_name is for Cassandra, which takes hosts instead of url")
	case scheme == "postgres" || scheme == "postgresql":
		return newPostgres(c)
	case isHTTP:
		return newHTTP(c)
	}
	return nil, errors.New("url must start with postgres://, https:// or http://; Cassandra takes hosts instead")
}

// conventions returns the notation of numbers and dates, and the time zone, that the source declares. The zone is nil
// if it declares none.
func (c *Config) conventions() (values.Notation, *time.Location, error) {
	notation, err := values.ParseNotation(c.DecimalMark, c.DateOrder)
	if err != nil || c.TimeZone == "" {
		return notation, nil, err
	}

	location, known := zone.Find(c.TimeZone)
	if !known {
		return notation, nil, fmt.Errorf("time_zone %q is not known; write a name such as Europe/Vienna", c.TimeZone)
	}
	return notation, location, nil
}

func (c *Config) timeout() time.Duration { return cmp.Or(c.Timeout, defaultTimeout) }

// clientTLS returns the TLS configuration of the source, or nil if it has no TLS settings.
func (c *Config) clientTLS() (*tls.Config, error) {
	if c.TLS == (TLS{}) {
		return nil, nil
	}
	conf, _, err := c.TLS.Client()
	if err != nil {
		return nil, fmt.Errorf("tls: %w", err)
	}
	conf.ServerName = c.TLS.ServerName
	return conf, nil
}

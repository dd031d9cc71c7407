package rowsource

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"time"

	"github.com/gocql/gocql"

	"signalbox/engine/column"
	"signalbox/internal/cqlclient"
)

const (
	pageRows = 2000
	// cassandraConnectTimeout is short, to leave time for trying the next contact point.
	cassandraConnectTimeout = 5 * time.Second
)

// beginsWithSelect keeps a poll from writing. Cassandra has no read-only transactions. The earlier check of the query
// is not enough, because it follows PostgreSQL's rules for where a comment ends, and Cassandra's differ.
var beginsWithSelect = regexp.MustCompile(`(?i)^\s*SELECT\b`)

type cassandraDriver struct {
	options cqlclient.Options
	session *gocql.Session
}

func newCassandra(c Config) (driver, error) {
	level, err := gocql.ParseConsistencyWrapper(cmp.Or(c.Consistency, "LOCAL_QUORUM"))
	if err != nil {
		return nil, fmt.Errorf("consistency %q: use ONE, QUORUM, LOCAL_QUORUM or another level of Cassandra", c.Consistency)
	}

	conf, err := c.clientTLS()
	if err != nil {
		return nil, err
	}
	if conf != nil && c.TLS.CA == "" {
		return nil, errors.New("tls.cert_file and tls.key_file need tls.ca_file, and so does tls.server_name")
	}

	return &cassandraDriver{options: cqlclient.Options{Hosts: c.Hosts, Port: cmp.Or(c.Port, 9042), Keyspace: c.Keyspace,
		Consistency: level, LocalDC: c.LocalDC, Username: c.Username, Password: c.Password, TLS: conf,
		Timeout: c.timeout()}}, nil
}

func (d *cassandraDriver) close() {
	if d.session != nil {
		d.session.Close()
	}
}

func (d *cassandraDriver) connect(ctx context.Context) (err error) {
	options := d.options
	if options.LocalDC == "" { // without one, LOCAL_QUORUM could mean a different data centre in each poll
		probe := options
		probe.Timeout = cassandraConnectTimeout
		if options.LocalDC, err = probe.FirstDataCentre(ctx); err != nil {
			return fmt.Errorf("connect to %v: %w", options.Hosts, err)
		}
	}

	cluster := options.Cluster()
	cluster.ConnectTimeout = cassandraConnectTimeout
	cluster.NumConns = 1
	cluster.PageSize = pageRows
	cluster.DisableSkipMetadata = true // after ALTER TABLE, a prepared SELECT * would keep its old columns
	d.session, err = cqlclient.Connect(ctx, cluster)
	if err != nil {
		return fmt.Errorf("connect to %v: %w", d.options.Hosts, err)
	}
	return nil
}

// rawValue keeps the bytes of a value, because the driver would turn NULL into zero.
type rawValue struct{ bytes *[]byte }

// UnmarshalCQL implements gocql.Unmarshaler.
func (v rawValue) UnmarshalCQL(info gocql.TypeInfo, data []byte) error {
	*v.bytes = data
	switch info.Type() {
	case gocql.TypeAscii, gocql.TypeText, gocql.TypeVarchar, gocql.TypeBlob:
	default:
		if len(data) == 0 { // a number or a time can be empty without being NULL
			*v.bytes = nil
		}
	}
	return nil
}

func (d *cassandraDriver) fetch(ctx context.Context, r Request) (*column.Batch, error) {
	if d.session == nil {
		if err := d.connect(ctx); err != nil {
			return nil, err
		}
	}

	in := d.session.Query(r.Query).WithContext(ctx).Iter()
	rows, err := readCassandra(in, r)
	if err = cmp.Or(in.Close(), err); err != nil { // a page that fails ends the rows early
		return nil, err
	}
	return rows, nil
}

func readCassandra(in *gocql.Iter, r Request) (*column.Batch, error) {
	columns := in.Columns()
	raw := make([][]byte, len(columns))
	var names []string
	var targets []any
	for i, c := range columns {
		if c.TypeInfo.Type() == gocql.TypeTuple {
			return nil, fmt.Errorf("column %s is a tuple; leave it out, or select toJson(%[1]s) AS %[1]s", c.Name)
		}
		names = append(names, c.Name)
		targets = append(targets, rawValue{&raw[i]})
	}

	out, err := newResult(r, names)
	if err != nil {
		return nil, err
	}

	decode := func(place int) (any, error) { return cassandraValue(columns[place], raw[place]) }
	for in.Scan(targets...) {
		if err := out.add(raw, decode); err != nil {
			return nil, err
		}
	}
	return out.rows, nil
}

// cassandraValue decodes a value that is not NULL into one of the types that result.add takes.
func cassandraValue(c gocql.ColumnInfo, data []byte) (any, error) {
	switch c.TypeInfo.Type() {
	case gocql.TypeList, gocql.TypeSet, gocql.TypeMap, gocql.TypeUDT, gocql.TypeCustom:
		return nil, fmt.Errorf("its CQL type is not supported; select toJson(%s) AS %[1]s", c.Name)
	}

	target, err := c.TypeInfo.NewWithError()
	if err == nil {
		err = gocql.Unmarshal(c.TypeInfo, data, target)
	}
	if err != nil {
		return nil, err
	}

	switch v := reflect.ValueOf(target).Elem().Interface().(type) {
	case time.Time:
		if c.TypeInfo.Type() == gocql.TypeDate {
			return v.Format(time.DateOnly), nil
		}
		return v, nil
	case time.Duration: // a time of day
		return time.Time{}.Add(v).Format("15:04:05.999999999"), nil
	case gocql.Duration:
		if v.Months != 0 {
			return nil, errors.New("a duration of months has no fixed length")
		}
		return time.Duration(v.Days)*24*time.Hour + time.Duration(v.Nanoseconds), nil
	case []byte:
		return v, nil
	default:
		return fmt.Sprint(v), nil
	}
}

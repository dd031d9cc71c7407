package rowsource

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"signalbox/engine/column"
	"signalbox/internal/conceal"
	"signalbox/internal/pgclient"
)

// beginReadOnly starts the transaction of a poll. It fixes the output format of values, whatever the role has set. The
// time zone is left alone, so that current_date means what it means in psql. The server's own timeout ends a query
// whose client is gone.
const beginReadOnly = `BEGIN READ ONLY; SET LOCAL statement_timeout = %d; SET LOCAL DateStyle = ISO;
SET LOCAL IntervalStyle = postgres; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex`

// invalidAuthorization is the class of SQLSTATE for a refused login.
const invalidAuthorization = "28"

type postgresDriver struct {
	config  *pgconn.Config
	timeout time.Duration
	secrets conceal.Secrets // connection errors quote the user and the database
}

func newPostgres(c Config) (driver, error) {
	if c.Username != "" || c.Password != "" || c.TLS != (TLS{}) {
		return nil, errors.New("PostgreSQL takes the login and the TLS settings in url, as in " +
			"postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full&sslrootcert=ca.pem")
	}
	config, err := pgclient.Config(c.URL)
	if err != nil {
		return nil, fmt.Errorf("url: %w", err)
	}

	d := &postgresDriver{config: &config.Config, timeout: c.timeout()}
	d.secrets.Add(config.User, config.Password, config.Database)
	return d, nil
}

func (*postgresDriver) close() {}

func (d *postgresDriver) fetch(ctx context.Context, r Request) (*column.Batch, error) {
	conn, err := pgconn.ConnectConfig(ctx, d.config)
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(refused.Code, invalidAuthorization) {
		return nil, &Refusal{error: d.secrets.Error(pgclient.OneLine(err))}
	}
	if err != nil {
		return nil, d.secrets.Error(pgclient.OneLine(err))
	}
	defer conn.Close(ctx)

	conn.Frontend().SetMaxBodyLen(r.MaxBytes + 1<<20) // one row is read before it is counted
	if err := conn.Exec(ctx, fmt.Sprintf(beginReadOnly, max(1, d.timeout.Milliseconds()))).Close(); err != nil {
		return nil, err
	}

	// ExecParams uses the extended protocol, which accepts only one statement.
	rows, err := readPostgres(conn.ExecParams(ctx, r.Query, nil, nil, nil, nil), r)
	if err != nil {
		return nil, err
	}

	_ = conn.Exec(ctx, "ROLLBACK").Close() // a pooler can then reuse its connection
	return rows, nil
}

// readPostgres reads the result of a query. After an error it leaves the remaining rows unread, so the caller must
// close the connection.
func readPostgres(in *pgconn.ResultReader, r Request) (*column.Batch, error) {
	more := in.NextRow()
	fields := in.FieldDescriptions()
	if !more {
		if _, err := in.Close(); err != nil {
			return nil, err
		}
	}

	var names []string
	for _, f := range fields {
		names = append(names, f.Name)
	}
	out, err := newResult(r, names)
	if err != nil {
		return nil, err
	}

	decode := func(place int) (any, error) {
		return postgresValue(fields[place].DataTypeOID, string(in.Values()[place]))
	}
	for ; more; more = in.NextRow() {
		if err := out.add(in.Values(), decode); err != nil {
			return nil, err
		}
	}
	_, err = in.Close()
	return out.rows, err
}

// postgresValue converts the text of a value for the types that CAST would misread. It returns any other text as it is.
func postgresValue(oid uint32, text string) (any, error) {
	switch oid {
	case pgtype.BoolOID:
		return fmt.Sprint(text == "t"), nil
	case pgtype.BPCharOID: // its padding would never match a key
		return strings.TrimRight(text, " "), nil
	case pgtype.ByteaOID:
		return hex.DecodeString(strings.TrimPrefix(text, `\x`))
	case pgtype.TimestamptzOID:
		var t pgtype.Timestamptz
		if t.Scan(text) == nil && t.InfinityModifier == pgtype.Finite {
			return t.Time, nil
		}
	case pgtype.IntervalOID:
		const maxDays = 36500 // well within a time.Duration
		const day = 24 * time.Hour / time.Microsecond
		var i pgtype.Interval
		err := i.Scan(text)
		days := int64(i.Days) + i.Microseconds/int64(day)
		if err == nil && i.Months == 0 && max(days, -days) <= maxDays {
			return (time.Duration(i.Days)*day + time.Duration(i.Microseconds)) * time.Microsecond, nil
		}
	}
	return text, nil
}

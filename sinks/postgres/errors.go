package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"signalbox/sinks"
)

// isolateTables makes a problem with a table surface in that table's own statement. It limits the wait for a lock, and
// checks constraints immediately instead of at the commit.
const isolateTables = "SET LOCAL lock_timeout = '2s'; SET CONSTRAINTS ALL IMMEDIATE"

// SQLSTATE codes and classes.
const (
	connectionException   = "08"
	notSupported          = "0A"
	dataException         = "22"
	integrityViolation    = "23"
	foreignKeyViolation   = "23503"
	checkViolation        = "23514"
	insufficientPrivilege = "42501"
	wrongObjectState      = "55000"
	lockNotAvailable      = "55P03"
	outOfResources        = "53"
	limitExceeded         = "54"
	serverShutdown        = "57P"
	raisedByTrigger       = "P0"
)

// hasState reports whether err is an error of the server whose SQLSTATE begins with one of the prefixes.
func hasState(err error, prefixes ...string) bool {
	var e *pgconn.PgError
	return errors.As(err, &e) && slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(e.Code, p) })
}

// serverMessage returns the message of the server that err wraps, or else the text of err.
func serverMessage(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Message
	}
	return err.Error()
}

// classify wraps sinks.ErrPermanent around an error that the row's own values cause, such as a date before 4713 BC. A
// missing partition or referenced row is not permanent, because it may still be created.
func classify(err error) error {
	var e *pgconn.PgError
	if !errors.As(err, &e) || !hasState(e, dataException, integrityViolation, limitExceeded, raisedByTrigger) {
		return err
	}
	if noPartition := e.Code == checkViolation && e.ConstraintName == ""; noPartition || e.Code == foreignKeyViolation {
		return fmt.Errorf("%w %s", err, e.Detail)
	}
	return fmt.Errorf("%w: %w", sinks.ErrPermanent, err)
}

// blame attributes an error to the table being written, unless the server or the connection failed.
func (s *Sink) blame(table string, err error) error {
	if s.conn.IsClosed() || hasState(err, connectionException, outOfResources, serverShutdown) {
		return err
	}
	return sinks.InTable(table, err)
}

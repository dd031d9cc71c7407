package pgwire

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"signalbox/core/auth"
	"signalbox/engine"
	"signalbox/engine/sql"
	"signalbox/internal/errcode"
)

// The transaction states that ReadyForQuery reports. No statement changes data, so a transaction affects only settings,
// portals and cursors.
const (
	idle          = 'I'
	inTransaction = 'T'
	failed        = 'E'
)

// session is the state of one client's connection.
type session struct {
	server *Server
	conn   net.Conn
	out    *pgproto3.Backend // sends and receives protocol messages
	ctx    context.Context   // canceled when the client disconnects
	end    context.CancelCauseFunc

	// A CancelRequest for this session must have its id and secret.
	id     uint32
	secret [4]byte

	token  string // the password; empty if none was needed
	caller auth.Caller

	settings      *settings
	status        byte // the transaction state
	skipUntilSync bool // after an error, messages of the extended protocol are ignored until Sync
	unsent        int  // an estimate of the bytes in the send buffer

	statements map[string]*statement
	portals    map[string]*portal
	cursors    map[string]*portal   // the portals that DECLARE has created
	tables     []engine.SystemTable // the catalog tables, created on first use

	mu   sync.Mutex
	stop context.CancelCauseFunc // cancels the running query; nil if there is none
}

// authenticate identifies the client, and applies the settings in its startup message. It asks for a password, which must
// be a token, only if the client is not admitted without one.
func (x *session) authenticate(m *pgproto3.StartupMessage) error {
	if m.ProtocolVersion>>16 != 3 { // the upper 16 bits are the major version
		return refusal(stateNotSupported, "this node speaks protocol 3.0")
	}

	user := m.Parameters["user"]
	by, err := x.server.opts.Enter(x.conn.RemoteAddr(), "")
	if err != nil && errcode.Of(err) != errcode.Unavailable {
		if x.token, err = x.askPassword(); err != nil {
			return err
		}
		by, err = x.server.opts.Enter(x.conn.RemoteAddr(), x.token)
	}

	if err != nil && errcode.Of(err) == errcode.Unavailable {
		return refusal(stateCannotConnectNow, "%v", err)
	}
	if err != nil {
		return refusal(stateInvalidPassword, "the password of %q must be a token that is in force (%s). "+
			"`signalbox token create NAME` makes one", user, err)
	}

	x.caller = by
	for name, value := range m.Parameters {
		if err := x.settings.applyStartup(name, value); err != nil {
			return err
		}
	}
	x.settings.user = user
	x.settings.saveInitial()

	x.out.Send(&pgproto3.AuthenticationOk{})
	return nil
}

// askPassword asks the client for its password.
func (x *session) askPassword() (string, error) {
	x.out.Send(&pgproto3.AuthenticationCleartextPassword{})
	if x.out.Flush() != nil || x.out.SetAuthType(pgproto3.AuthTypeCleartextPassword) != nil {
		return "", errGone
	}

	answer, err := x.out.Receive()
	p, ok := answer.(*pgproto3.PasswordMessage)
	if err != nil || !ok {
		return "", errGone
	}
	return strings.TrimSpace(p.Password), nil
}

// run handles messages until the client disconnects.
func (x *session) run(in *inbox) {
	defer close(in.done)
	defer x.conn.Close()
	defer x.closePortals()

	x.report()
	x.out.Send(&pgproto3.BackendKeyData{ProcessID: x.id, SecretKey: x.secret[:]})

	// Switch to a backend that reads through the inbox. The first backend still has the startup replies to flush.
	first := x.out
	x.out = pgproto3.NewBackend(&frames{in: in}, x.conn)
	x.out.SetMaxBodyLen(maxMessage)
	first.Send(&pgproto3.ReadyForQuery{TxStatus: x.status})
	if first.Flush() != nil {
		return
	}

	// An error in the extended protocol is reported once, and the following messages are skipped until the client's
	// Sync. A simple query has no Sync, so it always gets its error and then ReadyForQuery.
	for x.ctx.Err() == nil {
		m, err := x.out.Receive()
		_, simple := m.(*pgproto3.Query)
		_, goodbye := m.(*pgproto3.Terminate)
		var long *oversized
		switch {
		case errors.As(err, &long):
			simple = long.kind == 'Q'
			err = refusal(stateLimitExceeded, "%v", long)
		case err != nil || goodbye:
			return
		default:
			err = x.handle(m)
		}

		if err != nil && (simple || !x.skipUntilSync) {
			x.fail(err, "")
			x.skipUntilSync = true
		}
		if simple {
			x.ready()
		}
	}
}

func (x *session) handle(m pgproto3.FrontendMessage) (err error) {
	defer x.server.opts.Panics.Recover("a PostgreSQL message", &err)
	switch m := m.(type) {
	case *pgproto3.Query:
		x.simple(m.String)
	case *pgproto3.Sync:
		x.ready()
	case *pgproto3.Flush:
		x.flush()
	default:
		if !x.skipUntilSync {
			defer x.addUnsent(replyBytes)
			return x.extended(m)
		}
	}
	return nil
}

// ready tells the client that it may send the next query. Outside a transaction block, that commits the implicit
// transaction.
func (x *session) ready() {
	x.skipUntilSync = false
	if x.status == idle {
		closeAll(x.portals)
		x.endTransaction(true)
	}
	x.out.Send(&pgproto3.ReadyForQuery{TxStatus: x.status})
	x.flush()
}

// endTransaction keeps or undoes SET, and closes the cursors that do not outlive the transaction.
func (x *session) endTransaction(commit bool) {
	x.status = idle
	x.settings.end(commit)
	x.report()

	for name, c := range x.cursors {
		c.held = c.held || (c.withHold && commit)
		if !c.held {
			c.close()
			delete(x.cursors, name)
		}
	}
}

const (
	sendBytes  = 64 << 10 // the send buffer is flushed when it holds more than this
	replyBytes = 256      // an estimate for a reply without rows
)

// addUnsent counts bytes that were added to the send buffer, and flushes the buffer if it is full. It reports whether it
// has flushed.
func (x *session) addUnsent(bytes int) bool {
	x.unsent += bytes
	if x.unsent <= sendBytes {
		return false
	}
	x.flush()
	return true
}

// flush writes the send buffer. If that fails or times out, it ends the session.
func (x *session) flush() {
	x.unsent = 0
	_ = x.conn.SetWriteDeadline(time.Now().Add(answerTimeout))
	if x.out.Flush() != nil {
		_ = x.conn.Close()
		x.end(errGone)
	}
}

// fail sends an error to the client. It rolls back an implicit transaction, and marks a transaction block as failed.
func (x *session) fail(err error, text string) {
	if x.status == idle {
		x.endTransaction(false)
	} else {
		x.status = failed
	}
	x.out.Send(errorResponse(err, text, "ERROR"))
}

// cancel cancels the running query, if there is one. Other goroutines may call it.
func (x *session) cancel() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.stop != nil {
		x.stop(refusal(stateQueryCanceled, "canceling statement due to user request"))
	}
}

// queryContext returns the context for one query, which a CancelRequest or statement_timeout can end. The caller must
// call the returned function after the query.
func (x *session) queryContext() (context.Context, func()) {
	ctx, stop := context.WithCancelCause(auth.With(x.ctx, x.caller))
	x.mu.Lock()
	x.stop = stop
	x.mu.Unlock()
	ctx, cancel := x.settings.withTimeout(ctx)

	return ctx, func() {
		cancel()
		x.mu.Lock()
		x.stop = nil
		x.mu.Unlock()
		stop(nil)
	}
}

// checkAdmission checks that the client's token has not been revoked, and that the node can answer queries.
func (x *session) checkAdmission() error {
	if _, err := x.server.opts.Enter(x.conn.RemoteAddr(), x.token); err != nil {
		return refusal(stateUnauthorized, "%v", err)
	}
	return x.server.opts.Current()
}

// simple handles a Query message of the simple protocol. It runs the statements in order, and stops at the first error.
func (x *session) simple(text string) {
	all := sql.PostgresStatements(text)
	if len(all) == 0 {
		x.out.Send(&pgproto3.EmptyQueryResponse{})
	}
	for _, part := range all {
		if err := x.simpleOne(part); err != nil {
			x.fail(err, part.Text)
			return
		}
	}
}

func (x *session) simpleOne(part sql.PostgresStatement) error {
	s, err := newStatement(part)
	if err != nil {
		return err
	}
	p, err := x.open(s, nil, nil)
	if err != nil {
		return err
	}
	defer p.close()
	if p.hasRows() {
		x.out.Send(p.description())
	}
	return x.send(p, 0)
}

// extended handles a message of the extended query protocol.
func (x *session) extended(m pgproto3.FrontendMessage) error {
	switch m := m.(type) {
	case *pgproto3.Parse:
		return x.parse(m)
	case *pgproto3.Bind:
		return x.bind(m)
	case *pgproto3.Describe:
		return x.describe(m)
	case *pgproto3.Execute:
		p := cmp.Or(x.portals[m.Portal], x.cursors[m.Portal])
		if p == nil {
			return refusal(stateUnknownCursor, "there is no portal %q", m.Portal)
		}
		return x.send(p, int(m.MaxRows))
	case *pgproto3.Close:
		if m.ObjectType == 'S' {
			delete(x.statements, m.Name)
		} else if p := x.portals[m.Name]; p != nil {
			p.close()
			delete(x.portals, m.Name)
		}
		x.out.Send(&pgproto3.CloseComplete{})
		return nil
	}
	return refusal(stateProtocolViolation, "the message %T has no meaning here", m)
}

func (x *session) parse(m *pgproto3.Parse) error {
	all := sql.PostgresStatements(m.Query)
	s := &statement{}
	switch len(all) {
	case 0:
	case 1:
		var err error
		if s, err = newStatement(all[0]); err != nil {
			return err
		}
	default:
		return refusal(stateSyntaxError, "a prepared statement is one command, and this text has more: send each by itself")
	}

	if len(x.statements) >= maxStatements {
		return refusal(stateLimitExceeded, "a session may have %d prepared statements: close those that are not needed", maxStatements)
	}
	if err := x.prepare(s, m.ParameterOIDs); err != nil {
		return err
	}

	x.statements[m.Name] = s
	x.out.Send(&pgproto3.ParseComplete{})
	return nil
}

// bind creates a portal from a prepared statement and its parameters. Unlike PostgreSQL, it runs the statement at once,
// and Execute only sends the rows.
func (x *session) bind(m *pgproto3.Bind) error {
	s := x.statements[m.PreparedStatement]
	if s == nil {
		return refusal(stateUnknownStatement, "there is no prepared statement %q", m.PreparedStatement)
	}
	if len(m.Parameters) != len(s.params) {
		return refusal(stateProtocolViolation, "the statement has %d parameters, and %d were given", len(s.params), len(m.Parameters))
	}

	values := make([]*string, len(m.Parameters))
	for i, p := range m.Parameters {
		var err error
		if values[i], err = readParameter(s.params[i], formatOf(m.ParameterFormatCodes, i), p); err != nil {
			return refusal(stateInvalidText, "parameter $%d: %v", i+1, err)
		}
	}

	if old := x.portals[m.DestinationPortal]; old != nil {
		old.close()
		delete(x.portals, m.DestinationPortal)
	}
	if len(x.portals) >= maxOpenPortals {
		return refusal(stateLimitExceeded, "a session may have %d open portals", maxOpenPortals)
	}

	p, err := x.open(s, values, append([]int16(nil), m.ResultFormatCodes...))
	if err != nil {
		return err
	}
	x.portals[m.DestinationPortal] = p
	x.out.Send(&pgproto3.BindComplete{})
	return nil
}

// describe sends the columns of a portal, or the parameters and columns of a prepared statement.
func (x *session) describe(m *pgproto3.Describe) error {
	if m.ObjectType == 'P' {
		p := cmp.Or(x.portals[m.Name], x.cursors[m.Name])
		if p == nil {
			return refusal(stateUnknownCursor, "there is no portal %q", m.Name)
		}
		if !p.hasRows() {
			x.out.Send(&pgproto3.NoData{})
			return nil
		}
		x.out.Send(p.description())
		return nil
	}

	s := x.statements[m.Name]
	if s == nil {
		return refusal(stateUnknownStatement, "there is no prepared statement %q", m.Name)
	}
	schema, err := x.columns(s)
	if err != nil {
		return err
	}

	x.out.Send(&pgproto3.ParameterDescription{ParameterOIDs: s.params})
	if schema == nil {
		x.out.Send(&pgproto3.NoData{})
		return nil
	}
	x.out.Send(describe(schema, nil))
	return nil
}

func (x *session) closePortals() {
	closeAll(x.portals)
	closeAll(x.cursors)
}

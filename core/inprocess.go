package core

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"signalbox/core/auth"
	"signalbox/core/catalog"
	"signalbox/core/fsm"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/internal/condition"
	"signalbox/internal/errcode"
)

// pipeListener is an in-memory net.Listener for an agent that runs in the same process. Such an agent needs neither the
// port nor a certificate.
type pipeListener struct {
	conns chan net.Conn
	ended chan struct{}
	once  sync.Once
}

func newPipeListener() *pipeListener {
	return &pipeListener{conns: make(chan net.Conn), ended: make(chan struct{})}
}

// Accept implements net.Listener.
func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.ended:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.ended) })
	return nil
}

// Addr implements net.Listener.
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "inside", Net: "unix"} }

// inProcessServer returns the server for an agent in the same process. It authenticates every request as auth.Local.
func inProcessServer(agents http.Handler) *http.Server {
	return &http.Server{ReadHeaderTimeout: headerTimeout, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		agents.ServeHTTP(w, r.WithContext(auth.With(r.Context(), auth.Local)))
	})}
}

// Connect returns a connection to the node for an agent in the same process. See edge.Options.
func (n *Node) Connect(ctx context.Context) (net.Conn, error) {
	p := n.running()
	if p == nil {
		return nil, errStarting
	}
	ours, theirs := net.Pipe()
	select {
	case p.inProcess.conns <- theirs:
		return ours, nil
	case <-p.inProcess.ended:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Tables describes the declared streams and tables.
func (n *Node) Tables() []engine.TableInfo {
	if p := n.running(); p != nil {
		return p.machine.Tables()
	}
	return nil
}

// Alerts lists the alerts that are pending, firing or without data.
func (n *Node) Alerts() []alert.Active {
	if p := n.running(); p != nil && p.members.Current() == nil {
		active, _, _ := p.machine.Alerts(0)
		return active
	}
	return nil
}

// Rules returns the alert rules.
func (n *Node) Rules() []alert.Rule {
	if p := n.running(); p != nil {
		return p.machine.Rules()
	}
	return nil
}

// IsCurrent reports whether the node has caught up with the log since it started.
func (n *Node) IsCurrent() bool {
	p := n.running()
	return p != nil && p.members.Current() == nil
}

// Readers returns the streaming tables that read a stream, directly or through other tables.
func (n *Node) Readers(stream string) []string {
	if p := n.running(); p != nil {
		return p.machine.Readers(stream)
	}
	return nil
}

// Query runs an SQL query on this node.
func (n *Node) Query(ctx context.Context, sql string) (*column.Batch, error) {
	p := n.running()
	if p == nil {
		return nil, errStarting
	}
	rows, _, err := p.machine.Query(n.panics.With(ctx), sql, engine.QueryLimits{})
	return rows, err
}

// RetireDevice does what signalbox retire does.
func (n *Node) RetireDevice(ctx context.Context, d catalog.Device) error {
	p := n.running()
	if p == nil {
		return errStarting
	}
	_, err := p.catalog.RetireDevice(ctx, d)
	return err
}

// Silences returns the active silences.
func (n *Node) Silences() alert.Silences {
	if p := n.running(); p != nil {
		return p.machine.Silences()
	}
	return nil
}

// Act applies an operator's action to alerts, as signalbox alerts does.
func (n *Node) Act(ctx context.Context, a alert.Action) error {
	p := n.running()
	if p == nil {
		return errStarting
	}
	_, err := p.catalog.Do(ctx, a.Do, strings.Join(a.Match, ", "), a.Why, fsm.AlertActionItem(a))
	return err
}

var errStarting = errcode.Errorf(errcode.Unavailable, "the node starts")

// running returns the parts of the latest run, or nil if the node has not opened any yet.
func (n *Node) running() *parts {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.p
}

// AlertNotices returns messages about alerts that fired too late or too often.
func (n *Node) AlertNotices() []string {
	if p := n.running(); p != nil {
		return condition.Messages(p.conditions.OfAlerts(time.Now(), p.machine.Rules))
	}
	return nil
}

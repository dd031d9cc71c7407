package edge

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coder/websocket"

	"signalbox/edge/session"
	"signalbox/edge/wire"
	"signalbox/internal/routine"
)

// These are the timeouts and limits of the link.
const (
	dialTimeout  = 10 * time.Second
	headStart    = 2 * time.Second        // how long the first node is dialled alone, before the next is tried as well
	minHeadStart = 100 * time.Millisecond // the shortest head start of any later node
	writeTimeout = 10 * time.Second
	firstBackoff = 200 * time.Millisecond

	sendQueue     = 4 * wire.MaxResentInFlight // queued writes; more means that the connection is stuck
	maxReason     = 1 << 10                    // how many bytes of an HTTP error response are read
	maxRedirects  = 4                          // how many redirects in a row are followed without backoff
	stableAfter   = 10 * time.Second           // a connection that lasted longer resets the backoff
	refusedFactor = 30                         // a refused agent waits up to this many times max_backoff
	tcpKeepAlive  = 2 * maxHeartbeat           // probes between heartbeats would only cost data
)

// uplink keeps one connection to one of the core nodes. It decides where to connect and when. Package session decides
// what is sent.
type uplink struct {
	// parksOnStop is the local value of park_on_stop. The core knows the central one.
	parksOnStop bool

	open       func(context.Context) (net.Conn, error) // see Options.Connect
	addrs      []string
	leader     string                           // the node to try first on the next connection, or ""
	tls        func(address string) *tls.Config // configures the next connection; nil without TLS
	maxBackoff time.Duration                    // the setting max_backoff
	rand       *rand.Rand
	next       int // rotates the order in which addrs are tried

	// These are shared with other goroutines.
	sent        atomic.Uint64 // bytes, framing included
	traffic     traffic
	linger      atomic.Int64     // the setting, for the next handshake
	keepsClocks atomic.Bool      // see wire.SayKeepsClocks
	hurry       chan struct{}    // closed when the agent parks, and has no time to back off
	certExpiry  func() time.Time // returns the certificate's expiry, which changes when it is replaced

	// These callbacks run on the goroutine of run. They report a new connection, each message that it receives, and its
	// end. The last one gets a nil link if no connection was established.
	onUp      func(*link)
	onMessage func(*link, wire.Message)
	onDown    func(*link, error)
}

// link is one connection to a core node.
type link struct {
	sentConditions sentConditions

	addr      string
	out       chan [][]byte // the messages of each write; nil closes the connection
	cancel    context.CancelCauseFunc
	redirect  chan string // the node to prefer next time; its capacity is 1
	accepted  wire.Features
	estimates bool      // see wire.AcceptsEstimates
	expiry    time.Time // of the certificate that the link was opened with

	// nodeChain is the node's verified certificate chain. It is nil without TLS or wire.AcceptsTrusted.
	nodeChain []*x509.Certificate
	// hadBundle is set once a wire.CABundle has arrived. It belongs to the uplink's goroutine.
	hadBundle bool

	// The remaining fields belong to the agent's loop.
	compactor *wire.Compactor
	joined    [][]byte      // see together
	ackDelay  time.Duration // as offered in the handshake
	ackAsked  time.Time     // when a heartbeat asked for the outstanding Ack; zero if none has
	pacer     session.Pacer
	idle      time.Duration // see wire.Idle
	skipped   int           // heartbeats skipped in a row

	report    wire.Report // the last report sent
	reported  time.Time   // when it was sent
	estimated uint64      // the last wire.Estimates sent

	trustReported bool            // the core knows the agent's current CAs
	reductions    bool            // see wire.AcceptsReduction
	conditions    bool            // see wire.AcceptsConditions
	reduction     *wire.Reduction // the last one sent
	level         int             // the cluster's feature level; 0 until the core has sent it
}

var errRedirect = errors.New("redirected")

// send queues a message; when the queue is full the connection is given up.
func (l *link) send(m wire.Message) {
	raw := l.compactor.Append(nil, m)
	if l.joined != nil {
		l.joined = append(l.joined, raw)
		return
	}
	l.enqueue([][]byte{raw})
}

// together sends m in one write with all the messages that the function follow sends.
func (l *link) together(m wire.Message, follow func()) {
	l.joined = [][]byte{l.compactor.Append(nil, m)}
	follow()
	l.enqueue(l.joined)
	l.joined = nil
}

func (l *link) enqueue(messages [][]byte) {
	select {
	case l.out <- messages:
	default:
		l.cancel(fmt.Errorf("edge: %s takes no messages", l.addr))
	}
}

// close ends the connection, for a reason or to go to another node.
func (l *link) close(err error) { l.cancel(err) }

func (l *link) redirectTo(addr string) {
	l.prefer(addr)
	l.cancel(errRedirect)
}

// prefer remembers where to connect next time.
func (l *link) prefer(addr string) {
	select {
	case <-l.redirect:
	default:
	}
	select {
	case l.redirect <- addr:
	default:
	}
}

// bye sends a Goodbye after everything that is queued, and then closes the connection.
func (l *link) bye() {
	l.send(&wire.Goodbye{Code: wire.GoodbyeShutdown})
	select {
	case l.out <- nil:
	default:
		l.cancel(errors.New("edge: stopping"))
	}
}

// run connects, and reconnects with exponential backoff, until ctx ends.
func (u *uplink) run(ctx context.Context) {
	backoff := routine.Backoff{First: firstBackoff, Max: u.maxBackoff}
	refused := routine.Backoff{First: u.maxBackoff, Max: refusedFactor * u.maxBackoff}
	redirects := 0
	for ctx.Err() == nil {
		started := time.Now()
		err := u.connection(ctx)
		if ctx.Err() != nil {
			return
		}

		if errors.Is(err, errRedirect) && redirects < maxRedirects {
			redirects++
			continue
		}

		redirects = 0
		if time.Since(started) > stableAfter {
			backoff.Reset()
		}

		if isRefusal(err) {
			// The core will most likely refuse again, and every handshake costs kilobytes.
			u.pause(ctx, u.maxBackoff, int(refused.Next()/u.maxBackoff))
			continue
		}

		u.pause(ctx, backoff.Next(), 1)
		refused.Reset()
	}
}

// pause waits for a number of periods, with jitter. A new certificate ends the pause after the current period.
func (u *uplink) pause(ctx context.Context, period time.Duration, periods int) {
	for before := u.certExpiry(); periods > 0 && u.certExpiry().Equal(before); periods-- {
		select {
		case <-ctx.Done():
			return
		case <-u.hurry:
			time.Sleep(firstBackoff)
			return
		case <-time.After(routine.Jitter(period, u.rand.Int64N)):
		}
	}
}

// isRefusal reports whether the core was reached and has rejected this agent or its certificate.
func isRefusal(err error) bool {
	if a, ok := errors.AsType[*handshakeError](err); ok {
		return a.status == http.StatusForbidden || a.status == http.StatusUnauthorized
	}
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" { // crypto/tls has no type for it
		return strings.Contains(alert.Err.Error(), "certificate")
	}
	return errors.Is(err, errRefused)
}

// dialOrder returns the nodes in the order in which to try them: the remembered leader, then the others. Each call
// rotates the others by one.
func (u *uplink) dialOrder() (list []string) {
	if u.leader != "" {
		list = append(list, u.leader)
	}
	for i := range u.addrs {
		if addr := u.addrs[(u.next+i)%len(u.addrs)]; addr != u.leader {
			list = append(list, addr)
		}
	}
	u.next++
	return list
}

// dialResult is the result of a dial: a connection with its negotiated features, or an error.
type dialResult struct {
	addr      string
	conn      *websocket.Conn
	cork      *cork
	ackDelay  time.Duration
	accepted  wire.Features
	estimates bool // see wire.AcceptsEstimates
	nodeChain []*x509.Certificate
	err       error

	reductions bool // see wire.AcceptsReduction
	conditions bool // see wire.AcceptsConditions
}

// dialFirst connects to the first node that answers. Each node gets a head start over the next, half as long as the one
// before. That way a slow network does not cause many connections, and many dead nodes do not cause a long wait.
func (u *uplink) dialFirst(ctx context.Context) (first dialResult) {
	ctx, stop := context.WithTimeout(ctx, dialTimeout+headStart)
	defer stop()

	list := u.dialOrder()
	results := make(chan dialResult, len(list))
	start := headStart
	next := time.NewTimer(0)
	defer next.Stop()

	// begun and ended count the dials. The timer starts the next one, at once if a dial has failed.
	for begun, ended := 0, 0; ended < len(list); {
		select {
		case <-next.C:
			if begun < len(list) {
				addr := list[begun]
				go func() { results <- u.dial(ctx, addr) }()
				begun++
				next.Reset(start)
				start = max(start/2, minHeadStart)
			}
		case r := <-results:
			ended++
			if r.err == nil {
				go closeOthers(results, begun-ended)
				return r
			}
			// Keep the first error, but prefer an HTTP response, which explains more than a network error.
			if first.err == nil || (errors.As(r.err, new(*handshakeError)) && !errors.As(first.err, new(*handshakeError))) {
				first = r
			}
			next.Reset(0)
		}
	}

	if len(list) > 1 {
		first.err = fmt.Errorf("edge: none of %d core nodes takes this agent, for example: %w", len(list), first.err)
	}
	return first
}

// closeOthers waits for the n dials that are still running, and closes their connections.
func closeOthers(results chan dialResult, n int) {
	for range n {
		if r := <-results; r.err == nil {
			r.conn.CloseNow()
		}
	}
}

// connection establishes one link and serves it until it ends. It returns why it has ended.
func (u *uplink) connection(ctx context.Context) error {
	expiry := u.certExpiry()
	r := u.dialFirst(ctx)
	addr := r.addr
	conn := r.conn
	if r.err != nil {
		u.leader = ""
		u.onDown(nil, r.err)
		return r.err
	}

	conn.SetReadLimit(wire.MaxMessageBytes)
	running, cancel := context.WithCancelCause(ctx)
	l := &link{addr: addr, out: make(chan [][]byte, sendQueue), cancel: cancel, redirect: make(chan string, 1)}
	l.compactor = r.accepted.Compactor()
	l.accepted = r.accepted
	l.expiry = expiry
	l.estimates = r.estimates
	l.nodeChain = r.nodeChain
	l.ackDelay = r.ackDelay
	l.reductions = r.reductions
	l.conditions = r.conditions
	defer cancel(nil)

	writer := make(chan struct{})
	go func() {
		defer close(writer)
		u.write(running, conn, r.cork, l)
	}()

	u.onUp(l)
	err := u.read(running, conn, l)
	cancel(err)
	<-writer

	if cause := context.Cause(running); cause != nil && ctx.Err() == nil {
		err = cause
	}
	select { // a node that failed is not preferred, unless it named another one
	case u.leader = <-l.redirect:
	default:
		u.leader = ""
	}

	u.onDown(l, err)
	return err
}

// dial performs the WebSocket handshake with one node, and negotiates the optional features.
func (u *uplink) dial(ctx context.Context, addr string) dialResult {
	url := "ws://" + addr + wire.Path
	t := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	t.DialContext = (&net.Dialer{KeepAlive: tcpKeepAlive}).DialContext
	if u.tls != nil {
		url = "wss://" + addr + wire.Path
		t.TLSClientConfig = u.tls(addr)
	}
	if u.open != nil {
		t.Proxy = nil
		t.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return u.open(ctx) }
	}
	t.DialContext = u.traffic.metered(t.DialContext)

	offer := wire.AgentFeatures(time.Duration(u.linger.Load()))
	header := wire.AskLevel(offer.AddTo(http.Header{}))
	wire.AskMerges(header)
	if u.keepsClocks.Load() {
		wire.SayKeepsClocks(header)
	}
	wire.SayParksOnStop(header, u.parksOnStop)

	corking := corkingTransport{t, &cork{}}
	opts := &websocket.DialOptions{HTTPClient: &http.Client{Transport: corking}, HTTPHeader: header}
	conn, resp, err := websocket.Dial(ctx, url, opts)
	if err != nil && resp != nil {
		return dialResult{err: &handshakeError{addr, resp.StatusCode, reason(resp)}}
	}
	if err != nil {
		return dialResult{err: fmt.Errorf("edge: connect to %s: %w", addr, err)}
	}

	r := dialResult{addr: addr, conn: conn, accepted: wire.FeaturesOf(resp.Header),
		estimates: wire.AcceptsEstimates(resp.Header), reductions: wire.AcceptsReduction(resp.Header),
		conditions: wire.AcceptsConditions(resp.Header), cork: corking.cork, ackDelay: offer.AckDelay}
	if u.tls != nil && resp.TLS != nil && wire.AcceptsTrusted(resp.Header) {
		r.nodeChain = resp.TLS.PeerCertificates
	}
	return r
}

// handshakeError is an HTTP response that came instead of the WebSocket upgrade, from the core or from a proxy in front
// of it.
type handshakeError struct {
	addr   string
	status int
	reason string
}

func (a *handshakeError) Error() string {
	advice := ""
	switch {
	case strings.Contains(a.reason, "HTTP request to an HTTPS server"):
		advice = ". The core wants TLS (https://): get a certificate with signalbox-edge enroll, " +
			"or set tls.ca_file, tls.cert_file and tls.key_file"
	case a.status == http.StatusUpgradeRequired, a.status == http.StatusForbidden,
		a.status == http.StatusUnauthorized, a.status == http.StatusNotFound:
		advice = ". If a proxy is in front of the core, let it pass TCP connections of agents, not HTTP"
	}
	return fmt.Sprintf("edge: %s refuses the link (%d): %s%s", a.addr, a.status, a.reason, advice)
}

// reason extracts the explanation from an error response: the core's JSON, another server's plain text, or else the
// status text.
func reason(resp *http.Response) string {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxReason)) // the WebSocket library has already buffered it
	var said struct{ Error string }
	if json.Unmarshal(body, &said) == nil && said.Error != "" {
		return said.Error
	}
	if said := strings.TrimSpace(string(body)); said != "" && !strings.HasPrefix(said, "<") { // skip HTML pages
		return said
	}
	return http.StatusText(resp.StatusCode)
}

func (u *uplink) read(ctx context.Context, conn *websocket.Conn, l *link) error {
	defer conn.CloseNow()
	for {
		kind, raw, err := conn.Read(ctx)
		if err != nil {
			return fmt.Errorf("edge: link to %s: %w", l.addr, err)
		}
		if kind != websocket.MessageBinary {
			return fmt.Errorf("edge: link to %s: a text message", l.addr)
		}
		m, err := wire.DecodeMessage(raw)
		if err != nil {
			return fmt.Errorf("edge: link to %s: %w", l.addr, err)
		}
		u.onMessage(l, m)
	}
}

func (u *uplink) write(ctx context.Context, conn *websocket.Conn, c *cork, l *link) {
	for {
		select {
		case messages := <-l.out:
			if messages == nil { // bye
				_ = conn.Close(websocket.StatusNormalClosure, "")
				return
			}
			if err := u.writeOnce(ctx, conn, c, messages); err != nil {
				l.cancel(fmt.Errorf("edge: link to %s: %w", l.addr, err))
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// writeOnce sends messages in a single write to the connection.
func (u *uplink) writeOnce(ctx context.Context, conn *websocket.Conn, c *cork, messages [][]byte) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for i, raw := range messages {
		c.more.Store(i < len(messages)-1)
		if err := conn.Write(ctx, websocket.MessageBinary, raw); err != nil {
			return err
		}
		u.sent.Add(uint64(len(raw) + framing(len(raw))))
	}
	return nil
}

// framing returns how many bytes a WebSocket client adds to a message of n bytes: header, length and mask (RFC 6455,
// 5.2).
func framing(n int) int {
	switch {
	case n < 126:
		return 2 + 4
	case n < 1<<16:
		return 4 + 4
	}
	return 10 + 4
}

package api

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/internal/errcode"
	"signalbox/internal/panics"
	"signalbox/internal/routine"
)

// Limits of authentication.
const (
	// An address may send maxWrongTokens invalid tokens within wrongWindow. Further invalid ones are answered with 429.
	maxWrongTokens  = 10
	wrongWindow     = time.Minute
	maxWrongSources = 10_000 // addresses for which invalid tokens are counted

	maxTokenBytes = 200 // a longer secret is rejected without being hashed

	// A request that lasts is authorized again at these intervals, so that revoking its token ends it.
	responseRecheckInterval = 15 * time.Second // for long responses, such as live events
	bodyRecheckInterval     = time.Second      // for uploads
)

// Access authenticates and authorizes requests. A caller proves its identity with a bearer token, a browser's session
// cookie, or an agent's client certificate.
type Access struct {
	// Open lets direct requests (see isDirect) in without credentials, as auth.Local, until HadLogin is true.
	Open bool
	// HadLogin reports whether the cluster has had a login. It may be nil.
	HadLogin func() bool
	// Current returns nil once the node has caught up with the log, so that HadLogin and Passes are complete. It may be
	// nil.
	Current func() error
	// DataDir is the absolute path of the directory with this node's admin.key. It may be empty.
	DataDir string
	// Key is the hash of the token in this node's admin.key, or zero if there is none.
	Key [32]byte
	// Passes returns the replicated credentials: tokens, browser sessions, invitations and revocations of agents.
	Passes func() []fsm.Pass
	Clock  func() time.Time
	// Declared returns the tokens that are declared in the configuration. It may be nil.
	Declared func() []fsm.Pass
	// Agent returns the agent that the client certificate names, and the time from which the certificate is valid.
	// The name is empty if the client has presented no such certificate.
	Agent func(*http.Request) (name string, since time.Time)
	// Plain is set if this node has no certificates. Agents on the same machine then need none either.
	Plain bool
	// Secure reports whether a request came over TLS.
	Secure func(*http.Request) bool

	caughtUp atomic.Bool // Current has returned nil

	mu          sync.Mutex           // guards the fields below
	wrongTokens map[netip.Prefix]int // invalid tokens per source network in the current window
	windowStart time.Time            // when the current window began
	counts      AccessCounts
	link        adminLink
}

// AccessCounts counts refused requests by reason.
type AccessCounts struct {
	NoToken, WrongToken, RateLimited, Role, OtherSite uint64
}

// Counts returns the counters.
func (a *Access) Counts() AccessCounts {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts
}

// count increments c, which must point to a field of a.counts.
func (a *Access) count(c *uint64) {
	a.mu.Lock()
	*c++
	a.mu.Unlock()
}

// statusError is an error that carries its own HTTP status.
type statusError struct {
	status int
	reason string
}

func (e *statusError) Error() string           { return e.reason }
func (e *statusError) ErrorCode() errcode.Code { return errcode.Invalid }

// caller authenticates a request. A request without credentials yields the zero Caller and no error, because some
// routes are public. If the answer depends on log entries that the node has yet to apply, the error is
// errcode.Unavailable.
func (a *Access) caller(r *http.Request) (auth.Caller, error) {
	// Ask this first. The node may catch up between a failed lookup and the question.
	starting := a.awaitLogins()

	secret, kind := a.credential(r)
	if kind != 0 {
		if p := a.find(secret, kind); p != nil {
			return auth.Caller{Name: p.Name, Role: p.Role}, nil
		}
	}

	if name, since := a.agent(r); name != "" && kind != fsm.PassToken {
		if a.isRevoked(name, since) {
			return auth.Caller{}, &statusError{http.StatusForbidden,
				fmt.Sprintf("this certificate of the agent %q was revoked: `signalbox agents invite` gives it another one", name)}
		}
		return auth.Caller{Name: name, Role: auth.Agent}, nil
	}

	open := a.admitsWithoutLogin(r)
	switch {
	case starting != nil && (open || kind != 0):
		return auth.Caller{}, starting
	case open: // the request needs no token, so one that is meant for another cluster is ignored
		return auth.Local, nil
	case kind == fsm.PassToken:
		return auth.Caller{}, a.refuseToken(r)
	}
	return auth.Caller{}, nil
}

// credential returns the bearer token of a request or else its session cookie, with the kind of pass that it has to
// match. The kind is 0 if there is neither.
func (a *Access) credential(r *http.Request) (secret string, kind fsm.PassKind) {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token), fsm.PassToken
	}
	if c, err := r.Cookie(a.cookie(r)); err == nil {
		return c.Value, fsm.PassLogin
	}
	return "", 0
}

func (a *Access) agent(r *http.Request) (string, time.Time) {
	if a.Agent == nil {
		return "", time.Time{}
	}
	return a.Agent(r)
}

// isRevoked reports whether an agent's certificate, which is valid from since, predates a revocation of that agent. It
// compares whole seconds, which is the precision of certificates.
func (a *Access) isRevoked(agent string, since time.Time) bool {
	return slices.ContainsFunc(a.Passes(), func(p fsm.Pass) bool {
		return p.Kind == fsm.PassRevoked && p.Name == agent && since.Unix() < p.Since/1_000_000
	})
}

// find returns the unexpired pass of the given kind that has this secret, or nil.
func (a *Access) find(secret string, kind fsm.PassKind) *fsm.Pass {
	if len(secret) > maxTokenBytes {
		return nil
	}

	if found := a.match(a.Passes(), sha256.Sum256([]byte(secret)), kind); found != nil {
		return found
	}
	return a.findLocal(secret, kind)
}

// match returns the unexpired pass with this hash and kind, or nil. It compares every hash in constant time and does
// not stop at a match, so that its duration reveals nothing about the secrets.
func (a *Access) match(all []fsm.Pass, hash [32]byte, kind fsm.PassKind) (found *fsm.Pass) {
	now := a.Clock().UnixMicro()
	for i := range all {
		p := &all[i]
		if subtle.ConstantTimeCompare(hash[:], p.Hash[:]) == 1 && p.Kind == kind && (p.Ends == 0 || now < p.Ends) {
			found = p
		}
	}
	return found
}

// refuseToken counts an invalid token against the caller's address, and returns the error to answer with. Only invalid
// tokens are rate-limited: 256 random bits cannot be guessed, and one client must not be able to lock out others behind
// the same address.
func (a *Access) refuseToken(r *http.Request) error {
	from := sourceNetwork(r)
	a.mu.Lock()
	defer a.mu.Unlock()

	if now := a.Clock(); now.Sub(a.windowStart).Abs() > wrongWindow || len(a.wrongTokens) >= maxWrongSources {
		a.wrongTokens = map[netip.Prefix]int{}
		a.windowStart = now
	}

	a.wrongTokens[from]++
	if a.wrongTokens[from] > maxWrongTokens {
		a.counts.RateLimited++
		return &statusError{http.StatusTooManyRequests, "too many wrong tokens from this address: wait a minute"}
	}

	a.counts.WrongToken++
	return &statusError{http.StatusUnauthorized, "this token is not valid: it is mistyped, has expired or was revoked"}
}

// sourceNetwork returns the network by which a client is rate-limited: its IPv4 address, or the /64 of its IPv6
// address, because a client with one IPv6 address usually has 2^64 of them.
func sourceNetwork(r *http.Request) netip.Prefix {
	at, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Prefix{}
	}

	bits := 32
	if ip := at.Addr().Unmap(); ip.Is6() {
		bits = 64
	}
	p, _ := at.Addr().Unmap().Prefix(bits) // zero for an invalid address
	return p
}

// guard authorizes each request for a route, and puts the caller into the request's context. It repeats the check
// during an upload and during a long response.
func (s *Server) guard(rt *route, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if rt.role == auth.Anybody {
			next.ServeHTTP(w, r)
			return
		}

		if fromOtherSite(r) {
			s.Access.count(&s.Access.counts.OtherSite)
			reply(w, http.StatusForbidden, Failure{
				"requests from another site are refused: open the page of this node itself. A reverse proxy must forward the Host header",
				errcode.Invalid})
			return
		}

		by, err := s.Access.authorize(r, rt.needs())
		if err != nil {
			s.Access.nameDataDir(w, r)
			fail(w, err)
			return
		}

		ctx, done := context.WithCancel(auth.With(r.Context(), by))
		defer done()
		if rt.long {
			go s.Access.watch(ctx, done, r, rt.needs())
		}

		in := r.WithContext(ctx)
		if r.Body != nil {
			in.Body = &checkedBody{ReadCloser: r.Body, at: time.Now(), check: func() error {
				_, err := s.Access.authorize(r, rt.needs())
				return err
			}}
		}
		next.ServeHTTP(w, in)
	})
}

// checkedBody repeats the authorization while a request body arrives. Otherwise a client could hold back the last byte
// of a request, and complete the request after its token was revoked.
type checkedBody struct {
	io.ReadCloser
	check func() error
	at    time.Time // when the caller was last authorized
}

func (b *checkedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if time.Since(b.at) < bodyRecheckInterval {
		return n, err
	}

	b.at = time.Now()
	if refused := b.check(); refused != nil {
		return 0, refused
	}
	return n, err
}

// authorize authenticates a request, and fails unless the caller has the needed role.
func (a *Access) authorize(r *http.Request, needed auth.Role) (auth.Caller, error) {
	// Without TLS an agent has no credentials, whether or not people have logins.
	if needed == auth.Agent && a.Plain && isDirect(r) && sourceNetwork(r).Addr().IsLoopback() {
		if _, kind := a.credential(r); kind == 0 {
			return auth.Local, nil
		}
	}

	by, err := a.caller(r)
	if err != nil {
		return by, err
	}
	return by, a.requireRole(by, needed)
}

// Enter authenticates a client of another protocol than HTTP, and fails unless the client may run queries. An empty
// token means that the client has none. The caller of Enter must apply RestrictionOf the returned role.
func (a *Access) Enter(from net.Addr, token string) (auth.Caller, error) {
	r := &http.Request{RemoteAddr: from.String(), Header: http.Header{}}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return a.authorize(r, auth.Scoped)
}

// requireRole fails unless a caller has the needed role, and counts the refusal.
func (a *Access) requireRole(by auth.Caller, needed auth.Role) error {
	switch {
	case by.Role.May(needed) || by == auth.Local:
		return nil
	case needed == auth.Agent:
		a.count(&a.counts.Role)
		return &statusError{http.StatusForbidden, "readings are taken from agents only: " +
			"an agent shows the certificate that it has from `signalbox cert agent` or `signalbox-edge enroll`"}
	case by.Name == "":
		a.count(&a.counts.NoToken)
		return &statusError{http.StatusUnauthorized, "a token is needed: log in on the page, or set SIGNALBOX_TOKEN. " +
			"Create one on a core node with `signalbox token create NAME --data-dir DATA_DIR`"}
	}

	a.count(&a.counts.Role)
	if needed == auth.Scoped {
		needed = auth.Read
	}
	return &statusError{http.StatusForbidden, fmt.Sprintf("%s has the role %s, and this needs %s", by.Name, by.Role, needed)}
}

// watch repeats the authorization during a long response, and calls end once it fails.
func (a *Access) watch(ctx context.Context, end context.CancelFunc, r *http.Request, needed auth.Role) {
	defer end()
	defer panics.From(ctx).Recover("an access check", nil)
	for routine.Pause(ctx, responseRecheckInterval) {
		if _, err := a.authorize(r, needed); err != nil {
			return
		}
	}
}

// newSecret returns a secret of 256 random bits, and its hash, which is stored in its place.
func newSecret() (text string, hash [32]byte) {
	var b [32]byte
	_, _ = rand.Read(b[:]) // never fails
	text = "sbx_" + base64.RawURLEncoding.EncodeToString(b[:])
	return text, sha256.Sum256([]byte(text))
}

// NewKey returns a new token for admin.key, and its hash.
func NewKey() (text string, hash [32]byte) { return newSecret() }

// Package client talks to a core node's public HTTP API, and uses nothing that the API does not offer to every program.
// Its errors have the node's message and error code, and name the node if the problem lies there. It waits for a node
// that is still replaying its log.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"signalbox/core/api"
	"signalbox/core/catalog"
	"signalbox/core/notify"
	"signalbox/internal/certs"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
	"signalbox/internal/textfile"
)

// Client sends each request to the first of several core nodes that answers.
type Client struct {
	nodes []string // base addresses, for example http://127.0.0.1:7400
	http  *http.Client
	token string

	// configErr is an error in the client's configuration. Every request returns it.
	configErr error
	// last is the index of the node that answered last. It is asked first, because the others may lag behind it.
	last atomic.Int32
}

// While the nodes report a temporary failure, a client retries every retryInterval, for up to retryTimeout.
const (
	retryTimeout  = 30 * time.Second
	retryInterval = 250 * time.Millisecond
)

// Access says where a client finds its token, and the CA that it trusts.
type Access struct {
	// CA is a PEM file with the CA of the nodes' certificates. It defaults to SIGNALBOX_CA, and then to the system's
	// CAs.
	CA string
	// TokenFile is a file with the token. Without it, the token is read from SIGNALBOX_TOKEN.
	TokenFile string
	// DataDir is the data directory of a core node on this machine. If it is set, the node's admin.key supplies the
	// address, the CA and the token.
	DataDir string
}

// New returns a client for a comma-separated list of nodes. It reads its token and CA from the environment.
func New(nodes string) *Client { return NewWith(nodes, Access{}) }

// NewWith returns a client for a comma-separated list of nodes. With Access.DataDir it ignores the list, and talks to
// the node that owns that directory.
func NewWith(nodes string, a Access) *Client {
	c := &Client{}
	conf := &tls.Config{MinVersion: tls.VersionTLS12}
	var key *api.KeyFile
	if a.DataDir != "" {
		key, c.configErr = api.ReadKeyFile(a.DataDir)
		if c.configErr == nil {
			c.token = key.Token
			nodes = key.Core
			conf.ServerName = key.ServerName
			conf.RootCAs = x509.NewCertPool()
			conf.RootCAs.AppendCertsFromPEM([]byte(key.CA))
		}
	} else {
		c.configErr = c.loadAccess(a, conf)
	}

	c.http = &http.Client{Timeout: 6 * time.Minute}
	if conf.RootCAs != nil {
		c.http.Transport = &http.Transport{TLSClientConfig: conf, Proxy: http.ProxyFromEnvironment}
	}

	defaultScheme := "http://"
	if conf.RootCAs != nil {
		defaultScheme = "https://"
	}
	for n := range strings.SplitSeq(nodes, ",") {
		n = strings.TrimRight(strings.TrimSpace(n), "/")
		if !strings.Contains(n, "://") {
			n = defaultScheme + n
		}
		c.nodes = append(c.nodes, n)
	}
	return c
}

// loadAccess loads the token into c and the CA into conf, from the files in a or from the environment.
func (c *Client) loadAccess(a Access, conf *tls.Config) error {
	c.token = strings.TrimSpace(os.Getenv("SIGNALBOX_TOKEN"))
	if a.TokenFile != "" {
		text, err := textfile.Read(os.ReadFile(a.TokenFile))
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "token: %w", err)
		}
		c.token = strings.TrimSpace(string(text))
	}
	if strings.ContainsAny(c.token, "\r\n") {
		return errcode.Errorf(errcode.Invalid, "the token has several lines: a token is one")
	}

	ca := cmp.Or(a.CA, os.Getenv("SIGNALBOX_CA"))
	if ca == "" {
		return nil
	}
	var err error
	if conf.RootCAs, err = certs.Pool(ca); err != nil {
		return errcode.Errorf(errcode.Invalid, "%w", err)
	}
	return nil
}

// request is an HTTP request with its body in memory, so that it can be sent more than once.
type request struct {
	method, path string
	contentType  string // the media type of body
	body         []byte
	noTimeout    bool // the response may take any time, so the client's timeout does not apply
	idempotent   bool // repeating the request is harmless, so Client.do also retries it if its outcome is unknown
}

// do sends a request, and stores the response in into (see send). It retries while the nodes are starting or busy.
func (c *Client) do(ctx context.Context, r request, into any) error {
	if c.configErr != nil {
		return c.configErr
	}

	for begun := time.Now(); ; {
		err := c.tryNodes(ctx, r, into)
		var answer *StatusError
		if err == nil || !errors.As(err, &answer) {
			return err
		}

		mayRetry := answer.isTemporary() || (r.idempotent && answer.Code == errcode.Unavailable)
		if !mayRetry || time.Since(begun) > retryTimeout || !routine.Pause(ctx, retryInterval) {
			return err
		}
	}
}

// tryNodes tries each node once, starting with the one that answered last. It moves on to the next node if one cannot
// be reached, is unavailable or has an internal error.
func (c *Client) tryNodes(ctx context.Context, r request, into any) error {
	var errs []error
	first := int(c.last.Load())
	for i := range c.nodes {
		at := (first + i) % len(c.nodes)
		err := c.send(ctx, c.nodes[at], r, into)

		var answer *StatusError
		if err == nil || (errors.As(err, &answer) && answer.Code != errcode.Unavailable && answer.Code != errcode.Internal) {
			c.last.Store(int32(at))
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// StatusError is an error response.
type StatusError struct {
	URL     string // the URL of the request; empty if the error is about the input
	Status  int    // the HTTP status code
	Code    errcode.Code
	Message string
}

// Error names the node if the problem lies there. An error in the input is the same on every node.
func (e *StatusError) Error() string {
	if e.URL == "" {
		return e.Message
	}
	return fmt.Sprintf("%s: %s", e.URL, e.Message)
}

// isTemporary reports whether the node says that the same request may succeed in a moment.
func (e *StatusError) isTemporary() bool {
	return e.Code == errcode.Unavailable && (e.Status == http.StatusServiceUnavailable || e.Status == http.StatusTooManyRequests)
}

// ErrorCode implements errcode.Coder.
func (e *StatusError) ErrorCode() errcode.Code { return e.Code }

// send makes one attempt on one node. If into is a *stream, it receives the open response, and if it is a *Text, the
// raw body. Any other value is decoded from JSON.
func (c *Client) send(ctx context.Context, node string, r request, into any) error {
	target := node + r.path
	req, err := http.NewRequestWithContext(ctx, r.method, target, bytes.NewReader(r.body))
	if err != nil {
		return errcode.Errorf(errcode.Invalid, "%w", err)
	}
	req.Header.Set("Content-Type", r.contentType)
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}

	httpClient := *c.http
	if r.noTimeout {
		httpClient.Timeout = 0
	}
	res, err := httpClient.Do(req)
	if err != nil {
		return transportError(req, err)
	}

	if s, ok := into.(*stream); ok && res.StatusCode < 300 {
		s.head = res.Header
		s.body = res.Body
		return nil
	}

	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	if err != nil {
		return errcode.Errorf(errcode.Unavailable, "%s: %w", target, err)
	}
	if t, ok := into.(*Text); ok && res.StatusCode < 300 {
		t.Text = answer
		t.Notices = res.Header.Values(api.NoticeHeader)
		_, err := fmt.Sscan(res.Header.Get("Signalbox-Index")+" "+res.Header.Get("Signalbox-Rows"), &t.Index, &t.Len)
		return err
	}
	if res.StatusCode < 300 {
		return json.Unmarshal(answer, into)
	}
	if req.URL.Scheme == "http" && bytes.Contains(answer, []byte("HTTP request to an HTTPS server")) {
		return errcode.Errorf(errcode.Invalid,
			"%s wants https://: name the certificate of its authority with --ca FILE or SIGNALBOX_CA, or write --core https://%[1]s",
			req.URL.Host)
	}

	// The HTTP status supplies the defaults, because a proxy does not answer in JSON.
	failure := api.Failure{Error: res.Status, Code: errcode.Unavailable}
	if res.StatusCode < 500 && res.StatusCode != http.StatusTooManyRequests {
		failure.Code = errcode.Invalid
	}
	err = json.Unmarshal(answer, &failure)

	if aboutInput := failure.Code != errcode.Internal && failure.Code != errcode.Unavailable; err == nil && aboutInput {
		target = ""
	}
	if err != nil && res.StatusCode == http.StatusRequestEntityTooLarge {
		failure.Error = fmt.Sprintf("a proxy in front of the core refuses a request of %.1f MB (%s): raise its limit, "+
			"which is client_max_body_size in nginx, or name the node itself with --core", float64(len(r.body))/1e6, res.Status)
	}
	return &StatusError{URL: target, Status: res.StatusCode, Code: failure.Code, Message: failure.Error}
}

// transportError explains why a request has got no response, and adds a remedy for the common causes.
func transportError(req *http.Request, err error) error {
	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		by := "an authority"
		if unknown.Cert != nil {
			by = fmt.Sprintf("%q", cmp.Or(unknown.Cert.Issuer.CommonName, unknown.Cert.Issuer.String()))
		}
		return errcode.Errorf(errcode.Invalid, "%s: its certificate is signed by %s, which is not trusted here: "+
			"name that authority's certificate with --ca FILE or SIGNALBOX_CA", req.URL.Host, by)
	}

	if errors.Is(err, syscall.ECONNREFUSED) {
		err = fmt.Errorf("%s: no core node listens there: start one, or name another with --core or SIGNALBOX_CORE (%w)",
			req.URL.Host, syscall.ECONNREFUSED)
	}
	return errcode.Errorf(errcode.Unavailable, "%w", err)
}

// Column is one column of an answer.
type Column struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// Rows is the result of a query. Its values are raw JSON, so numbers keep all their digits.
type Rows struct {
	Index   uint64              `json:"index"`
	Columns []Column            `json:"columns"`
	Rows    [][]json.RawMessage `json:"rows"`
}

// stream is a response whose body is read as it arrives. The caller must close the body.
type stream struct {
	head http.Header
	body io.ReadCloser
}

// Open sends a GET request without a timeout, and returns the body of the response. The caller must close it.
func (c *Client) Open(ctx context.Context, path string) (io.ReadCloser, error) {
	var s stream
	err := c.do(ctx, request{method: http.MethodGet, path: path, noTimeout: true}, &s)
	return s.body, err
}

// Export streams the rows of a stream or a table in the given file format.
func (c *Client) Export(ctx context.Context, table, from, to, format string) (io.ReadCloser, error) {
	return c.Open(ctx, api.ExportPath+"?"+url.Values{"table": {table}, "from": {from}, "to": {to}, "format": {format}}.Encode())
}

// Query asks for the rows of a SELECT.
func (c *Client) Query(ctx context.Context, sql string) (*Rows, error) {
	return post[Rows](ctx, c, "/v1/query", map[string]string{"query": sql})
}

// QueryParams is Query with a value for each ? in the SELECT. Values are sent as JSON.
func (c *Client) QueryParams(ctx context.Context, sql string, params ...any) (*Rows, error) {
	return post[Rows](ctx, c, "/v1/query", map[string]any{"query": sql, "params": params})
}

// Text is the result of a query in an output format, such as a text table or CSV.
type Text struct {
	Index   uint64
	Len     int // the number of rows
	Text    []byte
	Notices []string // such as where history begins
}

// QueryText runs a SELECT, and returns its result in one of output.Formats, or as a chart with the format svg.
func (c *Client) QueryText(ctx context.Context, sql, format string) (*Text, error) {
	return post[Text](ctx, c, "/v1/query?format="+url.QueryEscape(format), map[string]string{"query": sql})
}

// Status asks for the state of the node and what it knows of the cluster.
func (c *Client) Status(ctx context.Context) (*api.Status, error) {
	return get[api.Status](ctx, c, "/v1/status")
}

// Alerts lists the alerts that are pending or firing, and the most recently resolved ones.
func (c *Client) Alerts(ctx context.Context) (*api.AlertsResponse, error) {
	return get[api.AlertsResponse](ctx, c, "/v1/alerts")
}

// Act silences, acknowledges or closes alerts.
func (c *Client) Act(ctx context.Context, do api.Action) (*api.ActionDone, error) {
	return post[api.ActionDone](ctx, c, "/v1/alerts", do)
}

// Care is the former name of Act.
//
// Deprecated: use Act.
func (c *Client) Care(ctx context.Context, do api.Action) (*api.ActionDone, error) {
	return c.Act(ctx, do)
}

// StreamKey returns the columns that identify the devices of a stream. The list is empty if none are declared.
func (c *Client) StreamKey(ctx context.Context, stream string) ([]string, error) {
	tables, err := get[[]api.Table](ctx, c, "/v1/tables")
	if err != nil {
		return nil, err
	}
	for _, t := range *tables {
		if strings.EqualFold(t.Name, stream) {
			return t.Entity, nil
		}
	}
	return nil, errcode.Errorf(errcode.NotFound, "there is no stream %q; signalbox query 'SHOW TABLES' lists them", stream)
}

// Forget removes the data of a device or a person.
func (c *Client) Forget(ctx context.Context, r api.ForgetRequest) (*catalog.Forgotten, error) {
	var done catalog.Forgotten
	return &done, c.postJSON(ctx, request{path: "/v1/forget", noTimeout: true}, r, &done)
}

// RetireDevice says that a device will not send again.
func (c *Client) RetireDevice(ctx context.Context, d catalog.Device) (*api.ActionDone, error) {
	return post[api.ActionDone](ctx, c, "/v1/retire", d)
}

// Park marks an agent as switched off on purpose, until its next message.
func (c *Client) Park(ctx context.Context, agent string) (*catalog.Parked, error) {
	return post[catalog.Parked](ctx, c, "/v1/agents/park", api.AgentRequest{Agent: agent})
}

// Retire says that an agent will not come back.
func (c *Client) Retire(ctx context.Context, agent string) (*catalog.Retired, error) {
	return post[catalog.Retired](ctx, c, "/v1/agents/retire", api.AgentRequest{Agent: agent})
}

// ChangeMembers adds or removes a node, or transfers the leadership. A leader that steps down meanwhile cannot tell
// whether the change was made, so the request is then repeated with the next leader.
func (c *Client) ChangeMembers(ctx context.Context, change api.MemberChange) error {
	before, err := c.Status(ctx)
	if err != nil {
		return err
	}

	err = c.postJSON(ctx, request{path: api.MembersPath, idempotent: true}, change, &change)
	wasMember := slices.ContainsFunc(before.Nodes, func(n api.NodeStatus) bool { return n.ID == change.Node && n.Role != "no member" })
	if change.Do == api.RemoveMember && wasMember && errcode.Of(err) == errcode.NotFound {
		return nil // an earlier attempt has removed the node
	}
	return err
}

// Tokens lists the valid tokens.
func (c *Client) Tokens(ctx context.Context) ([]api.Token, error) {
	list, err := get[[]api.Token](ctx, c, "/v1/tokens")
	return *list, err
}

// CreateToken creates a token. Its secret is in the response, and cannot be retrieved later.
func (c *Client) CreateToken(ctx context.Context, r api.TokenRequest) (*api.Token, error) {
	return post[api.Token](ctx, c, "/v1/tokens", r)
}

// Invite creates an invitation code, which an agent exchanges for its certificate.
func (c *Client) Invite(ctx context.Context, agent string) (*api.Invitation, error) {
	return post[api.Invitation](ctx, c, "/v1/agents/invite", api.AgentRequest{Agent: agent})
}

// RevokeAgent revokes all certificates that have been issued to an agent so far.
func (c *Client) RevokeAgent(ctx context.Context, agent string) error {
	_, err := post[api.AgentRequest](ctx, c, "/v1/agents/revoke", api.AgentRequest{Agent: agent})
	return err
}

// RevokeToken revokes a token, and the browser sessions that were started with it.
func (c *Client) RevokeToken(ctx context.Context, name string) error {
	_, err := post[api.Token](ctx, c, "/v1/tokens/revoke", api.TokenRequest{Name: name})
	return err
}

// Backup asks for a backup of the whole cluster. It may take long; the caller reads and closes it.
func (c *Client) Backup(ctx context.Context) (name string, body io.ReadCloser, err error) {
	var s stream
	if err := c.do(ctx, request{method: http.MethodPost, path: api.BackupPath, noTimeout: true}, &s); err != nil {
		return "", nil, err
	}
	return s.head.Get(api.BackupName), s.body, nil
}

// Receivers lists the receivers of alerts, with their delivery status.
func (c *Client) Receivers(ctx context.Context) ([]notify.Status, error) {
	list, err := get[[]notify.Status](ctx, c, api.ReceiversPath)
	return *list, err
}

// TestReceiver sends a test notification, and returns the receiver's response.
func (c *Client) TestReceiver(ctx context.Context, name string) (answer string, err error) {
	t, err := post[api.ReceiverTest](ctx, c, api.TestPath, api.ReceiverTest{Name: name})
	return t.Answer, err
}

// Apply changes what the cluster runs.
func (c *Client) Apply(ctx context.Context, r catalog.Request) (*catalog.Answer, error) {
	body, kind, err := api.EncodeApply(r)
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "%w", err)
	}
	var a catalog.Answer
	return &a, c.do(ctx, request{method: http.MethodPost, path: "/v1/apply", contentType: kind, body: body, noTimeout: true}, &a)
}

func get[T any](ctx context.Context, c *Client, path string) (*T, error) {
	into := new(T)
	return into, c.do(ctx, request{method: http.MethodGet, path: path}, into)
}

func post[T any](ctx context.Context, c *Client, path string, question any) (*T, error) {
	into := new(T)
	return into, c.postJSON(ctx, request{path: path}, question, into)
}

// postJSON posts question as JSON, and stores the response in into.
func (c *Client) postJSON(ctx context.Context, r request, question, into any) (err error) {
	r.method = http.MethodPost
	r.contentType = "application/json"
	if r.body, err = json.Marshal(question); err != nil {
		return err
	}
	return c.do(ctx, r, into)
}

// Package service sends a message to a chat, push, email or incident service. Most services have a small adapter,
// written against their own documentation. Addresses have the URL formats of shoutrrr, which the comments here call
// "the library". It parses the addresses, and sends to the services that have no adapter.
//
// A message counts as accepted only if the service itself says so, and an error tells whether a retry may succeed. The
// package knows nothing of alerts, and leaves the timing of retries to its caller.
package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nicholas-fedor/shoutrrr/pkg/types"
)

// Message is a notification for people.
type Message struct {
	ID      string // stays the same when the message is sent again
	Title   string
	Text    string
	Link    string // the URL of the related page, if any; it may also be the last line of Text
	Picture []byte // a PNG image, if any

	// These fields are for services that open and close incidents.
	Incident string // identifies the incident
	Over     bool   // the message closes the incident
	Severity string // the value of the alert's severity label

	// plain turns off markup, for a last attempt after the service has refused the text.
	plain bool
}

// Failure says why a message was not accepted, and whether to retry. Errors of other types mostly mean that the service
// could not be reached.
type Failure struct {
	Why   string
	Final bool          // a retry would be refused too
	After time.Duration // the delay that the service asks for before a retry; 0 if it names none

	Status int // the HTTP status; 0 if it is not known
}

func (f *Failure) Error() string { return f.Why }

// adapter builds the request that sends a message to one address of a service.
type adapter func(u *url.URL, m Message) (*request, error)

var adapters = map[string]adapter{
	"discord":     discordRequest,
	"gotify":      gotifyRequest,
	"ntfy":        adapterFor(ntfyRequest),
	"opsgenie":    adapterFor(opsgenieRequest),
	"pagerduty":   adapterFor(pagerdutyRequest),
	"pushover":    adapterFor(pushoverRequest),
	"signal":      adapterFor(signalRequest),
	"slack":       slackRequest,
	"teams":       adapterFor(teamsRequest),
	"teams+https": workflowRequest,
	"telegram":    adapterFor(telegramRequest),
}

// Schemes returns the supported URL schemes in alphabetical order.
func Schemes() []string {
	all := append(slices.Collect(maps.Keys(adapters)), "matrix", "smtp")
	all = append(all, libraryKinds...)
	slices.Sort(all)
	return all
}

// Incidents reports whether a service opens and closes an incident for each alert.
func Incidents(kind string) bool { return kind == "pagerduty" || kind == "opsgenie" }

// Client sends messages.
type Client struct {
	http *http.Client
	// library is a semaphore with a slot for each running call that cannot be interrupted. See maxHanging.
	library chan struct{}
	// matrixCache caches the access tokens of Matrix users and the IDs of rooms. Its key is the server's API URL,
	// followed by the user or the room's alias.
	matrixCache sync.Map
}

// New returns a client. If transport is nil, it uses http.DefaultTransport.
func New(transport http.RoundTripper) *Client {
	return &Client{
		library: make(chan struct{}, maxHanging),
		http: &http.Client{
			Transport: transport,
			// Redirects are not followed, so that a server cannot choose where this node connects next.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
}

// pictureTimeout bounds the attempt with a picture, so that the fallback without one follows soon.
const pictureTimeout = 10 * time.Second

// Send sends a message to a single address; see Each. If the service does not accept it with a picture or with markup,
// Send falls back to plain text.
func (c *Client) Send(ctx context.Context, address string, m Message) (answer string, err error) {
	u, err := parse(address)
	if err != nil {
		return "", err
	}

	send := c.sender(u)
	if m.Picture != nil && showsPicture(u, m) {
		short, cancel := context.WithTimeout(ctx, pictureTimeout)
		answer, err = send(short, u, m)
		cancel()

		var f *Failure
		askedToWait := errors.As(err, &f) && f.After > 0
		if err == nil || ctx.Err() != nil || askedToWait {
			return answer, err
		}
	}

	m.Picture = nil
	if answer, err = send(ctx, u, m); err == nil {
		return answer, nil
	}

	if f := (*Failure)(nil); errors.As(err, &f) && f.Final && parsesMarkup(u) {
		m.plain = true
		return send(ctx, u, m)
	}
	return answer, err
}

// showsPicture reports whether the service would show the picture of this message.
func showsPicture(u *url.URL, m Message) bool {
	if adapters[u.Scheme] == nil {
		return u.Scheme == "smtp"
	}
	r, err := adapters[u.Scheme](u, m)
	return err == nil && r.picture != nil
}

// sender returns the function that makes one attempt to send to an address.
func (c *Client) sender(u *url.URL) func(context.Context, *url.URL, Message) (string, error) {
	switch {
	case u.Scheme == "smtp":
		return c.mail
	case u.Scheme == "matrix":
		return c.matrix
	case adapters[u.Scheme] == nil:
		return c.throughLibrary
	}
	return func(ctx context.Context, u *url.URL, m Message) (string, error) {
		r, err := adapters[u.Scheme](u, m)
		if err != nil {
			return "", err
		}
		return c.call(ctx, r)
	}
}

// unsupportedParams lists, by scheme, query parameters that the library accepts and the adapters do not implement. If
// they were ignored, a message could go out unencrypted, to another server, or without alerting anybody.
var unsupportedParams = map[string][]string{
	"discord":  {"mentions", "thread_name"},
	"matrix":   {"skiptlsverify"},
	"ntfy":     {"token"},
	"pushover": {"encryptionkey", "key", "expire", "retry"},
	"signal":   {"skiptlsverify"},
	"smtp":     {"clientid", "clientsecret", "refreshtoken", "scopes", "tokenurl"},
	"telegram": {"apiurl", "skiptlsverify"},
}

func parse(address string) (*url.URL, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, errors.New("this is no address") // the error of url.Parse would reveal secrets in the address
	}

	for _, key := range slices.Sorted(maps.Keys(u.Query())) {
		if slices.Contains(unsupportedParams[u.Scheme], strings.ToLower(key)) {
			return nil, &Failure{Final: true, Why: fmt.Sprintf("%s addresses do not support the parameter %s: remove it", u.Scheme, key)}
		}
	}
	return u, nil
}

// Check reports what is wrong with an address, without contacting the service.
func Check(address string) error {
	u, err := parse(address)
	if err != nil {
		return err
	}

	switch {
	case u.Scheme == "smtp":
		_, err = readMail(u)
	case u.Scheme == "matrix":
		_, err = readMatrix(u)
	case adapters[u.Scheme] != nil:
		_, err = adapters[u.Scheme](u, Message{Title: "test", Text: "test"})
	default:
		_, err = locate(u)
	}
	return err
}

// libraryService is a pointer to a service type of the library.
type libraryService[T any] interface {
	*T
	types.Service
}

// initService parses an address with the library, whose URL formats users already have. It does not contact the service.
func initService[T any, S libraryService[T]](u *url.URL) (S, error) {
	s, copied := S(new(T)), *u // some services modify the URL
	if err := s.Initialize(&copied, nil); err != nil {
		return nil, &Failure{Final: true, Why: fmt.Sprintf("a part of the %s address is missing or wrong: %v", u.Scheme, err)}
	}
	return s, nil
}

// adapterFor makes an adapter from a function that needs only the library's parsed form of an address.
func adapterFor[T any, S libraryService[T]](build func(S, Message) (*request, error)) adapter {
	return func(u *url.URL, m Message) (*request, error) {
		s, err := initService[T, S](u)
		if err != nil {
			return nil, err
		}
		return build(s, m)
	}
}

// recipientParams lists, by scheme, the query parameters in which an address can name more than one chat, room or person.
var recipientParams = map[string][]string{"telegram": {"chats", "channels"}, "matrix": {"rooms", "room"}, "smtp": {"to", "toaddresses"}}

// Each splits an address that names several chats, rooms or people into single addresses, keyed by those names. A
// failure of one then causes no duplicates for the others. An address with one recipient has the key "".
func Each(address string) map[string]string {
	u, err := url.Parse(address)
	if err != nil {
		return map[string]string{"": address}
	}
	if u.Scheme == "signal" || u.Scheme == "pushbullet" {
		return eachInPath(u)
	}

	query := u.Query()
	for key := range query { // unordered: one of them is there
		if !slices.Contains(recipientParams[u.Scheme], strings.ToLower(key)) {
			continue
		}

		out := map[string]string{}
		for name := range strings.SplitSeq(query.Get(key), ",") {
			name = strings.TrimSpace(name)
			if name == "" {
				continue
			}
			one := *u
			only := maps.Clone(query)
			only.Set(key, name)
			one.RawQuery = only.Encode()
			out[name] = one.String()
		}
		if len(out) > 1 {
			return out
		}
	}
	return map[string]string{"": address}
}

// eachInPath is Each for services whose recipients are path segments. For Signal, the first segment is the sender.
func eachInPath(u *url.URL) map[string]string {
	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	sender := ""
	if u.Scheme == "signal" {
		sender = "/" + parts[0]
		parts = parts[1:]
	}
	if u.Fragment != "" {
		parts = append(parts, "#"+u.Fragment)
	}
	parts = slices.DeleteFunc(parts, func(name string) bool { return name == "" })

	if len(parts) < 2 || strings.Contains(u.Path, "/group.") { // the name of a group may have a slash
		return map[string]string{"": u.String()}
	}

	out := map[string]string{}
	for _, name := range parts {
		one := *u
		one.RawPath = ""
		one.Path = sender + "/" + name
		one.Fragment = ""
		if channel, ok := strings.CutPrefix(name, "#"); ok {
			one.Path = ""
			one.Fragment = channel
		}
		out[name] = one.String()
	}
	return out
}

// FromWeb converts the https:// URL that a service shows its users to an address for Send. It returns any other address
// unchanged.
func FromWeb(address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "https" {
		return address
	}

	parts := strings.Split(strings.Trim(u.Path, "/"), "/")
	switch host := u.Hostname(); {
	case host == "ntfy.sh" && len(parts) == 1:
		return "ntfy://ntfy.sh/" + parts[0]
	case host == "hooks.slack.com" && len(parts) == 4:
		return "slack://hook:" + strings.Join(parts[1:], "-") + "@webhook"
	case (host == "discord.com" || host == "discordapp.com") && len(parts) == 4:
		address = "discord://" + parts[3] + "@" + parts[2]
		if thread := u.Query().Get("thread_id"); thread != "" {
			address += "?thread_id=" + url.QueryEscape(thread)
		}
	case OfTeams(host):
		return "teams+" + address
	}
	return address
}

// OfTeams reports whether a host accepts messages for Microsoft Teams, through Workflows or an older connector.
func OfTeams(host string) bool {
	domains := []string{".logic.azure.com", ".api.powerplatform.com", ".webhook.office.com"}
	return slices.ContainsFunc(domains, func(end string) bool { return strings.HasSuffix(host, end) })
}

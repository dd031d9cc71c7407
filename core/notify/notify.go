// Package notify sends alerts to receivers: chat services, email, incident services, webhooks, MQTT brokers and
// Alertmanager. It does not evaluate rules, but reads alert transitions from the outbox.
//
// Each receiver has its own cursor in the outbox, and its own retries and rate limit. Every change of an alert reaches
// every matching receiver at least once. Changes that happen together share a message, and a receiver that was
// unreachable gets one message about everything that it missed.
//
// Only the leader sends. It runs one worker for each address of a receiver; see worker.go.
package notify

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/core/notify/service"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
	"signalbox/sinks"
)

// State is the part of the replicated state that receivers need.
type State interface {
	Outbox() *outbox.Outbox
	Documents(kind ddl.Kind) []ddl.Document
	Alerts(resolved int) (active, over []alert.Active, index uint64)
	Trace(group, rule string, labels []alert.Label) (alert.Trace, bool) // what a rule measured in the last hour
	Rules() []alert.Rule
	Silences() alert.Silences
	Level() int // the feature level of the cluster
}

// Options configures a Notifier.
type Options struct {
	State      State
	Leadership deliver.Leadership

	// Ack records in the cluster that a receiver has been sent everything up to a log index.
	Ack func(ctx context.Context, cursor string, upTo uint64) error
	// Secrets is the directory of the files that ${file:NAME} refers to.
	Secrets string
	// ExternalURL is the address at which people open the dashboard. If it is empty, messages have no link.
	ExternalURL string
	// Transport sends HTTP requests. If it is nil, http.DefaultTransport is used.
	Transport http.RoundTripper
	// Log gets the log messages.
	Log *slog.Logger

	// DeviceKey returns the columns of a stream or table that name a device. It may be nil.
	DeviceKey func(table string) []string
	// Forgotten lists the forgotten devices, oldest first. If it is nil, their retained topics are not cleared.
	Forgotten func() []sinks.Tombstone
	// EndsLostEpisode reports whether a historical transition ends an episode that may have been published as firing
	// before a restore. It may be nil.
	EndsLostEpisode func(*alert.Transition) bool
}

// Notifier sends notifications while its node is the leader.
type Notifier struct {
	opts   Options
	client *service.Client

	mu      sync.Mutex
	workers []*worker         // the workers of the current leadership term, sorted by name
	parsed  map[string]parsed // by receiver name
}

// parsed caches the result of parsing a receiver's declaration.
type parsed struct {
	doc ddl.Document
	r   *receiver
	err error
}

// New returns a notifier; Run starts it.
func New(opts Options) *Notifier {
	opts.ExternalURL = strings.TrimSuffix(opts.ExternalURL, "/")
	opts.Log = logging.OrDiscard(opts.Log)
	return &Notifier{opts: opts, client: service.New(opts.Transport), parsed: map[string]parsed{}}
}

func (n *Notifier) logReceiver(level slog.Level, name, text string) {
	n.opts.Log.Log(context.Background(), level, "receiver "+name+": "+text, "receiver", name)
}

// pollInterval is how often a worker polls for transitions, and how often the leader polls for edited receivers.
const pollInterval = 500 * time.Millisecond

// Run sends until ctx ends.
func (n *Notifier) Run(ctx context.Context) { routine.WhileLeading(ctx, n.opts.Leadership, n.lead) }

// lead keeps one worker for each address of the receivers that are declared.
func (n *Notifier) lead(ctx context.Context) {
	defer n.syncWorkers(ctx, nil)
	for routine.Pause(ctx, pollInterval) {
		n.syncWorkers(ctx, n.opts.State.Documents(ddl.KindReceiver))
	}
}

// syncWorkers starts and stops workers until there is exactly one for each address of the given receivers. An edit of a
// receiver, or of a secret in its URL, changes its targets and so replaces its workers.
func (n *Notifier) syncWorkers(ctx context.Context, docs []ddl.Document) {
	wanted := map[target]*receiver{}
	for _, d := range docs {
		r, err := n.parse(d)
		if err != nil { // another version of this program has accepted the declaration
			continue
		}
		for _, t := range n.targets(d, r) {
			wanted[t] = r.withAddress(t.address)
		}
	}

	var next, stopped []*worker
	for _, w := range n.listWorkers() {
		if wanted[w.target] != nil {
			next = append(next, w)
			delete(wanted, w.target)
			continue
		}
		w.cancel()
		<-w.done
		stopped = append(stopped, w)
	}

	for t, r := range wanted { // unordered: they are sorted below
		next = append(next, n.start(ctx, t, r, stopped))
	}
	slices.SortFunc(next, func(a, b *worker) int {
		return cmp.Or(strings.Compare(a.doc.Name, b.doc.Name), strings.Compare(a.name, b.name))
	})

	n.mu.Lock()
	defer n.mu.Unlock()
	n.workers = next
}

// parse returns the parsed declaration of a receiver. It caches the result, so that an error is logged only once.
func (n *Notifier) parse(d ddl.Document) (*receiver, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if p, ok := n.parsed[d.Name]; ok && p.doc == d {
		return p.r, p.err
	}

	r, err := parse(d)
	if err != nil {
		n.logReceiver(slog.LevelError, d.Name, err.Error())
	}
	n.parsed[d.Name] = parsed{d, r, err}
	return r, err
}

// targets returns the addresses of a receiver with their secrets resolved, sorted by name. If a secret cannot be read,
// it returns one target that has the error.
func (n *Notifier) targets(d ddl.Document, r *receiver) (out []target) {
	hidden := secrets{dir: n.opts.Secrets}
	address, err := hidden.resolve(r.URL)
	if err != nil {
		return []target{{doc: d, secretError: err.Error()}}
	}
	for name, one := range splitAddress(address) { // unordered: whoever needs an order sorts them
		out = append(out, target{doc: d, name: name, address: one})
	}
	slices.SortFunc(out, func(a, b target) int { return strings.Compare(a.name, b.name) })
	for i := range out {
		out[i].label = labelOf(out[i], i)
	}
	return out
}

// listWorkers returns a snapshot of the running workers.
func (n *Notifier) listWorkers() []*worker {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.workers)
}

// Status describes a receiver and its deliveries to an operator.
type Status struct {
	Name     string     `json:"name"`
	To       string     `json:"to"`              // the URL scheme, never the address itself
	Match    string     `json:"match,omitempty"` // the label conditions; empty if it gets all alerts
	Sent     uint64     `json:"sent"`            // messages since this node became the leader
	LastSent *time.Time `json:"last_sent,omitempty"`
	Waiting  int        `json:"waiting"` // queued changes of alerts
	Quiet    bool       `json:"quiet"`
	Retries  uint64     `json:"retries"`
	Error    string     `json:"error,omitempty"` // why the last message did not arrive

	// Heartbeat is the interval of a receiver that gets heartbeats instead of alerts.
	Heartbeat string `json:"heartbeat,omitempty"`

	// TemplateError is the last failure of a template. It is reported for a day.
	TemplateError string `json:"template_error,omitempty"`
}

// Status describes the receivers that have running workers. It is empty on a node that is not the leader.
func (n *Notifier) Status() []Status {
	out := []Status{}
	for _, w := range n.listWorkers() {
		w.mu.Lock()
		s := w.status
		w.mu.Unlock()
		s.TemplateError = w.r.failure.current(n.opts.State)
		if last := len(out) - 1; last >= 0 && out[last].Name == s.Name {
			out[last].add(s)
			continue
		}
		out = append(out, s)
	}
	return out
}

// add merges the status of another address of the same receiver into s.
func (s *Status) add(other Status) {
	s.Sent = s.Sent + other.Sent
	s.Retries = s.Retries + other.Retries
	s.Waiting = max(s.Waiting, other.Waiting)
	if other.LastSent != nil && (s.LastSent == nil || other.LastSent.After(*s.LastSent)) {
		s.LastSent = other.LastSent
	}
	if s.Error != "" && other.Error != "" {
		s.Error += "; "
	}
	s.Error += other.Error
}

// Receivers is like Status, but includes the declared receivers that have no worker yet. Workers start a moment after
// the node becomes the leader, or after a receiver is edited.
func (n *Notifier) Receivers() []Status {
	out := n.Status()
	for _, d := range n.opts.State.Documents(ddl.KindReceiver) {
		r, err := parse(d)
		if err == nil && !slices.ContainsFunc(out, func(s Status) bool { return s.Name == d.Name }) {
			out = append(out, r.status(d.Name))
		}
	}
	slices.SortFunc(out, func(a, b Status) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func (r *receiver) status(name string) Status {
	return Status{Name: name, To: cmp.Or(r.kind, "a secret address"), Match: r.match.String(), Heartbeat: r.Heartbeat}
}

// Test sends a message that looks like an alert, and returns what the other side answered.
func (n *Notifier) Test(ctx context.Context, name string) (answer string, err error) {
	docs := n.opts.State.Documents(ddl.KindReceiver)
	i := slices.IndexFunc(docs, func(d ddl.Document) bool { return d.Name == name })
	if i < 0 {
		names := make([]string, len(docs))
		for i, d := range docs {
			names[i] = d.Name
		}
		return "", errcode.Errorf(errcode.NotFound, "there is no receiver %s; there are: %s", name,
			cmp.Or(strings.Join(names, ", "), "none, declare one under receivers: in a .yaml file and apply it"))
	}

	r, err := parse(docs[i])
	if err != nil {
		return "", err
	}

	var answers, failed []string
	hint := ""
	for _, t := range n.targets(docs[i], r) {
		answer, err := n.test(ctx, t, r.withAddress(t.address))
		into := &answers
		text := answer
		if err != nil {
			into = &failed
			text = err.Error()
			if f := (*service.Failure)(nil); errors.As(err, &f) && !f.Final {
				hint = ". It may take it later: alerts are sent again until then"
			}
		}
		if t.label != "" {
			text = t.label + ": " + text
		}
		*into = append(*into, text)
	}

	if len(failed) > 0 {
		// The code is not Unavailable, because clients would retry and send the message again and again.
		return "", errcode.Errorf(errcode.Invalid, "the receiver %s did not take the message: %s%s",
			name, strings.Join(failed, "; "), hint)
	}

	// The receiver works, so its workers need not wait for their next retry.
	for _, w := range n.listWorkers() {
		if w.doc.Name == name {
			w.wake.Store(true)
		}
	}
	return strings.Join(answers, "; "), nil
}

// test sends a test alert or a heartbeat to one address, through a temporary worker.
func (n *Notifier) test(ctx context.Context, to target, r *receiver) (answer string, err error) {
	w := &worker{n: n, target: to, r: r, hidden: n.secretsOf(to, r)}

	ctx, cancel := context.WithTimeout(ctx, minTimeout)
	defer cancel()
	if r.heartbeat > 0 {
		return n.heartbeat(ctx, w)
	}

	now := time.Now()
	t := alert.Transition{
		ID: "test", Group: "signalbox", Rule: "Test",
		From: alert.Inactive, To: alert.Firing,
		Episode: now.UnixMicro(), At: now.UnixMicro(), Seq: uint64(now.UnixMicro()),
		Annotations: []alert.Label{{Name: "summary", Value: "Test of the receiver " + to.doc.Name + ": alerts arrive like this"}},
	}
	writer := n.writer(r, now)
	writer.trace = sampleTrace
	r.Retain = false // nothing would resolve the test alert
	w.openBroker()
	defer w.broker.Close()

	answer, err = n.send(ctx, w, writer.message([]*change{{Transition: t, was: alert.Inactive}}, false))
	w.broker.AwaitSample(ctx)
	if err == nil && len(w.broker.Conditions()) > 0 {
		answer += ", but delivery could not be confirmed: the login may lack the right to write or to read the topic"
	}
	return answer, err
}

// sampleTrace makes up values for the chart of a test message, so that the recipient sees whether pictures arrive.
func sampleTrace(string, string, []alert.Label) (t alert.Trace, ok bool) {
	now := time.Now().UnixMicro()
	for ago := int64(alert.TraceMinutes); ago >= 0; ago-- {
		t.Add(now-ago*time.Minute.Microseconds(), 20+float64(ago%7)/7, true)
	}
	return t, true
}

func (n *Notifier) writer(r *receiver, now time.Time) *writer {
	w := &writer{
		r:     r,
		now:   now,
		link:  n.opts.ExternalURL,
		rules: map[string]alert.Rule{},
		pages: readPages(n.opts.State.Documents(ddl.KindPage)),
		trace: n.opts.State.Trace,
		key:   n.opts.DeviceKey,
	}
	w.failed = func(text string, of *alert.Rule) { n.templateFailed(r, text, of) }
	for _, rule := range n.opts.State.Rules() {
		w.rules[rule.Group+"/"+rule.Name] = rule
	}
	return w
}

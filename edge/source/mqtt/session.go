package mqtt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	paho "github.com/eclipse/paho.mqtt.golang"

	"signalbox/internal/atomicfile"
)

// AgentID returns the client ID of an agent that has none in its configuration.
func AgentID(agent string) string { return agentIDPrefix + agent }

const agentIDPrefix = "signalbox-edge-"

// maxFilters is the maximum number of filters per request. AWS IoT Core accepts 8, and Azure Event Grid 10.
const maxFilters = 8

// sessionRecord is the agent's own record of its persistent session: the client ID and the subscribed filters. A broker
// reveals neither. The file has the client ID on its first line, followed by one filter per line.
type sessionRecord struct {
	path    string // empty if the record is not stored
	client  string
	filters []string
}

func (k *sessionRecord) read(path string) error {
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	lines := strings.Split(strings.TrimSuffix(string(b), "\n"), "\n")
	*k = sessionRecord{path, lines[0], lines[1:]}
	return nil
}

// save replaces the record and its file, if they have changed.
func (k *sessionRecord) save(client string, filters []string) error {
	if k.path == "" || (k.client == client && slices.Equal(k.filters, filters)) {
		return nil
	}
	err := atomicfile.Write(k.path, []byte(strings.Join(append([]string{client}, filters...), "\n")+"\n"), 0o600)
	if err == nil {
		k.client = client
		k.filters = filters
	}
	return err
}

// lostSuffix names the file with the time at which the broker last lost the session.
const lostSuffix = ".lost"

// noteLost stores the time at which the session was found to be lost. It ignores a failure, which only means that the
// next process does not report the loss.
func (k *sessionRecord) noteLost(at time.Time) {
	if k.path != "" {
		_ = atomicfile.Write(k.path+lostSuffix, []byte(at.UTC().Format(time.RFC3339Nano)), 0o600)
	}
}

// lostAt returns the time that noteLost has stored, or the zero time.
func (k *sessionRecord) lostAt() time.Time {
	text, _ := os.ReadFile(k.path + lostSuffix)
	at, _ := time.Parse(time.RFC3339Nano, string(text))
	return at
}

// keepID keeps using the previous default client ID after the agent has been renamed, because its session may hold
// messages. If the data directory is a copy and the original agent takes the session back, this agent switches to its
// own ID. See handleIDConflict.
func (s *Source) keepID() {
	old := s.session.client
	if old != s.cfg.ClientID && strings.HasPrefix(old, agentIDPrefix) && strings.HasPrefix(s.cfg.ClientID, agentIDPrefix) {
		s.ownID = s.cfg.ClientID
		s.cfg.ClientID = old
	}
}

// attach subscribes on a new connection, and lets SetFilters use that connection until detach. present tells whether
// the broker still had the session.
func (s *Source) attach(ctx context.Context, c paho.Client, present bool) error {
	s.subscribing.Lock()
	defer s.subscribing.Unlock()
	s.subscribed = c

	if !present && s.session.client == s.cfg.ClientID {
		now := s.now()
		s.session.noteLost(now)
		s.mu.Lock()
		s.stats.SessionLostAt = now
		s.mu.Unlock()
	}
	return s.resubscribe(ctx, c, present, nil)
}

func (s *Source) detach() {
	s.subscribing.Lock()
	defer s.subscribing.Unlock()
	s.subscribed = nil
}

// resubscribe brings the broker's subscriptions in line with s.filters. It first subscribes to all of them, because a
// broker that was killed has forgotten them. It then unsubscribes from the filters that are no longer configured, which
// a surviving session still has. Between the two steps it calls proceed, unless that is nil, and stops if proceed
// fails. The caller holds s.subscribing.
func (s *Source) resubscribe(ctx context.Context, c paho.Client, present bool, proceed func(refused []string) error) error {
	var obsolete []string
	if s.session.client == s.cfg.ClientID && present {
		obsolete = slices.DeleteFunc(slices.Clone(s.session.filters), func(f string) bool { return slices.Contains(s.filters, f) })
	}

	// Record both sets first, so that the obsolete filters are still known after a crash.
	if err := s.session.save(s.cfg.ClientID, slices.Concat(s.filters, obsolete)); err != nil {
		return fmt.Errorf("mqtt: %w", err)
	}

	// The handover must last through both requests. The deferred call shortens it to the grace period after them.
	s.startHandover(obsolete, 2*subscribeTimeout)
	defer s.startHandover(obsolete, handoverGrace)
	refused, err := s.subscribe(ctx, c)
	if err == nil && proceed != nil {
		err = proceed(refused)
	}
	if err != nil {
		return err
	}

	s.mu.Lock()
	s.stats.Refused = refused
	s.mu.Unlock()

	for some := range slices.Chunk(obsolete, maxFilters) {
		if err := awaitAnswer(ctx, c.Unsubscribe(some...)); err != nil {
			return fmt.Errorf("mqtt: unsubscribe: %w", err)
		}
	}
	return s.session.save(s.cfg.ClientID, s.filters)
}

// subscribe subscribes to s.filters, and returns those that the broker refuses. It fails if the broker refuses all of
// them.
func (s *Source) subscribe(ctx context.Context, c paho.Client) (refused []string, err error) {
	for some := range slices.Chunk(s.filters, maxFilters) {
		codes, err := sendSubscribe(ctx, c, some)
		if err != nil {
			return nil, fmt.Errorf("mqtt: subscribe: %w", err)
		}
		for _, f := range some {
			// Codes 0 to 2 are the granted QoS.
			if codes[f] > 2 {
				refused = append(refused, f)
			}
		}
	}

	if len(refused) == len(s.filters) {
		return refused, Refused(refused)
	}
	return refused, nil
}

// Some brokers confuse the packet IDs of the two directions. They answer a SUBSCRIBE with idInUse if a message with the
// same ID is waiting for its acknowledgement. Each retry has another ID, and maxInUse limits the attempts.
const (
	idInUse  = 0x91
	maxInUse = 1 << 10
)

// sendSubscribe subscribes to filters with QoS 1, and returns the broker's code for each.
func sendSubscribe(ctx context.Context, c paho.Client, filters []string) (map[string]byte, error) {
	qos := map[string]byte{}
	for _, f := range filters {
		qos[f] = 1
	}

	for range maxInUse {
		token := c.SubscribeMultiple(qos, nil).(*paho.SubscribeToken)
		if err := awaitAnswer(ctx, token); err != nil {
			return nil, err
		}
		if codes := token.Result(); codes[filters[0]] != idInUse {
			return codes, nil
		}
	}
	return nil, errors.New("the broker waits for too many acknowledgements")
}

// subscribeAll is like subscribe, but fails if the broker refuses any filter.
func (s *Source) subscribeAll(ctx context.Context, c paho.Client) error {
	refused, err := s.subscribe(ctx, c)
	if err == nil && len(refused) > 0 {
		return Refused(refused)
	}
	return err
}

// awaitAnswer waits for the broker's answer to a request, for at most subscribeTimeout.
func awaitAnswer(ctx context.Context, t paho.Token) error {
	select {
	case <-t.Done():
		return t.Error()
	case <-time.After(subscribeTimeout):
		return errors.New("no answer from the broker")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Refused is an error that lists the topic filters to which a broker denies the subscription.
type Refused []string

func (r Refused) Error() string {
	return fmt.Sprintf("the broker refuses the subscription to %s: allow this client to read it, in the broker's access rules",
		strings.Join(r, ", "))
}

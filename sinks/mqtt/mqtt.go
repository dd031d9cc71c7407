// Package mqtt publishes alerts, and on request the rows of tables, to
// an MQTT broker.
//
// Delivery is at least once, and in order for each alert. Write returns nil only after the broker has acknowledged
// every message (PUBACK). The sink counts the acknowledgements itself, because the client library reports a message as
// delivered if it was in flight when the connection broke. An acknowledgement guarantees no more than the broker does:
// Mosquitto may not have written the message to disk yet.
//
// The topics begin with a configurable prefix, "signalbox" by default. Within a level, the characters / + # % and
// control characters are escaped as %XX. An empty level is "%00".
//
//	PREFIX/state/GROUP/RULE/ID    retained: the newest state of the alert. A resolved alert stays, with state "resolved".
//	                              Of transitions that arrive together, only the newest is published. The state is repeated
//	                              from time to time, with "from" equal to "state", in case the broker has lost it.
//	PREFIX/event/GROUP/RULE/ID    not retained: each transition
//	PREFIX/history/GROUP/RULE/ID  not retained: what would have fired, found in a backlog
//	PREFIX/table/TABLE/KEY…       the rows of a table named in Options.Tables; the newest of each entity is retained
//	PREFIX/cluster/ID             retained: the marker of a cluster that publishes here
//
// All nodes of a cluster use the same client ID, so the broker disconnects a stale leader when a new one connects. The
// stale leader does not reconnect, because the sink connects only in calls that a leader makes.
package mqtt

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/internal/conceal"
	"signalbox/internal/condition"
	"signalbox/internal/lists"
	"signalbox/internal/mqttclient"
	"signalbox/sinks"
	"signalbox/sinks/commands"
	"signalbox/sinks/topics"
)

// Options configures the sink. The zero value of each field takes its default.
type Options struct {
	Brokers  []string    `yaml:"brokers" help:"for example tcp://127.0.0.1:1883, or with ssl://, ws:// or wss://; empty = no MQTT sink"`
	Prefix   string      `yaml:"prefix" default:"signalbox" help:"first topic levels: PREFIX/state/… and PREFIX/event/…"`
	ClientID string      `yaml:"client_id" help:"shared by all nodes, so that a new leader disconnects a stale one; empty = signalbox-CLUSTER_ID"`
	Username string      `yaml:"username" help:"empty = no authentication"`
	Password string      `yaml:"password" secret:"true" help:"file:PATH or env:NAME"`
	Tables   []string    `yaml:"tables" help:"tables whose rows are published too"`
	TLS      *tls.Config // nil disables TLS
	ALPN     []string    `yaml:"alpn" help:"TLS application protocols, for example [mqtt]; empty = none, or what AWS IoT needs on port 443"`

	NewestOnly bool `yaml:"newest_only" help:"publish only the newest row of each topic, for metered brokers"`
	MaxRate    int  `yaml:"max_rate" help:"messages a second, for example 80 for a broker that allows 100; 0 = unlimited"`

	ConnectTimeout time.Duration // default 5 s
	AckTimeout     time.Duration // how long to wait for a PUBACK before the connection is given up; default 10 s
	// InFlight limits the messages that are published but not yet acknowledged. By default the limit is 20, and for
	// rows it adapts up to maxRowsInFlight.
	InFlight int
}

func (o Options) withDefaults() (Options, error) {
	if len(o.Brokers) == 0 {
		return o, errors.New("mqtt: no broker: set brokers, for example tcp://127.0.0.1:1883")
	}
	if o.InFlight < 0 {
		return o, fmt.Errorf("mqtt: in-flight %d must not be negative", o.InFlight)
	}
	if o.MaxRate < 0 {
		return o, fmt.Errorf("mqtt: max_rate %d must not be negative", o.MaxRate)
	}

	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, 5*time.Second)
	o.AckTimeout = cmp.Or(o.AckTimeout, 10*time.Second)
	o.InFlight = cmp.Or(o.InFlight, 20)
	return o, nil
}

// Sink publishes to one broker. Its methods may be called from several goroutines; writes are serial.
type Sink struct {
	sinks.Remote
	opt Options

	clientID  string
	publisher *mqttclient.Publisher

	// acked has the keys of the messages that the broker has acknowledged or refused since their table's last
	// successful Write, so that a repeated Write skips them. maxAcked bounds its size.
	acked    map[string]bool
	overload overload
	// refused collects the rows that were refused in the current Write, and in the failed attempts before it.
	refused sinks.Refusals

	noJobRows bool // see DisableJobRows
	flood     flood

	// These fields let alerts overtake a long write of rows; see yield.
	overtake         sinks.Overtake // nil if alerts wait for their turn
	overtakeCommands sinks.OvertakeCommands
	yieldsToCommands bool      // the current Write has published all its own commands
	yielded          time.Time // when yield last looked for alerts
	alertIndex       uint64    // log index of the last alert in the current Write

	missing   atomic.Pointer[string] // the result of Missing; nil if nothing is missing
	verifying atomic.Bool            // verifyRetained is running

	markers         sync.Map                           // topic → sinks.Marker, as received from the broker
	markersDisabled bool                               // see DisableMarkers
	triedMarkers    atomic.Bool                        // the sink has tried to subscribe to markers although they are disabled
	subscribed      atomic.Pointer[mqttclient.Conn]    // the connection that has subscribed to markers
	marker          atomic.Pointer[mqttclient.Message] // the marker that was published last

	// The witness detects that the broker has lost its retained messages, by the absence of the marker.
	witness mqttclient.Witness
	watched *mqttclient.Conn // the connection on which watchMarker last looked
	lost    lostRows

	retained map[string]*retainedRows // by table
	topics   *topics.Tracker          // handles the tables with mqtt_topic
}

var (
	_ sinks.Broker         = (*Sink)(nil)
	_ sinks.Reminder       = (*Sink)(nil)
	_ sinks.CommandYielder = (*Sink)(nil)
	_ sinks.Yielder        = (*Sink)(nil)
	_ sinks.HistoryReader  = (*Sink)(nil)
	_ sinks.NewestKeeper   = (*Sink)(nil)
	_ sinks.Shareable      = (*Sink)(nil)
	_ sinks.JobWarner      = (*Sink)(nil)
	_ sinks.Locator        = (*Sink)(nil)
	_ sinks.Lacking        = (*Sink)(nil)
	_ condition.Source     = (*Sink)(nil)
	_ commands.Sender      = (*Sink)(nil)
)

// maxRowsInFlight is how far the window for rows may grow if Options.InFlight is not set.
const maxRowsInFlight = 1000

// maxAcked bounds Sink.acked, which is cleared when it is full. At worst, a message is then published again.
const maxAcked = 100_000

// Open creates the sink. It does not connect.
func Open(o Options) (*Sink, error) {
	most := cmp.Or(o.InFlight, maxRowsInFlight)
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}

	s := &Sink{opt: o, clientID: cmp.Or(o.ClientID, "signalbox-alerts"), acked: map[string]bool{}}
	s.topics = topics.NewTracker(transport{s}, terms)
	s.publisher = mqttclient.NewPublisher(s.clientOptions, o.InFlight, most)
	s.Disconnect = s.publisher.Close
	s.retained = map[string]*retainedRows{}
	return s, nil
}

// Name returns the name of the sink.
func (s *Sink) Name() string { return "mqtt" }

// Selection implements sinks.Selective.
func (s *Sink) Selection() (tables []string, all bool) { return s.opt.Tables, false }

// SetCluster derives the client ID from the cluster, unless an ID is configured. Two clusters with the same ID on one
// broker would disconnect each other for ever.
func (s *Sink) SetCluster(number, _ string) {
	_ = s.Use(context.Background(), func() error { // it fails only once the sink is closed
		if id := cmp.Or(s.opt.ClientID, "signalbox-"+number); id != s.clientID {
			s.publisher.Close()
			s.clientID = id
		}
		return nil
	})
}

// Connection returns a number that changes when a connection ends, after which the broker may have lost retained
// messages.
func (s *Sink) Connection() uint64 { return s.publisher.Losses() }

// Prepare does nothing, because topics need no declaration.
func (s *Sink) Prepare(context.Context, []sinks.Table) error { return nil }

func (s *Sink) clientOptions() (*mqttclient.Options, error) {
	o := &s.opt
	return &mqttclient.Options{Brokers: o.Brokers, ClientID: s.clientID, Username: o.Username, Password: o.Password,
		TLS: o.TLS, ALPN: o.ALPN, ConnectTimeout: o.ConnectTimeout, WriteTimeout: o.AckTimeout,
		KeepAlive: 10 * time.Second, MaxRate: o.MaxRate}, nil
}

func (s *Sink) connect(ctx context.Context) (*mqttclient.Conn, error) {
	c, err := s.publisher.Connect(ctx)
	if err != nil {
		return nil, fmt.Errorf("connect to %v: %w", lists.Map(s.opt.Brokers, conceal.Origin), err)
	}
	return c, nil
}

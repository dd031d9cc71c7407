package edge

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/prometheus/procfs"

	"signalbox/edge/decode"
	"signalbox/edge/onboard"
	"signalbox/edge/source"
	"signalbox/edge/source/mqtt"
	"signalbox/edge/wire"
	"signalbox/internal/condition"
	"signalbox/internal/panics"
)

var (
	errGoodbye  = errors.New("edge: the core said goodbye")
	errConflict = errors.New("edge: conflict, a new epoch is needed")
	errRefused  = errors.New("edge: the core refuses this agent")
	errClock    = errors.New("edge: the clock of this device was set, and the core is asked for the time")
	errSilent   = errors.New("edge: the core does not answer")
)

// Status describes the state of the agent. Counts are readings since the process started, unless noted otherwise.
// Received + Recovered = Shipped + Dropped + InFlight, and rejected readings are shipped like any others.
type Status struct {
	Agent     string
	Connected bool // to the core
	Broker    bool // connected to the broker and to all other sources
	Epoch     uint64
	Applied   uint64 // highest acknowledged sequence number

	Received    uint64
	Recovered   uint64 // found in the spool at the start
	Shipped     uint64 // acknowledged by the core
	Rejected    map[string]uint64
	Dropped     map[string]uint64
	InFlight    uint64 // durable or about to be, and not acknowledged
	Redelivered uint64 // messages that the broker sent again although the agent had them
	Demoted     uint64 // moved to the backlog by live_window or live_bytes; they alert only as late readings do

	Duplicates uint64 // batches of this connection that the core already had
	Batches    uint64 // sealed
	Conflicts  uint64
	SlowDowns  uint64

	SpoolBytes int64
	Syncs      uint64
	DiskWaits  uint64 // writes that found the disk full and were tried again

	Refusals    uint64  // connections that the core refused, for example because another agent has this name
	ClockOffset float64 // the core's clock minus this device's in seconds, as of the last connection
	Restored    uint64  // readings of a restored image that may have been sent before
	Missing     uint64  // acknowledged readings that were lost when the core was restored from a backup
	Again       uint64  // readings that a restored core lacks and that are still to be sent again
	Estimated   uint64  // readings with an estimated time, since the data directory was created
	Queue       Queue   // messages of the broker that have not become readings
	Error       string  `json:",omitempty"` // the last error of the MQTT source

	Config  wire.Rollout   `json:",omitzero"` // of a managed agent
	OnBoard onboard.Status `json:",omitzero"`
	Reduce  ReduceStatus   `json:",omitzero"`

	Conditions []condition.Condition `json:",omitempty"`

	Sources  []source.Status  // one for each source, including the broker
	Streams  []decode.Stream  // what was decoded: how often each column had a value, and the newest one
	Faults   []decode.Fault   // what was left out of readings, or corrected
	Refused  []decode.Fault   `json:"-"`          // the messages that Rejected counts
	NewNames []decode.NewName `json:",omitempty"` // names of readings that no "when" of a mapping matches
	Heard    []string         `json:"-"`          // the topics of the mappings that have had a message
	Clocks   wire.Clocks      // devices with wrong clocks, whose times the agent corrects

	NotReady []string   `json:",omitempty"` // why the agent is not ready; empty if it is
	Warnings []string   `json:",omitempty"`
	NoBroker string     `json:"-"` // the entry of NotReady that says that the MQTT broker is unreachable
	Cause    mqtt.Cause `json:"-"` // why the broker is unreachable
}

// Queue counts messages of the broker.
type Queue struct {
	Waiting  int    // received and not yet decoded
	Retained uint64 // dropped because a new subscription brought them again
	Overflow uint64 // of QoS 0, dropped because too many waited
}

// Status returns the agent's state, which it reads on the loop. After Run has ended, it returns the final state.
func (a *Agent) Status() Status {
	out := make(chan Status, 1)
	ask := func() {
		s := Status{Agent: a.cfg.Agent, NotReady: []string{"internal error while reading the status: see the log"}}
		defer func() { out <- s }()
		defer panics.Process(a.log).Recover("the status", nil)
		s = a.status()
	}

	select {
	case a.events <- ask:
	case <-a.stopped:
		return a.status()
	}

	select {
	case s := <-out:
		return s
	case <-a.stopped:
		return a.status()
	}
}

func (a *Agent) status() Status {
	a.updateHealth()
	sp := a.spool.Stats()
	src := a.intake.source.Status()
	out := &a.sender

	s := Status{
		Agent: a.cfg.Agent, Connected: out.link != nil && out.session.Up(), Broker: src.Connected,
		Epoch: out.session.Epoch(), Applied: out.session.Applied(), Duplicates: out.session.Duplicates(),
		Received: a.intake.received, Recovered: a.recovered, Shipped: out.shipped, Demoted: a.batcher.demoted,
		Rejected: map[string]uint64{}, Dropped: sp.Dropped, Redelivered: src.Repeated,
		Batches: out.batches, Conflicts: out.conflicts, SlowDowns: out.slowdowns, Refusals: out.refusals,
		Restored: out.restored, Missing: out.missing, Again: out.resend.left + sp.Again,
		SpoolBytes: sp.Bytes + sp.Kept, Syncs: sp.Syncs, DiskWaits: sp.DiskFull,
		Estimated: a.clock.estimated, ClockOffset: a.clock.offset.Seconds(), Queue: Queue{Waiting: src.Waiting},
		NotReady: a.notReady(src), NoBroker: src.NoBroker, Warnings: a.warnings(),
	}

	if a.intake.broker != nil {
		st := a.intake.broker.Stats()
		s.Queue.Retained = st.Retained
		s.Queue.Overflow = st.Overflow
		s.Error = st.LastError
		s.Cause = st.Cause
	}
	for _, src := range a.intake.sources {
		s.Sources = append(s.Sources, sourceStatus(src))
	}
	for why, n := range a.intake.decoder.Refused() {
		s.Rejected[string(why)] = n
	}
	if a.managed != nil {
		s.Config = a.managed.status(wire.PartConfig)
		s.OnBoard = a.managed.rules.Status()
	}

	s.Conditions = a.conditions.list
	s.Reduce = a.reducer.status()
	s.SpoolBytes += s.Reduce.DiskBytes
	s.NewNames = a.intake.decoder.NewNames()
	s.Streams = a.intake.decoder.Streams()
	s.Faults = a.intake.decoder.Standing()
	s.Clocks = a.intake.decoder.Clocks()
	s.Refused = a.intake.decoder.Refusals()
	s.Heard = a.intake.decoder.Heard()

	s.InFlight = sp.UnsealedReadings + sp.WaitingReadings
	if a.intake.state == intakeBlocked {
		s.InFlight += uint64(a.intake.group.part.rows)
	}
	return s
}

// series is a Prometheus metric. It has either value, or labels and values. A name that ends in _total makes it a
// counter.
type series struct {
	name, help string
	value      func(s *Status) float64
	labels     []string
	values     func(s *Status, emit func(n uint64, labels ...string))
}

// byReason returns a metric with the label reason.
func byReason(name, help string, counts func(s *Status) map[string]uint64) series {
	return series{name: name, help: help, labels: []string{"reason"}, values: func(s *Status, emit func(uint64, ...string)) {
		for why, n := range counts(s) {
			emit(n, why)
		}
	}}
}

// perSource returns a metric whose first label is source. values is called for each source, and emits the source's name
// as that label.
func perSource(name, help string, values func(s *source.Status, emit func(n uint64, labels ...string)), labels ...string) series {
	return series{name: name, help: help, labels: append([]string{"source"}, labels...),
		values: func(s *Status, emit func(uint64, ...string)) {
			for i := range s.Sources {
				values(&s.Sources[i], emit)
			}
		}}
}

func (a *Agent) series() []series {
	return []series{
		conditionSeries(),
		{name: "up", help: "1 while connected to the core", value: func(s *Status) float64 { return boolToFloat(s.Connected) }},
		{name: "broker_up", help: "1 while subscribed", value: func(s *Status) float64 { return boolToFloat(s.Broker) }},
		{name: "ready", help: "1 while /healthz answers 200", value: func(s *Status) float64 { return boolToFloat(len(s.NotReady) == 0) }},

		{name: "readings_received_total", help: "readings decoded, rejected ones included",
			value: func(s *Status) float64 { return float64(s.Received) }},
		{name: "readings_recovered", help: "readings found in the spool at the start",
			value: func(s *Status) float64 { return float64(s.Recovered) }},
		{name: "readings_shipped_total", help: "readings acknowledged by the core",
			value: func(s *Status) float64 { return float64(s.Shipped) }},
		byReason("readings_rejected_total", "readings refused; they are shipped to $rejected",
			func(s *Status) map[string]uint64 { return s.Rejected }),
		byReason("readings_dropped_total", "readings dropped by spool.policy or lost to spool corruption",
			func(s *Status) map[string]uint64 { return s.Dropped }),
		{name: "values_refused_total", help: "values that were left out of readings, or corrected, by column and reason",
			labels: []string{"stream", "column", "reason"},
			values: func(s *Status, emit func(uint64, ...string)) {
				for _, f := range s.Faults {
					emit(f.Count, f.Stream, f.Column, string(f.Reason))
				}
			}},
		{name: "column_values_total", help: "readings with a value in a column; the column time counts all readings",
			labels: []string{"stream", "column"},
			values: func(s *Status, emit func(uint64, ...string)) {
				for _, st := range s.Streams {
					for _, c := range st.Columns {
						emit(c.Values, st.Name, c.Column)
					}
				}
			}},
		{name: "readings_in_flight", help: "readings in the spool that the core has not acknowledged",
			value: func(s *Status) float64 { return float64(s.InFlight) }},
		{name: "readings_demoted_total", help: "readings that waited for the core longer than live_window, or did " +
			"not fit live_bytes: sent as backlog, they alert only as late readings do",
			value: func(s *Status) float64 { return float64(s.Demoted) }},
		{name: "readings_time_estimated_total", help: "readings with an estimated time, because the agent had no " +
			"network during that boot",
			value: func(s *Status) float64 { return float64(s.Estimated) }},
		{name: "missing_readings", help: "acknowledged readings that were lost when the core was restored from " +
			"a backup", value: func(s *Status) float64 { return float64(s.Missing) }},
		{name: "again_readings", help: "readings that a restored core lacks and that are still to be sent again",
			value: func(s *Status) float64 { return float64(s.Again) }},
		{name: "restored_readings_total", help: "readings of a restored image that may have been sent before",
			value: func(s *Status) float64 { return float64(s.Restored) }},

		{name: "messages_waiting", help: "messages received and not yet decoded",
			value: func(s *Status) float64 { return float64(s.Queue.Waiting) }},
		{name: "messages_redelivered_total", help: "duplicate messages redelivered by the broker",
			value: func(s *Status) float64 { return float64(s.Redelivered) }},
		{name: "messages_retained_total", help: "retained messages dropped as duplicates after resubscribing",
			value: func(s *Status) float64 { return float64(s.Queue.Retained) }},

		perSource("source_up", "1 while connected, or listening", func(s *source.Status, emit func(uint64, ...string)) {
			emit(uint64(boolToFloat(s.Connected)), s.Name)
		}),
		perSource("source_messages_total", "messages received",
			func(s *source.Status, emit func(uint64, ...string)) { emit(s.Received, s.Name) }),
		perSource("source_refused_total", "requests and lines rejected with an error to the sender",
			func(s *source.Status, emit func(uint64, ...string)) {
				for why, n := range s.Refused {
					emit(n, s.Name, why)
				}
			}, "reason"),
		perSource("source_lost_total", "messages that are permanently lost",
			func(s *source.Status, emit func(uint64, ...string)) {
				for why, n := range s.Lost {
					emit(n, s.Name, why)
				}
			}, "reason"),
		perSource("source_gaps_total", "events that may have lost an unknown number of messages",
			func(s *source.Status, emit func(uint64, ...string)) {
				for why, n := range s.Gaps {
					emit(n, s.Name, why)
				}
			}, "reason"),
		perSource("source_lag_messages", "messages not yet read, as far as the server tells",
			func(s *source.Status, emit func(uint64, ...string)) { emit(s.Lag, s.Name) }),
		perSource("source_lag_seconds", "age of the last record read from the partition that is furthest behind; 0 = caught up",
			func(s *source.Status, emit func(uint64, ...string)) { emit(s.LagSeconds, s.Name) }),
		{name: "messages_overflow_total", help: "QoS 0 messages dropped because the queue was full",
			value: func(s *Status) float64 { return float64(s.Queue.Overflow) }},

		{name: "batches_sealed_total", help: "batches sealed", value: func(s *Status) float64 { return float64(s.Batches) }},
		{name: "batches_duplicate_total", help: "batches on this connection that the core already had",
			value: func(s *Status) float64 { return float64(s.Duplicates) }},
		{name: "conflicts_total", help: "sequence number conflicts, caused by a cloned or restored device",
			value: func(s *Status) float64 { return float64(s.Conflicts) }},
		{name: "slowdowns_total", help: "pauses that the core asked for", value: func(s *Status) float64 { return float64(s.SlowDowns) }},
		{name: "refusals_total", help: "connections that the core refused: a duplicate agent name, or another " +
			"agent's certificate", value: func(s *Status) float64 { return float64(s.Refusals) }},

		{name: "request_panics_total", help: "requests and connections that failed with a panic; the log has the stack trace",
			value: func(*Status) float64 { return float64(panics.Process(nil).Count()) }},
		{name: "onboard_transitions_total", help: "transitions of on-board alerts",
			value: func(s *Status) float64 { return float64(s.OnBoard.Published) }},
		{name: "onboard_transitions_dropped_total", help: "transitions dropped because too many waited for the broker",
			value: func(s *Status) float64 { return float64(s.OnBoard.Dropped) }},
		{name: "onboard_readings_skipped_total", help: "readings that on-board rules skipped or failed on; they are still shipped",
			value: func(s *Status) float64 { return float64(s.OnBoard.Skipped) }},

		{name: "disk_full_total", help: "writes that found the disk full and were tried again",
			value: func(s *Status) float64 { return float64(s.DiskWaits) }},
		{name: "spool_bytes", help: "disk used by the spool", value: func(s *Status) float64 { return float64(s.SpoolBytes) }},
		{name: "spool_syncs_total", help: "fsyncs", value: func(s *Status) float64 { return float64(s.Syncs) }},
		{name: "clock_offset_seconds", help: "the core's clock minus this device's, as of the last connection",
			value: func(s *Status) float64 { return s.ClockOffset }},
		{name: "certificate_expires_seconds", help: "certificate expiry as Unix time; 0 = no certificate",
			value: func(*Status) float64 { return float64(max(0, a.credentials.expiry().Unix())) }},
		{name: "uplink_bytes_total", help: "bytes sent to the core: messages and their WebSocket framing",
			value: func(*Status) float64 { return float64(a.uplink.sent.Load()) }},
	}
}

var escapeLabel = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

// metrics writes one consistent status in the Prometheus text format. The Prometheus client library would make up a
// tenth of the agent's binary.
func (a *Agent) metrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	s := a.Status()
	out := bufio.NewWriter(w)

	defer out.Flush()
	for _, m := range append(a.series(), reduceSeries(&s.Reduce)...) {
		kind := "gauge"
		name := "signalbox_edge_" + m.name
		begun := false
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}

		write := func(v float64, labels ...string) {
			if !begun {
				fmt.Fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", name, m.help, name, kind)
				begun = true
			}
			for i, l := range labels {
				labels[i] = m.labels[i] + `="` + escapeLabel.Replace(l) + `"`
			}
			if len(labels) > 0 {
				fmt.Fprintf(out, "%s{%s} %v\n", name, strings.Join(labels, ","), v)
			} else {
				fmt.Fprintf(out, "%s %v\n", name, v)
			}
		}

		if m.value != nil {
			write(m.value(&s))
		} else {
			m.values(&s, func(n uint64, labels ...string) { write(float64(n), labels...) })
		}
	}
	writeProcess(out)
}

// writeProcess writes the standard process_* metrics of the Prometheus client libraries, and some more.
func writeProcess(out io.Writer) {
	metrics.ExposeMetadata(true) // adds the TYPE lines
	metrics.WriteProcMetrics(out)
	metrics.WriteFDMetrics(out)

	p, err := procfs.Self()
	if err != nil {
		return // there is no /proc
	}
	if l, err := p.Limits(); err == nil {
		metrics.WriteGaugeUint64(out, "process_virtual_memory_max_bytes", l.AddressSpace)
	}
	if n, err := p.Netstat(); err == nil && n.InOctets != nil && n.OutOctets != nil {
		metrics.WriteCounterFloat64(out, "process_network_receive_bytes_total", *n.InOctets)
		metrics.WriteCounterFloat64(out, "process_network_transmit_bytes_total", *n.OutOctets)
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// serveHTTP serves /metrics and /healthz, and returns a function that stops the server.
func (a *Agent) serveHTTP(wg *sync.WaitGroup) (stop func()) {
	if a.http == nil {
		return func() {}
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /metrics", a.metrics)
	mux.HandleFunc("GET /healthz", a.healthz)
	mux.HandleFunc("GET "+localHealthPath, a.localHealth)

	srv := &http.Server{Handler: panics.Process(a.log).Handler(a.checkHost(mux)), ReadHeaderTimeout: 5 * time.Second}
	wg.Go(func() { _ = srv.Serve(a.http) }) // ends with Shutdown
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if srv.Shutdown(ctx) != nil {
			srv.Close()
		}
	}
}

// checkHost guards a loopback listener against DNS rebinding, with which a foreign web page could read the devices'
// data. It refuses requests whose Host is neither localhost nor an IP address.
func (a *Agent) checkHost(next http.Handler) http.Handler {
	at, _ := a.http.Addr().(*net.TCPAddr)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}

		onLoopback := at != nil && at.IP.IsLoopback()
		foreignName := host != "" && !strings.EqualFold(host, "localhost") && net.ParseIP(strings.Trim(host, "[]")) == nil
		if onLoopback && foreignName {
			http.Error(w, "ask for localhost or an address", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// healthz answers 200 while the agent does its work, and 503 with the reasons in NotReady when it does not.
func (a *Agent) healthz(w http.ResponseWriter, r *http.Request) {
	s := a.Status()
	w.Header().Set("Content-Type", "application/json")
	if len(s.NotReady) > 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(s)
}

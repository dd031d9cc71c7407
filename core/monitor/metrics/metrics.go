// Package metrics turns the status of a node into metrics for Prometheus. It counts nothing itself.
package metrics

import (
	"crypto/x509"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/core/api"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/ingest"
	"signalbox/core/notify"
	"signalbox/core/pgwire"
	"signalbox/internal/condition"
	"signalbox/raftstore"
)

// Status is what a node knows at one moment.
type Status struct {
	State       fsm.Status
	Log         raftstore.Status
	WriteTime   time.Duration        // the latency of a write to the log
	ClockAhead  time.Duration        // the offset of this node's clock from the median of all nodes
	History     *api.HistoryCoverage // nil if history is disabled
	Memory      *api.MemoryStatus
	Processing  *api.Processing
	Disk        *api.DiskStatus    // nil if the operating system does not report it
	Backup      *api.BackupStatus  // nil if no leader is known
	Archive     *api.ArchiveStatus // nil if there is no archive
	Certificate *x509.Certificate  // nil without TLS

	PortRefused uint64
	Panics      uint64
	Access      api.AccessCounts
	Agents      ingest.AgentStats
	Proposer    ingest.ProposerStats
	Postgres    pgwire.Counts
	Queries     api.QueryCounts

	Sinks          []deliver.Status
	SinkGaps       []deliver.Gap
	UnwrittenSinks []deliver.Status // the sinks that the leader's configuration lacks
	Receivers      []notify.Status
	Conditions     []condition.Condition
}

// Collector is a prometheus.Collector that fetches the status for each scrape.
type Collector func() Status

// Describe sends nothing: the sinks and reasons are not known beforehand.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

// metrics receives the samples of one scrape.
type metrics chan<- prometheus.Metric

// send emits one sample. labels alternates between names and values.
func (m metrics) send(kind prometheus.ValueType, name, help string, v float64, labels []string) {
	var names, values []string
	for i := 0; i+1 < len(labels); i += 2 {
		names = append(names, labels[i])
		values = append(values, labels[i+1])
	}
	m <- prometheus.MustNewConstMetric(prometheus.NewDesc("signalbox_core_"+name, help, names, nil), kind, v, values...)
}

func (m metrics) counter(name, help string, v uint64, labels ...string) {
	m.send(prometheus.CounterValue, name, help, float64(v), labels)
}

// counters emits one counter for each value of a label.
func (m metrics) counters(name, help, label string, values map[string]uint64) {
	for value, v := range values { // unordered: the registry sorts the samples
		m.counter(name, help, v, label, value)
	}
}

func (m metrics) gauge(name, help string, v float64, labels ...string) {
	m.send(prometheus.GaugeValue, name, help, v, labels)
}

// oneIf returns the value of a boolean gauge.
func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	m := metrics(ch)
	n := c()
	s := &n.State
	r := &n.Log

	m.counters("readings_total", "Readings by outcome: received = applied + duplicate + rejected.", "outcome",
		map[string]uint64{"received": s.Counters.Received, "applied": s.Counters.Applied,
			"duplicate": s.Counters.Duplicate, "rejected": s.Counters.Rejected})
	m.counters("rejected_readings_total", "Readings and rows that were refused, by reason.", "reason", s.Engine.Rejected)
	m.counter("late_rows_total", "Rows that arrived too late for a query.", s.Engine.Late)
	m.counter("clock_ahead_total", "Readings that got their receive time because the device clock is ahead.",
		s.Engine.ClockAhead)
	m.counters("alert_readings_ignored_total", "Rows that did not affect live alerts, by reason, since this node "+
		"started.", "reason", map[string]uint64{"older_than_the_last": s.Alerts.Disordered,
		"history": s.Alerts.Historical, "without_time": s.Alerts.NoTime, "limit_of_the_rule": s.Alerts.Limited,
		"limit_of_keys": s.Alerts.Refused, "too_long_to_judge_again": s.Alerts.TooLong,
		"no_room_to_judge_again": s.Alerts.NoRoom})
	m.counter("clock_behind_total", "Readings evaluated at their receive time because the device clock is behind, "+
		"counted per alert rule.", s.Alerts.Behind)
	m.counter("partly_late_rows_total", "Rows that arrived too late for some of their sliding windows.",
		s.Engine.LatePartly)

	m.counter("revised_rows_total", "Row revisions that a downstream table could no longer apply.", s.Engine.Revised)
	m.counter("final_rows_total", "Result rows emitted again because their window became final.", s.Engine.Finals)
	m.gauge("incomplete_windows", "Windows emitted while agents were missing, which can still become final.", float64(s.Engine.Incomplete))
	m.gauge("held_rows", "Rows and keys held back for a lagging agent.", float64(s.Engine.Held))
	m.counter("held_rows_released_total", "Rows and keys that stopped waiting for a lagging agent because a limit "+
		"was reached.", s.Engine.HeldEvict)
	m.counter("listed_windows_dropped_total", "Closed windows evicted because the window list was full.",
		s.Engine.WindowsEvict)
	m.counters("memory_left_total", "Rows and windows evicted from memory by newer ones, by kind.", "what",
		map[string]uint64{"results": s.Engine.ResultsEvict, "late_and_rejected": s.Engine.RingEvict,
			"closed_windows": s.Engine.ClosedEvict})

	for _, st := range s.Streams {
		m.gauge("stream_agents_expected", "Agents expected to send a stream.", float64(st.Expected), "stream", st.Stream)
		m.gauge("stream_agents_complete", "Agents that have reported their data complete up to the watermark of a "+
			"stream.", float64(st.Complete), "stream", st.Stream)
	}

	m.counter("entries_total", "Log entries applied.", s.Counters.Entries)
	m.counter("batches_total", "Batches seen in the log.", s.Counters.Batches)
	m.counters("refused_batches_total", "Batches that were not applied, by reason.", "reason",
		map[string]uint64{"gap": s.Counters.Gaps, "conflict": s.Counters.Conflicts,
			"fenced": s.Counters.Fenced, "poison": s.Counters.Panic})
	m.counter("bad_entries_total", "Log entries this program could not read.", s.Counters.BadEntries)

	m.disk(n.Disk, n.Backup)
	m.archive(n.Archive)
	m.conditions(n.Conditions)
	m.history(n.History)
	m.processing(n.Processing)

	m.gauge("applied_index", "Log index applied.", float64(s.Index))
	m.gauge("commit_index", "Log index committed.", float64(r.CommitIndex))
	m.gauge("agents", "Agents known.", float64(len(s.Agents)))
	m.gauge("clock_ahead_seconds", "Offset of this node's clock from the median of all nodes.", n.ClockAhead.Seconds())
	m.gauge("leader", "1 on the leader.", oneIf(r.Role == "Leader"))
	m.counter("log_bytes_total", "Bytes of log entries applied since start.", r.EntryBytes)
	m.gauge("outbox_bytes", "Results waiting for sinks.", float64(s.Outbox.Bytes))
	m.counter("outbox_dropped_total", "Records dropped because the outbox was full.", s.Outbox.Dropped)

	m.gauge("engine_state_bytes", "Estimated state size of all queries.", float64(s.Engine.StateBytes))
	m.gauge("memory_used_bytes", "Memory in use as of the last garbage collection.", float64(n.Memory.Used))
	m.gauge("memory_limit_bytes", "Memory limit. Near it, queries are throttled first, then backlogs, then live "+
		"readings.", float64(n.Memory.Limit))
	m.counters("memory_refused_total", "Work that had to wait because memory ran out.", "work",
		map[string]uint64{"query": n.Memory.Queries, "backlog": n.Memory.Backlog, "live": n.Memory.Live})

	m.gauge("disk_write_seconds", "Latency of Raft log writes.", n.WriteTime.Seconds())
	m.gauge("queries_suspended", "Streaming tables and alert rules that are suspended for exceeding a cost limit.",
		float64(len(s.Suspended)))
	m.gauge("engine_keys", "Groups held by all queries.", float64(s.Engine.Keys))

	m.counter("request_panics_total", "Requests that failed with a panic; the log has the stack trace.", n.Panics)
	m.counter("port_refused_total", "Connections closed because they did not identify their protocol or were not "+
		"authorized for it.", n.PortRefused)
	m.access(n.Access)
	if n.Certificate != nil {
		m.gauge("certificate_expires_seconds", "Expiry of this node's certificate, as Unix time.",
			float64(n.Certificate.NotAfter.Unix()))
	}

	m.ingest(n.Agents, n.Proposer)
	m.queries(n.Postgres, n.Queries)

	for sink, gaps := range n.gapsBySink() {
		m.gauge("sink_gaps", "Open gaps: missed results, or a leader that lacks the sink.", gaps, "sink", sink)
	}
	for _, k := range n.Sinks {
		m.counter("sink_rows_total", "Rows and transitions written by this node.", k.Rows, "sink", k.Name)
		m.counter("sink_refused_rows_total", "Rows that a sink rejected permanently.", k.Refused, "sink", k.Name)
		m.counter("sink_retries_total", "Failed attempts.", k.Retries, "sink", k.Name)
		m.counter("sink_skipped_total", "Times that results were dropped before the sink received them.", k.Skipped,
			"sink", k.Name)
		m.gauge("sink_lag_entries", "Log entries the sink is behind.", float64(k.Lag), "sink", k.Name)
	}

	for _, r := range n.Receivers {
		m.counter("receiver_messages_total", "Notifications delivered since this node became leader.", r.Sent,
			"receiver", r.Name)
		m.counter("receiver_retries_total", "Notification attempts that failed and will be retried.", r.Retries,
			"receiver", r.Name)
		m.gauge("receiver_waiting_alerts", "Alerts not yet delivered to the receiver.", float64(r.Waiting), "receiver",
			r.Name)
	}
}

func (m metrics) archive(a *api.ArchiveStatus) {
	if a == nil {
		return
	}
	last, _ := time.Parse(time.RFC3339, a.Last)
	m.gauge("archive_last_write_timestamp_seconds", "When a file was last archived; 0 = never.", float64(max(0, last.Unix())))
	m.gauge("archive_lag_seconds", "Age of the oldest log entry that is not archived.", float64(a.Lag))
}

func (m metrics) disk(d *api.DiskStatus, b *api.BackupStatus) {
	if b != nil && b.To != "" {
		last, _ := time.Parse(time.RFC3339, b.Last) // zero when there is none
		m.gauge("backup_last_success_timestamp_seconds", "When the newest backup was made; 0 = never.", float64(max(0, last.Unix())))
		m.gauge("backup_failing", "1 when the last attempt failed: signalbox status says why.", oneIf(b.Error != ""))
		m.gauge("backup_bytes", "Size of the newest backup.", float64(b.Bytes))
	}

	if d != nil {
		m.gauge("disk_free_bytes", "Free space on the disk of data_dir.", float64(d.Free))
		m.gauge("disk_size_bytes", "Size of the disk of data_dir.", float64(d.Size))
		full, _ := time.Parse(time.RFC3339, d.Full)
		m.gauge("disk_full_timestamp_seconds", "When the disk of data_dir will be full at the rate of the last day; "+
			"0 = not expected.", float64(max(0, full.Unix())))
		for _, u := range d.Uses {
			m.gauge("disk_used_bytes", "Disk usage of data_dir, by kind.", float64(u.Bytes), "what", u.What)
		}
	}
}

func (m metrics) access(a api.AccessCounts) {
	m.counters("refused_requests_total", "Requests that were refused, by reason.", "reason",
		map[string]uint64{"no_token": a.NoToken, "wrong_token": a.WrongToken, "too_many_wrong_tokens": a.RateLimited,
			"role": a.Role, "other_site": a.OtherSite})
}

func (m metrics) ingest(in ingest.AgentStats, pr ingest.ProposerStats) {
	m.gauge("agent_connections", "Agents connected to this node.", float64(in.Connections))
	m.gauge("in_flight_bytes", "Batches proposed by this node and not yet applied.", float64(in.InFlightBytes))
	m.counter("agent_sessions_total", "Sessions accepted.", in.Accepted)
	m.counter("agent_refused_total", "Sessions refused.", in.Refused)
	m.counter("slow_downs_total", "Times an agent was asked to wait.", in.SlowDowns)
	m.counter("malformed_messages_total", "Messages of agents that could not be read.", in.Malformed)

	m.counter("proposed_entries_total", "Entries this node proposed.", pr.Entries)
	m.counter("proposed_items_total", "Items in the entries that this node proposed.", pr.Items)
	m.counter("forwarded_requests_total", "Requests forwarded to the leader.", pr.Forwarded)
	m.counter("overloaded_total", "Items refused because the queue was full.", pr.Overloaded)
	m.gauge("queued_bytes", "Items queued for a log entry.", float64(pr.QueuedBytes))
}

func (m metrics) queries(pg pgwire.Counts, q api.QueryCounts) {
	m.gauge("postgres_sessions", "Connected PostgreSQL clients.", float64(pg.Sessions))
	m.counter("postgres_refused_total", "PostgreSQL clients that were refused: a wrong password, no TLS, or too many.",
		pg.Refused)
	m.gauge("queries_running", "Running queries, at most query_concurrent long ones and as many short ones.",
		float64(q.Running))
	m.counter("query_results_evicted_total", "Unread results and idle cursors dropped for lack of memory.", q.Evicted)
	m.gauge("queries_waiting", "Queued queries.", float64(q.Waiting))
	m.counters("queries_total", "Queries by outcome: too_large (query_rows or query_bytes), timed_out "+
		"(query_timeout), busy (rejected at once), gone (client disconnected).", "outcome",
		map[string]uint64{"answered": q.Answered, "invalid": q.Invalid, "too_large": q.TooLarge,
			"timed_out": q.TimedOut, "busy": q.Busy, "gone": q.Gone})
}

func (m metrics) conditions(list []condition.Condition) {
	counts := condition.Counts(list)
	for _, code := range condition.Codes() {
		m.gauge("conditions", "Subjects in the cluster that have a problem; see docs/troubleshooting.md.",
			float64(counts[code]), "code", string(code), "class", string(code.Class()))
	}
}

package api

import (
	"signalbox/core/catalog"
	"signalbox/core/deliver"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column/text"
	"signalbox/engine/column/usage"
	"signalbox/sinks/row"
)

// Status is what GET /v1/status answers.
type Status struct {
	Node    string `json:"node"`
	Cluster string `json:"cluster"` // the cluster's ID; empty until this node has joined one
	Version string `json:"version"`
	Level   int    `json:"feature_level"`
	Rises   string `json:"feature_level_waits,omitempty"` // what keeps the feature level from rising

	Role   string `json:"role"`
	Ready  bool   `json:"ready"`
	Term   uint64 `json:"term"`
	Index  uint64 `json:"index"`
	Commit uint64 `json:"commit"`
	Time   string `json:"time"`            // the cluster's clock as of the last entry
	Clock  string `json:"clock,omitempty"` // a warning if that clock was recently set back
	Chain  string `json:"chain"`           // the hash that replicas compare to detect divergence

	Fault   string   `json:"fault,omitempty"`
	HTTP    string   `json:"http,omitempty"`    // "plain" if the web UI and the API are also served without TLS
	Notices []string `json:"notices,omitempty"` // the messages of Conditions

	Nodes   []NodeStatus     `json:"nodes"`
	Agents  []AgentStatus    `json:"agents"`
	Streams []StreamStatus   `json:"streams"`
	Sinks   []deliver.Status `json:"sinks"` // on this node
	Tables  []TableStatus    `json:"tables"`

	Readings Readings          `json:"readings"`
	Rejected map[string]uint64 `json:"rejected"` // by reason
	Outbox   OutboxStatus      `json:"outbox"`

	Disk    *DiskStatus     `json:"disk,omitempty"` // on this node
	Backup  *BackupStatus   `json:"backup,omitempty"`
	Archive *ArchiveStatus  `json:"archive,omitempty"`
	Memory  *MemoryStatus   `json:"memory,omitempty"`  // on this node
	History []HistoryStatus `json:"history,omitempty"` // the raw readings that this node retains
	// Coverage is nil on a node that keeps no history.
	Coverage *HistoryCoverage `json:"history_coverage,omitempty"`

	// Learning is the progress of the backfill or other replay of history that is running, if any.
	Learning *catalog.Learning    `json:"learning,omitempty"`
	Missed   []catalog.MissedRows `json:"missed,omitempty"`
	// Suspended lists the streaming tables and alert rules that no longer process rows.
	Suspended []Suspended `json:"suspended,omitempty"`
	// Processing is nil in the answer of 0.4.0 and earlier.
	Processing *Processing `json:"processing,omitempty"`
	// SinkTables has the streaming tables of each sink that does not take all of them.
	SinkTables map[string][]string `json:"sink_tables,omitempty"`
	// Conditions are the problems of all nodes and agents.
	Conditions []Condition `json:"conditions,omitempty"`
	// Destinations says where each sink writes each streaming table.
	Destinations []deliver.Destination `json:"destinations,omitempty"`
	// SinkGaps are the same on every node.
	SinkGaps []deliver.Gap `json:"sink_gaps,omitempty"`
}

// HistoryStatus says how far back the history of a stream goes, and how much space it takes.
type HistoryStatus struct {
	Stream   string `json:"stream"`
	Since    string `json:"since"` // when the first of them was received or imported
	Readings int    `json:"readings"`
	Bytes    int    `json:"bytes"`
	Daily    int    `json:"bytes_a_day"`
	// Oldest is the earliest event time. It is empty if the stream has no event time.
	Oldest string `json:"oldest_reading,omitempty"`
}

// MemoryStatus has the memory usage and limit of a node, in bytes. Near the limit the node refuses queries first, then
// backlogs, and live readings last. The counters say how often it has done so.
type MemoryStatus struct {
	Used    int64  `json:"used"`
	Limit   int64  `json:"limit"`
	Queries uint64 `json:"queries_refused"`
	Backlog uint64 `json:"backlog_refused"`
	Live    uint64 `json:"live_refused"`
}

// Suspended is a query that was stopped because it would cost too much. It resumes when a changed definition is
// applied.
type Suspended struct {
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Since  string `json:"since"`
	Why    string `json:"why"`
	Missed uint64 `json:"missed"` // rows it has not seen since
}

// NodeStatus is a member of the cluster as this node sees it.
type NodeStatus struct {
	ID        string `json:"id"`     // its node_id
	Member    string `json:"member"` // its id in the log, which changes with its disk
	Address   string `json:"address"`
	Version   string `json:"version,omitempty"` // empty if it runs the first release or is unreachable
	Role      string `json:"role"`              // leader, follower, learner (has no vote yet) or "no member"
	Leader    bool   `json:"leader"`
	Ready     bool   `json:"ready"`             // as reported by that node
	Problem   string `json:"problem,omitempty"` // why it is not ready
	Index     uint64 `json:"index"`             // last entry it has applied
	Behind    uint64 `json:"behind"`            // entries behind the leader
	Self      bool   `json:"self,omitempty"`
	Reachable *bool  `json:"reachable,omitempty"` // from the node that answers; nil for that node itself
	Clock     string `json:"clock,omitempty"`     // set if its clock differs from the other nodes', as in "1h0m0s ahead"

	Disk *DiskStatus `json:"disk,omitempty"`
	Data *NodeData   `json:"data,omitempty"` // nil if the node is unreachable, or runs 0.3.0 or earlier
	// CertificateEnds is when the node's certificate expires. It is empty if the node has none or is unreachable.
	CertificateEnds string `json:"certificate_ends,omitempty"`
}

// AgentStatus is the state of an agent, with the counters of its readings.
type AgentStatus struct {
	ID         string `json:"id"`
	Version    string `json:"version,omitempty"`
	State      string `json:"state"` // live, backlog, offline, parked, revoked or retired
	Reason     string `json:"reason,omitempty"`
	Epoch      uint64 `json:"epoch"`
	AppliedSeq uint64 `json:"applied_seq"`

	LastSeen string `json:"last_seen,omitempty"`
	Frontier string `json:"frontier,omitempty"` // newest event time of its readings
	LowWater string `json:"low_water,omitempty"`
	Lag      string `json:"lag,omitempty"` // tick time minus low water

	Waiting   uint64 `json:"waiting"` // readings in its spool
	Received  uint64 `json:"received"`
	Applied   uint64 `json:"applied"`
	Duplicate uint64 `json:"duplicate"`
	Rejected  uint64 `json:"rejected"`
	Dropped   uint64 `json:"dropped"`       // by the agent itself, as its configuration demands
	Spool     uint64 `json:"spool_percent"` // the used part of the spool's quota
	Missing   uint64 `json:"missing"`       // acknowledged, but not in the data from which the cluster was restored

	// NoSource says since when a live agent cannot reach its broker or another source.
	NoSource string `json:"no_source_since,omitempty"`
	// Clocks describes the devices with a wrong clock, as in "freezer/7 is 1h0m0s ahead". The times of their readings
	// are corrected.
	Clocks []string `json:"clocks,omitempty"`
}

// StreamStatus is a stream's certified watermark.
type StreamStatus struct {
	Stream   string `json:"stream"`
	LowWater string `json:"low_water,omitempty"`
	Complete int    `json:"agents_complete"` // agents that have certified up to low_water
	Expected int    `json:"agents_expected"`
	Holder   string `json:"holder,omitempty"`  // the agent that holds the watermark back
	Missing  string `json:"missing,omitempty"` // agents that have not certified up to low_water, with reasons
}

// TableStatus is a relation of the catalog.
type TableStatus struct {
	Name      string `json:"name"`
	Kind      string `json:"kind"`
	Rows      int    `json:"rows"`
	Version   uint64 `json:"version"`
	Watermark string `json:"watermark,omitempty"`
	JoinDelay string `json:"join_delay,omitempty"` // how long a join of two streams holds its rows back

	// These fields describe a stream. Columns says how often each column has had a value since this node started, and
	// has the newest value.
	Columns  []usage.Column   `json:"columns,omitempty"`
	Readings uint64           `json:"readings,omitempty"` // since this node started
	Ignored  []engine.Ignored `json:"ignored,omitempty"`  // columns that readings have, but the stream does not

	// These fields describe a static table.
	Source       string `json:"source,omitempty"`         // the source from which it is polled
	LastGoodPoll string `json:"last_good_poll,omitempty"` // when that poll began; empty if none has succeeded since the nodes started
	HistoryBytes int    `json:"history_bytes,omitempty"`  // the space that its changes take on this node
}

// Readings is the accounting identity: received = applied + duplicate + rejected.
type Readings struct {
	Received  uint64 `json:"received"`
	Applied   uint64 `json:"applied"`
	Duplicate uint64 `json:"duplicate"`
	Rejected  uint64 `json:"rejected"`
	Late      uint64 `json:"late"` // applied readings that were too late for a query
	// ClockAhead counts the applied readings whose device's clock was ahead. Their receive time was used instead.
	ClockAhead uint64 `json:"clock_ahead"`
	// ClockBehind counts the readings that alert rules evaluated at their receive time, because the device's clock was
	// behind. A reading counts once per rule.
	ClockBehind uint64 `json:"clock_behind"`
}

// OutboxStatus describes the results that sinks have yet to store.
type OutboxStatus struct {
	Bytes   int64  `json:"bytes"`
	Records int    `json:"records"`
	Dropped uint64 `json:"dropped"`
	Error   string `json:"error,omitempty"`
}

// DiskStatus is the space on the disk that holds a node's data.
type DiskStatus struct {
	Folder string `json:"folder"`
	Free   uint64 `json:"free"` // bytes that the node may still write
	Size   uint64 `json:"size"` // bytes
	// Full is when the disk will be full at the rate of the last day. It is empty if that is not in sight, or if the
	// node has just started.
	Full string    `json:"full,omitempty"`
	Uses []DiskUse `json:"uses"` // what the node keeps there, the largest first
}

// DiskUse is one kind of a node's files.
type DiskUse struct {
	What  string `json:"what"`
	Bytes uint64 `json:"bytes"`
	Bound string `json:"bound,omitempty"` // what limits it
}

// Timestamp formats µs since the epoch as RFC 3339. It returns "" for a time that is not positive.
func Timestamp(us int64) string {
	if us <= 0 {
		return ""
	}
	return text.Timestamp(us)
}

// Alert is one alert of GET /v1/alerts.
type Alert struct {
	ID          string            `json:"id"`
	State       string            `json:"state"`
	Group       string            `json:"group"`
	Rule        string            `json:"rule"`
	By          map[string]string `json:"by"` // its labels
	Annotations map[string]string `json:"annotations,omitempty"`
	Since       string            `json:"since,omitempty"`   // the time of the last transition
	Episode     string            `json:"episode,omitempty"` // the time of the first reading that met the condition
	Seq         uint64            `json:"seq"`
	Value       string            `json:"value"`
	Reason      string            `json:"reason,omitempty"` // the cause of the last transition, unless that was a reading
	Acked       *Ack              `json:"acknowledged,omitempty"`
	Silenced    *Silence          `json:"silenced,omitempty"`
	MinValue    *float64          `json:"min_value,omitempty"` // among the readings that met the condition
	MaxValue    *float64          `json:"max_value,omitempty"`
	Unfiltered  string            `json:"unfiltered,omitempty"` // the filters that do not apply to its rule
}

// AlertsResponse is what GET /v1/alerts answers.
type AlertsResponse struct {
	Index    uint64  `json:"index"`
	Alerts   []Alert `json:"alerts"`
	Resolved []Alert `json:"resolved"` // the most recently resolved alerts, at most maxResolved

	Silences []Silence `json:"silences"`
}

// maxResolved is how many resolved alerts are listed.
const maxResolved = 20

// alertsOf converts alerts for the API.
func alertsOf(list []alert.Active, access *engine.Access) []Alert {
	out := []Alert{}
	for _, a := range list {
		// A caller with a scope must not see the silence, whose matchers may name other devices.
		if access.Granted() {
			a.Silenced = nil
		}

		lowest, highest := a.Extremes.Bounds()
		out = append(out, Alert{
			ID:          a.ID,
			State:       string(a.State),
			Group:       a.Group,
			Rule:        a.Rule,
			By:          row.LabelMap(a.Labels),
			Annotations: row.LabelMap(a.Annotations),
			Since:       Timestamp(a.Since),
			Episode:     Timestamp(a.Episode),
			Seq:         a.Seq,
			Value:       a.Value,
			Reason:      a.Reason,
			Acked:       ack(a.Acked),
			Silenced:    silence(a.Silenced),
			MinValue:    lowest,
			MaxValue:    highest,
			Unfiltered:  access.UnfilteredRule(a.Group, a.Rule),
		})
	}
	return out
}

// ArchiveStatus is the progress of the Parquet archive.
type ArchiveStatus struct {
	To   string `json:"to"`
	Last string `json:"last,omitempty"` // when a file was last written
	Lag  int64  `json:"lag_seconds"`    // normally up to archive.every
}

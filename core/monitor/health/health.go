// Package health implements the built-in alerts. It declares their rules, and turns the status of a cluster into the
// rows of $health that the rules read. A rule that a user has dropped is never declared again. The package does not
// know where the status comes from.
package health

import (
	"context"
	_ "embed" // the built-in alerts
	"errors"
	"io"
	"slices"
	"time"

	"signalbox/core/api"
	"signalbox/core/auth"
	"signalbox/core/backup"
	"signalbox/core/catalog"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/core/notify"
	"signalbox/edge/wire"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/internal/logging"
	"signalbox/internal/routine"
)

// The stream of a cluster's own health, and the rules over it.
var (
	//go:embed health.sql
	healthStream string
	//go:embed health.yaml
	healthRules string
	//go:embed healthsinks.yaml
	healthSinks string
	//go:embed healthsources.yaml
	healthSources string
	//go:embed healthfleet.yaml
	healthFleet string
	//go:embed healthcertificates.yaml
	healthCertificates string
	//go:embed healthwatermarks.yaml
	healthWatermarks string
	//go:embed healthqueries.yaml
	healthQueries string
	//go:embed healthgaps.yaml
	healthGaps string
	//go:embed healthconditions.yaml
	healthConditions string
)

// builtIn lists the sets of built-in declarations. Each is applied once, in this order. The additions of a release get
// a new name, so that existing clusters get them too.
var builtIn = []struct {
	name  string
	since feature.Feature // the feature that the set needs
	files []catalog.File
}{
	{"alerts", 0, []catalog.File{catalog.Text("health.sql", healthStream), catalog.Text("health.yaml", healthRules)}},
	{"sinks", 0, []catalog.File{catalog.Text("healthsinks.yaml", healthSinks)}},
	{"sources", 0, []catalog.File{catalog.Text("healthsources.yaml", healthSources)}},
	{"fleet", feature.Fleet, []catalog.File{
		catalog.Text("health.sql", catalog.HealthSQL()), catalog.Text("healthfleet.yaml", healthFleet)}},
	{"watermarks", feature.BoundedWaiting, []catalog.File{
		catalog.Text("healthwatermarks.yaml", healthWatermarks)}},
	{"certificates", feature.AgentFacts, []catalog.File{
		catalog.Text("health.sql", catalog.HealthSQLAt(feature.AgentFacts.Level())),
		catalog.Text("healthcertificates.yaml", healthCertificates)}},
	{"queries", feature.QueryHealth, []catalog.File{
		catalog.Text("health.sql", catalog.HealthSQLAt(feature.QueryHealth.Level())),
		catalog.Text("healthqueries.yaml", healthQueries)}},
	{"gaps", feature.SinkGaps, []catalog.File{catalog.Text("healthgaps.yaml", healthGaps)}},
	{"conditions", feature.Conditions, []catalog.File{
		catalog.Text("conditions.sql", catalog.ConditionsSQL()), catalog.Text("healthconditions.yaml", healthConditions)}},
}

const (
	reportEvery = 15 * time.Second
	reportAgain = 15 * time.Minute // an unchanged row is repeated this often, because rules forget silent subjects
	sinkBehind  = 5 * time.Minute  // a sink that has had unwritten output for this long is reported as behind
)

// rowsPerItem keeps log entries small when a whole fleet reports errors.
const rowsPerItem = 200

// noSource is the state of a live agent that cannot reach its broker.
const noSource = stream.ReasonNoSource

// health is one row of $health. It describes one subject: an agent, a device, a node, an alert receiver, a sink or a
// query. Numbers are rounded coarsely, so that rows seldom change. A number of -1 becomes NULL, except in ahead.
type health struct {
	// These identify the subject. A device is identified together with its agent.
	agent, node, receiver string
	device                string
	query                 string // a streaming table, or a rule as group/rule

	state string

	// These describe an agent.
	behind           int64 // the age of its backlog in minutes
	rejected         int64 // the percentage of its readings since the last report that were rejected
	spool            int64 // the percentage of its spool quota in use, rounded down to tens
	version          string
	waiting          uint64        // the readings in its spool
	diagnosis        fsm.Diagnosis // a sink uses Reason to describe its gaps
	agentCertificate int64         // days until its certificate expires

	// ahead is the offset of a device's clock in seconds. It is negative if the clock is behind.
	ahead int64

	// These describe a node.
	free         int64  // the percentage of its disk that is free
	full         int64  // hours until its disk is full
	certificates int64  // days until its certificate expires
	backup       int64  // hours by which the next backup is overdue
	busy         int64  // the percentage of time spent applying entries, rounded down to tens
	costliest    string // the query that takes the most time, if the node is overloaded

	// suspended describes a query.
	suspended bool
}

// unknown is the template for a row, in which the numbers are NULL.
var unknown = health{behind: -1, rejected: -1, free: -1, full: -1, certificates: -1, backup: -1, spool: -1,
	agentCertificate: -1, busy: -1}

func (h *health) key() string {
	return h.agent + "@" + h.node + "@" + h.receiver + "@" + h.device + "@" + h.query
}

// row returns the columns that $health has at every feature level.
func (h *health) row(now int64) []column.Datum {
	text := func(s string) column.Datum {
		if s == "" {
			return column.NullDatum
		}
		return column.Str(s)
	}
	number := func(v int64) column.Datum {
		if v < 0 {
			return column.NullDatum
		}
		return column.I64(v)
	}

	clock := column.NullDatum
	ahead := column.NullDatum
	if h.device != "" {
		clock = column.Str(wire.Offset(h.ahead * 1e9))
		ahead = column.I64(h.ahead)
	}

	return []column.Datum{
		column.I64(now), text(h.agent), text(h.node), text(h.receiver), text(h.state),
		number(h.behind), number(h.rejected),
		number(h.free), number(h.full), number(h.certificates), number(h.backup),
		number(h.spool), text(h.device), clock, ahead}
}

// fleetRow returns the columns that fsm.fleetHealthSchema adds.
func (h *health) fleetRow() []column.Datum {
	notAgent := h.agent == "" || h.device != ""
	return append([]column.Datum{{S: h.version, Null: notAgent}, {I: int64(h.waiting), Null: notAgent}}, h.diagnosis.Row()...)
}

// coarse returns the row without the values that change all the time on a healthy agent. A row is due when this result
// changes.
func (h health) coarse() health {
	h.diagnosis.BytesSent = 0
	h.diagnosis.BytesReceived = 0
	if h.state == "live" {
		h.waiting = 0
	}
	return h
}

// Status is what the leader knows at one moment.
type Status struct {
	Level     int   // the feature level
	Tick      int64 // µs
	Agents    []fsm.AgentStatus
	Cleared   map[string]uint64 // see fsm.Status
	Nodes     []api.NodeStatus
	Receivers []notify.Status
	Sinks     []deliver.Status
	Backup    *api.BackupStatus

	Processing *api.Processing // nil if it is not measured
}

// Options holds the dependencies of Report.
type Options struct {
	Status      func() Status
	Machine     *fsm.Machine
	Catalog     *catalog.Catalog
	Submit      deliver.Submitter
	Clock       func() time.Time // the cluster's time
	BackupEvery time.Duration
	LogOutput   io.Writer
	Conditions  func() []condition.Condition // may be nil
	// GrownAt returns when a further device last joined the condition with a key, or the zero time. It may be nil.
	GrownAt func(key string) time.Time
}

// reporter is the leader's memory of what it has reported.
type reporter struct {
	Options
	lastRow     map[string]health    // by key: the coarse form of the last row that was written
	writtenAt   map[string]time.Time // by key: when that row was written
	seen        map[string][2]uint64 // by agent: the totals of all and of rejected readings at the last report
	wrongClocks map[health]bool      // the devices whose clocks were wrong at the last report, with ahead left at 0

	suspended  map[string]bool // the queries that were suspended at the last report
	conditions conditionRows
	lags       lags
}

// Report declares any new built-in alerts and writes the rows of $health and $conditions, every reportEvery until ctx
// ends. Only the leader runs it.
func Report(ctx context.Context, o Options) {
	r := reporter{Options: o,
		lastRow: map[string]health{}, writtenAt: map[string]time.Time{}, seen: map[string][2]uint64{}, wrongClocks: map[health]bool{}}
	for routine.Pause(ctx, reportEvery) {
		err := Declare(ctx, o.Machine, o.Catalog)
		err = errors.Join(err, r.report(ctx, o.Status(), time.Now())) // the existing rules need rows even if Declare failed
		err = errors.Join(err, r.reportConditions(ctx))
		if err != nil && ctx.Err() == nil {
			clear(r.lastRow) // rules that are declared later need these rows too
			logging.To(o.LogOutput).Warn("built-in alerts: " + err.Error())
		}
	}
}

// Declare applies each set of built-in alerts that has never been applied. A marker document records the set, so a rule
// that a user has dropped does not come back.
func Declare(ctx context.Context, m *fsm.Machine, c *catalog.Catalog) error {
	ctx = auth.With(ctx, auth.Caller{Name: ddl.SystemSet, Role: auth.Admin})
	done := m.Documents(ddl.KindBuiltIn)
	for i, b := range builtIn {
		if i > 0 && !m.Has(ddl.HealthStream) {
			return nil // a user has dropped $health
		}
		if !feature.At(m.Level()).Has(b.since) || slices.ContainsFunc(done, func(d ddl.Document) bool { return d.Name == b.name }) {
			continue
		}
		if _, err := c.Apply(ctx, catalog.Request{Set: ddl.SystemSet, Files: b.files,
			Documents: []ddl.Document{{Kind: ddl.KindBuiltIn, Name: b.name, Text: "1"}}}); err != nil {
			return err
		}
	}
	return nil
}

// report writes the rows of $health that are due, and closes the alerts whose subject is gone.
func (r *reporter) report(ctx context.Context, s Status, now time.Time) error {
	rows := column.NewBatch(fsm.HealthSchemaAt(s.Level), 0)
	all := subjects{}
	emit := func(h health) {
		key := h.key()
		all[key] = h

		// A rule may be pending on this row. Without fresh rows it would fire a minute later.
		pending := h.state == noSource || h.diagnosis.Delay != "" || h.busy >= overloaded
		if h.coarse() == r.lastRow[key] && now.Sub(r.writtenAt[key]) < reportAgain && !pending {
			return
		}

		r.lastRow[key] = h.coarse()
		r.writtenAt[key] = now
		row := append(h.row(r.Clock().UnixMicro()), h.fleetRow()...)
		row = append(row, column.Datum{I: h.agentCertificate, Null: h.agentCertificate < 0})
		row = append(row, h.queryRow()...)
		// The schema of a lower feature level is a prefix of the full row.
		rows.AppendRow(row[:len(rows.Cols)]...)
	}

	for i := range s.Agents {
		emit(r.agent(&s.Agents[i], s.Tick, s.Cleared[s.Agents[i].Agent]))
	}
	off := r.devices(s.Agents, emit)
	suspended := r.queries(s, emit)

	for _, node := range s.Nodes {
		h := r.node(&node, s.Backup, now)
		if node.Leader && s.Processing != nil && feature.At(s.Level).Has(feature.QueryHealth) {
			h.addLoad(s.Processing)
		}
		if node.Role != "no member" {
			emit(h)
		}
	}

	for _, to := range s.Receivers {
		h := unknown
		h.receiver = to.Name
		h.state = "ok"
		if to.Error != "" {
			h.state = "failing"
		}
		emit(h)
	}
	r.sinks(s.Sinks, emit)

	if err := r.submit(ctx, rows); err != nil {
		clear(r.lastRow) // the next report writes all rows again
		return err
	}
	r.wrongClocks = off
	r.suspended = suspended
	return r.closeGone(ctx, all)
}

func (r *reporter) submit(ctx context.Context, rows *column.Batch) error {
	for from := 0; from < rows.Len; from += rowsPerItem {
		if _, err := r.Submit.Submit(ctx, fsm.HealthItem(rows.Slice(from, min(from+rowsPerItem, rows.Len)))); err != nil {
			return err
		}
	}
	return nil
}

// agent returns the row of an agent. cleared is how many of its rejected readings were empty messages.
func (r *reporter) agent(a *fsm.AgentStatus, tick int64, cleared uint64) health {
	h := unknown
	h.agent = a.Agent
	h.state = a.StateName()
	h.behind = 0
	h.rejected = 0
	h.spool = int64(a.Spool / 10 * 10)
	h.version = a.Version
	h.waiting = a.Waiting
	h.diagnosis = a.Diagnosis

	if expires := a.Facts.CertificateExpires; expires != 0 && h.state != stream.ReasonRetired && h.state != stream.ReasonRevoked {
		h.agentCertificate = max(0, expires-tick) / (24 * time.Hour).Microseconds()
	}
	if a.NoSource != 0 {
		h.state = noSource
	}

	h.behind = int64(r.lags.backlogAge(a, tick) / time.Minute)
	if h.state == "retired" { // its last figures would reopen the alerts that are closed
		h.behind = 0
		h.spool = 0
	}

	// The core's counts include what the agent itself rejects, because the agent reports that too. Empty messages count
	// as neither readings nor rejections.
	cleared = min(cleared, a.Rejected) // after a restore, Rejected may be lower
	all := a.Applied + a.Rejected - cleared
	bad := a.Rejected - cleared
	was, known := r.seen[a.Agent]
	allBefore, badBefore := was[0], was[1]
	if known && bad > badBefore && all >= allBefore {
		newAll, newBad := all-allBefore, bad-badBefore
		h.rejected = int64(min(100, 100*newBad/max(newAll, newBad)))
	}
	r.seen[a.Agent] = [2]uint64{all, bad}
	return h
}

// devices reports the devices whose clocks are wrong, and once more those whose clocks have become right. It returns
// the former.
func (r *reporter) devices(agents []fsm.AgentStatus, emit func(health)) map[health]bool {
	off := map[health]bool{}
	for i := range agents {
		for _, c := range agents[i].Clocks {
			h := unknown
			h.agent = agents[i].Agent
			h.device = c.Device
			off[h] = true
			h.ahead = c.Ahead / 1e9
			emit(h)
		}
	}
	for h := range r.wrongClocks {
		if !off[h] {
			emit(h)
		}
	}
	return off
}

func (r *reporter) node(s *api.NodeStatus, backups *api.BackupStatus, now time.Time) health {
	h := unknown
	h.node = s.ID
	h.state = "up"
	if s.Reachable != nil && !*s.Reachable {
		h.state = "away"
		return h
	}

	if d := s.Disk; d != nil && d.Size > 0 {
		h.free = int64(100 * d.Free / d.Size)
		if full, err := time.Parse(time.RFC3339, d.Full); err == nil {
			h.full = max(0, int64(full.Sub(now).Hours()))
		}
	}
	if s.Leader {
		h.backup = backup.HoursLate(backups, r.BackupEvery, now)
	}
	if s.CertificateEnds != "" {
		if ends, err := time.Parse(time.RFC3339, s.CertificateEnds); err == nil {
			h.certificates = max(0, int64(ends.Sub(now).Hours()/24))
		}
	}
	return h
}

// Package catalog changes what the cluster runs: streams, tables, alert rules and the rows of static tables. It commits
// them together, in one log entry. It also runs the other commands that change the cluster's data, such as refresh,
// forget and import.
//
// A change is atomic, an invalid change never reaches the log, and a dry run changes nothing. The package does not
// depend on HTTP.
//
// A change is first planned. Its plan has one step (ddl.Step) for each affected declaration, and the explanations and
// warnings that the user sees are attached to these steps. In a plan, Was is the catalog before the change, and Next is
// the catalog after it.
package catalog

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/core/auth"
	"signalbox/core/fsm"
	"signalbox/core/fsm/fleet"
	"signalbox/core/fsm/job"
	"signalbox/core/history"
	"signalbox/core/memory"
	"signalbox/core/recompute"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/static/keyed"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/routine"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// State is the part of the replicated state that the catalog needs.
type State interface {
	recompute.State
	Readers(stream string) []string
	Each(ctx context.Context, sql string, limits engine.QueryLimits, use func(*column.Batch) error) error
	// Confirms reports whether a restored cluster is waiting for this change. It must then be committed even if it
	// changes nothing.
	Confirms(*ddl.Change) bool
	Archived() []fsm.ArchiveCursor
	IdleAgents() (retired map[string]bool, parked map[string]int64)
	Unsent() map[string]commands.Unsent
}

// Submitter proposes an item and waits until it is applied.
type Submitter interface {
	Submit(ctx context.Context, it fsm.Item) (fsm.Result, error)
}

// Catalog changes what the cluster runs.
type Catalog struct {
	Archive Archive // nil if there is no archive

	State  State
	Submit Submitter
	Sinks  []sinks.Sink // a plan asks them what a change does to their tables
	// History returns a view of the readings that this node retains. It is nil if history is disabled.
	History func() *history.View
	// Level returns the feature level of the cluster.
	Level func() int
	// Node names this node as the owner of a backfill or forget.
	Node string

	// Identify splits the name of a caller into the identity that $audit records and a label for display. If it is nil,
	// names have no label.
	Identify func(name string) (identity, label string)
	// Log receives the failures of Run and RunRepairs, and the devices that new rules have found in history. It may be
	// nil.
	Log *slog.Logger
	// TempDir is ignored, because a replay sorts in memory.
	TempDir string

	// Stored waits until this node's database has the output up to a log entry. It is nil if there is nothing to wait
	// for.
	Stored func(ctx context.Context, index uint64) error
	// DeclareBuiltIn declares $health unless it exists. If it is nil, a rule over $health has to wait until the leader
	// declares it.
	DeclareBuiltIn func(context.Context) error
	// BuiltInRules lists the rules that the cluster declares by itself. It may be nil.
	BuiltInRules func() []alert.Rule
	// Agents lists the agents that are not retired. If it is nil, a plan does not say which agents it affects.
	Agents func() []string
	// HasCondition reports whether a condition, which is a problem that status reports, names a device. It may be nil.
	HasCondition func(stream string, key map[string]string) bool

	// CheckSource fails if this node could not poll a source with a query. If it is nil, every source is accepted.
	CheckSource func(source, query string) error
	// Poll reads the rows of a polled table with its edited declaration. If it is nil, an edit keeps the old rows.
	Poll func(ctx context.Context, edited, stored *keyed.State, claim *memory.Claim) (*column.Batch, keyed.Notes, error)
	// Memory refuses rows that do not fit into this node's memory. If it is nil, all rows are accepted.
	Memory *memory.Watch

	keySearches     background // see addKnownKeys
	local           recompute.Local
	upgradeFailures sync.Map                // why RunUpgrades could not upgrade a table, by its name
	rejectedHistory sync.Map                // the rejectedHistory of a table, by its name
	previewing      atomic.Pointer[job.Job] // the progress of the running preview, which is reported as if it were a job
}

// Request asks for a change.
type Request struct {
	Set   string // the set that owns these declarations; see ddl.Change
	Prune bool
	// Base is the version of the declarations that the client has seen. The request fails if they have changed since.
	// Zero accepts any version.
	Base   uint64
	DryRun bool
	// Preview is a duration, such as "24h". If it is set, nothing is changed, and the answer shows how the results of
	// that last period would have differed.
	Preview string
	Files   []File
	// From is where the backfill starts, as a duration or a date. "" means all of history, and "now" means no backfill.
	From string
	// Documents are applied in addition to those in Files. They are not validated.
	Documents []ddl.Document
	// MaxPollWait is how long a backfill may wait for the first poll of a source before the request fails. Zero means
	// no limit.
	MaxPollWait time.Duration
	// Upgrade names tables to correct if they are outdated; see planUpgrades.
	Upgrade []string

	automatic bool // the request comes from RunUpgrades, so nobody can consent to a loss
}

// Answer says what a request did, or would do.
type Answer struct {
	DryRun  bool       `json:"dry_run,omitempty"`
	Index   uint64     `json:"index,omitempty"` // the log entry of the change; 0 if nothing changed
	Version uint64     `json:"version"`         // the version of the declarations on which the steps were planned
	Steps   []ddl.Step `json:"steps"`
	Others  []string   `json:"others,omitempty"` // see engine.Plan
	Preview *Preview   `json:"preview,omitempty"`

	Estimate *Estimate `json:"estimate,omitempty"` // the work of the backfill, if there is one
}

// maxTries is how often a change is planned before it fails because of concurrent changes to the declarations.
const maxTries = 10

// maxNamedTables is how many tables a message lists by name.
const maxNamedTables = 5

// Apply plans a change, and commits it unless the request is a dry run or a preview.
func (c *Catalog) Apply(ctx context.Context, r Request) (a Answer, err error) {
	change, rows, err := Read(r.Files)
	if err != nil {
		return Answer{}, err
	}
	change.Documents = append(change.Documents, r.Documents...)

	size := 0
	for _, f := range slices.Concat(change.SQL, change.Rules) {
		size += len(f.Text)
	}
	for _, d := range change.Documents {
		size += len(d.Text)
	}
	if size > MaxTextBytes {
		return Answer{}, errTooMuchText
	}

	change.Set = r.Set
	change.Prune = r.Prune
	change.Base = r.Base

	if c.DeclareBuiltIn != nil && r.Base == 0 && mentionsHealth(&change) {
		// The error is ignored: if an existing rule prevents the declaration, this change may be the fix.
		_ = c.DeclareBuiltIn(ctx)
	}

	// The claim reserves this node's memory for the rows of static tables. claimMemory takes it up again after the
	// release below.
	const retryable = false
	claim := c.Memory.Claim(retryable)
	defer func() { claim.Release(a.Index != 0) }()
	rows, failed := c.pollEdited(ctx, &change, rows, claim)
	claim.Release(false) // released for now, because the change may wait for the first poll of another large table
	for i := range rows {
		rows[i].claim = claim
	}

	a, err = c.applyUntilCurrent(ctx, change, rows, &r)
	return a, explainFailedPolls(failed, a.Steps, err)
}

// applyUntilCurrent calls apply, and retries if a concurrent change has made the plan outdated. That also happens
// while the declarations stay the same, for example when another job displaces the backfill. Once they have changed,
// each attempt of a request with a Base fails at planning.
func (c *Catalog) applyUntilCurrent(ctx context.Context, change ddl.Change, rows []Rows, r *Request) (Answer, error) {
	sent := map[string]fsm.Upload{}
	var ahead declaredAhead
	for try := 1; ; try++ {
		var a Answer
		err := c.declareAhead(ctx, &change, rows, r, &ahead)
		if err == nil {
			err = c.awaitPolls(ctx, ahead.awaited, r.MaxPollWait)
		}
		if err == nil {
			a, err = c.apply(ctx, change, rows, r, sent)
			a.Steps = withSteps(a.Steps, ahead.steps)
		}

		switch {
		case !errors.Is(err, ddl.ErrOutdated), try == maxTries && r.Base != 0:
			return a, ahead.explain(err)
		case try == maxTries:
			return a, errcode.Errorf(errcode.Unavailable, "%w, %d times: others apply at the same time; try again", err, maxTries)
		}
	}
}

// apply makes one attempt to plan and commit a change. sent has the rows that earlier attempts have uploaded, by table
// and columns.
func (c *Catalog) apply(ctx context.Context, change ddl.Change, files []Rows, r *Request, sent map[string]fsm.Upload) (Answer, error) {
	dry := r.DryRun || r.Preview != ""
	plan := c.planWhenFree
	if dry {
		plan = c.planChange
	}
	p, b, err := c.planUpgrades(ctx, plan, &change, r)
	if err != nil {
		return Answer{}, err
	}

	changed, err := setRows(p, files)
	if err == nil {
		err = c.checkPlan(p)
	}
	if err == nil {
		err = claimMemory(ctx, p, changed)
	}
	if err != nil {
		return Answer{}, err
	}

	// Upload the rows before the backfill starts, because uploading takes a while.
	var uploads []fsm.Upload
	change.Base = p.Version
	change.Tables = nil
	if !dry {
		if uploads, change.Tables, err = c.uploadRows(ctx, p, changed, sent); err != nil {
			return Answer{}, err
		}
	}

	entry := fsm.Change{Change: change, Uploads: uploads}
	if !dry {
		if err := c.prepareJoins(ctx, p, entry); err != nil {
			return Answer{}, err
		}
	}

	c.describeEffects(ctx, p, b)
	if dry {
		c.previewKnownKeys(ctx, p)
	}

	needHistory := p.RulesNeedingHistory()
	a := Answer{DryRun: dry, Version: p.Version, Steps: p.Steps, Others: p.Others}
	if b != nil {
		a.Estimate = estimateOf(b.Planned)
	}

	if r.Preview != "" {
		releaseMemory(changed, false)
		a.Preview, err = c.preview(ctx, p, r.Preview)
		return a, err
	}

	if dry || (p.Empty() && !c.State.Confirms(&change)) {
		return a, nil
	}

	// If there is a backfill, its job commits the change.
	if b != nil {
		releaseMemory(changed, true)
		entry.Upgrade = b.upgrades
		b.Change, b.Audit = entry, c.audit(ctx, "apply", change.Set, summary(p.Steps))
		a.Index, err = c.backfill(ctx, b)
		if err == nil {
			c.addKnownKeys(ctx, needHistory, a.Steps)
		}
		return a, err
	}

	what := summary(p.Steps)
	rows := 0
	for _, r := range changed {
		rows += r.batch.Len
	}
	// The rows are in the log by now. Free this copy, because the state machine needs the memory to load them.
	if rows > manyRows {
		p = nil
		changed = nil
		debug.FreeOSMemory()
	}

	done, err := c.Do(ctx, "apply", change.Set, what, fsm.ChangeItem(entry))
	a.Index = done.Index
	if err == nil {
		c.addKnownKeys(ctx, needHistory, a.Steps)
	}
	return a, err
}

// uploadRows sends the new rows of static tables to all nodes, and returns the uploads and the names of their tables.
// It reuses the uploads in sent, and adds the new ones to it.
func (c *Catalog) uploadRows(ctx context.Context, p *engine.Plan, changed []Rows,
	sent map[string]fsm.Upload) (uploads []fsm.Upload, tables []string, err error) {
	for _, r := range changed {
		schema := p.Schema(r.Table)
		key := fmt.Sprint(schema.Name, schema.Fields)
		u, isSent := sent[key]
		if !isSent {
			if u, err = c.upload(ctx, schema.Name, Chunks(r.batch, fsm.MaxChunkBytes)); err != nil {
				return nil, nil, fmt.Errorf("table %s: %w", r.Table, err)
			}
			sent[key] = u
		}

		uploads = append(uploads, u)
		tables = append(tables, r.Table)
	}
	return uploads, tables, nil
}

// describeEffects adds warnings to the plan steps, and says what the change does to sinks, stored rows and agents.
// b is nil if the change has no backfill.
func (c *Catalog) describeEffects(ctx context.Context, p *engine.Plan, b *backfill) {
	c.describeSinkChanges(p)
	planDestinations(p)
	c.verifyDestinations(ctx, p)

	warnOfTopics(p)
	warnOfTemplates(p)
	warnOfBrokenPanels(p)
	warnOfScopes(p)
	describeFirstPolls(p, b)
	p.WarnOfCostlyJoins()
	p.WarnOfClockTraps()

	c.planRetention(p)
	c.planColumns(ctx, p, b)
	if b != nil {
		for _, w := range c.runner().SinkWarnings(ctx, b.Request, b.Planned) {
			p.Warn(ddl.KindStreaming, w.Table, w.Text)
		}
	}

	if c.Agents != nil {
		fleet.Describe(p.Plan, c.Agents)
	}
}

// checkPlan runs the checks that the engine cannot make: of agent configurations, dashboards, sources, endpoints and
// receivers.
func (c *Catalog) checkPlan(p *engine.Plan) error {
	return errors.Join(checkFleet(p), checkPageUses(p), c.checkSources(p), c.checkEndpoints(p), c.checkPayloads(p),
		c.checkMatches(p))
}

// prepareJoins has all nodes build the static sides of large joins before the change is committed, while ingestion
// continues. It waits only for this node, because the others begin at the same time.
func (c *Catalog) prepareJoins(ctx context.Context, p *engine.Plan, change fsm.Change) error {
	if p.Empty() || c.Level == nil {
		return nil
	}
	if !feature.At(c.Level()).Has(feature.PreparedJoins) || !p.HasLargeJoins() {
		return nil
	}

	_, err := c.submit(ctx, fsm.PrepareItem(change))
	if err == nil {
		p.PrepareJoins()
	}
	return err
}

// manyRows is the number of static rows above which a change forces a garbage collection before it commits.
const manyRows = 100_000

// Archive is the Parquet archive of readings.
type Archive interface {
	// Warn adds a warning to the plan steps that leave the archive incomplete.
	Warn(*ddl.Plan)
	// Has reports whether the folder of a stream has a file.
	Has(ctx context.Context, stream, name string) (bool, error)
}

// describeSinkChanges adds to the plan steps what the change does to the archive, and to the rows that sinks have
// stored.
func (c *Catalog) describeSinkChanges(p *engine.Plan) {
	if c.Archive != nil {
		c.Archive.Warn(p.Plan)
	}

	before, after := p.Tables()
	next := map[string]sinks.Table{}
	for _, t := range sinks.Tables(after) {
		next[strings.ToLower(t.Name)] = t
	}

	for _, from := range sinks.Tables(before) {
		steps := p.StepsOf(ddl.KindStreaming, from.Name)
		if steps == nil {
			continue
		}

		for _, s := range c.sinks().All {
			if what, _ := s.Change(from, next[strings.ToLower(from.Name)]); what != "" {
				steps[0].Storage = append(steps[0].Storage, what)
			}
		}
	}
}

// upload replicates data to all nodes in parts. The data has no effect until a later item refers to the upload. parts
// is iterated twice.
func (c *Catalog) upload(ctx context.Context, table string, parts iter.Seq2[int, []byte]) (fsm.Upload, error) {
	u := fsm.Upload{Table: table}
	for range parts {
		u.Parts++
	}

	_, _ = rand.Read(u.ID[:]) // never fails
	for i, part := range parts {
		if _, err := c.submit(ctx, fsm.ChunkItem(u, i, part)); err != nil {
			return u, fmt.Errorf("part %d of %d: %w", i+1, u.Parts, err)
		}
	}
	return u, nil
}

// Retired is the answer to Retire.
type Retired struct {
	Agent string `json:"agent"`
	Index uint64 `json:"index"`
	Note  string `json:"note,omitempty"`
}

// Retire tells the cluster to stop expecting an agent that will not come back.
func (c *Catalog) Retire(ctx context.Context, agent string) (Retired, error) {
	r, err := c.Do(ctx, "retire", agent, "", fsm.RetireItem(agent))
	if err != nil {
		return Retired{}, fmt.Errorf("agent %s: %w", agent, err)
	}
	return Retired{Agent: agent, Index: r.Index, Note: r.Reason}, nil
}

// CatchUp waits until this node has applied every change that any node has acknowledged before the call. That matters
// because a client may send consecutive changes to different nodes.
func (c *Catalog) CatchUp(ctx context.Context) error {
	_, err := c.submit(ctx, fsm.TickItem())
	return err
}

// Do proposes an item on behalf of the caller in ctx, and waits until this node has applied it. $audit records the
// caller, action, what and detail, so none of them may be secret. With an empty action nothing is recorded.
func (c *Catalog) Do(ctx context.Context, action, what, detail string, it fsm.Item) (fsm.Result, error) {
	if action == "" {
		return c.submit(ctx, it)
	}
	it.Action = c.audit(ctx, action, what, detail)
	return c.submit(ctx, it)
}

// audit returns the $audit record for an action of the caller in ctx.
func (c *Catalog) audit(ctx context.Context, action, what, detail string) *fsm.Action {
	by := auth.Of(ctx)
	if c.Identify != nil {
		by.Name, _ = c.Identify(by.Name)
	}
	return &fsm.Action{By: by.Name, Role: string(by.Role), Do: action, What: what, Detail: detail}
}

// summary lists the effects of a change, for $audit.
func summary(steps []ddl.Step) string {
	var out []string
	for _, s := range steps {
		if s.Effect != ddl.Unchanged {
			out = append(out, fmt.Sprintf("%s %s: %s", s.Kind, s.Name, s.Effect))
		}
	}
	return strings.Join(out, ", ")
}

// submitTimeout is how long a change waits for the cluster.
const submitTimeout = 5 * time.Minute

// submit proposes an item, and waits until this node has applied it. If the state machine does not accept the item, the
// error is ddl.ErrOutdated or a *Refusal.
func (c *Catalog) submit(ctx context.Context, it fsm.Item) (fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	r, err := c.Submit.Submit(ctx, it)
	if err != nil {
		return r, err
	}

	err = c.awaitApplied(ctx, r.Index)
	switch r.Verdict {
	case fsm.Applied:
	case fsm.Outdated:
		err = errors.Join(err, ddl.ErrOutdated)
	default:
		err = &Refusal{code: r.Code, reason: r.Reason}
	}
	return r, err
}

// Refusal is the error for a request that the state machine has rejected.
type Refusal struct {
	code   errcode.Code
	reason string
}

func (e *Refusal) Error() string { return e.reason }

// ErrorCode implements errcode.Coder.
func (e *Refusal) ErrorCode() errcode.Code {
	if e.code == "" || e.code == errcode.Internal {
		return errcode.Invalid
	}
	return e.code
}

// appliedPollInterval is how often a follower checks whether it has applied an entry that the leader has acknowledged.
const appliedPollInterval = 2 * time.Millisecond

// awaitApplied waits until this node has applied an entry, so that a client can read its own writes even on a follower.
func (c *Catalog) awaitApplied(ctx context.Context, index uint64) error {
	for {
		if at, _ := c.State.Chain(); at >= index {
			return nil
		}
		if !routine.Pause(ctx, appliedPollInterval) {
			return errcode.Errorf(errcode.Unavailable, "done at entry %d, but this node is behind it: %w", index, ctx.Err())
		}
	}
}

// Chunks encodes rows in numbered pieces of at most limit bytes each, unless a single row is larger. It yields at least
// one piece. A piece is valid only until the next one is yielded.
func Chunks(rows *column.Batch, limit int) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		var enc codec.RowEncoder
		var b []byte
		size := 1024 // rows per piece; halved if a piece is too large, and doubled if it is less than half full
		for i, from := 0, 0; i == 0 || from < rows.Len; {
			to := min(from+size, rows.Len)
			b = enc.AppendRows(b[:0], rows.Slice(from, to))
			if len(b) > limit && to-from > 1 {
				size = max(1, (to-from)/2)
				continue
			}

			if !yield(i, b) {
				return
			}
			from = to
			i++
			if len(b) < limit/2 {
				size *= 2
			}
		}
	}
}

package fsm

import (
	"errors"
	"math"
	"slices"

	"signalbox/core/fsm/job"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
	"signalbox/internal/lists"
	"signalbox/sinks"
)

// Change is a change of the declarations, with the uploaded rows that belong to it.
type Change struct {
	ddl.Change
	Uploads []Upload // one for each of Tables
	Learn   Learn
	// Job is the job that completes Learn, from feature level 3 on. Its Index is that of the forget job that it
	// continues, or 0.
	Job job.Job
}

// Fields implements wire.Record.
func (c *Change) Fields(f *wire.Fields) {
	f.String(&c.Set)
	f.Bool(&c.Prune)
	wire.Uint(f, &c.Base)
	for _, files := range []*[]ddl.File{&c.SQL, &c.Rules} {
		wire.List(f, files, math.MaxInt, "files", func(x *ddl.File) { f.String(&x.Name, &x.Text) })
	}
	c.documentFields(f)
	wire.List(f, &c.Uploads, math.MaxInt, "uploads", func(u *Upload) { u.Fields(f) })

	if f.More(len(c.Learn.Tables) > 0 || len(c.Job.Tables) > 0) { // absent at the first feature level
		c.Learn.Fields(f)
	}
	if f.More(len(c.Job.Tables) > 0) {
		c.Job.Fields(f)
	}
	if f.More(len(c.Job.Tables) > 0 && len(c.Upgrade) > 0) { // from feature.DistinctRowIDs on
		f.Strings(&c.Upgrade)
	}
}

// These kinds mark further fields of a Change among the documents of its log item. The item cannot take them at its
// end, where the fields of a job are recognized by their presence.
const (
	kindPolled  ddl.Kind = "$polled"  // an element of Polled, from feature.PollNotes on
	kindCutOver ddl.Kind = "$cutover" // an element of Upgrade in a change without a job, from feature.TableUpgrades on
)

// documentFields reads or writes c.Documents, c.Polled and the tables that are cut over as one list.
func (c *Change) documentFields(f *wire.Fields) {
	documents := slices.Clip(c.Documents)
	for _, t := range c.Polled {
		notes := codec.Appended(nil, t.Notes.Fields)
		documents = append(documents, ddl.Document{Kind: kindPolled, Name: t.Name, Text: string(notes)})
	}
	if len(c.Job.Tables) == 0 {
		for _, name := range c.Upgrade {
			documents = append(documents, ddl.Document{Kind: kindCutOver, Name: name})
		}
	}
	written := len(documents)
	wire.List(f, &documents, math.MaxInt, "documents", func(d *ddl.Document) { f.String((*string)(&d.Kind), &d.Name, &d.Text) })

	for _, d := range documents[min(written, len(documents)):] { // empty unless f is reading
		switch d.Kind {
		case kindCutOver:
			c.Upgrade = append(c.Upgrade, d.Name)
		case kindPolled:
			t := ddl.PolledTable{Name: d.Name}
			r := codec.NewReader([]byte(d.Text), "notes of a poll")
			t.Notes.Fields(&codec.Fields{R: r})
			if err := r.End(); err != nil {
				f.Fail("%v", err)
			}
			c.Polled = append(c.Polled, t)
		default:
			c.Documents = append(c.Documents, d)
		}
	}
}

// ChangeItem applies a change atomically. Its verdict is Outdated if the declarations no longer have the version
// c.Base.
func ChangeItem(c Change) Item { return record(ItemChange, &c) }

func decodeChange(d []byte) (c Change, err error) {
	err = wire.ReadRecord(d, "change", &c)
	for _, u := range c.Uploads {
		c.Tables = append(c.Tables, u.Table)
	}
	if c.Learn.Anew {
		c.Anew = c.Learn.Tables
	}
	return c, err
}

// Plan works out what a change would do, without applying it. While a proposal, which has a Budget, is planned, entries
// and queries go on. The error is then ddl.ErrOutdated if an entry has changed the declarations.
func (m *Machine) Plan(c ddl.Change) (p *engine.Plan, err error) {
	var draft *engine.Draft
	err = m.whileAlive(func(e *engine.Engine) (err error) {
		if c.Budget == nil {
			p, err = e.Plan(c)
		} else {
			draft = engine.NewDraft(e)
		}
		return err
	})
	if draft == nil {
		return p, err
	}

	if err := draft.Plan(c); err != nil {
		return nil, err
	}
	err = m.whileAlive(func(e *engine.Engine) (err error) {
		p, err = draft.Finish(e)
		return err
	})
	return p, err
}

// whileAlive calls f between two entries, unless the machine has stopped.
func (m *Machine) whileAlive(f func(*engine.Engine) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.dead != nil {
		return m.dead
	}
	return f(m.st.engine)
}

// Documents returns the documents of one kind, sorted by name, as of the last entry applied here.
func (m *Machine) Documents(kind ddl.Kind) []ddl.Document {
	return withEngine(m, func(e *engine.Engine) []ddl.Document { return e.Documents(kind) })
}

// Has reports whether a stream is declared.
func (m *Machine) Has(stream string) bool {
	return withEngine(m, func(e *engine.Engine) bool { return e.Has(stream) })
}

// tableRows are the new rows of a static table.
type tableRows struct {
	name string
	rows *column.Batch
}

// applyChange applies an ItemChange, and frees the uploads that are no longer needed.
func (m *Machine) applyChange(d []byte) error {
	c, err := decodeChange(d)
	if err != nil {
		return err
	}

	s := m.st
	if len(c.Uploads)+len(c.Learn.Tables)+len(c.Job.Tables) > 0 {
		m.ordinary.Store(0) // it loads rows, or the state of a backfill
	}

	err = m.activate(&c)
	m.announced = nil

	if err == nil || s.features().Has(feature.ReleasedUploads) {
		s.dropUpload(c.Learn.State)
		s.dropUpload(c.Learn.Rows)
	}
	// An outdated change keeps its uploaded rows, because it is planned again with them.
	if err == nil || (s.features().Has(feature.ReleasedUploads) && !errors.Is(err, ddl.ErrOutdated)) {
		for _, u := range c.Uploads {
			s.dropUpload(u)
		}
	}
	return err
}

// activate plans a change, gives its tables their uploaded rows and recomputed state, and commits it.
func (m *Machine) activate(c *Change) error {
	s := m.st
	p, err := s.engine.Plan(c.Change)
	if err != nil {
		return err
	}
	j := c.Job.Proposed()
	if err := s.jobs.Admit(j, p.Plan); err != nil {
		return err
	}

	var loaded []tableRows
	for _, u := range c.Uploads {
		rows, err := s.uploadedRows(u, p.Schema(u.Table))
		if err != nil {
			return err
		}
		if _, err := p.SetRows(u.Table, s.index, rows); err != nil {
			return err
		}
		loaded = append(loaded, tableRows{u.Table, rows})
	}

	var branch *caughtUp
	refilled := s.takeRefilled(j, &c.Learn)
	if len(c.Learn.Tables) > 0 || len(refilled) > 0 {
		if branch, err = m.installBackfill(p, &c.Learn, j, refilled); err != nil {
			return err
		}
	}

	if len(p.Continues) > 0 || p.HasLargeJoins() {
		m.ordinary.Store(0) // it migrates state, or builds joins
	}
	s.recordLabelOrigins()
	if err := p.Commit(); err != nil {
		return err
	}
	s.engine.PrepareJoins()
	m.keepTables(p, loaded)

	// Arrange for the recomputed rows to reach the sinks. A change of feature level 2 has no job for that.
	s.jobs.Declared(p, j.ID)
	switch {
	case branch == nil:
	case len(c.Job.Tables) > 0:
		m.noteCauseForEndpoints(j.ID)
		s.markCorrectedCommit(j)
		m.forgetting = m.forgetting && !j.DeletesRemainingRows() // an endpoint would not get the deleted rows back
		s.jobs.CommitState(s.entry(), *j, p, branch.Engine, branch.older.All(), branch.atMark)
		if s.features().Has(feature.TableUpgrades) {
			s.jobs.NoteRenumbered(j.ID, p.Renumbered())
			m.renumbered = s.jobs.Renumbered(j.ID)
		}
	default:
		s.keepLearnt(p, branch.older.All())
	}

	m.retain()
	s.confirmRollouts(&c.Change)
	m.captureDesired()

	// Tell the outbox about the new tables and receivers.
	s.outbox.Define(sinks.Tables(s.engine.Tables()))

	for _, step := range p.Steps {
		if step.Kind == ddl.KindStreaming && step.Effect == ddl.IsNew {
			s.outbox.Created(step.Name)
		}
	}
	s.markEdited(p)
	s.markRefilled(p, refilled)
	s.endCopiesOfDropped()
	s.outbox.RegisterReceivers(lists.Map(s.engine.Documents(ddl.KindReceiver), func(d ddl.Document) string { return d.Name }))
	return nil
}

// endCopiesOfDropped clears a duration in compress_after for dropped tables, which get no new rows.
func (s *state) endCopiesOfDropped() {
	if !s.features().Has(feature.DroppedTables) {
		return
	}
	_, tables := s.outbox.Tables()
	for _, t := range tables {
		if t.CompressAfter > 0 && s.engine.Schema(t.Name) == nil {
			t.CompressAfter = 0
			s.outbox.Define([]sinks.Table{t})
		}
	}
}

// refuse returns the result of an item that has failed with err and changed nothing.
func refuse(err error) Result {
	if errors.Is(err, ddl.ErrOutdated) {
		return Result{Verdict: Outdated, Reason: err.Error()}
	}
	return Result{Verdict: Refused, Reason: err.Error(), Code: errcode.Of(err)}
}

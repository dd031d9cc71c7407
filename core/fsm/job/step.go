package job

import (
	"slices"

	"signalbox/engine"
	"signalbox/engine/ddl"
	"signalbox/internal/errcode"
	"signalbox/internal/feature"
)

// Op is what a step does. The values are stored: append new ones, and never renumber. Feature level 3 has only the
// first two.
type Op uint8

// The operations.
const (
	OpRows    Op = iota // emits Piece; without a piece, it only claims the job
	OpFlush             // emits the next held piece, and ends the pass after the last
	OpBegin             // adds Job
	OpBeat              // is the owner's heartbeat
	OpMark              // starts a tail
	OpEndPass           // ends the pass without its held rows
	OpFinish            // ends the job
	OpAbandon           // ends the job if it is tentative
	OpCancel            // ends the job at a user's request, if it has changed nothing
	OpCompare           // adds Comparison, from feature.OwnedRows on
	// OpRevisions is like OpRows, for rows that an endpoint gets in JSON too, or for the events of a repair. It needs
	// feature.EndpointCorrections.
	OpRevisions
	// OpKnownEvents is like OpRows, for rows of a repair whose events were sent before. It needs the same feature.
	OpKnownEvents
)

// Step is a log item about a job. If Owner is not the job's owner, the step takes the job over, provided that Beat is
// still the job's latest heartbeat.
type Step struct {
	ID, Beat uint64
	Owner    string
	Op       Op

	// Each of the remaining fields belongs to one operation.

	// Piece holds the rows of OpRows and its variants. For OpMark, it is the name of the Source if the pass is
	// FromStored.
	Piece    []byte
	Job      Job             // OpBegin
	Base     uint64          // OpBegin: the version of the declarations that the job was planned on
	Progress Progress        // OpBeat
	Repairs  []engine.Repair // OpFinish

	Comparison Comparison // OpCompare
}

// Step returns a step of the job's owner.
func (j *Job) Step(op Op) *Step { return &Step{ID: j.ID, Owner: j.Owner, Op: op} }

// Claim returns the step with which a node takes the job over.
func (j *Job) Claim(node string) *Step { return &Step{ID: j.ID, Beat: j.Beat, Owner: node} }

// Current returns ddl.ErrOutdated unless the declarations have this version.
func (e Entry) Current(base uint64) error {
	if version, _ := e.Engine.Lives(base); version != base {
		return ddl.ErrOutdated
	}
	return nil
}

// Apply applies a step. Every accepted step of a running job also counts as a heartbeat.
func (s *Set) Apply(e Entry, step *Step) error {
	j := s.find(step.ID)
	switch {
	case step.needsUpgrade(e):
		return errcode.Errorf(errcode.Conflict, "this job operation needs a newer feature level: finish the upgrade")
	case step.Op == OpBegin:
		if err := e.Current(step.Base); err != nil {
			return err
		}
		return s.Begin(e, step.Job)
	case step.Op == OpCancel:
		return s.cancel(e, j, step.ID)
	case j == nil, step.Owner != j.Owner && step.Beat != j.Beat:
		return ErrNotOwner
	case !step.fits(j.Phase):
		return ddl.ErrOutdated
	}

	j.Owner = step.Owner
	j.Beat = e.Index

	switch step.Op {
	case OpRows, OpRevisions, OpKnownEvents:
		return s.emit(e, j, step.Piece)
	case OpFlush:
		return s.flush(e, j)
	case OpBeat:
		j.Progress = step.Progress
	case OpMark:
		j.enter(CatchingUp)
		j.Mark = e.Index
		j.tail = &Tail{}
		j.FromStored = len(step.Piece) > 0
		if j.FromStored {
			j.Sources = []Source{{Table: string(step.Piece)}}
		}
	case OpCompare:
		j.compare(step.Comparison)
	case OpEndPass:
		s.endPass(j)
	case OpFinish:
		for _, r := range slices.Backward(step.Repairs) { // readers come before their inputs
			e.Engine.Repaired(r)
		}
		if r := j.Request; r.CurrentRows && len(r.Tables) > 0 {
			e.Engine.RememberCurrentRows(r.Tables[0], engine.CurrentRows{Range: r.Range, Entry: j.ID})
		}
		j.giveUp(e)
		s.end(j)
	case OpAbandon:
		if j.Tentative() {
			s.end(j)
		}
	}
	return nil
}

// needsUpgrade reports whether the step is unknown, or needs a higher feature level than the engine has.
func (s *Step) needsUpgrade(e Entry) bool {
	lacks := func(f feature.Feature) bool { return !feature.At(e.Engine.Level()).Has(f) }
	switch {
	case s.Op > OpKnownEvents:
		return true
	case s.Op >= OpRevisions && lacks(feature.EndpointCorrections):
		return true
	case s.Op == OpCompare && lacks(feature.OwnedRows):
		return true
	case s.Op > OpFlush && lacks(feature.RecomputeJobs):
		return true
	}
	return s.Job.Request.Cause == Repair && lacks(feature.Repairs)
}

// fits reports whether the step is possible in a phase.
func (s *Step) fits(phase Phase) bool {
	switch {
	case s.Op == OpMark, s.Op == OpFinish, s.Op == OpCompare:
		return phase < Writing
	case s.Op == OpFlush, s.Op == OpEndPass, len(s.Piece) > 0:
		return phase >= Writing
	}
	return true
}

// cancel applies OpCancel. j is nil if no job has this ID.
func (s *Set) cancel(e Entry, j *Job, id uint64) error {
	switch {
	case j == nil:
		return errcode.Errorf(errcode.NotFound, "there is no job %d; signalbox jobs lists them", id)
	case j.Changed:
		return errcode.Errorf(errcode.Conflict, "job %d has already changed data, so it has to finish", id)
	}

	s.canceled = append(slices.Clone(s.canceled[max(0, len(s.canceled)+1-maxCanceled):]), id)
	j.giveUp(e)
	s.end(j)
	return nil
}

// giveUp turns the backlogs that a repair has not dealt with into warnings. Otherwise the repair would start again.
func (j *Job) giveUp(e Entry) {
	if j.Request.Cause == Repair {
		e.Engine.GiveUp(j.Writes)
	}
}

// flush applies OpFlush.
func (s *Set) flush(e Entry, j *Job) (err error) {
	j.enter(Flushing)
	if len(j.held) > 0 {
		err = s.emit(e, j, j.held[0])
		j.held = j.held[1:]
	}
	if len(j.held) == 0 {
		s.endPass(j)
	}
	return err
}

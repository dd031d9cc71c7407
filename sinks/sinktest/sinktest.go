// Package sinktest is the contract of package sinks as a test that every sink
// passes: what it stores under repetition, restart, revision, deletion and error.
//
// It promises to catch a sink that applies twice, forgets its cursor, lets an
// old revision win, loses digits or resurrects a deleted row (its own tests
// plant those bugs), and refuses to know how a sink stores anything: the caller
// hands in readers.
package sinktest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"signalbox/engine/alert"
	"signalbox/sinks"
)

// Row is a stored row as a reader of the place sees it.
type Row struct {
	Revision           uint32
	Complete, Expected int32             // -1 = not known
	Values             map[string]string // by column of the schema, as row.Text writes it; a NULL is not there
}

// Alert is the stored current state of an alert.
type Alert struct {
	Seq   uint64
	State alert.State
	Label string // value of the label "bus_id"
}

// Target is one empty place and the ways to look at it.
type Target struct {
	// Open opens a sink on the place; it is called again after Close, and then finds what was written.
	Open func() (sinks.Sink, error)
	// Rows reads the current rows of a table. nil = this sink does not keep rows.
	Rows func(t sinks.Table) (map[[16]byte]Row, error)
	// Alerts reads the current states. nil = this sink does not keep alerts.
	Alerts func() (map[string]Alert, error)
	// Retained takes the place of Rows for a sink that keeps only the last message per entity.
	Retained func(t sinks.Table) (map[[16]byte]Row, error)

	// Count counts the rows of a table together with those of its earlier versions. nil = the sink is no database.
	Count func(t sinks.Table) (int, error)
	// ReplacesLost says that the sink follows Batch.Replaces. It needs Count.
	ReplacesLost bool
	// Break makes the place refuse a table that does not exist yet, until repair is called.
	Break func(t sinks.Table) (repair func() error, err error)
	// Foreign gives another application a table of that name; intact reports any change to it. nil = the sink never
	// alters what exists.
	Foreign func(t sinks.Table) (intact func() error, err error)
	// Unreachable opens a sink whose server is down, with Secret wherever credentials may stand. nil = it has no server.
	Unreachable func() (sinks.Sink, error)
}

// Check is one clause of the contract.
type Check struct {
	Name   string
	Rows   bool // needs Target.Rows
	Alerts bool // needs Target.Alerts
	steps  func(*session)
	needs  func(Target) bool // nil = nothing more
}

// Run opens a sink on the place and takes the steps.
func (c Check) Run(ctx context.Context, target Target) error {
	if c.needs != nil && !c.needs(target) {
		return nil
	}
	sink, err := target.Open()
	if err != nil {
		return fmt.Errorf("open: %w", err)
	}
	s := &session{Sink: sink, target: target, ctx: ctx}
	defer func() { s.Close() }()
	c.steps(s)
	return s.err
}

// patience bounds one check; a sink that hangs fails instead of blocking the run.
const patience = 3 * time.Minute

// Run holds a sink to the contract. fresh returns an empty place for each check.
func Run(t *testing.T, fresh func(t *testing.T) Target) {
	kind := fresh(t)
	for _, c := range Checks() {
		if !c.applies(kind) { // the sink does not keep what the check looks at
			continue
		}
		t.Run(strings.ReplaceAll(c.Name, " ", "_"), func(t *testing.T) {
			target := fresh(t)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if err := c.Run(ctx, target); err != nil {
				t.Error(err)
			}
		})
	}
}

func (c Check) applies(t Target) bool {
	return !(c.Rows && t.Rows == nil) && !(c.Alerts && t.Alerts == nil) && (c.needs == nil || c.needs(t))
}

// session is a sink under test together with its place.
type session struct {
	sinks.Sink
	target Target
	ctx    context.Context
	step   int
	err    error // of the first step that failed: the others do nothing
}

func (s *session) do(step func() error) {
	if s.err != nil {
		return
	}
	s.step++
	if err := step(); err != nil {
		s.err = fmt.Errorf("step %d: %w", s.step, err)
	}
}

func (s *session) prepare(tables ...sinks.Table) {
	s.do(func() error {
		if err := s.Prepare(s.ctx, tables); err != nil {
			return fmt.Errorf("prepare: %w", err)
		}
		return nil
	})
}

// load prepares the table that most checks write to.
func (s *session) load() sinks.Table {
	t := loadTable("route_load")
	s.prepare(t)
	return t
}

// reopen closes the sink as a crash after a Write would, and opens it again.
func (s *session) reopen() {
	s.do(func() error {
		if err := s.Close(); err != nil {
			return fmt.Errorf("close: %w", err)
		}
		again, err := s.target.Open()
		if err != nil {
			return fmt.Errorf("open again: %w", err)
		}
		s.Sink = again
		return nil
	})
}

// Deliver writes as the core does: again and again, until the sink has taken or refused the batches.
func Deliver(ctx context.Context, s sinks.Sink, batches []sinks.Batch, upTo uint64) error {
	for {
		err := s.Write(ctx, batches, upTo)
		if err == nil || errors.Is(err, sinks.ErrPermanent) {
			return err
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

func (s *session) write(upTo uint64, batches ...sinks.Batch) {
	s.do(func() error {
		if err := Deliver(s.ctx, s.Sink, batches, upTo); err != nil {
			return fmt.Errorf("write up to %d: %w", upTo, err)
		}
		return nil
	})
}

// cursorIs checks the cursor of a sink that keeps one.
func (s *session) cursorIs(want uint64) {
	s.do(func() error {
		got, ok, err := s.Cursor(s.ctx)
		if err == nil && ok && got != want {
			err = fmt.Errorf("it is %d, want %d", got, want)
		}
		if err != nil {
			return fmt.Errorf("cursor: %w", err)
		}
		return nil
	})
}

// rowsAre compares the place with what should be there.
func (s *session) rowsAre(t sinks.Table, want map[[16]byte]Row) {
	s.do(func() error {
		got, err := s.target.Rows(t)
		if err != nil {
			return fmt.Errorf("read table %s: %w", t.Name, err)
		}
		if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
			return fmt.Errorf("table %s (- is missing, + should not be there):\n%s", t.Name, diff)
		}
		return nil
	})
}

func (s *session) alertsAre(want map[string]Alert) {
	s.do(func() error {
		got, err := s.target.Alerts()
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("they are %v, want %v", got, want)
		}
		if err != nil {
			return fmt.Errorf("alerts: %w", err)
		}
		return nil
	})
}

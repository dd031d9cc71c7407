// Package sinktest is the conformance test for the contract of package sinks. It checks what a sink stores under
// repetition, restart, revision, deletion and error.
//
// It catches a sink that applies a change twice, forgets its cursor, lets an old revision win, loses digits or
// resurrects a deleted row. The package's own tests plant those bugs. It does not know how a sink stores anything: the
// caller supplies functions that read the destination.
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

// Row is a stored row as a reader of the destination sees it.
type Row struct {
	Revision           uint32
	Complete, Expected int32             // -1 if not known
	Values             map[string]string // by column name, as row.Text writes them; NULLs are left out
}

// Alert is the stored current state of an alert.
type Alert struct {
	Seq   uint64
	State alert.State
	Label string // value of the label "bus_id"
}

// Target is an empty destination, such as a database or a folder, with functions that inspect and disturb it.
type Target struct {
	// Open opens a sink on the destination. It is called again after Close, and that sink must find what was written.
	Open func() (sinks.Sink, error)
	// Rows reads the current rows of a table. It is nil if the sink does not keep rows.
	Rows func(t sinks.Table) (map[[16]byte]Row, error)
	// Alerts reads the current alert states. It is nil if the sink does not keep alerts.
	Alerts func() (map[string]Alert, error)
	// Transitions returns the alert ID of each stored transition. It is nil if the sink keeps no history of alerts.
	Transitions func() ([]string, error)
	// Retained takes the place of Rows for a sink that keeps only the last message per entity.
	Retained func(t sinks.Table) (map[[16]byte]Row, error)

	// Count counts the rows of a table together with those of its earlier versions. It is nil unless the sink is a
	// database.
	Count func(t sinks.Table) (int, error)
	// ReplacesLost says that the sink follows Batch.Replaces. It needs Count.
	ReplacesLost bool
	// Break makes the destination refuse a table that does not exist yet, until repair is called.
	Break func(t sinks.Table) (repair func() error, err error)
	// Foreign creates another application's table under the same name, and intact reports any change to that table. It
	// is nil if the sink never alters what exists.
	Foreign func(t sinks.Table) (intact func() error, err error)
	// Unreachable opens a sink whose server is down, with Secret in every setting that can hold credentials. It is nil
	// if the sink has no server.
	Unreachable func() (sinks.Sink, error)
}

// Check is one clause of the contract.
type Check struct {
	Name   string
	Rows   bool // needs Target.Rows
	Alerts bool // needs Target.Alerts
	steps  func(*session)
	needs  func(Target) bool // a further requirement, or nil
}

// Run opens a sink on the target, and runs the steps of the check.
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

// checkTimeout is the timeout of one check, so that a sink that hangs fails instead of blocking the run.
const checkTimeout = 3 * time.Minute

// Run checks a sink against the contract. fresh returns an empty destination for each check.
func Run(t *testing.T, fresh func(t *testing.T) Target) {
	kind := fresh(t)
	for _, c := range checks() {
		if !c.applies(kind) { // the sink does not keep what the check looks at
			continue
		}
		t.Run(strings.ReplaceAll(c.Name, " ", "_"), func(t *testing.T) {
			target := fresh(t)
			ctx, cancel := context.WithTimeout(t.Context(), checkTimeout)
			defer cancel()
			if err := c.Run(ctx, target); err != nil {
				t.Error(err)
			}
		})
	}
}

// applies reports whether a target has everything that the check needs.
func (c Check) applies(t Target) bool {
	lacksRows := c.Rows && t.Rows == nil
	lacksAlerts := c.Alerts && t.Alerts == nil
	return !lacksRows && !lacksAlerts && (c.needs == nil || c.needs(t))
}

// session is a sink under test together with its target. It keeps the first error and skips all later steps, so a check
// can list its steps without handling errors.
type session struct {
	sinks.Sink
	target Target
	ctx    context.Context
	step   int   // the number of steps that have run
	err    error // the error of the first step that failed
}

// do runs a step, unless an earlier one has failed.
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

// prepareLoadTable prepares the table that most checks write to.
func (s *session) prepareLoadTable() sinks.Table {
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

// Deliver writes as the core does: it retries until the sink has accepted or permanently refused the batches, or ctx
// ends.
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

// rowsAre checks that the destination has exactly the wanted rows of a table.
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

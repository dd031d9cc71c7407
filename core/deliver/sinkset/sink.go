package sinkset

import (
	"context"
	"math"
	"time"

	"signalbox/engine"
	"signalbox/internal/condition"
	"signalbox/internal/feature"
	"signalbox/sinks"
	"signalbox/sinks/commands"
)

// Sink is a sink with its capabilities. It does not change after Of.
type Sink struct {
	sinks.Sink

	// These can always be called. If the sink lacks one, the type defaults implements it.
	sinks.Adviser
	sinks.Auditor
	sinks.ClusterNamer
	sinks.Diverter
	sinks.Eraser
	sinks.Follower
	sinks.HistoryReader
	sinks.JobPacer
	sinks.Lacking
	sinks.Loader
	sinks.Locator
	sinks.Maintainer
	sinks.NewestKeeper
	sinks.Rekeyer
	sinks.Reorderable
	sinks.Replica
	sinks.Resendable
	sinks.Retainer
	sinks.Selective
	sinks.Versioned
	condition.Source

	// These are nil if the sink lacks them.
	AlertHistorian   sinks.AlertHistorian
	Commands         commands.Sender
	Copier           sinks.Copier
	DefinitionKeeper sinks.DefinitionKeeper
	Endpoint         sinks.Endpoint
	Historian        sinks.Historian
	JobWarner        sinks.JobWarner
	KeyReader        sinks.KeyReader
	LeftoverLister   sinks.LeftoverLister
	LimitedPurger    sinks.LimitedPurger
	Mirror           sinks.Mirror
	Purger           sinks.Purger
	Reminder         sinks.Reminder
	Renewer          sinks.Renewer
	RowPager         sinks.RowPager
	RowStore         sinks.RowStore
	Shareable        sinks.Shareable
	Snapshotter      sinks.Snapshotter
	Stamper          sinks.Stamper
	TableCursors     sinks.TableCursors
	Verifier         sinks.Verifier
	Yielder          sinks.Yielder
	CommandYielder   sinks.CommandYielder
}

// Of detects the capabilities of a sink. It returns a *Sink unchanged.
func Of(s sinks.Sink) *Sink {
	if resolved, ok := s.(*Sink); ok {
		return resolved
	}
	return &Sink{
		Sink: s,

		Adviser:       as[sinks.Adviser](s, defaults{}),
		Auditor:       as[sinks.Auditor](s, defaults{}),
		ClusterNamer:  as[sinks.ClusterNamer](s, defaults{}),
		Diverter:      as[sinks.Diverter](s, defaults{}),
		Eraser:        as[sinks.Eraser](s, defaults{}),
		Follower:      as[sinks.Follower](s, defaults{}),
		HistoryReader: as[sinks.HistoryReader](s, defaults{}),
		JobPacer:      as[sinks.JobPacer](s, defaults{}),
		Lacking:       as[sinks.Lacking](s, defaults{}),
		Loader:        as[sinks.Loader](s, defaults{}),
		Locator:       as[sinks.Locator](s, defaults{}),
		Maintainer:    as[sinks.Maintainer](s, defaults{}),
		NewestKeeper:  as[sinks.NewestKeeper](s, defaults{}),
		Rekeyer:       as[sinks.Rekeyer](s, defaults{}),
		Reorderable:   as[sinks.Reorderable](s, defaults{}),
		Replica:       as[sinks.Replica](s, defaults{}),
		Resendable:    as[sinks.Resendable](s, defaults{}),
		Retainer:      as[sinks.Retainer](s, defaults{}),
		Selective:     as[sinks.Selective](s, defaults{}),
		Versioned:     as[sinks.Versioned](s, defaults{}),
		Source:        as[condition.Source](s, defaults{}),

		AlertHistorian:   as[sinks.AlertHistorian](s, nil),
		Commands:         as[commands.Sender](s, nil),
		Copier:           as[sinks.Copier](s, nil),
		DefinitionKeeper: as[sinks.DefinitionKeeper](s, nil),
		Endpoint:         as[sinks.Endpoint](s, nil),
		Historian:        as[sinks.Historian](s, nil),
		JobWarner:        as[sinks.JobWarner](s, nil),
		KeyReader:        as[sinks.KeyReader](s, nil),
		LeftoverLister:   as[sinks.LeftoverLister](s, nil),
		LimitedPurger:    as[sinks.LimitedPurger](s, nil),
		Mirror:           as[sinks.Mirror](s, nil),
		Purger:           as[sinks.Purger](s, nil),
		Reminder:         as[sinks.Reminder](s, nil),
		Renewer:          as[sinks.Renewer](s, nil),
		RowPager:         as[sinks.RowPager](s, nil),
		RowStore:         as[sinks.RowStore](s, nil),
		Shareable:        as[sinks.Shareable](s, nil),
		Snapshotter:      as[sinks.Snapshotter](s, nil),
		Stamper:          as[sinks.Stamper](s, nil),
		TableCursors:     as[sinks.TableCursors](s, nil),
		Verifier:         as[sinks.Verifier](s, nil),
		CommandYielder:   as[sinks.CommandYielder](s, nil),
		Yielder:          as[sinks.Yielder](s, nil),
	}
}

// as returns the sink as a capability, or otherwise if the sink lacks it.
func as[Capability any](s sinks.Sink, otherwise Capability) Capability {
	if c, ok := s.(Capability); ok {
		return c
	}
	return otherwise
}

// TakesTable reports whether the sink takes the rows of a table, by its settings or by the table's options.
func (s *Sink) TakesTable(t *sinks.Table) bool { return s.Declared(t) != "" || s.Takes(t.Name) }

// Declared returns the destination that the options of a table name in this sink, or "".
func (s *Sink) Declared(t *sinks.Table) string { return t.Destinations.In(s.Name()) }

// WritesUserTable reports whether the rows of a table go into a database table that other applications write too.
func (s *Sink) WritesUserTable(t *sinks.Table) bool { return s.TakesResent() && s.Declared(t) != "" }

// Takes reports whether the settings of the sink select a table.
func (s *Sink) Takes(table string) bool { return s.Endpoint == nil && sinks.Takes(s, table) }

// CanReorder reports whether live output may overtake the sink's backlog, which is then resent.
func (s *Sink) CanReorder() bool { return sinks.CanReorder(s) }

// HasRetention reports whether the sink can delete old rows at all.
func (s *Sink) HasRetention() bool { return s.Retainer != defaults{} }

// KeepsTogether reports whether the sink keeps the rows of two definitions in one table.
func (s *Sink) KeepsTogether(from, to sinks.Table) bool {
	_, together := s.Change(from, to)
	return together
}

// defaults implements the capabilities that a sink lacks. It describes a sink that takes every table in order, keeps
// rows forever, and does not know which rows it has.
type defaults struct{}

func (defaults) Selection() (tables []string, all bool)               { return nil, true }
func (defaults) TakesResent() bool                                    { return false }
func (defaults) TakesEarly() bool                                     { return false }
func (defaults) JobsWait() bool                                       { return false }
func (defaults) Retention(sinks.Table) time.Duration                  { return 0 }
func (defaults) Change(_, _ sinks.Table) (what string, together bool) { return "", true }
func (defaults) CompleteFrom(sinks.Table) (int64, error)              { return math.MaxInt64, nil }
func (defaults) NoteGap() error                                       { return nil }
func (defaults) Missing() string                                      { return "" }
func (defaults) Conditions() []condition.Condition                    { return nil }
func (defaults) Locate(t sinks.Table) string                          { return t.Name }
func (defaults) Load() error                                          { return nil }
func (defaults) Maintain(context.Context) (more bool)                 { return false }
func (defaults) SetFeatures(func() feature.Set)                       {}
func (defaults) Erase([]sinks.Tombstone) error                        { return nil }
func (defaults) SetCluster(_, _ string)                               {}
func (defaults) SetReplicated(func() bool)                            {}
func (defaults) SetRows(func(string) engine.Changes)                  {}
func (defaults) SetDefinitions(func(string) []sinks.Table)            {}
func (defaults) SetHistory(sinks.Historian)                           {}
func (defaults) Diversion(sinks.Table) string                         { return "" }
func (defaults) Advice(sinks.Table) []string                          { return nil }

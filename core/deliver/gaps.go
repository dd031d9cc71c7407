package deliver

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"signalbox/core/fsm/outbox"
	"signalbox/internal/wording"
	"signalbox/sinks"
)

// This file describes the replicated gaps (outbox.Gap) for operators. A gap is output that a sink lacks and the outbox
// no longer has. Each of its spans is a range of one table's rows. A span is either resent from results.db (see
// resend.go), or reported as lost.

// The causes of a Gap.
const (
	CauseOverflow = "overflow"
	CauseSync     = "sync"
	CauseNewSink  = "new sink"
	causeJob      = "job"
	CauseRestored = "restored"
	CauseEmptied  = "emptied"
	CauseRepair   = "repair"
)

var causes = [...]string{outbox.Overflow: CauseOverflow, outbox.Requested: CauseSync, outbox.NewSink: CauseNewSink,
	outbox.Deferred: causeJob, outbox.Rewound: CauseRestored, outbox.Emptied: CauseEmptied,
	outbox.NewTables: CauseNewSink, outbox.Repaired: CauseRepair}

// maxListedTables is how many tables a message about a gap names.
const maxListedTables = 10

// Gap describes output that a sink lacks, for operators.
type Gap struct {
	ID    uint64 `json:"id"`
	Sink  string `json:"sink"` // NAME@NODE for a sink that every node writes
	Cause string `json:"cause"`
	From  string `json:"from,omitempty"` // when the rows were emitted
	To    string `json:"to,omitempty"`

	// Resending lists the tables that are still to be resent, with "alerts" for past alerts. At is the event time that
	// resending has reached in the first of them.
	Resending []string `json:"resending,omitempty"`
	At        string   `json:"at,omitempty"`
	Resent    uint64   `json:"resent_rows"`
	Lost      []string `json:"lost,omitempty"`  // tables with changes that cannot be resent
	Error     string   `json:"error,omitempty"` // of the last attempt, on the leader

	// Tables limits CauseNewSink to the tables that were added to the sink.
	Tables []string `json:"tables,omitempty"`
	// Sync has the commands that send the rows of Lost to an endpoint, which gets old rows only on request.
	Sync []string `json:"sync,omitempty"`
}

// IsFault reports whether the gap raises the alert SinkGap.
func (g Gap) IsFault() bool {
	switch g.Cause {
	case CauseOverflow, CauseRestored, CauseRepair:
		return true
	}
	return g.Cause == causeJob && len(g.Lost) > 0
}

// awaitsSync reports whether the leader has yet to replace the gap by a sync; see fill.go.
func (g Gap) awaitsSync() bool { return g.Cause == CauseNewSink || g.Cause == CauseEmptied }

func timeText(us int64) string { return time.UnixMicro(us).UTC().Format(time.RFC3339) }

// Gaps lists the gaps of all sinks, also of those that this node does not have.
func (d *Delivery) Gaps() (out []Gap) {
	ob := d.opts.Source.Outbox()
	_, tables := ob.Tables()
	for _, g := range ob.Gaps() {
		x := Gap{ID: g.ID, Sink: g.Sink, Cause: causes[g.Kind], Resent: g.Resent}
		if g.Kind != outbox.Requested && !x.awaitsSync() {
			x.From, x.To = timeText(g.Since), timeText(g.Until)
		}

		sink := d.sinks.Find(outbox.SinkName(g.Sink))
		known := sink != nil
		// If this node lacks the sink, assume that the leader resends to it, unless every node writes its own.
		ofLeader := g.Sink == outbox.SinkName(g.Sink)
		resends := (!known && ofLeader) || (known && d.resends(sink, g.Kind))
		skipped := func(s outbox.Span) bool { return known && !takesSpan(ob, sink, s) }

		x.Lost = slices.DeleteFunc(g.Lost, func(table string) bool { return skipped(outbox.Span{Table: table}) })
		// In a gap of this kind, Lost has another meaning: it lists the tables that were added to the sink.
		if g.Kind == outbox.NewTables {
			x.Tables = x.Lost
			x.Lost = nil
			resends = resends && len(x.Tables) > 0
		}

		// Classify each span that the sink takes as being resent or as lost.
		for _, s := range g.Spans {
			switch {
			case skipped(s), !resends && slices.Contains(x.Lost, s.Table):
			case !resends && s.Table == sinks.Alerts:
				x.Lost = append(x.Lost, "alerts")
			case !resends:
				x.Lost = append(x.Lost, s.Table)
			case s.Table == sinks.Alerts:
				x.Resending = append(x.Resending, "alerts")
			default:
				timed := func(t sinks.Table) bool { return t.Name == s.Table && outbox.TimeOrdinal(&t) >= 0 }
				bounded := s.From != math.MinInt64 && s.From <= s.To
				if x.Resending == nil && bounded && slices.ContainsFunc(tables, timed) {
					x.At = timeText(s.From)
				}
				x.Resending = append(x.Resending, s.Table)
			}
		}

		isEndpoint := known && sink.Endpoint != nil
		if isEndpoint && !resends && d.sinks.Syncs(sink) {
			x.Sync = syncCommands(ob, sink, g)
		}
		for _, w := range d.workers {
			w.withStatus(func(s *Status) {
				if w.cursor == g.Sink && s.Active {
					x.Error = s.resendError
				}
			})
		}

		hasTables := len(x.Resending)+len(x.Lost) > 0
		canSync := x.awaitsSync() && known && resends
		if hasTables || canSync {
			out = append(out, x)
		}
	}
	return out
}

// String describes the gap, without its sink.
func (g Gap) String() string {
	var parts []string
	switch g.Cause {
	case CauseNewSink:
		if len(g.Tables) > 0 {
			return "it will be filled with the stored results of " + wording.Few(g.Tables, maxListedTables)
		}
		return "it is new, and will be filled with the stored results"
	case CauseEmptied:
		return "its database was emptied or replaced, and will be filled with the stored results"
	case causeJob:
		parts = append(parts, "a job has gone on without it")
	case CauseRepair:
		parts = append(parts, "a repair has added late readings to its tables")
	case CauseRestored:
		parts = append(parts, fmt.Sprintf("the database has lost its writes of %s to %s", g.From, g.To))
	case CauseOverflow:
		parts = append(parts, fmt.Sprintf("the outbox dropped its results of %s to %s", g.From, g.To))
	}

	if len(g.Resending) > 0 {
		text := fmt.Sprintf("resending %s: %d rows so far", wording.Few(g.Resending, maxListedTables), g.Resent)
		if g.At != "" {
			text += ", at " + g.At
		}
		parts = append(parts, text)
	}
	if len(g.Sync) > 0 {
		parts = append(parts, "changes of "+wording.Few(g.Lost, maxListedTables)+" are sent only on request: "+strings.Join(g.Sync, "; "))
	} else if len(g.Lost) > 0 {
		parts = append(parts, "changes of "+wording.Few(g.Lost, maxListedTables)+" cannot be resent")
	}
	if len(g.Lost) > 0 && g.Cause == CauseRestored {
		parts = append(parts, "rows that were deleted there may be back")
	}
	if g.Error != "" {
		parts = append(parts, "retrying after: "+g.Error)
	}
	return strings.Join(parts, "; ")
}

// reportGaps adds a sink's gaps to its status.
func reportGaps(s *Status, gaps []Gap) {
	for _, g := range gaps {
		if outbox.SinkName(g.Sink) != s.Name || g.awaitsSync() {
			continue
		}

		where := ""
		if _, node, ok := strings.Cut(g.Sink, "@"); ok {
			where = "on " + node + ", "
		}
		s.Missing = strings.Trim(s.Missing+"; "+where+g.String(), "; ")
		if g.IsFault() {
			tables := slices.Compact(slices.Sorted(slices.Values(slices.Concat(g.Resending, g.Lost))))
			text := fmt.Sprintf("%s%s of %s to %s", where, wording.Few(tables, maxListedTables), g.From, g.To)
			s.Gap = strings.Trim(s.Gap+"; "+text, "; ")
		}
	}
}

// hasReplicatedGaps reports whether the replicated state shows what the sink has missed.
func (w *worker) hasReplicatedGaps(ob *outbox.Outbox) bool {
	if w.sink.Scope() == sinks.Leader {
		return ob.TracksGaps()
	}
	return slices.ContainsFunc(ob.Gaps(), func(g outbox.Gap) bool { return g.Sink == w.cursor })
}

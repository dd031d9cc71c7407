package sparkjob

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
)

// This file translates tables for the streaming job, which runs on Spark Structured Streaming. A table has two
// streaming forms of the type Live: Table.Live breaks ties between rows by their order of arrival (see arrival.go), and
// Table.Plain does not. An updating table is one that revises its rows, so its mode is update or complete.

const (
	latestView = "_latest" // the name under which Live.Outer reads the rows of Live.SQL
	seenColumn = "_seen"   // the column with the newest event time of a key
)

// archiveSkew is added to every watermark delay, because one region's archive may be that far ahead of another's. It
// exceeds the default of archive.every.
const archiveSkew = 90 * time.Minute

// Live is a table as Spark Structured Streaming runs it. Mode is Spark's output mode:
//
//   - append: SQL has no state, and each row is written once.
//   - update: SQL ends with one aggregation, and its rows are upserted by Key.
//   - complete: SQL is an aggregation without windows. Each micro-batch drops the keys older than TTL, runs Outer over
//     the rest as a batch query, and replaces the table with the result.
type Live struct {
	Skipped string   // why the streaming job cannot run the table; empty if it can
	Notes   []string // how its rows may differ from the cluster's

	Mode       plan.Mode
	Streams    []string // the streams that it reads, directly or through other tables
	Columns    []string // the columns that it reads from those streams, in lower case
	Views      []View   // append-only tables that SQL reads, in dependency order
	SQL, Outer string
	TTL        int64 // µs; 0 if keys never expire

	Key       []string // if it is empty, the job numbers the rows
	Partition []string // the columns that Cassandra partitions by, together with the date of Time
	Time      string   // a TIMESTAMP column that never changes in a row, or ""
	Retention int64    // seconds; 0 if none is declared
	Period    *Period  // nil if its rows never close

	windowed    bool   // it aggregates by windows or periods of event time
	withArrival string // in append mode: SQL with the column _arrival, or ""
}

// View is a named query.
type View struct{ Name, SQL string }

// variant chooses between Live and Plain for the tables that a query reads.
type variant func(*Table) Live

// liveByArrival returns the streaming form of a table after orderByArrival has rewritten it. If that form or t.Plain
// cannot run, it returns t.Plain with a note about ties.
func (j *Job) liveByArrival(t Table) Live {
	l := j.live(t, func(t *Table) Live { return t.Live })
	failed := l.Skipped != "" || t.Plain.Skipped != ""
	if failed {
		l = t.Plain
	}
	if failed || slices.Contains(t.Notes, tiesNote) {
		l.Notes = append(l.Notes, tiesNote)
	}
	return l
}

// live returns the streaming form of a table whose SQL still has its streaming clauses.
func (j *Job) live(t Table, inputs variant) Live {
	if t.Skipped != "" {
		return Live{Skipped: t.Skipped}
	}

	info := j.catalog[strings.ToLower(t.Name)]
	l := Live{Key: info.Key, Retention: int64(info.Options.Retention.Seconds())}
	if info.Lasts {
		l.Retention = lastingRetention
	}
	if err := j.translateLive(&l, t.SQL, info, inputs); err != nil {
		return Live{Skipped: err.Error()}
	}

	l.setPrimaryKey(info)
	if l.Mode == plan.Append {
		l.Period = rowPeriod(t, l.Time)
		l.withArrival, _ = streamingSQL(t.WithArrival, nil)
	}
	if t.usesNow {
		l.Notes = append(l.Notes, "now() is the time of the last micro-batch with readings")
	}
	return l
}

// lastingRetention is a retention in seconds that is too long for a TTL, so that the job writes none.
const lastingRetention = 100 * 365 * 24 * 3600

// translateLive chooses the output mode for the query in text, and fills in the queries and inputs of l. Its error says
// why the streaming job cannot run the table.
func (j *Job) translateLive(l *Live, text string, info engine.TableInfo, inputs variant) (err error) {
	for _, name := range []string{"_key", "_bucket", seenColumn} {
		if ddl.Ordinal(info.Schema, name) >= 0 {
			return errors.New("the job needs the column name " + name + " for itself")
		}
	}

	current, err := j.readInputs(l, info.Plan, inputs)
	switch {
	case err != nil:
		return err
	case current != nil && info.Options.StateTTL > 0:
		return errors.New("it has a state_ttl of its own over the updating table " + current.Name)
	case current != nil:
		return l.overUpdatingTable(current.Name, inputs(current), text)
	}

	// A query without an aggregation runs in append mode.
	aggregates := plan.Aggregates(info.Plan)
	if len(aggregates) == 0 {
		l.Mode = plan.Append
		l.SQL, err = streamingSQL(text, nil)
		if err == nil && info.Changelog != plan.AppendOnly {
			err = errors.New("it revises its rows without an aggregation, which Spark cannot do")
		}
		return cmp.Or(checkStreamable(info.Plan), err)
	}

	inner := aggregates[len(aggregates)-1]
	if err := checkStreamable(inner); err != nil {
		return err
	}

	// An aggregation without event time runs in complete mode if its keys expire, or if its rows cannot simply be
	// upserted.
	hasKey := len(info.Key) > 0 || len(inner.Keys) == 0
	needsComplete := inner.EventKey < 0 && (info.Options.StateTTL > 0 || !hasKey || !isProjection(info.Plan, inner))
	switch {
	case needsComplete:
		return j.split(l, text, info)
	case !isProjection(info.Plan, inner):
		return errors.New("it filters, joins or aggregates windows, whose rows late readings revise")
	case !hasKey:
		return errors.New("it does not select all columns of its GROUP BY, by which rows are upserted")
	}

	l.Mode = plan.Update
	l.windowed = inner.EventKey >= 0
	l.Period = j.groupPeriod(info, inner)

	var lateness *time.Duration
	if inner.Computed {
		l.Notes = append(l.Notes, "Spark keeps the state of every period")
	} else if inner.EventKey >= 0 {
		lateness = new(time.Duration(info.Options.AllowedLateness+delayOf(inner))*time.Microsecond + archiveSkew)
	}
	l.SQL, err = streamingSQL(text, lateness)
	return err
}

// readInputs adds the streams and append-only tables that a plan reads to l. If the plan's only changing input is an
// updating table, it returns that table instead, as current. Any other combination with an updating table is an error.
func (j *Job) readInputs(l *Live, root plan.Node, inputs variant) (current *Table, err error) {
	for n := range plan.All(root) {
		s, isScan := n.(*plan.Scan)
		if !isScan || j.catalog[strings.ToLower(s.Table)].Kind == ddl.KindStatic {
			continue
		}

		i := slices.IndexFunc(j.Tables, func(t Table) bool { return strings.EqualFold(t.Name, s.Table) })
		if i < 0 && s.Stream {
			l.Streams = union(l.Streams, j.catalog[strings.ToLower(s.Table)].Name)
			for _, c := range s.Columns {
				l.Columns = union(l.Columns, strings.ToLower(s.Out.Fields[c].Name))
			}
			continue
		}

		if i < 0 {
			return nil, errors.New("it reads " + s.Table + " without STREAM")
		}
		switch t := &j.Tables[i]; {
		case t.Live.Skipped != "":
			return nil, errors.New("it reads " + t.Name + ", which the job does not have")
		case t.Live.Mode == plan.Append && s.Stream:
			l.Streams = union(l.Streams, t.Live.Streams...)
			l.Columns = union(l.Columns, t.Live.Columns...)
			from := inputs(t)
			l.Views = union(union(l.Views, from.Views...), View{t.Name, from.SQL})
			if from.withArrival != "" {
				l.Views = union(l.Views, View{t.Name + arrivalSuffix, from.withArrival})
			}
		case t.Live.Mode == plan.Append || t.Live.windowed:
			return nil, errors.New("it needs the earlier rows of " + t.Name + ", which the job does not keep")
		case current != nil && current != t:
			return nil, errors.New("it combines the updating tables " + current.Name + " and " + t.Name)
		default:
			current = t
		}
	}
	if current != nil && len(l.Streams) > 0 {
		return nil, errors.New("it combines a stream with the updating table " + current.Name)
	}
	return current, nil
}

// union appends the elements of more that list does not contain yet.
func union[T comparable](list []T, more ...T) []T {
	for _, x := range more {
		if !slices.Contains(list, x) {
			list = append(list, x)
		}
	}
	return list
}

// overUpdatingTable sets l up for a query over the updating table with the given name and streaming form. l runs the
// same aggregation as that table, and recomputes the query in text over the result in each micro-batch.
func (l *Live) overUpdatingTable(name string, from Live, text string) error {
	l.Mode = plan.Complete
	l.Streams = from.Streams
	l.Columns = from.Columns
	l.Views = from.Views
	l.SQL = from.SQL
	l.TTL = from.TTL

	outer, err := streamingSQL(text, nil)
	rows := cmp.Or(from.Outer, "SELECT * FROM "+latestView)
	l.Outer = fmt.Sprintf("WITH %s AS (%s\n)\nSELECT * FROM (%s\n)", quote(name), rows, outer)
	return err
}

// split sets l up for complete mode. The innermost aggregation of the query becomes l.SQL, and the rest becomes
// l.Outer.
func (j *Job) split(l *Live, text string, info engine.TableInfo) error {
	selects, _ := sql.Selects(text) // pipe syntax has none
	for _, s := range slices.Backward(selects) {
		inner := text[s.Start:s.End]
		q, err := j.plan(inner, analyze.Options{Mode: plan.Complete})
		if err != nil || len(plan.Aggregates(q.Root)) != 1 || streamScans(q.Root) != streamScans(info.Plan) {
			continue
		}

		aggregate := plan.Aggregates(q.Root)[0]
		if plan.Any(q.Root, needsAllGroups) {
			return errors.New("it has OVER or LIMIT in the SELECT of its GROUP BY: move them to an outer query")
		}

		// To expire keys, the job needs the newest event time of each.
		if info.Options.StateTTL > 0 && len(aggregate.Keys) > 0 {
			l.TTL = info.Options.StateTTL + delayOf(aggregate)
			seen := fmt.Sprintf(", max(%s) AS %s", quote(eventTime(aggregate)), seenColumn)
			inner = text[s.Start:s.ItemsEnd] + seen + text[s.ItemsEnd:s.End]
			if _, err := j.plan(inner, analyze.Options{Mode: plan.Complete}); err != nil {
				return errors.New("state_ttl needs a GROUP BY over rows with one column of event time")
			}
			l.Notes = append(l.Notes, "a key that returns after state_ttl continues with its earlier values")
		}

		l.Mode = plan.Complete
		l.SQL, err = streamingSQL(inner, nil)
		outer, failed := streamingSQL(text[:s.Start]+"SELECT * FROM "+latestView+text[s.End:], nil)
		l.Outer = outer
		return cmp.Or(err, failed)
	}
	return errors.New("its first aggregation is not one SELECT over all of its streams")
}

// needsAllGroups reports whether n is an OVER or a LIMIT over streaming input.
func needsAllGroups(n plan.Node) bool {
	switch n.(type) {
	case *plan.Analytic, *plan.Limit:
		return plan.IsStreaming(n)
	}
	return false
}

func streamScans(root plan.Node) (n int) {
	for node := range plan.All(root) {
		if s, ok := node.(*plan.Scan); ok && s.Stream {
			n++
		}
	}
	return n
}

// eventTime returns the name of the nearest event time column below root, or "" if there is none.
func eventTime(root plan.Node) string {
	for n := range plan.All(root) {
		if s := n.Schema(); n != root && s.Time >= 0 && plan.IsStreaming(n) {
			return s.Fields[s.Time].Name
		}
	}
	return ""
}

// delayOf returns the longest watermark delay in a plan, in µs.
func delayOf(root plan.Node) (delay int64) {
	for n := range plan.All(root) {
		if w, ok := n.(*plan.Watermark); ok {
			delay = max(delay, w.Delay)
		}
	}
	return delay
}

// isProjection reports whether only projections lie between root and the node below, so that their rows correspond one
// to one.
func isProjection(root, below plan.Node) bool {
	for root != below {
		projection, ok := root.(*plan.Project)
		if !ok {
			return false
		}
		root = projection.Input
	}
	return true
}

// checkStreamable returns an error that says why Spark cannot run a plan as a stream that accepts backlogs, or nil if
// it can. The plan has at most one aggregation.
func checkStreamable(root plan.Node) error {
	for n := range plan.All(root) {
		if !plan.IsStreaming(n) {
			continue
		}
		switch n := n.(type) {
		case *plan.Scan, *plan.Project, *plan.Explode, *plan.Union, *plan.Watermark, *plan.Recompute:
		case *plan.Filter:
			if n.Fades {
				return errors.New("it takes readings back as now() advances, which Spark cannot do")
			}
		case *plan.TimeAssign:
			if n.Gap != nil {
				return errors.New("it has sessions, which Spark cannot revise when a backlog arrives")
			}
		case *plan.Aggregate:
			if slices.ContainsFunc(n.Calls, func(c plan.AggCall) bool { return c.Distinct }) {
				return errors.New("it has a DISTINCT aggregate, which Spark refuses on streams")
			}
		case *plan.Join:
			if plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right) {
				return errors.New("it joins two streams, which the job does not translate")
			}
		case *plan.Dedup:
			return errors.New("it has DEDUP, which the job does not translate")
		default:
			return errors.New("it has OVER, ORDER BY or LIMIT, which Spark refuses on streams")
		}
	}
	return nil
}

// streamingSQL removes the STREAM keywords from a query, and sets the delay of each WATERMARK clause. If delay is nil,
// it removes those clauses too.
func streamingSQL(text string, delay *time.Duration) (string, error) {
	// Each edit shifts the offsets, so the text is parsed again. An input that keeps its WATERMARK clause is found
	// again, and done counts those inputs.
	for done := 0; ; {
		inputs, err := sql.StreamInputs(text)
		if err != nil || len(inputs) == done {
			return text, err
		}
		in := inputs[done]
		if in.Dedup != nil {
			return "", errors.New("it has DEDUP, which the job does not translate")
		}

		from := plainRelation(text, in)
		if delay != nil && in.Watermark != nil {
			from += " WATERMARK " + in.Time
			if in.Watermark.Alias != "" {
				from += " AS " + quote(in.Watermark.Alias)
			}
			from += fmt.Sprintf(" DELAY OF INTERVAL %d SECONDS", int64((*delay+time.Second-1)/time.Second))
			done++
		} else if timed := withTimeColumn(from, in); timed != from {
			from = timed + aliasOf(in)
		}
		text = text[:in.Start] + from + text[in.End:]
	}
}

// setPrimaryKey sets l.Time and l.Partition, which determine the primary key in Cassandra.
func (l *Live) setPrimaryKey(info engine.TableInfo) {
	i := ddl.Ordinal(info.Schema, info.Time)
	fixed := l.Mode == plan.Append || (l.Mode == plan.Update && slices.Contains(l.Key, info.Time))
	if i >= 0 && fixed && info.Schema.Fields[i].Type.Kind == column.Timestamp {
		l.Time = info.Time
	}

	if l.Mode != plan.Append {
		l.Partition = slices.DeleteFunc(slices.Clone(l.Key), func(name string) bool { return name == l.Time })
	} else if l.Time != "" {
		l.Partition = info.Device
	}
}

package ddl

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// declaredSchema returns the schema for the column list of a CREATE statement.
func declaredSchema(name string, cols []sql.ColumnDef) (*column.Schema, error) {
	s := &column.Schema{Name: name, Time: -1}
	seen := map[string]bool{}
	for _, c := range cols {
		if seen[sql.FoldName(c.Name)] {
			return nil, Errorf(c.Pos, "COLUMN_ALREADY_EXISTS", "the column %s is declared twice", c.Name)
		}
		seen[sql.FoldName(c.Name)] = true
		s.Fields = append(s.Fields, column.Field{Name: c.Name, Type: c.Type.Type})
	}
	return s, nil
}

// repeatedColumn returns the ordinal of the first column that Ordinal does not find by its name, or -1.
func repeatedColumn(s *column.Schema) int {
	seen := map[string]bool{}
	for i, f := range s.Fields {
		key := sql.FoldName(f.Name)
		if seen[key] && Ordinal(s, f.Name) != i {
			return i
		}
		seen[key] = true
	}
	return -1
}

// declare analyses a CREATE statement over the known relations. For a streaming table, was supplies the settings to
// plan with: Now, Planned, WasAppendOnly and Options.AllowedLateness, which may be undecided. Other statements ignore
// was.
func (s *State) declare(st sql.Statement, known analyze.Catalog, was *Relation) (*Relation, []error) {
	var r *Relation
	var err error
	switch st := st.(type) {
	case *sql.CreateStream:
		r, err = s.declareStream(st)
	case *sql.CreateTable:
		r, err = s.declareStatic(st)
	case *sql.CreateStreamingTable:
		asked := &recordingCatalog{Catalog: known}
		r, errs := s.declareStreamingTable(st, asked, was)
		if len(errs) == 0 {
			r.Reads = asked.names()
		}
		return r, errs
	default:
		err = fmt.Errorf("%T declares nothing", st)
	}

	if err != nil {
		return nil, []error{err}
	}
	return r, nil
}

// Restore rebuilds a relation as it was planned before. was must have the declaration and the decisions that were made
// then.
func (s *State) Restore(was *Relation) (*Relation, error) {
	st, err := was.statement()
	if err != nil {
		return nil, err
	}

	r, errs := s.declare(st, s.Catalog, was)
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}

	r.Set = was.Set
	r.Version = was.Version
	r.Written = was.Written
	if r.Kind == KindStreaming {
		r.inheritFrom(was)
		_, _ = s.assess(s.Catalog, r) // the engine reports a query that does not compile
	}

	return r, nil
}

// assess derives the properties of a streaming table over a catalog, and sets r.Outage. It also returns that text as
// risk if it deserves a warning.
func (s *State) assess(c *Catalog, r *Relation) (risk string, err error) {
	c.derive(r)
	if s.features().Has(feature.DistinctRowIDs) { // Snapshots of lower levels do not store CountedJoins.
		r.CountedJoins = r.properties.CountedJoins
	}

	options := stream.Options{Level: r.Level, Current: s.Level, Since: r.Since, Table: r.Options}
	pipe, err := stream.Compile(r.Query, r.WithContext(options))
	if err != nil {
		return "", err
	}
	return c.assessOutage(r, pipe, s.features()), nil
}

// declareStream builds a stream from its declaration. Its event time is the first TIMESTAMP column, unless OPTIONS (time
// 'column') names another.
func (s *State) declareStream(st *sql.CreateStream) (*Relation, error) {
	cols, err := declaredSchema(st.Name, st.Columns)
	if err != nil {
		return nil, err
	}

	cols.Time = slices.IndexFunc(cols.Fields, func(f column.Field) bool { return f.Type.Kind == column.Timestamp })
	r := &Relation{Name: st.Name, Kind: KindStream, Schema: cols, Text: st.Text}
	if err := readOptions(s.streamOptions(), s.features(), st.Options, r); err != nil {
		return nil, err
	}
	return r, nil
}

// readKey reads the columns that tell one device from another: OPTIONS (key 'site, meter').
func readKey(o sql.Option, s *column.Schema) (key []string, err error) {
	for name := range strings.SplitSeq(o.Value, ",") {
		i := Ordinal(s, strings.TrimSpace(name))
		switch {
		case i < 0:
			return nil, Errorf(o.ValuePos, "INVALID_OPTION",
				"the key names the columns that identify a device, as 'site, meter'; there is no column `%s`", strings.TrimSpace(name))
		case i == s.Time:
			return nil, Errorf(o.ValuePos, "INVALID_OPTION",
				"`%s` is the time of a reading; the key names the columns that identify a device", s.Fields[i].Name)
		case slices.Contains(key, s.Fields[i].Name):
			return nil, Errorf(o.ValuePos, "INVALID_OPTION", "the key names `%s` twice", s.Fields[i].Name)
		}

		key = append(key, s.Fields[i].Name)
	}
	return key, nil
}

// undecided is an AllowedLateness that is still to be taken from the table's options or the engine's default.
const undecided = -1

// declareStreamingTable builds a streaming table from its declaration. See declare for was.
func (s *State) declareStreamingTable(st *sql.CreateStreamingTable, known analyze.Catalog, was *Relation) (*Relation, []error) {
	var opts plan.Options
	if err := readOptions(tableOptions(), s.features(), st.Options, &opts); err != nil {
		return nil, []error{err}
	}

	// Without any lateness, as in a replay, closed periods would lose readings.
	var revises func(*plan.Query) bool
	if opts.StateTTL == 0 && (s.Lateness > 0 || declaresLateness(st)) {
		revises = func(q *plan.Query) bool {
			staysOpen := !declaresLateness(st) && hasLongPeriods(q) && !plan.Any(q.Root, needsWatermark)
			return !staysOpen && stream.Revises(q, *s.Level) && !waitsForUnboundedTime(q, *s.Level)
		}
	}

	q, errs := analyze.All(st.Query, s.withOptionalColumns(known), analyze.Options{
		Mode:     opts.Mode,
		Live:     true,
		Level:    s.Level,
		Declared: was.Planned,
		Now:      was.Now,
		Observed: s.NullTimes,
		Text:     st.QueryText,
		Revises:  revises,
		Budget:   s.budget,
	})
	switch {
	case len(errs) > 0:
		return nil, errs
	case !q.Streaming:
		return nil, []error{Errorf(st.Query.Pos, "NOT_A_STREAMING_QUERY", "the query reads no stream; write FROM STREAM name")}
	}

	root := q.Root.Schema()
	if i := repeatedColumn(root); i >= 0 {
		return nil, []error{Errorf(st.Query.Pos, "COLUMN_ALREADY_EXISTS",
			"the result has two columns %s; name one of them with AS", root.Fields[i].Name)}
	}

	opts.AllowedLateness = s.lateness(st, q, opts, was)
	r := &Relation{
		Name:      st.Name,
		Kind:      KindStreaming,
		Text:      st.Text,
		Query:     q,
		Options:   opts,
		Now:       was.Now,
		Level:     *s.Level,
		Planned:   was.Planned,
		Version:   1,
		Keys:      keysOf(q.Root, *s.Level),
		Changelog: changelog(q, opts.AllowedLateness, was),
	}
	r.DeclaresLateness = declaresLateness(st)
	r.WasAppendOnly = was.WasAppendOnly && r.Changelog == plan.UpsertUntilFinal

	// The event time is that of the query, or else that of the key, and must be a TIMESTAMP.
	r.Schema = &column.Schema{Name: st.Name, Fields: root.Fields, Time: root.Time}
	if r.Schema.Time < 0 && r.Time != "" {
		r.Schema.Time = Ordinal(root, r.Time)
	}
	if r.Schema.Time >= 0 && r.Schema.Fields[r.Schema.Time].Type.Kind != column.Timestamp {
		r.Schema.Time = -1
	}

	// The remaining options name result columns or depend on the plan.
	if err := readDestinations(st.Options, s.features(), r); err != nil {
		return nil, []error{err}
	}
	if err := readShapeOptions(st.Options, r); err != nil {
		return nil, []error{err}
	}
	if err := checkAnalysedOptions(st.Options, s.features(), r); err != nil {
		return nil, []error{err}
	}
	return r, nil
}

// hasLongPeriods reports whether the late readings of a query cannot be left to a repair. A repair needs every reading of
// the period, and by default history no longer has those of a month when it has ended. Without a WATERMARK, such periods
// therefore stay open while there is room, or for a year if another operator needs the watermark.
func hasLongPeriods(q *plan.Query) bool {
	const moreThanAWeek = 8 * 24 * 3600 * 1_000_000
	return plan.Period(q.Root) >= moreThanAWeek
}

// needsWatermark reports whether an operator relies on a watermark to free its state.
func needsWatermark(n plan.Node) bool {
	switch n := n.(type) {
	case *plan.Dedup:
		return plan.IsStreaming(n)
	case *plan.Join:
		return plan.IsStreaming(n.Left) && plan.IsStreaming(n.Right)
	case *plan.Explode:
		return n.ClosesPeriods
	}
	return false
}

// lateness returns the allowed_lateness (µs) of a table. It prefers the value that was decided before, as in a
// snapshot, and then the table's option. Otherwise it returns the engine's default, if late readings can revise the
// query.
func (s *State) lateness(st *sql.CreateStreamingTable, q *plan.Query, opts plan.Options, was *Relation) int64 {
	switch {
	case was.Options.AllowedLateness != undecided:
		return was.Options.AllowedLateness
	case declaresLateness(st) || !stream.Revises(q, *s.Level):
		return opts.AllowedLateness
	}

	closesParts := plan.Any(q.Root, func(n plan.Node) bool {
		parts, ok := n.(*plan.Explode)
		return ok && parts.ClosesPeriods
	})
	closesLongPeriods := q.ClosesPeriods && hasLongPeriods(q)
	if closesParts || closesLongPeriods || (plan.WaitsForLater(q.Root) && stream.Revises(q, feature.Retractions.Level())) {
		return max(s.Lateness, waitLateness(q.Root, was.Planned))
	}
	return s.Lateness
}

func declaresLateness(st *sql.CreateStreamingTable) bool {
	return slices.ContainsFunc(st.Options, func(o sql.Option) bool { return o.Key == "allowed_lateness" })
}

// waitLateness returns the default allowed_lateness (µs) of a table whose rows wait for later readings. A device may be
// silent for weeks, and its next reading then affects all hours and days in between. So the table keeps 750 periods
// open, but at least a day, as for periods of a minute, and at most 366 days.
func waitLateness(root plan.Node, planned int) int64 {
	const day, periods = 24 * 3600 * 1_000_000, 750
	if !feature.At(planned).Has(feature.Retractions) {
		return day
	}
	return min(max(day, periods*plan.Period(root)), 366*day)
}

// SameSchema reports whether two schemas look the same to a reader: in column names, types and event time.
func SameSchema(a, b *column.Schema) bool {
	return a.Time == b.Time &&
		slices.EqualFunc(a.Fields, b.Fields, func(x, y column.Field) bool { return x.Name == y.Name && x.Type.Equal(y.Type) })
}

// sameColumns is SameSchema for declarations, in which the case of names does not matter.
func sameColumns(a, b *column.Schema) bool {
	return a.Time == b.Time && slices.EqualFunc(a.Fields, b.Fields, func(x, y column.Field) bool {
		return strings.EqualFold(x.Name, y.Name) && x.Type.Equal(y.Type)
	})
}

// withPosition gives an analysis error the position pos, unless it has one.
func withPosition(err error, pos sql.Pos) error {
	var x *expr.Error
	if errors.As(err, &x) && x.Line == 0 {
		y := *x
		y.Line = pos.Line
		y.Col = pos.Col
		return &y
	}
	return err
}

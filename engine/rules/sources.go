package rules

import (
	"math"
	"slices"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
)

// These timeouts (µs) end an alert that nothing else ends. They count from the last reading of the alert's key.
const (
	// defaultNoDataAfter applies when the device sends nothing.
	defaultNoDataAfter = 3600 * 1_000_000
	// filteredNoDataAfter applies when the rule's table filters out the rows that would end the alert. It equals the
	// time after which Prometheus considers a sample stale.
	filteredNoDataAfter = 300 * 1_000_000
)

// sources describes where the readings of a rule come from, and what it means if no data arrives from there.
type sources struct {
	catalog     Catalog    // the catalog for which the other fields were computed
	streams     []Relation // the streams that the rule reads, also through tables
	noDataAfter int64      // see alert.Observation
	leftOut     int64      // see alert.Set.Sight
	ttl         int64      // the shortest state_ttl of the tables that the rule reads, or 0 if none has one
	vehicles    bool       // whether some stream has parked_when
	windowed    bool       // whether the rule reads windows, whose revisions repeat an old time

	// appendedWindows names the tables of append-mode windows that the rule reads directly.
	appendedWindows []string
	windows         windowTimes // zero unless windowed
	holdsRows       bool        // whether rows routinely reach the rule long after the time as of which they count
	rowKey          []string    // the columns that identify a row of the table that the rule reads; see findRowKey
	hasCondition    bool        // see findFilterView
	filter          *filterView // nil unless the rule reads a table that only filters a stream
	ownFilter       *ownFilter  // nil unless the rule's own query filters its rows

	followsRows bool // the value of Runner.followsRows for which the fields were computed

	// fades says that an alert ends when no more rows arrive for it. There are two cases. Either each alert is about
	// one time, because a by column is a timestamp or a date. Or the table filters out the rows that would end the
	// alert, and that cannot be told from a lack of data.
	fades bool
}

// sources returns the sources of a rule, and computes them again after a change of the catalog.
func (r *Runner) sources(rule int) *sources {
	p := &r.rules[rule]
	if catalog := r.host.Catalog(); p.sources.catalog != catalog || p.sources.followsRows != r.followsRows() {
		p.sources = r.findSources(catalog, p, r.set.By(rule))
	}
	return &p.sources
}

func (r *Runner) findSources(catalog Catalog, rule *Rule, by []string) sources {
	s := sources{catalog: catalog, streams: catalog.Streams(rule.Sources), noDataAfter: defaultNoDataAfter, followsRows: r.followsRows()}
	classOf := func(name string) ddl.Class { return catalog.Declared().Classify(catalog.Declared().Find(name)) }

	s.windowed = slices.ContainsFunc(rule.Reads, func(name string) bool { return classOf(name).Windowed })
	for _, name := range rule.Sources {
		if class := classOf(name); class.Windowed && !class.ShowsOpen {
			s.appendedWindows = append(s.appendedWindows, catalog.Declared().Find(name).Name)
		}
	}
	if s.windowed {
		s.windows = findWindowTimes(catalog.Declared(), rule.Rule)
	}
	if s.followsRows && s.appendedWindows != nil && s.windows.period != nil {
		s.windows.findLead(r.host.Clock().MaxAge)
	}

	s.holdsRows = s.windowed && (s.windows.period == nil || s.windows.sessions)
	for _, name := range rule.Sources {
		waitsInOver := r.overDelay(catalog.Running(name)) > r.host.Clock().MaxAge/2
		s.holdsRows = s.holdsRows || waitsInOver || classOf(name).Ahead > 0
	}

	if len(rule.reeval.scans) == 1 {
		s.rowKey = findRowKey(catalog.Declared(), rule.reeval.scans[0])
	}

	if x := rule.reeval; s.followsRows && len(x.scans) == 1 && catalog.Declared().Find(x.scans[0].Table) != nil {
		cond := conditionOnStream(rule.Query.Root, ruleCondition(rule.Query.Root))
		s.filter, s.hasCondition = findFilterView(catalog.Declared(), x.scans[0], x.read[0], cond)
	}
	if rule.AbsentFor > 0 {
		s.filter = nil // A reading that the table leaves out must count as silence.
	} else if s.followsRows {
		s.ownFilter = findOwnFilter(rule.Rule, s.keyOfCurrentRows(rule))
	}

	for _, r := range catalog.Declared().Dependencies(rule.Sources) {
		if ttl := r.Options.StateTTL; ttl > 0 && (s.ttl == 0 || ttl < s.ttl) {
			s.ttl = ttl
		}
	}

	s.vehicles = slices.ContainsFunc(s.streams, func(r Relation) bool { return r.Declared().ParkedWhen.Expr != nil })
	s.fades = slices.ContainsFunc(rule.Query.Root.Schema().Fields[:len(by)], func(f column.Field) bool {
		return f.Type.Kind == column.Timestamp || f.Type.Kind == column.Date
	})

	for _, name := range rule.Sources {
		if table := catalog.Declared().Find(name); table != nil && table.Kind == ddl.KindStreaming {
			s.readsTable(table, classOf(name), by)
			break
		}
	}
	return s
}

// keyOfCurrentRows returns the key of the only table that a rule reads, if that updates its rows and has no windows, and
// if the rule has no condition of its own on those rows.
func (s *sources) keyOfCurrentRows(rule *Rule) []string {
	scans := rule.reeval.scans
	if len(scans) != 1 || scans[0].Changelog == plan.AppendOnly || s.windowed {
		return nil
	}
	if cond := conditionOnStream(rule.Query.Root, ruleCondition(rule.Query.Root)); cond == nil || !plan.IsConstant(cond) {
		return nil
	}

	if table := s.catalog.Declared().Find(scans[0].Table); table != nil && len(table.Key) > 0 {
		return table.Key
	}
	return s.rowKey
}

// readsTable adjusts the timeouts for a rule that reads a streaming table. Rows of windows arrive
// one Spacing apart, so the timeouts grow by two of those.
func (s *sources) readsTable(table *ddl.Relation, class ddl.Class, by []string) {
	apart := 2 * class.Spacing
	s.noDataAfter += apart
	if !plan.Has[*plan.Filter](table.Query.Root) || (s.followsRows && !s.hidesHealthyRows(table)) {
		return
	}
	s.leftOut = filteredNoDataAfter + apart
	if !s.streamsHaveColumns(by) {
		s.noDataAfter = s.leftOut
		s.fades = true
	}
}

// expiredBefore returns the time before which the last reading of a deleted row must lie for the row to count as
// expired rather than retracted. It allows a tenth of the TTL, because the time of a rule can be a little later than
// that of its table.
func (s *sources) expiredBefore(now int64) int64 {
	if s.ttl == 0 {
		return math.MinInt64
	}
	return now - s.ttl + s.ttl/10
}

// certifiedBefore returns the event time up to which an agent had sent everything, in all streams, before this entry.
func (s *sources) certifiedBefore(agent string) int64 {
	up := int64(math.MaxInt64)
	for _, r := range s.streams {
		up = min(up, r.Frontiers().FrontierBefore(agent))
	}
	return up
}

// streamsHaveColumns reports whether all streams have the by columns. The readings then show which keys of a rule are
// still sending.
func (s *sources) streamsHaveColumns(by []string) bool {
	return !slices.ContainsFunc(s.streams, func(r Relation) bool {
		return slices.ContainsFunc(by, func(name string) bool { return ddl.Ordinal(r.Declared().Schema, name) < 0 })
	})
}

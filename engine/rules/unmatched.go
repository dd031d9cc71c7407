package rules

import (
	"slices"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/engine/stream"
	"signalbox/internal/feature"
)

// tracksResults reports whether each key of a rule remembers the result of joining its last reading.
func (r *Runner) tracksResults(p *Rule) bool {
	return p.reeval.joins() && r.host.Features().Has(feature.JoinedResults)
}

// joinShape says how the key of a rule relates to its join.
type joinShape struct {
	// keyInReadings says that all by columns come from the readings, so that even a reading without a match has a key.
	keyInReadings bool
	// onKey says that the key of a reading alone decides which rows it joins. A reading without a match then proves
	// that its key has none. Otherwise the reading may just be from another channel, or from outside all zones.
	onKey bool
}

// newerReadings tells the alert set whether it gets to see the readings that are newer than a key's kept one.
func (s joinShape) newerReadings() alert.NewerReadings {
	switch {
	case s.keyInReadings:
		return alert.NewerSeen
	case s.onKey:
		return alert.NewerWhileMatched
	}
	return alert.NewerUnseen
}

// shapeOfJoin analyses the FROM clause of a rule whose only streaming input is scan.
func shapeOfJoin(rule *ddl.Rule, scan *plan.Scan) joinShape {
	from, err := sql.ParseRelation(rule.From)
	if err != nil {
		return joinShape{}
	}

	// Collect the names that can qualify a column of the readings. plain is false if the text may hide a join column.
	qualifiers := []string{strings.ToLower(scan.Table)}
	plain := true
	sql.Walk(from, func(n sql.Node) bool {
		switch n := n.(type) {
		case *sql.Join:
			plain = plain && !n.Natural
		case *sql.Subquery:
			// A subquery may give the name of a key column to another column.
			plain = false
		case *sql.Table:
			if n.Alias != nil && strings.EqualFold(n.Name, scan.Table) {
				qualifiers = append(qualifiers, strings.ToLower(n.Alias.Name))
			}
		}
		return true
	})

	var key []int
	for _, by := range rule.By {
		qualifier, _, qualified := strings.Cut(strings.ToLower(by), ".")
		c := ddl.Ordinal(scan.Out, alert.LabelName(by))
		if c >= 0 && (!qualified || slices.Contains(qualifiers, qualifier)) {
			key = append(key, c)
		}
	}

	joined := columnsRead(scan, (&alert.Rule{From: rule.From}).NamesRead())
	onOthers := slices.ContainsFunc(joined, func(c int) bool { return !slices.Contains(key, c) })
	return joinShape{keyInReadings: len(key) == len(rule.By), onKey: plain && !onOthers}
}

// observeUnmatched passes to the alert set the readings for which the join of a rule found no match.
func (r *Runner) observeUnmatched(rule int, from Relation, in *input, res *stream.Result) {
	p := &r.rules[rule]
	allMatched := res.Deleted == nil && len(res.From) == in.Count() && strictlyAscending(res.From)
	if !p.reeval.join.keyInReadings || !r.tracksResults(p) || allMatched {
		return
	}
	// Readings may lack a result row because an expression failed or the cost limit was reached, which proves nothing.
	if len(res.Failed) > 0 || res.Over {
		return
	}

	matched := make([]bool, in.Rows.Len)
	for i, origin := range res.From {
		matched[origin] = matched[origin] || res.Deleted == nil || !res.Deleted[i]
	}
	var unmatched []int32
	for row := range int32(in.Count()) {
		if in.Sel != nil {
			row = in.Sel[row]
		}
		leftOut := (in.Deleted != nil && in.Deleted[row]) || (in.filtered != nil && in.filtered[row])
		if !matched[row] && !leftOut {
			unmatched = append(unmatched, row)
		}
	}

	if !p.reeval.join.onKey {
		r.set.PassOver(rule, in.Rows, unmatched, r.host.Clock().Now)
		return
	}
	r.emit(r.set.Unmatched(rule, in.Rows, unmatched, r.observation(rule, from, in, unmatched)))
}

// RecordResults records the join results of the kept readings when feature.JoinedResults begins. Without it, the first
// change of a table would count as a change for every key.
func (r *Runner) RecordResults() error {
	for rule := range r.rules {
		p := &r.rules[rule]
		progress := r.set.Progress(rule)
		changing := progress.Version != r.joinedVersion(p) || (progress.Joined && progress.Next > 0)
		comesAnyway := changing || p.reeval.clocked // The next re-evaluation records the results.
		if !p.reeval.joins() || p.Quota.Suspended || comesAnyway {
			continue
		}

		err := r.evaluateAllKept(rule, p, r.host.Catalog(), func(keys []int32, res *stream.Result) {
			r.set.RecordResults(rule, keys, res.Rows, res.From)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

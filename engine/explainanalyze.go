package engine

import (
	"fmt"
	"strings"

	"signalbox/engine/batch"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/plan"
)

var planSchema = &column.Schema{Time: -1, Fields: []column.Field{{Name: "plan", Type: column.Of(column.String)}}}

// cutExplainAnalyze removes a leading EXPLAIN ANALYZE from a statement. It returns any other statement unchanged.
func cutExplainAnalyze(statement string) (query string, found bool) {
	words := strings.Fields(statement)
	if len(words) < 2 || !strings.EqualFold(words[0]+" "+words[1], "EXPLAIN ANALYZE") {
		return statement, false
	}

	// Overwrite the two words with spaces, so that errors keep their positions.
	for _, w := range words[:2] {
		statement = strings.Replace(statement, w, strings.Repeat(" ", len(w)), 1)
	}
	return statement, true
}

// explainAnalyze runs the query, and returns its plan and what it read.
func (v *View) explainAnalyze(source batch.Source, opt batch.Options) (*column.Batch, error) {
	rows := 0
	if err := batch.Each(v.query, source, opt, func(b *column.Batch) error { rows += b.Len; return nil }); err != nil {
		return nil, err
	}

	out := column.NewBatch(planSchema, 0)
	for line := range strings.Lines(plan.Explain(v.query, plan.Options{})) {
		out.AppendRow(column.Str(strings.TrimRight(line, "\n")))
	}
	for _, s := range v.scans {
		out.AppendRow(column.Str(fmt.Sprintf("History of %s: blocks read %d, skipped %d; pages read %d, skipped %d; readings %d",
			s.Stream, s.BlocksRead, s.Blocks-s.BlocksRead, s.PagesRead, s.Pages-s.PagesRead, s.Rows)))
	}
	out.AppendRow(column.Str(fmt.Sprintf("Result rows: %d", rows)))
	return out, nil
}

// report passes the query's notices to the caller. It adds one for each stream whose history begins later than the
// query's time range.
func (v *View) report(notice func(string)) {
	v.notices = append(v.notices, v.query.Notices...)
	for i := 0; notice != nil && i < len(v.notices); i++ {
		notice(v.notices[i])
	}
	for _, s := range v.scans {
		if s.Truncated && notice != nil {
			notice(fmt.Sprintf("the history of %s is complete only after %s; earlier readings may be missing from this result",
				s.Stream, text.Of(column.Of(column.Timestamp), column.I64(s.Horizon))))
		}
	}
}

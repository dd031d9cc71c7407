package discover

import "slices"

// pivotInput is what the stage needs besides a stream and its readings.
type pivotInput struct {
	pivots, keys map[string][]string // from the user, by stream
	sqlRoom      int                 // bytes left in pipeline.sql
	decode       decodeFunc
}

// pivotResult replaces the drafts of a stream.
type pivotResult struct {
	tables   []*table // in the order of the stream's drafts; nil if it is not pivoted
	sqlBytes int      // that the new columns add to pipeline.sql
	report
}

type pivoter struct {
	pivotInput
	report
}

// pivotColumns gives each measurement its own column, if the readings are pairs of a name and a value.
func pivotColumns(s *stream, t *trial, in pivotInput) (pivotResult, error) {
	s = s.clone()
	s.tables = slices.Clone(s.tables)
	for i, draft := range s.tables {
		s.tables[i] = draft.clone()
	}
	a := &pivoter{pivotInput: in}
	if done, err := a.pivotStream(s, t); !done {
		return pivotResult{report: a.report}, err
	}
	return pivotResult{s.tables, in.sqlRoom - a.sqlRoom, a.report}, nil
}

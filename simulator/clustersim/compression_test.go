package clustersim

import (
	"strings"
	"time"

	"signalbox/engine/column/text"
)

const compression = " OPTIONS (compress_after '1 minute')"

// compressed depends on the filter, so that edits add and remove the option.
func (t *table) compressed() bool { return t.window != allTime && t.perDevice && t.least%3 != 1 }

// verifyStored compares a node's results.db with the model.
func (s *sim) verifyStored(n *node) {
	all := s.model.expectTables()
	var trimmed []expectation
	for _, x := range all {
		if _, name, _ := strings.Cut(x.query, " FROM "); strings.Contains(s.model.pipeline(), "TABLE "+name+compression) {
			s.awaitAnswer(n, expectation{x.query + "$history", x.rows})
			// Its older rows must have left the plain copy.
			trimmed = append(trimmed, expectation{query: x.query + " WHERE " + s.olderThanAnHour(x)})
		}
	}
	s.await("results.db of "+n.name, func() error { return s.compareResults(n.resultsPath(), all) })
	s.await("the plain copies of "+n.name, func() error { return comparePlain(n.resultsPath(), trimmed) })
}

// olderThanAnHour is an SQLite condition on the time, which is the first column of a compressed table.
func (s *sim) olderThanAnHour(x expectation) string {
	column, _, _ := strings.Cut(strings.TrimPrefix(x.query, "SELECT "), ",")
	return column + " < '" + text.Timestamp(s.clock.now().Add(-time.Hour).UnixMicro()) + "'"
}

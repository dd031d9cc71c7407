package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"signalbox/core/api"
)

func (m metrics) processing(p *api.Processing) {
	if p == nil {
		return
	}
	m.send(prometheus.CounterValue, "processing_seconds_total", "Time spent applying log entries.", p.Seconds, nil)
	for _, q := range p.Queries {
		of := []string{"kind", q.Kind, "name", q.Name}
		m.counter("query_rows_in_total", "Rows that a streaming table or alert rule has read.", q.RowsIn, of...)
		m.counter("query_rows_out_total", "Rows that a table, or transitions that a rule, has emitted.", q.RowsOut, of...)
		m.gauge("query_state_bytes", "Estimated state of a table or rule.", float64(q.StateBytes), of...)
		m.gauge("query_processing_share", "Its recent share of the processing time, from 0 to 1.", q.Share, of...)
		m.send(prometheus.CounterValue, "query_processing_seconds_total", "Time spent on a table or rule.", q.Seconds, of)
	}
}

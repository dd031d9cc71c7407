package exampledb

import (
	"maps"
	"testing"

	"signalbox/sinks"
	"signalbox/sinks/row"
	"signalbox/sinks/sinktest"
)

func TestContract(t *testing.T) {
	sinktest.RunDatabase(t, func(*testing.T) sinktest.Target {
		server := NewServer()
		return sinktest.Target{
			Open:   func() (sinks.Sink, error) { return Open(server, nil), nil },
			Rows:   server.readRows,
			Alerts: server.readAlerts,
			Count: func(table sinks.Table) (int, error) {
				rows, err := server.readRows(table)
				return len(rows), err
			},
		}
	})
}

func (s *Server) readRows(table sinks.Table) (map[[16]byte]sinktest.Row, error) {
	rows := map[[16]byte]sinktest.Row{}
	for key, r := range s.rows {
		if key.table != table.Name || r.values == nil {
			continue
		}
		values := maps.Clone(r.values)
		maps.DeleteFunc(values, func(column, _ string) bool { return table.Schema.Ordinal(column) < 0 })
		rows[key.id] = sinktest.Row{Revision: r.revision, Complete: r.complete, Expected: r.expected, Values: values}
	}
	return rows, nil
}

func (s *Server) readAlerts() (map[string]sinktest.Alert, error) {
	states := map[string]sinktest.Alert{}
	for id, a := range s.alerts {
		states[id] = sinktest.Alert{Seq: a.Seq, State: a.To, Label: row.LabelMap(a.Labels)["bus_id"]}
	}
	return states, nil
}

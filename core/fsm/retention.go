package fsm

import (
	"strings"
	"time"

	"signalbox/engine/ddl"
)

// retain passes the declared retention of streams to this node's history.
func (m *Machine) retain() {
	if m.opts.History == nil {
		return
	}
	streams := map[string]time.Duration{}
	for _, t := range m.st.engine.Tables() {
		if t.Kind == ddl.KindStream && t.Options.Retention != 0 {
			streams[strings.ToLower(t.Name)] = t.Options.Retention
		}
	}
	m.opts.History.Retain(streams)
}

package sinks

import "signalbox/engine/alert"

// AlertHistorian is a Historian that also returns the alert transitions that it has stored.
type AlertHistorian interface {
	AlertHistory(alert.HistoryQuery) error
}

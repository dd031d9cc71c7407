// Package commands defines the contract between a node and a sink for topics whose last message must be the current
// state, such as commands to devices. The URLs of an HTTP endpoint count as topics.
package commands

import (
	"context"
	"strings"
	"time"

	"signalbox/engine"
	"signalbox/engine/alert"
)

// Unsent is a topic whose newest payload was never published, because a job computed it or because it was too old. A
// topic is also listed if the broker has lost its payload, which may be a command that must not be repeated.
type Unsent struct {
	Topic     string
	Table     string // the table that has the newest payload
	Template  string // the table's mqtt_topic at that time, or the EndpointPrefix
	Sent      uint64 // the hash of the last published payload, or 0 if the broker has lost it
	Requested bool   // whether "signalbox sinks sync" has asked to send the payload
}

// EndpointPrefix returns the prefix of an endpoint's topics. Only the values of the URL's placeholders follow it, so a
// topic contains no secret. It cannot collide with an MQTT topic, which never contains #.
func EndpointPrefix(endpoint string) string { return endpoint + "#" }

// Sink returns the name of the sink to which the topic belongs.
func (u Unsent) Sink() string {
	if endpoint, _, found := strings.Cut(u.Topic, "#"); found {
		return endpoint
	}
	return "mqtt"
}

// Node is what the sink knows of the cluster. Its methods are safe for concurrent use.
type Node interface {
	Now() time.Time
	Tables() []engine.TableInfo
	// Unsent returns the replicated list of unsent payloads, by topic. The caller must not modify it.
	Unsent() map[string]Unsent
	// RecordUnsent adds entries to that list, and removes the topics in ended.
	RecordUnsent(ctx context.Context, added []Unsent, ended []string) error
	// EndsLostEpisode reports whether a transition is the historical end of an episode that may have been published as
	// firing before a restore.
	EndsLostEpisode(*alert.Transition) bool
}

// Dropped counts the rows of a table that were not published.
type Dropped struct {
	Stale  uint64 // rows whose topic already had a newer row
	TooOld uint64 // rows older than mqtt_max_age or endpoint_max_age
}

// Sender is the sink's side of the contract.
type Sender interface {
	// SetNode is called before the first Write.
	SetNode(Node)
	// BeginTerm tells the sink that another node may have published in the meantime.
	BeginTerm()
	// Reconcile does a short piece of background work between writes. hasAll reports whether the sink has been given
	// all rows that a table has in memory now.
	Reconcile(ctx context.Context, hasAll func(table string) bool) error
	// Dropped returns the counts for a table since the process started. Any goroutine may call it.
	Dropped(table string) Dropped
}

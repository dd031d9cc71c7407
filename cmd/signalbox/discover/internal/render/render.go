// Package render is the stage that writes edge.yaml, pipeline.sql and page.yaml.
package render

import "signalbox/cmd/signalbox/discover/internal/model"

// Input is everything that the generated files are written from.
type Input struct {
	Broker           Broker
	Messages, Topics int
	Unread           []model.Unread
	Losses           []model.Loss

	Drafts      []*model.Draft
	Streams     []*model.Stream
	Page        string   // the name of a separate dashboard page; empty for the overview
	Watch       []string // the topic filters in which to look for new topics; nil for all
	Overrides   []string // the user's overrides
	Explanation string   // text that becomes a comment in edge.yaml
}

// Broker is how the agent reaches the broker. Secrets are references, such as file:PATH.
type Broker struct {
	URL, Username, Password, CA, Cert, Key string

	Source *Source // set if the messages do not come from a broker
}

// Source is where messages come from, if not from a broker.
type Source struct {
	Address  string
	Listen   bool   // the agent listens on Address, and others send to it
	Registry string // the URL of a schema registry
	Topics   []string
	Password bool // the source requires a password
}

package discover

// layout is everything that the generated files are written from.
type layout struct {
	Broker           Broker
	Messages, Topics int
	Unread           []unread
	Losses           []Loss

	tables      []*table
	streams     []*stream
	page        string   // name of a separate dashboard page; empty for the overview
	watch       []string // topic filters in which new topics are looked for; nil for all
	flags       []string // the user's overrides
	explanation string   // becomes a comment in edge.yaml
}

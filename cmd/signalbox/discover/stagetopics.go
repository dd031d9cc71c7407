package discover

import "signalbox/edge/decode"

// topicInput is what is known about topics before they are compared.
type topicInput struct {
	devices   []Devices        // patterns from the user
	old       []decode.Mapping // of the folder that is being extended
	described map[string][]entity
}

// topicResult holds the messages by topic pattern and format.
type topicResult struct {
	list   []*group
	unread []unread
	report
}

type grouper struct {
	topicInput
	topicResult
	oldTopics []decode.Topics     // of each old mapping
	nodes     map[string]*dialect // first levels that a profile knows as devices
}

// groupTopics finds the topic patterns and the role of each level.
func groupTopics(samples []sample, in topicInput) topicResult {
	a := &grouper{topicInput: in, oldTopics: topicsOfEach(in.old)}
	a.list = a.groups(samples)
	return a.topicResult
}

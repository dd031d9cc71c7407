// Package topics is the stage that groups samples by topic pattern and finds the levels that name devices.
package topics

import (
	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/edge/decode"
)

// Input is what is known about topics before they are compared.
type Input struct {
	Devices   []model.Devices  // the user's --devices patterns
	Old       []decode.Mapping // the mappings of the folder that is being extended
	Described map[string][]catalog.Description
}

// Result holds the messages by topic pattern and format.
type Result struct {
	Groups []*model.Group
	Unread []model.Unread
	model.Report
}

type grouper struct {
	Input
	Result
	oldTopics         []decode.Topics                  // the topics of each mapping in Old
	firstLevelDevices map[string]*catalog.TopicProfile // the first levels that a profile knows as devices
}

// Group finds the topic patterns and the role of each level.
func Group(samples []payload.Sample, in Input) Result {
	a := &grouper{Input: in, oldTopics: TopicsOfEach(in.Old)}
	a.Groups = a.buildGroups(samples)
	return a.Result
}

func TopicsOfEach(mappings []decode.Mapping) []decode.Topics {
	topics := make([]decode.Topics, len(mappings))
	for i, m := range mappings {
		topics[i], _ = decode.ParseTopics([]string{m.Topic}) // the decoder reports an invalid topic
	}
	return topics
}

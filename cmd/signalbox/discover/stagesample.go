package discover

import (
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// sampleInput is what the user has said about payload formats.
type sampleInput struct {
	schemaFile string            // a .proto file, or empty
	rawTopics  []string          // topic filters whose payloads are plain bytes
	formats    map[string]string // protobuf message types, by topic
}

// sampleResult holds the parsed messages.
type sampleResult struct {
	samples   []sample
	described map[string][]entity // what devices announce about their values, by topic
	schema    *schema             // nil without a .proto file
	report
}

type sampler struct {
	sampleInput
	sampleResult
	raw      decode.Topics
	reported map[string]bool // ambiguous topics, without their digits
}

// readSamples detects the format of each message and parses it.
func readSamples(messages []recording.Message, in sampleInput) (_ *sampleResult, err error) {
	a := &sampler{sampleInput: in, reported: map[string]bool{}}
	if a.raw, err = rawTopics(in.rawTopics, messages); err != nil {
		return nil, err
	}
	if in.schemaFile != "" {
		if a.schema, err = a.schemaOf(in.schemaFile, messages); err != nil {
			return nil, err
		}
	}
	a.samples, a.described = make([]sample, len(messages)), describe(messages)
	for i := range messages {
		a.samples[i] = a.sample(&messages[i])
	}
	return &a.sampleResult, nil
}

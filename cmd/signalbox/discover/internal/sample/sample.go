// Package sample is the stage that detects payload formats and parses messages.
package sample

import (
	"slices"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
	"signalbox/internal/errcode"
)

// Small devices send numbers as raw bytes. These can resemble text or protobuf, so the user must list their topics.

// Input holds the user's format overrides.
type Input struct {
	SchemaFile string            // a .proto file, or empty
	RawTopics  []string          // the topic filters whose payloads are plain bytes
	Formats    map[string]string // the protobuf message types, by topic
}

// Result holds the parsed messages.
type Result struct {
	Samples   []payload.Sample
	Described map[string][]catalog.Description // what devices announce about their values, by topic
	Schema    *Schema                          // nil without a .proto file
	model.Report
}

type sampler struct {
	Input
	Result
	raw      decode.Topics
	reported map[string]bool // the ambiguous topics that have a finding, without their digits
}

// Read detects the format of each message and parses it.
func Read(messages []recording.Message, in Input) (_ *Result, err error) {
	a := &sampler{Input: in, reported: map[string]bool{}}
	if a.raw, err = rawTopics(in.RawTopics, messages); err != nil {
		return nil, err
	}
	if in.SchemaFile != "" {
		if a.Schema, err = a.schemaOf(in.SchemaFile, messages); err != nil {
			return nil, err
		}
	}

	a.Described = catalog.Descriptions(messages)
	a.Samples = make([]payload.Sample, len(messages))
	for i := range messages {
		a.Samples[i] = a.sample(&messages[i])
	}
	return &a.Result, nil
}

// rawTopics parses the --bytes filters. Each must match a message.
func rawTopics(list []string, messages []recording.Message) (all decode.Topics, err error) {
	for _, topic := range list {
		one, err := decode.ParseTopics([]string{topic})
		if err != nil {
			return all, errcode.Errorf(errcode.Invalid, "--bytes: %w", err)
		}
		if !slices.ContainsFunc(messages, func(m recording.Message) bool { return one.Has(m.Topic) }) {
			return all, errcode.Errorf(errcode.Invalid, "--bytes %s: no received message matches this topic filter. "+
				"Check its spelling; + matches one topic level, and # all remaining levels",
				prose.ShellWord(prose.Clean(topic, 80)))
		}
	}
	return decode.ParseTopics(list)
}

// sample parses a message, detecting its format unless the user has set it.
func (a *sampler) sample(m *recording.Message) payload.Sample {
	if a.raw.Has(m.Topic) {
		if docs, err := decode.Look(model.RawForm.Packed, "", "", false, m.Payload); err == nil {
			return payload.Sample{Message: m, Format: model.RawForm, Docs: docs}
		}
	}
	return a.Schema.Sample(m)
}

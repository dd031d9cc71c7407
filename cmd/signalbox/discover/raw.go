package discover

import (
	"slices"
	"strings"
	"unicode/utf8"

	"signalbox/edge/decode"
	"signalbox/edge/decode/packed"
	"signalbox/edge/recording"
	"signalbox/engine/errcode"
)

// Small devices send their numbers as they have them in memory. Such a message may look like a text, like protobuf or like nothing, so
// a person says on which topics they come.

const binaryWhy = "binary. If it is protobuf, name the file that describes it: --schema FILE.proto. If the manual says what each byte is: --bytes"

var rawForm = form{format: "text", packed: "bytes"}

// rawTopics reads those topics. Each must have a message.
func rawTopics(list []string, messages []recording.Message) (all decode.Topics, err error) {
	for _, topic := range list {
		one, err := decode.ParseTopics([]string{topic})
		if err != nil {
			return all, errcode.Errorf(errcode.Invalid, "--bytes: %w", err)
		}
		if !slices.ContainsFunc(messages, func(m recording.Message) bool { return one.Has(m.Topic) }) {
			return all, errcode.Errorf(errcode.Invalid, "--bytes %s: no message has such a topic. Write + for one level, and # for all further ones", ShellWord(clean(topic, 80)))
		}
	}
	return decode.ParseTopics(list)
}

// sample finds out how a payload is written, unless a person has said it.
func (a *sampler) sample(m *recording.Message) sample {
	if a.raw.Has(m.Topic) {
		if docs, err := decode.Look(rawForm.packed, "", "", false, m.Payload); err == nil {
			return sample{Message: m, form: rawForm, docs: docs}
		}
	}
	return a.schema.sample(m)
}

// frameLength is how many bytes each message has that is no text, 0 = it is not always the same. A last will among them must not become a number.
func (t *table) frameLength() (n int) {
	if t.form != rawForm || t.product != "" { // whose frames say their lengths
		return 0
	}
	frames := slices.DeleteFunc(slices.Clone(t.samples), func(s sample) bool { return utf8.Valid(s.Payload) && !packed.Binary(s.Payload) })
	if len(frames) == 0 {
		frames = t.samples
	}
	if n = len(frames[0].Payload); slices.ContainsFunc(frames, func(s sample) bool { return len(s.Payload) != n }) {
		return 0
	}
	return n
}

// asBytes makes a group of bytes. Where that was said of only some of its topics, each topic gets a mapping of its own.
func (a *grouper) asBytes(g *group) (out []*group) {
	rest, byTopic := *g, map[string]*group{}
	if rest.samples = slices.DeleteFunc(slices.Clone(g.samples), func(s sample) bool { return s.form == rawForm }); len(rest.samples) == 0 {
		g.form = rawForm
		return []*group{g}
	}
	for _, s := range g.samples {
		if s.form != rawForm {
			continue
		}
		if byTopic[s.Topic] == nil {
			byTopic[s.Topic] = &group{levels: plainLevels(strings.Split(s.Topic, "/")), form: rawForm}
			out = append(out, byTopic[s.Topic])
		}
		byTopic[s.Topic].samples = append(byTopic[s.Topic].samples, s)
	}
	return append(out, a.written(&rest)...)
}

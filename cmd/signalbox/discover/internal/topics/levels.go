package topics

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/internal/errcode"
)

// Fits reports whether a topic starts with a --devices pattern.
func Fits(d model.Devices, topic []string) bool {
	for i, want := range strings.Split(string(d), "/") {
		if want == "#" {
			break
		}
		wildcard := want == "+" || vocab.LevelName.MatchString(want)
		if i >= len(topic) || (want != topic[i] && !wildcard) {
			return false
		}
	}
	return true
}

// applyDevicePattern applies a --devices pattern to the levels of a matching topic.
func applyDevicePattern(d model.Devices, topic []string, levels []model.Level) {
	parts := strings.Split(string(d), "/")
	for i := range levels {
		switch want := parts[min(i, len(parts)-1)]; {
		case i >= len(parts) && want != "#":
		case vocab.LevelName.MatchString(want):
			levels[i] = model.Level{Variable: true, UserSet: true, Name: strings.Trim(want, "{}"),
				Names: []string{topic[i]}}
		default:
			levels[i] = PlainLevels(topic[i : i+1])[0]
			levels[i].Known = true
			levels[i].UserSet = true
		}
	}
}

// declaredLevels returns a topic's levels as the user declared them, or nil. For each level the last pattern wins.
func declaredLevels(list []model.Devices, topic string) (levels []model.Level) {
	parts := strings.Split(topic, "/")
	for _, d := range list {
		if Fits(d, parts) {
			if levels == nil {
				levels = PlainLevels(parts)
			}
			applyDevicePattern(d, parts, levels)
		}
	}
	return levels
}

// FitSome returns an error for the first pattern that matches no message.
func FitSome(list []model.Devices, messages []recording.Message) error {
	for _, d := range list {
		if len(messages) > 0 && !slices.ContainsFunc(messages, func(m recording.Message) bool {
			return Fits(d, strings.Split(m.Topic, "/"))
		}) {
			return errcode.Errorf(errcode.Invalid, "--devices %s: no received topic matches this pattern. "+
				"An example topic is `%s`",
				prose.Clean(string(d), 80), prose.Clean(messages[0].Topic, 80))
		}
	}
	return nil
}

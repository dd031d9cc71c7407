package topics

import (
	"slices"
	"strings"

	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/prose"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
	"signalbox/engine/errcode"
)

func Fits(d model.Devices, topic []string) bool {
	for i, want := range strings.Split(string(d), "/") {
		if want == "#" {
			break
		}
		if i >= len(topic) || want != topic[i] && want != "+" && !vocab.LevelName.MatchString(want) {
			return false
		}
	}
	return true
}

// mark writes it into the levels of a topic that it fits.
func mark(d model.Devices, topic []string, levels []model.Level) {
	parts := strings.Split(string(d), "/")
	for i := range levels {
		switch want := parts[min(i, len(parts)-1)]; {
		case i >= len(parts) && want != "#":
		case vocab.LevelName.MatchString(want):
			levels[i] = model.Level{Variable: true, UserSet: true, Name: strings.Trim(want, "{}"),
				Names: []string{topic[i]}}
		default:
			levels[i] = PlainLevels(topic[i : i+1])[0]
			levels[i].Known, levels[i].UserSet = true, true
		}
	}
}

// declaredLevels are the levels of a topic as people have said them; the last one who speaks of a level counts. nil
// if nobody has.
func declaredLevels(list []model.Devices, topic string) (levels []model.Level) {
	parts := strings.Split(topic, "/")
	for _, d := range list {
		if Fits(d, parts) {
			if levels == nil {
				levels = PlainLevels(parts)
			}
			mark(d, parts, levels)
		}
	}
	return levels
}

// FitSome says which of them no message fits.
func FitSome(list []model.Devices, messages []recording.Message) error {
	for _, d := range list {
		if len(messages) > 0 && !slices.ContainsFunc(messages, func(m recording.Message) bool {
			return Fits(d, strings.Split(m.Topic, "/"))
		}) {
			return errcode.Errorf(errcode.Invalid, "--devices %s: no topic begins like that. One of them is %s",
				prose.Clean(string(d), 80), prose.Clean(messages[0].Topic, 80))
		}
	}
	return nil
}

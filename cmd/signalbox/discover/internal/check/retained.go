package check

import (
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
)

// retainedOnly reports devices with only retained messages while most others are live. Such a message may be years
// old, but looks current without a timestamp.
func retainedOnly(s *model.Stream, _ *model.Readings) []model.Finding {
	live := map[string]int{}
	topics := map[string]string{}
	var all []string
	for _, t := range s.Drafts {
		if t.Time.From != "received" || s.MainValue() == nil {
			return nil
		}
		for _, m := range t.Samples {
			who := strings.TrimPrefix(NamesIn(t.Levels, m.Topic), "/")
			if topics[who] == "" {
				all = append(all, who)
				topics[who] = m.Topic
			}
			if !m.Retained {
				live[who]++
			}
		}
	}

	kept := slices.DeleteFunc(slices.Clone(all), func(who string) bool { return live[who] > 0 })
	busy := slices.DeleteFunc(all, func(who string) bool { return live[who] < 2*len(s.Drafts) })
	if len(kept) == 0 || len(busy) < len(kept) {
		return nil
	}

	return oneFinding("stream `%s`: %s sent nothing during discovery, but the broker has a retained message of "+
		"unknown age. That message will be stored as a current reading when Signalbox first starts. If a device no "+
		"longer exists, clear its retained message, for example with: mosquitto_pub -r -n -t %s",
		s.Name, prose.Labelled("device", prose.EachName(kept)),
		prose.ShellWord(prose.Clean(topics[kept[0]], 200)))
}

// NamesIn returns the levels of a topic that are variable in its pattern, each preceded by a slash.
func NamesIn(levels []model.Level, topic string) (out string) {
	for i, part := range strings.Split(topic, "/") {
		if i >= len(levels) || levels[i].Variable {
			out += "/" + part
		}
	}
	return out
}

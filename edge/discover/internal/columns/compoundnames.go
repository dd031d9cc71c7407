package columns

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// The name of a device may be only a part of a level: kitchen_temperature, cellar_temperature. No pattern of a topic
// can say that, so each topic gets a mapping with the name as a constant.

// splitDevicesInNames makes rows of the devices whose names stand within those of the one-value topics of a stream,
// and returns the other topics.
func splitDevicesInNames(list []*model.Draft) (devices, others []*model.Draft) {
	var names []string
	for _, t := range list {
		// each has these: they are its parts
		several := slices.ContainsFunc(t.Levels, func(l model.Level) bool { return l.Variable && len(l.Names) > 1 })
		if several || t.IsSetting() || len(t.Sources) == 0 || len(list) > vocab.MaxColumns {
			return nil, list
		}
		names = append(names, vocab.Snake(strings.Join(t.Sources[0].Names, "_")))
	}
	words, covered := vocab.InterchangeableWords(names)
	if covered*2 <= len(names) || covered < 3 || vocab.AreProperties(words) || vocab.AreAspects(words, false) ||
		slices.ContainsFunc(words, vocab.FlowTerm.MatchString) {
		return nil, list
	}
	slices.SortStableFunc(words, func(x, y string) int { return len(y) - len(x) })
	split := func(i int) (device, what string) {
		at := slices.IndexFunc(words, func(w string) bool {
			return strings.Contains("_"+names[i]+"_", "_"+w+"_") && names[i] != w
		})
		if at < 0 || len(list[i].Sources) > 1 {
			return "", ""
		}
		return words[at], strings.Trim(strings.Replace("_"+names[i]+"_", "_"+words[at]+"_", "_", 1), "_")
	}
	kinds := map[string]string{}
	for i, t := range list { // devices have the same kind of value under one name
		if _, what := split(i); what != "" && t.Sources[0].Stats.Unknown < t.Sources[0].Stats.Count {
			kind := t.Sources[0].Stats.ColumnType("")
			if kinds[what] = cmp.Or(kinds[what], kind); kinds[what] != kind && !vocab.HasMeasurement(what) ||
				vocab.HasSeveral.MatchString(what) {
				return nil, list
			}
		}
	}
	who := &payload.Stats{}
	for i, t := range list {
		device, what := split(i)
		if device == "" {
			others = append(others, t)
			continue
		}
		t.Name, t.Sources[0].Names = device, []string{what}
		who.Add(decode.Value{Kind: decode.Text, Text: t.Name}, time.Time{})
		t.Names, devices = who, append(devices, t)
	}
	return devices, others
}

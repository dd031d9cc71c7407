package infer

import (
	"maps"
	"slices"
	"strings"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/sample"
	"signalbox/edge/discover/internal/topics"
	"signalbox/edge/discover/internal/vocab"
	"signalbox/edge/recording"
)

// What the mappings of a folder say about levels and names counts for the topics beside theirs.

// kindsBeside says of new topics what old mappings say: beside shop/freezer/{freezer}, shop/oven/O1 has a kind and
// then a device.
func kindsBeside(old []decode.Mapping, messages []recording.Message) (out []model.Devices) {
	below := map[string][]*recording.Message{} // by kind
	for _, m := range old {
		before, name, _ := strings.Cut(m.Topic, "/{")
		at := strings.LastIndexByte(before, '/')
		word := vocab.Snake(vocab.Singular(before[at+1:]))
		named := name != "" && vocab.IsKind(word) || strings.HasPrefix(name, word+"}") // and no place
		for i := 0; named && at > 0 && i < len(messages); i++ {
			rest, beside := strings.CutPrefix(messages[i].Topic, before[:at+1])
			kind, _, more := strings.Cut(rest, "/")
			if !beside || !more || kind == before[at+1:] || !vocab.PlainKey.MatchString(kind) || vocab.IsID(kind) {
				continue
			}
			if _, d := topics.MatchTopic(messages[i].Topic); d == nil {
				below[before[:at+1]+kind] = append(below[before[:at+1]+kind], &messages[i])
			}
		}
	}
	kinds := slices.Sorted(maps.Keys(below))
	for _, kind := range kinds {
		list := below[kind]
		rest := list[0].Topic[len(kind):]
		if next := strings.Split(rest, "/")[1]; payload.NotNumber(next) && !vocab.IsID(next) &&
			slices.ContainsFunc(kinds, func(other string) bool {
				return other != kind && slices.ContainsFunc(below[other], func(m *recording.Message) bool {
					return m.Topic == other+rest &&
						(vocab.IsKnownWord(next) || vocab.VagueLevel.MatchString(next) || haveSameFields(list[0], m))
				})
			}) {
			continue // sales/climate and store/climate are places. till/t1 and tank/t1 are not, nor are leak/cellar and smoke/cellar
		}
		name := &topics.Node{Level: model.Level{Text: rest[1:]}}
		docs, _ := decode.Look("json", "", "", false, list[0].Payload)
		alone := !strings.Contains(name.Text, "/") && !slices.ContainsFunc(list, func(m *recording.Message) bool {
			return m.Topic != list[0].Topic
		})
		if alone && len(docs) == 1 && docs[0].Kind == decode.Object && payload.SingleValue(&docs[0]) == nil &&
			!vocab.IsID(name.Text) && !vocab.IsKnownWord(name.Text) && !vocab.VagueLevel.MatchString(name.Text) &&
			!name.IsOfProgram() {
			kind += "/{device}" // the first of its kind
		}
		out = append(out, model.Devices(kind))
	}
	return out
}

// haveSameFields reports two messages that say the same things. One value does not say what it is.
func haveSameFields(x, y *recording.Message) bool {
	members := func(m *recording.Message) map[string]bool {
		return topics.ShapeOf([]payload.Sample{(*sample.Schema)(nil).Sample(m)}).Keys
	}
	share, _ := vocab.Similarity(members(x), members(y))
	return share >= 0.8
}

// devicesBeside says of new topics that a level is a device, where an old mapping has one with the same fixed level
// behind it, or with a name that it has heard: lock/back/door/state beside lock/{device}/door/bolt.
func devicesBeside(old []decode.Mapping, known, messages []recording.Message) (out []model.Devices) {
	for _, m := range old {
		parts := strings.Split(m.Topic, "/")
		last := len(parts) - 1
		for last >= 0 && !vocab.LevelName.MatchString(parts[last]) {
			last--
		}
		if last < 0 || topics.IsShared(m.Topic) {
			continue
		}
		device, deeper := model.Devices(strings.Join(parts[:last+1], "/")),
			model.Devices(strings.Join(parts[:min(last+2, len(parts))], "/"))
		names := map[string]bool{}
		for _, k := range known {
			if levels := strings.Split(k.Topic, "/"); topics.Fits(model.Devices(m.Topic), levels) {
				names[strings.Join(levels[:last+1], "/")] = true
			}
		}
		fit, belong := 0, 0
		for _, n := range messages {
			levels := strings.Split(n.Topic, "/")
			if _, d := topics.MatchTopic(n.Topic); topics.Fits(device, levels) {
				if fit++; d == nil && len(levels) > last+1 &&
					(names[strings.Join(levels[:last+1], "/")] ||
						last > 0 && len(parts) > last+2 && topics.Fits(deeper, levels)) {
					belong++
				}
			}
		}
		if fit > 0 && belong == fit && !slices.Contains(out, device) {
			out = append(out, device)
		}
	}
	return out
}

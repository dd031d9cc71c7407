package infer

import (
	"maps"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/sample"
	"signalbox/cmd/signalbox/discover/internal/topics"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// Existing mappings are evidence for the structure of new topics next to theirs.

// siblingKindPatterns infers device patterns for sibling kinds: given shop/freezer/{freezer}, shop/oven/O1 is a kind
// followed by a device.
func siblingKindPatterns(old []decode.Mapping, messages []recording.Message) (out []model.Devices) {
	below := map[string][]*recording.Message{} // by kind
	for _, m := range old {
		before, name, _ := strings.Cut(m.Topic, "/{")
		at := strings.LastIndexByte(before, '/')
		word := vocab.Snake(vocab.Singular(before[at+1:]))
		// The level before the device must name a kind of device, and not a place.
		named := (name != "" && vocab.IsKind(word)) || strings.HasPrefix(name, word+"}")

		for i := 0; named && at > 0 && i < len(messages); i++ {
			rest, beside := strings.CutPrefix(messages[i].Topic, before[:at+1])
			kind, _, more := strings.Cut(rest, "/")
			isSibling := beside && more && kind != before[at+1:]
			if !isSibling || !vocab.PlainKey.MatchString(kind) || vocab.IsID(kind) {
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
					return m.Topic == other+rest && (isCommonLevel(next) || haveSameFields(list[0], m))
				})
			}) {
			// sales/climate and store/climate are places. till/t1 and tank/t1 are not, nor are leak/cellar and
			// smoke/cellar.
			continue
		}

		name := rest[1:]
		alone := !strings.Contains(name, "/") && !slices.ContainsFunc(list, func(m *recording.Message) bool {
			return m.Topic != list[0].Topic
		})
		if alone && isMultiValueObject(list[0].Payload) && isUserGivenName(name) {
			kind += "/{device}" // the first device of its kind
		}
		out = append(out, model.Devices(kind))
	}

	return out
}

func isCommonLevel(level string) bool {
	return vocab.IsKnownWord(level) || vocab.VagueLevel.MatchString(level)
}

// isUserGivenName reports a topic level that is neither an ID nor a word of the vocabulary.
func isUserGivenName(level string) bool {
	node := &topics.Node{Text: level}
	return !vocab.IsID(level) && !isCommonLevel(level) && !node.IsOfProgram()
}

func isMultiValueObject(message []byte) bool {
	docs, _ := decode.Look("json", "", "", false, message)
	return len(docs) == 1 && docs[0].Kind == decode.Object && payload.SingleValue(&docs[0]) == nil
}

const minFieldSimilarity = 0.8

// haveSameFields reports two messages with mostly the same fields. A single value is no evidence.
func haveSameFields(x, y *recording.Message) bool {
	members := func(m *recording.Message) map[string]bool {
		return topics.ShapeOf([]payload.Sample{(*sample.Schema)(nil).Sample(m)}).Keys
	}
	share, _ := vocab.Similarity(members(x), members(y))
	return share >= minFieldSimilarity
}

// knownDevicePatterns applies the device level of an existing mapping to new topics that have the same fixed level
// after it, or a known device name: lock/back/door/state beside lock/{device}/door/bolt.
func knownDevicePatterns(old []decode.Mapping, known, messages []recording.Message) (out []model.Devices) {
	for _, m := range old {
		parts := strings.Split(m.Topic, "/")
		last := len(parts) - 1
		for last >= 0 && !vocab.LevelName.MatchString(parts[last]) {
			last--
		}
		if last < 0 || topics.IsShared(m.Topic) {
			continue
		}

		device := model.Devices(strings.Join(parts[:last+1], "/"))
		deeper := model.Devices(strings.Join(parts[:min(last+2, len(parts))], "/"))
		names := map[string]bool{}
		for _, k := range known {
			if levels := strings.Split(k.Topic, "/"); topics.Fits(model.Devices(m.Topic), levels) {
				names[strings.Join(levels[:last+1], "/")] = true
			}
		}

		hasSubtree := last > 0 && len(parts) > last+2
		fit := 0
		belong := 0
		for _, n := range messages {
			levels := strings.Split(n.Topic, "/")
			if !topics.Fits(device, levels) {
				continue
			}

			fit++
			if _, profile := topics.MatchTopic(n.Topic); profile != nil || len(levels) <= last+1 {
				continue
			}
			if names[strings.Join(levels[:last+1], "/")] || (hasSubtree && topics.Fits(deeper, levels)) {
				belong++
			}
		}

		if fit > 0 && belong == fit && !slices.Contains(out, device) {
			out = append(out, device)
		}
	}

	return out
}

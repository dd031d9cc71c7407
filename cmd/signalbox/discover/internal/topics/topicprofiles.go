package topics

import (
	"cmp"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

const skipDescription = "device metadata, not readings"

// knownLevels returns a topic's levels from an existing mapping, the user's patterns or a profile. A first level that a
// profile knows as a device is a device in all its topics.
func (a *grouper) knownLevels(topic string) ([]model.Level, *catalog.TopicProfile) {
	if old := a.existingLevels(topic); old != nil {
		return old, nil
	}

	l, d := MatchTopic(topic)
	if declared := declaredLevels(a.Devices, topic); declared != nil && (d == nil || d.Skip == "") {
		return declared, nil
	}

	if d == nil && a.firstLevelDevices[l[0].Text] != nil && len(l) > 1 {
		d = a.firstLevelDevices[l[0].Text]
		name, _, _ := strings.Cut(d.Pattern, "/")
		l[0] = model.Level{Variable: true, Name: strings.Trim(name, "{}"), Names: []string{l[0].Text}}
	}
	return l, d
}

// findFirstLevelDevices records the first topic levels that a profile knows as devices.
func (a *grouper) findFirstLevelDevices(messages []payload.Sample) {
	a.firstLevelDevices = map[string]*catalog.TopicProfile{}
	for i := range messages {
		if _, d := MatchTopic(messages[i].Topic); d != nil && strings.HasPrefix(d.Pattern, "{node}/") {
			node, _, _ := strings.Cut(messages[i].Topic, "/")
			a.firstLevelDevices[node] = d
		}
	}
}

// metaTopics is the profile for the topics below a value in which conventions such as Wiren Board's give its type or
// unit.
var metaTopics = catalog.TopicProfile{Name: "Descriptions", Pattern: ".../meta", Skip: skipDescription}

// errorTopics is the profile for the topics on which Wiren Board reports that it cannot read a value.
var errorTopics = catalog.TopicProfile{Name: "Errors", Pattern: ".../meta/error",
	Skip: "these messages only flag a read error on the parent topic, whose last value stays on the dashboard"}

// MatchTopic returns the levels of a topic, as far as a profile knows them, and the profile.
func MatchTopic(topic string) ([]model.Level, *catalog.TopicProfile) {
	parts := strings.Split(topic, "/")
	if at := slices.Index(parts, "meta"); at > 1 && parts[len(parts)-1] == "error" {
		return PlainLevels(parts), &errorTopics
	} else if at > 1 {
		return append(PlainLevels(parts[:at]), model.Level{Variable: true, Name: "#", Rest: true}), &metaTopics
	}

	for _, d := range catalog.TopicProfiles() {
		if matchesProfile(d, parts) && !contradictedBy(d, parts) {
			return profileLevels(d, parts), d
		}
	}

	if last := len(parts) - 1; last > 2 && vocab.PropertyTerm.MatchString(parts[last]) {
		return PlainLevels(parts), &homieAttributeTopics
	}
	if tile := mapTile.FindStringSubmatch(topic); tile != nil {
		return append(PlainLevels(parts[:len(parts)-len(tile[0])/2]),
			model.Level{Variable: true, Name: "#", Rest: true}), nil
	}
	return PlainLevels(parts), nil
}

// mapTile matches a quadkey with a level for each digit, for a tile of a few kilometres or less. It says where a
// vehicle is now.
var mapTile = vocab.Compile(`(/[0-3]){12,}$`)

// homieAttributeTopics is the profile for Homie's attribute topics where no other profile matches them.
var homieAttributeTopics = catalog.TopicProfile{Name: "Homie", Pattern: ".../$datatype", Skip: skipDescription}

// PlainLevels converts the parts of a topic to fixed levels, except those that a mapping cannot spell literally.
func PlainLevels(parts []string) []model.Level {
	out := make([]model.Level, len(parts))
	for i, p := range parts {
		out[i] = model.Level{Text: p}
		if strings.ContainsAny(p, "{}+#") { // these characters have a meaning in a mapping
			out[i] = model.Level{Variable: true, Names: []string{p}}
		}
	}
	return out
}

// matchesProfile reports whether the levels of a topic fit the pattern. It runs for every message and does not
// allocate.
func matchesProfile(d *catalog.TopicProfile, topic []string) bool {
	for i, want := range d.Parts {
		if want == "#" {
			return true
		}
		if i >= len(topic) || !levelMatches(want, topic[i]) {
			return false
		}
	}
	return true
}

func levelMatches(want, level string) bool {
	if strings.HasPrefix(want, "{") {
		_, prefix, _ := strings.Cut(want[:len(want)-1], ":")
		return strings.HasPrefix(level, prefix)
	}
	for choice := range strings.SplitSeq(want, "|") {
		if choice == level {
			return true
		}
	}
	return want == "+" || want == "*"
}

// profileLevels assigns a role to each level of a matching topic.
func profileLevels(d *catalog.TopicProfile, topic []string) []model.Level {
	out := PlainLevels(topic)
	for i, want := range d.Parts {
		switch {
		case want == "#":
			return append(out[:i], model.Level{Variable: true, Name: "#", Rest: true})
		case want == "+":
		case want == "*":
			out[i] = model.Level{Variable: true, Name: model.AnyLevel, Names: []string{topic[i]}}
		case strings.HasPrefix(want, "{"):
			name, _, _ := strings.Cut(strings.Trim(want, "{}"), ":")
			out[i] = model.Level{Variable: true, Name: name, Names: []string{topic[i]}}
		default:
			out[i].Known = true
		}
	}
	return out
}

// contradictedBy reports whether a matching topic has its device in a level that the profile leaves out of the key, as
// in ruuvi/MAC/status. Following the profile would put all such devices into one row.
func contradictedBy(d *catalog.TopicProfile, topic []string) bool {
	var kept, dropped []string
	key := d.Keys()
	for i, want := range d.Parts {
		switch {
		case !strings.HasPrefix(want, "{") || d.MayKey(want):
		case slices.Contains(key, strings.Trim(want, "{}")):
			kept = append(kept, topic[i])
		default:
			dropped = append(dropped, topic[i])
		}
	}

	if kept == nil || dropped == nil || slices.ContainsFunc(kept, vocab.IsID) {
		return false
	}
	return slices.ContainsFunc(kept, vocab.IsKnownWord) || slices.ContainsFunc(dropped, vocab.IsHardID)
}

// IsShared reports whether topic is an MQTT shared subscription.
func IsShared(topic string) bool { return strings.HasPrefix(topic, "$share/") }

// existingLevels returns a topic's levels from the existing mapping that reads it, or nil.
func (a *grouper) existingLevels(topic string) []model.Level {
	at := slices.IndexFunc(a.oldTopics, func(t decode.Topics) bool { return t.Has(topic) })
	if at < 0 || IsShared(a.Old[at].Topic) {
		return nil
	}

	levels := model.LevelsOf(a.Old[at].Topic)
	parts := append(strings.SplitN(topic, "/", len(levels)), "") // # may match no level at all
	for i := range levels {
		l := &levels[i]
		l.UserSet = true
		l.Known = !l.Variable
		if l.Rest {
			l.Name = "#"
		}
		if l.Variable {
			l.Name = cmp.Or(l.Name, model.AnyLevel)
			l.Names = []string{parts[i]}
		}
	}
	return levels
}

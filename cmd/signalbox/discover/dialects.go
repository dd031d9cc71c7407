package discover

import (
	"slices"
	"strings"
)

// dialect is a topic convention of a product. profiles/README.md describes its fields.
type dialect struct {
	Name, Pattern, Key, Skip string
	MixedDevices             bool   `yaml:"mixed_devices"`
	ForeignDevices           bool   `yaml:"foreign_devices"`
	StateField               string `yaml:"state_field"`

	parts []string // the levels of Pattern
}

const describes = "describes devices; it has no readings"

// anyLevel is the name of a variable level that is no column.
const anyLevel = "+"

// recognise returns the levels of a topic as a person has said them, or as recognise does. A first level that a dialect knows as a device is
// one in all its topics.
func (a *grouper) recognise(topic string) ([]level, *dialect) {
	if old := a.oldLevels(topic); old != nil {
		return old, nil
	}
	l, d := recognise(topic)
	if said := declaredLevels(a.devices, topic); said != nil && (d == nil || d.Skip == "") {
		return said, nil
	}
	if d == nil && a.nodes[l[0].text] != nil && len(l) > 1 {
		d = a.nodes[l[0].text]
		name, _, _ := strings.Cut(d.Pattern, "/")
		l[0] = level{variable: true, name: strings.Trim(name, "{}"), names: []string{l[0].text}}
	}
	return l, d
}

// findNodes remembers the devices that are first levels of topics.
func (a *grouper) findNodes(messages []sample) {
	a.nodes = map[string]*dialect{}
	for i := range messages {
		if _, d := recognise(messages[i].Topic); d != nil && strings.HasPrefix(d.Pattern, "{node}/") {
			node, _, _ := strings.Cut(messages[i].Topic, "/")
			a.nodes[node] = d
		}
	}
}

// described is for what conventions such as that of Wiren Board write below a value: its type, its unit.
var described = dialect{Name: "Descriptions", Pattern: ".../meta", Skip: describes}

// failed is what Wiren Board says of a value that it cannot read.
var failed = dialect{Name: "Errors", Pattern: ".../meta/error", Skip: "the value above it cannot be read, and its last one stays"}

// recognise returns the levels of a topic, as far as a dialect knows them, and the dialect.
func recognise(topic string) ([]level, *dialect) {
	parts := strings.Split(topic, "/")
	if at := slices.Index(parts, "meta"); at > 1 && parts[len(parts)-1] == "error" {
		return plainLevels(parts), &failed
	} else if at > 1 {
		return append(plainLevels(parts[:at]), level{variable: true, name: "#", rest: true}), &described
	}
	for _, d := range dialects() {
		if d.matches(parts) && !d.contradictedBy(parts) {
			return d.levels(parts), d
		}
	}
	if last := len(parts) - 1; last > 2 && ofProperty.MatchString(parts[last]) {
		return plainLevels(parts), &homieElsewhere
	}
	if tile := mapTile.FindStringSubmatch(topic); tile != nil {
		return append(plainLevels(parts[:len(parts)-len(tile[0])/2]), level{variable: true, name: "#", rest: true}), nil
	}
	return plainLevels(parts), nil
}

// mapTile is a quadkey with a level for each digit, from a few kilometres down. It says where a vehicle is now.
var mapTile = lazy(`(/[0-3]){12,}$`)

// ofProperty are the levels with which Homie describes a value, also below another first level than homie.
var (
	ofProperty     = lazy(`^\$(name|type|properties|datatype|unit|format|settable|retained)$`)
	homieElsewhere = dialect{Name: "Homie", Pattern: ".../$datatype", Skip: describes}
)

func plainLevels(parts []string) []level {
	out := make([]level, len(parts))
	for i, p := range parts {
		out[i] = level{text: p}
		if strings.ContainsAny(p, "{}+#") { // they have a meaning in a mapping
			out[i] = level{variable: true, names: []string{p}}
		}
	}
	return out
}

// matches reports whether the levels of a topic fit the pattern. It runs for every message and does not allocate.
func (d *dialect) matches(topic []string) bool {
	for i, want := range d.parts {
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

// levels assigns a role to each level of a matching topic.
func (d *dialect) levels(topic []string) []level {
	out := plainLevels(topic)
	for i, want := range d.parts {
		switch {
		case want == "#":
			return append(out[:i], level{variable: true, name: "#", rest: true})
		case want == "+":
		case want == "*":
			out[i] = level{variable: true, name: anyLevel, names: []string{topic[i]}}
		case strings.HasPrefix(want, "{"):
			name, _, _ := strings.Cut(strings.Trim(want, "{}"), ":")
			out[i] = level{variable: true, name: name, names: []string{topic[i]}}
		default:
			out[i].known = true
		}
	}
	return out
}

// keys are the names of the levels that are a device.
func (d *dialect) keys() []string {
	if d == nil || d.Key == "" {
		return nil
	}
	return slices.DeleteFunc(strings.Fields(d.Key), func(k string) bool { return strings.HasSuffix(k, "?") })
}

// isOpen reports one whose device may be a gateway of several.
func (d *dialect) isOpen() bool { return d != nil && strings.HasSuffix(d.Key, "?") }

// mayKey reports a level that is a part of the device when readings contradict each other without it.
func (d *dialect) mayKey(level string) bool {
	return d != nil && slices.Contains(strings.Fields(d.Key), level+"?")
}

// names reports a level that it knows to be variable.
func (d *dialect) names(level string) bool {
	return d != nil && (strings.Contains(d.Pattern, level) || strings.Contains(d.Pattern, strings.TrimSuffix(level, "}")+":"))
}

// areStates reports messages that each have the member by which their dialect knows those of a device.
func (g *group) areStates() bool {
	return g.dialect != nil && g.dialect.StateField != "" && !slices.ContainsFunc(g.samples, func(s sample) bool {
		return len(s.docs) == 0 || part{Value: &s.docs[0]}.member(g.dialect.StateField) == ""
	})
}

// contradictedBy reports a matching topic whose device is in a level that the profile leaves out of the key, as in
// ruuvi/MAC/status. Following the profile would put all such devices into one row.
func (d *dialect) contradictedBy(topic []string) bool {
	var kept, dropped []string
	key := d.keys()
	for i, want := range d.parts {
		switch {
		case !strings.HasPrefix(want, "{") || d.mayKey(want):
		case slices.Contains(key, strings.Trim(want, "{}")):
			kept = append(kept, topic[i])
		default:
			dropped = append(dropped, topic[i])
		}
	}
	if kept == nil || dropped == nil || slices.ContainsFunc(kept, isID) {
		return false
	}
	return slices.ContainsFunc(kept, isWord) || slices.ContainsFunc(dropped, isHardID)
}

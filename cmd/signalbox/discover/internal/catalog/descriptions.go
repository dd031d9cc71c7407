package catalog

import (
	"cmp"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
	"signalbox/edge/recording"
)

// maxUnitLength limits the units that devices publish, in characters.
const maxUnitLength = 30

// Description is the metadata that a device publishes about one value.
type Description struct {
	Path                      string // in the payload; "$" is the whole payload
	Name, Class, Unit, Device string
	Divide                    float64 // divisor of the raw number; 0 for none
	Plus                      float64 // offset, added after dividing
	Formula                   string  // a template that Divide and Plus cannot express
	Unlike                    string  // a topic whose device differs from an earlier one in unit or scale
	Known                     bool    // the last topic level names a value, not a device
}

// abbreviations expands Home Assistant's abbreviations.
var abbreviations = map[string]string{"stat_t": "state_topic", "val_tpl": "value_template",
	"unit_of_meas": "unit_of_measurement", "dev_cla": "device_class", "dev": "device", "cmps": "components"}

// template finds the field that a value_template shows, as in {{ value_json.power | round(1) }}.
var (
	fieldReference = vocab.Compile(`value_json((?:\.\w+|\[\s*(?:'[^']+'|"[^"]+"|\d+)\s*\])+)`)
	Wordy          = vocab.Compile(`\pL{3}`) // a meaningful name, unlike t1
)

// Describes reports a topic on which a device may describe its values.
func Describes(topic string) bool {
	return strings.HasSuffix(topic, "/config") || strings.HasSuffix(topic, "/$description") ||
		vocab.UnitBelow.MatchString(topic)
}

// Descriptions collects the published metadata, by the topic that it describes.
func Descriptions(messages []recording.Message) map[string][]Description {
	out := map[string][]Description{}
	for i := range messages {
		m := &messages[i]
		if of := vocab.UnitBelow.FindStringSubmatch(m.Topic); of != nil && len(m.Payload) > 0 {
			out[of[1]] = append(out[of[1]], Description{Path: "$", Unit: prose.Clean(string(m.Payload), maxUnitLength)})
			continue
		}

		if !Describes(m.Topic) || len(m.Payload) == 0 || m.Payload[0] != '{' {
			continue
		}
		docs, err := decode.Look("json", "", "", false, m.Payload)
		if err != nil || len(docs) != 1 {
			continue
		}

		all := FieldsByName(&docs[0])
		if device, ok := strings.CutSuffix(m.Topic, "$description"); ok {
			addProperties(out, device, all["nodes"])
			continue
		}

		parts := []decode.Value{docs[0]}
		if c := all["components"]; c.Kind == decode.Object {
			parts = c.Members
		}
		for j := range parts {
			addEntity(out, all, FieldsByName(&parts[j]))
		}
	}

	siblings := map[string]int{} // topics of a device that differ in the last level
	for topic, list := range out {
		siblings[topic[:strings.LastIndexByte(topic, '/')+1]+"\x00"+list[0].Device]++
	}
	for topic, list := range out {
		at := strings.LastIndexByte(topic, '/') + 1
		hasSiblings := siblings[topic[:at]+"\x00"+list[0].Device] > 1
		deviceValue := list[0].Device != "" && list[0].Path == "$"
		list[0].Known = hasSiblings && (!Wordy.MatchString(topic[at:]) || deviceValue)
	}

	for _, m := range messages {
		addBirth(out, m)
	}
	return out
}

// FieldsByName indexes the fields of an object by their unabbreviated names.
func FieldsByName(v *decode.Value) map[string]decode.Value {
	out := map[string]decode.Value{}
	for _, m := range v.Members {
		out[cmp.Or(abbreviations[m.Key], m.Key)] = m
	}
	return out
}

// addProperties adds the units from the description of a Homie 5 device.
func addProperties(out map[string][]Description, device string, nodes decode.Value) {
	for _, node := range nodes.Members {
		for _, p := range FieldsByName(&node)["properties"].Members {
			topic := device + node.Key + "/" + p.Key
			unit := prose.Clean(FieldsByName(&p)["unit"].Text, maxUnitLength)
			out[topic] = append(out[topic], Description{Path: "$", Unit: unit})
		}
	}
}

// addEntity adds the description of one Home Assistant entity. Its state topic defaults to that of the whole
// configuration.
func addEntity(out map[string][]Description, whole, part map[string]decode.Value) {
	lookup := func(key string) string { return cmp.Or(part[key].Text, whole[key].Text) }
	topic := lookup("state_topic")
	if base := whole["~"].Text; base != "" {
		topic = strings.Replace(topic, "~", base, 1)
	}
	if topic == "" {
		return
	}

	device := whole["device"]
	e := Description{Path: "$", Name: part["name"].Text, Class: part["device_class"].Text,
		Unit: part["unit_of_measurement"].Text, Device: FieldsByName(&device)["name"].Text}
	e.Name = strings.TrimSpace(strings.TrimPrefix(e.Name, e.Device))
	if t := outputField(part["value_template"].Text); t != nil {
		for _, key := range strings.FieldsFunc(t[1], func(r rune) bool { return strings.ContainsRune(".[]'\" ", r) }) {
			e.Path += payload.PathStep(key)
		}
	}

	var complete bool
	e.Divide, e.Plus, complete = parseScale(part["value_template"].Text)
	if !complete {
		e.Formula = part["value_template"].Text
		if e.Divide == 0 {
			e.Unit = "" // the unit applies to the formula's result
		}
	}

	out[topic] = append(out[topic], e)
}

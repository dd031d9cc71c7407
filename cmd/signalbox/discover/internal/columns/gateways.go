package columns

import (
	"cmp"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/flatten"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// A gateway may publish its own heartbeat or startup message on the topic of its devices. Among their readings it
// would be a device without a name, so it gets its own stream.

// splitKeyless splits a group into messages with a device key, and those with neither the key nor device values.
func splitKeyless(g *model.Group) []*model.Group {
	plainJSON := g.Format.Name == "json" && g.Profile == nil && g.Where == ""
	if !plainJSON ||
		slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return len(s.Docs) != 1 || !flatten.IsObject(s) }) {
		return []*model.Group{g}
	}

	for _, k := range payload.FieldOf(g.Samples).Children {
		c := model.Column{Name: vocab.Snake(k.Key), From: "$" + payload.PathStep(k.Key),
			Type: k.Stats.ColumnType(k.Key), Stats: &k.Stats}
		optionalScalar := k.Count != len(g.Samples) && k.Stats.Count-k.Stats.Nulls >= k.Count
		mayBeKey := optionalScalar && traits.RankByName(c) == model.RankDevice
		if !mayBeKey || (!k.Stats.Repeats && !traits.HasDeviceOnlyName(&c)) {
			continue
		}

		if both := splitByField(g, k); both != nil {
			return both
		}
	}
	return []*model.Group{g}
}

// splitByField splits a group by the presence of a field. It returns nil if both parts may come from the same devices.
func splitByField(g *model.Group, key *payload.Field) []*model.Group {
	with := *g
	rest := *g
	with.Samples = nil
	rest.Samples = nil
	rest.Keyless = key.Key

	names, several := map[string]string{}, false // by topic
	for _, s := range g.Samples {
		name := flatten.FieldText(payload.Container{Value: &s.Docs[0]}, key.Key)
		if name == "" {
			rest.Samples = append(rest.Samples, s)
			continue
		}
		several = several || cmp.Or(names[s.Topic], name) != name
		names[s.Topic] = name
		with.Samples = append(with.Samples, s)
	}

	// If no topic has several values of the field, the topic may name the device, or the field may be an event ID.
	if !several && (len(names) > 1 || len(with.Samples) <= len(rest.Samples)) {
		return nil
	}

	named := payload.FieldOf(with.Samples)
	own := false
	common := false
	for _, k := range payload.FieldOf(rest.Samples).Children {
		name := vocab.Snake(k.Key)
		quantity := k.Stats.Words == 0 && !vocab.NotAveraged.MatchString(name) && !vocab.TransportTerm.MatchString(name)
		measured := k.Stats.Count < k.Count || quantity
		switch shared := named.Index[k.Key] != nil; {
		case k.Stats.AreTimes():
		case measured && (shared || !several):
			// This is a device that sends its name only in some messages.
			return nil
			// This field names the device, so key identifies something else, such as a card or a request.
		case shared && vocab.DeviceWord.MatchString(name) && !vocab.GatewayName.MatchString(name):
			return nil
		case shared:
			common = true
		default:
			own = true
			if k.Stats.Count-k.Stats.Nulls == len(rest.Samples) {
				rest.Needs = "$" + payload.PathStep(k.Key)
			}
		}
	}

	// Require no field in this case, or a device whose key is renamed would pass for the gateway.
	if !common {
		rest.Needs = ""
	}
	recognizable := own && (!common || rest.Needs != "")
	if !recognizable || !vocab.PlainKey.MatchString(key.Key) {
		return nil
	}

	with.Needs, rest.Where = "$"+payload.PathStep(key.Key), "!@"+payload.PathStep(key.Key)
	heard := func(g *model.Group) time.Duration {
		return (&model.Stream{Drafts: []*model.Draft{{Group: g}}}).Duration()
	}
	rest.Beats = len(rest.Samples) > 1 && 2*heard(&rest) >= heard(g)
	return []*model.Group{&with, &rest}
}

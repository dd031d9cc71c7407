package columns

import (
	"cmp"
	"slices"
	"time"

	"signalbox/edge/decode"
	"signalbox/edge/discover/internal/flatten"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/traits"
	"signalbox/edge/discover/internal/vocab"
)

// A gateway may speak of itself on the topic of its devices: a heartbeat, a start. Among their readings that would be
// a device without a name, so it gets a stream of its own.

// withoutKeyless parts a group into the messages that name a device, and those that neither do so nor have its values.
func withoutKeyless(g *model.Group) []*model.Group {
	if g.Format.Name != "json" || g.Profile != nil || g.Where != "" ||
		slices.ContainsFunc(g.Samples, func(s payload.Sample) bool { return len(s.Docs) != 1 || !flatten.IsObject(s) }) {
		return []*model.Group{g}
	}
	for _, k := range payload.FieldOf(g.Samples).Children {
		c := model.Column{Column: decode.Column{Name: vocab.Snake(k.Key), From: "$" + payload.PathStep(k.Key),
			Type: k.Stats.ColumnType(k.Key)}, Stats: &k.Stats}
		if k.Count == len(g.Samples) || k.Stats.Count-k.Stats.Nulls < k.Count ||
			traits.RankByName(c) != model.RankDevice || !k.Stats.Repeats && !traits.HasDeviceOnlyName(&c) {
			continue
		}
		if both := partedBy(g, k); both != nil {
			return both
		}
	}
	return []*model.Group{g}
}

// partedBy does that for one field. nil = the messages without it may be of the same devices.
func partedBy(g *model.Group, key *payload.Field) []*model.Group {
	with, rest := *g, *g
	with.Samples, rest.Samples, rest.Keyless = nil, nil, key.Key
	names, several := map[string]string{}, false // by topic
	for _, s := range g.Samples {
		name := flatten.FieldText(payload.Container{Value: &s.Docs[0]}, key.Key)
		if name == "" {
			rest.Samples = append(rest.Samples, s)
			continue
		}
		several = several || cmp.Or(names[s.Topic], name) != name
		names[s.Topic], with.Samples = name, append(with.Samples, s)
	}
	// the topic names the device, or it is the id of an event
	if !several && (len(names) > 1 || len(with.Samples) <= len(rest.Samples)) {
		return nil
	}
	named, own, common := payload.FieldOf(with.Samples), false, false
	for _, k := range payload.FieldOf(rest.Samples).Children {
		name := vocab.Snake(k.Key)
		measured := k.Stats.Count < k.Count ||
			k.Stats.Words == 0 && !vocab.NotAveraged.MatchString(name) && !vocab.TransportTerm.MatchString(name)
		switch shared := named.Index[k.Key] != nil; {
		case k.Stats.AreTimes():
		case measured && (shared || !several): // of a device that says its name only in some messages
			return nil
		// that is the device, and the other a card or a request
		case shared && vocab.DeviceWord.MatchString(name) && !vocab.GatewayName.MatchString(name):
			return nil
		case shared:
			common = true
		default:
			if own = true; k.Stats.Count-k.Stats.Nulls == len(rest.Samples) {
				rest.Needs = "$" + payload.PathStep(k.Key)
			}
		}
	}
	if !common { // else a device whose key gets another name would pass for the gateway
		rest.Needs = ""
	}
	if !own || common && rest.Needs == "" || !vocab.PlainKey.MatchString(key.Key) {
		return nil
	}
	with.Needs, rest.Where = "$"+payload.PathStep(key.Key), "!@"+payload.PathStep(key.Key)
	heard := func(g *model.Group) time.Duration {
		return (&model.Stream{Drafts: []*model.Draft{{Group: g}}}).Duration()
	}
	rest.Beats = len(rest.Samples) > 1 && 2*heard(&rest) >= heard(g)
	return []*model.Group{&with, &rest}
}

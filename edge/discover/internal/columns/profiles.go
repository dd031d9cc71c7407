package columns

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"signalbox/edge/discover/internal/catalog"
	"signalbox/edge/discover/internal/model"
	"signalbox/edge/discover/internal/payload"
	"signalbox/edge/discover/internal/vocab"
)

// matchProfile is the product that has sent some messages, nil if it is none that is known.
func matchProfile(list []payload.Sample) *catalog.Profile {
	list = list[:min(len(list), payload.MaxMoments)]
	for i := range catalog.Profiles() {
		p := &catalog.Profiles()[i]
		if p.MatchAll && !slices.ContainsFunc(list, func(s payload.Sample) bool { return !p.Matches(s.Message) }) ||
			!p.MatchAll && slices.ContainsFunc(list, func(s payload.Sample) bool { return p.Matches(s.Message) }) {
			return p
		}
	}
	return nil
}

// knowProduct gives the values of a known product their names, units and scales. What a device describes itself stays.
func knowProduct(t *model.Draft) {
	p := matchProfile(t.Samples)
	if p == nil {
		return
	}
	if t.Untimed = p.Time == "received"; t.Untimed {
		t.Product = p.Name
	}
	for i := range t.Sources {
		s := &t.Sources[i]
		own, place := memberOf(t, s)
		if f := p.ValueProfile(own); f != nil && s.Unit == "" && s.Divide == 0 && apply(*f, s, place) {
			t.Product = p.Name
		}
	}
}

// memberOf is the field, or the level of the topic, that holds a value; and its place if that is a list, else -1.
func memberOf(t *model.Draft, s *model.Candidate) (name string, place int) {
	path, place := slices.Concat(strings.Split(t.Samples[0].Topic, "/"), t.Suffix, s.Names), -1
	if list, ok := model.ListOf(s.From); ok {
		place, _ = strconv.Atoi(s.From[len(list)+1 : len(s.From)-1])
		path = path[:len(path)-1]
	}
	for _, name := range slices.Backward(path) {
		if !vocab.NeutralLevel.MatchString(name) || name == "Data" {
			return name, place
		}
	}
	return "", place
}

// apply reports whether a fact says something about a value.
func apply(f catalog.ValueProfile, s *model.Candidate, place int) bool {
	if places := strings.Split(f.Positions, ", "); f.Positions != "" {
		if place < 0 || place >= len(places) {
			return false
		}
		said := append(strings.Fields(places[place]), "", "")
		f.Name, f.Unit = said[0], said[1]
		f.Divide, _ = strconv.ParseFloat(said[2], 64)
		s.Key = vocab.KeyName.MatchString(f.Name)
	}
	if f.Divide > 1 && f.Plus == 0 && f.NoValue == 0 &&
		slices.ContainsFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
			return s.Stats.Min/f.Divide > 10*m.Most && m.Name.MatchString(vocab.Snake(cmp.Or(f.Name, s.LeafName())))
		}) { // another model counts in other parts
		return false
	}
	if s.Key = s.Key && f.Unit == ""; f.Name != "" {
		s.Names = []string{f.Name}
	}
	s.Unit, s.Divide, s.Plus, s.Codes, s.Stats.Sentinel = f.Unit, cmp.Or(f.Divide, 1), f.Plus, f.Codes, f.NoValue
	return true
}

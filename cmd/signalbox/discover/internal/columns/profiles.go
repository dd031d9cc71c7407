package columns

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// matchProfile returns the profile of the product that sent the messages, or nil.
func matchProfile(list []payload.Sample) *catalog.Profile {
	list = list[:min(len(list), payload.MaxMoments)]
	for i := range catalog.Profiles() {
		p := &catalog.Profiles()[i]
		matches := func(s payload.Sample) bool { return p.Matches(s.Message) }
		allMatch := p.MatchAll && !slices.ContainsFunc(list, func(s payload.Sample) bool { return !matches(s) })
		if allMatch || (!p.MatchAll && slices.ContainsFunc(list, matches)) {
			return p
		}
	}
	return nil
}

// applyProfile applies the names, units and scales of a known product. A device's own description takes precedence.
func applyProfile(t *model.Draft) {
	p := matchProfile(t.Samples)
	if p == nil {
		return
	}

	t.Untimed = p.Time == "received"
	if t.Untimed {
		t.Product = p.Name
	}

	for i := range t.Sources {
		s := &t.Sources[i]
		own, place := holderOf(t, s)
		described := s.Unit != "" || s.Divide != 0
		if f := p.ValueProfile(own); f != nil && !described && applyValueProfile(*f, s, place) {
			t.Product = p.Name
		}
	}
}

// holderOf returns the name of the field or topic level that holds a value. place is the value's index if the holder is
// a list, and otherwise -1.
func holderOf(t *model.Draft, s *model.Candidate) (name string, place int) {
	path := slices.Concat(strings.Split(t.Samples[0].Topic, "/"), t.Suffix, s.Names)
	place = -1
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

// implausibleFactor is how far scaled values may exceed their plausible range before they overrule a profile.
const implausibleFactor = 10

// applyValueProfile applies a profile entry to a source, and reports whether it fits.
func applyValueProfile(f catalog.ValueProfile, s *model.Candidate, place int) bool {
	if places := strings.Split(f.Positions, ", "); f.Positions != "" {
		if place < 0 || place >= len(places) {
			return false
		}
		entry := append(strings.Fields(places[place]), "", "")
		f.Name = entry[0]
		f.Unit = entry[1]
		f.Divide, _ = strconv.ParseFloat(entry[2], 64)
		s.Key = vocab.KeyName.MatchString(f.Name)
	}

	onlyDivides := f.Divide > 1 && f.Plus == 0 && f.NoValue == 0
	if onlyDivides && slices.ContainsFunc(vocab.PlausibleRanges, func(m vocab.PlausibleRange) bool {
		tooLarge := s.Stats.Min/f.Divide > implausibleFactor*m.Most
		return tooLarge && m.Name.MatchString(vocab.Snake(cmp.Or(f.Name, s.LeafName())))
	}) {
		// The values are implausible with this divisor, so this model of the product uses another scale.
		return false
	}

	s.Key = s.Key && f.Unit == ""
	if f.Name != "" {
		s.Names = []string{f.Name}
	}
	s.Unit = f.Unit
	s.Divide = cmp.Or(f.Divide, 1)
	s.Plus = f.Plus
	s.Codes = f.Codes
	s.Stats.Sentinel = f.NoValue
	return true
}

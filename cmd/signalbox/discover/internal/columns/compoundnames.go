package columns

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/payload"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/edge/decode"
)

// A device name may be only part of a topic level: kitchen_temperature, cellar_temperature. No topic pattern can
// express that, so each topic gets a mapping with the name as a constant.

// mostlyCompound reports whether enough of the names combine a device and a measurement.
func mostlyCompound(compound, total int) bool {
	const minCompoundNames = 3
	return compound >= minCompoundNames && compound*2 > total
}

// splitDevicesInNames separates the single-value topics whose names include a device from the others.
func splitDevicesInNames(list []*model.Draft) (devices, others []*model.Draft) {
	if len(list) > vocab.MaxColumns {
		return nil, list
	}

	var names []string
	for _, t := range list {
		// If several devices share a name, it refers to a part of those devices.
		several := slices.ContainsFunc(t.Levels, func(l model.Level) bool { return l.Variable && len(l.Names) > 1 })
		if several || t.IsSetting() || len(t.Sources) == 0 {
			return nil, list
		}
		names = append(names, vocab.Snake(strings.Join(t.Sources[0].Names, "_")))
	}

	words, covered := vocab.InterchangeableWords(names)
	if !mostlyCompound(covered, len(names)) {
		return nil, list
	}
	if vocab.AreProperties(words) || vocab.AreAspects(words, false) ||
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
	// A measurement must have the same type on all devices.
	for i, t := range list {
		if _, what := split(i); what != "" && t.Sources[0].Stats.Unknown < t.Sources[0].Stats.Count {
			kind := t.Sources[0].Stats.ColumnType("")
			kinds[what] = cmp.Or(kinds[what], kind)
			if (kinds[what] != kind && !vocab.HasMeasurement(what)) ||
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

		t.Name = device
		t.Sources[0].Names = []string{what}
		who.Add(decode.Value{Kind: decode.Text, Text: t.Name}, time.Time{})
		t.Names = who
		devices = append(devices, t)
	}
	return devices, others
}

package topics

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/naming"
	"signalbox/cmd/signalbox/discover/internal/vocab"
)

// minHexAddress is the length from which a name that starts with hex letters may be an address.
const minHexAddress = 8

// nameLevels names the variable levels of a topic. plain means that its messages have one value each.
func nameLevels(levels []model.Level, plain bool) {
	var taken []string
	last := -1
	number := func(n string) bool { return vocab.Digits.MatchString(n) }
	for i, l := range levels {
		if single := l.Variable && !l.Rest; single && (last < 0 || !slices.ContainsFunc(l.Names, number)) {
			last = i
		}
		// A shorter topic may have given this name to an earlier level.
		if slices.Contains(taken, l.Name) && l.Name != model.AnyLevel {
			levels[slices.IndexFunc(levels, func(o model.Level) bool { return o.Name == l.Name })].Name = ""
		} else if l.Name != "" {
			taken = append(taken, l.Name)
		}
	}

	for i := range levels {
		l := &levels[i]
		if !l.Variable || l.Name != "" {
			continue
		}
		if !slices.ContainsFunc(l.Names, func(n string) bool {
			return !vocab.DateOnly.MatchString(n) || !strings.ContainsAny(n, "-.")
		}) { // a date is not a device
			l.Name = model.AnyLevel
			continue
		}
		// Neither is a query, such as ?msgid=318.
		if !slices.ContainsFunc(l.Names, func(n string) bool { return !strings.HasPrefix(n, "?") }) {
			l.Name = model.AnyLevel
			continue
		}

		before := ""
		if i > 0 && !levels[i-1].Variable {
			before = levels[i-1].Text
		}
		name := "device"
		stem := strings.TrimRight(vocab.CommonStart(l.Names), "-_ ")
		hasStem := vocab.Letters.MatchString(stem) && len(stem) < len(l.Names[0])
		address := (len(l.Names[0]) >= minHexAddress && strings.Trim(stem, "abcdefABCDEF") == "") ||
			vocab.Token.MatchString(l.Names[0])
		numbers := !slices.ContainsFunc(l.Names, func(n string) bool { return !number(n) })
		afterThing := vocab.DoorName.MatchString(before) || vocab.MachineWord.MatchString(before)
		afterUserWord := i > 0 && levels[i-1].UserSet && vocab.Letters.MatchString(before)

		switch {
		case hasStem && !address: // such as freezer1 and freezer2
			name = vocab.Snake(stem)
		case afterThing && !plain && numbers:
			name = vocab.Snake(before)
		case len(taken) > 0 && numbers && !vocab.KindName.MatchString(before):
			name = "channel"
		case vocab.Plural.MatchString(before) && before != "gps" && !vocab.GenericValue.MatchString(vocab.Singular(before)):
			name = vocab.Snake(vocab.Singular(before))
		case (vocab.KindName.MatchString(before) || vocab.AreaName.MatchString(before)) &&
			slices.ContainsFunc(l.Names, vocab.IsID):
			name = vocab.Snake(before)
		case afterUserWord && !plain && numbers: // oven 1 is not room 1
			name = vocab.Snake(before) + map[bool]string{true: "_device"}[vocab.IsKnownWord(before)]
		case i < last:
			name = "site"
		case plain && i == len(levels)-1 && naming.AreCodes(l.Names):
			name = "name"
		}

		if name == "device" && slices.Contains(taken, name) {
			name = "channel"
		}
		base := name
		for n := 2; slices.Contains(taken, name); n++ {
			name = fmt.Sprintf("%s%d", base, n)
		}

		l.Name = name
		taken = append(taken, name)
	}
}

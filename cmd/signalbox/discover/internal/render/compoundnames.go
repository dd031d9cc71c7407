package render

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine/sql"
)

// DeviceColumn returns the name and SQL expression of a column that extracts the device from compound keys such as
// pump1.speed. Both are empty if there is no such key.
func DeviceColumn(s *model.Stream) (name, expression string) {
	free := slices.DeleteFunc([]string{"device", "machine"}, func(name string) bool {
		return slices.ContainsFunc(s.Columns, func(c model.Column) bool { return c.Name == name })
	})

	for _, c := range s.Columns {
		usable := c.Key && c.Type == "STRING" && len(free) > 0
		if !usable || !s.HasValue() || vocab.MacAddress.MatchString(c.Stats.First()) {
			continue
		}
		for _, separator := range []string{":", "/", ".", "_"} {
			if n := devicePrefixLength(c.Stats.Distinct, separator); n > 0 {
				return free[0], fmt.Sprintf("substring_index(%s, '%s', %d)", sql.QuoteName(c.Name), separator, n)
			}
		}
	}
	return "", ""
}

// devicePrefixLength returns how many leading pieces of the names identify a device, or 0. It picks the shortest
// prefix that yields several devices, is not a measurement, and leaves mostly shared suffixes.
func devicePrefixLength(names []string, separator string) int {
	for n := 1; n <= traits.MaxNameLevels; n++ {
		devices := map[string]bool{}
		suffixCounts := map[string]int{}
		for _, name := range names {
			if pieces := strings.Split(name, separator); len(pieces) > n {
				if vocab.NamesQuantity(pieces[n-1]) && !vocab.IsID(pieces[n-1]) && !vocab.IsMachine(pieces[n-1]) {
					return 0
				}
				devices[strings.Join(pieces[:n], separator)] = true
				suffixCounts[strings.Join(pieces[n:], separator)]++
			}
		}

		shared := 0
		kinds := 0
		for suffix, count := range suffixCounts {
			if count > 1 && strings.ContainsFunc(suffix, unicode.IsLetter) {
				shared = shared + count
				kinds = kinds + 1
			}
		}

		if len(devices) > 1 && kinds > 1 && shared*2 > len(names) {
			return n
		}
	}
	return 0
}

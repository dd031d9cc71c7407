package discover

import (
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/model"
)

func TestADecimalCommaBehindAName(t *testing.T) {
	for lines, row := range map[string]string{
		"Kuehlraum 4,#|Truhe -18,#":       "-18.5",
		"Kuehlraum 4,#|Lager 12,#":        "12.5",
		"Kuehlraum: 4,2#|Lager: 12,7#":    "12.75",
		"Silo 1: 12,# t|Silo 2: 31,# t":   "31.5",
		"Room 1,2#|Room 2,1#":             "15", // two values
		"Tank 1,184# l|Tank 2,92# l":      "925",
		"Bin 1,8#%|Bin 2,3#%":             "35",
		"Machine 1,#|Machine 2,0":         "5",
		"Room 1,2#.5|Room 2,1#.5":         "15.5",
		"Lane 1,0|Lane 2,1|Lane 3,0":      "1",
		"Lager 4,# °C|Vorraum 12,# °C":    "12.5",
		"Kuehlraum;4,#|Truhe;-18,#|x;1,#": "-18.5",
	} {
		list := strings.Split(lines, "|")
		for i := range list {
			list[i] = "laden/texte " + list[i]
		}
		f := found(t, rounds(list...), Options{})
		s := f.Streams[0]
		if s.MainValue() == nil || rowsWhere(t, f, s.Name+model.NowTable) != len(list) || rowsWhere(t, f, s.Name+model.NowTable+" WHERE "+s.MainValue().Name+" = "+row) != 1 {
			t.Errorf("%s: no row of %d has %s:\n%s", lines, len(list), row, f.EdgeYAML())
		}
	}
}

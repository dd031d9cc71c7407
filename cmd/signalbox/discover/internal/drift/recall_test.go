package drift

import (
	"slices"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/catalog"
	"signalbox/edge/decode"
)

func TestWhatIsKnownFollowsANewName(t *testing.T) {
	for _, c := range [][4]string{
		{"vat.t of vat/v2", "v2", "gouda", "vat.t of vat/v2 gouda"},
		{"degrees of vat.t of vat/v2 old gouda", "old gouda", "v2", "degrees of vat.t of vat/v2"},
		{"vat.t of gateway 17", "17", "edam", "vat.t of gateway edam"},
		{"vat.t of vat/v22", "v2", "gouda", "vat.t of vat/v22"},
		{"big_vat.t of vat/v2", "v2", "gouda", "big_vat.t of vat/v2"},
	} {
		m := Memory{Series: map[string]*series{c[0]: {}}}
		if m.Rename([]NewName{{Stream: "vat", From: c[1], To: c[2]}}); len(m.Series) != 1 || m.Series[c[3]] == nil {
			t.Errorf("%q: %v", c, m.Series)
		}
	}
}

func TestWhatEndsTheNoticeOfFahrenheit(t *testing.T) {
	watch := func(c decode.Column) *Watch {
		c.Name, c.From, c.Type = "temp", "$", "DOUBLE"
		return NewWatch(nil, []decode.Mapping{{Topic: "vat", Format: "text", Stream: "vat", Columns: []decode.Column{c}}})
	}
	for name, c := range map[string]struct {
		column  decode.Column
		edited  []string
		next    float64
		notices int
	}{
		"an edit that mends nothing": {decode.Column{Required: true}, []string{"temp"}, 158, 1},
		"a calculation":              {decode.Column{Divide: 1.8}, []string{"temp"}, 70, 0},
		"a file saved as it was":     {decode.Column{}, []string{"temp", ItsRows}, 158, 0},
		"the device is set back":     {decode.Column{}, nil, 70, 0},
	} {
		old, w := watch(decode.Column{}), watch(c.column)
		for _, x := range []float64{70, 70, 158, 158, 158} {
			old.Number("vat", "temp", "vat", x)
		}
		w.Recall(&old.Memory, func(_, part string) bool { return slices.Contains(c.edited, part) })
		for range CalmReadings {
			w.Number("vat", "temp", "vat", c.next)
		}
		if len(w.Changes()) != c.notices {
			t.Errorf("%s: %q", name, w.Changes())
		}
	}
}

func TestWhatEndsTheNoticeOfADescribedUnit(t *testing.T) {
	watch := func(divide float64) *Watch {
		return NewWatch(nil, []decode.Mapping{{Topic: "plug", Format: "json", Stream: "plug", Columns: []decode.Column{{Name: "power", From: "$.p", Type: "DOUBLE", Divide: divide}}}})
	}
	for divide, notices := range map[float64]int{0: 1, 0.001: 0} {
		old, w := watch(0), watch(divide)
		old.Descriptions("plug", []catalog.Description{{Path: "$.p", Unit: "W"}, {Path: "$.p", Unit: "kW"}})
		if w.Recall(&old.Memory, func(stream, part string) bool { return stream == "plug" && part != ItsRows }); len(w.Scales()) != notices {
			t.Errorf("divide: %v: %q", divide, w.Scales())
		}
	}
}

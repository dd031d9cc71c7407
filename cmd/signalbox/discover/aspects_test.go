package discover

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestNumberedPartsOfOneDevice(t *testing.T) {
	for lines, rows := range map[string]int{
		`bank/WHO {"cells":{"CellV_1":3.2#,"CellV_2":3.3#}}`: 2,
		`bank/WHO {"freezer1":3.2#,"freezer2":3.3#}`:         4,
		"bank/WHO/cell_voltages/1 3.2#\nbank/WHO/cell_voltages/2 3.3#\nbank/WHO/temperatures/1 20.#\nbank/WHO/temperatures/2 21.#": 2,
		"bank/WHO/temperatures/1 20.#\nbank/WHO/temperatures/2 21.#":                                                               4,
		"bank/WHO/colour rgb(5#,235,0)\nbank/WHO/pm25 2.#":                                                                         2,
	} {
		both := strings.ReplaceAll(lines, "WHO", "b17") + "\n" + strings.ReplaceAll(lines, "WHO", "b18")
		if got := rowCounts(t, found(t, rounds(strings.Split(both, "\n")...), Options{})); !slices.Equal(got, []int{rows}) {
			t.Errorf("%s: %v rows", lines, got)
		}
	}
}

func TestWhatSeemsSteadyIsNotPassedOver(t *testing.T) {
	const phases = `{"ph-a":{"p":30#.5,"v":23#.5,"i":1.#,"f":50.0},"ph-b":{"p":0.0,"v":0.0,"i":0.0,"f":0.0},"ph-c":{"p":0.0,"v":0.0,"i":0.0,"f":0.0}}`
	for lines, want := range map[string]string{
		`grid {"production":` + phases + `,"net-consumption":` + phases + `,"total-consumption":` + phases + `}`: "AS ph_a_f",
		"heat/s1 409.50\nheat/s2 409.50\n" +
			"heat/s3 0.00\nheat/s4 33.#": "0 and 409.5 in `value`",
		`gas {"days":[{"period":"15/03/2026","m3":1.#},{"period":"14/03/2026","m3":4.#}],"timestamp":NOW}`: "is a date",
		`reefer {"truck":"TK1","trailer":"TR1","temp":-15.#}` + "\n" +
			`reefer {"truck":"TK2","trailer":"TR2","temp":-5.#}`: "`trailer` (e.g. `TR1`, `TR2`) is the real device ID",
	} {
		f := found(t, rounds(strings.Split(lines, "\n")...), Options{})
		if got := fmt.Sprint(f.Explain(), f.PipelineSQL()); !strings.Contains(got, want) {
			t.Errorf("%s: no %q in %s", lines, want, got)
		}
	}
}

func TestAspectsOfDifferentDevicesShareNoColumn(t *testing.T) {
	f := found(t, rounds(`N/c06/system/0/Dc/Battery/Power {"value":82#.5}`, `N/c06/solarcharger/279/Yield/Power {"value":83#.5}`, `N/c06/solarcharger/279/Pv/V {"value":8#.5}`), Options{})
	if rowsWhere(t, f, "victron_now WHERE dc_battery_power IS NOT NULL") != 1 {
		t.Error(f.EdgeYAML())
	}
}

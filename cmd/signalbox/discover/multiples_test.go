package discover

import (
	"strings"
	"testing"

	"signalbox/edge/decode"
)

func TestAUnitBesideItsNumberIsConverted(t *testing.T) {
	for _, message := range []string{
		`{"power":NUMBER,"unit":"UNIT"}`, `{"power":NUMBER,"power_unit":"UNIT","voltage":«230.1¦230.4¦229.8¦230.2¦231.1»}`,
		`{"load":{"value":NUMBER,"uom":"UNIT"},"temp":{"value":21.5,"uom":"°C"}}`, `{"value":"NUMBER","unit":"UNIT"}`,
	} {
		of := func(number, unit string) string {
			return strings.NewReplacer("NUMBER", number, "UNIT", unit).Replace(message)
		}
		said := checkSite(t, siteOf("* meter/m1 "+of("«1.01¦980¦1.05¦1.1¦5.2»", "«kW¦W¦kW¦kW¦kW»"), "* meter/m2 "+of("«410¦420¦415¦405¦0.3»", "«W¦W¦W¦W¦hp»"),
			`want {"of":["m1"],"values":[5200],"never":[5.2,980]}`, `want {"of":["m2"],"values":[405],"never":[0.3]}`))
		if strings.Contains(said, "Not taken") || !strings.Contains(said, "converted to W") {
			t.Errorf("%s: %s", message, said)
		}
	}
}

func TestUnitsWithoutAFactorAreNamed(t *testing.T) {
	checkSite(t, siteOf(`* cold/f1 {"temp":4.5,"unit":"C"}`, `* cold/f2 {"temp":41.9,"unit":"F"}`,
		`want {"of":["f2"],"values":[5.5]}`, "named `cold`: devices report different units in field `unit` (`C`, `F`)"))
}

func TestNumbersInTextsKeepTheirSize(t *testing.T) {
	checkSite(t, siteOf(`* scale/s1/weight «12,275¦12,375¦12,475¦12,575¦12.375»`, `* gen/g1 {"battery":"13.6 Volts DC","energy":"009397.59732000*kWh"}`,
		`want {"of":["s1"],"values":[12.375]}`, `want {"of":["g1"],"values":[13.6,9397.59732]}`))
}

func TestAUnitThatMayBeOfAnotherNumberIsOnlyNamed(t *testing.T) {
	for _, members := range []string{`"counter":19,"temp":23.2`, `"value":23.2,"max":30.5`, `"phases":{"a":1.5},"temperature":23.2`} {
		said := checkSite(t, siteOf(`* meter/m1 {`+members+`,"unit":"W"}`, `* meter/m2 {`+members+`,"unit":"kW"}`, `want {"of":["m2"],"values":[23.2,"kW"]}`))
		if !strings.Contains(said, "are not converted") {
			t.Error(said)
		}
	}
}

func TestWhatAPersonSaysOfAUnitCounts(t *testing.T) {
	for flag, converted := range map[string]bool{"meter.power.name=watts": true, "meter.power.unit=kW": false, "meter.power.from=$.power": false, "meter.unit.name=u": false} {
		said, err := ParseSetting(flag)
		if err != nil {
			t.Fatal(err)
		}
		edge := found(t, rounds(`meter/m1 {"power":96#,"unit":"W"}`, `meter/m2 {"power":1.2#,"unit":"kW"}`), Options{Settings: []Setting{said}}).EdgeYAML()
		if strings.Contains(edge, "unit_from") != converted || strings.Contains(edge, "are not converted") == converted {
			t.Errorf("%s:\n%s", flag, edge)
		}
	}
}

func TestANumberForNoValueIsNamedInAnyUnit(t *testing.T) {
	watts := decode.Column{Name: "power", From: "$.power", Type: "DOUBLE", Unit: "W", Units: map[string]float64{"kW": 1000}, UnitFrom: "$.unit"}
	w := NewWatch(nil, []decode.Mapping{{Topic: "m", Format: "json", Stream: "meter", Columns: []decode.Column{watts}}})
	w.Number("meter", "power", "m", 1260)
	if w.Number("meter", "power", "m", -9999000); !strings.Contains(strings.Join(w.Changes(), ""), "no_value: [-9999]") {
		t.Error(w.Changes())
	}
}

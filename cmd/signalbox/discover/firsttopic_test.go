package discover

import (
	"strings"
	"testing"
)

// discover hears one device. The second one gets its row in the same table, or the first run says what to do for that.
func TestTheSecondDeviceAppears(t *testing.T) {
	for _, c := range []struct{ message, first, second, remark string }{
		{"solar/WHO/power VALUE", "garage", "balcony", ""},
		{"ups/WHO/battery/voltage VALUE", "rack-a", "rack-b", ""},
		{"shop/door/WHO/temperature VALUE", "back", "front", ""},
		{`meters/data {"dev":"Pulse Counter v1.2","imei":"WHO","temp":VALUE}`, "867723039158816", "867723039158824", ""},
		{`hub/data {"sensor":"WHO","node_id":"gw01","temp":VALUE}`, "Cold room", "Dry store", ""},
		{`vega/nb14 {"dev":"NB-14 v0.1","imei":"WHO","temp":VALUE}`, "867723039158816", "867723039158824", ""},
		{`atg/data <Inventory><Tank id="WHO"><Volume>VALUE</Volume></Tank></Inventory>`, "T1", "T2", ""},
		{`office/data {"device":"Desk Sensor","device_sn":"WHO","temp":VALUE}`, "369471553108", "369471553264", ""},
		{`energy/growatt {"device":"WHO","temp":VALUE,"power":5.5}`, "QMB4817K2C", "NTC9302D7A", ""},
		{"skoda/WHO/range VALUE", "enyaq", "fabia", "--devices 'skoda/{device}'"},
		{"WHO/power VALUE", "wallbox-6142", "wallbox-7385", "--devices '{device}'"},
		{`works/up {"did":"WHO","content":[{"addr":"VW10","addrv":VALUE},{"addr":"VW12","addrv":14.25}]}`,
			"FD5230871146", "FD5230871392", "If `did` (always"},
	} {
		t.Run(c.first, func(t *testing.T) {
			of := func(who, value string) string {
				return strings.NewReplacer("WHO", who, "VALUE", value).Replace(c.message)
			}
			lines := []string{"* " + of(c.first, "«12.1¦12.3¦12.2¦12.6¦12.4»"), "5 " + of(c.second, "13.7"),
				`want {"kind":"k","of":["` + c.first + `"],"values":[12.4]}`, `want {"kind":"k","of":["` + c.second + `"],"values":[13.7]}`}
			if c.remark != "" {
				lines = append(lines, "named "+c.remark)
			}
			checkSite(t, siteOf(lines...))
		})
	}
}

func TestKindsAndPartsAreNoFirstDevices(t *testing.T) {
	for _, lines := range [][]string{{"shop/freezer/temp -18.#"}, {"home/heat_pump/power 90#"}, {"vent/display/AirBypass/open 1", "vent/control/speed 2#"}} {
		for _, s := range found(t, rounds(lines...), Options{}).Streams {
			if keys := s.Keys(); keys != nil {
				t.Errorf("%q have the key %s", lines, keys)
			}
		}
	}
}

func TestASecondUnitOfModbusGivesAnAlert(t *testing.T) {
	if rules := found(t, rounds(`modbus/data {"unit":1,"power":120#.5}`), Options{}).RulesYAML(); !strings.Contains(rules, "ModbusDataShared") {
		t.Error(rules)
	}
}

func TestAPlaceThatComesAgainInItsTopicIsADevice(t *testing.T) {
	checkSite(t, siteOf("* heat/gw/kitchen/trv_kitchen/heat_demand/heat_demand 0.42", "* heat/gw/study/trv_study/heat_demand/heat_demand 0.62",
		`want {"kind":"k","of":["kitchen"],"values":[0.42]}`, `want {"kind":"k","of":["study"],"values":[0.62]}`))
}

// A list of measurements is one message, and shows no pace.
func TestTwoSendersOfListsThatWereHeardOnceAreNamed(t *testing.T) {
	list := `,"properties":[{"key":"A相电流","value":14.2,"unit":"A","timestamp":‹s@-5›},{"key":"A相电压","value":226.4,"unit":"V","timestamp":‹s@-5›}]}`
	checkSite(t, siteOf(`45 nx/upload {"location_code":"0520070101"`+list, `45+20 nx/upload {"location_code":"0520070214"`+list,
		`want {"of":["0520070101"],"values":[14.2]}`,
		"named may come from several: the values of column `location_code`"))
}

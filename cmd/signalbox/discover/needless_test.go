package discover

import (
	"fmt"
	"strings"
	"testing"
)

func TestWhyAMessageIsSentMakesNoRow(t *testing.T) {
	for _, why := range [][2]string{{"state", "event"}, {"initial", "valueChange"}, {"full", "delta"}} {
		of := `,"type":"«` + why[0] + strings.Repeat("¦"+why[1], 4) + `»"}`
		checkSite(t, siteOf(`135 bus/UL35/state {"value":«30¦30¦55¦55¦72»`+of, `14 bus/UL41/state {"value":«1¦1¦1¦90¦90»`+of, `* bus/UL24/state {"value":«18.5¦21.0¦21.1¦21.2¦21.3»`+of,
			`want {"of":["UL35"],"values":[72],"never":[30]}`))
	}
}

func TestTheNumberOfAKindOfPacketMakesNoRow(t *testing.T) {
	checkSite(t, siteOf(`* roof/weather {"msgID":8,"wind":«5.1¦5.2¦5.3¦5.4¦5.5»,"temp":9.5}`, `*+20 roof/weather {"msgID":5,"wind":«8.1¦8.2¦8.3¦8.4¦8.5»,"rain":1.5}`,
		`want {"values":[8.5,9.5,1.5],"never":[5.5]}`))
}

func TestATileOfAMapMakesNoRow(t *testing.T) {
	tile := strings.Repeat("/1/2", 8) + "«/0/1¦/0/2¦/1/3¦/2/0¦/3/3/1» "
	checkSite(t, siteOf("* v2x/car_17"+tile+`{"speed":«11.5¦12.5¦13.5¦14.5¦15.5»}`, "* v2x/car_42"+tile+`{"speed":7.5}`, `want {"of":["car_17"],"values":[15.5,"1/2/3/3/1"],"never":[11.5,14.5]}`))
}

func TestAPortOfLoRaWANMakesNoRow(t *testing.T) {
	var lines []string
	for _, who := range []string{"tank-1", "tank-2"} {
		const up = `%s v3/depot@ttn/devices/%s/up {"uplink_message":{"f_port":%d,"f_cnt":«1¦2¦3¦4¦5»,"decoded_payload":{%s},"rx_metadata":[{"gateway_ids":{"gateway_id":"roof"},"rssi":%d}],"settings":{"bandwidth":125000}}}`
		lines = append(lines, fmt.Sprintf(up, "*", who, 2, `"head":12,"temp":«5.1¦5.2¦5.3¦5.4¦5.5»`, -90), fmt.Sprintf(up, "2+9", who, 100, `"head":11,"bat":82`, -108))
	}
	checkSite(t, siteOf(append(lines, `want {"of":["tank-1"],"values":[5.5,82,-90],"never":[-108,100,11]}`)...))
}

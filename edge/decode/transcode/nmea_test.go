package transcode

import (
	"fmt"
	"strings"
	"testing"
)

func TestNMEA(t *testing.T) {
	for text, want := range map[string]string{
		"$GPRMC,235959.5,A,3330.00,S,07045.00,W,1,2,311226":   "latitude:-33.5 longitude:-70.75 satellites:<nil> speed_kmh:1.852 time:2026-12-31T23:59:59.5Z",
		"$GPGGA,120000,0030.00,N,00000.60,W,2,08,1.0,-3.5":    "altitude:-3.5 clock:12:00:00.000 course:<nil> fix:true latitude:0.5 longitude:-0.01 satellites:8",
		"$GPGGA,120000,0030.00,N,00000.60,W,0,00,1.0,3":       "fix:false latitude:<nil>",
		"$GPGGA,120000,6075.00,N,02400.00,,1,08,1.0,3":        "latitude:<nil> longitude:<nil>",
		"$GPGGA,120000,,,,,0,,,\r\n$GPGGA,120001,,,,,0,,,":    "] map[",
		"$GPRMC,,V,,,,,,,,,,N*53":                             "fix:false",
		"$GPRMC,,A,,,,,,,,,,N*53":                             "checksum",
		"$GPRMC,120000,A,60":                                  "cut off",
		"$PGRMC,A,1\n$,":                                      "[] <nil>",
		"$GPVTG,80,T,,M,5,N,9.26,K,A\n$GPGGA,120000,,,,,1,,,": "[map[altitude:<nil> clock:12:00:00.000 course:80 fix:true",
		"$GPVTG,0,T,,M,0,N,0,K,N":                             "speed_kmh:<nil>",
		"hello":                                               "does not begin",
	} {
		if got := fmt.Sprint(fromNMEA([]byte(text))); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}

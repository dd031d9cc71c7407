package api

import (
	"net/url"
	"strings"
	"testing"
)

func TestASheetHasTheTimesOfItsZone(t *testing.T) {
	p := sawAndMill(t)
	const query = `SELECT t, t + INTERVAL 180 DAYS AS summer, from_utc_timestamp(t, 'Asia/Tokyo') AS wall
		FROM (SELECT TIMESTAMP '2027-01-05T04:59:30.25Z' AS t)`

	for params, want := range map[string]string{
		"&format=sheet": "2027-01-05T04:59:30.250000Z,2027-07-04T04:59:30.250000Z,2027-01-05T13:59:30.250000Z\n",
		"&format=sheet&sheet_zone=America/New_York": "t,summer,wall\n" +
			"2027-01-04 23:59:30.25-05:00,2027-07-04 00:59:30.25-04:00,2027-01-05 13:59:30.25\n",
	} {
		if got, _ := p.get(query, params); !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", params, got, want)
		}
	}

	for _, q := range []url.Values{{"format": {"sheet"}, "sheet_zone": {"Mars"}}, {"format": {"csv"}, "sheet_zone": {"UTC"}}} {
		if _, err := readFormat(q, ""); err == nil {
			t.Errorf("%s is accepted", q.Encode())
		}
	}
}

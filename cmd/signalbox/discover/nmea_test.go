package discover

import (
	"slices"
	"strings"
	"testing"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/trial"
	"signalbox/edge/decode"
)

func TestSentencesOfAReceiver(t *testing.T) {
	const (
		rmc = "bus/b1/gps $GPRMC,060#00.00,A,6009.12#0,N,02456.35#0,E,1#.2,84.1,170326,,,A"
		gga = "bus/b1/gps $GPGGA,060#00.00,6009.12#0,N,02456.35#0,E,1,08,1.2,23.#,M,,M,,"
	)
	for _, c := range []struct {
		lines        []string
		format, time string
	}{
		{[]string{rmc, "bus/b1/gps $GPGSV,3,1,1#"}, model.NMEA, "$.time"},
		{[]string{rmc + ",BUS1"}, "csv", ""},
		{[]string{rmc, gga}, model.NMEA, "$.clock"},
		{[]string{"bus/b1/gps $GPRMC,,V,,,,,,,,,,N*53"}, model.NMEA, "$.clock"},
		{[]string{rmc, "bus/b1/gps $WIMWV,21#.8,R,0.1,K,A"}, "csv", "received"},
	} {
		f := found(t, rounds(c.lines...), Options{})
		m := f.Drafts[0].Mapping()
		if m.Format != c.format || c.time != "" && m.Time.From != c.time || len(f.Losses) > 0 || c.format == model.NMEA && (!slices.Equal(rowCounts(t, f), []int{1}) || len(traits.Positions(f.Streams[0])) != 2) {
			t.Errorf("%q: lost %v\n%s", c.lines, f.Losses, f.EdgeYAML())
		}
	}
}

func TestABusWithoutAFixStillSends(t *testing.T) {
	const none = " $GPRMC,,V,,,,,,,,,,N"
	heard := rounds("bus/b1/gps $GPRMC,060#00.00,A,6009.12#0,N,02456.35#0,E,1#.2,84.1,170326,,,A", "bus/b2/gps"+none)
	f := afterwards(t, heard, "bus/b1/gps"+none, "bus/b2/gps"+none)
	if got, s := activeRules(f), f.Streams[0]; got != "GpsLatitudeGone" || s.MeasuringSQL != "" || s.MainValue().Name != "speed_kmh" {
		t.Error(got, f.RulesYAML())
	}
}

func TestAnotherSentenceIsNamedAndCanBeRead(t *testing.T) {
	heard := rounds("gps $GPRMC,,V,,,,,,,,,,N", "gps $GPHDT,12#.5,T")
	f := found(t, heard, Options{})
	if !strings.Contains(f.Explain(), "$GPHDT are not read") {
		t.Error(f.Explain())
	}
	own := decode.Mapping{Topic: "gps", Format: "csv", Stream: "compass", Where: "@[0]=='$GPHDT'", Columns: []decode.Column{{Name: "heading", From: "$[1]"}}}
	tried, err := trial.Decode([]decode.Mapping{f.Drafts[0].Mapping(), own}, heard, start, func(string) bool { return false }, nil)
	if err != nil || len(tried.Batches) != len(heard) || tried.Batches[1].Schema.Name != "compass" {
		t.Error(tried, err)
	}
}

func TestATopicForEachSentence(t *testing.T) {
	var lines []string
	for _, bus := range []string{"bus/b1/", "bus/b2/"} {
		lines = append(lines, bus+"GPRMC $GPRMC,060#00.00,A,6009.12#0,N,02456.35#0,E,1#.2,84.1,170326,,,A", bus+"gga $GPGGA,060#00.00,6009.12#0,N,02456.35#0,E,1,08,1.2,23.#,M,,M,,", bus+"GPGSV $GPGSV,3,1,1#")
	}
	if f := found(t, rounds(lines...), Options{}); !slices.Equal(rowCounts(t, f), []int{2}) || strings.Contains(f.EdgeYAML(), "/+") {
		t.Error(f.EdgeYAML())
	}
}

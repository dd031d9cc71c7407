package endpoint

import (
	"fmt"
	"strings"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine/ddl"
)

func TestInfluxDBStoresTextWithEscapedLineBreaks(t *testing.T) {
	suite.Part(t, "influxdb")
	influx := devservices.InfluxDB(t)
	influx.Query("", "CREATE DATABASE fleet")

	rows := []string{"a:two\nlines", "b:tab\tand\r\n", `c\n:C\new\table\`, "d e,f=g:\"quoted\\\"\n# é", "h:\\\n", "i:plain"}
	b := events(ddl.LineProtocol, 1, rows...)
	b.Table.Point = ddl.Point{Time: "time", Tags: []string{"van"}}
	if err := write(t, open(t, Options{URL: influx.URL + "/write?db=fleet"}), b); err != nil {
		t.Fatal(err)
	}

	stored := map[string]bool{}
	for _, point := range influx.Query("fleet", "SELECT van::tag, event::field FROM events") {
		stored[fmt.Sprintf("%s:%s", point[1], point[2])] = true
	}
	for _, text := range rows {
		if !stored[strings.ReplaceAll(text, "\n", `\n`)] {
			t.Errorf("InfluxDB lacks %q, and has %#v", text, stored)
		}
	}
}

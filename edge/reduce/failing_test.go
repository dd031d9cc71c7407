package reduce

import (
	"strings"
	"testing"

	"signalbox/edge/reduce/reducesql"
)

func TestAFailureRunEndsByASampleThatSucceeds(t *testing.T) {
	queries := []string{
		"SELECT time, id, 6 DIV v AS n FROM STREAM can",
		"SELECT window.start AS time, id, max(6 DIV v) AS n" + fromCAN + "GROUP BY window(time, '10 seconds'), id",
		"SELECT window.start AS time, id, 6 DIV max(v) AS n" + fromCAN + "GROUP BY window(time, '10 seconds'), id",
	}
	// Each character is an hour, in which the tank sends 0, which fails, or 1, or nothing. A ! wants a problem after it.
	for hours, want := range map[string]string{
		"10000":         "...!!",
		"00011":         "..!?.",
		"010101010":     ".........",
		"0--------0111": ".............",
		"000---0":       "..!!!.!",
	} {
		for _, query := range queries {
			g := newLateRig(t, 1, reducesql.LateDrop, canSQL+table("t", query))
			for i, value := range hours {
				g.send(reading{g.now, "pump", 1}, reading{g.now + 1, "pump", 1})
				if value != '-' {
					g.send(reading{g.now, "tank", int64(value - '0')})
				}
				g.wait(30)
				g.powerCut(0)
				g.learn()
				g.wait(1)

				var devices []string
				for _, run := range g.View().Failing {
					if run.Lasts(g.now) {
						devices = append(devices, run.Device)
					}
				}
				if got := strings.Join(devices, ","); (want[i] == '!' && got != "tank") || (want[i] == '.' && got != "") {
					t.Errorf("%s, hour %d of %s: failing devices %q", query, i, hours, got)
				}
				g.wait(3569)
			}
		}
	}
}

func TestADeviceNameThatTheSQLHasChangedIsNotTrusted(t *testing.T) {
	g := newLateRig(t, 1, reducesql.LateDrop, canSQL+table("t",
		"SELECT window.start AS time, id, 6 DIV max(v) AS n FROM (SELECT time, upper(id) AS id, v"+fromCAN+") "+
			"GROUP BY window(time, '10 seconds'), id"))
	for _, value := range []int64{0, 1, 1, 0, 1, 1, 0} {
		g.wait(3600)
		g.send(reading{g.now, "tank", value})
		g.wait(30)
	}

	for _, run := range g.View().Failing {
		if run.Lasts(g.now) {
			t.Errorf("%+v", run)
		}
	}
	if g.View().Failed != 3 {
		t.Error(g.View().Losses)
	}
}

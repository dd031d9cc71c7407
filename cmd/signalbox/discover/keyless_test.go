package discover

import (
	"slices"
	"strings"
	"testing"

	"signalbox/edge/decode"
	"signalbox/engine/ddl"
)

func TestAGatewayAmongItsDevices(t *testing.T) {
	for _, c := range []struct {
		reading, other string
		rows           []int
	}{
		{`{"sensor":"WHO","temp":4.#}`, `{"event":"boot"}`, []int{4, 1}},
		{`{"sensor":"WHO","temp":4.#,"ts":NOW}`, `{"cpu":1.#,"uptime":7#0,"ts":NOW}`, []int{4, 1}},
		{`{"type":"data","device_id":"WHO","values":{"level":4.#},"rssi":-6#}`, `{"type":"alive","heap":7#00,"rssi":-5#}`, []int{4, 1}},
		{`{"type":"data","sensor":"WHO","temp":4.#}`, `{"type":"alive","uptime":7#0}`, []int{4, 1}},
		{`{"sensor":"WHO","temp":4.#}`, `{"links":[{"sensor":"a1","rssi":-6#},{"sensor":"a2","rssi":-8#}]}`, []int{4, 2}},
		{`{"sensor":"WHO","temp":4.#}`, `{"temp":9.#,"uptime":7#0}`, []int{5}}, // a device that has lost its name
	} {
		lines := []string{"plant/data " + c.other}
		for _, who := range []string{"a1", "a2", "a3", "a4"} {
			lines = append(lines, "plant/data "+strings.Replace(c.reading, "WHO", who, 1))
		}
		heard := rounds(lines...)
		if f := found(t, heard, Options{}); !slices.Equal(rowCounts(t, f), c.rows) || len(f.Losses) > 0 {
			t.Errorf("%s: %v rows, want %v; lost %v", c.other, rowCounts(t, f), c.rows, f.Losses)
		}
		if f := found(t, heard[:len(lines)], Options{}); !slices.Equal(rowCounts(t, f), c.rows) {
			t.Errorf("%s, heard once: %v rows, want %v", c.other, rowCounts(t, f), c.rows)
		}
	}
}

func TestALastWillStaysWithTheDeviceOfItsTopic(t *testing.T) {
	heard := rounds(`shop/f1 {"id":"f1","temp":4.#}`, `shop/f2 {"id":"f2","temp":5.#}`)
	f := found(t, append(heard, rounds(`shop/f2 {"status":"offline"}`)[5]), Options{})
	if got := rowCounts(t, f); !slices.Equal(got, []int{2}) {
		t.Error(got)
	}
}

func TestAGatewayAndItsDevicesGainTheMembersOfEachOther(t *testing.T) {
	f := found(t, rounds(`up {"sensor":"a1","temp":4.#}`, `up {"sensor":"a2","temp":5.#}`, `up {"battery":9#}`), Options{})
	h := Folder{Dir: t.TempDir(), Mappings: []decode.Mapping{f.Drafts[0].Mapping(), f.Drafts[1].Mapping()}}
	h.Files = []ddl.File{{Name: "pipeline.sql", Text: f.PipelineSQL()}}
	more, err := h.NewFields(rounds(`up {"sensor":"a1","temp":4.#,"battery":2#}`, `up {"battery":9#,"temp":55.#}`), Options{Now: start})
	if err != nil || more == nil || len(more.Drafts) != 2 {
		t.Fatal(more, err)
	}
	for _, added := range more.Drafts {
		if !added.HasColumn(map[string]string{"@.sensor": "battery", "!@.sensor": "temp"}[added.Where]) {
			t.Errorf("%+v", added.Mapping())
		}
	}
}

func TestTheStartOfAGatewayIsNotMissed(t *testing.T) {
	for _, c := range []struct {
		other  string
		times  int
		missed bool
	}{{`up {"uptime":9#,"fw":"2.1"}`, 2, false}, {`up {"uptime":9#}`, 6, true}, {`up {"mac":"a4c1380a1b2c","level":3.#}`, 1, true}} {
		f := found(t, append(rounds(`up {"sensor":"a1","temp":4.#}`, `up {"sensor":"a2","temp":5.#}`), rounds(c.other)[:c.times]...), Options{})
		if strings.Contains(f.RulesYAML(), "OtherSilent\n") != c.missed {
			t.Error(c, f.RulesYAML())
		}
	}
}

package discover

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/edge/recording"
)

// oneTopic has forty devices send on one topic, each some times in its period and at a moment of its own. The payload has a place for its number.
func oneTopic(payload string, period time.Duration, times int) (out []recording.Message) {
	random := rand.New(rand.NewPCG(4, 0))
	order, gaps := random.Perm(40), random.Perm(40)
	for i := range 40 * times {
		at := start.Add(period*time.Duration(i)/40 + period*time.Duration(gaps[i%40])/2000)
		out = append(out, recording.Message{Topic: "shop/kylma", Payload: fmt.Appendf(nil, `{`+payload+`,"temp":%.1f}`, order[i%40]+1, -16-float64(order[i%40])/8), At: at})
	}
	return out
}

// A device that has sent once has its row. A question comes only where the name of the column leaves a doubt.
func TestDevicesThatSentOnce(t *testing.T) {
	for payload, asked := range map[string]bool{
		`"freezer":"F%02d"`: false, `"device_id":"dev-%d"`: false, `"mac":"A4:C1:38:00:00:%02X"`: false, `"sn":"2024%06d"`: false, `"id":"box%d"`: false,
		`"id":%d`: true, `"kaappi":"K%d"`: true, `"src":%d`: true, `"i":"3569380356041%02d"`: true,
	} {
		f, err := Find(oneTopic(payload, time.Minute, 1), Options{})
		if err != nil {
			t.Fatal(payload, err)
		}
		if rows := newest(t, f); len(rows) != 40 || len(notes(f)) > 0 != asked {
			t.Errorf("%s: %d rows for the key %q, and named is %q", payload, len(rows), f.Streams[0].Keys(), notes(f))
		}
	}
}

// The numbers of the messages of one device make no rows, however short the time is.
func TestNumbersOfMessagesAreNoDevices(t *testing.T) {
	messages := rounds(`vat/v1 {"id":70#,"temp":21.#}`, `vat/v2 {"id":90#,"temp":11.#}`)
	for _, n := range []int{4, 6, 12} {
		f, err := Find(messages[:n], Options{})
		if err != nil || len(newest(t, f)) != 2 {
			t.Errorf("%d messages: %v\n%s", n, err, f.PipelineSQL())
		}
	}
}

// A device is silent by its own pace, and not by that of a topic that it shares.
func TestSilenceOfDevicesOnOneTopic(t *testing.T) {
	for times, want := range map[int]time.Duration{1: alerts.OverAnHour, 3: 2 * time.Hour} {
		f, err := Find(oneTopic(`"freezer":"F%02d"`, 15*time.Minute, times), Options{})
		if err != nil {
			t.Fatal(err)
		}
		if have := alerts.Silence(f.Streams[0]); have != want || !strings.Contains(f.RulesYAML(), prose.Duration(want)) {
			t.Errorf("heard %d times: silent after %v, want %v\n%s", times, have, want, f.RulesYAML())
		}
	}
}

// What a minute does not show is asked about.
func TestDoubtsOfOneMinute(t *testing.T) {
	for want, lines := range map[string][]string{
		"each value of column `vin`": {`line/st1 {"vin":"WX1Z7159","nm":41.5}`,
			`line/st2 {"vin":"WX1Z9196","nm":40.5}`, `line/st1 {"vin":"WX1Z6857","nm":41.7}`,
			`line/st2 {"vin":"WX1Z5717","nm":40.7}`},
		"(e.g. `good`, `leaking`": {`traps/t1/good {"inlet":153.5,"db":34}`,
			`traps/t2/good {"inlet":151.5,"db":33}`, `traps/t1/leaking {"inlet":172.5,"db":38}`,
			`traps/t2/leaking {"inlet":171.5,"db":39}`},
		"when `教室` = `体育館`": {`school/env {"教室":"1年B組","温度":15.7}`,
			`school/env {"教室":"体育館","温度":17.1}`, `school/env {"教室":"1年A組","温度":15.5}`},
		"`timepoint` (e.g. 46098.2501)": {`vat/v1 {"timepoint":46098.2501,"sg":1.04}`},
		"`secs_since_report` (e.g. 14) seems to say how old": {`stop/all {"time":NOW,"vehicle":[{"id":"B17",` +
			`"secsSinceReport":14,"kmh":31.5},{"id":"B22","secsSinceReport":2,"kmh":12.5}]}`},
		"each value of column `plate`": {`gate/read {"plate":"WX32HLB","sure":0.92}`,
			`gate/read {"plate":"WV58DHF","sure":0.81}`},
		"holds only a timestamp (field " +
			"`@.time`)": {`gen/g1 {"all":[{"engine":[{"rpm":7.5}]},{"clock":[{"time":NOW}]}]}`},
		"measurement may be in column `pvm` (e.g. 17.3.2026)": {`sauna/s1 {"pvm":"17.3.2026","lampotila":48.4}`},
	} {
		f, err := Find(rounds(lines...)[:len(lines)], Options{})
		if err != nil || !strings.Contains(strings.Join(notes(f), "\n"), want) {
			t.Errorf("%v: want %q, named is %q", err, want, notes(f))
		}
	}
}

// A longer time of listening settles what a minute leaves open.
func TestFourRoundsNeedNoQuestion(t *testing.T) {
	f, err := Find(oneTopic(`"id":%d`, time.Minute, 4), Options{})
	if err != nil || len(newest(t, f)) != 40 || len(notes(f)) > 0 {
		t.Errorf("%v, named is %q", err, notes(f))
	}
}

// A count that was heard once has the time of its end.
func TestTheEndOfOneCountIsItsTime(t *testing.T) {
	f, err := Find(rounds(`door/d1 {"start_time":OLD,"end_time":NOW,"entered":3}`)[:1], Options{})
	if err != nil || f.Drafts[0].Time.From != "$.end_time" {
		t.Errorf("%v\n%s", err, f.EdgeYAML())
	}
}

package discover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/recording"
)

// fleet makes the messages of devices whose number is known, however they are named and whenever they send.
func (w world) fleet() (messages []recording.Message, devices int, about string) {
	devices, rounds := 2+w.IntN(9), 1+w.IntN(7)
	member := w.pick("id", "device", "name", "room", "bus", "sn", "deviceToken", "src", "wer")
	form := w.pick("%d", `"F%02d"`, `"A4C138%06X"`, "words")
	place, pace := w.pick("topic", "member", "gateways"), w.pick("burst", "even", "random")
	extra := w.pick("none", "mode", "signal", "probe", "direction", "tank", "msg_id", "channel")
	rooms := strings.Fields("attic cellar porch shed study lobby larder hall garage loft")
	for round := range rounds {
		for d := range devices {
			if round == rounds-1 && round > 0 && w.IntN(2) == 0 { // nobody listened any more
				continue
			}
			name := `"` + rooms[d] + `"`
			if form != "words" {
				name = fmt.Sprintf(form, 11+d*7)
			}
			more := map[string]any{
				"none": 1, "mode": w.pick(`"eco"`, `"boost"`), "signal": 70 + w.IntN(4), "probe": 60 + 10*d + round, "direction": w.pick(`"in"`, `"out"`),
				"tank": w.pick(`"full"`, `"empty"`), "msg_id": round*devices + d, "channel": 868100000 + 200000*w.IntN(3),
			}[extra]
			topic, who := "farm/up", fmt.Sprintf("%q:%s,", member, name)
			if place == "topic" {
				topic, who = "farm/"+strings.Trim(name, `"`)+"/up", ""
			} else if place == "gateways" {
				topic = fmt.Sprintf("farm/gw%d/up", d%2)
			}
			after := map[string]int{"burst": 700 * d, "even": 60000 * d / devices, "random": w.IntN(50000)}[pace]
			payload := fmt.Appendf(nil, `{%s"temp":%.2f,"hum":%.1f,%q:%v}`, who, 4+3*float64(d)+w.Float64()/3, 30+4*float64(d)+w.Float64(), extra, more)
			messages = append(messages, recording.Message{Topic: topic, Payload: payload, At: time.UnixMilli(1767247205000 + int64(60000*round+after))})
		}
	}
	slices.SortStableFunc(messages, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	return messages, devices, fmt.Sprintf("%d devices, up to %d rounds, %s %s in %s, %s, beside %s", devices, rounds, member, form, place, pace, extra)
}

// A fleet has a row for each device, or its key is asked about. That is rarely needed.
func TestFleetsHaveTheirRowsOrAQuestion(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	fleets, wrong, asked := 3**seeds, 0, 0
	for seed := range fleets {
		messages, devices, about := world{rand.New(rand.NewPCG(uint64(seed), 25))}.fleet()
		f, err := Find(messages, Options{})
		if err != nil {
			t.Fatal(seed, err)
		}
		rows, err := f.Engine.Query("SELECT * FROM " + f.Streams[0].Name + model.NowTable)
		if err != nil {
			t.Fatal(seed, err)
		}
		right := rows.Len == devices && len(f.Streams) == 1
		if !right && len(notes(f)) == 0 {
			t.Errorf("seed %d (%s): %d rows for the key %q, and nothing is asked", seed, about, rows.Len, f.Streams[0].Keys())
		}
		if !right {
			wrong++
		} else if len(notes(f)) > 0 {
			asked++
		}
	}
	t.Logf("of %d fleets, %d have wrong rows, and %d others a question", fleets, wrong, asked)
	if wrong*20 > fleets || asked*4 > fleets {
		t.Error("that is too many")
	}
}

func TestALostFixLeavesTheOtherValuesNew(t *testing.T) {
	later := start.Add(2 * time.Hour).Unix()
	f := afterwards(t, rounds(`tram/t1 {"timestamp":NOW,"gps":{"lat":50.1#,"lon":8.6#,"fixTime":NOW},"temp":20.#}`),
		fmt.Sprintf(`tram/t1 {"timestamp":%d,"gps":{"lat":50.15,"lon":8.65,"fixTime":%d},"temp":31.5}`, later, start.Unix()+300))
	if got := activeRules(f); got != "TramLatGone" {
		t.Errorf("%q\n%s", got, f.PipelineSQL())
	}
}

func TestAReaderOfSensorsIsNoPartOfTheirKey(t *testing.T) {
	const cow = `cattle/reader%d/bolus {"earTag":"DE09123400%d","temp":39.#}`
	f := found(t, rounds(fmt.Sprintf(cow, 1, 1), fmt.Sprintf(cow, 1, 2), fmt.Sprintf(cow, 2, 3)), Options{})
	if got := fmt.Sprint(f.Streams[0].Keys()); got != "[ear_tag]" {
		t.Error(got)
	}
}

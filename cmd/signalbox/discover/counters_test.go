package discover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/alerts"
	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/recording"
)

// buses stop now and then, and some of their doors count. doors is how many have done so.
func (w world) buses() (out []recording.Message, doors int) {
	ways := strings.Fields(w.pick("in out", "boarding alighting", "boarded alighted", "passengersIn passengersOut", "ons offs"))
	door, doorAs := w.pick("door", "doorId", "door_no"), w.pick("%d", `"%d"`, `"D%d"`)
	stop := w.pick(`"stop_id":"S%d",`, `"stop":%d,`, `"stopId":%d,"route":"7",`, `"seq":%d,`)
	head := w.pick("fleet/bus%d/apc {", `fleet/apc {"vehicle":471%d,`, `apc {"bus_id":"B-%d",`, `counts {"vehicleId":"471%d",`)
	inList, heard, seen := w.IntN(3) == 0, []int{60, 300, 900}[w.IntN(3)], map[[2]int]bool{}
	for bus := range 2 + w.IntN(6) {
		for at, n := w.IntN(40), 0; at < heard; at, n = at+40+w.IntN(90), n+1 {
			var counts []string
			for d := 1; d <= 3; d++ {
				if in := w.IntN(7); d == 1 || w.IntN(4) > 0 {
					counts = append(counts, fmt.Sprintf("%q:"+doorAs+",%q:%d,%q:%d", door, d, ways[0], in, ways[1], w.IntN(7)))
					seen[[2]int{bus, d}] = true
				}
			}
			if inList {
				counts = []string{`"doors":[{` + strings.Join(counts, "},{") + "}]"}
			}
			for i, c := range counts {
				topic, payload, _ := strings.Cut(fmt.Sprintf(head+stop, bus, 100*(bus%2)+n)+c+"}", " ")
				out = append(out, recording.Message{Topic: topic, Payload: []byte(payload), At: start.Add(time.Duration(1000*(at+2*i)+w.IntN(2000)) * time.Millisecond)})
			}
		}
	}
	slices.SortStableFunc(out, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	return out, len(seen)
}

func TestEachDoorOfABusHasARow(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	summed := 0
	for seed := range uint64(*seeds) {
		messages, doors := world{rand.New(rand.NewPCG(seed, 7))}.buses()
		f := found(t, messages, Options{})
		s := f.Streams[slices.IndexFunc(f.Streams, func(s *model.Stream) bool { return traits.PassengerCounts(s) != nil })]
		if rows := rowsWhere(t, f, s.Name+model.NowTable); rows != doors || len(s.Keys()) != 2 || strings.Count(f.RulesYAML(), "absent_for: 96h") != len(f.Streams) {
			t.Errorf("seed %d: %d rows by %v for %d doors, silent after %v. %d messages such as %s %s", seed, rows, s.Keys(), doors, alerts.Silence(s), len(messages), messages[0].Topic, messages[0].Payload)
		}
		summed += min(1, strings.Count(f.PipelineSQL(), "_sum"))
	}
	if summed*2 < *seeds { // the others were heard too briefly
		t.Errorf("%d of %d have sums", summed, *seeds)
	}
}

func TestWhatIsNoDoorOfACounter(t *testing.T) {
	for _, line := range []string{`shop/s1 {"door":"open","in":10#,"out":9#}`, `shop/s1 {"door":0,"in":10#,"out":9#}`, `shop/s1 {"door":1,"temp_in":2#,"temp_out":1#}`} {
		f := found(t, rounds(line), Options{})
		if s := f.Streams[0]; slices.Contains(s.Keys(), "door") || s.EventDriven || strings.Contains(f.PipelineSQL(), "_sum") {
			t.Errorf("%s:\n%s", line, f.PipelineSQL())
		}
	}
}

func TestClassesHaveRowsAndAreNotMissed(t *testing.T) {
	f := found(t, rounds(`fleet/bus1 {"counts":[{"class":"adult","in":#,"out":1}]}`, `fleet/bus2 {"counts":[{"class":"pram","in":1,"out":0},{"class":"adult","in":#,"out":2}]}`), Options{})
	if got := f.Streams[0].Keys(); !slices.Equal(got, []string{"bus", "class"}) || !strings.Contains(f.RulesYAML(), "by: [bus]\n        absent_for") {
		t.Error(got, f.RulesYAML())
	}
}

// What only looks like a counter on a bus, or like a parked one, keeps its rows and its short alert for silence.
func TestWhatDoesNotRest(t *testing.T) {
	for _, line := range []string{
		`train/counts {"station":"N@","entries":@#,"exits":#}`,
		`counts {"bus_stop_id":"S10@","in":@#,"out":#}`,
		`counts {"station_id":"P@","in":@#,"out":#,"vehicles":10#}`,
		`fleet/van@ {"in":1,"out":0,"temperature":-20.#}`,
		`plant/bus/@ {"in":1#,"out":3}`,
		`fleet/bus@ {"lat":52.@#,"lon":13.#,"stop":#,"in":#,"out":3}`,
		`fleet/van@ {"ignition":true,"temperature":-20.#}`,
		`fleet/van@ {"ignition":false,"volts":12.#}`,
		`house/boiler@ {"ignition":true,"temperature":60.#}`,
	} {
		f := found(t, rounds(strings.ReplaceAll(line, "@", "1"), strings.ReplaceAll(line, "@", "2")), Options{})
		if !slices.Equal(rowCounts(t, f), []int{2}) || !strings.Contains(f.RulesYAML(), "absent_for: 5m") {
			t.Errorf("%s: %v rows\n%s", line, rowCounts(t, f), f.RulesYAML())
		}
	}
}

func TestTotalsAreNotSummed(t *testing.T) {
	messages := rounds(`shop/s1 {"in":10#,"out":9#}`)
	for i := range messages {
		messages[i].At = start.Add(time.Duration(17*i*i) * time.Second)
	}
	if f := found(t, messages, Options{}); !f.Streams[0].EventDriven || strings.Contains(f.PipelineSQL(), "_sum") {
		t.Error(f.PipelineSQL())
	}
}

func TestWhatMeasuresAroundACounterDoesNotRest(t *testing.T) {
	const message = ` {"temperature":-20.#,"humidity":4#.5,"volts":12.#,"doors":[{"door":1,"in":#,"out":1},{"door":2,"in":2,"out":#}]}`
	f := found(t, rounds("fleet/van1"+message, "fleet/van2"+message), Options{})
	if !strings.Contains(f.RulesYAML(), "absent_for: 5m") {
		t.Error(f.RulesYAML())
	}
}

// The sums of all minutes are the people who got on, as they stand in the messages.
func TestSumsOfMinutesAddUp(t *testing.T) {
	var messages []recording.Message
	random, want := rand.New(rand.NewPCG(3, 4)), 0
	for stop := range 40 {
		at, in := start.Add(time.Duration(25*stop+random.IntN(20))*time.Second), random.IntN(9)
		payload := fmt.Appendf(nil, `{"stop":%d,"door":%d,"boarding":%d,"alighting":%d}`, 100+stop, 1+random.IntN(2), in, random.IntN(9))
		messages, want = append(messages, recording.Message{Topic: fmt.Sprintf("fleet/bus%d/apc", stop%2), Payload: payload, At: at}), want+in
	}
	last := messages[0] // ends the other minutes
	last.At, last.Payload = start.Add(time.Hour), []byte(`{"stop":1,"door":1,"boarding":0,"alighting":0}`)
	f := found(t, append(messages, last), Options{})
	b, err := f.Engine.Query("SELECT cast(sum(boarding_sum) AS BIGINT) FROM " + f.Streams[0].Name + model.MeanTable)
	if err != nil {
		t.Fatal(err, f.PipelineSQL())
	}
	if got := flat(cells(b)); got[0] != fmt.Sprint(want) {
		t.Errorf("%s people got on, want %d", got[0], want)
	}
}

func TestCountsAtAnEvenPaceAreSummedIfEachIsOfAnotherStop(t *testing.T) {
	for repeats, want := range map[int]bool{1: true, 2: false} {
		var messages []recording.Message
		for n := range 20 {
			stop := n / repeats
			payload := fmt.Appendf(nil, `{"stop_id":"S%d","boarding":%d,"alighting":%d}`, stop, 7-stop%4, stop%3)
			messages = append(messages, recording.Message{Topic: "fleet/bus1/apc", Payload: payload, At: start.Add(time.Duration(n) * time.Minute)})
		}
		if text := found(t, messages, Options{}).PipelineSQL(); strings.Contains(text, "boarding_sum") != want {
			t.Errorf("%d messages a stop:\n%s", repeats, text)
		}
	}
}

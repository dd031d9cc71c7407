package discover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/signalbox/discover/internal/check"
	"signalbox/deploy/dev/suite"
	"signalbox/edge/recording"
)

const fleetPace = 10 * time.Second

// pacedFleet makes a minute or more of devices that keep their pace, each with a number that could be taken for a name.
func (w world) pacedFleet() (messages []recording.Message, devices int, about string) {
	devices, rounds := []int{1, 2, 3, 5, 12, 40}[w.IntN(6)], 6+w.IntN(4)
	member, form := w.pick("did", "nAdr", "room", "wer", "id", "kb"), w.pick("%d", `"F%02d"`, `"A4C138%06X"`)
	place, turns := w.pick("topic", "topic", "member", "gateways"), w.pick("burst", "even", "own")
	extra, moves, apart := w.pick("Wh", "buffer", "sensor", "cell1", "gear", "zone"), w.pick("counts", "drifts"), 3*w.IntN(2)
	for d := range devices {
		name, n := fmt.Sprintf(form, 11+d*7), 20+w.IntN(5)
		after := map[string]time.Duration{"burst": time.Duration(d) * 90 * time.Millisecond, "even": fleetPace * time.Duration(d) / time.Duration(devices), "own": time.Duration(w.Int64N(int64(fleetPace)))}[turns]
		topic, who := "farm/up", fmt.Sprintf("%q:%s,", member, name)
		if place == "topic" {
			topic, who = fmt.Sprintf("farm/F%02d/up", d), ""
		} else if place == "gateways" {
			topic = fmt.Sprintf("farm/gw%d/up", d%2)
		}
		for round := range rounds {
			n += map[string]int{"counts": w.IntN(3) / 2, "drifts": w.IntN(3) - 1}[moves]
			payload := fmt.Appendf(nil, `{%s"temp":%.2f,"amps":%.2f,%q:%d}`, who, 4+float64(apart*(d%9))+w.Float64()/3, float64(n)+w.Float64()/9, extra, n)
			at := start.Add(fleetPace*time.Duration(round) + after + time.Duration(w.IntN(20))*time.Millisecond)
			messages = append(messages, recording.Message{Topic: topic, Payload: payload, At: at})
		}
	}
	slices.SortStableFunc(messages, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	return messages, devices, fmt.Sprintf("%d devices %d apart, %s %s in %s, %s, %s %s", devices, apart, member, form, place, turns, extra, moves)
}

// networks are what happens to messages on their way.
var networks = map[string]func(world, []recording.Message) []recording.Message{
	"good": func(_ world, sent []recording.Message) []recording.Message { return sent },
	"loses a tenth": func(w world, sent []recording.Message) []recording.Message {
		return slices.DeleteFunc(sent, func(recording.Message) bool { return w.IntN(10) == 0 })
	},
	"stalls once": func(w world, sent []recording.Message) []recording.Message {
		from := sent[w.IntN(len(sent))].At
		for i, m := range sent {
			if since := m.At.Sub(from); since >= 0 && since < fleetPace/2 {
				sent[i].At = from.Add(fleetPace/2 - (fleetPace/2-since)/100)
			}
		}
		return sent
	},
	"retains": func(w world, sent []recording.Message) (heard []recording.Message) {
		begins := start.Add(fleetPace + time.Duration(w.Int64N(int64(fleetPace))))
		for _, m := range sent {
			if m.At.Before(begins) {
				heard = slices.DeleteFunc(heard, func(o recording.Message) bool { return o.Topic == m.Topic })
				m.At, m.Retained = begins, true
			}
			heard = append(heard, m)
		}
		return heard
	},
}

// Lost, late and retained messages hardly change what is taken for a device.
func TestFleetsOnBadNetworks(t *testing.T) {
	suite.Slow(t)
	for name, network := range networks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleets, wrong := *seeds, 0
			for seed := range fleets {
				w := world{rand.New(rand.NewPCG(uint64(seed), 26))}
				sent, devices, about := w.pacedFleet()
				f, err := Find(network(w, sent), Options{Now: start})
				if err != nil {
					t.Fatal(seed, err)
				}
				rows, err := check.RowCount(f.Engine, f.Streams[0])
				if err != nil {
					t.Fatal(seed, err)
				}
				if rows == devices {
					continue
				}
				wrong++
				t.Logf("seed %d (%s): %d rows for the key %q", seed, about, rows, f.Streams[0].Keys())
				if len(notes(f))+len(f.Guesses) == 0 {
					t.Errorf("seed %d: nothing is asked", seed)
				}
			}
			if t.Logf("%s: %d of %d fleets have wrong rows", name, wrong, fleets); wrong*12 > fleets {
				t.Error("that is too many")
			}
		})
	}
}

// eachNetwork counts the seeds for which something holds of eight rounds of messages, and wants it to be between two shares of them.
func eachNetwork(t *testing.T, least, most float64, senders func(world) []func() string, holds func(*Plan) bool) {
	t.Helper()
	for name, network := range networks {
		n := 0
		for seed := range *seeds {
			w := world{rand.New(rand.NewPCG(uint64(seed), 27))}
			var sent []recording.Message
			for _, line := range senders(w) {
				first := start.Add(time.Duration(w.Int64N(int64(fleetPace))))
				for round := range 8 {
					topic, payload, _ := strings.Cut(line(), " ")
					sent = append(sent, recording.Message{Topic: topic, Payload: []byte(payload), At: first.Add(fleetPace*time.Duration(round) + time.Duration(w.IntN(20))*time.Millisecond)})
				}
			}
			slices.SortStableFunc(sent, func(x, y recording.Message) int { return x.At.Compare(y.At) })
			f, err := Find(network(w, sent), Options{Now: start})
			if err != nil {
				t.Fatal(seed, err)
			}
			if holds(f) {
				n++
			}
		}
		if t.Logf("%s: %d of %d", name, n, *seeds); float64(n) < least*float64(*seeds) || float64(n) > most*float64(*seeds) {
			t.Errorf("%s: want a share from %v to %v", name, least, most)
		}
	}
}

func saysSeveral(f *Plan) bool {
	return strings.Contains(f.Explain(), "devices took turns") || strings.Contains(f.Explain(), "arrive in bursts of")
}

func TestDevicesWithoutNamesAreNoticed(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	eachNetwork(t, 0.95, 1, func(w world) (out []func() string) {
		for d := range []int{2, 3, 6, 20}[w.IntN(4)] {
			out = append(out, func() string {
				return fmt.Sprintf(`shop/cold {"temp":%.1f,"door":"shut"}`, -24+2*float64(d)+w.Float64()/4)
			})
		}
		return out
	}, saysSeveral)
}

func TestNoiseIsNoSecondDevice(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	eachNetwork(t, 0, 0.03, func(w world) (out []func() string) {
		for d := range 10 {
			out = append(out, func() string { return fmt.Sprintf(`saws/saw%d {"power":%.1f,"mode":"run"}`, d, 100*w.Float64()) })
		}
		return out
	}, saysSeveral)
}

// What sends by the clock keeps its alert for silence, although it measures nothing.
func TestALostMessageLeavesTheAlertForSilence(t *testing.T) {
	suite.Slow(t)
	t.Parallel()
	eachNetwork(t, 0.95, 1, func(world) []func() string {
		return []func() string{func() string { return `shop/gate1 {"lock":"shut","mode":"night"}` }}
	}, func(f *Plan) bool { return strings.Contains(f.RulesYAML(), "\n        absent_for: 5m") })
}

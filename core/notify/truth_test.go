package notify_test

import (
	"fmt"
	"math/rand/v2"
	"mime"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

// shop has freezers that become warm and fall silent as they like, and somebody who silences, acknowledges and closes alerts.
type shop struct {
	*world
	r      *rand.Rand
	e      *engine.Engine
	warm   [8]bool
	silent [8]time.Time
	calm   bool              // all send, and stay as they are
	think  map[string]string // what people think of each freezer
	log    []string
}

func newShop(t *testing.T, seed uint64) *shop {
	r := rand.New(rand.NewPCG(seed, 0))
	receiver := []string{"", ", repeat: 20m", ", quiet: ['00:30-01:30'], time_zone: UTC", ", wait: 0s"}[r.IntN(4)]
	rule := []string{"", ", for: 1m", ", absent_for: 10m", ", keep_firing_for: 5m, resolve: 'celsius < -18'"}[r.IntN(4)]
	s := &shop{world: newWorld(t, "[{name: boss, url: 'ntfy://ntfy.sh/x'"+receiver+"}]"), r: r, e: engine.New(engine.DefaultOptions()), think: map[string]string{}, log: []string{receiver + rule}}
	p, err := s.e.Plan(ddl.Change{SQL: []ddl.File{{Name: "p.sql", Text: "CREATE STREAM freezer (time TIMESTAMP, freezer STRING, celsius DOUBLE) OPTIONS (key 'freezer')"}},
		Rules: []ddl.File{{Name: "r.yaml", Text: "groups: [{name: cold, rules: [{alert: TooWarm, from: freezer, expr: celsius > -15, by: [freezer]" + rule + "}]}]"}}})
	if err == nil {
		err = p.Commit()
	}
	if err != nil {
		t.Fatal(err)
	}
	s.network = phone(s.telephone)
	return s
}

// telephone shows most messages, and says so less often.
func (s *shop) telephone(r *http.Request, body string) (int, string) {
	s.mu.Lock()
	fault := s.r.IntN(8)
	if s.calm {
		fault = 7
	}
	if fault > 2 {
		title, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("Title"))
		if text, _ := new(mime.WordDecoder).DecodeHeader(r.Header.Get("Message")); text != "" { // the body is a picture
			body = strings.ReplaceAll(text, `\n`, "\n")
		}
		s.read(title + "\n" + body)
	}
	s.mu.Unlock()
	switch fault {
	case 0:
		return 502, "<html>Bad Gateway</html>"
	case 1:
		return 200, "<html>Please log in</html>"
	case 2:
		return 429, "90"
	case 3:
		<-r.Context().Done()
	case 4:
		return 504, "Gateway Timeout"
	}
	return 200, "{}"
}

var freezers = regexp.MustCompile(`\bF\d\b`)

// read takes a message as people do: what a heading says is true of the freezers below it.
func (s *shop) read(message string) {
	s.log = append(s.log, time.Now().Format("15:04:05 ")+strings.ReplaceAll(message, "\n", " | "))
	state := ""
	for line := range strings.SplitSeq(message, "\n") {
		switch heading := strings.Contains(line, "TooWarm"); {
		case heading && (strings.HasPrefix(line, "Over: ") || strings.HasPrefix(line, "Came and went")):
			state = "well"
		case heading && strings.HasPrefix(line, "No data: "):
			state = string(alert.NoData)
		case heading:
			state = string(alert.Firing)
		}
		for _, f := range freezers.FindAllString(line, -1) {
			s.think[f] = state
		}
	}
}

// live lets time pass in the shop, in steps of ten seconds. They are between the looks of a receiver: a seed always does the same.
func (s *shop) live(t *testing.T, steps int) {
	time.Sleep(130 * time.Millisecond)
	for range steps {
		s.step(t)
		time.Sleep(10 * time.Second)
	}
}

func (s *shop) step(t *testing.T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	rows := column.NewBatch(&column.Schema{Name: "freezer", Time: 0, Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)}, {Name: "freezer", Type: column.Of(column.String)}, {Name: "celsius", Type: column.Of(column.Double)}}}, len(s.warm))
	for i := range s.warm {
		switch x := s.r.IntN(300); {
		case s.calm:
			s.silent[i] = now
		case x < 3:
			s.warm[i] = x == 0
		case x == 3 && s.r.IntN(3) == 0:
			s.silent[i] = now.Add(time.Duration(s.r.IntN(150)) * time.Minute)
		}
		if !now.Before(s.silent[i]) {
			rows.AppendRow(column.I64(now.UnixMicro()), column.Str(fmt.Sprint("F", i)), column.Datum{F: map[bool]float64{true: -9, false: -20}[s.warm[i]]})
		}
	}
	if !s.calm && s.r.IntN(150) == 0 {
		c := alert.Action{Do: []string{alert.DoSilence, alert.DoSilence, alert.DoAck, alert.DoClose}[s.r.IntN(4)], Match: []string{[]string{"alertname=TooWarm", fmt.Sprint("freezer=F", s.r.IntN(8))}[s.r.IntN(2)]}}
		if c.Do == alert.DoSilence {
			c.For = int64(1+s.r.IntN(40)) * time.Minute.Microseconds()
		}
		done, err := s.e.Act(c, now.UnixMicro())
		s.log = append(s.log, fmt.Sprint(now.Format("15:04:05 "), c.Match, " ", done, err))
	}
	s.index++
	out, err := s.e.Apply(&engine.Input{Index: s.index, Time: now.UnixMicro(), Batches: []engine.StreamBatch{{Stream: "freezer", Rows: rows}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range out.Alerts {
		s.log = append(s.log, fmt.Sprint(now.Format("15:04:05 "), a.Labels[0].Value, " ", a.From, " > ", a.To, " ", a.Reason))
	}
	s.ob.Append(s.index, now.UnixMicro(), nil, out.Alerts)
	s.active, s.silences = s.e.ActiveAlerts(), s.e.Silences()
}

// TestTruth: after hours of faults, of silences and of leaders that come and go, people think of each freezer what is true.
func TestTruth(t *testing.T) {
	suite.Slow(t)
	seeds := []uint64{7, 1, 2}
	if testing.Short() {
		seeds = seeds[:1]
	}
	for _, seed := range seeds {
		bubble.Test(t, func(t *testing.T) {
			s := newShop(t, seed)
			for range 4 {
				s.leads(func() { s.live(t, 150+s.r.IntN(200)) })
			}
			s.set(func() { s.calm = true })
			s.leads(func() { s.live(t, 720) })
			truth := map[string]string{}
			for _, a := range s.active {
				truth[a.Labels[0].Value] = string(a.State)
			}
			for i := range s.warm {
				f := fmt.Sprint("F", i)
				is, think := truth[f], strings.TrimPrefix(s.think[f], "well")
				if is != think {
					t.Errorf("seed %d: %s is %q, people think %q:\n%s", seed, f, is, think, strings.Join(s.log, "\n"))
				}
			}
		})
	}
}

package deliver_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/deploy/dev/testlog"
	"signalbox/sinks"
)

// renewable is a database that may be damaged: the next Write then begins it anew.
type renewable struct {
	ownPlace
	damaged bool
	missing string
	hasGap  bool
}

func (s *renewable) CompleteFrom(sinks.Table) (int64, error) { return 0, nil }

func (s *renewable) NoteGap() error {
	s.hasGap = true
	return nil
}

func (s *renewable) Renew(why string) error {
	s.upTo, s.missing, s.damaged = 0, why, false
	return nil
}

func (s *renewable) Missing() string { return s.missing }

func (s *renewable) Install(ctx context.Context, path string) (uint64, error) {
	s.missing = ""
	return s.ownPlace.Install(ctx, path)
}

func (s *renewable) Write(ctx context.Context, b []sinks.Batch, upTo uint64) error {
	if s.damaged {
		return errors.Join(s.Renew("damaged"), sinks.ErrRenewed)
	}
	return s.ownPlace.Write(ctx, b, upTo)
}

// A database that is damaged, or of another log, begins anew: filled from another node if there is one, else with what is
// left. Both are said.
func TestADatabaseThatBeganAnewIsFilled(t *testing.T) {
	for _, c := range []struct {
		what           string
		damaged, alone bool
		at             uint64 // its cursor
		missing        string
	}{
		{"damaged", true, false, 8, ""},
		{"damaged and alone", true, true, 8, "damaged"},
		{"of another log", false, false, 1000, ""},
		{"of another log and alone", false, true, 1000, "entry 1000 of another log"},
	} {
		t.Run(c.what, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := &renewable{sink: newSink("db", sinks.EveryNode), copyAt: 7, damaged: c.damaged}
				s.upTo = c.at
				ob, err := outbox.New(outbox.Options{SegmentBytes: 1})
				if err != nil {
					t.Fatal(err)
				}
				ob.Register([]string{"db@n0"})
				w := &world{ob: ob, changed: make(chan struct{}), ready: true}
				w.append(10)
				ob.Ack("db@n0", 6)
				var log strings.Builder
				d := deliver.New(deliver.Options{Node: "n0", Sinks: []sinks.Sink{s}, Source: w, Leadership: w, Submit: w, Rand: rand.New(rand.NewPCG(1, 2)),
					Applied: func() uint64 { return 10 }, Current: func() bool { return true },
					Log: testlog.Messages(func(text string) { log.WriteString(text + "\n") }),
					FetchCopy: func(context.Context, string) (string, error) {
						if c.alone {
							return "", errors.New("no other node is known")
						}
						return "copy", nil
					}})
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan struct{})
				go func() { defer close(done); d.Run(ctx) }()
				time.Sleep(time.Minute)
				synctest.Wait()
				cancel()
				<-done
				st := d.Status()[0]
				if s.upTo != 10 || !strings.Contains(st.Missing, c.missing) || (st.Missing == "") != (c.missing == "") {
					t.Errorf("it is at %d and lacks %q, want 10 and %q", s.upTo, st.Missing, c.missing)
				}
				if s.hasGap != c.alone {
					t.Errorf("it was told of a gap: %v", s.hasGap)
				}
				if said := log.String(); !strings.Contains(said, "another log") && !strings.Contains(said, "damaged") || !c.alone && !strings.Contains(said, "nothing is missing") {
					t.Errorf("the log says %q", said)
				}
			})
		})
	}
}

// A node replays its log while its sinks start. Whenever that ends, a sink that has all of the log is not of another one.
func TestADatabaseStaysWhileTheLogIsReplayed(t *testing.T) {
	for ends := range 4 { // after so many questions
		bubble.Test(t, func(t *testing.T) {
			s := &renewable{sink: newSink("db", sinks.EveryNode)}
			s.upTo = 10
			ob, err := outbox.New(outbox.Options{SegmentBytes: 1})
			if err != nil {
				t.Fatal(err)
			}
			ob.Register([]string{"db@n0"})
			w := &world{ob: ob, changed: make(chan struct{}), ready: true}
			w.append(11)
			asked := 0
			replayed := func() bool { asked++; return asked > ends }
			d := deliver.New(deliver.Options{Node: "n0", Sinks: []sinks.Sink{s}, Source: w, Leadership: w, Submit: w, Rand: rand.New(rand.NewPCG(1, 2)),
				Applied: func() uint64 { return map[bool]uint64{false: 6, true: 11}[replayed()] }, Current: replayed})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			d.Run(ctx)
			if s.missing != "" || s.upTo != 11 || asked == 0 {
				t.Errorf("a replay that ends after %d of %d questions: the sink is at %d, and says %q", ends, asked, s.upTo, s.missing)
			}
		})
	}
}

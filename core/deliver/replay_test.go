package deliver_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"signalbox/core/deliver"
	"signalbox/core/fsm/outbox"
	"signalbox/deploy/dev/bubble"
	"signalbox/engine"
	"signalbox/sinks"
)

// mirrored records the table versions and definitions that it is told to adopt.
type mirrored struct {
	ownPlace
	told []string
}

func (s *mirrored) Mirror(began map[string]string, _ func(string) (map[engine.RowID]bool, bool)) error {
	s.told = append(s.told, "mirror "+began["t"])
	return nil
}

func (s *mirrored) Prepare(_ context.Context, tables []sinks.Table) error {
	s.told = append(s.told, "prepare "+tables[0].Key[0])
	return nil
}

func TestASinkAheadOfTheReplayNeverSeesOlderState(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s := &mirrored{sink: newSink("db", sinks.EveryNode)}
		s.upTo = 10
		ob, err := outbox.New(outbox.Options{})
		if err != nil {
			t.Fatal(err)
		}
		ob.Register([]string{"db@n0"})
		w := &world{ob: ob, changed: make(chan struct{})}
		replay := func(version string) {
			ob.Define([]sinks.Table{{Name: "t", Schema: &schema, Key: []string{version}}})
			w.append(5)
		}
		replay("old")
		d := deliver.New(deliver.Options{
			Node: "n0", Sinks: []sinks.Sink{s}, Source: w, Leadership: w, Submit: w, Rand: rand.New(rand.NewPCG(1, 2)),
			Lives: func(uint64) (uint64, uint64, map[string]string) {
				version, tables := ob.Tables()
				return uint64(version), ob.Stats().End, map[string]string{"t": tables[0].Key[0]}
			},
		})
		time.AfterFunc(time.Minute, func() { replay("new") })
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		d.Run(ctx)
		if want := []string{"mirror new", "prepare new"}; !slices.Equal(s.told, want) {
			t.Errorf("the sink was told %q, want %q", s.told, want)
		}
	})
}

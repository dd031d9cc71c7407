package mqtt

import (
	"errors"
	"testing"
)

func TestARefusedFilterKeepsTheOldSubscription(t *testing.T) {
	addr, _ := broker(t)
	s, _ := start(t, addr, "old")
	committed := false
	err := s.SetFilters(t.Context(), []string{"new", "$share/no-topic"}, func() error { committed = true; return nil })
	if _, refused := errors.AsType[Refused](err); !refused || committed {
		t.Fatalf("committed %v: %v", committed, err)
	}
	publisher(t, addr)("old", "still read")
	if got := string(take(t, s, 1)[0].Payload); got != "still read" || len(s.Stats().Refused) > 0 {
		t.Errorf("%q, %+v", got, s.Stats())
	}
}

package spool

import (
	"errors"
	"strings"
	"testing"
)

func TestALongOutageRecordsMostDropsInFewGaps(t *testing.T) {
	cfg := small()
	cfg.Policy = DropNew
	s := open(t, newMemFS(), cfg)
	for s.Stats().Dropped["drop_new"] < 1000 {
		err := s.Append(reading(strings.Repeat("z", 1000)), func(uint64, error) {})
		if err != nil && !errors.Is(err, ErrDropped) {
			t.Fatal(err)
		}
		if s.DropsHaveDoubled() {
			s.RecordDrops()
		}
	}
	setEpoch(t, s, 1, 0, nil) // waits for the disk
	_, gaps := backlog(t, s)
	lost := uint64(0)
	for _, g := range gaps {
		lost += g.Readings
	}
	if len(gaps) != 9 || lost != 511 {
		t.Errorf("%d gaps count %d readings", len(gaps), lost)
	}
}

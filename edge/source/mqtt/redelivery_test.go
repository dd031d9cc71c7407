package mqtt

import (
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"signalbox/cmd/config"
)

func TestTheFirstMessageCountsOnceAfterKills(t *testing.T) {
	var disk receiptDisk
	for step, c := range []struct{ isNew, stores bool }{{true, false}, {true, true}, {}, {}} {
		s := disk.source(t, "")
		s.receive(0, message{id: 1, dup: step > 0})
		got := s.Take(nil, 1, 100)
		if (len(got) == 1) != c.isNew {
			t.Errorf("process %d took %d messages", step, len(got))
		}
		if run := s.Receipts(got); c.stores {
			disk.add(run)
		}
	}
}

func TestASingleReceiptHoldsUntilTheBrokerHasItsAcknowledgement(t *testing.T) {
	var disk receiptDisk
	for step, want := range []int{1, 0, 1} {
		s := disk.source(t, "")
		s.receive(0, message{id: 1, dup: step > 0})
		got := s.Take(nil, 1, 100)
		if len(got) != want {
			t.Errorf("process %d took %d messages, want %d", step, len(got), want)
		}
		disk.add(s.Receipts(got))
		s.forgetConfirmed([]uint16{1}) // only the second process has acknowledged it
	}
}

func TestARedeliveryAfterALongOutageCountsOnce(t *testing.T) {
	b := newScript(t)
	b.have = true
	var outages atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(outages.Load()) * 24 * time.Hour) }
	cfg := config.Fill(Config{Brokers: []string{"tcp://" + b.ln.Addr().String()}, ClientID: "agent"})
	s, err := New(cfg, []string{"a"}, now, rand.New(rand.NewPCG(1, 2)))
	if err != nil {
		t.Fatal(err)
	}
	s.Watch = func(lost error) {
		if lost != nil {
			outages.Add(1)
		}
	}
	run(t, s)
	b.send(7, "x", flags{qos: 1})
	s.Ack(take(t, s, 1))
	b.again(s)
	b.again(s) // the link came back too briefly for the redelivery
	b.send(7, "x", flags{qos: 1, dup: true})
	b.send(8, "y", flags{qos: 1})
	if got := texts(take(t, s, 1)); got != "a=y" {
		t.Errorf("took %s", got)
	}
}

func TestALostSessionIsNoticed(t *testing.T) {
	b := newScript(t)
	folder := t.TempDir()
	s, stop := remembering(t, "tcp://"+b.ln.Addr().String(), folder, "agent", "a")
	for _, kept := range []bool{true, false} {
		b.mu.Lock()
		b.have = kept
		b.mu.Unlock()
		b.again(s)
		if at := s.Stats().SessionLostAt; at.IsZero() != kept {
			t.Errorf("the broker kept it: %v; lost at %v", kept, at)
		}
	}
	stop()
	b.mu.Lock()
	b.have = true
	b.mu.Unlock()
	next, _ := remembering(t, "tcp://"+b.ln.Addr().String(), folder, "agent", "a")
	if at := next.Stats().SessionLostAt; !at.Equal(s.Stats().SessionLostAt) {
		t.Errorf("after a restart: lost at %v", at)
	}
}

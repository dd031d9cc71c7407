package core_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"signalbox/core"
	"signalbox/internal/condition"
)

// Each reading has a key of its own. The key is no period, or the table would close old ones to make room.
const latestBuses = `CREATE STREAMING TABLE latest OPTIONS (mode 'update') AS
SELECT unix_millis(time) % 1000000 AS reading, count(*) AS n FROM STREAM bus GROUP BY 1;`

func TestLimitsChangeOnceAllVotersAgree(t *testing.T) {
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.MaxKeys = 50 })
	c.apply(c.leader(), "pipeline.sql", pipeline+latestBuses)
	a := &agent{t: t, name: "bus1", install: [16]byte{1}}
	at := time.Now().Add(-time.Hour).UnixMilli()
	keysAfter100More := func(want int) {
		t.Helper()
		c.allReady()
		a.addrs = []string{c.leader().cfg.Listen}
		at += 20_000
		a.seal("bus", 100, at)
		if err := a.run(t.Context()); err != nil {
			t.Fatal(err)
		}
		c.sameChain()
		if got, err := c.query(c.members[0], "SELECT count(*) FROM latest"); fmt.Sprint(got.Rows) != fmt.Sprint([][]int{{want}}) {
			t.Fatalf("%v keys, want %d: %v", got.Rows, want, err)
		}
	}
	restart := func(maxKeys int, members ...*member) {
		for _, m := range members {
			c.crash(m) // so that it replays its log with the other setting
			m.cfg.MaxKeys = maxKeys
			c.start(m)
			c.allReady()
		}
	}
	pending := func(want bool) {
		c.poll("the pending change", func() bool {
			s, err := c.status(c.members[2])
			got := fmt.Sprint(s.Conditions)
			return err == nil && strings.Contains(got, string(condition.SettingPending)) == want
		})
	}
	settle := func() {
		pending(false)
		c.poll("the new limit", func() bool { return c.leader().node.MaxKeys() == c.members[0].cfg.MaxKeys })
	}
	keysAfter100More(50)
	restart(1000, c.members[:2]...)
	pending(true)
	keysAfter100More(50)
	restart(1000, c.members[2])
	settle()
	keysAfter100More(150)
	restart(10, c.members...)
	settle()
	keysAfter100More(150)
}

func TestLimitsChangeWithoutAVoterThatStaysAbsent(t *testing.T) {
	c := newCluster(t, 3, func(cfg *core.Config) { cfg.MaxKeys = 50 })
	c.apply(c.leader(), "pipeline.sql", pipeline)
	present, absent := c.members[:2], c.members[2]
	reports := func(text string) func() bool {
		return func() bool {
			s, err := c.status(c.leader())
			return err == nil && strings.Contains(fmt.Sprint(s.Conditions), text)
		}
	}

	c.stop(absent)
	for _, m := range present {
		c.stop(m)
		m.cfg.MaxKeys = 1000
		c.start(m)
	}
	c.poll("the wait for the voter", reports("n2 does not answer"))
	if got := c.leader().node.MaxKeys(); got != 50 {
		t.Fatalf("max_keys is %d, although the voter may only be restarting", got)
	}

	c.poll("the new limit", func() bool {
		c.leader().node.AgeAbsences(time.Minute)
		return c.leader().node.MaxKeys() == 1000
	})

	c.start(absent)
	c.poll("the logged limit on the returning voter", func() bool { return absent.node.MaxKeys() == 1000 })
	c.poll("its differing setting", reports("n2 would change max_keys from 1000 to 50"))
}

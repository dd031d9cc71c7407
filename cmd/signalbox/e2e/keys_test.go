package e2e

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// rss is the memory of a process that is in use now, in bytes.
func (p *process) rss() int64 {
	p.mu.Lock()
	pid := p.cmd.Process.Pid
	p.mu.Unlock()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if v, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kb, err := strconv.ParseInt(strings.Fields(v)[0], 10, 64)
			if err != nil {
				return 0
			}
			return kb << 10
		}
	}
	return 0
}

// TestChaosManyKeys sends readings of ever new buses and routes: a device that puts its clock into its name. Queries stop
// taking new keys at their bound, count what they refuse, and continue with the keys they have; memory stays where the bound puts it.
func TestChaosManyKeys(t *testing.T) {
	suite.Part(t, "chaos")
	suite.Long(t)
	t.Parallel()
	chaosOnly(t)
	const messages, lines, bound = 400, 500, 50_000
	// The live heap of a node is about 450 MiB: six queries of 50,000 keys, and two rules on 200,000 buses.
	const most = 700 << 20
	p := startPipeline(t, coreNodes, devservices.Mosquitto(t), nil, fmt.Sprintf("max_keys: %d\n", bound))
	begun := time.Now()
	for m := range messages {
		p.publish(strangers(m*lines, lines))
		if m%50 == 0 {
			p.sizes(t, begun)
		}
	}
	p.publish(strangers(0, lines)) // old keys continue
	if err := p.pub.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "everything to be accounted for", func(ctx context.Context) error {
		s, err := p.all.Status(ctx)
		if err == nil && s.Readings.Applied != (messages+1)*lines {
			err = fmt.Errorf("%+v", s.Readings)
		}
		return err
	})
	p.sizes(t, begun)
	eventually(t, "all nodes at one index", p.agree)
	for i := range p.one {
		s, err := p.one[i].Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if n := s.Rejected["state_limit"]; n < messages*lines-bound {
			t.Errorf("core%d counts %d rows that were refused for their keys", i+1, n)
		}
		if got := p.number(t, i, "SELECT count(*) FROM bus_count"); got != bound {
			t.Errorf("core%d has %d keys, the bound is %d", i+1, got, bound)
		}
		if got := p.number(t, i, "SELECT count(*) FROM bus_count WHERE readings = 2"); got != lines {
			t.Errorf("core%d: %d of %d old keys went on", i+1, got, lines)
		}
		// The live heap, because the resident size also depends on when garbage is collected. A snapshot raises it briefly.
		eventually(t, "memory within the bound", func(ctx context.Context) error {
			if s, err = p.one[i].Status(ctx); err == nil && s.Memory.Used > most {
				err = fmt.Errorf("core%d uses %d MiB", i+1, s.Memory.Used>>20)
			}
			return err
		})
		t.Logf("core%d uses %d MiB", i+1, s.Memory.Used>>20)
	}
}

// strangers are lines of n buses, from the one with number first.
func strangers(first, n int) []byte {
	var b strings.Builder
	at := time.Now().UnixNano()
	for i := range n {
		fmt.Fprintf(&b, "bus,bus_id=stranger-%08d,route=Route-%d,vehicle_type=C passengers=%di,capacity=78i,seq=1i %d\n", first+i, first+i, i%70, at+int64(i)*1000)
	}
	return []byte(b.String())
}

// number asks a node for one number. A node that has fallen behind refuses for a while.
func (p *pipeline) number(t *testing.T, node int, query string) int {
	t.Helper()
	n := 0
	eventually(t, query, func(ctx context.Context) error {
		rows, err := p.one[node].Query(ctx, query)
		if err == nil {
			n, err = strconv.Atoi(string(rows.Rows[0][0]))
		}
		return err
	})
	return n
}

func (p *pipeline) sizes(t *testing.T, begun time.Time) {
	var b strings.Builder
	for _, x := range append(append([]*process(nil), p.cores...), p.agents...) {
		fmt.Fprintf(&b, " %s %d MiB", x.name, x.rss()>>20)
	}
	t.Logf("%5.1fs:%s", time.Since(begun).Seconds(), b.String())
}

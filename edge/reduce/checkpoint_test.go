package reduce

import "testing"

func TestARollbackReportsAGapUnlessTheAgentWasStopped(t *testing.T) {
	g := newRig(t, 1, canSQL+windows("t", "10 seconds", ""))
	expect := func(reason string) {
		t.Helper()
		g.work()
		b, err := readFile(g.opt.FS, checkpointFile)
		g.must(err)
		m, err := decodeMachine(b[:headerBytes+len(unframe(b))]) // what release 0.6.0 reads
		if g.must(err); m.lost.Reason != reason {
			t.Errorf("the gap is %q, want %q", m.lost.Reason, reason)
		}
	}
	g.drive(15)
	for range 2 { // samples wait for the time, and so does the setting of the second start
		g.powerCut(0)
		g.send(reading{g.now, "a", 1})
		g.now += second
		expect(gapRollback)
		g.Stop()
		expect("")
	}
	if o := g.finish(); o.total("t") != 17 || o.gaps != nil {
		t.Error(o)
	}
}

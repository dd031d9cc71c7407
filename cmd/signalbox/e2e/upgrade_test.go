package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
	"signalbox/engine"
)

// TestUpgrade takes three nodes and two agents from each release to this one, under load and with alerts: one node after the other, and
// one of them back while that is possible. Nothing is lost, counted twice or answered in another way, and no alert is sent again.
func TestUpgrade(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	for _, from := range releases {
		t.Run(from.commit[:7], func(t *testing.T) { upgrade(t, from) })
	}
}

func upgrade(t *testing.T, from release) {
	if from != lastRelease() {
		suite.Long(t)
	}
	t.Parallel()
	p := &pipeline{broker: devservices.Mosquitto(t), cluster: newCluster(t, coreNodes)}
	p.older = from.build(t)
	p.example = from.busExample(t)
	p.startOn(t, often)
	end := p.beginWith(t, 20261223, 60)
	p.untilApplied(1500)

	use := func(x *process, dir string) {
		t.Helper()
		x.signal(syscall.SIGTERM)
		x.bin = filepath.Join(dir, filepath.Base(x.bin))

		// The test reads results.db with SQL, so it takes the upgrade step for that.
		const plainCopy = "--sqlite-plain-copy=true"
		x.args = slices.DeleteFunc(x.args, func(arg string) bool { return arg == plainCopy })
		if dir != p.older && slices.Contains(p.cores, x) {
			x.args = append(x.args, plainCopy)
		}

		x.start()
		p.everybodyReady(t)
		p.untilApplied(600)
	}
	today := filepath.Dir(program(t, "signalbox-core"))
	for i, step := range []struct {
		core int
		dir  string
	}{{0, today}, {1, today}, {0, p.older}, {0, today}} {
		use(p.cores[step.core], step.dir)
		p.atLevel(t, from.level)
		if step.dir == today { // what it writes, the others read
			mustRun(t, "signalbox", "cluster", "transfer", "--core", p.urls(), fmt.Sprintf("core%d", step.core+1))
			p.untilApplied(600)
		}
		if i == 1 {
			use(p.agents[0], today) // an agent may be newer than some nodes, or older than all
		}
	}
	use(p.cores[2], today)
	p.atLevel(t, engine.Level)
	p.untilApplied(600)
	end()
	p.reconcile(t)
	p.compare(t)
	p.checkAlerts(t)
	expectPages(t, p.all)
	for _, x := range p.cores {
		text, err := os.ReadFile(x.log)
		if err != nil || strings.Contains(string(text), "differs") {
			t.Errorf("%s has computed something else than the others, or the log can't be read: %v", x.name, err)
		}
	}
}

// atLevel waits until all nodes work at a feature level.
func (p *pipeline) atLevel(t *testing.T, level int) {
	t.Helper()
	for i, one := range p.one {
		eventually(t, fmt.Sprintf("core%d at feature level %d", i+1, level), func(ctx context.Context) error {
			s, err := one.Status(ctx)
			if err == nil && max(s.Level, engine.FirstLevel) != level {
				err = fmt.Errorf("it is at %d: %s", s.Level, s.Rises)
			}
			return err
		})
	}
}

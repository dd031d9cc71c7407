package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// TestChaosReplacedServer: a server is lost for good while buses send. A new one with another name and address takes its
// place with one command, and then another may fail.
func TestChaosReplacedServer(t *testing.T) {
	suite.Part(t, "chaos")
	t.Parallel()
	seed := chaosOnly(t)
	p := startPipeline(t, coreNodes, devservices.Mosquitto(t), nil, often)
	end := p.begin(t, seed)
	p.untilApplied(400)
	const lost = coreNodes - 1
	p.cores[lost].kill()
	if err := os.RemoveAll(filepath.Join(p.dir, "core3")); err != nil {
		t.Fatal(err)
	}
	p.untilApplied(200)
	p.addrs[lost] = devservices.FreeAddress(t)
	p.cores[lost] = p.node(lost, []string{"core1", "core2", "core4"})
	p.one[lost], p.all = admin.New(p.url(lost)), admin.New(p.urls())
	p.cores[lost].start()
	begun := time.Now()
	t.Log(mustRun(t, "signalbox", "cluster", "replace", "--core", p.urls(), "core3", "core4="+p.addrs[lost]))
	t.Logf("it took %s", time.Since(begun))
	p.cores[0].kill()
	p.untilApplied(400)
	p.cores[0].start()
	p.everybodyReady(t)
	end()
	p.reconcile(t)
	p.compare(t)
}

package uplinkbench

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
)

func TestALingeringAgentSendsFewerPackets(t *testing.T) {
	suite.Slow(t)
	bin := t.TempDir()
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", bin, "signalbox/cmd/signalbox-core", "signalbox/cmd/signalbox-edge")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	r, err := Run(t.Context(), Config{Settings: []string{"0s/1s", "2200ms/5s"}, Warmup: 5 * time.Second, Duration: 10 * time.Second,
		Core: filepath.Join(bin, "signalbox-core"), Edge: filepath.Join(bin, "signalbox-edge"), Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := r.Print(&text); err != nil || r.Used[1].Up == 0 || r.Used[1].Up >= r.Used[0].Up {
		t.Errorf("%v\n%s", err, &text)
	}
}

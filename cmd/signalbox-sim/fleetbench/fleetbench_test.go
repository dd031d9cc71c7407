package fleetbench

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/cmd/config"
	"signalbox/core/client"
	"signalbox/deploy/dev/suite"
)

func TestFleetWithTLSAndOfflineAgents(t *testing.T) {
	suite.Slow(t)
	t.Setenv("SIGNALBOX_TOKEN", "") // Run sets both
	t.Setenv("SIGNALBOX_CA", "")
	cfg := config.Defaults[Config]()
	cfg.Dir, cfg.Core = t.TempDir(), filepath.Join(t.TempDir(), "signalbox-core")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", cfg.Core, "signalbox/cmd/signalbox-core")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cfg.Agents, cfg.Offline, cfg.Nodes, cfg.Secure = 20, 0.25, 3, true
	cfg.Interval, cfg.Warmup, cfg.Duration = 250*time.Millisecond, 0, 5*time.Second
	r, err := Run(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	if r.Total != 20*20 || r.Backlog != 5*19 || r.Alerts.Count == 0 || r.after.wireBytes == r.before.wireBytes {
		t.Errorf("%+v", r)
	}
	var text strings.Builder
	if err := r.Print(&text); err != nil || !strings.Contains(text.String(), "400 readings, 95 of them backlog") {
		t.Errorf("%v\n%s", err, &text)
	}
}

func TestCompareNoticesLostAndDoubledReadings(t *testing.T) {
	for counted, right := range map[string]bool{
		`[["b0001",3,3]]`: true, `[["b0001",2,3]]`: false, `[["b0001",4,3]]`: false, `[["b0001",3,2]]`: false, `[]`: false,
	} {
		var rows client.Rows
		if err := json.Unmarshal([]byte(counted), &rows.Rows); err != nil {
			t.Fatal(err)
		}
		if err := compare([]*bus{{made: 3}}, &rows); (err == nil) != right {
			t.Errorf("%s: %v", counted, err)
		}
	}
}

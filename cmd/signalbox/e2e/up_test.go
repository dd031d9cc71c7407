package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

// A shop begins with signalbox up, which loses its power. Its folder goes to a server as it is, where the separate programs
// continue with it, and gets a second node. Every reading counts once.
func TestUpBecomesACluster(t *testing.T) {
	suite.Part(t, "mqtt")
	dir, example, broker := t.TempDir(), filepath.Join(repository(t), "deploy", "freezers"), devservices.Mosquitto(t).URL
	shop, server := filepath.Join(dir, "shop"), filepath.Join(dir, "server")
	if err := os.CopyFS(shop, os.DirFS(example)); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SIGNALBOX_EDGE_MQTT_BROKERS", broker)
	free := func() string { return devservices.FreeAddress(t) }
	addr, grown, second := free(), free(), free()

	up := newProcess(t, "up", "signalbox", dir, "up", shop, "--listen", addr)
	up.start()
	eventually(t, "the agent", func(ctx context.Context) error {
		if s, err := admin.New(addr).Status(ctx); err != nil || len(s.Agents) != 1 || len(s.Notices) > 0 {
			return fmt.Errorf("%+v, %v", s, err)
		}
		return nil
	})
	freezers := newProcess(t, "freezers", "signalbox-sim", dir, "devices", "--config", filepath.Join(example, "devices.yaml"), "--every", "500ms", "--mqtt-broker", broker)
	freezers.start()
	counted := func(c *admin.Client, least uint64) (now uint64) {
		t.Helper()
		eventually(t, fmt.Sprint(least, " readings"), func(ctx context.Context) error {
			s, err := c.Status(ctx)
			if err != nil || s.Readings.Applied < least {
				return fmt.Errorf("%+v, %v", s.Readings, err)
			}
			now = s.Readings.Applied
			return nil
		})
		return now
	}
	before := counted(admin.New(addr), 200)
	up.kill()
	if err := os.CopyFS(server, os.DirFS(shop)); err != nil {
		t.Fatal(err)
	}

	newProcess(t, "core1", "signalbox-core", dir, "--listen", grown, "--data-dir", filepath.Join(server, "data", "core")).start()
	newProcess(t, "edge", "signalbox-edge", dir, "--config", filepath.Join(server, "edge.yaml"), "--core", grown, "--data-dir", filepath.Join(server, "data", "edge"), "--http", free()).start()
	newProcess(t, "core2", "signalbox-core", dir, "--node-id", "core2", "--listen", second, "--peers", fmt.Sprintf("core1=%s,core2=%s,core3=%s", grown, second, free()), "--data-dir", filepath.Join(dir, "core2")).start()
	counted(admin.New(grown), before+200)
	mustRun(t, "signalbox", "cluster", "add", "--core", grown, "core2="+second)
	freezers.signal(syscall.SIGTERM)
	var published uint64
	if _, err := fmt.Sscanf(freezers.tail(1), "published %d messages, 0 failed", &published); err != nil {
		t.Fatal(freezers.tail(5), err)
	}
	if got := counted(admin.New(second), published); got != published {
		t.Errorf("%d readings are counted, %d were published", got, published)
	}
	if out := mustRun(t, "signalbox", "query", "--core", second, "SELECT count(*) AS freezers FROM freezer_now"); !strings.Contains(out, "40") {
		t.Error(out)
	}
	expectPages(t, admin.New(second))
}

package edge

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/edge/central"
)

func TestCheckHealthNeedsTheConfigurationButNoCore(t *testing.T) {
	t.Parallel()
	addr, _ := broker(t)
	cfg := testConfig(t, addr, "127.0.0.1:1")
	cfg.Managed = true
	store, err := central.OpenStore(cfg.DataDir)
	if err == nil {
		err = store.Commit("1", "key_of_a_later_release: true")
	}
	if err != nil {
		t.Fatal(err)
	}
	a, stop := start(t, cfg)
	cfg.HTTP = a.http.Addr().String()
	expect := func(want string) {
		t.Helper()
		until(t, want, func() bool { return strings.Contains(fmt.Sprint(CheckHealth(t.Context(), cfg)), want) })
	}
	expect("key_of_a_later_release")
	offer(t, a, "2", "linger: 1s")
	expect("<nil>")
	stop()
	expect("no agent answers")
}

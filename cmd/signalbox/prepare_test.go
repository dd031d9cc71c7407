package main

import (
	"io"
	"os"
	"strings"
	"testing"

	"signalbox/deploy/dev/bubble"
	"signalbox/internal/errcode"
)

func TestPrepareChangesOnlyWhatIsOutdated(t *testing.T) {
	t.Chdir(t.TempDir())
	prepare := func(more string) error {
		c := prepareCommand()
		c.SetOut(io.Discard)
		c.SetErr(io.Discard)
		c.SetArgs(strings.Fields("--data-dir data --ca-dir ca --create-ca --create-token token --agent a=edge " + more))
		return c.ExecuteContext(t.Context())
	}
	texts := map[string]string{}
	expect := func(more, want string) {
		t.Helper()
		err := prepare(more)
		var changed []string
		for _, path := range []string{"token", "ca/ca.key", "edge/tls/agent.pem", "data/tls/node.pem"} {
			if text, _ := os.ReadFile(path); string(text) != texts[path] {
				texts[path] = string(text)
				changed = append(changed, path)
			}
		}
		if err != nil || strings.Join(changed, " ") != want {
			t.Errorf("%q changed %v, want %q: %v", more, changed, want, err)
		}
	}
	expect("", "token ca/ca.key edge/tls/agent.pem data/tls/node.pem")
	expect("", "")
	if prepare("--restore absent") == nil {
		t.Error("the node would start empty although its backup is missing")
	}
	if err := os.Mkdir("data/raft", 0o700); err != nil {
		t.Fatal(err)
	}
	expect("--restore absent", "")
	expect("--host iot.example", "data/tls/node.pem")
	if err := prepare("--ca-dir lost"); errcode.Of(err) != errcode.Conflict {
		t.Errorf("a lost CA: %v", err)
	}
}

func TestUpgradeCheckAllowsFilesThatItCannotSee(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv(upgradeVariable, `{"running": true, "unmounted": ["/claim"]}`)
	for file, allowed := range map[string]bool{
		"/claim/password": true, "/claim": true, "/injected/password": true, "/run/signalbox/tokens/absent": false,
	} {
		t.Setenv("SIGNALBOX_CORE_CASSANDRA_PASSWORD", "file:"+file)
		bubble.Test(t, func(t *testing.T) {
			c := prepareCommand()
			c.SetOut(io.Discard)
			c.SetErr(io.Discard)
			c.SetArgs(strings.Fields("--data-dir data --ca-dir ca --create-ca"))
			if err := c.ExecuteContext(t.Context()); (err == nil) != allowed {
				t.Errorf("%s: %v", file, err)
			}
		})
	}
}

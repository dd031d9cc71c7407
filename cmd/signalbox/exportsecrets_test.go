package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyAnAdminExportsSecrets(t *testing.T) {
	u := newNodeUser(t, meterSQL)
	u.write("receivers.yaml", `receivers:
  - {name: by_header, url: 'http://127.0.0.1:1', headers: {X-Key: sesame}}
  - {name: by_path, url: 'http://127.0.0.1:1/sesame'}
  - {name: by_reference, url: 'file:chat.url'}`)
	u.runs("apply receivers.yaml")
	token := func(role string) string {
		return regexp.MustCompile(`sbx_\S+`).FindString(u.runs("token create " + role + "er --role " + role))
	}
	adminToken := token("admin")
	t.Setenv("SIGNALBOX_TOKEN", adminToken)

	t.Setenv("SIGNALBOX_TOKEN", token("read"))
	u.fails("export config partial", "incomplete: the receivers by_header, by_path have (hidden)")
	text, err := os.ReadFile("partial/receivers.yaml")
	if err != nil || strings.Contains(string(text), "sesame") || !strings.Contains(string(text), "file:chat.url") {
		t.Errorf("%s, %v", text, err)
	}

	t.Setenv("SIGNALBOX_TOKEN", adminToken)
	u.fails("apply --yes partial", "url: (hidden) stands for a secret", "headers: (hidden) stands for a secret")
	u.runs("export config whole")
	u.runs("apply whole", "5 unchanged")
}

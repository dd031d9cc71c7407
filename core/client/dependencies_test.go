package client

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// Every program that runs a query compiles these packages. Anything that needs more belongs in package admin.
func TestDependenciesStaySmall(t *testing.T) {
	allowed := []string{
		"signalbox/core/client", "signalbox/internal/errcode", "signalbox/internal/routine", "signalbox/internal/lists",
		// For the files with the token and the CA:
		"signalbox/internal/textfile", "signalbox/internal/certs", "signalbox/internal/atomicfile", "signalbox/internal/disk",
	}
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if not .Standard}}{{.ImportPath}}{{end}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}

	for dep := range strings.FieldsSeq(string(out)) {
		if !slices.Contains(allowed, dep) && !strings.HasPrefix(dep, "golang.org/x/text/") {
			t.Errorf("core/client depends on %s", dep)
		}
	}
}

package main

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestLocateFindsInstalledPrograms(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{"bin/signalbox-edge": {}}); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{
		"bin/signalbox-core":   filepath.Join(filepath.Dir(self), "signalbox-core"),
		"bin/signalbox-edge":   "bin/signalbox-edge",
		"other/signalbox-core": "other/signalbox-core",
	} {
		if got := locate(program); got != want {
			t.Errorf("locate(%q) = %q, want %q", program, got, want)
		}
	}
}

package main

import (
	"os"
	"strings"
	"testing"
)

const sample = `package sample
import ("os"; "testing")
func TestPass(t *testing.T) { t.Log("noise") }
func TestSkip(t *testing.T) { t.Log("noise"); t.Skip("run make chaos") }
func TestFail(t *testing.T) { t.Error("wrong answer") }
func TestCrash(t *testing.T) { t.Log("before the crash"); os.Exit(3) }
`

func TestReportShowsFailuresAndSkips(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("sample_test.go", []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(&out, "log", []string{"go", "test", "-json", "-vet=off", "sample_test.go"}); err == nil {
		t.Error("failing tests returned no error")
	}
	if err := run(&out, "log", nil); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"wrong answer":     true,
		"before the crash": true,
		"noise":            false,
		"Skipped tests: 1\n\nrun make chaos\n    command-line-arguments TestSkip\n": true,
	} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("output contains %q: want %v\n%s", text, want, &out)
		}
	}
}

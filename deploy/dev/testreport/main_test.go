package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const sample = `package sample
import ("os"; "testing")
func TestPass(t *testing.T) { t.Log("noise") }
func TestSkip(t *testing.T) { t.Log("noise"); t.Skip("run make chaos") }
func TestOtherPart(t *testing.T) { t.Skip("not selected: kafka") }
func TestFail(t *testing.T) { t.Error("wrong answer") }
func TestCrash(t *testing.T) { t.Log("before the crash"); os.Exit(3) }
`

func TestReportShowsFailuresAndSkips(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("sample_test.go", []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := run(&out, "log", "unit", []string{"go", "test", "-json", "-vet=off", "sample_test.go"}); err == nil {
		t.Error("failing tests returned no error")
	}
	if err := summarize(&out, "log"); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]bool{
		"wrong answer":     true,
		"before the crash": true,
		"noise":            false,
		"TestOtherPart":    false,
		"Skipped tests: 1\n\nrun make chaos\n    command-line-arguments TestSkip\n":   true,
		"    command-line-arguments TestFail\n    command-line-arguments TestCrash\n": true,
	} {
		if strings.Contains(out.String(), text) != want {
			t.Errorf("output contains %q: want %v\n%s", text, want, &out)
		}
	}
	if _, end, _ := strings.Cut(out.String(), "Failed, with output"); !strings.Contains(end, "wrong answer") {
		t.Errorf("the summary does not say why a test failed:\n%s", end)
	}
	kept, err := os.ReadFile(filepath.Join("log", failuresFile))
	if err != nil || !strings.Contains(string(kept), "wrong answer") {
		t.Errorf("the kept output is %q: %v", kept, err)
	}
}

func TestSummaryAddsStagesAndRanksTests(t *testing.T) {
	var out strings.Builder
	r := reporter{out: &out, dir: t.TempDir(), stage: "unit"}
	err := r.readEvents(strings.NewReader(`
		{"Action":"pass","Package":"a","Test":"TestCached","Elapsed":90}
		{"Action":"output","Package":"a","Output":"ok  \ta\t(cached)\n"}
		{"Action":"pass","Package":"a"}
		{"Action":"pass","Package":"b","Test":"TestSerial","Elapsed":7}
		{"Action":"pass","Package":"b","Test":"TestParallel/one/inner","Elapsed":4}
		{"Action":"pass","Package":"b","Test":"TestParallel/one","Elapsed":4}
		{"Action":"pass","Package":"b","Test":"TestParallel/two","Elapsed":5}
		{"Action":"pass","Package":"b","Test":"TestParallel"}
		{"Action":"pass","Package":"b","Elapsed":12}`))
	if err != nil {
		t.Fatal(err)
	}
	for _, cost := range []record{{Elapsed: 12, CPU: 20}, {Elapsed: 3, CPU: 1}} {
		if err := r.save(cost); err != nil {
			t.Fatal(err)
		}
	}
	if err := summarize(&out, r.dir); err != nil {
		t.Fatal(err)
	}
	want := `unit +15 +21 +2 +1\n\nSlowest tests:\n +9 s +unit +b TestParallel\n +7 s +unit +b TestSerial\n\n`
	if !regexp.MustCompile(want).MatchString(out.String()) {
		t.Errorf("want %s in\n%s", want, &out)
	}
}

func TestAFailedCommandFailsItsStage(t *testing.T) {
	var out strings.Builder
	err := run(&out, t.TempDir(), "lint", []string{"sh", "-c", "echo finding; exit 1"})
	if err == nil || !strings.HasPrefix(out.String(), "finding\nstage lint: ") {
		t.Errorf("error %v, output %q", err, &out)
	}
}

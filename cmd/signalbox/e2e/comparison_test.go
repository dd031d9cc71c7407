package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goccy/go-yaml"

	"signalbox/core/client/admin"
	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

var (
	oldBuild = flag.String("old", "", "TestComparison: a commit or a folder of programs, instead of the last release")
	newBuild = flag.String("new", "", "TestComparison: a commit or a folder of programs, instead of this build")
)

const acceptedPath = "testdata/comparison/accepted.yaml"

// TestComparison gives the same files, messages and commands to the last release, to this build, and to a deployment
// that is upgraded halfway, at seven kinds of site. It fails on every difference that acceptedPath does not list.
// See testdata/comparison/README.md.
func TestComparison(t *testing.T) {
	suite.Part(t, "upgrade")
	t.Parallel()
	builds := [2]string{selectBuild(t, *oldBuild), selectBuild(t, *newBuild)}
	accepted := map[string]correction{}
	if *oldBuild == "" {
		builds[0], accepted = lastRelease().build(t), readAccepted(t)
	}
	// The sites mostly wait, so they run side by side whatever -parallel says.
	var running sync.WaitGroup
	for name := range sites {
		running.Go(func() {
			t.Run(name, func(t *testing.T) { compareSite(t, name, builds, accepted) })
		})
	}
	running.Wait()
}

// selectBuild returns a folder of programs: the given one, those of a commit, or by default this build's.
func selectBuild(t *testing.T, choice string) string {
	t.Helper()
	if choice == "" {
		return filepath.Dir(program(t, "signalbox"))
	}
	if filepath.IsAbs(choice) {
		return choice
	}
	return buildCommit(t, choice, "signalbox-core", "signalbox-edge", "signalbox")
}

// compareSite reports the differences that show in two runs. The builds run in real time, so a stall of the machine
// can hit them differently; a change of behaviour shows again.
func compareSite(t *testing.T, name string, builds [2]string, accepted map[string]correction) {
	var cassandra *devservices.CassandraNode // serves both runs, because it is slow to start
	if name == "bus" {
		cassandra = devservices.Cassandra(t)
	}
	play := func(run string) (differences map[string]string) {
		t.Run(run, func(t *testing.T) {
			s := &site{t: t, name: name, attempt: run, builds: builds, accepted: accepted, cassandra: cassandra}
			s.values, s.differences = map[string]string{}, map[string]string{}
			sites[name](s)
			if !s.upgraded {
				t.Error("the script has no upgrade")
			}
			s.compare(topics(), builtInAlerts())
			expectPages(t, admin.New(s.sides[newSide].addr), siteAlerts[name]...)
			for key := range accepted {
				if strings.HasPrefix(key, name+"/") && s.values[key] == "" {
					t.Errorf("%s lists %q, which is not observed", acceptedPath, key)
				}
			}
			for _, key := range slices.Sorted(maps.Keys(s.values)) {
				t.Logf("%s: %.400s", key, s.values[key])
			}
			differences = s.differences
		})
		return differences
	}
	first := play("run")
	if len(first) == 0 {
		return
	}
	second := play("rerun")
	for _, key := range slices.Sorted(maps.Keys(second)) {
		if first[key] != "" {
			t.Errorf("%s: %s", key, second[key])
		}
	}
}

// correction is an accepted difference.
type correction struct {
	Wrong    string // what the last release does
	Now      any    // what this build must show instead
	Upgraded any    // what it must show after an upgrade, if the release has left a trace; nil = Now
}

func readAccepted(t *testing.T) map[string]correction {
	t.Helper()
	text, err := os.ReadFile(acceptedPath)
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := parseAccepted(text, lastRelease())
	if err != nil {
		t.Fatalf("%s: %v", acceptedPath, err)
	}
	return accepted
}

func parseAccepted(text []byte, last release) (map[string]correction, error) {
	var file struct {
		Release     string
		Differences map[string]correction
	}
	if err := yaml.UnmarshalWithOptions(text, &file, yaml.Strict()); err != nil {
		return nil, err
	}
	if file.Release != last.commit[:8] {
		return nil, fmt.Errorf("it is for release %q: empty it, and set release to %.8s", file.Release, last.commit)
	}
	for key, c := range file.Differences {
		if name, _, _ := strings.Cut(key, "/"); sites[name] == nil {
			return nil, fmt.Errorf("%q does not begin with a site", key)
		}
		if c.Wrong == "" || c.Now == nil {
			return nil, fmt.Errorf("%q needs the wrong result that it corrects (wrong) and the right one (now)", key)
		}
	}
	return file.Differences, nil
}

// expected returns what a side must show in place of the old value.
func (c correction) expected(side int) any {
	if side == upgradedSide && c.Upgraded != nil {
		return c.Upgraded
	}
	return c.Now
}

// judge says why the values of an observation, by side, are not acceptable. A listed correction replaces the old
// value, so that it hides no later change.
func judge(key string, seen []any, accepted map[string]correction) error {
	c, listed := accepted[key]
	var problems []string
	for side := newSide; side < len(seen); side++ {
		want := seen[oldSide]
		if listed {
			want = c.expected(side)
		}
		if err := differs(want, seen[side]); err != nil {
			problems = append(problems, fmt.Sprintf("%s build: %v\n  want: %s\n  got:  %s",
				sideLabels[side], err, brief(want), brief(seen[side])))
		}
	}
	if len(problems) == 0 {
		return nil
	}
	advice := "If the old result is wrong, list the new one in"
	if listed {
		advice = "The wanted value is from"
	}
	return fmt.Errorf("%s\n%s %s", strings.Join(problems, "\n"), advice, acceptedPath)
}

func brief(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%.1000s", text)
}

const (
	agreeFor  = 2 * time.Second // so that a job that all sides have yet to start is not taken for agreement
	pollEvery = time.Second
)

// differFor is how long a difference must stay unchanged before it counts. With -old there are many to wait for.
func differFor() time.Duration {
	if *oldBuild != "" {
		return 10 * time.Second
	}
	return 45 * time.Second
}

// compare waits until the sides agree on the observations, or else records their differences.
func (s *site) compare(observations ...observation) {
	s.t.Helper()
	begun := time.Now()
	changed := begun
	var last map[string]string
	for {
		found, err := s.observe(observations)
		if err != nil || !maps.Equal(found, last) {
			last, changed = found, time.Now()
		}
		overdue := time.Since(begun) > patience
		switch {
		case err != nil && overdue:
			s.t.Fatal(err)
		case len(found) == 0 && time.Since(changed) > agreeFor:
			return
		case overdue || time.Since(changed) > differFor():
			s.record(found)
			return
		}
		s.sleep(pollEvery)
	}
}

// observe returns the present differences by key.
func (s *site) observe(observations []observation) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	found := map[string]string{}
	for _, o := range observations {
		key := s.name + "/" + o.name
		var seen []any
		for _, d := range s.compared() {
			value, err := o.read(ctx, d)
			if err != nil {
				return nil, fmt.Errorf("%s: %s build: %w", key, d.label, err)
			}
			seen = append(seen, value)
		}
		if err := judge(key, seen, s.accepted); err != nil {
			found[key] = err.Error()
		}
		s.values[key] = brief(seen[newSide])
	}
	return found, nil
}

func (s *site) record(found map[string]string) {
	s.t.Helper()
	for _, key := range slices.Sorted(maps.Keys(found)) {
		s.differences[key] = found[key]
		s.t.Logf("%s differs: %s", key, found[key])
	}
}

func TestComparisonJudges(t *testing.T) {
	accepted := map[string]correction{
		"shop/listed": {Wrong: "11 instead of 111", Now: 111},
		"shop/traced": {Wrong: "11 instead of 111", Now: 111, Upgraded: 101},
	}
	for _, c := range []struct {
		key, sides string
		acceptable bool
	}{
		{"shop/a", `[{"kwh":1}] [{"kwh":1,"added":2}]`, true},
		{"shop/a", `[{"kwh":1}] [{}]`, false},
		{"shop/a", `[{"kwh":1}] [{"kwh":2}]`, false},
		{"shop/a", `["topic"] ["topic","added"]`, false},
		{"shop/a", `["topic"] []`, false},
		{"shop/a", `1 1 1`, true},
		{"shop/a", `1 1 2`, false},
		{"shop/listed", `11 111 111`, true},
		{"shop/listed", `11 11`, false},
		{"shop/listed", `11 112`, false},
		{"shop/listed", `11 111 11`, false},
		{"shop/traced", `11 111 101`, true},
		{"shop/traced", `11 101 101`, false},
	} {
		err := judge(c.key, values([]byte(strings.ReplaceAll(c.sides, " ", "\n"))), accepted)
		if (err == nil) != c.acceptable {
			t.Errorf("%s: %s: %v", c.key, c.sides, err)
		}
	}
}

func TestComparisonChecksItsList(t *testing.T) {
	readAccepted(t)
	for text, want := range map[string]string{
		"release: 00000000": "empty it",
		"release: abcdef12\ndifferences: {shop/a: {now: 1}}":            "needs the wrong result",
		"release: abcdef12\ndifferences: {shop/a: {wrong: x}}":          "needs the wrong result",
		"release: abcdef12\ndifferences: {shopp/a: {wrong: x, now: 1}}": "does not begin with a site",
	} {
		_, err := parseAccepted([]byte(text), release{commit: "abcdef1234"})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

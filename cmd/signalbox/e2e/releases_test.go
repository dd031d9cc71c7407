package e2e

import (
	"path/filepath"
	"strings"
	"testing"
)

// release is a commit whose programs and data every later version keeps working with.
type release struct {
	commit string
	level  int
}

// releases are in order of age.
var releases = []release{
	{"bc293aef36b8104976ddbccbda2599fed6e54f06", 1},
	{"fea80721b307e62dcb4f1b25345df4961a83ee17", 2},
	{"43079caf7cad5337c875d2ebc6348eae382ee13d", 3},
	{"da59140d9fa54c0629338d468a4f4b82fa70fbb8", 4},
	{"ca784037edb918c3ccd3485bcb4960dad484344f", 5},
	{"fc0e9ad06ae56ad5a19143c14ebcc0d4fa7e3700", 6},
	{"f62da37a0d362009f959e5b7474bf543f782762f", 7},
	{"a91b065c9a1b6142feb2de16ec0e79708d0eaaba", 8},
	{"63da49fe019b7f314471ea2c90333bbe5e1309cd", 9},
}

func lastRelease() release { return releases[len(releases)-1] }

// build returns a folder with the node and the agent of a release. For the last release it has the CLI too, so that
// the rolling upgrade and the release comparison share one build.
func (r release) build(t *testing.T) (dir string) {
	t.Helper()
	if r == lastRelease() {
		return buildCommit(t, r.commit, "signalbox-core", "signalbox-edge", "signalbox")
	}
	return buildCommit(t, r.commit, "signalbox-core", "signalbox-edge")
}

// buildCommit builds programs from the history of this repository, unless they are cached, and returns their folder.
func buildCommit(t *testing.T, commit string, names ...string) (dir string) {
	t.Helper()
	script := filepath.Join(repository(t), "deploy", "dev", "release.sh")
	out, err := execOutput("bash", append([]string{script, commit}, names...)...)
	if err != nil {
		t.Fatalf("build %.8s: %v", commit, err)
	}
	return strings.TrimSpace(out)
}

// busExample returns the files that the release shipped: today's may use options that it does not know.
func (r release) busExample(t *testing.T) *busExample {
	t.Helper()
	read := func(name string) string {
		text, err := execOutput("git", "show", r.commit+":deploy/bus/"+name)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	return &busExample{pipeline: read("pipeline.sql"), vehicleTypes: read("vehicle_types.csv")}
}

package deploytest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	devservices "signalbox/deploy/dev"
	"signalbox/deploy/dev/suite"
)

const (
	repository = "../../.."
	patience   = 8 * time.Minute // for any one step, on a saturated machine
	pollEvery  = 500 * time.Millisecond

	// The test binary starts itself again: with the first variable in a sandbox, with the second as a container.
	imageVariable     = "DEPLOYTEST_IMAGE"
	containerVariable = "DEPLOYTEST_CONTAINER"

	// releasedVariable has the folder with the programs of the last release.
	releasedVariable = "DEPLOYTEST_RELEASED"
)

// lastRelease returns the release from which the deployments are upgraded: the last one in the manual's table.
func lastRelease() (version, commit string) {
	row := regexp.MustCompile(`(?m)^\| (\d+\.\d+\.\d+) \| \d+ \| ([0-9a-f]{7,40}) \|$`)
	rows := row.FindAllStringSubmatch(string(must(os.ReadFile(repository+"/docs/formats.md"))), -1)
	last := rows[len(rows)-1]
	return last[1], last[2]
}

func TestMain(m *testing.M) {
	if spec := os.Getenv(containerVariable); spec != "" {
		enter(spec)
	}
	m.Run()
}

func TestDeploy(t *testing.T) {
	suite.Part(t, "deploy")
	image := os.Getenv(imageVariable)
	inSandbox := image != ""
	if !inSandbox {
		devservices.Require(t, "root, for namespaces", exec.Command("unshare", "--net", "--mount", "true").Run())
		t.Setenv("PATH", devservices.KubernetesTools(t)+":"+os.Getenv("PATH")+":/usr/sbin")
		devservices.FetchCassandra(t)
		image = buildImage(t)
		t.Setenv(releasedVariable, buildRelease(t))
	}
	scenario := func(name string, play func(*sandbox)) {
		t.Run(name, func(t *testing.T) {
			if inSandbox {
				play(newSandbox(t, image))
				return
			}
			cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^TestDeploy$/^"+name+"$")
			cmd.Env = append(os.Environ(), imageVariable+"="+image, "TMPDIR="+t.TempDir(), "CI=true")
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID,
				Unshareflags: syscall.CLONE_NEWNS}
			cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
			defer must(cmd.StdinPipe()).Close() // the sandbox ends when this process does
			if err := cmd.Run(); err != nil {
				t.Fatal(err)
			}
		})
	}
	scenario("Compose", testCompose)
	scenario("Helm", testChart)
}

// buildRelease returns a folder with the released programs, which any user may run.
func buildRelease(t *testing.T) string {
	version, commit := lastRelease()
	built, err := try(repository+"/deploy/dev/release.sh", commit, "signalbox-core", "signalbox-edge", "signalbox")
	devservices.Require(t, "the programs of "+version, err)
	dir := t.TempDir()
	run(t, "install", built+"/signalbox", built+"/signalbox-core", built+"/signalbox-edge", dir)
	check(os.Chmod(dir, 0o755))
	return dir
}

// buildImage carries out the Dockerfile with this machine's Go, and returns the root of the image.
func buildImage(t *testing.T) string {
	source, image := t.TempDir(), t.TempDir()
	dockerfile := must(filepath.Abs(repository + "/deploy/Dockerfile"))
	text := strings.ReplaceAll(string(must(os.ReadFile(dockerfile))), "\\\n", "")
	for line := range strings.Lines(text) {
		instruction, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		words := strings.Fields(rest)
		switch instruction {
		case "", "#", "WORKDIR", "ENV", "CMD":
		case "USER":
			expect(t, rest, fmt.Sprintf("%d:%[1]d", imageUser))
		case "FROM":
			if version, ok := strings.CutPrefix(words[0], "golang:"); ok {
				expect(t, string(must(os.ReadFile(repository+"/go.mod"))), "\ngo "+version)
			}
		case "RUN":
			run(t, "env", "-C", source, "-u", "MAKEFLAGS", "sh", "-c", rest)
		case "COPY":
			if rest == ". ." {
				run(t, "sh", "-c", `cd "$0" && tar -c --anchored -X "$1" $(ls -A) | tar -x -C "$2"`,
					repository, dockerfile+".dockerignore", source)
				continue
			}
			from, to := source+strings.TrimPrefix(words[len(words)-2], "/src"), image+words[len(words)-1]
			check(os.MkdirAll(to, 0o755))
			run(t, "cp", "-a", from+"/.", to)
			if owner, ok := strings.CutPrefix(words[1], "--chown="); ok {
				run(t, "chown", "-R", owner, to)
			}
		default:
			t.Fatalf("this test cannot carry out %s", line)
		}
	}
	return image
}

// check is for the machinery of the test, which runs on many goroutines.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%v: %w: %s%s", cmd.Args, err, out, failed.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func try(command ...string) (string, error) { return output(exec.Command(command[0], command[1:]...)) }

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := try(command...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func expect(t *testing.T, got any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Fatalf("want %q in: %v", part, got)
	}
}

// await repeats a step until it succeeds with some text in its output, which it returns.
func await(t *testing.T, part string, step func() (string, error)) string {
	t.Helper()
	for began := time.Now(); ; time.Sleep(pollEvery) {
		out, err := step()
		if err == nil && strings.Contains(out, part) {
			return out
		}
		if t.Failed() || time.Since(began) > patience {
			t.Fatalf("waited for %q: %s, %v", part, out, err)
		}
	}
}

// ignored is a field that matters only to what these tests do not run.
type ignored = json.RawMessage

// strictly decodes JSON, and panics on a field that T does not have.
func strictly[T any](text []byte) (v T) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	check(d.Decode(&v))
	return v
}

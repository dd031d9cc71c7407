package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"signalbox/deploy/dev/suite"
)

// programs builds the four programs once, unless SIGNALBOX_BIN says where they are.
var programs = sync.OnceValues(func() (string, error) {
	if dir := os.Getenv("SIGNALBOX_BIN"); dir != "" {
		return dir, nil
	}
	dir := built()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	for _, name := range []string{"signalbox", "signalbox-core", "signalbox-edge", "signalbox-sim"} {
		cmd := exec.Command("go", "build", "-trimpath", "-o", filepath.Join(dir, name), "signalbox/cmd/"+name)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return dir, fmt.Errorf("build %s: %w\n%s", name, err, out)
		}
	}
	return dir, nil
})

// built is where this run builds the programs when nobody else did.
func built() string {
	return filepath.Join(os.TempDir(), fmt.Sprintf("signalbox-e2e-bin-%d", os.Getpid()))
}

func TestMain(m *testing.M) {
	code := m.Run()
	os.RemoveAll(built())
	os.Exit(code)
}

func program(t testing.TB, name string) string {
	t.Helper()
	dir, err := programs()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

// run runs a program to its end and returns what it printed.
func run(t testing.TB, name string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(ctx, program(t, name), args...)
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	return out.String(), errs.String(), err
}

func mustRun(t testing.TB, name string, args ...string) string {
	t.Helper()
	out, errs, err := run(t, name, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, errs)
	}
	return out
}

// process is a program that can be killed and started again.
type process struct {
	t    testing.TB
	name string
	bin  string
	args []string
	log  string

	mu   sync.Mutex
	cmd  *exec.Cmd
	gone chan struct{}
}

func newProcess(t testing.TB, name, bin, dir string, args ...string) *process {
	p := &process{t: t, name: name, bin: program(t, bin), args: args, log: filepath.Join(dir, name+".log")}
	t.Cleanup(func() {
		p.kill()
		suite.KeepLogs(t, p.log)
		if t.Failed() {
			t.Logf("--- last lines of %s\n%s", p.name, p.tail(60))
		}
	})
	return p
}

// start starts the process on the data it had before.
func (p *process) start() {
	p.t.Helper()
	log, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		p.t.Fatal(err)
	}
	defer log.Close() // the process has its own descriptor
	cmd := exec.Command(p.bin, p.args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started, gone := make(chan error), make(chan struct{})
	go func() {
		defer close(gone)
		runtime.LockOSThread() // the death signal belongs to the thread that started the process
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			_ = cmd.Wait() // who killed it knows how it ended
		}
	}()
	if err := <-started; err != nil {
		p.t.Fatalf("start %s: %v", p.name, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cmd, p.gone = cmd, gone
}

// kill ends the process as a power cut would, and waits until it is gone.
func (p *process) kill() { p.signal(syscall.SIGKILL) }

func (p *process) signal(s syscall.Signal) {
	p.mu.Lock()
	cmd, gone := p.cmd, p.gone
	p.mu.Unlock()
	if cmd == nil {
		return
	}
	_ = cmd.Process.Signal(s) // it may have ended by itself
	if s == syscall.SIGKILL || s == syscall.SIGTERM {
		<-gone
	}
}

// running reports whether the process has not ended.
func (p *process) running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd == nil {
		return false
	}
	select {
	case <-p.gone:
		return false
	default:
		return true
	}
}

func (p *process) tail(n int) string {
	text, err := os.ReadFile(p.log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

// patience is how long a test waits while nothing changes, on a machine that is busy with something else.
const patience = 5 * time.Minute

// eventually polls until try returns nil. It fails the test when patience is over and the error is still the same, or after four times as long.
func eventually(t testing.TB, what string, try func(context.Context) error) {
	t.Helper()
	begun, last := time.Now(), ""
	changed := begun
	for {
		attempt, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		err := try(attempt)
		cancel()
		if err == nil {
			return
		}
		if now := err.Error(); now != last {
			last, changed = now, time.Now()
		}
		if t.Context().Err() != nil || time.Since(changed) > patience || time.Since(begun) > 4*patience {
			t.Fatalf("waited %s for %s: %v", time.Since(begun).Round(time.Second), what, err)
		}
		pass(t.Context(), 100*time.Millisecond)
	}
}

// execOutput runs any command.
func execOutput(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s: %w: %s", name, err, failed.Stderr)
	}
	return string(out), err
}

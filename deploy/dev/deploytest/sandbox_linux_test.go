package deploytest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

const (
	imageUser    = 65532
	imageWorkDir = "/var/lib/signalbox"
	logTailBytes = 3000
)

// sandbox is the inside of new network, mount and PID namespaces.
type sandbox struct {
	t          *testing.T
	image, dir string
	began      time.Time

	mu    sync.Mutex
	hosts map[string]string // addresses by name
}

func newSandbox(t *testing.T, image string) *sandbox {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
	syscall.Umask(0o022)
	check(syscall.Mount("proc", "/proc", "proc", 0, ""))
	check(syscall.Mount("tmpfs", "/run", "tmpfs", 0, "")) // for ip netns
	run(t, "ip", "link", "set", "lo", "up")
	s := &sandbox{t: t, image: image, dir: os.TempDir(), began: time.Now(), hosts: map[string]string{}}
	s.resolve("localhost", "127.0.0.1")
	t.Cleanup(func() {
		for _, path := range must(filepath.Glob(s.dir + "/*.log")) {
			if text := must(os.ReadFile(path)); t.Failed() {
				t.Logf("%s:\n%s", filepath.Base(path), text[max(0, len(text)-logTailBytes):])
			}
		}
	})
	return s
}

func (s *sandbox) step(what string) {
	s.t.Helper()
	s.t.Logf("%3.0f s: %s", time.Since(s.began).Seconds(), what)
}

func (s *sandbox) write(name, text string) string {
	path := filepath.Join(s.dir, name)
	check(os.MkdirAll(filepath.Dir(path), 0o755))
	check(os.WriteFile(path, []byte(text), 0o644))
	return path
}

// scratch is an empty directory that everybody may write.
func (s *sandbox) scratch() string {
	dir := must(os.MkdirTemp(s.dir, "scratch"))
	check(os.Chmod(dir, 0o777))
	return dir
}

// resolve sets a name in the hosts file that all containers share.
func (s *sandbox) resolve(name, address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hosts[name] = address
	var text strings.Builder
	for name, address := range s.hosts {
		fmt.Fprintln(&text, address, name)
	}
	check(os.Rename(s.write("net/next", text.String()), s.dir+"/net/hosts"))
}

// start runs a process in the background, with its output in a log.
func (s *sandbox) start(name string, cmd *exec.Cmd) *exec.Cmd {
	log := must(os.OpenFile(filepath.Join(s.dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600))
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	check(cmd.Start())
	return cmd
}

// container is a process in the image: PID 1, unprivileged, on a read-only root.
type container struct {
	Command, Env []string
	Mounts       map[string]mount // by target
	Network      string           // a name of ip netns; "" = that of the sandbox
	Root         string
}

type mount struct {
	Source   string
	ReadOnly bool
}

func (s *sandbox) command(c container, command ...string) *exec.Cmd {
	c.Command = command
	c.Root = s.scratch() + "/root"
	must(try("cp", "-al", s.image, c.Root))
	check(os.MkdirAll(c.Root+"/etc", 0o755))
	check(os.Symlink("/net/hosts", c.Root+"/etc/hosts"))
	c.Mounts = maps.Clone(c.Mounts)
	c.Mounts["/net"] = mount{s.dir + "/net", true}
	cmd := exec.Command(os.Args[0])
	cmd.Args = command
	cmd.Env = []string{containerVariable + "=" + string(must(json.Marshal(c)))}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS}
	return cmd
}

// enter turns this process into a container. It does not return.
func enter(spec string) {
	runtime.LockOSThread() // the network namespace is that of a thread
	c := strictly[container]([]byte(spec))
	if c.Network != "" {
		check(unix.Setns(must(unix.Open("/run/netns/"+c.Network, unix.O_CLOEXEC, 0)), unix.CLONE_NEWNET))
	}
	const readOnly = syscall.MS_BIND | syscall.MS_REMOUNT | syscall.MS_RDONLY
	check(syscall.Mount(c.Root, c.Root, "", syscall.MS_BIND, ""))
	for _, target := range slices.Sorted(maps.Keys(c.Mounts)) {
		m, at := c.Mounts[target], c.Root+target
		if must(os.Stat(m.Source)).IsDir() {
			check(os.MkdirAll(at, 0o755))
		} else {
			check(os.MkdirAll(filepath.Dir(at), 0o755))
			check(os.WriteFile(at, nil, 0o644))
		}
		check(syscall.Mount(m.Source, at, "", syscall.MS_BIND, ""))
		if m.ReadOnly {
			check(syscall.Mount("", at, "", readOnly, ""))
		}
	}
	check(os.Mkdir(c.Root+"/proc", 0o755))
	check(syscall.Mount("proc", c.Root+"/proc", "proc", 0, ""))
	check(syscall.Mount("", c.Root, "", readOnly, ""))
	check(syscall.Chroot(c.Root))
	check(os.Chdir(imageWorkDir))
	check(syscall.Setgroups(nil))
	check(syscall.Setgid(imageUser))
	check(syscall.Setuid(imageUser))
	check(syscall.Exec("/usr/bin/"+c.Command[0], c.Command, append(c.Env, "PATH=/usr/bin")))
}

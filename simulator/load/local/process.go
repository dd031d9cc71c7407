// Package local runs the real programs on this machine for measurements. Core nodes, an agent and a broker run as child
// processes, on loopback and with real disks.
//
// On Linux, no child outlives its parent. Where the OS allows it, programs are stopped cleanly. The CPU time that is
// reported is that of the whole process. The package does not know what is being measured.
package local

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"signalbox/core/client"
)

// stopWithin is how long a program may take to stop cleanly before it is killed.
const stopWithin = 20 * time.Second

// Process is a running child process.
type Process struct {
	Name string
	Log  string // the file that receives its output

	cmd  *exec.Cmd
	done chan struct{}
	err  error // set before done is closed
	once sync.Once
}

// Start runs a program with its output in dir/NAME.log.
func Start(dir, name, program string, args ...string) (*Process, error) {
	p := &Process{Name: name, Log: filepath.Join(dir, name+".log"), done: make(chan struct{})}
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}

	p.cmd = exec.Command(program, args...)
	p.cmd.Stdout = log
	p.cmd.Stderr = log
	p.cmd.SysProcAttr = childAttributes()

	started := make(chan error)
	go p.run(log, started)
	if err := <-started; err != nil {
		return nil, fmt.Errorf("start %s: %w", program, err)
	}
	return p, nil
}

// run starts the process and waits for it. It keeps its OS thread meanwhile, because Linux sends the parent-death
// signal when the thread that started the process ends.
func (p *Process) run(log *os.File, started chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer log.Close()
	defer close(p.done)
	err := p.cmd.Start()
	started <- err
	if err == nil {
		p.err = p.cmd.Wait()
	}
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Ended returns a channel that is closed when the process has exited.
func (p *Process) Ended() <-chan struct{} { return p.done }

// Err returns the exit error of the process. It is valid once Ended is closed.
func (p *Process) Err() error { return p.err }

// failure returns an error for a process that has exited unexpectedly, with the end of its log.
func (p *Process) failure() error {
	text, err := os.ReadFile(p.Log)
	if err != nil {
		text = []byte(err.Error())
	}
	return fmt.Errorf("%s ended: %v\n%s", p.Name, p.err, text[max(0, len(text)-2000):])
}

// Stop ends the process cleanly, or kills it when that takes too long. It may be called again.
func (p *Process) Stop() (err error) {
	p.once.Do(func() {
		select {
		case <-p.done:
			err = p.failure()
			return
		default:
		}

		if err = terminate(p.cmd.Process); err != nil {
			return
		}
		select {
		case <-p.done:
		case <-time.After(stopWithin):
			err = fmt.Errorf("%s did not stop within %s and was killed; its log is %s", p.Name, stopWithin, p.Log)
			_ = p.cmd.Process.Kill() // it may be gone by now
			<-p.done
		}
	})
	return err
}

// Usage is the CPU time that a process used over its lifetime.
type Usage struct {
	User, System time.Duration
}

// CPU returns the sum of user and system time.
func (u Usage) CPU() time.Duration { return u.User + u.System }

// Usage returns the CPU time of the process. It must be called after the process has ended.
func (p *Process) Usage() Usage {
	s := p.cmd.ProcessState
	return Usage{User: s.UserTime(), System: s.SystemTime()}
}

// waitUntilReady polls ready until it succeeds, the process exits or ctx ends. The error of ready says what is still
// missing.
func waitUntilReady(ctx context.Context, p *Process, ready func(context.Context) error) error {
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.Ended():
			return p.failure()
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", p.Name, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// listens returns a readiness check that succeeds once addr accepts connections.
func listens(addr string) func(context.Context) error {
	return func(ctx context.Context) error {
		d := net.Dialer{Timeout: time.Second}
		c, err := d.DialContext(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		return c.Close()
	}
}

// subscribed returns a readiness check that succeeds once the agent at addr reports that it is healthy. Publishing must
// wait for that, because a broker keeps nothing for a client that has never subscribed.
func subscribed(addr string) func(context.Context) error {
	return func(ctx context.Context) error {
		// The agent serves plain HTTP even if the core uses TLS.
		body, err := client.New("http://"+addr).Open(ctx, "/healthz")
		if err != nil {
			return err
		}
		return body.Close()
	}
}

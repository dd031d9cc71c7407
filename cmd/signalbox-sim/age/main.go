//go:build linux

// Command age runs a real core node on simulated time with the traffic of a bus fleet, and reports what grows and what
// queries and operations cost afterwards. Start it with make age; README.md explains the output.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"slices"
	"time"
)

// options holds the command-line flags, which parseOptions describes.
type options struct {
	fleetOptions
	hours            float64
	steps, outage    int
	absent           int
	group, keep      time.Duration
	pipeline, only   string
	growthOnly       bool
	recovers         bool
	cli, examples    string
	dataDir, profile string
}

func parseOptions(args []string) (*options, error) {
	o := &options{}
	f := flag.NewFlagSet("age", flag.ExitOnError)
	f.IntVar(&o.buses, "buses", 200, "fleet size; each bus has an agent")
	f.DurationVar(&o.interval, "interval", time.Second, "reporting interval, at most 20s")
	f.Float64Var(&o.tunnels, "tunnels", 0.02, "fraction of the fleet that is in a tunnel")
	f.Float64Var(&o.workshop, "workshop", 0.05, "fraction of the fleet that is in the workshop, at most 0.5")
	f.StringVar(&o.night, "night", "parked", "how buses end their day: parked (sign-off), cut (power cut) or none")
	f.Float64Var(&o.noFix, "nofix", 0.25, "fraction of readings that lack a position")
	f.Int64Var(&o.jitter, "jitter", 20, "maximum age of a timestamp, ms")
	f.BoolVar(&o.doors, "doors", true, "include door counters")
	f.Float64Var(&o.hours, "hours", 0.25, "simulated duration")
	f.IntVar(&o.steps, "steps", 2, "rows of the growth table after that of the first minute")
	f.IntVar(&o.outage, "outage", 0, "measure the return of buses after so many hours, instead of growth")
	f.IntVar(&o.absent, "absent", 1, "how many buses --outage affects")
	f.DurationVar(&o.group, "group", 100*time.Millisecond, "simulated time between log entries")
	f.DurationVar(&o.keep, "keep", 30*24*time.Hour, "retention of history and results")
	f.StringVar(&o.pipeline, "pipeline", "advised", "base, shipped or advised")
	f.BoolVar(&o.growthOnly, "growth-only", false, "skip queries and operations")
	f.BoolVar(&o.recovers, "recovery", false, "measure crash recovery also with --growth-only, --only or --outage")
	f.StringVar(&o.only, "only", "", "run only queries and operations whose title has one of these comma-separated words")
	f.StringVar(&o.cli, "cli", "bin/signalbox", "the signalbox program")
	f.StringVar(&o.examples, "examples", "deploy/bus", "folder of the bus example")
	f.StringVar(&o.dataDir, "dir", "", "new folder in which to keep data and log; default: a temporary one")
	f.StringVar(&o.profile, "cpuprofile", "", "file for a CPU profile")

	_ = f.Parse(args) // it exits on an error

	// An outage is measured with an otherwise ideal fleet. Parsing again lets explicit flags override these defaults.
	if o.outage > 0 {
		o.fleetOptions = fleetOptions{buses: o.buses, jitter: o.jitter, interval: 10 * time.Second, night: "none"}
		o.group = time.Second
		_ = f.Parse(args)
	}

	switch {
	case f.NArg() > 0:
		return nil, fmt.Errorf("unexpected argument %q: see --help", f.Arg(0))
	case !slices.Contains([]string{"base", "shipped", "advised"}, o.pipeline):
		return nil, errors.New("--pipeline must be base, shipped or advised")
	case o.absent < 1 || o.absent >= max(o.buses, 2):
		return nil, errors.New("--absent must be at least 1, and less than --buses")
	case o.hours <= 0 || o.steps < 1:
		return nil, errors.New("--hours and --steps must be positive")
	}
	return o, o.validate()
}

func main() {
	o, err := parseOptions(os.Args[1:])
	if err == nil {
		err = run(o, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "age:", err)
		os.Exit(1)
	}
}

// bench is one run of the benchmark.
type bench struct {
	*options
	out   io.Writer
	node  *node
	fleet *traffic
}

func run(o *options, out io.Writer) (err error) {
	runtime.LockOSThread() // see nodeCPU
	defer runtime.UnlockOSThread()

	if o.dataDir == "" {
		o.dataDir, err = os.MkdirTemp("", "signalbox-age-")
		defer os.RemoveAll(o.dataDir)
	} else {
		err = os.Mkdir(o.dataDir, 0o700)
	}
	if err != nil {
		return err
	}

	if o.profile != "" {
		file, err := os.Create(o.profile)
		if err != nil {
			return err
		}
		defer file.Close()
		if err := pprof.StartCPUProfile(file); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}

	b := &bench{options: o, out: out, node: newNode(filepath.Join(o.dataDir, "data"), o.keep, o.group)}
	defer func() { err = errors.Join(err, b.node.stop()) }()
	stages := []func() error{b.node.start, b.declare, b.connect}
	switch {
	case o.outage > 0:
		stages = append(stages, b.returnAfterOutage, b.tables, b.queries)
	case o.growthOnly:
		stages = append(stages, b.growth, b.tables)
	default:
		stages = append(stages, b.growth, b.tables, b.queries, b.operations, b.restart)
	}
	isFullRun := o.outage == 0 && !o.growthOnly && o.only == ""
	if isFullRun || o.recovers {
		stages = append(stages, b.recovery)
	}

	for _, stage := range stages {
		if err := stage(); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) connect() (err error) {
	b.fleet, err = newTraffic(b.fleetOptions, b.node)
	return err
}

package main

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sort"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox-sim/fleetbench"
	"signalbox/cmd/signalbox-sim/uplinkbench"
	"signalbox/simulator/load/frames"
	"signalbox/simulator/w1"
)

func w1Command() *cobra.Command {
	var cfg struct {
		W1     w1.Config `yaml:"w1"`
		Output string    `yaml:"output" default:"-" help:"output file; - is standard output"`
		Format string    `yaml:"format" default:"text" help:"text is line protocol; recording is columnar frames"`
	}
	return config.Command("w1", "Write benchmark workload W1", "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		write, ok := map[string]writeFunc{"text": w1.Write, "recording": w1.WriteRecording}[cfg.Format]
		if !ok {
			return fmt.Errorf("format %q: write text or recording", cfg.Format)
		}
		return writeTo(cfg.Output, c.OutOrStdout(), workload(cfg.W1, write))
	})
}

type writeFunc func(io.Writer, w1.Config) (int, error)

func workload(c w1.Config, write writeFunc) func(io.Writer) error {
	return func(out io.Writer) error { _, err := write(out, c); return err }
}

// writeTo creates the file at path and passes it to write. The path "-" means stdout.
func writeTo(path string, stdout io.Writer, write func(io.Writer) error) error {
	if path == "-" {
		return write(stdout)
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// loopCommand runs the baseline of the replay benchmark as a separate process. The baseline decodes line protocol with
// the line-protocol library into a Go map.
func loopCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "w1-loop FILE",
		Short: "Decode FILE with the line-protocol library into a map",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			text, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			n, sum, err := w1.LibraryLoop(text)
			fmt.Fprintln(c.OutOrStdout(), n, sum)
			return err
		},
	}
}

type replayConfig struct {
	W1        w1.Config `yaml:"w1"`
	Runs      int       `yaml:"runs" default:"5" help:"paired runs per query; the median ratio is reported"`
	Signalbox string    `yaml:"signalbox" default:"bin/signalbox" help:"program to measure"`
}

// benchCommand runs the replay and cluster benchmarks. Each is also a subcommand, next to the other benchmarks.
func benchCommand() *cobra.Command {
	var cfg struct {
		W1        w1.Config `yaml:"w1"`
		Runs      int       `yaml:"runs" default:"5" help:"runs per measurement; the median is reported"`
		Signalbox string    `yaml:"signalbox" default:"bin/signalbox" help:"program for the replay benchmark"`
		Core      string    `yaml:"core" default:"bin/signalbox-core" help:"program for the cluster benchmark"`
	}

	const short = "Benchmark replay and cluster throughput on workload W1"
	all := config.Command("bench", short, "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		err := benchReplay(c.OutOrStdout(), replayConfig{cfg.W1, cfg.Runs, cfg.Signalbox})
		fmt.Fprintln(c.OutOrStdout())
		clusterCfg := clusterConfig{W1: cfg.W1, Runs: cfg.Runs, Nodes: 3, Agents: 12, BatchSize: 1000, Core: cfg.Core}
		return errors.Join(err, benchCluster(c.Context(), c.OutOrStdout(), clusterCfg))
	})
	all.AddCommand(benchReplayCommand(), benchClusterCommand(), benchFramesCommand(), benchFleetCommand(), benchUplinkCommand())
	return all
}

func benchReplayCommand() *cobra.Command {
	var cfg replayConfig
	const short = "Measure signalbox replay on W1 against a loop over the line-protocol library"
	return config.Command("replay", short, "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		return benchReplay(c.OutOrStdout(), cfg)
	})
}

func benchFleetCommand() *cobra.Command {
	var cfg fleetbench.Config
	const short = "Measure CPU, disk writes, wire bytes and alert latency with one agent per bus"
	return config.Command("fleet", short, "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		dir, done, err := workDir(cfg.Dir, "signalbox-fleet-")
		if err != nil {
			return err
		}
		defer done()

		cfg.Dir, cfg.Core = dir, locate(cfg.Core)
		report, err := fleetbench.Run(c.Context(), cfg)
		if err != nil {
			return err
		}
		return report.Print(c.OutOrStdout())
	})
}

func benchUplinkCommand() *cobra.Command {
	var cfg uplinkbench.Config
	const short = "Measure the mobile data of real agents for several settings of linger and heartbeat"
	return config.Command("uplink", short, "SIGNALBOX_SIM_", &cfg, func(c *cobra.Command) error {
		dir, done, err := workDir(cfg.Dir, "signalbox-uplink-")
		if err != nil {
			return err
		}
		defer done()

		cfg.Dir = dir
		cfg.Core = locate(cfg.Core)
		cfg.Edge = locate(cfg.Edge)
		report, err := uplinkbench.Run(c.Context(), cfg)
		if err != nil {
			return err
		}
		return report.Print(c.OutOrStdout())
	})
}

func benchFramesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "frames",
		Short: "Compare columnar frames with line protocol",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			rows, err := frames.Measure()
			if err != nil {
				return err
			}
			return frames.Print(c.OutOrStdout(), rows)
		},
	}
}

// benchReplay prints the throughput of signalbox replay for each query of W1, relative to that of the baseline loop.
func benchReplay(out io.Writer, cfg replayConfig) error {
	dir, done, err := workDir("", "signalbox-bench-")
	if err != nil {
		return err
	}
	defer done()

	input := filepath.Join(dir, "w1.lp")
	if err := writeTo(input, nil, workload(cfg.W1, w1.Write)); err != nil {
		return err
	}
	recorded := filepath.Join(dir, "w1.rec")
	if err := writeTo(recorded, nil, workload(cfg.W1, w1.WriteRecording)); err != nil {
		return err
	}
	schema := filepath.Join(dir, "schema.sql")
	if err := os.WriteFile(schema, []byte(w1.Schema), 0o600); err != nil {
		return err
	}

	answers := w1.Answers(cfg.W1)
	self, err := os.Executable()
	if err != nil {
		return err
	}

	fmt.Fprintf(out, "W1: seed %d, %d s, %d buses; CPU = user + system of the whole process, median of %d pairs\n",
		cfg.W1.Seed, cfg.W1.Seconds, cfg.W1.Buses, cfg.Runs)
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "query\twhat\tloop M lines/CPU-s\treplay M lines/CPU-s\tratio\tanswers")
	b := bencher{cfg: cfg, dir: dir, self: self, schema: schema, text: input}
	for _, q := range w1.Queries() {
		line, err := b.query(q, input, answers[q.Name])
		if err != nil {
			return errors.Join(fmt.Errorf("%s: %w", q.Name, err), t.Flush())
		}
		fmt.Fprintln(t, line)
	}

	q1 := w1.Queries()[0]
	q1.What = "window per route, from frames"
	line, err := b.query(q1, recorded, answers[q1.Name])
	if err != nil {
		return fmt.Errorf("Q1 from frames: %w", err)
	}
	fmt.Fprintln(t, line)
	return t.Flush()
}

// bencher holds what all queries of a replay benchmark share.
type bencher struct {
	cfg replayConfig
	// These are the paths of the work directory, this program, the schema file and the workload as line protocol.
	dir, self, schema, text string
}

// query runs the baseline loop and the replay of q in turn, and returns the query's row of the report.
func (b bencher) query(q w1.Query, input string, want []string) (string, error) {
	cfg := b.cfg
	file := filepath.Join(b.dir, q.Name+".sql")
	if err := os.WriteFile(file, []byte(q.SQL), 0o600); err != nil {
		return "", err
	}

	var ratios, loops, replays []float64
	var rows []byte
	for range cfg.Runs {
		loop, text, err := runForCPUTime(b.self, "w1-loop", b.text)
		if err != nil {
			return "", err
		}
		var lines float64
		if _, err := fmt.Sscan(string(text), &lines); err != nil {
			return "", err
		}

		replay, csvText, err := runForCPUTime(locate(cfg.Signalbox),
			"replay", "--schema", b.schema, "--query", file, "--input", input, "--format", "csv")
		if err != nil {
			return "", err
		}
		rows = csvText
		loops = append(loops, lines/loop.Seconds()/1e6)
		replays = append(replays, lines/replay.Seconds()/1e6)
		ratios = append(ratios, loop.Seconds()/replay.Seconds())
	}

	return fmt.Sprintf("%s\t%s\t%.2f\t%.2f\t%.2f\t%s",
		q.Name, q.What, median(loops), median(replays), median(ratios), compare(q.Name, rows, want)), nil
}

// runForCPUTime runs a command, and returns the CPU time of the whole process and its standard output.
func runForCPUTime(name string, args ...string) (time.Duration, []byte, error) {
	var stdout, stderr bytes.Buffer
	c := exec.Command(name, args...)
	c.Stdout = &stdout
	c.Stderr = &stderr
	if err := c.Run(); err != nil {
		return 0, nil, fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, stderr.String())
	}
	return c.ProcessState.UserTime() + c.ProcessState.SystemTime(), stdout.Bytes(), nil
}

func median(v []float64) float64 {
	s := slices.Clone(v)
	slices.Sort(s)
	return s[len(s)/2]
}

// compare checks the CSV rows in text against the reference answers, in any order, and returns a verdict for the
// report.
func compare(query string, text []byte, want []string) string {
	records, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	if err != nil || len(records) == 0 {
		return fmt.Sprintf("UNREADABLE (%v)", err)
	}

	got := make([]string, 0, len(records))
	for _, r := range records[1:] {
		if query == "Q3" { // the columns are start, bus, avg and max, and the reference answer omits avg
			r = []string{r[0], r[1], r[3]}
		}
		got = append(got, strings.Join(r, ","))
	}

	sort.Strings(got)
	if err := w1.Compare(query, got, want); err != nil {
		return "DIFFERENT: " + err.Error()
	}
	return fmt.Sprintf("equal, %d rows", len(got))
}

// Command testreport shows what a test run cost, and which tests it skipped, which go test reports as "ok".
//
//	testreport DIR STAGE COMMAND...   runs a command of a stage, and records its cost and its tests in DIR
//	testreport DIR                    summarizes DIR
//
// A command with the argument -json is taken to be go test. Only package results and failed tests are printed, and the
// output of the failed tests is also kept in DIR.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// The files in DIR. Stages that run at the same time append to them.
const (
	recordsFile  = "records.jsonl"
	failuresFile = "failures.log"
)

// record is the result of a test, of a package if Test is empty, or of a command if Package is empty too.
type record struct {
	Stage string
	testID
	Action  string  `json:",omitempty"` // pass, fail, skip; for a package also cached
	Reason  string  `json:",omitempty"` // of a skip
	Elapsed float64 // seconds
	CPU     float64 `json:",omitempty"` // seconds, of a command and the processes that it waited for
}

func main() {
	log.SetFlags(0)
	var err error
	switch args := os.Args[1:]; {
	case len(args) == 1:
		err = summarize(os.Stdout, args[0])
	case len(args) >= 3:
		err = run(os.Stdout, args[0], args[1], args[2:])
	default:
		err = errors.New("usage: testreport DIR [STAGE COMMAND...]")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func run(out io.Writer, dir, stage string, command []string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	r := reporter{out: out, dir: dir, stage: stage}
	if slices.Contains(command, "-json") {
		err = r.readEvents(output)
	} else {
		_, err = io.Copy(out, output)
	}
	output.Close() // after an error, do not leave the command blocked on a full pipe
	err = errors.Join(err, cmd.Wait())

	cpu := cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	cost := record{Elapsed: time.Since(began).Seconds(), CPU: cpu.Seconds()}
	fmt.Fprintf(out, "stage %s: %.0f s, %.0f s of CPU time\n", stage, cost.Elapsed, cost.CPU)
	return errors.Join(err, r.save(cost))
}

// reporter prints and records the results of one command.
type reporter struct {
	out        io.Writer
	dir, stage string
}

func (r reporter) save(x record) error {
	x.Stage = r.stage
	line, err := json.Marshal(x)
	if err != nil {
		return err
	}
	return r.appendTo(recordsFile, string(line)+"\n")
}

func (r reporter) appendTo(name, text string) error {
	f, err := os.OpenFile(filepath.Join(r.dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}

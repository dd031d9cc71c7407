package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/cmd/signalbox/ruletest"
	"signalbox/internal/wording"
)

func testCommand() *cobra.Command {
	opt := ruletest.Options{Edge: mappingsOf}
	var recorded ruletest.Recorded
	var write string
	c := &cobra.Command{
		Use:   "test FILE …",
		Short: "Run tests of a pipeline and its alerts, on virtual time",
		Long: `Run tests of a pipeline and its alerts, on virtual time.

As with promtool test rules, a test file lists input readings and the alerts
expected at given times (see docs/alerts.md). A folder runs all its test files.
The exit status is 4 if a test fails and 2 if a file is invalid.

With --write NEW.yaml --input TRAFFIC, the arguments are pipeline files, and
their current behaviour is saved as a test.`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if write != "" {
				recorded.Pipeline = args
				n, err := ruletest.Write(c.Context(), opt, write, recorded)
				if err == nil {
					fmt.Fprintf(c.OutOrStdout(), "%s expects %s of alerts: run it with signalbox test %s\n",
						write, wording.Count(n, "change"), write)
				}
				if err == nil && n == ruletest.MaxWritten {
					fmt.Fprintln(c.OutOrStdout(),
						"No more than these are written. For later ones, make another test of the rest of the recording.")
				}
				return err
			}
			return ruletest.Run(c.Context(), opt, args, c.OutOrStdout())
		},
	}

	c.Flags().StringVar(&opt.JUnit, "junit", "", "write a JUnit report to this file")
	c.Flags().StringVar(&write, "write", "", "write a test of recorded readings into this file")
	c.Flags().StringArrayVar(&recorded.Inputs, "input", nil, "with --write: line protocol, or what signalbox record wrote (repeatable)")
	c.Flags().StringVar(&recorded.Edge, "edge", "", "with --write: edge.yaml, whose mappings read recorded messages")
	c.MarkFlagsRequiredTogether("write", "input")
	return c
}

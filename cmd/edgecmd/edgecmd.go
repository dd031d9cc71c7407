// Package edgecmd is the agent's command line, which signalbox-edge and signalbox agent share.
package edgecmd

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/datadir"
	"signalbox/edge"
	"signalbox/edge/source"
	"signalbox/internal/certs"
	"signalbox/internal/errcode"
	"signalbox/internal/logging"
)

// Command returns the command that runs an agent. kinds are the sources besides MQTT that the calling program includes.
func Command(use, version string, kinds source.Kinds) *cobra.Command {
	var cfg edge.Config
	c := config.Command(use, "Run the edge agent on a device or gateway", "SIGNALBOX_EDGE_", &cfg, func(c *cobra.Command) error {
		log := config.Logger(c, logging.Settings{Level: cfg.LogLevel, Format: cfg.LogFormat})
		if err := cfg.Validate(); err != nil { // before anything is written
			return errcode.Errorf(errcode.Invalid, "configuration: %w", err)
		}

		// The owner does not include the agent's name, because an agent may be renamed.
		release, err := datadir.Lock(cfg.DataDir, "edge agent")
		if err != nil {
			return err
		}
		defer release()

		agent, err := edge.New(cfg, edge.Options{Logger: log, Version: version, Sources: kinds})
		if err != nil {
			return err
		}
		return agent.Run(c.Context())
	})

	c.AddCommand(checkHealthCommand(), doctorCommand(), enrollCommand())
	c.Annotations = map[string]string{config.Logs: "true"}
	return c
}

func doctorCommand() *cobra.Command {
	var cfg edge.Config
	const short = "Check the agent's setup for causes of message loss"
	return config.Command("doctor", short, "SIGNALBOX_EDGE_", &cfg, func(c *cobra.Command) error {
		bad := 0
		for _, f := range edge.Diagnose(c.Context(), cfg) {
			mark := "ok "
			if f.Advice != "" {
				mark = "BAD"
				bad = bad + 1
			}
			fmt.Fprintf(c.OutOrStdout(), "%s  %-13s %s\n", mark, f.Subject, f.Says)
			if f.Advice != "" {
				fmt.Fprintf(c.OutOrStdout(), "     what to do    %s\n", f.Advice)
			}
		}

		if bad > 0 {
			return fmt.Errorf("to correct: %d", bad)
		}
		return nil
	})
}

func enrollCommand() *cobra.Command {
	var cfg edge.Config
	code := ""
	force := false
	const short = "Request a certificate with a code from signalbox agents invite; - reads it from stdin"
	c := config.Command("enroll CODE", short, "SIGNALBOX_EDGE_", &cfg, func(c *cobra.Command) error {
		if code == "-" {
			text, err := io.ReadAll(io.LimitReader(c.InOrStdin(), 64<<10))
			if err != nil {
				return err
			}
			code = string(text)
		}

		enrollment := cfg.Enrollment()
		enrollment.Force = force
		name, err := enrollment.Run(c.Context(), code)
		if err == nil {
			fmt.Fprintf(c.OutOrStdout(), "this device is the agent %s; its certificate is in %s and renews itself. Start signalbox-edge\n",
				name, filepath.Join(cfg.DataDir, certs.Folder))
		}
		return err
	})
	c.Flags().BoolVar(&force, "force", false, "take a new name although readings of the former one wait in the spool")

	// config.Command takes no arguments, so wrap its RunE to accept the code.
	run := c.RunE
	c.Args = cobra.ExactArgs(1)
	c.RunE = func(c *cobra.Command, args []string) error {
		code = args[0]
		return run(c, nil)
	}
	return c
}

package main

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/folder"
	"signalbox/cmd/signalbox/up"
	"signalbox/core/catalog"
	"signalbox/internal/errcode"
)

const upHelp = `Run an agent, a core node and the web UI in one process.

The folder holds edge.yaml (sources and mappings), SQL files, alert rules, static tables and an
optional core.yaml. signalbox discover generates such a folder. Edits take effect when you save
them, except that a change that would lose state requires signalbox apply.

Data is stored in the same folder. To move to separate processes, start signalbox-core and
signalbox-edge --config edge.yaml there.`

func upCommand() *cobra.Command {
	opt := up.Options{Folder: ".", Version: version, Show: printPlan}
	c := &cobra.Command{
		Use:   "up [FOLDER]",
		Short: "Run an agent and a core node in one process, from a folder",
		Long:  upHelp,
		Args:  cobra.MaximumNArgs(1),
	}
	c.Flags().StringVar(&opt.Listen, "listen", "",
		"address of the web UI and API; overrides `listen` in core.yaml (default 127.0.0.1:7400)")
	c.Flags().BoolVar(&opt.Broker, "broker", false, "also run an embedded MQTT broker at the address in edge.yaml")
	c.Flags().BoolVar(&opt.Verbose, "verbose", false, "print all log messages, not only errors")

	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 1 {
			opt.Folder = args[0]
		}
		opt.Program = program(c)

		err := os.Chdir(opt.Folder)
		if errors.Is(err, fs.ErrNotExist) && opt.Broker {
			return errcode.Errorf(errcode.NotFound, "there is no folder %s. To begin with an empty one: mkdir %[1]s", opt.Folder)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return errcode.Errorf(errcode.NotFound, "there is no folder %s. To write one for your devices: %s discover BROKER %[1]s\n"+
				"BROKER is the address of your MQTT broker, for example 127.0.0.1", opt.Folder, opt.Program)
		}
		if err != nil {
			return err
		}

		// From here on, the folder name appears only in messages and suggested commands, so quote it for the shell.
		opt.Folder = discover.ShellWord(opt.Folder)
		opt.Out, opt.Log = c.OutOrStdout(), c.ErrOrStderr()

		// The folder is scanned repeatedly. left holds the files that the previous scan skipped, so that each is
		// reported only once.
		var left []string
		opt.Files = func() ([]catalog.File, error) {
			found, err := folder.Look(".")
			said := left
			left = found.Left
			// Name prints found.Left, so reduce that to the files that are newly skipped.
			found.Left = slices.DeleteFunc(slices.Clone(left), func(l string) bool { return slices.Contains(said, l) })
			found.Name(opt.Out)
			return found.Files, err
		}

		return up.Run(c.Context(), opt)
	}
	return c
}

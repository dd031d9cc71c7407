package main

import (
	"cmp"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"signalbox/core/client/admin"
	"signalbox/internal/errcode"
)

const debugHelp = `Save a node's status, conditions, settings, metrics, and goroutine, heap and CPU profiles
as a zip archive. It takes about five seconds, and needs the role admin.
The archive has no passwords, tokens or keys. It does have names, addresses and a few recent values.`

func debugCommand() *cobra.Command {
	c := &cobra.Command{Use: "debug FILE", Short: "Save a node's status and profiles for a bug report", Long: debugHelp,
		Args: cobra.ExactArgs(1)}
	clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		file, err := os.OpenFile(args[0], os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return errcode.Errorf(errcode.Invalid, "%w: name a new file, such as debug.zip", err)
		}

		archive, err := core.Debug(c.Context())
		if err == nil {
			_, err = file.Write(archive)
		}
		if err = cmp.Or(err, file.Close()); err != nil {
			_ = os.Remove(args[0]) // it is empty or incomplete
			return err
		}

		fmt.Fprintf(c.OutOrStdout(), "saved %s (zip, %s)\n", args[0], size(int64(len(archive))))
		return nil
	})
	return c
}

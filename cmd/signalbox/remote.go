package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"signalbox/core/client"
	"signalbox/core/client/admin"
	"signalbox/core/output"
	"signalbox/engine/column/text"
	"signalbox/internal/wording"
)

// defaultCore is where a node listens by default.
const defaultCore = "http://127.0.0.1:7400"

// remote is how a command reaches the cluster.
type remote struct {
	nodes string
	client.Access
}

// addCoreFlags adds the flags for the cluster's address and credentials to c.
func addCoreFlags(c *cobra.Command) *remote {
	r := &remote{}
	c.Flags().StringVar(&r.nodes, "core", "", "comma-separated core node addresses; also SIGNALBOX_CORE (default "+defaultCore+")")
	c.Flags().StringVar(&r.CA, "ca", "", "CA certificate of the cluster (PEM); also SIGNALBOX_CA")
	c.Flags().StringVar(&r.TokenFile, "token-file", "", "file containing an access token; or set SIGNALBOX_TOKEN to the token")
	c.Flags().StringVar(&r.DataDir, "data-dir", "", "authenticate through read access to a local node's data_dir")
	return r
}

func (r *remote) client() *admin.Client {
	return admin.NewWith(cmp.Or(r.nodes, os.Getenv("SIGNALBOX_CORE"), defaultCore), r.Access)
}

// clientCommand adds the connection flags to c, and makes c call run with a client of the cluster. It returns c.
func clientCommand(c *cobra.Command, run func(c *cobra.Command, core *admin.Client, args []string) error) *cobra.Command {
	node := addCoreFlags(c)
	c.RunE = func(c *cobra.Command, args []string) error { return run(c, node.client(), args) }
	return c
}

// perArgumentCommand is like clientCommand, but calls do for each argument and prints the text that it returns. It
// stops at the first error.
func perArgumentCommand(
	c *cobra.Command, do func(ctx context.Context, core *admin.Client, name string) (said string, err error),
) *cobra.Command {
	c.Args = cobra.MinimumNArgs(1)
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, names []string) error {
		for _, name := range names {
			said, err := do(c.Context(), core, name)
			if err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), said)
		}
		return nil
	})
}

func queryCommand() *cobra.Command {
	c := &cobra.Command{Use: "query SQL", Short: "Query tables, history and system tables with SQL", Args: cobra.ExactArgs(1)}
	format := c.Flags().String("format", "table", "one of "+output.Formats)
	picture := c.Flags().String("plot", "", "write a time-series chart to this SVG file instead of printing rows")
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		if err := output.Check(*format); err != nil {
			return err
		}
		if *picture != "" {
			*format = "svg"
		}

		rows, err := core.QueryText(c.Context(), args[0], *format)
		if err != nil {
			return err
		}

		if *picture != "" {
			err = os.WriteFile(*picture, rows.Text, 0o644)
		} else {
			_, err = c.OutOrStdout().Write(rows.Text)
		}
		for _, n := range rows.Notices {
			text.Fprintf(c.ErrOrStderr(), "note: %s\n", n)
		}
		fmt.Fprintf(c.ErrOrStderr(), "%s as of log index %d\n", wording.Count(rows.Len, "row"), rows.Index)
		return err
	})
}

// viewCommand makes c a read-only command, and returns c. The command fetches a value with get and passes it to print.
// With --json it prints the result of part as JSON instead.
func viewCommand[T any](
	c *cobra.Command, get func(*admin.Client, context.Context) (T, error), part func(T) any, print func(io.Writer, T) error,
) *cobra.Command {
	c.Args = cobra.NoArgs
	asJSON := c.Flags().Bool("json", false, "print JSON")
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, _ []string) error {
		all, err := get(core, c.Context())
		switch {
		case err != nil:
			return err
		case !*asJSON:
			return print(c.OutOrStdout(), all)
		}

		e := json.NewEncoder(c.OutOrStdout())
		e.SetIndent("", "  ")
		return e.Encode(part(all))
	})
}

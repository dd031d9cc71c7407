package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/engine"
	"signalbox/engine/column/text"
)

const retireHelp = `Decommission a device: resolve its alerts, stop expecting it, and remove it from tables with a state_ttl.

  signalbox retire freezer F07                 by the stream's key
  signalbox retire meter site=12               by column values: all meters of a site
  signalbox retire freezer --name shop/F07     by the name that a condition prints: ends only its conditions

Its history and window results are kept. If it reports again, it is treated as a new device.`

func retireDeviceCommand() *cobra.Command {
	c := &cobra.Command{Use: "retire STREAM KEY …", Short: "Decommission a device and keep its history", Long: retireHelp}
	name := c.Flags().String("name", "", "instead of KEY: the device as a condition prints it")
	c.Args = func(c *cobra.Command, args []string) error {
		if *name != "" {
			return cobra.ExactArgs(1)(c, args)
		}
		return cobra.MinimumNArgs(2)(c, args)
	}
	why := c.Flags().String("why", "", "reason, shown in $audit and in notifications")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		key, err := keyOf(c, core, args[0], args[1:])
		if err != nil {
			return err
		}
		done, err := core.RetireDevice(c.Context(), catalog.Device{Stream: args[0], Key: key, Name: *name, Why: *why})
		if err != nil {
			return err
		}

		text.Fprintf(c.OutOrStdout(), "retired; %s\n", done.Done)
		if *name != "" {
			text.Fprintf(c.OutOrStdout(), "To end the alerts of your own rules too, retire it by its key.\n")
			return nil
		}
		if others := relatedStreams(c.Context(), core, args[0], key); len(others) > 0 {
			text.Fprintf(c.OutOrStdout(), "These streams have the same key. If the device is in one, retire it there, too: %s\n",
				strings.Join(others, ", "))
		}
		return nil
	})
}

// relatedStreams returns the streams that may have the same device: their name extends that of stream, as freezer_more
// extends freezer, and their key includes all columns of key.
func relatedStreams(ctx context.Context, core *admin.Client, stream string, key map[string]string) (out []string) {
	all, err := core.Query(ctx, "SELECT name FROM `"+engine.DeclarationsTable+"` WHERE kind = 'stream' ORDER BY name")
	if err != nil {
		return nil // this is only a hint; the device has been retired
	}

	for _, row := range all.Rows {
		var name string
		if scan(row, &name) != nil || !strings.HasPrefix(strings.ToLower(name), strings.ToLower(stream)+"_") {
			continue
		}

		declared, _ := core.StreamKey(ctx, name)
		notInKey := func(column string) bool { return !slices.Contains(declared, column) }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(key)), notInKey) {
			out = append(out, name)
		}
	}
	return out
}

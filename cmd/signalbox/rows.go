package main

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/core/api"
	"signalbox/core/client/admin"
	"signalbox/engine/column/text"
	"signalbox/internal/errcode"
)

const rowsHelp = `Edit a table that has the option editable 'true'.

  signalbox rows set limits freezer=F07 --to celsius=-18                    add the row
  signalbox rows set limits freezer=F07 --to celsius=-20 --if celsius=-18   change it, unless someone else has
  signalbox rows delete limits freezer=F07 --overwrite                      delete it, whatever it has

The arguments are the row's key. An empty value, as in note=, is NULL. An edit that would replace or delete a value
fails and shows that value, unless --if names it or you pass --overwrite. TABLE$changes lists the edits.`

func editRowsCommand() *cobra.Command {
	c := &cobra.Command{Use: "rows", Short: "Edit or load the rows of a static table, or poll its source", Long: rowsHelp}
	set := &cobra.Command{Use: "set TABLE KEY=VALUE … --to COLUMN=VALUE", Short: "Add a row, or change some of its values"}
	to := set.Flags().StringArray("to", nil, "COLUMN=VALUE to store; repeat it for several columns")
	remove := &cobra.Command{Use: "delete TABLE KEY=VALUE …", Short: "Delete a row"}

	for _, sub := range []*cobra.Command{set, remove} {
		sub.Long = rowsHelp
		sub.Args = cobra.MinimumNArgs(2)
		old := sub.Flags().StringArray("if", nil, "COLUMN=VALUE that the row must still have; repeatable")
		overwrite := sub.Flags().Bool("overwrite", false, "replace or delete whatever values the row has")
		sub.MarkFlagsMutuallyExclusive("if", "overwrite")

		c.AddCommand(clientCommand(sub, func(c *cobra.Command, core *admin.Client, args []string) (err error) {
			edit := api.RowEdit{Table: args[0], Delete: c == remove, Overwrite: *overwrite}
			if edit.Key, err = columnValues(args[1:]); err != nil {
				return err
			}
			if edit.Set, err = columnValues(*to); err != nil {
				return err
			}
			if edit.Old, err = columnValues(*old); err != nil {
				return err
			}

			done, err := core.EditRow(c.Context(), edit)
			if errcode.Of(err) == errcode.Conflict && !*overwrite {
				return fmt.Errorf("%w. To go ahead, name each current value with --if COLUMN=VALUE, or use --overwrite", err)
			}
			if err == nil {
				text.Fprintf(c.OutOrStdout(), "%s: %s %s\n", edit.Table, strings.Join(args[1:], " "), done.Done)
			}
			return err
		}))
	}

	c.AddCommand(loadRowsCommand(), pollRowsCommand())
	return c
}

// columnValues parses COLUMN=VALUE arguments into JSON strings. An empty value becomes null.
func columnValues(args []string) (map[string]json.RawMessage, error) {
	values := map[string]json.RawMessage{}
	for _, arg := range args {
		name, value, named := strings.Cut(arg, "=")
		switch {
		case !named || name == "":
			return nil, errcode.Errorf(errcode.Invalid, "%q: write COLUMN=VALUE, such as freezer=F07", arg)
		case values[name] != nil:
			return nil, errcode.Errorf(errcode.Invalid, "the column %s is named twice: run the command for each row", name)
		case value == "":
			values[name] = json.RawMessage("null")
		default:
			values[name], _ = json.Marshal(value) // a string never fails
		}
	}
	return values, nil
}

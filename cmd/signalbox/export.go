package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/cmd/signalbox/folder"
	"signalbox/core/catalog"
	"signalbox/core/client/admin"
	"signalbox/core/notify"
	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/ddl"
	"signalbox/engine/sql"
	"signalbox/internal/atomicfile"
	"signalbox/internal/conceal"
	"signalbox/internal/errcode"
)

func exportCommand() *cobra.Command {
	c := exportRowsCommand()
	c.AddCommand(clientCommand(&cobra.Command{
		Use:   "config DIR",
		Short: "Export SQL, alert rules and static tables as files for signalbox apply",
		Args:  cobra.ExactArgs(1),
	}, exportConfig))
	return c
}

func exportConfig(c *cobra.Command, core *admin.Client, args []string) error {
	files, concealed, err := configFiles(c.Context(), core)
	if err != nil {
		return err
	}

	if err := os.MkdirAll(args[0], 0o755); err != nil {
		return err
	}
	const markText = "Written by signalbox export config. " +
		"signalbox apply reads this folder when it is named, and leaves it out of a folder around it.\n"
	files = append(files, ddl.File{Name: folder.ExportMark, Text: markText})
	for _, f := range files {
		path := filepath.Join(args[0], f.Name)
		if _, err := os.Stat(path); err == nil {
			return errcode.Errorf(errcode.Conflict, "%s is there already: choose an empty folder", path)
		}
		if err := os.WriteFile(path, []byte(f.Text), 0o644); err != nil {
			return err
		}
		fmt.Fprintln(c.OutOrStdout(), path)
	}

	if len(concealed) > 0 {
		return errcode.Errorf(errcode.Invalid, "the export is incomplete: the receivers %s have %s in place of their "+
			"secrets, so signalbox apply refuses them. Repeat the command as an admin",
			strings.Join(concealed, ", "), conceal.Placeholder)
	}
	return nil
}

const exportHelp = `Export a stream or table to Parquet, CSV or JSON Lines, with no row limit.

For a stream, this exports the raw readings within history retention.

  signalbox export bus --from '7 days ago'                    bus.parquet
  signalbox export route_load --format csv --output -         to standard output
  signalbox export config DIR                                 SQL, alert rules, static tables`

func exportRowsCommand() *cobra.Command {
	c := &cobra.Command{Use: "export TABLE", Short: "Export readings, results or the configuration", Long: exportHelp, Args: oneTable}
	f := c.Flags()
	format := f.String("format", "parquet", "parquet, csv, jsonl or sheet (for spreadsheets)")
	from := f.String("from", "", "start of the range: a date, a timestamp or a relative time such as '7 days ago'")
	to := f.String("to", "", "end of the range, exclusive")
	path := f.StringP("output", "o", "", "output file; - is standard output (default TABLE.FORMAT)")

	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		rows, err := core.Export(c.Context(), args[0], *from, *to, *format)
		if err != nil {
			return err
		}
		defer rows.Close()

		if *path == "-" {
			_, err := io.Copy(c.OutOrStdout(), rows)
			return err
		}

		if *path == "" {
			*path = args[0] + "." + strings.Replace(*format, "sheet", "csv", 1)
		}
		file, err := atomicfile.Create(*path, 0o644)
		if err != nil {
			return err
		}
		defer file.Close()

		n, err := io.Copy(file, rows)
		if err != nil {
			return fmt.Errorf("%s was not written: the node ended in the middle: %w", *path, err)
		}
		if err := file.Commit(); err != nil {
			return err
		}

		fmt.Fprintf(c.OutOrStdout(), "%s: %d bytes\n", *path, n)
		return nil
	})
}

// oneTable requires exactly one argument. With two, the user probably meant export config DIR, and the error says so.
func oneTable(_ *cobra.Command, args []string) error {
	if len(args) == 2 {
		return errcode.Errorf(errcode.Invalid, "export takes the name of one table, and --output FILE. "+
			"To write SQL, alert rules and static tables as files: signalbox export config %s", args[1])
	}
	return cobra.ExactArgs(1)(nil, args)
}

// scan decodes the leading string columns of a query result row.
func scan(row []json.RawMessage, into ...*string) error {
	for i, to := range into {
		if err := json.Unmarshal(row[i], to); err != nil {
			return err
		}
	}
	return nil
}

// rowsFormat returns the export format for a static table. A table whose rows come from operators or another system
// gets "sheet", which keeps a spreadsheet from evaluating a value as a formula.
func rowsFormat(declaration string) string {
	if e := engine.New(engine.Options{}); e.Execute(declaration) == nil && len(e.KeyedTables()) > 0 {
		return "sheet"
	}
	return "csv"
}

// configFiles returns the cluster's declarations and the rows of its static tables, as files for signalbox apply.
// concealed names the receivers whose secrets the caller may not see.
func configFiles(ctx context.Context, core *admin.Client) (files []ddl.File, concealed []string, err error) {
	declared, err := core.Query(ctx, "SELECT kind, name, text FROM `"+engine.DeclarationsTable+"` "+
		"WHERE declared_by <> '"+ddl.SystemSet+"'")
	if err != nil {
		return nil, nil, err
	}

	var pipeline strings.Builder
	var rules []alert.Rule
	var documents []ddl.Document
	for _, row := range declared.Rows {
		var kind, name, text string
		if err := scan(row, &kind, &name, &text); err != nil {
			return nil, nil, err
		}

		d := ddl.Document{Kind: ddl.Kind(kind), Name: name, Text: text}
		if notify.IsConcealed(d) {
			concealed = append(concealed, name)
		}

		switch d.Kind {
		case ddl.KindAlert:
			more, errs := alert.ParseRules([]byte(text), name)
			if len(errs) > 0 {
				return nil, nil, errs[0]
			}
			rules = append(rules, more...)
			continue
		case ddl.KindReceiver, ddl.KindPage, ddl.KindAgentConfig, ddl.KindScope:
			documents = append(documents, d)
			continue
		case ddl.KindStatic:
			rows, err := core.QueryText(ctx, "SELECT * FROM "+sql.QuoteName(name), rowsFormat(text))
			if err != nil {
				return nil, nil, err
			}
			if rows.Len > 0 {
				files = append(files, ddl.File{Name: name + ".csv", Text: string(rows.Text)})
			}
		}
		pipeline.WriteString(text + ";\n\n")
	}

	if pipeline.Len() > 0 {
		files = append(files, ddl.File{Name: "pipeline.sql", Text: strings.TrimSuffix(pipeline.String(), "\n")})
	}
	if len(rules) > 0 {
		files = append(files, ddl.File{Name: "rules.yaml", Text: string(alert.Format(rules))})
	}
	files = append(files, catalog.DocumentFiles(documents)...)
	if len(files) == 0 {
		return nil, nil, errcode.Errorf(errcode.NotFound, "nothing runs yet")
	}
	return files, concealed, nil
}

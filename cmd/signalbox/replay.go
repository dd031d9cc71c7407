package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/schollz/progressbar/v3"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/folder"
	"signalbox/cmd/signalbox/replay"
	"signalbox/core/catalog"
	"signalbox/core/output"
	"signalbox/edge"
	"signalbox/edge/decode"
	"signalbox/edge/decode/lineproto"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
)

func replayCommand() *cobra.Command {
	var opt replay.Options
	var schemas, tables []string
	var query, agent string
	var columns map[string]string
	var progress bool

	c := &cobra.Command{
		Use:   "replay --schema S.sql --query Q.sql --input F.lp",
		Short: "Run a pipeline over recorded readings, without a cluster",
		Long: `Run a pipeline over recorded readings, without a cluster.

A SELECT with FROM STREAM runs as in the cluster: readings arrive in small
groups, and a watermark decides which are late. Any other SELECT runs once over
the whole input. Rows go to standard output, messages to standard error. After
an error the exit status is not 0.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := readTexts(&opt, schemas, query); err != nil {
				return err
			}
			var err error
			if opt.Tables, err = tableFiles(tables); err != nil {
				return err
			}
			if len(opt.Inputs)+len(tables)+len(opt.Beside) == 0 {
				return errcode.Errorf(errcode.Invalid, "--input is missing: the file with the readings. "+
					"Only a query over static tables needs none; their rows come with --table")
			}

			if agent != "" {
				if opt.Mappings, err = mappingsOf(agent); err != nil {
					return err
				}
			}
			opt.Columns = map[string]string{}
			for stream, file := range columns { // unordered: a set
				opt.Columns[file] = stream
			}

			opt.Stdin = c.InOrStdin()
			if progress || term.IsTerminal(int(os.Stderr.Fd())) {
				opt.Progress = progressBar(opt.Inputs)
			}
			return replay.Run(c.Context(), opt, c.OutOrStdout(), c.ErrOrStderr())
		},
	}

	f := c.Flags()
	f.StringArrayVar(&schemas, "schema", nil, "file or folder with CREATE STREAM, CREATE TABLE and streaming tables (repeatable)")
	f.StringVar(&query, "query", "", "file with a SELECT or CREATE STREAMING TABLE, whose rows are printed; - is standard input")
	f.StringArrayVar(&opt.Inputs, "input", nil,
		"line protocol, a recording, CSV or JSON: plain, gzip or zstd; - is standard input (repeatable)")
	f.StringToStringVar(&columns, "column", nil, "map a stream column to a CSV or JSON field, for example celsius=state (repeatable)")
	f.StringVar(&agent, "edge", "", "edge.yaml, whose mappings read recorded messages")
	f.StringArrayVar(&tables, "table", nil, "rows of a static table: NAME=FILE, as CSV, JSON, GeoJSON or .xlsx (repeatable)")
	f.StringVar(&opt.Unit, "unit", "", "line protocol timestamp precision: s, ms, us or ns; inferred by default")
	f.StringVar(&opt.Format, "format", "table", "one of "+output.Formats)
	f.BoolVar(&opt.Strict, "strict", false,
		"stop at the first row on which an expression fails, as Spark does; without it such rows are rejected")
	f.IntVar(&opt.BatchRows, "batch-rows", lineproto.DefaultRows,
		"readings per micro-batch; a row is late if earlier batches closed its window")
	f.BoolVar(&opt.Changes, "changes", false, "print every revision of a row, not only the last one")
	f.BoolVar(&progress, "progress", false, "show progress even if standard error is not a terminal")

	for _, name := range []string{"schema", "query"} {
		if err := c.MarkFlagRequired(name); err != nil {
			panic(err) // a flag declared above
		}
	}
	return c
}

// readTexts reads the files of --schema and --query into opt. Files with table rows in a schema folder go to
// opt.Beside.
func readTexts(opt *replay.Options, schemas []string, query string) error {
	for _, name := range schemas {
		found, err := folder.Paths([]string{name})
		if err != nil {
			return err
		}
		for _, f := range found.Files {
			switch {
			case f.Path == name, strings.EqualFold(filepath.Ext(f.Path), ".sql"):
				// A file that is named explicitly is SQL, whatever its extension.
				text, err := f.Text()
				if err != nil {
					return err
				}
				opt.Schema = append(opt.Schema, replay.File{Name: f.Name, Text: text})
			case f.Name != f.Path: // the argument was TABLE=FILE
				return errcode.Errorf(errcode.Invalid, "--schema %s: write --table %[1]s", name)
			case catalog.IsRows(f.Path):
				opt.Beside = append(opt.Beside, f)
			}
		}
	}

	if query == "-" {
		if slices.Contains(opt.Inputs, "-") {
			return errcode.Errorf(errcode.Invalid, "--query - and --input - cannot both read standard input")
		}
		text, err := io.ReadAll(textfile.Reader(os.Stdin))
		opt.Query = replay.File{Name: "stdin", Text: string(text)}
		return err
	}

	text, err := textfile.ReadFile(os.ReadFile, query)
	opt.Query = replay.File{Name: query, Text: string(text)}
	return err
}

// tableFiles parses the NAME=FILE values of --table.
func tableFiles(args []string) (map[string]string, error) {
	out := map[string]string{}
	for _, a := range args {
		name, file, ok := strings.Cut(a, "=")
		if !ok || name == "" || file == "" {
			return nil, errcode.Errorf(errcode.Invalid, "--table %s: write NAME=FILE.csv or NAME=FILE.jsonl", a)
		}
		if _, twice := out[name]; twice {
			return nil, errcode.Errorf(errcode.Invalid, "--table %s: %s is given twice", a, name)
		}
		out[name] = file
	}
	return out, nil
}

// progressBar returns a callback that draws the progress through the inputs. The bar has no total if an input is
// compressed or its size is unknown.
func progressBar(inputs []string) func(bytes, lines int64) {
	total := int64(0)
	for _, in := range inputs {
		info, err := os.Stat(in)
		if err != nil || strings.HasSuffix(in, ".gz") || strings.HasSuffix(in, ".zst") {
			total = -1
			break
		}
		total += info.Size()
	}

	bar := progressbar.NewOptions64(total, progressbar.OptionSetDescription("replaying"), progressbar.OptionSetWriter(os.Stderr),
		progressbar.OptionShowBytes(true), progressbar.OptionThrottle(200*time.Millisecond), progressbar.OptionClearOnFinish())
	return func(bytes, _ int64) { _ = bar.Set64(bytes) } // a bar that cannot draw is no reason to stop
}

// mappingsOf reads and validates the mappings of the edge.yaml at path.
func mappingsOf(path string) ([]decode.Mapping, error) {
	var cfg edge.Config
	err := config.Load(&cfg, config.Source{File: path})
	if err == nil {
		if _, err = decode.New(cfg.Mappings); err != nil {
			err = errcode.Errorf(errcode.Invalid, "%s: %w", path, err)
		}
	}
	return cfg.Mappings, err
}

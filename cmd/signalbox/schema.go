package main

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"signalbox/cmd/config"
	"signalbox/cmd/signalbox/discover"
	"signalbox/cmd/signalbox/folder"
	"signalbox/cmd/signalbox/replay"
	"signalbox/edge/decode/lineproto"
	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/internal/textfile"
	"signalbox/sinks"
	"signalbox/sinks/cassandra"
)

func schemaCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "schema",
		Short: "Write CREATE STREAM statements for recorded readings, or CQL for Cassandra",
		Args:  cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("write schema infer FILE or schema cassandra PIPELINE.sql")
		},
	}
	c.AddCommand(inferCommand(), cassandraCommand())
	return c
}

func inferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "infer FILE.lp",
		Short: "Write the CREATE STREAM statements for a file of line protocol: plain, gzip or zstd; - is standard input",
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			in := c.InOrStdin()
			name := "stdin"
			if args[0] != "-" {
				name = args[0]
				f, err := os.Open(args[0])
				if err != nil {
					return err
				}
				defer f.Close()
				in = f
			}

			plain, err := replay.Decompress(in)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return infer(plain, name, c.OutOrStdout(), c.ErrOrStderr())
		},
	}
}

// infer writes CREATE STREAM statements for the first maxInferBytes of line protocol in in.
func infer(in io.Reader, name string, out, diagnostics io.Writer) error {
	text, err := io.ReadAll(io.LimitReader(textfile.Lines(in), maxInferBytes))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	const maxReported = 10
	refused := 0
	d := lineproto.NewDecoder(lineproto.DecoderOptions{OnError: func(e *lineproto.LineError) {
		refused++
		if refused <= maxReported {
			fmt.Fprintf(diagnostics, "%s:%d: refused (%s): %s\n", name, e.Line, e.Reason, e.Detail)
		}
	}})
	d.Append(text, 0)
	readings := d.Take()
	if len(readings) == 0 {
		return errcode.Errorf(errcode.Invalid, "%s: no line could be read: is it line protocol?", name)
	}

	return discover.Declare(out, readings)
}

// maxInferBytes limits how much input schema infer reads.
const maxInferBytes = 256 << 20

func cassandraCommand() *cobra.Command {
	o := config.Defaults[cassandra.SchemaOptions]()
	var scylla bool
	c := &cobra.Command{
		Use:   "cassandra PIPELINE.sql …",
		Short: "Write the CQL that creates keyspace and tables for a pipeline's results",
		Args:  cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := o.Check(); err != nil {
				return errcode.Errorf(errcode.Invalid, "%w", err)
			}
			tables, err := resultTables(args)
			if err != nil {
				return err
			}

			schema := cassandra.Schema
			if scylla {
				schema = cassandra.ScyllaSchema
			}
			for _, statement := range schema(tables, o) {
				fmt.Fprintln(c.OutOrStdout(), statement+";")
			}
			return nil
		},
	}

	f := c.Flags()
	f.StringVar(&o.Keyspace, "keyspace", o.Keyspace, "keyspace of all result tables")
	f.StringVar(&o.Replication, "replication", o.Replication, "replication of the keyspace, as a CQL map")
	config.DurationVar(f, &o.Bucket, "bucket", o.Bucket, "time span of one partition")
	config.DurationVar(f, &o.TTL, "ttl", o.TTL, "retention of rows; negative = unlimited")
	f.BoolVar(&scylla, "scylladb", false, "use at most 50 compaction windows per --ttl, as ScyllaDB requires")
	return c
}

// resultTables declares a pipeline in an engine and returns its streaming tables as sinks see them.
func resultTables(paths []string) ([]sinks.Table, error) {
	eng := engine.New(engine.DefaultOptions())
	err := folder.Declare(eng, paths)
	return sinks.Tables(eng.Tables()), err
}

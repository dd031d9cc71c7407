package main

import (
	"bytes"
	"context"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/cmd/signalbox/sparkjob"
	"signalbox/core/client/admin"
	"signalbox/engine"
	"signalbox/engine/column/text"
	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
)

const sparkHelp = `Write a job for spark-submit that computes the running pipeline's tables over the archive.

  signalbox spark job.py
  spark-submit job.py s3a://BUCKET/archive s3a://BUCKET/tables

With --stream, the job follows the archives of one or more regions, and writes to Cassandra or Kafka:

  signalbox spark --stream job.py
  spark-submit job.py /mnt/north /mnt/south --checkpoint /mnt/checkpoint --cassandra cass1 --keyspace fleet

The file includes the rows of the static tables, except large ones that it does not read. Tables that Spark cannot
compute are listed with the reason.`

func sparkCommand() *cobra.Command {
	c := &cobra.Command{Use: "spark FILE.py", Short: "Write the pipeline as a Spark job", Long: sparkHelp, Args: cobra.ExactArgs(1)}
	stream := c.Flags().Bool("stream", false, "write a Structured Streaming job instead of a batch job")
	return clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		if filepath.Ext(args[0]) != ".py" {
			return errcode.Errorf(errcode.Invalid, "%s: spark-submit needs a file name that ends in .py", args[0])
		}

		job, err := sparkJob(c.Context(), core)
		if err == nil {
			err = embedStatic(c, core, job, *stream)
		}
		if err != nil {
			return err
		}

		write := job.Write
		usage := "ARCHIVE OUTPUT"
		if *stream {
			write = job.WriteStream
			usage = "ARCHIVE... --checkpoint FOLDER --cassandra HOST --keyspace NAME"
		}
		var program bytes.Buffer
		if err := write(&program); err != nil {
			return err
		}
		if err := atomicfile.Write(args[0], program.Bytes(), 0o644); err != nil {
			return err
		}

		for _, t := range job.Tables {
			skipped := t.Skipped
			notes := t.Notes
			if *stream {
				skipped = t.Live.Skipped
				notes = t.Live.Notes
			}
			if skipped != "" {
				text.Fprintf(c.OutOrStdout(), "! %s  skipped: %s\n", t.Name, skipped)
			} else {
				text.Fprintf(c.OutOrStdout(), "+ %s\n", strings.TrimSpace(t.Name+"  "+strings.Join(notes, "; ")))
			}
		}

		for _, t := range job.Static {
			if t.Changing {
				text.Fprintf(c.OutOrStdout(), "! %s  is a reference table: the job joins all readings with the rows that it has "+
					"now; generate the job again to get later ones\n", t.Name)
			}
		}
		text.Fprintf(c.OutOrStdout(), "run it with: spark-submit %s %s\n", args[0], usage)
		return nil
	})
}

// sparkJob builds a job from the streams and tables that the cluster runs. Declared functions and views are expanded
// in their SQL.
func sparkJob(ctx context.Context, core *admin.Client) (*sparkjob.Job, error) {
	functions, err := core.Query(ctx, "SELECT name FROM `"+engine.DeclarationsTable+"` WHERE kind IN ('function', 'view')")
	if err != nil {
		return nil, err
	}
	column := "text"
	// The column expanded is read only if there are functions, because an older node lacks it.
	if len(functions.Rows) > 0 {
		column = "coalesce(expanded, text)"
	}

	declared, err := core.Query(ctx, "SELECT "+column+" FROM `"+engine.DeclarationsTable+"` "+
		"WHERE kind IN ('stream', 'static', 'streaming') AND instr(name, '$') = 0")
	if err != nil {
		return nil, err
	}

	job := &sparkjob.Job{}
	for _, row := range declared.Rows {
		var statement string
		if err := scan(row, &statement); err != nil {
			return nil, err
		}
		if err := job.Add(statement); err != nil {
			return nil, err
		}
	}
	if len(job.Tables) == 0 {
		return nil, errcode.Errorf(errcode.NotFound, "there is no streaming table: apply a pipeline first")
	}
	return job, nil
}

// embedStatic adds the rows of the static tables to job, and reports the tables that are left out.
func embedStatic(c *cobra.Command, core *admin.Client, job *sparkjob.Job, stream bool) error {
	omitted, err := job.Embed(stream, func(table string) (io.ReadCloser, error) {
		body, err := core.Export(c.Context(), table, "", "", "jsonl")
		if errcode.Of(err) == errcode.NotFound { // the table is empty
			return io.NopCloser(strings.NewReader("")), nil
		}
		return body, err
	})

	for _, name := range omitted {
		text.Fprintf(c.OutOrStdout(), "! %s  left out: the job does not read this static table, and it exceeds %d MiB "+
			"(MaxUnreadBytes); a program can read the file from signalbox export\n", name, sparkjob.MaxUnreadBytes>>20)
	}
	return err
}

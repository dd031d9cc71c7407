package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"signalbox/cmd/datadir"
	"signalbox/core"
	"signalbox/core/api"
	"signalbox/core/backup"
	"signalbox/core/client/admin"
	"signalbox/core/output"
	"signalbox/engine/column/text"
	"signalbox/internal/disk"
)

// places describes the possible locations of backups, for help texts.
const places = "a folder or s3://BUCKET/PREFIX"

func backupCommand() *cobra.Command {
	c := &cobra.Command{Use: "backup TO", Short: "Save state, results and configuration of the running cluster", Args: cobra.ExactArgs(1),
		Long: "Save state, results and configuration of the running cluster as one file, and check it. TO is " + places +
			".\nS3 credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_SHARED_CREDENTIALS_FILE." +
			"\nWithout keys, AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE select a web identity." +
			"\nSet AWS_ENDPOINT_URL for other S3-compatible storage."}

	clientCommand(c, func(c *cobra.Command, core *admin.Client, args []string) error {
		to, name, err := backup.At(args[0]) // check the destination before the cluster does any work
		if err != nil {
			return err
		}

		called, body, err := core.Backup(c.Context())
		if err != nil {
			return err
		}
		defer body.Close()

		name = cmp.Or(name, filepath.Base(called))
		about, err := backup.Save(c.Context(), to, name, body)
		if err == nil {
			fmt.Fprintf(c.OutOrStdout(), "%s\nis in %s as %s, and was read back and checked\n", about, to, name)
			warnOfMissingReadings(c.OutOrStdout(), "this backup", about.LacksReadings)
		}
		return err
	})

	list := &cobra.Command{Use: "list FROM", Short: "List the backups in " + places, Args: cobra.ExactArgs(1)}
	list.RunE = func(c *cobra.Command, args []string) error {
		in, _, err := backup.At(args[0])
		if err != nil {
			return err
		}
		all, err := backup.List(c.Context(), in)
		if err == nil {
			err = backup.Look(c.Context(), in, all)
		}
		if err != nil {
			return err
		}

		t := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 2, ' ', 0)
		fmt.Fprintln(t, "MADE\tCLUSTER\tSIZE\tOF\tNAME")
		for _, e := range all {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", e.Time.Format(time.RFC3339), e.Cluster, size(e.Bytes), e.Whose(), e.Name)
		}
		for _, e := range all {
			warnOfMissingReadings(t, e.Name, e.About.LacksReadings)
		}
		return t.Flush()
	}

	verify := &cobra.Command{Use: "verify FROM", Short: "Verify a backup file, or the newest backup in a location", Args: cobra.ExactArgs(1)}
	verify.RunE = func(c *cobra.Command, args []string) error {
		in, name, err := backup.Find(c.Context(), args[0])
		if err != nil {
			return err
		}

		about, err := backup.Verify(c.Context(), in, name)
		if err == nil {
			verdict := "is whole"
			if about.LacksReadings != "" {
				verdict = "can be restored"
			}
			fmt.Fprintf(c.OutOrStdout(), "%s %s: %s\n", name, verdict, about)
			warnOfMissingReadings(c.OutOrStdout(), "this backup", about.LacksReadings)
		}
		return err
	}

	c.AddCommand(list, verify)
	return c
}

func restoreCommand() *cobra.Command {
	c := &cobra.Command{Use: "restore FROM --data-dir DIR", Short: "Restore a backup into a new data directory", Args: cobra.ExactArgs(1),
		Long: "Restore a backup into a new data directory. FROM is a backup file, or " + places +
			"\nto use the newest. If it holds backups of several clusters, name the file." +
			"\nRestore on one node only and start the others empty. Existing files are never overwritten."}
	dir := c.Flags().String("data-dir", "", "the node's data_dir; must be empty or absent")
	_ = c.MarkFlagRequired("data-dir") // the flag exists

	c.RunE = func(c *cobra.Command, args []string) error {
		from, name, err := backup.Find(c.Context(), args[0])
		if err != nil {
			return err
		}

		release, err := datadir.Lock(*dir, "")
		if err != nil {
			return err
		}
		defer release()

		about, err := restoreInto(c.Context(), *dir, from, name)
		if err != nil {
			return err
		}

		fmt.Fprintf(c.OutOrStdout(), "%s\nis in %s. Now start the node there. It begins a new cluster with the nodes of its `peers`, "+
			"when all of them answer; the others start with empty folders.\n"+
			"If this is the only machine now, name only it in `peers`, and add others later with signalbox cluster add.\n"+
			"The configuration of %s at that time, without secrets, is in backup-core.yaml there.\n", about, *dir, about.Node)
		warnOfMissingReadings(c.OutOrStdout(), "this backup", about.LacksReadings)
		if len(about.Commands) > 0 {
			text.Fprintf(c.OutOrStdout(), "warning: when agents resend their readings, these tables publish every payload "+
				"since the backup again: %s. To prevent that, start the node where agents cannot reach it, "+
				"and add the option mqtt_max_age or endpoint_max_age.\n",
				strings.Join(about.Commands, ", "))
		}
		return nil
	}
	return c
}

// restoreInto writes a backup to a locked data directory.
func restoreInto(ctx context.Context, dir string, from backup.Place, name string) (backup.About, error) {
	r, err := from.Open(ctx, name)
	if err != nil {
		return backup.About{}, fmt.Errorf("%s in %s: %w", name, from, err)
	}
	defer r.Close()

	about, err := core.Restore(r, dir)
	if err == nil {
		err = giveToOwner(dir)
	}
	if err != nil {
		return about, fmt.Errorf("restore %s: %w", name, err)
	}
	return about, nil
}

// giveToOwner changes the owner of all files in dir to the owner of dir, if root has restored them into another user's
// directory.
func giveToOwner(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	uid, gid, ok := disk.Owner(info)
	if !ok || os.Getuid() != 0 || uid == 0 {
		return nil
	}

	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(path, uid, gid))
	})
}

func size(bytes int64) string { return output.Bytes(bytes) }

func printArchive(w io.Writer, a *api.ArchiveStatus) {
	if a != nil {
		fmt.Fprintf(w, "archive: %s, last write %s, lag %s\n", a.To, cmp.Or(a.Last, "never"), time.Duration(a.Lag)*time.Second)
	}
}

// printBackup prints the state of the scheduled backups.
func printBackup(w io.Writer, b *api.BackupStatus) {
	switch {
	case b == nil:
		return
	case b.To == "":
		fmt.Fprintln(w, "backup: not configured; set `backup` in core.yaml, or see signalbox backup --help")
	case b.Last == "":
		fmt.Fprintf(w, "backup: there is none yet in %s\n", b.To)
	default:
		fmt.Fprintf(w, "backup: %s, %s, the newest of %d in %s\n", b.Last, size(b.Bytes), b.Kept, b.To)
	}

	warnOfMissingReadings(w, "the newest backup", b.LacksReadings)
	if b.Error != "" {
		fmt.Fprintf(w, "BACKUP FAILED: %s\n", b.Error)
	}
}

func warnOfMissingReadings(w io.Writer, backup, lacks string) {
	if lacks != "" {
		text.Fprintf(w, "warning: %s has all state and results, but lacks readings: %s\n", backup, lacks)
	}
}

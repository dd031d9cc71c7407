package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/engine/column/text"
)

// printDisks prints each node's free disk space, when the disk is forecast to be full, and what uses it.
func printDisks(w io.Writer, s *api.Status) {
	fmt.Fprintln(w, "\nDISK OF\tFREE\tOF\tFULL\tUSED HERE BY")
	for _, n := range s.Nodes {
		if n.Disk == nil {
			continue
		}
		uses := make([]string, len(n.Disk.Uses))
		for i, u := range n.Disk.Uses {
			uses[i] = u.What + " " + size(int64(u.Bytes))
		}
		text.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n",
			n.ID, size(int64(n.Disk.Free)), size(int64(n.Disk.Size)), fullIn(n.Disk, time.Now()), strings.Join(uses, ", "))
	}
}

func fullIn(d *api.DiskStatus, now time.Time) string {
	at, err := time.Parse(time.RFC3339, d.Full)
	switch left := at.Sub(now); {
	case err != nil:
		return "not predicted"
	case left <= 0:
		return "now"
	case left < 48*time.Hour:
		return fmt.Sprintf("in about %d hours", int(left.Hours()))
	default:
		return fmt.Sprintf("in about %d days", int(left.Hours()/24))
	}
}

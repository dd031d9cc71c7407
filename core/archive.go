package core

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"signalbox/core/api"
	"signalbox/core/backup/archive"
	"signalbox/core/deliver"
	"signalbox/core/fsm"
	"signalbox/internal/condition"
	"signalbox/internal/routine"
)

// Archive says where readings are archived. S3 credentials are those of Backups.
type Archive struct {
	To    string        `yaml:"to" help:"directory that all nodes share, or s3://BUCKET/PREFIX; must match on all nodes; empty = no archive"`
	Every time.Duration `yaml:"every" default:"1h" help:"time between writes; each adds one file per stream and date"`
}

func (a Archive) validate(h History) error {
	switch {
	case a.To == "":
	case strings.Contains(strings.TrimPrefix(a.To, "s3://"), "://"):
		return errors.New("core: archive.to must be a directory or s3://BUCKET/PREFIX")
	case a.Every < time.Second || a.Every >= h.Keep:
		return fmt.Errorf("core: archive.every %s must be at least 1s and below history.keep (%s), "+
			"because the archive is written from history", a.Every, h.Keep)
	}
	return nil
}

// keepArchive writes the archive whenever this node leads, until ctx ends.
func (n *Node) keepArchive(ctx context.Context, p *parts) {
	if n.cfg.Archive.To == "" {
		return
	}

	a := &archive.Archiver{To: n.cfg.Archive.To, Every: n.cfg.Archive.Every, TempDir: n.cfg.DataDir,
		State: p.machine, History: p.history.View, Log: n.log.With("sink", "archive"),
		Submit: func(ctx context.Context, it fsm.Item) error {
			_, err := p.catalog.Do(ctx, "", "", "", it)
			return err
		}}
	routine.WhileLeading(ctx, p.store, a.Run)
}

func (n *Node) archiveConditions(p *parts) (list []condition.Condition) {
	if n.cfg.Archive.To != "" {
		_, list = archive.Status(p.machine)
	}
	return list
}

func (n *Node) archiveStatus(p *parts) *api.ArchiveStatus {
	if n.cfg.Archive.To == "" {
		return nil
	}
	written, lag := archive.Progress(p.machine)
	return &api.ArchiveStatus{To: n.cfg.Archive.To, Last: api.Timestamp(written), Lag: int64(lag.Seconds())}
}

// sinkHealth counts the archive as a sink, so that the built-in alert about sinks covers it.
func (n *Node) sinkHealth(p *parts) []deliver.Status {
	all := append(p.delivery.Status(), n.unwrittenSinks(p)...)
	if n.cfg.Archive.To == "" {
		return all
	}
	behind, _ := archive.Status(p.machine)
	return append(all, deliver.Status{Name: "archive", Behind: behind})
}

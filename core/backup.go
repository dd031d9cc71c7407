package core

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"signalbox/core/api"
	"signalbox/core/backup"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/peercopy"
	"signalbox/core/fsm"
	"signalbox/internal/disk"
	"signalbox/internal/errcode"
	"signalbox/internal/routine"
	"signalbox/raftstore"
	"signalbox/sinks"
)

// writeBackup makes a backup. Once the state is staged on disk, it calls begin with the backup's name, and writes to
// the writer that begin returns. Apply pauses as for any snapshot, and memory use does not grow with the state.
func (n *Node) writeBackup(ctx context.Context, p *parts, begin func(name string) io.Writer) error {
	if !p.backingUp.TryLock() {
		return errcode.Errorf(errcode.Conflict,
			"%s is making a backup already: try again when it is done, or ask another node", n.cfg.NodeID)
	}
	defer p.backingUp.Unlock()

	if d := p.machine.Diverged(); d != "" {
		return errcode.Errorf(errcode.Conflict, "%s makes no backup: %s", n.cfg.NodeID, d)
	}
	n.catchUp(ctx, p)
	if n.nodeData(p).NeedsResults && len(p.peers.All()) > 0 {
		return errcode.Errorf(errcode.Unavailable, "%s is still copying the results: use another node", n.cfg.NodeID)
	}

	dir, err := os.MkdirTemp(n.cfg.DataDir, "copy-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	ctx, release := n.borrowDisk(ctx)
	defer release()

	if err := n.stageAndWrite(ctx, p, dir, begin); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// catchUp waits until this node has applied everything that was acknowledged before the call. It does so by committing
// an entry that records in $audit who requested the backup. Failures are ignored: without a leader, a backup of the
// local data is better than none.
func (n *Node) catchUp(ctx context.Context, p *parts) {
	if _, addr := p.store.Leader(); addr == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, members.KeepsUp)
	defer cancel()
	_, _ = p.catalog.Do(ctx, "backup", n.cfg.NodeID, "", fsm.TickItem())
}

// aboutBackup returns the description of a backup that is made now.
func (n *Node) aboutBackup(p *parts) backup.About {
	about := backup.About{Cluster: p.mux.Self().Cluster, Time: n.opts.Clock().UTC(), Node: n.cfg.NodeID,
		Program: n.opts.Version, Was: p.previousCluster}

	// List the tables that would repeat their commands after a restore, because no maximum age stops them.
	for _, t := range p.machine.Tables() {
		to := t.Destinations
		lacksMaxAge := (to.MQTTTopic != "" && to.MQTTMaxAge == 0) || (to.Endpoint.Name != "" && to.Endpoint.MaxAge == 0)
		if to.Payload != "" && lacksMaxAge {
			about.Commands = append(about.Commands, t.Name)
		}
	}

	about.Host, _ = os.Hostname() // only for display
	about.Folder, _ = filepath.Abs(n.cfg.DataDir)
	for _, a := range p.machine.Status().Agents[:min(3, len(p.machine.Status().Agents))] {
		about.Agents = append(about.Agents, a.Agent)
	}
	return about
}

// stageAndWrite stages the state and the readings in dir, and streams the results from their database. The results are
// as of an entry that the state has applied, and all later output is still in the state's outbox.
func (n *Node) stageAndWrite(ctx context.Context, p *parts, dir string, begin func(string) io.Writer) (err error) {
	about := n.aboutBackup(p)
	files := []string{backup.StateFile, backup.SettingsFile}
	freeze := func() (err error) {
		about.Index, err = n.stageState(ctx, p, filepath.Join(dir, backup.StateFile))
		about.Format = p.machine.Level()
		return err
	}

	// If the node has a results.db, the state is staged by the callback of its snapshot, so that the two are
	// consistent.
	var results sinks.Snapshot
	if db := n.sinks.Store.Copies; db == nil {
		err = freeze()
	} else {
		results, err = peercopy.Snapshot(ctx, db, n.cfg.DataDir, freeze)
	}
	if results != nil {
		defer results.Close()
		// Damage that no write runs into would otherwise be copied into every backup.
		err = results.Check()
	}

	if err == nil && p.history != nil && n.cfg.Backup.Readings > 0 {
		files = append(files, backup.ReadingsFile)
		err = n.stageReadings(ctx, p, filepath.Join(dir, backup.ReadingsFile), &about)
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, backup.SettingsFile), []byte(n.opts.Settings), 0o600)
	}
	if err != nil {
		return err
	}

	return backup.Write(contextWriter{ctx, begin(backup.Name(about.Cluster, about.Time))}, about, results, dir, files...)
}

// repairPollInterval is how often a backup checks whether the holes in history have been repaired.
const repairPollInterval = 100 * time.Millisecond

// stageReadings writes the readings up to the last entry of the staged state, because a cluster that is restored from
// the backup continues after that entry.
func (n *Node) stageReadings(ctx context.Context, p *parts, path string, about *backup.About) error {
	most := n.cfg.Backup.Readings
	if free, _, err := disk.Room(n.cfg.DataDir); err == nil {
		// Leave most of a small disk to data that cannot be recomputed.
		most = min(most, int64(free/4))
	}

	patience, cancel := context.WithTimeout(ctx, backupAwaitsRepair)
	defer cancel()
	for {
		v := p.history.View()
		if v.Whole() != nil && routine.Pause(patience, repairPollInterval) {
			continue
		}

		err := stageFile(ctx, path, func(w io.Writer) error { return v.Save(w, about.Index, most) })
		if errcode.Of(err) == errcode.Unavailable && routine.Pause(ctx, repairPollInterval) {
			continue // Save has found a damaged block, which has become a hole
		}

		about.LacksReadings = v.Lacks(about.Index, most)
		if err == nil && about.LacksReadings != "" {
			n.log.Warn("the backup has all state and results, but lacks readings: " + about.LacksReadings)
		}
		return err
	}
}

// backupAwaitsRepair is how long a backup waits for holes in history to be repaired. After that, a backup with a hole
// is better than none.
const backupAwaitsRepair = 10 * time.Second

// stageState writes a snapshot of the state machine to path, and returns its log index.
func (n *Node) stageState(ctx context.Context, p *parts, path string) (index uint64, err error) {
	var view raftstore.Snapshot
	if view, index, err = p.machine.SnapshotAt(); err != nil {
		return 0, err
	}
	defer view.Release()
	return index, stageFile(ctx, path, view.Write)
}

func stageFile(ctx context.Context, path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	w := bufio.NewWriter(contextWriter{ctx, f})
	return errors.Join(write(w), w.Flush(), f.Close())
}

// contextWriter is a writer that fails when ctx has ended.
type contextWriter struct {
	ctx context.Context
	io.Writer
}

func (w contextWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}

// schedule returns the scheduler of automatic backups. It runs only if backup.to is set.
func (n *Node) schedule(p *parts) *backup.Schedule {
	return &backup.Schedule{To: n.cfg.Backup.To, Every: n.cfg.Backup.Every, Keep: n.cfg.Backup.Keep, DataDir: n.cfg.DataDir,
		Leadership: p.store, Clock: n.opts.Clock, LogOutput: n.opts.LogOutput,
		Cluster: func() string { return p.mux.Self().Cluster },
		Empty:   func() bool { return p.machine.Status().Counters.Batches == 0 },
		Write:   func(ctx context.Context, begin func(string) io.Writer) error { return n.writeBackup(ctx, p, begin) }}
}

// backupStatus returns the status of scheduled backups as the leader last reported it, or nil if the leader is not
// known.
func (n *Node) backupStatus(p *parts) *api.BackupStatus {
	if n.cfg.Backup.To == "" {
		return &api.BackupStatus{}
	}
	if id, _ := p.store.Leader(); id != p.mux.Self().ID {
		a, _ := p.peers.Find(id)
		return a.Backup
	}
	return p.backups.Status()
}

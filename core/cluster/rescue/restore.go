package rescue

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/core/backup"
	"signalbox/core/cluster/members"
	"signalbox/core/fsm"
	"signalbox/core/fsm/outbox"
	"signalbox/core/history"
	"signalbox/engine"
	"signalbox/internal/atomicfile"
	"signalbox/internal/errcode"
	"signalbox/raftstore"
)

const (
	restoreDir  = "restore"         // holds a restored backup until it is used; see Waiting
	partialDir  = "restore.partial" // holds the backup while it is being written
	membersFile = "members.json"    // lists the members of the new cluster, once they are known
	aboutFile   = "backup.json"
)

// Restore writes a backup to an empty data folder. The next node that starts there begins a cluster with it. Existing
// data is never overwritten. opts are the options of the node's engine.
func Restore(from io.Reader, dir string, opts engine.Options) (about backup.About, err error) {
	partial := filepath.Join(dir, partialDir)
	if err := vacate(dir, partial); err != nil {
		return about, err
	}
	if err := atomicfile.MkdirAll(partial, 0o700); err != nil {
		return about, err
	}

	about, err = backup.Read(from, partial)
	if err == nil {
		err = errors.Join(tryState(partial, opts), atomicfile.Sync(partial))
	}
	if err != nil {
		return about, errors.Join(err, os.RemoveAll(partial))
	}

	finalNames := map[string]string{backup.ResultsFile: backup.ResultsFile, backup.SettingsFile: "backup-" + backup.SettingsFile}
	for was, is := range finalNames {
		if err := os.Rename(filepath.Join(partial, was), filepath.Join(dir, is)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return about, err
		}
	}
	if err := restoreReadings(filepath.Join(partial, backup.ReadingsFile), filepath.Join(dir, HistoryDir)); err != nil {
		return about, err
	}

	// This rename comes last, because it marks the restore as complete.
	return about, errors.Join(os.Rename(partial, filepath.Join(dir, restoreDir)), atomicfile.Sync(dir))
}

// restoreReadings puts the readings of a backup where the node looks for them. Older backups have none.
func restoreReadings(from, dir string) error {
	if _, err := os.Stat(from); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(atomicfile.MkdirAll(dir, 0o700), os.Rename(from, filepath.Join(dir, history.SavedAs)), atomicfile.Sync(dir))
}

// dropRestoredReadings undoes restoreReadings. Other files in dir were there before the restore, so they stay.
func dropRestoredReadings(dir string) error {
	if err := os.RemoveAll(filepath.Join(dir, history.SavedAs)); err != nil {
		return err
	}
	if others, err := os.ReadDir(dir); len(others) > 0 || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	return os.RemoveAll(dir)
}

// vacate removes what an interrupted restore left in dir, and fails if dir holds the data of a node.
func vacate(dir, partial string) error {
	if _, err := os.Stat(partial); err == nil {
		if err := errors.Join(
			os.RemoveAll(partial),
			os.RemoveAll(filepath.Join(dir, backup.ResultsFile)),
			dropRestoredReadings(filepath.Join(dir, HistoryDir)),
		); err != nil {
			return err
		}
	}

	for _, name := range []string{restoreDir, LogDir, OutboxDir, backup.ResultsFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return errcode.Errorf(errcode.Conflict, "%s has data (%s), and a restore never overwrites any: "+
				"if it is not needed, stop the node, move the folder away, and run the same command again", dir, name)
		}
	}
	return nil
}

// tryState loads the backup's state as a node would, so that a backup that this version cannot use is refused at once.
func tryState(dir string, opts engine.Options) error {
	f, err := os.Open(filepath.Join(dir, backup.StateFile))
	if err != nil {
		return backup.ErrForeign
	}
	defer f.Close()

	spill := filepath.Join(dir, OutboxDir)
	m, err := fsm.New(fsm.Options{Engine: opts, Outbox: outbox.Options{Dir: spill}})
	if err != nil {
		return err
	}
	return errors.Join(m.Restore(f), m.Outbox().Close(), os.RemoveAll(spill))
}

// Waiting is a restored backup that waits in data_dir until the nodes of `peers` have found each other. It then becomes
// the initial state of a new cluster, or is dropped because this node belongs to a running cluster.
type Waiting struct {
	backup.About
	dir string
}

// Restored returns the backup that waits in data_dir, nil when there is none.
func Restored(dataDir string) (*Waiting, error) {
	if _, err := os.Stat(filepath.Join(dataDir, partialDir)); err == nil {
		return nil, fmt.Errorf("core: in %s a restore was interrupted: run signalbox restore again", dataDir)
	}
	w := &Waiting{dir: filepath.Join(dataDir, restoreDir)}
	err := w.read(aboutFile, &w.About)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return w, err
}

func (w *Waiting) read(name string, into any) error {
	path := filepath.Join(w.dir, name)
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return fmt.Errorf("core: %s: %w", path, err)
	}
	return nil
}

// Choose marks the backup as the initial state of a new cluster with the given members. The node must then restart, and
// call Import.
func (w *Waiting) Choose(founders []raftstore.Member) error {
	text, err := json.Marshal(founders)
	if err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(w.dir, membersFile), text, 0o600)
}

// Import finishes what Choose began, by loading the backup into the Raft stores. It can be repeated after an
// interruption. If the node does not continue the backup's cluster, Import deletes the backup instead and returns the
// reason in dropped.
func (w *Waiting) Import(id members.Identity, stores raftstore.Stores) (dropped string, err error) {
	if id.Was != w.Cluster {
		dropped = fmt.Sprintf("the %s is not used: this node belongs to cluster %s, which lives, and gets everything from there. "+
			"To go back to the backup all the same, stop all nodes, move their data folders away, and restore again", w, id.Cluster)
		return dropped, os.RemoveAll(w.dir)
	}

	var founders []raftstore.Member
	if err := w.read(membersFile, &founders); err != nil {
		return "", err
	}

	f, err := os.Open(filepath.Join(w.dir, backup.StateFile))
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := raftstore.Import(stores, w.Index, founders, f); err != nil {
		return "", err
	}
	return "", os.RemoveAll(w.dir)
}

// DropUnusedHistory removes the backup's readings from a node that has joined a living cluster. That cluster may have
// other readings under the same log indexes. w may be nil.
func (w *Waiting) DropUnusedHistory(id members.Identity) error {
	if w == nil || id.Cluster == "" || id.Was == w.Cluster {
		return nil
	}
	return os.RemoveAll(filepath.Join(filepath.Dir(w.dir), HistoryDir))
}

// HasData reports whether a node has run in a folder, or a restore has finished there.
func HasData(dir string) bool {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	}

	if has(restoreDir) || has(LogDir) || has(OutboxDir) {
		return true
	}
	return !has(partialDir) && (has(backup.ResultsFile) || has(HistoryDir))
}

// DropInterrupted removes what an interrupted restore has left in a folder without data.
func DropInterrupted(dir string) error { return vacate(dir, filepath.Join(dir, partialDir)) }

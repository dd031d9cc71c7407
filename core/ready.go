package core

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"signalbox/core/api"
	"signalbox/core/cluster/diskroom"
	"signalbox/core/cluster/members"
	"signalbox/core/cluster/rescue"
	"signalbox/internal/atomicfile"
)

// incompleteFile is a marker in the log directory. It exists from the time a node starts empty until it first has all
// the data of its peers. So a restart in the middle of the copy does not make the node ready, and a later repair does
// not make it unready.
const incompleteFile = "incomplete"

// markIncomplete writes incompleteFile if the node is new, or has lost its history or results, which may be on volumes
// of their own. It must run before the node joins a cluster or loads either of them.
func (n *Node) markIncomplete(p *parts, id members.Identity) error {
	path := filepath.Join(n.logDir(), incompleteFile)
	lostHistory := n.cfg.History.Keep > 0 && isEmptyVolume(filepath.Join(n.cfg.DataDir, rescue.HistoryDir))
	results, hasFile := n.sinks.Store.File()
	lostResults := hasFile && diskroom.FileSize(results) == 0
	if id.Cluster == "" || lostHistory || lostResults {
		if err := atomicfile.Write(path, nil, 0o600); err != nil {
			return fmt.Errorf("core: data_dir: %w", err)
		}
	}
	p.incomplete.Store(!isMissing(path))
	return nil
}

func isEmptyVolume(dir string) bool {
	entries, _ := os.ReadDir(dir) // it may be missing; opening the history reports other errors
	return len(entries) == 0 || (len(entries) == 1 && entries[0].Name() == "lost+found")
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// ready implements the readiness probe. It returns nil if this node votes, keeps up and has all its data, so that the
// cluster could lose another node's disk.
func (n *Node) ready(p *parts) error {
	if err := p.members.Ready(); err != nil || !p.incomplete.Load() {
		return err
	}
	if why := n.checkComplete(p).Incomplete; why != "" {
		return errors.New(why)
	}
	return nil
}

// checkComplete returns what the node lacks, and ends its incomplete state when that is nothing.
func (n *Node) checkComplete(p *parts) *api.NodeData {
	// Check the log first, because only the whole log shows which data is missing.
	hasLog := p.members.Ready() == nil
	d := n.nodeData(p)
	if !p.incomplete.Load() {
		return d
	}

	d.Incomplete = "it is receiving the log"
	if hasLog {
		d.Incomplete = p.describeMissingData(d)
	}
	if d.Incomplete == "" && p.incomplete.Swap(false) {
		_ = os.Remove(filepath.Join(n.logDir(), incompleteFile)) // if this fails, the next start checks again
	}
	return d
}

// describeMissingData describes the data that this node lacks and that another member may have. It returns "" if there
// is none.
func (p *parts) describeMissingData(d *api.NodeData) string {
	var lacks, down []string
	if entries := d.HistoryPending + d.HistoryUnreachable; entries > 0 {
		lacks = append(lacks, fmt.Sprintf("the history of %d log entries", entries))
	}
	if d.ResultsLag > 0 || (d.NeedsResults && !p.fetcher.NobodyHasOne()) {
		lacks = append(lacks, "the results")
	}
	others := p.others()
	if len(lacks) == 0 || len(others) == 0 {
		return ""
	}

	for _, m := range others {
		if a, up := p.peers.Find(m.ID); !up || a.Repairs {
			down = append(down, members.Name(m.ID))
		}
	}
	why := "it votes, but waits for a copy of " + strings.Join(lacks, " and ")
	if len(down) > 0 {
		why += "; the rest may be on an unreachable member (" + strings.Join(down, ", ") +
			"): start it, or give up its data with signalbox cluster remove"
	}
	return why
}

// hasAllReachable reports whether a node lacks only history that an unreachable member may have. The node list shows
// such a node as ready, together with its problem, because `cluster replace` of 0.5.0 and earlier waits for readiness
// before it removes the dead member.
func hasAllReachable(d *api.NodeData) bool {
	return d.HistoryUnreachable > 0 && !d.Copying() && d.ResultsLag == 0
}

package members

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"signalbox/engine"
	"signalbox/internal/errcode"
	"signalbox/raftstore"
	"signalbox/raftstore/mirror"
)

// Identity identifies a node to the others, and is stored with the Raft log. A node that has lost its disk gets a new
// identity, because it has forgotten the votes and entries of the old one.
type Identity struct {
	// ID is the Raft ID of the node: its node_id, idMark, and a random number that is drawn for each empty disk.
	ID string `json:"id"`
	// Cluster is the Number of the node that created the cluster, or "" if this node is in no cluster yet.
	Cluster string `json:"cluster"`
	// Generation is the `generation` setting at the time when this disk was first used, or a new cluster was forced.
	Generation uint32 `json:"generation"`
	// Was is the ID of the cluster whose data this cluster started from on this disk, or "".
	Was string `json:"was,omitempty"`

	// Members are the last known members of the cluster. The node asks them for help if it cannot read its log.
	Members []raftstore.Member `json:"members,omitempty"`
	// Level is the feature level of the data, and Program is the version of Signalbox that recorded it.
	Level   int    `json:"level,omitempty"`
	Program string `json:"program,omitempty"`
}

const (
	identityFile = "node"
	idMark       = "@" // not allowed in a node_id
)

// Name returns the node_id part of a member's ID.
func Name(id string) string {
	name, _, _ := strings.Cut(id, idMark)
	return name
}

// OpenIdentity reads this node's identity from the log directory. On an empty disk it creates and saves a new one.
func OpenIdentity(dir, name string, generation uint32) (id Identity, err error) {
	if id, err = ReadIdentity(dir, name); err != nil || id.ID != "" {
		return id, errors.Join(err, id.checkLevel(dir))
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return id, fmt.Errorf("core: data_dir: %w", err)
	}
	id = NewIdentity(name, generation)
	return id, id.Save(dir)
}

// checkLevel returns an error that names the release to install, if this program is too old for the data.
func (id Identity) checkLevel(dir string) error {
	if id.Level <= engine.Level {
		return nil
	}
	return errcode.Errorf(errcode.Conflict, "core: the data in %s is of Signalbox %s (feature level %d), and this program "+
		"is older (it knows level %d): install %s or a later release. Nothing was changed",
		dir, id.Program, id.Level, engine.Level, id.Program)
}

// ReadIdentity reads this node's identity from the log directory. It returns the zero value if the disk is empty.
func ReadIdentity(dir, name string) (id Identity, err error) {
	path := filepath.Join(dir, identityFile)
	text, err := mirror.Read(path)
	if err == nil {
		if err = json.Unmarshal(text, &id); err == nil && Name(id.ID) != name {
			err = fmt.Errorf("%s is that of %s, not of %s", path, Name(id.ID), name)
		}
		if err != nil {
			return Identity{}, fmt.Errorf("%w: %w", raftstore.ErrDamaged, err)
		}
		return id, nil
	}

	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, mirror.ErrDamaged) {
		return Identity{}, fmt.Errorf("core: %w", err)
	}
	// A missing or damaged identity means an empty disk only if there is no log either.
	if _, log := os.Stat(filepath.Join(dir, "log")); log == nil {
		return Identity{}, fmt.Errorf("%w: %s has a log, and nothing says who this node is: %w", raftstore.ErrDamaged, dir, err)
	}
	return Identity{}, nil
}

// NewIdentity returns a random identity for a node with an empty disk.
func NewIdentity(name string, generation uint32) Identity {
	return Identity{ID: fmt.Sprintf("%s%s%012x", name, idMark, rand.Uint64()>>16), Generation: generation}
}

// Number returns the random part of the ID.
func (id Identity) Number() string {
	_, number, _ := strings.Cut(id.ID, idMark)
	return number
}

// Raised reports whether the configuration asks for a later generation of the cluster than this disk has.
func (id Identity) Raised(generation uint32) bool {
	return id.Cluster != "" && id.Generation < generation
}

// Save writes the identity to the folder of the log.
func (id Identity) Save(dir string) error {
	text, err := json.Marshal(id)
	if err == nil {
		err = mirror.Write(filepath.Join(dir, identityFile), text)
	}
	if err != nil {
		return fmt.Errorf("core: %w", err)
	}
	return nil
}

// Lost returns a placeholder for a member of which only the name and the address are known. A node that appears with
// that name replaces it.
func Lost(p Peer) raftstore.Member {
	return raftstore.Member{ID: p.Name + idMark + "lost", Addr: p.Addr}
}

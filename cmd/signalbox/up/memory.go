package up

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover"
	"signalbox/edge"
	"signalbox/internal/atomicfile"
	"signalbox/internal/lists"
)

// memoryFile stores the memory in the agent's data directory. If it is lost, some notices are missed, and the former
// name of a renamed device is not retired.
const memoryFile = "watched.json"

// The interval between writes of the memory doubles from firstKeep up to keepEvery, because the disk may be an SD card.
const (
	firstKeep = time.Minute
	keepEvery = time.Hour
)

// memory is what up has observed of the devices. Its exported fields are stored in memoryFile, so that a change is
// noticed even if it happens while no agent runs. The embedded edition is that of the edge.yaml under which the
// observations were made. renamed.go explains renames.
type memory struct {
	edition
	Brokers []string
	Heard   []string // topics of mappings that have had a message
	Watch   *discover.Memory
	Names   []rename // the names that edge.yaml gives: From is what a device sends, and To is its name
	Renamed []rename // pending renames: the tables may still have the old name

	fresh    []rename // renames whose silences have yet to be copied to the new name
	split    []rename // names that only some mappings of a stream give
	twoNames []string // devices that mappings of the same topic level name differently

	path  string
	next  time.Time     // when the next write is due
	pause time.Duration // the current interval between writes
}

// recall loads the stored memory, restores w from it, and returns the memory for an agent that runs with cfg. file is
// the edition of cfg.
func recall(cfg *edge.Config, file edition, w *discover.Watch, now time.Time) *memory {
	m := &memory{}
	path := filepath.Join(cfg.DataDir, memoryFile)
	if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, m) != nil {
		m = &memory{}
	}
	if !slices.Equal(m.Brokers, cfg.MQTT.Brokers) {
		m.Heard = nil
	}

	names, split := namesOf(cfg.Mappings)
	// A device keeps its old name until all mappings agree on a new one.
	for _, x := range m.Names {
		if slices.ContainsFunc(split, x.hasSameSource) {
			names = append(names, x)
		}
	}

	// Restore what the watch has learned, under the devices' current names. Tell it which columns were edited and which
	// topics have a new mapping, because those edits may have fixed its findings.
	if m.Watch != nil && len(cfg.Watch) > 0 {
		m.Watch.Rename(lists.Map(changedNames(m.Names, names), func(x rename) discover.NewName { return discover.NewName(x) }))
		w.Recall(m.Watch, file.editedIgnoringPaths(m.edition))
		w.Mended(m.added(cfg.Mappings, true))
	}

	return &memory{
		Names:    names,
		Renamed:  renames(m.Names, names, m.Renamed, split),
		split:    split,
		twoNames: discover.TwoNames(cfg.Mappings),
		fresh:    renames(m.Names, names, nil, split),
		edition:  file,
		Brokers:  cfg.MQTT.Brokers,
		Heard:    m.Heard,
		Watch:    &w.Memory,
		path:     path,
		next:     now.Add(firstKeep),
		pause:    firstKeep,
	}
}

// note records the topics that have had a message, and writes the memory if that is due.
func (m *memory) note(heard []string, now time.Time) {
	for _, topic := range heard {
		if !slices.Contains(m.Heard, topic) {
			m.Heard = append(m.Heard, topic)
		}
	}

	if now.After(m.next) {
		m.pause = min(2*m.pause, keepEvery)
		m.next = now.Add(m.pause)
		m.write()
	}
}

func (m *memory) write() {
	if text, err := json.Marshal(m); err == nil {
		_ = atomicfile.Write(m.path, text, 0o600) // the agent reports problems with its disk
	}
}

package up

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"time"

	"signalbox/edge"
	"signalbox/edge/discover"
	"signalbox/engine/lists"
	"signalbox/raftstore/atomicfile"
)

// memoryFile is in the data folder of the agent. Without it notices are missing, and a name that a device had before its last one stays.
const memoryFile = "watched.json"

// The memory is written often while it is young, and then rarely: the disk may be an SD card.
const (
	firstKeep = time.Minute
	keepEvery = time.Hour
)

// memory is what has been learnt of the devices. It outlives the agent, so that a change during a pause is seen.
type memory struct {
	edition
	Brokers []string
	Heard   []string // topics of mappings that have had a message
	Watch   *discover.Memory
	Names   []rename // of edge.yaml
	Renamed []rename // old names that the tables may still have

	fresh    []rename // new names that have not got their silences
	split    []rename // names that only some mappings of a stream give
	twoNames []string // and those that streams differ in
	path     string
	next     time.Time
	pause    time.Duration
}

// recall reads the memory into a watch.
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
	for _, x := range m.Names { // it has its old name until all mappings agree on a new one
		if slices.ContainsFunc(split, func(o rename) bool { return o.Stream == x.Stream && o.Column == x.Column && o.From == x.From }) {
			names = append(names, x)
		}
	}
	if m.Watch != nil && len(cfg.Watch) > 0 {
		m.Watch.Rename(lists.Map(changedNames(m.Names, names), func(x rename) discover.NewName { return discover.NewName(x) }))
		w.Recall(m.Watch, file.answers(m.edition))
		w.Mended(m.added(cfg.Mappings, true))
	}
	return &memory{Names: names, Renamed: renames(m.Names, names, m.Renamed, split), split: split, twoNames: discover.TwoNames(cfg.Mappings),
		fresh: renames(m.Names, names, nil, split), edition: file, Brokers: cfg.MQTT.Brokers, Heard: m.Heard, Watch: &w.Memory, path: path, next: now.Add(firstKeep), pause: firstKeep}
}

// note takes the topics that have had a message, and writes the memory when it is time.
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
		_ = atomicfile.Write(m.path, text, 0o600) // the agent says what is wrong with its disk
	}
}

package up

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"signalbox/edge/recording"
	"signalbox/internal/atomicfile"
)

// A leak sensor may send once a day, while signalbox discover --add listens for a minute. So up saves the messages that
// no mapping reads, for that command.

// unreadFile is the recording of the saved messages, in the agent's data directory.
const unreadFile = "unread.jsonl"

const (
	maxUnreadBytes = 4 << 20
	unreadLasts    = 7 * 24 * time.Hour // older messages are dropped at a start
	unreadEvery    = 30 * time.Second   // the pause after a write, because the disk may be an SD card
	unreadPerByte  = time.Millisecond   // added to that pause for each saved byte
)

// unread holds the last messages of each topic that the mappings do not read, or only in part.
type unread struct {
	topics map[string][]recording.Message
	bytes  int
	beyond int // messages that were not saved for lack of room

	changed bool      // the messages have changed since the last write
	next    time.Time // when the next write is allowed
}

// add saves a message under topic, and drops the topic's oldest one if it has too many. Retained messages are not
// saved, because the broker keeps them.
func (u *unread) add(topic string, m recording.Message) {
	if m.Retained {
		return
	}

	list := u.topics[topic]
	size := u.bytes + sizeOf(m)
	if len(list) == sampleOfTopic {
		size -= sizeOf(list[0])
		list = list[1:]
	}
	if size > maxUnreadBytes || (list == nil && len(u.topics) == maxNewTopics) {
		u.beyond++
		return
	}

	if u.topics == nil {
		u.topics = map[string][]recording.Message{}
	}
	// Write a new topic without delay, because the user may run discover --add at once. A key with losslessSuffix
	// differs from the message's topic, and is no new topic.
	if list == nil && topic == m.Topic {
		u.next = time.Time{}
	}

	u.topics[topic] = append(list, m)
	u.bytes = size
	u.changed = true
}

func sizeOf(m recording.Message) int { return len(m.Topic) + len(m.Payload) }

func (u *unread) forget(topic string) {
	for _, m := range u.topics[topic] {
		u.bytes = u.bytes - sizeOf(m)
		u.changed = true
	}
	delete(u.topics, topic)
}

// all returns the saved messages in the order of their arrival.
func (u *unread) all() (out []recording.Message) {
	for _, topic := range slices.Sorted(maps.Keys(u.topics)) {
		out = append(out, u.topics[topic]...)
	}
	slices.SortStableFunc(out, func(x, y recording.Message) int { return x.At.Compare(y.At) })
	return out
}

// due returns the messages if they have changed and a write is allowed, and then starts the next pause. With last, it
// ignores the pause.
func (u *unread) due(now time.Time, last bool) (all []recording.Message, yes bool) {
	if !u.changed || (!last && now.Before(u.next)) {
		return nil, false
	}
	u.changed = false
	u.next = now.Add(unreadEvery + time.Duration(u.bytes)*unreadPerByte)
	return u.all(), true
}

// writeUnread replaces unreadFile with the messages in all. It ignores errors, because the agent reports problems with
// its disk.
func writeUnread(dataDir string, all []recording.Message) {
	path := filepath.Join(dataDir, unreadFile)
	if len(all) == 0 {
		_ = os.Remove(path)
		return
	}

	var text bytes.Buffer
	w := recording.NewMessageWriter(&text)
	for _, m := range all {
		_ = w.Write(m)
	}
	_ = atomicfile.Write(path, text.Bytes(), 0o600)
}

// Unread returns the messages that signalbox up has saved in an agent's data directory.
func Unread(dataDir string) (all []recording.Message, err error) {
	file, err := os.Open(filepath.Join(dataDir, unreadFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer file.Close()

	for m, err := range recording.Messages(file) {
		if err != nil {
			return all, &fs.PathError{Op: "read", Path: file.Name(), Err: err}
		}
		all = append(all, m)
	}
	return all, nil
}

package mqtt

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
)

// Remember loads the state that earlier processes have left at path, and keeps it up to date from then on. Call it
// before Run, and before anything new is stored on disk.
//
// A redelivered message is dropped if store has its receipt. Two files whose names begin with path describe the
// broker's session and the last message of each topic. The latter is needed because a broker delivers its retained
// messages again to every process.
func (s *Source) Remember(path string, store ReceiptStore) error {
	r, known, err := openReceipts(path, store)
	if err != nil {
		return fmt.Errorf("mqtt: receipts: %w", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.receipts = r

	if err := s.session.read(path + ".session"); err != nil {
		return fmt.Errorf("mqtt: session: %w", err)
	}
	s.keepID()
	s.stats.SessionLostAt = s.session.lostAt()

	if s.topicsFile, err = os.OpenFile(path+".topics", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600); err != nil {
		return fmt.Errorf("mqtt: topics: %w", err)
	}
	b, err := io.ReadAll(s.topicsFile)
	if err != nil {
		return fmt.Errorf("mqtt: topics: %w", err)
	}
	for ; len(b) >= 16; b = b[16:] {
		s.topics[binary.LittleEndian.Uint64(b)] = binary.LittleEndian.Uint64(b[8:])
	}

	for id, e := range known {
		e.doneAt = s.now()
		s.entries[id] = e
	}
	return nil
}

// saveTopics rewrites the file with the last message of each topic, for the next process. It omits unacknowledged
// messages, which that process must treat as new.
func (s *Source) saveTopics() {
	s.mu.Lock()
	defer s.mu.Unlock()

	open := map[uint64]bool{}
	for _, e := range s.entries {
		open[e.hash] = e.doneAt.IsZero()
	}

	var b []byte
	for topic, hash := range s.topics {
		if !open[hash] {
			b = appendTopic(b, topic, hash)
		}
	}

	if s.topicsFile != nil && s.topicsFile.Truncate(0) == nil {
		_, _ = s.topicsFile.Write(b) // After a failure, retained messages are counted again.
	}
}

// addTopics appends records to the topics file, in case this process is killed before saveTopics runs. Only messages
// that arrived as retained are written this early. For other topics, the next process relies on the receipts.
func (s *Source) addTopics(b []byte) {
	if s.topicsFile != nil && len(b) > 0 {
		_, _ = s.topicsFile.Write(b)
	}
}

// appendTopic appends a 16-byte record of the topics file: the hash of a topic and the hash of its last message.
func appendTopic(b []byte, topic, hash uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, topic), hash)
}

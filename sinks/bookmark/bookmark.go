// Package bookmark remembers how far the table scan of a failed purge got, so that the next attempt resumes there.
package bookmark

import (
	"fmt"
	"sync"

	"signalbox/sinks"
)

// maxMarks bounds the size of a Set. When a Set is full, it discards all positions, and those scans start over.
const maxMarks = 4096

// Set holds scan positions of type T. It is safe for concurrent use, and the zero value is ready.
type Set[T any] struct {
	mu    sync.Mutex
	marks map[string]T
}

// Resume calls scan with the position at which the same purge of a table last failed, or else with the zero value. scan
// must advance the position as it goes. If scan fails, Resume saves the position for the next attempt.
func (s *Set[T]) Resume(table string, p sinks.Purge, scan func(at *T) error) error {
	key := fmt.Sprintf("%q %d %d %q", table, p.UpTo, p.Round, p.Key)
	s.mu.Lock()
	at := s.marks[key]
	delete(s.marks, key)
	s.mu.Unlock()

	err := scan(&at)
	if err == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.marks == nil || len(s.marks) >= maxMarks {
		s.marks = map[string]T{}
	}
	s.marks[key] = at
	return err
}

package space

import (
	"sync"
	"time"
)

// returnWithin is how long borrowed space may take to come back: SQLite shrinks its log only at a later write.
const returnWithin = time.Minute

// Loans hides temporary files, such as those of a backup, from decisions that delete data for lack of space.
type Loans struct {
	mu     sync.Mutex
	open   int
	before uint64    // free bytes when the first of the open loans began
	until  time.Time // before still counts until then
}

// Begin starts a loan while so many bytes are free.
func (l *Loans) Begin(free uint64) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == 0 {
		l.before = free
	}
	l.open++
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.open--
		l.until = time.Now().Add(returnWithin)
	}
}

// Free adds what is borrowed to the bytes that are free now.
func (l *Loans) Free(now uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open > 0 || time.Now().Before(l.until) {
		return max(now, l.before)
	}
	return now
}

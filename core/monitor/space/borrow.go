package space

import (
	"sync"
	"time"
)

// returnWithin is how long borrowed space may take to become free again, because SQLite shrinks its log only at a later
// write.
const returnWithin = time.Minute

// Loans hides temporary files, such as those of a backup, from decisions that delete data for lack of space. A loan is
// the period in which such files exist. During it, Free reports at least the space that was free before it began.
type Loans struct {
	mu     sync.Mutex
	open   int       // how many loans have not ended
	before uint64    // the free bytes when the first of the open loans began
	until  time.Time // the field before stays valid until then, after the last loan has ended
}

// Begin starts a loan. free is the number of bytes that are free before it.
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

// Free takes the bytes that are free now, and returns how many would be free without the loans.
func (l *Loans) Free(now uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open > 0 || time.Now().Before(l.until) {
		return max(now, l.before)
	}
	return now
}

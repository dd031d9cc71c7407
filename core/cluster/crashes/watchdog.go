package crashes

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"strconv"
	"time"
)

// Applying an entry takes milliseconds, or seconds for a large one. An entry on which a query never finishes would stop
// every node permanently. The watchdog therefore ends the process, and the query is suspended after the restart (see
// fsm.Crashes). The watchdog measures CPU time rather than elapsed time, which also passes on a slow disk, on a busy
// machine and while a laptop sleeps.
const (
	watchEvery = 250 * time.Millisecond
	maxWork    = 2 * time.Minute // CPU time for one query on one entry
)

// watchdog ends the process when applying an entry takes too much CPU time or memory.
type watchdog struct {
	crashes *Notes
	memory  func() (used, limit int64)
	work    func(thread int) time.Duration // returns the CPU time of a thread
	end     func(why string)               // does not return, except in tests

	// entry and query are what the previous check saw. worked and used are the CPU time and the memory usage when that
	// pair was first seen.
	entry  uint64
	query  string
	worked time.Duration
	used   int64

	// waiting is the ordinary entry that the previous check saw, and waited for how long the checks have seen it.
	waiting uint64
	waited  time.Duration
}

// Watch runs the watchdog until the notes are closed. It calls end, which must not return, when an entry does not
// finish. ordinary is fsm.Machine.OrdinaryEntry.
func (c *Notes) Watch(memory func() (used, limit int64), ordinary func() uint64, end func(why string)) {
	w := &watchdog{crashes: c, memory: memory, work: threadTime, end: end}
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-c.closed:
			return
		case <-tick.C:
			w.check()
			w.checkHung(ordinary())
		}
	}
}

// check ends the process if the current query has exceeded its CPU or memory allowance for the current entry.
func (w *watchdog) check() {
	c := w.crashes
	c.mu.Lock()
	defer c.mu.Unlock() // the entry can't end meanwhile
	if c.index == 0 {
		w.entry = 0
		return
	}

	query := c.working()
	worked := w.work(c.thread)
	used, limit := w.memory()
	if c.index != w.entry || query != w.query {
		w.entry = c.index
		w.query = query
		w.worked = worked
		w.used = used
		return
	}

	// A memory limit of 0 or MaxInt64 means that there is none.
	hasLimit := limit > 0 && limit < math.MaxInt64
	why := ""
	switch {
	case worked-w.worked > maxWork:
		why = fmt.Sprintf("has kept a processor busy for %v", maxWork)
	case hasLimit && used >= limit && used-w.used > limit/2:
		why = fmt.Sprintf("has taken %d MiB, and there is no memory left", (used-w.used)>>20)
	default:
		return
	}

	c.note(w.entry) // prepareForKill may have withdrawn it
	c.blame(crashCause{Query: query, Sure: true})
	if query != "" {
		why += " in the query " + query
	}
	w.end(fmt.Sprintf("log entry %d %s, and does not come to an end. This node ends now. "+
		"When it is started again, it says what it leaves out, and goes on", w.entry, why))
}

// threadTime returns the CPU time that a thread has used, or 0 if the system does not report it.
func threadTime(thread int) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/stat", thread))
	// Skip the command name, which is in parentheses and may contain spaces.
	fields := bytes.Fields(text[bytes.LastIndexByte(text, ')')+1:])
	if err != nil || len(fields) < 13 {
		return 0
	}

	const perSecond = 100 // USER_HZ
	user, _ := strconv.ParseInt(string(fields[11]), 10, 64)
	system, _ := strconv.ParseInt(string(fields[12]), 10, 64)
	return time.Duration(user+system) * time.Second / perSecond
}

package crashes

import "time"

// hungAfter is how long one ordinary entry may take before the liveness probe fails.
const hungAfter = time.Minute

// Hung returns the ordinary entry that has been applied for hungAfter without an end, or 0 if there is none.
func (c *Notes) Hung() uint64 { return c.hung.Load() }

// checkHung updates Notes.Hung. It counts its own calls instead of reading a clock, so that the time in which the process
// was frozen or the machine slept does not count.
func (w *watchdog) checkHung(entry uint64) {
	if entry == 0 || entry != w.waiting {
		w.waiting = entry
		w.waited = 0
		w.crashes.hung.Store(0)
		return
	}

	w.waited += watchEvery
	if w.waited >= hungAfter {
		w.prepareForKill(entry)
		w.crashes.hung.Store(entry)
	}
}

// prepareForKill records what it means if a supervisor now kills the process. Otherwise two such kills would set the
// entry aside, with all its readings. A query that keeps a processor busy is to blame. An entry that only waits, as for a
// stalled disk, is not.
func (w *watchdog) prepareForKill(entry uint64) {
	c := w.crashes
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index != entry || w.entry != entry {
		return
	}

	if isBusy := w.work(c.thread)-w.worked > hungAfter/10; isBusy {
		c.note(entry)
		c.blame(crashCause{Query: w.query})
	} else {
		c.note(0)
	}
}

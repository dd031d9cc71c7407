package mqtt

import (
	"fmt"
	"sync/atomic"
	"time"
)

const (
	// maxBusy is how long a backlog of rows may hold up alerts and retained rows, which share one queue with it.
	maxBusy = 20 * time.Second
	// backlogRows is how many optional rows make a write part of a backlog.
	backlogRows = 500
	// reportSkippedFor is how long status shows that rows were skipped.
	reportSkippedFor = 24 * time.Hour
)

// overload skips optional rows while the broker does not keep up. Only the atomic fields are used outside Write.
type overload struct {
	busy         time.Duration // spent in successful writes of the backlog, less the pauses between them
	began, ended time.Time     // of the current write, and of the last successful one
	rows         int           // optional rows of the current write

	skipped   atomic.Uint64
	skippedAt atomic.Int64 // Unix seconds
}

func (o *overload) begin() {
	o.began = time.Now()
	o.busy = max(0, o.busy-o.began.Sub(o.ended))
	o.rows = 0
}

// admit reports whether the next optional row is published.
func (o *overload) admit() bool {
	o.rows++
	if o.busy+time.Since(o.began) < maxBusy {
		return true
	}
	o.skipped.Add(1)
	o.skippedAt.Store(time.Now().Unix())
	return false
}

func (o *overload) end() {
	o.ended = time.Now()
	o.busy += o.ended.Sub(o.began)
	if o.rows < backlogRows {
		o.busy = 0
	}
}

// Notices implements sinks.Noticer.
func (s *Sink) Notices() []string {
	last := time.Unix(s.overload.skippedAt.Load(), 0)
	if time.Since(last) > reportSkippedFor {
		return nil
	}
	return []string{fmt.Sprintf("The MQTT broker did not keep up, so %d rows were skipped, the last at %s. Alerts and "+
		"the newest row of each topic were published. List fewer mqtt.tables, or use a database or Kafka for every row.",
		s.overload.skipped.Load(), last.UTC().Format(time.RFC3339))}
}

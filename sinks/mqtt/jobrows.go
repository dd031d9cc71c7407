package mqtt

import (
	"fmt"
	"sync/atomic"
	"time"

	"signalbox/internal/condition"
	"signalbox/internal/wording"
	"signalbox/sinks"
)

const (
	// floodRows is half of what Mosquitto queues for a subscriber by default. Mosquitto silently drops messages when
	// that queue is full.
	floodRows      = 500
	floodPeriod    = time.Minute
	reportFloodFor = time.Hour

	floodAdvice = "A subscriber's queue at the broker can overflow and lose alerts. " +
		"To publish only corrections of retained rows, set mqtt.job_rows: false in core.yaml"
)

// DisableJobRows limits jobs to correcting retained rows. Call it before the sink is used.
func (s *Sink) DisableJobRows() { s.noJobRows = true }

// onlyRetained reports whether the settings leave out the rows of a batch that change no retained message.
func (s *Sink) onlyRetained(b *sinks.Batch) bool { return s.opt.NewestOnly || (s.noJobRows && b.OfJob) }

// WarnOfJob implements sinks.JobWarner. It counts only the rows that DisableJobRows would leave out.
func (s *Sink) WarnOfJob(outputs []sinks.JobOutput) string {
	var rows uint64
	var tables []string
	for _, o := range outputs {
		omitsPast := o.IsNew && timeColumn(&o.Table) != "" // see rowMessages
		omitsPast = omitsPast || o.Table.Destinations.MQTTTopic != ""
		if o.Rows > 0 && !omitsPast && !hasRowPerTopic(&o.Table) {
			rows += o.Rows
			tables = append(tables, o.Table.Name)
		}
	}

	if rows <= floodRows || s.noJobRows || s.opt.NewestOnly {
		return ""
	}
	return fmt.Sprintf("this job may publish over %d rows of %s to MQTT. %s",
		floodRows, wording.Few(tables, 5), floodAdvice)
}

// flood detects jobs that publish more than floodRows within floodPeriod. WarnOfJob is not enough, because a repair has
// no plan, and an estimate can be too low. Only lastAt is used outside Write.
type flood struct {
	since  time.Time    // start of the current period
	rows   int          // optional job rows published in that period
	lastAt atomic.Int64 // when rows last exceeded floodRows, Unix seconds
}

// count records a message that is about to be published. It counts only the optional rows of jobs.
func (f *flood) count(m *message) {
	if !m.isOptional() || !m.batch.OfJob {
		return
	}

	if time.Since(f.since) > floodPeriod {
		f.since = time.Now()
		f.rows = 0
	}
	f.rows++
	if f.rows > floodRows {
		f.lastAt.Store(time.Now().Unix())
	}
}

func (f *flood) conditions() []condition.Condition {
	last := time.Unix(f.lastAt.Load(), 0)
	if time.Since(last) > reportFloodFor {
		return nil
	}
	return []condition.Condition{condition.New(condition.MQTTFlood, "",
		"Jobs published over %d rows to MQTT within a minute, most recently at %s. %s.",
		floodRows, last.UTC().Format(time.RFC3339), floodAdvice)}
}

package deliver

import (
	"slices"
	"time"

	"signalbox/core/deliver/sinkset"
	"signalbox/engine/alert"
	"signalbox/sinks"
)

// brokerDriver keeps a broker's alerts timely: they overtake waiting rows, and their states are republished in case the
// broker has lost them (remind.go). An older state of an alert never follows a newer one.
type brokerDriver struct {
	w        *worker
	sink     *sinkset.Sink
	reminder reminder

	commands      commandScan
	nextReconcile time.Time
}

// attach must precede the first write.
func (br *brokerDriver) attach() {
	if br.sink.Yielder != nil {
		br.sink.Yielder.SetOvertake(br.overtake)
	}
	if br.sink.CommandYielder != nil {
		br.sink.CommandYielder.SetOvertakeCommands(br.overtakeCommands)
	}
}

// beginTerm makes all states due for republishing.
func (br *brokerDriver) beginTerm() {
	br.reminder = reminder{}
	br.nextReconcile = time.Time{}
	if br.sink.Commands != nil {
		br.sink.Commands.BeginTerm()
	}
}

// overtake implements sinks.Overtake: it writes waiting alerts in the middle of a slow write of rows. The alerts are
// then ahead of the cursor, as healthy tables are while another table is held.
func (br *brokerDriver) overtake(after uint64, write func([]alert.Transition) error) error {
	if br.w.held[sinks.Alerts] != nil {
		return nil
	}

	waiting, upTo, err := br.w.outbox.Alerts(max(after, br.w.upTo(), br.w.ahead[sinks.Alerts]), ReadBytes)
	if err != nil || len(waiting) == 0 {
		return err
	}
	if err := write(waiting); err != nil {
		return err
	}

	br.wroteAhead([]sinks.Batch{{Index: upTo, Alerts: waiting}})
	return nil
}

// withoutOvertaken drops the alerts that overtake has written already. Otherwise the later parts of a halved write
// would publish an old state after a newer one.
func (br *brokerDriver) withoutOvertaken(batches []sinks.Batch) []sinks.Batch {
	if br.sink.Yielder == nil {
		return batches
	}
	overtaken := func(b sinks.Batch) bool { return len(b.Alerts) > 0 && !b.Resent && br.w.alreadyWritten(b) }
	return slices.DeleteFunc(slices.Clone(batches), overtaken)
}

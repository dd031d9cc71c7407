package deliver

import (
	"errors"
	"slices"

	"signalbox/core/fsm/outbox"
	"signalbox/sinks"
)

// maxCommandReads is how many reads of the outbox one search for commands takes, before rows continue.
const maxCommandReads = 8

// commandScan is the state of the search for commands that wait behind a slow write of rows.
type commandScan struct {
	// upTo is the entry up to which the outbox has been searched, or is part of a write.
	upTo uint64
	// written is the entry up to which the last regular write goes, and isWriting is set while it runs.
	written   uint64
	isWriting bool
	// passed has, by table, the last entry with rows that the search has left to the regular writes. The table's later
	// commands must not overtake them.
	passed map[string]uint64
}

// begin records a regular write, which covers the entries (after, upTo].
func (c *commandScan) begin(batches []sinks.Batch, after, upTo uint64) {
	if c.written > after { // the last write has failed, and this one may cover less
		c.upTo = upTo
	}
	c.upTo = max(c.upTo, upTo)
	c.written = upTo
	c.isWriting = true
	for i := range batches {
		if !batches[i].Table.Destinations.IsCommand() {
			c.pass(&batches[i])
		}
	}
}

func (c *commandScan) end() { c.isWriting = false }

func (c *commandScan) pass(b *sinks.Batch) {
	if c.passed == nil {
		c.passed = map[string]uint64{}
	}
	c.passed[b.Table.Name] = max(c.passed[b.Table.Name], b.Index)
}

// overtakeCommands implements sinks.OvertakeCommands. The commands are then ahead of the cursor, as alerts are after
// overtake.
func (br *brokerDriver) overtakeCommands(write func([]sinks.Batch) error) error {
	w := br.w
	scan := &br.commands
	_, tables := w.outbox.Tables()
	if !slices.ContainsFunc(tables, func(t sinks.Table) bool { return t.Destinations.IsCommand() }) {
		return nil
	}

	// While a held table is written, the commands of a regular write that has failed may still wait.
	if scan.written > w.upTo() && !scan.isWriting {
		return nil
	}
	scan.upTo = max(scan.upTo, w.upTo())

	for range maxCommandReads {
		batches, upTo, err := w.outbox.Read(scan.upTo, ReadBytes, w.lost)
		if errors.Is(err, outbox.ErrGap) || (err == nil && upTo <= scan.upTo) { // the regular read reports a gap
			return nil
		}
		if err != nil {
			return err
		}

		batches = slices.DeleteFunc(w.spareLogs(batches), func(b sinks.Batch) bool {
			if w.alreadyWritten(b) {
				return true
			}
			waits := !b.Table.Destinations.IsCommand() || w.skips(&b.Table) || scan.passed[b.Table.Name] > w.upTo()
			if waits {
				scan.pass(&b)
			}
			return waits
		})
		if len(batches) > 0 {
			if err := write(batches); err != nil {
				return err
			}
			br.wroteAhead(batches)
		}
		scan.upTo = upTo
	}
	return nil
}

// wroteAhead records that batches were written beyond the cursor.
func (br *brokerDriver) wroteAhead(batches []sinks.Batch) {
	w := br.w
	if w.ahead == nil {
		w.ahead = map[string]uint64{}
	}
	for i := range batches {
		w.ahead[batches[i].Table.Name] = batches[i].Index
	}

	w.withStatus(func(s *Status) { s.Rows += countRows(batches) })
	w.ackAhead(batches, w.upTo())
	w.d.hurryAcks()
}

package reduce

import (
	"math"
	"slices"

	"github.com/zeebo/xxh3"

	"signalbox/edge/reduce/reducesql"
	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/codec"
	"signalbox/engine/ddl"
	"signalbox/engine/stream"
)

// earlyRows keeps a device whose values change under one timestamp from delaying the rows of the others.
//
// Such a device, called frozen here, holds back the watermark of its stream (see input.holdForChanges). An engine has
// only that one watermark, so a copy of the engine is advanced by the clock, and the copy's rows of the other devices
// are sent early. When the engine itself emits those rows, they are left out.
type earlyRows struct {
	devices map[uint64]*deviceProgress // by the hash of the table's RowKeys

	sent      []uint64 // the sorted hashes of the rows that were sent early, and that the engine has yet to emit
	watermark int64    // the engine will have emitted all of them at this watermark
	low       int64    // the highest frontier that a copy with early rows has reached
}

// deviceProgress is what a version knows about the timestamps of one device.
type deviceProgress struct {
	newest int64 // its newest timestamp
	closed int64 // the watermark at which its last early row was sent, or 0 if none was

	// These are not stored.
	changed  int64 // when it last sent a different value under a known timestamp
	frozen   int64 // the timestamp of that value
	previous int64 // the timestamp before newest
}

func (e *earlyRows) fields(f *wire.Fields) {
	seriesFields(f, e.devices, func(d *deviceProgress) { f.Int(&d.newest, &d.closed) })
	wire.List(f, &e.sent, math.MaxInt, "early rows", func(x *uint64) { hashField(f, x) })
	f.Int(&e.watermark, &e.low)
}

// tracksDevices reports whether the version can send early rows.
func (v *version) tracksDevices() bool { return v.Waits && len(v.RowKeys) > 0 }

// devicesOf hashes the RowKeys of each sample or row. ordinal finds a key in the batch.
func (v *version) devicesOf(b *column.Batch, ordinal func(reducesql.RowKey) int) []uint64 {
	hashes := make([]uint64, b.Len)
	var cell []byte
	for _, key := range v.RowKeys {
		col := ordinal(key)
		t := key.Sample.Type
		for row := range hashes {
			cell = codec.AppendValue(cell[:0], t, valueAs(t, b, col, row))
			hashes[row] = xxh3.HashSeed(cell, hashes[row])
		}
	}
	return hashes
}

func (v *version) devicesOfSamples(b *column.Batch) []uint64 {
	return v.devicesOf(b, func(key reducesql.RowKey) int { return ddl.Ordinal(b.Schema, key.Sample.Name) })
}

func (v *version) devicesOfRows(b *column.Batch) []uint64 {
	return v.devicesOf(b, func(key reducesql.RowKey) int { return key.Row })
}

// progressOf records the timestamps of samples in the progress of their devices. It returns that progress for each
// sample.
func (v *version) progressOf(samples *column.Batch) []*deviceProgress {
	list := make([]*deviceProgress, samples.Len)
	times := timesOf(samples)
	for row, key := range v.devicesOfSamples(samples) {
		d := v.early.devices[key]
		if d == nil {
			makeRoom(v.early.devices, func(d *deviceProgress) int64 { return max(d.newest, d.closed) })
			d = &deviceProgress{}
			v.early.devices[key] = d
		}
		if times[row] > d.newest {
			d.previous = d.newest
			d.newest = times[row]
		}
		list[row] = d
	}
	return list
}

// noteFrozen marks the devices of some samples as frozen. Each sample has a different value under a known timestamp.
func (v *version) noteFrozen(samples *column.Batch, clock int64) {
	times := timesOf(samples)
	for row, key := range v.devicesOfSamples(samples) {
		if d := v.early.devices[key]; d != nil {
			d.changed = clock
			d.frozen = times[row]
		}
	}
}

// missesEarlyRow reports whether a sample comes too late only because rows of its device were sent early.
func (v *version) missesEarlyRow(d *deviceProgress, t int64) bool {
	return d.closed > v.sampled && v.MayAlter(t, d.closed)
}

// waitingDevices returns the devices whose rows wait only because of frozen devices. Here a device counts as frozen if
// it has changed a value after the time quiet.
//
// A device is left out if its newest timestamp is the current or the previous one of a frozen device. It may then be
// part of the same poll cycle, and have its turn later.
func (v *version) waitingDevices(quiet int64) map[uint64]bool {
	frozen := map[int64]bool{}
	for _, d := range v.early.devices {
		if d.changed > quiet {
			frozen[d.frozen] = true
			frozen[d.previous] = true
		}
	}

	waiting := map[uint64]bool{}
	for key, d := range v.early.devices {
		isHeld := d.changed > quiet || frozen[d.newest]
		if !isHeld && v.SettledAt(d.newest) > v.sampled {
			waiting[key] = true
		}
	}
	return waiting
}

// sendEarly emits the rows that waiting devices would have by now if no other device held the watermark.
func (m *machine) sendEarly(v *version, s *step) error {
	watermark := m.input(v.Streams[0]).unheld(s)
	if watermark <= v.sampled {
		return nil
	}
	waiting := v.waitingDevices(s.quiet)
	if len(waiting) == 0 {
		return nil
	}

	rows, low, err := v.preview(watermark, s.clock)
	if err != nil {
		return err
	}

	for _, b := range rows {
		devices := v.devicesOfRows(b)
		m.emit(pick(b, func(row int, t int64) bool {
			if waiting[devices[row]] {
				d := v.early.devices[devices[row]]
				d.closed = max(d.closed, watermark)
				v.early.sent = append(v.early.sent, rowHash(devices[row], t))
			}
			return waiting[devices[row]]
		}))
	}
	slices.Sort(v.early.sent)

	// The core's windows over the early rows must close too. So the frontier advances to that of the copy, although the
	// engine still holds the rows of the frozen devices.
	if len(v.early.sent) > 0 {
		v.early.watermark = max(v.early.watermark, watermark)
		v.early.low = max(v.early.low, low)
	}
	return nil
}

// preview advances a copy of the version to a later watermark. It returns the rows that have not been sent yet, and the
// frontier of the copy.
func (v *version) preview(watermark, clock int64) (rows []*column.Batch, low int64, err error) {
	snapshot, err := v.snapshot()
	if err != nil {
		return nil, 0, err
	}
	trial := *v
	trial.early.sent = slices.Clone(v.early.sent)
	trial.engine, err = restoreEngine(snapshot)
	if err != nil {
		return nil, 0, err
	}

	trial.tick += strideBudget
	in := engine.Input{Clock: clock, Certified: []engine.Certified{certificate(v.Streams[0], watermark)}}
	rows, _, err = trial.apply(&in, stream.Sampling{})
	if err != nil || trial.engine.Suspended() != nil { // the version itself will get there in strides, which cost less each
		return nil, 0, err
	}

	trial.sampled = watermark
	trial.measure()
	low, _ = trial.frontier()
	return rows, low, nil
}

// rowHash identifies a row by its device and time. It leaves out the values, which an edit may change while the row is
// open. The factor is 2^64 divided by the golden ratio, which spreads nearby times over all bits.
func rowHash(device uint64, time int64) uint64 { return device + uint64(time)*0x9e3779b97f4a7c15 }

// withoutEarly leaves out the rows that were sent early, and forgets them.
func (v *version) withoutEarly(b *column.Batch) *column.Batch {
	if len(v.early.sent) == 0 {
		return b
	}
	devices := v.devicesOfRows(b)
	return pick(b, func(row int, t int64) bool {
		i, wasSent := slices.BinarySearch(v.early.sent, rowHash(devices[row], t))
		if wasSent {
			v.early.sent = slices.Delete(v.early.sent, i, i+1)
		}
		return !wasSent
	})
}

package reduce

import (
	"slices"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
	"signalbox/engine/ddl"
)

const (
	// MaxBurstPause is the longest pause (µs) between late or failed samples that belong to one burst.
	MaxBurstPause = 2 * 60 * second
	// lastingBursts is how many bursts a FailureRun needs before it is reported. Two are too few: SQL that divides by
	// the speed fails when a bus parks, and again when it starts.
	lastingBursts = 3

	maxFailureRuns   = 64 // per version; the failures of further devices begin no run
	forgetFailuresIn = 8 * 24 * 3600 * second
)

// FailureRun is a period in which all samples of a device fail in a table, however rarely they come.
type FailureRun struct {
	Table  string
	Device string // "" stands for all devices

	last         int64 // when the last failed sample was received, µs
	longestPause int64 // the longest time between two bursts, µs
	bursts       int

	// unfailed is the number of the device's samples minus the number of its failures. Once it is positive, a sample
	// has succeeded, and the run ends. In a table that holds samples back it must exceed 1, because the last sample may
	// yet fail.
	unfailed int64

	// matched is set once a sample has had this Device. That confirms the name, which is read from a failed row that
	// the SQL may have changed.
	matched bool
}

// Lasts reports whether the run needs attention at the time now (µs). It no longer does once the device has been silent
// for more than twice its longest pause, and so has missed two reports.
func (r *FailureRun) Lasts(now int64) bool {
	return r.matched && r.bursts >= lastingBursts && now-r.last <= 2*r.longestPause+MaxBurstPause
}

// failureRuns are the runs of one version.
type failureRuns []FailureRun

func (l *failureRuns) fields(f *wire.Fields) {
	wire.List(f, (*[]FailureRun)(l), maxFailureRuns, "failing devices", func(r *FailureRun) {
		f.String(&r.Table, &r.Device)
		f.Int(&r.last, &r.longestPause, &r.unfailed)
		wire.Uint(f, &r.bursts)
		f.Bool(&r.matched)
	})
}

func (l failureRuns) find(device string) *FailureRun {
	if i := slices.IndexFunc(l, func(r FailureRun) bool { return r.Device == device }); i >= 0 {
		return &l[i]
	}
	return nil
}

// noteFailure extends the failure run of a device, and the run of all devices. The latter is needed because, in a
// stream without a key, each garbled string looks like another device.
func (v *version) noteFailure(device string, now int64) {
	for _, name := range slices.Compact([]string{"", device}) {
		if v.failing.find(name) == nil && len(v.failing) < maxFailureRuns {
			v.failing = append(v.failing, FailureRun{Table: v.Name, Device: name, last: now, bursts: 1})
		}
		r := v.failing.find(name)
		if r == nil {
			continue
		}

		if pause := now - r.last; pause > MaxBurstPause {
			r.bursts++
			r.longestPause = max(r.longestPause, pause)
		}
		r.last = now
		r.unfailed--
	}
}

// endFailureRuns counts the samples of a step, and ends the runs in which a sample has succeeded. It must be called
// after the failures of that step have been noted.
func (v *version) endFailureRuns(taken []engine.StreamBatch, now int64) {
	if len(v.failing) == 0 {
		return
	}

	for _, b := range taken {
		for _, device := range v.deviceNames(b.Rows) {
			for _, name := range slices.Compact([]string{"", device}) {
				if r := v.failing.find(name); r != nil {
					r.unfailed++
					r.matched = true
				}
			}
		}
	}

	var mayYetFail int64
	if v.Waits {
		mayYetFail = 1
	}
	v.failing = slices.DeleteFunc(v.failing, func(r FailureRun) bool {
		return r.unfailed > mayYetFail || now-r.last > forgetFailuresIn
	})

	// A failure may belong to a sample from before the run began, which was not counted.
	for i := range v.failing {
		v.failing[i].unfailed = max(0, v.failing[i].unfailed)
	}
}

// deviceNames returns the device of each sample, as deviceIn would for a failed one.
func (v *version) deviceNames(samples *column.Batch) []string {
	keys := &column.Batch{Schema: &column.Schema{}, Len: samples.Len}
	for _, name := range v.Device {
		if i := ddl.Ordinal(samples.Schema, name); i >= 0 {
			keys.Schema.Fields = append(keys.Schema.Fields, column.Field{Name: name, Type: samples.Cols[i].Type})
			keys.Cols = append(keys.Cols, samples.Cols[i])
		}
	}

	names := make([]string, samples.Len)
	for row := range names {
		names[row] = deviceIn(text.RowJSON(keys.Schema, keys.Row(row)), v.Device)
	}
	return names
}

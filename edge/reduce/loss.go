package reduce

import (
	"encoding/json"
	"slices"
	"strings"

	"signalbox/edge/wire"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/column/text"
)

const (
	maxLosses      = 16  // beyond it, the least recent Loss is forgotten
	maxDeviceBytes = 100 // bounds the name of a device in a Loss
)

// Cause says why samples had no effect. The values are stored: append new ones, and never renumber.
type Cause uint8

// The causes.
const (
	Late   Cause = iota // the sample came too late for a window, a frame or the order of OVER
	Failed              // the sample caused an error, see Counts.Failure
)

// Loss counts the samples that one table has missed for one cause.
type Loss struct {
	Table       string
	Cause       Cause
	Devices     []string // the most recent ones
	Samples     uint64
	First, Last int64 // when they were received, µs
}

const (
	maxLossDevices = 5
	// lossEpisode is the pause (µs) after which a Loss starts again from zero.
	lossEpisode = 24 * 3600 * second
)

// losses is sorted by Loss.Last. Loss.Devices is never changed in place, because each View shares it.
type losses []Loss

// add counts one lost sample, and moves its Loss to the end of the list.
func (l *losses) add(table string, cause Cause, device string, now int64) {
	x := Loss{Table: table, Cause: cause, First: now}
	if i := slices.IndexFunc(*l, func(x Loss) bool { return x.Table == table && x.Cause == cause }); i >= 0 {
		if now-(*l)[i].Last < lossEpisode {
			x = (*l)[i]
		}
		*l = slices.Delete(*l, i, i+1)
	}

	x.Samples++
	x.Last = now
	if device != "" && !slices.Contains(x.Devices, device) {
		x.Devices = slices.Concat(x.Devices[max(0, len(x.Devices)+1-maxLossDevices):], []string{device})
	}
	*l = append((*l)[max(0, len(*l)+1-maxLosses):], x)
}

func (l *losses) fields(f *wire.Fields) {
	wire.List(f, (*[]Loss)(l), maxLosses, "losses", func(x *Loss) {
		f.String(&x.Table)
		wire.Uint(f, &x.Cause)
		f.Strings(&x.Devices)
		wire.Uint(f, &x.Samples)
		f.Int(&x.First, &x.Last)
	})
}

// deviceIn returns the name of the device in a row: the values of the given columns, joined by /. The row is JSON, and
// may be truncated.
func deviceIn(row string, columns []string) string {
	var values []string
	for _, name := range columns {
		var value json.RawMessage
		_, rest, _ := strings.Cut(row, `"`+name+`":`)
		if json.NewDecoder(strings.NewReader(rest)).Decode(&value) == nil && string(value) != "null" {
			values = append(values, strings.Trim(string(value), `"`))
		}
	}

	device := strings.Join(values, "/")
	return strings.ToValidUTF8(device[:min(len(device), maxDeviceBytes)], "")
}

// noteRefused records what a version has missed in one input.
func (m *machine) noteRefused(v *version, out *engine.Output, missed *Counts) {
	for _, x := range slices.Concat(out.Late, out.Partly) {
		if x.Time == 0 || v.owns(x.Time) { // otherwise the sample belongs to another version, which has also had it
			m.noteLate(v, x.Row, missed)
		}
	}

	for _, x := range out.Rejected {
		missed.Failed++
		device := deviceIn(x.Row, v.Device)
		m.losses.add(v.Name, Failed, device, m.clock)
		v.noteFailure(device, m.clock)
		m.counts.Failure = v.Name + ": " + x.Detail
	}
}

func (m *machine) noteLate(v *version, row string, missed *Counts) {
	missed.Late++
	m.losses.add(v.Name, Late, deviceIn(row, v.Device), m.clock)
}

// noteUnowned counts samples as late if they are older than v.from and no earlier version is left to take them. That
// happens when the predecessor was abandoned before v could take over its times.
func (m *machine) noteUnowned(v *version, b *column.Batch, kinds []novelty, missed *Counts) {
	if v.from == always || m.versionsOf(v.Name)[0] != v {
		return
	}
	for row, t := range timesOf(b) {
		if t < v.from && kinds[row] < repeatInStep {
			m.noteLate(v, text.RowJSON(b.Schema, b.Row(row)), missed)
		}
	}
}

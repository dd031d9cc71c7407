package clustersim

import (
	"context"
	"encoding/base64"
	"time"

	"signalbox/core/catalog"
	"signalbox/edge/wire"
	"signalbox/engine/column"
)

// importOffset is where imported readings begin within their hour. Live readings lie before it.
const importOffset = 10 * time.Second

var meterSchema = &column.Schema{Name: "meter", Fields: []column.Field{{Name: "time", Type: column.Of(column.Timestamp)},
	{Name: "device", Type: column.Of(column.String)}, {Name: "kwh", Type: column.Of(column.BigInt)}}}

// importReadings imports into an open window, or into one of its own before all others. The node that took the
// readings may be killed, and they are sent again.
func (s *sim) importReadings() {
	s.model.imported++
	ancient := time.Now().UTC().Truncate(24 * time.Hour).Add(-time.Duration(s.model.imported) * 48 * time.Hour)
	hour, via := pick(s, []time.Time{s.model.hour, ancient}), pick(s, s.nodes)
	s.note("import for %s via %s", hour.Format("Jan 2 15h"), via.name)
	if hour.Equal(ancient) {
		s.model.ancient = append(s.model.ancient, hour)
	}
	rows := column.NewBatch(meterSchema, 0)
	var readings []reading
	for i, device := range s.someDevices() {
		r := reading{hour.Add(importOffset + time.Duration(10*s.model.imported+i)*time.Millisecond), device, 1 + s.rand.IntN(99)}
		rows.AppendRow(column.I64(r.at.UnixMicro()), column.Str(r.device), column.I64(int64(r.kwh)))
		readings = append(readings, r)
	}
	s.model.addImported(readings)
	frame, err := wire.EncodeFrame(nil, rows)
	s.must(err)
	r := catalog.ImportRequest{Stream: "meter", From: rows.Cols[0].I64[0], To: rows.Cols[0].I64[rows.Len-1],
		Frame: base64.StdEncoding.EncodeToString(frame)}
	step := func(n *node, do string) (frames uint64) {
		r.Do = do
		s.command("import: "+do, func(ctx context.Context) error {
			answer, err := n.client.Import(ctx, r)
			frames = answer.Frames
			return err
		})
		return frames
	}
	r.After = step(via, catalog.ImportPlan)
	if step(via, catalog.ImportAdd); s.rand.IntN(3) == 0 {
		s.note("%s is killed", via.name)
		s.kill(via)
		s.startNodes(via)
	}
	r.After = step(pick(s, s.nodes), catalog.ImportAdd)
	step(pick(s, s.nodes), catalog.ImportFinish)
}

// addImported takes readings that are covered by history, or whose rows are new. Totals count them only while history
// is complete. A retired device returns only with a reading that is newer than all before its retirement.
func (m *model) addImported(readings []reading) {
	for _, r := range readings {
		m.history, m.known[r.device] = append(m.history, r), true
		for _, t := range m.tables {
			if !m.loses(t) {
				t.add(r)
			}
		}
	}
	for _, r := range m.history {
		if m.horizon.IsZero() && r.at.After(m.latest[r.device].at) && r.at.After(m.retired[r.device]) {
			m.latest[r.device] = r
		}
	}
}

package check

import (
	"slices"
	"time"

	"signalbox/cmd/signalbox/discover/internal/model"
	"signalbox/cmd/signalbox/discover/internal/prose"
	"signalbox/cmd/signalbox/discover/internal/traits"
	"signalbox/cmd/signalbox/discover/internal/vocab"
	"signalbox/engine"
	"signalbox/engine/sql"
	"signalbox/internal/wording"
)

// stalledTime reports an event time that does not advance while values change, so the latest value is unknown.
func stalledTime(s *model.Stream, e *model.Readings) []model.Finding {
	by := e.GroupBy(s.KeyIndexes())
	hasEventTime := len(s.Drafts) == 1 && s.Drafts[0].Time.From != "received"
	if !hasEventTime || (traits.HasRowTimes(s.Drafts[0]) && s.Drafts[0].Rows != "") {
		return nil
	}

	for _, i := range e.Indicators {
		c := &s.Columns[i]
		if c.Type != "DOUBLE" || c.From == s.Drafts[0].Time.From {
			continue
		}
		incidental := traits.IsMetadata(c) || vocab.Diagnostic.MatchString(c.Name) || !vocab.NamesQuantity(c.Name)
		if incidental && c != s.MainValue() {
			continue
		}

		last := map[int]int{}
		pairs := 0
		still := 0
		for row, device := range by {
			before, ok := last[device]
			bothPresent := ok && e.Codes[i][row] > 0 && e.Codes[i][before] > 0
			if bothPresent && e.Message(row) != e.Message(before) {
				pairs++
				if e.Codes[i][row] != e.Codes[i][before] && !e.Times[row].After(e.Times[before]) {
					still++
				}
			}
			last[device] = row
		}

		if still > 1 && still*4 >= pairs {
			return oneFinding("stream `%s`: different values of `%s` arrive with the same or an earlier timestamp "+
				"(field `%s`), so Signalbox cannot tell which is the latest. If they come from several devices, name "+
				"the columns that identify those with --key %[1]s=COLUMN,COLUMN. If that field is not the time of "+
				"the measurement, set time: {from: received} on the mapping in edge.yaml", s.Name, c.Name,
				prose.Clean(s.Drafts[0].Time.From, 60))
		}
	}
	return nil
}

// devicesWithoutRows reports devices that have readings but no row in the table of latest values.
func devicesWithoutRows(in *Input) (out []model.Finding, err error) {
	s := in.Stream
	e := in.Readings
	n, err := RowCount(in.Engine, s)
	if all := e.GroupCount(s.KeyIndexes()); err == nil && len(e.Instants) > 0 && n < all {
		out = append(out,
			model.Findingf("stream `%s`: only %d of %s appear on the dashboard. The others are treated as expired, "+
				"because their timestamps are too old (e.g. %s). Set their clocks, or use the time of receipt: "+
				"set time: {from: received} on the mapping in edge.yaml",
				s.Name, n, wording.Count(all, "device"),
				slices.MinFunc(e.Times, time.Time.Compare).UTC().Format(time.DateOnly)))
	}
	return out, err
}

// RowCount returns the number of rows in a stream's table of latest values.
func RowCount(eng *engine.Engine, s *model.Stream) (int, error) {
	all, err := eng.Query("SELECT count(*) FROM " + sql.QuoteName(s.Name+model.NowTable))
	if err != nil {
		return 0, err
	}
	return int(all.Cols[0].I64[0]), nil
}

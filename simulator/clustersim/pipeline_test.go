package clustersim

import (
	"fmt"
	"strings"
)

// pipeline is the SQL that the model describes.
func (m *model) pipeline() string {
	options, retained := "key 'device'", fmt.Sprintf("retention '%s'", retention)
	if m.keep != retention {
		options += ", " + retained
	}
	sql := "CREATE STREAM meter (time TIMESTAMP, device STRING, kwh BIGINT) OPTIONS (" + options + ");\n" +
		"CREATE STREAMING TABLE recent OPTIONS (" + retained + ") AS SELECT * FROM STREAM meter;\n"
	for _, t := range m.tables {
		head := t.name
		if t.compressed() {
			head += compression
		}
		sql += fmt.Sprintf("CREATE STREAMING TABLE %s AS %s;\n", head, t.query())
	}
	return sql + fleetPipeline + repairPipeline + ballastPipeline + `
CREATE STREAMING TABLE top3 AS SELECT device, kwh FROM STREAM totals ORDER BY kwh DESC, device LIMIT 3;
CREATE STREAMING TABLE latest OPTIONS (state_ttl '1000 days') AS
SELECT device, max(time) AS time, max_by(kwh, time) AS kwh FROM STREAM meter GROUP BY device;`
}

func (t *table) query() string {
	where := fmt.Sprintf(" WHERE kwh >= %d", t.least)
	if t.window == perReading {
		return "SELECT time, device, kwh FROM STREAM meter" + where
	}
	var columns, watermark, groupBy string
	var keys []string
	if t.window != allTime {
		columns, watermark = "window.start AS start, ", " WATERMARK time DELAY OF INTERVAL 0 SECONDS"
		keys = append(keys, fmt.Sprintf("window(time, '%.0f hours')", t.window.Hours()))
	}
	if t.perDevice {
		columns, keys = columns+"device, ", append(keys, "device")
	}
	if len(keys) > 0 {
		groupBy = " GROUP BY " + strings.Join(keys, ", ")
	}
	return "SELECT " + columns + "sum(kwh) AS kwh FROM STREAM meter" + watermark + where + groupBy
}

// columns are the table's columns in the order of formatRow.
func (t *table) columns() string {
	list := "kwh"
	if t.perDevice {
		list = "device, kwh"
	}
	switch t.window {
	case allTime:
		return list
	case perReading:
		return "time, " + list
	}
	return "start, " + list
}

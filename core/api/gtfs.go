package api

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/core/output/gtfs"
	"signalbox/engine"
	"signalbox/internal/errcode"
)

// positionsTable is the default table of the GTFS-Realtime feed. ?table= names another.
const positionsTable = "vehicle_positions"

// positions serves a table of vehicle positions as a GTFS-Realtime feed.
func (x *reader) positions(w http.ResponseWriter, r *http.Request) (any, error) {
	table := cmp.Or(r.URL.Query().Get("table"), positionsTable)
	if !slices.ContainsFunc(x.listTables(), func(t engine.TableInfo) bool { return strings.EqualFold(t.Name, table) }) {
		return nil, errcode.Errorf(errcode.NotFound,
			"gtfs-rt: there is no table %s: declare one with the columns vehicle_id, latitude, longitude, time, or say ?table=", table)
	}

	a, err := x.queries.ask(r.Context(), engine.Dialect{}, "SELECT * FROM `"+strings.ReplaceAll(table, "`", "``")+"`")
	if err != nil {
		return nil, err
	}
	defer a.Close()

	feed, err := gtfs.VehiclePositions(a.Rows, time.Now())
	if err != nil {
		return nil, err
	}

	write := feed.Binary
	kind := "application/x-protobuf"
	if r.URL.Query().Get("format") == "json" {
		write = feed.JSON
		kind = "application/json"
	}
	body, err := write()
	if err != nil {
		return nil, fmt.Errorf("gtfs-rt: %w", err)
	}

	if feed.LeftOut > 0 {
		w.Header().Set("Signalbox-Left-Out", fmt.Sprintf("%d: %s", feed.LeftOut, strings.Trim(strconv.QuoteToASCII(feed.Why), `"`)))
	}
	out, err := keep(w, a)
	if err != nil {
		return nil, err
	}
	defer out.done()
	setResultHeaders(out, a.Index, a.Rows.Len, kind)
	_, _ = out.Write(body)
	return nil, nil
}

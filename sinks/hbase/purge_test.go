package hbase

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"signalbox/engine"
	"signalbox/engine/alert"
	"signalbox/engine/column"
	"signalbox/sinks"
)

func TestAPurgeSparesWindowsAndNullKeys(t *testing.T) {
	rows := column.NewBatch(&column.Schema{Fields: []column.Field{
		{Name: "start", Type: column.Of(column.Timestamp)}, {Name: "bus", Type: column.Of(column.String)}}}, 0)
	rows.AppendRow(column.I64(1_700_000_000_000_000), column.Str(""))
	rows.AppendRow(column.I64(1_700_000_000_000_000), column.NullDatum)
	var b sinks.Batch
	b.Rows = rows
	b.IDs = [][16]byte{{1}, {2}}
	b.Revisions = []uint32{1, 1}
	for name, c := range map[string]struct {
		time, row int
		key       map[string]string
		deleted   bool
	}{
		"reset, current value": {-1, 0, nil, true},
		"reset, window":        {0, 0, nil, false},
		"forget, empty key":    {0, 0, map[string]string{"bus": ""}, true},
		"forget, NULL key":     {0, 1, map[string]string{"bus": ""}, false},
	} {
		l := layout{names: []string{"start", "bus"}, entity: []int{1}, time: c.time}
		if got := markIfSelected(l.encodeRow(&b, c.row, 1, false), sinks.Purge{Key: c.key}); got != c.deleted {
			t.Errorf("%s: deleted = %v", name, got)
		}
	}
}

// A write that is retried after an outage gets a later timestamp than the forget.
func TestAPurgeFindsAlertsByTheirIndex(t *testing.T) {
	a := alert.Transition{Group: "g", Rule: "r", Labels: []alert.Label{{Name: "bus", Value: "7"}}}
	p := sinks.Purge{UpTo: 5, Before: 5_000, Rules: []engine.Selector{{Name: "g/r", Key: map[string]string{"bus": "7"}}}}
	withoutIndex := func(ms int64) gatewayRow { return gatewayRow{Cells: alertRow("", ms, 0, &a).Cells[:1]} }

	if !selectsAlert(alertRow("", 9, 5, &a), p) || !selectsAlert(withoutIndex(5), p) {
		t.Error("an alert from before the forget stays")
	}
	if selectsAlert(alertRow("", 9, 6, &a), p) || selectsAlert(withoutIndex(6), p) {
		t.Error("an alert from after the forget is deleted")
	}
}

func TestAScanReadsRowsThatAreTooLargeForAFullPage(t *testing.T) {
	var rows []gatewayRow
	a := alert.Transition{Annotations: []alert.Label{{Name: "runbook", Value: strings.Repeat("x", 5000)}}}
	for i := range 2 * scanPageRows {
		rows = append(rows, alertRow(fmt.Sprintf("%03d", i), 1, 1, &a))
	}
	gateway := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start, _ := strconv.Atoi(r.FormValue("startrow"))
		limit, _ := strconv.Atoi(r.FormValue("limit"))
		_ = json.NewEncoder(w).Encode(map[string]any{"Row": rows[start:min(len(rows), start+limit)]})
	}))
	defer gateway.Close()

	s, err := Open(Options{URL: gateway.URL, Namespace: "signalbox"})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	seen := map[string]bool{}
	err = s.scan(t.Context(), historyTable, "", func(page []gatewayRow) (string, error) {
		for _, l := range page {
			seen[string(l.Key)] = true
		}
		return "", nil
	})
	if err != nil || len(seen) != len(rows) {
		t.Errorf("read %d of %d rows: %v", len(seen), len(rows), err)
	}
}

func TestAPurgeComparesNumericKeysByValue(t *testing.T) {
	cards := func(kind column.Kind) *column.Schema {
		return &column.Schema{Fields: []column.Field{{Name: "card", Type: column.Of(kind)}}}
	}
	for _, c := range []struct {
		was, is column.Kind
		stored  column.Datum
		key     string
		deleted bool
	}{
		{column.Double, column.BigInt, column.F64(4711), "4711", true},
		{column.BigInt, column.Double, column.I64(4711), "4711.0", true},
		{column.BigInt, column.BigInt, column.I64(1<<53 + 1), "9007199254740992", false},
		{column.String, column.BigInt, column.Str("007"), "7", false},
		{column.String, column.String, column.Str("1.10"), "1.1", false},
	} {
		b := sinks.Batch{Rows: column.NewBatch(cards(c.was), 1), IDs: [][16]byte{{1}}, Revisions: []uint32{1}}
		b.Rows.AppendRow(c.stored)
		l := layout{names: []string{"card"}, time: -1}
		p := sinks.Purge{Key: map[string]string{"card": c.key}, Schema: cards(c.is)}
		if got := markIfSelected(l.encodeRow(&b, 0, 1, false), p); got != c.deleted {
			t.Errorf("%s %s, stored as %s: deleted = %v", c.is, c.key, c.was, got)
		}
	}
}

package hbase

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/sinks"
	"signalbox/sinks/row"
)

// scanLines is how many rows one request of a scan returns; they must fit in maxAnswer.
const scanLines = 200

// timedKey matches the key of a window or a reading. All versions of a result share one table, and a reset of current
// values must spare those rows.
var timedKey = regexp.MustCompile(`\dT\d\d:\d\d:[\d.]+Z/[0-9a-f]{32}$`)

// Purge implements sinks.Purger. It scans the whole table, and marks rows as deleted in the way that Write does.
func (s *Sink) Purge(ctx context.Context, p sinks.Purge) error {
	path := s.path(tableName(p.Table))
	for start := ""; ; {
		var page struct{ Row []line }
		query := fmt.Sprintf("/*?limit=%d&startrow=%s", scanLines, url.QueryEscape(start))
		err := s.ask(ctx, http.MethodGet, path+query, nil, &page)
		if refused(err).is(http.StatusNotFound) {
			return nil
		}
		var deleted []line
		for _, l := range page.Row {
			if purge(l, p) {
				deleted = append(deleted, l)
			}
		}
		if len(deleted) > 0 && err == nil {
			err = s.ask(ctx, http.MethodPut, path+"/rows", map[string]any{"Row": deleted}, nil)
		}
		if err != nil || len(page.Row) < scanLines {
			return err
		}
		last := string(page.Row[scanLines-1].Key)
		if last <= start {
			return fmt.Errorf("the scan does not advance beyond row %q", start)
		}
		start = last
	}
}

// purge empties the cells of a selected row. They keep their timestamps, so a later write of the row wins.
func purge(l line, p sinks.Purge) bool {
	if p.Key == nil && timedKey.Match(l.Key) {
		return false
	}
	cells := map[string]*cell{}
	for i, c := range l.Cells {
		cells[strings.TrimPrefix(string(c.Column), family+":")] = &l.Cells[i]
	}
	var meta Meta
	if c := cells["_meta"]; c == nil || json.Unmarshal(c.Value, &meta) != nil {
		return false
	}
	id, _ := hex.DecodeString(meta.ID)
	written := cells["_meta"].Time*1000 + 999 // at the latest
	if len(id) != 16 || meta.Deleted || !p.Covers(meta.Index, written) || p.Keep[[16]byte(id)] {
		return false
	}
	for name, value := range p.Key {
		c := cells[row.Escape(name)]
		isNull := c == nil || len(c.Value) == 0 && !slices.Contains(meta.Empty, row.Escape(name))
		if isNull || !sameKey(row.KindOf(p.Schema, name), string(c.Value), value) {
			return false
		}
	}
	for _, c := range cells {
		c.Value = []byte{}
	}
	meta.Deleted = true
	meta.Empty = nil
	cells["_meta"].Value, _ = json.Marshal(meta) // it was just read
	return true
}

// sameKey compares numbers by value, because a row from before a type change may have 7.0 for 7.
func sameKey(declared column.Kind, stored, value string) bool {
	return stored == value || declared.IsNumeric() && row.SameNumber(stored, value)
}

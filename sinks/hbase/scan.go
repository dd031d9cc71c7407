package hbase

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// scanLines is how many rows one request of a scan returns; they must fit in maxAnswer.
const scanLines = 200

// endOfScan is beyond every key: keys begin with text, and 0xff is no part of UTF-8.
const endOfScan = "\xff"

// scan reads a table in pages from a key on. use may return a key to skip ahead to, or endOfScan. The last row of a
// page may begin the next. A missing table has no rows.
func (s *Sink) scan(ctx context.Context, table, start string, use func([]line) (skipTo string, err error)) error {
	for start != endOfScan {
		var page struct{ Row []line }
		query := fmt.Sprintf("/*?limit=%d&startrow=%s", scanLines, url.QueryEscape(start))
		err := s.ask(ctx, http.MethodGet, s.path(table)+query, nil, &page)
		if refused(err) != nil && s.isMissing(ctx, table) { // the gateway answers 404 or 500
			return nil
		}
		if err != nil {
			return err
		}
		skipTo, err := use(page.Row)
		if err != nil || len(page.Row) < scanLines {
			return err
		}
		last := string(page.Row[scanLines-1].Key)
		if last <= start {
			return fmt.Errorf("the scan does not advance beyond row %q", start)
		}
		start = max(last, skipTo)
	}
	return nil
}

func (s *Sink) isMissing(ctx context.Context, table string) bool {
	return refused(s.ask(ctx, http.MethodGet, s.path(table)+"/schema", nil, nil)).is(http.StatusNotFound)
}

func (s *Sink) put(ctx context.Context, table string, lines []line) error {
	if len(lines) == 0 {
		return nil
	}
	// The row in the address is not used.
	return s.ask(ctx, http.MethodPut, s.path(table)+"/rows", map[string]any{"Row": lines}, nil)
}

// cell returns nil if the row lacks the column.
func (l line) cell(name string) *cell {
	i := slices.IndexFunc(l.Cells, func(c cell) bool { return string(c.Column) == family+":"+name })
	if i < 0 {
		return nil
	}
	return &l.Cells[i]
}

// storedRow is a result row that was read and is not deleted.
type storedRow struct {
	line
	meta    Meta
	id      [16]byte
	written int64 // µs, at the latest
}

func (l line) stored() (r storedRow, ok bool) {
	c := l.cell("_meta")
	if c == nil || json.Unmarshal(c.Value, &r.meta) != nil {
		return r, false
	}
	id, _ := hex.DecodeString(r.meta.ID)
	if len(id) != len(r.id) || r.meta.Deleted {
		return r, false
	}
	return storedRow{l, r.meta, [16]byte(id), c.Time*1000 + 999}, true
}

// value returns the text of a column, and false for NULL.
func (r *storedRow) value(name string) (string, bool) {
	c := r.cell(name)
	if c == nil {
		return "", false
	}
	return string(c.Value), len(c.Value) > 0 || slices.Contains(r.meta.Empty, name)
}

// markDeleted empties the cells, as Write does. They keep their timestamps, so a later write of the row wins.
func (r *storedRow) markDeleted() {
	for i := range r.Cells {
		r.Cells[i].Value = []byte{}
	}
	r.meta.Deleted = true
	r.meta.Empty = nil
	r.cell("_meta").Value, _ = json.Marshal(r.meta) // it was just read
}

package hbase

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// scanPageRows is how many rows one request of a scan returns. It is halved until they fit in maxAnswer, but not below
// minScanPageRows, because the first row of a page has already been read.
const (
	scanPageRows    = 200
	minScanPageRows = 2
)

// endOfScan sorts after every row key, because keys begin with text and 0xff does not occur in UTF-8.
const endOfScan = "\xff"

// scan reads a table in pages, beginning at the key start, and calls use for each page. use returns a key to skip ahead
// to, endOfScan to stop, or "" to continue. The last row of a page may also be the first of the next page. A missing
// table is treated as empty.
func (s *Sink) scan(ctx context.Context, table, start string, use func([]gatewayRow) (skipTo string, err error)) error {
	limit := scanPageRows
	for start != endOfScan {
		var page struct{ Row []gatewayRow }
		query := fmt.Sprintf("/*?limit=%d&startrow=%s", limit, url.QueryEscape(start))
		err := s.request(ctx, http.MethodGet, s.path(table)+query, nil, &page)
		if errors.Is(err, errLargeAnswer) && limit > minScanPageRows {
			limit = max(minScanPageRows, limit/2)
			continue
		}

		// For a missing table, the gateway answers either 404 or 500.
		if asStatusError(err) != nil && s.isMissing(ctx, table) {
			return nil
		}
		if err != nil {
			return err
		}

		skipTo, err := use(page.Row)
		if err != nil || len(page.Row) < limit {
			return err
		}

		last := string(page.Row[limit-1].Key)
		if last <= start {
			return fmt.Errorf("the scan does not advance beyond row %q", start)
		}
		start = max(last, skipTo)
	}
	return nil
}

// isMissing reports whether the gateway says that a table does not exist.
func (s *Sink) isMissing(ctx context.Context, table string) bool {
	return asStatusError(s.request(ctx, http.MethodGet, s.path(table)+"/schema", nil, nil)).is(http.StatusNotFound)
}

// put stores rows in one request.
func (s *Sink) put(ctx context.Context, table string, lines []gatewayRow) error {
	if len(lines) == 0 {
		return nil
	}
	// The gateway ignores the row key in the path, which is "rows" here.
	return s.request(ctx, http.MethodPut, s.path(table)+"/rows", map[string]any{"Row": lines}, nil)
}

// cell returns the cell of a column, or nil if the row has none.
func (l gatewayRow) cell(name string) *cell {
	i := slices.IndexFunc(l.Cells, func(c cell) bool { return string(c.Column) == family+":"+name })
	if i < 0 {
		return nil
	}
	return &l.Cells[i]
}

// storedRow is a result row that was read and is not deleted.
type storedRow struct {
	gatewayRow
	meta Meta
	id   [16]byte
	// written is the log time of the write in µs. Cells store milliseconds, so it is the latest time that is possible.
	written int64
}

// stored parses the metadata of a row. It returns false if the row is deleted, or has no valid metadata.
func (l gatewayRow) stored() (r storedRow, ok bool) {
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

// markDeleted turns the row into a deletion by emptying its cells, as Write does. The cells keep their timestamps, so a
// later write of the row wins.
func (r *storedRow) markDeleted() {
	for i := range r.Cells {
		r.Cells[i].Value = []byte{}
	}
	r.meta.Deleted = true
	r.meta.Empty = nil
	r.cell("_meta").Value, _ = json.Marshal(r.meta) // cannot fail: it was just unmarshalled
}

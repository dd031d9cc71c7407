package workbook

import (
	"bytes"
	"encoding/csv"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/xuri/excelize/v2"

	"signalbox/engine/column"
)

// book makes a workbook as Excel saves it.
func book(t *testing.T, from1904 bool) io.Reader {
	t.Helper()
	f := excelize.NewFile()
	money := "#,##0.00 €"
	style, err := f.NewStyle(&excelize.Style{CustomNumFmt: &money})
	if err != nil {
		t.Fatal(err)
	}
	if err := f.SetWorkbookProps(&excelize.WorkbookPropsOptions{Date1904: &from1904}); err != nil {
		t.Fatal(err)
	}
	for cell, v := range map[string]any{"A1": "id", "B1": "since", "C1": "length", "D1": "low", "A2": "a, \"b\"", "B2": time.Date(2026, 12, 23, 14, 5, 0, 0, time.UTC), "C2": 1036.125, "D2": true, "A4": 7} { // unordered: cells
		if err := f.SetCellValue("Sheet1", cell, v); err != nil {
			t.Fatal(err)
		}
	}
	if err := f.SetCellStyle("Sheet1", "C2", "C2", style); err != nil {
		t.Fatal(err)
	}
	b, err := f.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestExactValues: a number and a date are what the cell has, a text is what it shows.
func TestExactValues(t *testing.T) {
	for _, from1904 := range []bool{false, true} {
		b, err := Open(book(t, from1904))
		if err != nil {
			t.Fatal(err)
		}
		defer b.Close()
		text, err := b.CSV(b.sheets()[0])
		if err != nil {
			t.Fatal(err)
		}
		r := csv.NewReader(strings.NewReader(text))
		r.FieldsPerRecord = -1
		lines, err := r.ReadAll()
		if err != nil || len(lines) < 3 || strings.Join(lines[0], ",") != "id,since,length,low" || lines[1][0] != `a, "b"` || lines[len(lines)-1][0] != "7" {
			t.Fatalf("%q %v", lines, err)
		}
		cells := lines[1][1:]
		for _, c := range []struct {
			kind       column.Kind
			cell, want string
		}{{column.Timestamp, cells[0], "2026-12-23T14:05:00"}, {column.Double, cells[1], "1036.125"}, {column.Boolean, cells[len(cells)-1], "1"}, {column.String, cells[len(cells)-1], "TRUE"}} {
			if got := b.Value(c.kind, c.cell); got != c.want {
				t.Errorf("1904 %v: %q is %q, want %q", from1904, c.cell, got, c.want)
			}
		}
	}
}

func TestWrongWorkbooks(t *testing.T) {
	whole, err := io.ReadAll(book(t, false))
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range [][]byte{nil, []byte("PK\x03\x04"), whole[:len(whole)/2], bytes.Repeat([]byte{1}, MaxBytes+1)} {
		if _, err := Open(bytes.NewReader(text)); err == nil || !strings.Contains(err.Error(), "CSV UTF-8") {
			t.Errorf("%d bytes: %v", len(text), err)
		}
	}
}

// Package workbook converts the sheets of a workbook (.xlsx) to CSV.
//
// Numbers and dates are exact, however the sheet displays them. The caller chooses the sheet.
package workbook

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/xuri/excelize/v2"

	"signalbox/engine/column"
	"signalbox/internal/errcode"
)

// Limits of a workbook. CSV has a larger one.
const (
	MaxBytes    = 64 << 20 // of the file
	maxUnpacked = 2 << 30
)

// Book is a workbook.
type Book struct {
	file     *excelize.File
	archive  *zip.Reader
	uses1904 bool // dates count days from 1904 instead of 1900
}

// HeadBytes is how much of a file Is needs.
const HeadBytes = 4096

// Is reports whether a file that begins with head is a workbook: a zip archive with the entries of Office Open XML.
func Is(head []byte) bool {
	head = head[:min(len(head), HeadBytes)]
	hasEntry := bytes.Contains(head, []byte("xl/")) || bytes.Contains(head, []byte("[Content_Types].xml"))
	return bytes.HasPrefix(head, []byte("PK\x03\x04")) && hasEntry
}

// Open reads a workbook.
func Open(in io.Reader) (b *Book, err error) {
	defer wrapReadError(&err)

	text, err := io.ReadAll(io.LimitReader(in, MaxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("it has more than %d MiB (MaxBytes)", MaxBytes>>20)
	}

	file, err := excelize.OpenReader(bytes.NewReader(text), excelize.Options{UnzipSizeLimit: maxUnpacked})
	if err != nil {
		return nil, err
	}
	archive, err := zip.NewReader(bytes.NewReader(text), int64(len(text)))
	if err != nil {
		return nil, err
	}

	props, err := file.GetWorkbookProps()
	return &Book{file, archive, props.Date1904 != nil && *props.Date1904}, err
}

// wrapReadError must be deferred. It adds advice to *err, and turns a panic of the library into an error, because the
// files are untrusted input.
func wrapReadError(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("it is damaged: %v", r)
	}
	if *err != nil {
		*err = errcode.Errorf(errcode.Invalid, `this workbook can't be read: %w; save its sheet as "CSV UTF-8"`, *err)
	}
}

// sheets returns the names of the sheets.
func (b *Book) sheets() []string { return b.file.GetSheetList() }

// Close removes temporary files.
func (b *Book) Close() error { return b.file.Close() }

// shownSeparator separates the stored value of a cell from its displayed text, in CSV fields for which the two differ.
const shownSeparator = "\x1f"

var rawValues = excelize.Options{RawCellValue: true}

// CSV writes a sheet verbatim, without the corrections of Table. Value reads its values.
func (b *Book) CSV(sheet string) (text string, err error) {
	defer wrapReadError(&err)
	return b.write(sheet, allRows, func(_ int, cells, texts []string) []string {
		for i := range cells {
			if i < len(texts) && texts[i] != cells[i] {
				cells[i] += shownSeparator + texts[i]
			}
		}
		return cells
	})
}

// Value decodes a CSV field for a column of the given kind. A string column gets the displayed text, a date or time
// column an ISO 8601 time, and any other column the stored value.
func (b *Book) Value(kind column.Kind, cell string) string {
	exact, text, both := strings.Cut(cell, shownSeparator)
	switch {
	case !both:
		return cell
	case kind == column.String:
		return text
	case kind != column.Date && kind != column.Timestamp && kind != column.TimestampNTZ:
		return exact
	}

	days, err := strconv.ParseFloat(exact, 64)
	if err != nil {
		return text
	}
	at, err := excelize.ExcelDateToTime(days, b.uses1904)
	if err != nil {
		return text
	}
	return at.Format("2006-01-02T15:04:05")
}

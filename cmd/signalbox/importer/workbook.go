package importer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"signalbox/core/catalog/workbook"
	"signalbox/engine/column"
	"signalbox/engine/static"
)

// readWorkbook reads the first sheet that has the time column. It reads a hidden sheet only if no visible one has that
// column. The other sheets are skipped, because they may hold notes or another device.
func (m *Import) readWorkbook(ctx context.Context, path string, in io.Reader) (notes []string, err error) {
	book, err := workbook.Open(in)
	if err != nil {
		return nil, err
	}
	defer book.Close()

	var firstProblem error
	var skipped []string
	chosen := ""
	for _, name := range book.VisibleFirst() {
		if chosen != "" && book.IsHidden(name) {
			skipped = append(skipped, fmt.Sprintf("skipped the sheet %s: it is hidden", name))
			continue
		}
		s, err := m.openSheet(book, name, path)
		if err != nil {
			return nil, err
		}

		switch {
		case s.unusable != nil:
			firstProblem = cmp.Or(firstProblem, fmt.Errorf("sheet %s: %w", name, s.unusable))
			if !s.isEmpty {
				skipped = append(skipped, fmt.Sprintf("skipped the sheet %s: %v", name, s.unusable))
			}
		case chosen != "":
			skipped = append(skipped, fmt.Sprintf("skipped the sheet %s: only %s is read; save each sheet as a file",
				name, chosen))
		default:
			chosen = name
			if notes, err = m.scan(ctx, path, static.Text(s.CSV), s.columns.Schema, s.options); err != nil {
				return nil, fmt.Errorf("sheet %s: %w", name, err)
			}
			for _, note := range s.Notes {
				m.doubts = append(m.doubts, fmt.Sprintf("%s, sheet %s: %s", path, name, note))
			}
		}
	}

	if chosen == "" {
		return nil, firstProblem
	}
	if book.IsHidden(chosen) {
		notes = append(notes, "the hidden sheet "+chosen+" was read, because no visible one has the time column")
	}
	return append(notes, skipped...), nil
}

// sheet is a sheet of a workbook that is ready to be scanned, unless unusable is set.
type sheet struct {
	*workbook.Table
	columns fileColumns
	options static.Options

	unusable error // why the sheet is not a table of readings
	isEmpty  bool
}

// openSheet prepares a sheet for scanning. A sheet that is not a table of readings causes no error, but has unusable
// set.
func (m *Import) openSheet(book *workbook.Book, name, path string) (*sheet, error) {
	head, err := book.Head(name)
	if err != nil {
		return nil, err
	}
	s := &sheet{isEmpty: strings.TrimSpace(head) == ""}
	s.columns, s.unusable = splitJoined(m.fileSchema(), head)
	if s.unusable != nil {
		return s, nil
	}

	s.options = m.tableOptions(path, s.columns)
	s.options.Exact = true
	s.options.Value = func(i int, cell string) string {
		switch kind := s.columns.Fields[i].Type.Kind; {
		case s.columns.isClock(i):
			return cellClock(book, cell)
		case kind == column.Timestamp:
			return cellTime(book, cell)
		default:
			return book.Value(kind, cell)
		}
	}

	if s.Table, err = book.Table(name, s.columns.Schema, m.found.key, s.options); err != nil {
		return nil, err
	}
	s.isEmpty = strings.TrimSpace(s.CSV) == ""
	s.unusable = checkSheet(s.CSV, s.columns.Schema, s.options)
	return s, nil
}

// cellClock returns the time of day in a cell. A workbook stores it as a fraction of a day, however the sheet displays
// it.
func cellClock(book *workbook.Book, cell string) string {
	text := book.Value(column.String, cell)
	days, err := strconv.ParseFloat(book.Value(column.Double, cell), 64)
	if err != nil || days < 0 || (days >= 1 && !strings.Contains(text, ":")) {
		return text
	}

	precision := time.Second
	if showsFraction.MatchString(text) {
		precision = time.Millisecond
	}
	const day = 24 * time.Hour
	sinceMidnight := time.Duration(math.Mod(days, 1) * float64(day)).Round(precision)
	if days == 1 || sinceMidnight == day {
		return "24:00:00" // it belongs to the next day, so it must not be read as 00:00
	}
	return time.Time{}.Add(sinceMidnight).Format("15:04:05.999")
}

// showsFraction matches a time that a sheet shows with a fraction of a second.
var showsFraction = regexp.MustCompile(`:\d\d[.,]\d`)

// cellTime returns the timestamp in a cell as text. It keeps milliseconds only if the sheet displays them, because
// otherwise they are rounding errors.
func cellTime(book *workbook.Book, cell string) string {
	number := book.Value(column.Double, cell)
	rounded := book.Value(column.Timestamp, cell)
	if unixTime.MatchString(number) {
		return fromUnix(number)
	}
	if !showsFraction.MatchString(book.Value(column.String, cell)) {
		return rounded
	}

	const layout, day = "2006-01-02T15:04:05.999", 24 * time.Hour
	days, notNumber := strconv.ParseFloat(number, 64)
	second, notTime := time.Parse(layout, rounded)
	if notNumber != nil || notTime != nil {
		return rounded
	}

	// Combine the date of the rounded time with the exact time of day.
	sinceMidnight := time.Duration(math.Mod(days, 1) * float64(day)).Round(time.Millisecond)
	return second.Add(-sinceMidnight).Round(day).Add(sinceMidnight).Format(layout)
}

// checkSheet returns the reason why a sheet is not a table of readings, or nil. It neither imports nor rejects any row.
func checkSheet(text string, schema *column.Schema, o static.Options) error {
	hasTime := false
	o.Columns = func(present []bool) { hasTime = present[schema.Time] }
	o.Refuse = func(int, error) {}
	o.Parsing = nil
	_, err := static.Scan(static.Text(text), schema, o, func(int, []column.Datum) error { return nil })
	switch {
	case err != nil:
		return err
	case !hasTime:
		return fmt.Errorf("it has no column %s: name its time with --column %[1]s=NAME",
			schema.Fields[schema.Time].Name)
	}
	return nil
}

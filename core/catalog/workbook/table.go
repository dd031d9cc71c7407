package workbook

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/static"
)

const (
	// headRows is more rows than the titles and the header of a sheet can occupy.
	headRows = 20
	// maxNamedCells is how many cells a note names.
	maxNamedCells = 5
)

// allRows makes write convert the whole sheet.
const allRows = -1

// Table is a sheet, prepared for package static.
type Table struct {
	CSV   string   // decode its cells with Book.Value
	Notes []string // warnings about cells that gave no value although the sheet seems to show one
	Fits  bool     // the sheet's header matches the columns
}

// VisibleFirst returns the names of the sheets, the hidden ones last.
func (b *Book) VisibleFirst() []string {
	return append(slices.DeleteFunc(b.sheets(), b.IsHidden),
		slices.DeleteFunc(b.sheets(), func(sheet string) bool { return !b.IsHidden(sheet) })...)
}

// IsHidden reports whether a sheet is hidden from people who open the workbook.
func (b *Book) IsHidden(sheet string) bool {
	isVisible, err := b.file.GetSheetVisible(sheet)
	return err == nil && !isVisible
}

// Head returns the first rows of a sheet as CSV. They include its header.
func (b *Book) Head(sheet string) (text string, err error) {
	defer wrapReadError(&err)
	return b.write(sheet, headRows, new(layout).cleanRow)
}

// Table reads a sheet for the columns of schema. Spaces around values are trimmed, and long numbers keep their digits.
//
// Below the header, a cell that is merged downwards is repeated in all its rows if it is in a string or time column, or
// in a column whose ordinal is in key. In any other column the cell is an amount, which must not be counted several
// times, so it stays in its first row.
func (b *Book) Table(sheet string, schema *column.Schema, key []int, o static.Options) (_ *Table, err error) {
	head, err := b.Head(sheet)
	if err != nil {
		return nil, err
	}

	defer wrapReadError(&err)
	found, err := b.layoutOf(sheet)
	if err != nil {
		return nil, err
	}

	f := filler{schema: schema, key: key, waiting: found.merges, open: map[int]*openMerge{}}
	var misfit error // the caller gets it when it reads the rows
	f.headerRow, f.ordinals, misfit = static.Header(static.Text(head), schema, o)
	slices.SortFunc(f.waiting, func(x, y merge) int { return cmp.Compare(x.row, y.row) })

	table := &Table{Fits: misfit == nil}
	table.CSV, err = b.write(sheet, allRows, func(row int, exact, texts []string) []string {
		return f.fill(row, found.cleanRow(row, exact, texts))
	})
	if err != nil {
		return nil, err
	}

	if f.unfilled != nil {
		table.Notes = append(table.Notes, "a merged number counts only in its first row, and is NULL in the others: "+
			nameCells(f.unfilled))
	}
	unresolved := slices.DeleteFunc(found.unresolved, func(p position) bool { return f.ordinalAt(p) < 0 })
	if len(unresolved) > 0 {
		table.Notes = append(table.Notes, "formulas without a result are NULL: "+nameCells(unresolved)+"; "+recalculate)
	}
	if found.onlyZeros && b.awaitsCalculation() {
		table.Notes = append(table.Notes, "every formula has the result 0, and may never have been calculated; "+recalculate)
	}
	return table, nil
}

const recalculate = "open the workbook in a spreadsheet program, recalculate it and save it"

// awaitsCalculation reports whether the workbook asks to be recalculated when it is opened, as workbooks written by
// libraries do.
func (b *Book) awaitsCalculation() bool {
	props, err := b.file.GetCalcProps()
	return err == nil && props.FullCalcOnLoad != nil && *props.FullCalcOnLoad
}

func nameCells(cells []position) string {
	var names []string
	for _, p := range cells[:min(len(cells), maxNamedCells)] {
		names = append(names, p.String())
	}
	if more := len(cells) - len(names); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

// write converts a sheet to CSV, up to most rows or allRows. For each row, cells receives the stored values and the
// displayed texts, and returns the record to write.
func (b *Book) write(sheet string, most int, cells func(row int, exact, texts []string) []string) (string, error) {
	exactRows, err := b.file.Rows(sheet)
	if err != nil {
		return "", err
	}
	defer exactRows.Close()
	shownRows, err := b.file.Rows(sheet)
	if err != nil {
		return "", err
	}
	defer shownRows.Close()

	var out strings.Builder
	w := csv.NewWriter(&out)
	for row := 0; row != most && exactRows.Next() && shownRows.Next(); row++ {
		exact, err := exactRows.Columns(rawValues)
		if err != nil {
			return "", err
		}
		texts, err := shownRows.Columns()
		if err != nil {
			return "", err
		}

		record := cells(row, exact, texts)
		if len(record) == 0 {
			record = []string{""}
		}
		if err := w.Write(record); err != nil {
			return "", err
		}
	}
	w.Flush()
	return out.String(), w.Error()
}

// cleanRow returns the cells in the form that Value reads.
func (l *layout) cleanRow(row int, cells, texts []string) []string {
	for i := range cells {
		exact := strings.TrimSpace(cells[i])
		text := exact
		if i < len(texts) {
			text = strings.TrimSpace(texts[i])
		}

		isFormatted := text != exact // only then is the cell known to be a number, which may be a date as a count of days
		if isFormatted || l.hasLargeNumber(position{row, i}) {
			exact, text = withAllDigits(exact, text)
		}

		cells[i] = exact
		if isFormatted {
			cells[i] += shownSeparator + text
		}
	}
	return cells
}

// filler copies merged cells into the rows that they cover.
type filler struct {
	schema    *column.Schema
	key       []int
	headerRow int
	ordinals  []int // the schema column for each column of the sheet, or -1 if it is not read

	waiting  []merge            // the merges that begin in later rows, sorted by row
	open     map[int]*openMerge // the merges that have begun, by column of the sheet
	unfilled []position         // the merged amounts, which were not repeated
}

type openMerge struct {
	merge
	value string
}

// ordinalAt returns the column that a cell is read into, or -1.
func (f *filler) ordinalAt(p position) int {
	if p.row <= f.headerRow || p.column >= len(f.ordinals) {
		return -1
	}
	return f.ordinals[p.column]
}

// repeats reports whether a merged cell in a schema column is repeated in every row that it covers.
func (f *filler) repeats(ordinal int) bool {
	switch f.schema.Fields[ordinal].Type.Kind {
	case column.String, column.Date, column.Timestamp, column.TimestampNTZ:
		return true
	}
	return slices.Contains(f.key, ordinal)
}

// hasOwnValue reports whether the row has a value in a column that is read.
func (f *filler) hasOwnValue(row int, cells []string) bool {
	for i, cell := range cells {
		if cell != "" && f.ordinalAt(position{row, i}) >= 0 {
			return true
		}
	}
	return false
}

// fill copies the values of merged cells into a row. It must be called for the rows in order. A row without a value of
// its own is not filled, because it only makes the row above taller.
func (f *filler) fill(row int, cells []string) []string {
	for len(f.waiting) > 0 && f.waiting[0].row <= row {
		m := f.waiting[0]
		f.waiting = f.waiting[1:]
		if f.ordinalAt(m.position) >= 0 && m.column < len(cells) && cells[m.column] != "" {
			f.open[m.column] = &openMerge{m, cells[m.column]}
		}
	}
	if len(f.open) == 0 || !f.hasOwnValue(row, cells) {
		return cells
	}

	for i := range f.ordinals {
		m := f.open[i]
		switch {
		case m == nil || (i < len(cells) && cells[i] != ""):
		case row > m.lastRow:
			delete(f.open, i)
		case f.repeats(f.ordinals[i]):
			cells = append(cells, make([]string, max(0, i+1-len(cells)))...)
			cells[i] = m.value
		default:
			f.unfilled = append(f.unfilled, m.position)
			delete(f.open, i)
		}
	}
	return cells
}

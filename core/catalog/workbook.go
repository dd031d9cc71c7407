package catalog

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"signalbox/core/catalog/workbook"
	"signalbox/engine"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/static"
)

// isWorkbook reports whether the file is a workbook, whatever its name says.
func (f File) isWorkbook() bool {
	in, err := f.Open()
	if err != nil {
		return false
	}
	defer in.Close()
	head, _ := io.ReadAll(io.LimitReader(in, workbook.HeadBytes))
	return workbook.Is(head)
}

func (f File) openWorkbook() (*workbook.Book, error) {
	in, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer in.Close()
	return workbook.Open(in)
}

func sheetOptions(book *workbook.Book, schema *column.Schema) static.Options {
	value := func(ordinal int, cell string) string { return book.Value(schema.Fields[ordinal].Type.Kind, cell) }
	return static.Options{Exact: true, Value: value}
}

// readWorkbook reads the first sheet that fits the schema, because sheets with notes may precede the table. It also
// returns the name of that sheet, or after an error the name of the first sheet with a bad row.
func (f File) readWorkbook(schema *column.Schema, key []string) (_ *static.Table, chosen string, _ error) {
	book, err := f.openWorkbook()
	if err != nil {
		return nil, "", err
	}
	defer book.Close()

	var keyOrdinals []int
	for _, name := range key {
		keyOrdinals = append(keyOrdinals, ddl.Ordinal(schema, name))
	}

	// badRow is the first error in a sheet whose header fits, and misfit is the first error in any other sheet.
	var misfit, badRow error
	for _, name := range book.VisibleFirst() {
		if book.IsHidden(name) && badRow != nil {
			break // a typo must not bring an old, hidden table back
		}
		sheet, err := book.Table(name, schema, keyOrdinals, sheetOptions(book, schema))
		if err != nil {
			misfit = cmp.Or(misfit, fmt.Errorf("sheet %s: %w", name, err))
			continue
		}

		t, err := static.Read(static.Text(sheet.CSV), schema, sheetOptions(book, schema))
		switch {
		case err == nil:
			t.Notes = append(t.Notes, sheet.Notes...)
			if book.IsHidden(name) {
				t.Notes = append(t.Notes, "the hidden sheet "+name+" was read, because no visible one has these columns")
			}
			return t, name, nil
		case sheet.Fits:
			chosen = cmp.Or(chosen, name)
			badRow = cmp.Or(badRow, fmt.Errorf("sheet %s: %w", name, err))
		default:
			misfit = cmp.Or(misfit, fmt.Errorf("sheet %s: %w", name, err))
		}
	}
	return nil, chosen, cmp.Or(badRow, misfit)
}

const keptRowsNote = "it keeps the rows that it has, because the cells of this workbook show the same. Loading it again " +
	"would trim spaces around text, give long numbers all their digits or fill merged cells. To do that, change one of " +
	"the values that the table has"

// hasVerbatimRows reports whether a table has the rows that a sheet yields if it is read verbatim, as earlier releases
// read it. In that case the sheet has not changed, and an upgrade alone must not change what joins and rules see.
//
// Only the sheet that is read now counts. Otherwise a hidden copy of the old rows would mask every edit.
func (f *Rows) hasVerbatimRows(p *engine.Plan, schema *column.Schema, sheet string) bool {
	book, err := f.openWorkbook()
	if err != nil {
		return false
	}
	defer book.Close()

	text, err := book.CSV(sheet)
	if err != nil {
		return false
	}
	t, err := static.Read(static.Text(text), schema, sheetOptions(book, schema))
	return err == nil && p.HasRows(f.Table, t.Batch)
}

// keyOf returns the key columns of a static table after the change.
func keyOf(p *engine.Plan, table string) []string {
	_, tables := p.Tables()
	if i := slices.IndexFunc(tables, func(t engine.TableInfo) bool { return t.Name == table }); i >= 0 {
		return tables[i].StaticKey
	}
	return nil
}

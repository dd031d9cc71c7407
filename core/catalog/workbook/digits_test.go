package workbook

import (
	"testing"

	"github.com/xuri/excelize/v2"

	"signalbox/engine/column"
	"signalbox/engine/static"
)

func TestLongNumbersKeepTheirDigits(t *testing.T) {
	for _, c := range []struct{ exact, shown, want string }{
		{"356938035643809", "3.569380356E+14", "356938035643809"},
		{"3.56938035643809E+14", "3.57E+14", "356938035643809"},
		{"8944500102198304826", "8.9445001021983E+18", "8944500102198304826"},
		{"8944500102198304826", "08944500102198300000", "08944500102198304826"},
		{"1.23456789012345E+15", "1.23456789012345E+15", "1234567890123450"},
		{"1234567.891234", "1234567.891", "1234567.891234"},
		{"1.1000000000000001", "1.1", "1.1"},
		{"42", "000042", "000042"},
		{"1.25", "1.3", "1.3"},
	} {
		if _, got := withAllDigits(c.exact, c.shown); got != c.want {
			t.Errorf("%s shown as %s is %s, want %s", c.exact, c.shown, got, c.want)
		}
	}
}

func TestAStringWithAnExponentKeepsItsSpelling(t *testing.T) {
	f := excelize.NewFile()
	for _, err := range []error{
		f.SetCellStr("Sheet1", "A1", "id"),
		f.SetCellStr("Sheet1", "A2", "2E+15"),
		f.SetCellDefault("Sheet1", "A3", "1.23456789012345E+15"), // a number
		f.SetCellStr("Sheet1", "A4", "1.23456789012345E+15"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	file, err := f.WriteToBuffer()
	if err != nil {
		t.Fatal(err)
	}

	b, err := Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	schema := &column.Schema{Fields: []column.Field{{Name: "id", Type: column.Type{Kind: column.String}}}}
	table, err := b.Table("Sheet1", schema, nil, static.Options{})
	if err != nil {
		t.Fatal(err)
	}

	if want := "id\n2E+15\n1234567890123450\n1.23456789012345E+15\n"; table.CSV != want {
		t.Errorf("got %q, want %q", table.CSV, want)
	}
}

package dashboard

import (
	"fmt"
	"strings"
	"testing"

	"signalbox/engine/column"
	"signalbox/engine/ddl"
)

func TestAnnotationsAreChecked(t *testing.T) {
	schema := func(names ...string) *column.Schema {
		s := &column.Schema{}
		for _, name := range names {
			s.Fields = append(s.Fields, column.Field{Name: name, Type: column.Of(column.Int)})
		}
		return s
	}
	editable := func(table string) (*column.Schema, []string) {
		if table != "reasons" {
			return nil, nil
		}
		return schema("stop", "code", "shift"), []string{"stop"}
	}
	for annotate, want := range map[string]string{
		"table: reasons, column: CODE, values: [010, 2]":     "[010 2] <nil>",
		"table: reasons, column: code":                       "either values or a query",
		"table: reasons, column: code, values: [[1]]":        "strings, numbers or booleans",
		"table: stops, column: code, values: [1]":            "editable 'true'",
		"table: reasons, column: stop, values: [1]":          "outside its key",
		"table: reasons, column: shift, query: SELECT 1":     "lacks the column shift",
		"table: reasons, column: code, values: [1, too hot]": `"too hot" is not`,
	} {
		text := "{title: P, tables: [{title: T, query: SELECT 1, annotate: {" + annotate + "}}]}"
		page, ok := Read(ddl.Document{Kind: ddl.KindPage, Text: text})
		if !ok {
			t.Fatal(text)
		}
		a, err := page.Tables[0].Annotate, page.Check()
		if err == nil {
			err = a.fits(schema("Stop", "code"), editable)
		}
		if got := fmt.Sprint(a.Choices(), err); !strings.Contains(got, want) {
			t.Errorf("%s: %s", annotate, got)
		}
	}
}

package ddl

import (
	"slices"
	"strings"

	"signalbox/engine/column"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// OnBoardText returns the declaration that agents get. It omits the options that agents of release 0.3.0 would refuse.
func (r *Relation) OnBoardText() string {
	if r.Kind == KindStatic && r.hasOptions {
		return "CREATE TABLE " + sql.QuoteName(r.Name) + " (" + r.columnsText() + ")"
	}

	hasCoreOptions := r.Options.CompressAfter != 0 || r.Destinations != (Destinations{}) || r.overrides != (shapeOptions{})
	if r.Kind != KindStream && !hasCoreOptions {
		return r.Text
	}

	st, _ := r.statement() // it was parsed when it was declared
	if stream, ok := st.(*sql.CreateStream); ok && !slices.ContainsFunc(stream.Options, onlyForCore) {
		return r.Text
	}
	if table, ok := st.(*sql.CreateStreamingTable); ok {
		return "CREATE STREAMING TABLE " + sql.QuoteName(r.Name) + onBoardOptions(table.Options) + " AS " + table.QueryText
	}
	options := onBoardOptions(st.(*sql.CreateStream).Options)
	return "CREATE STREAM " + sql.QuoteName(r.Name) + " (" + r.columnsText() + ")" + options
}

func (r *Relation) columnsText() string {
	columns := lists.Map(r.Schema.Fields, func(f column.Field) string {
		return sql.QuoteName(f.Name) + " " + f.Type.String()
	})
	return strings.Join(columns, ", ")
}

func onlyForCore(o sql.Option) bool {
	return slices.Contains([]string{ParkedWhen, compressAfter, lateData}, o.Key) || IsDestination(o) || isShapeOption(o.Key)
}

// onBoardOptions formats the OPTIONS clause without the options that only the core knows. It returns "" if none are
// left.
func onBoardOptions(all []sql.Option) string {
	var options []string
	for _, o := range all {
		if !onlyForCore(o) {
			options = append(options, o.Key+" "+sql.QuoteString(o.Value))
		}
	}
	if options == nil {
		return ""
	}
	return " OPTIONS (" + strings.Join(options, ", ") + ")"
}

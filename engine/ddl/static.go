package ddl

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"signalbox/engine/column"
	"signalbox/engine/expr"
	"signalbox/engine/sql"
	"signalbox/engine/static/keyed"
	"signalbox/internal/feature"
)

// The interval between polls, in µs.
const (
	defaultPollInterval = 60 * 1_000_000
	minPollInterval     = 1_000_000
)

// CurrentRows captures the rows of a static table. The returned function may be called at any later time. For a
// reference table, it takes time in proportion to the number of rows.
func (r *Relation) CurrentRows() func() *column.Batch {
	if captured := r.CapturedRows(); captured != nil {
		return captured.Batch
	}
	rows := r.Rows.Frozen()
	return func() *column.Batch { return rows }
}

// CapturedRows captures the rows of a reference table. It returns nil for any other table.
func (r *Relation) CapturedRows() *keyed.Rows {
	if r.captured == nil && r.Keyed != nil {
		return r.Keyed.Capture()
	}
	return r.captured
}

// RowCount is the number of rows of a static table.
func (r *Relation) RowCount() int {
	if r.captured != nil {
		return r.captured.Len
	}
	if r.Keyed != nil {
		return r.Keyed.Len()
	}
	return r.Rows.Len
}

// TakesFile reports whether a file of the same name gives a static table its rows.
func (r *Relation) TakesFile() bool {
	return !r.Definition.ChangesByRows() || (r.Definition.Editable && !r.Filled)
}

// AwaitsPoll reports whether a polled table is still empty because its source has not answered yet.
func (r *Relation) AwaitsPoll() bool { return r.Definition.Source != "" && !r.Filled }

// declareStatic builds an empty static table from its declaration.
func (s *State) declareStatic(st *sql.CreateTable) (*Relation, error) {
	known := staticOptions()
	for _, o := range st.Options {
		isKnown := slices.ContainsFunc(known, func(k option[Relation]) bool { return k.key == o.Key })
		// At lower levels the error must keep its released wording, which lists no options.
		if !isKnown && !s.features().Has(feature.RowChanges) {
			return nil, unknownOption(o)
		}
	}

	columns, err := declaredSchema(st.Name, st.Columns)
	if err != nil {
		return nil, err
	}

	r := &Relation{Name: st.Name, Kind: KindStatic, Schema: columns, Text: st.Text, Rows: column.NewBatch(columns, 0)}
	r.hasOptions = len(st.Options) > 0
	if err := readOptions(known, s.features(), st.Options, r); err != nil {
		return nil, err
	}

	if err := checkOwner(st, r.Definition); err != nil || !r.Definition.ChangesByRows() {
		return r, err
	}

	// The rest applies to reference tables, which polls or users change row by row.
	if err := checkReferenceColumns(st.Columns, r.Definition.Editable); err != nil {
		return nil, err
	}
	if r.Definition.Source != "" {
		r.Definition.Every = cmp.Or(r.Definition.Every, defaultPollInterval)
		r.Notes.Strict = s.features().Has(feature.PollNotes)
	}
	r.Keyed, err = keyed.New(r.Rows, r.Definition.Key)
	return r, err
}

var sourceName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[\pL\d_.-]{1,64}$`) })

func staticOptions() []option[Relation] {
	known := []option[Relation]{
		{key: "key", read: readRowKey},
		{key: "source", read: func(o sql.Option, r *Relation) error {
			r.Definition.Source = o.Value
			if !sourceName().MatchString(o.Value) {
				return Errorf(o.ValuePos, "INVALID_OPTION", "source is the name of a source in core.yaml, such as 'erp'; "+
					"its address and credentials belong there")
			}
			return nil
		}},
		{key: "query", read: func(o sql.Option, r *Relation) error {
			r.Definition.Query = o.Value
			if err := checkSourceQuery(o.Value); err != nil {
				return Errorf(o.ValuePos, "INVALID_OPTION", "query must be one SELECT, but %v", err)
			}
			return nil
		}},
		{key: "every", read: func(o sql.Option, r *Relation) (err error) {
			r.Definition.Every, err = duration(o)
			if err == nil && r.Definition.Every < minPollInterval {
				return Errorf(o.ValuePos, "INVALID_OPTION", "every must be at least '1 second', not %s", o.Value)
			}
			return err
		}},
		{key: "allow_empty", read: func(o sql.Option, r *Relation) error { return readSwitch(o, &r.Definition.AllowEmpty) }},
		{key: "editable", read: func(o sql.Option, r *Relation) error { return readSwitch(o, &r.Definition.Editable) }},
	}
	for i := range known {
		known[i].since = feature.RowChanges
	}
	return known
}

func readSwitch(o sql.Option, into *bool) error {
	*into = strings.EqualFold(o.Value, "true")
	if !*into && !strings.EqualFold(o.Value, "false") {
		return Errorf(o.ValuePos, "INVALID_OPTION", "%s is true or false, not %s", o.Key, o.Value)
	}
	return nil
}

func readRowKey(o sql.Option, r *Relation) error {
	r.Definition.Key = nil
	for name := range strings.SplitSeq(o.Value, ",") {
		name = strings.TrimSpace(name)
		i := Ordinal(r.Schema, name)
		switch {
		case i < 0:
			return Errorf(o.ValuePos, "INVALID_OPTION", "the key names the columns that identify a row, as 'site, id'; "+
				"there is no column `%s`", name)
		case containsFold(r.Definition.Key, name):
			return Errorf(o.ValuePos, "INVALID_OPTION", "the key names `%s` twice", name)
		}
		r.Definition.Key = append(r.Definition.Key, r.Schema.Fields[i].Name)
	}
	return nil
}

// checkOwner refuses the options of a static table that conflict. Its rows have one owner: a file, a source or users.
func checkOwner(st *sql.CreateTable, d keyed.Definition) error {
	for i, o := range st.Options {
		ofSource := o.Key == "query" || o.Key == "every" || o.Key == "allow_empty"
		namesOwner := o.Key == "source" || (o.Key == "editable" && d.Editable)
		switch {
		case slices.ContainsFunc(st.Options[:i], func(x sql.Option) bool { return x.Key == o.Key }):
			return Errorf(o.Pos, "INVALID_OPTION", "the option %s is given twice; keep one", o.Key)
		case namesOwner && d.Editable && d.Source != "":
			return Errorf(o.Pos, "INVALID_OPTION", "a table has one owner, and each poll would undo the edits: "+
				"keep either source or editable, or declare two tables and join them")
		case ofSource && d.Source == "":
			return Errorf(o.Pos, "INVALID_OPTION", "%s is for a table with a source: add source 'NAME', or remove it", o.Key)
		case namesOwner && d.Key == nil:
			return Errorf(o.Pos, "INVALID_OPTION", "a reference table needs the columns that identify a row: "+
				"add key '%s', for example", st.Columns[0].Name)
		}
	}
	return nil
}

// checkReferenceColumns refuses the columns that a reference table cannot have.
func checkReferenceColumns(columns []sql.ColumnDef, editable bool) error {
	for _, c := range columns {
		if Ordinal(&column.Schema{Fields: keyed.LogFields}, c.Name) >= 0 {
			return Errorf(c.Pos, "RESERVED_NAME", "%s is a column of the table's $changes; choose another name", c.Name)
		}
		if editable && c.Type.Type.Kind == column.Binary { // it is shown as base64, but entered as raw text
			return Errorf(c.Pos, "UNSUPPORTED_FEATURE", "people cannot edit BINARY values: declare %s as STRING, "+
				"and use unbase64 or unhex in the query", c.Name)
		}
		if _, err := expr.Parser(c.Type.Type); err != nil {
			return Errorf(c.Pos, "UNSUPPORTED_FEATURE", "a reference table has no %s: declare %s as STRING, "+
				"and use from_json in the query", c.Type.Type, c.Name)
		}
	}
	return nil
}

// staticChanges describes how the options of a static table change.
func staticChanges(was, is keyed.Definition) (list []string) {
	if !sameKey(was, is) {
		list = append(list, "its key is "+cmp.Or(strings.Join(is.Key, ", "), "not declared"))
	}
	return append(list, is.Differences(was)...)
}

// warnOfEscapes reports a backslash in the option query that does not reach the source.
func (p *planner) warnOfEscapes(st sql.Statement) {
	table, isStatic := st.(*sql.CreateTable)
	if !isStatic {
		return
	}
	for _, o := range table.Options {
		if o.Key == "query" && o.DroppedEscape != "" {
			p.plan.Warn(KindStatic, table.Name, "the backslash of "+o.DroppedEscape+" does not reach the source, because "+
				"query is a string in SQL: write \\"+o.DroppedEscape+", or write the query as r\"…\"")
		}
	}
}

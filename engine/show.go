package engine

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/engine/alert"
	"signalbox/engine/analyze"
	"signalbox/engine/column"
	"signalbox/engine/ddl"
	"signalbox/engine/plan"
	"signalbox/engine/sql"
	"signalbox/internal/lists"
)

// DeclarationsTable lists what was declared: streams, tables, alert rules and documents, each with its text.
const DeclarationsTable = "$declarations"

var declarationsSchema = &column.Schema{Name: DeclarationsTable, Time: -1, Fields: []column.Field{
	{Name: "kind", Type: column.Of(column.String)},
	{Name: "name", Type: column.Of(column.String)},
	{Name: "declared_by", Type: column.Of(column.String)},
	{Name: "text", Type: column.Of(column.String)},
	{Name: "suspended", Type: column.Of(column.String)}, // the reason for a suspension, or NULL
	{Name: "expanded", Type: column.Of(column.String)},  // the text with function calls expanded, or NULL if it has none
}}

// declarations returns the rows of DeclarationsTable: the relations in dependency order, then the rules, and last the
// documents, which include the functions.
func (e *Engine) declarations(caller Restriction) *column.Batch {
	b := column.NewBatch(declarationsSchema, len(e.cat.list))
	for _, r := range e.cat.list {
		expanded := column.NullDatum
		if r.Written != "" {
			expanded = column.Str(r.Text)
		}
		written := column.Str(cmp.Or(r.Written, r.Text))
		b.AppendRow(column.Str(string(r.Kind)), column.Str(r.Name), column.Str(r.Set), written, r.quota.Reason(), expanded)
	}

	for i := range e.alerts.Rules() {
		r := &e.alerts.Rules()[i]
		expanded := column.NullDatum
		if r.Written != (ddl.RuleSQL{}) {
			expanded = column.Str(string(alert.Format([]alert.Rule{r.Rule.Rule})))
		}
		file := column.Str(string(alert.Format([]alert.Rule{r.AsWritten()})))
		b.AppendRow(column.Str(string(ddl.KindAlert)), column.Str(r.ID()), column.Str(r.Set), file, r.Quota.Reason(), expanded)
	}

	for _, d := range e.cat.Documents {
		d = caller.Document(d)
		b.AppendRow(column.Str(string(d.Kind)), column.Str(d.Name), column.Str(d.Set), column.Str(d.Text),
			column.NullDatum, column.NullDatum)
	}
	return b
}

// tableKinds is the SQL condition that selects the user's streams, tables and views in DeclarationsTable.
const tableKinds = "kind IN ('stream', 'static', 'streaming', 'view') AND instr(name, '$') = 0"

// asSelect translates SHOW TABLES, SHOW FUNCTIONS, SHOW CREATE TABLE t, DESCRIBE t and EXPLAIN SELECT … into the SELECT
// that answers them. It rejects other SHOW statements and statements that write, and returns any other text unchanged.
func asSelect(text string, c queryCatalog) (string, error) {
	words := strings.Fields(strings.TrimRight(strings.TrimSpace(text), "; \n\t"))
	is := func(start string) (rest string, ok bool) {
		n := len(strings.Fields(start))
		if len(words) < n || !strings.EqualFold(strings.Join(words[:n], " "), start) {
			return "", false
		}
		return strings.Join(words[n:], " "), true
	}

	for _, start := range []string{"SHOW CREATE", "EXPLAIN"} {
		if _, ok := is(start); ok && c.access.Granted() {
			return "", errScoped
		}
	}

	for _, start := range []string{"SHOW CREATE TABLE", "SHOW CREATE VIEW"} {
		if rest, ok := is(start); ok {
			t, err := c.described(rest)
			if err != nil {
				return "", err
			}
			return "SELECT text AS createtab_stmt FROM `$declarations` WHERE " + tableKinds +
				" AND lower(name) = " + quoted(strings.ToLower(t.name)), nil
		}
	}

	if rest, ok := is("SHOW TABLES"); ok && rest == "" {
		if c.access.Granted() {
			return c.visibleTables(), nil
		}
		return "SELECT name, kind FROM `$declarations` WHERE " + tableKinds + " ORDER BY name", nil
	}

	for _, start := range []string{"SHOW FUNCTIONS", "SHOW USER FUNCTIONS"} {
		if rest, ok := is(start); ok && rest == "" {
			return c.cat.listFunctions(), nil
		}
	}

	if _, ok := is("EXPLAIN"); ok {
		return c.explained(strings.TrimSpace(text)[len("EXPLAIN"):])
	}

	for _, start := range []string{"DESCRIBE TABLE", "DESC TABLE", "DESCRIBE", "DESC"} {
		if rest, ok := is(start); ok {
			t, err := c.described(rest)
			if err != nil {
				return "", err
			}
			rows := lists.Map(t.schema.Fields, func(f column.Field) string {
				return "(" + quoted(f.Name) + ", " + quoted(f.Type.String()) + ")"
			})
			return "SELECT * FROM VALUES " + strings.Join(rows, ", ") + " AS t(col_name, data_type)", nil
		}
	}

	for _, start := range []string{"SHOW", "CREATE", "DROP", "ALTER", "INSERT", "UPDATE", "DELETE"} {
		if _, ok := is(start); ok {
			return "", ddl.Errorf(sql.Pos{Line: 1, Col: 1}, "UNSUPPORTED_STATEMENT",
				"%s is no query; there are SELECT, SHOW TABLES, SHOW FUNCTIONS, SHOW CREATE TABLE t, DESCRIBE t and EXPLAIN SELECT …; "+
					"signalbox apply changes what runs", strings.ToUpper(strings.Join(words[:min(2, len(words))], " ")))
		}
	}
	return text, nil
}

// described finds the table or view that a statement names. It also finds a stream whose readings are not kept and so cannot be
// queried.
func (c queryCatalog) described(name string) (*table, error) {
	from, err := sql.ParseRelation(name)
	if err != nil {
		return nil, err
	}
	t, ok := from.(*sql.Table)
	if !ok {
		return nil, ddl.Errorf(sql.Pos{Line: 1, Col: 1}, "PARSE_SYNTAX_ERROR", "%s is not the name of a table", name)
	}

	if c.cat.View(strings.ToLower(t.Name)) != nil {
		p, err := planText("SELECT * FROM "+sql.QuoteName(t.Name), Dialect{}, c, 0)
		if err != nil {
			return nil, err
		}
		return &table{name: t.Name, schema: p.Root.Schema()}, nil
	}
	if x := c.find(t.Name); x != nil && (x.refuse == nil || c.cat.find(t.Name) != nil) {
		return x, nil
	}
	return nil, ddl.Errorf(sql.Pos{Line: 1, Col: 1}, "TABLE_OR_VIEW_NOT_FOUND",
		"there is no table %s; SHOW TABLES lists what there is", t.Name)
}

// explained returns the SELECT that answers EXPLAIN. A query that reads a stream is shown as it would run continuously,
// and any other as a read-only query.
func (c queryCatalog) explained(text string) (string, error) {
	q, err := sql.ParseSelect(text)
	if err != nil {
		return "", err
	}
	q, locate, err := c.cat.Expand(q, c.cat.Catalog)
	if err != nil {
		return "", err
	}

	p, err := analyze.Query(q, c.cat, analyze.Options{Live: true, Text: text, Budget: &analyze.Budget{}})
	if err != nil || !p.Streaming {
		if p, err = analyze.Query(q, c, analyze.Options{Text: text, Budget: &analyze.Budget{}}); err != nil {
			return "", locate(err)
		}
	}

	var rows []string
	for line := range strings.Lines(plan.Explain(p, plan.Options{})) {
		rows = append(rows, fmt.Sprintf("(%s)", quoted(strings.TrimRight(line, "\n"))))
	}
	return "SELECT * FROM VALUES " + strings.Join(rows, ", ") + " AS t(plan)", nil
}

// quoted returns a string as an SQL literal.
func quoted(s string) string {
	return "'" + strings.NewReplacer(`\`, `\\`, "'", `\'`, "\n", `\n`).Replace(s) + "'"
}
